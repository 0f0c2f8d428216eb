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
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// buildRig deploys builds and plays their workers.
type buildRig struct{ entityRig }

func newBuildRig(t *testing.T) buildRig { return buildRig{entityRig{newTwin(t)}} }

// buildWith returns a registration. A name of the form NAME.vN is a function or a method of E, and any other is a step.
func buildWith(name string, queues ...string) *command.RegisterBuild {
	c := &command.RegisterBuild{Build: name}
	for _, q := range queues {
		function, version, ok := def.ParseFunctionQueue(q)
		if !ok {
			c.Steps = append(c.Steps, command.SetStepDefaults{Name: q})
			continue
		}
		x := command.RegisterFunction{Name: function, Version: version, Protocol: 2}
		if strings.HasPrefix(function, "E.") {
			x.Entity = "E"
		}
		c.Functions = append(c.Functions, command.BuildFunction{RegisterFunction: x})
	}
	return c
}

func (w buildRig) promote(name string, percent uint32) {
	w.t.Helper()
	w.must(&command.PromoteBuild{Build: name, Percent: percent})
}

func (w buildRig) release(c *command.RegisterBuild) {
	w.t.Helper()
	w.must(c)
	w.promote(c.Build, 100)
}

func (w buildRig) deploy(name string, queues ...string) {
	w.t.Helper()
	w.release(buildWith(name, queues...))
}

// run starts the function f, and leases it from a queue.
func (w buildRig) run(q command.Queue) protocol2Run {
	w.t.Helper()
	w.start("f", `{}`)
	return w.leaseFrom(q)
}

func (w buildRig) info(name string) build.BuildInfo {
	w.t.Helper()
	b, rej := view.Snapshot(w.a).Build(name)
	if rej != nil {
		w.t.Fatal(rej)
	}
	return b
}

func (w buildRig) wantDrained(name string, want bool) {
	w.t.Helper()
	if err := verify.State(w.a, verify.Full); err != nil {
		w.t.Fatal(err)
	}
	if b := w.info(name); b.Drained != want {
		w.t.Fatalf("got %+v, want Drained to be %t", b, want)
	}
}

func (w buildRig) wantBuild(id types.ExecID, want string) {
	w.t.Helper()
	if got := w.execution(id).Build; got != want {
		w.t.Fatalf("got the build %q, want %q", got, want)
	}
}

func (w buildRig) wantAdvice(id types.ExecID, text string) {
	w.t.Helper()
	policyRig(w.entityRig).wantWhy(id, explain.WhyNoWorker, text)
}

// livedBuilds returns a State with rows in all tables of builds.
func livedBuilds(t *testing.T) *state.State {
	w := newBuildRig(t)
	w.a.Version, w.b.Version = command.Version18, command.Version18
	w.release(withRetries(buildWith("shop/1", "f.v1", "pay"), 1))
	w.must(&command.SetBuildWaker{Build: "shop/1", Waker: command.BuildWaker{Sink: "webhook:shop", Max: 2}})
	w.run("shop/1:f.v1").then(command.ThenReturn)
	w.start("f", `{}`)
	return w.a
}

func withRetries(c *command.RegisterBuild, n int) *command.RegisterBuild {
	c.Steps[0].Source = fmt.Appendf(nil, `{"name":%q,"retryCount":%d,"retryDelaySeconds":0}`, c.Steps[0].Name, n)
	return c
}

func TestExecutionStaysOnItsBuild(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "g.v1", "pay", "undo")
	f := w.run("shop/1:f.v1")
	w.deploy("shop/2", "f.v1", "g.v2", "pay", "undo")
	f.record(throughQueue(declaresUndo("pay")), callNamed(def.CallChild, "g"), callNamed(def.CallStart, "g__2"))
	w.wantEmptyQueue("shop/2:pay")
	w.wantAdvice(f.id, "PAWL_BUILD=shop/1")
	w.succeed("shop/1:pay")
	w.leaseFrom("shop/1:g.v1").then(command.ThenReturn)
	w.leaseFrom("shop/2:g.v2").then(command.ThenReturn)
	f.then(command.ThenFail)
	wantRejected(t, w.do(&command.DeleteBuild{Build: "shop/1"}), command.Conflict, "pawl build wait shop/1")
	w.succeed("shop/1:undo")
	w.wantDrained("shop/1", true)
}

func TestPinnedStepTakesOneCommit(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "a", "b")
	if hints := slices.Collect(view.Snapshot(w.a).DefinitionHints()); !slices.Contains(hints[0].Queues, "shop/1:f.v1") {
		t.Errorf("got the hints %+v, want the build's queue, so that a start leases its function", hints)
	}
	f := w.run("shop/1:f.v1")
	r := f.record(localStep("a"))[0]
	before := w.index
	for i := range uint32(10) {
		r = f.advance(command.AdvanceFunction{Protocol: 2, Known: i, Done: f.done(r, `{}`), Calls: []command.Call{localStep(fmt.Sprint("a__", i+2))}}).Receipts[0]
	}
	if w.index-before != 10 || r.Lease == 0 {
		t.Errorf("got %d entries and the lease %d, want 10 entries that each lease the next step", w.index-before, r.Lease)
	}
	f.record(throughQueue(localStep("b")))
	if l := w.mustPoll("shop/1:b"); !slices.Equal(l.Hints, []command.Queue{"shop/1:f.v1"}) {
		t.Errorf("got the hints %q, want the build's queue, so that a result leases the function", l.Hints)
	}
}

func TestExecutionUsesTheOptionsOfItsBuild(t *testing.T) {
	w := newBuildRig(t)
	w.release(withRetries(buildWith("shop/1", "f.v1", "pay"), 0))
	keyed := func(key, input string) command.BodyMismatch {
		return w.must(&command.StartExecution{Name: "f", Key: key, Strategy: command.ReturnExisting, Input: []byte(input)}).Mismatch
	}
	keyed("old", `{}`)
	next := withRetries(buildWith("shop/2", "f.v1", "pay"), 5)
	next.Functions[0].Strict = true
	w.release(next)
	keyed("new", `{}`)
	w.must(&next.Steps[0]) // a worker without a build
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	if a, b := keyed("old", `{"n":1}`), keyed("new", `{"n":1}`); a != command.MismatchIgnored || b != command.MismatchRefused {
		t.Errorf("got %d and %d, want only the strict build to refuse another input", a, b)
	}
	old, current := w.leaseFrom("shop/1:f.v1"), w.leaseFrom("shop/2:f.v1")
	old.failStep(old.record(localStep("pay"))[0], false)
	old.wantCalls("pay failed 1")
	current.failStep(current.record(localStep("pay"))[0], false)
	w.succeed("shop/2:pay")
	w.taskType(`{"name":"pay","retryCount":1,"retryDelaySeconds":0}`)
	old.failStep(old.record(localStep("pay__2"))[0], false)
	w.succeed("shop/1:pay")
}

func TestBuildAcceptsOnlyItsOwnDeclarations(t *testing.T) {
	w := newBuildRig(t)
	w.must(buildWith("shop/1", "f.v1"))
	w.deploy("shop/1", "pay")
	if !w.must(buildWith("shop/1", "pay", "f.v1")).Repeated {
		t.Error("a repeated registration has changed the build")
	}
	wantRejected(t, w.do(buildWith("shop/1", "ship")), command.Conflict, `"ship"`)
	wantRejected(t, w.do(withRetries(buildWith("shop/1", "pay"), 1)), command.Conflict, `step "pay"`)
	wantRejected(t, w.do(&command.PromoteBuild{Build: "shop/9", Percent: 100}), command.NotFound, "pawl build list")
	wantRejected(t, w.do(&command.PromoteBuild{Build: "shop/1", Percent: 5}), command.Conflict, "is current")
	for _, name := range []string{"shop", "shop/", "shop/a/b", "shop/a:b", "shop/a@b", "shop/none", "shop/" + build.PendingID} {
		if command.ValidateBody(buildWith(name, "pay")) == nil {
			t.Errorf("the name %q is accepted", name)
		}
	}
	wantRejected(t, newTwinAtVersion14(t).do(buildWith("shop/1", "pay")), command.Conflict, "until all nodes")
}

func TestApplicationsTransferANameOnlyWithTake(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "pay")
	w.must(buildWith("hr/1", "g.v1", "pay"))
	w.promote("hr/1", 100)
	w.must(&command.StartExecution{Definition: def.JobDefinition("pay")})
	w.succeed("shop/1:pay")
	w.must(buildWith("hr/2", "f.v1"))
	wantRejected(t, w.do(&command.PromoteBuild{Build: "hr/2", Percent: 100}), command.Conflict, "--take")
	w.must(&command.PromoteBuild{Build: "hr/1", Percent: 100, Take: true})
	w.deploy("shop/2", "f.v1", "pay")
	w.run("shop/2:f.v1").record(throughQueue(localStep("pay")))
	w.must(&command.StartExecution{Definition: def.JobDefinition("pay")})
	w.succeed("shop/2:pay", "hr/1:pay")
}

func TestBuildAndDomainNeverShareAQueue(t *testing.T) {
	w := newBuildRig(t)
	inDomain := func(domain string) command.Body {
		return &command.StartExecution{Definition: def.JobDefinition("pay"), Domains: []command.Domain{{Type: "*", Domain: domain}}}
	}
	c := buildWith("shop/1", "f.v1", "pay", "copy")
	c.DomainSteps = []string{"copy"}
	w.apply(&command.Entry{Seen: []command.Queue{"shop/1:pay"}}) // its workers have survived a restore
	w.release(c)
	w.wantBuild(w.must(inDomain("eu/west")).Exec, "")
	w.succeed("eu/west:pay")
	wantRejected(t, w.do(buildWith("eu/west", "pay")), command.Conflict, "as a domain")
	wantRejected(t, w.do(inDomain("a, shop/1")), command.Malformed, "--build")
	f := w.run("shop/1:f.v1")
	f.record(command.Call{Kind: def.CallStep, Ref: "pay", Name: "pay", Domain: "shop/1"}, command.Call{Kind: def.CallStep, Ref: "copy", Name: "copy", Domain: "host"})
	w.succeed(build.BuildQueue("shop/1", "host:copy"))
	w.wantEmptyQueue("shop/1:pay")
	w.wantAdvice(f.id, "cannot select a build")
	w.wantDrained("shop/1", false)
}

func TestStartWithoutAPromotedBuildIsRefusedOrWaits(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "removed.v1")
	f := w.run("shop/1:f.v1")
	w.must(buildWith("shop/2", "f.v2", "g.v1"))
	w.must(buildWith("shop/3", "g.v2"))
	wantRejected(t, w.do(&command.StartExecution{Name: "g", Version: 1}), command.Conflict, "pawl build promote shop/2")
	wantRejected(t, w.do(&command.StartExecution{Name: "f", Version: 2}), command.Conflict, "pawl build promote shop/2")
	wantRejected(t, w.do(&command.StartExecution{Name: "g", Build: "shop/1"}), command.Conflict, "does not declare")
	wantRejected(t, w.do(&command.UpgradeExecution{Exec: f.id, Version: 2}), command.Conflict, "--build")
	w.must(&command.StartExecution{Name: "f", Build: "shop/2"})
	w.leaseFrom("shop/2:f.v2").then(command.ThenReturn)

	w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"g"}}`)})
	w.wantAdvice(w.must(&command.RunSchedule{Name: "s"}).Exec, "pawl build promote")
	f.record(callNamed(def.CallStart, "g"))
	if b := w.info("shop/1"); b.Unassigned != 2 {
		t.Fatalf("got %+v, want 2 unassigned executions", b)
	}
	w.promote("shop/2", 1)
	w.start("g", `{}`)
	for range 3 {
		w.leaseFrom("shop/2:g.v1").then(command.ThenReturn)
	}

	w.promote("shop/2", 100)
	wantRejected(t, w.do(&command.StartExecution{Name: "removed"}), command.Conflict, "no promoted build")
	f.record(callNamed(def.CallStart, "removed"))
	f.then(command.ThenReturn)
	w.wantDrained("shop/1", false)
	w.leaseFrom("shop/1:removed.v1").then(command.ThenReturn)
	w.must(&command.RegisterFunction{Name: "removed", Version: 1}) // it has moved to a worker without a build
	w.startFunction("removed")
	w.wantDrained("shop/1", true)
}

const paySaga = `{"name":"saga","version":1,"tasks":[{"name":"pay","taskReferenceName":"pay","pawl":{"compensation":{"name":"undo"}}},` +
	`{"name":"other","taskReferenceName":"other"}]}`

func TestWorkFromBeforeTheFirstBuildFinishesWithoutOne(t *testing.T) {
	w := newBuildRig(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	w.must(&command.RegisterFunction{Name: "g", Version: 1})
	w.define(paySaga)
	w.start("saga", `{}`)
	w.succeed("pay")
	w.must(buildWith("shop/1", "f.v2", "g.v1", "pay", "undo"))
	f := w.run("f.v1")
	w.promote("shop/1", 100)
	if b := view.Snapshot(w.a).Builds("shop"); len(b) != 2 || b[1].Name != "shop/none" || b[1].Executions != 2 {
		t.Fatalf("got %+v, want 2 executions without a build", b)
	}
	w.run("shop/1:f.v2").then(command.ThenReturn)
	f.record(throughQueue(declaresUndo("pay")), callNamed(def.CallChild, "g"))
	w.succeed("pay")
	w.leaseFrom("g.v1").then(command.ThenReturn)
	f.then(command.ThenFail)
	w.failNext("other")
	w.succeed("undo", "undo")
	w.wantDrained("shop/none", true)
	w.must(&command.StartExecution{Definition: def.JobDefinition("pay"), Delay: 1000})
	w.promote("shop/none", 100)
	w.wantBuild(w.run("f.v1").id, "")
	w.wantDrained("shop/1", true)
}

func TestBuildDoesNotTakeAnotherProgramsStep(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "pay", "undo", "ship")
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := w.run("f.v1")
	f.failStep(f.record(declaresUndo("pay"))[0], false)
	w.tick(1000)
	f.record(throughQueue(localStep("ship")))
	w.succeed("pay", "shop/1:ship")
	f.then(command.ThenFail)
	w.succeed("undo")
}

func TestPromotionAndRollbackSetTriggersAndTools(t *testing.T) {
	w := newBuildRig(t)
	plainWorker := func() {
		w.must(&command.RegisterFunction{Name: "f", Version: 1, Tool: declaredTool("plain")})
		w.must(declare(1, cronAt(9)))
	}
	want := func(hour string, tools ...string) {
		t.Helper()
		w.wantDocuments(hour)
		w.wantTools(tools...)
	}
	for n := 1; n <= 2; n++ {
		c := buildWith(fmt.Sprint("shop/", n), fmt.Sprint("f.v", n))
		c.Functions[0].Tool, c.Functions[0].Triggers = declaredTool(c.Build), []command.Trigger{cronAt(n)}
		w.must(c)
	}
	plainWorker()
	w.promote("shop/2", 50)
	want("9", "f plain")
	w.promote("shop/2", 100)
	want("2", "f shop/2")
	w.promote("shop/1", 100)
	plainWorker()
	want("1", "f shop/1")
	w.deploy("shop/3", "g.v1")
	plainWorker()
	want("")
	w.promote("shop/none", 100)
	want("9", "f plain")
	w.must(&command.PutSchedule{Source: cronAt(7).Source}) // an operator's edit
	w.promote("shop/2", 100)
	want("7", "f shop/2")
}

func TestLargerCanaryKeepsItsEntities(t *testing.T) {
	w := buildRig{newEntityRig(newTwin(t))}
	w.must(buildWith("shop/1", "E.m.v1"))
	onCanary := func() (keys []int) {
		for key := range 40 {
			id := w.enqueue(fmt.Sprint(key))
			if w.execution(id).Build == "shop/1" {
				keys = append(keys, key)
			}
			w.must(&command.DeleteExecution{Exec: id, Force: true})
		}
		return keys
	}
	w.promote("shop/1", 20)
	few := onCanary()
	w.promote("shop/1", 60)
	if many := onCanary(); len(few) == 0 || len(many) <= len(few) || len(many) == 40 || slices.ContainsFunc(few, func(key int) bool { return !slices.Contains(many, key) }) {
		t.Errorf("got %v at 20%% and %v at 60%%, want a growing subset", few, many)
	}
	if w.promote("shop/none", 100); len(onCanary()) > 0 {
		t.Error("promoting the current build has not ended the canary")
	}
}

func TestWorkThatHasNotBegunFollowsAPromotion(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "E.m.v1", "E.n.v1", "f.v1", "removed.v1")
	w.enqueue("a")
	holder := w.leaseFrom("shop/1:E.m.v1")
	w.enqueue("a")
	removedMethod := w.start("E.n", string(entityInput("a")))
	w.must(&command.StartExecution{Name: "f", Delay: 2000})
	w.must(&command.StartExecution{Name: "removed", Delay: 1000})
	w.deploy("shop/2", "E.m.v2", "f.v2")
	holder.commitState(`{"n":1}`)
	w.tick(1000)
	w.leaseFrom("shop/1:removed.v1").then(command.ThenReturn)
	w.wantDrained("shop/1", true)
	w.leaseFrom("shop/2:E.m.v2").commitState(`{"migrated":true}`)
	w.wantAdvice(removedMethod, "for this entity")
	w.tick(1000)
	w.leaseFrom("shop/2:f.v2")
	w.deploy("shop/3", "E.n.v2")
	w.leaseFrom("shop/3:E.n.v2").commitState(`{}`)
	w.wantDrained("shop/1", true)
}

func TestNextRoundSelectsItsBuildUnlessItKeepsCompensations(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "undo")
	f := w.run("shop/1:f.v1")
	w.deploy("shop/2", "f.v1")
	f.record(undoOf("a"))
	f.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: command.KeepCompensations})
	w.leaseFrom("shop/1:f.v1").report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: command.DiscardCompensations})
	w.wantDrained("shop/1", true)
	w.deploy("shop/3", "f.v2")
	w.leaseFrom("shop/2:f.v1").then(command.ThenContinue)
	w.leaseFrom("shop/2:f.v1")
}

func TestPendingCompensationKeepsItsBuild(t *testing.T) {
	for _, steps := range [][]string{{"pay", "undo"}, {"undo"}} {
		w := newBuildRig(t)
		w.deploy("shop/1", steps...)
		w.define(paySaga)
		w.start("saga", `{}`)
		w.succeed(map[int]command.Queue{1: "pay", 2: "shop/1:pay"}[len(steps)])
		w.deploy("shop/2", "charge")
		w.wantDrained("shop/1", false)
		w.failNext("other")
		w.succeed("shop/1:undo")
		w.wantDrained("shop/1", true)
	}
}

func TestJSONWorkflowKeepsABuildOnlyForRetries(t *testing.T) {
	w := newBuildRig(t)
	w.define(workflow("order", plainStep("pay"), plainStep("ship")))
	id := w.start("order", `{}`)
	w.release(withRetries(buildWith("shop/1", "pay", "ship"), 1))
	l := w.mustPoll("shop/1:pay")
	w.deploy("shop/2", "pay", "ship")
	w.must(&command.PauseExecution{Exec: id})
	w.failLease(l, false)
	w.wantDrained("shop/1", false)
	w.must(&command.ResumeExecution{Exec: id})
	w.succeed("shop/1:pay")
	w.wantDrained("shop/1", true)
	w.succeed("shop/2:ship")
}

func TestFailureWorkflowsAndRequestsHaveBuilds(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "alert.v1")
	w.must(&command.PutDefinition{Source: append([]byte(`{"failureWorkflow":"alert",`), def.FunctionDefinition("f", 1)[1:]...), Overwrite: true})
	f := w.run("shop/1:f.v1")
	w.release(&command.RegisterBuild{Build: "shop/2", Functions: []command.BuildFunction{{RegisterFunction: *registerCart()}}})
	f.then(command.ThenFail)
	w.wantDrained("shop/1", false)
	w.leaseFrom("shop/1:alert.v1").then(command.ThenReturn)
	w.wantDrained("shop/1", true)
	w.start("cart.add", `{"key":"k","start":{}}`)
	w.leaseFrom("shop/2:cart.v1")
}

func TestPauseOfAPlainNameAppliesToAllBuilds(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1", "pay")
	w.run("shop/1:f.v1").record(throughQueue(localStep("pay")))
	w.must(&command.PauseQueue{Queue: "pay"})
	w.deploy("shop/2", "f.v1", "pay")
	if r := w.run("shop/2:f.v1").record(localStep("pay")); r[0].Lease != 0 {
		t.Fatal("a new build runs a paused step")
	}
	w.must(&command.PauseDispatch{})
	w.must(&command.PauseDispatch{Resume: true})
	w.wantEmptyQueue("shop/1:pay")
	wantRejected(t, w.do(&command.ResumeQueue{Queue: "shop/1:pay"}), command.Conflict, "pawl queue resume pay")
	w.must(&command.PauseQueue{Queue: "shop/2:pay"})
	w.must(&command.ResumeQueue{Queue: "pay"})
	w.succeed("shop/1:pay")
	w.wantEmptyQueue("shop/2:pay")
}

func TestRecentOutcomesBeginWithTheCanary(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1")
	w.run("shop/1:f.v1").then(command.ThenFail)
	older := w.run("shop/1:f.v1")
	w.tick(100)
	w.must(buildWith("shop/2", "g.v1"))
	w.promote("shop/2", 5)
	newer := w.run("shop/1:f.v1")
	w.tick(20)
	older.then(command.ThenReturn)
	newer.then(command.ThenReturn)
	w.promote("shop/2", 10)
	if b := w.info("shop/1"); b.Percent != 90 || b.Total != (state.BuildOutcomes{Completed: 2, Failed: 1, Duration: 140}) || b.Recent != (state.BuildOutcomes{Completed: 1, Duration: 20}) {
		t.Errorf("got %+v, want only the newer execution among the recent outcomes", b)
	}
}

func TestArchivedExecutionOutlivesItsBuild(t *testing.T) {
	base, archive := leavers(t)
	w := buildRig{entityRig{base}}
	w.deploy("shop/1", "f.v1")
	f := w.run("shop/1:f.v1")
	f.then(command.ThenFail)
	w.deploy("shop/2", "f.v1")
	w.run("shop/2:f.v1").then(command.ThenReturn)
	w.must(&command.DeleteBuild{Build: "shop/1"})
	for range 3 {
		if page, err := view.Snapshot(w.a).Search(view.Query{Where: `build = "shop/1"`, Past: archive}); err != nil || len(page.Items) != 1 || page.Items[0].Build != "shop/1" {
			t.Fatalf("got %+v and %v, want one execution", page.Items, err)
		}
		w.tick(deploy.BuildRetention)
	}
	if _, exists := w.a.FindQueue("shop/1:f.v1"); exists {
		t.Fatal("the queue of the deleted build was not collected")
	}
	w.recall(archive.kept[f.id])
	wantRejected(t, w.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "--build")
	w.must(buildWith("shop/1", "f.v1"))
	w.must(&command.RetryExecution{Exec: f.id})
	w.wantDrained("shop/1", false)
	w.leaseFrom("shop/1:f.v1")
}

func TestThousandCollectedBuildsLeaveNothing(t *testing.T) {
	w := newBuildRig(t)
	w.b = nil
	w.deploy("shop/sleeping", "f.v1")
	w.run("shop/sleeping:f.v1").then(command.ThenSuspend, signalWait("go"))
	w.must(buildWith("shop/polled", "f.v1"))
	sizesAfter := func(from, to int) []int {
		for n := from; n < to; n++ {
			name := fmt.Sprint("shop/", n)
			w.deploy(name, "f.v1", "pay")
			f := w.run(build.BuildQueue(name, "f.v1"))
			f.completeCall(localStep("pay"))
			f.then(command.ThenReturn)
			w.now += 1000
		}
		w.now += deploy.BuildRetention
		w.apply(&command.Entry{Seen: []command.Queue{"shop/polled:f.v1"}})
		w.tick(0)
		return []int{w.a.Queues.Len(), len(w.a.QueueIDs), w.a.Builds.Len(), w.a.BuildCode.Len(), w.a.Owners.Len(), w.a.BuildWork.Len()}
	}
	if want, got := sizesAfter(0, 2), sizesAfter(2, 1002); !slices.Equal(got, want) {
		t.Errorf("got the table sizes %v, want %v", got, want)
	}
	w.wantDrained("shop/sleeping", false)
	w.wantDrained("shop/polled", true)
	w.promote("shop/1000", 100) // the previous build
}

func TestTimerOfARemovedMethodIsABlocker(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "E.m.v1", "E.n.v1")
	id := w.must(&command.StartExecution{Name: "E.n", Version: 1, Input: entityInput("a"), Delay: 1000}).Exec
	w.must(buildWith("shop/2", "E.m.v1", "E.n.v2"))
	for range 2 { // before and after the promotion
		got := view.Snapshot(w.a).Blockers(build.BlockerQuery{Next: []string{"shop/2"}, Queues: []string{"E.m.v1", "E.n.v1"}})
		if len(got) != 1 || !strings.Contains(got["E.n.v1"], id.String()) {
			t.Fatalf("got %q, want only the timer", got)
		}
		w.promote("shop/2", 100)
	}
}

func TestForeignStepStaysForeignInLaterBuilds(t *testing.T) {
	w := newBuildRig(t)
	w.must(buildWith("shop/1", "f.v1", "pay"))
	w.must(&command.PromoteBuild{Build: "shop/1", Percent: 100, Foreign: []string{"pay"}, Omitted: []string{"undo"}})
	w.deploy("shop/2", "f.v1", "pay")
	w.run("shop/2:f.v1").record(throughQueue(localStep("pay")))
	w.wantAdvice(w.must(&command.StartExecution{Definition: def.JobDefinition("pay")}).Exec, "shop/2 --take")
	w.succeed("shop/2:pay", "pay")
}

func TestVersionThatABuildSelectsKeepsTheMasksOfTheStart(t *testing.T) {
	w := newBuildRig(t)
	w.deploy("shop/1", "f.v1")
	w.deploy("shop/2", "f.v2")
	w.must(editOfFunction(2, `"maskedFields":["pin"],`))
	id := w.must(&command.StartExecution{Name: "f", Input: []byte(`{"pin":1234}`), Delay: 1000}).Exec
	w.promote("shop/1", 100)
	w.tick(1000)
	w.mustPoll("shop/1:f.v1")
	if x, _ := view.Snapshot(w.a).Execution(id); string(x.Input) != `{"pin":"***"}` {
		t.Errorf("got the input %s, want it masked", x.Input)
	}
}
