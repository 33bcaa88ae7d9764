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

    /// What an interrupted telnet client sends: IAC IP IAC TM.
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

    /// The response of a server without a quorum or without a valid state.
    package var notServingResponse: String {
        self == .isro ? "null" : "This ZooKeeper instance is not currently serving requests\n"
    }

    /// The response to a word outside the whitelist.
    package var refusal: String {
        "\(rawValue) is not executed because it is not in the whitelist.\n"
    }
}

extension FourLetterWord {
    /// The properties of a word. To use it, a client needs no identity, but the word must be in the
    /// whitelist.
    package struct Row: Sendable {
        package let exposure: Exposure
        package let source: Source
        /// The number of bytes that follow the four letters.
        package let bodyBytes: Int
    }

    /// Where the response comes from.
    package enum Source: Sendable {
        /// The process itself, so the word works even while no clients are served.
        case process
        /// The connection's event loop.
        case loop
        /// All event loops: their counts, and also their connections or watches.
        case counts, connections, watches
        /// All loops' connections, and the state's sessions with their ephemeral znodes.
        case sessions
        /// All event loops, which reset those counters.
        case connectionReset, serverReset
    }

    package var row: Row {
        switch self {
        case .ruok, .envi, .gtmk: Row(exposure: .status, source: .process, bodyBytes: 0)
        case .conf, .dirs, .isro: Row(exposure: .status, source: .loop, bodyBytes: 0)
        case .srvr, .mntr, .hash: Row(exposure: .status, source: .counts, bodyBytes: 0)
        case .stat: Row(exposure: .status, source: .connections, bodyBytes: 0)
        case .wchs: Row(exposure: .status, source: .watches, bodyBytes: 0)
        case .cons: Row(exposure: .names, source: .connections, bodyBytes: 0)
        case .dump: Row(exposure: .names, source: .sessions, bodyBytes: 0)
        case .wchc, .wchp: Row(exposure: .names, source: .watches, bodyBytes: 0)
        case .crst: Row(exposure: .changesStatus, source: .connectionReset, bodyBytes: 0)
        case .srst: Row(exposure: .changesStatus, source: .serverReset, bodyBytes: 0)
        case .stmk: Row(exposure: .changesStatus, source: .process, bodyBytes: 8)
        }
    }
}
