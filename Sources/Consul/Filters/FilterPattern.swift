package import GoFormats

/// A regular expression. All ways through the pattern are followed at once, as in Go's RE2, so a
/// match takes at most pattern steps times characters.
///
/// The language is that of Go's regexp/syntax with Perl's flags. Of the Unicode classes it has the
/// general categories (`\pL`, `\p{Lu}`, `\p{Any}`), not the scripts.
///
/// Map: `PatternReader` (parser), `PatternClass` (classes of characters).
package struct FilterPattern {
    private enum Step {
        case scalar(PatternClass)
        case split(Int, Int)
        case jump(Int)
        case position(Position)
        /// Notes where a group begins or ends.
        case save(slot: Int)
        case accept
    }

    /// A condition on a position between two characters.
    enum Position {
        case textStart
        case textEnd
        case lineStart
        case lineEnd
        case wordBoundary
        case noWordBoundary

        func holds(at offset: Int, in text: [Unicode.Scalar]) -> Bool {
            switch self {
            case .textStart: offset == 0
            case .textEnd: offset == text.count
            case .lineStart: offset == 0 || text[offset - 1] == "\n"
            case .lineEnd: offset == text.count || text[offset] == "\n"
            case .wordBoundary: Self.isWordBoundary(offset, text)
            case .noWordBoundary: !Self.isWordBoundary(offset, text)
            }
        }

        /// Whether only one side has a character of `\w`.
        private static func isWordBoundary(_ offset: Int, _ text: [Unicode.Scalar]) -> Bool {
            let before = offset > 0 && PatternClass.word.contains(text[offset - 1], [])
            let after = offset < text.count && PatternClass.word.contains(text[offset], [])
            return before != after
        }
    }

    indirect enum Node {
        case empty
        case set(PatternClass)
        case position(Position)
        case sequence([Node])
        case either(Node, Node)
        case times(Node, min: Int, max: Int?, isLazy: Bool)
        case group(Node, number: Int)

        var isEmpty: Bool {
            if case .empty = self { true } else { false }
        }

        /// How many copies of one part nested repeats make, as limited by RE2; repeats of 0 times
        /// are not counted.
        var copies: Int {
            switch self {
            case .empty, .set, .position: return 1
            case .sequence(let nodes): return nodes.reduce(1) { max($0, $1.copies) }
            case .either(let left, let right): return max(left.copies, right.copies)
            case .group(let inner, _): return inner.copies
            case .times(let inner, let min, let most, _):
                if most == 0 { return 1 }
                return max(1, most ?? min) * inner.copies
            }
        }
    }

    static let stepsMax = 4_096
    /// Limit of parts visited while compiling, since not every part makes a step.
    private static let visitsMax = 4 * stepsMax

    private var steps: [Step] = []
    private var visits = 0
    package var stepCount: Int { steps.count }
    /// Whether case is ignored.
    private var foldsCase = false
    private var groupCount = 0

    /// - Parameter capturing: whether `captures` returns the groups.
    package init(_ pattern: String, capturing: Bool = false) throws(DecodeError) {
        let parsed = try PatternReader.read(pattern, capturing: capturing)
        groupCount = parsed.groupCount
        try compile(parsed.node, pattern)
        steps.append(.accept)
    }

    /// The progress of a match. Its lists are reused for each character.
    private struct Run {
        let text: [Unicode.Scalar]
        /// The position at which each step was reached last, so that it counts once per position.
        var marks: [Int]
        /// The steps that read the character at the position, and those for the next one.
        var current: [Int] = []
        var next: [Int] = []
        var pending: [Int] = []
    }

    /// Whether any part of the text matches.
    package func matches(_ text: String) -> Bool {
        let text = Array(text.unicodeScalars)
        var run = Run(text: text, marks: [Int](repeating: -1, count: steps.count))
        for position in 0...text.count {
            if follow(0, position, &run) { return true }
            guard position < text.count else { return false }
            swap(&run.current, &run.next)
            run.next.removeAll(keepingCapacity: true)
            let scalar = text[position]
            let variants = foldsCase ? CaseVariants.others(of: scalar) : []
            for state in run.current {
                guard case .scalar(let set) = steps[state] else { continue }
                guard set.contains(scalar, variants) else { continue }
                if follow(state + 1, position + 1, &run) { return true }
            }
        }
        return false
    }

    /// Follows steps that read no character.
    /// - Returns: whether the end of the pattern is reached.
    private func follow(_ state: Int, _ position: Int, _ run: inout Run) -> Bool {
        run.pending.append(state)
        while let state = run.pending.popLast() {
            if run.marks[state] == position { continue }
            run.marks[state] = position
            switch steps[state] {
            case .accept: return true
            case .jump(let target): run.pending.append(target)
            case .split(let first, let second):
                run.pending.append(second)
                run.pending.append(first)
            case .position(let asked):
                if asked.holds(at: position, in: run.text) { run.pending.append(state + 1) }
            case .save: run.pending.append(state + 1)
            case .scalar: run.next.append(state)
            }
        }
        return false
    }

    private mutating func compile(_ node: Node, _ pattern: String) throws(DecodeError) {
        visits += 1
        guard steps.count < Self.stepsMax, visits < Self.visitsMax else {
            throw DecodeError("error parsing regexp: expression too large: `\(pattern)`")
        }
        switch node {
        case .empty: return
        case .set(let set):
            if set.foldsCase { foldsCase = true }
            steps.append(.scalar(set))
        case .position(let position): steps.append(.position(position))
        case .sequence(let nodes): for node in nodes { try compile(node, pattern) }
        case .either(let left, let right):
            let split = steps.count
            steps.append(.accept)
            try compile(left, pattern)
            let jump = steps.count
            steps.append(.accept)
            steps[split] = .split(split + 1, steps.count)
            try compile(right, pattern)
            steps[jump] = .jump(steps.count)
        case .group(let inner, let number):
            steps.append(.save(slot: 2 * number))
            try compile(inner, pattern)
            steps.append(.save(slot: 2 * number + 1))
        case .times(.empty, _, _, _): return
        case .times(let inner, let min, let max, let isLazy):
            for _ in 0..<min { try compile(inner, pattern) }
            guard let max else { return try compileStar(inner, isLazy: isLazy, pattern) }
            for _ in min..<Swift.max(min, max) {
                let split = steps.count
                steps.append(.accept)
                try compile(inner, pattern)
                endRepeat(at: split, isLazy: isLazy)
            }
        }
    }

    private mutating func compileStar(_ inner: Node, isLazy: Bool, _ pattern: String)
        throws(DecodeError)
    {
        let split = steps.count
        steps.append(.accept)
        try compile(inner, pattern)
        steps.append(.jump(split))
        endRepeat(at: split, isLazy: isLazy)
    }

    /// The first way of a split is the preferred one.
    private mutating func endRepeat(at split: Int, isLazy: Bool) {
        steps[split] = isLazy ? .split(steps.count, split + 1) : .split(split + 1, steps.count)
    }
}

// MARK: - Groups

extension FilterPattern {
    /// One way through the pattern, and where its groups begin and end; -1: not passed.
    private struct Way {
        var state: Int
        var slots: [Int]
    }

    /// The leftmost match and its groups, as Go's `FindStringSubmatch`; empty without a match.
    package func captures(in text: String) -> [String] {
        let text = Array(text.unicodeScalars)
        var marks = [Int](repeating: -1, count: steps.count)
        var start = Way(state: 0, slots: [Int](repeating: -1, count: 2 * groupCount + 2))
        var ways: [Way] = []
        var found: [Int] = []
        for position in 0...text.count {
            start.slots[0] = position
            if found.isEmpty { ways.append(start) }
            let reached = follow(ways, at: position, in: text, marks: &marks)
            ways = []
            for way in reached {
                guard case .scalar(let set) = steps[way.state] else {
                    // The ways after this one are less preferred.
                    found = way.slots
                    found[1] = position
                    break
                }
                guard position < text.count else { continue }
                let variants = foldsCase ? CaseVariants.others(of: text[position]) : []
                guard set.contains(text[position], variants) else { continue }
                ways.append(Way(state: way.state + 1, slots: way.slots))
            }
        }
        return stride(from: 0, to: found.count, by: 2).map { slot in
            let (begin, end) = (found[slot], found[slot + 1])
            var group = String.UnicodeScalarView()
            if begin >= 0, begin <= end { group.append(contentsOf: text[begin..<end]) }
            return String(group)
        }
    }

    /// The ways that read a character or accept at the position, the preferred first.
    private func follow(
        _ ways: [Way],
        at position: Int,
        in text: [Unicode.Scalar],
        marks: inout [Int]
    ) -> [Way] {
        var pending = Array(ways.reversed())
        var reached: [Way] = []
        while var way = pending.popLast() {
            if marks[way.state] == position { continue }
            marks[way.state] = position
            switch steps[way.state] {
            case .accept, .scalar:
                reached.append(way)
                continue
            case .jump(let target): way.state = target
            case .split(let first, let second):
                pending.append(Way(state: second, slots: way.slots))
                way.state = first
            case .position(let asked):
                guard asked.holds(at: position, in: text) else { continue }
                way.state += 1
            case .save(let slot):
                way.slots[slot] = position
                way.state += 1
            }
            pending.append(way)
        }
        return reached
    }
}
