package flow

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// beginInline evaluates an INLINE or LAMBDA here if it can, else by a job.
func beginInline(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	in := render.InlineOf(t, n)
	switch {
	case in.Failure != "":
		failScript(s, r, t, in.Status, in.Failure)
		return
	case in.By == def.ByParam:
		v, ok := expr.Get(t.Input.Bytes(), in.Source)
		if !ok {
			v = []byte("null")
		}
		completeResult(s, r, t, v)
		return
	case expr.NamesSecret(t.Input.Bytes()): // whose value is not known here
	case in.By == def.JavaScript:
		result, err := evaluateInline(s, t, n, in.Source)
		var thrown *expr.ScriptError
		switch {
		case err == nil:
			completeResult(s, r, t, result.AppendJSON(nil))
			return
		case errors.As(err, &thrown):
			answerInline(s, r, t, n, ThrownOutcome(thrown))
			return
		}
	}
	BeginJob(s, t, state.JobScript)
}

// evaluateInline evaluates a source of the subset. Other errors than a *ScriptError
// mean that it takes a real engine.
func evaluateInline(s *state.State, t *state.Task, n *def.Node, source string) (expr.Result, error) {
	parse := expr.ParseScript
	if n.Kind == def.Lambda {
		parse = expr.ParseFunction
	}
	s.Spend(len(source) / 1024)
	script, err := parse(source)
	if err != nil {
		return expr.Result{}, err
	}
	budget := expr.Budget{Steps: expr.MaxEvalSteps, Exact: s.Since(command.Version2)}
	result, err := script.Eval(expr.Raw(t.Input.Bytes()), &budget)
	s.Spend((expr.MaxEvalSteps - budget.Steps) / 1024)
	return result, err
}

// beginJq asks for what a jq program makes of the record's input.
func beginJq(s *state.State, r *state.Run, t *state.Task) {
	if _, ok := render.TextInput(t, "queryExpression"); !ok {
		failScript(s, r, t, types.TaskStatusFailed, "Missing 'queryExpression' in input parameters")
		return
	}
	BeginJob(s, t, state.JobJq)
}

func completeResult(s *state.State, r *state.Run, t *state.Task, result []byte) {
	completeComputed(s, r, t, append(append([]byte(`{"result":`), result...), '}'))
}

// completeComputed ends a record with what was made of its input, or lets it wait until that
// is checked.
func completeComputed(s *state.State, r *state.Run, t *state.Task, output []byte) {
	if len(output) > command.MaxPayload {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, payloadTooLarge(t, len(output)))
		return
	}
	if !registry.QueueOutputCheck(s, t, &state.Report{Status: types.TaskStatusCompleted, Output: output}, true) {
		CompleteInline(s, r, t, output)
	} else if t.Place == state.PlaceNone { // its job is over
		rest(s, s.Tasks.Mut(t))
	}
}

// failScript ends a record by an error that its output shows too.
func failScript(s *state.State, r *state.Run, t *state.Task, status types.TaskStatus, message string) {
	t = s.Tasks.Mut(t)
	t.Output = state.RawData(append(expr.AppendString([]byte(`{"error":`), message), '}'))
	FailInline(s, r, t, status, message)
}

// answerInline ends an INLINE, LAMBDA or JSON_JQ_TRANSFORM.
func answerInline(s *state.State, r *state.Run, t *state.Task, n *def.Node, a JobOutcome) {
	isList := expr.KindOf(a.result) == expr.Array
	switch {
	case n.Kind == def.Jq && a.Failure == command.JobDone && !isList:
		failScript(s, r, t, types.TaskStatusFailed, "the program gave no list of results")
	case n.Kind == def.Jq && a.Failure == command.JobDone:
		one, ok := expr.Index(a.result, 0)
		if !ok {
			one = []byte("null")
		}
		out := append(append([]byte(`{"result":`), one...), `,"resultList":`...)
		completeComputed(s, r, t, append(append(out, a.result...), '}'))
	case n.Kind == def.Jq:
		failScript(s, r, t, types.TaskStatusFailed, a.text())
	case a.Failure == command.JobDone:
		completeResult(s, r, t, a.result)
	case n.Kind == def.Inline && (a.Failure == command.JobThrew || a.Failure == command.JobMalformed):
		failScript(s, r, t, types.TaskStatusFailedTerminal, a.ScriptError())
	default:
		failScript(s, r, t, types.TaskStatusFailed, a.ScriptError())
	}
}
