// The replicated state: the result of applying the log up to an index.
//
// `Machine` applies committed entries, a batch in one LMDB transaction, and returns the outcome
// and changes of each. `StateView` reads: for the front ends from an event loop's read
// transaction, for the rules from the write transaction.
//
// The same entries must never give different states or changes, however they are cut into batches
// (`MachineTests`). So the module reads no clock, draws no random number, and lets no result depend
// on the order of a Dictionary or Set.
//
// Map: `Storage/` holds the tables, the key schemes and the record codecs with their byte
// diagrams; `Applying/` the batch, the rollback of a multi and the digest; `Znodes/` and `Keys/`
// ZooKeeper's and Consul's rules; `Catalog/` nodes, services, checks and Consul's sessions;
// `Tokens/` Consul's ACLs; `Members/` member records; `Restoring/` a snapshot's way into a running
// cluster; `History/` change records; `Reading/` the view; `Inspection/` objects, differences and
// reference checks for inspection tools; `Objects/` stored objects. `Excerpts/` cuts a folder or
// subtree out of a state. `Portions/` keeps an entry's memory independent of the state.
// `Importing/` fills a new state with the records of ZooKeeper or Consul. `Legacy/` has the rules
// of restores that only stored entries need.

public import LMDB
public import LogCommands

public enum StateError: Error, Equatable, Sendable {
    /// LMDB failed. The batch is not applied and can be retried.
    case storage(LMDBError)
    /// The file cannot grow, for a reason other than a full disk.
    case file(String)
    /// A committed entry does not decode. The node must stop: skipping it would let states diverge.
    case undecodable(index: UInt64, CommandError)
    /// The entry does not follow the applied index.
    case outOfOrder(index: UInt64, applied: UInt64)
    /// A record in the state's files does not decode.
    case damaged(table: String, detail: String)
    /// The state is at a level, or an entry raises it to one, that only newer versions can apply.
    case newerLevel(found: ClusterLevel, newest: ClusterLevel)
    /// Ends a read whose `StepBudget` is exceeded.
    case overBudget
    /// Ends a read that collects more rows than `StateView.listBytesMax` allows.
    case listTooLarge(bytesMax: Int)
}

extension StateError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .storage(let error): "state: \(error)"
        case .file(let reason): "state: \(reason)"
        case .undecodable(let index, let error): "state: entry \(index): \(error)"
        case .outOfOrder(let index, let applied):
            "state: entry \(index) does not follow \(applied)"
        case .damaged(let table, let detail): "state: table \(table): \(detail)"
        case .overBudget: "state: the read takes too long"
        case .listTooLarge(let bytesMax):
            "Answer too large for this server's memory, max size: \(bytesMax) bytes; ask for less"
        case .newerLevel(let found, let newest):
            "state: the cluster is at level \(found), and this version applies levels up to "
                + "\(newest); install a newer version of Roost"
        }
    }
}
