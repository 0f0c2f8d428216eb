package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestCompensateOnAnotherBuild(t *testing.T) {
	for _, status := range []types.Status{types.Failed, types.Terminated} {
		w, f := waitingOnOldBuild(t, "f.v2 pay undo", throughQueue(declaresUndo("pay")))
		w.succeed("shop/1:pay")
		w.apply(&command.Entry{Seen: []command.Queue{"shop/1:undo"}})
		var key command.TaskKey
		keyOf := func(id types.TaskID) command.TaskKey {
			task, _ := w.a.FindTask(id)
			return dispatch.IdempotencyKey(w.a, task)
		}
		if status == types.Failed {
			f.then(command.ThenFail)
			l := w.mustPoll("shop/1:undo")
			key = keyOf(l.Task)
			w.failLease(l, true)
		} else {
			w.must(&command.TerminateExecution{Exec: f.id})
		}
		if got, err := view.CompensateWarning(view.Snapshot(w.a), nil, &command.CompensateExecution{Exec: f.id}); err != nil || !strings.Contains(got, "shop/1") {
			t.Errorf("got %q and %v, want a warning about shop/1", got, err)
		}
		w.must(&command.DeleteBuild{Build: "shop/1"})
		advice := "pawl execution compensate " + f.id.String() + " --build shop/2"
		wantRejected(t, w.do(&command.CompensateExecution{Exec: f.id}), command.Conflict, advice)
		wantRejected(t, w.do(&command.CompensateExecution{Exec: f.id, Run: []uint32{1}}), command.Conflict, "repeat the command with `--build shop/2`")
		wantRejected(t, w.do(&command.CompensateExecution{Exec: f.id, DiscardEarlierRounds: true}), command.Conflict, "repeat the command with `--build shop/2`")
		wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Build: "shop/2"}), command.Conflict, advice+" --run NUMBERS")
		w.must(buildWith("shop/3", "f.v1"))
		wantRejected(t, w.do(&command.CompensateExecution{Exec: f.id, Build: "shop/3"}), command.Conflict, `compensation "undo"`)
		w.must(&command.CompensateExecution{Exec: f.id, Build: "shop/2"})
		l := w.mustPoll("shop/2:undo")
		if got := keyOf(l.Task); status == types.Failed && got != key {
			t.Errorf("got the idempotency key %v, want %v", got, key)
		}
		w.must(&command.CompleteTask{Task: l.Task, Lease: l.Lease})
		w.wantEmptyQueue("shop/2:pay")
		if e, _ := w.a.Find(f.id); e.Status != status || e.FailedCompensations() != 0 {
			t.Errorf("got %v with %d failed compensations, want %v with none", e.Status, e.FailedCompensations(), status)
		}
	}
}

func TestCompensatingChildBlocksTheRemovalOfItsBuild(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("hr/1", "g.v1", "back.v1", "unused")
	w.deploy("shop/1", "f.v1")
	f, call := w.run("shop/1:f.v1"), callNamed(def.CallChild, "g")
	call.CompensatedBy = "back"
	f.then(command.ThenSuspend, call)
	w.leaseFrom("hr/1:g.v1").then(command.ThenReturn)
	w.deploy("hr/2", "g.v1")
	w.deploy("hr/3", "g.v1")
	q := build.BlockerQuery{Next: []string{"hr/3"}, Queues: []string{"back.v1", "unused"}}
	if got := view.Snapshot(w.a).Blockers(q); len(got) != 1 || !strings.Contains(got["back.v1"], f.id.String()) {
		t.Errorf("got %q, want only the compensation", got)
	}
	if got, _ := build.FindBlockers(w.a, q, 1); len(got) != 2 {
		t.Errorf("got %q from an incomplete search, want both names", got)
	}
	w.tick(2 * deploy.BuildRetention)
	w.info("hr/1")
	w.must(&command.TerminateExecution{Exec: f.id})
	if w.tick(2 * deploy.BuildRetention); w.a.Builds.Has("hr/1") {
		t.Error("the build was not collected after its blocker ended")
	}
}

func TestRetryChecksTheBuildOfAChild(t *testing.T) {
	for _, parentDeleted := range []bool{false, true} {
		w := newBuildRig(t)
		w.deploy("hr/1", "g.v1")
		w.deploy("shop/1", "f.v1")
		f := w.run("shop/1:f.v1")
		f.record(callNamed(def.CallChild, "g"))
		w.leaseFrom("hr/1:g.v1").then(command.ThenFail)
		f.then(command.ThenFail)
		w.deploy("hr/2", "g.v1")
		w.deploy("shop/2", "f.v1")
		if res, _ := view.DryRun(view.Snapshot(w.a), nil, &command.RetryExecution{Exec: f.id, Build: "shop/2"}); !strings.Contains(res.Plan.Summary, "stays on build hr/1") {
			t.Errorf("got %q, want a note about the child's build", res.Plan.Summary)
		}
		w.must(&command.DeleteBuild{Build: "hr/1"})
		if parentDeleted {
			w.must(&command.DeleteBuild{Build: "shop/1"})
			w.must(&command.RetryExecution{Exec: f.id, Build: "shop/2"})
			w.leaseFrom("shop/2:f.v1").then(command.ThenFail)
		}
		for _, build := range []string{"", "shop/2"} {
			wantRejected(t, w.do(&command.RetryExecution{Exec: f.id, Build: build}), command.Conflict, "retry "+f.id.String()+" --build hr/2")
		}
		w.must(&command.RetryExecution{Exec: f.id, Build: "hr/2"})
		w.leaseFrom("hr/2:g.v1")
	}
}

func TestRetryWarnsAboutReplacedWorkersWithoutABuild(t *testing.T) {
	w := newBuildRig(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := w.run("f.v1")
	f.then(command.ThenFail)
	w.deploy("shop/1", "f.v1")
	if got := w.must(&command.RetryExecution{Exec: f.id}).Plan.Summary; !strings.Contains(got, "stays on build shop/none") {
		t.Errorf("got %q, want a note about shop/none", got)
	}
}

func TestFailedCompensationSurvivesARestartOnABuildWithoutIt(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "pay", "undo")
	pay := throughQueue(declaresUndo("pay"))
	pay.Own, pay.OwnCompensation = true, true
	f := w.run("shop/1:f.v1")
	f.record(pay)
	w.succeed("shop/1:pay")
	f.then(command.ThenFail)
	w.failLease(w.mustPoll("shop/1:undo"), true)
	w.deploy("shop/2", "f.v1", "pay", "renamed")
	wantRejected(t, w.do(&command.RestartExecution{Exec: f.id, Build: "shop/2"}), command.Conflict, `compensation "undo"`)

	w.must(&command.RestartExecution{Exec: f.id})
	f, pay.CompensatedBy = w.leaseFrom("shop/2:f.v1"), "renamed"
	f.record(pay)
	w.succeed("shop/2:pay")
	f.then(command.ThenReturn)
	wantRejected(t, w.do(&command.CompensateExecution{Exec: f.id}), command.Conflict, `compensation "undo"`)
	w.must(&command.CompensateExecution{Exec: f.id, Build: "shop/1"})
	w.succeed("shop/1:undo")
	if e, _ := w.a.Find(f.id); e.Status != types.Completed || e.FailedCompensations() != 0 {
		t.Errorf("got %v with %d failed compensations, want COMPLETED with none", e.Status, e.FailedCompensations())
	}
}
