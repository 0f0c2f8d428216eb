package fsm_test

import (
	"iter"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// twin applies entries to two machines, one of them restored from a snapshot now and
// then and with its records packed, and holds them to the same digest. Faults that the machine would roll back
// fail the test.
type twin struct {
	t      testing.TB
	a, b   *state.State
	index  uint64
	now    types.Millis
	slot   uint64
	events []command.Event
	keep   bool                     // keep events
	lax    bool                     // commands may be malformed
	seen   func(entry []byte)       // sees what is applied
	told   func(out *state.Applied) // sees what entries did
	signs  bool                     // the second machine makes signatures
	blind  bool                     // a record is wrong on purpose: no Verify
	// restoreEvery restores the second machine from a snapshot after so many entries.
	restoreEvery uint64
	keyOwners    map[command.WorkID]types.TaskID // see checkKeys
	ledger       *spanLedger                     // checks the spans, unless it is nil
	namespace    types.Namespace                 // see in
}

func newTwin(t testing.TB) *twin {
	w := &twin{t: t, now: 1_000_000, restoreEvery: 7}
	w.begin(apply.NewState(1), apply.NewState(1))
	return w
}

// begin gives both machines their first State.
func (w *twin) begin(a, b *state.State) {
	w.a = a
	w.watch(a)
	w.follow(b)
}

// follow goes on with another second machine. It packs or spills every record that rests.
func (w *twin) follow(b *state.State) {
	w.b = b
	b.Enter(w.namespace)
	w.watch(b)
	archive.ConfigurePacking(b, store.Packing{Inline: 16})
}

// aside is a Spill to other memory.
func aside(b []byte) store.Spilled {
	own := slices.Clone(b)
	return func() []byte { return own }
}

func (w *twin) watch(s *state.State) {
	s.Fault = func(v any) { w.t.Helper(); panic(v) }
}

func copyTables(v view.View) iter.Seq2[store.TableID, iter.Seq[[]byte]] {
	type table struct {
		id   store.TableID
		rows [][]byte
	}
	var all []table
	for t := range v.Tables() {
		x := table{id: t.ID}
		for row := range t.Rows {
			x.rows = append(x.rows, slices.Clone(row))
		}
		all = append(all, x)
	}
	return func(yield func(store.TableID, iter.Seq[[]byte]) bool) {
		for _, t := range all {
			if !yield(t.id, slices.Values(t.rows)) {
				return
			}
		}
	}
}

func (w *twin) apply(e *command.Entry) *state.Applied {
	w.t.Helper()
	w.index++
	if e.Time == 0 {
		e.Time = w.now
	}
	w.now = max(w.now, e.Time)
	for _, c := range e.Commands {
		if err := command.Validate(c); err != nil && !w.lax {
			w.t.Fatalf("command %T is not valid: %v", c.Body, err)
		}
	}
	bytes := w.scoped(e).AppendTo(nil)
	if w.seen != nil {
		w.seen(bytes)
	}
	executions := w.a.Executions.Len()
	out := w.applyTo(w.a, bytes)
	if w.b == nil { // The test uses a single State, without the checks below.
		if w.told != nil {
			w.told(out)
		}
		return out
	}
	other := w.applyTo(w.b, bytes)
	if w.index%5 == 0 { // Alternate between spilling single payloads and whole records.
		archive.ConfigurePacking(w.b, store.Packing{Inline: [...]int{16, state.LargePayload}[w.index%2]})
	}
	w.b.Enter(types.DefaultNamespace)
	w.b.EachSet(func(set *store.Set) bool {
		return set.Pack(store.Step{Now: int64(w.index), Most: 1 << 16, Spill: aside, Urgent: true, Idle: w.signs && !w.blind})
	})
	w.b.Enter(w.namespace)
	if w.a.Digest() != w.b.Digest() {
		w.t.Fatalf("index %d: digests differ", w.index)
	}
	if w.told != nil {
		w.told(out)
	}
	if w.blind {
		return out
	}
	w.checkKeys(out)
	if w.a.Executions.Len() < executions && w.a.Tasks.Len() < state.Quantum { // The check is too slow for a large State.
		checkNoOrphans(w.t, w.a)
	}
	if w.ledger != nil {
		w.ledger.check(w.t, w.a, out, other)
	}
	for _, end := range out.Ends {
		x, _ := view.Of(w.a).Execution(end.Exec)
		if !x.Status.Terminal() || x.Status != end.Status || x.Reason != end.Reason || !slices.Equal(x.Output, end.Output()) {
			w.t.Fatalf("index %d: the entry tells of the end %+v, and readers see %+v", w.index, end, x)
		}
	}
	if err := verify.State(w.a, verify.Touched); err != nil {
		w.t.Fatalf("index %d: %v", w.index, err)
	}
	if w.index%64 == 0 {
		for _, id := range w.a.Touched {
			if got, want := described(view.Of(w.b), id), described(view.Of(w.a), id); got != want {
				w.t.Fatalf("index %d: the spilled State returns\n%s\nwant\n%s", w.index, got, want)
			}
		}
		if err := verify.State(w.a, verify.Full); err != nil {
			w.t.Fatalf("index %d: %v", w.index, err)
		}
	}
	if w.index%w.restoreEvery == 0 {
		v := view.Snapshot(w.b)
		restored, err := apply.LoadState(copyTables(v), v.Digest(), store.Loading{Spill: aside})
		if err != nil {
			w.t.Fatalf("index %d: restore: %v", w.index, err)
		}
		w.follow(restored)
	}
	if w.keep {
		w.events = append(w.events, out.Events...)
	}
	return out
}

func (w *twin) applyTo(s *state.State, entry []byte) *state.Applied {
	w.t.Helper()
	s.Enter(types.DefaultNamespace)
	defer s.Enter(w.namespace)
	return apply.Entry(s, w.index, w.decode(entry))
}

func (w *twin) decode(b []byte) *command.Entry {
	w.t.Helper()
	e, err := command.Decode(b)
	if err != nil {
		w.t.Fatalf("decode: %v", err)
	}
	return e
}

// do applies one command with plenty of background work and gives its result.
func (w *twin) do(b command.Body) command.Result {
	w.t.Helper()
	return w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{{Body: b}}}).Results[0]
}

func (w *twin) must(b command.Body) command.Result {
	w.t.Helper()
	r := w.do(b)
	if r.Rejection != nil {
		w.t.Fatalf("%T: rejected: %v %v", b, r.Rejection, r.Rejection.Problems)
	}
	return r
}

// tick applies an entry without commands after some time.
func (w *twin) tick(d types.Millis) *state.Applied {
	w.t.Helper()
	w.now += d
	out := w.apply(&command.Entry{Work: command.MaxWork})
	for n := 0; out.More && n < 1000; n++ {
		out = w.apply(&command.Entry{Work: command.MaxWork})
	}
	return out
}

var testNode = types.NodeID{1}

// poll offers one slot to a queue and gives what it was leased.
func (w *twin) poll(q command.Queue) (command.Leased, bool) {
	w.t.Helper()
	w.slot++
	o := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: q, Worker: "w"}
	out := w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{o}})
	if len(out.Grants) == 0 {
		return command.Leased{}, false
	}
	return out.Grants[0], true
}

func (w *twin) mustPoll(q command.Queue) command.Leased {
	w.t.Helper()
	l, ok := w.poll(q)
	if !ok {
		w.t.Fatalf("nothing to lease in %s", q)
	}
	return l
}

func (w *twin) complete(l command.Leased, output string) command.Result {
	w.t.Helper()
	return w.must(&command.CompleteTask{Task: l.Task, Lease: l.Lease, Output: []byte(output)})
}

func (w *twin) define(sources ...string) {
	w.t.Helper()
	for _, s := range sources {
		w.must(&command.PutDefinition{Source: []byte(s)})
	}
}

func (w *twin) taskType(source string) {
	w.t.Helper()
	w.must(&command.PutTaskType{Source: []byte(source)})
}

func (w *twin) start(name, input string) types.ExecID {
	w.t.Helper()
	return w.must(&command.StartExecution{Name: name, Input: []byte(input)}).Exec
}

func (w *twin) execution(id types.ExecID) render.ExecutionInfo {
	w.t.Helper()
	e, ok := view.Snapshot(w.a).Execution(id)
	if !ok {
		w.t.Fatalf("execution %s is gone", id)
	}
	return e
}

// table renders the records of an execution, one a line.
func (w *twin) table(id types.ExecID) []string {
	var out []string
	for t := range view.Snapshot(w.a).Tasks(id, 0) {
		line := command.Join(command.Itoa(int64(t.Seq)), " ", t.Ref, " ", t.Status.String())
		if t.Retry > 0 {
			line = command.Join(line, " retry=", command.Itoa(int64(t.Retry)))
		}
		out = append(out, line)
	}
	return out
}

func (w *twin) wantTable(id types.ExecID, want ...string) {
	w.t.Helper()
	if got := w.table(id); !slices.Equal(got, want) {
		w.t.Fatalf("records:\ngot  %q\nwant %q", got, want)
	}
}
