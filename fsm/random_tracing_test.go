package fsm

import (
	"math/rand/v2"
	"reflect"
	"testing"
)

// spanLedger checks the guarantees that hold for the spans of every history.
type spanLedger struct {
	made   uint64
	ids    map[SpanID]bool
	leases map[TaskID]SpanContext // the contexts that the workers of open attempts have
	ended  map[TaskID]Span        // the newest span of each task
}

// check verifies the spans of one entry. other is the result of the same entry on the second state machine.
func (l *spanLedger) check(t testing.TB, s *State, out, other *Applied) {
	t.Helper()
	if l.ids == nil {
		l.ended = map[TaskID]Span{}
		l.ids, l.leases, l.made = map[SpanID]bool{}, map[TaskID]SpanContext{}, s.spansMade-uint64(len(out.Spans))
	}
	if l.made += uint64(len(out.Spans)); l.made != s.spansMade || !reflect.DeepEqual(out.Spans, other.Spans) {
		t.Fatalf("index %d: %d spans are counted, %d were made; the machines made %+v and %+v", s.index, s.spansMade, l.made, out.Spans, other.Spans)
	}
	for _, e := range out.Events {
		if e.Kind == IncarnationRaised {
			clear(l.leases)
		}
	}
	if !s.tracingIsOn() {
		clear(l.leases)
	}
	for _, x := range out.Spans {
		l.checkSpan(t, x)
	}
	for _, e := range out.Events {
		// A rerun repeats a span id if both attempts are leased in one millisecond, which needs a clock that stands still.
		if x := l.ended[TaskID{Exec: e.Exec, Serial: e.Serial}]; e.Kind == TaskReopened && x.Start == s.now {
			delete(l.ids, x.ID)
		}
	}
	for id, c := range l.leases {
		if task, ok := s.tasks.Get(id); !ok || !task.open() {
			t.Fatalf("index %d: task %s has ended without the span %+v, which its worker has as a parent", s.index, id, c)
		}
	}
	for _, g := range out.Grants {
		task, _ := s.tasks.Get(g.Task)
		if !g.Context.Sampled || s.execOf(task).isFunctionTask(task) {
			continue
		}
		if before, ok := l.leases[g.Task]; ok && before != g.Context {
			t.Fatalf("index %d: task %s has the context %+v, and had %+v", s.index, g.Task, g.Context, before)
		}
		l.leases[g.Task] = g.Context
	}
}

func (l *spanLedger) checkSpan(t testing.TB, x Span) {
	t.Helper()
	if l.ids[x.ID] || x.Trace == (TraceID{}) || x.Start == 0 || x.End < x.Start || x.Definition == "" {
		t.Fatalf("span is repeated or incomplete: %+v", x)
	}
	l.ids[x.ID] = true
	if x.Parent != (SpanID{}) && x.Parent != remoteCaller.Span && !l.ids[x.Parent] {
		t.Fatalf("span precedes its parent: %+v", x)
	}
	if x.Kind != StartSpan && x.Parent == (SpanID{}) && (len(x.Links) == 0 || !l.ids[x.Links[len(x.Links)-1].Span] && !l.ids[x.Links[0].Span]) {
		t.Fatalf("root span has no link to a start span: %+v", x)
	}
	id := TaskID{Exec: x.Exec, Serial: x.Serial}
	if x.Kind == TaskSpan {
		l.ended[id] = x
	}
	if c, ok := l.leases[id]; ok && x.Kind == TaskSpan {
		if delete(l.leases, id); c.Trace != x.Trace || c.Span != x.ID {
			t.Fatalf("the worker had the context %+v, but the span is %+v", c, x)
		}
	}
}

// setUpTracing samples every execution in most histories.
func (c *chaos) setUpTracing() {
	if c.a.since(Tracing) && c.tracer.IntN(5) > 0 {
		c.must(&SetTracing{TracingSettings: sampleAll, Salt: c.tracer.Uint64()})
	}
}

// addTracing gives some commands of an entry a caller, and sometimes adds a command of tracing.
func (c *chaos) addTracing(e *Entry) {
	r := c.tracer
	for i, command := range e.Commands {
		own := *command
		own.Caller = [...]*SpanContext{nil, nil, nil, &remoteCaller, &remoteCaller, {}, {Trace: remoteCaller.Trace, Span: remoteCaller.Span}}[r.IntN(7)]
		e.Commands[i] = &own
	}
	switch x := r.IntN(40); {
	case x == 0 && len(e.Commands) == 0:
		e.Commands = append(e.Commands, &Command{Body: randomTracing(r)})
	case x < 3 && !c.a.tracingIsOn():
		e.Commands = append(e.Commands, &Command{Body: &SetTracing{TracingSettings: sampleAll, Salt: r.Uint64()}})
	case x < 6:
		e.Commands = append(e.Commands, &Command{Body: &MarkSpansSent{Number: r.Uint64N(c.a.spansMade + 5)}})
	}
}

func randomTracing(r *rand.Rand) *SetTracing {
	return &SetTracing{TracingSettings: TracingSettings{On: r.IntN(3) > 0, ByParent: r.IntN(2) == 0, Threshold: SampleAll >> r.IntN(2)}, Salt: r.Uint64()}
}
