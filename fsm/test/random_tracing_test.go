package fsm_test

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// spanLedger checks the guarantees that hold for the spans of every history.
type spanLedger struct {
	made   uint64
	ids    map[command.SpanID]bool
	leases map[types.TaskID]command.SpanContext // the contexts that the workers of open attempts have
	ended  map[types.TaskID]state.Span          // the newest span of each task
}

// check verifies the spans of one entry. other is the result of the same entry on the second state machine.
func (l *spanLedger) check(t testing.TB, s *state.State, out, other *state.Applied) {
	t.Helper()
	if l.ids == nil {
		l.ended = map[types.TaskID]state.Span{}
		l.ids, l.leases, l.made = map[command.SpanID]bool{}, map[types.TaskID]command.SpanContext{}, s.SpansMade-uint64(len(out.Spans))
	}
	if l.made += uint64(len(out.Spans)); l.made != s.SpansMade || !reflect.DeepEqual(out.Spans, other.Spans) {
		t.Fatalf("index %d: %d spans are counted, %d were made; the machines made %+v and %+v", s.Index, s.SpansMade, l.made, out.Spans, other.Spans)
	}
	for _, e := range out.Events {
		if e.Kind == command.IncarnationRaised {
			clear(l.leases)
		}
	}
	if !stream.TracingIsOn(s) {
		clear(l.leases)
	}
	for _, x := range out.Spans {
		l.checkSpan(t, x)
	}
	for _, e := range out.Events {
		// A rerun repeats a span id if both attempts are leased in one millisecond, which needs a clock that stands still.
		if x := l.ended[types.TaskID{Exec: e.Exec, Serial: e.Serial}]; e.Kind == command.TaskReopened && x.Start == s.Now {
			delete(l.ids, x.ID)
		}
	}
	for id, c := range l.leases {
		if task, ok := s.Tasks.Get(id); !ok || !task.Open() {
			t.Fatalf("index %d: task %s has ended without the span %+v, which its worker has as a parent", s.Index, id, c)
		}
	}
	for _, g := range out.Grants {
		task, _ := s.Tasks.Get(g.Task)
		if !g.Context.Sampled || s.ExecOf(task).IsFunctionTask(task) {
			continue
		}
		unused := task.RareState().Returns == task.Polls-1 // No worker has begun the attempt, so no span has the earlier context as its parent.
		if before, ok := l.leases[g.Task]; ok && !unused && before != g.Context {
			t.Fatalf("index %d: task %s has the context %+v, and had %+v", s.Index, g.Task, g.Context, before)
		}
		l.leases[g.Task] = g.Context
	}
}

func (l *spanLedger) checkSpan(t testing.TB, x state.Span) {
	t.Helper()
	if l.ids[x.ID] || x.Trace == (command.TraceID{}) || x.Start == 0 || x.End < x.Start || x.Definition == "" {
		t.Fatalf("span is repeated or incomplete: %+v", x)
	}
	l.ids[x.ID] = true
	if x.Parent != (command.SpanID{}) && x.Parent != remoteCaller.Span && !l.ids[x.Parent] {
		t.Fatalf("span precedes its parent: %+v", x)
	}
	if x.Kind != stream.StartSpan && x.Parent == (command.SpanID{}) && (len(x.Links) == 0 || !l.ids[x.Links[len(x.Links)-1].Span] && !l.ids[x.Links[0].Span]) {
		t.Fatalf("root span has no link to a start span: %+v", x)
	}
	id := types.TaskID{Exec: x.Exec, Serial: x.Serial}
	if x.Kind == stream.TaskSpan {
		l.ended[id] = x
	}
	if c, ok := l.leases[id]; ok && x.Kind == stream.TaskSpan {
		if delete(l.leases, id); c.Trace != x.Trace || c.Span != x.ID {
			t.Fatalf("the worker had the context %+v, but the span is %+v", c, x)
		}
	}
}

// setUpTracing samples every execution in most histories.
func (c *chaos) setUpTracing() {
	if c.a.Since(command.Tracing) && c.tracer.IntN(5) > 0 {
		c.must(&command.SetTracing{TracingSettings: sampleAll, Salt: c.tracer.Uint64()})
	}
}

// addTracing gives some commands of an entry a caller, and sometimes adds a command of tracing.
func (c *chaos) addTracing(e *command.Entry) {
	r := c.tracer
	for i, cmd := range e.Commands {
		own := *cmd
		own.Caller = [...]*command.SpanContext{nil, nil, nil, &remoteCaller, &remoteCaller, {}, {Trace: remoteCaller.Trace, Span: remoteCaller.Span}}[r.IntN(7)]
		e.Commands[i] = &own
	}
	switch x := r.IntN(40); {
	case x == 0 && len(e.Commands) == 0:
		e.Commands = append(e.Commands, &command.Command{Body: randomTracing(r)})
	case x < 3 && !stream.TracingIsOn(c.a):
		e.Commands = append(e.Commands, &command.Command{Body: &command.SetTracing{TracingSettings: sampleAll, Salt: r.Uint64()}})
	case x < 6:
		e.Commands = append(e.Commands, &command.Command{Body: &command.MarkSpansSent{Number: r.Uint64N(c.a.SpansMade + 5)}})
	}
}

func randomTracing(r *rand.Rand) *command.SetTracing {
	return &command.SetTracing{TracingSettings: command.TracingSettings{On: r.IntN(3) > 0, ByParent: r.IntN(2) == 0, Threshold: command.SampleAll >> r.IntN(2)}, Salt: r.Uint64()}
}
