package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// Signal delivers a signal to the task that waits for it, or keeps it in the inbox. It does not deliver a duplicate of
// an accepted signal.
func Signal(s *state.State, c *command.Signal) (command.Result, *command.Rejection) {
	if c.Key != "" && !s.Since(command.Interaction) {
		return command.Result{}, command.FeatureInteraction.Unavailable()
	}
	if res, duplicate := repeatSignal(s, c); duplicate {
		return res, nil
	}
	return acceptSignal(s, c, true)
}

// routeSignal delivers or keeps a signal. proven means that the command carries the result of the schema check.
func routeSignal(s *state.State, c *command.Signal, proven bool) (command.Result, *command.Rejection) {
	if e, rej := flow.SignalReceiver(s, c.Exec); rej == nil && e.Function != nil && !e.Status.Terminal() {
		return signalFunction(s, e, c)
	}
	t, rej := flow.SignaledTask(s, c)
	if rej != nil && rej.Code == command.NothingWaits {
		return keepEarlySignal(s, c, rej)
	} else if rej != nil {
		return command.Result{}, rej
	}
	p := state.Report{Status: c.EffectiveStatus(), Output: c.Output, Unfenced: true, Reason: c.Reason}
	if proven {
		if rej := registry.CheckReportOutput(s, t, &p); rej != nil {
			return command.Result{}, rej
		}
	} else if s.Questions.Has(t.ID) { // an earlier signal is being validated
		return command.Result{}, flow.BusyRejection(s.ExecOf(t))
	} else if registry.QueueOutputCheck(s, t, &p, false) {
		return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
	}
	s.Emit(command.Event{Kind: command.SignalReceived, Exec: t.ID.Exec, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t)})
	return flow.ApplyReport(s, t, p)
}

// A function receives signals by name. The execution's inbox keeps the signals that no call has taken, and
// lists the calls that wait for one. It never holds a signal and a waiting call with the same name.

// signalFunction gives a signal to the oldest call that waits for its name, or keeps it.
func signalFunction(s *state.State, e *state.Execution, c *command.Signal) (command.Result, *command.Rejection) {
	switch {
	case c.Ref == "":
		return command.Result{}, command.BadField("ref", "is required: execution ", e.ID.String(), " is a function, which receives signals by name")
	case c.EffectiveStatus() != types.TaskStatusCompleted:
		return command.Result{}, command.BadField("status", "must be COMPLETED for a function; put the outcome into the signal's payload")
	}
	body := state.RawData(c.Output).Bytes()
	waiting, waits := FirstSignalWait(s, e, c.Ref)
	if t, ok := CallbackNamed(s, e, c.Ref); ok && !waits {
		return completeCallback(s, t, body)
	}
	if why := fullInbox(s, e, len(body)); why != "" && !waits {
		return command.Result{}, command.Reject(command.Exhausted, why)
	}
	r := flow.Enter(s, e)
	putInbox(s, r.E, state.InboxMessages, r.E.NextMessageNumber(), state.Message{At: s.Now, Body: state.RawData(body), Name: c.Ref, Sender: stream.SenderToKeep(s, e)})
	res := command.Result{Exec: e.ID}
	if waits {
		res.Task = waiting.ID
		flow.TakeSignal(s, r, waiting)
	} else {
		s.Emit(command.Event{Kind: command.MessageStored, Exec: e.ID, Ref: state.MessageID(e.ID, r.E.Received).String()})
	}
	flow.Leave(s, r)
	return res, nil
}

// SignalWaits returns the number of calls that wait for a signal.
func SignalWaits(s *state.State, id types.ExecID) int {
	return s.Inbox.Rank(state.InboxKey{Exec: id, List: state.InboxPulls + 1}) - s.Inbox.Rank(state.InboxKey{Exec: id, List: state.InboxPulls})
}

// FirstSignalWait returns the oldest task that waits for a signal with the given name.
func FirstSignalWait(s *state.State, e *state.Execution, name string) (*state.Task, bool) {
	return FirstInboxWait(s, e, flow.WithName(name))
}

// FirstInboxWait returns the oldest task that waits for a message and matches the filter.
func FirstInboxWait(s *state.State, e *state.Execution, filter state.InboxFilter) (*state.Task, bool) {
	k, _, ok := s.FirstInboxRow(e.ID, state.InboxPulls, filter)
	if !ok {
		return nil, false
	}
	return s.TaskAt(e, k.N), true
}

// deliverSignal passes a returned signal to the oldest call that waits for its name.
func deliverSignal(s *state.State, r *state.Run, filter state.InboxFilter) {
	if t, ok := FirstInboxWait(s, r.E, filter); ok {
		flow.TakeSignal(s, r, t)
	}
}

// ReturnSignal puts the signal that an attempt has received back at its old place in the inbox, even if the
// inbox is full. It reports whether the attempt had one.
func ReturnSignal(s *state.State, e *state.Execution, t *state.Task) bool {
	if !e.IsCall(t) || t.Status != types.TaskStatusCompleted {
		return false
	}
	f := s.CallOf(t)
	if f.Call.Signal == 0 {
		return false
	}
	putInbox(s, e, state.InboxMessages, f.Call.Signal, state.Message{At: t.End, Body: state.RawData(t.Output.Bytes()), Name: f.Call.Name, Request: returnRequest(s, e, &f.Call)})
	c := &s.Fragments.Mut(f).Call
	unreadable := c.Received().Unreadable
	if c.Signal, c.Reception = 0, nil; unreadable != nil {
		c.Reception = &state.Reception{Unreadable: unreadable}
	}
	return true
}

// rejectSignal fails the attempt that has received a malformed signal, and waits again until the same deadline. In a
// forward-only function, the wait keeps that signal, and the note also withdraws a later timeout.
func rejectSignal(s *state.State, r *state.Run, t *state.Task, reason string, known uint32) *command.Rejection {
	f := s.CallOf(t)
	switch {
	case f.Call.Kind != def.CallSignal:
		return command.BadField("notes.ref", "must name a wait for a signal if the kind is REJECTED_SIGNAL; ", command.Quote(t.Ref), " is another call")
	case t.Entry == 0 || t.Entry > known: // a repeated report must not reject the next signal
		return nil
	case holdsBackTimeout(&f.Call, t):
		withdrawTimeout(s, r, t)
		return nil
	case t.Status != types.TaskStatusCompleted:
		return nil
	}
	if rej := AdmitCall(s, r.E, &command.Call{Kind: def.CallSignal}); rej != nil {
		return rej
	}
	rejected := f.Call.Signal
	offered := keepsSignals(s, r.E) && keepUnreadable(s, r.E, t, reason)
	ReleaseSignalKeys(s, r.E, func(number uint32) bool { return number == rejected })
	if s.Fragments.Mut(s.CallOf(t)).Call.Signal = 0; offered {
		reopenWait(s, r, t)
		return nil
	}
	t = s.Tasks.Mut(t)
	t.Status, t.Reason, t.Updated = types.TaskStatusFailed, command.Truncate(command.Join("the function rejected the signal: ", reason)), s.Now
	s.Bad.Put(t.ID, state.None{})
	flow.EmitTask(s, command.TaskFailed, t)
	AttemptAgain(s, r, t)
	interruptCall(s, r, s.TaskAt(r.E, r.E.NextSerial-1), false)
	listOverdueWait(s, r, s.NewestAttemptOf(r.E, t.Node.Fragment))
	return nil
}
