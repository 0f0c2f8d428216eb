package fsm

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of an inspection.
const (
	// MaxInspected limits the tasks that an inspection returns.
	MaxInspected = 5000
	// unfolded limits the members shown of a dynamic fork, the additional failed members, and the iterations shown
	// of a loop.
	unfolded = 20
	// maxCounted limits the tasks that an inspection counts. In a larger execution, it reads only the oldest and
	// the newest tasks.
	maxCounted = 250_000
	// stepsEach is the step budget for explaining each open task of a folded execution.
	stepsEach = 1024
)

// Inspection holds the data needed to display an execution of any size.
type Inspection struct {
	Execution     ExecutionInfo
	Tasks         []TaskInfo  // by serial, without payloads
	Folds         []Fold      // one per dynamic fork in Tasks, and per loop with hidden tasks
	Batches       []CallBatch // of a function, ordered by path
	More          bool        // a limit was reached
	Reasons       []Reason    // of the execution and of Tasks
	Interventions []Intervention
}

// Fold summarizes the tasks of a dynamic fork or a loop, or the calls of a function that have one name.
type Fold struct {
	Serial uint32
	// Counts counts by status the newest attempts of a fork's members, or all tasks of a loop's iterations.
	Counts [TaskStatusCanceled + 1]int32
	Hidden int32 // tasks of the fork or loop that are omitted
}

// Inspect returns an execution with wide forks, long loops and repeated calls folded, and reports whether it exists.
func (v View) Inspect(id ExecID) (Inspection, bool) {
	e, ok := stateOf(v).find(id)
	if !ok {
		return Inspection{}, false
	}
	f := taskFolder{s: stateOf(v), e: e, groups: map[uint32]*group{}}
	if e.function != nil {
		f.walkFunction(maxCounted)
	} else {
		f.walk(maxCounted)
	}
	in := Inspection{More: f.more, Batches: f.batches, Reasons: f.reasons(), Interventions: e.trace.list()}
	in.Execution, _ = v.Execution(id)
	for _, t := range f.shown {
		in.Tasks = append(in.Tasks, stateOf(v).brief(e, t))
		if g := f.groups[t.id.Serial]; g != nil && (g.fork || g.Hidden > 0) {
			in.Folds = append(in.Folds, g.Fold)
		}
	}
	return in, true
}

// within returns the serial of the dynamic fork that a task is a member of, or else the serial of its loop.
func (s *State) within(e *execution, t *task) uint32 {
	if t.member != 0 {
		return s.base(e, t.node).fragment
	}
	return t.loop
}

// taskFolder selects the tasks to show. One pass is enough, because a fork or loop is older than all its tasks.
type taskFolder struct {
	s      *State
	e      *execution
	groups map[uint32]*group
	shown  []*task
	folded bool // some tasks are omitted
	more   bool

	// The remaining fields are for a function.
	callGroups    map[callPlanKey]*callGroup
	shownCalls    map[uint32]bool // by the serial of the newest attempt
	batches       []CallBatch
	argumentsRead int
}

// group is a dynamic fork or a loop.
type group struct {
	Fold
	around *group
	shown  bool
	fork   bool
	newest uint32 // loop: the current iteration
	nodes  int32  // fork: steps below this number belong to the first members
	failed int    // fork: tasks shown because they failed
}

func (f *taskFolder) walk(most int) {
	var rest uint32
	for id, t := range store.Skim(f.s.tasks.Records, TaskID{Exec: f.e.id}, (*task).outline) {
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
		for t := range f.s.recordsOf(f.e, rest) {
			f.take(t)
		}
	}
	slices.SortFunc(f.shown, func(a, b *task) int { return a.id.Compare(b.id) })
}

// take counts a task. It needs only the fields of the outline.
func (f *taskFolder) take(t *task) {
	at, status := f.s.base(f.e, t.node), effective(f.e, t)
	in := f.groups[max(at.fragment, t.loop)] // the newer group is the inner one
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

// firstNodes returns the step number at which the first members of a fork end. A member may contain steps, whose
// numbers follow its own.
func (f *taskFolder) firstNodes(fork *task) int32 {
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

// newestAttempt reports whether a task is the newest attempt of its step. This includes a task that a jump
// abandoned, which is only marked as replaced.
func (f *taskFolder) newestAttempt(t *task) bool {
	if !t.behind() {
		return !t.retried
	}
	serial, _ := f.s.latest.Get(latestKey{exec: f.e.id, ref: t.ref})
	return serial == t.id.Serial
}

func (f *taskFolder) show(t *task) bool {
	if len(f.shown) == MaxInspected {
		f.more = true
		return false
	}
	f.shown = append(f.shown, f.s.taskAt(f.e, t.id.Serial))
	return true
}

// showEarlier adds the earlier attempts of a task that is shown because it failed.
func (f *taskFolder) showEarlier(t *task, in *group) {
	for range unfolded {
		var ok bool
		if t, ok = f.s.shownRecord(f.e, t.retriedOf); !ok || !f.show(t) {
			return
		}
		for g := in; g != nil; g = g.around {
			g.Hidden--
		}
	}
}

func (f *taskFolder) reasons() []Reason {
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
