package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
)

// requestError is the failure of a request that its function has not answered.
type requestError struct {
	typ, message string
	read         bool
}

func (x requestError) reason() string { return join(x.typ, ": ", x.message) }

func (x requestError) output() Data {
	b := expr.AppendString([]byte(`{"error":{"type":`), x.typ)
	b = expr.AppendString(append(b, `,"message":`...), x.message)
	if x.read {
		return raw(append(b, `,"data":{"read":true}}}`...))
	}
	return raw(append(b, `,"data":{"read":false}}}`...))
}

func readText(read bool) string {
	if read {
		return "the function had read the request, so it may take effect"
	}
	return "the function had not read the request"
}

func (s *State) failRequest(id TaskID, x requestError) {
	if !x.read {
		s.noteRefusal(id.Exec)
	}
	if e, _ := s.executions.Get(id.Exec); x.typ == requestBad && e.linked().keyPinned {
		x.message = cut(join(x.message, "; this idempotency key stays used, so send the corrected request with a new key"))
	}
	s.finishRequest(id, x.output(), x.reason(), x.read)
}

// finishRequest ends the open step of a request. An empty failure means success. No run may be active.
func (s *State) finishRequest(id TaskID, output Data, failure string, read bool) {
	s.spend(1)
	e, _ := s.executions.Get(id.Exec)
	r := s.enter(e)
	s.withdrawRequest(r.e)
	s.linkRequest(r.e, func(l *requestLinks) { l.read = read })
	t := s.tasks.Mut(s.taskAt(r.e, id.Serial))
	if t.output = output; failure == "" {
		s.emitTask(TaskCompleted, s.endTask(r, t, TaskStatusCompleted, ""))
	} else {
		s.failInline(r, t, TaskStatusFailedTerminal, failure)
		r.e.failedTask = id.Serial
		s.end(r, Failed, failure, ending{output: &output, fixed: true})
	}
	s.leave(r)
}

// withdrawRequest deletes the row of a request that the caller may change, and its message if that is unread.
func (s *State) withdrawRequest(e *execution) {
	k, p, ok := s.pendingRow(e)
	if !ok {
		return
	}
	s.pendingRequests.Drop(k)
	if p.wait != 0 {
		s.linkRequest(e, func(l *requestLinks) { l.read = true })
		return
	}
	m, _ := s.inbox.Get(k)
	target, _ := s.executions.Get(k.exec)
	s.inbox.Drop(k)
	s.executions.Mut(target).inboxBytes -= uint32(m.body.size())
}

// interruptRequest withdraws a request that ends from outside, and returns an outcome that says whether it was read.
func (s *State) interruptRequest(e *execution, status Status, reason string, how ending) (string, ending) {
	s.withdrawRequest(e)
	if how.fixed || how.compensated || status == Completed {
		return reason, how
	}
	x := requestError{typ: "Error", read: e.requestLinks().read}
	switch {
	case status == Terminated:
		x.typ = "Canceled"
	case status == TimedOut:
		x.typ = "TimedOut"
	case !x.read: // the input does not match its schema
		x.typ = requestBad
	}
	x.message = join(cutAt(cmp.Or(reason, "the request was terminated"), MaxReason-100), "; ", readText(x.read))
	output := x.output()
	how.output, how.fixed = &output, true
	return x.reason(), how
}

// requestsTo returns the unanswered requests of a target, oldest first.
func (s *State) requestsTo(target ExecID) (list []pendingRequest) {
	for k, p := range s.pendingRequests.From(messageKey(target, 0)) {
		if k.exec != target {
			break
		}
		list = append(list, p)
	}
	return list
}

// closeRequests moves or fails the requests of a target that has ended, and reports whether more are left.
func (s *State) closeRequests(e *execution) (more bool) {
	if s.pendingCount(e.id) == 0 {
		return false
	}
	s.moveRequests(e)
	for _, p := range s.requestsTo(e.id) {
		if s.scratch.steps <= 0 {
			return true
		}
		s.failUnanswered(e, p, join("ended with the status ", e.status.String()))
	}
	return false
}

func (s *State) failUnanswered(target *execution, p pendingRequest, event string) {
	message := join("execution ", target.id.String(), " ", event, " before it replied; ", readText(p.wait != 0))
	if p.movable && target.status == Failed && target.requestLinks().consumed == 0 {
		message = join(message, "; check that start fits the function's input")
	}
	s.failRequest(p.task, requestError{typ: requestUnanswered, read: p.wait != 0, message: message})
}

// moveRequests passes the unread requests with "start" from a completed target to one new execution. It moves all of
// them at once to keep their order. The target must have consumed a request, or the moves might never end.
func (s *State) moveRequests(old *execution) {
	if old.status != Completed || old.requestLinks().consumed == 0 {
		return
	}
	list := slices.DeleteFunc(s.requestsTo(old.id), func(p pendingRequest) bool { return p.wait != 0 || !p.movable })
	if len(list) == 0 {
		return
	}
	in, _ := s.requestInputOf(list[0].task) // the delivery has validated it
	target, failure := s.findOrStartTarget(list[0].task, &in)
	for _, p := range list {
		if failure != nil {
			s.failRequest(p.task, *failure)
			continue
		}
		e, _ := s.executions.Get(p.task.Exec)
		m, _ := s.inbox.Get(messageKey(old.id, e.requestLinks().number))
		s.withdrawRequest(s.executions.Mut(e))
		s.enqueueRequest(target, m, true)
	}
}

// abandonRequest fails the unanswered request of a wait that a continuation is about to delete.
func (s *State) abandonRequest(e *execution, t *task) {
	if e.requestLinks().consumed == 0 {
		return
	}
	if f, ok := s.fragments.Get(t.id); ok {
		if p, pending := s.pendingRequests.Get(messageKey(e.id, f.call.signal)); pending {
			s.failUnanswered(e, p, "continued with new input")
		}
	}
}

// refuseReadRequest rejects an operation that would let a function process a request twice.
func refuseReadRequest(e *execution, operation string) *Rejection {
	l := e.requestLinks()
	if !l.read {
		return nil
	}
	return reject(Conflict, "cannot ", operation, " request ", e.id.String(), ": execution ", l.target.String(),
		" has read it, and would process it twice; if that is safe, send a new request")
}

// refusedForRequest rejects an operation that would replace or bypass the step of a request.
func (s *State) refusedForRequest(e *execution, operation string) *Rejection {
	if s.planOf(e).RequestTo == "" {
		return nil
	}
	return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " is a request, and only its function can answer it; cancel it instead")
}

// refuseUpgradeToRequest rejects the upgrade of a workflow whose name now belongs to a request.
func (s *State) refuseUpgradeToRequest(d *definition) *Rejection {
	if p, _ := s.plans.Get(d.plan); p.compiled.RequestTo == "" {
		return nil
	}
	return reject(Conflict, "cannot upgrade to ", quote(d.name), ": that name now belongs to a request")
}

// sentReadRequest reports whether the child of t is a request that its function has read.
func (s *State) sentReadRequest(t *task) bool {
	c, ok := s.executions.Get(t.child)
	return ok && c.requestLinks().read
}
