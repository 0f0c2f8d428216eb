package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// httpGet returns the body of an HTTP response of the first node.
func (d *desk) httpGet(path string) string {
	d.t.Helper()
	res, err := http.Get("http://" + d.node + path)
	if err != nil {
		d.t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return string(body)
}

func TestOperatorsSeeAndEndStalledFunctions(t *testing.T) {
	d := newDesk(t)
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(pawl.NewFunction("ratio", func(*pawl.Context, struct{}) (int, error) { return 0, errors.New("division by zero") }))
	d.cluster.Work(w)
	d.until("definition list", "ratio")
	for range 2 {
		d.document("execution start ratio")
		d.until("execution get $executionId", "RUNNING, stalled")
	}
	d.want(0, "execution list --stalled 'def = ratio OR def = other'", "$executionId", "stalled: ", "division by zero")
	d.want(operate.ExitWarnings, "doctor", "stalled functions: 2 executions of ratio")
	testwait.Until(t, "the gauge counts both", func() bool {
		return strings.Contains(d.httpGet("/metrics"), `pawl_functions_stalled{definition="ratio"} 2`)
	})

	d.want(0, "execution cancel --force --query 'stalled = true' --dry-run", "$executionId")
	d.want(0, "execution get $executionId", "RUNNING, stalled")
	d.want(0, "execution cancel --force --query 'stalled = true' --request-id once", "$executionId  canceled")
	d.untilStatus("$executionId", "TERMINATED")
	if got := d.want(0, "execution list -q --stalled").out; got != "" {
		t.Errorf("got the stalled executions %q, want none", got)
	}
}

func TestDoctorReportsFailedCompensations(t *testing.T) {
	d := newDesk(t)
	const source = `{"name":"trip","tasks":[{"name":"book","taskReferenceName":"book","pawl":{"compensation":{"name":"release"}}}]}`
	if _, err := d.cluster.Client.Definitions().Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: source}); err != nil {
		t.Fatal(err)
	}
	w := pawl.NewWorker(d.cluster.Client)
	for _, name := range []string{"book", "release"} {
		pawl.Handle(w, name, func(context.Context, *pawl.Task[struct{}]) (struct{}, error) {
			return struct{}{}, pawl.Terminal(errors.New("closed"))
		})
	}
	d.cluster.Work(w)
	d.document("execution start trip")
	d.until("execution list 'failedCompensations > 0'", "FAILED")
	d.want(operate.ExitWarnings, "doctor", "failed compensations in the last 7 days: 1 execution of trip")
}

func TestDoctorReportsAPauseOfAllQueuesWithoutWaitingTasks(t *testing.T) {
	d := newDesk(t)
	d.want(0, "queue pause '*'")
	d.want(operate.ExitWarnings, "doctor", "a pause of all queues", "pawl queue resume '*'")
}

func TestOrdinaryWorkersCannotRunAFunction(t *testing.T) {
	d := newDesk(t)
	const source = `{"name":"invoice","version":1,"tasks":[{"name":"invoice.v1","taskReferenceName":"$function","type":"$function"}]}`
	if _, err := d.cluster.Client.Definitions().Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: source}); err != nil {
		t.Fatal(err)
	}
	d.document("execution start invoice")
	d.want(0, "execution why $executionId", "serve()")
	d.want(cli.ExitRefused, "worker run --type invoice.v1 --exec cat", "serve()")
	d.want(cli.ExitRefused, "task poll --type invoice.v1", "serve()")
	if got := d.httpGet("/api/tasks/poll/invoice.v1"); !strings.Contains(got, "serve()") {
		t.Errorf("got %s, want a refusal that names serve()", got)
	}

	w := pawl.NewWorker(d.cluster.Client)
	pawl.Handle(w, "invoice.v1", func(context.Context, *pawl.Task[struct{}]) (struct{}, error) { return struct{}{}, nil })
	d.cluster.Work(w)
	d.until("execution list --stalled", "is a durable function")
}
