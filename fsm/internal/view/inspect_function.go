package view

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// callGroup collects the calls of a function that have one kind and name.
type callGroup struct {
	Fold
	tasks int32 // all attempts
	// Each list has the serials of the newest attempts of up to Unfolded calls.
	newest, open, failed []uint32
}

// WalkFunction selects the tasks of a function: its own attempts, for each name the last calls and the first
// open and failed ones, and the calls of the listed batch items. It counts the oldest most tasks and the newest MaxInspected.
func (f *TaskFolder) WalkFunction(most int) {
	f.callGroups, f.shownCalls = map[state.CallPlanKey]*callGroup{}, map[uint32]bool{}
	branches := &branchTree{nodes: map[branchEdge]*branchNode{}}
	groups := f.groupCalls(most, branches)
	var chosen []uint32
	for _, g := range groups {
		chosen = append(chosen, slices.Concat(g.newest, g.open, g.failed)...)
	}
	if fn, ok := f.S.FunctionTask(f.E); ok {
		f.showAttempts(fn)
	}
	slices.Sort(chosen)
	for _, serial := range slices.Backward(chosen) { // the newest calls matter most if not all fit
		f.showCall(serial)
	}
	f.showBatches(&branches.root)
	for _, g := range groups {
		if g.Hidden = g.tasks; g.Hidden > 0 && g.Serial != 0 {
			f.Groups[g.Serial] = &TaskGroup{Fold: g.Fold}
		}
	}
	f.folded = len(f.Shown) < f.S.RecordCount(f.E)
	slices.SortFunc(f.Shown, func(a, b *state.Task) int { return a.ID.Compare(b.ID) })
}

// showCall shows the attempts of a call once, given the serial of the newest. The fold of a group belongs to its oldest
// shown call.
func (f *TaskFolder) showCall(serial uint32) {
	if f.shownCalls[serial] {
		return
	}
	t := f.S.TaskAt(f.E, serial)
	if n := f.showAttempts(t); n > 0 {
		c := &f.S.CallOf(t).Call
		g := f.callGroups[state.CallPlanKey{Kind: c.Kind, Name: c.Name}]
		f.shownCalls[serial], g.Serial, g.tasks = true, min(serial, cmp.Or(g.Serial, serial)), g.tasks-n
	}
}

// groupCalls returns the groups in the order of their first calls, and adds the calls to branches.
func (f *TaskFolder) groupCalls(most int, branches *branchTree) (groups []*callGroup) {
	for from := uint32(1); from != 0; {
		start := types.TaskID{Exec: f.E.ID, Serial: from}
		from = 0
		for id, t := range store.Skim(f.S.Tasks.Records, start, (*state.Task).Head) {
			if id.Exec != f.E.ID {
				break
			}
			if most--; most < 0 && id.Serial+MaxInspected < f.E.NextSerial {
				from, f.More = f.E.NextSerial-MaxInspected, true
				break
			}
			if !f.E.IsCall(t) || f.S.Hides(f.E, id.Serial) {
				continue
			}
			c := &f.S.CallOf(t).Call
			g := f.callGroups[state.CallPlanKey{Kind: c.Kind, Name: c.Name}]
			if g == nil {
				g = &callGroup{}
				f.callGroups[state.CallPlanKey{Kind: c.Kind, Name: c.Name}], groups = g, append(groups, g)
			}
			g.add(t, render.EffectiveStatus(f.E, t))
			if !t.Retried && len(c.Branch.Path) > 0 {
				branches.add(t, c, f.stateOfCall(t, c))
			}
		}
	}
	return groups
}

func (g *callGroup) add(t *state.Task, status types.TaskStatus) {
	if g.tasks++; t.Retried {
		return
	}
	g.Counts[status]++
	if g.newest = append(g.newest, t.ID.Serial); len(g.newest) > Unfolded {
		g.newest = g.newest[1:]
	}
	switch {
	case !status.Terminal() && len(g.open) < Unfolded:
		g.open = append(g.open, t.ID.Serial)
	case status.Terminal() && !status.Successful() && status != types.TaskStatusCanceled && len(g.failed) < Unfolded:
		g.failed = append(g.failed, t.ID.Serial)
	}
}

// showAttempts shows a task and its last earlier attempts, and returns the number of tasks that fit.
func (f *TaskFolder) showAttempts(t *state.Task) (n int32) {
	for ok := true; ok && n < Unfolded && f.show(t); n++ {
		t, ok = shownRecord(f.S, f.E, t.RetriedOf)
	}
	return n
}
