package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// maxFailedCalls limits the failed attempts that are listed for a function, which may handle any number of failures.
const maxFailedCalls = 1000

// callGroup collects the calls of a function that have one kind and name.
type callGroup struct {
	Fold
	tasks int32 // all attempts
	// Each list has the serials of the newest attempts of up to unfolded calls.
	newest, open, failed []uint32
}

// walkFunction selects the tasks of a function: its own attempts, for each name the last calls and the first
// open and failed ones, and the calls of the listed batch items. It counts the oldest most tasks and the newest MaxInspected.
func (f *taskFolder) walkFunction(most int) {
	f.callGroups, f.shownCalls = map[callPlanKey]*callGroup{}, map[uint32]bool{}
	branches := &branchTree{nodes: map[branchEdge]*branchNode{}}
	groups := f.groupCalls(most, branches)
	var chosen []uint32
	for _, g := range groups {
		chosen = append(chosen, slices.Concat(g.newest, g.open, g.failed)...)
	}
	if fn, ok := f.s.functionTask(f.e); ok {
		f.showAttempts(fn)
	}
	slices.Sort(chosen)
	for _, serial := range slices.Backward(chosen) { // the newest calls matter most if not all fit
		f.showCall(serial)
	}
	f.showBatches(&branches.root)
	for _, g := range groups {
		if g.Hidden = g.tasks; g.Hidden > 0 && g.Serial != 0 {
			f.groups[g.Serial] = &group{Fold: g.Fold}
		}
	}
	f.folded = len(f.shown) < f.s.recordCount(f.e)
	slices.SortFunc(f.shown, func(a, b *task) int { return a.id.Compare(b.id) })
}

// showCall shows the attempts of a call once, given the serial of the newest. The fold of a group belongs to its oldest
// shown call.
func (f *taskFolder) showCall(serial uint32) {
	if f.shownCalls[serial] {
		return
	}
	t := f.s.taskAt(f.e, serial)
	if n := f.showAttempts(t); n > 0 {
		c := &f.s.callOf(t).call
		g := f.callGroups[callPlanKey{c.kind, c.name}]
		f.shownCalls[serial], g.Serial, g.tasks = true, min(serial, cmp.Or(g.Serial, serial)), g.tasks-n
	}
}

// groupCalls returns the groups in the order of their first calls, and adds the calls to branches.
func (f *taskFolder) groupCalls(most int, branches *branchTree) (groups []*callGroup) {
	for from := uint32(1); from != 0; {
		start := TaskID{Exec: f.e.id, Serial: from}
		from = 0
		for id, t := range store.Skim(f.s.tasks.Records, start, (*task).head) {
			if id.Exec != f.e.id {
				break
			}
			if most--; most < 0 && id.Serial+MaxInspected < f.e.nextSerial {
				from, f.more = f.e.nextSerial-MaxInspected, true
				break
			}
			if !f.e.isCall(t) || f.s.hides(f.e, id.Serial) {
				continue
			}
			c := &f.s.callOf(t).call
			g := f.callGroups[callPlanKey{c.kind, c.name}]
			if g == nil {
				g = &callGroup{}
				f.callGroups[callPlanKey{c.kind, c.name}], groups = g, append(groups, g)
			}
			g.add(t, effective(f.e, t))
			if !t.retried && len(c.branch.Path) > 0 {
				branches.add(t, c, f.stateOfCall(t, c))
			}
		}
	}
	return groups
}

func (g *callGroup) add(t *task, status TaskStatus) {
	if g.tasks++; t.retried {
		return
	}
	g.Counts[status]++
	if g.newest = append(g.newest, t.id.Serial); len(g.newest) > unfolded {
		g.newest = g.newest[1:]
	}
	switch {
	case !status.Terminal() && len(g.open) < unfolded:
		g.open = append(g.open, t.id.Serial)
	case status.Terminal() && !status.Successful() && status != TaskStatusCanceled && len(g.failed) < unfolded:
		g.failed = append(g.failed, t.id.Serial)
	}
}

// showAttempts shows a task and its last earlier attempts, and returns the number of tasks that fit.
func (f *taskFolder) showAttempts(t *task) (n int32) {
	for ok := true; ok && n < unfolded && f.show(t); n++ {
		t, ok = f.s.shownRecord(f.e, t.retriedOf)
	}
	return n
}

// SignalTarget returns the receiver of a signal without a name, as Conductor's API sends it to a function: the
// first open wait for a signal in the execution or its children. name is empty if that wait is a JSON step.
func (v View) SignalTarget(id ExecID) (exec ExecID, name string, ok bool) {
	e, ok := stateOf(v).find(id)
	if !ok || e.status.Terminal() {
		return ExecID{}, "", false
	}
	left, below := maxSignalWalk, []ExecID(nil)
	t, ok := stateOf(v).findWait(e, func(e *execution, t *task) bool {
		n := stateOf(v).nodeOf(e, t.node)
		return (n.Kind == def.Wait || n.Kind == def.Yield) && (n.Called == 0 || n.Called == def.CallSignal) && !e.over(t)
	}, &left, &below)
	if !ok {
		return ExecID{}, "", false
	}
	if n := stateOf(v).nodeOf(stateOf(v).execOf(t), t.node); n.Called == def.CallSignal {
		name = n.Name
	}
	return t.id.Exec, name, true
}
