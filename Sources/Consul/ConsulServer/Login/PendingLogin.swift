import ConsulProtocol
import HTTP
import LoginRules
import Replica

/// A request whose credential or auth method is verified on another thread. It is handled again
/// with the result, once this node has caught up with the leader.
final class PendingLogin {
    private weak var connection: ConsulConnection?
    private var request: Request
    private var tag: UInt32 = 0

    init(_ request: Request) { self.request = request }

    func start(_ verification: Verification, on connection: ConsulConnection) {
        self.connection = connection
        connection.work = .login(self)
        tag = connection.phase.awaitAdminResponse(.none)
        let loop = connection.loop
        let reply = loop.reply(to: self) { $0.resume(with: $1) }
        loop.services.verify(verification, loop.replica.clock.wall(), reply)
    }

    private func resume(with result: VerificationResult) {
        guard let connection, connection.phase.tag == tag, !connection.phase.isClosing else {
            return
        }
        request.verification = result
        connection.awaitBarrier(.barrier, .request(request, .leader))
    }
}
