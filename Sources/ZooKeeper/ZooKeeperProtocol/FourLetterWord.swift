/// Commands for monitoring, sent in place of a first frame. The response is text, then the
/// connection closes. Read as a frame's length, the four letters exceed every limit.
package enum FourLetterWord: String, CaseIterable, Sendable {
    case conf
    case cons
    case crst
    case dirs
    case dump
    case envi
    case gtmk
    case hash
    case isro
    case mntr
    case ruok
    case srst
    case srvr
    case stat
    case stmk
    case wchc
    case wchp
    case wchs

    /// Sent by an interrupted telnet client: IAC IP IAC TM.
    package static let telnetClose: UInt32 = 0xfff4_fffd

    /// - Parameter code: the four letters, big-endian.
    package init?(code: UInt32) {
        for word in Self.allCases where word.code == code {
            self = word
            return
        }
        return nil
    }

    private var code: UInt32 {
        rawValue.utf8.reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// Whether the word concerns the process only, which responds even while no clients are served.
    package var isOfProcess: Bool {
        switch self {
        case .ruok, .envi, .gtmk, .stmk: true
        default: false
        }
    }

    /// The response of a server without a quorum or without a valid state.
    package var notServingResponse: String {
        self == .isro ? "null" : "This ZooKeeper instance is not currently serving requests\n"
    }

    /// The response to a word outside the whitelist.
    package var refusal: String {
        "\(rawValue) is not executed because it is not in the whitelist.\n"
    }
}
