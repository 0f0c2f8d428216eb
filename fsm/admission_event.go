package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// awaitsEvent reports whether an event would end an open task, either as a webhook delivery or through a handler.
// It returns false if the search exceeds the budget of one command.
func (v View) awaitsEvent(c *PublishEvent) bool {
	of := stateOf(v)
	s := &State{tables: of.tables, scalars: of.scalars, log: of.log} // Evaluations change the budget, and a View is shared.
	s.scratch.steps = MaxSteps
	d := &delivery{s: s, published: published{event: c.Event, id: c.ID, payload: raw(payloadOf(s.unmarked(c.Payload)))}}
	for name, ok := s.nextHandler(c.Event, ""); ok && s.scratch.steps > 0; name, ok = s.nextHandler(c.Event, join(name, "\x00")) {
		s.spend(1)
		if x, _ := s.receivers.Get(receiverKey{list: receiveHandler, name: name}); x.handler.Active && s.handlerEndsTask(d, x.handler) {
			return true
		}
	}
	return strings.HasPrefix(c.Event, webhookEvent) && s.matchesWebhookWait(d)
}

// handlerEndsTask reports whether a handler would complete or fail an open task. A condition that needs the script
// engine counts as true.
func (s *State) handlerEndsTask(d *delivery, h *def.EventHandler) bool {
	for i := range h.Actions {
		a := &h.Actions[i]
		if a.Kind != "complete_task" && a.Kind != "fail_task" {
			continue
		}
		body, rej := s.fill(d, a)
		update := &UpdateTask{Status: TaskStatusCompleted}
		if q := (&request{in: body, of: a.Kind}); rej == nil && q.addressTask(update) && (View{s}).Awaits(update) {
			verdict := s.decide(d, h).verdict
			return verdict == verdictYes || verdict == verdictAsked
		}
	}
	return false
}

// matchesWebhookWait reports whether a delivery matches an open WAIT_FOR_WEBHOOK task.
func (s *State) matchesWebhookWait(d *delivery) bool {
	for group, _, ok := s.nextHook(hookKey{}); ok && s.scratch.steps > 0; group, _, ok = s.nextHook(hookKey{paths: join(group.paths, "\x00")}) {
		l := subscription{paths: group.paths, values: s.leadTo(group.paths, d.plain())}
		from := l.key(TaskID{})
		for k := range s.hooks.From(from) {
			if s.spend(1); k.paths != from.paths || k.sum != from.sum || s.scratch.steps <= 0 {
				break
			}
			if t, _ := s.tasks.Get(k.task); !s.execOf(t).over(t) && s.receives(d, s.execOf(t)) {
				return true
			}
		}
	}
	return false
}
