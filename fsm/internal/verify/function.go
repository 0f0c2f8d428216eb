package verify

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// verifyFunction checks the journal and the calls of an execution whose counters are valid.
func verifyFunction(s *state.State, e *state.Execution) error {
	if (e.Function != nil) != s.PlanOf(e).Function {
		return state.InvariantError("has the state of a function although its plan is none, or the reverse")
	}
	if e.Function == nil {
		return nil
	}
	entries, dropped := map[uint32]bool{}, uint32(0)
	for t := range s.RecordsOf(e, 1) {
		if t.Entry != 0 && (entries[t.Entry] || t.Entry > e.Function.Entries || !e.IsCall(t) || !t.PassedOn) {
			return state.InvariantError(t.ID.String(), ": has journal entry ", command.Itoa(int64(t.Entry)), ", which it cannot have")
		}
		entries[t.Entry] = true
		if e.IsCall(t) {
			if err := verifyCall(s, e, t); err != nil {
				return err
			}
			if s.CallOf(t).Call.Dropped && !t.PassedOn && !t.Retried {
				dropped++
			}
		}
	}
	fn, ok := s.FunctionTask(e)
	if ok && fn.Suspended && fn.Place == state.PlaceWaiting && flow.MayRun(s, e) && e.Open < 2 {
		return state.InvariantError("is suspended, and no call will wake it")
	}
	if dropped != e.Function.Dropped && !e.Status.Terminal() && e.Sweep == state.SweepNone && !e.Compensating() {
		return state.InvariantError("has ", command.Itoa(int64(e.Function.Dropped)), " dropped attempts, recounted ", command.Itoa(int64(dropped)))
	}
	return verifyStop(s, e, ok && fn.Open())
}

// verifyStop checks that a stop precedes the compensations, and that something will end it.
func verifyStop(s *state.State, e *state.Execution, taskIsOpen bool) error {
	switch x := e.Function; {
	case x.Acted > x.Entries || x.LastEffect > x.Entries || x.CancelEntry > x.Entries:
		return state.InvariantError("refers to a journal entry that does not exist")
	case e.Compensating() && taskIsOpen && e.ParkedTask == 0 && s.Since(command.FunctionSagas):
		return state.InvariantError("is compensating while its function runs")
	case x.Stop == nil:
	case e.Status.Terminal() || e.Compensating():
		return state.InvariantError("is stopping, and has ended or is compensating")
	case flow.MayRun(s, e) && taskIsOpen && e.OpenAll == 1 && e.Due.At == 0 && !hasItem(s, e, state.ItemCancel):
		return state.InvariantError("is stopping, and waits for its code without a grace period")
	}
	return nil
}

func verifyCall(s *state.State, e *state.Execution, t *state.Task) error {
	c, id := s.CallOf(t).Call, t.ID.String()
	_, _, kept := s.FirstInboxRow(e.ID, state.InboxMessages, c.InboxFilter())
	switch {
	case c.After > e.Function.Entries || t.Entry != 0 && t.Entry <= c.After:
		return state.InvariantError(id, ": has ended before it was made")
	case c.Kind.Immediate() && (t.Entry != 0 || t.Status != types.TaskStatusCompleted):
		return state.InvariantError(id, ": is a value or a state change, and is open or has a journal entry")
	case c.Inline && (c.Kind != def.CallStep || c.Compensation || !s.Since(command.InlineSteps)):
		return state.InvariantError(id, ": is inline, but is not an ordinary step or precedes that State version")
	case t.Suspended || t.Local && c.Kind != def.CallStep:
		return state.InvariantError(id, ": is suspended or local, and cannot be")
	case c.Kind.ReadsInbox() && t.Open() && !s.Inbox.Has(state.PullKey(t.ID)):
		return state.InvariantError(id, ": waits for a signal without a row in the inbox")
	case c.Kind.ReadsInbox() && !e.Over(t) && kept:
		return state.InvariantError(id, ": waits for a signal that the inbox has")
	case c.Unstarted && (t.Open() || t.Last != 0), c.Dropped && !t.Retried && t.Entry != 0:
		return state.InvariantError(id, ": has run although it was interrupted, or has a result although it was dropped")
	case e.Stopping() && flow.MayRun(s, e) && s.MustInterrupt(e, t) && t.Child.IsZero() && !hasItem(s, e, state.ItemCancel):
		return state.InvariantError(id, ": is open, and nothing will interrupt it for the stop")
	case !t.Open() && !t.PassedOn && !t.Retried && flow.MayRun(s, e) && !e.Compensating():
		return state.InvariantError(id, ": has ended without a journal entry")
	}
	return verifyInactive(s, e, t)
}

// PendingRequests checks that each open request is in exactly one place, and that something will end it.
func PendingRequests(s *state.State) error {
	for k, p := range s.PendingRequests.All() {
		if problem := pendingRequestProblem(s, k, p); problem != "" {
			return state.InvariantError("request ", p.Task.String(), ": ", problem)
		}
	}
	for k, m := range s.Inbox.All() {
		if e, ok := s.Executions.Get(m.Request.Execution()); ok && !e.RequestLinks().Read && !s.PendingRequests.Has(k) {
			return state.InvariantError("request ", e.ID.String(), ": has ended as unread, and is still in an inbox")
		}
	}
	for _, e := range s.Executions.All() {
		if s.PlanOf(e).RequestTo == "" || !flow.MayRun(s, e) || e.Compensating() {
			continue
		}
		t, begun := s.LatestOf(e, def.RequestRef)
		if _, _, delivered := function.PendingRequestOf(s, e); begun && t.Place == state.PlaceWaiting && !delivered && !hasItem(s, e, state.ItemAct) {
			return state.InvariantError("request ", e.ID.String(), ": nothing will deliver it")
		}
	}
	return nil
}

func pendingRequestProblem(s *state.State, k state.InboxKey, p state.PendingRequest) string {
	t, ok := s.FindTask(p.Task)
	if !ok || s.ExecOf(t).Over(t) {
		return "is pending although it has ended"
	}
	if own, _, _ := function.PendingRequestOf(s, s.ExecOf(t)); own != k || s.ExecOf(t).RequestLinks().Read {
		return "was delivered twice"
	}
	target, ok := s.Executions.Get(k.Exec)
	if !ok || target.Status.Terminal() && target.Sweep != state.SweepClosing && target.Sweep != state.SweepReviving {
		return "has outlived its target"
	}
	m, unread := s.Inbox.Get(k)
	f, taken := s.Fragments.Get(types.TaskID{Exec: k.Exec, Serial: p.Wait})
	if unread == taken || unread && m.Request.Execution() != p.Task.Exec || taken && (f.Call.Signal != k.N || f.Call.Received().Request != p.Task) {
		return "must be either in the inbox or in the wait that its row names"
	}
	return ""
}

func verifyEqualCalls(s *state.State) error {
	indexed := 0
	for id, f := range s.Fragments.All() {
		if f.Call.Signature == 0 {
			continue
		}
		if indexed++; !s.EqualCalls.Has(state.EqualCallKey{Call: id, Signature: f.Call.Signature}) {
			return state.InvariantError("call ", id.String(), " is missing from the index of equal calls")
		}
	}
	if indexed != s.EqualCalls.Len() {
		return state.InvariantError("the index of equal calls has a row without a call")
	}
	return nil
}

// VerifyCallOrder checks that a task, an execution or an agenda item will release each row.
func VerifyCallOrder(s *state.State) error {
	owners := map[state.CallOrderKey]state.CallProgress{}
	for _, e := range s.Executions.All() {
		if k := e.Options().Caller; !k.Task.IsZero() {
			if owners[k] = state.CallStarting; e.Status.Terminal() || !s.CallOrder.Has(k) {
				return state.InvariantError("execution ", e.ID.String(), ": has not released the call that created it")
			}
		}
	}
	for _, i := range s.Agenda.All() {
		if i.Kind == state.ItemCallDelivered {
			owners[state.CallOrderKey{Task: types.TaskID{Exec: i.Exec, Serial: i.Serial}, Target: i.Message}] = state.CallReleased
		}
	}
	active := state.CallOrderKey{} // the newest queue that has a row which is not waiting
	for k, progress := range s.CallOrder.All() {
		t, ok := s.Tasks.Get(k.Task)
		if progress >= state.CallStarting && owners[k] != progress || progress < state.CallStarting && (!ok || !t.Open()) {
			return state.InvariantError("call ", k.Task.String(), ": nothing will release its row in the call order")
		}
		if queue := (state.CallOrderKey{Task: types.TaskID{Exec: k.Task.Exec}, Target: k.Target}); progress != state.CallQueued {
			active = queue
		} else if queue != active {
			return state.InvariantError("call ", k.Task.String(), ": waits for an earlier call that does not exist")
		}
	}
	return nil
}

// verifyInactive checks that a call has not started without permission, and that a linked attempt will end.
func verifyInactive(s *state.State, e *state.Execution, t *state.Task) error {
	switch x := s.CallOf(t).Call.Repeat(); {
	case t.IsInactive() && (t.Place != state.PlaceWaiting || t.Due.At != 0 || t.Limits() != "" || t.Last != 0 || t.Job != state.JobNone):
		return state.InvariantError(t.ID.String(), ": is inactive, but is queued or has a timer, a permit or a lease")
	case x.Prevented() && (t.Open() && !t.IsInactive() || t.Last != 0 || !t.Child.IsZero()):
		return state.InvariantError(t.ID.String(), ": is a possible repeat, and has started without being declared new work")
	case t.IsLinked() && !e.Over(t):
		if original, ok := s.LatestOf(e, x.SameAs); !ok || original.PassedOn || s.CallOf(original).Call.Repeat().ClaimedBy != t.Node.Fragment {
			return state.InvariantError(t.ID.String(), ": waits for a call that will not end it")
		}
	}
	return nil
}

// verifySharedPayloads checks that the ranges of a shared input and of a shared stack trace exist. Readers check the
// hash. Doing so here would take quadratic time.
func verifySharedPayloads(s *state.State, t *state.Task) error {
	for _, d := range [...]state.Data{t.Input, t.Progress().Stack} {
		if d.Kind != state.DataShared {
			continue
		}
		end, size := stream.ArgumentBytes(s, t.ID.Exec), uint64(0)
		for r := range d.Ranges {
			if r.Offset <= end && r.Size <= end-r.Offset {
				size += r.Size
			}
		}
		if size != uint64(d.Of) {
			return state.InvariantError("task ", t.ID.String(), ": a part of its shared input or stack trace is missing")
		}
	}
	return nil
}

func verifyStalls(s *state.State) error {
	for id := range s.Stalled.All() {
		if t, ok := s.Tasks.Get(id); !ok || !t.Open() || t.Stalls() == 0 {
			return state.InvariantError(id.String(), ": is listed as stalled, but is not an open attempt that has stalled")
		}
	}
	return cmp.Or(verifyStallIndex(s), verifyParkedCalls(s))
}

// verifyStallIndex compares the index with a recount.
func verifyStallIndex(s *state.State) error {
	for task := range s.Stalled.All() {
		_, _, stalled := s.StallGroupOf(task.Exec)
		if _, listed := s.StallIndex.Get(task.Exec); stalled && !listed {
			return state.InvariantError("execution ", task.Exec.String(), ": is stalled, but has no index row")
		}
	}
	for id, k := range s.StallIndex.All() {
		if g, at, stalled := s.StallGroupOf(id); !stalled || *k.Group != g || k.TimeKey != at {
			return state.InvariantError("execution ", id.String(), ": has an outdated row in the index of stalls")
		}
	}
	rows := 0
	for _, n := range s.StallIndex.Groups() {
		rows += n
	}
	if rows != s.StallIndex.Len() {
		return state.InvariantError("the groups of stalled executions differ from a recount")
	}
	return nil
}

func verifyParkedCalls(s *state.State) error {
	rows := 0
	for id := range s.Stalled.All() {
		t, ok := s.Tasks.Get(id)
		if !ok || !t.IsParkedCall() {
			continue
		}
		for _, k := range s.ParkedCallKeys(t) {
			if rows++; !s.ParkedCalls.Has(k) {
				return state.InvariantError(id.String(), ": is a parked call without its index row")
			}
		}
	}
	resolving := false
	for _, i := range s.Agenda.All() {
		resolving = resolving || i.Kind == state.ItemResolveParked
	}
	if rows != s.ParkedCalls.Len() || resolving != (s.ParkedResolution != nil) {
		return state.InvariantError("the index of parked calls has extra rows, or their background job does not match the agenda")
	}
	return nil
}
