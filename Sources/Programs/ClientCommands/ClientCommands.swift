// The commands of `roost` that need only a server's HTTP port, and what all commands share.
//
// They use Consul's HTTP API, so most work with Consul too. The module must never import a
// server's modules or LMDB, and never print errors on stdout.
//
// Map: the commands in `Keys`, `Znodes`, `Catalog`, `Watch`, `History`, `Undo`, `Locks`, `ACL`,
// `Top` and `Cluster` are clients over `Client`, which has addresses, TLS and tokens, and explains
// empty results. `TLS` creates certificates, and `Production` all files of a secured cluster.
// Each command that changes data follows the rules in `Safeguards`: `Consent`, `Ambiguity`, `Loss`.
// `Output` prints, and escapes what it prints.
// `InputFile` and `OutputFile` also stand in for pipes. `CommandFailure` has all errors with their
// exit codes, `CommandLimits` the limits.
