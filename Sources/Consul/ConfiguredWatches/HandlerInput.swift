import AgentAPI
import Bytes
import ConsulConfiguration
import JSON

/// What a handler reads. In Consul a result passes through the types of its Go client, which add
/// the fields that the API leaves out.
enum HandlerInput {
    private typealias Shape = [(name: String, missing: JSONValue)]

    private static let key: Shape = [
        ("Key", .string("")), ("CreateIndex", .number("0")), ("ModifyIndex", .number("0")),
        ("LockIndex", .number("0")), ("Flags", .number("0")), ("Value", .null),
        ("Session", .string("")),
    ]
    private static let checkDefinition: Shape = [
        ("Interval", .string("0s")), ("Timeout", .string("0s")),
        ("DeregisterCriticalServiceAfter", .string("0s")), ("HTTP", .string("")), ("Header", .null),
        ("Method", .string("")), ("Body", .string("")), ("TLSSkipVerify", .bool(false)),
        ("TCP", .string("")),
    ]

    /// One line of JSON.
    /// - Parameter index: of the last result; the events up to there are left out.
    static func bytes(
        of result: JSONValue,
        for kind: WatchDefinition.Kind,
        after index: UInt64?
    ) -> [UInt8] {
        var json = JSONWriter()
        write(input(of: result, for: kind, after: index), to: &json)
        return json.bytes + [UInt8(ascii: "\n")]
    }

    private static func input(
        of result: JSONValue,
        for kind: WatchDefinition.Kind,
        after index: UInt64?
    ) -> JSONValue {
        guard case .array(let rows) = result else { return result }
        switch kind {
        case .key: return rows.first.map { fitted($0, to: key) } ?? .null
        case .keyprefix: return .array(rows.map { fitted($0, to: key) })
        case .checks: return checks(result)
        case .service: return .array(rows.map { changing("Checks", of: $0, by: checks) })
        case .event:
            let seen = index.flatMap { index in
                rows.firstIndex { UserEvent(json: $0)?.listIndex == index }
            }
            return .array(Array(rows.dropFirst(seen.map { $0 + 1 } ?? 0)))
        case .services, .nodes, .agentService: return result
        }
    }

    private static func checks(_ list: JSONValue) -> JSONValue {
        guard case .array(let rows) = list else { return list }
        return .array(
            rows.map { row in changing("Definition", of: row) { fitted($0, to: checkDefinition) } }
        )
    }

    private static func changing(
        _ name: String,
        of object: JSONValue,
        by change: (JSONValue) -> JSONValue
    ) -> JSONValue {
        guard case .object(let members) = object else { return object }
        return .object(
            members.map { $0.name == name ? JSONMember(name: name, value: change($0.value)) : $0 }
        )
    }

    /// The shape's members in its order, and then the others.
    private static func fitted(_ object: JSONValue, to shape: Shape) -> JSONValue {
        guard case .object(let members) = object else { return object }
        let known = shape.map { field in
            members.first { $0.name == field.name }
                ?? JSONMember(name: field.name, value: field.missing)
        }
        let others = members.filter { member in !shape.contains { $0.name == member.name } }
        return .object(known + others)
    }

    private static func write(_ value: JSONValue, to json: inout JSONWriter) {
        switch value {
        case .null: json.null()
        case .bool(let flag): json.bool(flag)
        case .number(let text): json.raw(Array(text.utf8))
        case .string(let text): json.string(text)
        case .array(let elements):
            json.beginArray()
            for element in elements { write(element, to: &json) }
            json.endArray()
        case .object(let members):
            json.beginObject()
            for member in members {
                json.name(escaping: ByteString(member.name))
                write(member.value, to: &json)
            }
            json.endObject()
        }
    }
}
