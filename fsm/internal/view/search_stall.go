package view

import (
	"cmp"
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

// stalls returns the path for conditions that must all hold, and of which one requires a stall. The conditions on the
// facts of a state.StallGroup select whole groups. Conditions on the creation time must be included in lo and hi.
func (p *planner) stalls(parts []search.Condition, lo, hi types.Millis) accessPath {
	all := p.sized([]span{{kind: spanStalled, lo: lo, hi: hi}})
	if p.tasks { // The same fields then describe a task.
		all.exact = false
		return all
	}
	var ofGroup []*search.Condition
	for i := range parts {
		c := &parts[i]
		switch _, _, exact, timed := p.times(c); {
		case timed:
			all.exact = all.exact && exact
		case !c.UsesOnly(search.WorkflowType, search.Status, search.Build, search.Stalled, search.StalledAt, search.ParkedCalls):
			all.exact = false
		default:
			ofGroup = append(ofGroup, c)
		}
	}
	var spans []span
	matchesAll := true
	for g := range StateOf(p.v).StallIndex.Groups() {
		if slices.ContainsFunc(ofGroup, func(c *search.Condition) bool { return !c.Holds(stallSubject{g}) }) {
			matchesAll = false
		} else if len(spans) <= maxSpans {
			spans = append(spans, span{kind: spanStalled, stalls: g, lo: lo, hi: hi})
		}
	}
	if len(spans) > maxSpans {
		all.exact = all.exact && matchesAll
		return all
	}
	a := p.sized(spans)
	a.exact = all.exact
	return a
}

// stallSubject has the search fields that all executions of a group share.
type stallSubject struct{ *state.StallGroup }

func (stallSubject) Size() int { return 0 }

func (g stallSubject) Value(f search.Field) search.Value {
	switch f {
	case search.WorkflowType:
		return search.Text(g.Definition)
	case search.Status:
		return search.Text(g.Status.String())
	case search.Build:
		return search.Text(g.Build)
	case search.StalledAt:
		return search.Text(g.Step)
	case search.ParkedCalls:
		return search.Value{Num: int64(g.ParkedCalls)}
	}
	return search.Bool(true)
}

// StallCount is the number of executions of a function that are stalled at one step.
type StallCount struct {
	Count  int
	Oldest render.ExecutionInfo // has the names of the function and the step
}

// maxStallCounts limits the executions that a count reads.
const maxStallCounts = 100

// countStalls returns the largest counts by function and step, or nil unless the path consists of groups of stalls.
func (v View) countStalls(a accessPath) []StallCount {
	type place struct {
		group  *state.StallGroup
		count  int
		oldest state.TimeKey
	}
	var places []place
	s := StateOf(v)
	for _, x := range a.Spans { // They are ordered by definition and step.
		if !a.exact || x.stalls == nil {
			return nil
		}
		n, _ := v.spanRows(&x)
		if n == 0 {
			continue
		}
		if last := len(places) - 1; last < 0 || places[last].group.Definition != x.stalls.Definition || places[last].group.Step != x.stalls.Step {
			places = append(places, place{group: x.stalls, oldest: state.TimeKey{Created: state.LastTime}})
		}
		p := &places[len(places)-1]
		p.count += n
		s.StallIndex.Scan(state.StallKey{Group: x.stalls, TimeKey: state.TimeKey{Created: x.lo}}, true, func(k state.TimeKey) bool {
			if state.CompareTime(k, p.oldest) > 0 {
				p.oldest = k
			}
			return false
		})
	}
	slices.SortStableFunc(places, func(x, y place) int { return cmp.Compare(y.count, x.count) })
	var counts []StallCount
	for _, p := range places[:min(len(places), maxStallCounts)] {
		e, _ := s.Find(p.oldest.Exec)
		counts = append(counts, StallCount{p.count, render.ExecutionSummary(s, e)})
	}
	return counts
}

// Stalled yields the names of definitions with numbers of stalled executions. A name may occur several times in a row.
//
//go:noinline
func (v View) Stalled() iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for g, n := range StateOf(v).StallIndex.Groups() {
			if !yield(g.Definition, n) {
				return
			}
		}
	}
}
