internal import Crypto
internal import Platform

/// Verifies a stored snapshot from the disk, in steps. It keeps no file open between them.
package struct SnapshotScan {
    package enum Progress: Equatable, Sendable {
        case underWay, intact, missing
        case damaged(reason: String)
    }

    private let manifest: SnapshotManifest
    private var hash = SHA256()
    private var offset = 0

    package init(of manifest: SnapshotManifest) { self.manifest = manifest }

    /// Reads at most `bytesMax` more bytes. A read that fails counts as damage.
    package mutating func advance(bytesMax: Int, in store: SnapshotStore) throws(SnapshotError)
        -> Progress
    {
        let path = store.path(of: manifest)
        let file: File
        do { file = try File(path, .readOnly) } catch {
            guard error.isMissing else { throw .disk(error) }
            return .missing
        }
        if offset == 0, try !store.has(manifest) {
            guard try !store.isSuperseded(manifest) else { return .missing }
            return .damaged(reason: "\(path): its size or its manifest has changed")
        }
        let count = min(bytesMax, manifest.byteCount - offset)
        do throws(DiskError) {
            try file.dropCachedPages()
            hash.update(data: try file.read(at: offset, count: count))
        } catch { return .damaged(reason: "\(error)") }
        offset += count
        guard offset == manifest.byteCount else { return .underWay }
        let isIntact = Array(hash.finalize()) == manifest.sha256
        return isIntact ? .intact : .damaged(reason: "\(path): its checksum differs")
    }
}
