package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Task is one attempt at one step: Conductor's task record. Records of an execution
// are numbered by serial in the order they are made; a step's newest record has the
// highest. Verify holds them to what is said here.
type Task struct {
	store.Meta
	ID        types.TaskID
	Node      NodeRef
	Ref       string // without iteration suffix
	Iteration uint32 // 0 outside loops
	Loop      uint32 // serial of the enclosing DO_WHILE record, 0 in the root scope
	Seq       uint32 // ascends with the serial
	Member    uint32 // member of a dynamic fork: its place there, from 1

	// The attempts at a step in one iteration are a chain: each names the one before it in
	// RetriedOf, which has Retried set, and has a higher Retry.
	Retry     uint32
	RetriedOf uint32

	// A record is open until its status is terminal. After that the flow comes to it once:
	// another attempt replaces it (Retried), or it is counted in its join and loop (Settled)
	// and the records that follow it are made (PassedOn). None of the three is set while it
	// is open.
	Status   types.TaskStatus
	Retried  bool
	Settled  bool
	PassedOn bool
	Unfenced bool // finished by a report without a lease
	// Suspended is set from the suspension of a function until its next lease.
	Suspended bool
	// Local is set if the task's last lease went to its function's worker without an offer.
	Local bool
	// DerivesKey is set for a first attempt whose idempotency key is computed by dispatch.stepWork instead of being
	// stored.
	DerivesKey bool

	// An open record is in exactly one place, a terminal one in none. A ready one has a row
	// in Ready under Queue, Lane and Rank; a leased one has a row in Leases under Holder, and
	// a lease, which only a leased one has.
	Place    place
	Returned bool    // its lease came back unused: it keeps its rank
	Job      JobKind // what the server itself has to do before the record goes on
	Grants   uint8   // leases to workers of the server, for its job or for this attempt
	Queue    QueueID // where it waits when ready or delayed, and came from when leased
	Lane     uint32  // of the queue, when ready
	Polls    uint32
	Rank     int64 // place in the queue
	Lease    command.Lease
	Last     command.Lease // highest lease ever given
	Holder   command.Slot  // slot that has the lease
	Worker   string
	Granted  types.Millis // when the last of Grants was given, or its worker gave a sign of life; also ExtendLeases.SkipUntil

	Scheduled, FirstScheduled, Start, End, Updated types.Millis
	Callback                                       int64        // seconds
	StartDelay                                     int32        // seconds
	Response                                       uint32       // the least response timeout of the lease; see ResponseTimeout
	Ready                                          types.Millis // delayed: when it becomes ready; waiting: when the wait ends
	// Due is the row of its one timer, armed for the earliest of its deadlines; zero when
	// none is armed, and always when it is terminal.
	Due DueKey

	Input, Output Data
	Reason        string
	DoneLease     command.Lease // the lease under which it was finished, so that a repeated report is known
	DoneIndex     uint64

	ShortLease uint32 // milliseconds within which the worker must renew the lease; 0 without a short lease

	// What only some kinds of steps use.
	Join JoinState // JOIN
	Fork uint32    // JOIN: serial of the dynamic fork whose members it waits for
	// FORK: heads made so far, 0 once all are; members made so far of a dynamic fork.
	Done uint32
	// FORK of a dynamic fork: how many members, and the numbers reserved for the first of
	// them; the JOIN's follow the last's. 0: members get the next numbers.
	Width, First, FirstSeq uint32
	Entry                  uint32       // the journal number of a function's call that has finished permanently
	Loops                  loopState    // DO_WHILE
	Child                  types.ExecID // SUB_WORKFLOW
	Rare                   *RareState   // nil for most

	// Opened is the type under which the record stands in OpenTasks, nil when it does
	// not. It is derived, and changed by apply.noteOpen only.
	Opened *string
}

// place says where an open record is; a record has exactly one. Stored.
type place uint8

const (
	PlaceNone    place = iota // terminal
	PlaceReady                // in the ready table of its queue
	PlaceDelayed              // in Due, until it becomes ready
	PlaceLeased               // in Leases
	PlaceWaiting              // for time, a signal, a child, members or an update
	PlaceParked               // stands for the first record of an execution that waits for its quota
)

// JoinState counts the members of a JOIN.
type JoinState struct {
	Pending     uint32 // members not settled in this iteration
	Bad         uint32 // settled without success
	BadCanceled uint32 // of those, canceled ones
	PermBad     uint32 // of those, permissive ones
	Soft        uint32 // settled with errors that are allowed
}

// loopState is the progress of a DO_WHILE.
type loopState struct {
	Cur   uint32 // current iteration, from 1; 0 before the first
	Kept  uint32 // iterations below it have been dropped
	Open  uint32 // open records of the current iteration
	Ended bool   // the body list has come to its end
	// Verdict is the answer to the condition of the current iteration.
	Verdict Verdict
}

// Verdict is the answer to the condition of a loop's iteration. Stored.
type Verdict uint8

// The values of Verdict.
const (
	VerdictNone  Verdict = iota
	VerdictAsked         // a job asks; each iteration asks once
	VerdictYes
	VerdictNo
	VerdictOver // no, as it said before: the loop is open again for further attempts alone
)

// LoopItems is what a DO_WHILE goes over. It never changes.
type LoopItems struct {
	List  Data
	Count uint32 // its length
}

// NodeRef names a step: a node of the execution's plan, or of a fragment of it.
type NodeRef struct {
	Fragment uint32 // serial of the record that brought the fragment; 0 for the plan
	Node     int32
}

// At is another step of the same plan or fragment.
func (r NodeRef) At(node int32) NodeRef { return NodeRef{Fragment: r.Fragment, Node: node} }

// Key returns the task's id.
func (t *Task) Key() types.TaskID { return t.ID }

// Fields encodes or decodes the task.
func (t *Task) Fields(f *store.Codec) {
	t.Head(f)
	f.Flag(12, &t.PassedOn)
	f.Flag(13, &t.Settled)
	f.Flag(14, &t.Unfenced)
	store.Num(f, 15, &t.Queue)
	store.Signed(f, 16, &t.Rank)
	store.Num(f, 17, &t.Place)
	store.Num(f, 18, &t.Lease)
	store.Num(f, 19, &t.Last)
	if f.Reading() || !t.Holder.IsZero() {
		f.Fixed(20, t.Holder.Node[:])
		store.Num(f, 21, &t.Holder.Boot)
		store.Num(f, 22, &t.Holder.N)
	}
	store.Str(f, 23, &t.Worker)
	store.Num(f, 24, &t.Polls)
	f.Flag(25, &t.Returned)
	store.Signed(f, 26, &t.Scheduled)
	store.Signed(f, 27, &t.FirstScheduled)
	store.Signed(f, 28, &t.Start)
	store.Signed(f, 29, &t.End)
	store.Signed(f, 30, &t.Updated)
	store.Signed(f, 31, &t.StartDelay)
	store.Signed(f, 32, &t.Callback)
	store.Signed(f, 33, &t.Ready)
	store.Signed(f, 34, &t.Due.At)
	store.Num(f, 35, &t.Due.Tie)
	DataField(f, 36, &t.Input)
	DataField(f, 37, &t.Output)
	store.Str(f, 38, &t.Reason)
	store.Num(f, 39, &t.DoneLease)
	store.Num(f, 40, &t.DoneIndex)
	t.structure(f)
	t.leaseFields(f)
	t.policyFields(f)
	store.Num(f, 93, &t.Response)
	if t.Rare == nil && (f.Has(96) || f.Has(98) || f.Has(99) || f.Has(100) || f.Has(101)) {
		t.Rare = &RareState{}
	}
	if t.Rare != nil {
		store.Num(f, 96, &t.Rare.Compensation)
		store.Signed(f, 98, &t.Rare.UnblockedAt)
		t.Rare.reservationFields(f)
		store.Num(f, 100, &t.Rare.Stalls)
		f.Flag(101, &t.Rare.ExactTimeout)
	}
	t.parkingFields(f)
	t.workFields(f)
	t.editedInputFields(f)
	t.progressFields(f)
	t.returnFields(f)
}

// Head is the fields that say which attempt at which step it is, and how it stands.
func (t *Task) Head(f *store.Codec) {
	command.TaskIDField(f, 1, &t.ID)
	store.Num(f, 2, &t.Node.Fragment)
	store.Num(f, 3, &t.Node.Node)
	store.Str(f, 4, &t.Ref)
	store.Num(f, 5, &t.Iteration)
	store.Num(f, 6, &t.Loop)
	store.Num(f, 7, &t.Seq)
	store.Num(f, 8, &t.Retry)
	store.Num(f, 9, &t.RetriedOf)
	store.Num(f, 10, &t.Status)
	f.Flag(11, &t.Retried)
}

// Outline reads no more than the head and the place in a fork.
func (t *Task) Outline(f *store.Codec) {
	t.Head(f)
	f.SkipTo(60)
	store.Num(f, 60, &t.Member)
}

// Result reads only the fields that function.RecordedCall needs. Most calls of a long function are packed.
func (t *Task) Result(f *store.Codec) {
	t.Head(f)
	f.Flag(12, &t.PassedOn)
	f.SkipTo(37)
	DataField(f, 37, &t.Output)
	store.Str(f, 38, &t.Reason)
	f.SkipTo(83)
	store.Num(f, 83, &t.Entry)
}

// structure is the fields of steps that hold others.
func (t *Task) structure(f *store.Codec) {
	store.Num(f, 41, &t.Join.Pending)
	store.Num(f, 42, &t.Join.Bad)
	store.Num(f, 43, &t.Join.BadCanceled)
	store.Num(f, 44, &t.Join.PermBad)
	store.Num(f, 45, &t.Join.Soft)
	store.Num(f, 46, &t.Loops.Cur)
	store.Num(f, 47, &t.Loops.Kept)
	store.Num(f, 48, &t.Loops.Open)
	f.Flag(49, &t.Loops.Ended)
	if f.Has(50) {
		t.Rare = &RareState{Items: &LoopItems{}}
	}
	if items := t.RareState().Items; items != nil {
		DataField(f, 50, &items.List)
		store.Num(f, 51, &items.Count)
	}
	store.Num(f, 53, &t.Done)
	command.ExecIDField(f, 54, &t.Child)
	store.Num(f, 55, &t.Job)
	store.Num(f, 56, &t.Grants)
	store.Signed(f, 57, &t.Granted)
	store.Num(f, 58, &t.Loops.Verdict)
	store.Num(f, 60, &t.Member)
	store.Num(f, 61, &t.Fork)
	store.Num(f, 62, &t.Width)
	store.Num(f, 63, &t.First)
	store.Num(f, 64, &t.FirstSeq)
	store.Num(f, 80, &t.Lane)
	if t.Rare == nil && (f.Has(81) || f.Has(82)) {
		t.Rare = &RareState{}
	}
	if r := t.Rare; r != nil {
		store.Optional(f, 81, &r.Assigned, (*Assignment).fields)
		r.supersededFields(f)
	}
	store.Num(f, 83, &t.Entry)
	f.Flag(84, &t.Suspended)
	f.Flag(85, &t.Local)
}

// leaseFields continues the fields of a task with its short lease and its key.
func (t *Task) leaseFields(f *store.Codec) {
	store.Num(f, 86, &t.ShortLease)
	if t.Rare == nil && (f.Has(87) || f.Has(88) || f.Has(89)) {
		t.Rare = &RareState{}
	}
	if r := t.Rare; r != nil {
		f.Flag(87, &r.Lost)
		store.Num(f, 88, &r.Key.First)
		store.Num(f, 89, &r.Key.Suffix)
	}
}

// policyFields continues the fields of a task with its limits and its spared attempts.
func (t *Task) policyFields(f *store.Codec) {
	if t.Rare == nil && (f.Has(90) || f.Has(91) || f.Has(92)) {
		t.Rare = &RareState{}
	}
	if r := t.Rare; r != nil {
		store.Str(f, 90, &r.Limits)
		store.Num(f, 91, &r.Spared.Earlier)
		store.Num(f, 92, &r.Spared.Role)
	}
}

// workFields continues the fields of a task with the identity of its work.
func (t *Task) workFields(f *store.Codec) {
	f.Flag(120, &t.DerivesKey)
	if t.Rare == nil && (f.Has(121) || f.Has(122)) {
		t.Rare = &RareState{}
	}
	if r := t.Rare; r != nil {
		store.Num(f, 121, &r.Key.Round)
		command.WorkIDField(f, 122, &r.Key.Work)
	}
}

// Open reports whether the task's status is not terminal.
func (t *Task) Open() bool { return !t.Status.Terminal() }

// Awaited says whether a call is made and its task is to be completed from outside. It
// is in progress and keeps its permit.
func (t *Task) Awaited() bool {
	return t.Place == PlaceWaiting && t.Queue != 0 && t.Status == types.TaskStatusInProgress && !t.Suspended
}

// InRetryDelay reports whether t is a further attempt that has not become ready yet.
func (t *Task) InRetryDelay() bool {
	return t.Place == PlaceDelayed && t.Retry > 0 && t.Polls == 0 && t.Updated == 0
}

// Behind says whether a jump has left a step's newest record.
func (t *Task) Behind() bool { return t.Retried && t.Status == types.TaskStatusCanceled }

// IsPendingFailure reports whether a task has ended without success, no attempt has replaced it, and the flow has not
// passed it.
func IsPendingFailure(t *Task) bool {
	return t.Status.Terminal() && !t.Status.Successful() && !t.Retried && !t.PassedOn
}

// InputOfTask returns a task's input. Functions and jobs do not store a second copy of the execution's input.
func InputOfTask(e *Execution, t *Task, n *def.Node) Data {
	if n.WholeInput && t.Input.Kind == DataNone {
		return e.Input
	}
	return t.Input
}

// Report is what somebody says of a task.
type Report struct {
	Status   types.TaskStatus
	Output   []byte
	Reason   string
	Worker   string
	Unfenced bool // told without a lease
	// As in command.FailTask.
	RetryAfter    types.Millis
	Neutral, Park bool
}

// MergedOutput merges the output of a report over that of the attempt's earlier reports. If the result would exceed
// command.MaxPayload, it returns the old output and the result's size, and the attempt must fail permanently.
func MergedOutput(t *Task, output []byte) (out Data, over int) {
	switch {
	case t.Output.Kind != DataRaw:
		return RawData(output), 0
	case len(output) == 0:
		return t.Output, 0
	}
	both := expr.Merge(t.Output.Bytes(), output)
	if len(both) > command.MaxPayload {
		return t.Output, len(both)
	}
	return RawData(both), 0
}

// Bare is the task as it is when a report comes that replaces its output.
func (t *Task) Bare(replace bool) *Task {
	if !replace {
		return t
	}
	bare := *t
	bare.Output = Data{}
	return &bare
}

// The reasons for a wait that both dispatch and explain use. Package explain has the others. The words are part of the
// API.
const (
	WhyAgenda     = "agenda"      // its turn in the machine's own unfinished work
	WhyRate       = "rate"        // a window of time in which its type may have another lease
	WhyLimit      = "limit"       // a lease of its type to end
	WhyBreaker    = "breaker"     // the circuit breaker of its key to close, or to allow a probe
	WhyRetryAfter = "retry_after" // the end of the pause that a Retry-After caused for its key
	WhyDebounce   = "debounce"    // a time without further starts of its key
	WhyHold       = "hold"        // an operator to close the key or the policy that was opened by hand
)
