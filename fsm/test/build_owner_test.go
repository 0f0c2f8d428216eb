package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// programWith returns the record of a worker without a build. A name of the form NAME.vN is a function.
func programWith(worker string, queues ...string) *command.RecordProgram {
	c := &command.RecordProgram{Program: command.Program{Worker: worker}}
	for _, q := range slices.Sorted(slices.Values(queues)) {
		if command.Queue(q).HasFunctionVersion() {
			c.Functions = append(c.Functions, q)
		} else {
			c.Steps = append(c.Steps, q)
		}
	}
	return c
}

// livedPrograms returns a State with a recorded program.
func livedPrograms(t *testing.T) *state.State {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version19, command.Version19
	w.must(programWith("mail", "digest.v1", "notify"))
	return w.a
}

func remoteCall(ref string) command.Call { return throughQueue(localStep(ref)) }

func (w *twin) wantPrograms(want ...string) {
	w.t.Helper()
	var got []string
	for _, p := range view.Snapshot(w.a).Programs() {
		got = append(got, p.Worker)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Fatalf("got the programs of %q, want %q", got, want)
	}
}

func TestRetainedBuildDoesNotReceiveTheCallsOfAnotherOwner(t *testing.T) {
	for _, owner := range []command.Queue{"mail/1:notify", "notify"} {
		w := newBuildRig(t)
		if owner != "notify" {
			w.deploy("mail/1", "notify")
		}
		w.must(buildWith("stock/1", "reserve", "notify"))
		w.must(&command.PromoteBuild{Build: "stock/1", Percent: 100, Foreign: []string{"notify"}})
		w.deploy("shop/1", "f.v1", "pay", "undo")
		f := w.run("shop/1:f.v1")
		f.record(throughQueue(declaresUndo("pay")), remoteCall("reserve"))
		w.succeed("shop/1:pay", "stock/1:reserve")
		f.record(remoteCall("notify"))
		w.succeed(owner)
		w.deploy("stock/2", "reserve") // The retained build is no longer promoted.
		f.record(remoteCall("notify__2"))
		w.succeed(owner)
	}
}

func TestRetainedBuildRunsOnlyTheRetriesAndCompensationsOfItsCalls(t *testing.T) {
	w := newBuildRig(t)
	w.release(withRetries(buildWith("stock/1", "pay", "undo"), 1))
	w.deploy("shop/1", "f.v1")
	f := w.run("shop/1:f.v1")
	f.record(throughQueue(declaresUndo("pay")))
	first := w.mustPoll("stock/1:pay")
	w.release(withRetries(buildWith("stock/2", "pay", "undo"), 1))
	w.failLease(first, false)
	w.succeed("stock/1:pay")
	second := throughQueue(declaresUndo("pay"))
	second.Ref, second.Input = "pay__2", []byte(`{"n":2}`)
	f.record(second)
	l := w.mustPoll("stock/2:pay")
	w.promote("stock/1", 100)
	w.failLease(l, false)
	w.succeed("stock/2:pay")
	f.record(remoteCall("pay__3"))
	w.succeed("stock/1:pay")
	w.wantDrained("stock/2", false)
	f.then(command.ThenFail)
	w.succeed("stock/2:undo", "stock/1:undo")
	w.wantDrained("stock/2", true)
}

func TestMoveLeavesTheWorkOfAnotherOwner(t *testing.T) {
	for _, owner := range []command.Queue{"stock/1:", ""} {
		w := newBuildRig(t)
		if owner != "" {
			w.deploy("stock/1", "pay", "undo")
		}
		w.deploy("shop/1", "f.v1")
		f := w.run("shop/1:f.v1")
		f.record(throughQueue(declaresUndo("pay")))
		w.failLease(w.mustPoll(owner+"pay"), false)
		w.must(buildWith("shop/2", "f.v1", "pay", "undo"))
		w.must(&command.PromoteBuild{Build: "shop/2", Percent: 100, Foreign: []string{"pay", "undo"}})
		w.must(&command.UpgradeExecution{Exec: f.id, Build: "shop/2"})
		w.tick(2000)
		w.succeed(owner + "pay")
		w.leaseFrom("shop/2:f.v1").then(command.ThenFail)
		w.succeed(owner + "undo")
	}
}

// A drain moves the execution to a build that has taken both steps, and a later promotion returns the first one to its program.
func TestCompensationFollowsAStepThatWasTakenAndReturned(t *testing.T) {
	for name, test := range map[string]struct {
		program, later []string
		want           command.Queue
	}{
		"both steps return":             {[]string{"pay", "undo"}, []string{"f.v1"}, "undo"},
		"the application keeps undo":    {[]string{"pay", "undo"}, []string{"f.v1", "undo"}, "undo"},
		"only the application has undo": {[]string{"pay"}, []string{"f.v1"}, "shop/2:undo"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBuildRig(t)
			w.must(programWith("mail", append(test.program, "digest.v1")...))
			w.deploy("shop/1", "f.v1")
			f := w.run("shop/1:f.v1")
			f.record(throughQueue(declaresUndo("pay")))
			w.failLease(w.mustPoll("pay"), false)
			w.must(buildWith("shop/2", "f.v1", "pay", "undo"))
			w.must(&command.PromoteBuild{Build: "shop/2", Percent: 100, Take: true})
			w.must(w.drain(f.id))
			w.deploy("shop/3", test.later...)
			w.tick(2000)
			w.succeed("pay")
			w.leaseFrom("shop/2:f.v1").then(command.ThenFail)
			w.succeed(test.want)
		})
	}
}

// Such a promotion is accepted only because the saga retains the build.
func TestSagaFinishesARemovedStepOnItsRetainedBuild(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "pay", "undo", "other")
	w.define(paySaga)
	w.start("saga", `{}`)
	l := w.mustPoll("shop/1:pay")
	w.deploy("shop/2", "pay", "undo")
	w.must(&command.CompleteTask{Task: l.Task, Lease: l.Lease})
	w.succeed("shop/1:other")
	w.wantDrained("shop/1", true)
}

func TestNewerCodeReplacesAProgram(t *testing.T) {
	w := newTwin(t)
	w.must(programWith("mail", "digest.v1", "notify"))
	w.must(programWith("shop-old", "buy.v1", "preorder.v1", "notify"))
	w.must(programWith("shop", "buy.v2"))
	w.must(programWith("shop", "buy.v2", "pay")) // another stream
	w.wantPrograms("mail", "shop", "shop")
	w.must(programWith("shop-old", "buy.v1", "preorder.v1", "notify")) // a slow deployment
	w.wantPrograms("mail", "shop", "shop", "shop-old")
	w.tick(build.ProgramAbsence + 1)
	w.must(programWith("shop-old", "buy.v1", "preorder.v1", "notify"))
	w.wantPrograms("mail", "shop-old")
	w.tick(deploy.BuildRetention)
	if w.wantPrograms("mail", "shop-old"); w.a.Programs.Len() != 2 {
		t.Errorf("got %d rows, want the replaced programs to be deleted", w.a.Programs.Len())
	}
}

func TestRollbackReplacesTheNewerProgram(t *testing.T) {
	w := newTwin(t)
	old := programWith("old", "buy.v1", "pay")
	old.Connects = true
	w.must(old)
	w.must(programWith("new", "buy.v1", "pay", "notify"))
	w.must(old)
	w.wantPrograms("old")
}

func TestFullTableOfProgramsKeepsTheOwners(t *testing.T) {
	w := newTwin(t)
	w.must(programWith("mail", "digest.v1"))
	e := &command.Entry{}
	for i := range deploy.MaxFunctionPrograms - 2 {
		e.Commands = append(e.Commands[:0], &command.Command{Body: programWith("other", fmt.Sprint("f", i, ".v1"))})
		w.apply(e)
	}
	for version := 1; version <= 2; version++ {
		w.must(programWith("shop", fmt.Sprint("buy.v", version)))
	}
	if !w.must(programWith("late", "late.v1")).Ignored || !w.a.Programs.Has(programWith("mail", "digest.v1").ID()) {
		t.Error("a program has displaced one that nothing had replaced")
	}
}

func TestCompensationOfARetiredFunctionRunsInItsProgram(t *testing.T) {
	w := newProgramsRig(t)
	w.must(programWith("old", "f.v1", "g.v1", "a"))
	w.must(programWith("unrelated", "h.v1", "a"))
	w.queueOwnSteps("f", "1")
	w.must(programWith("new", "g.v1", "a"))
	w.apply(&command.Entry{Seen: []command.Queue{"f.v1"}})
	w.tick(state.ActiveFor / 2)
	if w.leaseAs("a", "g.v1").Lease != 0 {
		t.Fatal("the new code has taken a step while the old workers are running")
	}
	w.tick(state.ActiveFor + 1)
	if w.leaseAs("a", "h.v1").Lease != 0 || w.leaseAs("a", "g.v1").Lease == 0 {
		t.Fatal("the step has not gone to the new code of its program alone")
	}
	w.tick(deploy.BuildRetention)
	if w.a.Programs.Len() != 3 {
		t.Errorf("got %d programs, want the old one to stay while its execution is open", w.a.Programs.Len())
	}
}

func TestOwnStepFollowsASplitOnlyIfItsFunctionHasLostIt(t *testing.T) {
	for _, keepsStep := range []bool{false, true} {
		w := newProgramsRig(t)
		w.must(programWith("old", "f.v1", "g.v1", "a"))
		w.must(map[bool]*command.RecordProgram{false: programWith("left", "f.v1"), true: programWith("left", "f.v1", "a")}[keepsStep])
		w.must(programWith("right", "g.v1", "a"))
		if !keepsStep {
			w.apply(&command.Entry{Seen: []command.Queue{"f.v1"}})
		}
		w.queueOwnSteps("f", "1")
		if moved := w.leaseAs("a", "g.v1").Lease != 0; moved == keepsStep {
			t.Errorf("got moved = %t for a function that keeps its step = %t", moved, keepsStep)
		}
	}
}

func TestEntityTypeOfTwoOwnersIsReportedOrRefused(t *testing.T) {
	forwardOnly := func(c *command.RegisterBuild) *command.RegisterBuild {
		c.Functions[0].Strict, c.Functions[0].ForwardOnly = true, true
		return c
	}
	for owner, want := range map[string]string{"bank/1": `application "bank"`, "": `without a build (such as "bank")`} {
		w := newBuildRig(t)
		if owner != "" {
			w.deploy(owner, "E.deposit.v1")
		} else {
			w.must(&command.RegisterFunction{Name: "E.deposit", Entity: "E", Version: 1, Protocol: 2})
			w.must(programWith("bank", "E.deposit.v1"))
		}
		w.must(forwardOnly(buildWith("loyalty/1", "E.earn.v1")))
		wantRejected(t, w.do(&command.PromoteBuild{Build: "loyalty/1", Percent: 5, Take: true}), command.Conflict, want)
		w.must(buildWith("loyalty/2", "E.earn.v1"))
		c := &command.PromoteBuild{Build: "loyalty/2", Percent: 100}
		before := view.Snapshot(w.a).PromotionConflicts(c)
		w.must(c) // Released programs may share an entity.
		for _, got := range [][]deploy.NameConflict{before, view.Snapshot(w.a).NameConflicts()} {
			if len(got) != 1 || got[0].Name != "E" || !strings.Contains(fmt.Sprint(got[0].Owner, got[0].Other), want) {
				t.Errorf("got %v, want one conflict with %s", got, want)
			}
		}
	}
}

func TestCodeWithoutAPromotionCannotShareAForwardOnlyEntity(t *testing.T) {
	method := func(name string) *command.RegisterFunction {
		return &command.RegisterFunction{Name: name, Entity: "E", Version: 1, Protocol: 2, Tool: &command.ToolDeclaration{}, StateFields: `"cents"`}
	}
	for _, forwardOnly := range []bool{false, true} {
		w := newBuildRig(t)
		w.must(method("E.omitted"))
		w.must(programWith("bank", "E.deposit.v1", "E.omitted.v1"))
		c := buildWith("bank/1", "E.deposit.v1")
		c.Functions[0].Strict, c.Functions[0].ForwardOnly = forwardOnly, forwardOnly
		w.release(c)
		w.must(method("E.deposit"))
		w.must(method("E.omitted"))
		w.must(buildWith("bank/2", "E.deposit.v1", "audit.v1"))
		w.must(&command.StartExecution{Name: "audit", Build: "bank/2"})
		w.must(buildWith("loyalty/1", "E.deposit.v1", "reward.v1"))
		otherState := method("E.deposit")
		otherState.StateFields = `"points"`
		for _, foreign := range []command.Body{method("E.earn"), otherState, &command.StartExecution{Name: "reward", Build: "loyalty/1"}} {
			if forwardOnly {
				wantRejected(t, w.do(foreign), command.Conflict, `belongs to application "bank"`)
			} else {
				w.must(foreign) // Released programs may share an entity.
			}
		}
	}
}

func TestStepOfTwoOwnersIsReported(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("mail/1", "notify")
	w.deploy("shop/1", "f.v1", "notify")
	w.must(programWith("hr", "hire.v1", "notify"))
	w.must(programWith("old shop", "f.v1", "notify"))
	got := fmt.Sprint(view.Snapshot(w.a).NameConflicts())
	const want = `[{step notify application "mail" application "shop" shop/1 false} {step notify application "mail" the workers without a build (such as "hr")  false}]`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	w.must(&command.StartExecution{Definition: def.JobDefinition("notify")})
	w.succeed("mail/1:notify")
}
