import Bytes
import ChangeRecords

/// Change records from a damaged file or from a peer.
package enum ChangeRecordEntry {
    private static let selectors: [ChangeSelector] = [
        .prefix(""), .key("app/a"), .subtree("/app"), .znode("/"), .service("Web"),
    ]

    /// - Returns: whether the records are valid.
    @discardableResult
    package static func run(_ input: [UInt8]) -> Bool {
        let isValid = (try? RecordReader.validate(input.rawSpan, covering: 1...UInt64.max)) != nil
        for selector in selectors {
            let isRead = (try? follow(selector, in: input)) != nil
            precondition(isRead || !isValid, "valid records that a cursor cannot read")
        }
        if let position = StreamPosition(String(decoding: input.prefix(40), as: UTF8.self)) {
            precondition(StreamPosition("\(position)") == position, "\(position) is not read back")
            precondition(position.nextIndex >= position.completeIndex, "\(position) goes back")
        }
        return isValid
    }

    private static func follow(_ selector: ChangeSelector, in input: [UInt8]) throws(RecordError) {
        var last = StreamPosition(index: 0)
        var cursor = StreamCursor(selector: selector, after: last)
        _ = try cursor.read(input.rawSpan, covering: 1...UInt64.max) { _ in
            true
        } deliver: {
            change,
            position throws(RecordError) in
            precondition(last < position, "\(position) follows \(last)")
            last = position
            _ = try change.accessList()
            _ = try change.decoded()
            return true
        }
    }
}
