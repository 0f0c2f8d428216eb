package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ExecutionInfo is an execution as readers see it. Payloads are JSON, shared with
// State and read only.
type ExecutionInfo struct {
	ID         types.ExecID
	Definition string
	Version    int32
	Status     types.Status
	Reason     string
	Created    types.Millis
	Updated    types.Millis
	Ended      types.Millis // 0 while it runs
	Input      state.MaskedJSON
	Output     state.MaskedJSON
	Variables  state.MaskedJSON
	// Correlation, Priority, CreatedBy and Key are as given at start.
	Correlation string
	Priority    int32
	CreatedBy   string
	Key         string
	Parent      types.TaskID // the SUB_WORKFLOW task that started it, zero when none
	FailedRefs  []string     // reference names that have a failed attempt, by first failure
	FailedNames []string     // task names of such attempts
	FailedTask  types.TaskID // the task whose failure ended it
	Tasks       int          // records
	// StartedBy is the authenticated subject that started it or its ancestor. It is empty in a cluster without
	// a key, and if a schedule or an event handler started it.
	StartedBy string
	// Quota is the value of the definition's quota key, empty without a quota; Parked
	// says that the execution waits for its part.
	Quota  string
	Parked bool
	// Policy is the policy that Quota is a key of, and SupersededBy is the newer execution that replaced this one.
	Policy       string
	SupersededBy types.ExecID
	// DelayedUntil is the end of the start delay, or 0 once the execution has begun or ended.
	DelayedUntil types.Millis
	// Jobs counts its open tasks that wait for work of the server itself, such as a
	// script: at 0 all that a report has led to is there to see.
	Jobs int
	// Messages counts those that it was given and no step has taken.
	Messages int
	// FailureWorkflow is the most recent failure workflow that was started for it, also after a retry.
	// FailureWorkflowError says why none could be started for its current failure.
	FailureWorkflow      types.ExecID
	FailureWorkflowError string
	// FailedExecution is set on a failure workflow: the execution that it was started for.
	FailedExecution types.ExecID
	// ForwardOnly means that the execution is a function that follows command.Rules06.
	ForwardOnly bool
	// CaughtCancellations is state.Cancellation.Caught.
	CaughtCancellations int
	// Stalled is set while the code of a function, or of one of its calls, cannot continue.
	Stalled     bool
	StallReason string
	StalledAt   string // see the function StalledAt
	ParkedCalls int
	// RequestFunction and RequestTarget are set for a request. The target is zero until the delivery. Lists omit both.
	RequestFunction string
	RequestTarget   types.ExecID
	// Entity and EntityKey are set for a call of a method. The key may be masked. Lists omit both.
	Entity, EntityKey string
	// StallError is the error object that the worker reported, or nil. Lists omit it and Context.
	StallError state.MaskedJSON
	Context    command.RequestContext
	// Source is the definition that it runs, as it was given.
	Source []byte
	// Build is the build of a function or a job, or "".
	Build string `json:",omitempty"`
	// Domains are as given at start, Event is what started it, Revived is when a verb last
	// let it go on.
	Domains []command.Domain
	Event   string
	Revived types.Millis
	// ChangedArguments lists the first calls whose result a replay has used for other arguments. It is read only.
	ChangedArguments []string
	// Application is the named application that the function belongs to, or "".
	Application          string
	MissingCompensations []state.MissingCompensation
	// Uncertain describes the calls whose effects a person should check. Lists have only its counts.
	Uncertain state.UncertainCalls
	// Function is set for a durable function, and Canceling while a canceled execution is still running.
	Function, Canceling bool
	// Canceled is set if a cancellation has ended the execution, and no compensation has failed or remains.
	Canceled bool
	// Compensating is set while an execution that has failed, timed out or was canceled undoes its steps.
	// Compensated is set once one of its compensations has started.
	Compensating, Compensated bool
	// FailedCompensations counts the compensations that have failed permanently or did not run.
	FailedCompensations int
	// EarlierRoundCompensations counts those of them that belong to a function's earlier rounds. It is 0 in lists.
	EarlierRoundCompensations int
	// Trace is the trace of its most recent start span, and zero unless it is sampled.
	Trace command.TraceID
}

// OutputError returns an error if the output of an execution was too large to assemble. A caller that waits for a
// result must get this error, because it could mistake the marker for the result.
func (i *ExecutionInfo) OutputError() error {
	if string(i.Output) != OmittedOutput || i.Status != types.Completed {
		return nil
	}
	return &command.Rejection{Code: command.TooLarge, Message: command.Join("execution ", i.ID.String(), " has completed, but its output is larger than 64 MiB; ",
		"read the outputs of its tasks, and give its definition outputParameters")}
}

// ExecutionSummary describes an execution without its payloads.
func ExecutionSummary(s *state.State, e *state.Execution) ExecutionInfo {
	p := s.PlanOf(e)
	i := ExecutionInfo{
		ID: e.ID, Definition: p.Name, Version: p.Version, Status: e.Status, Reason: e.Reason,
		Created: e.Created, Updated: e.Updated, Ended: e.EndTime, Correlation: e.Corr, Priority: int32(e.Priority),
		CreatedBy: e.CreatedBy, Key: e.IdempotencyKey, Parent: e.Parent, Tasks: s.RecordCount(e), Jobs: int(e.Jobs),
		Source: p.Source, Domains: e.Domains, Event: e.Event, Revived: e.LastRetried, StartedBy: e.StartedBy,
		Function: e.Function != nil, Canceling: e.Canceled(), Canceled: endedByCancellation(e), Compensating: e.Compensating() || e.Stopping(), Compensated: e.Compensated(),
		FailedCompensations: listedCompensations(e), Build: e.Build(), ForwardOnly: e.ForwardOnly(), CaughtCancellations: int(e.Cancellation().Caught),
	}
	if e.Quota != "" {
		i.Quota, i.Parked = s.QuotaKey(e), e.QuotaState == state.QuotaWaits
	}
	if e.Quota.OfPolicy() {
		i.Policy, _ = e.Quota.Split()
	}
	if e.Function != nil {
		i.ChangedArguments, i.MissingCompensations = e.Function.ChangedArguments, s.MissingCompensations(e)
		if e.Build() == "" || command.IsNoBuild(e.Build()) {
			i.Application = s.RecordedApplication(e)
		}
	}
	i.Uncertain = e.UncertainCalls()
	i.Uncertain.Newest = nil
	i.Messages = s.Unread(e)
	l := e.Linked()
	i.FailureWorkflow, i.FailureWorkflowError, i.FailedExecution = l.FailureWorkflow, l.FailureError, l.Failed
	i.SupersededBy = l.SupersededBy
	if e.Delayed() {
		i.DelayedUntil = e.Options().BeginAt
	}
	if t, ok := s.StalledTask(e); ok {
		i.Stalled, i.StallReason, i.ParkedCalls = true, t.Reason, s.ParkedCallCount(e)
		i.StalledAt = s.StalledAt(e)
	}
	if e.Sampled != nil {
		i.Trace = e.Sampled.Trace
	}
	if e.FailedTask != 0 {
		i.FailedTask = types.TaskID{Exec: e.ID, Serial: e.FailedTask}
	}
	return i
}

func endedByCancellation(e *state.Execution) bool {
	asked := e.Function != nil && e.Function.CancelBelow != 0 || e.Saga != nil && e.Saga.Canceled
	return asked && e.Status == types.Terminated && e.FailedCompensations() == 0
}

// listedCompensations returns the number of compensations that an operator must still run or dismiss. A forward-only
// execution has none, because it omits a compensation only after an operator's decision.
func listedCompensations(e *state.Execution) int {
	if e.ForwardOnly() {
		return 0
	}
	return e.FailedCompensations()
}

// maxFailedCalls limits the failed attempts that are listed for a function, which may handle any number of failures.
const maxFailedCalls = 1000

// FailedSteps returns the reference names and task names that have a failed attempt, including retried attempts, in
// order of first failure.
func FailedSteps(s *state.State, e *state.Execution) (refs, names []string) {
	var seenRefs, seenNames map[string]bool
	left := maxFailedCalls
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if left--; id.Exec != e.ID || left < 0 && e.Function != nil {
			break
		}
		t, ok := s.FindTask(id)
		if !ok || t.Status != types.TaskStatusFailed && t.Status != types.TaskStatusFailedTerminal {
			continue
		}
		if seenRefs == nil {
			seenRefs, seenNames = map[string]bool{}, map[string]bool{}
		}
		if ref := VisibleRef(s, t); !seenRefs[ref] {
			seenRefs[ref] = true
			refs = append(refs, ref)
		}
		if name := shownName(s.NodeOf(e, t.Node)); !seenNames[name] {
			seenNames[name] = true
			names = append(names, name)
		}
	}
	return refs, names
}
