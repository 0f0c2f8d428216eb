package def

import "github.com/pawlhq/pawl/fsm/expr"

// Kind is what a step does when the flow reaches it.
type Kind uint8

// The kinds of step.
const (
	Worker            Kind = iota // SIMPLE: leased to a worker, ended by its report
	Switch                        // SWITCH, DECISION: goes on with one of its lists
	Fork                          // FORK_JOIN: starts all its branches
	Join                          // JOIN: waits for named steps
	DoWhile                       // DO_WHILE: repeats its list
	SubWorkflow                   // SUB_WORKFLOW: runs another definition as a child
	Wait                          // WAIT: ends by time, signal or update
	SetVariable                   // SET_VARIABLE: writes workflow variables
	Terminate                     // TERMINATE: ends the execution
	Noop                          // NOOP: ends at once
	Call                          // HTTP, HTTP_POLL, EVENT, KAFKA_PUBLISH: leased to a worker of the server
	Human                         // HUMAN: waits for an update from outside
	Yield                         // YIELD: a WAIT without a time
	ExclusiveJoin                 // EXCLUSIVE_JOIN: waits for the first of its steps that is there
	StartWorkflow                 // START_WORKFLOW: starts an execution and goes on
	Inline                        // INLINE: evaluates an expression of its input
	Lambda                        // LAMBDA: evaluates the body of a function of its input
	Jq                            // JSON_JQ_TRANSFORM: runs a jq program of its input over its input
	Dynamic                       // DYNAMIC: becomes what the input names when it is made
	DynamicFork                   // FORK_JOIN_DYNAMIC: starts the steps that its input lists
	PullMessages                  // PULL_WORKFLOW_MESSAGES: takes messages that its execution was given
	GetWorkflow                   // GET_WORKFLOW: shows an execution
	TerminateWorkflow             // TERMINATE_WORKFLOW: ends executions
	UpdateTask                    // UPDATE_TASK: reports on a task
	AwaitWebhook                  // WAIT_FOR_WEBHOOK: waits for what a webhook brings
	Request                       // $request: delivers a request to a function, and waits for the reply
)

// Successors that are no node.
const (
	EndRoot      int32 = -1 // the root list has come to its end
	EndBranch    int32 = -2 // a branch of a fork has come to its end; joins are driven by counters
	EndIteration int32 = -3 // the body of a loop has come to its end
	None         int32 = -4 // there is no such list
	Empty        int32 = -5 // the list is there and empty
)

// Plan is a compiled definition. It is immutable and shared by every execution of
// the same bytes.
type Plan struct {
	Source   []byte // the definition as registered, byte for byte
	Metadata []byte // its member of that name
	Name     string
	Version  int32
	Nodes    []Node         // depth first in textual order, unless it succeeds another plan
	First    int32          // first node of the root list, or EndRoot when it has no tasks
	Output   *expr.Template // outputParameters; nil when absent or empty
	// InputDefaults is the definition's inputTemplate, a raw object, nil when absent.
	InputDefaults []byte
	// Variables is the raw object of initial variables, nil when absent.
	Variables      []byte
	ByRef          map[string]int32 // look-ups only, never ranged over
	Text           []int32          // the nodes in the order of the text
	TimeoutSeconds int64
	TimeoutPolicy  TimeoutPolicy // TimeOutWorkflow or AlertOnly
	Restartable    bool
	// FailureWorkflow names what to start when an execution fails; nil when absent.
	FailureWorkflow        *expr.Template
	FailureWorkflowVersion int32
	Quota                  *Quota // nil when as many may run as like
	// InputSchema and OutputSchema are enforced; nil when there is none, or it is not.
	InputSchema, OutputSchema *Schema
	// Masked names the members of payloads whose values no reader is shown.
	Masked []string
	// Listened lets listeners hear what happens to executions; ListenerSink is a sink of
	// the definition's own that does too, empty without.
	Listened     bool
	ListenerSink string
	// Members are, in a fragment, the nodes of its members in order; nil otherwise.
	Members []int32
	// DynamicForks are the nodes of FORK_JOIN_DYNAMIC steps.
	DynamicForks []int32
	// Reach lists up to MaxReach task types that can become ready when an execution starts.
	Reach []string
	// Asks lists what registered task types must give, or the definition is not valid.
	Asks []Ask
	// Newer is what version 1 of the machine refuses.
	Newer []Problem
	// Function is set if the only step is a durable function.
	Function bool
	// Entity is the entity type of which the function is a method, or empty.
	Entity string
	// EntityProblems has the problems of a method for State versions without entities.
	EntityProblems []Problem
	// RequestTo is the function that a request's definition addresses. It is empty in other definitions.
	RequestTo string
	// RequestStarts means that the request may start its function.
	RequestStarts bool
	// InCode has a problem for each function and declared step, for State versions that refuse them.
	InCode []Problem
	// Options summarizes the member "pawl" of its steps, and Compensates is set if a step has a compensation.
	Options     Options
	Compensates bool
	// Tool is the member "pawl.tool" of the definition.
	Tool ToolOption
	// Rules selects meanings that changed between releases; 0 is the first set.
	Rules uint16
}

// MaxReach bounds the hints kept for a step: more cost offers that are seldom used.
const MaxReach = 8

// Node is one step of a plan.
type Node struct {
	Ref, Name string // taskReferenceName and name
	Type      string // type as written, SIMPLE when absent
	Kind      Kind
	Next      int32 // the following node, or EndRoot, EndBranch, EndIteration
	Loop      int32 // innermost enclosing DO_WHILE node, None outside loops
	// In is the step that has the list in which this one is, None for the root list. List
	// is the case of a SWITCH that the list is of, with "=" before it; empty for its
	// default, and for other steps.
	In   int32
	List string
	// Gone is set for a step that only the plan before this one had: it stays for the
	// records that it has, and the flow never comes to it.
	Gone bool
	// Called is the kind of a function's call, and 0 for a step of a definition.
	Called CallKind
	// WholeInput is set for a function or a job, which receives the execution's input.
	WholeInput bool
	Optional   bool
	Permissive bool
	Async      bool           // asyncComplete
	StartDelay int32          // seconds
	Retries    int32          // retryCount of the step, -1 when it has none of its own
	Input      *expr.Template // inputParameters; never nil, an object
	// Embedded is the task type given inline in the step, nil when there is none.
	Embedded *TaskType
	Cache    *Cache // nil when its outputs are not kept
	OnState  []StateEvent

	// The options in the step's member "pawl".
	KeepSignals  bool
	Compensation *Compensation

	// Heads are the first nodes of the lists in a step that are not empty: branches
	// of a FORK_JOIN, cases and default of a SWITCH, the body of a DO_WHILE.
	Heads []int32

	// Source is what decides: expression or caseExpression, loopCondition, the
	// expression of a JOIN; empty when the input named Param does, or nothing.
	Source string
	// Script is Source compiled, nil when it is more than can be evaluated here.
	Script *expr.Script
	// Evaluator says what Source is written in.
	Evaluator Evaluator
	Param     string           // with NoEvaluator the name that is none
	Cases     map[string]int32 // SWITCH, DECISION: case → its list in Heads, or Empty
	Default   int32            // first node, None or Empty
	// Bare is set for a DO_WHILE that keeps no outputs (captureOutput is false).
	Bare bool
	// Zone is set for a WAIT until a time in a zone that is known by its name.
	Zone bool

	JoinOn  []int32 // JOIN: nodes it waits for, in order; a name that is no step is refused at registration
	Joiners []int32 // JOINs that name this step, ascending
	JoinOf  int32   // FORK_JOIN: the JOIN that follows it; None for other kinds

	// Fallback are the steps that an EXCLUSIVE_JOIN tries when none of JoinOn is there.
	Fallback []int32

	ForkOf int32 // JOIN: the FORK_JOIN_DYNAMIC before it, whose members it waits for; None for others

	Items *expr.Template // DO_WHILE: list to go over, nil when absent

	// Written is the step as written, a part of the source. Param names, for a DYNAMIC
	// step, the input that holds its name.
	Written []byte

	// FORK_JOIN_DYNAMIC: the inputs that hold its members, in the forms that there are.
	TasksParam, InputsParam, LegacyParam string

	// Rescue is set for a TERMINATE_WORKFLOW that starts failure workflows unless its input
	// says otherwise.
	Rescue bool

	Sink *expr.Template // EVENT: a string template, nil for other types

	// SUB_WORKFLOW
	SubName     *expr.Template // a string template
	SubVersion  *expr.Template // number or string; nil = latest
	SubPriority *expr.Template // nil = 0
	SubDomains  []byte         // raw taskToDomain object, nil when absent
	// SubDomainsExpr is SubDomains compiled, nil when it is absent.
	SubDomainsExpr *expr.Template
	// SubInline is the source of a definition that the step brings along; SubDefinition
	// an expression for one. Name and version are then taken from it.
	SubInline     []byte
	SubDefinition *expr.Template
	SubKey        *expr.Template // idempotency key, nil when there is none
	SubStrategy   *expr.Template // what to do when it is taken, nil for FAIL

	// Reach lists up to MaxReach task types that can become ready in the apply that finishes this step.
	Reach []string
}

// Inside reports whether a step is inside a DO_WHILE, in its body or deeper.
func (p *Plan) Inside(number, loop int32) bool {
	for around := p.Nodes[number].Loop; around != None; around = p.Nodes[around].Loop {
		if around == loop {
			return true
		}
	}
	return false
}

// Uses reports whether a worker's step or a compensation has a task type.
func (p *Plan) Uses(taskType string) bool {
	for i := range p.Nodes {
		if n := &p.Nodes[i]; n.Kind == Worker && n.Name == taskType || n.Compensation != nil && nameMember(n.Compensation.Step) == taskType {
			return true
		}
	}
	return false
}

// TimeoutPolicy says what a passed time limit does.
type TimeoutPolicy uint8

// The time-out policies.
const (
	TimeOutWorkflow TimeoutPolicy = iota // TIME_OUT_WF
	Retry                                // RETRY
	AlertOnly                            // ALERT_ONLY
)

// RetryLogic says how the delay before a further attempt grows.
type RetryLogic uint8

// The retry logics.
const (
	Fixed       RetryLogic = iota // FIXED
	Exponential                   // EXPONENTIAL_BACKOFF
	Linear                        // LINEAR_BACKOFF
)

// TaskType is what is registered about a kind of task.
type TaskType struct {
	Source        []byte // as registered, byte for byte
	Name          string
	RetryCount    int32
	RetryLogic    RetryLogic
	RetryDelay    int32 // seconds
	BackoffScale  int32
	MaxRetryDelay int32 // seconds, 0 = no cap
	BackoffJitter int32 // milliseconds
	Timeout       int64 // seconds per attempt, 0 = none
	TimeoutPolicy TimeoutPolicy
	// ResponseTimeout is how many seconds a leased task may be silent; 0 = for ever.
	ResponseTimeout int64
	PollTimeout     int64  // seconds in the queue without a lease, 0 = none
	TotalTimeout    int64  // seconds over all attempts, 0 = none
	ProgressTimeout int64  // seconds without a checkpoint, 0 = none, negative = invalid
	ConcurrentLimit int32  // tasks leased at a time over the cluster, 0 = no limit
	RateLimit       int32  // leases per RateWindow, 0 = no limit
	RateWindow      int32  // seconds
	InputTemplate   []byte // raw object, nil when absent
	// InputExpr is InputTemplate compiled, nil when it is absent.
	InputExpr *expr.Template
	Newer     []Problem // what version 1 of the machine refuses
	Isolation string    // isolationGroupId
	Namespace string    // executionNameSpace
	// RuntimeMetadata names secrets and environment values that a worker is told with
	// the task.
	RuntimeMetadata []string
	// InputSchema and OutputSchema are enforced; nil when there is none, or it is not.
	InputSchema, OutputSchema *Schema
	Listened                  bool // listeners hear of its tasks
	// Park makes the call of a function wait for an operator when it has no attempt left. InvalidPark means that the
	// field is not a boolean.
	Park, InvalidPark bool
	// SetsResponseTimeout is false if ResponseTimeout is a default.
	SetsResponseTimeout bool
	// SetsRetryCount is false if RetryCount is a default.
	SetsRetryCount bool
	// DefaultConflicts lists the settings that conflict only with Conductor's defaults. Conductor's API rejects them.
	DefaultConflicts []Problem

	// The variants for declared steps and functions, which have other defaults; see For.
	asStep, asFunction *TaskType
	namesPolicy        bool // timeoutPolicy is set
}
