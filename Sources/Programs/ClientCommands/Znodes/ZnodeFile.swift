import ByteStreams
import Bytes
import Foundation
import Platform
import RoostClient
import TextFormats

/// An export of znodes, in the format of the console and of ZooNavigator. It is a list of trees,
/// whose paths begin at each tree's root:
///
/// ```
/// [{"h": {"acl": [{"id", "scheme", "permissions": [WORD]}], "path": PATH, "data": BASE64},
///   "t": [TREE]}]
/// ```
///
/// For what ZooNavigator lacks, "h" may also have "kind", "ttlMilliseconds", "isNull", "version",
/// "sequence" (the number of the next sequential child) and "quota", a list of `QuotaZnode`s as
/// `{"name", "data", "acl"}`. An export of the root is one tree, whose path is "/".
struct ZnodeFile {
    /// The znodes, parents first. An access list is empty if the file has none.
    private(set) var znodes: [ZnodeContent] = []
    private(set) var unknownFields: Set<String> = []

    private static let permissions: [(letter: Character, word: ByteString)] = [
        ("c", "create"), ("d", "delete"), ("r", "read"), ("w", "write"), ("a", "admin"),
    ]

    static let tooLarge = CommandFailure.conditionNotMet(
        "the subtree has more than \(CommandLimits.fileBytesMax >> 20) MiB or "
            + "\(CommandLimits.znodeFileDepthMax) levels; take it in parts, or save a snapshot"
    )

    // MARK: Writing

    /// - Parameter znodes: the znodes of whole trees below `folder`, each before its subtree.
    static func text(of znodes: [ZnodeContent], below folder: ByteString) throws -> [UInt8] {
        var json = JSONWriter()
        var openCount = 0
        let rootCount = znodes.first?.path == "/" ? 1 : 0
        func close(downTo count: Int) {
            while openCount > count {
                json.endArray()
                json.endObject()
                openCount -= 1
            }
        }
        json.beginArray()
        for znode in znodes {
            let path = znode.path.moved(from: folder, to: "/")
            close(downTo: path.znodeDepth - 1 + rootCount)
            json.beginObject()
            json.name("h")
            write(znode, as: path, to: &json)
            json.name("t")
            json.beginArray()
            openCount += 1
            guard openCount <= CommandLimits.znodeFileDepthMax else { throw tooLarge }
        }
        close(downTo: 0)
        json.endArray()
        guard json.bytes.count < CommandLimits.fileBytesMax else { throw tooLarge }
        return json.bytes
    }

    private static func write(_ znode: ZnodeContent, as path: ByteString, to json: inout JSONWriter)
    {
        json.beginObject()
        write(znode.acl, to: &json)
        json.member("path", path)
        json.member("data", ByteString(znode.data ?? ""))
        if znode.data == nil { json.member("isNull", true) }
        if znode.kind != ZnodeContent.plainKind { json.member("kind", ByteString(znode.kind)) }
        if let ttl = znode.ttlMilliseconds { json.member("ttlMilliseconds", Int(ttl)) }
        if let version = znode.version { json.member("version", Int(version)) }
        if let sequence = znode.sequence { json.member("sequence", Int(sequence)) }
        if !znode.quota.isEmpty {
            json.name("quota")
            json.beginArray()
            for part in znode.quota {
                json.beginObject()
                write(part.acl, to: &json)
                json.member("name", part.name)
                json.member("data", ByteString(part.data))
                json.endObject()
            }
            json.endArray()
        }
        json.endObject()
    }

    private static func write(_ acl: [ZnodeAccess], to json: inout JSONWriter) {
        json.name("acl")
        json.beginArray()
        for entry in acl {
            json.beginObject()
            json.member("id", ByteString(entry.id))
            json.member("scheme", ByteString(entry.scheme))
            json.name("permissions")
            json.texts(permissions.filter { entry.permissions.contains($0.letter) }.map(\.word))
            json.endObject()
        }
        json.endArray()
    }

    // MARK: Reading

    /// - Parameter argument: @FILE, - for standard input, or the JSON itself.
    init(_ argument: String) throws(CommandFailure) {
        let isPath = argument.hasPrefix("@")
        if !isPath, argument != "-", FileManager.default.fileExists(atPath: argument) {
            throw .file(path: argument, reason: "to read this file, write @\(argument)")
        }
        let name =
            isPath ? String(argument.dropFirst()) : argument == "-" ? "stdin" : "the argument"
        let bytes = Array(try ValueSource.bytes(of: argument))
        let trees = try Self.trees(in: try Self.unpacked(bytes, named: name), named: name)
        var pending: [(tree: JSONValue, above: ByteString, parent: ByteString?)] =
            trees.reversed().map { ($0, "/", nil) }
        var seen: Set<ByteString> = []
        while let (tree, above, parent) = pending.popLast() {
            do throws(DecodeError) {
                let (path, written, children) = try add(tree, below: above, writtenAs: parent)
                guard seen.insert(path).inserted else {
                    throw DecodeError("\(path) is in the file twice")
                }
                pending += children.reversed().map { ($0, path, written) }
            } catch {
                guard znodes.isEmpty, tree.value(of: "key") ?? tree.value(of: "Key") != nil else {
                    throw .damaged(path: name, reason: error.text)
                }
                throw .foreign(path: name, reason: "it has keys; use roost kv import")
            }
        }
    }

    /// The text in UTF-8. ZooNavigator saves its files with gzip.
    private static func unpacked(_ packed: [UInt8], named name: String) throws(CommandFailure)
        -> [UInt8]
    {
        var bytes = packed
        if packed.starts(with: [0x1f, 0x8b]) {
            bytes = []
            do throws(SourceError) {
                let source = try GzipSource(MemorySource(packed, path: name))
                while bytes.count <= CommandLimits.fileBytesMax,
                    case let piece = try source.nextPiece(), !piece.isEmpty
                {
                    bytes += piece
                }
            } catch {
                throw .damaged(path: name, reason: error.reason)
            }
            guard bytes.count <= CommandLimits.fileBytesMax else { throw tooLarge }
        }
        if bytes.first != UInt8(ascii: "["), let advice = FileSignature.advice(forStart: bytes) {
            throw .foreign(path: name, reason: "not an export of znodes: \(advice)")
        }
        guard let text = FileText.decode(bytes) else {
            throw .damaged(path: name, reason: "it is neither UTF-8 nor UTF-16; save it as UTF-8")
        }
        return Array(text.utf8)
    }

    private static func trees(in text: [UInt8], named name: String) throws(CommandFailure)
        -> [JSONValue]
    {
        guard let first = text.first(where: { $0 > UInt8(ascii: " ") }) else {
            throw .damaged(path: name, reason: "it is empty")
        }
        guard "[{".utf8.contains(first) else {
            throw .foreign(path: name, reason: "not an export of znodes, which begins with [")
        }
        // Each level is an object and a list, and a quota's access lists are nested too.
        let depthMax = 2 * CommandLimits.znodeFileDepthMax + 7
        do throws(DecodeError) {
            return elements(of: try JSONParser.parseFile(text.rawSpan, depthMax: depthMax))
        } catch {
            throw .damaged(path: name, reason: error.text)
        }
    }

    /// As for the console, a single value stands for a list of one.
    private static func elements(of json: JSONValue?) -> [JSONValue] {
        switch json {
        case .array(let elements)?: elements
        case .null?, nil: []
        case let single?: [single]
        }
    }

    /// The members with these names, which match in any case.
    private mutating func fields(_ names: [String], of json: JSONValue?) throws(DecodeError)
        -> [JSONValue?]
    {
        var found = [JSONValue?](repeating: nil, count: names.count)
        guard case .object(let members)? = json else { return found }
        for member in members {
            guard let place = names.firstIndex(of: member.name.lowercased()) else {
                unknownFields.insert(member.name)
                continue
            }
            guard found[place] == nil else { throw DecodeError("\"\(member.name)\" is repeated") }
            found[place] = member.value
        }
        return found
    }

    /// Adds a tree's root. The nesting and the last part of its path give its name.
    /// - Parameter parent: the path that the file gives for the enclosing entry, if there is one.
    private mutating func add(
        _ tree: JSONValue,
        below above: ByteString,
        writtenAs parent: ByteString?
    ) throws(DecodeError) -> (path: ByteString, written: ByteString, children: [JSONValue]) {
        let parts = try fields(["h", "t"], of: tree)
        let names = [
            "path", "data", "isnull", "acl", "kind", "ttlmilliseconds", "version", "sequence",
            "quota",
        ]
        let head = try fields(names, of: parts[0])
        guard case .string(let written)? = head[0] else {
            throw DecodeError("an entry in \(above) has no \"h\" with a \"path\"")
        }
        let children = Self.elements(of: parts[1])
        let (name, isRoot) = (written.znodeName, written == "/" && parent == nil)
        let path = ByteString("/".utf8 + name.bytes).moved(from: "/", to: above)
        do throws(DecodeError) {
            guard isRoot || Self.isValid(name: name) else {
                throw DecodeError("invalid name for a znode")
            }
            if let parent, written != name, written.znodeParent != parent {
                throw DecodeError("it is nested in \(parent), but is not its child; mend the path")
            }
            let data = isRoot && head[1] == nil ? "" : try Self.data(head[1], head[2])
            var znode = ZnodeContent(
                path: path,
                data: data,
                acl: try list(head[3]),
                isPlace: isRoot
            )
            (znode.kind, znode.ttlMilliseconds) = try Self.kind(head[4], lifetime: head[5])
            znode.version = try Self.number("version", head[6], from: .min)
            znode.sequence = try Self.number("sequence", head[7], from: 0)
            znode.quota = try quota(head[8])
            znodes.insert(znode, at: isRoot ? 0 : znodes.count)
        } catch {
            throw DecodeError("\(written): \(error.text)")
        }
        return (path, written, children)
    }

    /// ZooKeeper's rule, by which a server would refuse the name in the middle of an import.
    private static func isValid(name: ByteString) -> Bool {
        guard name != "", name != ".", name != ".." else { return false }
        return name.exactText.unicodeScalars.allSatisfy { scalar in
            switch scalar.value {
            case 0x20...0x7e, 0xa0...0xd7ff, 0xf900...0xffef: true
            default: false
            }
        }
    }

    private static func data(_ json: JSONValue?, _ isNull: JSONValue?) throws(DecodeError)
        -> String?
    {
        if json == .null { return nil }
        guard case .string(let text)? = json, let bytes = try? Base64.decoded(text.bytes) else {
            throw DecodeError("\"data\" must be in base64; for empty data write \"data\": \"\"")
        }
        switch isNull {
        case .bool(true)? where bytes.isEmpty: return nil
        case .bool?, .null?, nil: return ByteString(Base64.encoded(bytes.rawSpan)).exactText
        default: throw DecodeError("\"isNull\" must be true or false")
        }
    }

    private static func number(_ name: String, _ json: JSONValue?, from least: Int32)
        throws(DecodeError) -> Int32?
    {
        guard let json, json != .null else { return nil }
        guard case .number(let text) = json, let number = Int32(text), number >= least else {
            throw DecodeError("\"\(name)\" must be a whole number from \(least) to \(Int32.max)")
        }
        return number
    }

    private mutating func quota(_ json: JSONValue?) throws(DecodeError) -> [QuotaZnode] {
        var parts: [QuotaZnode] = []
        for element in Self.elements(of: json) {
            let part = try fields(["name", "data", "acl"], of: element)
            guard case .string(let name)? = part[0], QuotaZnode.names.contains(name),
                parts.last.map({ $0.name < name }) ?? true
            else {
                throw DecodeError(
                    "the names in \"quota\" are \"\", zookeeper_limits and zookeeper_stats, "
                        + "in this order"
                )
            }
            let data = try Self.data(part[1], nil) ?? ""
            parts.append(QuotaZnode(name: name, data: data, acl: try list(part[2])))
        }
        return parts
    }

    private mutating func list(_ json: JSONValue?) throws(DecodeError) -> [ZnodeAccess] {
        var entries: [ZnodeAccess] = []
        for entry in Self.elements(of: json) { entries.append(try access(entry)) }
        return entries
    }

    private mutating func access(_ json: JSONValue) throws(DecodeError) -> ZnodeAccess {
        let entry = try fields(["scheme", "id", "permissions"], of: json)
        let words = Self.elements(of: entry[2])
        let granted = Self.permissions.filter { words.contains(.string($0.word)) }
        guard case .string(let scheme)? = entry[0], case .string(let id)? = entry[1],
            entry[2] != nil, granted.count == words.count
        else {
            throw DecodeError(
                "\"acl\" needs \"scheme\", \"id\", and \"permissions\" among create, delete, read, "
                    + "write and admin"
            )
        }
        let letters = String(granted.map(\.letter))
        return ZnodeAccess(scheme: scheme.exactText, id: id.exactText, permissions: letters)
    }

    private static func kind(_ word: JSONValue?, lifetime: JSONValue?) throws(DecodeError)
        -> (String, Int64?)
    {
        switch (word ?? .null, lifetime ?? .null) {
        case (.null, .null), (.string("persistent"), .null): return (ZnodeContent.plainKind, nil)
        case (.string("container"), .null): return ("container", nil)
        case (.string("ttl"), .number(let text)) where Int64(text) ?? 0 > 0:
            return ("ttl", Int64(text))
        default:
            throw DecodeError(
                "\"kind\" must be persistent, container, or ttl with \"ttlMilliseconds\""
            )
        }
    }
}
