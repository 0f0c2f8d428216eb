package sdktest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestInlineStepsRunInASeparateReplay(t *testing.T) {
	t.Parallel()
	ask, mocked := pawl.NewInlineStep[string]("ask"), pawl.NewInlineStep[string]("mocked")
	chat := pawl.NewFunction("chat", func(c *pawl.Context, prompt string) (history string, err error) {
		state := "open"
		defer func() { state = "closed" }()
		for range 2 {
			history += ask.Must(c, nil, func(ctx context.Context) (string, error) {
				defer func() { history = "changed by the closure" }()
				return fmt.Sprintf("[%d %d %s %s]", len(prompt), len(history), state, pawl.Resource[string](ctx)), nil
			})
		}
		return history + mocked.Must(c, 7, func(context.Context) (string, error) { return "real", nil }), nil
	})
	c := sdktest.Start(t, 1)
	c.Serve(sdktest.Only(chat, ask), sdktest.WithoutReplay(), sdktest.WithWorkerOptions(pawl.WithResource("db")),
		sdktest.MockInline(mocked, func(_ context.Context, n int) (string, error) { return fmt.Sprint(n), nil }))
	c.CrashAfter(ask)
	same(t, outcome(sdktest.Run(c, chat, "hi")), "[2 0 open db][2 13 open db]7")
	same(t, outcome(sdktest.Run(c, chat, strings.Repeat("x", 2<<20))), "[2097152 0 open db][2097152 19 open db]7")
	same(t, outcome(ask.Call(t.Context(), nil, func(context.Context) (string, error) { return "plain", nil })), "plain")
}

func TestLoadedFunctionLendsItsClosureAndOutlivesIt(t *testing.T) {
	t.Parallel()
	var runs, unloads atomic.Int32
	running, release := make(chan struct{}), make(chan struct{})
	ask := pawl.NewInlineStep[int32]("ask", pawl.RetryDelay(0, time.Second))
	chat := pawl.NewFunction("chat", func(c *pawl.Context, _ struct{}) (int32, error) {
		number := runs.Add(1)
		if number == 1 {
			defer unloads.Add(1)
		}
		answer := ask.Go(c, nil, func(ctx context.Context) (int32, error) {
			if a, _ := pawl.AttemptOf(ctx); a.Number == 1 {
				return 0, errors.New("the local attempt fails")
			}
			close(running)
			<-release
			return unloads.Load(), nil
		})
		for number == 1 {
			pawl.Receive[int](c, "go").Must()
		}
		if number == 2 {
			close(release)
		}
		return answer.Get()
	})
	c := sdktest.Start(t, 1)
	first, second := pawl.NewWorker(c.Client, pawl.WithKeepTime(time.Hour), pawl.WithDrainTimeout(testwait.Timeout)), pawl.NewWorker(c.Client)
	first.Add(chat, ask)
	second.Add(chat)
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- first.Run(ctx) }()
	run := sdktest.Begin(c, chat, struct{}{})
	<-running
	same(t, fmt.Sprint(runs.Load()), "1")
	stop() // The worker gives up the function, but finishes the step.
	c.Work(second)
	testwait.Until(t, "the second run", func() bool { return runs.Load() > 1 || run.Signal(t.Context(), "go", 1) != nil })
	same(t, outcome(run.Wait(t.Context())), "0")
	same(t, fmt.Sprint(<-stopped, unloads.Load()), "<nil> 1")
}

func TestExploreCompensatesAnInlineStep(t *testing.T) {
	t.Parallel()
	var b bank
	charge, refund := b.steps()
	inline := pawl.NewInlineStep[bool]("charge_inline", pawl.Strict(), pawl.CompensatedBy(refund))
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (bool, error) {
		return inline.Call(c, cents, func(ctx context.Context) (bool, error) { return charge.Call(ctx, cents) })
	})
	if runs := sdktest.Explore(serve(t, f, inline, refund), f, b.scenario(5)); runs < 5 {
		t.Errorf("got %d runs, want at least one without a fault and one for each of the four faults", runs)
	}
}

func TestMisusedInlineStepFailsTheTest(t *testing.T) {
	_, refund := new(bank).steps()
	inline := pawl.NewInlineStep[bool]("misused", pawl.CompensatedBy(refund))
	for want, input := range map[string]any{"uses the function's Context": 1, "its compensation refund takes int": nil} {
		f := pawl.NewFunction("misuse", func(c *pawl.Context, _ int) (bool, error) {
			return inline.Call(c, input, func(context.Context) (bool, error) { return pawl.UUID(c) != "", nil })
		})
		wantFailure(t, func(t testing.TB) { _, _ = sdktest.Run(serve(t, f, inline, refund), f, 0) }, want)
	}
}

func TestToolsAreRegisteredAndRemoved(t *testing.T) {
	t.Parallel()
	type order struct {
		Number string  `json:"number" jsonschema:"The order number"`
		Parts  []order `json:"parts,omitempty"`
	}
	body := func(*pawl.Context, order) ([]int, error) { return nil, nil }
	pawl.NewRequest[order, pawl.NoReply]("tooled", "amend", pawl.RequestTool("Amend an order."))
	method := pawl.NewMethod(pawl.NewEntity[order]("Shelf"), "add", func(*pawl.Context, *order, order) (int, error) { return 0, nil }, pawl.Tool("Add."))
	c := sdktest.Start(t, 1)
	register := func(opts ...pawl.FunctionOption) string {
		if err := pawl.Register(t.Context(), c.Client, method, pawl.NewFunction("tooled", body, opts...)); err != nil {
			t.Fatal(err)
		}
		return strings.Join(toolsWithArgument(t, c, "The order number"), " ")
	}
	same(t, register(pawl.Tool("Place an order.")), "Shelf_add tooled tooled_amend")
	same(t, register(), "Shelf_add tooled_amend")
}

// toolsWithArgument returns the sorted names of the MCP tools whose input schema contains a description.
func toolsWithArgument(t *testing.T, c *sdktest.Cluster, description string) (names []string) {
	body := strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"tools/list"}`)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+c.Address(0)+"/mcp", body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}, "Connection": {"close"}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var list struct {
		Result struct{ Tools []map[string]any }
		Error  any
	}
	if err := json.NewDecoder(resp.Body).Decode(&list); err != nil || list.Error != nil {
		t.Fatal(resp.Status, err, list.Error)
	}
	for _, tool := range list.Result.Tools {
		if strings.Contains(fmt.Sprint(tool["inputSchema"]), description) {
			names = append(names, fmt.Sprint(tool["name"]))
		}
	}
	slices.Sort(names)
	return names
}
