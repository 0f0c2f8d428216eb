package fsm

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// Bounds of an inspection.
const (
	// MaxInspected bounds the tasks that it gives.
	MaxInspected = 5000
	// unfolded is how many members of a dynamic fork it gives, how many further ones that failed,
	// and how many iterations of a loop.
	unfolded = 20
	// maxCounted bounds the records that it counts. Of an execution with more it looks at the
	// oldest and the newest.
	maxCounted = 250_000
	// stepsEach is what the explanation of each open task may look at in a folded execution.
	stepsEach = 1024
)

// Inspection is what it takes to show an execution, whatever its size.
type Inspection struct {
	Execution     ExecutionInfo
	Tasks         []TaskInfo // by serial, without payloads
	Folds         []Fold     // of each dynamic fork in Tasks, and each loop that hides some
	More          bool       // a bound was reached
	Reasons       []Reason   // of the execution and of Tasks
	Interventions []Intervention
}

// Fold sums up the tasks of a dynamic fork or a loop.
type Fold struct {
	Serial uint32
	// Counts has by status the newest attempts of the members, or all tasks of the iterations.
	Counts [TaskStatusCanceled + 1]int32
	Hidden int32 // tasks in it that are not given
}

// Inspect gives an execution with wide forks and long loops folded, and whether it is known.
func (v View) Inspect(id ExecID) (Inspection, bool) {
	e, ok := v.s().find(id)
	if !ok {
		return Inspection{}, false
	}
	f := folder{s: v.s(), e: e, groups: map[uint32]*group{}}
	f.walk(maxCounted)
	in := Inspection{More: f.more, Reasons: f.reasons(), Interventions: e.trace.list()}
	in.Execution, _ = v.Execution(id)
	for _, t := range f.shown {
		in.Tasks = append(in.Tasks, v.brief(e, t))
		if g := f.groups[t.id.Serial]; g != nil && (g.fork || g.Hidden > 0) {
			in.Folds = append(in.Folds, g.Fold)
		}
	}
	return in, true
}

// within is the serial of the dynamic fork that a record is a member of, else of its loop.
func (s *State) within(e *execution, t *task) uint32 {
	if t.member != 0 {
		return s.base(e, t.node).fragment
	}
	return t.loop
}

// folder decides in one pass which records of an execution are shown: a fork or loop is older than
// all that is in it.
type folder struct {
	s      *State
	e      *execution
	groups map[uint32]*group
	shown  []*task
	folded bool // some are left out
	more   bool
}

// group is a dynamic fork or a loop.
type group struct {
	Fold
	around *group
	shown  bool
	fork   bool
	newest uint32 // loop: its iteration
	nodes  int32  // fork: steps below this number are of its first members
	failed int    // fork: records shown because they failed
}

func (f *folder) walk(most int) {
	var rest uint32
	for id, t := range f.s.tasks.Skim(TaskID{Exec: f.e.id}, (*task).outline) {
		if id.Exec != f.e.id {
			break
		}
		if f.s.hides(f.e, id.Serial) {
			continue
		}
		if most--; most < 0 && t.id.Serial+MaxInspected < f.e.nextSerial {
			rest = f.e.nextSerial - MaxInspected
			break
		}
		f.take(t)
	}
	if rest != 0 {
		f.more, f.folded = true, true
		for t := range (View{f.s}).recordsOf(f.e, rest) {
			f.take(t)
		}
	}
	slices.SortFunc(f.shown, func(a, b *task) int { return a.id.Compare(b.id) })
}

// take counts a record, of which it needs only the outline.
func (f *folder) take(t *task) {
	at, status := f.s.base(f.e, t.node), effective(f.e, t)
	in := f.groups[max(at.fragment, t.loop)] // the younger is the inner
	shown := in == nil || in.shown && in.unfolds(t, at)
	failure := !shown && in.shown && in.fork && in.failed < unfolded &&
		!t.retried && status.Terminal() && !status.Successful() && status != TaskStatusCanceled
	shown = (shown || failure) && f.show(t)
	for g := in; g != nil; g = g.around {
		if !g.fork || g == in && t.member != 0 && f.newestAttempt(t) {
			g.Counts[status]++
		}
		if !shown {
			g.Hidden++
		}
	}
	if failure {
		in.failed++
		f.showEarlier(t, in)
	}
	f.folded = f.folded || !shown
	switch f.s.nodeOf(f.e, t.node).Kind {
	case def.DoWhile:
		t = f.s.taskAt(f.e, t.id.Serial)
		f.groups[t.id.Serial] = &group{Fold: Fold{Serial: t.id.Serial}, around: in, shown: shown, newest: t.loops.cur}
	case def.DynamicFork:
		t = f.s.taskAt(f.e, t.id.Serial)
		f.groups[t.id.Serial] = &group{Fold: Fold{Serial: t.id.Serial}, around: in, shown: shown, fork: true, nodes: f.firstNodes(t)}
	}
}

func (g *group) unfolds(t *task, at nodeRef) bool {
	switch {
	case !g.fork:
		return t.iteration+unfolded > g.newest
	case t.member != 0:
		return t.member <= unfolded
	}
	return at.node < g.nodes
}

// firstNodes is where the steps of the first members of a fork end. Members may have steps in them,
// whose numbers follow their own.
func (f *folder) firstNodes(fork *task) int32 {
	if fork.width <= unfolded {
		return math.MaxInt32
	}
	m, last := f.s.membersOf(f.e, fork.id.Serial), int32(0)
	for i := range unfolded {
		last = max(last, m.Node(i))
	}
	if i, _ := slices.BinarySearch(m.Plan.Members, last+1); i < len(m.Plan.Members) {
		return m.Plan.Members[i]
	}
	return math.MaxInt32
}

// newestAttempt also holds of what a jump has left behind, which only counts as replaced.
func (f *folder) newestAttempt(t *task) bool {
	if !t.behind() {
		return !t.retried
	}
	serial, _ := f.s.latest.Get(latestKey{exec: f.e.id, ref: t.ref})
	return serial == t.id.Serial
}

func (f *folder) show(t *task) bool {
	if len(f.shown) == MaxInspected {
		f.more = true
		return false
	}
	f.shown = append(f.shown, f.s.taskAt(f.e, t.id.Serial))
	return true
}

// showEarlier adds the attempts before one that is shown because it failed.
func (f *folder) showEarlier(t *task, in *group) {
	for range unfolded {
		var ok bool
		if t, ok = (View{f.s}).record(f.e, t.retriedOf); !ok || !f.show(t) {
			return
		}
		for g := in; g != nil; g = g.around {
			g.Hidden--
		}
	}
}

func (f *folder) reasons() []Reason {
	x := explainer{s: f.s, left: maxExplainSteps}
	if !f.folded {
		x.whole(f.e, maxReasons)
		return x.out
	}
	x.execution(f.e)
	left := maxExplainSteps
	for _, t := range f.shown {
		if !f.e.over(t) && len(x.out) < maxReasons && left > 0 {
			x.left = stepsEach
			x.task(f.e, t)
			left -= stepsEach - x.left
		}
	}
	return x.out
}
