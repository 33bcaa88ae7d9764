import Bytes
import NIOCore
import Replica
import ZooKeeperProtocol

/// Four-letter words, which monitors and operators send in place of a first frame.
extension ZooKeeperConnection {
    /// - Returns: how many bytes the word took; nil: it is a frame's length.
    func fourLetterWord(_ length: Int32, in span: RawSpan) -> Int? {
        let code = UInt32(bitPattern: length)
        if code == FourLetterWord.telnetClose {
            closeWhenSent()
            return 4
        }
        guard let word = FourLetterWord(code: code) else { return nil }
        var consumed = 4
        var mask: Int64 = 0
        if word == .stmk, loop.settings.fourLetterWords.contains(word) {
            guard span.byteCount >= 12 else { return 0 }
            var reader = SpanReader(span.extracting(4..<12))
            mask = (try? reader.integer(as: Int64.self)) ?? 0
            consumed = 12
        }
        handle(word, mask)
        return consumed
    }

    private func handle(_ word: FourLetterWord, _ mask: Int64) {
        reportRequested()
        guard loop.settings.fourLetterWords.contains(word) else { return respond(word.refusal) }
        guard loop.isServing(at: loop.now) || word.isOfProcess else {
            return respond(word.notServingResponse)
        }
        if let text = ownText(word, mask) { return respond(text) }
        let future = frontEnd.snapshots(word.scope, resets: word.resets, on: loop.eventLoop)
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        future.assumeIsolated().whenComplete { result in
            guard case .success(let snapshots) = result else { return bound.value.close() }
            bound.value.respond(to: word, snapshots)
        }
    }

    private func respond(to word: FourLetterWord, _ snapshots: [LoopSnapshot]) {
        guard state.phase == .reporting,
            let text = loop.facts(for: word, from: snapshots, of: frontEnd)?.text(of: word)
        else {
            return close()
        }
        respond(text)
        send()
    }

    private func respond(_ text: String) {
        write { out in out.text(text) }
        loop.traffic.packetsSent += 1
        closeWhenSent()
    }

    /// Nil for a word that needs the other loops.
    private func ownText(_ word: FourLetterWord, _ mask: Int64) -> String? {
        switch word {
        case .ruok: return "imok"
        case .isro: return loop.isReadOnly ? "ro" : "rw"
        case .envi: return loop.settings.process.environmentText
        case .dirs: return frontEnd.probes.usage().directoriesText
        case .gtmk: return "\(frontEnd.traceMask)"
        case .stmk:
            frontEnd.traceMask = mask
            return "\(mask)"
        case .conf: return loop.configurationReport(of: frontEnd).text
        case .srvr, .stat, .mntr, .hash, .cons, .dump, .wchs, .wchc, .wchp, .crst, .srst: return nil
        }
    }
}

extension FourLetterWord {
    var scope: LoopSnapshot.Scope {
        switch self {
        case .stat, .cons, .dump: .connections
        case .wchc, .wchp, .wchs, .mntr: .watches
        default: []
        }
    }

    var resets: ZooKeeperFrontEnd.Reset? {
        switch self {
        case .crst: .connections
        case .srst: .server
        default: nil
        }
    }
}
