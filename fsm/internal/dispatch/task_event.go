package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// maxToldBytes limits the total payload size of the events for one state change. An event whose payload does not fit is
// emitted without it.
const maxToldBytes = 16 << 10

// EmitStateChange emits the events that a step's definition has for a change of a task's state.
func EmitStateChange(s *state.State, on def.State, t *state.Task) {
	if on == 0 {
		return
	}
	e := s.ExecOf(t)
	events := s.NodeOf(e, t.Node).OnState
	if len(events) == 0 {
		return
	}
	b, left := expr.Budget{Steps: state.MaxToldSteps}, maxToldBytes
	for _, change := range def.States() {
		for i := range events {
			if on&change&events[i].On == 0 {
				continue
			}
			payload, err := render.EvaluateWithin(s, e, t, events[i].Payload, &b)
			if err != nil || len(payload) > left {
				payload = nil
			}
			left -= len(payload)
			s.Emit(command.Event{Kind: command.TaskStateChanged, Exec: e.ID, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t), Task: t.Status,
				Retry: t.Retry, Told: &command.Told{On: change.String(), Type: events[i].Type, Payload: payload}})
		}
	}
}
