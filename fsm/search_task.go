package fsm

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
)

// TaskHit is a task that was found, with what its execution says.
type TaskHit struct {
	TaskInfo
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
	s, err := search.New(q.plain(), search.Tasks, int64(v.Time()), false)
	if err != nil {
		return TaskPage{}, wrongQuery(err)
	}
	x := &taskSearch{Search: s, v: v, access: v.plan(s.Condition(), true), past: q.Past, line: &timeline{v: v}}
	if err := s.Run(-1, x.tasks); err != nil {
		return TaskPage{}, err
	}
	l := x.line
	page := TaskPage{Total: s.Total, Partial: s.Partial, Next: s.Next(), View: v}
	for at := range s.Found() {
		e, ok := l.find(keyAt(at).exec)
		if !ok { // it has expired since
			continue
		}
		v, page.View = l.view(), l.view()
		t := stateOf(v).taskAt(e, at.Serial)
		found := TaskHit{TaskInfo: stateOf(v).brief(e, t), Definition: stateOf(v).planOf(e).Name, Correlation: e.corr, Priority: int32(e.priority)}
		if q.Payloads {
			found.Input, found.Output = stateOf(v).masked(e, stateOf(v).shownJSON(e, t)), stateOf(v).masked(e, stateOf(v).render(e, t.output))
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
	seen := map[ExecID]bool{}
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
	v      View
	access accessPath
	past   Past
	line   *timeline // finds again what the search has been given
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
	for i := range s.access.spans {
		s.access.spans[i].hi = min(s.access.spans[i].hi, hi)
	}
	past := s.past
	if wantsOpen(s.Condition()) {
		past = nil // nothing is open there
	}
	q := pastQuery(s.Search, keyAt(behind), false)
	q.To = min(q.To, hi)
	l := s.v.timeline(s.access.spans, q, past)
	defer l.close()
	s.line = l
	if behind.Serial != 0 {
		e, ok := l.find(keyAt(behind).exec)
		if ok && !s.recordsOf(l.view(), e, behind.Serial+1, yield) {
			return
		}
	}
	for k, e, ok := l.take(); ok; k, e, ok = l.take() {
		if e.endTime != 0 && e.endTime < lo { // nothing in it began as late as that
			if s.Spent() {
				return
			}
			s.Pass(k.at(0))
		} else if !s.recordsOf(l.view(), e, 1, yield) {
			return
		}
	}
}

func (s *taskSearch) recordsOf(v View, e *execution, from uint32, yield yieldSubject) bool {
	s.Pass(search.Position{})
	k := timeKey{created: e.created, exec: e.id}
	for t := range stateOf(v).recordsOf(e, from) {
		if !yield(k.at(t.id.Serial), &taskSubject{s: stateOf(v), e: e, t: t}) {
			return false
		}
	}
	return true
}

func (s *taskSearch) yieldTask(at search.Position, yield yieldSubject) bool {
	e, ok := stateOf(s.v).executions.Get(keyAt(at).exec)
	if !ok {
		return true
	}
	t, ok := stateOf(s.v).shownRecord(e, at.Serial)
	return !ok || yield(at, &taskSubject{s: stateOf(s.v), e: e, t: t})
}

// open lists the open records of the types that the query wants, in the order of the
// search, if the query wants no other and they are fewer than what else there is.
func (s *taskSearch) open(behind search.Position) ([]search.Position, bool) {
	if !wantsOpen(s.Condition()) {
		return nil, false
	}
	tree := stateOf(s.v).openTasks
	types, named := wantedTypes(s.Condition())
	if !named {
		types = s.v.openTypes()
	}
	rows := 0
	for _, name := range types {
		rows += tree.Rank(openKey{taskType: name, task: TaskID{Exec: newestExec}}) - tree.Rank(openKey{taskType: name})
	}
	if rows > search.MaxScan || len(types) > maxSpans || s.access.rows < rows {
		return nil, false
	}
	list := make([]search.Position, 0, rows)
	for _, name := range types {
		for k := range tree.From(openKey{taskType: name}) {
			if k.taskType != name {
				break
			}
			if e, ok := stateOf(s.v).find(k.task.Exec); ok {
				list = append(list, timeKey{created: e.created, exec: e.id}.at(k.task.Serial))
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
		for k := range stateOf(v).openTasks.From(openKey{taskType: next}) {
			out, next, found = append(out, k.taskType), join(k.taskType, "\x00"), true
			break
		}
		if !found {
			break
		}
	}
	return out
}

// partsOf gives the conditions that all have to hold.
func partsOf(c *search.Condition) []search.Condition {
	if c.Op == query.And {
		return c.Kids
	}
	return []search.Condition{*c}
}

// wantsOpen reports whether only open records satisfy c.
func wantsOpen(c *search.Condition) bool {
	for _, part := range partsOf(c) {
		if part.RequiresStall() {
			return true
		}
		if part.Field != search.Status {
			continue
		}
		texts, ok := textsOf(&part)
		if ok && !slices.ContainsFunc(texts, func(text string) bool {
			status, known := ParseTaskStatus(text)
			return known && status.Terminal()
		}) {
			return true
		}
	}
	return false
}

func wantedTypes(c *search.Condition) ([]string, bool) {
	for _, part := range partsOf(c) {
		if part.Field == search.TaskType {
			if texts, ok := textsOf(&part); ok {
				return texts, true
			}
		}
	}
	return nil, false
}

// taskTimes gives the latest start of an execution whose records satisfy c, and the
// earliest end.
func taskTimes(c *search.Condition) (lo, hi Millis) {
	lo, hi = firstTime, lastTime
	for _, part := range partsOf(c) {
		if part.Kind != search.OfNumber || len(part.Values) == 0 || !part.Values[0].Whole {
			continue
		}
		began := part.Field == search.Scheduled || part.Field == search.Start
		if !began && part.Field != search.End && part.Field != search.Update {
			continue
		}
		first, last := Millis(part.Values[0].Num), Millis(part.Values[len(part.Values)-1].Num)
		switch part.Op {
		case query.Less, query.LessOrEqual:
			hi = min(hi, first)
		case query.Equal:
			lo, hi = laterIf(began, lo, first), min(hi, first)
		case query.Greater, query.GreaterOrEqual:
			lo = laterIf(began, lo, first)
		case query.Between:
			lo = laterIf(began, lo, first)
			if part.Values[1].Whole {
				hi = min(hi, last)
			}
		}
	}
	return lo, hi
}

func laterIf(ok bool, a, b Millis) Millis {
	if ok {
		return max(a, b)
	}
	return a
}

// recordsOf gives the records of an execution from a serial on, in the order in which
// they were made. It is the one way by which readers see records.
func (s *State) recordsOf(e *execution, from uint32) iter.Seq[*task] {
	return func(yield func(*task) bool) {
		for k, t := range s.tasks.From(TaskID{Exec: e.id, Serial: from}) {
			if k.Exec != e.id {
				return
			}
			if !s.hides(e, k.Serial) && !yield(t) {
				return
			}
		}
	}
}

// shownRecord gives one record as readers see it.
func (s *State) shownRecord(e *execution, serial uint32) (*task, bool) {
	return s.findTask(TaskID{Exec: e.id, Serial: serial})
}
