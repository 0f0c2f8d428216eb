package function

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A callback is a wait that the holder of a URL completes. The call stores the hashes of its tokens, so the URLs stay
// valid for all its attempts and are archived with it. The body never enters the inbox.

const (
	// MaxCallbackTokens limits the URLs of one callback.
	MaxCallbackTokens = 100
	// maxRejectedBodies limits the rejections that a callback keeps for the senders that are waiting for them.
	maxRejectedBodies = 8
	// maxHandleSize exceeds the size of an encoded handle, which has a reference name and an id.
	maxHandleSize = 2*command.MaxName + 32
)

// IssueCallback adds a token to a callback. The sender must hold the lease of a step in the callback's execution.
func IssueCallback(s *state.State, c *command.IssueCallback) (command.Result, *command.Rejection) {
	if !s.Since(command.Interaction) {
		return command.Result{}, command.FeatureInteraction.Unavailable()
	}
	step, done, rej := dispatch.WorkerFencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return command.Result{}, rej
	}
	e := s.ExecOf(step)
	t, ok := CallbackNamed(s, e, c.Ref)
	switch {
	case done:
		return command.Result{}, dispatch.StaleLease(e, step, c.Lease)
	case e.IsFunctionTask(step):
		return command.Result{}, command.Reject(command.Conflict, "a function cannot obtain a callback URL; pass the handle to the step that sends the URL")
	case !ok || s.CallOf(t).Call.Reception.Handle != c.Handle:
		return command.Result{}, command.Reject(command.NotFound, "execution ", e.ID.String(), " has no callback ", command.Quote(c.Ref), " with this id; ",
			"a handle is valid only in the steps of the execution that created it, until that continues with new input")
	}
	res := command.Result{Exec: e.ID, Task: s.CallOf(t).ID}
	switch tokens := s.CallOf(t).Call.Reception.Tokens; {
	case slices.Contains(tokens, c.TokenHash):
		res.Repeated = true
	case len(tokens) >= MaxCallbackTokens:
		return command.Result{}, command.Reject(command.Exhausted, "callback ", command.Quote(c.Ref), " has reached the limit of ", command.Itoa(MaxCallbackTokens), " URLs")
	default:
		flow.ChangeReception(s, t, func(x *state.Reception) { x.Tokens = append(slices.Clip(tokens), c.TokenHash) })
	}
	return res, nil
}

// hasPostponableTimeout reports whether a new call is a wait whose timeout an outage postpones; see dispatch.WaitDeadline.
func hasPostponableTimeout(s *state.State, e *state.Execution, c *command.Call) bool {
	return c.Kind.Receives() && c.Millis != 0 && c.Until == 0 && e.ForwardOnly() && s.Since(dispatch.OutagesPostponeWaits)
}

// noteHandles adds a new step to the senders of each callback whose handle is in its input. t is the first attempt of c.
func noteHandles(s *state.State, e *state.Execution, t *state.Task, c *command.Call) {
	if c.Kind == def.CallCallback && hasPostponableTimeout(s, e, c) {
		changeRound(e, func(x *state.ForwardRound) { x.HasTimedCallback = true })
	}
	if !command.IsStepKind(c.Kind) || !RoundOf(e).HasTimedCallback {
		return
	}
	const member = `"ref":"`
	input := s.FullInput(e.ID, t.Input).Bytes()
	for at := 0; ; {
		next := bytes.Index(input[at:], []byte(member))
		if next < 0 {
			return
		}
		at += next + len(member)
		ref, _, _ := bytes.Cut(input[at:min(at+command.MaxName+1, len(input))], []byte(`"`))
		wait, ok := CallbackNamed(s, e, string(ref))
		if !ok || !wait.Open() || s.CallOf(wait).Call.Options().Forward.RelativeDeadline == 0 {
			continue
		}
		x := s.CallOf(wait).Call.Reception
		around := input[max(0, at-maxHandleSize):min(at+maxHandleSize, len(input))]
		if bytes.Contains(around, []byte(x.Handle)) && len(x.Senders) < MaxCallbackTokens && !slices.Contains(x.Senders, t.Node.Fragment) {
			s.Spend(1)
			flow.ChangeReception(s, wait, func(x *state.Reception) { x.Senders = append(slices.Clip(x.Senders), t.Node.Fragment) })
		}
	}
}

// CallbackNamed returns the newest attempt of the callback with a reference name.
func CallbackNamed(s *state.State, e *state.Execution, ref string) (*state.Task, bool) {
	t, ok := s.LatestOf(e, ref)
	return t, ok && e.IsCall(t) && s.NodeOf(e, t.Node).Called == def.CallCallback
}

// CompleteCallback delivers a body to the open callback that has the command's token.
func CompleteCallback(s *state.State, c *command.CompleteCallback) (command.Result, *command.Rejection) {
	if !s.Since(command.Interaction) {
		return command.Result{}, command.FeatureInteraction.Unavailable()
	}
	if _, found := s.Find(c.Task.Exec); !found && s.Since(flow.RepeatsCompareBodies) { // the node then loads it from the archive
		return command.Result{}, state.NoExecution(c.Task.Exec)
	}
	t, ok := CallbackWithToken(s, c)
	if !ok {
		return command.Result{}, command.Reject(command.Conflict, "no callback has this token")
	}
	if e := s.ExecOf(t); s.Since(flow.RepeatsCompareBodies) && StateOfCallback(s, t) == CallbackCompleted && !HasCallbackBody(t, c.Body) {
		s.Spend((len(c.Body) + t.Output.Size()) / state.PayloadUnit)
		repeat := state.UncertainCall{ID: c.Task.Serial, Ref: t.Ref, Name: s.CallOf(t).Call.Name}
		return command.Result{Exec: e.ID, Ignored: true, Mismatch: flow.NoteMismatch(s, e, repeat, flow.HasStrictReceiver(s, e))}, nil
	}
	return completeCallback(s, t, c.Body)
}

// CallbackWithToken returns the newest attempt of the callback that c names, if the token is valid.
func CallbackWithToken(s *state.State, c *command.CompleteCallback) (*state.Task, bool) {
	t, ok := s.FindTask(c.Task)
	if !ok || !s.ExecOf(t).IsCall(t) || !slices.Contains(s.CallOf(t).Call.Received().Tokens, c.TokenHash) {
		return nil, false
	}
	return s.NewestAttempt(s.ExecOf(t), s.CallOf(t)), true
}

func completeCallback(s *state.State, t *state.Task, body []byte) (command.Result, *command.Rejection) {
	if StateOfCallback(s, t) != CallbackOpen {
		return command.Result{}, command.Reject(command.Conflict, "callback ", command.Quote(t.Ref), " of execution ", t.ID.Exec.String(), " is not waiting for a result")
	}
	r := flow.Enter(s, s.ExecOf(t))
	s.Spend(len(body) / state.PayloadUnit)
	s.Emit(command.Event{Kind: command.SignalReceived, Exec: r.E.ID, Serial: t.ID.Serial, Ref: t.Ref})
	t = s.Tasks.Mut(t)
	t.Output = state.RawData(state.RawData(body).Bytes())
	flow.EmitTask(s, command.TaskCompleted, flow.EndTask(s, r, t, types.TaskStatusCompleted, ""))
	flow.Leave(s, r)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// CallbackState is the state of a callback as the holder of its URL sees it.
type CallbackState uint8

// The states of a callback.
const (
	CallbackUnknown     CallbackState = iota // the token is wrong, or the call is deleted
	CallbackOpen                             // it waits for a body
	CallbackUnvalidated                      // it has a body that a worker may still reject
	CallbackCompleted                        // it has its final body
	CallbackGone                             // the function no longer waits for it
	CallbackReviving                         // a retry or a rerun may open it again
)

// StateOfCallback returns the state of the callback whose newest attempt is t.
func StateOfCallback(s *state.State, t *state.Task) CallbackState {
	switch e := s.ExecOf(t); {
	case t.Status == types.TaskStatusCompleted && !isUnvalidated(&s.CallOf(t).Call, t):
		return CallbackCompleted
	case e.Status.Terminal() || e.Compensating():
		return CallbackGone
	case e.Sweep == state.SweepReviving:
		return CallbackReviving
	case t.Status == types.TaskStatusCompleted:
		return CallbackUnvalidated
	case e.Over(t) || s.MustInterrupt(e, t):
		return CallbackGone
	}
	return CallbackOpen
}

func noteRejectedBody(s *state.State, t *state.Task, reason string) {
	flow.ChangeReception(s, t, func(x *state.Reception) {
		list := append(slices.Clip(x.Rejections), state.RejectedBody{Hash: store.HashPayload(t.Output.Bytes()), Reason: command.Truncate(reason)})
		x.Rejections = list[max(0, len(list)-maxRejectedBodies):]
	})
}

// dropCallback notes the drop of a callback. An unread body stays in the canceled attempt, for reopenCallback.
func dropCallback(s *state.State, r *state.Run, t *state.Task) *state.Task {
	if s.CallOf(t).Call.Kind != def.CallCallback || !t.Open() && t.Status != types.TaskStatusCompleted {
		return t
	}
	flow.ChangeReception(s, t, func(x *state.Reception) { x.Dropped, x.DroppedAt = true, r.E.Function.Entries })
	if t.Status == types.TaskStatusCompleted {
		if s.Since(state.UncertainCallsAreListed) {
			flow.ListUncertain(s, r.E, flow.UncertainCall(s, t, state.UnreadCallback))
		}
		t = s.Tasks.Mut(t)
		t.Status, t.Reason, t.Entry = types.TaskStatusCanceled, droppedReason, 0
		s.Bad.Put(t.ID, state.None{})
		flow.EmitTask(s, command.TaskCanceled, t)
	}
	return t
}

// reopenCallback reverts the drop of a callback for a retry or a rerun, and reports whether it did. A failing function
// drops its callbacks, and its code cannot make them again, because their URLs may have been sent. A drop that preceded
// the failure stays in effect.
func reopenCallback(s *state.State, r *state.Run, t *state.Task) bool {
	if !r.E.IsCall(t) || !s.CallOf(t).Call.Received().Dropped {
		return false
	}
	var from uint32
	if rerun := r.E.Revival.Call; rerun != nil {
		from = rerun.Entry
	} else if cause, ok := s.Tasks.Get(types.TaskID{Exec: r.E.ID, Serial: r.E.Function.Cause}); ok {
		from = cause.Entry
	}
	if s.CallOf(t).Call.Reception.DroppedAt < from {
		return false
	}
	flow.ChangeReception(s, t, func(x *state.Reception) { x.Dropped, x.DroppedAt = false, 0 })
	unlistUncertain(s, r.E, func(other state.UncertainCall) bool {
		return sameCall(flow.UncertainCall(s, t, state.UnreadCallback), other)
	})
	AttemptAgain(s, r, t)
	if t.Output.Size() > 0 { // its sender has received an acknowledgement, and will not send it again
		flow.CompleteInline(s, r, s.TaskAt(r.E, r.E.NextSerial-1), t.Output.Given())
	}
	return true
}

// HasCallbackBody reports whether the task's output equals body, as state.ComparableInput compares them.
func HasCallbackBody(t *state.Task, body []byte) bool {
	return t.Output.Size() > 0 && (bytes.Equal(t.Output.Bytes(), body) || state.ComparableInput(t.Output) == state.ComparableInput(state.RawData(body)))
}
