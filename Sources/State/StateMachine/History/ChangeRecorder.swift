internal import Bytes
public import ChangeRecords
internal import LogCommands

extension Machine {
    /// How change records are made. They never affect the state or an outcome.
    public struct Recording: Equatable, Sendable {
        /// A change carries the value that it replaces if that was written before this index.
        public var previousBefore: UInt64
        public var limits = RecordLimits.standard

        public init(previousBefore: UInt64, batchBytesMax: Int = .max) {
            self.previousBefore = previousBefore
            limits.batchBytesMax = min(limits.batchBytesMax, batchBytesMax)
        }
    }
}

/// The change records of one batch. A class, so that it is written while the state is borrowed.
final class ChangeRecorder {
    let previousBefore: UInt64
    var writer: RecordWriter
    var catalog: CatalogChanges

    /// The typical number of bytes by which a record exceeds its entry.
    private static let extraBytes = 64

    init(_ recording: Machine.Recording, entries: [CommittedEntry]) {
        previousBefore = recording.previousBefore
        catalog = CatalogChanges(bytesMax: recording.limits.changeBytesMax)
        let expected = entries.reduce(0) { $0 + Self.expectedBytes(entryBytes: $1.payload.count) }
        writer = RecordWriter(limits: recording.limits, reserving: expected)
    }

    /// A large value usually replaces one of a similar size, which the record may carry too.
    /// Without room for both, the buffer would grow and copy all earlier records.
    private static func expectedBytes(entryBytes: Int) -> Int {
        (entryBytes > BlobPlace.pieceBytes ? 2 * entryBytes : entryBytes) + extraBytes
    }

    /// Begins the entry's record at its first change.
    @inline(__always)
    func open(_ entry: EntryContext, identities: [UInt8] = []) {
        if writer.isInEntry { return }
        writer.beginEntry(
            index: entry.index,
            header: entry.header,
            identities: identities,
            payloadBytes: entry.payload.count
        )
    }
}
