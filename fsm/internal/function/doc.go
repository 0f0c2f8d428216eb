// Package function implements durable functions, entities, signals, requests and callbacks. It also has the operations
// on all executions that can reach these features, such as beginning an execution and reporting a child's outcome.
//
// A worker runs a function's code and reports its calls. Each call is a task, and a replay reads their results in
// journal order. Similar arguments share their storage in the table Pages.
//
// Each call of an entity's method is an execution. It waits for the entity's lock, and commits the new state when it
// completes. A strict method commits its detached calls with that state, and defers a cancellation after an
// irreversible effect. The inbox keeps messages and early signals until a task reads them. A request is an execution
// that delivers a message to a function and waits for the reply.
//
// The package apply calls it for commands, agenda items, timers and lifecycle rules, and flow calls it through
// state.Callbacks. The package repair uses it to reopen calls. Start reading at [Advance], [FinishCall], [Signal] and
// [EndMethod].
package function
