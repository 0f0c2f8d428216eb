package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// terminateByTask ends the execution as a TERMINATE step says.
func terminateByTask(s *state.State, r *state.Run, t *state.Task) {
	status, ok := terminationStatus(t.Input.Bytes())
	if !ok {
		FailInline(s, r, t, types.TaskStatusFailed, "given termination status is not valid")
		return
	}
	output := []byte(nil)
	if v, found := expr.Get(t.Input.Bytes(), "workflowOutput"); found && expr.KindOf(v) != expr.Null {
		output = v
		if expr.KindOf(v) != expr.Map {
			output = append(append([]byte(`{"output":`), v...), '}')
		}
	}
	if status == types.Completed && !registry.MayComplete(s, r.E, state.RawData(output)) { // it is done again with the answer
		s.Held.Put(state.HeldKey{Exec: r.E.ID, List: state.HeldBatch, Serial: t.ID.Serial}, state.None{})
		return
	}
	reason := command.Join("Workflow is ", status.String(), " by TERMINATE task: ", t.ID.String())
	if text, given := render.TextInput(t, "terminationReason"); given {
		reason = text
	}
	CompleteInline(s, r, t, output)
	done := s.Tasks.Mut(s.TaskAt(r.E, t.ID.Serial))
	done.PassedOn = true
	SettleTask(s, r, done)
	if status != types.Completed {
		r.E.FailedTask = t.ID.Serial
	}
	End(s, r, status, reason, state.Ending{Output: &done.Output, Fixed: true})
}

func terminationStatus(input []byte) (types.Status, bool) {
	v, _ := expr.Get(input, "terminationStatus")
	text, _ := expr.Unquote(v)
	st, ok := types.ParseStatus(text)
	return st, ok && (st == types.Completed || st == types.Failed || st == types.Terminated)
}

// TerminateQuantum is how many executions a TERMINATE_WORKFLOW ends in one quantum.
const TerminateQuantum = 64

// TerminateWorkflows ends some of the executions that a TERMINATE_WORKFLOW record names, and
// the record behind the last. Those that are not there or have completed are left out of
// its output. Its own execution ends last.
func TerminateWorkflows(s *state.State, e *state.Execution, t *state.Task, i state.Item) (again bool) {
	q := command.ObjectReader{In: t.Input.Bytes(), Of: "the input of TERMINATE_WORKFLOW"}
	ids, failure := idsInput(q.In)
	reason, rescue := q.Text("terminationReason"), q.Flag("triggerFailureWorkflow", s.NodeOf(e, t.Node).Rescue)
	if failure == "" {
		failure = q.Failure
	}
	if failure != "" {
		FinishAction(s, t.ID, nil, failure)
		return false
	}
	end := func(id types.ExecID) {
		RunAction(s, func() *command.Rejection {
			_, rej := DoTraced(s, &command.TerminateExecution{Exec: id, Reason: reason, TriggerFailureWorkflow: rescue}, "")
			return rej
		})
	}
	to, own := min(len(ids), int(i.Done)+TerminateQuantum), false
	for _, id := range ids[i.Done:to] {
		s.Spend(1)
		if id != e.ID {
			end(id)
		}
	}
	if to < len(ids) {
		i.Done = uint32(to)
		s.Push(i)
		return true
	}
	out := []byte(`{"terminatedWorkflows":[`)
	for _, id := range ids {
		own = own || id == e.ID
		if x, ok := s.Find(id); !ok || x.Status != types.Terminated {
			continue
		}
		if out[len(out)-1] != '[' {
			out = append(out, ',')
		}
		out = expr.AppendString(out, id.String())
	}
	if own {
		end(e.ID)
	}
	FinishAction(s, t.ID, append(out, "]}"...), "")
	return false
}

// idsInput reads the executions to end: a list of ids, or one. One given twice counts
// once, and what is no id names none.
func idsInput(in []byte) (ids []types.ExecID, failure string) {
	v, ok := expr.Get(in, "workflowId")
	switch {
	case !ok || expr.KindOf(v) == expr.Null:
		return nil, "Missing 'workflowId' in input data."
	case expr.KindOf(v) == expr.String:
		v = append(append([]byte{'['}, v...), ']')
	case expr.KindOf(v) != expr.Array:
		return nil, "'workflowId' must be a list of ids"
	}
	if expr.Count(v) > command.MaxBulk {
		return nil, command.Join("Cannot process more than ", command.Itoa(command.MaxBulk), " workflows. Please use multiple requests.")
	}
	for el := range expr.Elements(v) {
		text, isText := expr.Unquote(el)
		if !isText {
			return nil, "'workflowId' must be a list of ids"
		}
		if id, err := types.ParseExecID(text); err == nil && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, ""
}
