package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func workflow(name string, steps ...string) string { return workflowWith(name, "", steps...) }

// workflowWith returns a definition. members is empty or ends with a comma.
func workflowWith(name, members string, steps ...string) string {
	return fmt.Sprintf(`{"name":%q,%s"tasks":[%s]}`, name, members, strings.Join(steps, ","))
}

func plainStep(ref string) string { return fmt.Sprintf(`{"name":%q,"taskReferenceName":%[1]q}`, ref) }

// stepWithUndo returns a step whose compensation is a task of type undo, with the id from the step's output.
func stepWithUndo(ref, inStep, inCompensation string) string {
	return fmt.Sprintf(`{"name":%q,"taskReferenceName":%[1]q%s,"pawl":{"compensation":{"name":"undo"%s,"inputParameters":{"id":"${%[1]s.output.id}"}}}}`,
		ref, strings.TrimSuffix(","+inStep, ","), strings.TrimSuffix(","+inCompensation, ","))
}

func undoable(ref string) string { return stepWithUndo(ref, "", "") }

func parallel(branches ...string) string {
	return `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[` + strings.Join(branches, "],[") + `]]},` +
		`{"name":"j","taskReferenceName":"j","type":"JOIN"}`
}

func childStep(ref, name string) string {
	return fmt.Sprintf(`{"name":%q,"taskReferenceName":%[1]q,"type":"SUB_WORKFLOW","subWorkflowParam":{"name":%q}}`, ref, name)
}

const waitStep = `{"name":"w","taskReferenceName":"w","type":"WAIT"}`

// sagaRun plays the workers of one execution.
type sagaRun struct {
	*twin
	id types.ExecID
}

// startSaga registers definitions and starts the last one.
func startSaga(t *testing.T, definitions ...string) sagaRun {
	return newTwin(t).startSaga(definitions...)
}

func (w *twin) startSaga(definitions ...string) sagaRun {
	w.t.Helper()
	w.taskType(`{"name":"undo","retryCount":1,"retryDelaySeconds":0}`)
	w.define(definitions...)
	return sagaRun{w, w.start(command.DefinitionName([]byte(definitions[len(definitions)-1])), `{}`)}
}

// succeed completes the next task of each queue, with the name of the queue as the id in its output.
func (w *twin) succeed(queues ...command.Queue) {
	w.t.Helper()
	for _, q := range queues {
		w.complete(w.mustPoll(q), fmt.Sprintf(`{"id":%q}`, q))
	}
}

func (w *twin) failLease(l command.Leased, terminal bool) {
	w.t.Helper()
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down", Terminal: terminal})
}

func (w *twin) failNext(q command.Queue) { w.t.Helper(); w.failLease(w.mustPoll(q), true) }

// wantUndone completes all compensations, and compares their ids. It also checks that they run one at a time.
func (w *twin) wantUndone(want ...string) {
	w.t.Helper()
	var got []string
	for l, ok := w.poll("undo"); ok; l, ok = w.poll("undo") {
		if second, ok := w.poll("undo"); ok {
			w.t.Fatalf("%s runs at the same time as %s", second.Ref, l.Ref)
		}
		id, _ := expr.Get(l.Input, "id")
		got = append(got, strings.Trim(string(id), `"`))
		w.complete(l, `{}`)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("undone: got %q, want %q", got, want)
	}
}

func (g sagaRun) wantStatus(status types.Status, text string) {
	g.t.Helper()
	if x := g.execution(g.id); x.Status != status || !strings.Contains(x.Reason+string(x.Output), text) {
		g.t.Fatalf("got %s, reason %q, output %.300s; want %s with %q\n%q", x.Status, x.Reason, x.Output, status, text, g.table(g.id))
	}
}

func (g sagaRun) wantWhy(kind, text string) {
	g.t.Helper()
	why, _ := view.Snapshot(g.a).ExplainExecution(g.id)
	if !slices.ContainsFunc(why.Reasons, func(r explain.Reason) bool { return r.Kind == kind && strings.Contains(r.Text, text) }) {
		g.t.Fatalf("got the reasons %+v, want %s with %q", why.Reasons, kind, text)
	}
}

// child returns the execution that a step has started.
func (g sagaRun) child(ref string) sagaRun {
	id, _ := view.Snapshot(g.a).NewestTask(g.id, ref)
	t, _ := view.Snapshot(g.a).Task(id)
	return sagaRun{g.twin, t.Child}
}

func TestFailureRunsCompensationsNewestFirstAndThenTheFailureWorkflow(t *testing.T) {
	g := startSaga(t, workflow("rescue", plainStep("alert")),
		workflowWith("s", `"failureWorkflow":"rescue",`, undoable("a"), undoable("b"), stepWithUndo("c", "", `"onlyIfCompleted":true`), undoable("d")))
	g.succeed("a", "b")
	l := g.mustPoll("c")
	g.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "sold out", Terminal: true, Output: []byte(`{"left":0}`)})
	if x := g.execution(g.id); x.Status != types.Running || !x.Compensating || x.Canceling || !x.FailureWorkflow.IsZero() {
		t.Fatalf("got %+v, want a running execution that is compensating", x)
	}
	g.wantWhy(explain.WhyCompensating, "will end as FAILED. 1 compensation is pending. Cause: Task")
	g.wantUndone("b", "a")
	g.wantStatus(types.Failed, `'sold out'{"left":0,"conductor.failure_workflow"`)
	g.wantTable(g.id, "1 a COMPLETED", "2 b COMPLETED", "3 c FAILED_WITH_TERMINAL_ERROR", "4 b_compensation COMPLETED", "5 a_compensation COMPLETED")
	if x, _ := view.Snapshot(g.a).Task(types.TaskID{Exec: g.id, Serial: 4}); !x.Compensation || g.execution(g.id).FailedTask != l.Task {
		t.Errorf("got the task %+v and the failed task %s", x, g.execution(g.id).FailedTask)
	}
	g.mustPoll("alert")
}

func TestCompletedExecutionRunsNoCompensation(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), stepWithUndo("b", `"optional":true`, "")))
	g.succeed("a")
	g.failNext("b")
	g.wantStatus(types.Completed, "")
	g.wantUndone()
}

// This is the case of arrow-kt/arrow#3323.
func TestBranchThatSucceedsAfterTheFailureIsCompensatedFirst(t *testing.T) {
	g := startSaga(t, workflow("s", parallel(undoable("slow")+","+undoable("never"), undoable("a")+","+plainStep("bad"), undoable("queued"), waitStep)))
	slow := g.mustPoll("slow")
	g.succeed("a")
	g.failNext("bad")
	g.wantUndone()
	g.wantWhy(explain.WhyCompensating, "start when its running steps and children have ended")
	g.complete(slow, `{"id":"slow"}`)
	g.wantUndone("slow", "a")
	g.wantTable(g.id, "1 f COMPLETED", "2 slow COMPLETED", "3 a COMPLETED", "4 queued CANCELED", "5 w CANCELED", "6 j CANCELED",
		"7 bad FAILED_WITH_TERMINAL_ERROR", "8 slow_compensation COMPLETED", "9 a_compensation COMPLETED")
}

// This is the case of apache/incubator-seata#2861.
func TestFailedCompensationStopsNoOtherAndIsListedInTheOutput(t *testing.T) {
	g := startSaga(t, workflowWith("s", `"outputParameters":{"status":"${workflow.status}"},`, undoable("a"), undoable("b"), undoable("c"), plainStep("bad")))
	g.keep = true
	g.succeed("a", "b", "c")
	g.failNext("bad")
	g.succeed("undo")
	first := g.mustPoll("undo")
	g.failLease(first, false)
	second := g.mustPoll("undo")
	if string(second.Input) != `{"id":"b"}` || second.Key != first.Key || second.Retry != 1 {
		t.Fatalf("got the second attempt %+v after %+v", second, first)
	}
	g.failLease(second, false)
	g.wantWhy(explain.WhyCompensating, "1 compensation has failed")
	g.wantUndone("a")
	g.wantStatus(types.Failed, `{"status":"FAILED","pawl.failed_compensations":[{"taskReferenceName":"b_compensation","taskId":"`+second.Task.String()+`","reason":"down",`+
		`"idempotencyKey":"`+first.Key.String()+`","name":"undo"}]}`)
	if n := len(slices.DeleteFunc(g.events, func(e command.Event) bool { return e.Kind != command.CompensationFailed })); n != 1 {
		t.Errorf("got %d events of failed compensations, want 1", n)
	}
}

func TestStepIsUndoneOnceIfAnyAttemptWasLeased(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b")))
	for range 2 {
		g.failLease(g.mustPoll("a"), false)
		g.tick(60_000)
	}
	g.succeed("a")
	l := g.mustPoll("b")
	g.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Output: []byte(`{"id":"half"}`)})
	g.must(&command.CancelExecution{Exec: g.id, Reason: "changed my mind"}) // during the back-off
	if !g.execution(g.id).Canceling || !g.must(&command.CancelExecution{Exec: g.id}).Repeated {
		t.Error("the execution is not canceling")
	}
	g.wantUndone("half", "a")
	g.wantStatus(types.Terminated, "changed my mind")
}

func TestEveryKindOfFailureCompensates(t *testing.T) {
	for name, c := range map[string]struct {
		members, step string
		status        types.Status
		undone        []string
	}{
		"execution timeout": {`"timeoutSeconds":5,"timeoutPolicy":"TIME_OUT_WF",`, waitStep, types.TimedOut, nil},
		"task timeout":      {"", stepWithUndo("b", `"taskDefinition":{"timeoutSeconds":5,"responseTimeoutSeconds":5}`, ""), types.TimedOut, []string{"null"}},
		"TERMINATE step":    {"", `{"name":"t","taskReferenceName":"t","type":"TERMINATE","inputParameters":{"terminationStatus":"FAILED"}}`, types.Failed, nil},
		"permissive step":   {"", `{"name":"p","taskReferenceName":"p","type":"WAIT","permissive":true,"inputParameters":{"duration":"${a.output.id}"}}`, types.Failed, nil},
		"unknown type":      {"", `{"name":"x","taskReferenceName":"x","type":"OWN"}`, types.Failed, nil},
		"bad dynamic fork": {"", `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskInputs":1}},
			{"name":"j","taskReferenceName":"j","type":"JOIN"}`, types.Failed, nil},
	} {
		t.Run(name, func(t *testing.T) {
			g := startSaga(t, workflowWith("s", c.members, undoable("a"), c.step))
			g.succeed("a")
			g.poll("b")
			g.tick(6000)
			g.tick(60_000) // the time limit of the execution no longer applies
			g.wantUndone(append(c.undone, "a")...)
			g.wantStatus(c.status, "")
		})
	}
}

func TestOutputThatFailsItsSchemaCompensates(t *testing.T) {
	g := startSaga(t, workflowWith("s", `"outputSchema":{"name":"o","type":"JSON","data":{"type":"object"}},`, undoable("a")))
	g.succeed("a")
	for check := range view.Snapshot(g.a).SchemaChecks() {
		g.must(&command.AnswerSchemaCheck{Exec: g.id, Proof: command.Proof{Sum: check.Sum, Fault: "no match"}})
	}
	g.wantUndone("a")
	g.wantStatus(types.Failed, `no match{"id":"a"}`)
}

func TestRunningStepGetsNoFurtherAttemptWhileCompensating(t *testing.T) {
	for name, release := range map[string]func(command.Leased) command.Body{
		"failure": func(l command.Leased) command.Body { return &command.FailTask{Task: l.Task, Lease: l.Lease} },
		"callback": func(l command.Leased) command.Body {
			return &command.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: 9}
		},
		"undelivered lease": func(l command.Leased) command.Body { return &command.ReturnLease{Task: l.Task, Lease: l.Lease} },
	} {
		t.Run(name, func(t *testing.T) {
			g := startSaga(t, workflow("s", undoable("a")))
			l := g.mustPoll("a")
			g.must(&command.CancelExecution{Exec: g.id})
			g.must(release(l))
			g.wantUndone("null")
			g.wantStatus(types.Terminated, "canceled")
		})
	}
}

func TestCompensationThatTimesOutIsRetried(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), plainStep("bad")))
	g.taskType(`{"name":"undo","retryCount":1,"retryDelaySeconds":0,"timeoutSeconds":5,"responseTimeoutSeconds":5,"inputTemplate":{"by":"saga"}}`)
	g.succeed("a")
	g.failNext("bad")
	if l := g.mustPoll("undo"); string(l.Input) != `{"by":"saga","id":"a"}` {
		t.Errorf("got the input %s", l.Input)
	}
	g.tick(6000)
	g.wantUndone("a")
	g.wantStatus(types.Failed, "down")
}

func TestRecordedInputIsNotEvaluatedAgain(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), plainStep("bad")))
	g.complete(g.mustPoll("a"), `{"id":"${workflow.workflowId} $${x} ${workflow.secrets.K}"}`)
	g.failNext("bad")
	g.wantUndone("${workflow.workflowId} $${x} ${workflow.secrets.K}")
}

func TestTerminateSkipsCompensationsAndRetryKeepsThem(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), plainStep("bad")))
	g.succeed("a")
	g.mustPoll("b")
	g.must(&command.TerminateExecution{Exec: g.id, TriggerFailureWorkflow: true})
	g.wantStatus(types.Terminated, "")
	g.wantUndone()
	g.must(&command.RetryExecution{Exec: g.id})
	g.succeed("b")
	g.failNext("bad")
	g.succeed("undo")
	g.must(&command.TerminateExecution{Exec: g.id, Reason: "enough"})
	g.wantUndone()
	g.wantStatus(types.Terminated, "enough")
	g.wantTable(g.id, "1 a COMPLETED", "2 b CANCELED", "3 b COMPLETED retry=1", "4 bad FAILED_WITH_TERMINAL_ERROR",
		"5 b_compensation COMPLETED", "6 a_compensation CANCELED")
}

func TestOnlyRestartFollowsACompensation(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), plainStep("bad"), plainStep("c")))
	g.succeed("a")
	g.failNext("bad")
	for _, b := range []command.Body{&command.RetryExecution{Exec: g.id}, &command.JumpTo{Exec: g.id, Ref: "c"}, &command.SkipTask{Exec: g.id, Ref: "c"}, &command.UpgradeExecution{Exec: g.id}} {
		wantRejected(t, g.do(b), command.Conflict, "is compensating")
	}
	g.wantUndone("a")
	wantRejected(t, g.do(&command.RetryExecution{Exec: g.id}), command.Conflict, command.RepairReferral(g.id))
	wantRejected(t, g.do(&command.RerunExecution{Exec: g.id, Task: types.TaskID{Exec: g.id, Serial: 2}}), command.Conflict, command.RepairReferral(g.id))
	g.must(&command.RestartExecution{Exec: g.id})
	g.succeed("a", "bad", "c")
	g.wantStatus(types.Completed, "")
	g.must(&command.RestartExecution{Exec: g.id}) // the completed run is not undone
	g.succeed("a")
	g.failNext("bad")
	g.wantUndone("a")
}

func TestRetryIsAllowedIfNothingWasUndone(t *testing.T) {
	g := startSaga(t, workflow("s", parallel(plainStep("bad"), plainStep("slow"), plainStep("queued")), undoable("a")))
	slow := g.mustPoll("slow")
	g.failNext("bad")
	g.complete(slow, `{}`)
	g.wantStatus(types.Failed, "")
	g.must(&command.RetryExecution{Exec: g.id})
	g.succeed("bad", "queued", "a")
	g.wantStatus(types.Completed, "")
}

func TestRerunKeepsTheCompensationsOfEarlierRuns(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), plainStep("c")))
	g.succeed("a", "b", "c")
	g.must(&command.RerunExecution{Exec: g.id, Task: types.TaskID{Exec: g.id, Serial: 2}})
	g.complete(g.mustPoll("b"), `{"id":"b again"}`)
	g.failNext("c")
	g.wantUndone("b again", "b", "a")
}

func TestUpgradeKeepsRecordedCompensations(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), waitStep))
	g.succeed("a")
	g.define(workflowWith("s", `"version":2,`, waitStep, plainStep("bad")))
	g.must(&command.UpgradeExecution{Exec: g.id})
	g.must(&command.Signal{Exec: g.id})
	g.failNext("bad")
	g.wantUndone("a")
}

func TestPausedExecutionCompensatesWhenItIsResumed(t *testing.T) {
	g := startSaga(t, workflowWith("s", `"timeoutSeconds":5,"timeoutPolicy":"TIME_OUT_WF",`, undoable("a"), undoable("b"), plainStep("c")))
	g.succeed("a")
	g.must(&command.PauseExecution{Exec: g.id})
	g.succeed("b")
	g.must(&command.CancelExecution{Exec: g.id})
	g.wantUndone()
	g.must(&command.ResumeExecution{Exec: g.id})
	g.must(&command.PauseExecution{Exec: g.id})
	g.wantUndone("b")
	g.must(&command.ResumeExecution{Exec: g.id})
	g.tick(6000)
	g.wantUndone("a")
	g.wantStatus(types.Terminated, "canceled")

	g.id = g.start("s", `{}`)
	g.must(&command.PauseExecution{Exec: g.id})
	g.must(&command.CancelExecution{Exec: g.id})
	g.wantStatus(types.Terminated, "canceled") // it had nothing to undo
}

func TestIterationsThatALoopHasDeletedAreCompensated(t *testing.T) {
	g := startSaga(t, workflow("s", `{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"true",
		"inputParameters":{"keepLastN":1},"loopOver":[`+undoable("a")+`,`+undoable("b")+`]}`))
	var want []string
	for i := range 9 {
		g.complete(g.mustPoll([]command.Queue{"a", "b"}[i%2]), fmt.Sprintf(`{"id":%d}`, i))
		want = slices.Insert(want, 0, fmt.Sprint(i))
	}
	g.must(&command.CancelExecution{Exec: g.id})
	g.wantUndone(want...)
	if _, ok := view.Snapshot(g.a).NewestTask(g.id, "b__1_compensation"); !ok || g.a.Fragments.Len() != 1 {
		t.Errorf("got %d fragments and the tasks %q", g.a.Fragments.Len(), g.table(g.id))
	}
}

const dynamicJoin = `{"name":"j","taskReferenceName":"j","type":"JOIN"}`

func TestCompensationOfADynamicForkAppliesToEachMember(t *testing.T) {
	g := startSaga(t, workflow("s", stepWithUndo("f", `"type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"m","forkTaskInputs":[`+
		strings.Repeat("1,", 2999)+`1]}`, ""), dynamicJoin))
	first, second, third := g.mustPoll("m"), g.mustPoll("m"), g.mustPoll("m")
	g.complete(second, `{"id":2}`)
	g.apply(&command.Entry{Commands: []*command.Command{{Body: &command.FailTask{Task: third.Task, Lease: third.Lease, Terminal: true, Output: []byte(`{"id":3}`)}}},
		Offers: []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: 1 << 20}, Queue: "m", Worker: "w"}}})
	if n := g.a.Leases.Len(); n != 1 {
		t.Fatalf("%d members are leased, want only the first", n)
	}
	g.complete(first, `{"id":1}`)
	g.settle()
	g.wantUndone("1", "3", "2")
	g.wantStatus(types.Failed, "")
}

func TestMembersOfADynamicForkBringTheirOwnCompensations(t *testing.T) {
	source := workflow("s", plainStep("plan"), `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","dynamicForkTasksParam":"t",
		"dynamicForkTasksInputParamName":"i","inputParameters":{"t":"${plan.output.t}","i":{}}}`, dynamicJoin, plainStep("bad"))
	g := startSaga(t, source)
	g.complete(g.mustPoll("plan"), `{"t":[`+undoable("x")+`,`+plainStep("y")+`,`+undoable("z")+`]}`)
	g.succeed("z", "y", "x")
	g.failNext("bad")
	g.wantUndone("x", "z")

	g.id = g.start("s", `{}`)
	g.complete(g.mustPoll("plan"), `{"t":[`+stepWithUndo("x", "", `"undo":1`)+`]}`)
	g.wantStatus(types.Failed, "t[0].pawl.compensation.undo: unknown field")
}

func TestDynamicStepKeepsItsCompensation(t *testing.T) {
	g := startSaga(t, workflow("s", stepWithUndo("d", `"type":"DYNAMIC","dynamicTaskNameParam":"n","inputParameters":{"n":"x"}`, ""), plainStep("bad")))
	g.succeed("x")
	g.failNext("bad")
	g.wantUndone("x")
}

func TestCachedResultIsNotCompensated(t *testing.T) {
	g := startSaga(t, workflow("s", stepWithUndo("a", `"cacheConfig":{"key":"k","ttlInSecond":99}`, ""), plainStep("b")))
	g.succeed("a", "b")
	g.id = g.start("s", `{}`)
	g.failNext("b")
	g.wantStatus(types.Failed, "")
}

func TestChildrenCompensateBeforeTheirParent(t *testing.T) {
	g := startSaga(t, workflow("child", undoable("x"), waitStep), workflow("done", undoable("y")), workflow("plain", waitStep),
		workflow("s", undoable("a"), stepWithUndo("d", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"done"}`, ""),
			parallel(childStep("c", "child"), childStep("p", "plain"), plainStep("bad"))))
	g.succeed("a")
	g.complete(g.mustPoll("y"), `{"id":"whole child"}`)
	g.succeed("x")
	g.failNext("bad")
	g.wantUndone("x", "whole child", "a")
	g.wantStatus(types.Failed, "down")
	g.child("c").wantStatus(types.Terminated, "is compensating")
	g.child("p").wantStatus(types.Terminated, "is compensating")
	g.child("d").wantStatus(types.Completed, "")
	wantRejected(t, g.do(&command.RetryExecution{Exec: g.child("p").id}), command.Conflict, "have undone its steps")
}

func TestChildCompensatesUnlessAnAncestorIsTerminated(t *testing.T) {
	definitions := []string{workflow("child", undoable("x"), waitStep), workflow("middle", childStep("c", "child")),
		workflow("s", parallel(childStep("m", "middle"), plainStep("bad")))}
	g := startSaga(t, definitions...)
	g.succeed("x")
	g.failNext("bad")
	g.wantStatus(types.Failed, "")
	g.must(&command.RetryExecution{Exec: g.id}) // the parent does not wait for the compensation
	g.wantUndone("x")
	g.succeed("x")
	g.must(&command.TerminateExecution{Exec: g.id})
	g.wantUndone()
	g.child("m").child("c").wantStatus(types.Terminated, "")
}

func TestRetryOfAParentReplacesACompensatedChild(t *testing.T) {
	g := startSaga(t, workflow("child", undoable("x"), plainStep("bad")), workflow("s", childStep("c", "child")))
	g.succeed("x")
	g.failNext("bad")
	g.wantUndone("x")
	old := g.child("c")
	g.must(&command.RetryExecution{Exec: g.id, ResumeSubworkflows: true})
	g.succeed("x", "bad")
	g.wantStatus(types.Completed, "")
	old.wantStatus(types.Failed, "")
}

func TestCompensationMayBeASubWorkflowOrACall(t *testing.T) {
	step := func(ref, compensation string) string {
		return fmt.Sprintf(`{"name":%q,"taskReferenceName":%[1]q,"pawl":{"compensation":{%s}}}`, ref, compensation)
	}
	g := startSaga(t, workflow("refund", `{"name":"undo","taskReferenceName":"u","inputParameters":{"id":"${workflow.input.of}"}}`), workflow("s",
		step("a", `"type":"SUB_WORKFLOW","retryCount":1,"subWorkflowParam":{"name":"refund"},"inputParameters":{"of":"${a.output.id}"}`),
		step("b", `"name":"missing","type":"OWN"`),
		step("c", `"type":"HTTP","inputParameters":{"uri":"http://127.0.0.1:1/${c.output.id}"}`), plainStep("bad")))
	g.succeed("a", "b", "c")
	g.failNext("bad")
	if l := g.mustPoll("$http"); !strings.Contains(string(l.Input), `"http://127.0.0.1:1/c"`) {
		t.Fatalf("got the input %s", l.Input)
	} else {
		g.complete(l, `{}`)
	}
	for range 2 {
		l := g.mustPoll("undo")
		if string(l.Input) != `{"id":"a"}` {
			t.Fatalf("got the input %s", l.Input)
		}
		g.failLease(l, true)
		g.tick(60_000)
	}
	g.wantStatus(types.Failed, `task type \"missing\" is not registered"`)
	g.wantStatus(types.Failed, `"name":"missing"},{"taskReferenceName":"a_compensation"`)
	g.must(&command.RetryExecution{Exec: g.child("a_compensation").id}) // runs alone
	g.wantUndone("a")
	g.wantNotUndone(1)
	g.wantStatus(types.Failed, "")
}

func TestSagaWaitsForTheCompensationsOfItsFunction(t *testing.T) {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	g := w.startSaga(workflow("s", undoable("a"), childStep("c", "f")))
	g.succeed("a")
	f := &functionRun{twin: w, id: g.child("c").id, lease: w.mustPoll("f.v1")}
	f.call(signalWait("go"))
	g.must(&command.CancelExecution{Exec: g.id})
	f.wantCalls("go canceled 1")
	g.wantUndone()
	f.advance(command.AdvanceFunction{Known: 1, Then: command.ThenFail, Reason: "down"})
	g.wantUndone("a")
	g.wantStatus(types.Terminated, "canceled")
}

func TestFunctionWaitsForTheCompensationsOfItsChild(t *testing.T) {
	f := newFunctionRun(t)
	f.define(workflow("child", undoable("x"), waitStep))
	f.call(callNamed(def.CallChild, "child"))
	f.succeed("x")
	f.must(&command.CancelExecution{Exec: f.id})
	f.wantCalls("child open")
	f.wantUndone("x")
	f.wantCalls("child canceled 1")
}

func TestCompensationsSurviveTheArchive(t *testing.T) {
	w, o := leavers(t)
	g := w.startSaga(workflow("s", undoable("a"), plainStep("b")))
	large := strings.Repeat("x", 900<<10)
	g.complete(g.mustPoll("a"), `{"id":"`+large+`"}`)
	g.must(&command.TerminateExecution{Exec: g.id})
	g.archiveAll()
	if o.kept[g.id] == nil || g.a.Compensations.Len() != 0 {
		t.Fatalf("the execution is not archived, or %d compensations are left", g.a.Compensations.Len())
	}
	g.recall(o.kept[g.id])
	g.must(&command.RetryExecution{Exec: g.id})
	g.failNext("b")
	if l := g.mustPoll("undo"); len(l.Input) != len(large)+len(`{"id":""}`) {
		t.Fatalf("the input has %d bytes", len(l.Input))
	} else {
		g.complete(l, `{}`)
	}
	before := described(view.Snapshot(g.a), g.id)
	g.archiveAll()
	g.recall(o.kept[g.id])
	if described(view.Snapshot(g.a), g.id) != before {
		t.Error("the archived execution differs")
	}
	wantRejected(t, g.do(&command.RetryExecution{Exec: g.id}), command.Conflict, command.RepairReferral(g.id))
}

func TestCompensationWithTooLargeAnInputFailsAlone(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), `{"name":"b","taskReferenceName":"b","pawl":{"compensation":{"name":"undo",
		"inputParameters":{"x":[`+strings.Repeat(`"${b.output}",`, 12)+`1]}}}}`, plainStep("bad")))
	g.succeed("a")
	g.complete(g.mustPoll("b"), `{"id":"`+strings.Repeat("x", 900<<10)+`"}`)
	g.failNext("bad")
	g.wantUndone("a")
	g.wantStatus(types.Failed, `{"taskReferenceName":"b_compensation"`)
}

func TestExecutionFailsAtTheLimitOfRecordedCompensations(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), undoable("b"), plainStep("c")))
	g.succeed("a")
	for _, s := range []*state.State{g.a, g.b} { // instead of 64 MiB of inputs
		s.Begin()
		e, _ := s.Executions.Get(g.id)
		s.Executions.Mut(e).Saga.Bytes += flow.MaxCompensationBytes - 60
		s.Settle()
	}
	g.succeed("b")
	g.wantUndone("b", "a")
	g.wantStatus(types.Failed, "exceeded the limit")
}

func TestOptionsAreCheckedOnlyFromTheirVersion(t *testing.T) {
	w := newTwin(t)
	invalid := workflow("bad", stepWithUndo("a", "", `"nonsense":1`), plainStep("bad"))
	wantRejected(t, w.do(&command.PutDefinition{Source: []byte(invalid)}), command.InvalidDefinition, "tasks[0].pawl.compensation.nonsense")
	wantRejected(t, w.do(&command.StartExecution{Definition: []byte(invalid)}), command.InvalidDefinition, "tasks[0].pawl.compensation.nonsense")
	wantRejected(t, w.do(&command.PutDefinition{Source: []byte(workflow("h", `{"name":"a","taskReferenceName":"a","pawl":{"compensation":{"type":"HTTP"}}}`))}),
		command.InvalidDefinition, "must contain http_request")
	if got := command.RequiredFeature(&command.PutDefinition{Source: []byte(invalid)}).Since; got != command.StepOptions {
		t.Errorf("got the required version %d, want %d", got, command.StepOptions)
	}

	w = newTwin(t) // an earlier version ignores the member, so its logs and snapshots may contain any value
	w.a.Version, w.b.Version = command.StepOptions-1, command.StepOptions-1
	g := w.startSaga(invalid, workflow("s", undoable("a"), plainStep("bad")))
	g.succeed("a")
	g.failNext("bad")
	g.wantStatus(types.Failed, "")
	g.must(&command.RaiseVersion{To: command.Newest})
	g.id = g.start("bad", `{}`)
	g.succeed("a")
	g.failNext("bad")
	g.wantStatus(types.Failed, "")
}

func TestVerifyFindsBrokenSagas(t *testing.T) {
	for name, plant := range map[string]func(*state.State, *state.Execution){
		"bytes":    func(_ *state.State, e *state.Execution) { e.Saga.Bytes++ },
		"failures": func(_ *state.State, e *state.Execution) { e.Saga.Failed++ },
		"flow":     func(_ *state.State, e *state.Execution) { e.Saga.Status = 0 },
		"first":    func(_ *state.State, e *state.Execution) { e.Saga.First++ },
		"obsolete": func(_ *state.State, e *state.Execution) { e.Saga.Obsolete = true },
		"execution": func(s *state.State, _ *state.Execution) {
			s.Compensations.Put(types.TaskID{Serial: 1}, state.RecordedCompensation{})
		},
	} {
		g := startSaga(t, workflow("s", undoable("a"), undoable("b")))
		g.succeed("a")
		g.failNext("b")
		g.a.Begin()
		e, _ := g.a.Executions.Get(g.id)
		plant(g.a, g.a.Executions.Mut(e))
		if g.a.Settle(); verify.State(g.a, verify.Full) == nil {
			t.Errorf("%s: Verify finds nothing", name)
		}
	}
}
