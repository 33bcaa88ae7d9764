package import Logging
import Synchronization

/// A node's certificate, key and CA certificates, for TLS on its ports.
///
/// The files are read again when they change; open connections continue. Invalid files are rejected
/// as a whole, and the previous ones stay in use. The module must never reveal a key, or accept a
/// connection that was not verified.
///
/// Map: `Credentials` is one reading of the files, `CertificateFacts` what a certificate says.
/// `TLSPortPolicy` has a port's TLS rules, `TLSDetectionHandler` applies them to a connection, and
/// `TLSErrorText` explains errors. `PeerKey` is the secret that nodes may share instead of
/// certificates, `KeyCredentials` its TLS, `PeerKeyPolicy` its rules, and `PeerKeyring` has the
/// keys in use.
package final class CredentialStore: Sendable {
    private let files: CredentialFiles
    private let role: ClusterRole?
    private let limits: SecurityLimits
    private let wallSeconds: @Sendable () -> Int64
    private let logger: Logger
    private let onRead: @Sendable (Credentials) -> Void
    private let state: Mutex<State>

    private struct State {
        var credentials: Credentials
        /// Digest of the files at the last check. They are read when two checks agree, since
        /// certificate and key are seldom replaced at once.
        var seen: [UInt8] = []
        /// Digest of the rejected files, which are logged once.
        var refused: [UInt8] = []
        var failure = ""
        var warnedAt: Int64
    }

    /// - Parameters:
    ///   - role: nil unless nodes use TLS with each other.
    ///   - wallSeconds: the time, in seconds since 1970.
    ///   - onRead: called with all credentials that are taken into use.
    package static func open(
        _ files: CredentialFiles,
        role: ClusterRole?,
        limits: SecurityLimits = SecurityLimits(),
        wallSeconds: @escaping @Sendable () -> Int64,
        logger: Logger,
        onRead: @escaping @Sendable (Credentials) -> Void
    ) async throws(CredentialError) -> CredentialStore {
        let now = wallSeconds()
        let credentials = try await Credentials.read(files, role: role, now: now, limits)
        let clock = (wallSeconds, now)
        let credentialStore = CredentialStore(
            files,
            role,
            limits,
            clock,
            logger,
            onRead,
            credentials
        )
        credentialStore.logLoaded("loaded TLS certificate", credentials)
        credentialStore.warnOfExpiry(credentials.certificate, now)
        return credentialStore
    }

    private init(
        _ files: CredentialFiles,
        _ role: ClusterRole?,
        _ limits: SecurityLimits,
        _ clock: (wallSeconds: @Sendable () -> Int64, now: Int64),
        _ logger: Logger,
        _ onRead: @escaping @Sendable (Credentials) -> Void,
        _ credentials: Credentials
    ) {
        self.files = files
        self.role = role
        self.limits = limits
        wallSeconds = clock.wallSeconds
        self.logger = logger
        self.onRead = onRead
        state = Mutex(State(credentials: credentials, warnedAt: clock.now))
    }

    package var credentials: Credentials { state.withLock { $0.credentials } }

    var now: Int64 { wallSeconds() }

    /// Reads the files again if they changed.
    /// - Parameter isAsked: requested by an operator, so the result is always logged.
    package func refresh(isAsked: Bool = false) async {
        do throws(CredentialError) {
            let digest = try Credentials.digest(of: files, limits)
            let (isSame, isSettled) = state.withLock { state in
                defer { state.seen = digest }
                let isSettled = state.seen == digest && state.refused != digest
                return (state.credentials.digest == digest, isSettled)
            }
            if isSame { return unchanged(isAsked) }
            guard isSettled || isAsked else { return }
            state.withLock { $0.refused = digest }
            try replace(await Credentials.read(files, role: role, now: now, limits))
        } catch { refuse(error, isAsked) }
    }

    private func unchanged(_ isAsked: Bool) {
        let (credentials, warnedAt) = state.withLock { state in
            state.failure = ""
            state.refused = []
            return (state.credentials, state.warnedAt)
        }
        if isAsked { logger.notice("TLS files have not changed") }
        if now - warnedAt >= 86_400 {
            state.withLock { $0.warnedAt = now }
            warnOfExpiry(credentials.certificate, now)
        }
    }

    /// Keeps a valid certificate in place of an expired one.
    private func replace(_ new: Credentials) throws(CredentialError) {
        if let lapse = new.certificate.lapse(at: now),
            credentials.certificate.lapse(at: now) == nil
        {
            // The clock may be wrong, so the same files are tried again.
            state.withLock { $0.refused = [] }
            throw CredentialError(files.certificate, "certificate \(lapse)")
        }
        state.withLock { state in
            state.credentials = new
            state.failure = ""
            state.refused = []
            state.warnedAt = now
        }
        logLoaded("reloaded TLS certificate; open connections continue", new)
        warnOfExpiry(new.certificate, now)
    }

    private func refuse(_ problem: CredentialError, _ isAsked: Bool) {
        let isNew = state.withLock { state in
            defer { state.failure = problem.description }
            return state.failure != problem.description
        }
        guard isNew || isAsked else { return }
        logger.error(
            "TLS reload failed; keeping the old certificate",
            metadata: ["reason": "\(problem)", "certificate": "\(credentials.certificate.text)"]
        )
    }

    private func logLoaded(_ text: String, _ credentials: Credentials) {
        onRead(credentials)
        let certificate = credentials.certificate
        logger.notice(
            "\(text)",
            metadata: [
                "certificate": "\(certificate.text)", "issuer": "\(certificate.issuer)",
                "until": "\(CertificateFacts.date(certificate.notAfter))",
            ]
        )
        for warning in credentials.warnings { logger.warning("\(warning)") }
    }

    private func warnOfExpiry(_ certificate: CertificateFacts, _ now: Int64) {
        let left = certificate.notAfter - now
        guard left < limits.expiryWarningSeconds else { return }
        let what = left < 0 ? "has expired" : "expires in \(left / 86_400) days"
        logger.warning(
            "certificate \(what)",
            metadata: ["file": "\(files.certificate)", "certificate": "\(certificate.text)"]
        )
    }
}
