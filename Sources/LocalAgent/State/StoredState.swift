import Bytes
import Commands
import ConsulProtocol
import Disk

/// What an earlier process stored in the data directory; see `FileChange` for the format.
struct StoredState {
    var services: [LocalService] = []
    var checks: [LocalCheck] = []
    var memories: [ByteString: CheckMemory] = [:]
    var owned: OwnedEntries?
    /// Files that are not as they were written. They are left where they are.
    var damaged: [DamagedFile] = []
    /// Renames files that have another program's names.
    var changes: [FileChange] = []

    struct DamagedFile: Equatable {
        var path: String
        var reason: String
    }

    private static let fileBytesMax = 16 << 20
    private static let depthMax = 64

    /// - Throws: if a folder cannot be read. A missing one is empty.
    static func read(_ directory: String, _ limits: AgentLimits) throws(DiskError) -> StoredState {
        var state = StoredState()
        for folder in FileChange.folders {
            for name in try names(in: "\(directory)/\(folder)") {
                let path = "\(folder)/\(name)"
                do throws(DecodeError) {
                    try state.add(folder, path, try parse("\(directory)/\(path)"), limits)
                } catch {
                    state.damaged.append(DamagedFile(path: path, reason: error.text))
                }
            }
        }
        state.readOwned(directory)
        return state
    }

    private mutating func readOwned(_ directory: String) {
        let path = "\(directory)/\(OwnedEntries.path)"
        guard FileSystem.exists(path) else { return }
        do throws(DecodeError) {
            guard let found = OwnedEntries(try Self.parse(path)) else {
                throw DecodeError("it has no IDs")
            }
            owned = found
        } catch { damaged.append(DamagedFile(path: OwnedEntries.path, reason: error.text)) }
    }

    private static func names(in folder: String) throws(DiskError) -> [String] {
        do throws(DiskError) {
            // The rest of an interrupted write, and the folder inside another one.
            return try FileSystem.list(folder).filter { !$0.hasSuffix(".tmp") && $0 != "state" }
        } catch {
            if error.isMissing { return [] }
            throw error
        }
    }

    private static func parse(_ path: String) throws(DecodeError) -> JSONValue {
        let bytes: [UInt8]?
        do throws(DiskError) {
            bytes = try FileSystem.contents(path, bytesMax: fileBytesMax)
        } catch { throw DecodeError(error.reason) }
        guard let bytes, !bytes.isEmpty else { throw DecodeError("the file is empty") }
        return try JSONParser.parse(bytes.rawSpan, depthMax: depthMax)
    }

    private mutating func add(
        _ folder: String,
        _ path: String,
        _ json: JSONValue,
        _ limits: AgentLimits
    ) throws(DecodeError) {
        let written: FileChange
        switch folder {
        case FileChange.serviceFolder:
            guard let record = json["Service"], let definition = ServiceDefinition(record: record)
            else { throw DecodeError("it has no service") }
            let token = json["Token"]?.text ?? ""
            let service = LocalService(definition: definition, token: token)
            services.append(service)
            written = FileChange(service)
        case FileChange.checkFolder:
            guard let record = json["Check"], let definition = CheckDefinition(record: record),
                let type = json["ChkType"]
            else { throw DecodeError("it has no check") }
            var probe = try CheckBody(json: type, form: .agent, isNested: true).probe
            // Stored files leave out what is false; in a registration, absent means true.
            probe.h2pingUsesTLS = probe.h2pingUsesTLS ?? false
            var check = LocalCheck(definition: definition, probe: probe)
            check.token = json["Token"]?.text ?? ""
            // Until it has been made again, unless its last result still counts.
            check.definition.status = .critical
            check.definition.output = ""
            check.adoptTimes(limits)
            checks.append(check)
            written = FileChange(check)
        default:
            guard let memory = CheckMemory(json) else { throw DecodeError("it has no status") }
            memories[memory.id] = memory
            written = FileChange(memory)
        }
        if written.path != path { changes += [written, .removed(path: path)] }
    }
}

extension LocalCheck {
    /// Takes the times that the agent watches from the probe.
    mutating func adoptTimes(_ limits: AgentLimits) {
        definition.ttlMilliseconds = probe.ttl.milliseconds
        let after = probe.deregisterAfter.milliseconds
        definition.deregisterAfterMilliseconds =
            after > 0 ? max(after, limits.http.deregisterAfterMillisecondsMin) : 0
    }
}
