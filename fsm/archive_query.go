package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
)

// Past is where executions are that have left State, as of the index of one View.
type Past interface {
	// Kept gives one, nil when there is none.
	Kept(id ExecID) (*Kept, error)
	// Scan begins to give those that a search may select.
	Scan(q PastQuery) PastCursor
	// Count is how many have a status, 0 for any; of one definition, or of all. When that is not
	// known they have to be scanned.
	Count(status Status, definition string) (n int, known bool)
}

// With gives a View that also shows an execution which has left State, if past has it.
func (v View) With(id ExecID, past Past) (View, error) {
	if _, ok := v.s().find(id); ok || past == nil {
		return v, nil
	}
	k, err := past.Kept(id)
	if err != nil || k == nil {
		return v, err
	}
	shelf := v.Shelf()
	return shelf.View(), shelf.Lay(k)
}

// Relatives gives what may go on together with an execution that is on the shelf: what it is a
// child of, and children of it that did not succeed.
func (x *Shelf) Relatives(id ExecID) []ExecID {
	e, ok := x.s.find(id)
	if !ok {
		return nil
	}
	var all []ExecID
	if !e.parent.IsZero() {
		all = append(all, e.parent.Exec)
	}
	for t := range x.View().recordsOf(e, 0) {
		if !t.child.IsZero() && !t.retried && !t.status.Successful() {
			all = append(all, t.child)
		}
	}
	return all
}

// PastCursor gives executions one after the other.
type PastCursor interface {
	// Next gives nil at the end.
	Next() (*Kept, error)
	Close()
}

// PastQuery narrows a scan. What it gives need not satisfy the search, but all that do are there.
type PastQuery struct {
	// Any has groups of terms: what a search selects has one of each.
	Any [][]uint64
	// Key, unless 0, says that one of them is a KeyTerm alone.
	Key uint64
	// From and To bound when an execution was created, both included.
	From, To Millis
	// LeftFrom is when it left State at the earliest.
	LeftFrom Millis
	// Definitions and Statuses, unless nil, list the only ones that the search can select. They decide
	// whether a gap in the history matters; a scan may still return others.
	Definitions []string
	Statuses    []Status
	// Behind is the execution behind which to begin, zero for the beginning; BehindAt is when it
	// was created.
	Behind   ExecID
	BehindAt Millis
	// Oldest wants the oldest first. Otherwise it is the newest, and of two that were created at
	// the same time the one with the higher id.
	Oldest bool
}

// timeline walks the executions that a search looks at in the order of time, those in State and
// those that have left it.
type timeline struct {
	v      View
	shelf  *Shelf // made when the first comes from outside
	laid   int    // bytes on it
	inside *walker
	past   Past
	cursor PastCursor
	oldest bool
	needs  [][]uint64 // of a search for executions: those in State that lack them are passed over

	next   timeKey // in State
	more   bool
	kept   *Kept // outside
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
	for _, c := range partsOf(s.Condition()) { // nothing leaves before it has ended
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

// startTimes gives the bounds that a condition sets to when executions were created.
func startTimes(c *search.Condition) (from, to Millis) {
	from, to = firstTime, lastTime
	for _, part := range partsOf(c) {
		if lo, hi, _, ok := (&planner{}).times(&part); ok {
			from, to = max(from, lo), min(to, hi)
		}
	}
	return from, to
}

// countPast counts what satisfies a condition outside of State, if that asks for no more than
// definitions and statuses.
func countPast(past Past, c *search.Condition) (n int, ok bool) {
	names, statuses := []string{""}, []Status{0}
	for _, part := range partsOf(c) {
		switch {
		case part.Field == search.WorkflowType && names[0] == "":
			names, ok = textsOf(&part)
			ok = ok && !slices.Contains(names, "") // which Count takes for all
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

// fetch reads on outside.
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

// view shows State, and what the timeline has given last.
func (l *timeline) view() View {
	if l.shelf == nil {
		return l.v
	}
	return l.shelf.View()
}

// take gives the next execution. It ends early with an error in failed.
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
				e, ok := l.view().s().executions.Get(id)
				return out, e, ok
			}
		}
		l.next, l.more = l.inside.next()
		if len(l.needs) > 0 && !search.Signature(l.v.s().executions.Note(k.exec)).Meets(l.needs) {
			continue
		}
		if e, found := l.v.s().find(k.exec); found && !e.loaded() { // the archive has a loaded one
			return k, e, true
		}
	}
	return timeKey{}, nil, false
}

// maxLaid bounds what a search holds of the executions that it has read, but for the last.
const maxLaid = 8 << 20

func (l *timeline) lay(k *Kept) error {
	if l.shelf == nil || l.laid > maxLaid {
		l.shelf, l.laid = l.v.Shelf(), 0
	}
	l.laid += len(k.Body)
	return l.shelf.Lay(k)
}

// find gives an execution wherever it is.
func (l *timeline) find(id ExecID) (*execution, bool) {
	e, ok := l.view().s().find(id)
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
	return l.view().s().find(id)
}

// add adds an execution that was found to a page, unless it has expired since.
func (l *timeline) add(page *Page, id ExecID, payloads bool) {
	switch e, ok := l.find(id); {
	case !ok:
	case payloads:
		x, _ := l.view().Execution(id)
		page.Items = append(page.Items, x)
	default:
		page.Items = append(page.Items, l.view().summary(e))
	}
	page.View = l.view()
}

// subjects gives executions to a search.
func (l *timeline) subjects(yield func(search.Position, search.Subject) bool) {
	for k, e, ok := l.take(); ok; k, e, ok = l.take() {
		if !yield(k.at(0), executionSubject{v: l.view(), e: e}) {
			return
		}
	}
}
