package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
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

	id, parent, leaf ExecID   // the fixture's execution and its relatives
	all              []ExecID // in the order of their start
	first            TaskID   // the newest task of the step first
	continues        bool     // the function continues with new input instead of returning
	spillReads       int
	log              []any
}

func newLifecycleRig(t *testing.T, f lifecycleFixture, form storageForm) *lifecycleRig {
	w := &lifecycleRig{twin: &twin{t: t, now: 1_000_000, a: New(1)}, fixture: f, form: form, archive: &outside{kept: map[ExecID]*Kept{}}}
	w.told = w.observe
	w.watch(w.a)
	leaf := &PutDefinition{Source: workflowSource("leaf", 1, workerStep("middle", ""))}
	for _, b := range append(slices.Clone(f.setUp), leaf, f.definition(1)) {
		w.must(b)
	}
	return w
}

func (w *lifecycleRig) observe(out *Applied) {
	w.archive.take(out)
	for _, event := range out.Events {
		if event.Kind != ExecutionStarted {
			continue
		}
		w.all = append(w.all, event.Exec)
		switch x, _ := viewOf(w.a).Execution(event.Exec); x.Definition {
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
func (w *lifecycleRig) submit(b Body) Result {
	v := viewOf(w.a)
	c := w.archive.withEvidence(v, b)
	if check, ok := v.SchemaCheckOf(b); ok {
		c.Proof = check.proof(nil)
		w.note("schema check", check.Sum)
	}
	if d, ok := b.(*DeleteExecution); ok && w.archive.kept[d.Exec] != nil {
		c.Outside, _ = v.CopyEvidence(w.archive.kept[d.Exec])
	}
	w.align()
	r := w.send(c)
	w.note("response", r)
	return r
}

// operate loads the archived executions that a command needs, and reports whether State accepts the command.
func (w *lifecycleRig) operate(b Body) bool {
	_, family := Reopens(b)
	if _, deletes := b.(*DeleteExecution); len(family) == 0 && !deletes {
		w.load(w.id)
	}
	for i := 0; i < len(family); i++ {
		if !slices.Contains(family[:i], family[i]) {
			w.load(family[i])
			family = append(family, shelfOf(w.a).Relatives(family[i])...)
		}
	}
	return w.submit(b).Rejection == nil
}

func (w *lifecycleRig) load(id ExecID) {
	if k := w.archive.kept[id]; k != nil {
		w.recall(k)
	}
}

// start starts the fixture, and reports whether that has created an execution.
func (w *lifecycleRig) start(asChild bool) bool {
	before := w.id
	if asChild {
		w.must(&RegisterFunction{Name: "caller", Version: 1, Protocol: 2})
		w.parent = w.submit(&StartExecution{Name: "caller"}).Exec
	} else {
		w.submit(w.fixture.startCommand())
	}
	w.begin()
	return w.id != before
}

// begin runs the fixture up to its step middle.
func (w *lifecycleRig) begin() {
	if w.work(Running); w.fixture.started != nil {
		w.fixture.started(w)
		w.work(Running)
	}
}

// work plays the workers until no task is ready. They handle the step middle so that the fixture reaches a status.
func (w *lifecycleRig) work(goal Status) {
	for range 100 {
		for _, check := range slices.Collect(viewOf(w.a).SchemaChecks()) {
			w.submit(&AnswerSchemaCheck{Exec: check.Exec, Serial: check.Serial, Proof: check.proof(nil)})
		}
		w.lookUpKeys()
		if w.now++; w.a.agenda.Len() > 0 || w.fixture.start.Delay > 0 {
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
	if q, ok := w.a.queues.Get(w.a.queueIDs[RecallQueue]); ok && q.ready > 0 {
		w.serveLookups(w.archive)
	}
	w.align()
}

func (w *lifecycleRig) readyQueue(goal Status) (Queue, bool) {
	for _, q := range w.a.queues.All() {
		if q.ready > 0 && (q.limit != "middle" || goal != Running) {
			return q.name, true
		}
	}
	return "", false
}

func (w *lifecycleRig) handle(l Leased, goal Status) {
	w.note("lease "+l.Queue, l)
	if l.Type == "first" {
		w.first = l.Task
	}
	if w.fixture.feature == featStreams && l.Ref != def.FunctionRef {
		w.must(&AppendChunks{Task: l.Task, Lease: l.Lease, Number: 1, Chunks: chunksOf(`"a streamed chunk"`)})
	}
	switch {
	case l.Ref == def.FunctionRef:
		w.replay(l)
	case l.Queue == w.fixture.failing, l.Type == "middle" && goal == Failed:
		w.must(terminalFailure(l))
	default:
		w.complete(l, `{"receipt":"from `+l.Ref+`"}`)
	}
}

// replay runs a function that makes the calls of its program, and handles no error.
func (w *lifecycleRig) replay(l Leased) {
	page, _ := viewOf(w.a).Calls(CallQuery{Exec: l.Task.Exec})
	w.note(page)
	report := &AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Then: ThenSuspend}
	for _, c := range w.fixture.program(l.Definition, l.Input) {
		switch i := slices.IndexFunc(page.Calls, func(r RecordedCall) bool { return r.Ref == c.Ref }); {
		case i < 0:
			w.must(&AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries, Calls: []Call{c}})
			w.lookUpKeys()
			w.replay(l)
			return
		case page.Calls[i].Outcome == CallCompleted:
			continue
		case page.Calls[i].Outcome == CallCanceled:
			report.Then = ThenCanceled
		case page.Calls[i].Outcome != CallOpen:
			report.Then, report.Cause = ThenFail, c.Ref
		}
		w.must(report)
		return
	}
	if report.Then = ThenReturn; w.continues {
		report.Then, report.Payload, w.continues = ThenContinue, []byte(newFixtureInput), false
	}
	w.must(report)
}

// store puts the executions into the rig's form, and checks that they have it. Only finished executions can be archived.
func (w *lifecycleRig) store() {
	w.align()
	if w.form == formArchived {
		w.must(&SetStay{For: MinStay})
	}
	for range w.all { // A child is archived after its parent.
		w.tick(2 * longStay)
	}
	w.align()
	w.must(&SetStay{})
	switch w.form {
	case formArchived:
		if e, ok := w.a.find(w.id); (!ok || e.status.Terminal()) && (w.archive.kept[w.id] == nil || w.a.executions.Len() > 0) {
			w.t.Fatalf("got %d executions in State, want all of them archived", w.a.executions.Len())
		}
	case formSpilled:
		w.spill()
	case formRestored:
		v := w.a.View()
		restored, err := loadState(copyTables(v), v.Digest(), Loading{})
		if err != nil {
			w.t.Fatal(err)
		}
		w.a = restored
		w.watch(restored)
	}
}

func (w *lifecycleRig) spill() {
	w.a.packBy(store.Packing{Inline: 16})
	for pass := range int64(3) {
		w.a.Pack(PackStep{Now: int64(w.now) + pass, Most: 1 << 16, Urgent: true, Spill: func(b []byte) store.Spilled {
			own := slices.Clone(b)
			return func() []byte { w.spillReads++; return own }
		}})
	}
	for name, read := range map[string]func(View){
		"execution": func(v View) { v.Execution(w.id) },
		"task":      func(v View) { v.Task(w.first) },
	} {
		before := w.spillReads
		if read(w.a.View()); w.spillReads == before {
			w.t.Fatalf("the %s was not spilled", name)
		}
	}
}

// inspect logs all executions as a reader sees them, in State or in the archive.
func (w *lifecycleRig) inspect() {
	for _, id := range w.all {
		v, err := w.a.View().With(id, w.archive)
		if err != nil {
			w.t.Fatal(err)
		}
		e, ok := stateOf(v).find(id)
		if !ok {
			w.note("deleted", id)
			continue
		}
		x, _ := v.Execution(id)
		w.note(fmt.Sprint("execution ", x.Definition, " ", x.Status), x, e.trace.list(),
			slices.Collect(v.Tasks(id, 0)), slices.Collect(v.UnreadMessages(id)), slices.Collect(v.Chunks(id, 0)))
	}
	entity, _ := viewOf(w.a).Entity("E", "x")
	w.note(entity)
}
