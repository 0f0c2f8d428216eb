package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// serveCanaryShop starts a build whose function stalls or parks as its input says.
func (d *desk) serveCanaryShop(build string) {
	pay := pawl.NewStep("canary_pay", func(_ context.Context, kind string) (int, error) {
		if kind == "park" {
			return 0, errors.New("the provider is down")
		}
		return 0, nil
	}, pawl.Retries(0), pawl.Park())
	order := pawl.NewFunction("canary_order", func(c *pawl.Context, in drainOrder) (int, error) {
		if in.Kind == "stall" {
			panic("a bug")
		}
		return pay.Call(c, in.Kind)
	})
	d.cluster.Work(d.buildWorker(build, order, pay))
	d.awaitBuildWorkers(build, 1)
}

func (d *desk) wantNoWarning(line string) {
	d.t.Helper()
	if errs := d.want(0, line).errs; strings.Contains(errs, "warning") {
		d.t.Errorf("pawl %s: got %q, want no warning", line, errs)
	}
}

func TestBrokenCanaryLooksBroken(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveCanaryShop("shop/1")
	d.serveCanaryShop("shop/2")
	d.want(0, "build promote shop/1")
	d.wantNoWarning("build promote shop/2 --percent 20")
	d.want(0, "execution start canary_order --wait --build shop/1")
	d.want(0, "execution start canary_order --wait --build shop/2")
	d.wantNoWarning("build promote shop/2 --dry-run")
	d.wantNoWarning("build list")

	for _, kind := range []string{"stall", "stall", "park"} {
		d.want(0, `execution start canary_order --build shop/2 -i '{"kind":"`+kind+`"}'`)
	}
	testwait.Until(t, "the stalls in the list", func() bool {
		return regexp.MustCompile(`shop/2 +CANARY .* 0\.0% +2 +1 `).MatchString(d.want(0, "build list").out)
	})
	d.want(0, "build list", "STALLED", "PARKED", "the canary shop/2 is less healthy")
	d.want(0, "build list -o json", `"unhealthy":true`, `"stalled":"2"`, `"parked":"1"`)
	if m := d.metrics(0); m.Value(meter.BuildStalled, "shop/2") != 2 || m.Value(meter.BuildParked, "shop/2") != 1 || m.Value(meter.BuildStalled, "shop/1") != 0 {
		t.Errorf("got %v stalled and %v parked executions, want 2 and 1 only on the canary", m.Value(meter.BuildStalled, "shop/2"), m.Value(meter.BuildParked, "shop/2"))
	}
	const warning = "it has problems in 3 of 4 executions (2 stalled, 1 parked), and shop/1 in 0 of 1"
	advice := regexp.MustCompile("`pawl (.*)`").FindStringSubmatch(d.want(0, "build promote shop/2 --dry-run", warning).errs)
	if advice == nil || strings.Count(d.want(0, advice[1]).out, "canary_order") != 3 {
		t.Errorf("got the advice %q, want a search that finds 3 executions", advice)
	}
	d.want(0, "build promote shop/2 --percent 50", warning)
	d.wantNoWarning("build promote shop/2 --percent 0")
	d.want(0, "build promote shop/2 -o json", warning)
	d.wantNoWarning("build promote shop/1")
}

func TestCanaryOfStepsWarnsThatItGetsNoOutsideCalls(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveNames("mail/1", "note")
	d.serveNames("mail/2", "note")
	d.wantNoWarning("build promote mail/1")
	d.want(0, "build promote mail/2 --percent 90 --dry-run", "gets no remote step calls", "stay on mail/1")
	d.want(0, "build promote mail/2 --percent 90", "gets no remote step calls")
	d.want(0, "build list", "the canary mail/2 gets no remote step calls")
	d.want(0, "execution start note --job --wait --build mail/2", "ran on [mail/2]")
	d.wantNoWarning("build promote mail/2")
}

func TestEffectiveStepOptionsAreShownAndTheirReplacementIsReported(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	serve := func(build string, retries int) {
		step := pawl.NewStep("transfer", func(context.Context, int) (int, error) { return 0, nil }, pawl.Retries(retries))
		d.cluster.Work(d.buildWorker(build, step))
	}
	serve("bank/1", 0)
	serve("bank/2", 2)
	d.awaitBuildWorkers("bank/1", 1)
	d.awaitBuildWorkers("bank/2", 1)
	d.want(0, "build promote bank/2")
	d.want(0, "build promote bank/1")
	d.want(0, "build promote bank/2 --percent 5")
	const get = "definition get transfer --task-type"
	wantSource := func(line, want string, notes ...string) {
		t.Helper()
		if got := d.want(0, line, notes...).out; !strings.Contains(got, want) {
			t.Errorf("pawl %s: got %s, want %s in it", line, got, want)
		}
	}
	// Scripts use this exit code to register a task type only if it is missing.
	d.want(cli.ExitNotFound, get, "pawl "+get+" --effective")
	wantSource(get+" --effective", `"retryCount":0`, "code of build bank/1", "other options on build bank/2")
	wantSource(get+" --build bank/2", `"retryCount":2`)
	d.want(cli.ExitNotFound, get+" --build bank/3", "pawl build list")
	d.want(cli.ExitNotFound, "definition get typo --task-type --build bank/1", "does not declare")
	d.want(cli.ExitNotFound, "definition get typo --task-type --effective")
	d.want(cli.ExitUsage, "definition get transfer --effective", "--task-type")

	serve("", 7)
	testwait.Until(t, "the task type", func() bool { return inProcess(t.Context(), d.words(get)...).code == 0 })
	wantSource(get, `"retryCount":7`, "workers without a build", "other options on build bank/1")
	wantSource(get+" --effective", `"retryCount":0`)

	apply := "definition apply " + write(t, "park.json", `{"name":"transfer","park":true}`)
	const dropped = `the default replaces the value 0 in the code of build bank/1; to keep that value, add "retryCount": 0`
	d.want(0, apply+" --dry-run", dropped)
	d.want(0, apply, dropped, "the value 2 in the code of build bank/2")
	wantSource(get+" --build bank/1", `"park":true`, "replaces the options in the code of build bank/1")
	kept := d.want(0, "definition apply "+write(t, "kept.json", `{"name":"transfer","park":true,"retryCount":0}`), "0 replaces the value 2")
	if strings.Contains(kept.errs, "bank/1") {
		t.Errorf("got %q, want no warning about the option that was kept", kept.errs)
	}
	d.want(0, "definition rollback transfer --task-type --to 2", dropped)
	res, err := d.cluster.Client.Definitions().Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: `[{"name":"transfer","retryCount":9},{"name":"other"}]`})
	if len(res.GetWarnings()) == 0 || !strings.Contains(res.Warnings[0].Message, "in task type transfer, 9 replaces") {
		t.Errorf("got %v and %v, want the warning of the first document", res, err)
	}
}

func TestTaskTypeThatReplacesTheOptionsOfWorkersWithoutABuildIsReported(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.cluster.Work(d.buildWorker("", pawl.NewStep("transfer", func(context.Context, int) (int, error) { return 0, nil }, pawl.Retries(0))))
	testwait.Until(t, "the task type", func() bool { return inProcess(t.Context(), "definition", "get", "transfer", "--task-type").code == 0 })
	d.wantNoWarning("definition apply " + write(t, "kept.json", `{"name":"transfer","park":true,"retryCount":0}`))
	d.want(0, "definition apply "+write(t, "park.json", `{"name":"transfer","park":true}`), "the value 0 in the code of a worker without a build")
}

func TestDrainAndRollbackWorkWithScaleToZero(t *testing.T) {
	seed.SkipIfShort(t)
	d, ctx := newDesk(t), t.Context()
	oldOrder, oldStep := labeledProgram("a", 1)
	d.cluster.Work(d.buildWorker("shop/a", oldOrder, oldStep))
	d.awaitBuildWorkers("shop/a", 1)
	d.want(0, "build promote shop/a")
	waiting, err := oldOrder.Start(ctx, d.cluster.Client, struct{}{})
	if err != nil {
		t.Fatal(err)
	}
	(&drainShop{desk: d}).waiter(waiting.ID)

	order, step := labeledProgram("b", 1)
	replica, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() { stopped <- d.buildWorker("shop/b", order, step).Run(replica) }()
	d.awaitBuildWorkers("shop/b", 1)
	stop()
	<-stopped
	d.awaitBuildWorkers("shop/b", 0)
	d.want(cli.ExitRefused, "build promote shop/b", "pawl build promote shop/b --skip-worker-check")
	d.want(0, "build promote shop/b --skip-worker-check")
	d.want(cli.ExitRefused, "build drain shop/a --worker-timeout 0", "has no worker", "PAWL_BUILD=shop/b")
	d.want(cli.ExitRefused, "build drain shop/a --worker-timeout 1ms --replay-timeout 1s", "nothing was changed", "--worker-timeout")

	planned := make(chan ran)
	began := time.Now()
	go func() {
		planned <- inProcess(ctx, d.words("build drain shop/a --replay-timeout 1s --dry-run -o json")...)
	}()
	// The replica starts only after the first replay has timed out, as it would after a slow cold start.
	testwait.Until(t, "the demand of a repeated replay", func() bool {
		res, err := http.Get(d.cluster.URL(0) + "/demand?build=shop/b")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		demand, _ := io.ReadAll(res.Body)
		return strings.Contains(string(demand), `"demand":1,`) && time.Since(began) > 2*time.Second
	})
	d.cluster.Work(d.buildWorker("shop/b", order, step))
	plan := <-planned
	if plan.code != 0 || !strings.Contains(plan.out, "MOVABLE") {
		t.Fatalf("got %+v, want a plan that moves the execution", plan)
	}
	d.want(0, "build drain shop/a --confirm @"+write(t, "plan.json", plan.out), "Moved 1 of 1")
	sent := waiting.Signal(ctx, "go", 1)
	if got, err := waiting.Wait(ctx); got != "bbb" {
		t.Errorf("got %q and %v, want the result of the new build", got, errors.Join(sent, err))
	}
}

func TestSkippingTheWorkerCheckKeepsTheCheckForRemovedCode(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	req := &apiv1.RegisterBuildRequest{Name: "shop/1", Functions: []*apiv1.RegisterFunctionRequest{{Name: "buy", Version: 1, Protocol: 2}}}
	if _, err := d.cluster.Client.Builds().Register(t.Context(), req); err != nil {
		t.Fatal(err)
	}
	d.want(0, "build promote shop/1 --skip-worker-check")
	d.serveNames("shop/2", "buy.v1", "weigh")
	d.want(0, "build promote shop/2")
	d.want(0, "definition apply "+write(t, "parcel.json", `{"name":"parcel","version":1,"tasks":[{"name":"weigh","taskReferenceName":"weigh"}]}`))
	d.want(cli.ExitRefused, "build promote shop/1 --skip-worker-check", `definition "parcel" needs step "weigh"`)
	d.want(0, "build promote shop/1 --force --dry-run")
	d.want(0, "definition delete parcel --version 1")
	d.want(0, "build promote shop/1 --skip-worker-check")
}
