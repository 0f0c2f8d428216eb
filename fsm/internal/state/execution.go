package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Execution is a run of a definition. Commands, timers and the flow change its fields. Verify
// checks the invariants that the comments below state.
type Execution struct {
	store.Meta
	ID     types.ExecID
	Plan   PlanID
	Status types.Status
	Before types.Status // its status when it ended, if that is Paused

	// While Sweep is not SweepNone, background work puts the records in order, and an item of
	// the agenda carries it on. Readers see the result from the first moment.
	Sweep      Sweep
	Ended      bool // the root list has come to its end
	Counted    bool // a parent's close waits for this execution's sweep
	Advancing  bool // an advance item of it stands in the agenda
	Faulted    bool // a step of it was rolled back and has to be done again; only when it does not run
	Failing    bool // its failure workflow is still to be started
	Unfilled   bool // it is paused, and its records have not passed on by the version it went over to
	Gone       bool // it is deleted: no reader finds it, and a purge is under way or follows
	Bulky      bool // a task of it has had a payload above LargePayload
	KeyShared  bool // a newer execution may have its idempotency key, and may be archived
	QuotaState QuotaState
	// TerminatesChildren means that it was terminated, so its children end without their compensations.
	TerminatesChildren bool
	Live               bool // its parent counts it in LiveChildren
	Undoes             bool // a compensation has started it or one of its ancestors

	Priority int8
	Depth    uint8 // the number of ancestors

	// Counters of records, equal to a recount but while Uncounted says otherwise.
	Open    uint32 // open records in the root scope
	OpenAll uint32 // open records in all scopes; swept ones count until swept
	PermBad uint32 // permissive failures that the flow has passed
	Jobs    uint32 // open records that wait for work of the server itself
	Ending  uint32 // children that close has told to end and whose own sweep is not done

	NextSerial, NextSeq                    uint32 // above those of all records
	Created, Updated, EndTime, LastRetried types.Millis
	EndIndex                               uint64
	Due                                    DueKey // armed for the time limit, zero when not, and always when it has ended

	Input, Output, Variables Data
	Parent                   types.TaskID
	Corr, CreatedBy, Event   string
	IdempotencyKey           string
	Domains                  []command.Domain // shared, immutable
	Reason                   string
	FailedTask               uint32 // serial of the record whose failure ended it

	// Records from HideFrom up to HideTo are deleted for every reader.
	HideFrom, HideTo uint32
	// Open records below CutTo are CANCELED for every reader: a jump left them behind.
	CutTo      uint32
	Jumped     uint32 // CutTo of the last jump, for good
	ParkedTask uint32 // serial of the record that stands for its first
	Received   uint32 // messages that it was ever given
	InboxBytes uint32 // of the messages that it keeps
	Revival    *Revival
	Joiners    []types.TaskID // records of others that wait for its end; never changed in place
	Quota      LimitKey       // limit that it counts against, empty without a quota
	QuotaTurn  uint64         // of its row
	// Dormant is since when it rests, having ended, until it leaves State; 0 while it does not.
	Dormant types.Millis
	// Begun is when a worker was first given a task of it or of one that it waits for, 0 before that,
	// and Turn is just before that task had become ready: its place in queues.
	Begun, Turn types.Millis
	// Parts is how many it has of the parts in which it comes back, while it does.
	Parts uint32
	// LiveChildren counts the children that have not ended, or that have live children themselves.
	LiveChildren uint32
	Trace        *trace
	Links        *Links // nil for most; never changed in place
	// RetainFrom is the time from which its age counts, once it has finished; see dispatch.StartRetentionAge.
	RetainFrom types.Micros
	// CopyIndex is Kept.Left of the archived copy that it was loaded from, and 0 unless it is loaded.
	CopyIndex uint64
	// StartedBy is the authenticated subject that started it, or the execution that it descends from.
	StartedBy string
	// Function is nil unless its plan is a durable function.
	Function *FunctionState
	// Method is nil unless the execution has joined the queue of an entity.
	Method *MethodCall
	// Saga is nil until the execution needs it for compensations.
	Saga *saga
	// Sampled is nil unless the execution produces spans.
	Sampled *Sampling
}

// Sweep is background work on an execution that other verbs wait for. Stored.
type Sweep uint8

// The values of Sweep.
const (
	SweepNone Sweep = iota
	SweepClosing
	SweepReviving // records are put in order before the flow goes on
	SweepPurging  // it is deleted or has left, and its records are taken away
	SweepComing   // it comes back in several parts
)

// Key returns the execution's id.
func (e *Execution) Key() types.ExecID { return e.ID }

// Detach gives a copy of an execution its own revival and function state, to change.
func (e *Execution) Detach() {
	if e.Method != nil {
		Unshare(&e.Method)
	}
	if e.Revival != nil {
		v := *e.Revival
		e.Revival = &v
	}
	if e.Function != nil {
		x := *e.Function
		e.Function = &x
	}
	if e.Saga != nil {
		x := *e.Saga
		e.Saga = &x
	}
}

// Head is the fields by which the steps of its records are found.
func (e *Execution) Head(f *store.Codec) {
	command.ExecIDField(f, 1, &e.ID)
	store.Num(f, 2, &e.Plan)
}

// Fields encodes or decodes the execution.
func (e *Execution) Fields(f *store.Codec) {
	e.Head(f)
	store.Num(f, 3, &e.Status)
	store.Num(f, 4, &e.Sweep)
	store.Num(f, 5, &e.Ending)
	f.Flag(6, &e.Ended)
	store.Num(f, 7, &e.Open)
	store.Num(f, 8, &e.OpenAll)
	store.Num(f, 9, &e.PermBad)
	f.Flag(10, &e.Advancing)
	store.Num(f, 11, &e.NextSerial)
	store.Num(f, 12, &e.NextSeq)
	store.Signed(f, 13, &e.Created)
	store.Signed(f, 14, &e.Updated)
	store.Signed(f, 15, &e.EndTime)
	store.Signed(f, 16, &e.LastRetried)
	store.Num(f, 17, &e.EndIndex)
	store.Signed(f, 18, &e.Due.At)
	store.Num(f, 19, &e.Due.Tie)
	DataField(f, 20, &e.Input)
	DataField(f, 21, &e.Output)
	DataField(f, 22, &e.Variables)
	command.TaskIDField(f, 23, &e.Parent)
	store.Str(f, 24, &e.Corr)
	store.Str(f, 25, &e.CreatedBy)
	store.Str(f, 26, &e.Event)
	store.Str(f, 27, &e.IdempotencyKey)
	store.Signed(f, 28, &e.Priority)
	store.List(f, 29, &e.Domains, (*command.Domain).Fields)
	store.Str(f, 30, &e.Reason)
	store.Num(f, 31, &e.FailedTask)
	store.Num(f, 32, &e.Depth)
	f.Flag(33, &e.Counted)
	f.Flag(34, &e.Faulted)
	store.Num(f, 35, &e.Jobs)
	store.Num(f, 38, &e.Received)
	store.Num(f, 39, &e.InboxBytes)
	f.Flag(40, &e.Gone)
	store.Num(f, 41, &e.HideFrom)
	store.Num(f, 42, &e.HideTo)
	store.Num(f, 43, &e.CutTo)
	store.Num(f, 44, &e.Jumped)
	if e.Sweep == SweepReviving {
		store.Optional(f, 45, &e.Revival, (*Revival).fields)
	}
	f.Flag(46, &e.Failing)
	f.Flag(47, &e.Unfilled)
	store.Num(f, 48, &e.Before)
	store.Each(f, 49, &e.Joiners, command.TaskIDField)
	store.Str(f, 50, &e.Quota)
	store.Num(f, 51, &e.QuotaState)
	store.Num(f, 52, &e.QuotaTurn)
	store.Num(f, 53, &e.ParkedTask)
	store.Signed(f, 54, &e.Dormant)
	store.Num(f, 55, &e.Parts)
	store.Signed(f, 56, &e.Begun)
	store.Signed(f, 57, &e.Turn)
	store.Optional(f, 58, &e.Trace, (*trace).fields)
	f.Flag(59, &e.Bulky)
	store.Signed(f, 60, &e.RetainFrom)
	store.Num(f, 61, &e.CopyIndex)
	f.Flag(62, &e.KeyShared)
	store.Optional(f, 63, &e.Links, (*Links).fields)
	store.Str(f, 64, &e.StartedBy)
	store.Optional(f, 65, &e.Function, (*FunctionState).fields)
	store.Optional(f, 66, &e.Saga, (*saga).fields)
	f.Flag(67, &e.TerminatesChildren)
	store.Optional(f, 68, &e.Sampled, (*Sampling).fields)
	f.Flag(80, &e.Live)
	f.Flag(81, &e.Undoes)
	store.Num(f, 82, &e.LiveChildren)
	store.Optional(f, 110, &e.Method, (*MethodCall).fields)
}

// MaxDepth bounds how deep executions start executions.
const MaxDepth = 64

// Find gives an execution that has not been deleted.
func (s *State) Find(id types.ExecID) (*Execution, bool) {
	e, ok := s.Executions.Get(id)
	return e, ok && !s.Hidden(e)
}

// Hidden reports whether no reader or command may find an execution that State still has.
func (s *State) Hidden(e *Execution) bool { return e.Gone || e.Loaded() && s.copyIsGone(e) }

// PlanOf is the compiled plan of an execution.
func (s *State) PlanOf(e *Execution) *def.Plan {
	p, ok := s.Plans.Get(e.Plan)
	if !ok {
		panic("fsm: execution without a plan")
	}
	return p.Compiled
}

// ParentOf returns the parent of an execution, or nil if it has none in State.
func (s *State) ParentOf(e *Execution) *Execution {
	if e.Parent.IsZero() {
		return nil
	}
	if p, ok := s.Find(e.Parent.Exec); ok {
		return p
	}
	return nil
}

// HasBegun is false while e waits for its start delay, its entity or a limit.
func (e *Execution) HasBegun() bool { return e.NextSerial > 1 && e.ParkedTask == 0 }

// TopLevel reports whether an execution is not a child, a failure workflow or a compensation. Only top-level
// executions are debounced, superseded, canceled or rejected.
func (e *Execution) TopLevel() bool {
	return e.Parent.IsZero() && e.Linked().Failed.IsZero() && !e.Undoes
}

// Over says whether a record takes no report any more: it or its execution has ended.
func (e *Execution) Over(t *Task) bool {
	return t.Status.Terminal() || e.Status.Terminal() || t.ID.Serial < e.CutTo || e.Stopped(t)
}

// AddCount adds n to a counter. It panics if the result is negative.
func AddCount(c uint32, n int) uint32 {
	v := int64(c) + int64(n)
	if v < 0 {
		panic("fsm: counter below zero")
	}
	return uint32(v)
}
