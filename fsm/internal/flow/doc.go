// Package flow starts executions, advances them through their steps, forks, joins, loops and children, and ends them.
// It is deterministic. Package apply calls it for commands, timers and agenda items, and the packages above it use it
// to create and end tasks. It reaches those packages only through state.Callbacks.
//
// A run advances one execution between Enter and Leave, and runs do not nest. Each attempt of a step is one task, also
// called a record. Work that exceeds the budget of an entry continues from the agenda. An execution ends atomically for
// every reader, and its open tasks are canceled afterwards.
//
// When an attempt ends, one row stores the step of its compensation and the evaluated input, independently of the plan
// and the task. An unsuccessful execution stores its outcome, stops its flow, and turns the rows into tasks, newest
// first. The inbox keeps messages and early signals until a task reads them. The package also has the parts of durable
// functions and entities that a run calls directly; package function has the rest.
//
// Start reading at StartExecution, advance, execute and End.
package flow
