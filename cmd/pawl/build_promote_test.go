package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// serveNames starts a worker whose steps return its build. A name of the form NAME.v1 is a function.
func (d *desk) serveNames(build string, names ...string) {
	d.cluster.Work(d.workerWith(build, names))
	d.awaitQueues(build, names)
}

// serveAndStop runs a worker without a build until it is connected.
func (d *desk) serveAndStop(names ...string) {
	ctx, stop := context.WithCancel(d.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = d.workerWith("", names).Run(ctx) })
	d.awaitQueues("", names)
	stop()
	running.Wait()
	testwait.Until(d.t, "the end of the worker", func() bool {
		return !strings.Contains(inProcess(d.t.Context(), "worker", "list", "-o", "json").out, `"`+names[0]+`"`)
	})
}

func (d *desk) workerWith(build string, names []string) *pawl.Worker {
	w := pawl.NewWorker(d.cluster.Client, pawl.WithBuild(build))
	for _, name := range names {
		if function, ok := strings.CutSuffix(name, ".v1"); ok {
			w.Add(pawl.NewFunction(function, func(*pawl.Context, struct{}) (int, error) { return 0, nil }))
		} else {
			w.Add(pawl.NewStep(name, func(context.Context, struct{}) (string, error) { return "ran on [" + build + "]", nil }))
		}
	}
	return w
}

func (d *desk) awaitQueues(build string, names []string) {
	testwait.Until(d.t, "the worker", func() bool {
		listed := inProcess(d.t.Context(), "worker", "list", "-o", "json").out
		return !slices.ContainsFunc(names, func(name string) bool {
			return !strings.Contains(listed, `"`+strings.TrimPrefix(build+":"+name, ":")+`"`)
		})
	})
}

func (d *desk) wantBlocker(build, want string) {
	d.t.Helper()
	res, err := d.cluster.Client.Builds().Get(d.t.Context(), &apiv1.GetBuildRequest{Name: build})
	if err != nil || res.Build.Drained || !strings.Contains(registry.OpenWorkText(res.Build), want) {
		d.t.Fatalf("got %v and %v, want the blocker %q", res, err, want)
	}
}

func TestPromotionLeavesTheWorkOfAnotherProgram(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveNames("", "hire.v1", "report.v1", "note")
	d.serveNames("shop/1", "buy.v1", "note")
	d.want(0, "build promote shop/1", "other workers keep", "--take")
	d.want(0, "execution start note --job --wait", "ran on []")
	d.serveNames("shop/2", "buy.v1", "report.v1", "note")
	d.want(cli.ExitRefused, "build promote shop/2", "report.v1", "--take")
	d.want(0, "build promote shop/2 --take --percent 1 --dry-run", "calls of note move now, and run the code of the current build shop/1")
	d.want(0, "build promote shop/2 --take")
	d.want(0, "execution start note --job --wait", "ran on [shop/2]")
	d.want(0, "build promote shop/1", "gives report back", "pawl build promote shop/1 --release note")
	d.want(0, "execution start report --wait")
	d.want(0, "execution start note --job --wait", "ran on [shop/1]")
	d.want(0, "build promote shop/1 --release note")
	d.want(0, "execution start note --job --wait", "ran on []")
	d.want(cli.ExitRefused, "build promote shop/2", "report.v1", "--take")
}

func TestStoppedProgramKeepsItsNames(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveAndStop("hire.v1", "report.v1", "note")
	d.serveNames("shop/0", "buy.v1", "report.v1")
	d.want(cli.ExitRefused, "build promote shop/0", "report.v1", "hire.v1", `application "shop"`, "--take")
	d.serveNames("shop/1", "buy.v1")
	d.want(0, "build promote shop/1")
	d.serveNames("shop/2", "buy.v1", "report.v1")
	d.want(cli.ExitRefused, "build promote shop/2", "report.v1", "--take")
	d.serveNames("shop/3", "buy.v1", "note")
	d.want(0, "build promote shop/3", "other workers keep", "the workers without a build", "pawl build promote shop/3 --take")
	if out := inProcess(t.Context(), "doctor").out; !strings.Contains(strings.Join(strings.Fields(out), " "), `step "note" is declared by the workers without a build`) {
		t.Errorf("got %s, want advice about the step note", out)
	}
	d.want(0, "build promote shop/3 --take --dry-run", "--take transfers note from the workers without a build")
	id := strings.TrimSpace(d.want(0, "execution start note --job").out)
	if why := d.want(0, "execution why "+id, "A program without a build").out; strings.Contains(why, "--take") {
		t.Errorf("got %s, want no advice to run another program's code", why)
	}
	d.serveNames("", "hire.v1", "report.v1", "note")
	d.want(0, "execution start note --job --wait", "ran on []")
}

func TestFirstBuildAdoptsItsStoppedWorkers(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveAndStop("preorder.v1", "buy.v1", "note")
	d.serveAndStop("buy.v1", "note")
	d.serveNames("shop/1", "buy.v1", "note")
	d.want(0, "build promote shop/1", "replaces the workers without a build that serve buy.v1", "pawl build promote shop/none")
	d.want(0, "execution start note --job --wait", "ran on [shop/1]")
}

func TestPromotionLeavesTheStepOfAStoppedPoller(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	if _, err := d.cluster.Client.Tasks().Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "mailer", Types: []string{"note"}}); err != nil {
		t.Fatal(err)
	}
	d.serveNames("shop/1", "buy.v1", "note")
	d.want(0, "build promote shop/1", `(such as "mailer")`) // Only a record has the name.
}

func TestFirstBuildThatOmitsACompensationKeepsTheOldWorkers(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveNames("", "buy.v1", "pay", "refund")
	d.want(0, "definition apply "+write(t, "saga.json", `{"name":"saga","version":1,"tasks":[
		{"name":"pay","taskReferenceName":"pay","pawl":{"compensation":{"name":"refund"}}},{"name":"go","taskReferenceName":"go","type":"WAIT"}]}`))
	id := strings.TrimSpace(d.want(0, "execution start saga").out)
	(&drainShop{desk: d}).waiter(id)
	d.serveNames("shop/1", "buy.v1", "pay")
	d.want(0, "build promote shop/1", "keep them running", id)
	d.wantBlocker("shop/none", "a pending compensation of execution "+id)
	d.want(0, "execution cancel "+id)
	d.serveNames("shop/2", "buy.v1", "pay", "refund")
	d.want(0, "build promote shop/2")
	d.want(0, "build wait shop/none")
}

func TestPromotionThatRemovesCodeInUseNeedsForce(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.serveNames("shop/1", "buy.v1", "child.v1", "weigh")
	d.serveNames("shop/2", "buy.v1")
	d.want(0, "build promote shop/1")
	d.want(0, "definition apply "+write(t, "parcel.json", `{"name":"parcel","version":1,"tasks":[{"name":"go","taskReferenceName":"go","type":"WAIT"},
		{"name":"weigh","taskReferenceName":"weigh"},{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child"}}]}`))
	d.want(cli.ExitRefused, "build promote shop/2", `definition "parcel" needs step "weigh"`, `function "child"`, "--force")
	id := strings.TrimSpace(d.want(0, "execution start parcel").out)
	d.want(0, "definition apply "+write(t, "parcel2.json", `{"name":"parcel","version":2,"tasks":[{"name":"go","taskReferenceName":"go","type":"WAIT"}]}`))
	d.want(0, "build promote shop/2 --force", id)
	d.wantBlocker("shop/1", id)
	d.want(cli.ExitRefused, "build delete shop/1", id)
	d.want(cli.ExitRefused, "build delete shop/1 --dry-run", id)
	d.want(cli.ExitFailed, "build drain shop/1", id)
	d.want(0, "execution cancel "+id)
	d.want(0, "build wait shop/1")
	d.want(0, "build delete shop/1")
}

func TestCompensationMovesToABuildThatHasRetiredItsFunction(t *testing.T) {
	d := newDesk(t)
	refund := pawl.NewStep("refund", func(context.Context, struct{}) (int, error) { return 0, nil })
	w := pawl.NewWorker(d.cluster.Client, pawl.WithBuild("shop/1"))
	w.Add(refund, pawl.NewDurable("gift", func(c *pawl.Context, in struct{}) (int, error) {
		pawl.Compensate(c, refund, in)
		return pawl.WaitFor[int](c, "opened")
	}))
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(ctx) })
	d.awaitQueues("shop/1", []string{"gift.v1", "refund"})
	d.want(0, "build promote shop/1")
	d.document("execution start gift")
	d.until("execution why $executionId", "opened")
	stop()
	running.Wait()
	d.serveNames("shop/2", "buy.v1", "refund")
	d.want(0, "build promote shop/2")
	const move = "execution upgrade $executionId --build shop/2"
	d.want(cli.ExitRefused, move, `does not declare "gift"`)
	d.want(0, "execution cancel $executionId")
	d.until("execution why $executionId", "--force")
	d.want(cli.ExitRefused, move, "pawl execution cancel $executionId --force")
	d.want(0, "execution cancel $executionId --force")
	d.until("execution why $executionId", "shop/1:refund")
	d.want(0, move)
	d.untilStatus("$executionId", "TERMINATED")
	d.want(0, "execution get $executionId --tasks -o json", "ran on [shop/2]")
}
