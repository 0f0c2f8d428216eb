package fsm

// ExecutionInfo is an execution as readers see it. Payloads are JSON, shared with
// State and read only.
type ExecutionInfo struct {
	ID         ExecID
	Definition string
	Version    int32
	Status     Status
	Reason     string
	Created    Millis
	Updated    Millis
	Ended      Millis // 0 while it runs
	Input      MaskedJSON
	Output     MaskedJSON
	Variables  MaskedJSON
	// Correlation, Priority, CreatedBy and Key are as given at start.
	Correlation string
	Priority    int32
	CreatedBy   string
	Key         string
	Parent      TaskID   // the SUB_WORKFLOW task that started it, zero when none
	FailedRefs  []string // reference names that have a failed attempt, by first failure
	FailedNames []string // task names of such attempts
	FailedTask  TaskID   // the task whose failure ended it
	Tasks       int      // records
	// StartedBy is the authenticated subject that started it or its ancestor. It is empty in a cluster without
	// a key, and if a schedule or an event handler started it.
	StartedBy string
	// Quota is the value of the definition's quota key, empty without a quota; Parked
	// says that the execution waits for its part.
	Quota  string
	Parked bool
	// Policy is the policy that Quota is a key of, and SupersededBy is the newer execution that replaced this one.
	Policy       string
	SupersededBy ExecID
	// DelayedUntil is the end of the start delay, or 0 once the execution has begun or ended.
	DelayedUntil Millis
	// Jobs counts its open tasks that wait for work of the server itself, such as a
	// script: at 0 all that a report has led to is there to see.
	Jobs int
	// Messages counts those that it was given and no step has taken.
	Messages int
	// FailureWorkflow is the most recent failure workflow that was started for it, also after a retry.
	// FailureWorkflowError says why none could be started for its current failure.
	FailureWorkflow      ExecID
	FailureWorkflowError string
	// FailedExecution is set on a failure workflow: the execution that it was started for.
	FailedExecution ExecID
	// Stalled is set while the code of a function, or of one of its calls, cannot continue.
	Stalled     bool
	StallReason string
	ParkedCalls int
	// RequestFunction and RequestTarget are set for a request. The target is zero until the delivery. Lists omit both.
	RequestFunction string
	RequestTarget   ExecID
	// Entity and EntityKey are set for a call of a method. The key may be masked. Lists omit both.
	Entity, EntityKey string
	// StallError is the error object that the worker reported, or nil. Lists omit it and Context.
	StallError MaskedJSON
	Context    RequestContext
	// Source is the definition that it runs, as it was given.
	Source []byte
	// Build is the build of a function or a job, or "".
	Build string `json:",omitempty"`
	// Domains are as given at start, Event is what started it, Revived is when a verb last
	// let it go on.
	Domains []Domain
	Event   string
	Revived Millis
	// ChangedArguments lists the first calls whose result a replay has used for other arguments. It is read only.
	ChangedArguments []string
	// Uncertain describes the calls whose effects a person should check. Lists have only its counts.
	Uncertain UncertainCalls
	// Function is set for a durable function, and Canceling while a canceled execution is still running.
	Function, Canceling bool
	// Compensating is set while an execution that has failed, timed out or was canceled undoes its steps.
	// Compensated is set once one of its compensations has started.
	Compensating, Compensated bool
	// FailedCompensations counts the compensations that have failed permanently or did not run.
	FailedCompensations int
	// EarlierRoundCompensations counts those of them that belong to a function's earlier rounds. It is 0 in lists.
	EarlierRoundCompensations int
	// Trace is the trace of its most recent start span, and zero unless it is sampled.
	Trace TraceID
}

// TaskInfo is one attempt at one step as readers see it. An open task of an execution
// that has ended shows as CANCELED.
type TaskInfo struct {
	ID              TaskID
	Ref             string // with iteration suffix
	Step            string // without it
	Within          uint32 // serial of the dynamic fork that it is a member of, else of its loop
	Name            string // task definition name
	Type            string // as Conductor shows it: the name for SIMPLE, FORK for a fork
	Kind            string // type of the step in the definition
	Status          TaskStatus
	Seq             uint32
	Retry           uint32
	Iteration       uint32
	RetriedOf       TaskID
	Retried         bool // a further attempt has replaced it
	Executed        bool // its successors have been made
	Scheduled       Millis
	Started         Millis
	Ended           Millis
	Updated         Millis
	Input           MaskedJSON
	Output          MaskedJSON
	Reason          string
	Worker          string
	Lease           Lease // 0 unless leased now
	DoneLease       Lease // the lease under which it was finished
	Unfenced        bool  // finished by a report without a lease
	Queue           Queue
	Child           ExecID
	Polls           uint32
	StartDelay      int64 // seconds
	CallbackSeconds int64
	Due             Millis // when its timer fires, 0 when none
	// After is the highest journal number at the time of a function's call, and Entry is the call's own.
	After, Entry uint32
	Compensation bool // it undoes an earlier call or step
	// ChangedArguments means that a replay has used the call's result for other arguments.
	ChangedArguments bool
	CallKey          string        // as Call.Key
	Branch           []BranchLevel // the path to the branch of a call; read only
	Suspended        bool          // a function that waits for its calls without a worker
	Parked           bool          // a call that waits for ResolveParked
	MayRepeat        string        // Call.MayRepeat, while the call is parked because of it
	// Checkpoint is nil if the attempt has none. Progressed is the time of the newest CheckpointTask.
	Checkpoint MaskedJSON
	Progressed Millis
}

// QueueWait is for how many milliseconds the task has waited for its worker, or waits again
// after a callback.
func (t *TaskInfo) QueueWait(now Millis) int64 {
	if t.Updated > 0 && t.CallbackSeconds > 0 {
		return max(0, int64(now-t.Updated)-t.CallbackSeconds*1000)
	}
	if t.Started == 0 {
		return 0
	}
	return max(0, int64(t.Started-t.Scheduled))
}

// Bounds of a page of what has a name.
const (
	DefaultPage = 100
	MaxPage     = 1000
)

// Page is one page of executions, without payloads.
type Page struct {
	Items []ExecutionInfo
	Next  string // empty at the end
	Total int    // executions that the query selects; -1 when it is not known
	// Partial says that a search was cut short at its budget; Next goes on.
	Partial bool
	// View spares With most of its reading: it has some of what was found outside of State.
	View View
}

// DefinitionInfo is a registered workflow definition.
type DefinitionInfo struct {
	Name    string
	Version int32
	Created Millis
	Updated Millis
	Source  []byte // as registered
}

// TaskTypeInfo is a registered task type.
type TaskTypeInfo struct {
	Name    string
	Created Millis
	Updated Millis
	Source  []byte // as registered
}

// QueueInfo is the state of a queue.
type QueueInfo struct {
	Queue   Queue
	Build   string `json:",omitempty"` // the build whose workers poll it, or ""
	Type    string
	Ready   int
	Delayed int
	Leased  int
	Paused  bool
	Oldest  Millis // time since the longest waiting ready task was made; 0 when none
	// Concurrency and Rate, in RateSeconds, are the limits of the type, 0 when it has
	// none. Permits is how many more of its tasks may be leased now, negative when any
	// number may.
	Concurrency, Rate, RateSeconds, Permits int
}
