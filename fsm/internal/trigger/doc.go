// Package trigger implements schedules, event handlers, webhooks, listeners and integrations, and the triggers that
// functions declare in code.
//
// The leader computes the next times of a schedule, and proposes them with PlanSchedule. A timer then starts each run.
//
// A published message is a numbered row, and the publisher does not wait for its handlers. An agenda item passes it to
// each handler of its event in turn. A handler runs all its actions once, in one step, with a savepoint for each. A
// condition that needs a script engine is stored as a row for the leader to evaluate, and only its handler waits.
//
// Notices for listeners wait in a bounded outbox, so an unavailable sink never blocks an execution.
//
// The package apply calls the commands, timers and agenda items, deploy applies the declared triggers, and view calls
// the lookups. Start reading at PutSchedule, FireSchedule, PublishEvent and RecordNotices.
package trigger
