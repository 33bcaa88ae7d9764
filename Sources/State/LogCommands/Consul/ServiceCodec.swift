internal import Bytes

extension ChangeService {
    /// The definitions have their optional fields, whatever the header's level.
    fileprivate static let level = ClusterLevel.thirteen

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 512)
        header.encode(Self.kind, into: &writer)
        writer.varint(UInt64(1 + others.count))
        for server in servers {
            writer.byteString(server.node)
            writer.byteString(server.machine)
            writer.bool(server.isMember)
        }
        for text in [owner.machine, owner.node, owner.address] { writer.byteString(text) }
        writer.signedVarint(acceptedAtMilliseconds)
        writer.bool(isDelayed)
        action.encode(into: &writer)
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let offset = reader.offset
        var servers: [ServicePlace] = []
        for _ in 0..<(try reader.elementCount()) {
            let (node, machine) = try (reader.byteString(), reader.byteString())
            servers.append(ServicePlace(node: node, machine: machine, isMember: try reader.bool()))
        }
        guard let first = servers.first else { throw .badTag(offset: offset, tag: 0) }
        origin = first
        others = Array(servers.dropFirst())
        owner = try ServiceOwner(
            machine: reader.byteString(),
            node: reader.byteString(),
            address: reader.byteString()
        )
        acceptedAtMilliseconds = try reader.signedVarint()
        isDelayed = try reader.bool()
        action = try Action(from: &reader)
    }

    /// The command as the log inspector shows it.
    var fields: [CommandSummary.Field] {
        let node = owner.node.bytes.isEmpty ? origin.node : owner.node
        var pairs = [("node", node.text)] + action.pairs
        if node != origin.node { pairs.append(("server", origin.node.text)) }
        if isDelayed { pairs.append(("acceptedAt", "\(acceptedAtMilliseconds)")) }
        return pairs.map { CommandSummary.Field($0.0, $0.1) }
    }
}

extension ChangeService.Action {
    fileprivate func encode(into writer: inout ByteWriter) {
        let level = ChangeService.level
        switch self {
        case .register(let registration):
            writer.integer(UInt8(1))
            registration.encode(into: &writer)
        case .deregister(let id):
            writer.integer(UInt8(2))
            writer.byteString(id)
        case .setCheck(let check, let existing):
            writer.integer(UInt8(3))
            check.encode(into: &writer, level)
            writer.integer(existing.rawValue)
        case .removeCheck(let id):
            writer.integer(UInt8(4))
            writer.byteString(id)
        case .updateCheck(let check):
            writer.integer(UInt8(5))
            check.encode(into: &writer, level)
        case .rescue(let services):
            writer.integer(UInt8(6))
            writer.varint(UInt64(services.count))
            for service in services {
                writer.byteString(service.id)
                writer.byteString(service.machine)
            }
        }
    }

    @_lifetime(reader: copy reader)
    fileprivate init(from reader: inout SpanReader) throws(BytesError) {
        let (offset, level) = (reader.offset, ChangeService.level)
        let tag: UInt8 = try reader.integer()
        switch tag {
        case 1: self = .register(try ServiceRegistration(from: &reader))
        case 2: self = .deregister(try reader.byteString())
        case 3:
            let check = try CheckDefinition(from: &reader, level)
            self = .setCheck(check, try ExistingCheck(from: &reader))
        case 4: self = .removeCheck(try reader.byteString())
        case 5: self = .updateCheck(try CheckDefinition(from: &reader, level))
        case 6:
            var services: [StrandedService] = []
            for _ in 0..<(try reader.elementCount()) {
                let id = try reader.byteString()
                services.append(StrandedService(id: id, machine: try reader.byteString()))
            }
            self = .rescue(services)
        default: throw .badTag(offset: offset, tag: UInt64(tag))
        }
    }

    fileprivate var pairs: [(String, String)] {
        func result(_ check: CheckDefinition) -> [(String, String)] {
            [("check", check.id.text), ("status", check.status.text.text)]
        }
        switch self {
        case .register(let registration):
            let service = registration.service
            let own = [
                ("action", "register"), ("service", service.id.text),
                ("serviceName", service.name.text), ("port", "\(service.port)"),
            ]
            return own + registration.checks.flatMap(result)
        case .deregister(let id): return [("action", "deregister"), ("service", id.text)]
        case .setCheck(let check, _):
            return [("action", "setCheck"), ("service", check.serviceID.text)] + result(check)
        case .removeCheck(let id): return [("action", "removeCheck"), ("check", id.text)]
        case .updateCheck(let check):
            return [("action", "updateCheck")] + result(check) + [("output", check.output.text)]
        case .rescue(let services):
            return [("action", "rescue")] + services.map { ("service", $0.id.text) }
        }
    }
}

extension ServiceRegistration {
    fileprivate func encode(into writer: inout ByteWriter) {
        let level = ChangeService.level
        node.encode(into: &writer, level)
        service.encode(into: &writer, level)
        writer.varint(UInt64(checks.count))
        for check in checks { check.encode(into: &writer, level) }
        writer.integer(existing.rawValue)
        writer.bool(replacesChecks)
    }

    @_lifetime(reader: copy reader)
    fileprivate init(from reader: inout SpanReader) throws(BytesError) {
        let level = ChangeService.level
        node = try NodeDefinition(from: &reader, level)
        service = try ServiceDefinition(from: &reader, level)
        checks = []
        for _ in 0..<(try reader.elementCount()) {
            checks.append(try CheckDefinition(from: &reader, level))
        }
        existing = try ExistingCheck(from: &reader)
        replacesChecks = try reader.bool()
    }
}

extension ExistingCheck {
    @_lifetime(reader: copy reader)
    fileprivate init(from reader: inout SpanReader) throws(BytesError) {
        let offset = reader.offset
        let tag: UInt8 = try reader.integer()
        guard let known = Self(rawValue: tag) else {
            throw .badTag(offset: offset, tag: UInt64(tag))
        }
        self = known
    }
}
