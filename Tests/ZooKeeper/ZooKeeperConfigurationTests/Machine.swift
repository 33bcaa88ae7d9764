import Settings
import ZooKeeperConfiguration

/// Files and variables, and what a server makes of them.
struct Machine {
    static let standalone = "dataDir=/d\nclientPort=2181\n"
    static let ensemble =
        standalone + "server.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n"

    /// Every machine has these.
    private static let stores = ["k", "t"]

    var files: [String: [UInt8]] = [:]
    var environment: [String: String] = [:]
    var flags: [Setting: String] = [.zooCfg: "/c/zoo.cfg"]

    init(_ zooCfg: String? = nil, files: [String: String] = [:]) {
        self.files = files.mapValues { Array($0.utf8) }
        self.files["/c/zoo.cfg"] = zooCfg.map { Array($0.utf8) }
    }

    init(image: String, _ environment: [String: String]) {
        flags = [.zooImage: image]
        self.environment = environment
    }

    private var own: [Setting: GivenValue] { flags.mapValues { GivenValue($0, from: .flag) } }

    func translated() throws -> ZooCfgSettings? {
        var host = ZooKeeperHost { path, _ in Self.stores.contains(path) ? [] : files[path] }
        host.environment = environment
        host.name = "here"
        host.hasDirectory = { path in files.keys.contains { $0.hasPrefix(path + "/") } }
        host.fileNames = { directory in
            let paths = files.keys.filter { $0.hasPrefix(directory + "/") }
            if paths.isEmpty { throw ConfigurationError.file(path: directory, reason: "missing") }
            return paths.map { String($0.dropFirst(directory.count + 1)) }
        }
        return try ZooCfg.translate(own: own, on: host)
    }

    func read() throws -> (settings: ResolvedSettings, warnings: String) {
        let found = try translated()
        return (
            try ResolvedSettings(layers: [own, found?.values ?? [:]], role: .server),
            found?.warnings.joined(separator: "\n") ?? ""
        )
    }

    func texts(_ wanted: Setting...) throws -> [String] { wanted.map(try read().settings.text) }

    /// Empty if it is read.
    var refusal: String {
        do { _ = try read() } catch { return "\(error)" }
        return ""
    }
}
