package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// CheckMethodStart rejects a client's call of a method if its key is invalid or its entity's queue is full. A delayed
// start ignores a full queue.
func CheckMethodStart(s *state.State, c *state.Change) *command.Rejection {
	x := &c.Start
	if rej := refuseMethodStart(s, x.Compiled, x.Request.Input); rej != nil && x.Proven && !x.Request.ToleratesFullQueue(rej) {
		return rej
	}
	return nil
}

// refuseMethodStart rejects a client's call of a method if its key is invalid or its entity's queue is full.
func refuseMethodStart(s *state.State, p *def.Plan, input []byte) *command.Rejection {
	if s.EntityTypeOf(p) == "" {
		return nil
	}
	key, rej := state.EntityKeyOf(input)
	if id := state.NewEntityID(p.Entity, key); rej == nil && s.EntityQueues.Len() > MaxEntityWaiters && EntityQueueLength(s, id) > MaxEntityWaiters {
		rej = command.Reject(command.Exhausted, command.Itoa(MaxEntityWaiters), " calls are waiting for ", EntityLabel(s, id), "; try again later")
		rej.RetryAfter = fullEntityRetry
	}
	return rej
}

// beginMethod makes the first task of a call, or a placeholder if the call must wait for the lock.
func beginMethod(s *state.State, r *state.Run) {
	switch rej := dispatch.JoinEntityQueue(s, r.E); {
	case rej != nil:
		failMethod(s, r, "BadRequest", rej.Message)
	case r.E.Method.Holds:
		build.PinRound(s, r)
		flow.MakeTask(s, r, state.NodeRef{Node: r.P.First}, 0, 0)
		flow.RecordEntityState(s, r)
	default:
		flow.ParkFirst(s, r)
		awaitEntity(s, r.E)
	}
}

// failMethod fails a call that has not begun.
func failMethod(s *state.State, r *state.Run, errorType, message string) {
	failure := methodFailure(errorType, message)
	output := state.RawData(failure.Output)
	flow.NoteRefusal(s, r.E.ID)
	flow.End(s, r, types.Failed, failure.Reason, state.Ending{Output: &output, Fixed: true})
}

// EndMethod commits or discards the change of a call that has just ended. A holder keeps the lock until its cleanup
// has revoked the leases of its steps, and its outbox is empty.
func EndMethod(s *state.State, e *state.Execution) {
	m := e.Method
	switch {
	case m == nil:
		return
	case !m.Holds:
		flow.LeaveEntityQueue(s, e)
	case e.Status != types.Completed:
	case m.Deletes:
		removeEntity(s, m.Entity)
	case m.State.Kind != state.DataNone:
		storeEntity(s, m.Entity, m.State)
		build.RecordCommittedVersion(s, e)
	}
	m.State, m.Deletes, m.DeferredCancel = state.Data{}, false, ""
	flushOutboxSoon(s, e)
}

// A canceled method loses its state change, but keeps the effects of its steps. The server therefore defers the cancellation
// of a strict method that has an irreversible effect. It delivers the cancellation only if the method then waits for a timer
// or a message, because such a wait could hold the lock indefinitely.

// deferCancel stores the cancellation of a method that must finish, and reports whether it did.
func deferCancel(s *state.State, e *state.Execution, reason string) bool {
	if !flow.MustFinish(s, e) {
		return false
	}
	e = s.Executions.Mut(e)
	e.Updated, e.Method.DeferredCancel = s.Now, command.Truncate(state.CancelText(reason))
	return true
}

// recheckDeferredCancel runs after each report of a function.
func recheckDeferredCancel(s *state.State, e *state.Execution) {
	if e.HasDeferredCancel() && !e.Canceling() && flow.WaitsOnlyForEvents(s, e) {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCancel, Exec: e.ID, Reason: e.Method.DeferredCancel})
	}
}

// StageEntityChange keeps the change that a method returns until its execution ends. If the method may not end in this
// way, it returns the failure instead.
func StageEntityChange(e *state.Execution, c *command.AdvanceFunction) (failure state.Report, failed bool) {
	if failure, failed = entityChangeFailure(e, c); !failed && e.Method != nil {
		e.Method.State, e.Method.Deletes = state.RawData(c.EntityState), c.DeleteEntity
	}
	return failure, failed
}

func entityChangeFailure(e *state.Execution, c *command.AdvanceFunction) (failure state.Report, failed bool) {
	switch {
	case e.Method == nil:
	case c.Then == command.ThenContinue:
		return methodFailure("Unsupported", "a method cannot continue with new input; detach another call instead"), true
	case len(c.EntityState) > command.MaxEntityState:
		return methodFailure("TooLarge", command.RejectTooLarge("entity's state", len(c.EntityState), command.MaxEntityState).Message), true
	}
	return state.Report{}, false
}

func methodFailure(errorType, message string) state.Report {
	b := expr.AppendString([]byte(`{"error":{"type":`), errorType)
	b = expr.AppendString(append(b, `,"message":`...), message)
	return state.Report{Status: types.TaskStatusFailedTerminal, Reason: command.Join(errorType, ": ", message), Output: append(b, "}}"...)}
}
