package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/types"
)

// undoableChild returns the step c, which runs the workflow "child" and has a compensation.
func undoableChild(inStep string) string {
	return stepWithUndo("c", inStep+`"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child"}`, "")
}

func (w *twin) wantEmptyQueue(q command.Queue) {
	w.t.Helper()
	if l, ok := w.poll(q); ok {
		w.t.Fatalf("got a lease of %s, want no ready task in %s", l.Ref, q)
	}
}

func TestCompensationWaitsForAnAttemptInAChild(t *testing.T) {
	cancel := func(g sagaRun) { g.must(&command.CancelExecution{Exec: g.id}) }
	for name, c := range map[string]struct {
		child, inStep string
		stop          func(sagaRun)
	}{
		"canceled parent": {plainStep("slow"), "", cancel},
		"grandchild":      {childStep("g", "grandchild"), "", cancel},
		"canceled child":  {plainStep("slow"), "", func(g sagaRun) { cancel(g.child("c")) }},
		"failed child":    {parallel(plainStep("slow"), plainStep("bad")), "", func(g sagaRun) { g.failNext("bad") }},
		"step timeout":    {plainStep("slow"), `"taskDefinition":{"timeoutSeconds":5},`, func(g sagaRun) { g.tick(6000) }},
		"jump":            {plainStep("slow"), "", func(g sagaRun) { g.must(&command.JumpTo{Exec: g.id, Ref: "last"}); g.failNext("last") }},
		"orphan of a completed child": {childStep("g", "grandchild") + "," + plainStep("end"), "", func(g sagaRun) {
			g.must(&command.JumpTo{Exec: g.child("c").id, Ref: "end"})
			g.complete(g.mustPoll("end"), `{}`)
			g.failNext("last")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			g := startSaga(t, workflow("grandchild", plainStep("slow")), workflow("child", c.child), workflow("s", undoableChild(c.inStep), plainStep("last")))
			slow := g.mustPoll("slow")
			c.stop(g)
			g.tick(600_000)
			g.wantUndone()
			g.complete(slow, `{}`)
			g.wantUndone("null")
		})
	}
}

func TestCompensationWaitsForThoseOfAGrandchild(t *testing.T) {
	g := startSaga(t, workflow("grandchild", undoable("x"), waitStep), workflow("child", childStep("g", "grandchild")),
		workflow("s", undoable("a"), childStep("c", "child")))
	g.succeed("a", "x")
	g.must(&command.CancelExecution{Exec: g.id})
	g.wantUndone("x", "a")
}

func TestCompensationWaitsForARevokedLease(t *testing.T) {
	for name, c := range map[string]struct {
		step string
		stop func(sagaRun)
	}{
		"attempt timeout":  {stepWithUndo("slow", `"taskDefinition":{"timeoutSeconds":5}`, ""), func(g sagaRun) { g.tick(6000) }},
		"jump":             {undoable("slow"), func(g sagaRun) { g.must(&command.JumpTo{Exec: g.id, Ref: "last"}); g.failNext("last") }},
		"terminated child": {undoableChild(""), func(g sagaRun) { g.must(&command.TerminateExecution{Exec: g.child("c").id}) }},
		"deleted child":    {undoableChild(""), func(g sagaRun) { g.must(&command.DeleteExecution{Exec: g.child("c").id, Force: true}) }},
		"terminate": {undoable("slow"), func(g sagaRun) {
			g.must(&command.TerminateExecution{Exec: g.id})
			g.must(&command.CompensateExecution{Exec: g.id})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, reports := range []bool{false, true} {
				g := startSaga(t, workflow("child", plainStep("slow")), workflow("s", c.step, plainStep("last")))
				slow := g.mustPoll("slow")
				c.stop(g)
				g.wantUndone()
				g.wantWhy(explain.WhyCompensating, "lease of task "+slow.Task.String())
				if reports && name != "deleted child" {
					g.must(&command.UpdateTask{Task: slow.Task, Status: types.TaskStatusCompleted})
				} else {
					g.tick(3_600_000)
				}
				g.wantUndone("null")
			}
		})
	}
}

func TestCompensationWaitsForAJoinedExecution(t *testing.T) {
	g := startSaga(t, workflow("child", plainStep("slow")), workflow("s", stepWithUndo("c",
		`"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child","idempotencyKey":"k","idempotencyStrategy":"RETURN_EXISTING"}`, "")))
	g.must(&command.CancelExecution{Exec: g.start("s", `{}`)})
	g.wantUndone()
	g.succeed("slow")
	g.wantUndone("slow")
}

func TestCanceledFunctionWaitsForAnAttemptInItsJSONChild(t *testing.T) {
	f := newFunctionRun(t)
	f.define(workflow("child", plainStep("slow")))
	f.call(callNamed(def.CallChild, "child"))
	slow := f.mustPoll("slow")
	f.must(&command.CancelExecution{Exec: f.id})
	f.wantCalls("child open")
	f.complete(slow, `{}`)
	f.wantCalls("child canceled 1")
}

func TestCancelRunningKeepsTheKeyUntilTheAttemptEnds(t *testing.T) {
	w := newTwin(t)
	w.must(&command.PutPolicy{Source: []byte(`{"policy":"p","workflows":["s"],"concurrency":1,"onLimit":"CANCEL_RUNNING"}`)})
	g := w.startSaga(workflow("s", plainStep("a")))
	running := g.mustPoll("a")
	for range 3 {
		g.start("s", `{}`)
		g.wantEmptyQueue("a")
	}
	g.complete(running, `{}`)
	g.wantStatus(types.Terminated, "canceled for the newer execution")
	g.mustPoll("a")
}

func TestKeyIsKeptUntilAChildHasCompensated(t *testing.T) {
	for _, onLimit := range []string{"CANCEL_RUNNING", "QUEUE"} {
		w := newTwin(t)
		w.must(&command.PutPolicy{Source: []byte(`{"policy":"p","workflows":["s"],"concurrency":1,"onLimit":"` + onLimit + `"}`)})
		g := w.startSaga(workflow("child", undoable("book"), waitStep), workflow("s", childStep("c", "child")))
		g.succeed("book")
		g.start("s", `{}`)
		g.must(&command.CancelExecution{Exec: g.id})
		g.wantEmptyQueue("book")
		g.wantUndone("book")
		g.mustPoll("book")
	}
}
