package fsm_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

var askFirst = command.Confirmation{RequireConfirmation: true}

// wantGroups compares a complete plan. An exclamation mark means that the group needs confirmation.
func wantGroups(t testing.TB, p *types.RepairPlan, want ...string) {
	t.Helper()
	var got []string
	for _, g := range p.Groups {
		action := []string{"", "keep", "same", "new", "after", "redeliver", "discard"}[g.Action]
		if g.NeedsConfirmation {
			action += "!"
		}
		got = append(got, fmt.Sprint(action, " ", g.Name, " ", g.Count))
	}
	if !slices.Equal(got, want) || p.Incomplete || p.NeedsConfirmation != strings.Contains(fmt.Sprint(want), "!") {
		t.Fatalf("plan (incomplete %t, needs confirmation %t):\ngot  %q\nwant %q", p.Incomplete, p.NeedsConfirmation, got, want)
	}
}

func (w *twin) dryPlan(b command.Body) *types.RepairPlan {
	w.t.Helper()
	res, err := view.DryRun(view.Snapshot(w.a), nil, b)
	if err != nil || res.Rejection != nil {
		w.t.Fatalf("the dry run failed: %v, %v", err, res.Rejection)
	}
	return res.Plan
}

// confirmEnforced checks that a repair is rejected with the plan of its dry run. It then adds the digest to b, and applies it.
func (w *twin) confirmEnforced(b command.Body, groups ...string) {
	w.t.Helper()
	plan := w.dryPlan(b)
	wantGroups(w.t, plan, groups...)
	res := w.do(b)
	if wantRejected(w.t, res, command.Conflict, "--confirm "+plan.Digest); !reflect.DeepEqual(res.Rejection.Plan, plan) {
		w.t.Fatalf("got the plan %+v, want %+v", res.Rejection.Plan, plan)
	}
	b.(command.Confirmable).ConfirmationOptions().Confirm = plan.Digest
	w.must(b)
}

func TestPlanNamesThePaymentOfAReplacedChild(t *testing.T) {
	for _, name := range []string{"registered", "strict", "declared"} {
		parent, hold := newProtocol2Run(t), localStep("hold")
		child := parent.callPayingChild()
		groups := []string{"new! pay 1", "new! hold 1", "new f 1", "new ship 1"}
		if name == "declared" {
			hold.CompensatedBy, hold.Input = "undo", []byte(`{"id":"hold"}`)
			groups = []string{"new! pay 1", "new f 1", "new hold 1", "new ship 1"}
		} else {
			child.record(undoOf("hold"))
		}
		child.completeCall(hold)
		child.failCall(localStep("ship"))
		child.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship", Strict: name == "strict"})
		child.wantUndone("hold")
		parent.failBy("f")
		if retry := (&command.RetryExecution{Exec: parent.id}); name == "registered" { // Release 0.4.0 accepts this from a script.
			wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id, Confirmation: askFirst}), command.Conflict, `runs "pay"`)
			wantGroups(t, parent.must(retry).Plan, groups...)
		} else {
			parent.confirmEnforced(retry, groups...)
		}
		wantRejected(t, parent.do(&command.RestartExecution{Exec: child.id}), command.Conflict, "has replaced it")
	}
}

func TestRerunRedeliversOrDiscardsMessages(t *testing.T) {
	for _, discard := range []bool{false, true} {
		f := newLargeRun(t, 2)
		f.completeCall(localStep("load"))
		f.completeCall(localStep("propose"))
		f.signal("ok", `{}`)
		f.record(signalWait("ok"))
		f.then(command.ThenReturn)
		rerun, message, wait := f.rerunFrom("propose"), "redeliver! ok 1", "ok completed 4"
		if rerun.DiscardMessages = discard; discard {
			message, wait = "discard ok 1", "ok open"
		}
		wantGroups(t, f.must(rerun).Plan, "new! propose 1", message, "keep load 1")
		f.resume()
		f.record(signalWait("ok"))
		f.wantCalls("load completed 1", wait)
	}
}

func TestPlanHasTheOutcomeOfEachCall(t *testing.T) {
	f := newProtocol2Run(t)
	f.signal("ok", `{}`)
	f.record(signalWait("ok"))
	f.completeCall(localStep("paid"))
	f.failCall(localStep("declined"))
	f.record(localStep("running"), payIn("queued"))
	f.must(&command.TerminateExecution{Exec: f.id})
	got := map[string]types.PlannedOutcome{}
	for _, g := range f.dryPlan(&command.RestartExecution{Exec: f.id}).Groups {
		got[g.Name] = g.Calls[0].Outcome
	}
	want := map[string]types.PlannedOutcome{
		"ok": 0, "paid": types.PlannedCompleted, "declined": types.PlannedFailed, "running": types.PlannedUnknown, "queued": types.PlannedNotStarted,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBulkRetryAdvisesNoRestartOfARepairedChild(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	child.failAtStep(parent)
	parent.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{parent.id}})
	parent.wantResumed(parent.id, child.id)
	parent.complete(parent.mustPoll("ship"), `{}`)
	for range 2 {
		if f := parent.leaseChild(); f.id == child.id {
			f.then(command.ThenReturn)
		}
	}
	items := parent.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{child.id}}).Items
	wantRejected(t, command.Result{Rejection: items[0].Rejection}, command.NothingToRetry, "no further action is needed")
}

func TestDigestCoversTheRequest(t *testing.T) {
	f := newLargeRun(t, 2)
	f.failWithAlert()
	withInput := func(input string) command.Body {
		return &command.RerunExecution{Exec: f.id, WorkflowInput: []byte(input)}
	}
	seen := map[string]bool{}
	wantNew := func(b command.Body) {
		digest := f.dryPlan(b).Digest
		if seen[digest] {
			t.Errorf("%+v has the digest of another repair", b)
		}
		seen[digest] = true
	}
	latest := &command.RestartExecution{Exec: f.id, Latest: true}
	for _, b := range []command.Body{
		&command.RetryExecution{Exec: f.id}, &command.RetryExecution{Exec: f.id, Calls: []string{"ship"}}, &command.RestartExecution{Exec: f.id}, latest,
		withInput(""), withInput(`{"a":1,"b":2}`), withInput(`{"a":1,"b":3}`), f.rerunFrom("ship"),
	} {
		wantNew(b)
	}
	if !seen[f.dryPlan(withInput(`{"b":2, "a":1}`)).Digest] {
		t.Error("the formatting of an input changes the digest")
	}
	f.must(&command.RegisterFunction{Name: "f", Version: 2, Protocol: 2})
	wantNew(latest)
	f.a.ValueSecret = "another cluster"
	wantNew(latest)
}

func TestRepeatedRerunGetsItsFirstResponse(t *testing.T) {
	f := newProtocol2Run(t)
	rerun := func(ref string) command.Result {
		return f.send(&command.Command{RequestID: command.RequestID{1}, Body: largeRun{f, 2}.rerunFrom(ref)})
	}
	f.failWithAlert()
	want := rerun("ship")
	f.resume()
	f.failWithAlert()
	if got := rerun("ship"); !got.Repeated || got.Index != want.Index || got.Plan.Digest != want.Plan.Digest || got.Plan.Warning() != want.Plan.Summary {
		t.Errorf("got %+v, want a repeat of %+v", got, want)
	}
	wantRejected(t, rerun("alert"), command.Duplicate, "different request")
}

func TestBulkSkipsAnUnconfirmedRepair(t *testing.T) {
	risky := newProtocol2Run(t)
	safe := protocol2Run{risky.startFunction("f")}
	risky.failWithAlert()
	safe.failAtStep()
	digest := risky.dryPlan(&command.RetryExecution{Exec: risky.id}).Digest
	items := risky.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{risky.id, safe.id}}).Items
	wantRejected(t, command.Result{Rejection: items[0].Rejection}, command.Conflict, digest)
	wantGroups(t, items[1].Plan, "same ship 1")
	items = risky.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{risky.id}, Confirmed: []command.ConfirmedPlan{{Exec: risky.id, Digest: digest}}}).Items
	wantGroups(t, items[0].Plan, "after! alert 1", "same ship 1")
}

func TestPlansNeedTheirStateVersion(t *testing.T) {
	f := newLargeRun(t, 2)
	f.failAtStep()
	for _, b := range []command.Body{
		&command.RetryExecution{Exec: f.id, Steps: []string{"ship"}}, &command.RerunExecution{Exec: f.id, DiscardMessages: true},
		&command.RestartExecution{Exec: f.id, Confirmation: askFirst}, &command.UpgradeExecution{Exec: f.id, Confirmation: askFirst},
		&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{f.id}, RequireConfirmation: true},
	} {
		res, _ := f.tryOnCopy(b, command.Version17, 0)
		wantRejected(t, res, command.Conflict, "until all nodes are upgraded")
	}
	if res, _ := f.tryOnCopy(&command.RetryExecution{Exec: f.id}, command.Version17, 0); res.Rejection != nil || res.Plan != nil {
		t.Errorf("got %+v, want a retry without a plan", res)
	}
}

func TestPlansAreBounded(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(callNamed(def.CallValue, "now"), callNamed(def.CallValue, "uuid"))
	f.failAtStep()
	s := f.a.Snapshot().ForkState()
	e, _ := s.Find(f.id)
	p := repair.Planner{S: s, Left: 2}
	p.RepeatAll(e)
	if plan := p.Finish("restart", f.id); !plan.Incomplete || !plan.NeedsConfirmation || len(plan.Groups) != 1 {
		t.Errorf("got %+v, want an incomplete plan with the newest call", plan)
	}
	apply.Begin(s, f.index+1, &command.Entry{})
	s.Scratch.PlanRows = repair.MaxEntryPlanRows + 1
	wantRejected(t, apply.RunCommand(s, &command.Command{Body: &command.RetryExecution{Exec: f.id}}), command.Busy, "too many large executions")
}

func TestPlansOfJSONWorkflows(t *testing.T) {
	w := newTwin(t)
	w.define(workflow("order", plainStep("pay"), plainStep("ship")))
	parent := w.startSaga(workflow("p", `{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[[`+plainStep("mail")+
		`],[{"name":"sub","taskReferenceName":"sub","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"order"}}]]}`,
		`{"name":"join","taskReferenceName":"join","type":"JOIN","joinOn":["mail","sub"]}`))
	w.succeed("pay")
	ship, input := w.mustPoll("ship"), []byte(`{"n":2}`)
	child := ship.Task.Exec
	upgrade, _ := view.Snapshot(w.a).JudgeUpgrade(&command.UpgradeExecution{Exec: child, Input: input})
	wantGroups(t, upgrade.Plan, "same! ship 1", "keep pay 1")
	w.failLease(ship, true)

	retry := &command.RetryExecution{Exec: parent.id}
	wantGroups(t, w.dryPlan(retry), "new! pay 1", "same mail 1", "new sub 1", "new ship 1")
	wantGroups(t, w.dryPlan(&command.RetryExecution{Exec: parent.id, ResumeSubworkflows: true}), "same ship 1", "same mail 1", "keep pay 1")
	wantGroups(t, w.dryPlan(&command.RestartExecution{Exec: child}), "new! pay 1", "new ship 1", "same mail 1")
	wantGroups(t, w.dryPlan(&command.RerunExecution{Exec: child, Task: ship.Task, WorkflowInput: input}), "new! ship 1", "same mail 1", "keep pay 1")
	wantRejected(t, w.do(&command.RetryExecution{Exec: child, Steps: []string{"ship"}}), command.Conflict, "is a JSON workflow")

	w.must(&command.RerunExecution{Exec: child, Task: ship.Task, TaskInput: input, Confirmation: askFirst})
	w.failNext("ship")
	if got := w.must(retry).Plan.Warning(); !strings.Contains(got, child.String()+" and discards its corrections") {
		t.Errorf("got the warning %q, want it to name the corrected child", got)
	}
}

func TestPlanWarnsAboutOtherItemsAndLoops(t *testing.T) {
	f := newProtocol2Run(t)
	failed := batchStep("pay", 1)
	f.failCall(failed)
	f.completeCall(batchStep("pay", 2))
	f.completeCall(mainStep("mail", 0))
	f.failBy("")
	for want, b := range map[string]command.Body{
		"other batch items":          &command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: f.recorded(failed.Ref).ID}},
		"is parked until you decide": &command.RetryExecution{Exec: f.id, Steps: []string{"pay"}},
	} {
		if got := f.dryPlan(b).Summary; !strings.Contains(got, want) {
			t.Errorf("got the summary %q, want one with %q", got, want)
		}
	}
}
