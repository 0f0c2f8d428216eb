package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// newProgramsRig registers the functions f and g, which both call the step a.
func newProgramsRig(t *testing.T, policies ...string) policyRig {
	w := newPolicyRig(t, policies...)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	w.must(&command.RegisterFunction{Name: "g", Version: 1})
	return w
}

// queueOwnSteps starts a function that queues the step a once for each character of keys.
func (w policyRig) queueOwnSteps(function, keys string) *functionRun {
	var calls []command.Call
	for i, key := range keys {
		calls = append(calls, command.Call{Kind: def.CallStep, Ref: fmt.Sprint("a__", i), Name: "a", Own: true, Input: fmt.Appendf(nil, `{"k":"%c"}`, key)})
	}
	f := w.startFunction(function)
	f.call(calls...)
	return f
}

// leaseAs offers one slot of a worker that serves the given function queues, and returns its lease or the zero value.
func (w *twin) leaseAs(q command.Queue, functions ...command.Queue) command.Leased {
	w.slot++
	callers, _ := view.Snapshot(w.a).ServedCallers(functions)
	o := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: q, Worker: "w", Restricted: true, Callers: callers}
	return append(w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{o}}).Grants, command.Leased{})[0]
}

// wantOwnStep checks that a worker of f receives the next task of a queue, and that a worker of g does not.
func (w *twin) wantOwnStep(q command.Queue) command.Leased {
	w.t.Helper()
	foreign, own := w.leaseAs(q, "g.v1"), w.leaseAs(q, "eu:f.v2")
	if foreign.Lease != 0 || own.Lease == 0 {
		w.t.Fatalf("queue %s: got the leases %v for g and %v for f, want one only for f", q, foreign.Lease, own.Lease)
	}
	return own
}

func TestOwnStepStaysInItsProgramAfterRepairs(t *testing.T) {
	for name, repair := range map[string]func(command.Leased) command.Body{
		"retry": func(l command.Leased) command.Body { return &command.RetryExecution{Exec: l.Task.Exec} },
		"rerun": func(l command.Leased) command.Body {
			return &command.RerunExecution{Exec: l.Task.Exec, Task: l.Task, TaskInput: []byte(`{"k":1}`)}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newProgramsRig(t)
			f := w.queueOwnSteps("f", "x")
			w.fail(w.wantOwnStep("a"))
			w.restart()
			l := w.wantOwnStep("a")
			w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
			f.advance(command.AdvanceFunction{Known: 1, Then: command.ThenFail, Cause: "a__0"})
			w.must(repair(l))
			w.wantOwnStep("a")
		})
	}
}

func TestOwnCompensationsSurviveAContinue(t *testing.T) {
	w := newProgramsRig(t)
	f := w.startFunction("f")
	receipts := f.advance(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{
		{Kind: def.CallCompensation, Ref: "compensate.remote", Name: "remote"},
		{Kind: def.CallCompensation, Ref: "compensate.undo", Name: "undo", Own: true},
		{Kind: def.CallStep, Ref: "a", Name: "a", Local: true, CompensatedBy: "b", OwnCompensation: true},
	}}).Receipts
	f.finish(receipts[2], `{}`)
	f.advance(command.AdvanceFunction{Protocol: 2, Known: 1, Then: command.ThenContinue, OnContinue: command.KeepCompensations})
	f.resume()
	f.advance(command.AdvanceFunction{Protocol: 2, Then: command.ThenFail})
	w.complete(w.wantOwnStep("b"), `{}`)
	w.complete(w.wantOwnStep("undo"), `{}`)
	w.complete(w.leaseAs("remote", "g.v1"), `{}`)
	w.wantStatus(f.id, types.Failed)
}

func TestOwnStepOfAMethodRunsOnAnyWorkerOfItsEntity(t *testing.T) {
	w := newProgramsRig(t)
	for _, name := range []string{"E.put", "E.get"} {
		w.must(&command.RegisterFunction{Name: name, Version: 1, Entity: "E", Protocol: 2})
	}
	w.must(&command.RegisterFunction{Name: "E.function", Version: 1})
	f := &functionRun{twin: w.twin, id: w.start("E.put", `{"entityKey":"k"}`), lease: w.mustPoll("E.put.v1")}
	f.advance(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{{Kind: def.CallStep, Ref: "a", Name: "a", Own: true}}})
	if w.leaseAs("a", "E.function.v1").Lease != 0 || w.leaseAs("a", "E.get.v1").Lease == 0 {
		t.Fatal("the step did not go to the worker of the entity")
	}
}

func TestDomainOfAStepOverridesItsProgram(t *testing.T) {
	w := newProgramsRig(t)
	start := func(taskType string, q command.Queue) {
		w.must(&command.StartExecution{Name: "f", Domains: []command.Domain{{Type: taskType, Domain: "eu"}}})
		(&functionRun{twin: w.twin, lease: w.mustPoll(q)}).call(command.Call{Kind: def.CallStep, Ref: "a", Name: "a", Own: true})
	}
	start("*", "eu:f.v1")
	w.wantOwnStep("eu:a")
	if start("a", "f.v1"); w.leaseAs("eu:a", "eu:g.v1").Lease == 0 {
		t.Fatal("the worker in the step's domain did not receive it")
	}
}

func TestBacklogOfAStoppedProgramDoesNotDelayAnother(t *testing.T) {
	for _, policy := range []string{"", `"taskTypes":["a"],"concurrency":1`, keyedA + `"concurrency":1,"fair":true`} {
		w := newProgramsRig(t, strings.Fields(policy)...)
		w.taskType(`{"name":"a","concurrentExecLimit":1}`)
		w.queueOwnSteps("f", "xxx")
		g := w.queueOwnSteps("g", "x")
		w.reportPolls("a")
		w.complete(w.leaseAs("a", "g.v1"), `{}`)
		local := command.Call{Kind: def.CallStep, Ref: "a", Name: "a", Own: true, Local: true, Input: []byte(`{"k":"x"}`)}
		g.finish(g.call(local)[0], `{}`)

		w.apply(&command.Entry{Seen: []command.Queue{"f.v1"}})
		if local.Ref = "a__9"; g.call(local)[0].Lease != 0 {
			t.Fatalf("policy %q: a local step overtook the tasks of a running program", policy)
		}
		if l := w.mustPoll("a"); l.Definition != "f" {
			t.Fatalf("policy %q: a worker without functions got a step of %s, want the oldest", policy, l.Definition)
		}
	}
}

func TestPermitIsReservedForTheOlderStepOfAnotherProgram(t *testing.T) {
	for _, policy := range []string{`"taskTypes":["a"],"concurrency":1`, keyedA + `"concurrency":1`} {
		w := newProgramsRig(t, policy)
		w.queueOwnSteps("f", "x")
		w.tick(10)
		w.queueOwnSteps("g", "x")
		w.apply(&command.Entry{Polls: []command.Poll{{Queue: "a", At: w.a.Now, Caller: dispatch.FunctionCaller("f")}}})
		w.complete(w.wantOwnStep("a"), `{}`)
		w.complete(w.leaseAs("a", "g.v1"), `{}`)
	}
}

func TestFairOrderSpansTheFunctionsOfAProgram(t *testing.T) {
	w := newProgramsRig(t, keyedA+`"fair":true`)
	w.queueOwnSteps("f", "xxxx")
	w.queueOwnSteps("g", "xxxxyyyy")
	order := ""
	for range 8 {
		order += keyOfLease(w.leaseAs("a", "f.v1", "g.v1"))
	}
	if want := "xyxyxyxy"; order != want {
		t.Fatalf("got the order %s, want %s", order, want)
	}
}

func TestStepUseRecordsUnrestrictedTasks(t *testing.T) {
	w := newProgramsRig(t)
	w.queueOwnSteps("f", "x")
	w.startKey("a", "x")
	for _, want := range []bool{false, true} {
		w.leaseAs("a", "f.v1")
		if got := view.Snapshot(w.a).StepUse("a"); got != (view.StepUse{Unrestricted: want, InWorkflow: true}) {
			t.Fatalf("got %+v, want InWorkflow and Unrestricted: %v", got, want)
		}
	}
}
