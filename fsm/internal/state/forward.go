package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// ForwardOnly reports whether e is a function that follows command.Rules06.
func (e *Execution) ForwardOnly() bool {
	return e.Function != nil && e.Function.Rules == command.Rules06
}

// ForwardRound holds the fields that only the round of a forward-only function has. It is never changed in place.
type ForwardRound struct {
	Began    types.Millis // the time that the code has read before its first result, or 0
	Called   bool         // another execution or an earlier round has provided the input
	Supplied bool         // an operator has resolved a keyed call of this execution with a result, or as happened
	// Registers and HasKeyedWork exclude each other; see function.admitForwardCall.
	Registers, HasKeyedWork bool
	Earlier                 []EarlierCall // at most MaxListedCalls, oldest first
	// UnreadableWaits has the ids of the newest waits with UnreadableSignals, oldest first.
	UnreadableWaits []uint32
	// EarlierErrors has the ids of the newest calls with ForwardCall.EarlierError, oldest first.
	EarlierErrors []uint32
	// HasTimedCallback means that a callback has a relative timeout, so new steps are searched for its handle.
	HasTimedCallback bool
	// AcceptsLoss means that an operator lets code run that would drop a field of this round's input.
	AcceptsLoss bool
	// DiscardedReuse means that the code has dropped a call that had reused the result of its step key.
	DiscardedReuse bool
}

func (x *ForwardRound) fields(f *store.Codec) {
	store.Signed(f, 1, &x.Began)
	f.Flag(2, &x.Called)
	f.Flag(3, &x.Registers)
	f.Flag(4, &x.HasKeyedWork)
	store.List(f, 5, &x.Earlier, (*EarlierCall).fields)
	f.Flag(6, &x.Supplied)
	store.Each(f, 7, &x.UnreadableWaits, store.Num)
	store.Each(f, 8, &x.EarlierErrors, store.Num)
	f.Flag(9, &x.HasTimedCallback)
	f.Flag(10, &x.AcceptsLoss)
	f.Flag(11, &x.DiscardedReuse)
}

// EarlierCall is a call of an earlier round whose outcome the code has not learned. Call.Outcome is the operator's
// answer, and Call.Exec the child, if any.
type EarlierCall struct {
	Call    UncertainCall
	StepKey string
	Digest  uint64
	// Essential is the build.EssentialInput of the call. It is 0 before command.PayloadsAreDeclared.
	Essential uint64
}

func (c *EarlierCall) fields(f *store.Codec) {
	f.Message(1, c.Call.fields)
	store.Str(f, 2, &c.StepKey)
	store.Num(f, 3, &c.Digest)
	store.Num(f, 4, &c.Essential)
}

// ForwardCall holds the fields that only the call of a forward-only function has.
type ForwardCall struct {
	NotBefore  types.Millis       // the end of the delay that the last attempt has requested
	Clock      types.Millis       // as in command.AdvanceFunction
	Verdict    command.Resolution // ResolveHappened, ResolveNotHappened or 0
	EarlierKey string             // the idempotency key of the call of an earlier round that has done this work
	Location   string             // as in command.Call
	Expected   string             // as in command.Call
	// EarlierError is set if the call has received the failure of an execution that had ended before the call was made.
	EarlierError string
	// FirstDispatch is the time at which a provider may first have seen the key of a step. It is set at the first failure.
	FirstDispatch types.Millis
	// RelativeDeadline is the time at which the relative timeout of a wait expires unless it is postponed. It is 0 for any other call.
	RelativeDeadline      types.Millis
	RaiseErrors, ReadOnly bool
	AfterNewField         bool // as in command.Call
	// Cleared means that an operator has confirmed that a call of a finished execution has left no effect.
	Cleared bool
	// Declined means that the last failure had command.FailTask.Outdated, and AcceptsLoss that an operator has then run the call again.
	Declined, AcceptsLoss bool
	MustPark              bool // the last attempt has set command.FailTask.Park, and the call is not parked yet
	// These flags describe the unsuccessful end of the call's last child; see function.noteChildEnd.
	ChildDecided, ChildTerminated, ChildLeftNothing, ChildUnfinished bool
}

func (x *ForwardCall) fields(f *store.Codec) {
	store.Signed(f, 200, &x.NotBefore)
	store.Signed(f, 201, &x.Clock)
	store.Num(f, 202, &x.Verdict)
	f.Flag(203, &x.RaiseErrors)
	f.Flag(204, &x.ChildDecided)
	f.Flag(205, &x.ChildTerminated)
	f.Flag(206, &x.ChildLeftNothing)
	f.Flag(207, &x.ChildUnfinished)
	store.Str(f, 208, &x.EarlierKey)
	f.Flag(209, &x.MustPark)
	store.Str(f, 210, &x.Location)
	store.Str(f, 211, &x.Expected)
	f.Flag(212, &x.Declined)
	f.Flag(213, &x.AcceptsLoss)
	f.Flag(214, &x.ReadOnly)
	store.Str(f, 215, &x.EarlierError)
	store.Signed(f, 216, &x.FirstDispatch)
	store.Signed(f, 217, &x.RelativeDeadline)
	f.Flag(218, &x.Cleared)
	f.Flag(219, &x.AfterNewField)
}

// UnreadableSignals holds the signals of one wait that the code could not read. It is never changed in place.
type UnreadableSignals struct {
	Kept      []UnreadableSignal
	Discarded uint32 // the number of signals that exceeded the limit of Kept
	Reason    string // of the newest rejection
	// Since is the time of the withdrawn timeout, and NextOffer the time at which the code gets Kept again. Both are 0 until the wait is Overdue.
	Since, NextOffer types.Millis
	// Overdue means that the wait has stalled instead of timing out, and GivenUp that an operator has then let it time out.
	Overdue, GivenUp bool
	Caught           bool // the code has received an error instead of the signal that has ended the wait
}

// UnreadableSignal is a signal that a wait keeps.
type UnreadableSignal struct {
	Number  uint32 // in the inbox
	Attempt uint32 // the serial of the failed attempt whose output is the payload
	Key     string // its entry in StartOptions.SignalKeys, or ""
	Offered bool   // it has returned to the inbox, and the wait has not rejected it since
}

func (x *UnreadableSignals) fields(f *store.Codec) {
	store.List(f, 1, &x.Kept, func(k *UnreadableSignal, f *store.Codec) {
		store.Num(f, 1, &k.Number)
		store.Num(f, 2, &k.Attempt)
		store.Str(f, 3, &k.Key)
		f.Flag(4, &k.Offered)
	})
	store.Num(f, 2, &x.Discarded)
	store.Str(f, 3, &x.Reason)
	store.Signed(f, 4, &x.Since)
	store.Signed(f, 5, &x.NextOffer)
	f.Flag(6, &x.Overdue)
	f.Flag(7, &x.GivenUp)
	f.Flag(8, &x.Caught)
}

// Waiting returns the number of kept signals that are not in the inbox or with the code.
func (x UnreadableSignals) Waiting() (n int) {
	for _, kept := range x.Kept {
		if !kept.Offered {
			n++
		}
	}
	return n
}

// Unreadable returns the unreadable signals of a wait, or the zero value.
func (c *CallInfo) Unreadable() UnreadableSignals {
	if c.Reception == nil || c.Reception.Unreadable == nil {
		return UnreadableSignals{}
	}
	return *c.Reception.Unreadable
}
