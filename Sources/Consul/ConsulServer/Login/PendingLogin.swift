import Clocks
import ConsulProtocol
import HTTP
import Replica

/// A request whose credential or auth method is verified on another thread. Its next step gets
/// the result, once this node has caught up with the leader.
final class PendingLogin {
    private weak var connection: ConsulConnection?
    private let next: (VerificationResult) -> Request
    private var tag: UInt32 = 0

    init(_ next: @escaping (VerificationResult) -> Request) { self.next = next }

    func start(_ verification: Verification, on connection: ConsulConnection) {
        self.connection = connection
        connection.work = .login(self)
        tag = connection.phase.awaitAdminResponse(.none)
        let loop = connection.loop
        let reply = loop.reply(to: self) { $0.resume(with: $1) }
        loop.services.verify(verification, loop.replica.clock.wall().millisecondsSince1970, reply)
    }

    private func resume(with result: VerificationResult) {
        guard let connection, connection.phase.tag == tag, !connection.phase.isClosing else {
            return
        }
        if case .refused = result { connection.record.audit?.isCredentialRefused = true }
        connection.awaitBarrier(.request(next(result), .leader))
    }
}
