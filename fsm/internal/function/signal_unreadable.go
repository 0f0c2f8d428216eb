package function

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The wait of a forward-only function keeps the signals that its code has rejected, because the code may be wrong. It offers
// them again, by returning them to the inbox, after the resolution AGAIN. An overdue wait also does so periodically and after
// a retry. Any other offer could deliver a signal twice, because the senders of released programs send it again after the fix.

const (
	// maxUnreadable limits the kept signals of one wait, because each offer replays the function once for each of them.
	maxUnreadable = 16
	// The delay before a periodic offer is an eighth of the time for which the wait has been overdue, within these limits.
	minOfferDelay types.Millis = 5000
	maxOfferDelay types.Millis = 300_000
)

func keepsSignals(s *state.State, e *state.Execution) bool {
	return e.ForwardOnly() && s.Since(command.PayloadsAreDeclared)
}

// changeUnreadable changes a copy of the unreadable signals of the wait t.
func changeUnreadable(s *state.State, t *state.Task, change func(*state.UnreadableSignals)) {
	x := s.CallOf(t).Call.Unreadable()
	x.Kept = slices.Clone(x.Kept)
	change(&x)
	flow.ChangeReception(s, t, func(r *state.Reception) { r.Unreadable = &x })
}

// keepUnreadable keeps the signal that the attempt t has received. It reports whether that was an offer of an earlier
// attempt's signal. It must run before the signal's key is released.
func keepUnreadable(s *state.State, e *state.Execution, t *state.Task, reason string) (offered bool) {
	kept := state.UnreadableSignal{Number: s.CallOf(t).Call.Signal, Attempt: t.ID.Serial}
	kept.Key = string(signalKeyOf(e, kept.Number))
	noteUnreadable(s, e, t, reason)
	changeUnreadable(s, t, func(x *state.UnreadableSignals) {
		same := slices.IndexFunc(x.Kept, func(other state.UnreadableSignal) bool {
			return other.Number == kept.Number || kept.Key != "" && other.Key != "" && other.Key[:signalKeyPrefix] == kept.Key[:signalKeyPrefix]
		})
		switch {
		case same >= 0 && x.Kept[same].Number == kept.Number:
			x.Kept[same].Offered, offered = false, true
		case same >= 0: // The sender has repeated its key, so the code must receive only one of the two.
			x.Kept[same] = kept
		case len(x.Kept) < maxUnreadable:
			x.Kept = append(x.Kept, kept)
		default:
			x.Discarded++
		}
		if x.Caught = false; x.Overdue {
			x.NextOffer = s.Now + min(max((s.Now-x.Since)/8, minOfferDelay), maxOfferDelay)
		}
	})
	return offered
}

// noteUnreadable records why the code cannot read a signal of the wait t. The caller must be allowed to change e.
func noteUnreadable(s *state.State, e *state.Execution, t *state.Task, reason string) {
	changeUnreadable(s, t, func(x *state.UnreadableSignals) { x.Reason = command.Truncate(reason) })
	if waits := RoundOf(e).UnreadableWaits; !slices.Contains(waits, t.Node.Fragment) {
		changeRound(e, func(x *state.ForwardRound) {
			x.UnreadableWaits = append(slices.Clone(waits[max(0, len(waits)+1-maxUnreadable):]), t.Node.Fragment)
		})
	}
}

// noteCaughtSignal applies NoteAccepted with a reason, which means that the code has received an error instead of the signal.
func noteCaughtSignal(s *state.State, e *state.Execution, t *state.Task, reason string, known uint32) {
	c := &s.CallOf(t).Call
	if reason == "" || c.Kind != def.CallSignal || c.Signal == 0 || t.Entry == 0 || t.Entry > known || !keepsSignals(s, e) || c.Unreadable().Caught {
		return
	}
	noteUnreadable(s, e, t, reason)
	changeUnreadable(s, t, func(x *state.UnreadableSignals) { x.Caught = true })
}

// OfferUnreadable returns the kept signals of the open wait t to the inbox, and reports whether it had any. The wait takes
// the oldest. The others go to concurrent waits for the same name, or remain for later ones.
func OfferUnreadable(s *state.State, r *state.Run, t *state.Task) bool {
	c := &s.CallOf(t).Call
	count, filter := c.Unreadable().Waiting(), c.InboxFilter()
	if count == 0 || t.Place != state.PlaceWaiting {
		return false
	}
	changeUnreadable(s, t, func(x *state.UnreadableSignals) {
		for i, kept := range x.Kept {
			if !kept.Offered {
				holder := s.TaskAt(r.E, kept.Attempt)
				s.Spend(1 + holder.Output.Size()/state.PayloadUnit)
				putInbox(s, r.E, state.InboxMessages, kept.Number, state.Message{At: holder.End, Body: state.RawData(holder.Output.Bytes()), Name: c.Name})
				storeSignalKey(s, r.E, []byte(kept.Key))
			}
			x.Kept[i].Offered = true
		}
	})
	taken := flow.TakeSignal(s, r, t)
	for range count - 1 {
		deliverSignal(s, r, filter)
	}
	return taken
}

// OfferDueSignals calls OfferUnreadable if the next offer of the overdue wait t is due, and reports whether it did.
func OfferDueSignals(s *state.State, e *state.Execution, t *state.Task) bool {
	if next := dispatch.NextOffer(s, e, t); next == 0 || next > s.Now {
		return false
	}
	r := flow.Enter(s, e)
	defer flow.Leave(s, r)
	return OfferUnreadable(s, r, t)
}

// reopenWait lets the attempt t wait again. It reuses the attempt, so that offers do not use up the tasks of the function.
func reopenWait(s *state.State, r *state.Run, t *state.Task) {
	t = s.Tasks.Mut(t)
	t.Output, t.Entry = state.Data{}, 0
	OpenAgain(s, r.E, t, t.Retry)
	if flow.CountOpenTask(s, r, t, 1); s.MustInterrupt(r.E, t) {
		interruptCall(s, r, t, false)
		return
	}
	r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
	flow.AwaitSignal(s, r, t)
	listOverdueWait(s, r, s.TaskAt(r.E, t.ID.Serial))
}

// withdrawTimeout stalls the wait t, whose timeout would have failed its function although it keeps a signal.
func withdrawTimeout(s *state.State, r *state.Run, t *state.Task) {
	changeUnreadable(s, t, func(x *state.UnreadableSignals) { x.Overdue, x.Since, x.NextOffer = true, s.Now, s.Now+minOfferDelay })
	t = s.Tasks.Mut(t)
	t.Ready, t.Input = 0, state.Data{}
	reopenWait(s, r, t)
}

func listOverdueWait(s *state.State, r *state.Run, t *state.Task) {
	x := s.CallOf(t).Call.Unreadable()
	if !x.Overdue || !t.Open() {
		return
	}
	t = s.Tasks.Mut(t)
	t.ChangeRare(func(rare *state.RareState) { rare.Stalls = 1 })
	t.Reason = command.Truncate(command.Join("the function cannot read the signal ", command.Quote(s.CallOf(t).Call.Name), ": ", x.Reason))
	s.Stalled.Put(t.ID, r.P.Name)
}

// IsOverdueWait reports whether t is a wait that has stalled instead of timing out.
func IsOverdueWait(s *state.State, e *state.Execution, t *state.Task) bool {
	return e.IsCall(t) && t.Open() && s.CallOf(t).Call.Unreadable().Overdue
}

// deliverTimeout ends an overdue wait for an operator who has given up its signals.
func deliverTimeout(s *state.State, r *state.Run, t *state.Task) {
	changeUnreadable(s, t, func(x *state.UnreadableSignals) { x.Overdue, x.GivenUp = false, true })
	flow.EndWait(s, r, t, s.NodeOf(r.E, t.Node))
}

// holdsBackTimeout reports whether the timeout of the attempt t must not fail its function.
func holdsBackTimeout(c *state.CallInfo, t *state.Task) bool {
	return t.Status == types.TaskStatusTimedOut && c.Unreadable().Waiting() > 0 && !c.Unreadable().GivenUp
}

// onlyRejectsOffer reports whether a report rejects the newest result, which is an offer, and the function has acted on
// all others. The function can then suspend without another replay.
func onlyRejectsOffer(s *state.State, e *state.Execution, c *command.AdvanceFunction) bool {
	x := e.Function
	if !c.Partial || c.Done != nil || len(c.Calls) > 0 || x.Entries != c.Known || x.Acted+1 != x.Entries || e.Canceled() || e.Stopping() {
		return false
	}
	return slices.ContainsFunc(c.Notes, func(n command.CallNote) bool {
		t, ok := s.LatestOf(e, n.Ref)
		if n.Kind != command.NoteRejectedSignal || !ok || !e.IsCall(t) || t.Entry != x.Entries {
			return false
		}
		call := &s.CallOf(t).Call
		return slices.ContainsFunc(call.Unreadable().Kept, func(kept state.UnreadableSignal) bool { return kept.Number == call.Signal })
	})
}

// signalKeyOf returns the stored deduplication key of the signal with a number, or nil.
func signalKeyOf(e *state.Execution, number uint32) []byte {
	for key := range slices.Chunk(e.Options().SignalKeys.Given(), signalKeySize) {
		if numberOfKey(key) == number {
			return bytes.Clone(key)
		}
	}
	return nil
}
