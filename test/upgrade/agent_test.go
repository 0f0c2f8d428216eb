package upgrade

import (
	"context"
	"encoding/json"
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
)

var (
	// classicAgents and forwardAgents have one function for each adapter. The programs in the directory "agents" serve them.
	classicAgents = []string{"pydantic_agent", "openai_agent", "vercel_agent"}
	forwardAgents = []string{"forward_pydantic_agent", "forward_openai_agent", "forward_langchain_agent", "forward_vercel_agent"}
	// agentTools lists the tool that the model requests in each turn.
	agentTools = []string{"pay", "approve", "pay"}
)

// openAgents keeps executions of each agent open during the upgrade, and acts as their model and payment service.
// It is stored as JSON.
type openAgents struct {
	fleet   *fleet.Fleet
	client  *pawl.Client
	url     string // of the model and the payment service
	workers []*process
	Runs    []agentRun `json:"runs"`

	mu      sync.Mutex
	Effects map[string][]string `json:"effects"` // the model calls and payments of each order
	Keys    map[string]string   `json:"keys"`    // the idempotency key of each payment
	Failing map[string]bool     `json:"failing"` // the orders whose payments fail
}

// agentRun is an execution that waits for its approval, or whose first payment is parked.
type agentRun struct {
	Function string `json:"function"`
	SDK      string `json:"sdk"` // the SDK that finishes the run
	Parked   bool   `json:"parked"`
	ID       string `json:"id"`
}

// order returns the prompt, which is also the name of the approval signal.
func (r agentRun) order() string {
	if r.Parked {
		return r.Function + "_parked_" + r.SDK
	}
	return r.Function + "_" + r.SDK
}

// startAgents starts the agents on released workers, and returns when all are waiting. Each of sdks gets its own runs to finish.
func startAgents(t *testing.T, ctx context.Context, f *fleet.Fleet, old program, sdks ...string) *openAgents {
	a := &openAgents{Effects: map[string][]string{}, Keys: map[string]string{}, Failing: map[string]bool{}}
	a.connect(t, ctx, f)
	a.startWorkers(t, old)
	for _, sdk := range sdks {
		for _, name := range classicAgents {
			a.startRun(t, ctx, agentRun{Function: name, SDK: sdk})
		}
		if old.hasForwardOnly() {
			for _, name := range forwardAgents {
				a.startRun(t, ctx, agentRun{Function: name, SDK: sdk})
				a.startRun(t, ctx, agentRun{Function: name, SDK: sdk, Parked: true})
			}
		}
	}
	for _, run := range a.Runs {
		a.checkWaiting(t, ctx, run)
	}
	return a
}

// connect creates the client, and starts the model and the payment service.
func (a *openAgents) connect(t *testing.T, ctx context.Context, f *fleet.Fleet) {
	routes := http.NewServeMux()
	routes.HandleFunc("POST /chat/completions", a.serveModel)
	routes.HandleFunc("POST /pay/{order}", func(w http.ResponseWriter, r *http.Request) { a.servePayment(t, w, r) })
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	a.fleet, a.client, a.url = f, dial(t, ctx, f), server.URL
}

func (a *openAgents) startRun(t *testing.T, ctx context.Context, run agentRun) {
	awaitRegistration(t, ctx, a.client, run.Function)
	a.setFailing(run.order(), run.Parked)
	e, err := pawl.RemoteFunction[any, string](run.Function).Start(ctx, a.client, map[string]string{"order": run.order()})
	must(t, err)
	run.ID = e.ID
	a.Runs = append(a.Runs, run)
}

// checkWaiting waits until a run has its state from before the upgrade.
func (a *openAgents) checkWaiting(t *testing.T, ctx context.Context, run agentRun) {
	testwait.NoError(t, run.order()+" to wait", func() error {
		got := a.effectsOf(run.order())
		res, err := a.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: run.ID, Tasks: true})
		if err != nil {
			return err
		}
		waiting := got == "model pay model" && slices.ContainsFunc(res.Tasks, (*apiv1.Task).GetSuspended)
		if run.Parked {
			waiting = got == "model" && res.Execution.ParkedCalls == 1
		}
		if !waiting || res.Execution.ForwardOnly != slices.Contains(forwardAgents, run.Function) {
			return fmt.Errorf("got the effects %q and %v", got, res)
		}
		return nil
	})
}

// finish ends half of the runs with the released SDKs, and then the others with the current SDKs.
func (a *openAgents) finish(t *testing.T, ctx context.Context, now program) {
	a.approve(t, ctx, releasedSDK)
	a.startWorkers(t, now)
	a.approve(t, ctx, currentSDK)
}

func (a *openAgents) startWorkers(t *testing.T, p program) {
	for language, path := range p.agents {
		a.workers = append(a.workers, start(t, language+" agents", workerEnvironment(a.fleet), path, a.url))
	}
}

func (a *openAgents) stopWorkers(t *testing.T) {
	for _, worker := range a.workers {
		worker.end(t)
	}
	a.workers = nil
}

// approve finishes the runs of one SDK, checks that each effect has happened once, and stops the workers.
func (a *openAgents) approve(t *testing.T, ctx context.Context, sdk string) {
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	for _, run := range a.Runs {
		if run.SDK != sdk {
			continue
		}
		order, e := run.order(), pawl.RemoteFunction[any, string](run.Function).Execution(a.client, run.ID)
		a.checkWaiting(t, ctx, run)
		if run.Parked {
			a.setFailing(order, false)
			must(t, e.Retry(ctx))
		}
		must(t, e.Signal(ctx, order, "approved"))
		const want = "receipt-2 approved receipt-5"
		if got, err := e.Wait(ctx); got != want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", order, got, err, want)
		}
		if got, want := a.effectsOf(order), "model pay model model pay model"; got != want {
			t.Errorf("%s: got the effects %q, want %q", order, got, want)
		}
	}
	a.stopWorkers(t)
}

func (a *openAgents) setFailing(order string, failing bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.Failing[order] = failing
}

// servePayment checks the idempotency key of a payment. It responds with a receipt, or with an error if the order is failing.
func (a *openAgents) servePayment(t *testing.T, w http.ResponseWriter, r *http.Request) {
	order := r.PathValue("order")
	a.mu.Lock()
	checkKey(t, a.Keys, fmt.Sprint(order, " effect ", len(a.Effects[order])+1), r.Header.Get("Idempotency-Key"))
	failing := a.Failing[order]
	a.mu.Unlock()
	if failing {
		http.Error(w, "the payment service is down", http.StatusServiceUnavailable)
		return
	}
	fmt.Fprint(w, "receipt-", a.record(order, "pay"))
}

// serveModel implements the Chat Completions API. It requests agentTools in order, and then returns their results.
func (a *openAgents) serveModel(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Messages []struct{ Role, Content string }
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	byRole := map[string][]string{}
	for _, m := range request.Messages {
		byRole[m.Role] = append(byRole[m.Role], m.Content)
	}
	order, results := strings.Join(byRole["user"], " "), byRole["tool"]
	id := a.record(order, "model")
	reason, content := "stop", fmt.Sprintf(`"content":%q`, strings.Join(results, " "))
	if turn := len(results); turn < len(agentTools) {
		reason, content = "tool_calls", fmt.Sprintf(`"tool_calls":[{"id":"call%d","type":"function","function":{"name":%q,"arguments":%q}}]`,
			id, agentTools[turn], `{"order":"`+order+`"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"id":"response%d","object":"chat.completion","created":1,"model":"scripted",
		"choices":[{"index":0,"finish_reason":%q,"message":{"role":"assistant",%s}}],
		"usage":{"prompt_tokens":1,"completion_tokens":1,"total_tokens":2}}`, id, reason, content)
}

// record adds an effect to an order, and returns the number of its effects.
func (a *openAgents) record(order, effect string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.Effects[order] = append(a.Effects[order], effect)
	return len(a.Effects[order])
}

func (a *openAgents) effectsOf(order string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.Effects[order], " ")
}
