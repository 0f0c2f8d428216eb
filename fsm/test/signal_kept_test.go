package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func keepingWait(members string) string {
	return `{"name":"ok","taskReferenceName":"ok","type":"WAIT",` + members + `"pawl":{"keepSignals":true}}`
}

func approval(id types.ExecID, n int) *command.Signal {
	return &command.Signal{Exec: id, Ref: "ok", Output: fmt.Appendf(nil, `{"n":%d}`, n)}
}

func (g sagaRun) wantKept(b command.Body) {
	g.t.Helper()
	if r := g.must(b); !r.Task.IsZero() {
		g.t.Fatalf("the signal has ended task %s", r.Task)
	}
}

func TestEarlySignalIsKeptOnceOutsideLoops(t *testing.T) {
	g := startSaga(t, workflow("s", plainStep("a"), keepingWait(`"inputParameters":{"duration":"9 days"},`), plainStep("b"), waitStep))
	wantRejected(t, g.do(&command.Signal{Exec: g.id}), command.NothingWaits, "pawl.keepSignals")
	wantRejected(t, g.do(&command.Signal{Exec: g.id, Ref: "w"}), command.NothingWaits, "pawl.keepSignals")
	g.wantKept(approval(g.id, 1))
	wantRejected(t, g.do(approval(g.id, 2)), command.NothingWaits, "already has one")
	g.wantWhy(explain.WhyKeptSignals, "1 early signal for ok")
	if got := slices.Collect(view.Snapshot(g.a).UnreadMessages(g.id)); len(got) != 1 || got[0].Name != "ok" || g.execution(g.id).Messages != 1 {
		t.Errorf("got the unread messages %+v", got)
	}
	g.tick(30 * flow.KeepMessages)
	g.succeed("a")
	if x, _ := view.Snapshot(g.a).Task(types.TaskID{Exec: g.id, Serial: 2}); x.Status != types.TaskStatusCompleted || string(x.Output) != `{"n":1}` {
		t.Errorf("got %+v, want the first signal", x)
	}
	wantRejected(t, g.do(approval(g.id, 3)), command.NothingWaits, "the step has ended")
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
	wantRejected(t, g.do(approval(g.id, 5)), command.NothingWaits, "its loop has ended")
}

func TestKeptSignalsAreBoundedAndApartFromMessages(t *testing.T) {
	g := startSaga(t, workflow("s", `{"name":"p","taskReferenceName":"p","type":"PULL_WORKFLOW_MESSAGES"}`, plainStep("a"),
		`{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"true","loopOver":[`+keepingWait("")+`]}`))
	large := &command.Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"x":"` + strings.Repeat("x", function.MaxMessageBytes/5) + `"}`)}
	for range 4 {
		g.wantKept(large)
	}
	wantRejected(t, g.do(large), command.Exhausted, "bytes of unread messages")
	g.wantTable(g.id, "1 p IN_PROGRESS")
	g.must(&command.PushMessage{Exec: g.id})
	for chunk := range slices.Chunk(slices.Repeat([]*command.Command{{Body: approval(g.id, 1)}}, function.MaxMessages-4), command.MaxCommands) {
		g.apply(&command.Entry{Commands: chunk})
	}
	wantRejected(t, g.do(approval(g.id, 0)), command.Exhausted, "limit of 1000")
	g.succeed("a")
	g.settle()
	if x := g.execution(g.id); x.Messages != 0 || x.Tasks != 3+function.MaxMessages+1 {
		t.Errorf("got %d unread signals and %d tasks", x.Messages, x.Tasks)
	}
}

func TestKeptSignalMayFailItsStep(t *testing.T) {
	g := startSaga(t, workflow("s", undoable("a"), strings.Replace(keepingWait(""), "WAIT", "YIELD", 1)))
	g.wantKept(&command.Signal{Exec: g.id, Ref: "ok", Status: types.TaskStatusFailedTerminal, Reason: "declined"})
	g.succeed("a")
	wantRejected(t, g.do(approval(g.id, 1)), command.NothingWaits, "is compensating")
	g.wantUndone("a")
	g.wantStatus(types.Failed, "declined")
}

func TestUpdateThatNamesTheStepIsKept(t *testing.T) {
	g := startSaga(t, workflow("s", plainStep("a"), keepingWait("")))
	update := &command.UpdateTask{Exec: g.id, Ref: "ok", Status: types.TaskStatusCompleted, Output: []byte(`{"n":1}`)}
	if apply.CheckQueues(g.a, update, []string{"a"}) == nil || apply.CheckQueues(g.a, update, []string{admin.WaitingTasks}) != nil {
		t.Error("the update does not need exactly the permission for waiting tasks")
	}
	wantRejected(t, g.do(&command.UpdateTask{Exec: g.id, Ref: "ok", Status: types.TaskStatusInProgress}), command.NotFound, "has no open task")
	g.wantKept(update)
	wantRejected(t, g.do(update), command.NotFound, "already has one")
	g.succeed("a")
	g.wantStatus(types.Completed, `{"n":1}`)
}

func TestRunningChildKeepsASignalToItsParent(t *testing.T) {
	g := startSaga(t, workflow("child", plainStep("x"), keepingWait("")), workflow("s", plainStep("a"), childStep("c", "child")))
	wantRejected(t, g.do(approval(g.id, 1)), command.NothingWaits, "")
	g.succeed("a")
	g.wantKept(approval(g.id, 2))
	g.succeed("x")
	g.wantStatus(types.Completed, `"n":2`)
}

func TestKeptSignalSurvivesOperationsAndTheArchive(t *testing.T) {
	for name, operation := range map[string]func(types.ExecID) command.Body{
		"retry":   func(id types.ExecID) command.Body { return &command.RetryExecution{Exec: id} },
		"restart": func(id types.ExecID) command.Body { return &command.RestartExecution{Exec: id} },
		"rerun": func(id types.ExecID) command.Body {
			return &command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, o := leavers(t)
			g := w.startSaga(workflow("s", plainStep("a"), keepingWait("")))
			g.must(&command.PauseExecution{Exec: g.id})
			g.wantKept(approval(g.id, 1))
			g.must(&command.ResumeExecution{Exec: g.id})
			g.failNext("a")
			g.archiveAll()
			if g.a.Inbox.Len() != 0 {
				t.Fatal("the signal is still in State")
			}
			g.recall(o.kept[g.id])
			g.must(operation(g.id))
			g.define(workflowWith("s", `"version":2,`, plainStep("a"), `{"name":"ok","taskReferenceName":"ok","type":"WAIT"}`))
			g.must(&command.UpgradeExecution{Exec: g.id})
			g.succeed("a")
			g.wantStatus(types.Completed, `{"n":1}`)
		})
	}
}

func TestKeptSignalIsValidatedWhenItIsTaken(t *testing.T) {
	for fault, status := range map[string]types.Status{"": types.Completed, "no match": types.Failed} {
		g := startSaga(t, workflow("s", plainStep("a"),
			keepingWait(`"taskDefinition":{"enforceSchema":true,"outputSchema":{"name":"o","type":"JSON","data":{"type":"object"}}},`)))
		g.wantKept(approval(g.id, 1))
		g.succeed("a")
		g.wantWhy(explain.WhySchema, "being validated")
		wantRejected(t, g.do(approval(g.id, 2)), command.NothingWaits, "already has one")
		for check := range view.Snapshot(g.a).SchemaChecks() {
			g.must(&command.AnswerSchemaCheck{Exec: g.id, Serial: check.Serial, Proof: command.Proof{Sum: check.Sum, Fault: fault}})
		}
		g.wantStatus(status, `{"n":1}`)
	}
}

func TestVerifyFindsASignalThatAWaitingStepHasNotTaken(t *testing.T) {
	g := startSaga(t, workflow("s", keepingWait("")))
	g.a.Begin()
	g.a.Inbox.Put(state.InboxKey{Exec: g.id, List: state.InboxSignals}, state.Message{Name: "ok", Status: types.TaskStatusCompleted})
	if g.a.Settle(); verify.State(g.a, verify.Full) == nil {
		t.Error("Verify finds nothing")
	}
}
