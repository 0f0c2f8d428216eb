package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// evaluateInput gives a new record its input. It returns why that cannot be, if so.
func evaluateInput(s *state.State, r *state.Run, t *state.Task, n *def.Node, tt *def.TaskType) (failure string) {
	if t.ID.Serial == r.Given {
		r.Given = 0
		return ""
	}
	if n.WholeInput {
		return ""
	}
	in, err := inputOf(s, r.E, t, n, tt, nil)
	if err == nil && t.Member == 0 && def.IntegrationOf(n.Type) == "llm" && admin.UsesSecretMarkers(s, r.E) {
		in, err = prompted(s, r.E, t, n, tt, in)
	}
	if err == nil && n.Kind == def.Call {
		in, err = callInput(s, r.E, t, n, in)
	}
	if err != nil {
		return ExpressionFailure(err)
	}
	if len(in) > command.MaxPayload {
		return payloadTooLarge(t, len(in))
	}
	t.Input = state.RawData(in)
	s.Spend(len(in) / state.PayloadUnit)
	return ""
}

// inputOf is what the templates of a step and its task type make, with values for $${name}
// in them.
func inputOf(s *state.State, e *state.Execution, t *state.Task, n *def.Node, tt *def.TaskType, variables []byte) ([]byte, error) {
	tmpl, err := inputTemplate(s, e, t, n)
	if err != nil {
		return nil, err
	}
	in, err := render.EvaluateWithin(s, e, t, tmpl, &expr.Budget{Steps: expr.MaxEvalSteps, Variables: variables})
	if err != nil || tt.InputExpr == nil || !TakesTemplate(n) {
		return in, err
	}
	defaults, err := render.EvaluateWithin(s, e, t, tt.InputExpr, &expr.Budget{Steps: expr.MaxEvalSteps, Variables: variables})
	if err != nil {
		return nil, err
	}
	return withDefaults(in, defaults, admin.MarkSecrets(s, e, tt.InputTemplate)), nil
}

// inputTemplate is what a record's input is made of: members of a dynamic fork share
// their steps, and each has an input of its own.
func inputTemplate(s *state.State, e *state.Execution, t *state.Task, n *def.Node) (*expr.Template, error) {
	if t.Member == 0 {
		return n.Input, nil
	}
	return s.MembersOf(e, s.Base(e, t.Node).Fragment).Input(int(t.Member) - 1)
}

// TakesTemplate reports whether the input template of a task type applies to the step n.
func TakesTemplate(n *def.Node) bool {
	switch n.Kind {
	case def.Worker, def.DoWhile, def.Inline, def.Lambda, def.Jq:
		return true
	}
	return n.Kind == def.Call && n.Type != "EVENT"
}

// withDefaults fills keys that the step does not give; one that is null even so takes
// the template's text as it stands.
func withDefaults(in, defaults, template []byte) []byte {
	out := expr.Merge(defaults, in)
	filled := out
	for k, v := range expr.Members(out) {
		if expr.KindOf(v) == expr.Null {
			if d, ok := expr.Get(template, k); ok {
				filled = expr.SetKey(filled, k, d)
			}
		}
	}
	return filled
}

const promptVariables = "promptVariables"

// prompted puts the variables of a step that asks a model into the texts of its definition.
// What expressions bring there is data, and never looked at.
func prompted(s *state.State, e *state.Execution, t *state.Task, n *def.Node, tt *def.TaskType, in []byte) ([]byte, error) {
	variables, _ := expr.Get(in, promptVariables)
	if expr.KindOf(variables) != expr.Map {
		return in, nil
	}
	out, err := inputOf(s, e, t, n, tt, variables)
	if err != nil {
		return nil, err
	}
	return expr.SetKey(out, promptVariables, variables), nil
}

// callInput is what the input of a step that a worker of the server does holds beside
// its parameters.
func callInput(s *state.State, e *state.Execution, t *state.Task, n *def.Node, in []byte) ([]byte, error) {
	switch n.Type {
	case "EVENT":
		sink, err := render.Evaluate(s, e, t, n.Sink)
		if err != nil {
			return nil, err
		}
		return expr.SetKey(expr.SetKey(in, "sink", sink), "asyncComplete", boolJSON(n.Async)), nil
	case "HTTP":
		return expr.SetKey(in, "asyncComplete", boolJSON(n.Async)), nil
	}
	return in, nil
}

func boolJSON(v bool) []byte {
	if v {
		return []byte("true")
	}
	return []byte("false")
}

func intInput(t *state.Task, key string) (int64, bool) {
	v, ok := expr.Get(t.Input.Bytes(), key)
	if !ok || expr.KindOf(v) != expr.Number {
		return 0, false
	}
	return command.Atoi(v)
}

// ExpressionFailure returns the failure reason for an expression that could not be evaluated.
func ExpressionFailure(err error) string { return command.Join("expression: ", err.Error()) }

func payloadTooLarge(t *state.Task, size int) string {
	return command.Join("The payload size: ", command.Itoa(int64(size)), " of task: ", t.ID.String(), " in workflow: ", t.ID.Exec.String(),
		"  is greater than the permissible limit: ", command.Itoa(command.MaxPayload), " bytes")
}
