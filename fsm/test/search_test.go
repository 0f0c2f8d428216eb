package fsm_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// searched is a State that random commands have left behind.
func searched(t *testing.T, seed uint64) *chaos {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	c.setUp()
	for range 150 {
		c.step()
	}
	for i := range 20 { // some that can be told apart
		c.do(&command.StartExecution{Name: c.names[c.r.IntN(len(c.names))], Correlation: fmt.Sprint("c", i%3),
			Priority: int32(i % 4), CreatedBy: "ann", Input: fmt.Appendf(nil, `{"order":"red shoes %d"}`, i)})
		c.now += types.Millis(c.r.IntN(2))
	}
	return c
}

// asked makes random queries that have something to do with a State.
type asked struct {
	r      *rand.Rand
	values map[search.Field][]string
	fields []search.Named
}

func askFor(r *rand.Rand, fields []search.Named, subjects []search.Subject) *asked {
	a := &asked{r: r, values: map[search.Field][]string{}, fields: fields}
	for _, f := range fields {
		a.values[f.Field] = []string{"", "nothing", "0", "123456789"}
		for range 12 {
			v := subjects[r.IntN(len(subjects))].Value(f.Field)
			text := v.Text
			if f.Kind == search.OfNumber {
				text = command.Itoa(v.Num)
			} else if f.Kind == search.OfList && len(v.List) > 0 {
				text = v.List[0]
			}
			if len(text) < 200 {
				a.values[f.Field] = append(a.values[f.Field], text)
			}
		}
	}
	return a
}

func (a *asked) value(f search.Named) string {
	if f.Field.IsBool() {
		return []string{"true", "false"}[a.r.IntN(2)]
	}
	all := a.values[f.Field]
	text := all[a.r.IntN(len(all))]
	if f.Kind == search.OfNumber && (text == "" || text == "nothing") {
		text = []string{"1.5", "-1", "2e3"}[a.r.IntN(3)]
	}
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`, `*`, `\*`).Replace(text)
	if n := len(quote); f.Kind != search.OfNumber && n > 2 && a.r.IntN(4) == 0 && !strings.ContainsAny(quote, `\`) {
		at := a.r.IntN(n)
		quote = [...]string{quote[:at] + "*", "*" + quote[at:], quote[:at] + "*" + quote[at+1:]}[a.r.IntN(3)]
	}
	return "'" + quote + "'"
}

func (a *asked) condition(depth int) string {
	if depth > 0 && a.r.IntN(2) == 0 {
		parts := make([]string, 2+a.r.IntN(2))
		for i := range parts {
			parts[i] = a.condition(depth - 1)
		}
		return "(" + strings.Join(parts, []string{" AND ", " and ", " OR "}[a.r.IntN(3)]) + ")"
	}
	f := a.fields[a.r.IntN(len(a.fields))]
	if a.r.IntN(2) == 0 { // the ones that indexes know
		f = fieldOf(a.fields, []string{"status", "workflowType", "startTime", "correlationId", "workflowId"}[a.r.IntN(5)])
	}
	switch a.r.IntN(8) {
	case 0:
		return f.Name + " IS null"
	case 1:
		return f.Name + " IN (" + a.value(f) + "," + a.value(f) + ")"
	case 2:
		return f.Name + " BETWEEN " + a.value(f) + " AND " + a.value(f)
	case 3:
		if prefix := a.value(f); f.Kind != search.OfNumber && prefix != "''" {
			return f.Name + " STARTS_WITH " + prefix
		}
	case 4, 5:
		return f.Name + []string{"!=", "<", ">", "<=", ">="}[a.r.IntN(5)] + a.value(f)
	}
	return f.Name + " = " + a.value(f)
}

func (a *asked) query() view.Query {
	q := view.Query{Where: a.condition(a.r.IntN(4)), Limit: 1 + a.r.IntN(30), Count: a.r.IntN(2) == 0}
	if a.r.IntN(4) == 0 {
		q.Where = ""
	}
	if a.r.IntN(4) == 0 {
		q.Text = []string{"*", "red", "red shoes", `"red shoes"`, "RUN*", "shoes red 1", "nothing"}[a.r.IntN(7)]
	}
	for range a.r.IntN(3) {
		if f := a.fields[a.r.IntN(len(a.fields))]; f.Kind != search.OfDocument {
			q.Sort = strings.TrimPrefix(q.Sort+"|"+f.Name+[]string{":ASC", ":DESC", ""}[a.r.IntN(3)], "|")
		}
	}
	if a.r.IntN(3) == 0 {
		q.Sort = []string{"startTime:ASC", "startTime:DESC"}[a.r.IntN(2)]
	}
	return q
}

func fieldOf(fields []search.Named, name string) search.Named {
	return fields[slices.IndexFunc(fields, func(f search.Named) bool { return f.Name == name })]
}

// scanAll is a search as one would write it without an index: everything is looked
// at, and what fits is sorted.
func scanAll(t *testing.T, q view.Query, fields []search.Named, all []search.Subject, at func(search.Subject) search.Position) []search.Position {
	t.Helper()
	hits, _, err := search.Pick(&search.Query{Where: q.Where, Text: q.Text, Limit: search.MaxPage}, fields, 0, slices.Values(all))
	if err != nil || len(hits) == search.MaxPage {
		t.Fatalf("%s: %d found, %v", q.Where, len(hits), err)
	}
	by, direction, _ := strings.Cut(q.Sort, ":")
	oldest := (by == "startTime" || by == "started") && direction != "DESC" && !strings.Contains(q.Sort, "|") && fields[0].Field != search.TaskID
	slices.SortFunc(hits, func(a, b search.Subject) int {
		for order := range strings.SplitSeq(q.Sort, "|") {
			name, direction, _ := strings.Cut(order, ":")
			if name == "" {
				break
			}
			f := fieldOf(fields, name).Field
			x, y := a.Value(f), b.Value(f)
			if x.Null != y.Null {
				if x.Null {
					return 1
				}
				return -1
			}
			c := strings.Compare(x.Text+strings.Join(x.List, ","), y.Text+strings.Join(y.List, ","))
			if c == 0 {
				c = int(max(-1, min(1, x.Num-y.Num)))
			}
			if direction == "DESC" {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		c := at(a).Compare(at(b))
		if oldest {
			c = -c
		}
		return c
	})
	var out []search.Position
	for _, x := range hits {
		out = append(out, at(x))
	}
	return out
}

// TestSearchFindsWhatAFullScanFinds compares pages, totals and orders of random
// searches on random states with a scan of everything. Shows B175 and B176.
func TestSearchFindsWhatAFullScanFinds(t *testing.T) {
	seed.SkipIfShort(t)
	first, found := seed.Of(t), 0
	for i := range seed.Runs(t, 2) {
		c := searched(t, first+i)
		v := view.Snapshot(c.a)
		var executions, tasks []search.Subject
		for _, e := range view.StateOf(v).Executions.All() {
			if e.Loaded() { // a search finds it in the archive
				continue
			}
			executions = append(executions, render.ExecutionSubject{S: view.StateOf(v), E: e})
			for _, k := range view.StateOf(v).Tasks.From(types.TaskID{Exec: e.ID}) {
				if k.ID.Exec != e.ID {
					break
				}
				tasks = append(tasks, &render.TaskSubject{S: view.StateOf(v), E: e, T: k})
			}
		}
		r := rand.New(rand.NewPCG(first+i, 9))
		a := askFor(r, search.Executions, executions)
		for range 150 {
			q := a.query()
			want := scanAll(t, q, search.Executions, executions, func(x search.Subject) search.Position {
				e := x.(render.ExecutionSubject).E
				return state.TimeKey{Created: e.Created, Exec: e.ID}.At(0)
			})
			found += len(want)
			comparePages(t, q, want, func(q view.Query) ([]search.Position, string, int, error) {
				p, err := v.Search(q)
				return positionsOf(v, p.Items), p.Next, p.Total, err
			})
		}
		a = askFor(r, search.Tasks, tasks)
		for range 100 {
			q := a.query()
			want := scanAll(t, q, search.Tasks, tasks, func(x search.Subject) search.Position {
				k := x.(*render.TaskSubject)
				return state.TimeKey{Created: k.E.Created, Exec: k.E.ID}.At(k.T.ID.Serial)
			})
			found += len(want)
			comparePages(t, q, want, func(q view.Query) ([]search.Position, string, int, error) {
				p, err := v.SearchTasks(q)
				var out []search.Position
				for _, x := range p.Items {
					e, _ := view.StateOf(v).Executions.Get(x.ID.Exec)
					out = append(out, state.TimeKey{Created: e.Created, Exec: e.ID}.At(x.ID.Serial))
				}
				return out, p.Next, p.Total, err
			})
		}
	}
	if found == 0 {
		t.Error("no search found anything")
	}
}

func positionsOf(v view.View, items []render.ExecutionInfo) (out []search.Position) {
	for _, x := range items {
		e, _ := view.StateOf(v).Executions.Get(x.ID)
		out = append(out, state.TimeKey{Created: e.Created, Exec: e.ID}.At(0))
	}
	return out
}

// comparePages walks all pages by cursor, and looks at one by its start.
func comparePages(t *testing.T, q view.Query, want []search.Position, find func(view.Query) ([]search.Position, string, int, error)) {
	t.Helper()
	var got []search.Position
	first := q
	for n := 0; ; n++ {
		items, next, total, err := find(q)
		if err != nil || len(items) > q.Limit || n > len(want)+2 {
			t.Fatalf("%+v: page %d of %d items: %v", q, n, len(items), err)
		}
		got = append(got, items...)
		if total != -1 && total != len(want) || q.Count && total != len(want) {
			t.Fatalf("%+v: got a total of %d, want %d", q, total, len(want))
		}
		if next == "" {
			break
		}
		q.After = next
	}
	if !slices.Equal(got, want) {
		at := 0
		for at < len(got) && at < len(want) && got[at] == want[at] {
			at++
		}
		t.Fatalf("%+v: got %d in pages, want %d; they differ at %d", first, len(got), len(want), at)
	}
	first.Start = len(want) / 2
	items, _, _, err := find(first)
	if rest := want[first.Start:]; err != nil || !slices.Equal(items, rest[:min(len(rest), first.Limit)]) {
		t.Fatalf("%+v: by start: got %v, want the first of %v: %v", first, items, rest, err)
	}
}

// TestSearchByTasksGivesTheirExecutions shows B176.
func TestSearchByTasksGivesTheirExecutions(t *testing.T) {
	w := newTwin(t)
	w.define(forked, twoSteps)
	id := w.start("forked", `{}`)
	w.start("two", `{}`)
	p, err := view.Snapshot(w.a).SearchByTasks(view.Query{Where: "workflowType = forked AND status IN (SCHEDULED, IN_PROGRESS)"})
	if err != nil || len(p.Items) != 1 || p.Items[0].ID != id || p.Total < 2 || len(p.Items[0].Input) != 0 {
		t.Errorf("got %+v, %v, want the execution once and the number of its open tasks", p, err)
	}
	if p, err = view.Snapshot(w.a).SearchByTasks(view.Query{Where: "workflowType = forked", Payloads: true}); err != nil || string(p.Items[0].Input) != "{}" {
		t.Errorf("got %+v, %v, want the whole execution", p, err)
	}
}

func TestSearchFindsAtOnceWhatAnEndHasCanceled(t *testing.T) {
	w := newTwin(t)
	w.define(wide(3000, wideTask))
	id := w.start("wide", `{}`)
	w.tick(0)
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id}}}}) // no work: nothing is swept
	for where, want := range map[string]int{
		"status = SCHEDULED": 0, "status IN (SCHEDULED, IN_PROGRESS) AND taskType = t": 0, "status = CANCELED AND endTime IS NOT null": 3001,
	} {
		p, err := view.Snapshot(w.a).SearchTasks(view.Query{Where: where, Limit: 1, Count: true})
		if err != nil || p.Total != want {
			t.Errorf("%s: got %d, %v, want %d", where, p.Total, err, want)
		}
	}
}

func TestSearchOverItsBudgetGoesOnByCursor(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"end","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	large := `{"text":"` + strings.Repeat("x ", 200_000) + `needle"}`
	for i := range 12 {
		w.must(&command.StartExecution{Name: "end", Input: []byte(large), Priority: int32(i)})
	}
	v := view.Snapshot(w.a)
	look := func(sort, after string) (s *search.Search, found int) {
		s, err := search.New(view.SearchQuery(&view.Query{Text: "needle", Sort: sort, Limit: 5, After: after}), search.Executions, 0, true)
		if err != nil {
			t.Fatal(err)
		}
		for range search.MaxScan - 3*(len(large)/search.SizeUnit) {
			s.Pass(search.Position{})
		}
		behind, oldest := s.From()
		s.Run(-1, view.NewTimeline(v, view.PlanSearch(v, s.Condition(), false).Spans, view.NewPastQuery(s, view.KeyAt(behind), oldest), nil).Subjects)
		for range s.Found() {
			found++
		}
		return s, found
	}
	for _, sort := range []string{"", "priority:DESC"} {
		s, got := look(sort, "")
		if !s.Partial || s.Total != -1 || got != 3 {
			t.Fatalf("sort %q: got partial %v, total %d, %d hits", sort, s.Partial, s.Total, got)
		}
		for next := s.Next(); next != ""; next = s.Next() {
			more := 0
			s, more = look(sort, next)
			got += more
		}
		if got != 12 {
			t.Errorf("sort %q: got %d in all, want 12", sort, got)
		}
	}
}

func TestWrongSearchesAreRefused(t *testing.T) {
	v := view.Snapshot(newTwin(t).a)
	first := view.Query{Where: "status = RUNNING", Limit: 1}
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	w.start("w", `{}`)
	w.start("w", `{}`)
	page, err := view.Snapshot(w.a).Search(first)
	if err != nil || page.Next == "" || page.Total != 2 {
		t.Fatalf("got %+v, %v", page, err)
	}
	for want, q := range map[string]view.Query{
		`query: at character 1: found "state", want one of workflowId, workflowType`:      {Where: "state = x"},
		`query: at character 11: found "soon", want a time: milliseconds since 1970`:      {Where: "startTime=soon"},
		`query: at character 12: found "-1h", want a number, because priority is numeric`: {Where: "priority = -1h"},
		`query: at character 9: found the end, want a value`:                              {Where: "status ="},
		`text: at character 1: found "\"x", want a quote`:                                 {Text: `"x`},
		`sort: found "nothing", want one of workflowId`:                                   {Sort: "nothing:ASC"},
		`sort: found "UP", want ASC or DESC`:                                              {Sort: "status:UP"},
		`sort: input cannot be sorted by`:                                                 {Sort: "input"},
		`limit: must be from 1 to 5000`:                                                   {Limit: 5001},
		`start: must be from 0`:                                                           {Start: -1},
		`start: cannot be combined`:                                                       {Start: 1, After: page.Next, Where: first.Where},
		`cursor: is not one`:                                                              {After: "x"},
		`cursor: is of a search with another query`:                                       {After: page.Next},
	} {
		_, err := v.Search(q)
		var r *command.Rejection
		if !errors.As(err, &r) || r.Code != command.Malformed || !strings.HasPrefix(r.Message, want) {
			t.Errorf("%+v: got %v, want %s…", q, err, want)
		}
	}
	if _, err := v.SearchTasks(view.Query{Where: "taskType = x AND priority = 1"}); err == nil {
		t.Error("a field that tasks do not have: no error")
	}
}

func TestTimesAndStatusesAreReadAsPeopleWriteThem(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	w.now = 1_800_000_000_000 // 2027-01-15 08:00 UTC
	for range 5 {
		w.start("two", `{}`)
		w.now += 3600_000
	}
	w.tick(0)
	for where, want := range map[string]int{
		"started > -90m":                                      1,
		"startTime > '-2 hours 30 minutes'":                   2,
		"startTime BETWEEN -4h30m AND -1h30m":                 3,
		"startTime < -1d":                                     0,
		"startTime >= '2027-01-15 10:00'":                     3,
		"startTime >= 2027-01-15T10:00:00Z":                   3,
		"startTime > '2027-01-15T12:30:00.500+02:00'":         2,
		"startTime > 2027-01-16":                              0,
		"def = two and status = running and started > -1h30m": 1,
		"status = Run*":                                       5,
		"status IN (completed, failed)":                       0,
		"status != running":                                   0,
	} {
		page, err := view.Snapshot(w.a).Search(view.Query{Where: where, Count: true})
		if err != nil || page.Total != want {
			t.Errorf("%s: found %d, %v; want %d", where, page.Total, err, want)
		}
	}
	if page, err := view.Snapshot(w.a).SearchTasks(view.Query{Where: "status = scheduled AND started IS null AND scheduledTime > -90m"}); err != nil || len(page.Items) != 1 {
		t.Errorf("tasks: found %d, %v; want 1", len(page.Items), err)
	}
}

// TestIndexesNarrowSearches checks that what a query says is used.
func TestIndexesNarrowSearches(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps, `{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	var id types.ExecID
	for i := range 50 {
		w.now++
		id = w.must(&command.StartExecution{Name: []string{"two", "w"}[i%2], Correlation: fmt.Sprint(i % 10)}).Exec
	}
	v := view.Snapshot(w.a)
	for where, want := range map[string]int{
		"":                             50,
		"status = RUNNING":             50,
		"status = FAILED":              0,
		"workflowType = two":           25,
		"workflowType = t*":            25,
		"workflowType STARTS_WITH 't'": 25,
		"workflowType IN (two, w, x)":  50,
		"correlationId = '3'":          5,
		"correlationId IN (3, 4)":      10,
		"correlationId = '3' AND status = RUNNING AND workflowType = w":       5,
		"workflowId = " + id.String():                                         1,
		"status = RUNNING AND workflowType = w":                               25,
		"workflowType = two OR correlationId = 3":                             30,
		"workflowType = two AND startTime > " + command.Itoa(int64(w.now-10)): 5,
		"priority = 0 AND startTime > " + command.Itoa(int64(w.now-10)):       10,
		"priority = 0 AND (correlationId = 3 OR workflowId = x)":              5,
		"priority = 0 OR correlationId = 3":                                   50,
	} {
		s, err := search.New(view.SearchQuery(&view.Query{Where: where}), search.Executions, 0, true)
		if err != nil {
			t.Fatal(err)
		}
		if got := view.PlanSearch(v, s.Condition(), false).Rows; got != want {
			t.Errorf("%s: walks %d rows, want %d", where, got, want)
		}
	}
}

func FuzzSearch(f *testing.F) {
	w := newTwin(f)
	w.define(twoSteps)
	w.start("two", `{"a":"b"}`)
	v := view.Snapshot(w.a)
	f.Add("status = RUNNING AND startTime > 1", "two", "startTime:ASC|status", "")
	f.Fuzz(func(t *testing.T, where, text, sort, after string) {
		q := view.Query{Where: where, Text: text, Sort: sort, After: after}
		if p, err := v.Search(q); err == nil && p.Total > 1 {
			t.Errorf("%d of one execution", p.Total)
		}
		if _, err := query.Parse(where); err != nil {
			if _, err := v.SearchTasks(q); err == nil {
				t.Error("a query that does not parse was answered")
			}
		}
	})
}
