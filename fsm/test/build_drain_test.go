package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// drain returns the command that moves an execution to shop/2 in its present state.
func (w buildRig) drain(id types.ExecID) *command.UpgradeExecution {
	w.t.Helper()
	check := view.Snapshot(w.a).CheckDrain(id, "shop/2")
	if check.Rejection != nil {
		w.t.Fatal(check.Rejection)
	}
	return &command.UpgradeExecution{Exec: id, Build: "shop/2", Drain: true, Confirmation: command.Confirmation{Confirm: check.Digest}}
}

// waitingOnOldBuild returns a loaded function of shop/1 that has made the calls. The current build declares the queues.
func waitingOnOldBuild(t *testing.T, queues string, calls ...command.Call) (buildRig, protocol2Run) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "g.v1", "pay", "undo")
	f := w.run("shop/1:f.v1")
	f.record(append(calls, callNamed(def.CallSignal, "go"))...)
	w.deploy("shop/2", strings.Fields(queues)...)
	return w, f
}

func TestDrainRefusesAnExecutionThatChangedAfterItsReplay(t *testing.T) {
	for name, change := range map[string]func(buildRig, protocol2Run){
		"call": func(_ buildRig, f protocol2Run) { f.record(callNamed(def.CallSignal, "more")) },
		"drop": func(_ buildRig, f protocol2Run) {
			f.advance(command.AdvanceFunction{Protocol: 2, Drops: []string{"go"}})
		},
		"result":       func(w buildRig, _ protocol2Run) { w.succeed("shop/1:pay") },
		"signal":       func(w buildRig, f protocol2Run) { w.must(&command.Signal{Exec: f.id, Ref: "go"}) },
		"cancellation": func(w buildRig, f protocol2Run) { w.must(&command.CancelExecution{Exec: f.id}) },
		"input": func(w buildRig, f protocol2Run) {
			w.must(&command.UpgradeExecution{Exec: f.id, Input: []byte(`{"n":1}`)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, f := waitingOnOldBuild(t, "f.v1 pay", throughQueue(localStep("pay")))
			move := w.drain(f.id)
			change(w, f)
			wantRejected(t, w.do(move), command.Conflict, "changed after the replay")
		})
	}
}

func TestDrainMovesWaitingStepsWithoutWakingTheFunction(t *testing.T) {
	w, f := waitingOnOldBuild(t, "f.v1 pay", throughQueue(localStep("pay")))
	move := w.drain(f.id)
	f.then(command.ThenSuspend)
	l := w.mustPoll("shop/1:pay")
	wantRejected(t, w.do(move), command.Conflict, "is running")
	w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease})
	wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Build: "shop/2", Drain: true}), command.Conflict, "needs the digest")
	w.deploy("shop/3", "f.v1")
	wantRejected(t, w.do(move), command.Conflict, "the current build is shop/3")
	w.promote("shop/2", 100)
	w.must(move)
	w.wantDrained("shop/1", true)
	w.wantEmptyQueue("shop/2:f.v1")
	w.succeed("shop/2:pay")
	w.leaseFrom("shop/2:f.v1")
}

func TestMoveNeedsTheOpenWorkInTheTarget(t *testing.T) {
	for queues, want := range map[string]string{
		"f.v1 undo": `open step "pay"`, "f.v1 pay": `pending compensation "undo"`, "f.v2 pay undo": "--version 2", "g.v1": `declare "f"`,
	} {
		w, f := waitingOnOldBuild(t, queues, throughQueue(declaresUndo("pay")))
		wantRejected(t, command.Result{Rejection: view.Snapshot(w.a).CheckDrain(f.id, "shop/2").Rejection}, command.Conflict, want)
		wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Build: "shop/2"}), command.Conflict, want)
	}
	w, f := waitingOnOldBuild(t, "f.v2")
	w.deploy("hr/1", "h.v1")
	wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Build: "hr/1"}), command.Conflict, "does not run in application")
	w.must(&command.UpgradeExecution{Exec: f.id, Build: "shop/2", Version: 2})
	w.leaseFrom("shop/2:f.v2")
}

func TestDrainMovesAParentBeforeItsChild(t *testing.T) {
	w, f := waitingOnOldBuild(t, "f.v1 g.v1", callNamed(def.CallChild, "g"))
	g := w.leaseFrom("shop/1:g.v1")
	g.record(callNamed(def.CallSignal, "go"))
	child := w.drain(g.id)
	wantRejected(t, w.do(child), command.Conflict, "its parent stays")
	w.must(w.drain(f.id))
	w.must(child)
	w.wantDrained("shop/1", true)
}

func TestDrainMovesJobsAndCompensationsWithoutAReplay(t *testing.T) {
	w, f := waitingOnOldBuild(t, "f.v1 pay undo", throughQueue(declaresUndo("pay")))
	w.succeed("shop/1:pay")
	f.then(command.ThenFail)
	job := w.must(&command.StartExecution{Definition: def.JobDefinition("pay"), Build: "shop/1"}).Exec
	for _, id := range []types.ExecID{f.id, job} {
		if view.Snapshot(w.a).CheckDrain(id, "shop/2").NeedsReplay {
			t.Error("got a replay, but no function code will run")
		}
		w.must(w.drain(id))
	}
	w.wantDrained("shop/1", true)
	w.succeed("shop/2:pay")
	w.succeed("shop/2:undo")
}

func TestDrainAdoptsAnExecutionWithoutABuild(t *testing.T) {
	w := newBuildRig(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := w.run("f.v1")
	f.record(callNamed(def.CallSignal, "go"))
	w.deploy("shop/2", "f.v1")
	w.must(w.drain(f.id))
	w.wantDrained("shop/none", true)
	w.promote("shop/none", 100)
	wantRejected(t, w.do(&command.StartReplay{Exec: f.id, Build: "shop/none", Seconds: 30}), command.Conflict, "without a build")
}

func TestReplayJobLeavesNoTrace(t *testing.T) {
	w, f := waitingOnOldBuild(t, "f.v1")
	f.then(command.ThenSuspend)
	move, start := w.drain(f.id), &command.StartReplay{Exec: f.id, Build: "shop/2", Seconds: 30}
	w.must(start)
	w.must(start) // No worker takes this one.
	l, v := w.mustPoll("shop/2:f.v1"), view.Snapshot(w.a)
	if rej := v.CheckFunctionLease(l.Task, l.Lease, []command.Queue{l.Queue}); rej != nil || v.InlineCaller(l.Task).Function.Queue != l.Queue {
		t.Errorf("got %v, want the target's queue to allow the read", rej)
	}
	w.must(&command.CompleteTask{Task: l.Task, Lease: l.Lease})
	if page, err := view.Snapshot(w.a).Search(view.Query{Count: true}); err != nil || page.Total != 1 {
		t.Errorf("got %d executions and %v, want only the function", page.Total, err)
	}
	for range 5 {
		w.now += 20_000
		if out := w.apply(&command.Entry{Work: command.MaxWork}); len(out.Left) > 0 {
			t.Error("a replay job was archived")
		}
	}
	w.must(move)
	if b := w.info("shop/2"); w.a.Executions.Len() != 1 || b.Total != (state.BuildOutcomes{}) {
		t.Errorf("got %d executions and %+v, want one execution and no outcome", w.a.Executions.Len(), b.Total)
	}
}

func TestRandomMovesSendABuildOnlyItsOwnTasks(t *testing.T) {
	first, counts := seed.Of(t), map[string]int{}
	for run := range seed.Runs(t, 8) {
		c := &buildChaos{
			buildRig: buildRig{newEntityRig(newTwin(t))}, r: rand.New(rand.NewPCG(first, run)), names: []string{"shop/none"},
			declared: map[string][]string{}, rounds: map[string]string{}, drained: map[string]bool{}, counts: counts,
		}
		c.restoreEvery = 50
		c.define(paySaga, workflow("order", plainStep("pay"), plainStep("ship")))
		for range 400 {
			clear(c.rounds) // A move changes the build within a round.
			if c.step(); len(c.ids) > 0 && c.r.IntN(2) == 0 {
				c.move(c.ids[c.r.IntN(len(c.ids))], c.oneOf(c.names...))
			}
		}
	}
	if counts["*command.UpgradeExecution"] == 0 || counts["*command.RestartExecution"] == 0 {
		t.Errorf("got %v, want upgrades and restarts", counts)
	}
}

func (c *buildChaos) move(id types.ExecID, buildName string) {
	b := []command.Body{
		&command.UpgradeExecution{Exec: id, Build: buildName, Version: c.r.Int32N(3)}, &command.StartReplay{Exec: id, Build: buildName, Seconds: 5},
		&command.UpgradeExecution{Exec: id, Build: buildName, Drain: true, Confirmation: command.Confirmation{Confirm: view.Snapshot(c.a).CheckDrain(id, buildName).Digest}},
		&command.RetryExecution{Exec: id, Build: buildName}, &command.RerunExecution{Exec: id, Build: buildName}, &command.RestartExecution{Exec: id, Build: buildName, Latest: c.r.IntN(2) == 0},
	}[c.r.IntN(6)]
	if c.do(b).Rejection == nil {
		c.counts[fmt.Sprintf("%T", b)]++
		clear(c.drained)
		if e, ok := c.a.Find(id); ok && build.RunsIn(c.a, e, buildName) && repair.CommandChange(b).Build != "" && e.HasBegun() && build.OfExecution(c.a, e) != buildName {
			c.t.Fatalf("index %d: got the build %q after %+v", c.index, e.Build(), b)
		}
	}
}

func TestRestartWithoutABuildIgnoresTheCurrentBuild(t *testing.T) {
	w := newBuildRig(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := w.run("f.v1")
	f.then(command.ThenReturn)
	w.deploy("shop/2", "f.v1")
	w.must(&command.RestartExecution{Exec: f.id, Build: "shop/none"})
	w.leaseFrom("f.v1")
}

func TestChildWithoutABuildDoesNotReturnToTheBuildOfItsParent(t *testing.T) {
	for name, move := range map[string]func(types.ExecID) command.Body{
		"retry":   func(id types.ExecID) command.Body { return &command.RetryExecution{Exec: id, Build: "shop/none"} },
		"restart": func(id types.ExecID) command.Body { return &command.RestartExecution{Exec: id, Build: "shop/none"} },
	} {
		t.Run(name, func(t *testing.T) {
			w := newBuildRig(t)
			w.must(&command.RegisterFunction{Name: "g", Version: 1})
			w.deploy("shop/1", "f.v1", "g.v1")
			w.run("shop/1:f.v1").record(callNamed(def.CallChild, "g"))
			child := w.leaseFrom("shop/1:g.v1")
			child.then(command.ThenFail)
			w.promote("shop/none", 100)
			w.must(move(child.id))
			for range 3 {
				w.leaseFrom("g.v1").then(command.ThenContinue)
			}
			w.leaseFrom("g.v1")
		})
	}
}

func TestStalledChildIsNotAdvisedToWaitForAPromotion(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "g.v1")
	w.run("shop/1:f.v1").record(callNamed(def.CallChild, "g"))
	child := w.leaseFrom("shop/1:g.v1")
	w.must(&command.FailTask{Task: child.lease.Task, Lease: child.lease.Lease, Reason: "renamed", CodeMismatch: true})
	policyRig(w.entityRig).wantWhy(child.id, explain.WhyStalled, `is pinned to build "shop/1". Run`)
}

func TestMovedChildDoesNotReturnToTheBuildOfItsEndedParent(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "g.v1")
	parent := w.run("shop/1:f.v1")
	parent.record(callNamed(def.CallChild, "g"))
	child := w.leaseFrom("shop/1:g.v1")
	child.then(command.ThenFail)
	parent.then(command.ThenReturn)
	w.deploy("shop/2", "f.v1", "g.v1")
	w.must(&command.RetryExecution{Exec: child.id, Build: "shop/2"})
	w.wantDrained("shop/1", true)
	w.leaseFrom("shop/2:g.v1").then(command.ThenContinue)
	w.leaseFrom("shop/2:g.v1")
}

func TestDrainLeavesAMethodThatHasBegun(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "E.m.v1")
	id := w.enqueue("a")
	w.leaseFrom("shop/1:E.m.v1").record(callNamed(def.CallSignal, "go"))
	w.deploy("shop/2", "E.m.v1")
	wantRejected(t, command.Result{Rejection: view.Snapshot(w.a).CheckDrain(id, "shop/2").Rejection}, command.Conflict, "uncommitted entity state")
}

func TestMoveOfAJSONWorkflowNeedsItsRemovedSteps(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "ship")
	w.define(workflow("order", plainStep("pay"), plainStep("ship")))
	move := &command.UpgradeExecution{Exec: w.start("order", `{}`), Build: "shop/2"}
	w.deploy("shop/2", "send")
	wantRejected(t, w.do(move), command.Conflict, `later step "ship"`)
	w.succeed("pay")
	wantRejected(t, w.do(move), command.Conflict, "pawl execution upgrade --build")
	w.apply(&command.Entry{Seen: []command.Queue{"shop/1:ship"}})
	w.wantAdvice(move.Exec, "COMMAND`. The promoted builds no longer declare this step")
	w.promote("shop/1", 100)
	w.succeed("shop/1:ship")
}

func TestAdviceForAPinnedExecutionNamesItsBuild(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1")
	f := w.run("shop/1:f.v1")
	f.then(command.ThenFail)
	w.deploy("shop/2", "f.v1")
	if got := w.must(&command.RetryExecution{Exec: f.id}).Plan.Summary; !strings.Contains(got, "stays on build shop/1") {
		t.Errorf("got %q, want a note about the replaced build", got)
	}
	w.failLease(w.mustPoll("shop/1:f.v1"), false)
	policyRig(w.entityRig).wantWhy(f.id, explain.WhyStalled, "--build BUILD")
}
