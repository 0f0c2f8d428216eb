package main

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

type drainOrder struct {
	Kind string `json:"kind"`
	Card string `json:"card"`
}

// drainShop is an application with two builds. The words in the kind of an order select the differences between them.
type drainShop struct {
	*desk
	order *pawl.Function[drainOrder, string]
}

func (d *drainShop) deploy(id string) {
	old := id == "old"
	pay := pawl.NewStep("drain_pay", func(_ context.Context, o drainOrder) (drainOrder, error) {
		if old && o.Kind == "bug" {
			return o, pawl.Terminal(errors.New("a bug"))
		}
		return o, nil
	})
	refund := pawl.NewStep("drain_refund_"+id, func(context.Context, int) (int, error) { return 0, nil })
	var order *pawl.Function[drainOrder, string]
	order = pawl.NewFunction("drain_order", func(c *pawl.Context, o drainOrder) (string, error) {
		switch {
		case o.Kind == "refund":
			pawl.Compensate(c, refund, 1)
		case old:
		case strings.HasPrefix(o.Kind, "changed"):
			o.Card += "0"
		case o.Kind == "panic":
			panic(o.Card)
		case o.Kind == "hang":
			<-d.t.Context().Done()
		}
		paid, err := pay.Call(c, o)
		if _, child, ok := strings.Cut(o.Kind, "parent of "); ok {
			result, err := order.Call(c, drainOrder{Kind: child})
			return id + " " + result, err
		}
		if err == nil && paid.Card != "***" && o.Kind != "bug" {
			_, err = pawl.WaitFor[int](c, "go")
		}
		return id, err
	})
	d.order = order
	d.cluster.Work(d.buildWorker("shop/"+id, order, pay, refund))
	d.awaitBuildWorkers("shop/"+id, 1)
	d.want(0, "build promote shop/"+id)
}

// start returns an order when it or its child waits for the signal, or has failed.
func (d *drainShop) start(kind string) *pawl.Execution[string] {
	e, err := d.order.Start(d.t.Context(), d.cluster.Client, drainOrder{kind, "private-card"})
	if err != nil {
		d.t.Fatal(err)
	}
	if strings.HasSuffix(kind, "bug") {
		_, _ = e.Wait(d.t.Context())
	} else {
		d.waiter(e.ID)
	}
	return e
}

// waiter returns the id of the execution or its child once that waits for the signal.
func (d *drainShop) waiter(id string) string {
	testwait.Until(d.t, "the wait", func() bool {
		res, _ := d.cluster.Client.Executions().Get(d.t.Context(), &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
		for _, task := range res.GetTasks() {
			if task.ChildId != "" {
				id = task.ChildId
			} else if task.Ref == "go" {
				return true
			}
		}
		return false
	})
	return id
}

func (d *drainShop) finish(e *pawl.Execution[string], want string) {
	d.t.Helper()
	if err := d.order.Execution(d.cluster.Client, d.waiter(e.ID)).Signal(d.t.Context(), "go", 1); err != nil {
		d.t.Fatal(err)
	}
	d.wantResult(e, want)
}

func (d *drainShop) wantResult(e *pawl.Execution[string], want string) {
	d.t.Helper()
	if got, err := d.order.Execution(d.cluster.Client, e.ID).Wait(d.t.Context()); got != want {
		d.t.Fatalf("got %q and %v, want %q", got, err, want)
	}
}

func TestBuildDrain(t *testing.T) {
	seed.SkipIfShort(t)
	d := &drainShop{desk: newDesk(t)}
	d.deploy("old")
	d.want(0, "definition apply --overwrite "+write(t, "masked.json", string(expr.SetKey(def.FunctionDefinition("drain_order", 1), "maskedFields", []byte(`["card"]`)))))
	same, paused, family := d.start("same"), d.start("same"), d.start("parent of same")
	changed, refund, panics := d.start("changed parent of same"), d.start("refund"), d.start("panic")
	failed := []*pawl.Execution[string]{d.start("parent of bug"), d.start("bug"), d.start("bug")}
	d.want(cli.ExitNotFound, "build drain shop/typo", "pawl build list")
	d.want(cli.ExitRefused, "build drain shop/old", "pawl build promote")
	d.deploy("new")

	d.want(cli.ExitRefused, "build drain shop/old --yes", "4 × drain_order", "cannot check step", "drain_pay has other arguments", "its parent stays",
		`does not declare the pending compensation "drain_refund_old"`, "the function stalls", "promote a build that replays them", "--confirm")
	d.want(cli.ExitRefused, "build drain shop/old --confirm 0123", "the plan differs")
	d.inTerminal(t, cli.ExitFailed, "build drain shop/old", "n\n", "move 4 executions to shop/new?", "nothing was changed")
	plan := d.want(0, "build drain shop/old --dry-run -o json").out
	if strings.Contains(plan, "private-card") {
		t.Errorf("the plan reveals a masked value: %s", plan)
	}
	d.lacks("execution list", "pawl.replay")
	confirm := "build drain shop/old --confirm @" + write(t, "plan.json", plan)
	d.want(0, "build promote shop/old")
	d.want(cli.ExitRefused, confirm)
	unlisted := d.start("same")
	d.want(0, "build promote shop/new")
	d.want(0, "execution pause "+paused.ID)
	d.want(cli.ExitFailed, confirm, "Moved 3 of 8", "changed after the replay")
	d.finish(same, "new")
	d.finish(family, "new new")
	d.finish(unlisted, "old")

	command := regexp.MustCompile(`build drain .*--confirm \w+`).FindString(d.want(0, "build drain shop/old --query status=PAUSED --dry-run").errs)
	d.want(0, command, "Moved 1 of 1")
	d.want(0, "execution resume "+paused.ID)
	d.finish(paused, "new")
	d.want(cli.ExitRefused, "execution upgrade --build shop/new "+refund.ID, "drain_refund_old")
	d.want(0, "execution upgrade --build shop/new --query workflowId="+changed.ID)
	d.finish(changed, "new old")
	d.finish(refund, "old")
	d.finish(panics, "old")
	d.document("build drain shop/old")

	d.want(0, "build delete shop/old")
	d.want(cli.ExitRefused, "execution retry "+failed[0].ID, "--build")
	d.want(cli.ExitRefused, "execution compensate --build typo "+failed[0].ID, "APPLICATION/ID")
	d.want(cli.ExitNotFound, "execution retry --build shop/typo "+failed[0].ID)
	for i, operation := range []string{"retry", "rerun --from drain_pay", "restart --latest"} {
		d.want(0, "execution "+operation+" --build shop/new "+failed[i].ID)
		d.wantResult(failed[i], []string{"new new", "new", "new"}[i])
	}
}

func TestBuildDrainStopsReplaysThatHang(t *testing.T) {
	seed.SkipIfShort(t)
	d := &drainShop{desk: newDesk(t)}
	d.deploy("old")
	for range registry.MaxFailedReplays + 2 {
		d.start("hang")
	}
	d.deploy("new")
	d.want(cli.ExitFailed, "build drain shop/old --replay-timeout 1s", "3 × drain_order: no worker finished the replay", "2 × drain_order: skipped")
}
