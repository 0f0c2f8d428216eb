package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A request is an execution whose only step puts a message into the inbox of a function, its target, and waits for the
// reply. From the delivery to the outcome, it has a row in the table pendingRequests. The row connects the two
// executions, so the end of either one settles the request.

const (
	// MaxRequestPayload limits the payload of a request, and the body of a callback.
	MaxRequestPayload = 1 << 20
	// MaxPendingRequests limits the unanswered requests of one target, read or not.
	MaxPendingRequests = 2 * MaxMessages
	// retryFullInbox is the time that a client should wait after a full inbox has refused its request.
	retryFullInbox Millis = 1000
)

// The error types with which the server fails a request.
const (
	requestBad        = "BadRequest"
	requestNotRunning = "NotRunning"
	requestExhausted  = "Exhausted"
	requestUnanswered = "Unanswered"
)

// pendingRequest is a delivered request without an outcome. Its key is that of its message in the inbox.
type pendingRequest struct {
	task    TaskID
	wait    uint32 // the id of the call that has taken it; 0 while it is in the inbox
	movable bool   // its input has "start"
}

func pendingRequestFields(f *store.Codec, k *inboxKey, p *pendingRequest) {
	execID(f, 1, &k.exec)
	store.Num(f, 2, &k.list)
	store.Num(f, 3, &k.n)
	taskID(f, 4, &p.task)
	store.Num(f, 5, &p.wait)
	f.Flag(6, &p.movable)
}

func messageKey(target ExecID, number uint32) inboxKey {
	return inboxKey{exec: target, list: inboxMessages, n: number}
}

// requestLinks holds the links of a request or of a target. It is never changed in place.
type requestLinks struct {
	target     ExecID // of the newest delivery
	number     uint32 // of its message
	deliveries uint32
	read       bool // a wait had taken the request when it got its outcome
	// consumed is set in a target. It counts the requests that its waits have taken and not returned, in all rounds.
	consumed uint32
}

func (l *requestLinks) fields(f *store.Codec) {
	execID(f, 1, &l.target)
	store.Num(f, 2, &l.number)
	store.Num(f, 3, &l.deliveries)
	f.Flag(4, &l.read)
	store.Num(f, 5, &l.consumed)
}

func (e *execution) requestLinks() requestLinks {
	if e.links == nil || e.links.request == nil {
		return requestLinks{}
	}
	return *e.links.request
}

// linkRequest changes the requestLinks of an execution that the caller may change.
func (s *State) linkRequest(e *execution, change func(*requestLinks)) {
	x := e.requestLinks()
	change(&x)
	s.link(e, func(l *links) { l.request = &x })
}

// pendingRow returns the row of a request, if it has one.
func (s *State) pendingRow(e *execution) (inboxKey, pendingRequest, bool) {
	l := e.requestLinks()
	k := messageKey(l.target, l.number)
	p, ok := s.pendingRequests.Get(k)
	return k, p, ok
}

// pendingCount returns the number of unanswered requests of a target.
func (s *State) pendingCount(target ExecID) int {
	if s.pendingRequests.Len() == 0 {
		return 0
	}
	return s.pendingRequests.Rank(inboxKey{exec: target, list: inboxMessages + 1}) - s.pendingRequests.Rank(messageKey(target, 0))
}

// requestInput is the parsed input of a request.
type requestInput struct {
	key   string
	id    ExecID
	start []byte // a part of the input, or nil
	body  []byte // the output of the wait that receives the request
}

// parseRequestInput treats a null as an omitted member, because the templates of JSON workflows produce it.
func parseRequestInput(p *def.Plan, input []byte) (in requestInput, rej *Rejection) {
	payload, types := []byte("null"), []byte(nil)
	for name, value := range expr.Members(input) {
		switch {
		case isTriggerMetadata(name):
		case !slices.Contains([]string{"key", "id", "start", "payload", "pawl.types"}, name):
			return in, badField(join("input.", cutAt(name, MaxName)), "is not a member of a request; allowed are key, id, start and payload")
		case expr.KindOf(value) == expr.Null:
		case name == "key":
			in.key, _ = expr.Unquote(value)
			if _, isInteger := atoi(value); isInteger { // events often have numeric ids
				in.key = string(value)
			}
			if in.key == "" || len(in.key) > MaxName || expr.HasEncrypted(value) {
				return in, badField("input.key", "must be an integer, or a string of 1 to ", itoa(MaxName), " bytes that contains no secret")
			}
		case name == "id":
			text, _ := expr.Unquote(value)
			if in.id, _ = ParseExecID(text); in.id.IsZero() {
				return in, badField("input.id", "must be the id of an execution")
			}
		case name == "start":
			in.start = value
		case name == "payload":
			payload = value
		default:
			types = append([]byte(`,"pawl.types":`), value...)
		}
	}
	if size := len(payload) + len(types); size > MaxRequestPayload {
		return in, tooLarge("input.payload", size, MaxRequestPayload)
	}
	in.body = slices.Concat([]byte(`{"payload":`), payload, types, []byte("}"))
	return in, in.validate(p)
}

// isTriggerMetadata reports whether a schedule or an event handler adds a member with this name to every input.
func isTriggerMetadata(name string) bool {
	switch name {
	case "_startedByScheduler", "_scheduledTime", "_executedTime", "_executionId", "_schedulerCron", "conductor.event.messageId", "conductor.event.name":
		return true
	}
	return false
}

func (in *requestInput) validate(p *def.Plan) *Rejection {
	switch {
	case (in.key == "") == in.id.IsZero():
		return badField("input.key", "exactly one of key and id is required, to select an execution of ", quote(p.RequestTo))
	case in.start == nil:
	case !p.RequestStarts:
		return badField("input.start", "is not allowed, because request ", quote(p.Name), " is not declared with the option starts")
	case in.key == "":
		return badField("input.start", "requires key instead of id")
	case expr.KindOf(in.start) != expr.Map:
		return badField("input.start", "must be a JSON object with the input of ", quote(p.RequestTo))
	}
	return nil
}

// addressedExecution returns the execution that a request names, even if it has ended. It never reads the archive.
func (s *State) addressedExecution(p *def.Plan, in *requestInput) (*execution, bool) {
	id := in.id
	if in.key != "" {
		id, _ = s.keys.Get(startKey{name: p.RequestTo, key: in.key})
	}
	e, ok := s.find(id)
	return e, ok && e.function != nil && s.planOf(e).Name == p.RequestTo
}

// requestOverflow returns the reason why a target cannot accept another request of a size, or "".
func (s *State) requestOverflow(target *execution, name string, size int) string {
	if s.pendingCount(target.id) >= MaxPendingRequests && !s.scratch.committing {
		return join("execution ", target.id.String(), " has reached the limit of ", itoa(MaxPendingRequests), " unanswered requests")
	}
	if _, waits := s.firstInboxWait(target, requestNamed(name)); waits {
		return ""
	}
	return s.fullInbox(target, size)
}

// refuseRequestStart rejects a request before it has an execution, so that its idempotency key stays unused. A client
// learns of a malformed input, and a client or a step learns of a full inbox or a rejected start.
func (s *State) refuseRequestStart(p *def.Plan, c *StartExecution, byClient, byStep bool) *Rejection {
	if p.RequestTo == "" || !byClient && !byStep {
		return nil
	}
	in, rej := parseRequestInput(p, withInputTemplate(p.InputDefaults, raw(c.Input)).bytes())
	if rej != nil && byClient {
		return rej
	}
	why := ""
	switch target, ok := s.addressedExecution(p, &in); {
	case rej != nil:
	case ok && !target.status.Terminal():
		why = s.requestOverflow(target, p.RequestName(), len(in.body))
	case in.start != nil:
		why = s.targetRefusal(p, c, &in)
	}
	if why == "" {
		return nil
	}
	return &Rejection{Code: Exhausted, Message: why, RetryAfter: retryFullInbox}
}

// targetRefusal returns the reason why a limit would reject the execution that a request starts, or "".
func (s *State) targetRefusal(p *def.Plan, c *StartExecution, in *requestInput) string {
	d, ok := s.lookup(p.RequestTo, 0)
	if !ok {
		return ""
	}
	function, _ := s.plans.Get(d.plan)
	return s.refusedByQuota(function, &execution{input: raw(in.start), corr: c.Correlation, createdBy: c.CreatedBy, idempotencyKey: in.key, priority: int8(c.Priority)})
}

// deliverRequest delivers a request whose step has begun, unless that is done. No run may be active. A start calls it
// directly, even if the entry has no budget left, so that a later request cannot overtake this one.
func (s *State) deliverRequest(id ExecID) {
	e, _ := s.executions.Get(id)
	t, begun := s.latestOf(e, def.RequestRef)
	if _, _, delivered := s.pendingRow(e); delivered || !begun || t.place != placeWaiting || e.over(t) || e.compensating() {
		return
	}
	p := s.planOf(e)
	in, rej := s.requestInputOf(t.id)
	if rej != nil {
		s.failRequest(t.id, requestError{typ: requestBad, message: rej.Message})
		return
	}
	if old, ok := s.addressedExecution(p, &in); ok && old.status.Terminal() {
		s.moveRequests(old)
	}
	target, failure := s.findOrStartTarget(t.id, &in)
	if failure != nil {
		s.failRequest(t.id, *failure)
		return
	}
	s.spend(len(in.body) / payloadUnit)
	m := message{at: s.now, body: raw(in.body), name: p.RequestName(), request: &inboxRequest{task: t.id}}
	s.enqueueRequest(target, m, in.start != nil)
}

func (s *State) requestInputOf(id TaskID) (requestInput, *Rejection) {
	t, _ := s.tasks.Get(id)
	e := s.execOf(t)
	return parseRequestInput(s.planOf(e), inputOfTask(e, t, s.nodeOf(e, t.node)).bytes())
}

// findOrStartTarget returns the open execution that receives a request.
func (s *State) findOrStartTarget(id TaskID, in *requestInput) (ExecID, *requestError) {
	e, _ := s.executions.Get(id.Exec)
	p := s.planOf(e)
	target, ok := s.addressedExecution(p, in)
	if (!ok || target.status.Terminal()) && in.start != nil {
		if function, _ := s.highestPlan(p.RequestTo); !function.Function || function.Entity != "" {
			return ExecID{}, &requestError{typ: requestNotRunning, message: join("function ", quote(p.RequestTo), " is not registered")}
		}
		c := &StartExecution{Name: p.RequestTo, Input: slices.Clone(in.start), Key: in.key, Strategy: FailOnRunning,
			Correlation: e.corr, CreatedBy: e.createdBy, Priority: int32(e.priority), Domains: e.domains, Context: e.requestContext()}
		work := e.work().derive(workOfChild, def.RequestRef, uint64(e.requestLinks().deliveries))
		if _, rej := s.startFor(e, id.Serial, c, work, false); rej != nil && rej.Code == Exhausted {
			return ExecID{}, &requestError{typ: requestExhausted, message: rej.Message}
		} else if rej != nil {
			return ExecID{}, &requestError{typ: requestNotRunning, message: rej.Message}
		}
		s.pinKey(id.Exec) // A repeat must not start the function a second time.
		target, ok = s.addressedExecution(p, in)
	}
	if !ok || target.status.Terminal() {
		return ExecID{}, &requestError{typ: requestNotRunning,
			message: join("function ", quote(p.RequestTo), " has no open execution with the key or id ", quote(cmp.Or(in.key, in.id.String())))}
	}
	if target.isStaged() && s.isInTree(e.id, target.options().stagedBy.Exec) {
		return ExecID{}, &requestError{typ: callDeadlock, message: "the target begins only when the calling method completes; detach the request too"}
	}
	return target.id, nil
}

// enqueueRequest puts a request into the inbox of an open target, or fails it if the inbox is full.
func (s *State) enqueueRequest(id ExecID, m message, movable bool) {
	s.spend(1)
	target, _ := s.executions.Get(id)
	if why := s.requestOverflow(target, m.name, m.body.size()); why != "" {
		s.failRequest(m.request.task, requestError{typ: requestExhausted, message: why})
		return
	}
	target = s.executions.Mut(target)
	target.updated = s.now
	number := target.nextMessageNumber()
	s.putInbox(target, inboxMessages, number, m)
	s.pendingRequests.Put(messageKey(id, number), pendingRequest{task: m.request.task, movable: movable})
	e, _ := s.executions.Get(m.request.task.Exec)
	s.linkRequest(s.executions.Mut(e), func(l *requestLinks) { l.target, l.number, l.deliveries = id, number, l.deliveries+1 })
	if t, waits := s.firstInboxWait(target, requestNamed(m.name)); waits {
		r := s.enter(target)
		s.takeSignal(r, t)
		s.leave(r)
		return
	}
	s.emit(Event{Kind: MessageStored, Exec: id, Ref: messageID(id, number).String()})
}
