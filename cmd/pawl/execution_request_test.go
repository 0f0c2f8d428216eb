package main

import (
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

func TestCommandsForRequestsAndCallbacks(t *testing.T) {
	type object = map[string]any
	d := newDesk(t)
	double := pawl.NewRequest[int, int]("counter", "double", pawl.Starts())
	counter := pawl.NewFunction("counter", func(c *pawl.Context, _ object) (object, error) {
		r, err := double.Wait(c)
		if err != nil {
			return nil, err
		}
		r.Reply(c, 2*r.Value)
		return pawl.NewCallback[object](c).Get()
	})
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(counter)
	d.cluster.Work(w)
	d.until("definition list", "counter.double")

	d.want(cli.ExitUsage, "execution request counter.double", "exactly one of --key and --id")
	d.want(cli.ExitUsage, "execution request counter --key k", "FUNCTION.REQUEST")
	d.want(0, "execution request counter.double --key k --start {} --dry-run", "counter.double")
	d.want(cli.ExitExecution, "execution request counter.double --key k", "reason      NotRunning: ")
	d.want(cli.ExitExecution, "execution request counter.double --key k --start {} --payload true", "BadRequest: ")
	for range 2 {
		d.want(0, "execution request counter.double --key k --payload 21 --idempotency-key once", "request     counter.double", "target      ", `{"result":42}`)
	}
	d.document("execution start counter --key k --on-conflict RETURN_EXISTING")
	d.want(0, "execution request counter.double --id $executionId --payload 1 --wait=false")
	d.want(0, "execution get $executionId --messages", "\nrequest     ", `double {"payload":1}`)
	d.want(0, "execution why $executionId -o json", "pawl execution signal --ref callback $executionId")
	d.want(0, "__complete execution signal $executionId --ref ''", "callback\n")
	d.want(0, "execution signal $executionId --ref callback --dry-run", "end callback (task ")
	d.want(0, `execution signal $executionId --ref callback --payload '{"ok":true}'`)
	d.until("execution get $executionId", `output      {"ok":true}`)
}
