package view

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

// Past reads the archive of one View: its namespace, as of its index.
type Past interface {
	// Kept returns an archived execution, or nil if there is none.
	Kept(id types.ExecID) (*types.Kept, error)
	// Scan returns a cursor over the executions that a search may select.
	Scan(q PastQuery) PastCursor
	// Count returns the number of executions with a status (0 for any) and a definition (empty for any). If the
	// number is not known, the caller must scan.
	Count(status types.Status, definition string) (n int, known bool)
}

// PastCursor iterates over archived executions.
type PastCursor interface {
	// Next returns the next execution, or nil at the end.
	Next() (*types.Kept, error)
	Close()
}

// PastQuery narrows a scan. The scan returns every execution that matches the search, and may return others.
type PastQuery struct {
	// Any lists groups of terms. A matching execution has at least one term of each group.
	Any [][]uint64
	// Key, unless 0, is a KeyTerm that forms one of the groups by itself.
	Key uint64
	// From and To are inclusive bounds on the creation time.
	From, To types.Millis
	// LeftFrom is the earliest archiving time.
	LeftFrom types.Millis
	// Definitions and Statuses, unless nil, list the only ones that the search can select. They decide
	// whether a gap in the history matters; a scan may still return others.
	Definitions []string
	Statuses    []types.Status
	// Behind is the execution after which the scan starts, or zero to start at the beginning. BehindAt is its
	// creation time.
	Behind   types.ExecID
	BehindAt types.Millis
	// Oldest selects oldest-first order. Otherwise the newest execution comes first, and the higher id wins a tie.
	Oldest bool
}

// NewPastQuery returns the archive scan for a search that continues after the key behind.
func NewPastQuery(s *search.Search, behind state.TimeKey, oldest bool) PastQuery {
	q := PastQuery{Any: s.Needs(), Behind: behind.Exec, BehindAt: behind.Created, Oldest: oldest}
	q.From, q.To = startTimes(s.Condition())
	for _, c := range partsOf(s.Condition()) { // an execution is archived only after it has finished
		if c.Field == search.End && (c.Op == query.Greater || c.Op == query.GreaterOrEqual) && c.Values[0].Whole {
			q.LeftFrom = max(q.LeftFrom, types.Millis(c.Values[0].Num))
		}
	}
	return q
}

// narrowTo notes the definitions and statuses that a condition on executions allows.
func (q PastQuery) narrowTo(c *search.Condition) PastQuery {
	for _, part := range partsOf(c) {
		if names, listed := textsOf(&part); listed && part.Field == search.WorkflowType {
			q.Definitions = names
		}
		if part.RequiresStall() { // only open executions stall
			q.Statuses = []types.Status{}
		}
		for status := types.Completed; part.Field == search.Status && status <= types.Terminated; status++ {
			if q.Statuses == nil {
				q.Statuses = []types.Status{types.Completed, types.Failed, types.TimedOut, types.Terminated}
			}
			if excludesStatus(&part, status) {
				q.Statuses = slices.DeleteFunc(q.Statuses, func(s types.Status) bool { return s == status })
			}
		}
	}
	return q
}

// countPast counts the archived executions that match a condition, if the condition tests only definitions and
// statuses.
func countPast(past Past, c *search.Condition) (n int, ok bool) {
	if requiresStall(c) { // Only finished executions are archived.
		return 0, true
	}
	names, statuses := []string{""}, []types.Status{0}
	for _, part := range partsOf(c) {
		switch {
		case part.Field == search.WorkflowType && names[0] == "":
			names, ok = textsOf(&part)
			ok = ok && !slices.Contains(names, "") // Count treats the empty name as any definition
		case part.Field == search.Status && statuses[0] == 0:
			statuses, ok = statusesOf(&part)
		default:
			return 0, false
		}
		if !ok || len(names) == 0 || len(statuses) == 0 {
			return 0, ok && len(statuses) == 0
		}
	}
	for _, name := range names {
		for _, status := range statuses {
			some, known := past.Count(status, name)
			if !known {
				return 0, false
			}
			n += some
		}
	}
	return n, true
}
