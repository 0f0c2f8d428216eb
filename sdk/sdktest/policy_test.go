package sdktest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestTimeIsSkippedOverPolicies(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	bank := pawl.NewStep("policy_bank", func(_ context.Context, cents int) (int, error) {
		switch calls.Add(1) {
		case 1:
			return 0, fmt.Errorf("charge: %w", pawl.RetryAfter(errors.New("busy"), 5*time.Hour))
		case 2:
			return 0, errors.New("down")
		}
		return cents, nil
	})
	pay := pawl.NewFunction("policy_pay", func(c *pawl.Context, cents int) (int, error) { return bank.Call(c, cents) })
	c := sdktest.Start(t, 1, `[{"policy":"bursts", "workflows":["policy_pay"], "debounce":{"seconds":600}},
		{"policy":"bank", "taskTypes":["policy_bank"], "rate":{"limit":1, "seconds":600}, "retryAfter":{"maxSeconds":86400},
			"circuitBreaker":{"failures":1, "of":1, "openSeconds":3600, "maxOpenSeconds":3600}}]`)
	c.Serve(sdktest.Only(bank, pay))
	run := sdktest.Begin(c, pay, 5)
	for want, d := range []time.Duration{9 * time.Minute, 4 * time.Hour, 90 * time.Minute} { // debounce, Retry-After, breaker
		if c.Skip(d); int(calls.Load()) != want {
			t.Fatalf("got %d calls, want %d", calls.Load(), want)
		}
	}
	if got, err := sdktest.Wait(c, run); got != 5 || err != nil {
		t.Fatalf("got %d, %v; want 5", got, err)
	}
	twice := pawl.NewFunction("policy_twice", func(c *pawl.Context, cents int) ([]int, error) {
		return pawl.Each(c, []int{cents, cents}, 0, func(c *pawl.Context, n int) (int, error) { return bank.Call(c, n) })
	})
	c.Serve(sdktest.Only(twice))
	if got, err := sdktest.Run(c, twice, 6); len(got) != 2 || err != nil { // waits for the rate
		t.Fatalf("got %d, %v; want two results", got, err)
	}
}

// The tasks have no retries, and the breaker opens at the first failure that it counts.
func TestHTTPResponsesReachPolicies(t *testing.T) {
	t.Parallel()
	var busy atomic.Int32
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/missing":
			w.WriteHeader(http.StatusNotFound)
		case r.URL.Path == "/broken":
			w.WriteHeader(http.StatusInternalServerError)
		case busy.Add(1) <= 2:
			w.Header().Set("Retry-After", "7200")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	t.Cleanup(provider.Close)
	c := sdktest.Start(t, 1, `{"name":"get", "tasks":[{"name":"fetch", "taskReferenceName":"fetch", "type":"HTTP",
		"inputParameters":{"method":"GET", "uri":"`+provider.URL+`/${workflow.input.path}"}}]}`)
	start := func(path string) *pawl.Execution[values] {
		run, err := pawl.Definition[values, values]{Name: "get"}.Start(t.Context(), c.Client, values{"path": path})
		if err != nil {
			t.Fatal(err)
		}
		return run
	}
	if _, err := sdktest.Wait(c, start("busy")); err == nil {
		t.Fatal("without a policy, a 429 did not fail the task")
	}
	err := c.Client.Apply(t.Context(), []byte(`{"policy":"provider", "taskTypes":["fetch"], "retryAfter":{"maxSeconds":86400},
		"circuitBreaker":{"failures":1, "of":1, "openSeconds":3600, "maxOpenSeconds":3600}}`))
	if err != nil {
		t.Fatal(err)
	}
	run := start("busy")
	if c.Skip(119 * time.Minute); busy.Load() != 2 {
		t.Fatalf("got %d requests during the pause, want 2", busy.Load())
	}
	if _, err := sdktest.Wait(c, run); err != nil {
		t.Fatal(err)
	}
	for open, path := range []string{"missing", "broken"} {
		_, failure := sdktest.Wait(c, start(path))
		res, err := c.Client.Policies().Get(t.Context(), &apiv1.GetPolicyRequest{Name: "provider"})
		if failure == nil || err != nil || int(res.Policy.Usage.GetOpenBreakers()) != open {
			t.Errorf("%s: got %v, %v and the failure %v; want %d open breakers", path, res, err, failure, open)
		}
	}
}
