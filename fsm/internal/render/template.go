package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Evaluate fills a template for a record; the result is State's to keep.
func Evaluate(s *state.State, e *state.Execution, t *state.Task, tmpl *expr.Template) ([]byte, error) {
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	return EvaluateWithin(s, e, t, tmpl, &b)
}

// EvaluateWithin is Evaluate with a budget that the caller provides.
func EvaluateWithin(s *state.State, e *state.Execution, t *state.Task, tmpl *expr.Template, b *expr.Budget) ([]byte, error) {
	if tmpl == nil {
		return nil, nil
	}
	if b.Names, b.Large = admin.UsesSecretMarkers(s, e), s.Since(command.Version5); tmpl.Within(b).Constant() {
		return tmpl.Raw(), nil
	}
	before := b.Steps
	buf, err := tmpl.Append(s.Scratch.Eval[:0], expr.Composite(&RootEnv{S: s, E: e, self: t}), b)
	s.Spend((before - b.Steps) / 1024)
	if err != nil {
		return nil, err
	}
	countOutput(s, len(buf))
	s.Scratch.Eval = buf[:0]
	if cap(buf) > state.PayloadUnit {
		s.Scratch.Eval = nil
	}
	return append(make([]byte, 0, len(buf)), buf...), nil
}

// EvaluateInt evaluates a template that returns an integer, either as a number or as a string. An empty result counts
// as 0.
func EvaluateInt(s *state.State, e *state.Execution, t *state.Task, tmpl *expr.Template) (int64, error) {
	v, err := Evaluate(s, e, t, tmpl)
	if err != nil || len(v) == 0 {
		return 0, err
	}
	if text, ok := expr.Unquote(v); ok {
		v = []byte(text)
	}
	n, _ := command.Atoi(v)
	return n, nil
}

// smallOutput is the size up to which the units of work already bound the total.
const smallOutput = 1 << 10

// countOutput records the result of a template. A large result in a full entry uses up the current work budget.
func countOutput(s *state.State, bytes int) {
	if s.Scratch.Produced += bytes; bytes > smallOutput && s.EntryIsFull() {
		s.Scratch.Steps = min(s.Scratch.Steps, -state.MaxEntrySteps)
	}
}
