package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// storageForm is the way in which a node holds an execution.
type storageForm string

const (
	formMemory   storageForm = "in memory"
	formSpilled  storageForm = "spilled"
	formArchived storageForm = "archived"
	formRestored storageForm = "restored from a snapshot"
)

// lifecycleRig plays the node and the workers of a fixture, and logs everything that a client can observe.
type lifecycleRig struct {
	*twin
	fixture lifecycleFixture
	form    storageForm
	archive *outside

	id, parent, leaf types.ExecID   // the fixture's execution and its relatives
	all              []types.ExecID // in the order of their start
	first            types.TaskID   // the newest task of the step first
	continues        bool           // the function continues with new input instead of returning
	spillReads       int
	log              []any
}

func newLifecycleRig(t *testing.T, f lifecycleFixture, form storageForm) *lifecycleRig {
	w := &lifecycleRig{twin: &twin{t: t, now: 1_000_000, a: apply.NewState(1)}, fixture: f, form: form, archive: &outside{kept: map[types.ExecID]*types.Kept{}}}
	w.told = w.observe
	w.watch(w.a)
	leaf := &command.PutDefinition{Source: workflowSource("leaf", 1, workerStep("middle", ""))}
	for _, b := range append(slices.Clone(f.setUp), leaf, f.definition(1)) {
		w.must(b)
	}
	return w
}

func (w *lifecycleRig) observe(out *state.Applied) {
	w.archive.take(out)
	for _, event := range out.Events {
		if event.Kind != command.ExecutionStarted {
			continue
		}
		w.all = append(w.all, event.Exec)
		switch x, _ := view.Of(w.a).Execution(event.Exec); x.Definition {
		case "leaf":
			w.leaf = x.ID
		case w.fixture.definitionName():
			if w.id = x.ID; x.DelayedUntil != 0 {
				w.note("delayed", x.DelayedUntil)
			}
		}
	}
	for _, span := range out.Spans {
		w.note("span ", span)
	}
}

func (w *lifecycleRig) note(values ...any) { w.log = append(w.log, values...) }

// align skips log indexes, so that the extra entries of an archived run do not change later ids and leases.
func (w *lifecycleRig) align() { w.index += 64 - w.index%64 }

// submit proposes a command with the schema proof and the archive evidence that a node attaches.
func (w *lifecycleRig) submit(b command.Body) command.Result {
	v := view.Of(w.a)
	c := w.archive.withEvidence(v, b)
	if check, ok := v.SchemaCheckOf(b); ok {
		c.Proof = check.Proof(nil)
		w.note("schema check", check.Sum)
	}
	if d, ok := b.(*command.DeleteExecution); ok && w.archive.kept[d.Exec] != nil {
		c.Outside, _ = v.CopyEvidence(w.archive.kept[d.Exec])
	}
	w.align()
	r := w.send(c)
	w.note("response", r)
	return r
}

// operate loads the archived executions that a command needs, and reports whether State accepts the command.
func (w *lifecycleRig) operate(b command.Body) bool {
	_, family := command.Reopens(b)
	if _, deletes := b.(*command.DeleteExecution); len(family) == 0 && !deletes {
		w.load(w.id)
	}
	for i := 0; i < len(family); i++ {
		if !slices.Contains(family[:i], family[i]) {
			w.load(family[i])
			family = append(family, view.ShelfOf(w.a).Relatives(family[i])...)
		}
	}
	return w.submit(b).Rejection == nil
}

func (w *lifecycleRig) load(id types.ExecID) {
	if k := w.archive.kept[id]; k != nil {
		w.recall(k)
	}
}

// start starts the fixture, and reports whether that has created an execution.
func (w *lifecycleRig) start(asChild bool) bool {
	before := w.id
	if asChild {
		w.must(&command.RegisterFunction{Name: "caller", Version: 1, Protocol: 2})
		w.parent = w.submit(&command.StartExecution{Name: "caller"}).Exec
	} else {
		w.submit(w.fixture.startCommand())
	}
	w.begin()
	return w.id != before
}

// begin runs the fixture up to its step middle.
func (w *lifecycleRig) begin() {
	if w.work(types.Running); w.fixture.started != nil {
		w.fixture.started(w)
		w.work(types.Running)
	}
}

// work plays the workers until no task is ready. They handle the step middle so that the fixture reaches a status.
func (w *lifecycleRig) work(goal types.Status) {
	for range 100 {
		for _, check := range slices.Collect(view.Of(w.a).SchemaChecks()) {
			w.submit(&command.AnswerSchemaCheck{Exec: check.Exec, Serial: check.Serial, Proof: check.Proof(nil)})
		}
		w.lookUpKeys()
		if w.now++; w.a.Agenda.Len() > 0 || w.fixture.start.Delay > 0 {
			w.align()
			w.tick(0)
		}
		q, ok := w.readyQueue(goal)
		if !ok {
			return
		}
		w.align()
		w.slot = w.index
		w.handle(w.mustPoll(q), goal)
	}
	w.t.Fatal("the workers never became idle")
}

// lookUpKeys plays the built-in worker that searches the archive.
func (w *lifecycleRig) lookUpKeys() {
	if q, ok := w.a.Queues.Get(w.a.QueueIDs[command.RecallQueue]); ok && q.Ready > 0 {
		w.serveLookups(w.archive)
	}
	w.align()
}

func (w *lifecycleRig) readyQueue(goal types.Status) (command.Queue, bool) {
	for _, q := range w.a.Queues.All() {
		if q.Ready > 0 && (q.Limit != "middle" || goal != types.Running) {
			return q.Name, true
		}
	}
	return "", false
}

func (w *lifecycleRig) handle(l command.Leased, goal types.Status) {
	w.note("lease "+l.Queue, l)
	if l.Type == "first" {
		w.first = l.Task
	}
	if w.fixture.feature == apply.FeatStreams && l.Ref != def.FunctionRef {
		w.must(&command.AppendChunks{Task: l.Task, Lease: l.Lease, Number: 1, Chunks: chunksOf(`"a streamed chunk"`)})
	}
	switch {
	case l.Ref == def.FunctionRef:
		w.replay(l)
	case l.Queue == w.fixture.failing, l.Type == "middle" && goal == types.Failed:
		w.must(terminalFailure(l))
	default:
		w.complete(l, `{"receipt":"from `+l.Ref+`"}`)
	}
}

// replay runs a function that makes the calls of its program, and handles no error.
func (w *lifecycleRig) replay(l command.Leased) {
	page, _ := view.Of(w.a).Calls(view.CallQuery{Exec: l.Task.Exec})
	w.note(page)
	report := &command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Then: command.ThenSuspend}
	for _, c := range w.fixture.program(l.Definition, l.Input) {
		switch i := slices.IndexFunc(page.Calls, func(r state.RecordedCall) bool { return r.Ref == c.Ref }); {
		case i < 0:
			w.must(&command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Calls: []command.Call{c}})
			w.lookUpKeys()
			w.replay(l)
			return
		case page.Calls[i].Outcome == state.CallCompleted:
			continue
		case page.Calls[i].Outcome == state.CallCanceled:
			report.Then = command.ThenCanceled
		case page.Calls[i].Outcome != state.CallOpen:
			report.Then, report.Cause = command.ThenFail, c.Ref
		}
		w.must(report)
		return
	}
	if report.Then = command.ThenReturn; w.continues {
		report.Then, report.Payload, w.continues = command.ThenContinue, []byte(newFixtureInput), false
	}
	w.must(report)
}

// store puts the executions into the rig's form, and checks that they have it. Only finished executions can be archived.
func (w *lifecycleRig) store() {
	w.align()
	if w.form == formArchived {
		w.must(&command.SetStay{For: command.MinStay})
	}
	for range w.all { // A child is archived after its parent.
		w.tick(2 * state.LongStay)
	}
	w.align()
	w.must(&command.SetStay{})
	switch w.form {
	case formArchived:
		if e, ok := w.a.Find(w.id); (!ok || e.Status.Terminal()) && (w.archive.kept[w.id] == nil || w.a.Executions.Len() > 0) {
			w.t.Fatalf("got %d executions in State, want all of them archived", w.a.Executions.Len())
		}
	case formSpilled:
		w.spill()
	case formRestored:
		v := view.Snapshot(w.a)
		restored, err := apply.LoadState(copyTables(v), v.Digest(), store.Loading{})
		if err != nil {
			w.t.Fatal(err)
		}
		w.a = restored
		w.watch(restored)
	}
}

func (w *lifecycleRig) spill() {
	archive.ConfigurePacking(w.a, store.Packing{Inline: 16})
	for pass := range int64(3) {
		w.a.Pack(store.Step{Now: int64(w.now) + pass, Most: 1 << 16, Urgent: true, Spill: func(b []byte) store.Spilled {
			own := slices.Clone(b)
			return func() []byte { w.spillReads++; return own }
		}})
	}
	for name, read := range map[string]func(view.View){
		"execution": func(v view.View) { v.Execution(w.id) },
		"task":      func(v view.View) { v.Task(w.first) },
	} {
		before := w.spillReads
		if read(view.Snapshot(w.a)); w.spillReads == before {
			w.t.Fatalf("the %s was not spilled", name)
		}
	}
}

// inspect logs all executions as a reader sees them, in State or in the archive.
func (w *lifecycleRig) inspect() {
	for _, id := range w.all {
		v, err := view.Snapshot(w.a).With(id, w.archive)
		if err != nil {
			w.t.Fatal(err)
		}
		e, ok := view.StateOf(v).Find(id)
		if !ok {
			w.note("deleted", id)
			continue
		}
		x, _ := v.Execution(id)
		w.note(fmt.Sprint("execution ", x.Definition, " ", x.Status), x, e.Trace.List(),
			slices.Collect(v.Tasks(id, 0)), slices.Collect(v.UnreadMessages(id)), slices.Collect(v.Chunks(id, 0)))
	}
	entity, _ := view.Of(w.a).Entity("E", "x")
	w.note(entity)
}
