package pawl

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// valuePropagator stores the trace context as a context value.
type valuePropagator struct{}

func (p valuePropagator) Current(ctx context.Context) TraceContext {
	t, _ := ctx.Value(p).(TraceContext)
	return t
}

func (p valuePropagator) WithParent(ctx context.Context, parent TraceContext) context.Context {
	return context.WithValue(ctx, p, parent)
}

// propagate installs a Propagator for a test, which must not be parallel.
func propagate(t *testing.T) valuePropagator {
	SetPropagator(valuePropagator{})
	t.Cleanup(func() { SetPropagator(nil) })
	return valuePropagator{}
}

func spanContext(span int) TraceContext {
	return TraceContext{Parent: fmt.Sprintf("00-0af7651916cd43dd8448eb211c80319c-%016x-03", span), State: "a=1"}
}

func TestStartsAndSignalsSendTheTraceHeaders(t *testing.T) {
	p := propagate(t)
	bubble(t, func(t *testing.T) {
		var got []string
		n := newNetwork()
		n.node(t, "a:1", func(f *fakeNode) {
			f.start = func(int, *apiv1.StartExecutionRequest) (*apiv1.StartExecutionResponse, error) {
				return &apiv1.StartExecutionResponse{ExecutionId: "x1"}, nil
			}
			f.authorize = func(r *http.Request) error {
				if method := path.Base(r.URL.Path); method != "Status" {
					got = append(got, strings.TrimSpace(method+" "+r.Header.Get("Traceparent")+" "+r.Header.Get("Tracestate")))
				}
				return nil
			}
		})
		c, parent := dialNodes(t, n, "a:1"), spanContext(1).Parent
		for _, trace := range []TraceContext{spanContext(1), {}, {Parent: parent, State: "a=\n"}, {Parent: "\xff", State: "a=1"}} {
			if _, err := (Definition[struct{}, struct{}]{Name: "d"}).Start(p.WithParent(t.Context(), trace), c, struct{}{}); err != nil {
				t.Fatal(err)
			}
		}
		// The node implements neither call, so only the headers matter.
		e, ctx := Definition[struct{}, struct{}]{}.Execution(c, "x1"), p.WithParent(t.Context(), spanContext(1))
		_ = e.Signal(ctx, "go", nil)
		_ = e.State(ctx, new(struct{}))
		want := []string{"Start " + parent + " a=1", "Start", "Start " + parent, "Start", "Signal " + parent + " a=1", "Get"}
		if !slices.Equal(got, want) {
			t.Errorf("got the requests %q, want %q", got, want)
		}
	})
}

func TestEachStartOfASessionHasItsOwnTraceContext(t *testing.T) {
	p := propagate(t)
	bubble(t, func(t *testing.T) {
		var got []TraceContext
		s, _ := openSession(t, &counter{answer: func(_ int, s *apiv1.SessionStart) *apiv1.SessionResponse {
			got = append(got, TraceContext{s.Start.Traceparent, s.Start.Tracestate})
			return &apiv1.SessionResponse{Started: []*apiv1.SessionStarted{begun(s)}, Ended: []*apiv1.SessionEnded{ended(s.Call)}}
		}})
		want := []TraceContext{spanContext(1), {}, spanContext(2)}
		for _, trace := range want {
			if _, err := s.Start(p.WithParent(t.Context(), trace), "d", 1, nil); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v and the error %v, want %v", got, err, want)
		}
	})
}

func TestConcurrentTasksKeepTheirTraceContexts(t *testing.T) {
	p := propagate(t)
	bubble(t, func(t *testing.T) {
		want := map[string]TraceContext{"t1": spanContext(1), "t2": spanContext(2), "t3": {}}
		var running sync.WaitGroup
		running.Add(len(want))
		b := newBench(t)
		Handle(b.w, "traced", func(ctx context.Context, task *Task[struct{}]) (struct{}, error) {
			running.Done()
			running.Wait()
			if got := p.Current(ctx); got != want[task.ID] || task.Trace != got {
				t.Errorf("task %s has the context %v and the field %v, want %v", task.ID, got, task.Trace, want[task.ID])
			}
			return struct{}{}, nil
		})
		b.run(t)
		for id, trace := range want {
			task := leasedTask(id, "traced", "{}")
			task.Traceparent, task.Tracestate = trace.Parent, trace.State
			b.hand(task)
		}
		synctest.Wait()
		if err := b.end(); err != nil || len(b.completions()) != len(want) {
			t.Errorf("got %v and the error %v, want %d completions", b.completions(), err, len(want))
		}
	})
}

func TestFunctionBodyIsUnsampledDuringAReplay(t *testing.T) {
	p := propagate(t)
	step := RemoteStep[int, int]("traced_step")
	var flags []string
	code := &functionCode{name: "traced", run: func(c *Context, _ string) (string, error) {
		for i := range 3 {
			flags = append(flags, strings.TrimPrefix(p.Current(c).Parent, strings.TrimSuffix(spanContext(1).Parent, "03")))
			step.Must(c, i)
		}
		return "{}", nil
	}}
	var calls []*apiv1.RecordedCall
	for _, want := range []string{"03", "02 03", "02 02 03"} {
		flags = nil
		var records []*apiv1.RecordedCall
		for i, call := range calls {
			records = append(records, &apiv1.RecordedCall{
				Id: uint32(i + 1), Entry: uint32(i + 1), Ref: call.Ref, Kind: call.Kind, Name: call.Name, Digest: call.Digest,
				Outcome: apiv1.RecordedCall_COMPLETED, Output: `{"result":1}`,
			})
		}
		c := code.load(history{calls: records, known: uint32(len(records))}, replay.Config{Declared: new(Worker).declares}, nil)
		c.trace = newBodyTrace(spanContext(1))
		c.machine.Run()
		if got := strings.Join(flags, " "); got != want {
			t.Fatalf("with %d records, got the flags %q, want %q", len(records), got, want)
		}
		next := c.machine.Take(nil).Calls[0]
		calls = append(calls, &apiv1.RecordedCall{Ref: next.Ref, Kind: next.Kind, Name: next.Name, Digest: next.Digest})
		c.unload()
	}
}

func TestTracingAllocatesNothingWithoutAPropagator(t *testing.T) {
	ctx, trace := t.Context(), spanContext(1)
	n := testing.AllocsPerRun(100, func() {
		currentTrace(trace.attach(ctx))
		newBodyTrace(trace)
	})
	if n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
