package trigger

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// A WAIT_FOR_WEBHOOK record stands under the paths of its matches and a sum of what they
// have to lead to. A delivery is looked at once for each set of paths that somebody waits
// with, and so finds those that it is for without asking the others.

// WebhookEventPrefix precedes the name of the webhook in the event of a webhook delivery.
const WebhookEventPrefix = "webhook:"

// wakeMore ends the records that a delivery is for, one set of paths after the other. The
// item has how far it is: the paths, and of those that fit the last. It reports whether
// all are through.
func wakeMore(s *state.State, d *state.Delivery, i *state.Item) (done bool) {
	for s.Scratch.Steps > 0 {
		k, _, ok := NextWebhookWait(s, state.HookKey{Paths: i.Cursor})
		if !ok {
			return true
		}
		if k.Paths != i.Cursor {
			i.Cursor, i.Exec, i.Serial = k.Paths, types.ExecID{}, 0
		}
		if wakeAll(s, d, i) {
			i.Cursor = command.Join(k.Paths, "\x00") // the least behind it
		}
	}
	return false
}

// wakeAll does so for the paths at hand.
func wakeAll(s *state.State, d *state.Delivery, i *state.Item) (done bool) {
	l := state.Subscription{Paths: i.Cursor, Values: EvaluatePaths(s, i.Cursor, d.Plain())}
	for s.Scratch.Steps > 0 {
		from := l.Key(types.TaskID{Exec: i.Exec, Serial: i.Serial + 1})
		k, since, ok := NextWebhookWait(s, from)
		if !ok || k.Paths != from.Paths || k.Sum != from.Sum {
			return true
		}
		i.Exec, i.Serial = k.Task.Exec, k.Task.Serial
		s.Spend(1)
		if since < d.Number {
			wake(s, d, k.Task, l.Values)
		}
	}
	return false
}

// wake ends one record with a delivery, if it is for it. Its sum says so already, but sums
// can be made to be equal.
func wake(s *state.State, d *state.Delivery, id types.TaskID, values string) {
	t, _ := s.Tasks.Get(id)
	e := s.ExecOf(t)
	if l, _ := state.SubscriptionOf(t.Input.Bytes()); l.Values != values || e.Over(t) || !WebhookAccepts(s, d, e) {
		return
	}
	output := d.Plain()
	if expr.KindOf(output) != expr.Map {
		output = append(append([]byte(`{"body":`), output...), '}')
	}
	stream.ActForSender(s, &d.Published)
	defer stream.ClearCaller(s)
	_, fault := s.Guarded(func() *command.Rejection {
		p := state.Report{Status: types.TaskStatusCompleted, Output: output, Unfenced: true}
		if registry.QueueOutputCheck(s, t, &p, false) {
			return nil
		}
		_, rej := flow.ApplyReport(s, t, p)
		return rej
	})
	if fault {
		dispatch.Quarantine(s, e.ID)
	}
}

// WebhookAccepts reports whether the webhook of a delivery applies to the definition of e. An unknown webhook applies
// to all definitions.
func WebhookAccepts(s *state.State, d *state.Delivery, e *state.Execution) bool {
	x, ok := s.Receivers.Get(state.ReceiverKey{List: state.ReceiveWebhook, Name: strings.TrimPrefix(d.Event, WebhookEventPrefix)})
	p := s.PlanOf(e)
	return !ok || x.Webhook.Receives(p.Name, p.Version)
}

// EvaluatePaths returns the values that a JSON array of paths selects in a payload, one per line. It returns "" if a
// path is invalid or the evaluation exceeds its budget. No subscription matches that result.
func EvaluatePaths(s *state.State, paths string, payload []byte) string {
	var values []byte
	budget := expr.Budget{Steps: expr.MaxEvalSteps}
	defer func() { s.Spend(1 + (expr.MaxEvalSteps-budget.Steps)/1024 + len(values)/state.PayloadUnit) }()
	for quoted := range expr.Elements([]byte(paths)) {
		text, _ := expr.Unquote(quoted)
		path, err := expr.ParsePath(text)
		if err != nil {
			return ""
		}
		v, err := path.Eval(expr.Raw(payload), &budget)
		if err != nil {
			return ""
		}
		values = append(state.AppendAlike(values, v.AppendJSON(nil)), '\n')
	}
	return string(values)
}

// NextWebhookWait returns the first entry of the WAIT_FOR_WEBHOOK index whose key is not less than from. The task
// receives only messages whose number is greater than the returned number.
func NextWebhookWait(s *state.State, from state.HookKey) (state.HookKey, uint64, bool) {
	for k, since := range s.Hooks.From(from) {
		return k, since, true
	}
	return state.HookKey{}, 0, false
}
