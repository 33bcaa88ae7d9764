internal import Platform
package import Raft

/// What a state can be rebuilt from.
package struct RebuildSources {
    let snapshots: SnapshotStore
    let log: any LogStorage
    let beginning: LogIndex
    let hasPeers: Bool

    /// - Parameters:
    ///   - beginning: the index before the cluster's first entry.
    ///   - hasPeers: whether the others can elect a leader that sends its state.
    package init(
        snapshots: SnapshotStore,
        log: any LogStorage,
        beginning: LogIndex = .zero,
        hasPeers: Bool = false
    ) {
        self.snapshots = snapshots
        self.log = log
        self.beginning = beginning
        self.hasPeers = hasPeers
    }

    /// The state onto which the log is replayed.
    fileprivate enum Start {
        case snapshot(SnapshotManifest)
        case emptyState
        /// The snapshots and the log cannot rebuild the state, for this reason.
        case missing(reason: String)
    }

    /// Finds what the rebuild starts from. It verifies the snapshot and, if an existing state would
    /// be displaced, also reads all entries after it.
    fileprivate func start(displacesState: Bool) throws(StoreError) -> Start {
        var newest: SnapshotManifest?
        do throws(SnapshotError) { newest = try snapshots.newestVerified() } catch {
            guard case .noneVerifies = error else { throw StoreError(error) }
        }
        do throws(LogStorageError) {
            let (first, end) = (try log.firstIndex(), try log.lastIndex().next)
            var next = (newest?.index ?? beginning).next
            guard next >= first else {
                return .missing(
                    reason: "no intact snapshot reaches the log's first entry, \(first.rawValue)"
                )
            }
            while displacesState, next < end {
                next = next.advanced(
                    by: try log.entries(from: next, to: end, bytesMax: 4 << 20).count
                )
            }
        } catch { return .missing(reason: "the log is unreadable: \(error)") }
        return newest.map(Start.snapshot) ?? .emptyState
    }
}

/// Every start opens the state here. An intact state is used as it is. Any other state is replaced,
/// but only once its replacement exists and is verified.
extension StateDirectory {
    /// Where the last damaged file is kept, beside the state's directory.
    package static func damagedPath(of directory: String) -> String { "\(directory).damaged" }
    static func copyPath(_ directory: String) -> String { "\(directory)/data.new" }
    private static func newPath(_ directory: String) -> String { "\(directory).new" }
    private static func oldPath(_ directory: String) -> String { "\(directory).old" }

    /// Why a state is not used.
    private struct Flaw {
        var reason: String
        var isDamage = false
    }

    /// - Throws: `stateLost` if the state is unusable and cannot be rebuilt; no file has changed.
    package static func open(
        _ directory: String,
        sources: RebuildSources,
        settings: StateSettings
    ) throws(StoreError) -> StateDirectory {
        do throws(DiskError) { try FileSystem.makeDirectory(directory) } catch {
            throw StoreError(error)
        }
        let state: StateDirectory
        switch try openIntact(directory, settings) {
        case .intact(let intact): state = intact
        case .flawed(let flaw):
            state = try rebuild(directory, because: flaw, from: sources, settings: settings)
        }
        try removeLeftovers(directory)
        return state
    }

    /// Removes the seals of an intact state and closes it, so that an older version uses it instead
    /// of rebuilding it.
    package static func closeUnsealed(_ directory: String, settings: StateSettings)
        throws(StoreError)
    {
        var settings = settings
        settings.sealsRows = false
        switch try openIntact(directory, settings) {
        case .intact(let state):
            try state.close()
            try ClosingMarker(directory: directory).returnToOwner()
        case .flawed(let flaw):
            // An older version rebuilds a missing or torn state, but would not notice a damaged or
            // lost one.
            let isLost = try DivergenceMarker(directory: directory).isLost
            guard flaw.isDamage || isLost else { return }
            throw .database(
                "\(directory): \(flaw.reason); start this version until the server is ready, "
                    + "stop it, and run this again"
            )
        }
    }

    /// Verifies the whole file of a state that is not open, and changes nothing.
    /// - Returns: the summary's row as of the last checkpoint; nil if there is no state yet.
    /// - Throws: also if the state is known to be wrong.
    package static func verifiedSummary(in directory: String, settings: StateSettings)
        throws(StoreError) -> [UInt8]?
    {
        let divergence = DivergenceMarker(directory: directory)
        guard try !divergence.isLost, try StateFile.exists(in: directory),
            let place = settings.summaryPlace
        else { return nil }
        try StateFile.checkOwner(in: directory) { settings.owner }
        let state = try InspectedState(directory, isServed: false)
        state.scratch = directory
        guard try divergence.read() == nil, !state.condition.mayBeTorn,
            try state.verifyPages() == nil
        else { throw .database("the state is not intact either") }
        return try state.value(table: place.table, key: place.key)
    }

    /// Keeps the state's file as a damaged one, so that the next `open` finds none.
    package static func setAside(_ directory: String) throws(StoreError) {
        do throws(DiskError) {
            try FileSystem.rename(StateFile.path(in: directory), to: damagedPath(of: directory))
        } catch { throw StoreError(error) }
    }

    private enum Opening {
        case intact(StateDirectory)
        case flawed(Flaw)
    }

    private static func openIntact(
        _ directory: String,
        _ settings: StateSettings
    ) throws(StoreError) -> Opening {
        // If the state is marked as lost, its file is empty or damaged.
        guard try !DivergenceMarker(directory: directory).isLost else {
            return .flawed(Flaw(reason: "state is lost"))
        }
        guard try StateFile.exists(in: directory) else {
            return .flawed(Flaw(reason: "state file is missing"))
        }
        try StateFile.checkOwner(in: directory) { settings.owner }
        let isSuspect = SuspectMarker(directory: directory).exists
        do throws(StoreError) {
            let condition = try StateFile.condition(in: directory)
            if case .mayBeTorn(let reason) = condition { return .flawed(Flaw(reason: reason)) }
            let found = try StateFile.examine(in: directory, isSuspect: isSuspect, settings)
            let origin: StateOrigin =
                isSuspect ? .cleared : condition == .closed ? .closedCleanly : .crash
            return .intact(
                try StateDirectory(directory, found: found, origin: origin, settings: settings)
            )
        } catch {
            guard let damage = error.damage.first else { throw error }
            return .flawed(Flaw(reason: "state is damaged (\(damage))", isDamage: true))
        }
    }

    private static func rebuild(
        _ directory: String,
        because flaw: Flaw,
        from sources: RebuildSources,
        settings: StateSettings
    ) throws(StoreError) -> StateDirectory {
        let hadData = try StateFile.exists(in: directory)
        let divergence = DivergenceMarker(directory: directory)
        let origin: StateOrigin
        switch try sources.start(displacesState: hadData) {
        case .snapshot(let manifest):
            try copy(manifest, from: sources.snapshots, besideStateIn: directory, settings)
            origin = .rebuilt(from: manifest, reason: flaw.reason)
        case .emptyState:
            let hasRun = FileSystem.exists("\(directory)/trust")
            origin = hadData || hasRun ? .begunAnew(reason: flaw.reason) : .new
        case .missing(let reason):
            guard sources.hasPeers else {
                throw .stateLost(path: directory, reason: "\(flaw.reason), and \(reason)")
            }
            origin = .awaitsLeader(reason: flaw.reason)
        }
        if flaw.isDamage { settings.reportRepair(.state, flaw.reason) }
        let wasLost = try divergence.isLost
        try replaceFile(
            in: directory,
            for: origin,
            keepsOld: flaw.isDamage || origin.awaitsLeader && !wasLost
        )
        if origin.awaitsLeader {
            try divergence.markLost()
        } else if flaw.isDamage || wasLost {
            // Any divergence came from the damaged file. Snapshots of such a file are never kept,
            // so the rebuilt state is sound.
            try divergence.remove()
        }
        let found = try StateFile.examine(in: directory, isSuspect: false, settings)
        return try StateDirectory(directory, found: found, origin: origin, settings: settings)
    }

    /// Copies the snapshot beside the state's file. If the disk has no room for both, the old file
    /// is deleted first, which is safe because the snapshot has been verified.
    private static func copy(
        _ manifest: SnapshotManifest,
        from snapshots: SnapshotStore,
        besideStateIn directory: String,
        _ settings: StateSettings
    ) throws(StoreError) {
        try removeLeftovers(directory)
        let spent = [damagedPath(of: directory), StateFile.path(in: directory)]
        try makeRoom(for: manifest, in: directory, byRemoving: spent, settings)
        do { try snapshots.restore(manifest, to: copyPath(directory)) } catch {
            try removeLeftovers(directory)
            throw StoreError(error)
        }
    }

    /// Removes just enough of the files for a copy of the snapshot to fit, or none if it cannot.
    /// - Returns: the bytes that are still missing.
    @discardableResult
    private static func makeRoom(
        for manifest: SnapshotManifest,
        in directory: String,
        byRemoving paths: [String],
        _ settings: StateSettings
    ) throws(StoreError) -> Int {
        var missing =
            try manifest.byteCount - settings.room.bytes(for: .installation, in: directory)
        do throws(DiskError) {
            var removed: [String] = []
            for path in paths where missing > 0 && FileSystem.exists(path) {
                missing -= try FileSystem.status(path).allocatedBytes
                removed.append(path)
            }
            for path in removed where missing <= 0 { try FileSystem.remove(path) }
        } catch { throw StoreError(error) }
        return max(0, missing)
    }

    /// Removes or sets aside the old file, and moves the snapshot's copy, if any, into its place.
    private static func replaceFile(
        in directory: String,
        for origin: StateOrigin,
        keepsOld: Bool
    ) throws(StoreError) {
        let path = StateFile.path(in: directory)
        do throws(DiskError) {
            if keepsOld, FileSystem.exists(path) {
                try FileSystem.rename(path, to: damagedPath(of: directory))
            }
            try FileSystem.remove(path)
            try FileSystem.remove("\(directory)/lock.mdb")
            try FileSystem.syncDirectory(directory)
        } catch { throw StoreError(error) }
        // Remove the checksums only now, while there is no file: without them the old file would
        // pass as intact, and with them the new one would count as damaged.
        try ClosingMarker(directory: directory).removeSums()
        do throws(DiskError) {
            try FileSystem.syncDirectory(directory)
            guard case .rebuilt = origin else { return }
            try FileSystem.rename(copyPath(directory), to: path)
            try FileSystem.syncDirectory(directory)
        } catch { throw StoreError(error) }
    }

    /// Replaces the state with a snapshot. The new state is built beside the old one and renamed,
    /// so that a crash leaves the old state, the new one, or none, which the next start rebuilds.
    /// The old environment stays readable while it is in use.
    package static func install(
        _ manifest: SnapshotManifest,
        at directory: String,
        snapshots: SnapshotStore,
        settings: StateSettings
    ) throws(StoreError) -> StateDirectory {
        let new = newPath(directory)
        try removeLeftovers(directory)
        // Checked first: a partial copy would use up the space that writes need.
        let missing = try makeRoom(
            for: manifest,
            in: parentDirectory(of: directory),
            byRemoving: [damagedPath(of: directory)],
            settings
        )
        guard missing == 0 else {
            let reason = "\(directory): \(missing) more bytes are needed to install a snapshot"
            throw .diskFull(path: directory, reason: reason)
        }
        do throws(DiskError) { try FileSystem.makeDirectory(new) } catch { throw StoreError(error) }
        let found: StateFile.Findings
        do throws(StoreError) {
            do { try snapshots.restore(manifest, to: StateFile.path(in: new)) } catch {
                throw StoreError(error)
            }
            found = try StateFile.examine(in: new, isSuspect: false, settings)
        } catch {
            try removeLeftovers(directory)
            throw error
        }
        // The old state is moved away next, so any error from here on is fatal.
        do {
            try replaceDirectory(directory)
            try removeLeftovers(directory)
            return try StateDirectory(
                directory,
                found: found,
                origin: .installed(manifest),
                settings: settings
            )
        } catch { throw .writeFailed(path: directory, reason: "\(error)") }
    }

    /// Like `install`, for a disk without room for a copy: the snapshot's own file becomes the
    /// state, which is then the only copy until the next snapshot. One rename changes the file's
    /// role, so a crash leaves the old state, the snapshot without a state, or the new state.
    package static func move(
        _ manifest: SnapshotManifest,
        to directory: String,
        snapshots: SnapshotStore,
        settings: StateSettings
    ) throws(StoreError) -> StateDirectory {
        let new = newPath(directory)
        let source = snapshots.path(of: manifest)
        try removeLeftovers(directory)
        do { try snapshots.verify(manifest) } catch { throw StoreError(error) }
        let isOnOneVolume: Bool
        do throws(DiskError) {
            try FileSystem.makeDirectory(new)
            isOnOneVolume = try FileSystem.status(new).device == FileSystem.status(source).device
        } catch { throw StoreError(error) }
        guard isOnOneVolume else {
            return try install(manifest, at: directory, snapshots: snapshots, settings: settings)
        }
        // Without this marker, a start would take a file that has no sums yet for a torn one.
        try ClosingMarker(directory: new).markClosed()
        do {
            try replaceDirectory(directory)
            try FileSystem.rename(source, to: StateFile.path(in: directory))
            try FileSystem.syncDirectory(directory)
            try snapshots.remove(manifest)
            try FileSystem.syncDirectory(snapshots.directory)
            try removeLeftovers(directory)
            return try StateDirectory(
                directory,
                found: StateFile.examine(in: directory, isSuspect: false, settings),
                origin: .installed(manifest),
                settings: settings
            )
        } catch { throw .writeFailed(path: directory, reason: "\(error)") }
    }

    private static func replaceDirectory(_ directory: String) throws(DiskError) {
        try FileSystem.syncDirectory(newPath(directory))
        if FileSystem.exists(directory) { try FileSystem.rename(directory, to: oldPath(directory)) }
        try FileSystem.rename(newPath(directory), to: directory)
        try FileSystem.syncDirectory(parentDirectory(of: directory))
    }

    /// Removes what an interrupted installation or rewrite has left.
    private static func removeLeftovers(_ directory: String) throws(StoreError) {
        do throws(DiskError) {
            try FileSystem.removeDirectory(newPath(directory))
            try FileSystem.removeDirectory(oldPath(directory))
            try FileSystem.remove(copyPath(directory))
        } catch { throw StoreError(error) }
    }
}

extension StateOrigin {
    package var awaitsLeader: Bool { if case .awaitsLeader = self { true } else { false } }
}
