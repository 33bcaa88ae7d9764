import Bytes
import ConsulServer
import Logging
import Platform
import Settings
import ZooKeeperServer

/// Settings of access control and client limits.
package struct AccessConfiguration: Sendable {
    package var isEnabled: Bool
    package var allowsByDefault: Bool
    package var enablesKeyListPolicy: Bool
    package var downPolicy: String
    package var keepsSnapshotsLocal: Bool
    package var initialManagementToken: String
    package var defaultToken: String
    package var superDigest: String?
    package var zooKeeperConnectionsPerAddressMax: Int
    package var zooKeeperRequestBytesMax: Int
    package var httpConnectionsPerAddressMax: Int
    package var http: HTTPConfiguration
    package var validatesKeys: Bool

    init(reading settings: ResolvedSettings) throws(ConfigurationError) {
        isEnabled = settings.bool(.aclEnabled)
        http = try HTTPConfiguration(reading: settings)
        allowsByDefault = settings.text(.aclDefaultPolicy) == "allow"
        enablesKeyListPolicy = settings.bool(.aclEnableKeyListPolicy)
        downPolicy = settings.text(.aclDownPolicy)
        keepsSnapshotsLocal = settings.bool(.snapshotsLocalOnly)
        initialManagementToken = settings.text(.aclInitialManagementToken)
        defaultToken = settings.text(.aclDefaultToken)
        let digest = settings.text(.superDigest)
        guard digest.isEmpty || Self.isDigest(digest) else {
            throw .value(
                .superDigest,
                digest,
                wanted: "super:HASH, with HASH the base64 of a SHA-1"
            )
        }
        superDigest = digest.isEmpty ? nil : digest
        zooKeeperConnectionsPerAddressMax =
            settings.number(.maxClientCnxns)
        zooKeeperRequestBytesMax = settings.number(.juteMaxBuffer)
        httpConnectionsPerAddressMax =
            settings.number(.httpMaxConnsPerClient)
        validatesKeys = settings.bool(.validateKeys)
        // An agent sends its default token to the servers, which may have ACLs.
        let isMeant =
            !allowsByDefault || !initialManagementToken.isEmpty
            || !defaultToken.isEmpty && settings.role == .server
        guard isEnabled || !isMeant else {
            throw .value(.aclEnabled, "false", wanted: "true, because other ACL settings are set")
        }
    }

    /// "user:" and 28 characters of base64, which encode 20 bytes.
    private static func isDigest(_ text: String) -> Bool {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        return parts.count == 2 && !parts[0].isEmpty && parts[1].utf8.count == 28
            && parts[1].last == "="
            && parts[1].utf8.dropLast().allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "a")...UInt8(ascii: "z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "+"), UInt8(ascii: "/"):
                    true
                default: false
                }
            }
    }

    func apply(to settings: inout ZooKeeperSettings) {
        settings.superDigest = superDigest
        settings.limits.connectionsPerAddressMax = zooKeeperConnectionsPerAddressMax
        settings.limits.admitRequests(bytes: zooKeeperRequestBytesMax)
    }

    func tokens(in dataDirectory: String, _ logger: Logger) -> TokenSettings {
        var tokens = TokenSettings()
        tokens.isEnabled = isEnabled
        tokens.allowsByDefault = allowsByDefault
        tokens.enablesKeyListPolicy = enablesKeyListPolicy
        tokens.downPolicy = downPolicy
        tokens.keepsSnapshotsLocal = keepsSnapshotsLocal
        tokens.initialManagement = initialManagementToken
        tokens.fallback = { [secret = ByteString(defaultToken)] in secret }
        let path = dataDirectory + "/" + Self.resetFile
        let limiter = LogRateLimiter()
        tokens.bootstrapReset = { Self.resetIndex(path, logger, limiter) }
        return tokens
    }

    /// As in Consul's data directory: holds the index that a refused bootstrap reported.
    private static let resetFile = "acl-bootstrap-reset"
    private static let resetBytesMax = 4_096

    /// Any client can cause this read, so its log lines are limited.
    private static func resetIndex(
        _ path: String,
        _ logger: Logger,
        _ limiter: LogRateLimiter
    ) -> UInt64 {
        let reason: String
        do throws(DiskError) {
            guard let text = try FileSystem.contents(path, bytesMax: resetBytesMax) else {
                return 0
            }
            // Consul's guide appends to the file.
            let words = String(decoding: text, as: UTF8.self).split(whereSeparator: \.isWhitespace)
            if let index = words.last.flatMap({ UInt64($0) }) { return index }
            reason = "not a number"
        } catch {
            reason = "\(error)"
        }
        guard limiter.isDue() else { return 0 }
        logger.warning(
            "ignored invalid acl-bootstrap-reset file",
            metadata: ["file": "\(path)", "reason": "\(reason)"]
        )
        return 0
    }
}
