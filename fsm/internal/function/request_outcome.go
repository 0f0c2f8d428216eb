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

// requestError is the failure of a request that its function has not answered.
type requestError struct {
	typ, message string
	read         bool
}

func (x requestError) reason() string { return command.Join(x.typ, ": ", x.message) }

func (x requestError) output() state.Data {
	b := expr.AppendString([]byte(`{"error":{"type":`), x.typ)
	b = expr.AppendString(append(b, `,"message":`...), x.message)
	if x.read {
		return state.RawData(append(b, `,"data":{"read":true}}}`...))
	}
	return state.RawData(append(b, `,"data":{"read":false}}}`...))
}

func readText(read bool) string {
	if read {
		return "the function had read the request, so it may take effect"
	}
	return "the function had not read the request"
}

func failRequest(s *state.State, id types.TaskID, x requestError) {
	if !x.read {
		flow.NoteRefusal(s, id.Exec)
	}
	if e, _ := s.Executions.Get(id.Exec); x.typ == requestBad && e.Linked().KeyPinned {
		x.message = command.Truncate(command.Join(x.message, "; this ", flow.ExecutionKeyTerm(s), " stays used, so send the corrected request with a new key"))
	}
	finishRequest(s, id, x.output(), x.reason(), x.read)
}

// finishRequest ends the open step of a request. An empty failure means success. No run may be active.
func finishRequest(s *state.State, id types.TaskID, output state.Data, failure string, read bool) {
	s.Spend(1)
	e, _ := s.Executions.Get(id.Exec)
	r := flow.Enter(s, e)
	withdrawRequest(s, r.E)
	flow.LinkRequest(s, r.E, func(l *state.RequestLinks) { l.Read = read })
	t := s.Tasks.Mut(s.TaskAt(r.E, id.Serial))
	if t.Output = output; failure == "" {
		flow.EmitTask(s, command.TaskCompleted, flow.EndTask(s, r, t, types.TaskStatusCompleted, ""))
	} else {
		flow.FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
		r.E.FailedTask = id.Serial
		flow.End(s, r, types.Failed, failure, state.Ending{Output: &output, Fixed: true})
	}
	flow.Leave(s, r)
}

// WithdrawEndingRequest removes an ending request from its target. If the request was interrupted, its error reports
// whether the target had read it.
func WithdrawEndingRequest(s *state.State, c *state.Change) {
	if x := &c.End; c.Run.P.RequestTo != "" {
		x.Reason, x.How = interruptRequest(s, c.E, x.Status, x.Reason, x.How)
	}
}

// interruptRequest withdraws a request that ends from outside, and returns an outcome that says whether it was read.
func interruptRequest(s *state.State, e *state.Execution, status types.Status, reason string, how state.Ending) (string, state.Ending) {
	withdrawRequest(s, e)
	if how.Fixed || how.Compensated || status == types.Completed {
		return reason, how
	}
	x := requestError{typ: "Error", read: e.RequestLinks().Read}
	switch {
	case status == types.Terminated:
		x.typ = "Canceled"
	case status == types.TimedOut:
		x.typ = "TimedOut"
	case !x.read: // the input does not match its schema
		x.typ = requestBad
	}
	x.message = command.Join(command.TruncateTo(cmp.Or(reason, "the request was terminated"), command.MaxReason-100), "; ", readText(x.read))
	output := x.output()
	how.Output, how.Fixed = &output, true
	return x.reason(), how
}

// withdrawRequest deletes the row of a request that the caller may change, and its message if that is unread.
func withdrawRequest(s *state.State, e *state.Execution) {
	k, p, ok := PendingRequestOf(s, e)
	if !ok {
		return
	}
	s.PendingRequests.Drop(k)
	if p.Wait != 0 {
		flow.LinkRequest(s, e, func(l *state.RequestLinks) { l.Read = true })
		return
	}
	m, _ := s.Inbox.Get(k)
	target, _ := s.Executions.Get(k.Exec)
	s.Inbox.Drop(k)
	s.Executions.Mut(target).InboxBytes -= uint32(m.Body.Size())
}

// CloseRequests moves or fails the requests of a target that has ended, and reports whether more are left.
func CloseRequests(s *state.State, e *state.Execution) (more bool) {
	if flow.PendingCount(s, e.ID) == 0 {
		return false
	}
	moveRequests(s, e)
	for _, p := range RequestsTo(s, e.ID) {
		if s.Scratch.Steps <= 0 {
			return true
		}
		failUnanswered(s, e, p, command.Join("ended with the status ", e.Status.String()))
	}
	return false
}

func failUnanswered(s *state.State, target *state.Execution, p state.PendingRequest, event string) {
	message := command.Join("execution ", target.ID.String(), " ", event, " before it replied; ", readText(p.Wait != 0))
	if p.Movable && target.Status == types.Failed && target.RequestLinks().Consumed == 0 {
		message = command.Join(message, "; check that start fits the function's input")
	}
	failRequest(s, p.Task, requestError{typ: RequestUnanswered, read: p.Wait != 0, message: message})
}

// moveRequests passes the unread requests with "start" from a completed target to one new execution. It moves all of
// them at once to keep their order. The target must have consumed a request, or the moves might never end.
func moveRequests(s *state.State, old *state.Execution) {
	if old.Status != types.Completed || old.RequestLinks().Consumed == 0 {
		return
	}
	list := slices.DeleteFunc(RequestsTo(s, old.ID), func(p state.PendingRequest) bool { return p.Wait != 0 || !p.Movable })
	if len(list) == 0 {
		return
	}
	in, _ := requestInputOf(s, list[0].Task) // the delivery has validated it
	target, failure := findOrStartTarget(s, list[0].Task, &in)
	for _, p := range list {
		if failure != nil {
			failRequest(s, p.Task, *failure)
			continue
		}
		e, _ := s.Executions.Get(p.Task.Exec)
		m, _ := s.Inbox.Get(state.MessageKey(old.ID, e.RequestLinks().Number))
		withdrawRequest(s, s.Executions.Mut(e))
		enqueueRequest(s, target, m, true)
	}
}

// RequestsTo returns the unanswered requests of a target, oldest first.
func RequestsTo(s *state.State, target types.ExecID) (list []state.PendingRequest) {
	for k, p := range s.PendingRequests.From(state.MessageKey(target, 0)) {
		if k.Exec != target {
			break
		}
		list = append(list, p)
	}
	return list
}

// AbandonRequest fails the unanswered request of a wait that a continuation is about to delete.
func AbandonRequest(s *state.State, e *state.Execution, t *state.Task) {
	if e.RequestLinks().Consumed == 0 {
		return
	}
	if f, ok := s.Fragments.Get(t.ID); ok {
		if p, pending := s.PendingRequests.Get(state.MessageKey(e.ID, f.Call.Signal)); pending {
			failUnanswered(s, e, p, "continued with new input")
		}
	}
}

// RefuseRequest rejects the change if the execution is a request.
func RefuseRequest(s *state.State, c *state.Change) *command.Rejection {
	return refusedForRequest(s, c.E, c.Phrase())
}

// refusedForRequest rejects an operation that would replace or bypass the step of a request.
func refusedForRequest(s *state.State, e *state.Execution, operation string) *command.Rejection {
	if s.PlanOf(e).RequestTo == "" {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " is a request, and only its function can answer it; cancel it instead")
}

// refuseRequestUpdate rejects a task update for the step of a request, or for a wait for one.
func refuseRequestUpdate(t *state.Task, n *def.Node) *command.Rejection {
	switch {
	case n.Kind == def.Request:
		return command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated: it is a request, and only its function can answer it")
	case n.Called == def.CallRequest:
		return command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated: it waits for a request; use `pawl execution request`")
	}
	return nil
}
