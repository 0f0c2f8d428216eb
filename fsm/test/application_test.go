package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// applicationWith is buildWith for a named application. A step with the suffix "!" is shared.
func applicationWith(name string, queues ...string) *command.RegisterApplication {
	b := buildWith(name, queues...)
	c := &command.RegisterApplication{Name: name, Functions: b.Functions}
	for _, step := range b.Steps {
		bare, shared := strings.CutSuffix(step.Name, "!")
		if c.Steps = append(c.Steps, bare); shared {
			c.Shared = append(c.Shared, bare)
		}
	}
	for i := range c.Functions {
		c.Functions[i].Tool = &command.ToolDeclaration{}
	}
	return c
}

// name registers a program as its worker does. An empty application is an unnamed program.
func (w buildRig) name(app string, queues ...string) {
	w.t.Helper()
	c, record := applicationWith(app, queues...), programWith("worker-of-"+queues[0], queues...)
	if record.Application = app; app != "" {
		w.must(c)
	}
	for _, f := range c.Functions {
		f.Application = app
		w.must(&f.RegisterFunction)
	}
	w.must(record)
}

// leaseIn offers one slot of a worker of a named application, and returns its lease or the zero value.
func (w *twin) leaseIn(app string, q command.Queue, shared ...string) command.Leased {
	w.slot++
	o := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: q, Worker: app, Restricted: true, Callers: []command.CallerID{command.ApplicationCaller(app)}}
	for _, step := range shared {
		o.Callers = append(o.Callers, command.PoolCaller(step))
	}
	return append(w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{o}}).Grants, command.Leased{})[0]
}

// wantIn checks that the next task of a queue reaches one of the applications shop and desk, but neither the other one nor
// an unnamed worker.
func (w buildRig) wantIn(app string, q command.Queue) command.Leased {
	w.t.Helper()
	other := map[string]string{"shop": "desk", "desk": "shop"}[app]
	if _, polled := w.poll(q); polled || w.leaseIn(other, q).Lease != 0 || w.leaseAs(q, "f.v1", "g.v1", "lib.v1").Lease != 0 {
		w.t.Fatalf("queue %s: another program received the task of %s", q, app)
	}
	l := w.leaseIn(app, q)
	if err := verify.State(w.a, verify.Full); l.Lease == 0 || err != nil {
		w.t.Fatalf("queue %s: %s received the lease %v, and the check of State returned %v", q, app, l.Lease, err)
	}
	return l
}

func (w buildRig) runIn(app string, q command.Queue) protocol2Run {
	w.t.Helper()
	l := w.wantIn(app, q)
	return protocol2Run{&functionRun{twin: w.twin, id: l.Task.Exec, lease: l}}
}

func (w buildRig) wantOwner(n state.CodeName, want string) {
	w.t.Helper()
	if d, named := view.Snapshot(w.a).Declarers(n); !named || d.Owner != want {
		w.t.Fatalf("got the declarers %+v of %s, want the owner %q", d, n.Name, want)
	}
}

func ownCall(ref string) command.Call {
	c := throughQueue(declaresUndo(ref))
	c.Own, c.OwnCompensation = true, true
	return c
}

// twoApplications names shop and desk, which share the function lib and the names of their steps.
func twoApplications(t *testing.T) buildRig {
	w := newBuildRig(t)
	w.name("shop", "f.v1", "lib.v1", "pay", "undo")
	w.name("desk", "g.v1", "lib.v1", "pay", "undo")
	return w
}

// livedApplications returns a State with rows in all tables of named applications.
func livedApplications(t *testing.T) *state.State {
	w := newBuildRig(t)
	w.a.Version, w.b.Version = command.Version20, command.Version20
	w.name("shop", "f.v1")
	w.name("desk", "pay", "undo!")
	w.must(&command.DeclareSteps{Declarer: "desk", Steps: []command.StepFacts{{Name: "pay", Compensation: "undo"}}})
	w.start("f", `{}`)
	w.runIn("shop", "f.v1").record(remoteCall("pay"))
	return w.a
}

func TestCallsStayInTheirApplication(t *testing.T) {
	w := twoApplications(t)
	w.start("g", `{}`)
	g := w.runIn("desk", "g.v1")
	g.record(ownCall("pay"), callNamed(def.CallChild, "lib"), callNamed(def.CallStart, "lib__2"))
	w.failLease(w.wantIn("desk", "pay"), false)
	policyRig(w.entityRig).restart()
	w.tick(60_000)
	w.complete(w.wantIn("desk", "pay"), `{}`)

	for range 2 {
		lib := w.runIn("desk", "lib.v1")
		lib.record(ownCall("pay"), remoteCall("undo"))
		w.complete(w.wantIn("desk", "pay"), `{}`)
		w.complete(w.wantIn("desk", "undo"), `{}`)
		lib.then(command.ThenReturn)
	}
	w.must(&command.CancelExecution{Exec: g.id, Force: true})
	w.tick(120_000)
	w.wantIn("desk", "undo")

	w.start("lib", `{}`)
	w.wantIn("shop", "lib.v1")
}

func TestNameAdoptsARunningProgram(t *testing.T) {
	w := newBuildRig(t)
	w.name("", "f.v1", "E.put.v1", "pay", "undo")
	f := w.run("f.v1")
	f.record(ownCall("pay"))
	waiting := w.start("f", `{}`)
	w.start("E.put", `{"entityKey":"k"}`)

	w.name("shop", "f.v1", "E.put.v1", "new.v1", "pay", "undo")
	w.complete(w.wantIn("shop", "pay"), `{}`)
	w.wantIn("shop", "E.put.v1")
	if w.wantIn("shop", "f.v1"); w.execution(waiting).Application != "shop" {
		t.Fatalf("got %+v, want the application shop", w.execution(waiting))
	}
	f.then(command.ThenFail)
	w.wantIn("shop", "undo")
}

func TestAdoptedProgramDoesNotGetAPrunedNameBack(t *testing.T) {
	w := newBuildRig(t)
	w.name("", "f.v1", "moved.v1", "pay")
	w.name("shop", "f.v1", "moved.v1", "pay")
	whole := applicationWith("shop", "f.v1", "pay")
	whole.Prune = true
	w.must(whole)
	w.name("desk", "moved.v1")
	w.wantOwner(state.CodeName{Name: "moved"}, "desk")
	w.wantPrograms("worker-of-f.v1", "worker-of-moved.v1")
}

func TestNameTakesNothingFromAnotherProgram(t *testing.T) {
	w := newBuildRig(t)
	w.name("", "g.v1", "lib.v1", "pay", "undo")
	w.name("shop", "f.v1", "lib.v1", "pay", "undo")
	id := w.start("lib", `{}`)
	w.wantAdvice(id, "pawl build promote shop --take")
	if w.leaseIn("shop", "lib.v1").Lease != 0 {
		t.Fatal("the application received a start of the other program")
	}
	lib := w.leaseFrom("lib.v1")
	lib.record(ownCall("pay"), remoteCall("undo"))
	if w.leaseIn("shop", "pay").Lease != 0 || w.leaseIn("shop", "undo").Lease != 0 {
		t.Fatal("the application received a step of the other program")
	}

	w.name("desk", "g.v1", "lib.v1", "pay", "undo")
	w.wantIn("desk", "pay")
	w.wantIn("desk", "undo")
}

func TestUnnamedProgramIsNoSuccessorOfANamedOne(t *testing.T) {
	w := newBuildRig(t)
	w.name("shop", "f.v1", "lib.v1", "pay", "undo")
	w.start("f", `{}`)
	w.runIn("shop", "f.v1").record(ownCall("pay"))
	w.name("", "g.v1", "lib.v1", "pay")
	w.tick(30_000)
	w.wantIn("shop", "pay")
}

func TestTakeMovesOnlyTheWorkThatHasNotBegun(t *testing.T) {
	w := twoApplications(t)
	w.start("lib", `{}`)
	begun := w.runIn("shop", "lib.v1")
	begun.record(ownCall("pay"))
	w.start("lib", `{}`)
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	w.wantIn("desk", "lib.v1")
	w.wantAdvice(begun.id, "--build desk")

	wantRejected(t, w.do(&command.UpgradeExecution{Exec: begun.id, Build: "nobody"}), command.Malformed, "named application")
	w.name("mail", "lib.v1")
	wantRejected(t, w.do(&command.UpgradeExecution{Exec: begun.id, Build: "mail"}), command.Conflict, `does not declare "pay"`)
	w.must(&command.UpgradeExecution{Exec: begun.id, Build: "desk"})
	w.wantIn("desk", "pay")
	w.wantIn("desk", "lib.v1")
}

func TestAdoptedExecutionsCanStayInTheirApplication(t *testing.T) {
	w := newBuildRig(t)
	w.name("", "f.v1", "pay", "undo")
	begun := w.run("f.v1")
	begun.record(ownCall("pay"))
	begun.then(command.ThenSuspend)
	waiting := w.start("f", `{}`)
	w.name("shop", "f.v1", "pay", "undo")
	w.name("desk", "f.v1", "pay", "undo")

	adopted := view.Snapshot(w.a).AdoptedExecutions("f", "shop")
	if !slices.Equal(adopted, []types.ExecID{begun.id}) {
		t.Fatalf("got the adopted executions %v, want only %v", adopted, begun.id)
	}
	w.must(&command.ChangeApplication{Name: "desk", Keep: adopted})
	w.must(&command.ChangeApplication{Name: "shop", Keep: adopted})
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	if l := w.wantIn("desk", "f.v1"); l.Task.Exec != waiting {
		t.Fatalf("the new owner received %v, want %v", l.Task.Exec, waiting)
	}
	w.complete(w.wantIn("shop", "pay"), `{}`)
	w.must(&command.CancelExecution{Exec: begun.id, Force: true})
	w.tick(120_000)
	undo := w.wantIn("shop", "undo")

	rej := view.Snapshot(w.a).CheckApplicationDeletion("shop")
	if rej == nil || !strings.Contains(rej.Message, "pawl execution upgrade "+begun.id.String()+" --build desk") {
		t.Fatalf("got %v for the deletion, want a refusal that names the execution", rej)
	}
	w.complete(undo, `{}`)
	if rej := view.Snapshot(w.a).CheckApplicationDeletion("shop"); rej != nil {
		t.Fatalf("got %v after the execution has finished, want no refusal", rej)
	}
}

func TestOwnerKeepsANameThatItHasReleased(t *testing.T) {
	w := twoApplications(t)
	w.must(&command.ChangeApplication{Name: "shop", Release: []string{"pay"}})
	w.start("f", `{}`)
	f := w.runIn("shop", "f.v1")
	f.record(remoteCall("pay"))
	if w.leaseIn("desk", "pay").Lease != 0 {
		t.Fatal("the private step of another application received the call")
	}
	w.wantAdvice(f.id, "pawl build promote desk --take")
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	w.wantIn("desk", "pay")
}

func TestSharedStepMovesWithoutAnOperator(t *testing.T) {
	w := newBuildRig(t)
	w.name("shop", "f.v1", "pay")
	w.must(applicationWith("desk", "pay!"))
	w.must(applicationWith("shop", "f.v1", "pay!"))
	w.name("mail", "g.v1", "pay")
	w.start("f", `{}`)
	f := w.runIn("shop", "f.v1")
	f.record(remoteCall("pay"))
	if w.leaseIn("mail", "pay").Lease != 0 || w.leaseIn("desk", "pay", "pay").Lease == 0 {
		t.Fatal("the shared step did not reach only the applications that share it")
	}
	w.must(applicationWith("desk", "pay"))
	f.record(remoteCall("pay__2"))
	w.wantIn("desk", "pay")
}

func TestDeletedApplicationReturnsItsWorkToUnnamedWorkers(t *testing.T) {
	w := newBuildRig(t)
	w.name("shop", "f.v1", "pay", "undo")
	w.start("f", `{}`)
	f := w.runIn("shop", "f.v1")
	f.record(ownCall("pay"))
	f.then(command.ThenSuspend)
	w.wantAdvice(f.id, "pawl build delete shop")
	w.must(&command.ChangeApplication{Name: "shop", Delete: true})
	w.complete(w.leaseAs("pay", "f.v1"), `{}`)
	w.leaseFrom("f.v1").then(command.ThenReturn)
	policyRig(w.entityRig).wantStatus(f.id, types.Completed)
}

func TestEntityTypeHasOneApplication(t *testing.T) {
	w := newBuildRig(t)
	w.name("", "g.v1", "E.put.v1")
	wantRejected(t, w.do(applicationWith("shop", "f.v1", "E.add.v1")), command.Conflict, "a program without a name")
	w.name("desk", "g.v1", "E.put.v1")
	wantRejected(t, w.do(applicationWith("shop", "f.v1", "E.put.v1")), command.Conflict, `belongs to application "desk"`)
	wantRejected(t, w.do(&applicationWith("", "E.add.v1").Functions[0].RegisterFunction), command.Conflict, "PAWL_BUILD=desk if")
	w.must(buildWith("mail/1", "E.add.v1"))
	wantRejected(t, w.do(&command.PromoteBuild{Build: "mail/1", Percent: 100}), command.Conflict, `belongs to application "desk"`)

	w.must(&command.ChangeApplication{Name: "desk", Release: []string{"E"}})
	w.must(applicationWith("shop", "f.v1", "E.put.v1", "g.v1"))
	w.wantOwner(state.CodeName{Name: "E.put"}, "shop")
}

func TestNamedApplicationAndBuildsAreOwnersAlike(t *testing.T) {
	w := twoApplications(t)
	w.must(buildWith("mail/1", "lib.v1", "pay"))
	wantRejected(t, w.do(&command.PromoteBuild{Build: "mail/1", Percent: 100}), command.Conflict, `belongs to application "shop"`)
	w.deploy("mail/2", "h.v1", "pay")
	w.runFunction("h", "mail/2:h.v1").record(remoteCall("undo"))
	w.wantIn("shop", "undo")
	w.wantOwner(state.CodeName{Name: "pay", Step: true}, "shop")

	w.start("f", `{}`)
	open := w.runIn("shop", "f.v1")
	w.deploy("shop/1", "f.v1", "lib.v1", "pay", "undo")
	w.run("shop/1:f.v1")
	open.record(ownCall("pay"))
	w.wantIn("shop", "pay")
	w.start("g", `{}`)
	w.runIn("desk", "g.v1").record(callNamed(def.CallChild, "lib"), remoteCall("pay"))
	w.wantIn("desk", "lib.v1")
	w.wantIn("desk", "pay")
}

func TestApplicationAdoptsPinnedBuildsAndReturns(t *testing.T) {
	w := twoApplications(t)
	w.must(buildWith("shop/1", "f.v1", "lib.v1", "pay", "undo"))
	w.must(&command.PromoteBuild{Build: "shop/1", Percent: 100, Foreign: []string{"pay", "undo"}})
	if got := view.Snapshot(w.a).QueueOwner("pay"); got != "shop" {
		t.Fatalf("got the owner %q, want the build to keep the step of its named program", got)
	}
	f := w.run("shop/1:f.v1")
	f.record(ownCall("pay"), ownCall("pay__2"))
	w.succeed("shop/1:pay")
	w.promote("shop/none", 100)
	wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Build: "shop"}), command.Conflict, "--build shop/none")
	w.must(&command.UpgradeExecution{Exec: f.id, Build: "shop/none"})
	w.complete(w.wantIn("shop", "pay"), `{}`)
	w.runIn("shop", "f.v1").then(command.ThenFail)
	w.wantIn("shop", "undo")
	w.wantDrained("shop/1", true)
}

func (w buildRig) runFunction(function string, q command.Queue) protocol2Run {
	w.t.Helper()
	w.start(function, `{}`)
	return w.leaseFrom(q)
}

func TestVersionOfAGuestDoesNotBecomeTheDefault(t *testing.T) {
	w := twoApplications(t)
	w.name("desk", "g.v1", "lib.v2")
	w.start("lib", `{}`)
	w.wantIn("shop", "lib.v1")
	w.must(&command.ChangeApplication{Name: "desk", Take: true})
	w.start("lib", `{}`)
	w.wantIn("desk", "lib.v2")
}

func cronTriggers(function string, names ...string) (list []command.Trigger) {
	for _, name := range names {
		list = append(list, command.Trigger{Name: name, Kind: command.CronTrigger,
			Source: fmt.Appendf(nil, `{"name":"%s.%s","cronExpression":"@daily","startWorkflowRequest":{"name":%[1]q}}`, function, name)})
	}
	return list
}

func TestOnlyPruningRemovesTheTriggerOfANamedApplication(t *testing.T) {
	w := twoApplications(t)
	set := func(app, function string, names ...string) {
		w.must(&command.SetTriggers{Function: function, Version: 1, Application: app, MayChange: command.CronTrigger, Triggers: cronTriggers(function, names...)})
	}
	want := func(function string, names ...string) {
		t.Helper()
		var got []string
		for _, x := range trigger.Declarations(w.a, function) {
			if x.State == state.TriggerActive {
				got = append(got, x.Name)
			}
		}
		if !slices.Equal(got, names) {
			t.Fatalf("got the triggers %q of %s, want %q", got, function, names)
		}
	}
	set("shop", "f", "nightly")
	set("shop", "lib", "hourly")
	set("desk", "lib", "other")
	set("", "lib")
	want("lib", "hourly")
	set("shop", "f", "daily")
	want("f", "nightly")

	whole := applicationWith("shop", "f.v1", "renamed.v1", "pay")
	whole.Prune, whole.Functions[0].Triggers, whole.Functions[1].Triggers = true, cronTriggers("f", "daily"), cronTriggers("renamed", "hourly")
	w.must(whole)
	want("f", "daily")
	want("renamed", "hourly")
	want("lib", "hourly") // It may be moving to desk.
	w.must(&command.ChangeApplication{Name: "desk", Release: []string{"lib"}})
	want("lib")

	w.must(&command.DeleteSchedule{Name: "f.daily"})
	set("shop", "f", "weekly")
	want("f", "weekly")
}

func TestRemoteCallWithoutItsCompensationIsListed(t *testing.T) {
	w := newBuildRig(t)
	w.name("shop", "f.v1")
	w.name("desk", "pay", "undo")
	w.must(&command.DeclareSteps{Declarer: "desk", Steps: []command.StepFacts{{Name: "pay", Compensation: "undo"}}})
	w.start("f", `{}`)
	f := w.runIn("shop", "f.v1")
	declared := throughQueue(declaresUndo("pay__2"))
	receipts := f.advance(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{remoteCall("pay"), declared, remoteCall("pay__3")}}).Receipts
	if !strings.Contains(receipts[0].Warning, `"undo"`) || receipts[1].Warning != "" {
		t.Fatalf("got the receipts %+v, want a warning only for the calls without a compensation", receipts)
	}
	for range 3 {
		w.complete(w.wantIn("desk", "pay"), `{}`)
	}
	f.record(command.Call{Kind: def.CallCompensation, Ref: "compensate.undo", Name: "undo"})
	if got := w.execution(f.id).MissingCompensations; len(got) > 0 {
		t.Fatalf("got %+v for a running execution", got)
	}
	f.then(command.ThenFail)
	for range 2 {
		w.complete(w.wantIn("desk", "undo"), `{}`)
	}
	policyRig(w.entityRig).wantStatus(f.id, types.Failed)
	if r := policyRig(w.entityRig).wantWhy(f.id, explain.WhyMissingCompensation, "undo"); !slices.Equal(r.Names, []string{"pay"}) {
		t.Fatalf("got the calls %q, want pay", r.Names)
	}
}

// retryingOnOldBuild returns a forward-only function of shop whose remote step has failed on post/1. post/2 is current.
func retryingOnOldBuild(t *testing.T, call command.Call) (buildRig, protocol2Run) {
	w, shop := newBuildRig(t), buildWith("shop/1", "f.v1")
	shop.Functions[0].Strict, shop.Functions[0].ForwardOnly = true, true
	w.release(shop)
	w.deploy("post/1", "pay", "undo")
	f := w.run("shop/1:f.v1")
	call.Strict = true
	f.advance(command.AdvanceFunction{Protocol: 2, Rules: command.Rules06, Strict: true, Calls: []command.Call{call}, Then: command.ThenSuspend})
	w.failLease(w.mustPoll("post/1:pay"), false)
	w.deploy("post/2", "pay", "undo")
	return w, f
}

func TestFixReachesTheRetryOfARemoteStep(t *testing.T) {
	for name, move := range map[string]func(buildRig, types.ExecID) command.Body{
		"retry": func(_ buildRig, id types.ExecID) command.Body { return &command.RetryExecution{Exec: id} },
		"drain": func(w buildRig, id types.ExecID) command.Body {
			if listed := slices.Collect(view.Snapshot(w.a).BuildExecutions("post/1", types.ExecID{})); !slices.Equal(listed, []types.ExecID{id}) {
				w.t.Fatalf("got the executions %v of the old build", listed)
			}
			digest := view.Snapshot(w.a).CheckDrain(id, "post/2").Digest
			return &command.UpgradeExecution{Exec: id, Build: "post/2", Drain: true, Confirmation: command.Confirmation{Confirm: digest}}
		},
	} {
		for _, call := range []command.Call{remoteCall("pay"), throughQueue(declaresUndo("pay"))} {
			t.Run(name+"/"+call.CompensatedBy, func(t *testing.T) {
				w, f := retryingOnOldBuild(t, call)
				w.tick(5000)
				w.wantAdvice(f.id, "pawl execution retry")
				first := w.mustPoll("post/1:pay")
				w.failLease(first, false)
				w.must(move(w, f.id))
				w.tick(10_000)
				w.failLease(w.mustPoll("post/2:pay"), false)
				w.tick(20_000)
				l := w.mustPoll("post/2:pay")
				if w.complete(l, `{}`); l.Key != first.Key {
					t.Fatalf("got the key %v, want %v", l.Key, first.Key)
				}
				w.wantDrained("post/1", name == "drain" || call.CompensatedBy == "") // A retry leaves the earlier compensations.
				w.leaseFrom("shop/1:f.v1").advance(command.AdvanceFunction{Protocol: 2, Rules: command.Rules06, Strict: true, Known: 1, Then: command.ThenFail, Reason: "Terminal: no"})
				if call.CompensatedBy != "" {
					w.succeed("post/2:undo")
				}
				policyRig(w.entityRig).wantStatus(f.id, types.Failed)
			})
		}
	}
}
