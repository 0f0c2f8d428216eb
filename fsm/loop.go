package fsm

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// MaxIterations ends a loop whose condition never does.
const MaxIterations = 1_000_000

// beginLoop starts the first iteration of a DO_WHILE, or ends it when it goes over an
// empty list.
func (s *State) beginLoop(r *run, t *task, n *def.Node) {
	items, has, err := s.loopItems(r.e, t, n)
	if err != nil {
		s.failInline(r, t, TaskStatusFailedTerminal, expressionFailure(err))
		return
	}
	t = s.tasks.Mut(t)
	if has {
		rare := t.rareState()
		rare.items = &loopItems{list: raw(items), count: uint32(expr.Count(items))}
		t.rare = &rare
	}
	t.output = Data{kind: dataLoop, of: t.id.Serial}
	if has && t.rareState().items.count == 0 {
		t = s.endTask(r, t, TaskStatusCompleted, "")
		s.emitTask(TaskCompleted, t)
		return
	}
	t.loops.cur = 1
	s.beginIteration(r, t, n)
}

func (s *State) beginIteration(r *run, t *task, n *def.Node) {
	s.emit(Event{Kind: LoopIteration, Exec: r.e.id, Serial: t.id.Serial, Ref: visibleRef(s, t), Retry: t.loops.cur})
	s.make(r, t.node.at(n.Heads[0]), t.id.Serial, t.loops.cur)
}

// loopItems is the list that a DO_WHILE goes over; a value that is no list counts as
// one item. Without items there is none.
func (s *State) loopItems(e *execution, t *task, n *def.Node) (list []byte, has bool, err error) {
	if n.Items == nil {
		return nil, false, nil
	}
	list, err = s.evaluate(e, t, n.Items)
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
func (s *State) tryIteration(r *run, t *task) {
	if !t.open() || !t.loops.ended || t.loops.open > 0 || t.loops.verdict == verdictAsked {
		return
	}
	s.spend(1)
	n := s.nodeOf(r.e, t.node)
	t = s.tasks.Mut(t)
	if t.loops.verdict == verdictNone {
		if failure := s.evaluateInput(r, t, n, s.typeOf(n)); failure != "" {
			s.failInline(r, t, TaskStatusFailedTerminal, failure)
			return
		}
		s.dropOldIteration(r, t)
		if failure := s.condition(r.e, t, n); failure != "" {
			s.failInline(r, t, TaskStatusFailedTerminal, failure)
			return
		}
	}
	again := t.loops.verdict == verdictYes
	switch {
	case t.loops.verdict == verdictAsked:
		return
	case again && t.loops.cur >= MaxIterations:
		s.failInline(r, t, TaskStatusFailed, join("the loop did not end within ", itoa(MaxIterations), " iterations"))
	case again:
		t.loops.cur++
		t.loops.ended, t.loops.verdict = false, verdictNone
		s.beginIteration(r, t, n)
	default:
		t.loops.verdict = verdictNone
		t = s.endTask(r, t, TaskStatusCompleted, "")
		s.emitTask(TaskCompleted, t)
	}
}

// dropOldIteration deletes the records of the iteration that keepLastN no longer keeps.
func (s *State) dropOldIteration(r *run, t *task) {
	keep, ok := intInput(t, "keepLastN")
	if !ok || keep < 1 || int64(t.loops.cur) <= keep {
		return
	}
	for it := t.loops.kept + 1; int64(it) <= int64(t.loops.cur)-keep; it++ {
		s.dropIteration(r.e, t.id.Serial, it)
		t.loops.kept = it
	}
}

func (s *State) dropIteration(e *execution, loop, iteration uint32) {
	var gone []iterationKey
	for k := range s.iterations.From(iterationKey{exec: e.id, loop: loop, iteration: iteration}) {
		if k.exec != e.id || k.loop != loop || k.iteration != iteration {
			break
		}
		gone = append(gone, k)
	}
	for _, k := range gone {
		s.spend(1)
		t := s.taskAt(e, k.serial)
		for it := uint32(1); it <= t.loops.cur; it++ { // a loop inside: 0 for other kinds
			s.dropIteration(e, k.serial, it)
		}
		if latest, ok := s.latest.Get(latestKey{exec: e.id, ref: t.ref}); ok && latest == k.serial {
			s.latest.Drop(latestKey{exec: e.id, ref: t.ref})
		}
		if s.bad.Drop(t.id) && t.passedOn && !t.retried {
			e.permBad = count(e.permBad, -1) // only a permissive step is passed with a failure
		}
		s.iterations.Drop(k)
		s.discard(t)
	}
}

func intInput(t *task, key string) (int64, bool) {
	v, ok := expr.Get(t.input.bytes(), key)
	if !ok || expr.KindOf(v) != expr.Number {
		return 0, false
	}
	return atoi(v)
}

// loopEnv is the $ of a loop condition: the latest output of the steps inside, the
// loop's own output, and the loop's input.
type loopEnv struct {
	s *State
	e *execution
	t *task
	n *def.Node
}

// Get answers one member; steps inside win over the loop's own name, and that over
// its input.
func (l *loopEnv) Get(key string) (expr.Value, bool) {
	p := l.s.planFor(l.e, l.t.node)
	if number, ok := p.ByRef[key]; ok && p.Inside(number, l.t.node.node) {
		if x, found := l.s.latestOf(l.e, key); found {
			return l.s.dataValue(l.e, x, x.output), true
		}
	}
	if key == l.n.Ref {
		return expr.Composite(&loopOutput{s: l.s, e: l.e, t: l.t}), true
	}
	v, ok := expr.Get(l.t.input.bytes(), key)
	return expr.Raw(v), ok
}

// Range walks the input, then the loop's own output.
func (l *loopEnv) Range(yield func(key string, v expr.Value) bool) {
	for k, v := range expr.Members(l.t.input.bytes()) {
		if !yield(k, expr.Raw(v)) {
			return
		}
	}
	yield(l.n.Ref, expr.Composite(&loopOutput{s: l.s, e: l.e, t: l.t}))
}

// loopOutput renders the output of a DO_WHILE from the records of its iterations.
type loopOutput struct {
	s *State
	e *execution
	t *task
}

// over is the last iteration that shows: the current one does not while it is under way,
// nor when its first step could not be made.
func (l *loopOutput) over() uint32 {
	if l.t.loops.cur > 0 && (l.under() || !l.begun()) {
		return l.t.loops.cur - 1
	}
	return l.t.loops.cur
}

// under says whether the current iteration is under way. In a paused execution that is so
// until the flow has gone on from each of its steps.
func (l *loopOutput) under() bool {
	if !l.t.open() || !l.t.loops.ended || l.t.loops.open > 0 {
		return l.t.open()
	}
	if l.e.status == Paused {
		for t := range l.records(l.t.loops.cur) {
			if !t.passedOn && !t.retried && t.status != TaskStatusSkipped {
				return true
			}
		}
	}
	return false
}

func (l *loopOutput) begun() bool {
	for range l.records(l.t.loops.cur) {
		return true
	}
	return false
}

// records walks the records of an iteration in the order in which they were made.
func (l *loopOutput) records(iteration uint32) iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for k := range l.s.iterations.From(iterationKey{exec: l.e.id, loop: l.t.id.Serial, iteration: iteration}) {
			if k.exec != l.e.id || k.loop != l.t.id.Serial || k.iteration != iteration || !yield(l.s.taskAt(l.e, k.serial)) {
				return
			}
		}
	}
}

// bare says that the loop keeps no outputs.
func (l *loopOutput) bare() bool { return l.s.nodeOf(l.e, l.t.node).Bare }

// positionKeys say where a loop is in its list: in Conductor's words, and in those of Orkes,
// which version 1 did not have.
func (s *State) positionKeys() []string {
	if s.since(Version2) {
		return []string{"loopIndex", "loopItem", "index", "item"}
	}
	return []string{"loopIndex", "loopItem"}
}

// Get answers iteration, the position in the list, or the outputs of one iteration.
func (l *loopOutput) Get(key string) (expr.Value, bool) {
	if key == "iteration" {
		return expr.Raw(appendInt(nil, int64(l.t.loops.cur))), true
	}
	if slices.Contains(l.s.positionKeys(), key) {
		if l.t.rareState().items == nil || l.t.loops.cur == 0 {
			return expr.Value{}, false
		}
		if key == "loopIndex" || key == "index" {
			return expr.Raw(appendInt(nil, int64(l.t.loops.cur)-1)), true
		}
		v, ok := expr.Index(l.t.rareState().items.list.bytes(), int(l.t.loops.cur)-1)
		return expr.Raw(v), ok
	}
	it, ok := atoi([]byte(key))
	if !ok || it <= int64(l.t.loops.kept) || it > int64(l.over()) || l.bare() {
		return expr.Value{}, false
	}
	return expr.Composite(&iterationOutput{loopOutput: l, iteration: uint32(it)}), true
}

// Range walks iteration, the iterations kept, and the position in the list.
func (l *loopOutput) Range(yield func(key string, v expr.Value) bool) {
	if v, _ := l.Get("iteration"); !yield("iteration", v) {
		return
	}
	last := l.over()
	for it := l.t.loops.kept + 1; it <= last && !l.bare(); it++ {
		if !yield(itoa(int64(it)), expr.Composite(&iterationOutput{loopOutput: l, iteration: it})) {
			return
		}
	}
	for _, key := range l.s.positionKeys() {
		if v, ok := l.Get(key); ok && !yield(key, v) {
			return
		}
	}
}

// iterationOutput is {reference: output} of one iteration.
type iterationOutput struct {
	*loopOutput
	iteration uint32
}

// Get answers the output of the step's last attempt in the iteration.
func (o *iterationOutput) Get(key string) (expr.Value, bool) {
	x, ok := o.s.recordOf(o.e, key, o.t.id.Serial, o.iteration)
	if !ok {
		return expr.Value{}, false
	}
	return o.s.dataValue(o.e, x, x.output), true
}

// Range walks the steps.
func (o *iterationOutput) Range(yield func(key string, v expr.Value) bool) {
	for x := range o.records(o.iteration) {
		if x.retried {
			if newest, ok := o.s.recordOf(o.e, x.ref, x.loop, x.iteration); !ok || newest.id != x.id {
				continue // there was a further attempt
			}
		}
		if !yield(x.ref, o.s.dataValue(o.e, x, x.output)) {
			return
		}
	}
}
