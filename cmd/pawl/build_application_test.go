package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// serveUntilStopped runs a worker until it polls the queue, and returns a function that stops it.
func (d *desk) serveUntilStopped(build, queue string, ds ...pawl.Declaration) (stop func()) {
	w := pawl.NewWorker(d.cluster.Client, pawl.WithBuild(build), pawl.WithName("worker-"+build))
	w.Add(ds...)
	ctx, cancel := context.WithCancel(d.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = w.Run(ctx)
	}()
	stop = func() {
		cancel()
		<-done
	}
	d.t.Cleanup(stop)
	d.until("worker list -o json", `"worker-`+build)
	d.until("worker list", queue)
	return stop
}

// wantOnlyAdvice checks that doctor reports a text as advice, and not as a finding. A test cluster always has a warning,
// because its data is in memory.
func (d *desk) wantOnlyAdvice(text string) {
	d.t.Helper()
	r := d.want(operate.ExitWarnings, "doctor -o json")
	if !strings.Contains(field(d.t, r.out, "advice"), text) || strings.Contains(field(d.t, r.out, "findings"), text) {
		d.t.Errorf("got %s, want %q only as advice", r.out, text)
	}
}

func constantStep(name, result string, opts ...pawl.StepOption) *pawl.Step[int, string] {
	return pawl.NewStep(name, func(context.Context, int) (string, error) { return result, nil }, opts...)
}

// callingFunction returns a function that calls the first step, waits for the signal "go", and calls the second step.
func callingFunction(name string, first, second *pawl.Step[int, string]) *pawl.Function[struct{}, string] {
	return pawl.NewDurable(name, func(c *pawl.Context, _ struct{}) (string, error) {
		if _, err := first.Call(c, 1); err != nil {
			return "", err
		}
		if _, err := pawl.WaitFor[int](c, "go"); err != nil {
			return "", err
		}
		return second.Call(c, 2)
	})
}

func TestNamedApplicationsAreListedTransferredAndDeleted(t *testing.T) {
	d := newDesk(t)
	d.want(0, "build list", "no builds found")
	d.wantWithout("build list -o json", "applications")
	d.wantWithout("worker list", "APPLICATION")
	first, second := constantStep("status", "tickets"), constantStep("status", "shop")
	d.serveUntilStopped("tickets", "report.v1", first, callingFunction("report", first, first))
	d.serveUntilStopped("shop", "report.v1", second, callingFunction("report", second, second))
	for _, req := range []*apiv1.RegisterApplicationRequest{{Name: "shop", Steps: []string{"fax"}}, {Name: "idle", Steps: []string{"print"}}} {
		if _, err := d.cluster.Client.Builds().RegisterApplication(t.Context(), req); err != nil {
			t.Fatal(err)
		}
	}
	d.until("build list", "shop: no worker serves step fax;")
	d.want(0, "build list", "NAMED APPLICATION", "shop: application tickets owns function report, step status,", "idle: no worker is connected")
	d.wantWithout("build list", "no builds")
	d.wantWithout("build list tickets", "shop")
	d.want(0, "build list shop -o json", `"name":"report","owner":"tickets"`)
	d.want(0, "worker list", "APPLICATION", "  shop  ")
	for _, command := range []string{"build promote", "build delete", "execution upgrade --build"} {
		d.wantOffers(command+" s", "shop")
	}
	d.wantOffers("build wait s", "")
	d.wantOffers("build promote shop --release f", "fax")
	for _, command := range []string{"build wait", "build drain", "build wake --off"} {
		d.want(cli.ExitRefused, command+" shop", "shop is a named application", "APPLICATION/ID")
	}

	d.startUntil("report", `signal "go"`, "a")
	d.want(0, "execution get $a", "application tickets")
	d.want(0, "execution upgrade $a --build shop --dry-run", "in application shop")
	d.want(0, "execution upgrade $a --build shop", "upgraded")
	d.want(0, `execution signal $a --ref go --payload '{"result":1}'`)
	d.untilStatus("$a", "COMPLETED")
	d.want(0, "execution get $a", "application shop", `"shop"`)

	d.want(cli.ExitRefused, "build promote shop", "--take")
	d.dryRun("build promote shop --take")
	d.want(0, "build promote shop --take", "shop now owns all names")
	d.want(0, "build promote shop --release fax --dry-run", "would remove fax from application shop")
	d.want(0, "build promote shop --release fax", "shop no longer declares fax\n")
	d.wantWithout("build list shop", "shop:")
	d.want(0, "build list tickets", "tickets: application shop owns function report")
	d.want(0, "build delete idle --dry-run", "would delete the named application idle")
	d.want(0, "build delete idle", "deleted")
	d.wantWithout("build list", "idle")
}

func TestMissingCompensationIsReported(t *testing.T) {
	d := newDesk(t)
	refund := constantStep("refund", "refunded")
	d.serveUntilStopped("payments", "refund", constantStep("pay", "paid", pawl.CompensatedBy(refund)), refund)
	pay := pawl.RemoteStep[int, string]("pay")
	d.serveUntilStopped("shop", "checkout.v1", callingFunction("checkout", pay, pay))
	d.startUntil("checkout", `signal "go"`, "a", "b", "c")
	d.wantWithout("execution get $a", "refund")
	d.wantOnlyAdvice("refund")

	const missing = "remote call pay lacks the compensation refund"
	if r := d.want(0, "execution cancel $a --final", "execution $a of application shop", missing); r.out != "canceled\n" {
		t.Errorf("got %q, want the output of the releases", r.out)
	}
	d.want(0, "execution cancel --query 'key IN (b, c)' --final", "execution $b of", "execution $c of", missing)
	d.untilStatus("$a", "TERMINATED")
	d.want(0, "execution get $a", "not undone  "+missing)
	d.want(0, "execution why $a", "missing_compensation", "refund")
	d.wantWithout("execution why $a -o json", "pawl task get")
}

func TestDrainMovesOnlyTheRemoteCallOfAnotherApplication(t *testing.T) {
	d := newDesk(t)
	ship := pawl.RemoteStep[int, string]("ship")
	d.serveUntilStopped("shop/1", "shop/1:checkout.v1", callingFunction("checkout", ship, ship))
	d.serveUntilStopped("post/1", "post/1:ship", pawl.NewStep("ship", func(context.Context, int) (string, error) { return "", errors.New("a typo") }))
	d.serveUntilStopped("post/2", "post/2:ship", constantStep("ship", "shipped"))
	d.want(0, "build promote shop/1")
	d.want(0, "build promote post/1")
	d.startUntil("checkout", "a typo", "a")
	d.want(0, "queue pause post/1:ship") // A drain skips a step while it runs.
	d.want(0, "build promote post/2")
	d.until("build drain post/1 --dry-run", "1 × checkout: only the calls of steps of post, with the same idempotency keys")
	d.runPrinted(d.want(0, "build drain post/1 --dry-run", "Plan for 1 execution with work on post/1"), "--confirm")
	d.want(0, "build wait post/1", "its workers can stop")
	d.until("execution why $a", `signal "go"`)
	d.want(0, "execution get $a", "build       shop/1")
}

func TestDoctorReportsAVersionThatAClientHasRegistered(t *testing.T) {
	d := newDesk(t)
	body := func(*pawl.Context, struct{}) (int, error) { return 0, nil }
	d.serveUntilStopped("", "pay.v1", pawl.NewDurable("pay", body))
	if _, err := pawl.NewDurable("pay", body, pawl.Version(2)).Start(t.Context(), d.cluster.Client, struct{}{}); err != nil {
		t.Fatal(err)
	}
	d.want(operate.ExitWarnings, "doctor", "starts by name wait for version 2", "a client", "`pawl definition delete pay --version 2`")
	d.want(0, "definition delete pay --version 2")
	d.want(0, "execution start pay --wait")
}

func TestDoctorDescribesARemoteDeclarationOfAnOwnStep(t *testing.T) {
	d := newDesk(t)
	d.serveUntilStopped("post/1", "post/1:ship", constantStep("ship", "post"))
	d.want(0, "build promote post/1")
	remote := pawl.RemoteStep[int, string]("ship")
	d.serveUntilStopped("", "checkout.v1", constantStep("ship", "own"), callingFunction("checkout", remote, remote))
	d.startUntil("checkout", `signal "go"`, "a")
	d.want(0, `execution signal $a --ref go --payload '{"result":1}'`)
	d.until("execution get $a", `"own"`)
	d.wantOnlyAdvice("each runs its own step, even through a remote declaration")
}

func TestDoctorExplainsAStallAfterARollback(t *testing.T) {
	d := newDesk(t)
	older, newer := constantStep("older", "a"), constantStep("newer", "b")
	stop := d.serveUntilStopped("", "checkout.v1", older, newer, callingFunction("checkout", newer, older))
	d.startUntil("checkout", `signal "go"`, "a")
	if r := d.want(operate.ExitWarnings, "doctor"); strings.Contains(r.out, "rollback") {
		t.Errorf("got %s, want no advice before the stall", r.out)
	}
	stop()
	stop = d.serveUntilStopped("", "checkout.v1", older, callingFunction("checkout", older, older))
	d.want(0, `execution signal $a --ref go --payload '{"result":1}'`)
	d.until("execution get $a", ", stalled")
	d.wantOnlyAdvice("need that code again")
	stop()
	d.serveUntilStopped("", "checkout.v1", older, newer, callingFunction("checkout", newer, older))
	d.untilStatus("$a", "COMPLETED")
}
