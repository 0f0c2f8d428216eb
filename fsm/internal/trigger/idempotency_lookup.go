package trigger

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// An event handler or a schedule starts executions without a proposer that could look up a key in the
// archive first. When it needs such a lookup, it changes nothing and waits in State. The leader finds
// it with PendingKeys, and answers with ResolveKeys.

// maxDeferredRuns bounds the runs of one schedule that wait. Later ones are recorded as failed.
const maxDeferredRuns = 4 * command.MaxPlanned

// deferDelivery lets a handler wait with a message for the key that it has just missed. The handler
// performs all its actions at once, so it also needs the keys that it missed before.
func deferDelivery(s *state.State, d *state.Delivery, name string) {
	x, _ := s.Receivers.Get(state.ReceiverKey{List: state.ReceiveHandler, Name: name})
	row := begun(s, d, x.Handler, 0)
	row.Revision, row.Keys = x.Revision, d.Keys
	if !slices.Contains(row.Keys, s.Scratch.Unsearched) {
		row.Keys = append(slices.Clip(row.Keys), s.Scratch.Unsearched)
	}
	s.Handled.Put(state.HandledKey{List: state.HandledLookup, Message: d.Number, Handler: name}, row)
	m, _ := s.Published.Get(d.Number)
	m.Left++
	s.Published.Put(d.Number, m)
	s.Out.KeysPending = true
}

// deferRun lets a run of a schedule wait for the key that it has just missed, unless too many wait.
func deferRun(s *state.State, name string, o command.Occurrence) bool {
	d, _ := s.DeferredRuns.Get(name)
	if len(d.Runs) >= maxDeferredRuns {
		return false
	}
	s.DeferredRuns.Put(name, state.DeferredRuns{Key: s.Scratch.Unsearched, Runs: append(slices.Clip(d.Runs), o)})
	s.Out.KeysPending = true
	return true
}

// PendingKeys implements View.PendingKeys.
func PendingKeys(s *state.State) iter.Seq[state.StartKey] {
	return func(yield func(state.StartKey) bool) {
		for _, d := range s.DeferredRuns.All() {
			if !yield(d.Key) {
				return
			}
		}
		for _, row := range s.Handled.From(state.HandledKey{List: state.HandledLookup}) {
			for _, key := range row.Keys {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// ResolveKeys continues the schedules and handlers that waited for the lookup of an idempotency key in the archive.
func ResolveKeys(s *state.State, c *command.ResolveKeys) (command.Result, *command.Rejection) {
	s.Scratch.Holders, s.Scratch.HoldersAt = c.Holders, c.At
	answered := func(key state.StartKey) bool {
		term := key.Term()
		return slices.ContainsFunc(c.Holders, func(h command.KeyHolder) bool { return h.Key == term })
	}
	var schedules []string
	for name, d := range s.DeferredRuns.All() {
		if len(schedules) < command.MaxKeyLookups && answered(d.Key) {
			schedules = append(schedules, name)
		}
	}
	var deliveries []state.HandledKey
	for k, row := range s.Handled.From(state.HandledKey{List: state.HandledLookup}) {
		if len(deliveries) == command.MaxKeyLookups {
			break
		}
		if answered(row.Keys[0]) {
			deliveries = append(deliveries, k)
		}
	}
	for i, name := range schedules {
		if i == 0 || s.Scratch.Steps > 0 {
			resumeRuns(s, name)
		}
	}
	for i, k := range deliveries {
		if i == 0 || s.Scratch.Steps > 0 {
			resumeDelivery(s, k)
		}
	}
	for range PendingKeys(s) {
		s.Out.KeysPending = true
		break
	}
	return command.Result{}, nil
}

func resumeDelivery(s *state.State, k state.HandledKey) {
	row, _ := s.Handled.Get(k)
	s.Spend(1)
	continueDelivery(s, k, row, judged{Verdict: state.VerdictYes})
}

func resumeRuns(s *state.State, name string) {
	d, _ := s.DeferredRuns.Get(name)
	s.DeferredRuns.Drop(name)
	x, ok := s.Schedules.Get(name)
	if !ok || x.Paused {
		return
	}
	x = s.Schedules.Mut(x)
	for _, o := range d.Runs {
		s.Spend(1)
		x = meet(s, x, o)
	}
}
