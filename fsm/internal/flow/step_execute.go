package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// execute does what a new record does by itself. Records that only wait are left.
func execute(s *state.State, r *state.Run, t *state.Task) {
	if t.Place == state.PlaceParked {
		unpark(s, r, t)
		return
	}
	n := s.NodeOf(r.E, t.Node)
	if t.Status.Terminal() {
		afterSwitch(s, r, t, n)
		return
	}
	if s.Spend(1); t.IsLinked() || waitsForEarlierCall(s, t, n) || t.IsInactive() {
		return
	}
	switch n.Kind {
	case def.Worker:
		WakeFunction(s, r, t)
	case def.Noop:
		CompleteInline(s, r, t, nil)
	case def.Inline, def.Lambda:
		beginInline(s, r, t, n)
	case def.Jq:
		beginJq(s, r, t)
	case def.SetVariable:
		setVariable(s, r, t)
	case def.Terminate:
		terminateByTask(s, r, t)
	case def.Wait:
		beginWait(s, r, t, n)
	case def.DoWhile:
		if t.Loops.Cur > 0 {
			r.Loops = state.AddSorted(r.Loops, t.ID.Serial)
			return
		}
		beginLoop(s, r, t, n)
	case def.SubWorkflow:
		startChild(s, r, t, n)
	case def.Join:
		if t.Join.Pending == 0 {
			r.Joins = state.AddSorted(r.Joins, t.ID.Serial)
		}
	case def.ExclusiveJoin:
		r.Joins = state.AddSorted(r.Joins, t.ID.Serial)
	case def.Human:
		armHuman(s, t)
	case def.Yield:
		waitFor(s, r, t, 0)
	case def.AwaitWebhook:
		awaitWebhook(s, r, t)
	case def.PullMessages:
		pullMessages(s, r, t)
	case def.GetWorkflow:
		getWorkflow(s, r, t)
	case def.Call:
		if publishesHere(t, n) {
			publishByTask(s, r, t, n)
		}
	case def.StartWorkflow, def.TerminateWorkflow, def.UpdateTask, def.Request:
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemAct, Exec: r.E.ID, Serial: t.ID.Serial})
	}
}

// A step that acts on other executions runs as a separate agenda item, outside any run. Its action may change any
// execution, including its own.

// acts reports whether steps of a kind act on other executions.
func acts(k def.Kind) bool {
	return k == def.StartWorkflow || k == def.TerminateWorkflow || k == def.UpdateTask
}

// unfinished is the item that goes on with a record of state.HeldExpand.
func unfinished(s *state.State, e *state.Execution, serial uint32) state.ItemKind {
	if t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: serial}); ok && (acts(s.NodeOf(e, t.Node).Kind) || s.NodeOf(e, t.Node).Kind == def.Request) {
		return state.ItemAct
	}
	return state.ItemExpand
}

// RunAction runs the action of a step or an event handler under a savepoint. It returns the message of a rejection or
// an internal error, or "" on success.
func RunAction(s *state.State, f func() *command.Rejection) (failure string) {
	switch refused, fault := s.Guarded(f); {
	case fault:
		return s.StoredMessage(InternalError())
	case refused != nil:
		return s.StoredMessage(refused)
	}
	return ""
}

// FinishAction completes or fails the task of an action. It does nothing if the action has already ended that task.
func FinishAction(s *state.State, id types.TaskID, output []byte, failure string) {
	t, ok := s.FindTask(id)
	if !ok || s.ExecOf(t).Over(t) {
		return
	}
	r := Enter(s, s.ExecOf(t))
	t = s.Tasks.Mut(s.TaskAt(r.E, id.Serial))
	t.Start = s.Now
	dispatch.EmitStateChange(s, def.OnStart, t)
	if failure != "" {
		FailInline(s, r, t, types.TaskStatusFailed, failure)
	} else {
		CompleteInline(s, r, t, output)
	}
	Leave(s, r)
}
