package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RunSystemTask handles state.ItemAct. It does one quantum of a task that starts, updates, signals or terminates
// another execution, or that delivers a request.
func RunSystemTask(s *state.State, e *state.Execution, i state.Item) (again bool) {
	t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: i.Serial})
	if !ok || e.Over(t) {
		return false
	}
	if e.Status == types.Paused { // it begins nothing
		s.Held.Put(state.HeldKey{Exec: e.ID, List: state.HeldExpand, Serial: i.Serial}, state.None{})
		return false
	}
	s.Spend(1)
	switch s.NodeOf(e, t.Node).Kind {
	case def.Request:
		DeliverRequest(s, e.ID)
	case def.TerminateWorkflow:
		return flow.TerminateWorkflows(s, e, t, i)
	case def.UpdateTask:
		s.Scratch.Fetched = i.Done == 1
		if e.IsCall(t) {
			sendSignal(s, t)
		} else {
			updateByTask(s, e, t)
		}
	default:
		s.Scratch.Fetched = i.Done == 1
		startByTask(s, e, t)
	}
	s.Scratch.Fetched = false
	return false
}

// startByTask starts the execution that a START_WORKFLOW record asks for. It is no
// child: nothing is heard of it.
func startByTask(s *state.State, e *state.Execution, t *state.Task) {
	c, failure := render.StartRequest(s, e, t)
	if failure == "" && c.Key != "" && (flow.WaitsForKey(s, t, render.StartKeyOf(s, c), c.Strategy) || stopsDetachedStart(s, e, t, c)) {
		return
	}
	var res command.Result
	if failure == "" {
		var rej *command.Rejection
		c.Delay = s.RemainingDelay(e, t)
		undoes := s.Since(dispatch.UniformAdmission) && s.IsUndoWork(e, t)
		if res, rej = flow.StartFor(s, e, t.ID.Serial, c, flow.ChildWork(s, e, t), undoes); rej != nil {
			failure = startFailureText(s, t, rej)
		} else if !res.Repeated {
			t = s.TaskAt(e, t.ID.Serial) // dispatch.MarkAncestors may have changed the task.
			flow.ReleaseCallWhenBegun(s, t, res.Exec)
		}
	}
	var out []byte
	if failure == "" {
		out = append(expr.AppendString([]byte(`{"workflowId":`), res.Exec.String()), '}')
		if stagesCall(s, e, t) {
			stageCall(s, t)
		}
	}
	flow.FinishAction(s, t.ID, out, failure)
}

// startFailureText returns the reason for a task whose start was rejected. For a full inbox, it also sets the task's error.
func startFailureText(s *state.State, t *state.Task, rej *command.Rejection) string {
	if rej.Code != command.Exhausted || rej.RetryAfter == 0 {
		return s.StoredReason(rej)
	}
	x := requestError{typ: requestExhausted, message: rej.Message}
	s.Tasks.Mut(s.TaskAt(s.ExecOf(t), t.ID.Serial)).Output = x.output()
	return x.reason()
}

// updateByTask reports on the task that an UPDATE_TASK record names, as a call from
// outside would.
func updateByTask(s *state.State, e *state.Execution, t *state.Task) {
	c, failure := render.UpdateRequest(s, e, t)
	if failure == "" && s.Since(state.LoadsAreInvisible) {
		if _, here := s.Find(c.Target()); !here && flow.WaitsForArchive(s, t) {
			return
		}
	}
	var res command.Result
	if failure == "" {
		failure = flow.RunAction(s, func() (rej *command.Rejection) {
			res, rej = ApplyTaskUpdate(s, c, true)
			return rej
		})
	}
	if failure != "" {
		flow.FinishAction(s, t.ID, nil, failure)
		return
	}
	out := expr.AppendString([]byte(`{"updatedTaskId":`), res.Task.String())
	if res.Task.IsZero() {
		out = []byte(`{"kept":true`)
	}
	if len(c.Output) > 0 {
		out = append(append(out, `,"taskOutput":`...), c.Output...)
	}
	flow.FinishAction(s, t.ID, append(out, '}'), "")
}
