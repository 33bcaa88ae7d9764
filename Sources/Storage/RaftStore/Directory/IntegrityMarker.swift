internal import Bytes
internal import Platform

/// Tells whether the log's data file can be trusted without verification. The state has one too,
/// for older versions; see `ClosingMarker`.
///
/// It can if the environment was closed cleanly (after a forced sync), or if the operating system
/// has not stopped since it was opened: the page cache outlives a process. Otherwise writes may be
/// lost or torn. Device and inode distinguish the marked file from a copied or restored one.
///
/// A text file beside the data:
///
///     roost-trust 1
///     boot BOOT-ID [log SUMMARY] [write NUMBER]
///     file DEVICE INODE
///     open [write NUMBER] | clean | unsynced
///
/// `write NUMBER` is the log's last durable write at the time of marking. It goes on a line that
/// older versions ignore: the last line if the state is `open`, the boot line otherwise. Only the
/// log's marker has a `LogSummary`, and older versions drop it. Its `LatestWrite` follows each
/// write of the log, without a flush.
package struct IntegrityMarker: Sendable {
    package enum Verdict: Hashable, Sendable {
        case closedCleanly
        /// The file was opened since the last boot and not closed, so only the process crashed.
        case sameBoot
        /// The operating system stopped, a flush failed, the file is not the marked one, or there
        /// is no marker.
        /// - Parameter wasClosed: the file is a copy of one that was closed cleanly, so no crash
        ///   has torn it.
        case untrusted(String, wasClosed: Bool = false)

        /// Whether a crash may have torn the newest commit. A torn commit was never acknowledged.
        package var mayBeTorn: Bool {
            if case .untrusted(_, wasClosed: false) = self { return true }
            return false
        }
    }

    package enum State: String, Sendable {
        case open
        case clean
        /// A flush failed.
        case unsynced
    }

    /// What a marker says.
    package struct Reading: Hashable, Sendable {
        package var verdict: Verdict
        /// The recorded state; `open` if the marker is missing or unreadable.
        package var state: State
        /// A write that the data file must have.
        var lastWrite: UInt64?
        let summary: LogSummary?

        package init(verdict: Verdict, state: State = .open, summary: LogSummary? = nil) {
            (self.verdict, self.state, self.summary) = (verdict, state, summary)
            lastWrite = summary?.latest.number
        }

        /// The write after which none was acknowledged; nil if a power failure may have left an
        /// earlier one.
        var latest: LatestWrite? { state != .open || verdict == .sameBoot ? summary?.latest : nil }
    }

    package let directory: String
    private let bootID: String

    /// - Parameter bootID: identifies the system's present boot; tests pass their own.
    init(directory: String, bootID: String = SystemIdentity.bootID()) {
        self.directory = directory
        self.bootID = bootID
    }

    var path: String { "\(directory)/trust" }
    private var dataPath: String { "\(directory)/data.mdb" }

    package func verdict() throws(StoreError) -> Verdict { try read().verdict }

    /// The marker's lines; nil if it is missing, and empty if it is unreadable.
    private func lines() throws(StoreError) -> [Substring]? {
        let contents: [UInt8]?
        do { contents = try FileSystem.contents(path) } catch { throw StoreError(error) }
        guard let contents else { return nil }
        let lines = String(decoding: contents, as: UTF8.self).split(separator: "\n")
        return lines.count == 4 && lines[0] == "roost-trust 1" ? lines : []
    }

    /// The boot ID under which the marker was written; nil if it is missing or unreadable.
    func writersBootID() throws(StoreError) -> String? {
        try lines()?.dropFirst().first.map {
            String(Self.parts(of: $0).text.dropFirst("boot ".count))
        }
    }

    func read() throws(StoreError) -> Reading {
        guard let lines = try lines() else {
            return Reading(verdict: .untrusted("integrity marker is missing"))
        }
        guard !lines.isEmpty else {
            return Reading(verdict: .untrusted("integrity marker is unreadable"))
        }
        let place: String
        do { place = try filePlace() } catch { throw StoreError(error) }
        let (boot, last) = (Self.parts(of: lines[1]), Self.parts(of: lines[3]))
        let state = State(rawValue: last.text) ?? .open
        var reading = Reading(
            verdict: verdict(state, boot: boot.text, isSameFile: lines[2] == place),
            state: state,
            summary: boot.summary.flatMap(LogSummary.init(text:))
        )
        // In a copy of a running server's files, the summary may be newer than the data. The
        // device tells nothing here, since a reboot may give it another number.
        let isCopy = lines[2].split(separator: " ").last != place.split(separator: " ").last
        if reading.summary == nil || state == .open && isCopy {
            reading.lastWrite = boot.write ?? last.write
        }
        return reading
    }

    private static func parts(of line: Substring)
        -> (text: String, summary: Substring?, write: UInt64?)
    {
        var words = line.split(separator: " ")
        func takeLast(named name: Substring) -> Substring? {
            guard words.dropLast().last == name else { return nil }
            defer { words.removeLast(2) }
            return words.last
        }
        let write = takeLast(named: "write").flatMap { UInt64($0) }
        let summary = takeLast(named: "log")
        return (words.joined(separator: " "), summary, write)
    }

    private func verdict(_ state: State, boot: String, isSameFile: Bool) -> Verdict {
        guard isSameFile else {
            return .untrusted("data file was copied or replaced", wasClosed: state == .clean)
        }
        switch state {
        case .clean: return .closedCleanly
        case .unsynced: return .untrusted("a flush failed")
        case .open where !bootID.isEmpty && boot == "boot \(bootID)": return .sameBoot
        case .open: return .untrusted("operating system stopped without a clean shutdown")
        }
    }

    /// Call before the first write. A torn marker is unreadable or still says "clean"; both are
    /// correct while nothing was written.
    func markOpen() throws(StoreError) { try mark(.open) }

    /// Call after the last write is synced. A torn marker is unreadable or still says "open": the
    /// data is then verified without need.
    func markClean() throws(StoreError) { try mark(.clean) }

    /// Call after a failed flush. The kernel reports the error once: the next flush succeeds
    /// without writing the data, and the page cache shows data that is not on the disk (Rebello and
    /// others, "Can applications recover from fsync failures?", 2020). The marker itself need not
    /// be durable: after a power failure nothing is trusted anyway.
    func markUnsynced() throws(StoreError) { try mark(.unsynced) }

    /// Marks the data as unsynced after a failed flush.
    /// - Returns: the error to throw; it also reports a marker that could not be written.
    func flushFailed(_ error: some Error) -> StoreError {
        .flushFailed(path: directory, error) { () throws(StoreError) in try markUnsynced() }
    }

    /// Overwrites an existing marker in place, which needs no space: a node must start and stop on
    /// a full disk.
    func mark(_ state: State, summary: LogSummary? = nil) throws(StoreError) {
        do {
            let text = try text(state, summary: summary)
            guard FileSystem.exists(path) else {
                return try FileSystem.replace(path, with: text, in: directory)
            }
            try Self.overwrite(File(path, .readWrite), with: text, isFlushed: state != .unsynced)
            // A crashed process may have created the file without syncing its directory.
            if state != .unsynced { try FileSystem.syncDirectory(directory) }
        } catch { throw StoreError(error) }
    }

    /// Gives the marker of an open log another summary. Durable when it returns.
    func update(_ file: borrowing File, to summary: LogSummary) throws(StoreError) {
        do { try Self.overwrite(file, with: text(.open, summary: summary), isFlushed: true) } catch
        {
            throw StoreError(error)
        }
    }

    /// Replaces the beginning of the marker's summary, without a flush.
    func note(_ latest: LatestWrite, in file: borrowing File) throws(DiskError) {
        let digits = latest.digits
        try file.write(
            digits.rawSpan,
            at: "roost-trust 1\nboot  log ".utf8.count + bootID.utf8.count
        )
    }

    private static func overwrite(_ file: borrowing File, with text: [UInt8], isFlushed: Bool)
        throws(DiskError)
    {
        try file.write(text.rawSpan, at: 0)
        try file.truncate(to: text.count)
        if isFlushed { try file.sync() }
    }

    private func text(_ state: State, summary: LogSummary?) throws(DiskError) -> [UInt8] {
        let write = summary.map { " write \($0.latest.number)" } ?? ""
        let log = summary.map { " log \($0.text)" } ?? ""
        let boot = "boot \(bootID)\(log)\(state == .open ? "" : write)"
        let last = "\(state.rawValue)\(state == .open ? write : "")"
        return Array("roost-trust 1\n\(boot)\n\(try filePlace())\n\(last)\n".utf8)
    }

    private func filePlace() throws(DiskError) -> String {
        do {
            let status = try FileSystem.status(dataPath)
            return "file \(status.device) \(status.inode)"
        } catch {
            if error.isMissing { return "file none" }
            throw error
        }
    }
}
