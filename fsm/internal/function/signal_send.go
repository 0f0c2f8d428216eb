package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A SEND call signals another execution. One work item delivers the signal and completes the call, so the signal
// arrives exactly once.

const (
	// MaxSendBytes limits the payload, like that of a client's signal.
	MaxSendBytes = 1 << 20
	// SendRetryDelay is the wait for a receiver that is busy with an operation, such as a continuation.
	SendRetryDelay types.Millis = 100
)

// receiverPlan returns the plan of a SEND's receiver. If that execution does not exist yet, it returns the highest
// version of the addressed definition, or nil.
func receiverPlan(s *state.State, input []byte) *def.Plan {
	if e, ok := s.Find(render.ReceiverOf(s, input)); ok {
		return s.PlanOf(e)
	}
	return render.PlanNamed(s, (&command.ObjectReader{In: input}).Text("definition"), 0)
}

// senderMaySignal reports whether the sender of the current report may signal every execution.
func senderMaySignal(s *state.State) bool {
	return len(s.Scratch.QueuePatterns) == 0 || slices.Contains(s.Scratch.QueuePatterns, admin.WaitingTasks)
}

// admitSend rejects a SEND unless its worker may signal executions, or may work on the receiving function. The gate
// cannot decide this, because only State knows the definition for an id.
func admitSend(s *state.State, c *command.Call) *command.Rejection {
	if senderMaySignal(s) {
		return nil
	}
	p := receiverPlan(s, c.Input)
	if p == nil || p.Function && access.MatchAny(s.Scratch.QueuePatterns, def.FunctionQueue(p.Name, p.Version)) {
		return nil
	}
	rej := command.Reject(command.Forbidden, "the function may not send the signal ", command.Quote(c.Name))
	rej.Field = command.SendField
	return rej
}

// sendSignal executes an attempt of a SEND call.
func sendSignal(s *state.State, t *state.Task) {
	c, deliver := signalOfCall(s, t)
	if _, found := s.Find(c.Exec); !found && c.Key != "" && !c.Exec.IsZero() && flow.WaitsForArchive(s, t) { // it may be a duplicate
		return
	}
	s.Spend(len(c.Output) / state.PayloadUnit)
	if res, _ := repeatSignal(s, c); res.Mismatch == command.MismatchRefused {
		flow.FinishAction(s, t.ID, nil, setCallError(s.Tasks.Mut(t), callAlreadyExists, res.Refusal().Message))
		return
	}
	rej, fault := sendOrStage(s, t, c, deliver)
	switch t, _ = s.Tasks.Get(t.ID); {
	case fault:
		flow.FinishAction(s, t.ID, nil, flow.InternalError().Message)
	case rej == nil:
		flow.FinishAction(s, t.ID, append(expr.AppendString([]byte(`{"workflowId":`), c.Exec.String()), '}'), "")
	case rej.Code == command.Busy:
		t = s.Tasks.Mut(t)
		dispatch.LeavePlace(s, t)
		t.Place, t.Ready = state.PlaceDelayed, s.Now+SendRetryDelay
		dispatch.EnterPlace(s, t)
	case rej.Code == command.Exhausted:
		flow.FinishAction(s, t.ID, nil, setCallError(s.Tasks.Mut(t), state.CallExhausted, rej.Message))
	default:
		flow.FinishAction(s, t.ID, nil, setCallError(s.Tasks.Mut(t), CallNotRunning, rej.Message))
	}
}

// signalOfCall returns the signal of a SEND call for its current receiver, and a function that delivers it.
func signalOfCall(s *state.State, t *state.Task) (c *command.Signal, deliver func() *command.Rejection) {
	call, q := &s.CallOf(t).Call, command.ObjectReader{In: t.Input.Bytes()}
	c = &command.Signal{Exec: render.ReceiverOf(s, q.In), Ref: call.Name, Key: call.Options().Key, Output: q.Object("payload")}
	return c, func() *command.Rejection {
		res, duplicate := repeatSignal(s, c)
		if !duplicate {
			return deliverSent(s, c, call.Options(), &q)
		}
		if res.Mismatch != 0 {
			flow.MarkUncertain(s, s.Executions.Mut(s.ExecOf(t)), t, state.DifferentInput)
		}
		return nil
	}
}

func deliverSent(s *state.State, c *command.Signal, o state.CallOptions, q *command.ObjectReader) *command.Rejection {
	e, found := s.Find(c.Exec)
	definition := q.Text("definition")
	switch {
	case !found, e.Status.Terminal(), definition != "" && definition != s.PlanOf(e).Name, o.Restricted && (e.Function == nil || s.PlanOf(e).Name != o.Receiver):
		if id := q.Text("id"); id != "" {
			return state.NotFound("execution ", command.Quote(command.Truncate(id)), " is not running")
		}
		return state.NotFound("no execution of ", command.Quote(command.Truncate(definition)), " with this key is running")
	case len(c.Output) > MaxSendBytes:
		return command.Reject(command.Exhausted, "the payload has ", command.Itoa(int64(len(c.Output))), " bytes; at most ", command.Itoa(MaxSendBytes), " are allowed")
	}
	_, rej := acceptSignal(s, c, false)
	return rej
}
