package serverless

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/serverless/simulator"
)

// invocationTimeout is part of the error of a step that outlasts its invocation.
const invocationTimeout = "did not finish within its serverless invocation"

func TestEveryEventWakesAnIdleBuild(t *testing.T) {
	c := startCluster(t, 3, "whsec_c2VydmVybGVzcyB0ZXN0IHNlY3JldA==")
	c.put(t, "definition apply", `{"name":"timer","tasks":[{"name":"wait","taskReferenceName":"wait","type":"WAIT","inputParameters":{"duration":"1s"}}]}`)
	c.phase(t, "wrong endpoints", refuseWrongEndpoints)
	c.phase(t, "release", release)
	c.phase(t, "idle paused and off", wakeOnlyForRunnableTasks)
	c.phase(t, "timer retry and signal", wakeAfterEachWait)
	c.phase(t, "schedule", func(t *testing.T, a *application) {
		a.awaitIdle(t)
		a.put(t, "schedule put", `{"name":%q,"cronExpression":"* * * * * *","overlapPolicy":"SKIP","startWorkflowRequest":{"name":"%[1]s_order","input":{"order":"failover"}}}`, a.name)
		a.ledger.await(t, "failover", "charge", 1)
		a.run(t, "schedule delete "+a.name)
		a.start(t, "order", "durable_failover")
		a.ledger.await(t, "durable_failover", "charge", 1)
	})
	leader, err := c.Leader(t.Context())
	check(t, err)
	if !leader.Kill() {
		t.Fatal("the leader was not killed")
	}
	c.phase(t, "killed leader", func(t *testing.T, a *application) {
		close(a.ledger.released)
		a.ledger.await(t, "failover", "ship", 1)
		a.ledger.await(t, "durable_failover", "ship", 1)
		testwait.Until(t, "the end of all invocations", func() bool { return a.platform.Stats().Active == 0 })
		check(t, outcome(t, a.start(t, "order", "later")))
		for _, order := range []string{"paused", "waiting", "durable_waiting", "failover", "durable_failover", "later"} {
			a.ledger.expect(t, order, "charge ship")
		}
		if s := a.platform.Stats(); s.Freezes == 0 || s.Dropped != 1 || s.Repeated != 1 {
			t.Errorf("got %+v, want freezes, one dropped wake and one repeated wake", s)
		}
	})
}

func refuseWrongEndpoints(t *testing.T, a *application) {
	unused, err := ports.Free(1)
	check(t, err)
	check(t, a.try(a.wakeCommand(), "is not configured", "pawl integration put"))
	a.putIntegration(t, "http://"+unused[0], a.secret)
	check(t, a.try(a.wakeCommand(), "connection refused", "pawl "+a.wakeCommand()))
	a.putIntegration(t, a.platform.URL, "another secret")
	check(t, a.try(a.wakeCommand(), "signature is invalid", "PAWL_WAKE_SECRET", "pawl "+a.wakeCommand()))
	a.putIntegration(t, a.platform.URL, a.secret)
	check(t, a.try("build wake shop/2 --sink webhook:"+a.name, "runs the build "+a.build, "pawl "+a.wakeCommand()))
	check(t, a.try("build list", "no builds"))
}

func wakeOnlyForRunnableTasks(t *testing.T, a *application) {
	before := a.platform.Stats().Requests
	expectNoWake := func(state string) {
		a.run(t, "execution start timer --wait") // The leader checks the demand many times meanwhile.
		if got := a.platform.Stats().Requests - before; got != 0 {
			t.Fatalf("got %d wakes while %s, want 0", got, state)
		}
	}
	expectNoWake("idle")
	a.run(t, "build wake --off "+a.build)
	order := a.start(t, "order", "paused")
	expectNoWake("off")
	a.run(t, "queue pause "+a.name+"_order.v1")
	a.run(t, a.wakeCommand())
	before++ // the command's own request
	expectNoWake("paused")
	a.run(t, "queue resume "+a.name+"_order.v1")
	check(t, outcome(t, order))
}

func wakeAfterEachWait(t *testing.T, a *application) {
	a.platform.Inject(simulator.Repeat, simulator.Drop)
	for _, name := range []string{"waiting", "durable_waiting"} { // Concurrent orders could use each other's wakes.
		order := a.start(t, "order", name)
		a.ledger.await(t, name, "ship", 2)
		a.awaitIdle(t)
		a.platform.KillAll()
		check(t, order.Signal(t.Context(), "delivered", struct{}{}))
		check(t, outcome(t, order))
	}
}

func TestStepsThatOutlastTheirInvocation(t *testing.T) {
	c := startCluster(t, 1, "a plain secret")
	c.phase(t, "release", release)
	c.phase(t, "deadline", outlastInvocation)
	c.phase(t, "killed by the platform", func(t *testing.T, a *application) {
		a.awaitIdle(t)
		a.platform.KillAfter(3 * time.Second)
		order, durable := a.start(t, "order", "killed"), a.start(t, "order", "durable_killed")
		a.ledger.await(t, "killed", "charge", 1)
		a.ledger.await(t, "durable_killed", "charge", 1)
		a.platform.KillAfter(timeout)
		check(t, outcome(t, durable))
		check(t, outcome(t, order))
		if a.platform.Stats().Kills == 0 {
			t.Error("the platform killed no invocation")
		}
		a.ledger.expect(t, "killed", "charge ship")
		a.ledger.expect(t, "durable_killed", "charge ship")
		// These checks come last, because a frozen step would resume in a later invocation.
		a.ledger.expect(t, "cooperative", "start work undo")
		a.ledger.expect(t, "stuck", "start work undo")
		a.ledger.expect(t, "checkpoint", "start work start")
		a.ledger.expect(t, "durable_cooperative", "start work undo")
		a.ledger.expect(t, "durable_checkpoint", "start work start")
	})
}

func outlastInvocation(t *testing.T, a *application) {
	a.platform.KillAfter(testwait.Timeout) // The process must end itself.
	var patient *pawl.Execution[any]
	if a.name != "lambda" { // This invocation shares its process with the next one.
		a.run(t, a.wakeCommand()+":long")
		patient = a.start(t, "export", "patient")
		a.ledger.await(t, "patient", "work", 1)
		a.run(t, a.wakeCommand())
		// The waker may have started a spare long invocation, which would take one of the next steps and keep the process alive.
		testwait.Until(t, "the end of all other invocations", func() bool { return a.platform.Stats().Active == 1 })
	}
	cooperative, checkpoint, stuck := a.start(t, "export", "cooperative"), a.start(t, "export", "checkpoint"), a.start(t, "export", "stuck")
	durableCooperative, durableCheckpoint := a.start(t, "export", "durable_cooperative"), a.start(t, "export", "durable_checkpoint")
	if patient != nil {
		testwait.Until(t, "the process refuses new invocations", func() bool {
			a.ledger.await(t, "patient", "work", a.ledger.count("patient", "work")+3) // limits the rate of probes
			_, err := a.client.Builds().SetWaker(t.Context(), &apiv1.SetWakerRequest{Name: a.build, Sink: "webhook:" + a.name})
			return strings.Contains(fmt.Sprint(err), "about to exit")
		})
		close(a.ledger.released)
		check(t, outcome(t, patient))
		a.ledger.expect(t, "patient", "start work")
	}
	check(t, outcome(t, checkpoint))
	check(t, outcome(t, durableCheckpoint))
	for want, e := range map[string]*pawl.Execution[any]{invocationTimeout: cooperative, "was lost": stuck} {
		if err := outcome(t, e); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if s := a.platform.Stats(); s.Exits != 1 || s.Kills != 0 {
		t.Errorf("got %+v, want one exit and no kill", s)
	}
	resolveParkedExport(t, a, durableCooperative)
}

// resolveParkedExport checks a forward-only export whose step has outlasted its invocation. The parked call causes
// neither a compensation nor demand, and an operator's decision wakes the build.
func resolveParkedExport(t *testing.T, a *application, export *pawl.Execution[any]) {
	testwait.Until(t, "the parked call", func() bool {
		info, err := export.Info(t.Context())
		check(t, err)
		return info.ParkedCalls == 1
	})
	a.awaitIdle(t)
	a.ledger.expect(t, "durable_cooperative", "start work")
	check(t, export.Resolve(t.Context(), a.name+"_work", pawl.ResolveError("")))
	if err := outcome(t, export); !strings.Contains(fmt.Sprint(err), invocationTimeout) {
		t.Errorf("got %v, want %q", err, invocationTimeout)
	}
}

func TestOperatorsSeeFailingWakersAndDemand(t *testing.T) {
	c := startCluster(t, 1, "secret")
	a := c.deploy(t, "golang", "secret")
	release(t, a)
	a.putIntegration(t, a.platform.URL, "a rotated secret")
	order := a.start(t, "order", "delayed")
	a.start(t, "order", "second")
	testwait.NoError(t, "the build list", func() error { return c.try("build list", "failing", "signature is invalid") })
	check(t, c.try("execution why "+order.ID, "signature is invalid", "pawl "+a.wakeCommand()))
	check(t, c.try("doctor", "signature is invalid", "pawl "+a.wakeCommand()))
	c.awaitResponse(t, "/demand?build=golang/1", `"demand":2,"runnable":2,"running":0`)
	c.awaitResponse(t, "/demand?build=golang/2", "is not registered")
	c.awaitResponse(t, "/demand", "?queues=")
	release(t, a)
	check(t, outcome(t, order))
	a.ledger.expect(t, "delayed", "charge ship")

	c.put(t, "definition apply", `[{"name":"limited","concurrentExecLimit":3},{"policy":"one","taskTypes":["held"],"concurrency":1}]`)
	for _, name := range []string{"limited", "held", "plain"} {
		c.put(t, "definition apply", `{"name":"%s_flow","tasks":[{"name":%[1]q,"taskReferenceName":"task"}]}`, name)
		for range 5 {
			_, err := pawl.Definition[any, any]{Name: name + "_flow"}.Start(t.Context(), c.client, struct{}{})
			check(t, err)
		}
	}
	c.awaitResponse(t, "/demand?queues=lim*,held&queues=plain", `{"demand":9,"runnable":9,"running":0,"held":6,"queues":3}`)
	c.awaitResponse(t, "/api/tasks/poll/limited", "taskId")
	c.run(t, "queue pause plain")
	c.awaitResponse(t, "/demand?queues=limited,held,plain", `{"demand":4,"runnable":3,"running":1,"held":6,"queues":3}`)
	for _, sample := range []string{`runnable{queue="limited"} 2`, `demand{queue="limited"} 3`, `demand{queue="held"} 1`, `demand{queue="plain"} 0`} {
		c.awaitResponse(t, "/api/metrics", "pawl_tasks_"+sample)
	}
}
