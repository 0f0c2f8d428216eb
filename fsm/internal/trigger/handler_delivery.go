package trigger

import (
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// DeliverMore gives a message to handlers of its event, in the order of their names, and
// then to the steps that wait for what a webhook brings. One handler does all that it does
// at once: its actions are bounded in number, and each leaves to the agenda what goes
// beyond the budget.
func DeliverMore(s *state.State, i state.Item) (again bool) {
	m, ok := s.Published.Get(i.Message)
	if !ok { // a day has passed
		return false
	}
	d := &state.Delivery{S: s, Published: m, Number: i.Message}
	for s.Scratch.Steps > 0 && i.Done == 0 {
		name, ok := NextHandler(s, m.Event, i.Cursor)
		if !ok {
			i.Done, i.Cursor = 1, ""
			break
		}
		i.Cursor = command.Join(name, "\x00") // the least name behind it
		if _, fault := s.Guarded(func() *command.Rejection { consider(s, d, name); return nil }); fault {
			keepHandled(s, i.Message, name, 0, failedAction(state.Handled{At: s.Now, Event: m.Event, ID: m.ID}, s.StoredMessage(flow.InternalError())))
		}
	}
	if i.Done > 0 && (!strings.HasPrefix(m.Event, WebhookEventPrefix) || wakeMore(s, d, &i)) {
		flow.SettlePublished(s, i.Message, 1)
		return false
	}
	s.Push(i)
	return true
}

// NextHandler returns the first handler of an event whose name is not less than from.
func NextHandler(s *state.State, event, from string) (name string, ok bool) {
	for k := range s.Receivers.From(state.ReceiverKey{List: state.ReceiveEvent, Event: event, Name: from}) {
		return k.Name, k.List == state.ReceiveEvent && k.Event == event
	}
	return "", false
}

// consider lets a handler judge a message, and act on it.
func consider(s *state.State, d *state.Delivery, name string) {
	s.Spend(1)
	x, _ := s.Receivers.Get(state.ReceiverKey{List: state.ReceiveHandler, Name: name})
	if !x.Handler.Active {
		return
	}
	a := EvaluateCondition(s, d, x.Handler)
	if a.Verdict == state.VerdictAsked {
		row := begun(s, d, x.Handler, 0)
		row.Revision = x.Revision
		s.Handled.Put(state.HandledKey{List: state.HandledAsked, Message: d.Number, Handler: name}, row)
		m, _ := s.Published.Get(d.Number)
		m.Left++
		s.Published.Put(d.Number, m)
		s.Emit(command.Event{Kind: command.ConditionAsked, Ref: name})
		return
	}
	decided(s, d, x.Handler, a)
}

// judged is what is known of a condition.
type judged struct {
	Verdict state.Verdict // state.VerdictNone: it failed
	failure string
}

// EvaluateCondition evaluates the condition of a handler for a message. The verdict is state.VerdictAsked if the
// condition needs a script engine.
func EvaluateCondition(s *state.State, d *state.Delivery, h *def.EventHandler) judged {
	if h.Condition == "" {
		return judged{Verdict: state.VerdictYes}
	}
	s.Spend(len(d.Plain()) / state.PayloadUnit)
	if h.Evaluator == def.ByParam {
		v, _ := expr.Get(whole(d), h.Condition)
		return judged{Verdict: flow.VerdictOf(flow.Truth(v))}
	}
	if h.Script == nil {
		return judged{Verdict: state.VerdictAsked}
	}
	budget := expr.Budget{Steps: expr.MaxEvalSteps, Exact: s.Since(command.Version2)}
	result, err := h.Script.Eval(expr.Raw(whole(d)), &budget)
	s.Spend((expr.MaxEvalSteps - budget.Steps) / 1024)
	var thrown *expr.ScriptError
	switch {
	case err == nil:
		return judged{Verdict: flow.VerdictOf(result.Truth())}
	case errors.As(err, &thrown):
		return judged{failure: flow.ThrownOutcome(thrown).ScriptError()}
	}
	return judged{Verdict: state.VerdictAsked}
}

// decided does what a handler does on a message that has been judged.
func decided(s *state.State, d *state.Delivery, h *def.EventHandler, a judged) {
	switch a.Verdict {
	case state.VerdictYes:
		before := s.Save()
		for i := range h.Actions {
			if !act(s, d, h, i) {
				s.Rollback(before)
				deferDelivery(s, d, h.Name)
				return
			}
		}
	case state.VerdictNo:
		row := begun(s, d, h, 0)
		row.Status = state.HandledSkipped
		keepHandled(s, d.Number, h.Name, 0, row)
	default:
		keepHandled(s, d.Number, h.Name, 0, failedAction(begun(s, d, h, 0), a.failure))
	}
}

// AnswerCondition applies the leader's result for a condition, and continues the handler that waited for it. It ignores
// a repeated or outdated result.
func AnswerCondition(s *state.State, c *command.AnswerCondition) (command.Result, *command.Rejection) {
	key := state.HandledKey{List: state.HandledAsked, Message: c.Number, Handler: c.Handler}
	row, ok := s.Handled.Get(key)
	if !ok || row.Revision != c.Revision {
		return command.Result{Repeated: true}, nil
	}
	a := judged{Verdict: flow.VerdictOf(c.Holds)}
	if c.Failure != command.JobDone {
		a = judged{failure: flow.JobOutcome{Failure: c.Failure, Message: c.Message, Line: c.Line}.ScriptError()}
	}
	continueDelivery(s, key, row, a)
	return command.Result{}, nil
}

// continueDelivery lets a handler that has waited with a message act on the verdict of its condition.
func continueDelivery(s *state.State, key state.HandledKey, row state.Handled, a judged) {
	s.Handled.Drop(key)
	x, known := s.Receivers.Get(state.ReceiverKey{List: state.ReceiveHandler, Name: key.Handler})
	m, kept := s.Published.Get(key.Message)
	d, revision := &state.Delivery{S: s, Published: m, Number: key.Message, Keys: row.Keys}, row.Revision
	row.Revision, row.Keys = 0, nil
	switch {
	case !known, !x.Handler.Active:
		row.Status, row.Output = state.HandledSkipped, textOutput("reason", "the event handler acts no more")
		keepHandled(s, key.Message, key.Handler, 0, row)
	case !kept && key.List == state.HandledLookup:
		keepHandled(s, key.Message, key.Handler, 0, failedAction(row, command.Join("the ", flow.ExecutionKeyTerm(s), " could not be looked up in the archive within a day")))
	case !kept:
		keepHandled(s, key.Message, key.Handler, 0, failedAction(row, "the condition was not judged within a day"))
	case x.Revision != revision: // it has changed since: as if the message came now
		d.Keys = nil
		consider(s, d, key.Handler)
	default:
		decided(s, d, x.Handler, a)
	}
	flow.SettlePublished(s, key.Message, 1)
}

// MaxHandled bounds the records of what handlers did; the oldest go first.
const MaxHandled = 100_000

// keepHandled keeps a record, in place of the oldest when there are too many.
func keepHandled(s *state.State, message uint64, handler string, action int, x state.Handled) {
	s.Handled.Put(state.HandledKey{List: state.HandledDone, Message: message, Handler: handler, Action: uint32(action)}, x)
	if s.Handled.Len()-Undecided(s) > MaxHandled {
		k, _, _ := s.Handled.Min()
		s.Handled.Drop(k)
	}
	s.Emit(command.Event{Kind: command.MessageHandled, Ref: handler, Reason: x.Status.String()})
}

// Undecided counts the conditions that are being judged.
func Undecided(s *state.State) int {
	t := s.Handled
	return t.Rank(state.HandledKey{List: state.HandledEnd}) - t.Rank(state.HandledKey{List: state.HandledAsked})
}

// whole is the payload with every text that holds a document replaced by that.
func whole(d *state.Delivery) []byte {
	if d.Expanded == nil {
		d.Expanded = d.S.ExpandedMessage(d.Plain())
	}
	return d.Expanded
}

// begun is the record of an action before anything is known of it.
func begun(s *state.State, d *state.Delivery, h *def.EventHandler, action int) state.Handled {
	return state.Handled{At: s.Now, Event: d.Event, ID: d.ID, Action: h.Actions[action].Kind, Status: state.HandledInProgress}
}
