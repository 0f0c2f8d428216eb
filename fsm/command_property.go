package fsm

// declaration holds the properties of a command type. No zero value is valid, so "none" must be stated too.
// Permissions are not among the properties: the API boundary decides them, and refuses a command that it does not know.
type declaration struct {
	empty   func() Body
	feature *Feature
	urgency urgency
	growth  Growth
	tasks   taskScope
	masking masking
	audit   audit
}

func declarationOf(b Body) *declaration { return &commands[kindOf(b)] }

// A property that depends on a command's fields is a method beside the command. Tests compare these methods with the
// declaration and with the fields. Starts and reports call them, so they return values and do not allocate.
type (
	featureSelector interface{ feature() *Feature }
	growthSelector  interface{ growth() Growth }
	actionSelector  interface{ auditAction() string }
	auditTargeter   interface{ auditTarget() string }
	taskReferrer    interface{ tasks() taskRefs }
	secretCarrier   interface{ masks() MaskedFields }
	payloadCarrier  interface{ payloads() payloadRefs }
	documentCarrier interface{ document() []byte }
	traceCarrier    interface{ acceptsTrace() }
	sizeLimiter     interface{ maxBytes() int }
	reopener        interface{ reopens() (ids, load []ExecID) }
	// routineTraffic is audited only if it causes an intervention. isRoutine reports that its fields rule one out.
	routineTraffic interface{ isRoutine() bool }
)

type urgency uint8

const (
	normal urgency = 1 + iota // new work, and changes to registries
	urgent                    // advances running work, can reduce the load, or manages the cluster or its access control
)

// Urgent reports whether the proposer admits c ahead of new work. An urgent command is refused only when
// its own queue is full.
func (c *Command) Urgent() bool { return declarationOf(c.Body).urgency != normal }

// Growth classifies how a command can enlarge State. Bounded bookkeeping, such as audit records, does not count.
type Growth uint8

// The values of Growth.
const (
	NoGrowth       Growth = 1 + iota // deletes data, or changes it in place
	FinishesWork                     // moves accepted work toward its end; may store a result and start the next steps
	AddsToWork                       // adds data, calls or children to accepted work, and can be repeated
	ReopensWork                      // runs an execution again, or restores it from the archive
	StartsWork                       // starts new executions
	AddsMetadata                     // stores an object that belongs to no execution, such as a definition or a token
	growthByFields                   // the command's growth method decides
)

// GrowthOf returns how a command can enlarge State.
func GrowthOf(b Body) Growth {
	if g := declarationOf(b).growth; g != growthByFields {
		return g
	}
	return b.(growthSelector).growth()
}

// taskScope says which tasks a command may name by id. Its tasks method returns them.
type taskScope uint8

const (
	noTasks     taskScope = 1 + iota
	workerTasks           // only tasks that match AccessStamp.Queues
	anyTasks              // the sender is an operator or the cluster itself
)

// taskRefs lists the tasks that a command names.
type taskRefs struct {
	id        TaskID
	ref       string // selects the task if id has no serial
	leases    []Extension
	localStep *StepResult // needs no queue check, because it was leased under the same patterns as its function
}

// tasksOf returns the tasks that a command names.
func tasksOf(c taskReferrer) taskRefs { return c.tasks() }

// IsWorkerReport reports whether the state machine checks the tasks of a command against AccessStamp.Queues.
func IsWorkerReport(b Body) bool { return declarationOf(b).tasks == workerTasks }

type masking uint8

const (
	notMasked masking = 1 + iota
	masked            // the command's masks method returns the fields
)

// MaskedFields points to the fields of a report in which the secrets of a task must be masked before it is proposed.
type MaskedFields struct {
	Task   TaskID
	Ref    string // selects the task if Task has no serial
	Lease  Lease  // 0 if the report has none
	Output *[]byte
	Failed bool // Output describes a failure, so it may quote parts of a secret
	Reason *string
	Chunks [][]byte
	Lines  []LogLine
	// Calls are the new calls of a function. Only the inputs of the kinds def.CallState and def.CallReply may be masked.
	Calls []Call
	Notes []CallNote // their reasons are masked
	// Encryptable means that the report may be passed to EncryptPayloads.
	Encryptable bool
}

// FieldsToMask returns false if a command has nothing to mask, or if its secrets are already encrypted.
func FieldsToMask(b Body) (MaskedFields, bool) {
	if declarationOf(b).masking != masked || referenceKeyOf(b) != nil {
		return MaskedFields{}, false
	}
	m, refs := b.(secretCarrier).masks(), b.(taskReferrer).tasks()
	m.Task, m.Ref = refs.id, refs.ref
	_, m.Encryptable = b.(referenceCarrier)
	return m, m.Encryptable || m.Output != nil || len(m.Chunks)+len(m.Lines) > 0
}

// Reopens returns the executions that a command runs again, and those whose families must first be restored from the archive.
func Reopens(b Body) (ids, load []ExecID) {
	if c, ok := b.(reopener); ok {
		return c.reopens()
	}
	return nil, nil
}

// DocumentOf returns the document that a command registers, if the API boundary must check its name.
func DocumentOf(b Body) (source []byte, ok bool) {
	if c, ok := b.(documentCarrier); ok {
		return c.document(), true
	}
	return nil, false
}

// AcceptsTrace reports whether a command uses Command.Caller.
func AcceptsTrace(b Body) bool {
	_, ok := b.(traceCarrier)
	return ok
}
