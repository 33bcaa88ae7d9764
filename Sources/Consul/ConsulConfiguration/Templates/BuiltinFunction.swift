import Fairness

/// The functions of Go's text/template, without those for HTML, JavaScript and URLs.
enum BuiltinFunction: String, CaseIterable {
    case and, or, not
    case eq, ne, lt, le, gt, ge
    case len, index, slice
    case print, printf, println

    private var argumentCounts: ClosedRange<Int> {
        switch self {
        case .not, .len: 1...1
        case .ne, .lt, .le, .gt, .ge: 2...2
        case .slice: 1...3
        case .print, .println: 0...Int.max
        case .and, .or, .index, .printf: 1...Int.max
        case .eq: 2...Int.max
        }
    }

    /// Whether this argument is the result, so that later ones are not evaluated.
    func isDecided(by argument: TemplateValue) -> Bool {
        self == .and && !argument.isTrue || self == .or && argument.isTrue
    }

    func call(
        _ arguments: [TemplateValue],
        budget: StepBudget
    ) throws(EvaluationError) -> TemplateValue {
        guard argumentCounts.contains(arguments.count) else {
            let amount = arguments.count < argumentCounts.lowerBound ? "few" : "many"
            throw EvaluationError("too \(amount) arguments (\(arguments.count))")
        }
        let rest = arguments.dropFirst()
        switch self {
        case .and, .or: return arguments.first(where: isDecided) ?? arguments[arguments.count - 1]
        case .not: return .bool(!arguments[0].isTrue)
        case .eq: return .bool(try Self.equals(arguments[0], anyOf: rest))
        case .ne: return .bool(try !Self.equals(arguments[0], anyOf: rest))
        case .lt: return .bool(try Self.isLess(arguments[0], than: arguments[1]))
        case .le: return .bool(try !Self.isLess(arguments[1], than: arguments[0]))
        case .gt: return .bool(try Self.isLess(arguments[1], than: arguments[0]))
        case .ge: return .bool(try !Self.isLess(arguments[0], than: arguments[1]))
        case .len: return .integer(try Self.length(of: arguments[0]))
        case .index: return try Self.element(of: arguments[0], at: rest)
        case .slice: return try Self.slice(of: arguments[0], bounds: rest, budget: budget)
        case .print: return .text(try Self.joined(arguments, separatesText: false))
        case .println: return .text(try Self.joined(arguments, separatesText: true) + "\n")
        case .printf:
            let format = try arguments[0].asText()
            return .text(try TemplateFormat.text(format, arguments: Array(rest), budget: budget))
        }
    }

    private static func equals(
        _ value: TemplateValue,
        anyOf others: ArraySlice<TemplateValue>
    ) throws(EvaluationError) -> Bool {
        if case .interfaces = value { throw EvaluationError("lists cannot be compared") }
        for other in others {
            if other == value { return true }
            guard other.typeName == value.typeName || other == .nothing || value == .nothing else {
                throw other.mismatch(expected: value.typeName)
            }
        }
        return false
    }

    private static func isLess(
        _ value: TemplateValue,
        than other: TemplateValue
    ) throws(EvaluationError) -> Bool {
        switch (value, other) {
        case (.integer(let left), .integer(let right)): return left < right
        case (.text(let left), .text(let right)):
            return left.utf8.lexicographicallyPrecedes(right.utf8)
        default: throw EvaluationError("expected two integers or two texts")
        }
    }

    /// Text counts in bytes, here and in `index` and `slice`.
    private static func length(of value: TemplateValue) throws(EvaluationError) -> Int {
        switch value {
        case .text(let text): return text.utf8.count
        case .interfaces(let list): return list.count
        default: throw value.mismatch(expected: "a list or text")
        }
    }

    private static func element(
        of collection: TemplateValue,
        at indexes: ArraySlice<TemplateValue>
    ) throws(EvaluationError) -> TemplateValue {
        var value = collection
        for given in indexes {
            let index = try given.asInteger()
            let count = try length(of: value)
            guard (0..<count).contains(index) else {
                throw EvaluationError("\(index) is out of range; the length is \(count)")
            }
            if case .text(let text) = value {
                value = .integer(Int(Array(text.utf8)[index]))
            } else {
                value = .interface(try value.asInterfaces()[index])
            }
        }
        return value
    }

    private static func slice(
        of value: TemplateValue,
        bounds: ArraySlice<TemplateValue>,
        budget: StepBudget
    ) throws(EvaluationError) -> TemplateValue {
        let count = try length(of: value)
        let start = try bounds.first?.asInteger() ?? 0
        let end = try bounds.dropFirst().first?.asInteger() ?? count
        guard 0 <= start, start <= end, end <= count else {
            throw EvaluationError("\(start) to \(end) is out of range; the length is \(count)")
        }
        try budget.spend(steps: end - start)
        guard case .text(let text) = value else {
            return .interfaces(Array(try value.asInterfaces()[start..<end]))
        }
        return .text(String(decoding: Array(text.utf8)[start..<end], as: UTF8.self))
    }

    /// `print` puts a space only between two values that are not text.
    private static func joined(
        _ values: [TemplateValue],
        separatesText: Bool
    ) throws(EvaluationError) -> String {
        var result = ""
        var wantsSpace = false
        for value in values {
            let isSeparated = if case .text = value { separatesText } else { true }
            if wantsSpace, isSeparated { result += " " }
            result += try value.printed()
            wantsSpace = isSeparated
        }
        return result
    }
}
