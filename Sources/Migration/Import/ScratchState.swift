internal import ByteStreams
package import LMDB
internal import Platform
internal import RaftStore
package import StateMachine

/// Reports progress, and is called often. `wholeBytes` is nil if the total is unknown.
package typealias ImportProgress = (_ step: String, _ doneBytes: Int, _ wholeBytes: Int?) -> Void

/// Asks a running server for room for the bytes that are written next, and throws if there is none.
package typealias RoomClaim = (_ bytes: Int) throws(StateError) -> Void

/// The state and the scratch space that an importer gets to fill.
package struct ImportJob {
    package let state: StateImport
    /// A folder for temporary files. It is deleted afterwards, and must not contain subfolders.
    package let scratchPath: String
    package let progress: ImportProgress
    let claimRoom: RoomClaim?

    func checkRoom(for bytes: Int) throws(StateError) { try claimRoom?(bytes) }
}

/// A state while an import fills it. It need not survive a crash, and is used by one thread.
package final class ScratchState {
    package let tables: StateTables
    /// The term of an imported state's last entry.
    static let term: UInt64 = 1

    private let path: String
    private let state: StateImport
    private let claimRoom: RoomClaim?
    private let release: MapRelease
    /// What goes on with the state after it was filled.
    private var machine: Machine?

    package let environment: Environment

    /// Creates the directory if it is missing.
    /// - Parameters:
    ///   - base: the file of a state to begin with.
    ///   - claimRoom: nil if no server uses the disk.
    package init(
        at path: String,
        copyOf base: String? = nil,
        blobRange: StateImport.BlobRange = .newCluster,
        claimRoom: RoomClaim? = nil
    ) throws(ImportError) {
        self.path = path
        self.claimRoom = claimRoom
        do { environment = try ScratchFile.open(path, copyOf: base) } catch { throw .store(error) }
        do throws(StateError) {
            tables = try StateTables.open(environment)
            state = try StateImport(environment: environment, tables: tables, blobRange: blobRange)
            {
                bytes throws(StateError) in
                // A page may be as little as a quarter full.
                try claimRoom?(4 * bytes)
            }
        } catch { throw .state(error) }
        do throws(DiskError) { release = try MapRelease(environment) } catch {
            throw .store(.system("\(error)"))
        }
    }

    /// The index of the last entry.
    package var index: UInt64 { summary.appliedIndex }
    var format: Int { summary.format }
    private var summary: StateSummary { machine?.summary ?? state.summary }

    /// Opens the filled state for entries. It cannot be filled again afterwards.
    func openMachine() throws(StateError) -> Machine {
        let opened = try Machine(environment: environment, tables: tables)
        machine = opened
        return opened
    }

    /// Runs `body`, commits, and checks the file and the references between the records.
    /// - Parameters:
    ///   - source: the input's name in errors.
    ///   - indexMin: the state's index becomes this or the report's, whichever is higher.
    package func fill(
        from source: String,
        indexMin: UInt64 = 1,
        progress: @escaping ImportProgress = { _, _, _ in },
        _ body: (ImportJob) throws(ImportError) -> ImportReport
    ) throws(ImportError) -> ImportReport {
        let report = try body(
            ImportJob(
                state: state,
                scratchPath: path,
                progress: progress,
                claimRoom: claimRoom
            )
        )
        guard report.lastIndex <= ImportLimits.indexMax else {
            let reason = "index \(report.lastIndex) is above the limit of \(ImportLimits.indexMax)"
            throw .refused(path: source, reason: reason)
        }
        do throws(StateError) {
            try state.finish(at: max(indexMin, report.lastIndex), term: Self.term)
        } catch { throw .state(error) }
        progress("checking", 0, nil)
        do throws(StoreError) { try ScratchFile.verify(environment) } catch { throw .store(error) }
        let flaws: [String]
        do throws(StateError) { flaws = try self.flaws() } catch { throw .state(error) }
        guard flaws.isEmpty else {
            let reason = "its records contradict each other: \(flaws.joined(separator: "; "))"
            throw .source(SourceError(.damaged, path: source, offset: nil, reason: reason))
        }
        return report
    }

    private func flaws() throws(StateError) -> [String] {
        let reading: ReadTransaction
        do throws(LMDBError) { reading = try ReadTransaction(environment) } catch {
            throw .storage(error)
        }
        var flaws: [String] = []
        let view = StateView(reading.reader, tables: tables)
        var references = ReferenceCheck(view) { flaw in
            flaws.append(flaw.text)
            return flaws.count < ImportLimits.flawsMax
        }
        try references.run()
        return flaws
    }
}
