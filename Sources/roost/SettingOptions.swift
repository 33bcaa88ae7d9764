import ArgumentParser
import ConsulConfiguration
import Foundation
import RoostServer

/// The flags of all settings.
struct SettingOptions: ParsableArguments {
    @Option(help: Setting.name.help) var name: String?
    @Option(help: Setting.dataDir.help) var dataDir: String?
    @Option(help: Setting.bind.help) var bind: String?
    @Option(help: Setting.clientBind.help) var clientBind: String?
    @Option(help: Setting.httpBind.help) var httpBind: String?
    @Option(help: Setting.httpsBind.help) var httpsBind: String?
    @Option(help: Setting.dnsBind.help) var dnsBind: String?
    @Option(parsing: .unconditional, help: Setting.zookeeperPort.help)
    var zookeeperPort: String?
    @Option(parsing: .unconditional, help: Setting.httpPort.help)
    var httpPort: String?
    @Option(parsing: .unconditional, help: Setting.dnsPort.help)
    var dnsPort: String?
    @Option(parsing: .unconditional, help: Setting.peerPort.help)
    var peerPort: String?
    @Option(help: Setting.cluster.help) var cluster: String?
    @Option(help: Setting.join.help) var join: String?
    @Option(help: Setting.retryJoin.help) var retryJoin: [String] = []
    @Option(parsing: .unconditional, help: Setting.bootstrapExpect.help)
    var bootstrapExpect: String?
    @Option(help: Setting.advertise.help) var advertise: String?
    @Option(help: Setting.datacenter.help) var datacenter: String?
    @Option(help: Setting.holdLevel.help) var holdLevel: String?
    @Option(parsing: .unconditional, help: Setting.firstIndex.help)
    var firstIndex: String?
    @Option(parsing: .unconditional, help: Setting.eventLoops.help)
    var eventLoops: String?
    @Option(parsing: .unconditional, help: Setting.pollMicroseconds.help)
    var pollMicroseconds: String?
    @Option(parsing: .unconditional, help: Setting.tickMilliseconds.help)
    var tickMilliseconds: String?
    @Option(parsing: .unconditional, help: Setting.minSessionTimeoutMilliseconds.help)
    var minSessionTimeoutMilliseconds: String?
    @Option(parsing: .unconditional, help: Setting.maxSessionTimeoutMilliseconds.help)
    var maxSessionTimeoutMilliseconds: String?
    @Option(help: Setting.fourLetterWords.help) var fourLetterWords: String?
    @Option(parsing: .unconditional, help: Setting.snapshotLogMegabytes.help)
    var snapshotLogMegabytes: String?
    @Option(parsing: .unconditional, help: Setting.residentMegabytes.help)
    var residentMegabytes: String?
    @Option(help: Setting.tlsCert.help) var tlsCert: String?
    @Option(help: Setting.tlsKey.help) var tlsKey: String?
    @Option(help: Setting.tlsCa.help) var tlsCa: String?
    @Option(parsing: .unconditional, help: Setting.httpsPort.help)
    var httpsPort: String?
    @Option(help: Setting.httpsClientAuth.help) var httpsClientAuth: String?
    @Option(parsing: .unconditional, help: Setting.zookeeperSecurePort.help)
    var zookeeperSecurePort: String?
    @Option(help: Setting.zookeeperClientAuth.help) var zookeeperClientAuth: String?
    @Option(help: Setting.peerTls.help) var peerTls: String?
    @Option(help: Setting.peerKey.help) var peerKey: String?
    @Option(help: Setting.peerKeyFile.help) var peerKeyFile: String?
    @Option(help: Setting.peerKeyVerifyIncoming.help) var peerKeyVerifyIncoming: String?
    @Option(help: Setting.peerKeyVerifyOutgoing.help) var peerKeyVerifyOutgoing: String?
    @Option(help: Setting.aclEnabled.help) var aclEnabled: String?
    @Option(help: Setting.aclDefaultPolicy.help) var aclDefaultPolicy: String?
    @Option(help: Setting.aclInitialManagementToken.help)
    var aclInitialManagementToken: String?
    @Option(help: Setting.aclDefaultToken.help) var aclDefaultToken: String?
    @Option(help: Setting.aclDnsToken.help) var aclDnsToken: String?
    @Option(help: Setting.validateKeys.help) var validateKeys: String?
    @Option(help: Setting.superDigest.help) var superDigest: String?
    @Option(parsing: .unconditional, help: Setting.maxClientCnxns.help)
    var maxClientCnxns: String?
    @Option(parsing: .unconditional, help: Setting.juteMaxBuffer.help)
    var juteMaxBuffer: String?
    @Option(parsing: .unconditional, help: Setting.httpMaxConnsPerClient.help)
    var httpMaxConnsPerClient: String?
    @Option(help: Setting.httpSocket.help) var httpSocket: String?
    @Option(help: Setting.httpSocketUser.help) var httpSocketUser: String?
    @Option(help: Setting.httpSocketGroup.help) var httpSocketGroup: String?
    @Option(help: Setting.httpSocketMode.help) var httpSocketMode: String?
    @Option(help: Setting.httpResponseHeaders.help) var httpResponseHeaders: String?
    @Option(help: Setting.allowWriteHttpFrom.help) var allowWriteHttpFrom: String?
    @Option(help: Setting.dnsDomain.help) var dnsDomain: String?
    @Option(help: Setting.dnsAltDomain.help) var dnsAltDomain: String?
    @Option(help: Setting.dnsOnlyPassing.help) var dnsOnlyPassing: String?
    @Option(parsing: .unconditional, help: Setting.dnsNodeTtlSeconds.help)
    var dnsNodeTtlSeconds: String?
    @Option(parsing: .unconditional, help: Setting.dnsServiceTtlSeconds.help)
    var dnsServiceTtlSeconds: String?
    @Option(help: Setting.dnsServiceTtls.help) var dnsServiceTtls: String?
    @Option(parsing: .unconditional, help: Setting.dnsUdpAnswerLimit.help)
    var dnsUdpAnswerLimit: String?
    @Option(help: Setting.dnsEnableTruncate.help) var dnsEnableTruncate: String?
    @Option(parsing: .unconditional, help: Setting.dnsAddressLimit.help)
    var dnsAddressLimit: String?
    @Option(help: Setting.dnsRecursors.help) var dnsRecursors: String?
    @Option(help: Setting.dnsRecursorStrategy.help) var dnsRecursorStrategy: String?
    @Option(parsing: .unconditional, help: Setting.dnsRecursorTimeoutMilliseconds.help)
    var dnsRecursorTimeoutMilliseconds: String?
    @Option(help: Setting.dnsNodeMetaTxt.help) var dnsNodeMetaTxt: String?
    @Option(help: Setting.dnsDisableCompression.help) var dnsDisableCompression: String?
    @Option(parsing: .unconditional, help: Setting.dnsMaxStaleSeconds.help)
    var dnsMaxStaleSeconds: String?
    @Option(parsing: .unconditional, help: Setting.dnsSoaMinTtlSeconds.help)
    var dnsSoaMinTtlSeconds: String?
    @Option(parsing: .unconditional, help: Setting.dnsSoaRefreshSeconds.help)
    var dnsSoaRefreshSeconds: String?
    @Option(parsing: .unconditional, help: Setting.dnsSoaRetrySeconds.help)
    var dnsSoaRetrySeconds: String?
    @Option(parsing: .unconditional, help: Setting.dnsSoaExpireSeconds.help)
    var dnsSoaExpireSeconds: String?
    @Option(help: Setting.backupDirectory.help) var backupDirectory: String?
    @Option(parsing: .unconditional, help: Setting.backupIntervalSeconds.help)
    var backupIntervalSeconds: String?
    @Option(parsing: .unconditional, help: Setting.backupKeep.help)
    var backupKeep: String?
    @Option(help: Setting.logLevel.help) var logLevel: String?
    @Option(help: Setting.logFormat.help) var logFormat: String?
    @Option(parsing: .unconditional, help: Setting.slowOperationMilliseconds.help)
    var slowOperationMilliseconds: String?
    @Option(help: Setting.traceFile.help) var traceFile: String?
    @Option(parsing: .unconditional, help: Setting.traceOneIn.help)
    var traceOneIn: String?

    @Option(help: "JSON configuration file. [environment: ROOST_CONFIG]")
    var config: String?

    /// All that is not above: the flags of `consul agent`, or mistakes.
    @Argument(parsing: .allUnrecognized, help: .hidden) var others: [String] = []

    /// - Throws: `ValidationError`. Called by each command's `validate`: in that of an option group
    ///   the parser takes the h of `-http-port` for a call for help.
    func consulFlags() throws -> ConsulFlags {
        if others.contains("-help") { throw CleanExit.helpRequest() }
        do throws(SourceError) {
            return try ConsulFlags(
                separated.others,
                others: Setting.allCases.map(\.flag) + ["--config"]
            )
        } catch { throw ValidationError("\(error)") }
    }

    /// Reads all sources.
    /// - Throws: `ConfigurationError`.
    func configuration(
        resolved: ResolvedSettings = ResolvedSettings()
    ) throws -> ServerConfiguration {
        let environment = ProcessInfo.processInfo.environment
        return try ServerConfiguration.load(
            flags: flags,
            file: config ?? environment["ROOST_CONFIG"],
            environment: environment,
            consul: try consulFlags(),
            resolved: resolved
        )
    }

    /// The values from the command line.
    var flags: [Setting: String] {
        let given: [Setting: String?] = [
            .name: name, .dataDir: dataDir, .bind: bind, .clientBind: clientBind,
            .httpBind: httpBind, .httpsBind: httpsBind, .dnsBind: dnsBind,
            .zookeeperPort: zookeeperPort, .httpPort: httpPort, .dnsPort: dnsPort,
            .peerPort: peerPort, .cluster: cluster, .join: join, .retryJoin: servers,
            .bootstrapExpect: bootstrapExpect, .advertise: advertise, .datacenter: datacenter,
            .holdLevel: holdLevel, .firstIndex: firstIndex, .eventLoops: eventLoops,
            .pollMicroseconds: pollMicroseconds, .tickMilliseconds: tickMilliseconds,
            .minSessionTimeoutMilliseconds: minSessionTimeoutMilliseconds,
            .maxSessionTimeoutMilliseconds: maxSessionTimeoutMilliseconds,
            .fourLetterWords: fourLetterWords, .snapshotLogMegabytes: snapshotLogMegabytes,
            .residentMegabytes: residentMegabytes, .tlsCert: tlsCert, .tlsKey: tlsKey,
            .tlsCa: tlsCa, .httpsPort: httpsPort, .httpsClientAuth: httpsClientAuth,
            .zookeeperSecurePort: zookeeperSecurePort, .zookeeperClientAuth: zookeeperClientAuth,
            .peerKey: peerKey, .peerKeyFile: peerKeyFile,
            .peerKeyVerifyIncoming: peerKeyVerifyIncoming,
            .peerKeyVerifyOutgoing: peerKeyVerifyOutgoing,
            .peerTls: peerTls, .aclEnabled: aclEnabled, .aclDefaultPolicy: aclDefaultPolicy,
            .aclInitialManagementToken: aclInitialManagementToken,
            .aclDefaultToken: aclDefaultToken, .aclDnsToken: aclDnsToken,
            .validateKeys: validateKeys, .superDigest: superDigest,
            .maxClientCnxns: maxClientCnxns, .juteMaxBuffer: juteMaxBuffer,
            .httpMaxConnsPerClient: httpMaxConnsPerClient, .httpSocket: httpSocket,
            .httpSocketUser: httpSocketUser, .httpSocketGroup: httpSocketGroup,
            .httpSocketMode: httpSocketMode, .httpResponseHeaders: httpResponseHeaders,
            .allowWriteHttpFrom: allowWriteHttpFrom, .dnsDomain: dnsDomain,
            .dnsAltDomain: dnsAltDomain, .dnsOnlyPassing: dnsOnlyPassing,
            .dnsNodeTtlSeconds: dnsNodeTtlSeconds, .dnsServiceTtlSeconds: dnsServiceTtlSeconds,
            .dnsServiceTtls: dnsServiceTtls, .dnsUdpAnswerLimit: dnsUdpAnswerLimit,
            .dnsEnableTruncate: dnsEnableTruncate, .dnsAddressLimit: dnsAddressLimit,
            .dnsRecursors: dnsRecursors, .dnsRecursorStrategy: dnsRecursorStrategy,
            .dnsRecursorTimeoutMilliseconds: dnsRecursorTimeoutMilliseconds,
            .dnsNodeMetaTxt: dnsNodeMetaTxt, .dnsDisableCompression: dnsDisableCompression,
            .dnsMaxStaleSeconds: dnsMaxStaleSeconds, .dnsSoaMinTtlSeconds: dnsSoaMinTtlSeconds,
            .dnsSoaRefreshSeconds: dnsSoaRefreshSeconds, .dnsSoaRetrySeconds: dnsSoaRetrySeconds,
            .dnsSoaExpireSeconds: dnsSoaExpireSeconds, .backupDirectory: backupDirectory,
            .backupIntervalSeconds: backupIntervalSeconds, .backupKeep: backupKeep,
            .logLevel: logLevel, .logFormat: logFormat,
            .slowOperationMilliseconds: slowOperationMilliseconds, .traceFile: traceFile,
            .traceOneIn: traceOneIn,
        ]
        return given.compactMapValues { $0 }.merging(separated.switches) { given, _ in given }
    }

    private var servers: String? {
        retryJoin.isEmpty ? nil : retryJoin.joined(separator: ",")
    }

    /// Settings whose flag may stand without a value, since that of `consul agent` does. An
    /// `@Option` would need one.
    private static let switches: [Setting] = [.enableScriptChecks, .enableLocalScriptChecks]

    private var separated: (switches: [Setting: String], others: [String]) {
        var switches: [Setting: String] = [:]
        var words: [String] = []
        var last: Setting?
        for word in others {
            if let setting = last, !word.hasPrefix("-") {
                switches[setting] = word
                last = nil
                continue
            }
            let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
            last = Self.switches.first { $0.flag == parts.first }
            if let last {
                switches[last] = parts.count > 1 ? parts[1] : "true"
            } else {
                words.append(word)
            }
        }
        return (switches, words)
    }
}

extension Setting {
    fileprivate var help: ArgumentHelp {
        let usual: String
        switch standard {
        case .text(let text): usual = text
        case .number(let number): usual = String(number)
        }
        return ArgumentHelp("\(explanation)\(usual.isEmpty ? "" : " [default: \(usual)]")")
    }
}
