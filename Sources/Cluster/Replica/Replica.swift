// A node's copy of the replicated state: it joins Raft, the log and the state machine, and is what
// the front ends write to and read from. The module opens no socket and starts no thread, and its
// caller gives it the clocks.
//
// Map: in `Log/`, `Consensus` owns Raft and the log; its extensions are in the folders of their
// subjects. `Applying/` owns the state. `Driving/` runs `Consensus`, in servers and in the
// simulator, and `Loops/` is an event loop's access to both. In `Writes/`, `ClientWrites` orders
// and forwards the clients' writes; in `Reads/`, `ClientReads` has their reads confirmed. `Leader/`
// has what only a leader does: expiry, levels, full disks, followers that catch up, and restores.
// `Corruption/` compares the members' states. `Health/` has readiness, and the members' health.
// `Renewals/` finds the ZooKeeper sessions whose renewals do not reach the leader, the times in
// which a member was too busy to read any, and whose clients that concerns.
