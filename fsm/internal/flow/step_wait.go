package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// beginWait starts a WAIT: until a time, for a duration, or until somebody ends it.
func beginWait(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if n.Called != 0 {
		beginCalledWait(s, r, t, n)
		return
	}
	until, zone, failure := waitUntil(s, t)
	switch {
	case failure != "":
		FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
	case zone:
		BeginJob(s, t, state.JobTime)
	default:
		waitFor(s, r, t, until)
	}
}

// waitUntil reads when a WAIT ends; zone says that it takes the rules of a time zone
// to tell.
func waitUntil(s *state.State, t *state.Task) (until types.Millis, zone bool, failure string) {
	duration, hasDuration := render.TextInput(t, "duration")
	date, hasDate := render.TextInput(t, "until")
	switch {
	case hasDuration && hasDate:
		return 0, false, "Both 'duration' and 'until' specified. Please provide only one input"
	case hasDuration:
		millis, ok := def.ParseDuration(duration)
		if !ok {
			return 0, false, command.Join("Not valid duration: ", command.Truncate(duration))
		}
		return command.AddSeconds(s.Now, millis/1000) + types.Millis(millis%1000), false, ""
	case hasDate:
		at, ok, zone := def.ParseUntil(date)
		if !ok && !zone {
			return 0, false, badUntil(date)
		}
		return max(types.Millis(at), 1), zone, ""
	}
	return 0, false, ""
}

func badUntil(date string) string {
	return command.Join("Invalid/Unsupported Wait Until format.  Provided: ", command.Truncate(date))
}

// answerWait goes on with a WAIT whose time is known now.
func answerWait(s *state.State, r *state.Run, t *state.Task, a JobOutcome) {
	until, ok := command.Atoi(a.result)
	switch {
	case a.Failure == command.JobLost, a.Failure == command.JobTimedOut, a.Failure == command.JobDied: // the time may be a good one
		FailInline(s, r, t, types.TaskStatusFailedTerminal, a.text())
	case a.Failure != command.JobDone || !ok:
		date, _ := render.TextInput(t, "until")
		FailInline(s, r, t, types.TaskStatusFailedTerminal, badUntil(date))
	default:
		waitFor(s, r, t, max(types.Millis(until), 1))
	}
}

// waitFor lets a WAIT end at a time; 0 is when somebody ends it.
func waitFor(s *state.State, r *state.Run, t *state.Task, until types.Millis) {
	if takeKeptSignal(s, r, t) {
		return
	}
	if until != 0 && until <= s.Now {
		CompleteInline(s, r, t, nil)
		return
	}
	if until == 0 {
		block(s, r, t)
		return
	}
	t = s.Tasks.Mut(t)
	t.Place, t.Ready = state.PlaceWaiting, until
	t.Callback = int64((until - s.Now + 999) / 1000)
	s.Waits.Put(t.ID, state.None{})
	dispatch.ArmTask(s, t)
}

// block leaves a record to a signal, which finds it, or to an update.
func block(s *state.State, r *state.Run, t *state.Task) {
	t = s.Tasks.Mut(t)
	t.Place, t.Ready = state.PlaceWaiting, 0
	t.Callback = maxCallback
	s.Emit(command.Event{Kind: command.ExecutionBlocked, Exec: r.E.ID, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t)})
	s.Waits.Put(t.ID, state.None{})
	dispatch.ArmTask(s, t)
}

// maxCallback is what a WAIT without an end shows.
const maxCallback = 1<<31 - 1

// beginCalledWait starts the timer of a sleep or of a wait for a signal, whose deadline is already set.
func beginCalledWait(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	until := t.Ready
	if until != 0 && until <= s.Now {
		if until, _ = dispatch.WaitDeadline(s, t); until <= s.Now {
			EndWait(s, r, t, n)
			return
		}
	}
	waitFor(s, r, t, until)
}

// FireReady ends a delay or a wait.
func FireReady(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	switch {
	case t.Place == state.PlaceDelayed && t.Queue != 0:
		dispatch.LeavePlace(s, t)
		t.Place = state.PlaceReady
		dispatch.EnterPlace(s, t)
		EmitTask(s, command.TaskReady, t)
	case t.Place == state.PlaceDelayed:
		r := Enter(s, e)
		dispatch.LeavePlace(s, t)
		t.Place, t.Ready = state.PlaceWaiting, 0
		if !begins(n.Kind) {
			t.Status, t.Start, t.Updated = types.TaskStatusInProgress, s.Now, s.Now
			dispatch.EmitStateChange(s, def.OnStart, t)
		}
		dispatch.ArmTask(s, t)
		r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
		Leave(s, r)
	default: // a WAIT
		r := Enter(s, e)
		EndWait(s, r, t, n)
		Leave(s, r)
	}
}

// EndWait ends a wait whose deadline has passed.
func EndWait(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if n.Called.Receives() {
		EmitTask(s, command.TaskTimedOut, EndTask(s, r, t, types.TaskStatusTimedOut, command.Join("no ", awaitedText(n), " arrived in time")))
		return
	}
	EmitTask(s, command.TaskCompleted, EndTask(s, r, t, types.TaskStatusCompleted, ""))
}

// awaitedText names the payload that a wait receives.
func awaitedText(n *def.Node) string {
	switch n.Called {
	case def.CallRequest:
		return command.Join("request ", command.Quote(n.Name))
	case def.CallCallback:
		return "callback"
	}
	return command.Join("signal ", command.Quote(n.Name))
}

// awaitWebhook lets a new record wait for a delivery that fits its matches. One without
// any waits for an update.
func awaitWebhook(s *state.State, r *state.Run, t *state.Task) {
	l, failure := state.SubscriptionOf(t.Input.Bytes())
	switch {
	case failure != "":
		FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
	case l.Paths != "":
		s.Hooks.Put(l.Key(t.ID), s.NextMessage)
	}
}
