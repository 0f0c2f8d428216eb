package command

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Lease fences one attempt of one task. A later lease on the same task always
// compares greater, so a worker that lost its lease cannot complete the task. It is
// below 1<<63, and a decimal string in JSON.
type Lease uint64

// String gives the lease in decimal.
func (l Lease) String() string { return strconv.FormatUint(uint64(l), 10) }

// Leased is a grant: the right, given by Apply, to finish one task. It carries what
// the worker is told, since the slot's node may not have applied the entry yet.
type Leased struct {
	Slot           Slot
	Task           types.TaskID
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
	Input          []byte       // JSON object; shared with State, read only
	Scheduled      types.Millis // cluster time at which the task was made
	ResponseMillis types.Millis // how long the worker may be silent; 0: no limit
	Hints          []Queue      // queues that can become ready when this task is finished
	Index          uint64       // of the entry that gave it
	// Replay is set for a function that has recorded calls.
	Replay bool
	// Rules are those of a function's execution, unless its first report selects them. A call has only Rules06.
	Rules FunctionRules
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
	// Stalled is set for the retry of a stalled call. Only the leader reads it, so it is not sent to other nodes.
	Stalled bool
	// FieldOrigins is a JSON object with the field declarations for which a function's input and its entity's state may
	// have been written. It is empty if no declaration has changed.
	FieldOrigins string
}

// PayloadBytes returns the total size of the lease's payloads.
func (l *Leased) PayloadBytes() int {
	return len(l.Input) + len(l.Checkpoint) + len(l.RequestContext) + len(l.EntityState) + len(l.FieldOrigins)
}

// NeedsSettings reports whether View.Complete may have something to fill in.
func (l *Leased) NeedsSettings() bool { return len(l.Wants) > 0 || expr.MayNameSecret(l.Input) }

// Schema and SchemaRef are aliases of the types in package def, for code that sends a lease to another node.
type (
	Schema    = def.Schema
	SchemaRef = def.SchemaRef
)

// LeaseRequest is a worker's request for leases that expire sooner than the response timeout, so that the
// cluster detects a dead worker quickly. The zero value requests nothing.
type LeaseRequest struct {
	Millis uint32
	// Overrides applies the request also to task types that set responseTimeoutSeconds.
	Overrides bool
}

// ForType returns the length of the short lease in milliseconds, or 0 if only the response timeout applies.
func (r LeaseRequest) ForType(tt *def.TaskType) uint32 {
	if tt.SetsResponseTimeout && !r.Overrides || tt.ResponseTimeout > 0 && AddSeconds(0, tt.ResponseTimeout) <= types.Millis(r.Millis) {
		return 0
	}
	return r.Millis
}

// AddSeconds adds a duration that a user chose without overflow.
func AddSeconds(at types.Millis, seconds int64) types.Millis {
	const most = 1 << 42 // beyond any date that can be shown
	if seconds > most/1000 {
		return at + most
	}
	return at + types.Millis(seconds*1000)
}

// ExtendLeases renews the leases of tasks. It is rejected only if all leases are stale. From ShortLeases on, a
// command with several items is not rejected for stale leases, and Result.Items has the result of each item.
type ExtendLeases struct {
	Items []Extension
	// SkipUntil is for test clusters that are about to skip to this time. If it is set, short leases count as
	// renewed at that time, and response timeouts are not renewed.
	SkipUntil types.Millis
}

func (c *ExtendLeases) tasks() taskRefs { return taskRefs{Leases: c.Items} }

func (c *ExtendLeases) fields(f *store.Codec) {
	store.List(f, 1, &c.Items, (*Extension).fields)
	store.Signed(f, 2, &c.SkipUntil)
}

func (c *ExtendLeases) validate() *Rejection {
	if len(c.Items) == 0 || len(c.Items) > MaxExtensions {
		return BadField("items", "needs 1 to ", Itoa(MaxExtensions), " entries")
	}
	for _, x := range c.Items {
		if rej := FirstRejection(checkTask("items", x.Task), checkLease(x.Lease)); rej != nil {
			return rej
		}
	}
	return nil
}

// MaxExtensions bounds the leases that one ExtendLeases renews.
const MaxExtensions = 1024

// Extension renews one lease.
type Extension struct {
	Task  types.TaskID
	Lease Lease
}

func (x *Extension) fields(f *store.Codec) {
	TaskIDField(f, 1, &x.Task)
	store.Num(f, 2, &x.Lease)
}

// LeaseNotice is the information that a worker gets about its task when it renews the lease.
type LeaseNotice struct {
	// CancelRequested means that the execution is being canceled or is compensating.
	CancelRequested bool
	// Dropped means that the function no longer waits for the result.
	Dropped bool
}

// ReturnLease ends the lease of a task that its worker has not started. The task keeps its position in its queue.
type ReturnLease struct {
	Task  types.TaskID
	Lease Lease
	// ByWorker means that the worker received the task, but could not start it. The task's poll timeout then restarts.
	// The sender omits it before ReturnsRestartPollTimeouts.
	ByWorker bool
}

func (c *ReturnLease) tasks() taskRefs { return taskRefs{ID: c.Task} }

func (c *ReturnLease) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	f.Flag(3, &c.ByWorker)
}

func (c *ReturnLease) validate() *Rejection {
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease))
}
