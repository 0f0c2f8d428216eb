// Command go is the test application for net/http. Each step reports its effect to the ledger, and the name of an
// order selects its behaviour. Each function has a forward-only version, whose orders have the prefix "durable_".
// The path /long has a long timeout and one slot.
package main

import (
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type input struct {
	Order string `json:"order"`
}

var (
	app    = path.Dir(os.Getenv("PAWL_BUILD"))
	charge = effectStep("charge")
	ship   = effectStep("ship", pawl.RetryDelay(3*time.Second, 3*time.Second))
	work   = pawl.NewStep(app+"_work", workUntilDone, pawl.Retries(0), pawl.CompensatedBy(effectStep("undo")))
)

func main() {
	pawl.NewFunction(app+"_order", placeOrder)
	pawl.NewFunction(app+"_export", export)
	pawl.NewDurable(app+"_durable_order", placeOrder)
	pawl.NewDurable(app+"_durable_export", export)
	mount("/", 8*time.Second, pawl.WithLeaseTime(5*time.Second))
	mount("/long", 2*time.Minute, pawl.WithConcurrency(1))
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}

func mount(pattern string, duration time.Duration, option pawl.WorkerOption) {
	handler, err := pawl.NewHandler(pawl.HandlerConfig{MaxDuration: duration}, option)
	if err != nil {
		log.Fatal(err)
	}
	http.Handle(pattern, handler)
}

func placeOrder(c *pawl.Context, in input) (any, error) {
	charge.Must(c, in.Order)
	if !strings.HasSuffix(in.Order, "waiting") {
		return ship.Call(c, in.Order)
	}
	if err := pawl.Sleep(c, 3*time.Second); err != nil {
		return nil, err
	}
	ship.Must(c, in.Order)
	return pawl.WaitFor[any](c, "delivered")
}

func export(c *pawl.Context, in input) (string, error) { return work.Call(c, in.Order) }

// workUntilDone ignores its cancellation, except for the orders "checkpoint" and "cooperative".
func workUntilDone(ctx context.Context, order string) (string, error) {
	status, err := record(ctx, order, "start")
	_, resumed, _ := pawl.LastCheckpoint[bool](ctx)
	for !resumed && err == nil && status != "done" {
		status, err = record(ctx, order, "work")
		time.Sleep(200 * time.Millisecond)
		switch strings.TrimPrefix(order, "durable_") {
		case "checkpoint":
			err = errors.Join(err, pawl.Checkpoint(ctx, true))
		case "cooperative":
			err = errors.Join(err, ctx.Err())
		}
	}
	return status, err
}

func effectStep(effect string, opts ...pawl.StepOption) *pawl.Step[string, string] {
	return pawl.NewStep(app+"_"+effect, func(ctx context.Context, order string) (string, error) { return record(ctx, order, effect) }, opts...)
}

func record(ctx context.Context, order, effect string) (string, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	res, err := http.Post(os.Getenv("LEDGER")+"/"+order+"/"+effect, "text/plain", strings.NewReader(attempt.IdempotencyKey))
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return "", errors.New(res.Status)
	}
	body, err := io.ReadAll(res.Body)
	return string(body), err
}
