import Foundation
import RaftStore
import Testing
import ZooKeeperProtocol

@testable import ServerPorts

@Suite struct ProcessProbeTests {
    /// A linked directory had the size 0 and its log more, and `srvr` trapped on the difference.
    @Test(arguments: [false, true], [false, true])
    func `log and data are measured behind links`(linksData: Bool, linksLog: Bool) throws {
        let files = FileManager.default
        let top = files.temporaryDirectory.path + "/usage-\(UUID().uuidString)"
        defer { try? files.removeItem(atPath: top) }
        func make(_ path: String, linkedTo target: String?, kibibytes: Int) throws {
            try files.createDirectory(atPath: target ?? path, withIntermediateDirectories: true)
            if let target {
                try files.createSymbolicLink(atPath: path, withDestinationPath: target)
            }
            let bytes = (0..<kibibytes << 10).map { _ in UInt8.random(in: .min ... .max) }
            try Data(bytes).write(to: URL(fileURLWithPath: "\(path)/file"))
        }
        let data = "\(top)/data"
        try make(data, linkedTo: linksData ? "\(top)/a" : nil, kibibytes: 32)
        try make(DataDirectory.logPath(data), linkedTo: linksLog ? "\(top)/b" : nil, kibibytes: 128)
        let usage = ProcessProbe.usage(dataDirectory: data)()
        #expect((32 << 10..<128 << 10).contains(usage.dataBytes))
        #expect((128 << 10..<160 << 10).contains(usage.logBytes))
    }
}
