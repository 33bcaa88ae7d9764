internal import CLMDB
internal import Glibc

/// How the kernel reads a map's pages.
public enum MapPaging: Sendable {
    /// Pages are read with their neighbours, which helps if the map fits into memory.
    case readAhead
    /// Pages are read one by one, so that read-ahead evicts no page that is in use.
    case singlePages
}

/// Advice to the kernel about the map's pages. All of it is safe beside running transactions: the
/// map is shared, so pages removed from the process stay in the page cache.
extension Environment {
    /// Sets how the kernel reads the pages that are not in memory yet.
    public func setPaging(_ paging: MapPaging) throws(LMDBError) {
        try advise(paging == .readAhead ? MADV_NORMAL : MADV_RANDOM)
    }

    /// Removes the map's pages from the process, and lets the kernel reclaim them first. Later
    /// reads come from the page cache while the pages are there.
    public func releaseMemory() throws(LMDBError) {
        do { try advise(Self.cold) } catch {
            // Kernels before 5.4 lack MADV_COLD.
            guard error == .io(.advise, errno: EINVAL) else { throw error }
        }
        try advise(MADV_DONTNEED)
    }

    /// MADV_COLD, which the C library's headers may lack.
    private static var cold: Int32 { 20 }

    private func advise(_ advice: Int32) throws(LMDBError) {
        guard let start = unsafe try mapStart() else { return }
        guard unsafe madvise(start, try information().mapBytes, advice) == 0 else {
            throw .io(.advise, errno: errno)
        }
    }

    /// The address range of the map; empty if the file has no table.
    func mapAddresses() throws(LMDBError) -> Range<Int> {
        guard let start = unsafe try mapStart() else { return 0..<0 }
        return Int(bitPattern: start)..<(Int(bitPattern: start) + (try information().mapBytes))
    }

    /// The start of the map, which LMDB does not expose. It is computed from the address and the
    /// number of the main table's root. Nil if the table is empty.
    ///
    /// A row's address does not tell where its page begins: the kernel aligns a map to its own
    /// pages, and the file may come from a machine with larger ones.
    @unsafe
    private func mapStart() throws(LMDBError) -> UnsafeMutableRawPointer? {
        let transaction = try ReadTransaction(file ?? self)
        var position = try unsafe CursorPosition(transaction.handle, Table(handle: 1))
        guard try position.move(MDB_FIRST) else { return nil }
        let path = try unsafe CursorPath(of: position.handle)
        guard path.depth > 0 else { throw .unusableLibrary(.unprotectedSplits) }
        let start = unsafe path.page(at: 0).mapStart(pageBytes: pageBytes)
        extendLifetime(position)
        extendLifetime(transaction)
        return unsafe start
    }
}
