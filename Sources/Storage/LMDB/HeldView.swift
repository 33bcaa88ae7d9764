/// One view of an environment, whose pages are not reused while this exists.
package final class HeldView: Sendable {
    package let transaction: ReadTransaction

    package init(_ environment: Environment) throws(LMDBError) {
        transaction = try ReadTransaction(environment)
    }

    /// Opens a view of a file whose `tables` any number of threads may read at the same time.
    ///
    /// LMDB promises only one thread for each transaction. But version 0.9 changes a read-only
    /// transaction in just two cases: at the first use of each table, which happens here, and at a
    /// damaged page, after which all its reads fail. `LibraryTrial` checks an unknown version.
    convenience init(sharing tables: [NamedTable], of file: Environment) throws(LMDBError) {
        try self.init(file)
        for named in tables {
            _ = try read { reader throws(LMDBError) in try reader.statistics(of: named.table) }
        }
    }

    package func read<Result, Failure: Error>(
        _ body: (Reader) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        defer { withExtendedLifetime(self) {} }
        let (layers, isSealed) = (transaction.layers, transaction.environment.isSealed)
        return try body(
            unsafe Reader(transaction.handle, layers: layers, isSealed: isSealed, of: self)
        )
    }
}
