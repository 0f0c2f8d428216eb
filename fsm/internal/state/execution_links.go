package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// executionsAreLinked is the version from which executions have links.
const executionsAreLinked = command.Version8

// Links holds the fields that few executions have, so that an execution stays within its allocation size class.
type Links struct {
	startLinks
	failureLinks
	roundLinks
	keyLinks

	// UsedModel means that this execution, or a descendant whose result it has received, has called a model.
	UsedModel bool
	// RepairApproved means that a confirmed plan resumes this finished child past its error handler, or replaces it
	// despite its effects. The next revival clears it.
	RepairApproved bool
	// ForwardOnlyBelow means that a task has had a forward-only descendant. ForwardOnlyEarlier means that such a task
	// was deleted with its round or its iteration. See dispatch.MarkAncestors.
	ForwardOnlyBelow, ForwardOnlyEarlier bool

	Request   *RequestLinks
	Uncertain *UncertainCalls
	Replay    *ReplayJob
	Masks     *EarlierMasks
	Pin       *BuildPin
	Cancel    *Cancellation
	lineage
}

// startLinks describes how an execution was started and admitted.
type startLinks struct {
	Schedule     string // the schedule that started this execution
	ToolCall     *command.ToolCall
	Context      command.RequestContext
	Options      *StartOptions
	Permit       PermitLinks
	SupersededBy types.ExecID // the newer execution that replaced it before its first step
	DetachedBy   types.TaskID // the task that started it as a detached execution
	// RootCounter is the IDCounter of the first execution in the chain that has started this one, or 0. It is set only in a
	// namespace with named applications.
	RootCounter uint64
}

// failureLinks connects a failed execution and its failure workflow.
type failureLinks struct {
	FailureWorkflow types.ExecID // the most recent one that was started for this execution
	FailureName     string       // the name of its definition
	FailureError    string       // why none could be started for the current failure

	Failed    types.ExecID // of a failure workflow: the execution that it was started for
	Truncated bool         // of a failure workflow: its input lacks large values of that execution
}

// roundLinks describes the rounds before the last restart, rerun or continuation.
type roundLinks struct {
	RepeatedBelow uint32 // the next serial at the time of the last restart or rerun
	// These flags mean that a continuation has kept or held the compensations of an earlier round.
	KeptEarlier, HeldEarlier bool
	// Continued means that the function has continued at least once; see HasContinued.
	Continued bool
	// UndidEarlier means that a compensation of an earlier round has started since an operator last provided the input.
	UndidEarlier bool
	// FirstInput is the ComparableInput of a keyed execution before its first continuation, or 0.
	FirstInput uint64
	// ContinuedBelow is the next serial at the time of the last continuation.
	ContinuedBelow uint32
	ChildMarks     *ChildMarks
}

// ChildMarks holds the encoded form of function.ChildMarks. It is never changed in place.
type ChildMarks struct{ Encoded Data }

func (m *ChildMarks) fields(f *store.Codec) { DataField(f, 1, &m.Encoded) }

func (l *Links) fields(f *store.Codec) {
	command.ExecIDField(f, 1, &l.FailureWorkflow)
	store.Str(f, 2, &l.FailureName)
	store.Str(f, 3, &l.FailureError)
	command.ExecIDField(f, 4, &l.Failed)
	f.Flag(5, &l.Truncated)
	store.Str(f, 6, &l.Schedule)
	command.ExecIDField(f, 7, &l.SupersededBy)
	command.WorkIDField(f, 20, &l.Work)
	store.Num(f, 21, &l.Round)
	store.Num(f, 22, &l.Revivals)
	store.Num(f, 23, &l.RepeatedBelow)
	l.Permit.fields(f)
	store.Optional(f, 50, &l.Request, (*RequestLinks).fields)
	store.Str(f, 60, &l.Context)
	f.Flag(61, &l.KeptEarlier)
	f.Flag(62, &l.HeldEarlier)
	f.Flag(63, &l.UndidEarlier)
	f.Flag(64, &l.Continued)
	store.Optional(f, 70, &l.Options, (*StartOptions).fields)
	f.Flag(80, &l.UsedModel)
	store.Optional(f, 90, &l.ToolCall, (*command.ToolCall).Fields)
	store.Num(f, 98, &l.Predecessors)
	store.Optional(f, 99, &l.Masks, (*EarlierMasks).fields)
	f.Flag(106, &l.RepairApproved)
	store.Optional(f, 120, &l.Uncertain, (*UncertainCalls).fields)
	store.Num(f, 121, &l.FirstInput)
	l.keyLinks.fields(f)
	store.Optional(f, 159, &l.Pin, (*BuildPin).fields)
	store.Optional(f, 170, &l.Replay, (*ReplayJob).fields)
	store.Num(f, 185, &l.ContinuedBelow)
	store.Optional(f, 186, &l.ChildMarks, (*ChildMarks).fields)
	f.Flag(196, &l.KeyWasQuoted)
	f.Flag(210, &l.ForwardOnlyBelow)
	f.Flag(211, &l.ForwardOnlyEarlier)
	command.TaskIDField(f, 212, &l.DetachedBy)
	store.Optional(f, 220, &l.Cancel, (*Cancellation).fields)
	store.Num(f, 340, &l.RootCounter)
}

// Linked returns a copy of the links of an execution.
func (e *Execution) Linked() Links {
	if e.Links == nil {
		return Links{}
	}
	return *e.Links
}

// RootCounter returns the IDCounter by which e selects a FormerOwner.
func (e *Execution) RootCounter() uint64 { return cmp.Or(e.Linked().RootCounter, IDCounter(e.ID)) }

// Link changes the links of an execution that the caller may change.
func (s *State) Link(e *Execution, change func(*Links)) {
	if !s.Since(executionsAreLinked) {
		return
	}
	l := e.Linked()
	change(&l)
	if e.Links = &l; l == (Links{}) {
		e.Links = nil
	}
}

// StartOptions holds the fields of an execution for delays, scoped keys and call options. Few executions have them.
// It is never changed in place.
type StartOptions struct {
	// KeyScope is the scope of the idempotency key; see KeyScope.
	KeyScope string
	// BeginAt is the end of the start delay. Delayed stays set until the execution begins.
	BeginAt types.Millis
	Delayed bool
	// StagedBy is the uncommitted call of the strict method that has detached the execution; see fsm/internal/function/entity_outbox.go.
	StagedBy types.TaskID
	// Caller is the row of CallOrder that is released when the execution begins or ends.
	Caller CallOrderKey
	// Compensable means that the parent's call declares a compensation for this child.
	Compensable bool
	// UndoRow is the number of the parent's compensation for this child, or 0. UndoPending means that the row was
	// recorded while the child was still running.
	UndoRow     uint32
	UndoPending bool
	// SignalKeys has the hashes of the newest signal keys, oldest first. As a Data, it is hashed only when it changes.
	SignalKeys Data
}

func (o *StartOptions) fields(f *store.Codec) {
	store.Str(f, 1, &o.KeyScope)
	store.Signed(f, 2, &o.BeginAt)
	f.Flag(3, &o.Delayed)
	command.TaskIDField(f, 4, &o.Caller.Task)
	store.Num(f, 5, &o.Caller.Target)
	store.Num(f, 6, &o.UndoRow)
	f.Flag(7, &o.UndoPending)
	DataField(f, 8, &o.SignalKeys)
	f.Flag(9, &o.Compensable)
	command.TaskIDField(f, 30, &o.StagedBy)
}

// Options returns the start options, or the zero value if there are none.
func (e *Execution) Options() StartOptions {
	if e.Links == nil || e.Links.Options == nil {
		return StartOptions{}
	}
	return *e.Links.Options
}

// Delayed reports whether e is open and waits for the end of its start delay.
func (e *Execution) Delayed() bool {
	return e.Links != nil && e.Links.Options != nil && e.Links.Options.Delayed && !e.Status.Terminal()
}

// RequestContext returns the request context of the execution, or "".
func (e *Execution) RequestContext() command.RequestContext {
	if e.Links == nil {
		return ""
	}
	return e.Links.Context
}

// lineage is the part of an execution's links that identifies its work. It is zero for a client's ordinary start.
type lineage struct {
	// Work is set if the cluster started the execution or its key identifies it, because a restore starts it again under another id.
	Work command.WorkID
	// Round counts the operations after which the same step is new work: restarts, reruns and continuations.
	Round uint32
	// Revivals also counts retries.
	Revivals uint32
	// Predecessors counts the replaced method calls that had the same identity; see flow.inheritIdentity.
	Predecessors uint32
}

// HasEarlierCalls reports whether the work may include calls for which the execution has no record.
func (l lineage) HasEarlierCalls() bool { return l.Round > 0 || l.Predecessors > 0 }

// Lineage returns the fields that identify the execution's work, or the zero value.
func (e *Execution) Lineage() lineage {
	if e.Links == nil {
		return lineage{}
	}
	return e.Links.lineage
}

// Work returns the execution's work id, which defaults to its own id.
func (e *Execution) Work() command.WorkID {
	if w := e.Lineage().Work; !w.IsZero() {
		return w
	}
	return command.WorkID(e.ID)
}

// HasContinued reports whether the function is known to have continued with new input.
func (l Links) HasContinued() bool { return l.Continued || l.KeptEarlier || l.HeldEarlier }

// UsedModel reports whether e, or a descendant whose result it has received, has called a model.
func (e *Execution) UsedModel() bool { return e.Links != nil && e.Links.UsedModel }
