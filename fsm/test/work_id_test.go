package fsm_test

import (
	"bytes"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// checkKeys fails if two steps share a key. Every test of this package runs it for every lease. The calls of one
// function are exempt, because the repeat of a dropped call or of an intact child shares its key.
func (w *twin) checkKeys(out *state.Applied) {
	for _, l := range out.Grants {
		owner := l.Key.First
		if e, ok := w.a.Find(l.Task.Exec); l.Key.Work.IsZero() || !ok {
			continue
		} else if e.Function != nil {
			owner = types.TaskID{Exec: types.ExecID(e.Work())}
		}
		if other, ok := w.keyOwners[l.Key.Work]; ok && other != owner {
			w.t.Fatalf("index %d: %s (%s) has the key of %s", w.index, l.Task, l.Ref, other)
		}
		if w.keyOwners == nil {
			w.keyOwners = map[command.WorkID]types.TaskID{}
		}
		w.keyOwners[l.Key.Work] = owner
	}
}

// withRestores returns the cluster itself, and two restores of a backup that is taken now.
func (w *twin) withRestores() []*twin {
	clusters := []*twin{w}
	for _, seed := range []uint64{1 << 20, 1 << 30} {
		load := func() *state.State {
			v := view.Snapshot(w.a)
			s, err := apply.LoadState(copyTables(v), v.Digest(), store.Loading{Spill: aside})
			if err != nil {
				w.t.Fatal(err)
			}
			return s
		}
		r := newTwin(w.t)
		r.begin(load(), load())
		r.index, r.now = w.index, w.now
		r.must(&command.RaiseIncarnation{To: w.a.Incarnation + 1})
		r.must(&command.BeginTerm{Node: testNode, Seed: seed})
		clusters = append(clusters, r)
	}
	return clusters
}

func newTwinWithSecret(t *testing.T, secret byte) *twin {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version12, command.Version12
	w.must(&command.RaiseVersion{To: command.Newest, Seed: 1, ValueSecret: bytes.Repeat([]byte{secret}, dispatch.ValueSecretSize)})
	return w
}

func TestStepsKeepTheirKeysInRestoresUnlessTheirInputDiffers(t *testing.T) {
	original, keys := newTwinWithSecret(t, 1), newKeyLog(t)
	original.taskType(`{"name":"pay","retryDelaySeconds":0}`)
	original.define(`{"name":"inner","tasks":[{"name":"inner","taskReferenceName":"inner"}]}`)
	original.define(`{"name":"outer","failureWorkflow":"inner","tasks":[{"name":"pay","taskReferenceName":"a"},{"name":"pay","taskReferenceName":"b"},
		{"name":"child","taskReferenceName":"child","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"inner"}},
		{"name":"start","taskReferenceName":"start","type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"inner"}}},
		{"name":"pay","taskReferenceName":"c","inputParameters":{"amount":"${b.output.amount}"}}]}`)
	original.start("outer", `{}`)
	for i, w := range original.withRestores() {
		for range i { // shifts the ids of all later tasks
			w.failTask(keys.want("a", w.mustPoll("pay")))
		}
		amount := command.Itoa(int64(i / 2))
		w.complete(keys.want("a", w.mustPoll("pay")), `{}`)
		w.complete(keys.want("b", w.mustPoll("pay")), `{"amount":`+amount+`}`)
		w.complete(keys.want("child", w.mustPoll("inner")), `{}`)
		w.complete(keys.want("detached", w.mustPoll("inner")), `{}`)
		c := keys.want("c of "+amount, w.mustPoll("pay"))
		w.must(&command.FailTask{Task: c.Task, Lease: c.Lease, Terminal: true})
		keys.want("failure workflow", w.mustPoll("inner"))
	}
}

func TestScheduledRunsKeepTheirKeysInRestoresOnly(t *testing.T) {
	keys := newKeyLog(t)
	for _, cluster := range []byte{'a', 'b'} {
		original := newTwinWithSecret(t, cluster)
		original.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)
		original.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"* * * * * *","startWorkflowRequest":{"name":"bill"}}`)})
		x, _ := original.a.Schedules.Get("s")
		original.must(&command.PlanSchedule{Name: "s", Revision: x.Revision, Times: []command.Occurrence{{At: original.now + 1000}, {At: original.now + 2000}}})
		for _, w := range original.withRestores() {
			for _, run := range []string{"first run of ", "second run of "} {
				w.tick(1000)
				keys.want(run+string(cluster), w.mustPoll("pay"))
			}
		}
	}
}

// payment calls the step pay through its queue, and returns its lease.
func (f *functionRun) payment(ref, to string, drops ...string) command.Leased {
	f.t.Helper()
	f.advance(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallStep, Ref: ref, Name: "pay", Input: []byte(`{"to":"` + to + `"}`)}}, Drops: drops})
	return f.mustPoll("pay")
}

func TestCallsKeepTheirKeysInRestoresWhateverTheirOrder(t *testing.T) {
	original, keys := newTwinWithSecret(t, 1), newKeyLog(t)
	original.must(&command.RegisterFunction{Name: "f", Version: 1})
	id := original.start("f", `{}`)
	orders := [][]string{{"a1", "a2", "b1"}, {"b1", "a1", "a2"}, {"a1", "c1", "a2"}}
	seeds := map[command.WorkID]int{}
	for i, w := range original.withRestores() {
		for _, round := range []string{"first ", "second "} {
			f := &functionRun{twin: w, id: id}
			f.lease.Queue = "f.v1"
			f.resume()
			seeds[f.lease.ValueSeed]++
			for n, call := range orders[i] {
				w.complete(keys.want(round+call, f.payment("pay__"+command.Itoa(int64(n+1)), call[:1])), `{}`)
			}
			f.advance(command.AdvanceFunction{Known: 3, Then: command.ThenContinue})
		}
	}
	if len(seeds) != 2 || seeds[command.WorkID{}] > 0 {
		t.Errorf("got the value seeds %v, want one for each round", seeds)
	}
}

func TestRepeatOfADroppedCallKeepsItsKeyUnlessAnotherEffectCameBetween(t *testing.T) {
	f, keys := newFunctionRun(t), newKeyLog(t)
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol}) // selects the rules of 0.4
	keys.want("first", f.payment("pay", "a"))
	keys.want("first", f.payment("pay__2", "a", "pay"))
	f.advance(command.AdvanceFunction{Drops: []string{"pay__2"}})
	f.complete(keys.want("first", f.payment("pay__3", "a")), `{}`)

	keys.want("second", f.payment("pay__4", "a"))
	f.call(command.Call{Kind: def.CallSleep, Ref: "sleep", Name: "sleep", Millis: 1})
	f.tick(1)
	f.advance(command.AdvanceFunction{Drops: []string{"pay__4"}})
	f.finish(f.call(localStep("refund"))[0], `{}`)
	keys.want("after the refund", f.payment("pay__5", "a"))
}

func TestRepeatOfACallThatCompletedJustAfterItsTimeoutKeepsItsKey(t *testing.T) {
	f, keys := newFunctionRun(t), newKeyLog(t)
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol}) // selects the rules of 0.4
	f.complete(keys.want("pay", f.payment("pay", "a")), `{}`)
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Drops: []string{"pay"}})
	keys.want("pay", f.payment("pay__2", "a"))
}

func newVersion13Run(t *testing.T) protocol2Run {
	w := newTwin(t)
	w.a.Version, w.b.Version, w.restoreEvery = command.Version13, command.Version13, 1
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	return protocol2Run{w.startFunction("f")}
}

func TestRetriedChildKeepsItsKeysUnlessItHasUndoneWorkInVersion13(t *testing.T) {
	for undo, want := range map[string]string{"nothing": "first", "compensation": "second", "step": "", "time": ""} {
		parent, keys := newVersion13Run(t), newKeyLog(t)
		parent.record(callNamed(def.CallChild, "f"))
		child := parent.leaseChild()
		pay := command.Call{Kind: def.CallStep, Ref: "pay", Name: "pay"}
		child.record(pay)
		child.complete(keys.want("first", child.mustPoll("pay")), `{}`)
		child.failStep(child.record(localStep("ship"))[0], true)
		switch undo {
		case "compensation":
			child.record(undoOf("pay"))
		case "time":
			child.record(callNamed(def.CallValue, "now"))
		case "step":
			child.finish(child.record(localStep("refund"))[0], `{}`)
		}
		child.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
		if undo == "compensation" {
			child.wantUndone("pay")
		}
		parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
		if want == "" {
			wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, "would repeat them")
			continue
		}
		parent.must(&command.RetryExecution{Exec: parent.id})
		for range 2 {
			if next := parent.leaseChild(); next.id != parent.id {
				next.record(pay)
			}
		}
		keys.want(want, parent.mustPoll("pay"))
	}
}

func TestRetryIsRefusedUntilATerminatedChildIsCompensatedInVersion13(t *testing.T) {
	parent := newVersion13Run(t)
	parent.record(callNamed(def.CallChild, "f"))
	child := parent.leaseChild()
	child.record(undoOf("pay"))
	parent.must(&command.TerminateExecution{Exec: parent.id})
	parent.tick(60_000)
	wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, "compensate "+child.id.String())
	parent.must(&command.CompensateExecution{Exec: child.id})
	child.wantUndone("pay")
	parent.must(&command.RetryExecution{Exec: parent.id})
}

func TestCompensationOfAJSONStepGetsTheKeyOfItsStep(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), plainStep("bad")))
	step := g.mustPoll("a")
	g.complete(step, `{}`)
	g.failNext("bad")
	if got := g.mustPoll("undo").CompensatedKey; got != step.Key.String() {
		t.Errorf("got the compensated key %q, want %s", got, step.Key)
	}
	g.must(&command.TerminateExecution{Exec: step.Task.Exec})
	g.must(&command.CompensateExecution{Exec: step.Task.Exec})
	if got := g.mustPoll("undo").CompensatedKey; got != step.Key.String() {
		t.Errorf("got the compensated key %q after a termination, want %s", got, step.Key)
	}
}

// archiveAndLoad lets all finished executions leave State, and loads only that of f again.
func (f *functionRun) archiveAndLoad() {
	f.t.Helper()
	past := &outside{kept: map[types.ExecID]*types.Kept{}}
	f.told = past.take
	f.tick(24 * 3_600_000)
	f.tick(24 * 3_600_000)
	parts, err := view.Snapshot(f.a).Recall(past.kept[f.id])
	if err != nil || f.a.Executions.Len() > 0 {
		f.t.Fatalf("got %v and %d executions in State, want all archived", err, f.a.Executions.Len())
	}
	f.apply(&command.Entry{Commands: parts})
}

func TestEqualCallGetsANewKeyAfterArchiving(t *testing.T) {
	f, keys := newFunctionRun(t), newKeyLog(t)
	f.complete(keys.want("first", f.payment("pay", "a")), `{}`)
	f.advance(command.AdvanceFunction{Then: command.ThenFail})
	f.archiveAndLoad()
	f.must(&command.RetryExecution{Exec: f.id})
	f.resume()
	keys.want("second", f.payment("pay__2", "a"))
}

func TestRetryDoesNotRepeatThePaymentOfAnArchivedChildInVersion13(t *testing.T) {
	for _, end := range []string{"failed", "refund failed", "terminated"} {
		t.Run(end, func(t *testing.T) {
			parent, keys := newVersion13Run(t), newKeyLog(t)
			parent.record(callNamed(def.CallChild, "f"))
			child, pay := parent.leaseChild(), command.Call{Kind: def.CallStep, Ref: "pay", Name: "pay"}
			child.record(pay)
			child.complete(keys.want("pay", child.mustPoll("pay")), `{}`)
			if end == "refund failed" {
				child.record(undoOf("pay"))
			}
			if end == "terminated" {
				parent.must(&command.TerminateExecution{Exec: parent.id})
			} else {
				child.failStep(child.record(localStep("ship"))[0], true)
				child.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
				if l, ok := child.poll("undo"); ok {
					child.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
				}
				parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
			}
			parent.archiveAndLoad()
			if end != "failed" {
				wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, "would repeat them")
				return
			}
			parent.must(&command.RetryExecution{Exec: parent.id})
			for range 2 {
				if next := parent.leaseChild(); next.id != parent.id {
					next.record(pay)
				}
			}
			keys.want("pay", parent.mustPoll("pay"))
		})
	}
}

func TestKeysThatWereIssuedBeforeTheUpgradeStay(t *testing.T) {
	w, keys := newTwin(t), newKeyLog(t)
	w.a.Version, w.b.Version = command.Version12, command.Version12
	startPayment(w, `,"retryDelaySeconds":0`)
	first := keys.want("pay", w.mustPoll("pay"))
	w.must(&command.RaiseVersion{To: command.Newest})
	w.must(&command.ReturnLease{Task: first.Task, Lease: first.Lease})
	w.failTask(keys.want("pay", w.mustPoll("pay")))
	if l := keys.want("pay", w.mustPoll("pay")); l.Key.String() != first.Task.String() {
		t.Errorf("got the key %s, want %s", l.Key, first.Task)
	}
}

func TestPausedDispatchCoversNewQueuesAndKeepsPausesByName(t *testing.T) {
	w := newTwin(t)
	start := func(name string) {
		w.define(`{"name":"` + name + `","tasks":[{"name":"` + name + `","taskReferenceName":"a"}]}`)
		w.start(name, `{}`)
	}
	wantPaused := func(paused bool, names ...command.Queue) {
		t.Helper()
		for _, name := range names {
			if _, leased := w.poll(name); leased == paused {
				t.Errorf("queue %s: got a lease: %t", name, leased)
			}
		}
	}
	start("old")
	start("named")
	w.must(&command.PauseQueue{Queue: "named"})
	w.must(&command.PauseDispatch{})
	start("new")
	start("early")
	wantPaused(true, "old", "named", "new", "early")
	w.must(&command.ResumeQueue{Queue: "early"})
	wantPaused(false, "early")
	w.must(&command.PauseDispatch{Resume: true})
	start("later")
	wantPaused(false, "old", "new", "later")
	wantPaused(true, "named")
}
