/// What a server keeps for agents, which cannot be dialled: the open orders, and their replies.
/// Times are monotonic milliseconds.
package struct KeyRelay: Sendable {
    private struct Entry {
        let order: KeyOrder
        let postedAt: Int64
        var replies: [String: KeyReply] = [:]
    }

    /// The latest step of each command; the oldest command is first.
    private var entries: [Entry] = []
    private var polledAt: [String: Int64] = [:]
    private var keylessAt: [String: Int64] = [:]

    package init() {}

    package mutating func post(_ order: KeyOrder, now: Int64) {
        let entry = Entry(order: order, postedAt: now)
        guard let index = entries.firstIndex(where: { $0.order.command == order.command }) else {
            entries = Array((entries + [entry]).suffix(KeyringLimits.commandsMax))
            return
        }
        if entries[index].order.step.rawValue < order.step.rawValue { entries[index] = entry }
    }

    package mutating func receive(_ poll: KeyPoll, now: Int64) {
        polledAt[poll.agent] = now
        guard let reply = poll.reply,
            let index = entries.firstIndex(where: { reply.answers($0.order) })
        else { return }
        entries[index].replies[poll.agent] = reply
    }

    package mutating func receiveHeartbeat(of agent: String, usesKey: Bool, now: Int64) {
        keylessAt[agent] = usesKey ? nil : now
    }

    package func nextOrder(for agent: String) -> KeyOrder? {
        entries.first { $0.replies[agent] == nil }?.order
    }

    package func report(with own: KeyReply) -> KeyReport {
        KeyReport(
            own: own,
            agents: entries.first { own.answers($0.order) }?.replies ?? [:],
            polling: Array(polledAt.keys),
            keyless: Array(keylessAt.keys)
        )
    }

    package mutating func sweep(now: Int64) {
        entries.removeAll { now - $0.postedAt > KeyringLimits.stepMilliseconds }
        polledAt = polledAt.filter { now - $0.value < KeyringLimits.agentMilliseconds }
        keylessAt = keylessAt.filter { now - $0.value < KeyringLimits.agentMilliseconds }
    }
}
