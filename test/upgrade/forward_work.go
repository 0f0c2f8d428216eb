package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/upgrade/forward"
)

// currentSDK marks the executions that the SDKs of this checkout finish.
const currentSDK = "current"

var namespaces = []string{"default", "staging"}

// ForwardWork records the open forward-only executions of a release since 0.6.0, and acts as the provider that their
// steps call. Each order exists in two namespaces, with equal names, inputs and keys. It is stored as JSON.
type ForwardWork struct {
	clients  map[string]*pawl.Client // by namespace
	provider string                  // the base URL

	mu     sync.Mutex        // guards Keys, and the fields Requests and recovered of each order
	Keys   map[string]string `json:"keys"` // the idempotency key by order and step
	Orders []*forwardOrder   `json:"orders"`
}

// forwardOrder is the execution of one of forwardScenarios.
type forwardOrder struct {
	Namespace string   `json:"namespace"`
	Language  string   `json:"language"`
	Scenario  string   `json:"scenario"`
	SDK       string   `json:"sdk"` // the SDK that finishes the order
	ID        string   `json:"id"`
	Requests  []string `json:"requests"`

	recovered bool // the failing step now succeeds
}

// key returns the order's input. It is also the key of the execution, its child and its entity.
func (o *forwardOrder) key() string { return o.Language + "-" + o.Scenario + "-" + o.SDK }

func (o *forwardOrder) String() string { return o.Namespace + "/" + o.key() }

func (o *forwardOrder) function() *pawl.Function[any, string] {
	return pawl.RemoteFunction[any, string](o.Language + "_" + forwardScenarios[o.Scenario].function)
}

func (o *forwardOrder) start(ctx context.Context, c *pawl.Client) (*pawl.Execution[string], error) {
	return o.function().Start(ctx, c, map[string]string{"order": o.key()}, pawl.WithKey(o.key()), pawl.WithReturnExisting())
}

// Finish ends the orders with Go workers in this process, so the recording must contain only Go orders.
// It checks that each remaining effect happens once, with its recorded idempotency key.
func (w *ForwardWork) Finish(t *testing.T, ctx context.Context, f *fleet.Fleet) {
	w.connect(t, ctx, f)
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for namespace, c := range w.clients {
		worker := pawl.NewWorker(c)
		worker.Add(forward.Declarations(w.provider + "/" + namespace)...)
		workers.Go(func() {
			if err := worker.Run(ctx); err != nil {
				t.Errorf("the worker of the namespace %s: %v", namespace, err)
			}
		})
	}
	w.finishOrders(t, ctx, currentSDK)
}

// connect creates the clients, and starts the provider.
func (w *ForwardWork) connect(t *testing.T, ctx context.Context, f *fleet.Fleet) {
	w.clients = map[string]*pawl.Client{}
	for _, namespace := range namespaces {
		w.clients[namespace] = dial(t, ctx, f, pawl.WithNamespace(namespace))
	}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /{namespace}/{step}", func(res http.ResponseWriter, r *http.Request) { w.serveStep(t, res, r) })
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	w.provider = server.URL
}

// serveStep records a request and checks its keys. It responds with the name of the step, or with an error.
func (w *ForwardWork) serveStep(t *testing.T, res http.ResponseWriter, r *http.Request) {
	name, step := r.PathValue("namespace")+"/"+r.FormValue("order"), r.PathValue("step")
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.Orders, func(o *forwardOrder) bool { return o.String() == name })
	if i < 0 {
		t.Errorf("the step %s has the unknown order %q", step, name)
		return
	}
	o := w.Orders[i]
	repeated := checkKey(t, w.Keys, name+" "+step, r.FormValue("key"))
	if got, want := r.FormValue("undoes"), w.Keys[name+" reserve"]; step == "release" && got != want {
		t.Errorf("%s: got the compensated key %q, want %q", o, got, want)
	}
	s := forwardScenarios[o.Scenario]
	if step != s.failing || o.recovered {
		o.Requests = append(o.Requests, step)
		fmt.Fprint(res, step)
		return
	}
	if !s.isRetrying() || !repeated { // The number of retries depends on the duration of the upgrade.
		o.Requests = append(o.Requests, step+"!")
	}
	http.Error(res, "the provider is down", http.StatusServiceUnavailable)
}

// finishOrders resumes the orders of one SDK, whose workers must be running. It completes one namespace before it checks
// the next, which detects an operation that also affects the other namespace.
func (w *ForwardWork) finishOrders(t *testing.T, ctx context.Context, sdk string) {
	for _, namespace := range namespaces {
		c := w.clients[namespace]
		orders := slices.DeleteFunc(slices.Clone(w.Orders), func(o *forwardOrder) bool { return o.Namespace != namespace || o.SDK != sdk })
		if len(orders) == 0 {
			t.Fatalf("the namespace %s has no orders for the %s SDK", namespace, sdk)
		}
		w.checkWaiting(t, ctx, orders)
		for _, o := range orders {
			w.mu.Lock()
			o.recovered = true
			w.mu.Unlock()
			if err := forwardScenarios[o.Scenario].resume(ctx, c, o.function().Execution(c, o.ID)); err != nil {
				t.Fatalf("resume %s: %v", o, err)
			}
		}
		for _, o := range orders {
			w.checkOutcome(t, ctx, o)
		}
	}
}

// checkWaiting waits until the orders have their state from before the upgrade. It also checks that each order
// holds its key, and is visible only in its namespace.
func (w *ForwardWork) checkWaiting(t *testing.T, ctx context.Context, orders []*forwardOrder) {
	t.Helper()
	for _, o := range orders {
		c, s := w.clients[o.Namespace], forwardScenarios[o.Scenario]
		testwait.NoError(t, o.String()+" to wait", func() error {
			parked, err := countParked(ctx, c, o.ID)
			if got := w.requestsOf(o); err == nil && (got != s.before || (parked == 1) != s.parked) {
				return fmt.Errorf("got the requests %q and %d parked calls, want %q and parked=%t", got, parked, s.before, s.parked)
			}
			return err
		})
		if again, err := o.start(ctx, c); err != nil || again.ID != o.ID {
			t.Errorf("%s: a repeated start returned %v and %v, want %s", o, again, err, o.ID)
		}
		for namespace, other := range w.clients {
			if _, err := o.function().Execution(other, o.ID).Info(ctx); namespace != o.Namespace && !errors.Is(err, pawl.ErrNotFound) {
				t.Errorf("%s: got %v in the namespace %s, want ErrNotFound", o, err, namespace)
			}
		}
	}
}

func (w *ForwardWork) checkOutcome(t *testing.T, ctx context.Context, o *forwardOrder) {
	s, e := forwardScenarios[o.Scenario], o.function().Execution(w.clients[o.Namespace], o.ID)
	var info *apiv1.Execution
	testwait.NoError(t, o.String()+" to finish", func() (err error) {
		if info, err = e.Info(ctx); err != nil || info.Ended != nil {
			return err
		}
		if s.isRetrying() && w.requestsOf(o) == s.before {
			// The retry delay has grown to minutes. One Retry is not enough if a failed attempt is still in flight.
			err = e.Retry(ctx)
		}
		return errors.Join(fmt.Errorf("got the requests %q and %v", w.requestsOf(o), info), err)
	})
	if got := fmt.Sprint(info.Status, " ", info.Output); !strings.HasPrefix(got, s.outcome) || !info.ForwardOnly || info.FailedCompensations > 0 {
		t.Errorf("%s: got %v, want a forward-only execution with the outcome %s and no failed compensation", o, info, s.outcome)
	}
	if got, want := w.requestsOf(o), strings.TrimSpace(s.before+" "+s.after); got != want {
		t.Errorf("%s: got the requests %q, want %q", o, got, want)
	}
}

func (w *ForwardWork) requestsOf(o *forwardOrder) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(o.Requests, " ")
}

// countParked returns the number of parked calls of an execution and its open children.
func countParked(ctx context.Context, c *pawl.Client, id string) (int, error) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	if err != nil {
		return 0, err
	}
	parked := int(res.Execution.ParkedCalls)
	for _, task := range res.Tasks {
		if task.ChildId != "" && task.Ended == nil {
			n, err := countParked(ctx, c, task.ChildId)
			if err != nil {
				return 0, err
			}
			parked += n
		}
	}
	return parked, nil
}

func dial(t *testing.T, ctx context.Context, f *fleet.Fleet, opts ...pawl.Option) *pawl.Client {
	t.Helper()
	c, err := pawl.Dial(ctx, f.ClientOptions(opts...)...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}
