import Bytes
import LoadReports
import Membership
import PeerProtocol

/// Frames on a node's peer port. The first byte is the frame's kind, the others are its body: a
/// fuzzer would not find a valid checksum.
package enum PeerFrameEntry {
    package static func run(_ input: [UInt8]) {
        _ = try? FrameHead(input.rawSpan, bodyBytesMax: 1 << 20)
        // The file `members` is made of the same parts.
        _ = StoredMembership(decoding: Array("ROOSTMB1".utf8) + input)
        // A report of the load is the content of a frame.
        _ = LoadReport(encoded: input)?.encoded
        guard let kind = input.first else { return }
        let body = input.rawSpan.extracting(1..<input.count)
        guard let frame = try? PeerFrame(kind: kind, body: body) else { return }
        let bytes = frame.encoded()
        let whole = bytes.rawSpan
        guard let head = try? FrameHead(whole, bodyBytesMax: .max),
            (try? PeerFrame(head, body: whole.extracting(FrameHead.bytes..<bytes.count))) != nil
        else { preconditionFailure("a frame was encoded to what cannot be decoded") }
    }
}
