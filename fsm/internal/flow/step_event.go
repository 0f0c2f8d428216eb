package flow

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

func publishesHere(t *state.Task, n *def.Node) bool {
	if n.Type != "EVENT" {
		return false
	}
	sink, _ := render.TextInput(t, "sink")
	return strings.HasPrefix(sink, "conductor")
}

// publishByTask publishes what an EVENT record says. The record's output is the same,
// and where it went.
func publishByTask(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	sink, _ := render.TextInput(t, "sink")
	p := s.PlanOf(r.E)
	to, rest, more := strings.Cut(sink, ":")
	switch {
	case to != "conductor" || more && rest == "":
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("Invalid / Unsupported sink specified: ", sink))
		return
	case !more:
		rest = t.Ref // the same in every iteration
	}
	sink = command.Join("conductor:", p.Name, ":", rest)
	if len(sink) > command.MaxName {
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("Invalid / Unsupported sink specified: it has more than ", command.Itoa(command.MaxName), " bytes"))
		return
	}
	said := EventPayload(s, r.E, t.Input.Bytes())
	out := expr.SetKey(said, "event_produced", expr.AppendString(nil, sink))
	if s.Since(command.Version2) { // version 1 left out where the message went
		said = out
	}
	Publish(s, state.Published{Event: sink, ID: t.ID.String(), Payload: state.RawData(said), Own: true, Origin: stream.MessageOrigin(s, r.E.Origin(t.ID.Serial))})
	if !n.Async {
		CompleteInline(s, r, t, out)
		return
	}
	t = s.Tasks.Mut(t)
	t.Output = state.RawData(out)
	EmitTask(s, command.TaskProgressed, t)
}

// EventPayload is what an EVENT publishes: its input, with what names its execution.
func EventPayload(s *state.State, e *state.Execution, input []byte) []byte {
	p := s.PlanOf(e)
	for _, fact := range []struct {
		key   string
		value []byte
	}{
		{"workflowInstanceId", expr.AppendString(nil, e.ID.String())},
		{"workflowType", expr.AppendString(nil, p.Name)},
		{"workflowVersion", command.AppendInt(nil, int64(p.Version))},
		{"correlationId", render.QuotedUnless(e.Corr == "", e.Corr).AppendJSON(nil)},
		{"taskToDomain", render.DomainsJSON(e.Domains)},
	} {
		input = expr.SetKey(input, fact.key, fact.value)
	}
	return input
}

// Publish lets the handlers of an event act on a message, and gives its number.
func Publish(s *state.State, m state.Published) uint64 {
	s.NextMessage++
	m.At, m.Left = s.Now, 1
	s.Published.Put(s.NextMessage, m)
	s.Emit(command.Event{Kind: command.MessagePublished, Ref: m.Event})
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemDeliver, Message: s.NextMessage})
	return s.NextMessage
}

// SettlePublished takes back n of what was left to do with a message. With the last
// its payload goes, and all of it if nobody can publish it again.
func SettlePublished(s *state.State, number uint64, n uint32) {
	m, ok := s.Published.Get(number)
	if !ok { // a day has passed
		return
	}
	if m.Left -= n; m.Left > 0 {
		s.Published.Put(number, m)
		return
	}
	m.Payload, m.Origin = state.Data{}, nil
	if m.Own {
		s.Published.Drop(number)
	} else {
		s.Published.Put(number, m)
	}
}
