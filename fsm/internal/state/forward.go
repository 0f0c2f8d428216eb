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
}

func (x *ForwardRound) fields(f *store.Codec) {
	store.Signed(f, 1, &x.Began)
	f.Flag(2, &x.Called)
	f.Flag(3, &x.Registers)
	f.Flag(4, &x.HasKeyedWork)
	store.List(f, 5, &x.Earlier, (*EarlierCall).fields)
	f.Flag(6, &x.Supplied)
}

// EarlierCall is a call of an earlier round whose outcome the code has not learned. Call.Outcome is the operator's
// answer, and Call.Exec the child, if any.
type EarlierCall struct {
	Call    UncertainCall
	StepKey string
	Digest  uint64
}

func (c *EarlierCall) fields(f *store.Codec) {
	f.Message(1, c.Call.fields)
	store.Str(f, 2, &c.StepKey)
	store.Num(f, 3, &c.Digest)
}

// ForwardCall holds the fields that only the call of a forward-only function has.
type ForwardCall struct {
	NotBefore   types.Millis       // the end of the delay that the last attempt has requested
	Clock       types.Millis       // as in command.AdvanceFunction
	Verdict     command.Resolution // ResolveHappened, ResolveNotHappened or 0
	EarlierKey  string             // the idempotency key of the call of an earlier round that has done this work
	Location    string             // as in command.Call
	RaiseErrors bool
	MustPark    bool // the last attempt has set command.FailTask.Park, and the call is not parked yet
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
}
