// Package repair implements the operations that change the course of an execution: retry, rerun, restart, upgrade,
// skip, jump and compensate. It also starts the next round of a function that continues with new input.
//
// Each operation describes a state.Change. Most exported functions are its rules: apply.LifecycleTable lists them in
// the order in which they check and apply the change, and requires a decision for every feature.
//
// A retry, rerun, restart or upgrade has a plan, which lists the calls that it keeps and repeats, and may need
// confirmation. Before a repair, the package effects decides whether a function has left or undone an effect. That
// analysis only reads, and answers yes, no or unknown.
//
// A repair is visible immediately. A revival then updates the tasks and their counters in bounded batches.
//
// The package apply calls the commands, rules and agenda items. The package view calls some checks for dry runs, and
// archive uses the plans of upgraded executions. Start reading at ApplyCommand, ComputePlan and revive.
package repair
