package fsm

import (
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// delivery is a message on its way to handlers.
type delivery struct {
	published
	number   uint64
	expanded []byte // the payload with the documents in its texts; made when it is needed
	s        *State
	keys     []StartKey // that the handler at hand has waited for
}

// plain is the payload as it came.
func (d *delivery) plain() []byte { return d.payload.given() }

// whole is the payload with every text that holds a document replaced by that.
func (d *delivery) whole() []byte {
	if d.expanded == nil {
		d.expanded = d.s.unfolded(d.plain())
	}
	return d.expanded
}

// deliverMore gives a message to handlers of its event, in the order of their names, and
// then to the steps that wait for what a webhook brings. One handler does all that it does
// at once: its actions are bounded in number, and each leaves to the agenda what goes
// beyond the budget.
func (s *State) deliverMore(i item) (again bool) {
	m, ok := s.published.Get(i.message)
	if !ok { // a day has passed
		return false
	}
	d := &delivery{s: s, published: m, number: i.message}
	for s.scratch.steps > 0 && i.done == 0 {
		name, ok := s.nextHandler(m.event, i.cursor)
		if !ok {
			i.done, i.cursor = 1, ""
			break
		}
		i.cursor = join(name, "\x00") // the least name behind it
		if _, fault := s.guarded(func() *Rejection { s.consider(d, name); return nil }); fault {
			s.keepHandled(i.message, name, 0, handled{at: s.now, event: m.event, id: m.id}.failed(s.storedMessage(internalError())))
		}
	}
	if i.done > 0 && (!strings.HasPrefix(m.event, webhookEvent) || s.wakeMore(d, &i)) {
		s.settlePublished(i.message, 1)
		return false
	}
	s.push(i)
	return true
}

func (s *State) nextHandler(event, from string) (name string, ok bool) {
	for k := range s.receivers.From(receiverKey{list: receiveEvent, event: event, name: from}) {
		return k.name, k.list == receiveEvent && k.event == event
	}
	return "", false
}

// consider lets a handler judge a message, and act on it.
func (s *State) consider(d *delivery, name string) {
	s.spend(1)
	x, _ := s.receivers.Get(receiverKey{list: receiveHandler, name: name})
	if !x.handler.Active {
		return
	}
	a := s.decide(d, x.handler)
	if a.verdict == verdictAsked {
		row := s.begun(d, x.handler, 0)
		row.revision = x.revision
		s.handled.Put(handledKey{list: handledAsked, message: d.number, handler: name}, row)
		m, _ := s.published.Get(d.number)
		m.left++
		s.published.Put(d.number, m)
		s.emit(Event{Kind: ConditionAsked, Ref: name})
		return
	}
	s.decided(d, x.handler, a)
}

// judged is what is known of a condition.
type judged struct {
	verdict verdict // verdictNone: it failed
	failure string
}

// decide judges the condition of a handler, if that takes no engine.
func (s *State) decide(d *delivery, h *def.EventHandler) judged {
	if h.Condition == "" {
		return judged{verdict: verdictYes}
	}
	s.spend(len(d.plain()) / payloadUnit)
	if h.Evaluator == def.ByParam {
		v, _ := expr.Get(d.whole(), h.Condition)
		return judged{verdict: verdictOf(Truth(v))}
	}
	if h.Script == nil {
		return judged{verdict: verdictAsked}
	}
	budget := expr.Budget{Steps: expr.MaxEvalSteps, Exact: s.since(Version2)}
	result, err := h.Script.Eval(expr.Raw(d.whole()), &budget)
	s.spend((expr.MaxEvalSteps - budget.Steps) / 1024)
	var thrown *expr.ScriptError
	switch {
	case err == nil:
		return judged{verdict: verdictOf(result.Truth())}
	case errors.As(err, &thrown):
		return judged{failure: threw(thrown).scriptError()}
	}
	return judged{verdict: verdictAsked}
}

// decided does what a handler does on a message that has been judged.
func (s *State) decided(d *delivery, h *def.EventHandler, a judged) {
	switch a.verdict {
	case verdictYes:
		before := s.save()
		for i := range h.Actions {
			if !s.act(d, h, i) {
				s.rollback(before)
				s.deferDelivery(d, h.Name)
				return
			}
		}
	case verdictNo:
		row := s.begun(d, h, 0)
		row.status = HandledSkipped
		s.keepHandled(d.number, h.Name, 0, row)
	default:
		s.keepHandled(d.number, h.Name, 0, s.begun(d, h, 0).failed(a.failure))
	}
}
