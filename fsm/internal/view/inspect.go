package view

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Bounds of an inspection.
const (
	// MaxInspected limits the tasks that an inspection returns.
	MaxInspected = 5000
	// Unfolded limits the members shown of a dynamic fork, the additional failed members, and the iterations shown
	// of a loop.
	Unfolded = 20
	// maxCounted limits the tasks that an inspection counts. In a larger execution, it reads only the oldest and
	// the newest tasks.
	maxCounted = 250_000
	// stepsEach is the step budget for explaining each open task of a folded execution.
	stepsEach = 1024
)

// Inspection holds the data needed to display an execution of any size.
type Inspection struct {
	Execution     render.ExecutionInfo
	Tasks         []render.TaskInfo // by serial, without payloads
	Folds         []Fold            // one per dynamic fork in Tasks, and per loop with hidden tasks
	Batches       []CallBatch       // of a function, ordered by path
	More          bool              // a limit was reached
	Reasons       []explain.Reason  // of the execution and of Tasks
	Interventions []state.Intervention
}

// Fold summarizes the tasks of a dynamic fork or a loop, or the calls of a function that have one name.
type Fold struct {
	Serial uint32
	// Counts counts by status the newest attempts of a fork's members, or all tasks of a loop's iterations.
	Counts [types.TaskStatusCanceled + 1]int32
	Hidden int32 // tasks of the fork or loop that are omitted
}

// Inspect returns an execution with wide forks, long loops and repeated calls folded, and reports whether it exists.
func (v View) Inspect(id types.ExecID) (Inspection, bool) {
	e, ok := StateOf(v).Find(id)
	if !ok {
		return Inspection{}, false
	}
	f := TaskFolder{S: StateOf(v), E: e, Groups: map[uint32]*TaskGroup{}}
	if e.Function != nil {
		f.WalkFunction(maxCounted)
	} else {
		f.Walk(maxCounted)
	}
	in := Inspection{More: f.More, Batches: f.batches, Reasons: f.reasons(), Interventions: e.Trace.List()}
	in.Execution, _ = v.Execution(id)
	for _, t := range f.Shown {
		in.Tasks = append(in.Tasks, render.TaskSummary(StateOf(v), e, t))
		if g := f.Groups[t.ID.Serial]; g != nil && (g.fork || g.Hidden > 0) {
			in.Folds = append(in.Folds, g.Fold)
		}
	}
	return in, true
}

// TaskFolder selects the tasks to show. One pass is enough, because a fork or loop is older than all its tasks.
type TaskFolder struct {
	S      *state.State
	E      *state.Execution
	Groups map[uint32]*TaskGroup
	Shown  []*state.Task
	folded bool // some tasks are omitted
	More   bool

	// The remaining fields are for a function.
	callGroups    map[state.CallPlanKey]*callGroup
	shownCalls    map[uint32]bool // by the serial of the newest attempt
	batches       []CallBatch
	argumentsRead int
}

// TaskGroup is a dynamic fork or a loop.
type TaskGroup struct {
	Fold
	around *TaskGroup
	shown  bool
	fork   bool
	newest uint32 // loop: the current iteration
	nodes  int32  // fork: steps below this number belong to the first members
	failed int    // fork: tasks shown because they failed
}

// Walk selects the tasks of a JSON workflow. After reading most tasks, it skips to the newest MaxInspected.
func (f *TaskFolder) Walk(most int) {
	var rest uint32
	for id, t := range store.Skim(f.S.Tasks.Records, types.TaskID{Exec: f.E.ID}, (*state.Task).Outline) {
		if id.Exec != f.E.ID {
			break
		}
		if f.S.Hides(f.E, id.Serial) {
			continue
		}
		if most--; most < 0 && t.ID.Serial+MaxInspected < f.E.NextSerial {
			rest = f.E.NextSerial - MaxInspected
			break
		}
		f.Take(t)
	}
	if rest != 0 {
		f.More, f.folded = true, true
		for t := range f.S.RecordsOf(f.E, rest) {
			f.Take(t)
		}
	}
	slices.SortFunc(f.Shown, func(a, b *state.Task) int { return a.ID.Compare(b.ID) })
}

// Take counts a task. It needs only the fields of the outline.
func (f *TaskFolder) Take(t *state.Task) {
	at, status := f.S.Base(f.E, t.Node), render.EffectiveStatus(f.E, t)
	in := f.Groups[max(at.Fragment, t.Loop)] // the newer group is the inner one
	shown := in == nil || in.shown && in.unfolds(t, at)
	failure := !shown && in.shown && in.fork && in.failed < Unfolded &&
		!t.Retried && status.Terminal() && !status.Successful() && status != types.TaskStatusCanceled
	shown = (shown || failure) && f.show(t)
	for g := in; g != nil; g = g.around {
		if !g.fork || g == in && t.Member != 0 && f.newestAttempt(t) {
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
	switch f.S.NodeOf(f.E, t.Node).Kind {
	case def.DoWhile:
		t = f.S.TaskAt(f.E, t.ID.Serial)
		f.Groups[t.ID.Serial] = &TaskGroup{Fold: Fold{Serial: t.ID.Serial}, around: in, shown: shown, newest: t.Loops.Cur}
	case def.DynamicFork:
		t = f.S.TaskAt(f.E, t.ID.Serial)
		f.Groups[t.ID.Serial] = &TaskGroup{Fold: Fold{Serial: t.ID.Serial}, around: in, shown: shown, fork: true, nodes: f.firstNodes(t)}
	}
}

func (g *TaskGroup) unfolds(t *state.Task, at state.NodeRef) bool {
	switch {
	case !g.fork:
		return t.Iteration+Unfolded > g.newest
	case t.Member != 0:
		return t.Member <= Unfolded
	}
	return at.Node < g.nodes
}

// firstNodes returns the step number at which the first members of a fork end. A member may contain steps, whose
// numbers follow its own.
func (f *TaskFolder) firstNodes(fork *state.Task) int32 {
	if fork.Width <= Unfolded {
		return math.MaxInt32
	}
	m, last := f.S.MembersOf(f.E, fork.ID.Serial), int32(0)
	for i := range Unfolded {
		last = max(last, m.Node(i))
	}
	if i, _ := slices.BinarySearch(m.Plan.Members, last+1); i < len(m.Plan.Members) {
		return m.Plan.Members[i]
	}
	return math.MaxInt32
}

// newestAttempt reports whether a task is the newest attempt of its step. This includes a task that a jump
// abandoned, which is only marked as replaced.
func (f *TaskFolder) newestAttempt(t *state.Task) bool {
	if !t.Behind() {
		return !t.Retried
	}
	serial, _ := f.S.Latest.Get(state.LatestKey{Exec: f.E.ID, Ref: t.Ref})
	return serial == t.ID.Serial
}

func (f *TaskFolder) show(t *state.Task) bool {
	if len(f.Shown) == MaxInspected {
		f.More = true
		return false
	}
	f.Shown = append(f.Shown, f.S.TaskAt(f.E, t.ID.Serial))
	return true
}

// showEarlier adds the earlier attempts of a task that is shown because it failed.
func (f *TaskFolder) showEarlier(t *state.Task, in *TaskGroup) {
	for range Unfolded {
		var ok bool
		if t, ok = shownRecord(f.S, f.E, t.RetriedOf); !ok || !f.show(t) {
			return
		}
		for g := in; g != nil; g = g.around {
			g.Hidden--
		}
	}
}

func (f *TaskFolder) reasons() []explain.Reason {
	x := explain.Explainer{S: f.S, Budget: explain.MaxSteps}
	if f.folded {
		f.explainShown(&x)
	} else {
		x.ExecutionAndTasks(f.E, explain.MaxReasons)
	}
	if x.HiddenStalls(f.E); f.E.ForwardOnly() {
		x.ForwardNotes(f.E)
	}
	return x.Reasons
}

func (f *TaskFolder) explainShown(x *explain.Explainer) {
	x.Execution(f.E)
	left := explain.MaxSteps
	for _, t := range f.Shown {
		if !f.E.Over(t) && len(x.Reasons) < explain.MaxReasons && left > 0 {
			x.Budget = stepsEach
			x.Task(f.E, t)
			left -= stepsEach - x.Budget
		}
	}
}
