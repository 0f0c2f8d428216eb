package flow

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// makeSwitch decides in the step that makes the record, if it can: a list that is
// taken begins at once; without one the record passes on in its own pass. A script
// that is more than can be evaluated here is a job, and its answer decides.
func makeSwitch(s *state.State, r *state.Run, t *state.Task, n *def.Node, depth int) {
	if n.Evaluator == def.NoEvaluator {
		End(s, r, types.Failed, command.Join("No evaluator registered for type: ", n.Param), state.Ending{})
		return
	}
	t.Start, t.Updated = s.Now, s.Now
	failure := evaluateInput(s, r, t, n, &state.AdHocOther)
	chosen, ask := "", false
	if failure == "" {
		chosen, ask, failure = caseOf(s, t, n)
	}
	if len(chosen) > state.PayloadUnit { // shown twice, and perhaps with escapes
		if size := len(switchOutput(n, chosen)); size > command.MaxPayload {
			failure = payloadTooLarge(t, size)
		}
	}
	switch {
	case ask:
		t = InsertTask(s, r, t)
		CountOpenTask(s, r, t, 1)
		BeginJob(s, t, state.JobScript)
	case failure != "":
		t.End, t.Status, t.Reason = s.Now, types.TaskStatusFailed, command.Truncate(failure)
		t = InsertTask(s, r, t)
		s.Bad.Put(t.ID, state.None{})
		EmitTask(s, command.TaskFailed, t)
		r.Fin = state.AddSorted(r.Fin, t.ID.Serial)
		failDecision(s, r, t, n)
	default:
		t.End, t.Status = s.Now, types.TaskStatusCompleted
		choose(t, n, chosen)
		t = InsertTask(s, r, t)
		EmitTask(s, command.TaskCompleted, t)
		takeList(s, r, t, n, depth)
	}
}

// takeList begins the list that a new SWITCH has taken.
func takeList(s *state.State, r *state.Run, t *state.Task, n *def.Node, depth int) {
	head := TakenList(t, n)
	if head < 0 {
		r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
		return
	}
	t = s.Tasks.Mut(t)
	t.PassedOn = true
	SettleTask(s, r, t)
	makeAt(s, r, t.Node.At(head), t.Loop, t.Iteration, depth+1)
}

// failDecision ends the execution by a DECISION whose script fails, whether or not the
// step may fail: so did Conductor before there was SWITCH.
func failDecision(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if n.Type == "DECISION" && n.Source != "" {
		r.E.FailedTask = t.ID.Serial
		End(s, r, types.Failed, command.Join("Error while evaluating script: ", n.Source), state.Ending{Output: &t.Output})
	}
}

// choose shows in a record what it decided.
func choose(t *state.Task, n *def.Node, chosen string) {
	in := expr.SetKey(t.Input.Bytes(), "case", expr.AppendString(nil, chosen))
	if listOf(n, chosen) >= 0 {
		in = expr.SetKey(in, "hasChildren", []byte(`"true"`))
	}
	t.Input = state.RawData(in)
	t.Output = state.RawData(switchOutput(n, chosen))
}

// listOf is the first step of the list for a value: a case, or what stands in for one
// that is not there. A DECISION takes an empty list for none.
func listOf(n *def.Node, chosen string) int32 {
	head, found := n.Cases[chosen]
	if head >= 0 && found {
		head = n.Heads[head]
	}
	if !found || head < 0 && n.Type == "DECISION" {
		head = n.Default
	}
	return head
}

// TakenList is the first step of the list that a SWITCH has taken, negative when the
// record took none or is of another kind.
func TakenList(t *state.Task, n *def.Node) int32 {
	if n.Kind != def.Switch || t.Status != types.TaskStatusCompleted {
		return def.None
	}
	v, _ := expr.Get(t.Input.Bytes(), "case")
	chosen, ok := expr.Unquote(v)
	if !ok {
		return def.None
	}
	return listOf(n, chosen)
}

// afterSwitch passes on a SWITCH that took no list.
func afterSwitch(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if n.Kind == def.Switch && !t.PassedOn {
		r.Fin = state.AddSorted(r.Fin, t.ID.Serial)
	}
}

func switchOutput(n *def.Node, chosen string) []byte {
	if n.Type == "DECISION" {
		return append(expr.AppendString([]byte(`{"caseOutput":[`), chosen), `]}`...)
	}
	b := expr.AppendString([]byte(`{"evaluationResult":[`), chosen)
	b = append(b, `],"selectedCase":`...)
	b = expr.AppendString(b, chosen)
	return append(b, '}')
}

// caseOf gives the text that a SWITCH compares with its cases, or says that it takes a
// job to tell.
func caseOf(s *state.State, t *state.Task, n *def.Node) (chosen string, ask bool, failure string) {
	budget := expr.Budget{Steps: expr.MaxEvalSteps, Exact: s.Since(command.Version2)}
	if n.Asks() {
		return "", true, ""
	}
	if n.Script != nil {
		result, err := n.Script.Eval(expr.Raw(t.Input.Bytes()), &budget)
		var thrown *expr.ScriptError
		if errors.As(err, &thrown) {
			return "", false, thrown.Message
		}
		return result.Text(), err != nil, ""
	}
	v, ok := expr.Get(t.Input.Bytes(), n.Param)
	if !ok {
		return "null", false, ""
	}
	text, err := expr.AppendText(nil, expr.Raw(v), &budget)
	if err != nil {
		return "", false, ExpressionFailure(err)
	}
	return string(text), false, ""
}

// answerSwitch decides by the answer of a script.
func answerSwitch(s *state.State, r *state.Run, t *state.Task, n *def.Node, a JobOutcome) {
	if a.Failure != command.JobDone {
		FailInline(s, r, t, types.TaskStatusFailed, a.text())
		failDecision(s, r, t, n)
		return
	}
	choose(t, n, scriptText(a.result))
	t = EndTask(s, r, t, types.TaskStatusCompleted, "")
	EmitTask(s, command.TaskCompleted, t)
}

// scriptText is the text of what a script gave, as a SWITCH compares it.
func scriptText(result []byte) string {
	switch expr.KindOf(result) {
	case expr.String:
		text, _ := expr.Unquote(result)
		return text
	case expr.Map, expr.Array:
		budget := expr.Budget{Steps: expr.MaxEvalSteps}
		text, err := expr.AppendText(nil, expr.Raw(result), &budget)
		if err != nil {
			return ""
		}
		return string(text)
	}
	return string(result) // numbers as JavaScript writes them
}
