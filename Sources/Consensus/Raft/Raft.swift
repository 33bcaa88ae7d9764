// Raft consensus as a state machine without I/O. Messages, ticks and proposals go in; a
// `Ready` comes out, with what to store, send and apply. It follows Diego Ongaro's thesis
// "Consensus: Bridging Theory and Practice" (2014), cited here by section.
//
// The scenarios named here are files of `TranscriptTests`. The module must never:
// - import a module other than `Invariants` (`TidyTests`).
// - give different outputs for equal inputs (all scenarios). So it reads no clock, draws random
//   numbers only from the given generator, and iterates no Dictionary or Set.
// - send a vote, a term or a match index before it is durable, or count its own before then
//   (vote_is_durable, own_term_only, single_voter).
// - commit an entry of an older term by counting copies (figure_8, own_term_only).
// - elect a leader by the vote of a node that is known to have lost entries, unless the candidate
//   has them (older_disk_votes). A leader that learns of such a loss lowers the node's match index.
// - acknowledge or replace a committed entry that the leader contradicts (`LostWriteTests`).
// - trap on input from a peer (bad_messages), a client or the disk (`ValueTests`, `NodeTests`).
//   Traps are for bugs in the caller or here.
//
// Map:
// - RaftNode.swift      the node: its state and its calls
// - Invariants.swift    what holds between two calls
// - Values/             input and output types, and the encoding of memberships
// - Storage/            read access to the stored log
// - Log/                the log, its newest entries in memory, pending writes
// - Elections/          roles, terms, votes, timeouts, narrow links, leadership transfer
// - Replication/        the leader's sending and committing, the follower's accepting, Ready
// - Reports/            what nodes tell of their logs and disks; entries that a node has lost
// - Tracker/            what a leader knows of each follower
// - Quorum/             majorities, also joint ones
// - Members/            memberships in the log, and their changes
// - Reads/              linearizable reads
