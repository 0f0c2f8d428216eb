package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func take(app string) *command.ChangeApplication {
	return &command.ChangeApplication{Name: app, Take: true}
}

// wantStepMoves checks the refusal of a change. Without parts, it expects none.
func (w buildRig) wantStepMoves(app string, change command.Body, parts ...string) {
	w.t.Helper()
	rej := view.CheckStepMoves(view.Snapshot(w.a), app, change)
	if (rej != nil) != (len(parts) > 0) {
		w.t.Fatalf("got the refusal %v, want one with %q", rej, parts)
	}
	for _, part := range parts {
		if !strings.Contains(rej.Message, part) {
			w.t.Errorf("got %q, want it to contain %q", rej.Message, part)
		}
	}
}

func TestFormerOwnerKeepsItsStepsWhileEarlierExecutionsAreOpen(t *testing.T) {
	pruned := applicationWith("shop", "f.v1", "lib.v1")
	pruned.Prune = true
	for name, giveUp := range map[string]command.Body{
		"release": &command.ChangeApplication{Name: "shop", Release: []string{"pay"}},
		"delete":  &command.ChangeApplication{Name: "shop", Delete: true},
		"prune":   pruned,
	} {
		t.Run(name, func(t *testing.T) {
			w, h := callerOfOwners(t)
			w.must(&command.DeclareSteps{Declarer: "shop", Steps: []command.StepFacts{{Name: "pay", Compensation: "undo"}}})
			w.wantStepMoves("desk", take("desk"))
			w.must(take("desk"))
			w.wantStepMoves("shop", giveUp, h.id.String(), `in application "desk" instead of application "shop"`, "pawl build promote shop --release pay,undo --force")

			h.record(remoteCall("pay"))
			w.wantAdvice(h.id, "pawl build promote shop --release pay,undo --force")
			w.complete(w.wantIn("shop", "pay"), `{}`)
			h.then(command.ThenReturn)
			w.start("h", `{}`)
			w.wantStepMoves("shop", giveUp)
		})
	}
}

func TestPausedExecutionKeepsTheFormerOwnerOfAStep(t *testing.T) {
	w, h := callerOfOwners(t)
	w.must(&command.PauseExecution{Exec: h.id})
	w.must(take("desk"))
	w.wantStepMoves("shop", &command.ChangeApplication{Name: "shop", Delete: true}, h.id.String())
}

func TestStepsOfAnExecutionsOwnApplicationDoNotMove(t *testing.T) {
	w := twoApplications(t)
	w.start("g", `{}`)
	w.must(take("desk"))
	w.wantStepMoves("shop", &command.ChangeApplication{Name: "shop", Release: []string{"pay", "undo"}})
}

func TestTakeFromAnOwnerThatHasReleasedAStepIsRefused(t *testing.T) {
	w, h := callerOfOwners(t)
	release := &command.ChangeApplication{Name: "shop", Release: []string{"pay", "undo"}}
	w.wantStepMoves("shop", release)
	w.must(release)
	w.wantStepMoves("desk", take("desk"), h.id.String(), "pay, undo", "pawl build promote desk --take --force")
	w.name("shop", "f.v1", "lib.v1", "pay", "undo")
	w.wantStepMoves("desk", take("desk"))
}

func TestTakeThatWouldForgetTheOwnerOfAnOpenExecutionIsRefused(t *testing.T) {
	w, h := callerOfOwners(t)
	for range 4 {
		for _, app := range []string{"desk", "shop"} {
			w.wantStepMoves(app, take(app))
			w.must(take(app))
		}
	}
	w.wantStepMoves("desk", take("desk"), h.id.String(), `instead of application "shop"`)
	h.then(command.ThenReturn)
	w.wantStepMoves("desk", take("desk"))
}

func TestTakeAfterTheDeletionOfTheOwnerIsRefused(t *testing.T) {
	w, h := callerOfOwners(t)
	w.must(&command.ChangeApplication{Name: "shop", Delete: true})
	w.wantStepMoves("desk", take("desk"), h.id.String(), "instead of the workers without a name", "pawl build promote desk --take --force")
	h.then(command.ThenReturn)
	w.wantStepMoves("desk", take("desk"))
}

func TestBuildOfTheNewOwnerLeavesEarlierWorkInItsApplication(t *testing.T) {
	for _, namedTake := range []bool{false, true} {
		w, h := callerOfOwners(t)
		h.record(throughQueue(declaresUndo("pay")))
		w.complete(w.wantIn("shop", "pay"), `{}`)
		h.record(throughQueue(declaresUndo("pay__2")))
		w.failLease(w.wantIn("shop", "pay"), false)
		h.then(command.ThenSuspend)
		if namedTake {
			w.must(take("desk"))
		}
		w.must(buildWith("desk/1", "pay", "undo"))
		w.must(&command.PromoteBuild{Build: "desk/1", Percent: 100, Take: !namedTake})
		w.tick(1)
		check := view.Snapshot(w.a).CheckDrain(h.id, "desk/1")
		if check.Rejection != nil {
			t.Fatal(check.Rejection)
		}
		w.must(&command.UpgradeExecution{Exec: h.id, Build: "desk/1", Drain: true, Confirmation: command.Confirmation{Confirm: check.Digest}})

		w.tick(60_000)
		w.complete(w.wantIn("shop", "pay"), `{}`)
		h.lease = w.leaseIn("mail", "h.v1")
		if namedTake {
			h.record(remoteCall("undo"))
			w.complete(w.wantIn("shop", "undo"), `{}`)
		}
		h.then(command.ThenFail)
		w.complete(w.wantIn("shop", "undo"), `{}`)
		w.complete(w.wantIn("shop", "undo"), `{}`)
	}
}

func TestBuildTakesTheStepsOfANamedApplicationThroughItsOwnName(t *testing.T) {
	for _, hasBuild := range []bool{false, true} {
		w, h := callerOfOwners(t)
		if hasBuild {
			w.deploy("desk/0", "g.v1")
		}
		w.must(buildWith("desk/1", "g.v1", "pay", "undo"))
		promote := &command.PromoteBuild{Build: "desk/1", Percent: 100, Take: true}
		w.wantStepMoves("desk", promote, h.id.String(), "pawl build promote desk --take", "pawl build promote desk/1 --take --force")

		w.must(take("desk"))
		w.wantStepMoves("desk", promote)
		w.must(promote)
		h.record(remoteCall("undo"))
		w.wantIn("shop", "undo")
		w.wantStepMoves("shop", &command.ChangeApplication{Name: "shop", Delete: true}, h.id.String())
	}
}

func TestBuildStillTakesTheStepsOfUnnamedWorkersAndOtherBuilds(t *testing.T) {
	w := newBuildRig(t)
	w.name("mail", "f.v1") // The check skips a namespace without a named application.
	w.name("", "pay")
	w.start("f", `{}`)
	for _, app := range []string{"shop", "desk"} {
		w.must(buildWith(app+"/1", "pay"))
		promote := &command.PromoteBuild{Build: app + "/1", Percent: 100, Take: true}
		w.wantStepMoves(app, promote)
		w.must(promote)
	}
}
