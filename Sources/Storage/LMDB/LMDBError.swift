internal import CLMDB
internal import Glibc

/// An error of LMDB, with the operation that failed.
public enum LMDBError: Error, Hashable, Sendable {
    public enum Operation: String, Hashable, Sendable {
        case create, open, begin, renew, commit, get, put, delete, cursor, drop, table, sync, copy
        case statistics, resize, advise
    }

    public enum LibraryFlaw: String, Hashable, Sendable {
        case unprotectedSplits = "Roost's protection against failing page splits does not work"
        case unsharableViews = "threads cannot share a read transaction"
    }

    /// The map is full (`MDB_MAP_FULL`).
    case mapFull(Operation)
    /// The file system is full (ENOSPC, EDQUOT).
    case diskFull(Operation)
    /// Another error of the operating system.
    case io(Operation, errno: Int32)
    /// The database is corrupt (`MDB_CORRUPTED`, `MDB_PAGE_NOTFOUND`).
    case corrupted(Operation)
    /// The file is no LMDB environment (`MDB_INVALID`) or of another version of LMDB.
    case notADatabase(path: String, code: Int32)
    /// The system's liblmdb has another format of files.
    case unsupportedLibrary(version: String)
    /// The internals of the system's liblmdb differ from those that Roost relies on.
    case unusableLibrary(LibraryFlaw)
    /// An environment could not be opened or created at `path`.
    case openFailed(path: String, errno: Int32)
    /// A key is empty or longer than 511 bytes.
    case badKeySize(bytes: Int)
    /// An appended key is not above the last one, or an inserted key exists.
    case keyExists(Operation)
    /// The table does not exist.
    case tableMissing(name: String)
    /// Opening the table would exceed `tablesMax`.
    case tablesFull(name: String)
    /// A copy would lack tables that this process has not opened.
    case tablesUnopened
    /// A `SealConversion` was interrupted.
    case conversionUnfinished
    /// All reader slots are in use.
    case readersFull(Operation)
    /// A reader in another container has the same process ID, and holds LMDB's lock for that ID.
    case sameProcessID
    /// The transaction changed too many pages.
    case transactionTooBig(Operation)
    /// LMDB has split a page so that a node does not fit (`MDB_PAGE_FULL`); see `TableWriter`.
    case pageFull(Operation)
    /// An earlier error made the environment unusable; it must be closed (`MDB_PANIC`).
    case panicked(Operation)
    /// Any other error, with LMDB's code.
    case other(Operation, code: Int32)

    init(_ code: Int32, _ operation: Operation) {
        switch code {
        case MDB_MAP_FULL: self = .mapFull(operation)
        case ENOSPC, EDQUOT: self = .diskFull(operation)
        case MDB_CORRUPTED, MDB_PAGE_NOTFOUND: self = .corrupted(operation)
        // Another reader of a shared view has met a damaged page.
        case MDB_BAD_TXN where [.get, .cursor, .statistics].contains(operation):
            self = .corrupted(operation)
        case MDB_KEYEXIST: self = .keyExists(operation)
        case MDB_READERS_FULL: self = .readersFull(operation)
        case EAGAIN where operation == .begin, EACCES where operation == .begin:
            self = .sameProcessID
        case MDB_TXN_FULL: self = .transactionTooBig(operation)
        case MDB_PAGE_FULL: self = .pageFull(operation)
        case MDB_PANIC: self = .panicked(operation)
        case 1...: self = .io(operation, errno: code)
        default: self = .other(operation, code: code)
        }
    }

    init(opening path: String, _ code: Int32) {
        switch code {
        case MDB_INVALID, MDB_VERSION_MISMATCH: self = .notADatabase(path: path, code: code)
        case ENOSPC, EDQUOT: self = .diskFull(.open)
        case 1...: self = .openFailed(path: path, errno: code)
        default: self = .init(code, .open)
        }
    }
}

extension LMDBError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .mapFull(let operation): "LMDB \(operation): map is full"
        case .diskFull(let operation): "LMDB \(operation): no space left on the device"
        case .io(let operation, let code): "LMDB \(operation): \(LMDBError.text(code))"
        case .corrupted(let operation): "LMDB \(operation): database is damaged"
        case .notADatabase(let path, let code): "\(path): \(LMDBError.text(code))"
        case .unsupportedLibrary(let version):
            "this system has LMDB \(version), whose files have another format; "
                + "install liblmdb \(LibraryVersion.knownText)"
        case .unusableLibrary(let flaw):
            "this system has LMDB \(LibraryVersion.loaded), with which \(flaw.rawValue); "
                + "install an unmodified liblmdb \(LibraryVersion.knownText)"
        case .openFailed(let path, ENOMEM):
            "\(path): no address space for its map; raise the limit of virtual memory (ulimit -v)"
        case .openFailed(let path, let code): "\(path): \(LMDBError.text(code))"
        case .badKeySize(let bytes): "LMDB: key has \(bytes) bytes; expected 1 to 511"
        case .keyExists(let operation): "LMDB \(operation): the key exists or is out of order"
        case .tableMissing(let name): "LMDB: table \"\(name)\" is missing"
        case .tablesFull(let name): "LMDB: no handle left for table \"\(name)\""
        case .tablesUnopened: "LMDB copy: the file has tables that this version does not know"
        case .conversionUnfinished:
            "the conversion of its format was interrupted; start the server, which finishes it"
        case .readersFull(let operation): "LMDB \(operation): no free reader slot"
        case .sameProcessID:
            "LMDB begin: a process with the same ID, in another container, reads it"
        case .transactionTooBig(let operation): "LMDB \(operation): too many changed pages"
        case .pageFull(let operation):
            "LMDB \(operation): \(LMDBError.text(MDB_PAGE_FULL))"
        case .panicked(let operation):
            "LMDB \(operation): an earlier error made the database unusable; restart"
        case .other(let operation, let code): "LMDB \(operation): \(LMDBError.text(code))"
        }
    }

    private static func text(_ code: Int32) -> String {
        unsafe String(cString: mdb_strerror(code))
    }
}

func check(_ code: Int32, _ operation: LMDBError.Operation) throws(LMDBError) {
    guard code == 0 else { throw LMDBError(code, operation) }
}

/// Checks the result of a call that may write pages; clear `errno` before that call.
/// `mdb_page_flush` reports a short write on a full disk as EIO, and leaves `errno` at 0.
func checkWrite(_ code: Int32, _ operation: LMDBError.Operation) throws(LMDBError) {
    try check(code == EIO && errno == 0 ? ENOSPC : code, operation)
}
