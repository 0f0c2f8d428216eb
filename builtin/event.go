package builtin

import (
	"context"
	"log/slog"

	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

// publishRoom is how many messages a node publishes at once for steps. They wait for
// brokers most of the time.
const publishRoom = 128

// Sinks is the kind of EVENT steps whose sink is outside of the cluster.
func Sinks(p *broker.Publisher, views Views, log *slog.Logger) Kind {
	s := &sinks{publisher: p, views: views, log: log}
	return Kind{Queues: []fsm.Queue{"$event"}, Room: publishRoom, Renew: true, Do: s.do, Failure: failTask}
}

// sinks publishes what EVENT steps say.
type sinks struct {
	publisher *broker.Publisher
	views     Views
	log       *slog.Logger
}

func (s *sinks) do(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	v, filled, err := completeAt(ctx, s.views, l)
	if err != nil {
		s.log.Debug("failed to publish an event", "task", l.Task.String(), "err", err)
		return nil, false
	}
	sink, named := readFields(filled.Input).text("sink"), readFields(l.Input).text("sink")
	m := redact.New(filled.Secrets).Strict()
	if _, err := broker.ParseSink(sink); err != nil {
		return failTask(l, "Error loading queue:"+named+". "+m.Text(err.Error())+"; tasks can also use the sink conductor"), true
	}
	went := expr.AppendString(nil, named)
	body := expr.SetKey(v.Said(l.Task, filled.Input), "event_produced", went)
	err = s.publisher.Publish(ctx, sink, broker.Message{ID: v.MessageID(l.Task), Key: l.Task.String(), Headers: withTraceHeaders(nil, l.Context), Body: body})
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, false
	case err != nil:
		return failTask(l, "Failed to publish to "+named+": "+m.Text(err.Error())), true
	}
	// The output names secrets as the input does, and holds none.
	output := expr.SetKey(v.Said(l.Task, l.Input), "event_produced", went)
	return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease, Output: output}, true
}
