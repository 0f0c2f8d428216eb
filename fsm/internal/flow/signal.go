package flow

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxSignalWalk bounds the records that a signal looks at below an execution.
const MaxSignalWalk = 1000

// SignaledTask finds the record that a signal is for.
func SignaledTask(s *state.State, c *command.Signal) (*state.Task, *command.Rejection) {
	e, rej := SignalReceiver(s, c.Exec)
	if rej != nil {
		return nil, rej
	}
	if e.Status.Terminal() {
		return nil, command.Reject(command.Conflict, "execution ", e.ID.String(), " has ended and does not accept signals").
			InConductor("Workflow ", e.ID.String(), " has ended and takes no signal.")
	}
	left := MaxSignalWalk
	t, ok := FindWait(s, e, func(x *state.Execution, t *state.Task) bool {
		return x.Function == nil && !x.Stopped(t) && (c.Ref == "" || t.Ref == c.Ref || render.VisibleRef(s, t) == c.Ref)
	}, &left, new([]types.ExecID))
	if !ok {
		t, ok = KeepingWait(s, e, c.Ref)
	}
	if !ok {
		return nil, command.Reject(command.NothingWaits, "execution ", c.Exec.String(), " has no WAIT task that is waiting for this signal; ",
			"if the signal can arrive early, set pawl.keepSignals in the WAIT step and name that step in the signal").
			InConductor("Found no blocked task in workflow ", c.Exec.String(), " to signal")
	}
	return t, nil
}

// SignalReceiver is like IdleExecution, but also returns an execution that waits for the validation of its input. Event
// handlers and steps do not retry, so a rejection would lose their signal.
func SignalReceiver(s *state.State, id types.ExecID) (*state.Execution, *command.Rejection) {
	if q, asked := s.Questions.Get(types.TaskID{Exec: id}); asked && !q.Output && s.Since(state.EarlySignalsHaveOneRule) {
		if e, ok := s.Find(id); ok && e.Sweep == state.SweepNone && e.OpenAll == 0 {
			return e, nil
		}
	}
	return IdleExecution(s, id)
}

// FindWait finds the first open record that waits for a signal and fits, in an execution or
// else in its running children, depth first. It looks at so many records as are left, and lists
// in below which children it has looked into.
func FindWait(s *state.State, e *state.Execution, fits func(e *state.Execution, t *state.Task) bool, left *int, below *[]types.ExecID) (*state.Task, bool) {
	var children []types.ExecID
	for id := range s.Waits.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID || *left <= 0 {
			break
		}
		*left--
		t, _ := s.Tasks.Get(id)
		if !t.Child.IsZero() {
			children = append(children, t.Child)
		} else if fits(e, t) {
			return t, true
		}
	}
	for _, id := range children {
		c, ok := s.Find(id)
		if !ok || c.Status.Terminal() || c.Depth > state.MaxDepth {
			continue
		}
		*below = append(*below, id)
		if t, found := FindWait(s, c, fits, left, below); found {
			return t, true
		}
	}
	return nil, false
}

// precedesWait reports whether t is an open task that keeps signals and cannot receive one yet. Either its execution is
// queued, or the server is computing its deadline.
func precedesWait(s *state.State, t *state.Task) bool {
	return (t.Place == state.PlaceParked || t.Job != state.JobNone) && s.Since(state.EarlySignalsHaveOneRule) && s.KeepingStep(t.ID.Exec, t.Ref) != nil
}

// KeepingWait returns the waiting task of a step that keeps signals. It needs no search, so it finds a task that
// FindWait misses in a wide fork.
func KeepingWait(s *state.State, e *state.Execution, ref string) (*state.Task, bool) {
	if s.KeepingStep(e.ID, ref) == nil {
		return nil, false
	}
	t, ok := s.LatestOf(e, ref)
	return t, ok && s.Waits.Has(t.ID) && !e.Over(t)
}

// takeKeptSignal gives a task that is about to wait the oldest signal that was kept for its step, and reports
// whether there was one.
func takeKeptSignal(s *state.State, r *state.Run, t *state.Task) bool {
	if r.E.InboxBytes == 0 {
		return false
	}
	_, m, ok := TakeInbox(s, r.E, state.InboxSignals, WithName(t.Ref))
	if !ok {
		return false
	}
	DropSignalCopies(s, r.E, m)
	s.Spend(m.Body.Size() / state.PayloadUnit)
	s.Emit(command.Event{Kind: command.SignalReceived, Exec: r.E.ID, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t)})
	t = s.Tasks.Mut(t)
	t.Place, t.Ready = state.PlaceWaiting, 0
	if registry.QueueOutputCheck(s, t, &state.Report{Status: m.Status, Output: m.Body.Given(), Reason: m.Reason}, false) {
		return true // no other signal and no timer ends the task during the validation
	}
	t.Output, t.Unfenced, t.DoneIndex, t.Reason = m.Body, true, s.Index, ""
	EmitTask(s, dispatch.TaskEndEvent(m.Status), EndTask(s, r, t, m.Status, m.Reason))
	stream.LinkSender(s, t.ID, m.Sender)
	return true
}

// SignalPrefix returns the start of the names of the copies for the child of t.
func SignalPrefix(s *state.State, t *state.Task) string {
	return command.Join(render.VisibleRef(s, t), state.SignalPathSeparator)
}

// StartingTask returns the task that has started e, if it belongs to a JSON execution and has not been replaced.
func StartingTask(s *state.State, e *state.Execution) (*state.Task, bool) {
	t, ok := s.FindTask(e.Parent)
	return t, ok && t.Child == e.ID && !t.Retried && s.ExecOf(t).Function == nil && s.Since(state.KeptSignalsFollowWork)
}

// DropSignalCopies deletes the copies of a signal that e no longer keeps.
func DropSignalCopies(s *state.State, e *state.Execution, m state.Message) {
	for t, ok := StartingTask(s, e); ok; t, ok = StartingTask(s, e) {
		e, m.Name = s.ExecOf(t), command.Join(SignalPrefix(s, t), m.Name)
		_, oldest, found := s.FirstInboxRow(e.ID, state.InboxSignals, WithName(m.Name))
		if !found || oldest.At != m.At || !bytes.Equal(oldest.Body.Given(), m.Body.Given()) {
			return
		}
		TakeInbox(s, s.Executions.Mut(s.Changing(e)), state.InboxSignals, WithName(m.Name))
	}
}
