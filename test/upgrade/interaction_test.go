package upgrade

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

type count struct {
	N int `json:"n"`
}

var (
	counter   = pawl.NewEntity[count]("upgrade_counter")
	increment = pawl.NewMethod(counter, "add", func(_ *pawl.Context, s *count, in count) (int, error) {
		s.N += in.N
		return s.N, nil
	})
	// callBack acts as the external system, and completes a callback with the count 2.
	callBack = pawl.NewStep("upgrade_call_back", func(ctx context.Context, h pawl.CallbackHandle) (int, error) {
		url, err := h.URL(ctx)
		if err != nil {
			return 0, err
		}
		return postCount(url, 2)
	})
	ask = pawl.NewRequest[int, int]("upgrade_desk", "ask", pawl.Starts())
	// desk adds the payloads of a request and a callback to the counter, and replies with the counter's value.
	desk = pawl.NewFunction("upgrade_desk", func(c *pawl.Context, _ struct{}) (struct{}, error) {
		request, callback := ask.Receive(c).Must(), pawl.NewCallback[count](c)
		callBack.Must(c, callback.Handle)
		request.Reply(c, increment.On("a").Go(c, count{request.Value + callback.Must().N}).Must())
		return struct{}{}, nil
	})
)

// postCount returns the HTTP status. The body is valid for the callback and for the method.
func postCount(url string, n int) (int, error) {
	res, err := http.Post(url, "application/json", strings.NewReader(fmt.Sprintf(`{"entityKey":"a","n":%d}`, n)))
	if err != nil {
		return 0, err
	}
	return res.StatusCode, res.Body.Close()
}

// interactionsRefused checks that a cluster with an old member refuses entities, requests, delays and signal keys. An old
// node ignores unknown fields, so the SDK must refuse them. An upgraded node must also refuse direct calls.
func (j *upgradeRun) interactionsRefused(t *testing.T, ctx context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	gate, all := pawl.Definition[any, any]{Name: "upgrade_gate"}, dial(t, ctx, j.Fleet)
	defer all.Close()
	must(t, all.Apply(ctx, []byte(`{"name":"upgrade_gate","version":1,"tasks":[{"name":"gate","taskReferenceName":"gate","type":"WAIT"}]}`)))
	waiting, err := gate.Start(ctx, all, struct{}{})
	must(t, err)
	for _, n := range j.Nodes {
		c, errs := dial(t, ctx, j.Fleet, pawl.WithAddresses(n.Client), pawl.WithDiscovery(false)), map[string]error{}
		_, errs["method"] = increment.On("a").Start(ctx, c, count{1})
		_, errs["request"] = ask.ToKey("a").OrStart(struct{}{}).Start(ctx, c, 1)
		_, errs["delay"] = gate.Start(ctx, c, struct{}{}, pawl.WithDelay(time.Hour))
		if n.Program == programOf(t, "current").pawl {
			_, errs["Start"] = c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: gate.Name, DelayMillis: 1000})
			_, errs["Signal"] = c.Executions().Signal(ctx, &apiv1.SignalExecutionRequest{ExecutionId: waiting.ID, Ref: "gate", Key: "k"})
			_, errs["Register method"] = c.Functions().Register(ctx, &apiv1.RegisterFunctionRequest{Name: increment.Name(), Version: 1, Entity: counter.Name()})
			_, errs["Register request"] = c.Functions().Register(ctx, &apiv1.RegisterFunctionRequest{Name: desk.Name, Version: 1, Requests: []*apiv1.RequestDeclaration{{Name: "ask"}}})
			_, errs["Set"] = c.Entities().Set(ctx, &apiv1.SetEntityRequest{Type: counter.Name(), Key: "a", State: "{}"})
		}
		for call, err := range errs {
			if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), "upgrade_", ""), "upgrade") {
				t.Errorf("%s, %s: got %v, want an error that asks for an upgrade", n.Name, call, err)
			}
		}
		c.Close()
	}
	must(t, waiting.Signal(ctx, "gate", struct{}{}))
}

// interactionsWork uses a delayed request, a callback, an entity and /call on the upgraded cluster.
func (j *upgradeRun) interactionsWork(t *testing.T, ctx context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	c := dial(t, ctx, j.Fleet)
	defer c.Close()
	w, stopped := pawl.NewWorker(c), make(chan error, 1)
	w.Add(desk, increment, callBack)
	go func() { stopped <- w.Run(ctx) }()
	if got, err := ask.ToKey("a").OrStart(struct{}{}).WithDelay(time.Millisecond).Run(ctx, c, 1); got != 3 || err != nil {
		t.Errorf("the request returned %d, %v; want 3", got, err)
	}
	if got, err := postCount("http://"+j.Nodes[1].Client+"/call/"+increment.Name(), 4); got != http.StatusOK || err != nil {
		t.Errorf("/call returned %d, %v; want 200", got, err)
	}
	checkCounter(t, ctx, c)
	cancel()
	must(t, <-stopped)
}

// checkCounter checks the state that interactionsWork has stored.
func checkCounter(t *testing.T, ctx context.Context, c *pawl.Client) {
	t.Helper()
	if got, err := counter.State(ctx, c, "a"); got.N != 7 || err != nil {
		t.Errorf("the entity has the count %d, %v; want 7", got.N, err)
	}
}
