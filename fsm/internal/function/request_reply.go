package function

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A wait for a request or a callback completes as soon as its payload arrives. The worker then validates the payload,
// and accepts or rejects it in a note. An accepted payload can never be rejected, so a deployment cannot fail a request
// that has been processed.

// newReception returns the initial reception of a call, or nil.
func newReception(c *command.Call) *state.Reception {
	if c.Kind != def.CallReply && c.Kind != def.CallCallback {
		return nil
	}
	return &state.Reception{Request: c.Request, Validated: c.Validated, Handle: c.Key}
}

// returnRequest marks a request as unread again, and returns its inbox data. It returns nil for a wait for a signal.
func returnRequest(s *state.State, e *state.Execution, c *state.CallInfo) *state.InboxRequest {
	if c.Kind != def.CallRequest {
		return nil
	}
	flow.LinkRequest(s, e, func(l *state.RequestLinks) { l.Consumed = state.AddCount(l.Consumed, -1) })
	k := state.MessageKey(e.ID, c.Signal)
	p, pending := s.PendingRequests.Get(k)
	if pending {
		p.Wait = 0
		s.PendingRequests.Put(k, p)
	}
	return &state.InboxRequest{Task: c.Reception.Request, Accepted: c.Reception.Accepted && !pending}
}

// answerRequests ends the requests that a report answers or rejects. It precedes the function's run, because each
// request needs a run of its own. The caller may change e.
func answerRequests(s *state.State, e *state.Execution, c *command.AdvanceFunction) *command.Rejection {
	if e.Status == types.Paused {
		return nil
	}
	for i := range c.Calls {
		if c.Calls[i].Kind != def.CallReply {
			continue
		}
		if rej := reply(s, e, &c.Calls[i]); rej != nil {
			return rej
		}
	}
	for _, n := range c.Notes {
		if n.Kind != command.NoteAccepted && n.Kind != command.NoteRejectedSignal {
			continue
		}
		t, ok := s.LatestOf(e, n.Ref)
		switch {
		case !ok || !e.IsCall(t) || !awaitsVerdict(s, t, c.Known) || slices.Contains(c.Drops, n.Ref):
		case n.Kind == command.NoteAccepted:
			flow.ChangeReception(s, t, func(x *state.Reception) { x.Accepted = true })
			flow.PinKey(s, s.CallOf(t).Call.Reception.Request.Exec)
		default:
			if p, pending := s.PendingRequests.Get(state.MessageKey(e.ID, s.CallOf(t).Call.Signal)); pending {
				failRequest(s, p.Task, requestError{typ: requestBad, message: command.Truncate(n.Reason)})
			}
		}
	}
	return nil
}

// awaitsVerdict reports whether a note applies to the payload of t. A repeated report must not decide on the next payload.
func awaitsVerdict(s *state.State, t *state.Task, known uint32) bool {
	return t.Entry != 0 && t.Entry <= known && isUnvalidated(&s.CallOf(t).Call, t)
}

// reply ends the request that a REPLY names. It discards the reply if the request already has an outcome.
func reply(s *state.State, e *state.Execution, c *command.Call) *command.Rejection {
	request, ok := s.Executions.Get(c.Request.Exec)
	if !ok {
		return nil
	}
	k, p, pending := PendingRequestOf(s, request)
	switch {
	case !pending:
		return nil
	case k.Exec != e.ID || p.Task != c.Request || p.Wait == 0:
		return command.BadField("calls.request", "must name a request that execution ", e.ID.String(), " has read")
	}
	flow.ChangeReception(s, s.TaskAt(e, p.Wait), func(x *state.Reception) { x.Accepted, x.Replied = true, true })
	failure := ""
	if c.Rejects {
		object, _ := expr.Get(expr.Mask(expr.HideEncrypted(state.RawData(c.Input).Bytes()), s.MaskedFields(request)), "error")
		failure = command.Join(cmp.Or(ErrorMember(object, "type"), "Rejected"), ": ", ErrorMember(object, "message"))
	}
	finishRequest(s, p.Task, state.RawData(c.Input), failure, true)
	return nil
}

// ErrorMember returns a string member of an error object, truncated by command.Cut, or "".
func ErrorMember(object []byte, name string) string {
	value, _ := expr.Get(object, name)
	text, _ := expr.Unquote(value)
	return command.Truncate(text)
}

// rejectPayload opens a wait again after its worker has rejected a request or a callback. It reuses the attempt, so
// that invalid payloads cannot use up the tasks of the function.
func rejectPayload(s *state.State, r *state.Run, t *state.Task, reason string, known uint32) {
	if !awaitsVerdict(s, t, known) {
		return
	}
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	if c.Kind == def.CallCallback {
		noteRejectedBody(s, t, reason)
	} else {
		c.Signal, c.Reception = 0, nil
	}
	t = s.Tasks.Mut(t)
	t.Output, t.Entry = state.Data{}, 0
	OpenAgain(s, r.E, t, t.Retry)
	flow.CountOpenTask(s, r, t, 1)
	_, next, kept := s.FirstInboxRow(r.E.ID, state.InboxMessages, RequestFilter(c.Name))
	switch {
	case s.MustInterrupt(r.E, t):
		interruptCall(s, r, t, false)
	case t.Ready != 0 && t.Ready <= s.Now && (!kept || next.At >= t.Ready): // a flood must not extend the deadline
		flow.EndWait(s, r, t, s.NodeOf(r.E, t.Node))
	default:
		if r.Batch = state.AddSorted(r.Batch, t.ID.Serial); c.Kind == def.CallRequest {
			flow.AwaitSignal(s, r, t)
		}
	}
}

// isUnvalidated reports whether the attempt t has a payload that no worker has accepted yet.
func isUnvalidated(c *state.CallInfo, t *state.Task) bool {
	x := c.Reception
	return x != nil && t.Status == types.TaskStatusCompleted && !x.Accepted && (c.Kind == def.CallRequest || x.Validated)
}
