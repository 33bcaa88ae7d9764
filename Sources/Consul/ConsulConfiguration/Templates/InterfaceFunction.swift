import Fairness
import IPAddresses

/// The functions of go-sockaddr's templates.
enum InterfaceFunction: String, CaseIterable {
    case allInterfaces = "GetAllInterfaces"
    case defaultInterfaces = "GetDefaultInterfaces"
    case privateInterfaces = "GetPrivateInterfaces"
    case publicInterfaces = "GetPublicInterfaces"
    case privateIP = "GetPrivateIP"
    case privateIPs = "GetPrivateIPs"
    case publicIP = "GetPublicIP"
    case publicIPs = "GetPublicIPs"
    case interfaceIP = "GetInterfaceIP"
    case interfaceIPs = "GetInterfaceIPs"
    case include, exclude, sort, unique, limit, offset, math, join, attr

    private var parameters: [String] {
        switch self {
        case .allInterfaces, .defaultInterfaces, .privateInterfaces, .publicInterfaces, .privateIP,
            .privateIPs, .publicIP, .publicIPs:
            []
        case .interfaceIP, .interfaceIPs: ["NAME"]
        case .include, .exclude: ["SELECTOR", "VALUE", "INTERFACES"]
        case .sort: ["KEYS", "INTERFACES"]
        case .unique, .attr: ["ATTRIBUTE", "INTERFACES"]
        case .limit, .offset: ["COUNT", "INTERFACES"]
        case .math: ["OPERATION", "VALUE", "INTERFACES"]
        case .join: ["ATTRIBUTE", "SEPARATOR", "INTERFACES"]
        }
    }

    /// - Parameter all: the host's addresses, in the order of their interfaces.
    func call(
        _ arguments: [TemplateValue],
        all: [HostInterface],
        budget: StepBudget
    ) throws(EvaluationError) -> TemplateValue {
        guard arguments.count == parameters.count else {
            let wanted = parameters.isEmpty ? "no arguments" : parameters.joined(separator: " ")
            throw EvaluationError("takes \(wanted), but has \(arguments.count)")
        }
        if self == .attr { return .text(try Self.attribute(arguments[0], of: arguments[1])) }
        let isSource = parameters.last != "INTERFACES"
        let list = isSource ? all : try arguments[arguments.count - 1].asInterfaces()
        try budget.spend(steps: list.count)
        let selected = try select(from: list, arguments: arguments, budget: budget)
        switch self {
        case .privateIP, .publicIP, .interfaceIP: return .text(selected.first?.text ?? "")
        case .privateIPs, .publicIPs, .interfaceIPs:
            return .text(selected.map(\.text).joined(separator: " "))
        case .join:
            let (name, separator) = (try arguments[0].asText(), try arguments[1].asText())
            try budget.spend(bytes: list.count * separator.utf8.count)
            var texts: [String] = []
            for interface in list { texts.append(try InterfaceAttribute.text(name, of: interface)) }
            return .text(texts.joined(separator: separator))
        default: return .interfaces(selected)
        }
    }

    private func select(
        from list: [HostInterface],
        arguments: [TemplateValue],
        budget: StepBudget
    ) throws(EvaluationError) -> [HostInterface] {
        switch self {
        case .allInterfaces, .join, .attr: return list
        case .defaultInterfaces:
            guard list.contains(where: \.isDefault) else {
                throw EvaluationError("this host has no default route")
            }
            return list.filter(\.isDefault)
        case .privateInterfaces, .privateIP: return Self.usable(list).filter(\.isSpecialPurpose)
        case .publicInterfaces, .publicIP: return Self.usable(list).filter { !$0.isSpecialPurpose }
        case .privateIPs:
            return Self.widestFirst(list).filter { $0.isSpecialPurpose && $0.isForwardable }
        case .publicIPs: return Self.widestFirst(list).filter { !$0.isSpecialPurpose }
        case .interfaceIP, .interfaceIPs:
            let pattern = try arguments[0].asText()
            let named = try InterfaceSelector.name.split(list, by: pattern, budget: budget).matched
            return Self.widestFirst(named).filter { self == .interfaceIPs || $0.isForwardable }
        case .include, .exclude:
            let selector = try InterfaceSelector(named: try arguments[0].asText())
            let parts = try selector.split(list, by: try arguments[1].asText(), budget: budget)
            return self == .include ? parts.matched : parts.others
        case .sort:
            let order = try InterfaceOrder(parsing: try arguments[0].asText())
            try budget.spend(steps: list.count * order.keys.count)
            return order.sorted(list)
        case .unique: return try Self.unique(list, by: try arguments[0].asText())
        case .limit:
            let count = try arguments[0].asInteger()
            guard count >= 0 else { throw EvaluationError("the count must not be negative") }
            return Array(list.prefix(count))
        case .offset: return try Self.offset(list, by: try arguments[0].asInteger())
        case .math:
            let arithmetic = try AddressArithmetic(
                operation: try arguments[0].asText(),
                value: try arguments[1].asText()
            )
            var changed = list
            for index in list.indices {
                changed[index].block = try arithmetic.applied(to: list[index].block)
            }
            return changed
        }
    }

    /// Forwardable addresses of interfaces that are up; those with the default route first.
    private static func usable(_ list: [HostInterface]) -> [HostInterface] {
        InterfaceOrder(ascending: [.default, .type, .size])
            .sorted(list.filter { $0.isForwardable && $0.flags.contains(.up) })
    }

    private static func widestFirst(_ list: [HostInterface]) -> [HostInterface] {
        InterfaceOrder(ascending: [.type, .size]).sorted(list)
    }

    /// The named attribute of an interface, or of the first one in a list; "" for an empty list.
    private static func attribute(
        _ name: TemplateValue,
        of value: TemplateValue
    ) throws(EvaluationError) -> String {
        let name = try name.asText()
        if case .interface(let one) = value { return try InterfaceAttribute.text(name, of: one) }
        guard let first = try value.asInterfaces().first else { return "" }
        return try InterfaceAttribute.text(name, of: first)
    }

    /// Drops an interface that equals the one before it, so the list must be sorted.
    private static func unique(
        _ list: [HostInterface],
        by attribute: String
    ) throws(EvaluationError) -> [HostInterface] {
        let known = ["address", "name"]
        guard known.contains(attribute.lowercased()) else {
            throw EvaluationError(unknown: "attribute", attribute, known: known)
        }
        let isByName = attribute.lowercased() == "name"
        return list.reduce(into: []) { kept, next in
            let isRepeated =
                isByName ? kept.last?.name == next.name : kept.last?.block == next.block
            if !isRepeated { kept.append(next) }
        }
    }

    /// A negative offset counts from the end.
    private static func offset(
        _ list: [HostInterface],
        by offset: Int
    ) throws(EvaluationError) -> [HostInterface] {
        guard offset.magnitude <= list.count else {
            throw EvaluationError("\(offset) is out of range; the length is \(list.count)")
        }
        return Array(offset < 0 ? list.suffix(-offset) : list.dropFirst(offset))
    }
}

extension HostInterface {
    /// What templates call private.
    var isSpecialPurpose: Bool { block.address.isInside(SpecialBlocks.specialPurpose) }

    var isForwardable: Bool { !block.address.isInside(SpecialBlocks.notForwardable) }
}
