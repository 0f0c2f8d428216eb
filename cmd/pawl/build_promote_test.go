package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// serveNames starts a worker whose steps return its build. A name of the form NAME.v1 is a function.
func (d *desk) serveNames(build string, names ...string) {
	w := pawl.NewWorker(d.cluster.Client, pawl.WithBuild(build))
	for _, name := range names {
		if function, ok := strings.CutSuffix(name, ".v1"); ok {
			w.Add(pawl.NewFunction(function, func(*pawl.Context, struct{}) (int, error) { return 0, nil }))
		} else {
			w.Add(pawl.NewStep(name, func(context.Context, struct{}) (string, error) { return "ran on [" + build + "]", nil }))
		}
	}
	d.cluster.Work(w)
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
	d.want(0, "build promote shop/2 --take")
	d.want(0, "execution start note --job --wait", "ran on [shop/2]")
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
