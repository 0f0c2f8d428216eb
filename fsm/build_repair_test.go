package fsm

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func TestCompensateOnAnotherBuild(t *testing.T) {
	for _, status := range []Status{Failed, Terminated} {
		w, f := waitingOnOldBuild(t, "f.v2 pay undo", throughQueue(declaresUndo("pay")))
		w.succeed("shop/1:pay")
		w.apply(&Entry{Seen: []Queue{"shop/1:undo"}})
		var key TaskKey
		keyOf := func(id TaskID) TaskKey {
			task, _ := w.a.findTask(id)
			return w.a.idempotencyKey(task)
		}
		if status == Failed {
			f.then(ThenFail)
			l := w.mustPoll("shop/1:undo")
			key = keyOf(l.Task)
			w.failLease(l, true)
		} else {
			w.must(&TerminateExecution{Exec: f.id})
		}
		if got, err := CompensateWarning(w.a.View(), nil, &CompensateExecution{Exec: f.id}); err != nil || !strings.Contains(got, "shop/1") {
			t.Errorf("got %q and %v, want a warning about shop/1", got, err)
		}
		w.must(&DeleteBuild{Build: "shop/1"})
		advice := "pawl execution compensate " + f.id.String() + " --build shop/2"
		wantRejected(t, w.do(&CompensateExecution{Exec: f.id}), Conflict, advice)
		wantRejected(t, w.do(&UpgradeExecution{Exec: f.id, Build: "shop/2"}), Conflict, advice)
		w.must(buildWith("shop/3", "f.v1"))
		wantRejected(t, w.do(&CompensateExecution{Exec: f.id, Build: "shop/3"}), Conflict, `compensation "undo"`)
		w.must(&CompensateExecution{Exec: f.id, Build: "shop/2"})
		l := w.mustPoll("shop/2:undo")
		if got := keyOf(l.Task); status == Failed && got != key {
			t.Errorf("got the idempotency key %v, want %v", got, key)
		}
		w.must(&CompleteTask{Task: l.Task, Lease: l.Lease})
		w.wantEmptyQueue("shop/2:pay")
		if e, _ := w.a.find(f.id); e.status != status || e.failedCompensations() != 0 {
			t.Errorf("got %v with %d failed compensations, want %v with none", e.status, e.failedCompensations(), status)
		}
	}
}

func TestCompensatingChildBlocksTheRemovalOfItsBuild(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("hr/1", "g.v1", "back.v1", "unused")
	w.deploy("shop/1", "f.v1")
	f, call := w.run("shop/1:f.v1"), callNamed(def.CallChild, "g")
	call.CompensatedBy = "back"
	f.then(ThenSuspend, call)
	w.leaseFrom("hr/1:g.v1").then(ThenReturn)
	w.deploy("hr/2", "g.v1")
	w.deploy("hr/3", "g.v1")
	q := BlockerQuery{Next: []string{"hr/3"}, Queues: []string{"back.v1", "unused"}}
	if got := w.a.View().Blockers(q); len(got) != 1 || !strings.Contains(got["back.v1"], f.id.String()) {
		t.Errorf("got %q, want only the compensation", got)
	}
	if got, _ := w.a.findBlockers(q, 1); len(got) != 2 {
		t.Errorf("got %q from an incomplete search, want both names", got)
	}
	w.tick(2 * BuildRetention)
	w.info("hr/1")
	w.must(&TerminateExecution{Exec: f.id})
	if w.tick(2 * BuildRetention); w.a.builds.Has("hr/1") {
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
		w.leaseFrom("hr/1:g.v1").then(ThenFail)
		f.then(ThenFail)
		w.deploy("hr/2", "g.v1")
		w.deploy("shop/2", "f.v1")
		if res, _ := DryRun(w.a.View(), nil, &RetryExecution{Exec: f.id, Build: "shop/2"}); !strings.Contains(res.Plan.Summary, "stays on build hr/1") {
			t.Errorf("got %q, want a note about the child's build", res.Plan.Summary)
		}
		w.must(&DeleteBuild{Build: "hr/1"})
		if parentDeleted {
			w.must(&DeleteBuild{Build: "shop/1"})
			w.must(&RetryExecution{Exec: f.id, Build: "shop/2"})
			w.leaseFrom("shop/2:f.v1").then(ThenFail)
		}
		for _, build := range []string{"", "shop/2"} {
			wantRejected(t, w.do(&RetryExecution{Exec: f.id, Build: build}), Conflict, "retry "+f.id.String()+" --build hr/2")
		}
		w.must(&RetryExecution{Exec: f.id, Build: "hr/2"})
		w.leaseFrom("hr/2:g.v1")
	}
}

func TestRetryWarnsAboutReplacedWorkersWithoutABuild(t *testing.T) {
	w := newBuildRig(t)
	w.must(&RegisterFunction{Name: "f", Version: 1})
	f := w.run("f.v1")
	f.then(ThenFail)
	w.deploy("shop/1", "f.v1")
	if got := w.must(&RetryExecution{Exec: f.id}).Plan.Summary; !strings.Contains(got, "stays on build shop/none") {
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
	f.then(ThenFail)
	w.failLease(w.mustPoll("shop/1:undo"), true)
	w.deploy("shop/2", "f.v1", "pay", "renamed")
	wantRejected(t, w.do(&RestartExecution{Exec: f.id, Build: "shop/2"}), Conflict, `compensation "undo"`)

	w.must(&RestartExecution{Exec: f.id})
	f, pay.CompensatedBy = w.leaseFrom("shop/2:f.v1"), "renamed"
	f.record(pay)
	w.succeed("shop/2:pay")
	f.then(ThenReturn)
	wantRejected(t, w.do(&CompensateExecution{Exec: f.id}), Conflict, `compensation "undo"`)
	w.must(&CompensateExecution{Exec: f.id, Build: "shop/1"})
	w.succeed("shop/1:undo")
	if e, _ := w.a.find(f.id); e.status != Completed || e.failedCompensations() != 0 {
		t.Errorf("got %v with %d failed compensations, want COMPLETED with none", e.status, e.failedCompensations())
	}
}
