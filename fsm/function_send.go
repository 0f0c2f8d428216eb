package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// A SEND call signals another execution. One work item delivers the signal and completes the call, so the signal
// arrives exactly once.

const (
	// MaxSendBytes limits the payload, like that of a client's signal.
	MaxSendBytes = 1 << 20
	// sendRetryDelay is the wait for a receiver that is busy with an operation, such as a continuation.
	sendRetryDelay Millis = 100
)

// SendField is the Field of the Forbidden rejection for a SEND call.
const SendField = "calls.input"

func (c *Call) validateSend() *Rejection {
	if c.Kind != def.CallSend {
		return nil
	}
	if rej := checkObject(SendField, c.Input); rej != nil {
		return rej
	}
	q := request{in: c.Input}
	id, definition, key := q.text("id"), q.text("definition"), q.text("key")
	if q.object("payload"); q.failure != "" || (id == "") == (key == "") || key != "" && definition == "" {
		return badField(SendField, `a SEND needs either "id", or "definition" and "key"; its "payload" must be an object`)
	}
	return nil
}

// receiverOf returns the execution that the input of a SEND addresses, or the zero id.
func (s *State) receiverOf(input []byte) (id ExecID) {
	q := request{in: input}
	if text := q.text("id"); text != "" {
		id, _ = ParseExecID(text)
		return id
	}
	id, _ = s.keys.Get(startKey{name: q.text("definition"), key: q.text("key")})
	if e, ok := s.find(id); !ok || e.status.Terminal() {
		return ExecID{}
	}
	return id
}

// receiverPlan returns the plan of a SEND's receiver. If that execution does not exist yet, it returns the highest
// version of the addressed definition, or nil.
func (s *State) receiverPlan(input []byte) *def.Plan {
	if e, ok := s.find(s.receiverOf(input)); ok {
		return s.planOf(e)
	}
	return s.planNamed((&request{in: input}).text("definition"), 0)
}

// senderMaySignal reports whether the sender of the current report may signal every execution.
func (s *State) senderMaySignal() bool {
	return len(s.scratch.queuePatterns) == 0 || slices.Contains(s.scratch.queuePatterns, WaitingTasks)
}

// admitSend rejects a SEND unless its worker may signal executions, or may work on the receiving function. The gate
// cannot decide this, because only State knows the definition for an id.
func (s *State) admitSend(c *Call) *Rejection {
	if s.senderMaySignal() {
		return nil
	}
	p := s.receiverPlan(c.Input)
	if p == nil || p.Function && access.MatchAny(s.scratch.queuePatterns, def.FunctionQueue(p.Name, p.Version)) {
		return nil
	}
	rej := reject(Forbidden, "the function may not send the signal ", quote(c.Name))
	rej.Field = SendField
	return rej
}

// sendSignal executes an attempt of a SEND call.
func (s *State) sendSignal(t *task) {
	c, deliver := s.signalOfCall(t)
	if _, found := s.find(c.Exec); !found && c.Key != "" && !c.Exec.IsZero() && s.fetches(t) { // it may be a duplicate
		return
	}
	s.spend(len(c.Output) / payloadUnit)
	if res, _ := s.repeatSignal(c); res.Mismatch == MismatchRefused {
		s.acted(t.id, nil, s.tasks.Mut(t).setCallError(callAlreadyExists, res.Refusal().Message))
		return
	}
	rej, fault := s.sendOrStage(t, c, deliver)
	switch t, _ = s.tasks.Get(t.id); {
	case fault:
		s.acted(t.id, nil, internalError().Message)
	case rej == nil:
		s.acted(t.id, append(expr.AppendString([]byte(`{"workflowId":`), c.Exec.String()), '}'), "")
	case rej.Code == Busy:
		t = s.tasks.Mut(t)
		s.leavePlace(t)
		t.place, t.ready = placeDelayed, s.now+sendRetryDelay
		s.enterPlace(t)
	case rej.Code == Exhausted:
		s.acted(t.id, nil, s.tasks.Mut(t).setCallError(callExhausted, rej.Message))
	default:
		s.acted(t.id, nil, s.tasks.Mut(t).setCallError(callNotRunning, rej.Message))
	}
}

// signalOfCall returns the signal of a SEND call for its current receiver, and a function that delivers it.
func (s *State) signalOfCall(t *task) (c *Signal, deliver func() *Rejection) {
	call, q := &s.callOf(t).call, request{in: t.input.bytes()}
	c = &Signal{Exec: s.receiverOf(q.in), Ref: call.name, Key: call.options().key, Output: q.object("payload")}
	return c, func() *Rejection {
		res, duplicate := s.repeatSignal(c)
		if !duplicate {
			return s.deliverSent(c, call.options(), &q)
		}
		if res.Mismatch != 0 {
			s.markUncertain(s.executions.Mut(s.execOf(t)), t, DifferentInput)
		}
		return nil
	}
}

func (s *State) deliverSent(c *Signal, o callOptions, q *request) *Rejection {
	e, found := s.find(c.Exec)
	definition := q.text("definition")
	switch {
	case !found, e.status.Terminal(), definition != "" && definition != s.planOf(e).Name, o.restricted && (e.function == nil || s.planOf(e).Name != o.receiver):
		if id := q.text("id"); id != "" {
			return notFound("execution ", quote(cut(id)), " is not running")
		}
		return notFound("no execution of ", quote(cut(definition)), " with this key is running")
	case len(c.Output) > MaxSendBytes:
		return reject(Exhausted, "the payload has ", itoa(int64(len(c.Output))), " bytes; at most ", itoa(MaxSendBytes), " are allowed")
	}
	_, rej := s.acceptSignal(c, false)
	return rej
}
