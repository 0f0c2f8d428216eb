package fsm

import "github.com/pawlhq/pawl/fsm/store"

// InterventionsRecorded is the State version from which executions record their interventions.
const InterventionsRecorded = Version4

// Limits on stored interventions.
const (
	// MaxInterventions is the limit per execution. The oldest are deleted first.
	MaxInterventions = 100
	// MaxInterventionReason is the length in bytes at which a reason is truncated.
	MaxInterventionReason = 1 << 10
)

// Intervention is an operation, such as a pause or a retry, that a client performed on an execution. The
// values of Verb are stored and are part of the API.
type Intervention struct {
	Verb     string
	Reason   string
	At       Millis
	Ref      string // reference name of the step, if the operation targeted one
	Assignee string // the new assignee, for assign
	By       string // the authenticated subject; empty in a cluster without a key
}

func (i *Intervention) fields(f *store.Codec) {
	store.Str(f, 1, &i.Verb)
	store.Str(f, 2, &i.Reason)
	store.Signed(f, 3, &i.At)
	store.Str(f, 4, &i.Ref)
	store.Str(f, 5, &i.Assignee)
	store.Str(f, 6, &i.By)
}

// trace holds the interventions of an execution, and is nil if there are none. It is immutable. The interventions
// are encoded as one payload, so that a change to the execution does not hash them again.
type trace struct{ encoded Data }

func (t *trace) fields(f *store.Codec) { data(f, 1, &t.encoded) }

func (t *trace) bytes() []byte {
	if t == nil {
		return nil
	}
	return t.encoded.raw
}

func (t *trace) list() (list []Intervention) {
	f := store.Read(t.bytes())
	store.List(&f, 1, &list, (*Intervention).fields)
	return list
}

func (t *trace) with(i Intervention) *trace {
	list := append(t.list(), i)
	list = list[max(0, len(list)-MaxInterventions):]
	var f store.Codec
	store.List(&f, 1, &list, (*Intervention).fields)
	return &trace{raw(f.Written())}
}

// doTraced applies a command, and records it in the trace of its execution if it is an intervention. A command that
// affects a task of a descendant execution is also recorded in that execution.
func (s *State) doTraced(b Body, reason string) (Result, *Rejection) {
	i := Intervention{Reason: reason, At: s.now, By: s.scratch.principal}
	asked, t := s.describe(b, &i)
	if i.Verb == "" || !s.since(InterventionsRecorded) {
		return s.callbacks.doCommand(s, b)
	}
	reached := asked
	if t != nil { // the command may delete the task
		i.Ref, reached = visibleRef(s, t), t.id.Exec
	}
	res, rej := s.callbacks.doCommand(s, b)
	if rej != nil || res.Repeated || res.Ignored {
		return res, rej
	}
	i.Reason, i.Ref = cutAt(i.Reason, MaxInterventionReason), cut(i.Ref)
	s.scratch.intervened = true
	s.intervened(reached, i)
	if asked != reached {
		s.intervened(asked, i)
	}
	return res, nil
}

// describe fills in i from a command, and leaves Verb empty if the command is not an intervention. It returns the
// execution and the task that the command names; either may be missing.
func (s *State) describe(b Body, i *Intervention) (id ExecID, t *task) {
	op, ok := s.operationOf(b)
	if !ok {
		return id, nil
	}
	i.Verb, i.Ref, i.Assignee = op.verb, op.ref, op.assignee
	if op.reason != nil {
		i.Reason = *op.reason
	}
	if c, ok := b.(taskReferrer); ok && op.verb != "" && op.task == nil {
		op.task, _ = s.findTask(tasksOf(c).id)
	}
	return op.exec, op.task
}

// operation is the part of an Intervention that the command supplies. The zero value means no intervention.
type operation struct {
	verb, ref, assignee string
	exec                ExecID
	task                *task   // needed only if the command does not name the task by its id
	reason              *string // replaces Command.Reason
}

// operationOf returns false for a command whose type is never an intervention.
func (s *State) operationOf(b Body) (operation, bool) {
	switch c := b.(type) {
	case *UpdateTask:
		return s.describeUpdateTask(c), true
	case *PauseExecution:
		return operation{verb: "pause", exec: c.Exec}, true
	case *ResumeExecution:
		return operation{verb: "resume", exec: c.Exec}, true
	case *TerminateExecution:
		return operation{verb: "terminate", exec: c.Exec, reason: &c.Reason}, true
	case *Signal:
		return s.describeSignal(c), true
	case *RestartExecution:
		return operation{verb: "restart", exec: c.Exec}, true
	case *RetryExecution:
		return operation{verb: "retry", exec: c.Exec}, true
	case *RerunExecution:
		return s.describeRerunExecution(c), true
	case *SkipTask:
		return operation{verb: "skip", exec: c.Exec, ref: c.Ref}, true
	case *JumpTo:
		return operation{verb: "jump", exec: c.Exec, ref: c.Ref}, true
	case *SetVariables:
		return operation{verb: "set_variables", exec: c.Exec}, true
	case *ResetCallbacks:
		return s.describeResetCallbacks(c), true
	case *UpgradeExecution:
		return operation{verb: "upgrade", exec: c.Exec}, true
	case *AssignTask:
		return operation{verb: "assign", assignee: c.Assignee}, true
	case *EscalateTask:
		return operation{verb: "escalate"}, true
	case *CancelExecution:
		return operation{verb: "cancel", exec: c.Exec, reason: &c.Reason}, true
	case *CompensateExecution:
		return operation{verb: "compensate", exec: c.Exec}, true
	}
	return operation{}, false
}

// intervenes reports whether an update is an intervention. Progress updates are not. Neither are the reports of
// Conductor workers, which also have no lease: they replace the output of a polled task.
func (c *UpdateTask) intervenes(t *task) bool {
	if c.ExtendLease || c.Replace && t.polls > 0 {
		return false
	}
	return c.Status != TaskStatusInProgress || c.Reason != ""
}

func (s *State) intervened(id ExecID, i Intervention) {
	if e, ok := s.find(id); ok {
		e = s.executions.Mut(s.changing(e))
		e.trace = e.trace.with(i)
		s.spend(len(e.trace.bytes()) / payloadUnit)
	}
}

// verifyTrace checks that a trace is within its limits and in time order.
func (s *State) verifyTrace(e *execution) error {
	list := e.trace.list()
	if e.trace != nil && (len(list) == 0 || len(list) > MaxInterventions || !s.since(InterventionsRecorded)) {
		return broken("has a trace that is empty, too long, or of a later version")
	}
	for n, i := range list {
		if i.Verb == "" || len(i.Reason) > MaxInterventionReason || n > 0 && i.At < list[n-1].At {
			return broken("has an intervention without a verb, with too long a reason, or out of order")
		}
	}
	return nil
}
