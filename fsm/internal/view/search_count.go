package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// tallyBudget limits the records that a count scans. It is lower than the budget of a search, because clients
	// poll counts.
	tallyBudget = 50_000
	// keptCost is the cost of an archived execution, in records. It is decoded with all its tasks.
	keptCost = 10
)

// Tally is the number of executions that a query selects.
type Tally struct {
	Of      [types.Terminated + 1]int // by Status
	Partial bool                      // the budget was reached, so the counts are lower bounds
	// Stalls has the largest counts by function and step, if the query selects whole groups of stalled executions.
	Stalls []StallCount
}

// Tally counts the executions that a query selects, ignoring its Status, order and page. It returns the same errors
// as Search. After an error from Past, it also returns the counts so far.
func (v View) Tally(q Query) (Tally, error) {
	s, err := v.counting(q)
	if err != nil {
		return Tally{}, err
	}
	var t Tally
	path := PlanSearch(v, s.Condition(), false)
	if !s.HasText() {
		t.Stalls = v.countStalls(path)
	}
	spans := path.Spans
	if t.fromCounters(s, func(c *search.Condition) (int, bool) { a := PlanSearch(v, c, false); return a.Rows, a.exact }) {
		spans = nil
	}
	if q.Past != nil && t.fromCounters(s, func(c *search.Condition) (int, bool) { return countPast(q.Past, c) }) {
		q.Past = nil
	}
	t.Partial, err = eachSelected(v, s, &q, spans, func(x render.ExecutionSubject) { t.Of[x.E.Status]++ })
	return t, err
}

// fromCounters adds the result of count for each status, and reports whether all results were known. If one is
// unknown, it adds nothing.
func (t *Tally) fromCounters(s *search.Search, count func(*search.Condition) (int, bool)) bool {
	if s.HasText() {
		return false
	}
	of := t.Of
	for status := types.Running; status <= types.Terminated; status++ {
		c, possible := ofOneStatus(s.Condition(), status)
		if !possible {
			continue
		}
		n, known := count(&c)
		if !known {
			return false
		}
		of[status] += n
	}
	t.Of = of
	return true
}

// ofOneStatus narrows a condition to one status. The result names the status once, as the indexes require.
func ofOneStatus(c *search.Condition, status types.Status) (one search.Condition, possible bool) {
	name := search.Literal{Value: query.Value{Text: status.String(), Parts: []string{status.String()}}}
	parts := []search.Condition{{Op: query.Equal, Field: search.Status, Kind: search.OfText, Values: []search.Literal{name}}}
	for _, part := range partsOf(c) {
		switch allowed, listed := statusesOf(&part); {
		case part.Field != search.Status || !listed:
			parts = append(parts, part)
		case !slices.Contains(allowed, status):
			return one, false
		}
	}
	return search.Condition{Op: query.And, Kids: parts}, true
}

// DefinitionTally is the number of executions of one definition that a query selects.
type DefinitionTally struct {
	Name   string
	Count  int
	Ended  types.Millis // end time of the execution that finished last
	Reason string       // reason of that execution
}

// TallyDefinitions is like Tally, but counts by definition, highest count first. It always scans.
func (v View) TallyDefinitions(q Query) (all []DefinitionTally, partial bool, err error) {
	s, err := v.counting(q)
	if err != nil {
		return nil, false, err
	}
	places := map[string]int{}
	partial, err = eachSelected(v, s, &q, PlanSearch(v, s.Condition(), false).Spans, func(x render.ExecutionSubject) {
		name := x.S.PlanOf(x.E).Name
		if _, ok := places[name]; !ok {
			places[name] = len(all)
			all = append(all, DefinitionTally{Name: name})
		}
		d := &all[places[name]]
		if d.Count++; x.E.EndTime > d.Ended {
			d.Ended, d.Reason = x.E.EndTime, render.ExecutionSummary(x.S, x.E).Reason
		}
	})
	slices.SortFunc(all, func(a, b DefinitionTally) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.Name, b.Name))
	})
	return all, partial, err
}

// counting compiles the parts of a query that affect a count.
func (v View) counting(q Query) (*search.Search, error) {
	q = Query{Definition: q.Definition, Correlation: q.Correlation, Where: q.Where, Text: q.Text, Search: q.Search, Zone: q.Zone, Reserve: q.Reserve}
	s, err := search.New(SearchQuery(&q), search.Executions, int64(v.Time()), true)
	return s, wrongQuery(err)
}

// eachSelected visits the matching executions in spans and in q.Past, newest first, within tallyBudget.
func eachSelected(v View, s *search.Search, q *Query, spans []span, visit func(render.ExecutionSubject)) (partial bool, err error) {
	l := NewTimeline(v, spans, NewPastQuery(s, state.TimeKey{}, false).narrowTo(s.Condition()), q.Past)
	l.needs, l.canceled = s.Needs(), q.Canceled
	defer l.close()
	for budget := tallyBudget; ; {
		outside := l.kept
		_, e, ok := l.take()
		if !ok || budget <= 0 {
			return ok, l.failed
		}
		x := render.ExecutionSubject{S: StateOf(l.view()), E: e}
		if err := s.Reserve(x); err != nil {
			return true, err
		}
		selected, cost := s.Selects(x)
		if outside != nil && outside.Exec == e.ID {
			cost = max(cost, keptCost+archive.ReadSize(outside)/search.SizeUnit)
		}
		if budget -= cost; selected {
			visit(x)
		}
	}
}
