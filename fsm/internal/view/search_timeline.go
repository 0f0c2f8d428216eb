package view

import (
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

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

	canceled func() error // see Query.Canceled

	next   state.TimeKey // next execution in State
	more   bool
	kept   *types.Kept // next archived execution
	failed error
}

// NewTimeline returns a timeline over spans in v and over the result of q in past, which may be nil. The caller must
// close it.
func NewTimeline(v View, spans []span, q PastQuery, past Past) *timeline {
	behind := state.TimeKey{Created: q.BehindAt, Exec: q.Behind}
	l := &timeline{v: v, inside: v.walkSpans(spans, q.Oldest, behind), oldest: q.Oldest, past: past}
	finished := q.Statuses == nil || len(q.Statuses) > 0
	l.next, l.more = l.inside.next()
	if past != nil && finished {
		l.cursor = past.Scan(q)
		l.fetch()
	}
	return l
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
func (l *timeline) take() (state.TimeKey, *state.Execution, bool) {
	for l.failed == nil && (l.more || l.kept != nil) {
		if l.canceled != nil {
			if l.failed = l.canceled(); l.failed != nil {
				break
			}
		}
		k := l.next
		if l.kept != nil {
			out := state.TimeKey{Created: l.kept.Created, Exec: l.kept.Exec}
			if !l.more || state.CompareTime(out, k) < 0 != l.oldest {
				id := l.kept.Exec
				l.failed = l.lay(l.kept)
				if l.failed == nil {
					l.fetch()
				}
				e, ok := StateOf(l.view()).Executions.Get(id)
				return out, e, ok
			}
		}
		l.next, l.more = l.inside.next()
		if len(l.needs) > 0 && !search.Signature(store.Note(StateOf(l.v).Executions.Records, k.Exec)).Meets(l.needs) {
			continue
		}
		if e, found := StateOf(l.v).Find(k.Exec); found && !e.Loaded() { // the scan returns loaded executions
			return k, e, true
		}
	}
	return state.TimeKey{}, nil, false
}

// MaxLaid limits the bytes of archived executions that a search holds, excluding the last one read.
const MaxLaid = 8 << 20

func (l *timeline) lay(k *types.Kept) error {
	if l.shelf == nil || l.laid > MaxLaid {
		l.shelf, l.laid = l.v.Shelf(), 0
	}
	l.laid += archive.ReadSize(k)
	return l.shelf.Lay(k)
}

// find returns an execution from State or from the archive.
func (l *timeline) find(id types.ExecID) (*state.Execution, bool) {
	e, ok := StateOf(l.view()).Find(id)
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
	return StateOf(l.view()).Find(id)
}

// add adds an execution that was found to a page, unless it has expired since.
func (l *timeline) add(page *Page, id types.ExecID, payloads bool) {
	switch e, ok := l.find(id); {
	case !ok:
	case payloads:
		x, _ := l.view().Execution(id)
		page.Items = append(page.Items, x)
	default:
		page.Items = append(page.Items, render.ExecutionSummary(StateOf(l.view()), e))
	}
	page.View = l.view()
}

// Subjects yields the executions as search subjects.
func (l *timeline) Subjects(yield func(search.Position, search.Subject) bool) {
	for k, e, ok := l.take(); ok; k, e, ok = l.take() {
		if !yield(k.At(0), render.ExecutionSubject{S: StateOf(l.view()), E: e}) {
			return
		}
	}
}
