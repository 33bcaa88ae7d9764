import Foundation
import Testing

@testable import Import

@Suite struct ImportDirectoryTests {
    @Test func `a server that only waited for a cluster leaves its directory usable`() throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "roost-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: false)
        defer { try? FileManager.default.removeItem(at: folder) }
        for name in ["LOCK", "members", "pending-changes", "acl-tokens.json"] {
            try Data().write(to: folder.appending(path: name))
        }
        try ImportDirectory.checkIsUsable(folder.path)
        try Data().write(to: folder.appending(path: "other"))
        #expect(throws: ImportError.self) { try ImportDirectory.checkIsUsable(folder.path) }
    }
}
