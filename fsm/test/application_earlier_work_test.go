package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// callerOfOwners starts a function of mail. The applications shop and desk declare its remote steps, and shop owns them.
func callerOfOwners(t *testing.T) (buildRig, protocol2Run) {
	w := twoApplications(t)
	w.name("mail", "h.v1")
	w.start("h", `{}`)
	l := w.leaseIn("mail", "h.v1")
	return w, protocol2Run{&functionRun{twin: w.twin, id: l.Task.Exec, lease: l}}
}

func TestRemoteRetryAndCompensationStayInTheirApplication(t *testing.T) {
	for _, backlog := range []bool{false, true} {
		w, h := callerOfOwners(t)
		h.record(throughQueue(declaresUndo("pay")))
		h.then(command.ThenSuspend)
		w.failLease(w.wantIn("shop", "pay"), false)
		if backlog {
			w.tick(60_000)
		}
		w.must(&command.ChangeApplication{Name: "desk", Take: true})
		policyRig(w.entityRig).restart()
		w.tick(60_000)
		w.complete(w.wantIn("shop", "pay"), `{}`)

		h.lease = w.leaseIn("mail", "h.v1")
		h.record(throughQueue(declaresUndo("pay__2")))
		w.complete(w.wantIn("shop", "pay"), `{}`)
		h.then(command.ThenFail)
		w.complete(w.wantIn("shop", "undo"), `{}`)
		w.failLease(w.wantIn("shop", "undo"), false)
		w.tick(60_000)
		w.complete(w.wantIn("shop", "undo"), `{}`)
		policyRig(w.entityRig).wantStatus(h.id, types.Failed)
	}
}

func TestRegisteredCompensationReachesTheApplicationOfItsCall(t *testing.T) {
	register := command.Call{Kind: def.CallCompensation, Ref: "compensate.undo", Name: "undo"}
	for takeAt := range 4 {
		for _, calls := range [][]command.Call{{register, remoteCall("pay")}, {remoteCall("pay"), register}} {
			w, h := callerOfOwners(t)
			for i, action := range []func(){
				func() { h.record(calls[0]) },
				func() { h.record(calls[1]) },
				func() { w.complete(w.wantIn("shop", "pay"), `{}`) },
				func() { h.then(command.ThenFail) },
			} {
				if i == takeAt {
					w.must(&command.ChangeApplication{Name: "desk", Take: true})
				}
				action()
			}
			w.wantIn("shop", "undo")
		}
	}
}

func TestEachExecutionKeepsTheApplicationThatOwnedItsStep(t *testing.T) {
	w := twoApplications(t)
	w.define(`{"name": "order", "version": 1, "tasks": [{"name": "pay", "taskReferenceName": "pay"}]}`)
	id := w.start("order", `{}`)
	w.failLease(w.wantIn("shop", "pay"), true)
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	w.must(&command.RetryExecution{Exec: id})
	w.failLease(w.wantIn("shop", "pay"), true)

	later := w.start("order", `{}`)
	w.must(&command.ChangeApplication{Name: "shop", Take: true})
	if l := w.wantIn("desk", "pay"); l.Task.Exec != later {
		t.Fatalf("the second owner received %v, want %v", l.Task.Exec, later)
	}
	w.start("order", `{}`)
	w.wantIn("shop", "pay")
}

func TestEarlierWorkFollowsTheOwnerOnceItsApplicationGivesItUp(t *testing.T) {
	for name, giveUp := range map[string]*command.ChangeApplication{
		"release": {Name: "shop", Release: []string{"undo"}},
		"delete":  {Name: "shop", Delete: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, h := callerOfOwners(t)
			h.record(throughQueue(declaresUndo("pay")))
			w.complete(w.wantIn("shop", "pay"), `{}`)
			w.must(&command.ChangeApplication{Name: "desk", Take: true})
			h.then(command.ThenFail)
			w.wantAdvice(h.id, "pawl build promote shop --release undo")
			w.must(giveUp)
			w.wantIn("desk", "undo")
		})
	}
}

func TestReleasedEarlierWorkOfTheOwnerWaitsForATransfer(t *testing.T) {
	w, h := callerOfOwners(t)
	h.record(throughQueue(declaresUndo("pay")))
	w.complete(w.wantIn("shop", "pay"), `{}`)
	h.then(command.ThenFail)
	w.must(&command.ChangeApplication{Name: "shop", Release: []string{"undo"}})
	w.wantAdvice(h.id, "pawl build promote desk --take")
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	w.wantIn("desk", "undo")
}

func TestDescendantsKeepTheApplicationOfAnEarlierExecution(t *testing.T) {
	for _, kind := range []def.CallKind{def.CallChild, def.CallStart} {
		w, h := callerOfOwners(t)
		w.must(&command.ChangeApplication{Name: "desk", Take: true})
		for range 2 {
			h.record(callNamed(kind, "h"))
			l := w.leaseIn("mail", "h.v1")
			h = protocol2Run{&functionRun{twin: w.twin, id: l.Task.Exec, lease: l}}
			policyRig(w.entityRig).restart()
			h.record(remoteCall("undo"))
			w.wantIn("shop", "undo")
		}
	}
}

func TestFailureWorkflowKeepsTheApplicationOfItsExecution(t *testing.T) {
	w := twoApplications(t)
	w.define(`{"name": "refund", "version": 1, "tasks": [{"name": "undo", "taskReferenceName": "undo"}]}`,
		`{"name": "order", "version": 1, "failureWorkflow": "refund", "tasks": [{"name": "pay", "taskReferenceName": "pay"}]}`)
	w.start("order", `{}`)
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	w.failLease(w.wantIn("shop", "pay"), true)
	w.wantIn("shop", "undo")
}
