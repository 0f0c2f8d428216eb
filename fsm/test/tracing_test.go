package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

const exampleTraceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

var (
	sampleAll       = command.TracingSettings{On: true, ByParent: true, Threshold: command.SampleAll}
	remoteCaller, _ = stream.ParseSpanContext(exampleTraceparent, "vendor=1")
)

// tracedRun collects the spans of a twin, whose ledger checks that their ids are unique and connected.
type tracedRun struct {
	*twin
	spans []state.Span
	past  *outside
}

func newTracedRun(t *testing.T, settings command.TracingSettings) *tracedRun {
	r := &tracedRun{twin: newTwin(t), past: &outside{kept: map[types.ExecID]*types.Kept{}}}
	r.ledger = &spanLedger{}
	r.told = func(out *state.Applied) {
		r.past.take(out)
		r.spans = append(r.spans, out.Spans...)
	}
	r.must(&command.SetTracing{TracingSettings: settings, Salt: 7})
	r.define(twoSteps, parent, oneStep("wait", `"type":"WAIT","pawl":{"keepSignals":true}`))
	return r
}

func oneStep(name, members string) string {
	return fmt.Sprintf(`{"name":%q,"version":1,"schemaVersion":2,"tasks":[{"name":"s","taskReferenceName":"s",%s}]}`, name, members)
}

func (r *tracedRun) from(caller *command.SpanContext, b command.Body) command.Result {
	r.t.Helper()
	res := r.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{{Body: b, Caller: caller}}}).Results[0]
	if res.Rejection != nil {
		r.t.Fatalf("%T: rejected: %v", b, res.Rejection)
	}
	return res
}

// wantSpans compares and returns the spans since the last call.
func (r *tracedRun) wantSpans(want ...string) []state.Span {
	r.t.Helper()
	spans := r.spans
	r.spans = nil
	var got []string
	for _, x := range spans {
		line := [...]string{"start " + x.Definition, "queue " + x.Type, "task " + x.Type + " " + x.Task.String(), "execution " + x.Definition + " " + x.Status.String()}[x.Kind]
		if x.Parent == (command.SpanID{}) {
			line += " root"
		}
		if x.Collapsed {
			line += " collapsed"
		}
		got = append(got, line+strings.Repeat(" link", len(x.Links)))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("spans:\ngot  %q\nwant %q", got, want)
	}
	return spans
}

func wantOneTrace(t *testing.T, spans []state.Span, trace command.TraceID) {
	t.Helper()
	for _, x := range spans {
		if x.Trace != trace {
			t.Errorf("span %+v is not in trace %s", x, trace)
		}
	}
}

func TestParseSpanContext(t *testing.T) {
	if got := remoteCaller.Traceparent(); got != exampleTraceparent || !remoteCaller.Sampled || remoteCaller.State != "vendor=1" {
		t.Errorf("got %s and %+v, want %s", got, remoteCaller, exampleTraceparent)
	}
	rest := exampleTraceparent[2:]
	for header, want := range map[string]bool{
		" " + exampleTraceparent: true, "01" + rest + "-more": true, "": false, "ff" + rest: false, "01" + rest + "x": false, "0g" + rest: false,
		exampleTraceparent + "-more": false, strings.ToUpper(exampleTraceparent): false, exampleTraceparent[:54]: false,
		"00-00000000000000000000000000000000-00f067aa0ba902b7-01": false, "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01": false,
	} {
		if _, got := stream.ParseSpanContext(header, ""); got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
	for _, state := range []string{"a=\r\nb", "a=é", strings.Repeat("a", command.MaxTraceState+1)} {
		if c, ok := stream.ParseSpanContext(exampleTraceparent, state); !ok || c.State != "" {
			t.Errorf("tracestate %q: got %+v, want a context without state", state, c)
		}
	}
}

func FuzzParseSpanContext(f *testing.F) {
	f.Add(exampleTraceparent, "a=b")
	f.Fuzz(func(t *testing.T, traceparent, tracestate string) {
		c, _ := stream.ParseSpanContext(traceparent, tracestate)
		if again, _ := stream.ParseSpanContext(c.Traceparent(), c.State); again != c || c.Validate() != nil {
			t.Fatalf("got %+v after formatting, want %+v", again, c)
		}
	})
}

func TestSpansOfAnExecutionWithAChildAndARetry(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	r.taskType(`{"name":"a","retryCount":1,"retryDelaySeconds":0}`)
	id := r.from(&remoteCaller, &command.StartExecution{Name: "parent"}).Exec
	r.tick(30)
	first := r.mustPoll("a")
	r.tick(20)
	r.must(&command.FailTask{Task: first.Task, Lease: first.Lease, Reason: "down"})
	r.complete(r.mustPoll("a"), `{}`)
	r.complete(r.mustPoll("b"), `{}`)
	spans := r.wantSpans("start parent", "start two", "queue a", "task a FAILED", "task a COMPLETED", "task b COMPLETED",
		"execution two COMPLETED", "task SUB_WORKFLOW COMPLETED", "execution parent COMPLETED")
	wantOneTrace(t, spans, remoteCaller.Trace)
	if spans[0].Parent != remoteCaller.Span || spans[1].Parent != spans[0].ID || spans[1].Related != id || r.execution(id).Trace != remoteCaller.Trace {
		t.Errorf("the start spans are %+v, want the caller and the parent as their parents", spans[:2])
	}
	if q, x := spans[2], spans[3]; q.End-q.Start != 30 || x.End-x.Start != 20 || x.Worker != "w" || x.Queue != "a" || x.Ref != "t1" || spans[4].Retry != 1 {
		t.Errorf("got %+v and %+v, want a wait of 30 ms and an attempt of 20 ms", q, x)
	}
	if want := (command.SpanContext{Trace: remoteCaller.Trace, Span: spans[3].ID, Sampled: true, State: "vendor=1"}); first.Context != want {
		t.Errorf("the lease has the context %+v, want %+v", first.Context, want)
	}
}

func TestSamplingFollowsSettingsAndCaller(t *testing.T) {
	unsampled := &command.SpanContext{Trace: remoteCaller.Trace, Span: remoteCaller.Span}
	for _, x := range []struct {
		settings    command.TracingSettings
		caller      *command.SpanContext
		least, most int
	}{
		{sampleAll, nil, 100, 100}, {sampleAll, &command.SpanContext{}, 0, 0}, {sampleAll, unsampled, 0, 0},
		{command.TracingSettings{On: true, ByParent: true}, &remoteCaller, 100, 100}, {command.TracingSettings{On: true}, &remoteCaller, 0, 0},
		{command.TracingSettings{On: true, Threshold: command.SampleAll}, unsampled, 100, 100}, {command.TracingSettings{On: true, Threshold: command.SampleAll / 4}, nil, 12, 40},
		{command.TracingSettings{Threshold: command.SampleAll}, &remoteCaller, 0, 0},
	} {
		r := newTracedRun(t, x.settings)
		start := &command.Command{Body: &command.StartExecution{Name: "parent"}, Caller: x.caller}
		r.apply(&command.Entry{Work: command.MaxWork, Commands: slices.Repeat([]*command.Command{start}, 100)})
		count := map[string]int{}
		for _, span := range r.spans {
			count[span.Definition]++
		}
		if n := count["parent"]; n < x.least || n > x.most || count["two"] != n {
			t.Errorf("%+v, caller %v: sampled %v, want %d to %d parents and their children", x.settings, x.caller, count, x.least, x.most)
		}
		if c := r.mustPoll("a").Context; c.IsValid() != x.settings.On || x.most == 0 && c.Sampled {
			t.Errorf("%+v, caller %v: the lease has the context %+v", x.settings, x.caller, c)
		}
	}
}

func TestExecutionsThatOthersStartShareTheirTrace(t *testing.T) {
	r := newTracedRun(t, command.TracingSettings{On: true, ByParent: true})
	r.define(oneStep("starter", `"type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"wait"}}`), oneStep("sender", `"type":"EVENT","sink":"conductor"`),
		`{"name":"failing","version":1,"schemaVersion":2,"failureWorkflow":"wait","tasks":[{"name":"a","taskReferenceName":"a","type":"TERMINATE","inputParameters":{"terminationStatus":"FAILED"}}]}`)
	for i, event := range []string{"conductor:sender:s", "kafka:orders"} {
		r.must(&command.PutHandler{Source: fmt.Appendf(nil, `{"name":"h%d","event":%q,"active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"wait"}}]}`, i, event)})
	}
	for _, b := range []command.Body{&command.StartExecution{Name: "starter"}, &command.StartExecution{Name: "sender"}, &command.StartExecution{Name: "failing"}, &command.PublishEvent{Event: "kafka:orders", ID: "1"}} {
		r.spans = nil
		r.from(&remoteCaller, b)
		wantOneTrace(t, r.spans, remoteCaller.Trace)
		if !slices.ContainsFunc(r.spans, func(x state.Span) bool { return x.Kind == stream.StartSpan && x.Definition == "wait" }) {
			t.Errorf("%+v: got %+v, want the start of another execution", b, r.spans)
		}
	}
}

func TestScheduledExecutionIsTheRootOfItsTrace(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	r.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":{"name":"wait"}}`)})
	r.must(&command.RunSchedule{Name: "s"})
	r.must(&command.Signal{Exec: r.spans[0].Exec})
	spans := r.wantSpans("start wait root", "task WAIT COMPLETED", "execution wait COMPLETED")
	wantOneTrace(t, spans, spans[0].Trace)
}

func TestChainOfStartsLeavesItsTrace(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	r.define(oneStep("c0", `"type":"WAIT"`))
	for i := 1; i <= state.MaxTraceDepth; i++ {
		r.define(oneStep(fmt.Sprint("c", i), fmt.Sprintf(`"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"c%d"}`, i-1)))
	}
	r.start(fmt.Sprint("c", state.MaxTraceDepth), `{}`)
	wantOneTrace(t, r.spans[:state.MaxTraceDepth], r.spans[0].Trace)
	r.spans = r.spans[state.MaxTraceDepth:]
	r.wantSpans("start c0 root link")
}

func TestSignalsLinkToTheirSenders(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	r.define(`{"name":"early","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"},
 {"name":"s","taskReferenceName":"s","type":"WAIT","pawl":{"keepSignals":true}}]}`)
	r.from(&remoteCaller, &command.Signal{Exec: r.start("wait", `{}`), Ref: "s"})
	link := r.wantSpans("start wait root", "task WAIT COMPLETED link", "execution wait COMPLETED")[1].Links[0]
	if want := (state.SpanLink{Trace: remoteCaller.Trace, Span: remoteCaller.Span, Signal: true}); link != want {
		t.Errorf("got %+v, want %+v", link, want)
	}
	r.from(&remoteCaller, &command.Signal{Exec: r.start("early", `{}`), Ref: "s"})
	r.complete(r.mustPoll("a"), `{}`)
	r.wantSpans("start early root", "task a COMPLETED", "task WAIT COMPLETED link", "execution early COMPLETED")

	r.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := r.startFunction("f")
	r.from(&remoteCaller, &command.Signal{Exec: f.id, Ref: "go"})
	f.call(signalWait("go"))
	r.wantSpans("start f root", "task WAIT COMPLETED link")
}

func TestFunctionRunsUnderItsStartSpan(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	r.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := r.startFunction("f")
	step := f.call(localStep("charge"))[0]
	f.suspend()
	f.finish(step, `{}`)
	f.resume()
	spans := r.wantSpans("start f root", "task charge COMPLETED")
	if f.lease.Context.Span != spans[0].ID || !f.lease.Context.Sampled || step.Context.Span != spans[1].ID {
		t.Errorf("the function has %+v and its step %+v, want the spans %+v", f.lease.Context, step.Context, spans)
	}
	f.advance(command.AdvanceFunction{Then: command.ThenContinue})
	r.wantSpans()

	r.tick(stream.MaxTraceAge)
	if f.resume(); f.lease.Context.Sampled {
		t.Error("the function can add spans to a trace that has reached its age")
	}
	f.advance(command.AdvanceFunction{Then: command.ThenContinue})
	f.resume()
	f.advance(command.AdvanceFunction{Then: command.ThenReturn})
	renewed := r.wantSpans("start f root link", "execution f COMPLETED")
	if wantOneTrace(t, renewed, r.execution(f.id).Trace); renewed[0].Links[0].Span != spans[0].ID || f.lease.Context.Span != renewed[0].ID {
		t.Errorf("got %+v, want a new trace that links to %+v", renewed, spans[0])
	}
}

func TestRetryRerunAndRestartAddSpansToTheTrace(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	id := r.start("two", `{}`)
	first := r.mustPoll("a").Task
	r.must(&command.TerminateExecution{Exec: id})
	trace := r.wantSpans("start two root", "execution two TERMINATED", "task a CANCELED")[0].Trace
	for _, b := range []command.Body{&command.RetryExecution{Exec: id}, &command.RerunExecution{Exec: id, Task: first}, &command.RestartExecution{Exec: id}} {
		r.tick(1)
		r.must(b)
		r.mustPoll("a")
		r.must(&command.TerminateExecution{Exec: id})
		wantOneTrace(t, r.wantSpans("execution two TERMINATED", "task a CANCELED"), trace)
	}
}

func TestArchivedExecutionKeepsItsTrace(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	r.must(&command.SetStay{For: command.MinStay})
	id := r.start("wait", `{}`)
	r.must(&command.TerminateExecution{Exec: id})
	trace := r.wantSpans("start wait root", "execution wait TERMINATED", "task WAIT CANCELED")[0].Trace
	r.tick(60_000)
	v, err := view.Snapshot(r.a).With(id, r.past)
	if x, _ := v.Execution(id); err != nil || r.past.kept[id] == nil || x.Trace != trace {
		t.Fatalf("the archived execution has the trace %q (%v), want %s", x.Trace, err, trace)
	}
	r.recall(r.past.kept[id])
	r.must(&command.RetryExecution{Exec: id})
	r.must(&command.Signal{Exec: id})
	wantOneTrace(t, r.wantSpans("task WAIT COMPLETED", "execution wait COMPLETED"), trace)
}

func TestWorkAfterTheFirstHourHasItsOwnTraces(t *testing.T) {
	r := newTracedRun(t, sampleAll)
	waiting := r.start("wait", `{}`)
	r.start("two", `{}`)
	starts := r.wantSpans("start wait root", "start two root")
	r.tick(30 * 24 * stream.MaxTraceAge)
	r.must(&command.Signal{Exec: waiting})
	r.complete(r.mustPoll("a"), `{}`)
	spans := r.wantSpans("task WAIT COMPLETED root collapsed link", "execution wait COMPLETED root collapsed link", "task a COMPLETED root link")
	traces := map[command.TraceID]bool{starts[0].Trace: true, starts[1].Trace: true}
	for i, x := range spans {
		if start := starts[i/2]; traces[x.Trace] || x.Links[0] != (state.SpanLink{Trace: start.Trace, Span: start.ID}) {
			t.Errorf("got %+v, want a new trace that links to %+v", x, start)
		}
		traces[x.Trace] = true
	}
}

// spanRun applies entries to one State without the checks of a twin, for long runs and allocation counts.
type spanRun struct {
	s     *state.State
	slot  uint64
	spans func([]state.Span)
}

func (r *spanRun) apply(bodies ...command.Body) *state.Applied {
	r.slot++
	e := &command.Entry{Time: r.s.Now + 1, Work: command.MaxWork, Offers: []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: r.slot}, Queue: "a", Worker: "w"}}}
	for _, b := range bodies {
		e.Commands = append(e.Commands, &command.Command{Body: b})
	}
	out := apply.Entry(r.s, r.s.Index+1, e)
	if r.spans != nil {
		r.spans(out.Spans)
	}
	return out
}

// finish starts an execution and completes its tasks of type a.
func (r *spanRun) finish(start *command.StartExecution) {
	for out := r.apply(start); len(out.Grants) > 0; {
		out = r.apply(&command.CompleteTask{Task: out.Grants[0].Task, Lease: out.Grants[0].Lease})
	}
}

func TestLongLoopGivesBoundedTraces(t *testing.T) {
	iterations := 50_000 // of two steps each
	if seed.Short(t) {
		iterations /= 10
	}
	sizes, unlinked, total := map[command.TraceID]int{}, 0, 0
	var start state.Span
	r := &spanRun{s: apply.NewState(1), spans: func(spans []state.Span) {
		for _, x := range spans {
			if x.Kind == stream.StartSpan {
				start = x
			} else if x.Trace != start.Trace && (len(x.Links) != 1 || x.Links[0].Span != start.ID) {
				unlinked++
			}
			sizes[x.Trace]++
			total++
		}
	}}
	r.apply(&command.PutDefinition{Source: []byte(looped)}, &command.SetTracing{TracingSettings: sampleAll})
	r.finish(&command.StartExecution{Name: "looped", Input: fmt.Appendf(nil, `{"n":%d}`, iterations)})
	if first := sizes[start.Trace]; total != 2*iterations+3 || first != stream.MaxTraceTasks+2 || len(sizes) != total-first+1 || unlinked > 0 {
		t.Errorf("got %d spans in %d traces, %d in the first and %d without a link", total, len(sizes), first, unlinked)
	}
}

func TestRestoredClustersShareNoTrace(t *testing.T) {
	traces := map[command.TraceID]bool{}
	for salt := range uint64(2) {
		r := newTracedRun(t, sampleAll)
		r.start("two", `{}`)
		traces[r.wantSpans("start two root")[0].Trace] = true
		r.must(&command.RaiseIncarnation{To: 2})
		if got := stream.TracingStatusOf(r.a); got != (stream.TracingStatus{Made: 1, Sent: 1}) {
			t.Errorf("got %+v after a restore, want no settings and no unsent span", got)
		}
		r.must(&command.SetTracing{TracingSettings: sampleAll, Salt: salt})
		r.complete(r.mustPoll("a"), `{}`)
		r.start("wait", `{}`)
		for _, x := range r.wantSpans("task a COMPLETED root link", "start wait root") {
			traces[x.Trace] = true
		}
	}
	if len(traces) != 5 {
		t.Errorf("got %d traces, want the original and two for each restored cluster", len(traces))
	}
}

func TestUnsampledExecutionsAddNoByteAndNoAllocation(t *testing.T) {
	measure := func(settings command.TracingSettings) (float64, store.Digest) {
		r := &spanRun{s: apply.NewState(1)}
		r.apply(&command.PutDefinition{Source: []byte(looped)}, &command.SetTracing{TracingSettings: settings})
		start := &command.StartExecution{Name: "looped", Input: []byte(`{"n":3}`)}
		return testing.AllocsPerRun(100, func() { r.finish(start) }), r.s.Log.Digest()
	}
	offAllocations, offRows := measure(command.TracingSettings{})
	if allocations, rows := measure(command.TracingSettings{On: true, ByParent: true}); allocations > offAllocations || rows != offRows {
		t.Errorf("got %v allocations and rows %v, want %v and %v as without tracing", allocations, rows, offAllocations, offRows)
	}
}

func TestTracingCommandsNeedTheirVersion(t *testing.T) {
	w := newTwin(t)
	wantRejected(t, w.do(&command.MarkSpansSent{Number: 1}), command.Conflict, "newest span")
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version11})
	wantRejected(t, w.do(&command.SetTracing{TracingSettings: sampleAll}), command.Conflict, "upgraded")
	wantRejected(t, w.do(&command.MarkSpansSent{}), command.Conflict, "upgraded")
}
