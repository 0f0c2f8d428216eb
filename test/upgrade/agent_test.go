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
	// agentFunctions has one function for each adapter. The programs in the directory "agents" serve them.
	agentFunctions = []string{"pydantic_agent", "openai_agent", "vercel_agent"}
	// agentTools lists the tool that the model requests in each turn. The upgrade happens during the approval.
	agentTools = []string{"pay", "approve", "pay"}
)

// openAgents keeps two executions of each agent open. After the upgrade, the released SDK finishes one, and the
// current SDK finishes the other.
type openAgents struct {
	fleet      *fleet.Fleet
	url        string // of the model and the payment service
	workers    []*process
	executions map[string]*pawl.Execution[string] // by order, which is also the prompt and the name of the signal

	mu      sync.Mutex
	effects map[string][]string // the model calls and payments of each order
}

// startAgents starts the agents with the released SDKs, and waits until each is suspended in its approval.
func startAgents(t *testing.T, ctx context.Context, f *fleet.Fleet, old program) *openAgents {
	a := &openAgents{fleet: f, executions: map[string]*pawl.Execution[string]{}, effects: map[string][]string{}}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /chat/completions", a.serveModel)
	routes.HandleFunc("POST /pay/{order}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "receipt-", a.record(r.PathValue("order"), "pay"))
	})
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	a.url = server.URL
	a.startWorkers(t, old)
	c := dial(t, ctx, f)
	for _, name := range agentFunctions {
		awaitRegistration(t, ctx, c, name)
		for _, order := range []string{name + "_released", name + "_current"} {
			e, err := pawl.RemoteFunction[any, string](name).Start(ctx, c, map[string]string{"order": order})
			must(t, err)
			a.executions[order] = e
		}
	}
	for order, e := range a.executions {
		testwait.NoError(t, order+" to wait for its approval", func() error {
			got := a.effectsOf(order)
			res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID, Tasks: true})
			if err == nil && (got != "model pay model" || !slices.ContainsFunc(res.Tasks, (*apiv1.Task).GetSuspended)) {
				return fmt.Errorf("got the effects %q and %v", got, res)
			}
			return err
		})
	}
	return a
}

func (a *openAgents) finish(t *testing.T, ctx context.Context, now program) {
	a.approve(t, ctx, "_released")
	a.startWorkers(t, now)
	a.approve(t, ctx, "_current")
}

func (a *openAgents) startWorkers(t *testing.T, p program) {
	for language, path := range p.agents {
		a.workers = append(a.workers, start(t, language+" agents", workerEnvironment(a.fleet), path, a.url))
	}
}

// approve finishes the orders with a suffix, checks that each effect has happened once, and stops the workers.
func (a *openAgents) approve(t *testing.T, ctx context.Context, suffix string) {
	ctx, cancel := context.WithTimeout(ctx, testwait.Timeout)
	defer cancel()
	for _, name := range agentFunctions {
		order := name + suffix
		must(t, a.executions[order].Signal(ctx, order, "approved"))
		const want = "receipt-2 approved receipt-5"
		if got, err := a.executions[order].Wait(ctx); got != want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", order, got, err, want)
		}
		if got, want := a.effectsOf(order), "model pay model model pay model"; got != want {
			t.Errorf("%s: got the effects %q, want %q", order, got, want)
		}
	}
	for _, worker := range a.workers {
		worker.end(t)
	}
	a.workers = nil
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
	a.effects[order] = append(a.effects[order], effect)
	return len(a.effects[order])
}

func (a *openAgents) effectsOf(order string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Join(a.effects[order], " ")
}
