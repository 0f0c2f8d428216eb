// Package fsm is the deterministic state machine of a node. It applies log entries, and returns results, events and
// leases.
//
// Only [Machine.Apply] changes State, on one goroutine. Nodes that apply the same entries have identical States. The
// state machine therefore has no clock, randomness, I/O, goroutines or locks, and iterates only in the order of its
// tables. An entry supplies the time and the free worker slots, and ids are derived from its index. The state machine
// does not know the leader, so the caller decides whether to act on the output of Apply.
//
// Readers use a [View], which is State at one index, on any goroutine. A test checks that no View changes a table.
//
// This package only forwards to its subpackages: commands describe, State stores, functions decide, and Views read.
// README.md has the table of packages. Start reading at Entry in internal/apply.
package fsm
