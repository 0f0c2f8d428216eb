package view

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

// TaskHit is a task that was found, with what its execution says.
type TaskHit struct {
	render.TaskInfo
	Definition  string
	Correlation string
	Priority    int32
}

// TaskPage is one page of tasks.
type TaskPage struct {
	Items   []TaskHit
	Next    string // empty at the end
	Total   int    // tasks that the query selects; -1 when it is not known
	Partial bool   // the search was cut short at its budget; Next goes on
	// View spares With most of its reading: it has some of what was found outside of State.
	View View
}

// SearchTasks gives tasks, every attempt being one. Their order, unless the query has
// one, is that of their executions, newest first, and in each as they were made.
func (v View) SearchTasks(q Query) (TaskPage, error) {
	q.Definition, q.Status, q.Correlation = "", 0, ""
	s, err := search.New(SearchQuery(&q), search.Tasks, int64(v.Time()), false)
	if err != nil {
		return TaskPage{}, wrongQuery(err)
	}
	x := &taskSearch{Search: s, v: v, access: PlanSearch(v, s.Condition(), true), past: q.Past, canceled: q.Canceled, line: &timeline{v: v}}
	if err := s.Run(-1, x.tasks); err != nil {
		return TaskPage{}, err
	}
	l := x.line
	page := TaskPage{Total: s.Total, Partial: s.Partial, Next: s.Next(), View: v}
	for at := range s.Found() {
		e, ok := l.find(KeyAt(at).Exec)
		if !ok { // it has expired since
			continue
		}
		v, page.View = l.view(), l.view()
		t := StateOf(v).TaskAt(e, at.Serial)
		found := TaskHit{TaskInfo: render.TaskSummary(StateOf(v), e, t), Definition: StateOf(v).PlanOf(e).Name, Correlation: e.Corr, Priority: int32(e.Priority)}
		if q.Payloads {
			found.Input, found.Output = render.Masked(StateOf(v), e, render.TaskInput(StateOf(v), e, t)), render.Masked(StateOf(v), e, render.Payload(StateOf(v), e, StateOf(v).FullOutput(t)))
		}
		page.Items = append(page.Items, found)
	}
	if l.failed != nil {
		return TaskPage{}, l.failed
	}
	return page, nil
}

// SearchByTasks gives the executions of the tasks that a query selects, each once on a
// page. Total counts tasks.
func (v View) SearchByTasks(q Query) (Page, error) {
	payloads := q.Payloads
	q.Payloads = false
	found, err := v.SearchTasks(q)
	l := &timeline{v: found.View, past: q.Past, failed: err}
	page := Page{Next: found.Next, Total: found.Total, Partial: found.Partial, View: v}
	seen := map[types.ExecID]bool{}
	for i := range found.Items {
		if id := found.Items[i].ID.Exec; !seen[id] {
			seen[id] = true
			l.add(&page, id, payloads)
		}
	}
	return page, l.failed
}

// taskSearch gives a search the records that it looks at.
type taskSearch struct {
	*search.Search
	v        View
	access   accessPath
	past     Past
	canceled func() error // see Query.Canceled
	line     *timeline    // finds again what the search has been given
}

type yieldSubject = func(search.Position, search.Subject) bool

// tasks gives the records of the access: the open ones by their index when the query
// wants only such and they are few, else those of each execution.
func (s *taskSearch) tasks(yield yieldSubject) {
	behind, _ := s.From()
	lo, hi := taskTimes(s.Condition())
	if list, ok := s.open(behind); ok {
		for _, at := range list {
			if !s.yieldTask(at, yield) {
				return
			}
		}
		return
	}
	for i := range s.access.Spans {
		s.access.Spans[i].hi = min(s.access.Spans[i].hi, hi)
	}
	past := s.past
	if wantsOpen(s.Condition()) {
		past = nil // nothing is open there
	}
	q := NewPastQuery(s.Search, KeyAt(behind), false)
	q.To = min(q.To, hi)
	l := NewTimeline(s.v, s.access.Spans, q, past)
	defer l.close()
	s.line, l.canceled = l, s.canceled
	if behind.Serial != 0 {
		e, ok := l.find(KeyAt(behind).Exec)
		if ok && !s.recordsOf(l.view(), e, behind.Serial+1, yield) {
			return
		}
	}
	for k, e, ok := l.take(); ok; k, e, ok = l.take() {
		if e.EndTime != 0 && e.EndTime < lo { // nothing in it began as late as that
			if s.Spent() {
				return
			}
			s.Pass(k.At(0))
		} else if !s.recordsOf(l.view(), e, 1, yield) {
			return
		}
	}
}

func (s *taskSearch) recordsOf(v View, e *state.Execution, from uint32, yield yieldSubject) bool {
	s.Pass(search.Position{})
	k := state.TimeKey{Created: e.Created, Exec: e.ID}
	for t := range StateOf(v).RecordsOf(e, from) {
		if !yield(k.At(t.ID.Serial), &render.TaskSubject{S: StateOf(v), E: e, T: t}) {
			return false
		}
	}
	return true
}

func (s *taskSearch) yieldTask(at search.Position, yield yieldSubject) bool {
	e, ok := StateOf(s.v).Executions.Get(KeyAt(at).Exec)
	if !ok {
		return true
	}
	t, ok := shownRecord(StateOf(s.v), e, at.Serial)
	return !ok || yield(at, &render.TaskSubject{S: StateOf(s.v), E: e, T: t})
}

// open lists the open records of the types that the query wants, in the order of the
// search, if the query wants no other and they are fewer than what else there is.
func (s *taskSearch) open(behind search.Position) ([]search.Position, bool) {
	if !wantsOpen(s.Condition()) {
		return nil, false
	}
	tree := StateOf(s.v).OpenTasks
	names, named := wantedTypes(s.Condition())
	if !named {
		names = s.v.openTypes()
	}
	rows := 0
	for _, name := range names {
		rows += tree.Rank(state.OpenKey{TaskType: name, Task: types.TaskID{Exec: state.NewestExec}}) - tree.Rank(state.OpenKey{TaskType: name})
	}
	if rows > search.MaxScan || len(names) > maxSpans || s.access.Rows < rows {
		return nil, false
	}
	list := make([]search.Position, 0, rows)
	for _, name := range names {
		for k := range tree.From(state.OpenKey{TaskType: name}) {
			if k.TaskType != name {
				break
			}
			if e, ok := StateOf(s.v).Find(k.Task.Exec); ok {
				list = append(list, state.TimeKey{Created: e.Created, Exec: e.ID}.At(k.Task.Serial))
			}
		}
	}
	slices.SortFunc(list, search.Position.Compare)
	if behind != (search.Position{}) {
		at, found := slices.BinarySearchFunc(list, behind, search.Position.Compare)
		if found {
			at++
		}
		list = list[at:]
	}
	return list, true
}

// openTypes gives the types that have open records.
func (v View) openTypes() []string {
	var out []string
	for next := ""; len(out) <= maxSpans; {
		found := false
		for k := range StateOf(v).OpenTasks.From(state.OpenKey{TaskType: next}) {
			out, next, found = append(out, k.TaskType), command.Join(k.TaskType, "\x00"), true
			break
		}
		if !found {
			break
		}
	}
	return out
}
