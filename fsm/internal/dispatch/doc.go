// Package dispatch implements queues, leases, timers, limits and policies. It also derives idempotency keys.
//
// An open task is in exactly one place: ready, delayed, leased, waiting or parked. A task acquires all its permits
// together with its lease, or none of them. FencedTask rejects a lease that is no longer current.
//
// Limits apply to the dispatch of tasks and to the admission of executions. Task types, rateLimitConfig and policies
// share one table of limits. A background job applies a changed policy to open work.
//
// The package apply calls it for commands, timers and the worker slots that an entry offers. The packages flow,
// function and repair call it when they create or end tasks and executions. The packages explain, verify and view use
// it to read queues and limits.
//
// Start reading at EnterPlace, which queues a task, and LeaseTasks, which leases it. ArmTask sets the timer of a task,
// and Admit decides whether an execution may run.
package dispatch
