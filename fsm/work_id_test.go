package fsm

import (
	"bytes"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// checkKeys fails if two steps share a key. Every test of this package runs it for every lease. The calls of one
// function are exempt, because the repeat of a dropped call or of an intact child shares its key.
func (w *twin) checkKeys(out *Applied) {
	for _, l := range out.Grants {
		owner := l.Key.First
		if e, ok := w.a.find(l.Task.Exec); l.Key.Work.IsZero() || !ok {
			continue
		} else if e.function != nil {
			owner = TaskID{Exec: ExecID(e.work())}
		}
		if other, ok := w.keyOwners[l.Key.Work]; ok && other != owner {
			w.t.Fatalf("index %d: %s (%s) has the key of %s", w.index, l.Task, l.Ref, other)
		}
		if w.keyOwners == nil {
			w.keyOwners = map[WorkID]TaskID{}
		}
		w.keyOwners[l.Key.Work] = owner
	}
}

// withRestores returns the cluster itself, and two restores of a backup that is taken now.
func (w *twin) withRestores() []*twin {
	clusters := []*twin{w}
	for _, seed := range []uint64{1 << 20, 1 << 30} {
		load := func() *State {
			v := w.a.View()
			s, err := loadState(copyTables(v), v.Digest(), Loading{Spill: aside})
			if err != nil {
				w.t.Fatal(err)
			}
			return s
		}
		r := newTwin(w.t)
		r.begin(load(), load())
		r.index, r.now = w.index, w.now
		r.must(&RaiseIncarnation{To: w.a.incarnation + 1})
		r.must(&BeginTerm{Node: testNode, Seed: seed})
		clusters = append(clusters, r)
	}
	return clusters
}

func newTwinWithSecret(t *testing.T, secret byte) *twin {
	w := newTwin(t)
	w.a.version, w.b.version = Version12, Version12
	w.must(&RaiseVersion{To: Newest, Seed: 1, ValueSecret: bytes.Repeat([]byte{secret}, ValueSecretSize)})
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
		amount := itoa(int64(i / 2))
		w.complete(keys.want("a", w.mustPoll("pay")), `{}`)
		w.complete(keys.want("b", w.mustPoll("pay")), `{"amount":`+amount+`}`)
		w.complete(keys.want("child", w.mustPoll("inner")), `{}`)
		w.complete(keys.want("detached", w.mustPoll("inner")), `{}`)
		c := keys.want("c of "+amount, w.mustPoll("pay"))
		w.must(&FailTask{Task: c.Task, Lease: c.Lease, Terminal: true})
		keys.want("failure workflow", w.mustPoll("inner"))
	}
}

func TestScheduledRunsKeepTheirKeysInRestoresOnly(t *testing.T) {
	keys := newKeyLog(t)
	for _, cluster := range []byte{'a', 'b'} {
		original := newTwinWithSecret(t, cluster)
		original.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)
		original.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"* * * * * *","startWorkflowRequest":{"name":"bill"}}`)})
		x, _ := original.a.schedules.Get("s")
		original.must(&PlanSchedule{Name: "s", Revision: x.revision, Times: []Occurrence{{At: original.now + 1000}, {At: original.now + 2000}}})
		for _, w := range original.withRestores() {
			for _, run := range []string{"first run of ", "second run of "} {
				w.tick(1000)
				keys.want(run+string(cluster), w.mustPoll("pay"))
			}
		}
	}
}

// payment calls the step pay through its queue, and returns its lease.
func (f *functionRun) payment(ref, to string, drops ...string) Leased {
	f.t.Helper()
	f.advance(AdvanceFunction{Calls: []Call{{Kind: def.CallStep, Ref: ref, Name: "pay", Input: []byte(`{"to":"` + to + `"}`)}}, Drops: drops})
	return f.mustPoll("pay")
}

func TestCallsKeepTheirKeysInRestoresWhateverTheirOrder(t *testing.T) {
	original, keys := newTwinWithSecret(t, 1), newKeyLog(t)
	original.must(&RegisterFunction{Name: "f", Version: 1})
	id := original.start("f", `{}`)
	orders := [][]string{{"a1", "a2", "b1"}, {"b1", "a1", "a2"}, {"a1", "c1", "a2"}}
	seeds := map[WorkID]int{}
	for i, w := range original.withRestores() {
		for _, round := range []string{"first ", "second "} {
			f := &functionRun{twin: w, id: id}
			f.lease.Queue = "f.v1"
			f.resume()
			seeds[f.lease.ValueSeed]++
			for n, call := range orders[i] {
				w.complete(keys.want(round+call, f.payment("pay__"+itoa(int64(n+1)), call[:1])), `{}`)
			}
			f.advance(AdvanceFunction{Known: 3, Then: ThenContinue})
		}
	}
	if len(seeds) != 2 || seeds[WorkID{}] > 0 {
		t.Errorf("got the value seeds %v, want one for each round", seeds)
	}
}

func TestRepeatOfADroppedCallKeepsItsKeyUnlessAnotherEffectCameBetween(t *testing.T) {
	f, keys := newFunctionRun(t), newKeyLog(t)
	f.advance(AdvanceFunction{Protocol: FunctionProtocol}) // selects the rules of 0.4
	keys.want("first", f.payment("pay", "a"))
	keys.want("first", f.payment("pay__2", "a", "pay"))
	f.advance(AdvanceFunction{Drops: []string{"pay__2"}})
	f.complete(keys.want("first", f.payment("pay__3", "a")), `{}`)

	keys.want("second", f.payment("pay__4", "a"))
	f.call(Call{Kind: def.CallSleep, Ref: "sleep", Name: "sleep", Millis: 1})
	f.tick(1)
	f.advance(AdvanceFunction{Drops: []string{"pay__4"}})
	f.finish(f.call(localStep("refund"))[0], `{}`)
	keys.want("after the refund", f.payment("pay__5", "a"))
}

func TestRepeatOfACallThatCompletedJustAfterItsTimeoutKeepsItsKey(t *testing.T) {
	f, keys := newFunctionRun(t), newKeyLog(t)
	f.advance(AdvanceFunction{Protocol: FunctionProtocol}) // selects the rules of 0.4
	f.complete(keys.want("pay", f.payment("pay", "a")), `{}`)
	f.advance(AdvanceFunction{Protocol: FunctionProtocol, Drops: []string{"pay"}})
	keys.want("pay", f.payment("pay__2", "a"))
}

func newVersion13Run(t *testing.T) protocol2Run {
	w := newTwin(t)
	w.a.version, w.b.version, w.restoreEvery = Version13, Version13, 1
	w.must(&RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	return protocol2Run{w.startFunction("f")}
}

func TestRetriedChildKeepsItsKeysUnlessItHasUndoneWorkInVersion13(t *testing.T) {
	for undo, want := range map[string]string{"nothing": "first", "compensation": "second", "step": "", "time": ""} {
		parent, keys := newVersion13Run(t), newKeyLog(t)
		parent.record(callNamed(def.CallChild, "f"))
		child := parent.leaseChild()
		pay := Call{Kind: def.CallStep, Ref: "pay", Name: "pay"}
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
		child.report(AdvanceFunction{Then: ThenFail, Cause: "ship"})
		if undo == "compensation" {
			child.wantUndone("pay")
		}
		parent.report(AdvanceFunction{Then: ThenFail, Cause: "f"})
		if want == "" {
			wantRejected(t, parent.do(&RetryExecution{Exec: parent.id}), Conflict, "would repeat them")
			continue
		}
		parent.must(&RetryExecution{Exec: parent.id})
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
	parent.must(&TerminateExecution{Exec: parent.id})
	parent.tick(60_000)
	wantRejected(t, parent.do(&RetryExecution{Exec: parent.id}), Conflict, "compensate "+child.id.String())
	parent.must(&CompensateExecution{Exec: child.id})
	child.wantUndone("pay")
	parent.must(&RetryExecution{Exec: parent.id})
}

func TestCompensationOfAJSONStepGetsTheKeyOfItsStep(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), plainStep("bad")))
	step := g.mustPoll("a")
	g.complete(step, `{}`)
	g.failNext("bad")
	if got := g.mustPoll("undo").CompensatedKey; got != step.Key.String() {
		t.Errorf("got the compensated key %q, want %s", got, step.Key)
	}
	g.must(&TerminateExecution{Exec: step.Task.Exec})
	g.must(&CompensateExecution{Exec: step.Task.Exec})
	if got := g.mustPoll("undo").CompensatedKey; got != step.Key.String() {
		t.Errorf("got the compensated key %q after a termination, want %s", got, step.Key)
	}
}

// archiveAndLoad lets all finished executions leave State, and loads only that of f again.
func (f *functionRun) archiveAndLoad() {
	f.t.Helper()
	past := &outside{kept: map[ExecID]*Kept{}}
	f.told = past.take
	f.tick(24 * 3_600_000)
	f.tick(24 * 3_600_000)
	parts, err := f.a.View().Recall(past.kept[f.id])
	if err != nil || f.a.executions.Len() > 0 {
		f.t.Fatalf("got %v and %d executions in State, want all archived", err, f.a.executions.Len())
	}
	f.apply(&Entry{Commands: parts})
}

func TestEqualCallGetsANewKeyAfterArchiving(t *testing.T) {
	f, keys := newFunctionRun(t), newKeyLog(t)
	f.complete(keys.want("first", f.payment("pay", "a")), `{}`)
	f.advance(AdvanceFunction{Then: ThenFail})
	f.archiveAndLoad()
	f.must(&RetryExecution{Exec: f.id})
	f.resume()
	keys.want("second", f.payment("pay__2", "a"))
}

func TestRetryDoesNotRepeatThePaymentOfAnArchivedChildInVersion13(t *testing.T) {
	for _, end := range []string{"failed", "refund failed", "terminated"} {
		t.Run(end, func(t *testing.T) {
			parent, keys := newVersion13Run(t), newKeyLog(t)
			parent.record(callNamed(def.CallChild, "f"))
			child, pay := parent.leaseChild(), Call{Kind: def.CallStep, Ref: "pay", Name: "pay"}
			child.record(pay)
			child.complete(keys.want("pay", child.mustPoll("pay")), `{}`)
			if end == "refund failed" {
				child.record(undoOf("pay"))
			}
			if end == "terminated" {
				parent.must(&TerminateExecution{Exec: parent.id})
			} else {
				child.failStep(child.record(localStep("ship"))[0], true)
				child.report(AdvanceFunction{Then: ThenFail, Cause: "ship"})
				if l, ok := child.poll("undo"); ok {
					child.must(&FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
				}
				parent.report(AdvanceFunction{Then: ThenFail, Cause: "f"})
			}
			parent.archiveAndLoad()
			if end != "failed" {
				wantRejected(t, parent.do(&RetryExecution{Exec: parent.id}), Conflict, "would repeat them")
				return
			}
			parent.must(&RetryExecution{Exec: parent.id})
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
	w.a.version, w.b.version = Version12, Version12
	startPayment(w, `,"retryDelaySeconds":0`)
	first := keys.want("pay", w.mustPoll("pay"))
	w.must(&RaiseVersion{To: Newest})
	w.must(&ReturnLease{Task: first.Task, Lease: first.Lease})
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
	wantPaused := func(paused bool, names ...Queue) {
		t.Helper()
		for _, name := range names {
			if _, leased := w.poll(name); leased == paused {
				t.Errorf("queue %s: got a lease: %t", name, leased)
			}
		}
	}
	start("old")
	start("named")
	w.must(&PauseQueue{Queue: "named"})
	w.must(&PauseDispatch{})
	start("new")
	start("early")
	wantPaused(true, "old", "named", "new", "early")
	w.must(&ResumeQueue{Queue: "early"})
	wantPaused(false, "early")
	w.must(&PauseDispatch{Resume: true})
	start("later")
	wantPaused(false, "old", "new", "later")
	wantPaused(true, "named")
}
