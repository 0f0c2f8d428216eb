package flow

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxIterations ends a loop whose condition never does.
const MaxIterations = 1_000_000

// beginLoop starts the first iteration of a DO_WHILE, or ends it when it goes over an
// empty list.
func beginLoop(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	items, has, err := loopItems(s, r.E, t, n)
	if err != nil {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, ExpressionFailure(err))
		return
	}
	t = s.Tasks.Mut(t)
	if has {
		rare := t.RareState()
		rare.Items = &state.LoopItems{List: state.RawData(items), Count: uint32(expr.Count(items))}
		t.Rare = &rare
	}
	t.Output = state.Data{Kind: state.DataLoop, Of: t.ID.Serial}
	if has && t.RareState().Items.Count == 0 {
		t = EndTask(s, r, t, types.TaskStatusCompleted, "")
		EmitTask(s, command.TaskCompleted, t)
		return
	}
	t.Loops.Cur = 1
	beginIteration(s, r, t, n)
}

func beginIteration(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	s.Emit(command.Event{Kind: command.LoopIteration, Exec: r.E.ID, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t), Retry: t.Loops.Cur})
	MakeTask(s, r, t.Node.At(n.Heads[0]), t.ID.Serial, t.Loops.Cur)
}

// loopItems is the list that a DO_WHILE goes over; a value that is no list counts as
// one item. Without items there is none.
func loopItems(s *state.State, e *state.Execution, t *state.Task, n *def.Node) (list []byte, has bool, err error) {
	if n.Items == nil {
		return nil, false, nil
	}
	list, err = render.Evaluate(s, e, t, n.Items)
	if err != nil {
		return nil, false, err
	}
	switch expr.KindOf(list) {
	case expr.Array:
		return list, true, nil
	case expr.Null:
		return []byte("[]"), true, nil
	}
	return append(append([]byte{'['}, list...), ']'), true, nil
}

// tryIteration judges a loop whose current iteration may be over: the body list has
// come to its end, and nothing of the iteration is open, branches that no join waits
// for included.
func tryIteration(s *state.State, r *state.Run, t *state.Task) {
	if !t.Open() || !t.Loops.Ended || t.Loops.Open > 0 || t.Loops.Verdict == state.VerdictAsked {
		return
	}
	s.Spend(1)
	n := s.NodeOf(r.E, t.Node)
	t = s.Tasks.Mut(t)
	if t.Loops.Verdict == state.VerdictNone {
		if failure := evaluateInput(s, r, t, n, s.TypeOf(n)); failure != "" {
			FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
			return
		}
		dropOldIteration(s, r, t)
		if failure := condition(s, r.E, t, n); failure != "" {
			FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
			return
		}
	}
	again := t.Loops.Verdict == state.VerdictYes
	switch {
	case t.Loops.Verdict == state.VerdictAsked:
		return
	case again && t.Loops.Cur >= MaxIterations:
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("the loop did not end within ", command.Itoa(MaxIterations), " iterations"))
	case again:
		t.Loops.Cur++
		t.Loops.Ended, t.Loops.Verdict = false, state.VerdictNone
		beginIteration(s, r, t, n)
	default:
		t.Loops.Verdict = state.VerdictNone
		t = EndTask(s, r, t, types.TaskStatusCompleted, "")
		EmitTask(s, command.TaskCompleted, t)
	}
}

// dropOldIteration deletes the records of the iteration that keepLastN no longer keeps.
func dropOldIteration(s *state.State, r *state.Run, t *state.Task) {
	keep, ok := intInput(t, "keepLastN")
	if !ok || keep < 1 || int64(t.Loops.Cur) <= keep {
		return
	}
	for it := t.Loops.Kept + 1; int64(it) <= int64(t.Loops.Cur)-keep; it++ {
		dropIteration(s, r.E, t.ID.Serial, it)
		t.Loops.Kept = it
	}
}

func dropIteration(s *state.State, e *state.Execution, loop, iteration uint32) {
	var gone []state.IterationKey
	for k := range s.Iterations.From(state.IterationKey{Exec: e.ID, Loop: loop, Iteration: iteration}) {
		if k.Exec != e.ID || k.Loop != loop || k.Iteration != iteration {
			break
		}
		gone = append(gone, k)
	}
	for _, k := range gone {
		s.Spend(1)
		t := s.TaskAt(e, k.Serial)
		for it := uint32(1); it <= t.Loops.Cur; it++ { // a loop inside: 0 for other kinds
			dropIteration(s, e, k.Serial, it)
		}
		if latest, ok := s.Latest.Get(state.LatestKey{Exec: e.ID, Ref: t.Ref}); ok && latest == k.Serial {
			s.Latest.Drop(state.LatestKey{Exec: e.ID, Ref: t.Ref})
		}
		if s.Bad.Drop(t.ID) && t.PassedOn && !t.Retried {
			e.PermBad = state.AddCount(e.PermBad, -1) // only a permissive step is passed with a failure
		}
		if t.RareState().ForwardOnlyBelow {
			dispatch.KeepForwardOnlyMark(s, e)
		}
		s.Iterations.Drop(k)
		dispatch.DiscardTask(s, t)
	}
}

// loopEnv is the $ of a loop condition: the latest output of the steps inside, the
// loop's own output, and the loop's input.
type loopEnv struct {
	s *state.State
	e *state.Execution
	t *state.Task
	n *def.Node
}

// Get answers one member; steps inside win over the loop's own name, and that over
// its input.
func (l *loopEnv) Get(key string) (expr.Value, bool) {
	p := l.s.PlanFor(l.e, l.t.Node)
	if number, ok := p.ByRef[key]; ok && p.Inside(number, l.t.Node.Node) {
		if x, found := l.s.LatestOf(l.e, key); found {
			return render.DataValue(l.s, l.e, x, x.Output), true
		}
	}
	if key == l.n.Ref {
		return expr.Composite(&render.LoopOutput{S: l.s, E: l.e, T: l.t}), true
	}
	v, ok := expr.Get(l.t.Input.Bytes(), key)
	return expr.Raw(v), ok
}

// Range walks the input, then the loop's own output.
func (l *loopEnv) Range(yield func(key string, v expr.Value) bool) {
	for k, v := range expr.Members(l.t.Input.Bytes()) {
		if !yield(k, expr.Raw(v)) {
			return
		}
	}
	yield(l.n.Ref, expr.Composite(&render.LoopOutput{S: l.s, E: l.e, T: l.t}))
}

// condition judges the condition of a loop whose iteration is over, or asks a job to.
func condition(s *state.State, e *state.Execution, t *state.Task, n *def.Node) (failure string) {
	listed := t.RareState().Items != nil
	switch {
	case listed && t.Loops.Cur >= t.RareState().Items.Count: // whatever the condition says
		t.Loops.Verdict = state.VerdictNo
		return ""
	case n.Source == "" && n.Param == "": // the items decide
		t.Loops.Verdict = VerdictOf(listed)
		return ""
	case n.Source == "":
		v, _ := expr.Get(t.Input.Bytes(), n.Param)
		t.Loops.Verdict = VerdictOf(Truth(v))
		return ""
	case n.Script != nil:
		budget := expr.Budget{Steps: expr.MaxEvalSteps, Exact: s.Since(command.Version2)}
		result, err := n.Script.Eval(expr.Composite(&loopEnv{s: s, e: e, t: t, n: n}), &budget)
		var thrown *expr.ScriptError
		switch {
		case err == nil:
			t.Loops.Verdict = VerdictOf(result.Truth())
			return ""
		case errors.As(err, &thrown):
			return conditionFailure(n, thrown.Message)
		}
	}
	if _, err := render.LoopInput(s, e, t, n); err != nil {
		return conditionFailure(n, err.Error())
	}
	BeginJob(s, t, state.JobScript)
	t.Loops.Verdict = state.VerdictAsked
	return ""
}

func conditionFailure(n *def.Node, what string) string {
	return command.Join("Unable to evaluate condition ", n.Source, ", exception ", what)
}

// VerdictOf converts the result of a condition to a state.Verdict.
func VerdictOf(yes bool) state.Verdict {
	if yes {
		return state.VerdictYes
	}
	return state.VerdictNo
}

// Truth says whether a value keeps a loop going, or lets an event handler act: true, or a
// number above zero.
func Truth(v []byte) bool {
	switch expr.KindOf(v) {
	case expr.Bool:
		return v[0] == 't'
	case expr.Number:
		return v[0] != '-' && hasDigit(v)
	}
	return false
}

// hasDigit says whether a number that is not negative is above zero.
func hasDigit(number []byte) bool {
	for _, c := range number {
		if c == 'e' || c == 'E' {
			return false
		}
		if c >= '1' && c <= '9' {
			return true
		}
	}
	return false
}

// answerLoop goes on with a loop whose condition has been judged.
func answerLoop(s *state.State, r *state.Run, t *state.Task, n *def.Node, a JobOutcome) {
	if a.Failure != command.JobDone {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, conditionFailure(n, a.text()))
		return
	}
	t.Loops.Verdict = VerdictOf(Truth(a.result))
	rest(s, t)
	r.Loops = state.AddSorted(r.Loops, t.ID.Serial)
}
