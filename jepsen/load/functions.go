package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Functions holds the results of durable functions.
type Functions struct {
	Comparisons []Comparison `json:"comparisons"`
	Long        LongFunction `json:"long"`
	// Suspended is nil if no suspended functions were requested.
	Suspended *Suspended `json:"suspended,omitempty"`
}

// Comparison has two functions and a JSON workflow with the same steps, measured in alternating runs.
type Comparison struct {
	Steps int `json:"steps"`
	// Function is the classic function.
	Function Load `json:"function"`
	// ForwardOnly is the forward-only function. It has an input schema, so the cluster validates each start.
	ForwardOnly Load `json:"forward_only"`
	JSON        Load `json:"json"`
}

// LongFunction reports one execution with many sequential steps.
type LongFunction struct {
	Steps int `json:"steps"`
	// FirstMillis and LastMillis are the durations of the first and the last tenth of the steps.
	FirstMillis float64 `json:"first_tenth_ms"`
	LastMillis  float64 `json:"last_tenth_ms"`
	// ReplayMillis is the median time from a signal to the suspended function until it has replayed and replied.
	ReplayMillis float64 `json:"replay_ms"`
}

// Suspended reports the memory of functions that have run one step and wait for a signal.
type Suspended struct {
	Executions int   `json:"executions"`
	NodeBytes  int64 `json:"node_bytes_each"`
	// The resident memory of the worker, with a tenth of the functions suspended and with all of them.
	WorkerTenthMB float64 `json:"worker_tenth_mb"`
	WorkerAllMB   float64 `json:"worker_all_mb"`
}

const (
	manySteps = 20
	longSteps = 10_000
	replays   = 3
)

// typedInput is the input of the forward-only functions. The SDK derives their input schema from it.
type typedInput struct {
	P string `json:"p"`
}

func echo(_ context.Context, in json.RawMessage) (json.RawMessage, error) { return in, nil }

// benchFunctions returns the declarations that the worker serves. It is a function because a declaration is global.
func benchFunctions() []pawl.Declaration {
	steps := []*pawl.Step[json.RawMessage, json.RawMessage]{
		pawl.NewStep("bench_s1", echo), pawl.NewStep("bench_s2", echo), pawl.NewStep("bench_s3", echo),
	}
	chain := func(c *pawl.Context, p json.RawMessage, n int) json.RawMessage {
		for i := range n {
			p = steps[i%len(steps)].Must(c, p)
		}
		return p
	}
	all := []pawl.Declaration{steps[0], steps[1], steps[2]}
	for _, n := range []int{3, manySteps} {
		all = append(all, pawl.NewFunction(functionName(n), func(c *pawl.Context, p json.RawMessage) (json.RawMessage, error) {
			return chain(c, p, n), nil
		}), pawl.NewDurable(forwardOnlyName(n), func(c *pawl.Context, in typedInput) (json.RawMessage, error) {
			p, err := json.Marshal(in)
			if err != nil {
				return nil, err
			}
			return chain(c, p, n), nil
		}))
	}
	return append(all,
		pawl.NewFunction("bench_suspended", func(c *pawl.Context, p json.RawMessage) (json.RawMessage, error) {
			chain(c, p, 1)
			return pawl.WaitFor[json.RawMessage](c, "go", pawl.Timeout(30*24*time.Hour))
		}),
		pawl.NewFunction("bench_long", func(c *pawl.Context, steps int) (LongFunction, error) {
			p := json.RawMessage(input())
			millis := func(n int) float64 {
				began := pawl.Now(c)
				chain(c, p, n)
				return float64(pawl.Now(c).Sub(began).Milliseconds())
			}
			out := LongFunction{Steps: steps, FirstMillis: millis(steps / 10)}
			chain(c, p, steps*8/10)
			out.LastMillis = millis(steps / 10)
			for i := range replays {
				if _, err := pawl.WaitFor[struct{}](c, fmt.Sprint("go", i)); err != nil {
					return out, err
				}
				pawl.SetState(c, map[string]int{"replays": i + 1})
			}
			return out, nil
		}))
}

func functionName(steps int) string { return fmt.Sprint("bench_function_", steps) }

func forwardOnlyName(steps int) string { return fmt.Sprint("bench_forward_only_", steps) }

// sequence returns a JSON workflow whose steps pass one payload along.
func sequence(steps int) (name string, source []byte) {
	list, from := make([]string, steps), "workflow.input"
	for i := range list {
		list[i] = fmt.Sprintf(`{"name":"bench_%d","taskReferenceName":"t%d","inputParameters":{"p":"${%s.p}"}}`, 1+i%3, i, from)
		from = fmt.Sprintf("t%d.output", i)
	}
	name = fmt.Sprint("bench_json_", steps)
	return name, fmt.Appendf(nil, `{"name":%q,"tasks":[%s]}`, name, strings.Join(list, ","))
}

// functions measures durable functions. The memory test comes first, because earlier loads leave garbage.
func (b *Bench) functions(ctx context.Context, out *Figures) (err error) {
	for _, name := range []string{functionName(3), functionName(manySteps), "bench_suspended", "bench_long"} {
		if _, err := b.client.Functions().Register(ctx, &apiv1.RegisterFunctionRequest{Name: name, Version: 1}); err != nil {
			return err
		}
	}
	out.Functions = &Functions{}
	if b.Waiting > 0 {
		if out.Functions.Suspended, err = b.suspended(ctx); err != nil {
			return err
		}
	}
	for _, x := range [][2]int{{3, 1}, {3, usualLoad}, {3, mostLoad}, {manySteps, mostLoad}} {
		c, err := b.compare(ctx, x[0], x[1])
		if err != nil {
			return err
		}
		out.Functions.Comparisons = append(out.Functions.Comparisons, c)
	}
	out.Functions.Long, err = b.long(ctx)
	return err
}

// compare runs the JSON workflow and both functions, and then repeats them in reverse order, so that a drift of the
// machine's speed affects all alike.
func (b *Bench) compare(ctx context.Context, steps, inFlight int) (_ Comparison, err error) {
	if b.Brief && steps == manySteps { // Even the shortest run completes every execution that is in flight.
		inFlight = usualLoad
	}
	fmt.Fprintf(b.Talk, "%d steps, %d in flight, six times for %d s\n", steps, inFlight, b.Seconds)
	workflow, source := sequence(steps)
	if err := b.client.Apply(ctx, source); err != nil {
		return Comparison{}, err
	}
	s, err := b.client.Session(ctx)
	if err != nil {
		return Comparison{}, err
	}
	defer func() { err = errors.Join(err, s.Close(ctx)) }()
	// The worker registers the forward-only function with its schema before it serves the first JSON workflow.
	classic, forwardOnly := functionName(steps), forwardOnlyName(steps)
	var runs [6]Load
	for i, name := range []string{workflow, classic, forwardOnly, forwardOnly, classic, workflow} {
		runs[i], err = b.run(ctx, name+"-", inFlight, func(ctx context.Context) error {
			_, err := carry(ctx, s, name, input())
			return err
		})
		if err != nil {
			return Comparison{}, err
		}
	}
	both := func(first int) Load { return mean(runs[first], runs[len(runs)-1-first], steps) }
	return Comparison{Steps: steps, JSON: both(0), Function: both(1), ForwardOnly: both(2)}, nil
}

// mean combines two runs of executions with a number of steps. A Load assumes three steps until then.
func mean(a, b Load, steps int) Load {
	scale := float64(steps) / 3
	l := Load{
		InFlight: a.InFlight, Executions: a.Executions + b.Executions, StepsPerSec: (a.StepsPerSec + b.StepsPerSec) / 2 * scale,
		NodesCPU: (a.NodesCPU + b.NodesCPU) / 2 / scale, OthersCPU: (a.OthersCPU + b.OthersCPU) / 2 / scale, Flushes: (a.Flushes + b.Flushes) / 2,
	}
	l.Millis.P50, l.Millis.P99 = (a.Millis.P50+b.Millis.P50)/2, (a.Millis.P99+b.Millis.P99)/2
	return l
}

// long runs one execution with longSteps steps, and then makes it replay them several times.
func (b *Bench) long(ctx context.Context) (LongFunction, error) {
	steps := longSteps
	if b.Brief {
		steps /= briefFactor
	}
	fmt.Fprintf(b.Talk, "one execution with %d steps\n", steps)
	run, err := pawl.RemoteFunction[int, LongFunction]("bench_long").Start(ctx, b.client, steps)
	if err != nil {
		return LongFunction{}, err
	}
	var took []time.Duration
	for i := range replays {
		if err := b.awaitSuspension(ctx, run.ID); err != nil {
			return LongFunction{}, err
		}
		began := time.Now()
		err := run.Signal(ctx, fmt.Sprint("go", i), nil)
		for state := (struct{ Replays int }{}); err == nil && state.Replays <= i; wait(ctx, 2*time.Millisecond) {
			err = run.State(ctx, &state)
		}
		if err != nil {
			return LongFunction{}, err
		}
		took = append(took, time.Since(began))
	}
	out, err := run.Wait(ctx)
	slices.Sort(took)
	out.ReplayMillis = quantile(took, 0.5)
	return out, err
}

// awaitSuspension waits until a function is suspended.
func (b *Bench) awaitSuspension(ctx context.Context, id string) error {
	for ; ; wait(ctx, 200*time.Millisecond) {
		why, err := b.client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: id})
		switch {
		case err != nil:
			return err
		case why.Reasons[0].Kind == "calls":
			return nil
		case why.Reasons[0].Kind == "ended" || why.Reasons[0].Kind == "stalled":
			return fmt.Errorf("execution %s was not suspended: %s", id, why.Reasons[0].Text)
		}
	}
}

// suspended measures the memory of functions that wait.
func (b *Bench) suspended(ctx context.Context) (*Suspended, error) {
	fmt.Fprintf(b.Talk, "%d suspended functions\n", b.Waiting)
	out, bare := &Suspended{Executions: b.Waiting}, b.resident()
	for _, part := range []struct {
		count  int
		worker *float64
	}{{b.Waiting / 10, &out.WorkerTenthMB}, {b.Waiting - b.Waiting/10, &out.WorkerAllMB}} {
		if err := b.handOver(ctx, part.count, "bench_suspended", input()); err != nil {
			return nil, err
		}
		for ; ; wait(ctx, 200*time.Millisecond) {
			q, err := b.client.Queues().Get(ctx, &apiv1.GetQueueRequest{Name: "bench_suspended.v1"})
			if err != nil && part.count > 0 {
				return nil, err
			}
			if q.GetQueue().GetReady()+q.GetQueue().GetLeased() == 0 {
				break
			}
		}
		*part.worker = megabytes(residentOf(b.worker.Process.Pid))
	}
	// A node compacts idle records and releases their memory about 30 s after the last start.
	fmt.Fprintf(b.Talk, "waiting up to %.0f s until the memory of the nodes is stable\n", longestRest.Seconds())
	out.NodeBytes = (b.stableMemory(ctx) - bare) / int64(b.Waiting)
	return out, nil
}
