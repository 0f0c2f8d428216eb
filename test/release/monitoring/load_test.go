package monitoring

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

var documents = []string{
	`{"policy":"payments","taskTypes":["charge"],"concurrency":50}`,
	`{"name":"approval","version":1,"schemaVersion":2,"tasks":[{"name":"wait","taskReferenceName":"wait","type":"WAIT"}]}`,
	`{"name":"order","version":1,"schemaVersion":2,"tasks":[
		{"name":"total","taskReferenceName":"total","type":"JSON_JQ_TRANSFORM","inputParameters":{"queryExpression":"1+1"}},
		{"name":"charge","taskReferenceName":"charge","type":"SIMPLE"}]}`,
}

const (
	// callInterval paces each kind of call.
	callInterval = 50 * time.Millisecond
	// declineEvery makes 2% of the executions fail, which is below the threshold of PawlExecutionsFailing.
	declineEvery = 50
)

// setQuota sets a quota that the load does not reach, because a namespace without a quota has no metric for it.
func setQuota(t *testing.T, f *fleet.Fleet) {
	admin, err := f.NewAccount(t.Context(), "ops", "admin")
	if err != nil {
		t.Fatal(err)
	}
	c, err := pawl.Dial(t.Context(), admin.Options...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Namespaces().Update(t.Context(), &apiv1.UpdateNamespaceRequest{Name: "default", MaxOpen: new(uint64(100_000))}); err != nil {
		t.Fatal(err)
	}
}

// startLoad runs a worker, starts executions and cancels streams and long polls until the test ends.
func startLoad(t *testing.T, f *fleet.Fleet) {
	ctx := t.Context()
	account, err := f.NewAccount(ctx, "shop", "developer")
	if err != nil {
		t.Fatal(err)
	}
	c, err := pawl.Dial(ctx, account.Options...)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { running.Wait(); c.Close() })
	for _, source := range documents {
		if err := c.Apply(ctx, []byte(source)); err != nil {
			t.Fatal(err)
		}
	}
	waiting, err := c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "approval"})
	if err != nil {
		t.Fatal(err)
	}

	var charges atomic.Int64
	w := pawl.NewWorker(c, pawl.WithDrainTimeout(time.Millisecond))
	pawl.Handle(w, "charge", func(context.Context, *pawl.Task[struct{}]) (struct{}, error) {
		if charges.Add(1)%declineEvery == 0 {
			return struct{}{}, pawl.Terminal(errors.New("the card was declined"))
		}
		return struct{}{}, nil
	})
	running.Go(func() { _ = w.Run(ctx) })

	// Calls fail while nodes restart. The metrics show whether enough of them succeed.
	repeat := func(timeout time.Duration, call func(context.Context)) {
		running.Go(func() {
			for tick := time.Tick(callInterval); ctx.Err() == nil; <-tick {
				limited, cancel := context.WithCancel(ctx) // a deadline would let the server end the call first
				timer := time.AfterFunc(timeout, cancel)
				call(limited)
				timer.Stop()
				cancel()
			}
		})
	}
	repeat(5*time.Second, func(ctx context.Context) {
		_, _ = c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "order"})
	})
	repeat(200*time.Millisecond, func(ctx context.Context) {
		if stream, err := c.Executions().Watch(ctx, &apiv1.WatchExecutionRequest{ExecutionId: waiting.ExecutionId}); err == nil {
			for stream.Receive() {
			}
			_ = stream.Close()
		}
	})
	for _, address := range f.Addresses() {
		repeat(200*time.Millisecond, func(ctx context.Context) {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, f.URL(address)+"/api/tasks/poll/batch/idle?timeout=5000", nil)
			if res, err := account.HTTP.Do(req); err == nil {
				res.Body.Close()
			}
		})
	}
}
