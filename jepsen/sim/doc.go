// Package sim simulates a whole cluster in one goroutine and virtual time, from one seed. Each node runs the real
// state machine and the real scheduler. Components with goroutines or disks are replaced by models. The models of
// consensus, the proposer and the clock follow the rules of package cluster.
//
// A run executes a scenario, which is a list of client operations and faults. Nodes crash and restart from a snapshot
// and the log after it; entries are lost or kept when the leader changes; links drop, delay and duplicate messages;
// clocks jump and drift; workers freeze, die and report late. After the last fault, all executions must finish
// without intervention.
//
// Other scenarios archive executions after a second, and start, delete, restart and expire them by a few idempotency
// keys. Each node has a model of its history files, which loses entries by a crash, by damage and by a snapshot from
// the leader. A node checks that model against the real manifest, asks a peer if it does not match, and proposes
// evidence that may be outdated by the time it is applied.
//
// A third kind of scenario runs a durable function with local steps, signals, a sleep and a compensation. Its workers
// replay it from the journal of any node, and request short leases.
//
// Each State is compared with those of the other nodes, and checked by Verify after every entry and at the end. The
// ledger compares the responses to clients and workers with the actual outcome.
//
//	make sim                                                   # new seeds for a minute
//	PAWL_SEED=7 PAWL_RUNS=1 go test -run EverySeed ./jepsen/sim  # one seed
//
// A failing scenario is minimized and printed. Save it as a file in testdata to make it a regression test.
//
// The package contains only tests, because the virtual clock is available only in tests.
package sim
