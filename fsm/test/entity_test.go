package fsm_test

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// entityRig has the entity type E with the methods m and n, and the function f.
type entityRig struct{ *twin }

func registerMethodOfE(method string) *command.RegisterFunction {
	return &command.RegisterFunction{Name: "E." + method, Entity: "E", Version: 1, Protocol: 2}
}

func newEntityRig(w *twin) entityRig {
	w.must(registerMethodOfE("m"))
	w.must(registerMethodOfE("n"))
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	return entityRig{w}
}

func entityInput(key string) []byte { return []byte(`{"entityKey":"` + key + `"}`) }

func entityChild(key string) command.Call {
	return command.Call{Kind: def.CallChild, Ref: key, Name: "E.m", Input: entityInput(key)}
}

func setEntity(key, state string) *command.SetEntity {
	return &command.SetEntity{EntityTarget: command.EntityTarget{Type: "E", Key: key}, State: []byte(state)}
}

func editedMethod(method, field, value string) *command.PutDefinition {
	return &command.PutDefinition{Source: expr.SetKey(def.MethodDefinition("E", "E."+method, 1), field, []byte(value)), Overwrite: true}
}

func (w entityRig) enqueue(key string) types.ExecID { return w.start("E.m", string(entityInput(key))) }

func (w entityRig) leaseFrom(q command.Queue) protocol2Run {
	w.t.Helper()
	l := w.mustPoll(q)
	return protocol2Run{&functionRun{twin: w.twin, id: l.Task.Exec, lease: l}}
}

// next leases a call of m, and checks the state that it receives.
func (w entityRig) next(state string) protocol2Run {
	w.t.Helper()
	f := w.leaseFrom("E.m.v1")
	if string(f.lease.EntityState) != state || f.lease.Replay {
		w.t.Fatalf("got the state %s and replay %t, want %s without a replay", f.lease.EntityState, f.lease.Replay, state)
	}
	return f
}

// hold starts and leases a call of an entity without a state.
func (w entityRig) hold(key string) protocol2Run {
	w.t.Helper()
	w.enqueue(key)
	return w.next(`{}`)
}

func (w entityRig) wantBlocked(id types.ExecID, why string) {
	w.t.Helper()
	policyRig(w).wantWhy(id, explain.WhyEntity, why)
}

func (w entityRig) wantState(key, want string) view.EntityInfo {
	w.t.Helper()
	got, rej := view.Snapshot(w.a).Entity("E", key)
	if rej != nil || string(got.State) != want {
		w.t.Fatalf("got the state %s and %v, want %s", got.State, rej, want)
	}
	return got
}

func (f protocol2Run) commitState(state string) {
	f.t.Helper()
	f.report(command.AdvanceFunction{Then: command.ThenReturn, EntityState: []byte(state)})
}

// livedEntities returns a State with rows in all tables of entities.
func livedEntities(t *testing.T) *state.State {
	w := newEntityRig(newTwin(t))
	w.a.Version, w.b.Version = command.Version17, command.Version17
	w.must(setEntity("b", `{"n":1}`))
	f := w.hold("a")
	f.record(localStep("pay"))
	w.enqueue("a")
	w.must(&command.TerminateExecution{Exec: f.id})
	return w.a
}

func TestEntityCallCommitsItsStateWithItsResult(t *testing.T) {
	w := newEntityRig(newTwin(t))
	f := w.hold("7")
	w.wantBlocked(w.start("E.m", `{"entityKey":7}`), f.id.String())
	detached := entityChild("7")
	detached.Kind = def.CallStart
	f.record(detached)
	if got := w.wantState("7", ""); got.Running.Exec != f.id || got.WaitingCount != 2 || len(got.Waiting) != 2 {
		t.Fatalf("got %+v, want the holder and two waiting calls", got)
	}
	f.commitState(`{"n":1}`)
	second := w.next(`{"n":1}`)
	second.wantCalls(`$entity completed {"n":1}`)
	second.commitState(`{"n":2}`)
	f.commitState(`{"n":1}`) // repeated after a lost response
	w.wantState("7", `{"n":2}`)
	w.next(`{"n":2}`).report(command.AdvanceFunction{Then: command.ThenReturn, DeleteEntity: true})
	w.hold("7").commitState("")
	w.wantState("7", "")
}

func TestEntityFailureKeepsTheStateAndReleasesTheLockAfterCompensations(t *testing.T) {
	for want, end := range map[string]func(protocol2Run){
		"declined":                 func(f protocol2Run) { f.then(command.ThenFail) },
		"unwanted":                 func(f protocol2Run) { f.force() },
		"a method cannot continue": func(f protocol2Run) { f.then(command.ThenContinue) },
		`"type":"TooLarge"`:        func(f protocol2Run) { f.commitState(`{"a":"` + strings.Repeat("x", command.MaxEntityState) + `"}`) },
		"bad output": func(f protocol2Run) {
			f.commitState(`{"n":1}`)
			for check := range view.Snapshot(f.a).SchemaChecks() {
				f.must(&command.AnswerSchemaCheck{Exec: f.id, Proof: command.Proof{Sum: check.Sum, Fault: "bad output"}})
			}
		},
	} {
		w := newEntityRig(newTwin(t))
		w.must(editedMethod("m", "outputSchema", `{"name":"S","type":"JSON","data":{"type":"object"}}`))
		f, waiter := w.hold("a"), w.enqueue("a")
		f.record(undoOf("1"))
		end(f)
		w.wantBlocked(waiter, "is compensating")
		w.complete(w.mustPoll("undo"), `{}`)
		if x := w.execution(f.id); !strings.Contains(x.Reason+string(x.Output), want) {
			t.Errorf("got %q and %s, want %q", x.Reason, x.Output, want)
		}
		w.next(`{}`)
	}
}

func TestEntityWaitsForTheStepOfATerminatedCall(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		w := newEntityRig(newTwin(t))
		f, waiter := w.hold("a"), w.enqueue("a")
		f.record(callNamed(def.CallChild, "f"))
		child := f.leaseChild()
		step := child.record(localStep("pay"))[0]
		if deleted {
			w.must(&command.DeleteExecution{Exec: f.id, Force: true})
		} else {
			w.must(&command.TerminateExecution{Exec: f.id})
		}
		w.tick(step.ResponseMillis - 1)
		if w.wantBlocked(waiter, "may still be running"); deleted {
			w.tick(1000)
		} else {
			child.finish(step, `{}`)
		}
		w.next(`{}`)
	}
}

func TestEntityQueueKeepsPausedCallsAndDropsCanceledOnes(t *testing.T) {
	w := newEntityRig(newTwin(t))
	f, canceled, paused, last := w.hold("a"), w.enqueue("a"), w.enqueue("a"), w.enqueue("a")
	w.must(&command.CancelExecution{Exec: canceled})
	w.must(&command.PauseExecution{Exec: paused})
	f.commitState(`{"n":1}`)
	w.wantBlocked(last, paused.String()+" holds the lock and is paused")
	w.must(&command.ResumeExecution{Exec: paused})
	if got := w.next(`{"n":1}`).id; got != paused {
		t.Errorf("got the call %s, want %s", got, paused)
	}
}

func TestEntityRepairsTakeTheLockOrAreRefused(t *testing.T) {
	w := newEntityRig(newTwin(t))
	f := w.hold("a")
	wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Input: entityInput("b")}), command.Malformed, "another entity")
	f.then(command.ThenFail)
	for _, b := range []command.Body{&command.RetryExecution{Exec: f.id}, &command.RerunExecution{Exec: f.id}, &command.RerunExecution{Exec: f.id, Task: f.lease.Task}} {
		wantRejected(t, w.do(b), command.Conflict, "the state may have changed")
	}
	other := w.hold("a")
	w.must(&command.RestartExecution{Exec: f.id})
	other.commitState(`{"n":1}`)
	w.next(`{"n":1}`).record(undoOf("1"))
	w.must(&command.TerminateExecution{Exec: f.id})
	holder := w.enqueue("a")
	w.must(&command.CompensateExecution{Exec: f.id})
	w.wantBlocked(f.id, holder.String())
	w.next(`{"n":1}`).commitState("")
	w.wantBlocked(w.enqueue("a"), f.id.String())
	w.complete(w.mustPoll("undo"), `{}`)
	w.next(`{"n":1}`)
}

func TestEntityCallIsReplacedByTheRetryOfItsParent(t *testing.T) {
	for _, paid := range []bool{false, true} {
		w := newEntityRig(newTwin(t))
		parent := protocol2Run{w.startFunction("f")}
		parent.record(entityChild("a"))
		f := w.next(`{}`)
		if paid {
			f.finish(f.record(localStep("pay"))[0], `{}`)
		}
		f.then(command.ThenFail)
		parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "a"})
		w.must(setEntity("a", `{"n":1}`))
		if res := w.do(&command.RetryExecution{Exec: parent.id}); paid {
			wantRejected(t, res, command.Conflict, `runs "E.m", "pay" again with the same`)
		} else if w.next(`{"n":1}`).id == f.id {
			t.Error("the retry resumed the failed call")
		}
	}
}

func TestRetryDoesNotRepeatAnUncertainStepOfAMethod(t *testing.T) {
	w := newEntityRig(newTwin(t))
	parent := protocol2Run{w.startFunction("f")}
	parent.record(entityChild("a"))
	f := w.next(`{}`)
	f.record(localStep("pay"))
	w.must(&command.TerminateExecution{Exec: f.id})
	parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "a"})
	wantRejected(t, w.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, `runs "E.m", "pay" again with the same`)
}

func TestCompensationThatNeedsItsOwnLockFailsAtOnce(t *testing.T) {
	w := newEntityRig(newTwin(t))
	f := w.hold("a")
	f.then(command.ThenFail, command.Call{Kind: def.CallCompensation, Ref: "undo", Name: "E.m", Child: true, Input: entityInput("a")})
	if x := w.execution(f.id); x.Status != types.Failed || x.FailedCompensations != 1 {
		t.Errorf("got %v with %d failed compensations, want FAILED with 1", x.Status, x.FailedCompensations)
	}
	w.hold("a")
}

func TestEntityCycleFailsItsLastCall(t *testing.T) {
	for length := 1; length <= 3; length++ {
		w := newEntityRig(newTwin(t))
		var holders []protocol2Run
		for i := range length {
			holders = append(holders, w.hold(strconv.Itoa(i)))
		}
		for i, f := range holders {
			f.record(callNamed(def.CallChild, "f"))
			between := f.leaseChild()
			between.record(entityChild(strconv.Itoa((i + 1) % length)))
			page, _ := view.Snapshot(w.a).Calls(view.CallQuery{Exec: between.id})
			c := page.Calls[0]
			if got := strings.HasPrefix(c.Reason, "Deadlock: ") && strings.Contains(string(c.Output), `"type":"Deadlock"`); got != (i == length-1) {
				t.Errorf("call %d of %d: got %+v", i+1, length, c)
			}
		}
	}
}

func TestEntityCycleThroughAPolicyIsBroken(t *testing.T) {
	w := newEntityRig(newTwin(t))
	policyRig(w).policy(`"workflows":["f"],"concurrency":1`)
	function, method := protocol2Run{w.startFunction("f")}, w.hold("a")
	method.record(callNamed(def.CallChild, "f"))
	w.tick(dispatch.DeadlockDelay)
	function.record(entityChild("a"))
	w.tick(dispatch.DeadlockDelay)
	method.wantCalls("$entity completed", "f failed 1")
}

func TestEntityKeysAndDefinitionsAreChecked(t *testing.T) {
	w := newEntityRig(newTwin(t))
	for _, input := range []string{``, `{"entityKey":""}`, `{"entityKey":1.5}`, `{"entityKey":null}`, string(entityInput(strings.Repeat("k", 256)))} {
		wantRejected(t, w.do(&command.StartExecution{Name: "E.m", Input: []byte(input)}), command.Malformed, "input.entityKey")
	}
	f := protocol2Run{w.startFunction("f")}
	f.record(command.Call{Kind: def.CallChild, Ref: "c", Name: "E.m", Input: entityInput("")})
	f.wantCalls(`c failed 1 {"error":{"type":"BadRequest","message":"input.entityKey: must not be empty"}}`)
	wantRejected(t, f.tryReport(command.AdvanceFunction{Then: command.ThenReturn, DeleteEntity: true}), command.Malformed, "only for a method")
	w.must(&command.RegisterFunction{Name: "E.plain", Version: 1})
	wantRejected(t, w.do(registerMethodOfE("plain")), command.Conflict, "not a method")
	wantRejected(t, w.do(&command.RegisterFunction{Name: "E.m", Version: 1}), command.Conflict, "is a method")
	for _, b := range []command.Body{
		&command.PutDefinition{Source: def.FunctionDefinition("E.m", 2)}, editedMethod("plain", "description", `""`),
		&command.StartExecution{Definition: def.MethodDefinition("E", "E.m", 1), Input: entityInput("a")},
	} {
		wantRejected(t, w.do(b), command.InvalidDefinition, state.EntityOptionPath)
	}
	wantRejected(t, w.do(editedMethod("m", "rateLimitConfig", `{"rateLimitKey":"k","concurrentExecLimit":1}`)), command.InvalidDefinition, state.MethodLimitAdvice)
	wantRejected(t, w.do(&command.PutPolicy{Source: []byte(`{"policy":"p","workflows":["E.m"],"concurrency":1}`)}), command.InvalidDefinition, state.MethodLimitAdvice)

	old := newTwin(t)
	old.a.Version, old.b.Version = command.Version15, command.Version15
	wantRejected(t, old.do(registerMethodOfE("m")), command.Conflict, "upgraded")
	wantRejected(t, old.do(editedMethod("m", "description", `""`)), command.InvalidDefinition, "keepSignals")
}

func TestEntityStateIsMaskedAndOutlivesItsCalls(t *testing.T) {
	base, archive := leavers(t)
	w := newEntityRig(base)
	w.must(editedMethod("n", "maskedFields", `["pin"]`))
	const state, masked = `{"cards":[{"pin":"hidden"}]}`, `{"cards":[{"pin":"***"}]}`
	w.must(setEntity("a", state))
	wantRejected(t, w.do(setEntity("a", `{"cards": [{"pin" : "***"}]}`)), command.Malformed, `"pin"`)
	id := w.enqueue("a")
	w.next(state).report(command.AdvanceFunction{Then: command.ThenReturn, Payload: []byte(state)})
	if got := w.execution(id).Output; string(got) != masked {
		t.Errorf("got the result %s, want %s", got, masked)
	}
	if r, _ := view.Snapshot(w.a).Recording(id); string(r.Output.JSON()) != masked {
		t.Errorf("got the recorded result %s, want %s", r.Output.JSON(), masked)
	}
	reader := w.must(&command.StartExecution{Definition: []byte(workflow("reader",
		`{"name":"g","taskReferenceName":"g","type":"GET_WORKFLOW","inputParameters":{"includeTasks":true,"id":"`+id.String()+`"}}`))}).Exec
	if got := w.execution(reader).Output; !strings.Contains(string(got), masked) {
		t.Errorf("GET_WORKFLOW: got %s, want %s in it", got, masked)
	}
	w.archiveAll()
	shelf := view.Snapshot(apply.NewState(1)).Shelf()
	if err := shelf.Lay(archive.kept[id]); err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(shelf.View().Tasks(id, 0))[1].Output; string(got) != masked {
		t.Errorf("the archived call has %s, want %s", got, masked)
	}
	w.recall(archive.kept[id])
	w.must(&command.RestartExecution{Exec: id})
	w.next(state)
	w.must(&command.DeleteDefinition{Name: "E.n", Version: 1})
	w.wantState("a", masked)
	w.must(&command.DeleteDefinition{Name: "E.m", Version: 1})
	w.wantState("a", masked)
}

func TestEntityDeletionIsErasedFromSpilledPages(t *testing.T) {
	w, disk := newEntityRig(newTwin(t)), newSpillRecorder()
	for _, key := range []string{"a", "b", "c"} {
		w.must(setEntity(key, `{"customer":"`+strings.Repeat(key, 1000)+`"}`))
	}
	packUntil(w.a, 3*archive.DefaultPacking.Rest, disk.spill)
	w.must(&command.DeleteEntity{EntityTarget: command.EntityTarget{Type: "E", Key: "a"}})
	for first := true; w.a.Scrub(store.Step{Most: 100, Spill: disk.spill}, first); first = false {
	}
	if got := strings.Count(string(disk.referencedBy(w.a)), "customer"); got != 2 {
		t.Errorf("got %d states in pages, want 2", got)
	}
}

func TestEntityWithAFullQueueRefusesClients(t *testing.T) {
	s, call := apply.NewState(1), &command.Command{Body: &command.StartExecution{Name: "E.m", Input: entityInput("a")}}
	mustApply(s, &command.Entry{Commands: []*command.Command{{Body: registerMethodOfE("m")}, call}})
	for range function.MaxEntityWaiters / 100 {
		mustApply(s, &command.Entry{Commands: slices.Repeat([]*command.Command{call}, 100)})
	}
	if rej := apply.Entry(s, s.Index+1, &command.Entry{Commands: []*command.Command{call}}).Results[0].Rejection; rej == nil || rej.Code != command.Exhausted || rej.RetryAfter == 0 {
		t.Errorf("got %+v, want a retryable refusal", rej)
	}
	mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "E.m", Input: entityInput("b")}}}})
}

// PAWL_ENTITIES sets the number of entities.
func TestIdleEntitiesFitTheirMemoryBudget(t *testing.T) {
	count, err := strconv.Atoi(cmp.Or(os.Getenv("PAWL_ENTITIES"), "5000"))
	if err != nil {
		t.Fatal(err)
	}
	before, s, spilled := heapMiB(), apply.NewState(1), 0
	discard := func(b []byte) store.Spilled {
		size := len(b)
		spilled += size
		return func() []byte { panic(fmt.Sprint("an idle page was read; size ", size)) }
	}
	mustApply(s, &command.Entry{Commands: []*command.Command{{Body: registerMethodOfE("m")}}})
	state, now := `{"a":"`+strings.Repeat("x", 1016)+`"}`, int64(0)
	for i := range count {
		mustApply(s, &command.Entry{Commands: []*command.Command{{Body: setEntity(fmt.Sprintf("%036d", uint32(i)*2654435761), state)}}})
		for end := now + 2*archive.DefaultPacking.Rest; (count-1-i)%100_000 == 0 && now < end; {
			for now += archive.DefaultPacking.Rest; s.Pack(store.Step{Now: now, Most: 4096, Spill: discard}); {
			}
		}
	}
	each := (heapMiB() - before) * (1 << 20) / float64(count)
	runtime.KeepAlive(s)
	if t.Logf("%d entities take %.0f bytes of heap each", count, each); each > 400 || spilled < count*len(state) {
		t.Errorf("got %.0f bytes each and %d spilled bytes, want at most 400 and all states spilled", each, spilled)
	}
}

func TestEntityCycleSparesACompensation(t *testing.T) {
	w := newEntityRig(newTwin(t))
	a, b := w.hold("a"), w.hold("b")
	b.record(entityChild("a"))
	undo := entityChild("b")
	undo.Kind, undo.Child = def.CallCompensation, true
	a.then(command.ThenFail, undo)
	if page, _ := view.Snapshot(w.a).Calls(view.CallQuery{Exec: b.id}); !strings.HasPrefix(page.Calls[1].Reason, "Deadlock") {
		t.Fatalf("got %+v, want the older call to fail", page.Calls[1])
	}
	b.then(command.ThenFail)
	w.next(`{}`).commitState("")
	a.wantEnd(types.Failed, "declined")
}

func TestEntityQueueAdmitsADelayedCallWhenItsDelayEnds(t *testing.T) {
	w := newEntityRig(newTwin(t))
	delayed := w.must(&command.StartExecution{Name: "E.m", Input: entityInput("a"), Delay: 1000}).Exec
	f := w.hold("a")
	w.tick(1000)
	w.wantBlocked(delayed, f.id.String())
	f.commitState(`{"n":1}`)
	w.next(`{"n":1}`)
}

func TestEntityCycleBeyondTheSearchLimitIsFoundLater(t *testing.T) {
	w := newEntityRig(newTwin(t))
	a, b := w.hold("a"), w.hold("b")
	s := w.a // A second State would make this test slow.
	report := func(f protocol2Run, c command.AdvanceFunction) {
		c.Task, c.Lease, c.Protocol = f.lease.Task, f.lease.Lease, 2
		mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &c}}})
	}
	children := slices.Repeat([]command.Call{callNamed(def.CallChild, "f")}, dispatch.MaxDeadlockSearch/2)
	for i := range children {
		children[i].Ref = strconv.Itoa(i)
	}
	for calls := range slices.Chunk(children, command.MaxAdvanceCalls) {
		report(a, command.AdvanceFunction{Calls: calls})
	}
	report(a, command.AdvanceFunction{Calls: []command.Call{entityChild("b")}, Then: command.ThenSuspend})
	report(b, command.AdvanceFunction{Calls: []command.Call{entityChild("a")}, Then: command.ThenSuspend})
	for _, id := range executionIDs(s)[100:200] {
		mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id}}}})
	}
	before := view.Snapshot(s).Count(types.Failed, "E.m")
	apply.Entry(s, s.Index+1, &command.Entry{Time: s.Now + dispatch.DeadlockRetry, Work: command.MaxWork})
	if after, err := view.Snapshot(s).Count(types.Failed, "E.m"), verify.Entities(s); before != 0 || after != 1 || err != nil {
		t.Errorf("got %d and then %d failed calls and %v, want 0 and then 1", before, after, err)
	}
}
