package fsm_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

var advisedCommand = regexp.MustCompile("`pawl execution (retry|rerun|restart|terminate) ([0-9a-f-]+)([^`]*)`")

// advisedCommands converts the repairs that a text names to commands, without their option --dry-run.
func (w *twin) advisedCommands(text string) (list []command.Body) {
	w.t.Helper()
	for _, m := range advisedCommand.FindAllStringSubmatch(text, -1) {
		id, err := types.ParseID(m[2])
		if err != nil {
			w.t.Fatal(err)
		}
		switch options := strings.Fields(m[3]); m[1] {
		case "retry":
			list = append(list, &command.RetryExecution{Exec: id.Exec, ResumeSubworkflows: strings.Contains(m[3], "--resume-children")})
		case "restart":
			list = append(list, &command.RestartExecution{Exec: id.Exec})
		case "terminate":
			list = append(list, &command.TerminateExecution{Exec: id.Exec})
		default:
			c := &command.RerunExecution{Exec: id.Exec, AsResult: strings.Contains(m[3], "--result")}
			if c.Task, _ = view.Snapshot(w.a).NewestTask(id.Exec, options[1]); c.AsResult {
				c.TaskInput = []byte(`{"corrected":true}`)
			}
			list = append(list, c)
		}
	}
	return list
}

func (w *twin) safestRepair(id types.ExecID, want ...string) string {
	w.t.Helper()
	text, err := view.SafestRepair(view.Snapshot(w.a), nil, id)
	if err != nil {
		w.t.Fatal(err)
	}
	wantTexts(w.t, text, want...)
	return text
}

func wantTexts(t testing.TB, text string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Fatalf("got %q, want it to contain %q", text, part)
		}
	}
}

// followReferral checks that a repair is refused with a referral, and then follows the advice.
func (w *twin) followReferral(refused command.Body, want ...string) *types.RepairPlan {
	w.t.Helper()
	rej := w.do(refused).Rejection
	_, id, found := rej.CutRepairReferral()
	if !found {
		w.t.Fatalf("got the rejection %v, want a referral", rej)
	}
	return w.followAdvice(id, want...)
}

// followAdvice applies the advised repair. It confirms the plan only if the advice names a dry run.
func (w *twin) followAdvice(id types.ExecID, want ...string) *types.RepairPlan {
	w.t.Helper()
	text := w.safestRepair(id, want...)
	b := w.advisedCommands(text)[0]
	plan := w.dryPlan(b)
	if reviews := strings.Contains(text, "--dry-run"); reviews != (plan.Warning() != "") {
		w.t.Fatalf("got the advice %q for a plan with the warning %q", text, plan.Warning())
	} else if reviews {
		b.(command.Confirmable).ConfirmationOptions().Confirm = plan.Digest
	}
	w.must(b)
	return plan
}

// billUsage receives two signals, charges, fails and refunds.
func (f protocol2Run) billUsage() {
	for _, ref := range []string{"usage", "usage__2"} {
		f.signal("usage", `{}`)
		f.record(signalWait(ref))
	}
	f.completeCall(declaresUndo("charge"))
	f.failCall(localStep("mail"))
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "mail", Strict: true})
	f.wantUndone("charge")
}

func TestRefusedRepairNamesTheRerunThatKeepsMessages(t *testing.T) {
	for name, refused := range map[string]func(protocol2Run) command.Body{
		"retry":        func(f protocol2Run) command.Body { return &command.RetryExecution{Exec: f.id} },
		"retry --step": func(f protocol2Run) command.Body { return &command.RetryExecution{Exec: f.id, Steps: []string{"mail"}} },
		"late rerun":   func(f protocol2Run) command.Body { return f.correction("mail", "") },
	} {
		t.Run(name, func(t *testing.T) {
			f := newProtocol2Run(t)
			f.billUsage()
			wantGroups(t, f.followReferral(refused(f), `undone calls are "charge"`, " --from charge`"), "new charge 1", "new mail 1")
			f.wantCalls("usage completed 1", "usage__2 completed 2")
		})
	}
}

func TestAdvisedRerunPrecedesConcurrentUndoneCalls(t *testing.T) {
	f := newProtocol2Run(t)
	f.completeCall(localStep("hold"))
	f.signal("go", `{}`)
	f.record(signalWait("go"))
	for _, r := range f.record(declaresUndo("pay__1"), declaresUndo("pay__2")) {
		f.finish(r, `{}`)
	}
	f.failBy("")
	f.wantUndone("pay", "pay")
	plan := f.followReferral(&command.RetryExecution{Exec: f.id}, `undone calls are "pay" (2)`, "--from go --dry-run")
	wantGroups(t, plan, "redeliver! go 1", "new pay 2", "keep hold 1")
}

func TestAdviceNamesTheEffectsThatItWouldRepeat(t *testing.T) {
	f := newProtocol2Run(t)
	f.completeCall(declaresUndo("charge"))
	f.completeCall(localStep("pay"))
	f.failAtStep()
	f.wantUndone("charge")
	f.followReferral(&command.RetryExecution{Exec: f.id}, "--from charge --dry-run", `repeat the effects of "pay", which`)
}

func TestAdviceIsARestartOnlyIfNoRerunIsAccepted(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(undoOf("pay"))
	f.completeCall(localStep("pay"))
	f.failAtStep()
	f.wantUndone("pay")
	f.followReferral(&command.RetryExecution{Exec: f.id}, `compensated with "undo"`, "restart "+f.id.String()+" --dry-run")
}

func TestAdviceForAChildConsidersItsAncestors(t *testing.T) {
	for _, outcome := range []string{"failed", "compensated", "handled"} {
		t.Run(outcome, func(t *testing.T) {
			parent := newProtocol2Run(t)
			if outcome == "compensated" {
				parent.completeCall(declaresUndo("fund"))
			}
			child := parent.callPayingChild()
			child.failAtStep()
			switch outcome {
			case "failed":
				parent.failBy("f")
				wantGroups(t, parent.followAdvice(child.id, "retry "+parent.id.String()+"`"), "same f 1", "same ship 1", "keep pay 1")
			case "compensated":
				parent.failBy("f")
				parent.wantUndone("fund")
				parent.followReferral(&command.RetryExecution{Exec: child.id}, parent.id.String()+" --from fund --dry-run", `effects of "pay"`)
			default:
				parent.then(command.ThenReturn)
				if text := parent.safestRepair(child.id, "already handled") + parent.safestRepair(parent.id, "has completed"); parent.advisedCommands(text) != nil {
					t.Errorf("got %q, want no repair", text)
				}
			}
		})
	}
}

func TestAdviceKeepsTheMessagesOfACompensatedChild(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.record(callNamed(def.CallChild, "f"))
	child := parent.leaseChild()
	child.signal("unread", `{}`)
	for _, ref := range []string{"usage", "usage__2"} {
		child.signal("usage", `{}`)
		child.record(signalWait(ref))
	}
	child.completeCall(declaresUndo("charge"))
	child.failAtStep()
	child.wantUndone("charge")
	parent.failBy("f")
	rerun := "`pawl execution rerun " + child.id.String() + " --from charge`"
	wantWarning(t, parent.dryPlan(&command.RetryExecution{Exec: parent.id}), "loses 3 acknowledged signals", rerun)
	parent.followAdvice(parent.id, rerun, "afterwards")
	parent.followAdvice(parent.id, "retry "+parent.id.String())
	parent.wantResumed(parent.id, child.id)
}

func TestAdviceResumesTheChildrenOfAJSONWorkflow(t *testing.T) {
	w := newTwin(t)
	w.define(workflow("order", plainStep("pay"), plainStep("ship")))
	parent := w.startSaga(workflow("p", `{"name":"sub","taskReferenceName":"sub","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"order"}}`))
	w.succeed("pay")
	w.failNext("ship")
	wantGroups(t, w.followAdvice(parent.id, "--resume-children`"), "same ship 1", "keep pay 1")
}

func TestAdviceMentionsAFailureWorkflow(t *testing.T) {
	w := newTwin(t)
	w.define(workflow("rescue", plainStep("refund")))
	g := w.startSaga(`{"name":"order","failureWorkflow":"rescue","tasks":[` + plainStep("pay") + `,` + plainStep("ship") + `]}`)
	w.succeed("pay")
	w.failNext("ship")
	w.safestRepair(g.id, "retry "+g.id.String()+" --dry-run", "does not undo that compensation")
}

// parkPayment parks the call pay of a function.
func (f protocol2Run) parkPayment() {
	f.taskType(payParks)
	f.failStep(f.record(localStep("pay"))[0], false)
}

func TestRerunOfARunningChildDoesNotAdviseTerminating(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.completeCall(declaresUndo("fund"))
	parent.record(callNamed(def.CallChild, "f"))
	child := parent.leaseChild()
	for _, want := range []string{"retry-now " + child.id.String(), "parked resume --execution " + child.id.String()} {
		for _, b := range []command.Body{&command.RerunExecution{Exec: child.id}, &command.RestartExecution{Exec: child.id}} {
			res := parent.do(b)
			if wantRejected(t, res, command.Conflict, want); strings.Contains(res.Rejection.Message, "terminate") {
				t.Errorf("got %q, want no advice to terminate", res.Rejection.Message)
			}
		}
		if strings.HasPrefix(want, "retry-now") {
			parent.must(&command.ResetCallbacks{Exec: child.id, RetriesOnly: true})
			child.parkPayment()
		}
	}
	parent.wantResolved(1, command.ResolveParked{Action: command.ResumeParked, Exec: child.id})
	wantRejected(t, parent.do(&command.RerunExecution{Exec: parent.id}), command.Conflict, "`pawl execution terminate` ends it")
}

func TestStallAfterASuppliedResultNamesItsCorrection(t *testing.T) {
	for _, isChild := range []bool{false, true} {
		root := newProtocol2Run(t)
		root.completeCall(declaresUndo("fund"))
		f, chain := root, []types.ExecID{root.id}
		if isChild {
			root.record(callNamed(def.CallChild, "f"))
			f = root.leaseChild()
			f.completeCall(declaresUndo("hold"))
			chain = append(chain, f.id)
		}
		f.parkPayment()
		f.must(&command.ResolveParked{Action: command.CompleteParked, Exec: f.id, Result: []byte(`{"result":"ten"}`)})
		f.reportStall(f.lease, "expected an integer", false)
		advised := f.advisedCommands(f.explanation())
		if len(advised) != 1+len(chain) {
			t.Fatalf("got the explanation %q, want %d commands", f.explanation(), 1+len(chain))
		}
		for _, b := range advised {
			if plan := f.must(b).Plan; plan.Warning() != "" {
				t.Errorf("got the warning %q for %+v, want none", plan.Warning(), b)
			}
		}
		f.wantResumed(chain...)
		f.wantUndone()
		id, _ := view.Snapshot(f.a).NewestTask(f.id, "pay")
		if task, _ := view.Snapshot(f.a).Task(id); string(task.Output) != `{"corrected":true}` {
			t.Errorf("got the result %s, want the corrected one", task.Output)
		}
	}
}

func TestStalledChildIsNotAdvisedToTerminateAlone(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	child.reportStall(child.lease, "terminate the execution and rerun it", false)
	wantTexts(t, child.explanation(), "Do not terminate this child", "terminate "+parent.id.String(), "retry "+parent.id.String())
}

func wantWarning(t testing.TB, p *types.RepairPlan, want ...string) {
	t.Helper()
	if len(p.Warnings) != min(len(want), 1) {
		t.Fatalf("got the warnings %q, want %q", p.Warnings, want)
	}
	wantTexts(t, p.Warning(), want...)
}

func TestRepairWarnsOfLostMessagesWithoutChangingItsDigest(t *testing.T) {
	f := newProtocol2Run(t)
	f.billUsage()
	want := []string{"loses 2 acknowledged signals", "`pawl execution rerun " + f.id.String() + " --from charge` keeps"}
	restart := &command.RestartExecution{Exec: f.id, Confirmation: askFirst}
	for _, b := range []command.Body{restart, &command.RerunExecution{Exec: f.id}, &command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"n":2}`)}} {
		plan := f.dryPlan(b)
		wantWarning(t, plan, want...)
		if old, _ := (largeRun{f, 2}).tryOnCopy(b, command.Version18, 0); old.Plan.Digest != plan.Digest || old.Plan.Warning() != "" || plan.NeedsConfirmation {
			t.Errorf("got %+v, want the digest of %+v and no need for confirmation", plan, old.Plan)
		}
	}
	wantWarning(t, f.dryPlan(&command.RerunExecution{Exec: f.id, DiscardMessages: true}))
	wantWarning(t, f.dryPlan(f.correction("usage", `{"n":1}`)))
	bulk, _ := view.DryRun(view.Snapshot(f.a), nil, &command.Bulk{Verb: command.BulkRestart, IDs: []types.ExecID{f.id}})
	wantWarning(t, bulk.Items[0].Plan, want...)
	for range 2 { // The second request gets the stored response.
		wantWarning(t, f.send(&command.Command{RequestID: command.RequestID{1}, Body: restart}).Plan, want...)
	}
}

func TestRestartWarnsOfLostRequests(t *testing.T) {
	c := startCart(newTwin(t))
	c.send(1)
	c.receive("add")
	c.must(&command.TerminateExecution{Exec: c.id})
	wantWarning(t, c.dryPlan(&command.RestartExecution{Exec: c.id}), "loses 1 acknowledged request", "--from add`")
}

func TestPlanCannotKnowTheCallsOfAnotherBuild(t *testing.T) {
	for _, strict := range []bool{false, true} {
		w := newBuildRig(t)
		w.deploy("shop/1", "f.v1", "charge", "ship")
		f := w.run("shop/1:f.v1")
		f.completeCall(localStep("charge"))
		f.report(command.AdvanceFunction{Strict: strict})
		w.deploy("shop/2", "f.v1", "pay", "ship")
		check := func(p *types.RepairPlan) {
			t.Helper()
			if wantPlanNote(t, p, `shop/2 does not declare the completed work "charge", and the plan cannot know`); (p.Warning() == "") != strict || p.NeedsConfirmation {
				t.Errorf("strict %t: got %+v, want a warning only for a function that is not strict", strict, p)
			}
		}
		upgrade, _ := view.Snapshot(w.a).JudgeUpgrade(&command.UpgradeExecution{Exec: f.id, Build: "shop/2"})
		check(upgrade.Plan)
		f.reportStall(f.lease, "a bug", false)
		if got := f.explanation(); strings.Contains(got, "`pawl build drain shop/1`") == strict {
			t.Errorf("strict %t: got the explanation %q", strict, got)
		}
		w.must(&command.TerminateExecution{Exec: f.id})
		wantWarning(t, w.dryPlan(&command.RestartExecution{Exec: f.id, Build: "shop/2"}))
		wantWarning(t, w.dryPlan(&command.RetryExecution{Exec: f.id, Build: "shop/1"}))
		w.must(&command.DeleteBuild{Build: "shop/1"})
		if got := w.safestRepair(f.id, "--build shop/2"); strings.Contains(got, "does not check the replay") == strict {
			t.Errorf("strict %t: got the advice %q", strict, got)
		}
		check(w.must(&command.RetryExecution{Exec: f.id, Build: "shop/2", Confirmation: askFirst}).Plan)
	}
}

func TestPlanCannotKnowTheCallsOfAnotherVersion(t *testing.T) {
	f := newProtocol2Run(t)
	f.must(&command.RegisterFunction{Name: "f", Version: 2, Protocol: 2})
	early, _ := view.Snapshot(f.a).JudgeUpgrade(&command.UpgradeExecution{Exec: f.id})
	wantWarning(t, early.Plan)
	f.completeCall(localStep("charge"))
	wantWarning(t, f.must(&command.UpgradeExecution{Exec: f.id}).Plan, "cannot know which calls the new code adds")
}

func TestRerunOfAllLaterCalls(t *testing.T) {
	f := newProtocol2Run(t)
	for item := range uint32(3) {
		f.completeCall(distinctStep("price", item+1))
	}
	f.failBy("")
	rerun := f.correction("price__1", "")
	wantWarning(t, f.dryPlan(rerun), "keeps the results of 2 later calls", "--all-later")
	wantWarning(t, f.dryPlan(f.correction("price__1", `{"item":9}`)))
	wantWarning(t, f.dryPlan(f.correction("price__3", "")))

	rerun.AllLater = true
	old, _ := largeRun{f, 2}.tryOnCopy(rerun, command.Version18, 0)
	wantRejected(t, old, command.Conflict, "until all nodes are upgraded")
	wantRejected(t, command.Result{Rejection: command.ValidateBody(&command.RerunExecution{Exec: f.id, AllLater: true})}, command.Malformed, "all_later: requires a task id")
	wantRejected(t, f.do(&command.RerunExecution{Exec: f.id, Task: f.lease.Task, AllLater: true}), command.Malformed, "all_later: is not allowed")
	rerun.Confirmation = askFirst
	wantRejected(t, f.do(rerun), command.Conflict, "--all-later --confirm")
	rerun.Confirmation = command.Confirmation{}
	plan := f.must(rerun).Plan
	wantGroups(t, plan, "new! price 3")
	wantWarning(t, plan)
	f.wantCalls()

	g := f.startSaga(workflow("order", plainStep("pay")))
	f.failNext("pay")
	wantRejected(t, f.do(&command.RerunExecution{Exec: g.id, Task: types.TaskID{Exec: g.id, Serial: 1}, AllLater: true}), command.Malformed, "applies only to functions")
}

// The winner's result precedes the loser in the journal, although the function receives it afterwards. The rerun then
// keeps the calls that follow the race.
func TestRerunOfADroppedCallWarnsOfALaterCallOfItsStep(t *testing.T) {
	for _, tc := range []struct {
		name, later, key string
		leased, early    bool
		warns            bool
	}{
		{name: "queued loser", later: "pay", warns: true},
		{name: "running loser", later: "pay", leased: true, warns: true},
		{name: "other step", later: "ship"},
		{name: "step key", later: "pay", key: "second"},
		{name: "call during the race", later: "pay", early: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newProtocol2Run(t)
			f.completeCall(mainStep("reserve", 0))
			f.completeCall(distinctStep("rival", 2))
			loser, later := distinctStep("pay", 1), mainStep(tc.later+"__2", 0)
			loser.Local, later.Key = tc.leased, tc.key
			race := command.AdvanceFunction{Known: 1, Calls: []command.Call{loser}}
			end := command.AdvanceFunction{Known: 2, Drops: []string{"pay__1"}, Calls: []command.Call{later}}
			if tc.early {
				race.Calls, end.Calls = append(race.Calls, later), nil
			}
			f.report(race)
			f.report(end)
			f.must(&command.TerminateExecution{Exec: f.id})

			rerun := f.correction("pay__1", "")
			if !tc.warns {
				wantWarning(t, f.dryPlan(rerun))
				return
			}
			wantWarning(t, f.dryPlan(rerun), `stopped waiting for "pay__1"`, `the later call "pay__2"`, "retry the execution")
			wantWarning(t, f.dryPlan(f.correction("pay__1", `{"item":9}`)))
		})
	}
}

func TestRerunOfARaceLoserAdvisesARetryFirst(t *testing.T) {
	const advice = "retry the execution instead, which keeps the idempotency keys; a rerun from an earlier call, " +
		"with its old result as `--result`, is safe only if no call after that one had an effect"
	f := newProtocol2Run(t)
	loser := distinctStep("pay", 1)
	loser.Local = true
	f.record(loser)
	f.completeCall(distinctStep("rival", 2))
	f.report(command.AdvanceFunction{Drops: []string{"pay__1"}})
	f.completeCall(mainStep("pay__2", 0))
	f.must(&command.TerminateExecution{Exec: f.id})

	wantTexts(t, f.dryPlan(f.correction("pay__1", "")).Summary, "has lost a race", advice)
	supply := f.correction("pay__1", `{"result":"paid"}`)
	supply.AsResult = true
	wantRejected(t, f.do(supply), command.Malformed, advice)
}
