package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// outside is an in-memory archive that stores the executions that a State archives.
type outside struct{ kept map[ExecID]*Kept }

func (o *outside) take(out *Applied) {
	for _, id := range out.Back {
		delete(o.kept, id)
	}
	for _, l := range out.Left {
		o.kept[l.Exec] = new(Keeper).Keep(l)
	}
}

// Kept returns an archived execution.
func (o *outside) Kept(id ExecID) (*Kept, error) { return o.kept[id], nil }

// Count counts executions.
func (o *outside) Count(status Status, definition string) (n int, known bool) {
	for _, k := range o.kept {
		if (status == 0 || status == k.Status) && (definition == "" || definition == k.Definition) {
			n++
		}
	}
	return n, true
}

// Scan returns the executions that have the terms that a search needs.
func (o *outside) Scan(q PastQuery) PastCursor {
	list := slices.SortedFunc(valuesOf(o.kept), func(a, b *Kept) int {
		c := compareTime(timeKey{a.Created, a.Exec}, timeKey{b.Created, b.Exec})
		if q.Oldest {
			c = -c
		}
		return c
	})
	list = slices.DeleteFunc(list, func(k *Kept) bool {
		c := compareTime(timeKey{k.Created, k.Exec}, timeKey{q.BehindAt, q.Behind})
		if q.Oldest {
			c = -c
		}
		return !q.Behind.IsZero() && c <= 0 || k.Created < q.From || k.Created > q.To || !meets(k, q.Any)
	})
	return &keptList{list}
}

func valuesOf(m map[ExecID]*Kept) iter.Seq[*Kept] {
	return func(yield func(*Kept) bool) {
		for _, k := range m {
			if !yield(k) {
				return
			}
		}
	}
}

func meets(k *Kept, groups [][]uint64) bool {
	return k.MatchesAll || !slices.ContainsFunc(groups, func(group []uint64) bool {
		return !slices.ContainsFunc(group, func(term uint64) bool {
			return slices.Contains(k.Terms, term)
		})
	})
}

type keptList struct{ list []*Kept }

func (l *keptList) Next() (k *Kept, err error) {
	if len(l.list) > 0 {
		k, l.list = l.list[0], l.list[1:]
	}
	return k, nil
}

func (l *keptList) Close() {}

// leavers returns a State that archives executions soon after they finish, and its archive.
func leavers(t *testing.T) (*twin, *outside) {
	w := newTwin(t)
	o := &outside{kept: map[ExecID]*Kept{}}
	w.told = o.take
	w.must(&SetStay{For: MinStay})
	return w, o
}

// recall loads an archived execution into State. Like a node, it sends only the parts that are missing.
func (w *twin) recall(k *Kept) {
	w.t.Helper()
	v := w.a.View()
	for c, err := range v.RecallFrom(k, v.Recalled(k.Exec)) {
		if err != nil {
			w.t.Fatal(err)
		}
		r := w.apply(&Entry{Work: MaxWork, Commands: []*Command{c}}).Results[0]
		for n := 0; n < 1000 && r.Rejection != nil && r.Rejection.Code == Busy; n++ { // its records are still being purged
			r = w.apply(&Entry{Work: MaxWork, Commands: []*Command{c}}).Results[0]
		}
		if r.Rejection != nil {
			w.t.Fatalf("index %d: %v", w.index, r.Rejection)
		}
	}
}

const longLoop = `{"name":"w","version":1,"schemaVersion":2,"outputParameters":{"done":true},"tasks":[{"name":"l","taskReferenceName":"l",
 "type":"DO_WHILE","loopCondition":"$.l.iteration < 3000","loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}]}`

func TestLongLoopLeavesWithoutBeingReadAndComesBack(t *testing.T) {
	seed.SkipIfShort(t)
	w, o := leavers(t)
	w.blind = true // Verify would read every record
	w.define(longLoop)
	id := w.start("w", `{}`)
	w.tick(0)
	want, reads := described(w.a.View(), id), 0
	w.a.packAll(func(b []byte) store.Spilled { return func() []byte { reads++; return b } })
	var left []*Left
	w.told = func(out *Applied) { left = append(left, out.Left...) }
	if w.apply(&Entry{Time: w.now + 2*MinStay, Work: MaxWork}); len(left) != 1 || reads > 0 {
		t.Fatalf("got %d that left after %d reads of records, want one after none", len(left), reads)
	}
	w.tick(0)
	if n := w.a.tasks.Len(); n != 0 {
		t.Fatalf("got %d records in State, want none", n)
	}
	o.take(&Applied{Left: left}) // like a node whose disk lags
	w.blind = false
	if w.recall(o.kept[id]); described(w.a.View(), id) != want {
		t.Error("it has come back otherwise")
	}
}

// The archiver holds in memory all executions that one entry archives.
func TestLongLoopsLeaveOneAfterTheOther(t *testing.T) {
	const many = 4
	w, o := leavers(t)
	w.blind = true
	w.define(longLoop)
	for range many {
		w.start("w", `{}`)
	}
	w.tick(0)
	if out := w.apply(&Entry{Time: w.now + 2*MinStay, Work: 2 * quantum}); len(out.Left) != 1 {
		t.Errorf("got %d that left with one entry, want 1", len(out.Left))
	}
	if w.tick(0); len(o.kept) != many {
		t.Errorf("got %d that have left in the end, want %d", len(o.kept), many)
	}
}

func TestEndedExecutionLeavesAndIsReadAsBefore(t *testing.T) {
	w, o := leavers(t)
	w.define(twoSteps)
	id := w.must(&StartExecution{Name: "two", Input: []byte(`{"p":1}`), Key: "k", Correlation: "c"}).Exec
	w.must(&AppendLogs{Task: TaskID{Exec: id, Serial: 1}, Lines: []LogLine{{Text: "a line"}}})
	w.complete(w.mustPoll("a"), `{"x":1}`)
	if l, ok := w.poll("b"); ok {
		w.complete(l, `{"y":2}`)
	}
	want := described(w.a.View(), id)
	w.tick(3 * MinStay)
	if _, here := w.a.View().Execution(id); here || o.kept[id] == nil {
		t.Fatal("it is still in State, or kept by nobody")
	}
	if n := w.a.tasks.Len() + w.a.executions.Len() + w.a.logs.Len() + w.a.latest.Len() + w.a.keys.Len() + w.a.byTime.Len(); n != 0 {
		t.Errorf("%d rows are left of it", n)
	}
	shelf := w.a.View().Shelf()
	if err := shelf.Lay(o.kept[id]); err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(want, described(shelf.View(), id)); diff != "" {
		t.Errorf("it is read otherwise (-in State +kept):\n%s", diff)
	}
	w.recall(o.kept[id])
	if diff := gocmp.Diff(want, described(w.a.View(), id)); diff != "" {
		t.Errorf("it came back as another (-before +back):\n%s", diff)
	}
	if err := w.a.Verify(Full); err != nil {
		t.Error(err)
	}
	w.must(&RestartExecution{Exec: id})
	if e := w.execution(id); e.Status != Running {
		t.Errorf("restarted, it is %s", e.Status)
	}
}

func TestLargeExecutionIsFoundWhileItLeavesAndComesBack(t *testing.T) {
	seed.SkipIfShort(t)
	w, o := leavers(t)
	w.define(`{"name":"fan","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC",
		"inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.all}"}},{"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	id := w.start("fan", `{"all":[0`+strings.Repeat(",0", quantum+100)+`]}`)
	w.settle()
	w.must(&TerminateExecution{Exec: id})
	w.settle()
	want, halfway := described(w.a.View(), id), map[sweep]bool{}
	w.told = func(out *Applied) {
		o.take(out)
		if e, ok := w.a.executions.Get(id); ok {
			halfway[e.sweep] = true
		}
		if v, err := w.a.View().With(id, o); err != nil || described(v, id) != want {
			t.Errorf("at index %d: got %.40s and %v, want it as before", w.a.index, described(v, id), err)
		}
	}
	w.tick(3 * MinStay)
	w.settle()
	w.recall(o.kept[id])
	if !halfway[sweepPurging] || !halfway[sweepComing] {
		t.Errorf("got sweeps %v, want it seen halfway out and halfway in", halfway)
	}
}

func TestExecutionsLeaveAsFastAsTheyEnd(t *testing.T) {
	const each, every = 200, Millis(100)
	s, index, now := New(1), uint64(0), Millis(1000)
	start := &Command{Body: &StartExecution{Name: "n"}}
	apply(s, &index, &now, &Entry{Commands: []*Command{{Body: &PutDefinition{Source: []byte(`{"name":"n","version":1,"schemaVersion":2,"tasks":[
	 {"name":"a","taskReferenceName":"a","type":"NOOP"},{"name":"b","taskReferenceName":"b","type":"NOOP"}]}`)}}}})
	for range 50 {
		now += every
		apply(s, &index, &now, &Entry{Work: each / 4, Commands: slices.Repeat([]*Command{start}, each)})
	}
	if got := s.executions.Len(); got < manyRest || got > manyRest+2*each {
		t.Errorf("got %d executions in State, want about %d", got, manyRest)
	}
}

func TestExecutionWithALargePayloadLeavesSoon(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	small, large := w.start("two", `{}`), w.start("two", `{}`)
	w.must(&UpdateTask{Exec: large, Ref: "t1", Status: TaskStatusCompleted, Output: ofBytes(largePayload + 1)})
	w.must(&Bulk{Verb: BulkTerminate, IDs: []ExecID{small, large}})
	if left := w.tick(longStay - 1).Left; len(left) != 0 {
		t.Fatalf("%s has left at once", left[0].Exec)
	}
	if left := w.tick(usualStay/stayStep + 1).Left; len(left) != 1 || left[0].Exec != large {
		t.Errorf("%d have left, want the large one", len(left))
	}
}

func TestSearchHoldsLittleOfWhatItReadsOutside(t *testing.T) {
	const many = 12
	w, o := leavers(t)
	w.define(twoSteps)
	for range many {
		w.must(&TerminateExecution{Exec: w.start("two", string(ofBytes(maxLaid/9)))})
	}
	w.tick(2 * MinStay)
	for _, find := range []func(View, Query) (Page, error){View.Search, View.SearchByTasks} {
		page, err := find(w.a.View(), Query{Past: o, Payloads: true})
		if err != nil || len(page.Items) != many || len(page.Items[0].Input) != maxLaid/9 {
			t.Fatalf("got %d executions and %v, want %d with their inputs", len(page.Items), err, many)
		}
	}
	if page, _ := w.a.View().Search(Query{Past: o}); page.View.Count(0, "") == many {
		t.Error("the search holds all that it has read")
	}
}

// counted is a Past that counts a million executions of each status, and returns none of them.
type counted struct{ outside }

func (*counted) Count(Status, string) (int, bool) { return 1_000_000, true }

func TestWhatHasLeftIsCountedWithoutReadingIt(t *testing.T) {
	for _, where := range []string{"", "status = FAILED", "def = a", "status IN (FAILED, COMPLETED) AND def = a"} {
		got, err := New(0).View().Tally(Query{Where: where, Past: &counted{}})
		if err != nil || got.Partial || got.Of[Failed] != 1_000_000 {
			t.Errorf("%q: got %+v and %v, want a million that failed", where, got, err)
		}
	}
}

// described returns everything that readers can see of an execution.
func described(v View, id ExecID) string {
	e, ok := v.Execution(id)
	text := fmt.Sprintf("%v %+v\n", ok, e)
	for t := range v.Tasks(id, 0) {
		text += fmt.Sprintf("%+v\n", t)
		for l := range v.Logs(t.ID) {
			text += fmt.Sprintf("  %+v\n", l)
		}
	}
	for c := range v.Chunks(id, 0) {
		text += fmt.Sprintf("%+v\n", c)
	}
	return text
}

// TestRandomDepartures runs random histories that archive executions after a second, and restores some of them.
// Lookups by id and random searches must return the same results as without archiving.
func TestRandomDepartures(t *testing.T) {
	seed.SkipIfShort(t)
	first, runs := seed.Of(t), seed.Runs(t, 30)
	left, back := 0, 0
	for i := range runs {
		met := &coverage{done: map[string]int{}, refused: map[Code]int{}}
		c := newChaos(t, first+i, met)
		o := c.past
		var before View
		var keeper Keeper
		c.signs, c.restoreEvery = true, 50
		c.told = func(out *Applied) {
			for _, l := range out.Left {
				k, shelf := keeper.Keep(l), c.a.View().Shelf()
				if err := shelf.Lay(k); err != nil {
					t.Fatalf("PAWL_SEED=%d index %d: %v", first+i, c.index, err)
				}
				if !slices.Equal(setOf(k.Terms), termsIn(shelf.View(), l.Exec)) {
					t.Fatalf("PAWL_SEED=%d index %d: %s is kept with other terms than it has", first+i, c.index, l.Exec)
				}
				checkChunked(t, c.a.View(), l, k)
				if before != (View{}) {
					if diff := gocmp.Diff(described(before, l.Exec), described(shelf.View(), l.Exec)); diff != "" {
						t.Fatalf("PAWL_SEED=%d index %d: read otherwise (-in State +kept):\n%s", first+i, c.index, diff)
					}
				}
			}
			left += len(out.Left)
			o.take(out)
		}
		c.setUp()
		c.must(&SetStay{For: MinStay})
		if c.a.version < Newest {
			c.must(&RaiseVersion{To: Newest})
		}
		for range 150 {
			before = View{} // these entries may change an execution before they archive it
			c.step()
			if id := c.exec(); o.kept[id] != nil && c.r.IntN(4) == 0 {
				c.recall(o.kept[id])
				back++
			}
			before = c.a.View()
			c.tick(300)
			if err := errors.Join(checkSignatures(c.b), o.checkAgainst(c.a)); err != nil {
				t.Fatalf("PAWL_SEED=%d index %d: %v", first+i, c.index, err)
			}
		}
		before = View{}
		searchPast(t, c, o)
		c.rest()
	}
	if runs > 10 && (left < 100 || back < 10) {
		t.Errorf("%d have left and %d come back", left, back)
	}
}

// termsIn returns the terms of all fields of an execution and of its tasks.
func termsIn(v View, id ExecID) []uint64 {
	var all search.Terms
	e, _ := stateOf(v).find(id)
	all.Add(executionSubject{s: stateOf(v), e: e}, search.Executions)
	for t := range stateOf(v).recordsOf(e, 0) {
		all.Add(&taskSubject{s: stateOf(v), e: e, t: t}, search.Tasks)
	}
	if e.idempotencyKey != "" {
		all.AddValue(search.StartKey, startKeyText(stateOf(v).planOf(e).Name, e.idempotencyKey))
	}
	return setOf(all.List())
}

func setOf(terms []uint64) []uint64 { return slices.Compact(slices.Sorted(slices.Values(terms))) }

// checkSignatures checks the executions that a search can return. An accepted loss hides others without changing their records.
func checkSignatures(s *State) error {
	for id, e := range s.executions.All() {
		if got := store.Note(s.executions.Records, id); got != "" && !s.hidden(e) && got != s.signature(e) {
			return fmt.Errorf("the signature of %s is out of date", id)
		}
	}
	return nil
}

// searchPast compares searches of State and the archive with searches of a State that has all executions.
func searchPast(t *testing.T, c *chaos, o *outside) {
	t.Helper()
	v, whole := c.b.View(), c.a.View().Shelf()
	for _, k := range o.kept {
		if err := whole.Lay(k); err != nil {
			t.Fatal(err)
		}
	}
	all := whole.View()
	var subjects []search.Subject
	for _, e := range stateOf(all).executions.All() {
		subjects = append(subjects, executionSubject{s: stateOf(all), e: e})
	}
	ask := askFor(rand.New(rand.NewPCG(c.index, 2)), search.Executions, subjects)
	for range 60 {
		q := ask.query()
		want, err := all.Search(q)
		q.Past = o
		got, err2 := v.Search(q)
		if cmp.Or(err, err2) != nil {
			if fmt.Sprint(err) != fmt.Sprint(err2) {
				t.Fatalf("%+v: got %v, want %v", q, err2, err)
			}
			continue
		}
		if diff := gocmp.Diff(idsOf(want), idsOf(got)); diff != "" {
			t.Fatalf("%+v finds others (-in one State +in two places):\n%s", q, diff)
		}
		if got.Total >= 0 && want.Total >= 0 && got.Total != want.Total {
			t.Fatalf("%+v: total %d, want %d", q, got.Total, want.Total)
		}
	}
}

func idsOf(p Page) (ids []string) {
	for _, e := range p.Items {
		ids = append(ids, e.ID.String())
	}
	return ids
}

// BenchmarkKeep measures the work of each node to archive an execution of three steps.
func BenchmarkKeep(b *testing.B) {
	w := newTwin(b)
	w.define(`{"name":"three","version":1,"schemaVersion":2,"tasks":[
 {"name":"a","taskReferenceName":"t1","type":"SIMPLE","inputParameters":{"p":"${workflow.input.p}"}},
 {"name":"a","taskReferenceName":"t2","type":"SIMPLE","inputParameters":{"p":"${t1.output.p}"}},
 {"name":"a","taskReferenceName":"t3","type":"SIMPLE","inputParameters":{"p":"${t2.output.p}"}}]}`)
	id := w.start("three", `{"p":"`+strings.Repeat("some words ", 22)+`"}`)
	for range 3 {
		w.complete(w.mustPoll("a"), `{"p":"`+strings.Repeat("some words ", 22)+`"}`)
	}
	e, _ := w.a.executions.Get(id)
	l := &Left{Exec: id, index: w.index, plans: w.a.plansOf(e), chunkAbove: maxUnchunked}
	w.a.collectRows(&l.remains, e, maxUnchunked)
	b.ReportAllocs()
	var k Keeper
	for b.Loop() {
		k.Keep(l)
	}
}
