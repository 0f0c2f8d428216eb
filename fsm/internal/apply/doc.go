// Package apply applies log entries to State. Start reading at Entry, which calls Begin, Run and Finish. An entry fires
// the due timers, applies its commands, continues background work, and leases ready tasks to free worker slots.
// Lower packages implement the features. Five tables, each in a file named *_table.go, connect them:
//   - DoCommand maps a command to its effect.
//   - doItem maps an item of the agenda, the queue for work that exceeds the budget of an entry, to its function.
//   - fire maps a due timer to the function for its owner.
//   - LifecycleTable lists the ordered rules that check and apply each operation, with a decision for every feature.
//   - callbacks lists the calls from lower packages to higher ones.
//
// Nodes that apply the same entries have identical States, so a State version gates each change to an entry's effect.
// An entry supplies the time and the free worker slots, and ids are derived from its index. A rejected command changes
// nothing, and a command, agenda item or timer that panics is rolled back. The package does not know the leader, so the
// caller decides whether to act on the output. fsm.Machine creates, loads and changes its State through this package,
// on one goroutine. The package view applies commands to private copies of State for dry runs.
package apply
