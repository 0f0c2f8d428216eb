package fsm_test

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

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// outside is an in-memory archive that stores the executions that a State archives.
type outside struct{ kept map[types.ExecID]*types.Kept }

func (o *outside) take(out *state.Applied) {
	for _, id := range out.Back {
		delete(o.kept, id)
	}
	for _, l := range out.Left {
		o.kept[l.Exec] = new(view.Keeper).Keep(l)
	}
}

// Kept returns an archived execution.
func (o *outside) Kept(id types.ExecID) (*types.Kept, error) { return o.kept[id], nil }

// Count counts executions.
func (o *outside) Count(status types.Status, definition string) (n int, known bool) {
	for _, k := range o.kept {
		if (status == 0 || status == k.Status) && (definition == "" || definition == k.Definition) {
			n++
		}
	}
	return n, true
}

// Scan returns the executions that have the terms that a search needs.
func (o *outside) Scan(q view.PastQuery) view.PastCursor {
	list := slices.SortedFunc(valuesOf(o.kept), func(a, b *types.Kept) int {
		c := state.CompareTime(state.TimeKey{Created: a.Created, Exec: a.Exec}, state.TimeKey{Created: b.Created, Exec: b.Exec})
		if q.Oldest {
			c = -c
		}
		return c
	})
	list = slices.DeleteFunc(list, func(k *types.Kept) bool {
		c := state.CompareTime(state.TimeKey{Created: k.Created, Exec: k.Exec}, state.TimeKey{Created: q.BehindAt, Exec: q.Behind})
		if q.Oldest {
			c = -c
		}
		return !q.Behind.IsZero() && c <= 0 || k.Created < q.From || k.Created > q.To || !meets(k, q.Any)
	})
	return &keptList{list}
}

func valuesOf(m map[types.ExecID]*types.Kept) iter.Seq[*types.Kept] {
	return func(yield func(*types.Kept) bool) {
		for _, k := range m {
			if !yield(k) {
				return
			}
		}
	}
}

func meets(k *types.Kept, groups [][]uint64) bool {
	return k.MatchesAll || !slices.ContainsFunc(groups, func(group []uint64) bool {
		return !slices.ContainsFunc(group, func(term uint64) bool {
			return slices.Contains(k.Terms, term)
		})
	})
}

type keptList struct{ list []*types.Kept }

func (l *keptList) Next() (k *types.Kept, err error) {
	if len(l.list) > 0 {
		k, l.list = l.list[0], l.list[1:]
	}
	return k, nil
}

func (l *keptList) Close() {}

// leavers returns a State that archives executions soon after they finish, and its archive.
func leavers(t *testing.T) (*twin, *outside) {
	w := newTwin(t)
	o := &outside{kept: map[types.ExecID]*types.Kept{}}
	w.told = o.take
	w.must(&command.SetStay{For: command.MinStay})
	return w, o
}

// recall loads an archived execution into State. Like a node, it sends only the parts that are missing.
func (w *twin) recall(k *types.Kept) {
	w.t.Helper()
	v := view.Snapshot(w.a)
	for c, err := range v.RecallFrom(k, v.Recalled(k.Exec)) {
		if err != nil {
			w.t.Fatal(err)
		}
		r := w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{c}}).Results[0]
		for n := 0; n < 1000 && r.Rejection != nil && r.Rejection.Code == command.Busy; n++ { // its records are still being purged
			r = w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{c}}).Results[0]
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
	want, reads := described(view.Snapshot(w.a), id), 0
	packAll(w.a, func(b []byte) store.Spilled { return func() []byte { reads++; return b } })
	var left []*state.Left
	w.told = func(out *state.Applied) { left = append(left, out.Left...) }
	if w.apply(&command.Entry{Time: w.now + 2*command.MinStay, Work: command.MaxWork}); len(left) != 1 || reads > 0 {
		t.Fatalf("got %d that left after %d reads of records, want one after none", len(left), reads)
	}
	w.tick(0)
	if n := w.a.Tasks.Len(); n != 0 {
		t.Fatalf("got %d records in State, want none", n)
	}
	o.take(&state.Applied{Left: left}) // like a node whose disk lags
	w.blind = false
	if w.recall(o.kept[id]); described(view.Snapshot(w.a), id) != want {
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
	if out := w.apply(&command.Entry{Time: w.now + 2*command.MinStay, Work: 2 * state.Quantum}); len(out.Left) != 1 {
		t.Errorf("got %d that left with one entry, want 1", len(out.Left))
	}
	if w.tick(0); len(o.kept) != many {
		t.Errorf("got %d that have left in the end, want %d", len(o.kept), many)
	}
}

func TestEndedExecutionLeavesAndIsReadAsBefore(t *testing.T) {
	w, o := leavers(t)
	w.define(twoSteps)
	id := w.must(&command.StartExecution{Name: "two", Input: []byte(`{"p":1}`), Key: "k", Correlation: "c"}).Exec
	w.must(&command.AppendLogs{Task: types.TaskID{Exec: id, Serial: 1}, Lines: []command.LogLine{{Text: "a line"}}})
	w.complete(w.mustPoll("a"), `{"x":1}`)
	if l, ok := w.poll("b"); ok {
		w.complete(l, `{"y":2}`)
	}
	want := described(view.Snapshot(w.a), id)
	w.tick(3 * command.MinStay)
	if _, here := view.Snapshot(w.a).Execution(id); here || o.kept[id] == nil {
		t.Fatal("it is still in State, or kept by nobody")
	}
	if n := w.a.Tasks.Len() + w.a.Executions.Len() + w.a.Logs.Len() + w.a.Latest.Len() + w.a.Keys.Len() + w.a.ByTime.Len(); n != 0 {
		t.Errorf("%d rows are left of it", n)
	}
	shelf := view.Snapshot(w.a).Shelf()
	if err := shelf.Lay(o.kept[id]); err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(want, described(shelf.View(), id)); diff != "" {
		t.Errorf("it is read otherwise (-in State +kept):\n%s", diff)
	}
	w.recall(o.kept[id])
	if diff := gocmp.Diff(want, described(view.Snapshot(w.a), id)); diff != "" {
		t.Errorf("it came back as another (-before +back):\n%s", diff)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
	w.must(&command.RestartExecution{Exec: id})
	if e := w.execution(id); e.Status != types.Running {
		t.Errorf("restarted, it is %s", e.Status)
	}
}

func TestLargeExecutionIsFoundWhileItLeavesAndComesBack(t *testing.T) {
	seed.SkipIfShort(t)
	w, o := leavers(t)
	w.define(`{"name":"fan","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC",
		"inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.all}"}},{"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	id := w.start("fan", `{"all":[0`+strings.Repeat(",0", state.Quantum+100)+`]}`)
	w.settle()
	w.must(&command.TerminateExecution{Exec: id})
	w.settle()
	want, halfway := described(view.Snapshot(w.a), id), map[state.Sweep]bool{}
	w.told = func(out *state.Applied) {
		o.take(out)
		if e, ok := w.a.Executions.Get(id); ok {
			halfway[e.Sweep] = true
		}
		if v, err := view.Snapshot(w.a).With(id, o); err != nil || described(v, id) != want {
			t.Errorf("at index %d: got %.40s and %v, want it as before", w.a.Index, described(v, id), err)
		}
	}
	w.tick(3 * command.MinStay)
	w.settle()
	w.recall(o.kept[id])
	if !halfway[state.SweepPurging] || !halfway[state.SweepComing] {
		t.Errorf("got sweeps %v, want it seen halfway out and halfway in", halfway)
	}
}

func TestExecutionsLeaveAsFastAsTheyEnd(t *testing.T) {
	const each, every = 200, types.Millis(100)
	s, index, now := apply.NewState(1), uint64(0), types.Millis(1000)
	start := &command.Command{Body: &command.StartExecution{Name: "n"}}
	applyNext(s, &index, &now, &command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(`{"name":"n","version":1,"schemaVersion":2,"tasks":[
	 {"name":"a","taskReferenceName":"a","type":"NOOP"},{"name":"b","taskReferenceName":"b","type":"NOOP"}]}`)}}}})
	for range 50 {
		now += every
		applyNext(s, &index, &now, &command.Entry{Work: each / 4, Commands: slices.Repeat([]*command.Command{start}, each)})
	}
	if got := s.Executions.Len(); got < archive.ManyRest || got > archive.ManyRest+2*each {
		t.Errorf("got %d executions in State, want about %d", got, archive.ManyRest)
	}
}

func TestExecutionWithALargePayloadLeavesSoon(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	small, large := w.start("two", `{}`), w.start("two", `{}`)
	w.must(&command.UpdateTask{Exec: large, Ref: "t1", Status: types.TaskStatusCompleted, Output: ofBytes(state.LargePayload + 1)})
	w.must(&command.Bulk{Verb: command.BulkTerminate, IDs: []types.ExecID{small, large}})
	if left := w.tick(state.LongStay - 1).Left; len(left) != 0 {
		t.Fatalf("%s has left at once", left[0].Exec)
	}
	if left := w.tick(state.UsualStay/archive.StayStep + 1).Left; len(left) != 1 || left[0].Exec != large {
		t.Errorf("%d have left, want the large one", len(left))
	}
}

func TestSearchHoldsLittleOfWhatItReadsOutside(t *testing.T) {
	const many = 12
	w, o := leavers(t)
	w.define(twoSteps)
	for range many {
		w.must(&command.TerminateExecution{Exec: w.start("two", string(ofBytes(view.MaxLaid/9)))})
	}
	w.tick(2 * command.MinStay)
	for _, find := range []func(view.View, view.Query) (view.Page, error){view.View.Search, view.View.SearchByTasks} {
		page, err := find(view.Snapshot(w.a), view.Query{Past: o, Payloads: true})
		if err != nil || len(page.Items) != many || len(page.Items[0].Input) != view.MaxLaid/9 {
			t.Fatalf("got %d executions and %v, want %d with their inputs", len(page.Items), err, many)
		}
	}
	if page, _ := view.Snapshot(w.a).Search(view.Query{Past: o}); page.View.Count(0, "") == many {
		t.Error("the search holds all that it has read")
	}
}

// counted is a Past that counts a million executions of each status, and returns none of them.
type counted struct{ outside }

func (*counted) Count(types.Status, string) (int, bool) { return 1_000_000, true }

func TestWhatHasLeftIsCountedWithoutReadingIt(t *testing.T) {
	for _, where := range []string{"", "status = FAILED", "def = a", "status IN (FAILED, COMPLETED) AND def = a"} {
		got, err := view.Snapshot(apply.NewState(0)).Tally(view.Query{Where: where, Past: &counted{}})
		if err != nil || got.Partial || got.Of[types.Failed] != 1_000_000 {
			t.Errorf("%q: got %+v and %v, want a million that failed", where, got, err)
		}
	}
}

// described returns everything that readers can see of an execution.
func described(v view.View, id types.ExecID) string {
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
		met := &coverage{done: map[string]int{}, refused: map[command.Code]int{}}
		c := newChaos(t, first+i, met)
		o := c.past
		var before view.View
		var keeper view.Keeper
		c.signs, c.restoreEvery = true, 50
		c.told = func(out *state.Applied) {
			for _, l := range out.Left {
				k, shelf := keeper.Keep(l), view.Snapshot(c.a).Shelf()
				if err := shelf.Lay(k); err != nil {
					t.Fatalf("PAWL_SEED=%d index %d: %v", first+i, c.index, err)
				}
				if !slices.Equal(setOf(k.Terms), termsIn(shelf.View(), l.Exec)) {
					t.Fatalf("PAWL_SEED=%d index %d: %s is kept with other terms than it has", first+i, c.index, l.Exec)
				}
				checkChunked(t, view.Snapshot(c.a), l, k)
				if before != (view.View{}) {
					if diff := gocmp.Diff(described(before, l.Exec), described(shelf.View(), l.Exec)); diff != "" {
						t.Fatalf("PAWL_SEED=%d index %d: read otherwise (-in State +kept):\n%s", first+i, c.index, diff)
					}
				}
			}
			left += len(out.Left)
			o.take(out)
		}
		c.setUp()
		c.must(&command.SetStay{For: command.MinStay})
		if c.a.Version < command.Newest {
			c.must(&command.RaiseVersion{To: command.Newest})
		}
		for range 150 {
			before = view.View{} // these entries may change an execution before they archive it
			c.step()
			if id := c.exec(); o.kept[id] != nil && c.r.IntN(4) == 0 {
				c.recall(o.kept[id])
				back++
			}
			before = view.Snapshot(c.a)
			c.tick(300)
			if err := errors.Join(checkSignatures(c.b), o.checkAgainst(c.a)); err != nil {
				t.Fatalf("PAWL_SEED=%d index %d: %v", first+i, c.index, err)
			}
		}
		before = view.View{}
		searchPast(t, c, o)
		c.rest()
	}
	if runs > 10 && (left < 100 || back < 10) {
		t.Errorf("%d have left and %d come back", left, back)
	}
}

// termsIn returns the terms of all fields of an execution and of its tasks.
func termsIn(v view.View, id types.ExecID) []uint64 {
	var all search.Terms
	e, _ := view.StateOf(v).Find(id)
	all.Add(render.ExecutionSubject{S: view.StateOf(v), E: e}, search.Executions)
	for t := range view.StateOf(v).RecordsOf(e, 0) {
		all.Add(&render.TaskSubject{S: view.StateOf(v), E: e, T: t}, search.Tasks)
	}
	if e.IdempotencyKey != "" {
		all.AddValue(search.StartKey, state.StartKeyText(view.StateOf(v).PlanOf(e).Name, e.IdempotencyKey))
	}
	return setOf(all.List())
}

func setOf(terms []uint64) []uint64 { return slices.Compact(slices.Sorted(slices.Values(terms))) }

// checkSignatures checks the executions that a search can return. An accepted loss hides others without changing their records.
func checkSignatures(s *state.State) error {
	for id, e := range s.Executions.All() {
		if got := store.Note(s.Executions.Records, id); got != "" && !s.Hidden(e) && got != archive.Signature(s, e) {
			return fmt.Errorf("the signature of %s is out of date", id)
		}
	}
	return nil
}

// searchPast compares searches of State and the archive with searches of a State that has all executions.
func searchPast(t *testing.T, c *chaos, o *outside) {
	t.Helper()
	v, whole := view.Snapshot(c.b), view.Snapshot(c.a).Shelf()
	for _, k := range o.kept {
		if err := whole.Lay(k); err != nil {
			t.Fatal(err)
		}
	}
	all := whole.View()
	var subjects []search.Subject
	for _, e := range view.StateOf(all).Executions.All() {
		subjects = append(subjects, render.ExecutionSubject{S: view.StateOf(all), E: e})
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

func idsOf(p view.Page) (ids []string) {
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
	e, _ := w.a.Executions.Get(id)
	l := &state.Left{Exec: id, Index: w.index, Plans: archive.PlansOf(w.a, e), ChunkAbove: archive.MaxUnchunked}
	archive.CollectRows(w.a, &l.Remains, e, archive.MaxUnchunked)
	b.ReportAllocs()
	var k view.Keeper
	for b.Loop() {
		k.Keep(l)
	}
}
