// Package sim plays a whole cluster in one goroutine and virtual time, from one seed: the real
// machine and the real scheduler on each node, and around them models of what has goroutines and
// disks. Consensus, proposer and clock are modelled by the rules of package cluster.
//
// A run is a scenario: what clients ask for, and which faults there are. Nodes crash and come
// back with a snapshot and the log behind it; entries are lost or kept when another node leads;
// links lose, delay and double messages; clocks jump and drift; workers freeze, die and report
// late. When the last fault is over, all has to come to its end with nobody's help.
//
// Other scenarios archive executions after a second, and start, delete, restart and expire them by a
// few idempotency keys. Each node has a model of its history files, which loses entries by a crash, by
// damage and by a snapshot from the leader. A node checks that model against the real manifest, asks a
// peer if it does not match, and proposes evidence that may be outdated by the time it is applied.
//
// Each State is compared with those of the other nodes, and looked over by Verify after every
// entry and at the end. The ledger holds what clients and workers were told against what
// became of it.
//
//	make sim                                                   # new seeds for a minute
//	PAWL_SEED=7 PAWL_RUNS=1 go test -run EverySeed ./jepsen/sim  # one seed
//
// A scenario that fails is made smaller and printed. As a file in testdata it is a test.
//
// The package has no code but its tests: a virtual clock is to be had in those only.
package sim
