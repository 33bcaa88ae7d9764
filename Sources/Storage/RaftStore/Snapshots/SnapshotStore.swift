internal import Bytes
internal import CheckedFiles
package import LMDB
internal import Platform
package import Raft

/// A node's snapshots: compact copies of the state, each with a manifest.
///
/// A copy gets its final name when it is complete and verified, and its manifest after that. Files
/// without a manifest do not count as snapshots.
package final class SnapshotStore: Sendable {
    package let directory: String

    /// Opens the directory, and creates it if needed. Existing files are kept: another process may
    /// use them.
    package init(directory: String) throws(SnapshotError) {
        self.directory = directory
        do throws(DiskError) { try FileSystem.makeDirectory(directory) } catch {
            throw .disk(error)
        }
    }

    /// Removes temporary files. Only for the server that owns the directory, at its start.
    /// - Parameter hasState: whether the state is open. Only then are copies without a manifest
    ///   removed too, because otherwise one of them may be the only data left.
    package func removeLeftovers(hasState: Bool = true) throws(SnapshotError) {
        do {
            let names = try FileSystem.list(directory)
            let manifests = Set(names.filter { $0.hasSuffix(".manifest") })
            for name in names {
                let isLeftover =
                    name.hasSuffix(".tmp")
                    || hasState && name.hasSuffix(".mdb")
                        && !manifests.contains("\(name.dropLast(".mdb".count)).manifest")
                if isLeftover { try FileSystem.remove("\(directory)/\(name)") }
            }
        } catch { throw .disk(error) }
    }

    /// Creates a snapshot of the current state. Blocks until it is durable and verified.
    /// - Parameters:
    ///   - bytesPerSecondMax: the limit of the write rate, or nil for no limit.
    ///   - describe: reads from the opened copy what it covers.
    package func create(
        of environment: Environment,
        bytesPerSecondMax: Int?,
        describe: (Environment) throws(SnapshotError) -> SnapshotCoverage
    ) throws(SnapshotError) -> SnapshotManifest {
        let manifest = try copyOut(
            environment,
            to: copyPath,
            bytesPerSecondMax: bytesPerSecondMax,
            describe: describe
        )
        try adopt(copyPath, as: manifest)
        return manifest
    }

    /// Copies the current state to a file outside the store. Blocks until the copy is durable and
    /// verified. On an error the file is deleted, since the disk may be full.
    package func copyOut(
        _ environment: Environment,
        to path: String,
        bytesPerSecondMax: Int?,
        describe: (Environment) throws(SnapshotError) -> SnapshotCoverage
    ) throws(SnapshotError) -> SnapshotManifest {
        let copier = try SnapshotCopier(environment, to: path)
        var limiter = RateLimiter(bytesPerSecondMax)
        do throws(SnapshotError) {
            while try !copier.advance(bytesMax: SnapshotCopier.stepBytes) {
                limiter.wait(after: SnapshotCopier.stepBytes)
            }
            return try copier.finish(describe: describe) { byteCount throws(SnapshotError) in
                limiter.wait(after: byteCount / Self.verificationSpeedup)
            }
        } catch {
            try copier.discard()
            throw error
        }
    }

    /// Verification may read this many times faster than the copy was written.
    package static let verificationSpeedup = 4

    /// Temporary file of a snapshot that is being created.
    package var copyPath: String { "\(directory)/copy.tmp" }

    /// Temporary file of a snapshot that is being received.
    package var incomingPath: String { "\(directory)/incoming.tmp" }

    /// Renames a complete, synced file to its final name, then writes its manifest. Another
    /// snapshot's file is never replaced: two leaders may create different files for the same
    /// index, and the log may have recorded either.
    package func adopt(
        _ file: String,
        as manifest: SnapshotManifest
    ) throws(SnapshotError) {
        let encoded: [UInt8]
        do { encoded = try manifest.encoded() } catch {
            throw .manifest(path: manifest.name, reason: error.description)
        }
        do throws(DiskError) {
            let there = try FileSystem.contents("\(directory)/\(manifest.name).manifest")
            let isFree = there == nil || there == encoded
            let stem = "\(directory)/\(isFree ? manifest.name : manifest.nameWithSum)"
            try FileSystem.rename(file, to: "\(stem).mdb")
            do throws(DiskError) {
                try FileSystem.syncDirectory(directory)
                try FileSystem.replace("\(stem).manifest", with: encoded, in: directory)
            } catch {
                // Remove the large copy, which is useless without a manifest, unless the same
                // snapshot was stored before.
                if there != encoded {
                    try FileSystem.remove("\(stem).manifest")
                    try FileSystem.remove("\(stem).mdb")
                }
                throw error
            }
        } catch { throw .disk(error) }
    }

    /// All snapshots with a readable manifest, newest first.
    package func list() throws(SnapshotError) -> [SnapshotManifest] { try readable().found }

    /// Whether the snapshot's manifest is readable and its file has its size; the file is not read.
    package func has(_ manifest: SnapshotManifest) throws(SnapshotError) -> Bool {
        guard try list().contains(manifest) else { return false }
        do { return try FileSystem.status(path(of: manifest)).size == manifest.byteCount } catch {
            guard error.isMissing else { throw .disk(error) }
            return false
        }
    }

    /// - Returns: `isAll` is false if there are unreadable manifests; `roost-log verify` reports
    ///   them.
    private func readable() throws(SnapshotError) -> (found: [SnapshotManifest], isAll: Bool) {
        var found: [SnapshotManifest] = []
        var isAll = true
        do throws(DiskError) {
            for name in try FileSystem.list(directory) where name.hasSuffix(".manifest") {
                // The manifest may have been removed since the listing.
                guard let encoded = try FileSystem.contents("\(directory)/\(name)") else {
                    continue
                }
                do throws(Damage) { found.append(try SnapshotManifest(encoded: encoded)) } catch {
                    isAll = false
                }
            }
        } catch { throw .disk(error) }
        return (found.sorted { $0.index > $1.index }, isAll)
    }

    /// Reads the whole file and compares it with its manifest.
    package func verify(_ manifest: SnapshotManifest) throws(SnapshotError) {
        try Self.verify(manifest, at: path(of: manifest))
    }

    /// The newest intact snapshot; nil if there are none at all.
    /// - Throws: `noneVerifies` if there are snapshots but all are corrupt.
    package func newestVerified() throws(SnapshotError) -> SnapshotManifest? {
        let (all, isAll) = try readable()
        for manifest in all {
            do {
                try verify(manifest)
                return manifest
            } catch SnapshotError.disk(let error) where !error.isMissing {
                throw .disk(error)
            } catch { continue }
        }
        if all.isEmpty, isAll { return nil }
        throw .noneVerifies(directory: directory)
    }

    /// Removes snapshots that are older than the newest recorded one and not recorded themselves.
    /// Recorded ones may be sent or restored; newer ones are about to be recorded.
    /// - Returns: the removed snapshots.
    @discardableResult
    package func prune(
        onRecord: [SnapshotManifest]
    ) throws(SnapshotError) -> [SnapshotManifest] {
        guard let newest = onRecord.map(\.index).max() else { return [] }
        let old = try list().filter { $0.index < newest && !onRecord.contains($0) }
        for manifest in old { try remove(manifest) }
        return old
    }

    package func remove(_ manifest: SnapshotManifest) throws(SnapshotError) {
        do {
            let stem = stem(of: manifest)
            try FileSystem.remove("\(stem).manifest")
            try FileSystem.remove("\(stem).mdb")
        } catch { throw .disk(error) }
    }

    /// Where the last damaged snapshot is kept.
    package var damagedPath: String { "\(directory)/damaged" }

    /// Whether a later snapshot of the same index has the file names that this one had.
    func isSuperseded(_ manifest: SnapshotManifest) throws(SnapshotError) -> Bool {
        try list().contains { $0 != manifest && stem(of: $0) == stem(of: manifest) }
    }

    /// Removes a snapshot that is damaged or has lost its file, and keeps what there is.
    package func setAside(_ manifest: SnapshotManifest) throws(SnapshotError) {
        guard try !isSuperseded(manifest) else { return }
        do { try FileSystem.rename(path(of: manifest), to: damagedPath) } catch {
            guard error.isMissing else { throw .disk(error) }
        }
        try remove(manifest)
    }

    /// Removes the other snapshots up to `last`, which belong to a corrupt state.
    package func keepOnly(_ kept: SnapshotManifest, through last: LogIndex = LogIndex(.max))
        throws(SnapshotError)
    {
        for manifest in try list() where manifest != kept && manifest.index <= last {
            try remove(manifest)
        }
        do { try FileSystem.syncDirectory(directory) } catch { throw .disk(error) }
    }

    package func path(of manifest: SnapshotManifest) -> String { "\(stem(of: manifest)).mdb" }

    private func stem(of manifest: SnapshotManifest) -> String {
        let own = "\(directory)/\(manifest.nameWithSum)"
        return FileSystem.exists("\(own).manifest") ? own : "\(directory)/\(manifest.name)"
    }

    /// Opens a snapshot file for reading, without a lock file, since nothing writes to it.
    package static func open(
        _ path: String,
        tablesMax: Int = 64
    ) throws(SnapshotError) -> Environment {
        var options = EnvironmentOptions()
        options.isReadOnly = true
        options.isUnlocked = true
        options.isSingleFile = true
        // LMDB raises this to the data's size. By default it would map as much as the writer did.
        options.mapBytes = 1 << 20
        options.tablesMax = tablesMax
        do { return try Environment(path: path, options: options) } catch { throw .copy(error) }
    }

    /// Verifies a snapshot, copies it to `path`, and checks that the disk has the copy.
    package func restore(_ manifest: SnapshotManifest, to path: String) throws(SnapshotError) {
        try verify(manifest)
        do { try CheckedCopy.write(File(self.path(of: manifest), .readOnly), to: path) } catch {
            throw .disk(error)
        }
    }
}
