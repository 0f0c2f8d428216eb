package state

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// CallInfo holds the fields that all attempts of a call share. It is stored in the fragment of the first attempt,
// whose serial is the call's id.
type CallInfo struct {
	Name   string
	Digest uint64
	// Signature is equal for equal effects of one round, and Occurrence numbers them; see flow.identifyCall.
	Signature  uint64
	Occurrence uint32
	// Discarded means that the call had completed when the function dropped it.
	Discarded bool
	// ChildLeftEffects means that the last child may have an effect that no compensation has undone.
	ChildLeftEffects bool
	// ReplacedEffects means that a confirmed plan has replaced an earlier child with such an effect.
	ReplacedEffects bool
	// ChildUsedModel means that the result of a child may depend on a model.
	ChildUsedModel bool
	// ChildIntact and ChildGeneration decide the identity of the next child; see flow.calledChildWork.
	ChildIntact     bool
	ChildGeneration uint32
	Unseen          uint32 // as in effects.Call
	Uncertain       uint8  // has one bit for each Uncertainty
	// Refused means that the strict call did not join an execution with another input, and Reused that the keyed step got
	// the result of an earlier call. Neither has had an effect.
	Refused, Reused bool
	// StrictChild means that the child or one of its descendants has made a strict call.
	StrictChild bool
	KeyRetired  bool // see repair.retireStepKey
	Reordered   bool // see repair.markKeptCall
	// OfferedLocally is command.Call.Local. It is stored only for an execution without a build in a cluster that has
	// builds.
	OfferedLocally bool
	// After is the highest journal number at the time of the call. The call may depend on these results.
	After   uint32
	Version int32
	// Signal is the inbox number of the signal that the call has received, or 0.
	Signal       uint32
	Kind         def.CallKind // 0 in other fragments
	Compensation bool
	Shielded     bool
	Inline       bool
	Strict       bool
	// Interrupted means that the call gets no further attempt, and Unstarted that it was canceled when it was made.
	// For a value, see function.markUnusedValues.
	Interrupted, Unstarted bool
	// Dropped means that the function dropped the call while it was running, and the attempt stayed open.
	Dropped                   bool
	ChangedArguments, Cleanup bool // the call has these notes
	// Replaced means that a registration has replaced CompensatedBy.
	Replaced bool
	// Paired means that this compensation of a protocol 1 worker has replaced a registration.
	Paired bool
	// Own and OwnCompensation are as in command.Call.
	Own, OwnCompensation bool
	// AfterFailure, Handler, Orphaned and FirstFailure are set by a retry; see repair.markCall.
	AfterFailure, Handler, Orphaned bool
	FirstFailure                    uint32
	// Row is the number of the compensation that the call has recorded, or 0.
	Row uint32
	// ResumedRetry is the retry count of the parked attempt that was last resumed. Only later attempts use retries.
	ResumedRetry uint32
	// DeliverAt is from NoteReordered. It applies only to the result with the journal number DeliverAtFor.
	DeliverAt, DeliverAtFor uint32
	// Overtaken means that a later wait got an earlier journal entry, because its message was older.
	Overtaken bool
	// Undoes and CompensatedKey are set for a compensation that the server runs; see CompensationCall.Source and Key.
	Undoes         uint32
	CompensatedKey string
	CompensatedBy  string
	Optional       *CallOptions
	Reception      *Reception
	Branch         types.Branch
}

// Fields encodes or decodes the call.
func (c *CallInfo) Fields(f *store.Codec) {
	store.Num(f, 1, &c.Kind)
	store.Str(f, 2, &c.Name)
	store.Num(f, 3, &c.Digest)
	store.Num(f, 4, &c.After)
	store.Signed(f, 5, &c.Version)
	store.Num(f, 6, &c.Signal)
	f.Flag(7, &c.Compensation)
	f.Flag(8, &c.Shielded)
	f.Flag(9, &c.Interrupted)
	f.Flag(10, &c.Unstarted)
	f.Flag(11, &c.Dropped)
	f.Flag(12, &c.ChangedArguments)
	f.Flag(13, &c.Cleanup)
	f.Flag(14, &c.Replaced)
	f.Flag(15, &c.Paired)
	store.Num(f, 16, &c.Row)
	store.Num(f, 17, &c.Undoes)
	store.Str(f, 18, &c.CompensatedKey)
	store.Str(f, 19, &c.CompensatedBy)
	store.Num(f, 30, &c.Signature)
	store.Num(f, 31, &c.Occurrence)
	f.Flag(32, &c.Discarded)
	f.Flag(33, &c.ChildIntact)
	store.Num(f, 34, &c.ChildGeneration)
	f.Flag(35, &c.ChildLeftEffects)
	store.Optional(f, 50, &c.Reception, (*Reception).fields)
	store.Optional(f, 70, &c.Optional, (*CallOptions).fields)
	f.Flag(80, &c.Inline)
	f.Flag(81, &c.ChildUsedModel)
	f.Flag(98, &c.Reordered)
	command.BranchFields(f, &c.Branch)
	f.Flag(105, &c.Strict)
	store.Num(f, 106, &c.FirstFailure)
	f.Flag(107, &c.AfterFailure)
	f.Flag(108, &c.Handler)
	store.Num(f, 113, &c.ResumedRetry)
	store.Num(f, 120, &c.Uncertain)
	f.Flag(121, &c.Refused)
	f.Flag(122, &c.Reused)
	f.Flag(123, &c.StrictChild)
	store.Num(f, 124, &c.Unseen)
	f.Flag(125, &c.KeyRetired)
	f.Flag(126, &c.ReplacedEffects)
	store.Num(f, 140, &c.DeliverAt)
	store.Num(f, 141, &c.DeliverAtFor)
	f.Flag(150, &c.OfferedLocally)
	f.Flag(160, &c.Own)
	f.Flag(161, &c.OwnCompensation)
	f.Flag(162, &c.Orphaned)
	f.Flag(174, &c.Overtaken)
}

// MaxFunctionTasks limits the tasks of one function's execution, including all attempts.
const MaxFunctionTasks = 1_000_000

// CallOf returns the fragment of the call that t is an attempt of.
func (s *State) CallOf(t *Task) *Fragment {
	f, ok := s.Fragments.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.Node.Fragment})
	if !ok || f.Call.Kind == 0 {
		panic("fsm: call without its fragment")
	}
	return f
}

// NewestAttempt returns the newest attempt of a call.
func (s *State) NewestAttempt(e *Execution, f *Fragment) *Task {
	return s.NewestAttemptOf(e, f.ID.Serial)
}

// NewestAttemptOf is NewestAttempt for the id of a call.
func (s *State) NewestAttemptOf(e *Execution, call uint32) *Task {
	t := s.TaskAt(e, call)
	if t.Retried {
		t, _ = s.LatestOf(e, t.Ref)
	}
	return t
}

// CallPlanKey identifies a cached plan in State.CallPlans.
type CallPlanKey struct {
	Kind def.CallKind
	Name string
}

// IsModelCall reports whether c is an agent's call of a model.
func (c *CallInfo) IsModelCall() bool { return c.Inline && strings.HasSuffix(c.Name, ".model") }

// IsInlineStep reports whether t is an attempt of an inline step.
func (s *State) IsInlineStep(e *Execution, t *Task) bool {
	return e.IsCall(t) && s.CallOf(t).Call.Inline
}

// IsOwnStep reports whether t is an attempt of a step or a compensation that its function's worker served at the call.
func (s *State) IsOwnStep(e *Execution, t *Task) bool {
	if !e.IsCall(t) {
		return false
	}
	c := &s.CallOf(t).Call
	return c.Own || c.Inline
}

// RecordedKey returns the key by which a replay matches the call.
func (c *CallInfo) RecordedKey() string {
	if command.IsStepKind(c.Kind) || c.Refused {
		return c.Options().Key
	}
	return ""
}

// CallOptions holds the optional fields of a call. It is never changed in place.
type CallOptions struct {
	Key, Domain string // as in Call
	// BeginAt is the end of the delay of a child or a detached execution. All attempts share it.
	BeginAt types.Millis
	// Target identifies the queue of the newest attempt in CallOrder, or is 0.
	Target uint64
	// Restricted means that a SEND may reach only an execution of the function Receiver.
	Restricted bool
	Receiver   string
	// Earlier is the child of the failed compensation that this call repeats.
	Earlier  types.ExecID
	Conflict command.KeyConflict
	// Repeats and RepeatedBy are the ids of an earlier and a later call with the same idempotency key, or 0.
	Repeats, RepeatedBy uint32
	// NextOccurrence is set together with Repeats. It is the occurrence of the next equal call that is new work.
	NextOccurrence uint32
	Repeat         PossibleRepeat
	Corrected      bool // see function.markCorrected
	// PartlyDone means that the child of a strict function has failed after an effect, which an equal call would repeat.
	PartlyDone bool
	// Staged means that the strict method has not committed this detached call. It stays set if the call is discarded.
	Staged bool
	// KeysBelow means that a descendant has started or joined an execution by its key.
	KeysBelow bool
	// JoinIsParked, JoinAccepted and JoinReplaced are the states of a join that needs a decision; see function.checkUndoneJoin.
	JoinIsParked, JoinAccepted, JoinReplaced bool
	Forward                                  ForwardCall
}

func (o *CallOptions) fields(f *store.Codec) {
	store.Str(f, 1, &o.Key)
	store.Str(f, 2, &o.Domain)
	store.Signed(f, 3, &o.BeginAt)
	store.Num(f, 4, &o.Target)
	f.Flag(5, &o.Restricted)
	store.Str(f, 6, &o.Receiver)
	command.ExecIDField(f, 7, &o.Earlier)
	o.Repeat.fields(f)
	f.Flag(96, &o.Corrected)
	f.Flag(97, &o.PartlyDone)
	store.Num(f, 120, &o.Conflict)
	store.Num(f, 121, &o.Repeats)
	store.Num(f, 122, &o.RepeatedBy)
	store.Num(f, 123, &o.NextOccurrence)
	f.Flag(130, &o.Staged)
	f.Flag(185, &o.KeysBelow)
	f.Flag(186, &o.JoinIsParked)
	f.Flag(187, &o.JoinAccepted)
	f.Flag(188, &o.JoinReplaced)
	o.Forward.fields(f)
}

// Error types with which the server fails a call.
const (
	CallExhausted = "Exhausted"
	CallDeadlock  = "Deadlock"
)

// OrNil returns the stored form of the options.
func (o CallOptions) OrNil() *CallOptions {
	if o == (CallOptions{}) {
		return nil
	}
	stored := o // only this path allocates
	return &stored
}

// Options returns the call's options, or the zero value.
func (c *CallInfo) Options() CallOptions {
	if c.Optional == nil {
		return CallOptions{}
	}
	return *c.Optional
}

// Detached reports whether the call takes effect regardless of the outcome of its function.
func (c *CallInfo) Detached() bool { return c.Kind == def.CallStart || c.Kind == def.CallSend }

// OptionsOfTask returns the options of the call that t is an attempt of. Other tasks have none.
func (s *State) OptionsOfTask(e *Execution, t *Task) CallOptions {
	if !e.IsCall(t) {
		return CallOptions{}
	}
	return s.CallOf(t).Call.Options()
}

// RemainingDelay returns the delay for the execution that t starts.
func (s *State) RemainingDelay(e *Execution, t *Task) types.Millis {
	return max(0, s.OptionsOfTask(e, t).BeginAt-s.Now)
}

// JoinsCompareInputs is the State version from which a call compares its input with that of the execution that it
// joins.
const JoinsCompareInputs = command.Version18

// RetriesResumeChildren is the State version from which a retry resumes the existing child, if the parent or the child
// is a function.
const RetriesResumeChildren = command.Version14

// LostChild reports whether the child of a call is not in State, so that its effects are unknown.
func (s *State) LostChild(e *Execution, t *Task) bool {
	if t.Child.IsZero() || !e.IsCall(t) || !s.Since(RetriesResumeChildren) {
		return false
	}
	_, ok := s.Find(t.Child)
	return !ok
}

// ReplacementsAreGuarded is the State version from which a new child does not repeat the effects of the child that it
// replaces.
const ReplacementsAreGuarded = command.Version18

// CallOrderKey identifies an attempt that has not reached its target yet.
type CallOrderKey struct {
	Task   types.TaskID
	Target uint64 // a hash; a collision only makes unrelated calls wait for each other
}

// CallProgress is the state of a row of CallOrder. The numbers are stored.
type CallProgress uint8

const (
	CallQueued   CallProgress = 1 + iota // it waits for an earlier call
	CallActive                           // it is being executed
	CallStarting                         // its execution exists and has not begun; the row may outlive the task
	CallReleased                         // an ItemCallDelivered will delete the row
)

func compareCallOrder(a, b CallOrderKey) int {
	return cmp.Or(a.Task.Exec.Compare(b.Task.Exec), cmp.Compare(a.Target, b.Target), cmp.Compare(a.Task.Serial, b.Task.Serial))
}

func callOrderFields(f *store.Codec, k *CallOrderKey, p *CallProgress) {
	command.TaskIDField(f, 1, &k.Task)
	store.Num(f, 2, &k.Target)
	store.Num(f, 3, p)
}

// FirstCallTo returns the first row with the caller and the target of k. The progress is 0 if there is none.
func (s *State) FirstCallTo(k CallOrderKey) (CallOrderKey, CallProgress) {
	k.Task.Serial = 0
	for first, progress := range s.CallOrder.From(k) {
		if first.Task.Exec == k.Task.Exec && first.Target == k.Target {
			return first, progress
		}
		break
	}
	return k, 0
}

// EqualCallKey orders the calls of an execution so that equal calls are adjacent, oldest first.
type EqualCallKey struct {
	Call      types.TaskID
	Signature uint64
}

func compareEqualCalls(a, b EqualCallKey) int {
	switch x, y := a.Call.Exec, b.Call.Exec; {
	case a == b:
		return 0
	case x.Hi < y.Hi, x.Hi == y.Hi && x.Lo < y.Lo, x == y && a.Signature < b.Signature:
		return -1
	case x == y && a.Signature == b.Signature && a.Call.Serial < b.Call.Serial:
		return -1
	}
	return 1
}

func equalCallFields(f *store.Codec, k *EqualCallKey, _ *None) {
	command.TaskIDField(f, 1, &k.Call)
	store.Num(f, 2, &k.Signature)
}
