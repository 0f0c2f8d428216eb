package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// Past reads the archive as of the index of one View.
type Past interface {
	// Kept returns an archived execution, or nil if there is none.
	Kept(id ExecID) (*Kept, error)
	// Scan returns a cursor over the executions that a search may select.
	Scan(q PastQuery) PastCursor
	// Count returns the number of executions with a status (0 for any) and a definition (empty for any). If the
	// number is not known, the caller must scan.
	Count(status Status, definition string) (n int, known bool)
}

// With returns a View that also shows an archived execution, if past has it.
func (v View) With(id ExecID, past Past) (View, error) {
	if _, ok := stateOf(v).find(id); ok || past == nil {
		return v, nil
	}
	k, err := past.Kept(id)
	if err != nil || k == nil {
		return v, err
	}
	shelf := v.Shelf()
	return shelf.View(), shelf.Lay(k)
}

// Relatives returns the executions that may continue together with an execution in the overlay: its parent and its
// unsuccessful children.
func (x *Shelf) Relatives(id ExecID) []ExecID {
	e, ok := stateOf(x.view).find(id)
	if !ok {
		return nil
	}
	var all []ExecID
	if !e.parent.IsZero() {
		all = append(all, e.parent.Exec)
	}
	for t := range stateOf(x.View()).recordsOf(e, 0) {
		if !t.child.IsZero() && !t.status.Successful() && (!t.retried || stateOf(x.view).hasUnstartedRetry(e, t)) {
			all = append(all, t.child)
		}
	}
	return all
}

// PastCursor iterates over archived executions.
type PastCursor interface {
	// Next returns the next execution, or nil at the end.
	Next() (*Kept, error)
	Close()
}

// PastQuery narrows a scan. The scan returns every execution that matches the search, and may return others.
type PastQuery struct {
	// Any lists groups of terms. A matching execution has at least one term of each group.
	Any [][]uint64
	// Key, unless 0, is a KeyTerm that forms one of the groups by itself.
	Key uint64
	// From and To are inclusive bounds on the creation time.
	From, To Millis
	// LeftFrom is the earliest archiving time.
	LeftFrom Millis
	// Definitions and Statuses, unless nil, list the only ones that the search can select. They decide
	// whether a gap in the history matters; a scan may still return others.
	Definitions []string
	Statuses    []Status
	// Behind is the execution after which the scan starts, or zero to start at the beginning. BehindAt is its
	// creation time.
	Behind   ExecID
	BehindAt Millis
	// Oldest selects oldest-first order. Otherwise the newest execution comes first, and the higher id wins a tie.
	Oldest bool
}

// timeline iterates over the candidates of a search in time order, merging State and the archive.
type timeline struct {
	v      View
	shelf  *Shelf // created for the first archived execution
	laid   int    // bytes in the overlay
	inside *walker
	past   Past
	cursor PastCursor
	oldest bool
	needs  [][]uint64 // in an execution search, skips executions in State that lack these terms

	next   timeKey // next execution in State
	more   bool
	kept   *Kept // next archived execution
	failed error
}

func (v View) timeline(spans []span, q PastQuery, past Past) *timeline {
	behind := timeKey{created: q.BehindAt, exec: q.Behind}
	l := &timeline{v: v, inside: v.walkSpans(spans, q.Oldest, behind), oldest: q.Oldest, past: past}
	finished := q.Statuses == nil || len(q.Statuses) > 0
	l.next, l.more = l.inside.next()
	if past != nil && finished {
		l.cursor = past.Scan(q)
		l.fetch()
	}
	return l
}

func pastQuery(s *search.Search, behind timeKey, oldest bool) PastQuery {
	q := PastQuery{Any: s.Needs(), Behind: behind.exec, BehindAt: behind.created, Oldest: oldest}
	q.From, q.To = startTimes(s.Condition())
	for _, c := range partsOf(s.Condition()) { // an execution is archived only after it has finished
		if c.Field == search.End && (c.Op == query.Greater || c.Op == query.GreaterOrEqual) && c.Values[0].Whole {
			q.LeftFrom = max(q.LeftFrom, Millis(c.Values[0].Num))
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
			q.Statuses = []Status{}
		}
		for status := Completed; part.Field == search.Status && status <= Terminated; status++ {
			if q.Statuses == nil {
				q.Statuses = []Status{Completed, Failed, TimedOut, Terminated}
			}
			if excludesStatus(&part, status) {
				q.Statuses = slices.DeleteFunc(q.Statuses, func(s Status) bool { return s == status })
			}
		}
	}
	return q
}

// excludesStatus reports whether a condition on the status is certain to be false for a status.
func excludesStatus(c *search.Condition, status Status) bool {
	allowed, listed := statusesOf(c)
	return listed && !slices.Contains(allowed, status)
}

// startTimes returns the bounds that a condition sets on the creation time of executions.
func startTimes(c *search.Condition) (from, to Millis) {
	from, to = firstTime, lastTime
	for _, part := range partsOf(c) {
		if lo, hi, _, ok := (&planner{}).times(&part); ok {
			from, to = max(from, lo), min(to, hi)
		}
	}
	return from, to
}

// countPast counts the archived executions that match a condition, if the condition tests only definitions and
// statuses.
func countPast(past Past, c *search.Condition) (n int, ok bool) {
	names, statuses := []string{""}, []Status{0}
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

// fetch reads the next archived execution.
func (l *timeline) fetch() {
	if l.kept, l.failed = l.cursor.Next(); l.failed != nil {
		l.kept = nil
	}
}

func (l *timeline) close() {
	if l.cursor != nil {
		l.cursor.Close()
	}
}

// view returns a View of State and of the execution that the timeline returned last.
func (l *timeline) view() View {
	if l.shelf == nil {
		return l.v
	}
	return l.shelf.View()
}

// take returns the next execution. After an error, it stops early and leaves the error in failed.
func (l *timeline) take() (timeKey, *execution, bool) {
	for l.failed == nil && (l.more || l.kept != nil) {
		k := l.next
		if l.kept != nil {
			out := timeKey{created: l.kept.Created, exec: l.kept.Exec}
			if !l.more || compareTime(out, k) < 0 != l.oldest {
				id := l.kept.Exec
				l.failed = l.lay(l.kept)
				if l.failed == nil {
					l.fetch()
				}
				e, ok := stateOf(l.view()).executions.Get(id)
				return out, e, ok
			}
		}
		l.next, l.more = l.inside.next()
		if len(l.needs) > 0 && !search.Signature(store.Note(stateOf(l.v).executions.Records, k.exec)).Meets(l.needs) {
			continue
		}
		if e, found := stateOf(l.v).find(k.exec); found && !e.loaded() { // the scan returns loaded executions
			return k, e, true
		}
	}
	return timeKey{}, nil, false
}

// maxLaid limits the bytes of archived executions that a search holds, excluding the last one read.
const maxLaid = 8 << 20

func (l *timeline) lay(k *Kept) error {
	if l.shelf == nil || l.laid > maxLaid {
		l.shelf, l.laid = l.v.Shelf(), 0
	}
	l.laid += ReadSize(k)
	return l.shelf.Lay(k)
}

// find returns an execution from State or from the archive.
func (l *timeline) find(id ExecID) (*execution, bool) {
	e, ok := stateOf(l.view()).find(id)
	if ok || l.past == nil || l.failed != nil {
		return e, ok
	}
	k, err := l.past.Kept(id)
	if err != nil || k == nil {
		l.failed = err
		return nil, false
	}
	if l.failed = l.lay(k); l.failed != nil {
		return nil, false
	}
	return stateOf(l.view()).find(id)
}

// add adds an execution that was found to a page, unless it has expired since.
func (l *timeline) add(page *Page, id ExecID, payloads bool) {
	switch e, ok := l.find(id); {
	case !ok:
	case payloads:
		x, _ := l.view().Execution(id)
		page.Items = append(page.Items, x)
	default:
		page.Items = append(page.Items, stateOf(l.view()).summary(e))
	}
	page.View = l.view()
}

// subjects yields the executions as search subjects.
func (l *timeline) subjects(yield func(search.Position, search.Subject) bool) {
	for k, e, ok := l.take(); ok; k, e, ok = l.take() {
		if !yield(k.at(0), executionSubject{s: stateOf(l.view()), e: e}) {
			return
		}
	}
}
