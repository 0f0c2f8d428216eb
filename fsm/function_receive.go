package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A wait for a request or a callback completes as soon as its payload arrives. The worker then validates the payload,
// and accepts or rejects it in a note. An accepted payload can never be rejected, so a deployment cannot fail a request
// that has been processed.

// inboxRequest marks an inbox row as a request, or as a wait for one. It is immutable.
type inboxRequest struct {
	task     TaskID // zero in a wait
	accepted bool   // an earlier wait has accepted and returned the request
}

func (x *inboxRequest) fields(f *store.Codec) {
	taskID(f, 1, &x.task)
	f.Flag(2, &x.accepted)
}

// execution returns the id of the request, or zero if x is nil.
func (x *inboxRequest) execution() ExecID {
	if x == nil {
		return ExecID{}
	}
	return x.task.Exec
}

// reception is the part of a callInfo that only REQUEST, REPLY and CALLBACK calls have. It is never changed in place.
type reception struct {
	request           TaskID
	accepted, replied bool
	// The remaining fields belong to a callback.
	validated  bool
	handle     string
	tokens     []string // hashes
	rejections []rejectedBody
	// dropped means that the function dropped the wait when its journal had droppedAt entries.
	dropped   bool
	droppedAt uint32
}

func (x *reception) fields(f *store.Codec) {
	taskID(f, 1, &x.request)
	f.Flag(2, &x.accepted)
	f.Flag(3, &x.replied)
	f.Flag(4, &x.validated)
	store.Str(f, 5, &x.handle)
	store.Each(f, 6, &x.tokens, store.Str)
	store.List(f, 7, &x.rejections, (*rejectedBody).fields)
	f.Flag(8, &x.dropped)
	store.Num(f, 9, &x.droppedAt)
}

// newReception returns the initial reception of a call, or nil.
func newReception(c *Call) *reception {
	if c.Kind != def.CallReply && c.Kind != def.CallCallback {
		return nil
	}
	return &reception{request: c.Request, validated: c.Validated, handle: c.Key}
}

func (c *callInfo) received() reception {
	if c.reception == nil {
		return reception{}
	}
	return *c.reception
}

func (s *State) changeReception(t *task, change func(*reception)) {
	c := &s.fragments.Mut(s.callOf(t)).call
	x := c.received()
	change(&x)
	c.reception = &x
}

// unvalidated reports whether the attempt t has a payload that no worker has accepted yet.
func (c *callInfo) unvalidated(t *task) bool {
	x := c.reception
	return x != nil && t.status == TaskStatusCompleted && !x.accepted && (c.kind == def.CallRequest || x.validated)
}

// inboxFilter selects the messages that the call waits for.
func (c *callInfo) inboxFilter() inboxFilter {
	return inboxFilter{byName: true, name: c.name, request: c.kind == def.CallRequest}
}

func requestNamed(name string) inboxFilter {
	return inboxFilter{byName: true, name: name, request: true}
}

func (c *Call) validateReception() *Rejection {
	switch reply := c.Kind == def.CallReply; {
	case reply == c.Request.IsZero():
		return badField("calls.request", "is required for the kind REPLY, and allowed for no other kind")
	case c.Rejects && !reply:
		return badField("calls.rejects", "is allowed only for the kind REPLY")
	case c.Validated && c.Kind != def.CallCallback:
		return badField("calls.validated", "is allowed only for the kind CALLBACK")
	case c.Kind == def.CallCallback:
		return checkName("calls.key", c.Key, true)
	}
	return nil
}

// takeRequest notes that the wait t has taken a request from the inbox.
func (s *State) takeRequest(e *execution, t *task, k inboxKey, m *inboxRequest) {
	s.changeReception(t, func(x *reception) { *x = reception{request: m.task, accepted: m.accepted} })
	s.linkRequest(e, func(l *requestLinks) { l.consumed++ })
	if p, ok := s.pendingRequests.Get(k); ok {
		p.wait = t.node.fragment
		s.pendingRequests.Put(k, p)
	}
}

// returnRequest reverts takeRequest. It returns nil for a wait for a signal.
func (s *State) returnRequest(e *execution, c *callInfo) *inboxRequest {
	if c.kind != def.CallRequest {
		return nil
	}
	s.linkRequest(e, func(l *requestLinks) { l.consumed = count(l.consumed, -1) })
	k := messageKey(e.id, c.signal)
	p, pending := s.pendingRequests.Get(k)
	if pending {
		p.wait = 0
		s.pendingRequests.Put(k, p)
	}
	return &inboxRequest{task: c.reception.request, accepted: c.reception.accepted && !pending}
}

// answerRequests ends the requests that a report answers or rejects. It precedes the function's run, because each
// request needs a run of its own. The caller may change e.
func (s *State) answerRequests(e *execution, c *AdvanceFunction) *Rejection {
	if e.status == Paused {
		return nil
	}
	for i := range c.Calls {
		if c.Calls[i].Kind != def.CallReply {
			continue
		}
		if rej := s.reply(e, &c.Calls[i]); rej != nil {
			return rej
		}
	}
	for _, n := range c.Notes {
		if n.Kind != NoteAccepted && n.Kind != NoteRejectedSignal {
			continue
		}
		t, ok := s.latestOf(e, n.Ref)
		switch {
		case !ok || !e.isCall(t) || !s.awaitsVerdict(t, c.Known) || slices.Contains(c.Drops, n.Ref):
		case n.Kind == NoteAccepted:
			s.changeReception(t, func(x *reception) { x.accepted = true })
			s.pinKey(s.callOf(t).call.reception.request.Exec)
		default:
			if p, pending := s.pendingRequests.Get(messageKey(e.id, s.callOf(t).call.signal)); pending {
				s.failRequest(p.task, requestError{typ: requestBad, message: cut(n.Reason)})
			}
		}
	}
	return nil
}

// awaitsVerdict reports whether a note applies to the payload of t. A repeated report must not decide on the next payload.
func (s *State) awaitsVerdict(t *task, known uint32) bool {
	return t.entry != 0 && t.entry <= known && s.callOf(t).call.unvalidated(t)
}

// reply ends the request that a REPLY names. It discards the reply if the request already has an outcome.
func (s *State) reply(e *execution, c *Call) *Rejection {
	request, ok := s.executions.Get(c.Request.Exec)
	if !ok {
		return nil
	}
	k, p, pending := s.pendingRow(request)
	switch {
	case !pending:
		return nil
	case k.exec != e.id || p.task != c.Request || p.wait == 0:
		return badField("calls.request", "must name a request that execution ", e.id.String(), " has read")
	}
	s.changeReception(s.taskAt(e, p.wait), func(x *reception) { x.accepted, x.replied = true, true })
	failure := ""
	if c.Rejects {
		object, _ := expr.Get(expr.Mask(expr.HideEncrypted(raw(c.Input).bytes()), s.maskedFields(request)), "error")
		failure = join(cmp.Or(errorMember(object, "type"), "Rejected"), ": ", errorMember(object, "message"))
	}
	s.finishRequest(p.task, raw(c.Input), failure, true)
	return nil
}

func errorMember(object []byte, name string) string {
	value, _ := expr.Get(object, name)
	text, _ := expr.Unquote(value)
	return cut(text)
}

// rejectPayload opens a wait again after its worker has rejected a request or a callback. It reuses the attempt, so
// that invalid payloads cannot use up the tasks of the function.
func (s *State) rejectPayload(r *run, t *task, reason string, known uint32) {
	if !s.awaitsVerdict(t, known) {
		return
	}
	c := &s.fragments.Mut(s.callOf(t)).call
	if c.kind == def.CallCallback {
		s.noteRejectedBody(t, reason)
	} else {
		c.signal, c.reception = 0, nil
	}
	t = s.tasks.Mut(t)
	t.output, t.entry = Data{}, 0
	s.openAgain(r.e, t, t.retry)
	s.scope(r, t, 1)
	_, next, kept := s.firstRow(r.e.id, inboxMessages, requestNamed(c.name))
	switch {
	case s.mustInterrupt(r.e, t):
		s.interruptCall(r, t, false)
	case t.ready != 0 && t.ready <= s.now && (!kept || next.at >= t.ready): // a flood must not extend the deadline
		s.endWait(r, t, s.nodeOf(r.e, t.node))
	default:
		if r.batch = addSorted(r.batch, t.id.Serial); c.kind == def.CallRequest {
			s.awaitSignal(r, t)
		}
	}
}

// refuseRequestUpdate rejects a task update for the step of a request, or for a wait for one.
func refuseRequestUpdate(t *task, n *def.Node) *Rejection {
	switch {
	case n.Kind == def.Request:
		return reject(Conflict, "task ", t.id.String(), " cannot be updated: it is a request, and only its function can answer it")
	case n.Called == def.CallRequest:
		return reject(Conflict, "task ", t.id.String(), " cannot be updated: it waits for a request; use `pawl execution request`")
	}
	return nil
}

// awaitedText names the payload that a wait receives.
func awaitedText(n *def.Node) string {
	switch n.Called {
	case def.CallRequest:
		return join("request ", quote(n.Name))
	case def.CallCallback:
		return "callback"
	}
	return join("signal ", quote(n.Name))
}
