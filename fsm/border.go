package fsm

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Queue names where tasks wait: [domain:]type.
type Queue string

// Slot is room for one task on a connected worker. It lives in the memory of the
// node where the worker is connected; State only ever names it.
type Slot struct {
	Node NodeID
	Boot uint32 // the node's start count: slots do not survive a restart
	N    uint64 // never used twice within a boot
}

// IsZero reports whether s names no slot.
func (s Slot) IsZero() bool { return s == Slot{} }

// Offer is a slot named in an entry: a task that is ready in Queue may be leased to it.
type Offer struct {
	Slot   Slot
	Queue  Queue
	Worker string       // as the worker calls itself, at most MaxName bytes
	Lease  LeaseRequest // zero before ShortLeases
	// Restricted means that the worker serves functions, so it may run only the own steps of Callers. Both fields are
	// zero before OwnSteps.
	Restricted bool
	Callers    []CallerID
}

// Schema and SchemaRef are those of definitions, for who carries a lease to another node.
type (
	Schema    = def.Schema
	SchemaRef = def.SchemaRef
)

// Leased is a grant: the right, given by Apply, to finish one task. It carries what
// the worker is told, since the slot's node may not have applied the entry yet.
type Leased struct {
	Slot           Slot
	Task           TaskID
	Lease          Lease
	Queue          Queue
	Type           string // task type that the worker handles
	Ref            string // reference name with its iteration suffix
	Definition     string // name of the execution's definition
	Retry          uint32 // attempts before this one
	Iteration      uint32
	Priority       int32
	Correlation    string
	Worker         string
	Input          []byte  // JSON object; shared with State, read only
	Scheduled      Millis  // cluster time at which the task was made
	ResponseMillis Millis  // how long the worker may be silent; 0: no limit
	Hints          []Queue // queues that can become ready when this task is finished
	Index          uint64  // of the entry that gave it
	// Replay is set for a function that has recorded calls.
	Replay bool
	// Step is set for a task of type $step, whose output follows the payload convention of the SDKs.
	Step bool
	// Wants names secrets and variables that the worker is to be told; Told is what
	// View.Complete has found of them.
	Wants []string
	Told  []SettingInfo
	// Schema is what Input has to match once Complete has filled it in; nil when nothing
	// is enforced.
	Schema *def.Schema
	// Secrets are the values that View.Complete has filled into the input. What the
	// worker says must not repeat them.
	Secrets []string
	// SecretNames are their names, in the same order.
	SecretNames []string
	// Key is the idempotency key of the task's step.
	Key TaskKey
	// ValueSeed is the seed of the UUIDs and random numbers of a function.
	ValueSeed WorkID
	// CompensatedKey is the idempotency key of the step that a declared compensation undoes.
	CompensatedKey string
	// Context is the parent for the worker's spans. It is zero while tracing is off.
	Context SpanContext
	// Checkpoint is the JSON object that an earlier lease or attempt has stored, or nil. It is read only.
	Checkpoint     []byte
	RequestContext RequestContext
	// EntityState is the state of a method's entity, unless Replay is set. It is read only.
	EntityState []byte
	// Inline is set for an inline step.
	Inline bool
}

// PayloadBytes returns the total size of the lease's payloads.
func (l *Leased) PayloadBytes() int {
	return len(l.Input) + len(l.Checkpoint) + len(l.RequestContext) + len(l.EntityState)
}

// StreamID names a worker's connection on its node; never used twice within a boot.
type StreamID uint64

// SlotSpec is what a worker asks for.
type SlotSpec struct {
	Worker string
	// Number is greater than that of all earlier streams of the worker, which it has left;
	// 0 when the worker does not number them.
	Number uint64
	Queues []Queue // at most MaxQueuesPerWorker
	Credit int     // slots that are free at once
	// Once makes the slots a group that the first grant closes, as a poll needs:
	// those still free then go, those already offered may still be granted.
	Once bool
	// Owner is the authenticated subject of the worker, or empty. Workers of different owners are
	// different workers, even if they have the same name.
	Owner string
	// Lease requests short leases for all slots.
	Lease LeaseRequest
	// Functions is the sorted list of the functions that the worker serves on any of its streams.
	Functions []CallerID
	// Shared lists the queues of the steps that the worker declares as shared.
	Shared []Queue
}

// MaxQueuesPerWorker bounds the queues that one connection may serve.
const MaxQueuesPerWorker = 256

// SlotGroup is the free slots of one connection.
type SlotGroup struct {
	Stream StreamID
	Worker string
	Queues []Queue
	Slots  []uint64 // N of each
	Once   bool
	Number uint64       // see SlotSpec; nodes of 0.1 do not send it
	Owner  string       // see SlotSpec; nodes of 0.1 and 0.2 do not send it
	Lease  LeaseRequest // see SlotSpec; nodes before ShortLeases do not send it

	Functions []CallerID // see SlotSpec; nodes before OwnSteps do not send it
}

// SlotSet is what a node tells the leader of a term about its slots.
type SlotSet struct {
	Term   uint64
	Boot   uint32
	Seq    uint64 // counts up within a term; a gap makes the leader ask for a full set by dropping the node's slots
	Full   bool   // Add is everything: slots of this node not in it are gone
	Add    []SlotGroup
	Drop   []uint64 // slots that are gone unless already offered
	Closed []StreamID
	Polled []Queue // queues with a domain that were asked for since the last set
}

// Stamp is what the scheduler adds to an entry.
type Stamp struct {
	Offers []Offer
	Work   uint32
	Seen   []Queue
	Polls  []Poll
}

// Applied is what one entry did. It is read only, and the same on every node.
type Applied struct {
	Results []Result // one for each command, in order
	Events  []Event
	Grants  []Leased
	Ends    []End // of the executions that have ended, those whose output is at hand
	// CallResults has the new journal entries of leased functions, except those that their workers reported themselves.
	CallResults []CallResult
	// Hints has the leases whose hints have changed. It may include those of rejected commands.
	Hints    []LeaseHint
	Unused   []Offer
	Spent    int          // of MaxEntrySteps, by the commands
	Worked   int          // of Entry.Work, by timers and the agenda
	Produced int          // bytes of payloads that templates have produced
	Expired  int          // leases whose workers were silent for too long
	Members  bool         // the members of the cluster have changed
	Ready    []QueueReady // queues whose number of ready tasks changed
	Permits  []LimitFree  // limits whose free permits changed
	NextDue  Millis       // earliest timer; 0 when there is none
	// DueHints lists queues of the delayed tasks that come due next, at most MaxReach.
	DueHints []Queue
	More     bool // due timers or agenda are left: an entry with Work should follow at once
	// Defined lists definitions that were registered or removed, for hints at start.
	Defined []DefinitionHint
	// Noted says that sinks are to be told of something, or no longer.
	Noted bool
	// SchemaChecks says that View.SchemaChecks may have something new.
	SchemaChecks bool
	// Unplanned says that a schedule has begun to ask for its next times, or does so again.
	Unplanned bool
	Begun     *TermBegun // set when the entry opened a term
	// Outage is set if the entry recorded an outage.
	Outage *OutageReport
	// GraceEnd is the end of the last grace period, or 0 if no task was leased during the latest outage.
	GraceEnd Millis
	// Left has the executions that left State with the entry, to be kept from now on. Of those in
	// Back, what was kept before holds no more: they are in State again, or deleted.
	Left []*Left
	Back []ExecID
	// NewSegment says that the entry began a segment of the manifest.
	NewSegment bool
	// KeysPending says that View.PendingKeys has something to look up.
	KeysPending bool
	// AccessChanged says that View.AccessRules may have changed.
	AccessChanged bool
	// BuildsChanged says that a build may have been registered, promoted or deleted, or may have another waker.
	BuildsChanged bool `json:",omitempty"`
	// Audited says that the audit log may have new records.
	Audited bool
	// Spans are the entry's spans in the order of their numbers. The last one has the number TracingStatus.Made.
	Spans []Span
}

// Behind reports whether the entry had more to do in the background than it could.
func (a *Applied) Behind() bool { return a.More && a.Worked > 0 }

// TermBegun tells that a node opened a term of leadership.
type TermBegun struct {
	Node NodeID
	Boot uint32
	// SinceLastEntry is the time since the previous entry, or 0 if there is none.
	SinceLastEntry Millis
}

// QueueReady is the number of tasks of a queue that could be leased if its type has
// permits: 0 while the queue is paused.
type QueueReady struct {
	Queue Queue
	Type  string // the limit that applies
	Ready int
	Begun int   // how many of the first ones are of executions that have begun, up to a bound
	First int64 // rank of the first one, to be compared with that of other queues: the least goes first
	// PolicyBacklog means that tasks with a policy wait in the queue. The leader then reports its polls in Entry.Polls.
	PolicyBacklog bool
	// Callers lists the functions whose own steps wait in the queue. Ready includes these steps, but Begun and First do not.
	Callers []CallerReady
}

// LimitFree is the number of free permits of a task type; negative means no limit.
type LimitFree struct {
	Type string
	Free int
}

// DefinitionHint lists task types that can become ready when the definition starts.
// Queues is empty for a definition that was removed.
type DefinitionHint struct {
	Name    string
	Version int32
	Latest  bool
	Queues  []Queue
}

// Batch is one applied entry as the journal hands it out.
type Batch struct {
	Index   uint64
	Term    uint64
	Time    Millis
	Took    Micros // to apply, on this node; 0 when nobody has measured
	Applied *Applied
}

// Result is the answer to one command.
type Result struct {
	Exec     ExecID // execution made or touched
	Task     TaskID // task touched; PushMessage: the message, whose id has the form of a task's
	Version  int32  // version of a definition that was registered; StartExecution: see StartWarning
	Repeated bool   // the call had been answered before: Index is that of the first answer
	Ignored  bool   // a late report that changed nothing, answered with success
	// Mismatch is set for a start, a signal or a callback that repeats a key with another body; see Refusal.
	Mismatch BodyMismatch `json:",omitempty"`
	Index    uint64       // index at which the answer became true
	// Items answers each execution of a Bulk, in the order of its ids, and each item of an ExtendLeases
	// that has several.
	Items []BulkItem
	// Advance is the response to an AdvanceFunction.
	Advance *Advanced
	// Notices answers the items of an ExtendLeases, up to the last one that has a notice.
	Notices []LeaseNotice
	// Plan is the plan of a retry, rerun, restart or upgrade, from Repairs on.
	Plan *RepairPlan `json:",omitempty"`
	// Rejection says why the command was refused; nil when it was done.
	Rejection *Rejection
}

// Notice returns the notice for an item of an ExtendLeases.
func (r *Result) Notice(item int) LeaseNotice {
	if item < len(r.Notices) {
		return r.Notices[item]
	}
	return LeaseNotice{}
}

// BulkItem is the answer to one execution of a Bulk.
type BulkItem struct {
	Exec      ExecID
	Rejection *Rejection // nil when it was done
	// Plan is as in Result. It is nil in the response to a repeated request.
	Plan *RepairPlan `json:",omitempty"`
}

// Outcome is the answer to a proposal: the machine's Result and where it stands.
type Outcome struct {
	Position Position
	Result   Result
}

// Errors of the way to the machine and back. A Rejection is not among them: it is an
// answer.
var (
	// ErrUnknown says that the command may or may not be applied; the caller asks
	// again with the same request id.
	ErrUnknown = errors.New("outcome unknown")
	// ErrNoLeader says that no node leads; the command was not taken.
	ErrNoLeader = errors.New("no leader")
	// ErrAdrift is ErrNoLeader at a node that has lost the others, or lacks much of what they
	// have: waiting here does not help, and asking another node may.
	ErrAdrift error = adrift{}
	// ErrLapped says that a reader fell behind the journal and must start from a View.
	ErrLapped = errors.New("journal reader was overtaken")
	// ErrBadID says that a text is not an id of the kind asked for.
	ErrBadID = types.ErrBadID
	// ErrVersion says that bytes were written by a newer version of the program.
	ErrVersion = store.ErrVersion
	// ErrCorrupt says that bytes are not what any version writes.
	ErrCorrupt = store.ErrCorrupt
)

type adrift struct{}

func (adrift) Error() string {
	return "no leader: this node has lost contact with the cluster or is catching up; try another node"
}

func (adrift) Unwrap() error { return ErrNoLeader }

// NotLeaderError says that the node asked does not lead; the command was not taken.
type NotLeaderError struct {
	Leader NodeID // zero when unknown
	Addr   string // client address of Leader, empty when unknown
}

func (e *NotLeaderError) Error() string {
	if e.Leader.IsZero() {
		return "not the leader"
	}
	return "not the leader: the leader is " + e.Leader.String()
}

// OverloadedError says that a bounded queue is full; the command was not taken.
type OverloadedError struct {
	Reason     string
	RetryAfter Millis
}

func (e *OverloadedError) Error() string { return "overloaded: " + e.Reason }

// IncompleteHistoryError says that a call depends on archived executions that no reachable node has.
// The call has changed nothing.
type IncompleteHistoryError struct{ Reason string }

func (e *IncompleteHistoryError) Error() string { return "history is incomplete: " + e.Reason }

// Definite reports whether err proves that the command has not been applied and will
// never be. It says false for errors it does not know, context errors among them.
func Definite(err error) bool {
	if err == nil || errors.Is(err, ErrUnknown) {
		return false
	}
	var rejected *Rejection
	var notLeader *NotLeaderError
	var overloaded *OverloadedError
	return errors.As(err, &rejected) || errors.As(err, &notLeader) || errors.As(err, &overloaded) ||
		errors.Is(err, ErrNoLeader) || errors.As(err, new(*IncompleteHistoryError))
}
