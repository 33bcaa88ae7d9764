import Bytes
import ChangeRecords
import ConsulProtocol
import HTTP
import JSON
import StateMachine

/// What a reversal changes, as its response says it.
struct ReversalReport: Sendable {
    /// The object, which is open and lacks only its index.
    private var json = JSONWriter()

    init(
        _ plan: ReversalPlan,
        for request: ReversalRequest,
        limits: ConsulLimits,
        in view: borrowing StateView
    ) throws(StateError) {
        json.beginObject()
        json.member("To", plan.target)
        json.member("Creates", plan.steps.count { $0.action == .create })
        json.member("Updates", plan.steps.count { $0.action == .set })
        json.member("Deletes", plan.steps.count { $0.action == .delete })
        json.name("Items")
        json.beginArray()
        for step in plan.steps.prefix(request.itemsMax)
        where json.bytes.count < limits.historyPageBytesMax {
            beginItem(step.name, of: plan.kind)
            json.member("Action", ByteString(step.action.rawValue))
            if request.showsValues {
                let current = try plan.present(step.name, in: view)?.content
                add(step.past.content, as: "Value", flagsAs: plan.kind == .key ? "Flags" : nil)
                add(current, as: "Current", flagsAs: plan.kind == .key ? "CurrentFlags" : nil)
            }
            json.endObject()
        }
        json.endArray()
        json.member("Skips", plan.skips.count)
        json.name("Skipped")
        json.beginArray()
        for skip in plan.skips.prefix(request.itemsMax) {
            beginItem(skip.name, of: plan.kind)
            json.member("Reason", ByteString(skip.reason))
            json.endObject()
        }
        json.endArray()
    }

    private mutating func beginItem(_ name: ByteString, of kind: ChangeKind) {
        json.beginObject()
        json.member("Kind", ByteString(kind.rawValue))
        json.member(kind == .key ? "Key" : "Path", name)
    }

    private mutating func add(_ content: PreviousValue?, as name: String, flagsAs flags: String?) {
        json.member(name, nullable: content?.value)
        if let flags, let content { json.member(flags, content.flags) }
    }

    func response(index: UInt64) -> Response {
        var json = json
        json.member("Index", index)
        json.endObject()
        return .json(json.bytes)
    }
}

extension Response {
    /// - Parameter message: with names, it says what holds for each of them.
    static func refusal(_ status: Int, _ message: String, names: [ByteString] = []) -> Response {
        let listed = Array(names.sorted().prefix(ConsulLimits.reversalNamesMax))
        let others = names.count - 1
        let subject = listed.first.map {
            "'\($0.text)'" + (others > 0 ? " and \(others) more" : "")
        }
        var json = JSONWriter()
        json.beginObject()
        json.member("Message", ByteString(subject.map { "\($0): \(message)" } ?? message))
        json.name("Names")
        json.texts(listed)
        json.member("Count", names.count)
        json.endObject()
        var response = Response.json(json.bytes)
        response.head.status = status
        return response
    }

    static let tooLargeForReversal = Response.text(
        413,
        "too much to be changed back in one entry, so nothing was changed; "
            + "rewind the folders below it one by one"
    )
}
