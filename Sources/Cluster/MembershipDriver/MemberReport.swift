import Bytes
import LogCommands
import PeerProtocol
import Raft
import RaftStore
import Replica
import TextFormats

/// The cluster's members as JSON, as one node sees them. Only the leader knows the others'
/// progress.
struct MemberReport {
    let report: ReplicaReport
    let members: MemberRegistry
    let tickMilliseconds: Int64

    private var status: Status { report.status }

    var json: [UInt8] {
        var json = JSONWriter()
        json.beginObject()
        json.member("Term", status.term.rawValue)
        json.member("Leader", ByteString(status.leader.flatMap { members[$0]?.name } ?? ""))
        json.member("AsSeenBy", ByteString(members[status.id]?.name ?? ""))
        json.member("CommitIndex", status.commit.rawValue)
        json.member("LastIndex", status.last.rawValue)
        json.member("Level", UInt64(report.level.number))
        json.member("ClusterID", ByteString(Hexadecimal.text(members.clusterID ?? [])))
        if status.role == .leader {
            json.member("FailureTolerance", report.health.failureTolerance)
        }
        json.name("Members")
        json.beginArray()
        for node in status.membership.members { write(node, to: &json) }
        json.endArray()
        json.endObject()
        return json.bytes
    }

    private func write(_ node: NodeID, to json: inout JSONWriter) {
        let member = members[node]
        let peer = status.peers.first { $0.id == node }
        let isSelf = node == status.id
        json.beginObject()
        json.member("ID", node.rawValue)
        json.member("Name", ByteString(member?.name ?? ""))
        json.member("Address", ByteString(member?.address ?? ""))
        json.member("Role", ByteString(role(node)))
        json.member("Voter", status.membership.isVoter(node))
        json.member(
            "State",
            ByteString(peer.map { "\($0.state)" } ?? (isSelf ? "self" : "unknown"))
        )
        json.member("MatchIndex", (peer?.match ?? (isSelf ? status.durable : .zero)).rawValue)
        json.member("Lag", UInt64(peer?.lagCount ?? 0))
        let ticks = Int64(peer?.ticksSinceContact ?? 0)
        json.member("LastContactMilliseconds", UInt64(ticks * tickMilliseconds))
        let levels = report.memberLevels[node]
        json.member("LevelMin", UInt64(levels?.lowerBound.number ?? 0))
        json.member("LevelMax", UInt64(levels?.upperBound.number ?? 0))
        write(report.memberStates[node], to: &json)
        let condition = report.health.condition(of: node)
        let isKnown = status.role == .leader || condition == .unreachable
        json.member("Health", ByteString(isKnown ? condition.rawValue : "unknown"))
        json.name("CutOffFrom")
        json.texts(
            report.health.unlinkedVoters(of: node).map { ByteString(members[$0]?.name ?? "") }
        )
        json.endObject()
    }

    private func write(_ state: MemberStateHealth?, to json: inout JSONWriter) {
        json.member("EqualAt", (state?.equalAt ?? .zero).rawValue)
        json.member("DiffersAt", (state?.divergence?.differsAt ?? .zero).rawValue)
        if state?.divergence?.hasLostWrites == true { json.member("HasLostWrites", true) }
        let isCorrupt = state?.divergence != nil
        let health = isCorrupt ? "wrong" : state?.isDisputed == true ? "disputed" : "good"
        let isKnown = isCorrupt || state?.equalAt ?? .zero > .zero
        json.member("Data", ByteString(isKnown ? health : "unknown"))
    }

    private func role(_ node: NodeID) -> String {
        if node == status.leader { return "leader" }
        return status.membership.isVoter(node) ? "follower" : "learner"
    }
}
