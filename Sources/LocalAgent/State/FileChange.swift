import Bytes
import Commands
import ConsulProtocol

/// A file to write or to remove in the data directory.
///
/// The folders and the JSON are those of Consul's agent, so that an agent that is started on the
/// data directory of a Consul client takes its services over:
///
/// ```
/// services/ID       {"Token":"...","Service":{structs.NodeService}}
/// checks/ID         {"Token":"...","Check":{structs.HealthCheck},"ChkType":{structs.CheckType}}
/// checks/state/ID   {"CheckID":"...","Output":"...","Status":"...","Expires":SECONDS,"Boot":"..."}
/// ```
/// Consul names the files by a hash, Roost by the escaped ID.
struct FileChange: Equatable, Sendable {
    /// Relative to the data directory.
    var path: String
    /// Nil: the file is removed.
    var contents: [UInt8]?
    /// Whether the client is told of success only when the disk has it. The state of a check is
    /// written too often for that; it survives a crash of the agent, not of the machine.
    var isDurable = true

    static let serviceFolder = "services"
    static let checkFolder = "checks"
    static let memoryFolder = "checks/state"
    static let folders = [serviceFolder, checkFolder, memoryFolder]

    private init(path: String, contents: [UInt8]?, isDurable: Bool = true) {
        self.path = path
        self.contents = contents
        self.isDurable = isDurable
    }

    init(_ service: LocalService) {
        var json = JSONWriter()
        json.beginObject()
        json.member("Token", service.token)
        json.name("Service")
        json.service(
            ServiceRecord(node: "", definition: service.definition, createIndex: 0, modifyIndex: 0)
        )
        json.endObject()
        self.init(
            path: Self.path(Self.serviceFolder, service.definition.id),
            contents: json.bytes
        )
    }

    init(_ check: LocalCheck) {
        var json = JSONWriter()
        json.beginObject()
        json.member("Token", check.token)
        json.name("Check")
        json.check(CheckRecord(definition: check.definition, createIndex: 0, modifyIndex: 0))
        json.name("ChkType")
        let probe = check.probe.definitionJSON()
        json.raw(probe.isEmpty ? Array("{}".utf8) : probe)
        json.endObject()
        self.init(path: Self.path(Self.checkFolder, check.definition.id), contents: json.bytes)
    }

    init(_ owned: OwnedEntries) { self.init(path: OwnedEntries.path, contents: owned.contents) }

    init(_ memory: CheckMemory) {
        var json = JSONWriter()
        json.beginObject()
        json.member("CheckID", memory.id)
        json.member("Output", memory.output)
        json.member("Status", memory.status.text)
        json.member("Expires", Int(memory.expires / 1_000))
        json.member("Boot", ByteString(memory.boot))
        json.endObject()
        self.init(
            path: Self.path(Self.memoryFolder, memory.id),
            contents: json.bytes,
            isDurable: false
        )
    }

    static func removed(service id: ByteString) -> FileChange {
        FileChange(path: path(serviceFolder, id), contents: nil)
    }

    static func removed(check id: ByteString) -> [FileChange] {
        [FileChange(path: path(checkFolder, id), contents: nil), removed(memory: id)]
    }

    static func removed(memory id: ByteString) -> FileChange {
        FileChange(path: path(memoryFolder, id), contents: nil, isDurable: false)
    }

    /// A file under a name that another program chose.
    static func removed(path: String) -> FileChange { FileChange(path: path, contents: nil) }

    /// File names have at most 255 bytes; long ones end in a hash.
    private static let nameBytesMax = 200

    static func path(_ folder: String, _ id: ByteString) -> String {
        let name = URLEscape.escapedQuery(id.bytes) + ".json"
        guard name.utf8.count > nameBytesMax else { return "\(folder)/\(name)" }
        let hash = Hexadecimal.text(XXH64.hash(id.bytes))
        return "\(folder)/\(name.prefix(nameBytesMax - 32))-\(hash).json"
    }
}

/// The last result of a check, for the agent's next start.
struct CheckMemory: Equatable, Sendable {
    var id: ByteString
    var status: CheckStatus
    var output: ByteString
    /// Until when a heartbeat counts; milliseconds since 1970.
    var expires: Int64
    /// The kernel's random ID of the boot.
    var boot: String

    init(_ check: LocalCheck, boot: String, now: Moment) {
        id = check.definition.id
        status = check.definition.status
        output = check.definition.output
        expires = now.wall + check.definition.ttlMilliseconds
        self.boot = boot
    }

    init?(_ json: JSONValue) {
        guard let id = json["CheckID"]?.text, let status = json["Status"]?.text else { return nil }
        self.id = id
        self.status = CheckStatus(status)
        output = json["Output"]?.text ?? ""
        let seconds = Int64(json["Expires"]?.integer ?? 0)
        expires = min(max(seconds, 0), .max / 1_000) * 1_000
        boot = json["Boot"]?.text?.text ?? ""
    }

    /// Whether the result still counts. A heartbeat does for its TTL; the result of a probe until
    /// the machine is restarted, since the agent soon has a new one.
    func holds(for check: CheckDefinition, boot: String, now: Moment) -> Bool {
        if check.ttlMilliseconds > 0 { return now.wall <= expires }
        return !boot.isEmpty && boot == self.boot
    }
}
