import Bytes
import GoFormats

/// A page's `Next` and `?after=`: base64 for URLs (RFC 4648, 5), without padding.
package enum PagePosition {
    package static func encoded(_ position: [UInt8]) -> [UInt8] {
        Base64.encoded(position.rawSpan).filter { $0 != UInt8(ascii: "=") }.map(swappingAlphabet)
    }

    package static func decoded(_ text: [UInt8]) -> [UInt8]? {
        let padding = [UInt8](repeating: UInt8(ascii: "="), count: (4 - text.count % 4) % 4)
        return try? Base64.decoded(text.map(swappingAlphabet) + padding)
    }

    private static func swappingAlphabet(_ digit: UInt8) -> UInt8 {
        switch digit {
        case UInt8(ascii: "+"): UInt8(ascii: "-")
        case UInt8(ascii: "-"): UInt8(ascii: "+")
        case UInt8(ascii: "/"): UInt8(ascii: "_")
        case UInt8(ascii: "_"): UInt8(ascii: "/")
        default: digit
        }
    }
}
