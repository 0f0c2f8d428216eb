package render

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// LoopOutput renders the output of a DO_WHILE from the records of its iterations.
type LoopOutput struct {
	S *state.State
	E *state.Execution
	T *state.Task
}

// Get answers iteration, the position in the list, or the outputs of one iteration.
func (l *LoopOutput) Get(key string) (expr.Value, bool) {
	if key == "iteration" {
		return expr.Raw(command.AppendInt(nil, int64(l.T.Loops.Cur))), true
	}
	if slices.Contains(positionKeys(l.S), key) {
		if l.T.RareState().Items == nil || l.T.Loops.Cur == 0 {
			return expr.Value{}, false
		}
		if key == "loopIndex" || key == "index" {
			return expr.Raw(command.AppendInt(nil, int64(l.T.Loops.Cur)-1)), true
		}
		v, ok := expr.Index(l.T.RareState().Items.List.Bytes(), int(l.T.Loops.Cur)-1)
		return expr.Raw(v), ok
	}
	it, ok := command.Atoi([]byte(key))
	if !ok || it <= int64(l.T.Loops.Kept) || it > int64(l.over()) || l.bare() {
		return expr.Value{}, false
	}
	return expr.Composite(&iterationOutput{LoopOutput: l, iteration: uint32(it)}), true
}

// Range walks iteration, the iterations kept, and the position in the list.
func (l *LoopOutput) Range(yield func(key string, v expr.Value) bool) {
	if v, _ := l.Get("iteration"); !yield("iteration", v) {
		return
	}
	last := l.over()
	for it := l.T.Loops.Kept + 1; it <= last && !l.bare(); it++ {
		if !yield(command.Itoa(int64(it)), expr.Composite(&iterationOutput{LoopOutput: l, iteration: it})) {
			return
		}
	}
	for _, key := range positionKeys(l.S) {
		if v, ok := l.Get(key); ok && !yield(key, v) {
			return
		}
	}
}

// over is the last iteration that shows: the current one does not while it is under way,
// nor when its first step could not be made.
func (l *LoopOutput) over() uint32 {
	if l.T.Loops.Cur > 0 && (l.under() || !l.begun()) {
		return l.T.Loops.Cur - 1
	}
	return l.T.Loops.Cur
}

// under says whether the current iteration is under way. In a paused execution that is so
// until the flow has gone on from each of its steps.
func (l *LoopOutput) under() bool {
	if !l.T.Open() || !l.T.Loops.Ended || l.T.Loops.Open > 0 {
		return l.T.Open()
	}
	if l.E.Status == types.Paused {
		for t := range l.records(l.T.Loops.Cur) {
			if !t.PassedOn && !t.Retried && t.Status != types.TaskStatusSkipped {
				return true
			}
		}
	}
	return false
}

func (l *LoopOutput) begun() bool {
	for range l.records(l.T.Loops.Cur) {
		return true
	}
	return false
}

// records walks the records of an iteration in the order in which they were made.
func (l *LoopOutput) records(iteration uint32) iter.Seq[*state.Task] {
	return func(yield func(*state.Task) bool) {
		for k := range l.S.Iterations.From(state.IterationKey{Exec: l.E.ID, Loop: l.T.ID.Serial, Iteration: iteration}) {
			if k.Exec != l.E.ID || k.Loop != l.T.ID.Serial || k.Iteration != iteration || !yield(l.S.TaskAt(l.E, k.Serial)) {
				return
			}
		}
	}
}

// bare says that the loop keeps no outputs.
func (l *LoopOutput) bare() bool { return l.S.NodeOf(l.E, l.T.Node).Bare }

// positionKeys say where a loop is in its list: in Conductor's words, and in those of Orkes,
// which version 1 did not have.
func positionKeys(s *state.State) []string {
	if s.Since(command.Version2) {
		return []string{"loopIndex", "loopItem", "index", "item"}
	}
	return []string{"loopIndex", "loopItem"}
}

// iterationOutput is {reference: output} of one iteration.
type iterationOutput struct {
	*LoopOutput
	iteration uint32
}

// Get answers the output of the step's last attempt in the iteration.
func (o *iterationOutput) Get(key string) (expr.Value, bool) {
	x, ok := o.S.RecordOf(o.E, key, o.T.ID.Serial, o.iteration)
	if !ok {
		return expr.Value{}, false
	}
	return DataValue(o.S, o.E, x, x.Output), true
}

// Range walks the steps.
func (o *iterationOutput) Range(yield func(key string, v expr.Value) bool) {
	for x := range o.records(o.iteration) {
		if x.Retried {
			if newest, ok := o.S.RecordOf(o.E, x.Ref, x.Loop, x.Iteration); !ok || newest.ID != x.ID {
				continue // there was a further attempt
			}
		}
		if !yield(x.Ref, DataValue(o.S, o.E, x, x.Output)) {
			return
		}
	}
}

// maxLoopBytes bounds the iterations that a condition is shown; the newest come first.
const maxLoopBytes = 1 << 20

// LoopInput is the $ of a condition that a job judges: what flow.loopEnv answers, as far as
// the script names it.
func LoopInput(s *state.State, e *state.Execution, t *state.Task, n *def.Node) ([]byte, error) {
	uses := scanUses(n)
	budget := &expr.Budget{Steps: state.MaxJobSteps}
	b := []byte{'{'}
	p := s.PlanFor(e, t.Node)
	for key, v := range expr.Members(t.Input.Bytes()) {
		if inner, ok := p.ByRef[key]; key == n.Ref || !uses.Root(key) || ok && p.Inside(inner, t.Node.Node) && hasRecord(s, e, key) {
			continue
		}
		b = append(append(AppendKey(b, key), v...), ',')
	}
	var err error
	for _, number := range p.Text {
		ref := p.Nodes[number].Ref
		if !uses.Root(ref) || !p.Inside(number, t.Node.Node) {
			continue
		}
		x, ok := s.LatestOf(e, ref)
		if !ok {
			continue
		}
		if b, err = DataValue(s, e, x, x.Output).AppendWithin(AppendKey(b, ref), budget); err != nil {
			return []byte(state.EmptyObject), err
		}
		b = append(b, ',')
	}
	if uses.Root(n.Ref) {
		b = append(appendLoop(s, AppendKey(b, n.Ref), e, t, uses.Only(n.Ref, append(positionKeys(s), "iteration")...)), ',')
	}
	return append(b[:max(1, len(b)-1)], '}'), nil
}

func hasRecord(s *state.State, e *state.Execution, ref string) bool {
	_, ok := s.LatestOf(e, ref)
	return ok
}

func scanUses(n *def.Node) expr.Uses {
	if n.Evaluator == def.JavaScript {
		return expr.ScanUses(n.Source)
	}
	return expr.ScanUses("$")
}

// appendLoop renders a loop's own output, with the newest iterations that fit.
func appendLoop(s *state.State, b []byte, e *state.Execution, t *state.Task, brief bool) []byte {
	l := &LoopOutput{S: s, E: e, T: t}
	first := l.over() + 1 // the oldest iteration that is shown
	var shown [][]byte
	for left := maxLoopBytes; !brief && !l.bare() && first > t.Loops.Kept+1; first-- {
		budget := &expr.Budget{Steps: left/256 + 64}
		it, err := expr.Composite(&iterationOutput{LoopOutput: l, iteration: first - 1}).AppendWithin(nil, budget)
		if left -= len(it); err != nil || left < 0 {
			break
		}
		shown = append(shown, it)
	}
	b = command.AppendInt(append(b, `{"iteration":`...), int64(t.Loops.Cur))
	for i := len(shown) - 1; i >= 0; i-- {
		b = AppendKey(append(b, ','), command.Itoa(int64(first)+int64(len(shown)-1-i)))
		b = append(b, shown[i]...)
	}
	for _, key := range positionKeys(s) {
		if v, ok := l.Get(key); ok {
			b = v.AppendJSON(AppendKey(append(b, ','), key))
		}
	}
	return append(b, '}')
}
