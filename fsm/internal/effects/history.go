package effects

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// History provides read access to the records of one execution. It must not change during an analysis.
//
// An iterator ends with a zero value if it read a row of another execution to detect the end. That row counts as read.
type History interface {
	// Execution returns the facts that require no scan.
	Execution() Execution
	// InMethod reports whether the execution or one of its ancestors is a method of an entity.
	InMethod() bool
	// Ascend yields the calls from an id on, oldest first.
	Ascend(from uint32) iter.Seq[Call]
	// Descend yields all calls, newest first.
	Descend() iter.Seq[Call]
	// Attempt returns the newest attempt of a call.
	Attempt(call uint32) Attempt
	// Dispatch describes the newest attempt of a call together with the earlier attempts.
	Dispatch(call uint32) Dispatch
	// Child returns the child of a call, if it is in State and still belongs to that call.
	Child(call uint32) (History, bool)
}

// Execution holds the facts that the execution's own record provides.
type Execution struct {
	Status    types.Status
	Function  bool // false for a JSON workflow
	Protocol2 bool // the function's latest report used protocol 2
	// Reviving means that a repair is still rewriting the calls.
	Reviving bool
	// IgnoreReviving selects the rule of State versions before 18, by which a reviving function has left no effect.
	IgnoreReviving bool
	// EarlierRounds means that a restart, a rerun or a continuation has deleted calls, or that a replaced method has made some.
	EarlierRounds bool
	// UndoStarted means that the server has started a compensation or a failure workflow.
	UndoStarted bool
	// FailedCompensations means that a compensation failed, did not run or was dismissed.
	FailedCompensations bool
	// Request means that the execution is a request, and RequestRead that its target has read it.
	Request, RequestRead bool
	// FailedByCall means that the function failed because it did not handle the error of a call.
	FailedByCall bool
	// CompensationsFrom is the lowest id that a compensation can have. It is 0 if no record provides a bound.
	CompensationsFrom uint32
}

// Call holds the facts that all attempts of a call share.
type Call struct {
	ID uint32 // positive, and ascending in call order
	// After is the highest journal number at the time of the call. The call may depend on the results up to it.
	After  uint32
	Name   string
	Kind   def.CallKind
	Branch types.Branch
	// Unseen counts the results up to After that the function had not received yet. It is 0 for an unknown branch.
	Unseen uint32

	Digest  uint64 // the hash of its arguments
	Key     string // its step key
	Repeats uint32 // the id of an earlier call whose idempotency key it shares, or 0

	Unstarted bool // it never ran: it was canceled when it was made, was refused, reused a result, or is staged
	Staged    bool // it is a detached call that its method has not committed
	Shielded  bool // a cancellation does not interrupt it
	UsesModel bool // its result may depend on a language model
	Received  bool // it has taken a signal or a request from the inbox

	Strict bool // a replay uses its record only for equal arguments
	// FirstFailure is the journal number of the call's first failure that a retry has withdrawn, or 0.
	FirstFailure uint32
	// AfterFailure means that the call may depend on a failure that an earlier retry has withdrawn.
	AfterFailure bool
	// PossibleRepeat means that the call needs or has an operator's decision, which a retry must keep.
	PossibleRepeat bool

	// Compensation means that the call undoes earlier work. Targeted means that the record identifies that work.
	Compensation, Targeted bool
	// Undoes is the id of the call that declared or registered this compensation. It is 0 if a worker made the call.
	Undoes uint32
	// Declares means that the call declares a compensation, and Recorded that the server has stored that compensation.
	Declares, Recorded bool
	// Overridden means that a registration has replaced the declared compensation.
	Overridden bool

	// ChildLeftEffects is the stored answer of Left for the last child. It applies when History.Child finds no child.
	ChildLeftEffects bool
	// ChildIntact is the stored answer of Intact for the child. It is false once a child has received new keys.
	ChildIntact bool
}

func (c Call) startedEffect() bool { return c.Kind.HasEffect() && !c.Unstarted }

// Attempt is one attempt of a call.
type Attempt struct {
	ID         uint32 // the first attempt has the id of its call
	Entry      uint32 // the journal number of its result, or 0
	Status     types.TaskStatus
	Leased     bool // a worker has received it
	Retry      bool // it follows an earlier attempt
	Superseded bool // a later attempt follows it
}

// Dispatch describes how far a call has progressed outside its execution.
type Dispatch struct {
	Started     bool // the attempt or an earlier one has run
	Pure        bool // the task only evaluates an expression, or its step is read-only
	HasChild    bool // the attempt has a child
	RequestRead bool // that child is a request that its target has read
}
