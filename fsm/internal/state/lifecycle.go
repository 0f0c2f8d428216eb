package state

import (
	"math/bits"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/types"
)

// Change is one lifecycle operation on one execution. Its creator sets the fields that it knows, and the rules of the
// operation fill in the others.
type Change struct {
	Op   LifecycleOp
	Body command.Body // the command, for the options of a single operation; nil if the server causes the change
	ID   types.ExecID // the execution that the command names
	E    *Execution   // the execution that the next rule acts on
	From *Task        // the task that runs again, or the parent's task of a child

	// The new data. A zero value keeps the current data.
	Plan                                    PlanID
	Build                                   string
	Input, TaskInput, TaskOutput, Variables []byte

	Start    StartChange
	End      EndChange
	Retry    RetryChange
	Upgrade  upgradeChange
	Move     BuildChange
	Ancestor AncestorChange

	Run    *Run
	Result command.Result
	Done   bool // the change has succeeded, and the remaining rules are skipped
}

// ApplyChange runs the rules of an operation in the order of apply.LifecycleTable, until one rejects or finishes the change.
// A rule may reject after an earlier one has changed State, so the caller must then roll back. Rules may call it recursively.
func (s *State) ApplyChange(request Change) (res command.Result, rej *command.Rejection) {
	c := s.spareChange()
	*c = request
	c.Result.Exec = c.ID
	rules := s.Callbacks.Lifecycle[c.Op]
	for i := 0; i < len(rules) && rej == nil && !c.Done; i++ {
		if apply := rules[i].Action.Apply; apply != nil {
			rej = apply(s, c)
		}
	}
	if rej == nil {
		res = c.Result
	}
	*c = Change{}
	s.Scratch.changes = append(s.Scratch.changes, c)
	return res, rej
}

// MustApplyChange is ApplyChange for an operation that has no check.
func (s *State) MustApplyChange(request Change) command.Result {
	res, rej := s.ApplyChange(request)
	if rej != nil {
		panic(command.Join("fsm: a rule rejected the operation ", request.Op.String()))
	}
	return res
}

// spareChange returns a change from a free list. The argument of an indirect call escapes to the heap, so each start and
// end would otherwise allocate.
func (s *State) spareChange() *Change {
	last := len(s.Scratch.changes) - 1
	if last < 0 {
		return new(Change)
	}
	c := s.Scratch.changes[last]
	s.Scratch.changes = s.Scratch.changes[:last]
	return c
}

// Phrase names the operation in a rejection, after the word "cannot".
func (c *Change) Phrase() string {
	switch c.Op {
	case OpSkip:
		return "skip a step"
	case OpJump:
		return "jump to a step"
	case OpReviveParent:
		return "continue a child"
	}
	return c.Op.String()
}

// NewPlan returns the plan that the execution has after the change.
func (c *Change) NewPlan(s *State) *def.Plan {
	if c.Plan == 0 {
		return s.PlanOf(c.E)
	}
	p, _ := s.Plans.Get(c.Plan)
	return p.Compiled
}

// LifecycleOp is an operation that creates, repairs, ends or deletes an execution. The numbers are not stored.
type LifecycleOp uint8

// The lifecycle operations. OpCount is their number.
const (
	OpStart      LifecycleOp = iota // an independent execution, started by a client, a trigger or a step
	OpStartChild                    // a sub-workflow, the child of a function, or a failure workflow
	OpEnd                           // completion, failure, timeout, cancellation or termination
	OpDelete
	OpRetry
	OpRerun
	OpRestart
	OpUpgrade // of a JSON workflow or a function
	OpSkip
	OpJump
	OpSetVariables
	OpCompensate
	OpContinue      // a function continues with new input
	OpReviveParent  // a parent resumes because its child runs again
	OpReviveChild   // a child resumes because its parent runs again
	OpSelectVersion // a function that has not run yet gets the version that its build declares
	OpCount
)

func (op LifecycleOp) String() string {
	return [OpCount]string{
		OpStart: "start", OpStartChild: "start child", OpEnd: "end", OpDelete: "delete", OpRetry: "retry", OpRerun: "rerun",
		OpRestart: "restart", OpUpgrade: "upgrade", OpSkip: "skip", OpJump: "jump", OpSetVariables: "set variables",
		OpCompensate: "compensate", OpContinue: "continue", OpReviveParent: "revive parent", OpReviveChild: "revive child",
		OpSelectVersion: "select version",
	}[op]
}

// LifecycleFeature is a feature for which every operation must declare a rule. The values are bit flags, because one
// rule can serve several features. To iterate, use: for f := apply.FeatFirst; f < apply.FeatEnd; f <<= 1.
type LifecycleFeature uint32

// String returns the name of a single feature.
func (f LifecycleFeature) String() string {
	return [...]string{
		"schemas", "masks", "defaults", "functions", "children", "compensations", "entities", "requests", "signals",
		"idempotency keys", "limits", "start delays", "failure workflows", "schedules", "streams", "tracing", "builds",
	}[bits.TrailingZeros32(uint32(f))]
}

// LifecycleRule is one line of apply.LifecycleTable. It is an alias, so that go vet accepts lines without field names.
type LifecycleRule = struct {
	Features LifecycleFeature
	Action   RuleAction
}

// RuleAction has exactly one field set.
type RuleAction struct {
	Apply    func(*State, *Change) *command.Rejection
	Delegate any
	Reason   string
}

// StartChange holds the fields of a change that only OpStart and OpStartChild use. Until flow.InsertExecution, the change's
// execution is a draft that is in no table.
type StartChange struct {
	Request    *command.StartExecution // nil for OpStartChild
	Compiled   *def.Plan
	Origin     TraceOrigin
	Work       command.WorkID
	Caller     *Execution // the execution whose task or request asks for the start, or nil
	CallerTask uint32     // the serial of that task
	StartedBy  string
	Proven     bool // a client has sent the start, so its command carries the result of the schema check
	Undoes     bool
	Replay     *ReplayJob
	AnyVersion bool // OpStartChild: the caller has named no version
}

// EndChange holds the fields of a change that only OpEnd uses.
type EndChange struct {
	Status  types.Status
	Reason  string
	How     Ending
	Faulted bool // the execution had an internal error before it ended
}

// Ending is how an execution ends.
type Ending struct {
	// Output is taken when the definition has no template; nil means that of the last record.
	Output *Data
	Fixed  bool // Output stands whatever the definition says
	Asked  bool // by a verb or a parent's end: no failure workflow follows
	// Immediate skips the compensations, also those of children. Compensated means that they have run.
	Immediate, Compensated bool
	Canceled               bool
	Stopped                bool // the function has finished stopping
}

// RetryChange holds the fields of a change that only the retry of a function uses.
type RetryChange struct {
	Selected []uint32       // ascending serials of the failed attempts that the operator has selected
	Named    []uint32       // those in Selected that the operator has named individually
	Marks    *effects.Marks // nil for a JSON workflow, and before command.Repairs
}

// AncestorChange holds the fields of a change that control the revival of ancestors.
type AncestorChange struct {
	CompletedToo bool // completed ancestors resume too
	Level        int  // the distance from the repaired execution
	Alone        bool // no ancestor resumes or refuses the repair; see repair.isStranded
}

// BuildChange holds the executions and tasks that a repair resumes. repair.ComputePlan fills it in.
type BuildChange struct {
	Relatives []types.ExecID
	Tasks     []types.TaskID
}

// upgradeChange holds the fields of a change that only an upgrade uses.
type upgradeChange struct {
	To        *Definition
	Migration *Migration // nil for a function
	Limit     LimitKey   // the key before the upgrade
	Preview   *Upgrade   // receives the result of a dry run; otherwise nil
}

// Upgrade is what UpgradeExecution would do.
type Upgrade struct {
	Version int32
	Skipped []string          // reference names of steps that would be skipped, in the order of the text
	Plan    *types.RepairPlan // nil before command.Repairs
}

// Migration compares what an execution has done with a plan that is to succeed its own. It
// costs the number of steps, whatever the number of records.
type Migration struct {
	S *State
	E *Execution
	P *def.Plan
	// Skips are the steps without a record that come before what has run.
	Skips    []Overtaken
	Problems []command.Problem
	Busy     bool // a fork is still beginning its branches
}

// Overtaken is a step that the flow will not come to any more, in one scope.
type Overtaken struct {
	Node            int32
	Loop, Iteration uint32
}
