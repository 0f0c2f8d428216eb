package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func keepingWait(members string) string {
	return `{"name":"ok","taskReferenceName":"ok","type":"WAIT",` + members + `"pawl":{"keepSignals":true}}`
}

func approval(id ExecID, n int) *Signal {
	return &Signal{Exec: id, Ref: "ok", Output: fmt.Appendf(nil, `{"n":%d}`, n)}
}

func (g sagaRun) wantKept(b Body) {
	g.t.Helper()
	if r := g.must(b); !r.Task.IsZero() {
		g.t.Fatalf("the signal has ended task %s", r.Task)
	}
}

func TestEarlySignalIsKeptOnceOutsideLoops(t *testing.T) {
	g := startSaga(t, workflow("s", plainStep("a"), keepingWait(`"inputParameters":{"duration":"9 days"},`), plainStep("b"), waitStep))
	wantRejected(t, g.do(&Signal{Exec: g.id}), NothingWaits, "pawl.keepSignals")
	wantRejected(t, g.do(&Signal{Exec: g.id, Ref: "w"}), NothingWaits, "pawl.keepSignals")
	g.wantKept(approval(g.id, 1))
	wantRejected(t, g.do(approval(g.id, 2)), NothingWaits, "already has one")
	g.wantWhy(WhyKeptSignals, "1 early signal for ok")
	if got := slices.Collect(g.a.View().UnreadMessages(g.id)); len(got) != 1 || got[0].Name != "ok" || g.execution(g.id).Messages != 1 {
		t.Errorf("got the unread messages %+v", got)
	}
	g.tick(30 * keepMessages)
	g.succeed("a")
	if x, _ := g.a.View().Task(TaskID{Exec: g.id, Serial: 2}); x.Status != TaskStatusCompleted || string(x.Output) != `{"n":1}` {
		t.Errorf("got %+v, want the first signal", x)
	}
	wantRejected(t, g.do(approval(g.id, 3)), NothingWaits, "the step has ended")
}

func TestEachIterationTakesTheOldestKeptSignal(t *testing.T) {
	g := startSaga(t, workflow("s", plainStep("a"), `{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l.iteration < 4",
		"loopOver":[`+keepingWait("")+`,{"name":"b","taskReferenceName":"b","inputParameters":{"n":"${ok.output.n}"}}]}`, waitStep))
	g.wantKept(approval(g.id, 1))
	g.wantKept(approval(g.id, 2))
	g.succeed("a")
	g.wantKept(approval(g.id, 3))
	for n := 1; n <= 4; n++ {
		if n == 4 && g.must(approval(g.id, 4)).Task.IsZero() {
			t.Fatal("a signal was kept although the step is waiting")
		}
		l := g.mustPoll("b")
		if want := fmt.Sprintf(`{"n":%d}`, n); string(l.Input) != want {
			t.Fatalf("got %s, want %s", l.Input, want)
		}
		g.complete(l, `{}`)
	}
	wantRejected(t, g.do(approval(g.id, 5)), NothingWaits, "its loop has ended")
}

func TestKeptSignalsAreBoundedAndApartFromMessages(t *testing.T) {
	g := startSaga(t, workflow("s", `{"name":"p","taskReferenceName":"p","type":"PULL_WORKFLOW_MESSAGES"}`, plainStep("a"),
		`{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"true","loopOver":[`+keepingWait("")+`]}`))
	large := &Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"x":"` + strings.Repeat("x", MaxMessageBytes/5) + `"}`)}
	for range 4 {
		g.wantKept(large)
	}
	wantRejected(t, g.do(large), Exhausted, "bytes of unread messages")
	g.wantTable(g.id, "1 p IN_PROGRESS")
	g.must(&PushMessage{Exec: g.id})
	for chunk := range slices.Chunk(slices.Repeat([]*Command{{Body: approval(g.id, 1)}}, MaxMessages-4), MaxCommands) {
		g.apply(&Entry{Commands: chunk})
	}
	wantRejected(t, g.do(approval(g.id, 0)), Exhausted, "limit of 1000")
	g.succeed("a")
	g.settle()
	if x := g.execution(g.id); x.Messages != 0 || x.Tasks != 3+MaxMessages+1 {
		t.Errorf("got %d unread signals and %d tasks", x.Messages, x.Tasks)
	}
}

func TestKeptSignalMayFailItsStep(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), strings.Replace(keepingWait(""), "WAIT", "YIELD", 1)))
	g.wantKept(&Signal{Exec: g.id, Ref: "ok", Status: TaskStatusFailedTerminal, Reason: "declined"})
	g.succeed("a")
	wantRejected(t, g.do(approval(g.id, 1)), NothingWaits, "is compensating")
	g.wantUndone("a")
	g.wantStatus(Failed, "declined")
}

func TestUpdateThatNamesTheStepIsKept(t *testing.T) {
	g := startSaga(t, workflow("s", plainStep("a"), keepingWait("")))
	update := &UpdateTask{Exec: g.id, Ref: "ok", Status: TaskStatusCompleted, Output: []byte(`{"n":1}`)}
	if g.a.checkQueues(update, []string{"a"}) == nil || g.a.checkQueues(update, []string{WaitingTasks}) != nil {
		t.Error("the update does not need exactly the permission for waiting tasks")
	}
	wantRejected(t, g.do(&UpdateTask{Exec: g.id, Ref: "ok", Status: TaskStatusInProgress}), NotFound, "has no open task")
	g.wantKept(update)
	wantRejected(t, g.do(update), NotFound, "already has one")
	g.succeed("a")
	g.wantStatus(Completed, `{"n":1}`)
}

func TestRunningChildKeepsASignalToItsParent(t *testing.T) {
	g := startSaga(t, workflow("child", plainStep("x"), keepingWait("")), workflow("s", plainStep("a"), childStep("c", "child")))
	wantRejected(t, g.do(approval(g.id, 1)), NothingWaits, "")
	g.succeed("a")
	g.wantKept(approval(g.id, 2))
	g.succeed("x")
	g.wantStatus(Completed, `"n":2`)
}

func TestKeptSignalSurvivesOperationsAndTheArchive(t *testing.T) {
	for name, operation := range map[string]func(ExecID) Body{
		"retry":   func(id ExecID) Body { return &RetryExecution{Exec: id} },
		"restart": func(id ExecID) Body { return &RestartExecution{Exec: id} },
		"rerun":   func(id ExecID) Body { return &RerunExecution{Exec: id, Task: TaskID{Exec: id, Serial: 1}} },
	} {
		t.Run(name, func(t *testing.T) {
			w, o := leavers(t)
			g := w.startSaga(workflow("s", plainStep("a"), keepingWait("")))
			g.must(&PauseExecution{Exec: g.id})
			g.wantKept(approval(g.id, 1))
			g.must(&ResumeExecution{Exec: g.id})
			g.failNext("a")
			g.archiveAll()
			if g.a.inbox.Len() != 0 {
				t.Fatal("the signal is still in State")
			}
			g.recall(o.kept[g.id])
			g.must(operation(g.id))
			g.define(workflowWith("s", `"version":2,`, plainStep("a"), `{"name":"ok","taskReferenceName":"ok","type":"WAIT"}`))
			g.must(&UpgradeExecution{Exec: g.id})
			g.succeed("a")
			g.wantStatus(Completed, `{"n":1}`)
		})
	}
}

func TestKeptSignalIsValidatedWhenItIsTaken(t *testing.T) {
	for fault, status := range map[string]Status{"": Completed, "no match": Failed} {
		g := startSaga(t, workflow("s", plainStep("a"),
			keepingWait(`"taskDefinition":{"enforceSchema":true,"outputSchema":{"name":"o","type":"JSON","data":{"type":"object"}}},`)))
		g.wantKept(approval(g.id, 1))
		g.succeed("a")
		g.wantWhy(WhySchema, "being validated")
		wantRejected(t, g.do(approval(g.id, 2)), NothingWaits, "already has one")
		for check := range g.a.View().SchemaChecks() {
			g.must(&AnswerSchemaCheck{Exec: g.id, Serial: check.Serial, Proof: Proof{Sum: check.Sum, Fault: fault}})
		}
		g.wantStatus(status, `{"n":1}`)
	}
}

func TestVerifyFindsASignalThatAWaitingStepHasNotTaken(t *testing.T) {
	g := startSaga(t, workflow("s", keepingWait("")))
	g.a.Begin()
	g.a.inbox.Put(inboxKey{exec: g.id, list: inboxSignals}, message{name: "ok", status: TaskStatusCompleted})
	if g.a.Settle(); g.a.Verify(Full) == nil {
		t.Error("Verify finds nothing")
	}
}
