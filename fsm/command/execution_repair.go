package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// RetryExecution gives the failed and canceled steps of an execution that has ended a
// further attempt each.
type RetryExecution struct {
	Exec types.ExecID
	// ResumeSubworkflows goes on inside children that failed instead of starting new ones.
	ResumeSubworkflows bool
	// Calls and Steps select failed calls of a function by reference name and by name, even if it has caught their errors.
	Calls, Steps []string
	Build        string // the build to move to; empty keeps the current one
	Confirmation
}

// SelectsCalls reports whether the retry names calls or steps.
func (c *RetryExecution) SelectsCalls() bool { return len(c.Calls)+len(c.Steps) > 0 }

func (c *RetryExecution) feature() *Feature {
	return FeatureRepairs.when(c.usesPlan() || c.Build != "" || c.SelectsCalls())
}

func (c *RetryExecution) reopens() (ids, load []types.ExecID) {
	return []types.ExecID{c.Exec}, []types.ExecID{c.Exec}
}

func (c *RetryExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	f.Flag(2, &c.ResumeSubworkflows)
	c.confirmationFields(f)
	store.Each(f, 108, &c.Calls, store.Str)
	store.Each(f, 109, &c.Steps, store.Str)
	store.Str(f, 170, &c.Build)
}

func (c *RetryExecution) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), c.checkDigest(), checkOptionalBuild(c.Build),
		checkSelection("calls", c.Calls, maxSelectedCalls), checkSelection("steps", c.Steps, maxSelectedSteps))
}

// These limits keep a retry command small. A step name selects any number of calls.
const (
	maxSelectedCalls = 1000
	maxSelectedSteps = 100
)

func checkSelection(field string, names []string, limit int) *Rejection {
	if len(names) > limit {
		return BadField(field, "has ", Itoa(int64(len(names))), " names; at most ", Itoa(int64(limit)), " are allowed")
	}
	for _, name := range names {
		if rej := CheckName(field, name, true); rej != nil {
			return rej
		}
	}
	return nil
}

// RerunExecution runs an execution that has ended again, from one of its tasks or from
// one of an execution below it; without a task, from its first step. What came after
// the task goes.
type RerunExecution struct {
	Exec          types.ExecID
	Task          types.TaskID
	TaskInput     []byte // JSON object: the task's input; empty keeps what it had
	WorkflowInput []byte // JSON object: the execution's input; empty keeps what it had
	Correlation   string // empty keeps what it had
	// AsResult makes TaskInput the result of a function's call, which then does not run again.
	AsResult bool
	// DiscardMessages discards the signals and requests of the deleted calls, instead of delivering them again.
	DiscardMessages bool
	// AllLater also repeats the calls of other batch items and branches that a function made after the result of Task.
	AllLater bool
	Build    string // the build to move to; empty keeps the current one
	Confirmation
}

// RerunsCanRepeatAllLater is the State version from which RerunExecution.AllLater is available.
const RerunsCanRepeatAllLater = Version19

// FeatureAllLater covers RerunExecution.AllLater.
var FeatureAllLater = &Feature{RerunsCanRepeatAllLater, "a rerun of all later calls is unavailable until all nodes are upgraded"}

func (c *RerunExecution) feature() *Feature {
	if c.AllLater {
		return FeatureAllLater
	}
	if c.usesPlan() || c.Build != "" || c.DiscardMessages {
		return FeatureRepairs
	}
	return FeatureRerunResults.when(c.AsResult)
}

func (c *RerunExecution) tasks() taskRefs { return taskRefs{ID: c.Task} }

func (c *RerunExecution) payloads() payloadRefs {
	return payloadRefs{first: &c.TaskInput, second: &c.WorkflowInput}
}

func (c *RerunExecution) reopens() (ids, load []types.ExecID) {
	if ids = []types.ExecID{c.Exec}; c.Task.IsZero() {
		return ids, ids
	}
	return ids, []types.ExecID{c.Task.Exec, c.Exec}
}

func (c *RerunExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	TaskIDField(f, 2, &c.Task)
	f.Bytes(3, &c.TaskInput)
	f.Bytes(4, &c.WorkflowInput)
	store.Str(f, 5, &c.Correlation)
	f.Flag(80, &c.AsResult)
	c.confirmationFields(f)
	f.Flag(108, &c.DiscardMessages)
	f.Flag(109, &c.AllLater)
	store.Str(f, 170, &c.Build)
}

func (c *RerunExecution) validate() *Rejection {
	if rej := c.validateResult(); rej != nil {
		return rej
	}
	if !c.Task.IsZero() {
		if rej := checkTask("task", c.Task); rej != nil {
			return rej
		}
	} else if len(c.TaskInput) > 0 {
		return BadField("task_input", "requires a task id")
	} else if c.AllLater {
		return BadField("all_later", "requires a task id, because a rerun from the first step repeats all calls anyway")
	}
	return FirstRejection(checkExec("execution", c.Exec), checkObject("task_input", c.TaskInput),
		checkObject("workflow_input", c.WorkflowInput), CheckName("correlation", c.Correlation, false), c.checkDigest(), checkOptionalBuild(c.Build))
}

func (c *RerunExecution) validateResult() *Rejection {
	switch {
	case !c.AsResult:
		return nil
	case c.Task.IsZero():
		return BadField("result", "requires a task id")
	case len(c.TaskInput) == 0:
		return BadField("result", "must be a JSON object")
	case len(c.WorkflowInput) > 0: // a command carries only one schema check
		return BadField("result", "cannot be combined with a new input for the execution")
	}
	return checkObject("result", c.TaskInput)
}

// RestartExecution runs an execution that has ended from its first step, under its id:
// all records go, the input stays, variables are those of the definition again.
type RestartExecution struct {
	Exec types.ExecID
	// Latest takes the newest version of the definition instead of the one it has.
	Latest bool
	Build  string // the build to move to; empty keeps the current one
	Confirmation
}

func (c *RestartExecution) feature() *Feature {
	return FeatureRepairs.when(c.usesPlan() || c.Build != "")
}

func (c *RestartExecution) reopens() (ids, load []types.ExecID) {
	return []types.ExecID{c.Exec}, []types.ExecID{c.Exec}
}

func (c *RestartExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	f.Flag(2, &c.Latest)
	c.confirmationFields(f)
	store.Str(f, 170, &c.Build)
}

func (c *RestartExecution) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), c.checkDigest(), checkOptionalBuild(c.Build))
}

// UpgradeExecution lets an execution that has not ended go on by another version of its
// definition. What has run stays as it is. A step that the version has before what has run
// is SKIPPED; the flow comes to all others. It is refused, and nothing changed, with one
// problem for each step that cannot go over.
type UpgradeExecution struct {
	Exec    types.ExecID
	Version int32 // 0: the highest registered
	// Output is a JSON object: by reference name what a step gives if it is skipped. Empty
	// gives nothing.
	Output []byte
	Input  []byte // JSON object: the execution's input; empty keeps what it has
	// Build is the build or the named application to move to. With it, Version 0 keeps the version.
	Build string
	// Drain requires that Build is current, and that Confirm is the current digest of View.CheckDrain.
	Drain bool
	Confirmation
}

func (c *UpgradeExecution) feature() *Feature {
	if IsApplicationName(c.Build) {
		return featureApplications
	}
	return FeatureRepairs.when(c.usesPlan() || c.Build != "" || c.Drain)
}

func (c *UpgradeExecution) payloads() payloadRefs {
	return payloadRefs{first: &c.Input, second: &c.Output}
}

func (c *UpgradeExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Signed(f, 2, &c.Version)
	f.Bytes(3, &c.Output)
	f.Bytes(4, &c.Input)
	c.confirmationFields(f)
	store.Str(f, 170, &c.Build)
	f.Flag(171, &c.Drain)
}

func (c *UpgradeExecution) validate() *Rejection {
	if c.Drain && (c.Build == "" || c.Version != 0 || len(c.Input)+len(c.Output) > 0) {
		return BadField("drain", "requires a build, and allows no version, input or output")
	}
	if c.Version < 0 {
		return BadField("version", "must not be negative")
	}
	if rej := FirstRejection(checkExec("execution", c.Exec), checkObject("output", c.Output), checkObject("input", c.Input), c.checkDigest(), checkBuildOrApplication(c.Build)); rej != nil {
		return rej
	}
	for ref, v := range expr.Members(c.Output) {
		if expr.KindOf(v) != expr.Map {
			return BadField("output", "the output of step ", Quote(Truncate(ref)), " must be an object")
		}
	}
	return nil
}

// CompensationSelection is the State version from which an operator can run or dismiss single compensations.
const CompensationSelection = Version19

// CompensateExecution runs the compensations of a finished execution that have failed or did not run. A failed one
// keeps its idempotency key. The execution then ends with its earlier status, and starts no failure workflow.
// Result.Version is the number of these compensations.
type CompensateExecution struct {
	Exec types.ExecID
	// Build, if set, moves the execution to that build first.
	Build string
	// DiscardEarlierRounds deletes the compensations of a function's earlier rounds instead of running them.
	DiscardEarlierRounds bool
	// Undo lists exceptions to DiscardEarlierRounds, by RemainingCompensation.Number.
	Undo []uint32
	// Run and Dismiss limit the command to the compensations with these numbers. Dismiss deletes them without running
	// them. Without Run, the execution does not run again, and may still be open.
	Run, Dismiss []uint32
}

// Selects reports whether the command applies only to the compensations in Run and Dismiss.
func (c *CompensateExecution) Selects() bool { return len(c.Run)+len(c.Dismiss) > 0 }

func (c *CompensateExecution) auditAction() string {
	if len(c.Dismiss) > 0 {
		return "execution.compensate.dismiss"
	}
	return "execution.compensate"
}

func (c *CompensateExecution) feature() *Feature {
	if c.Selects() {
		return FeatureCompensationSelection
	}
	if c.Build != "" || c.DiscardEarlierRounds {
		return FeatureRepairs
	}
	return featureCompensate
}

func (c *CompensateExecution) reopens() (ids, load []types.ExecID) {
	return []types.ExecID{c.Exec}, []types.ExecID{c.Exec}
}

func (c *CompensateExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 170, &c.Build)
	f.Flag(171, &c.DiscardEarlierRounds)
	store.Each(f, 172, &c.Undo, store.Num)
	store.Each(f, 173, &c.Run, store.Num)
	store.Each(f, 174, &c.Dismiss, store.Num)
}

func (c *CompensateExecution) validate() *Rejection {
	switch {
	case len(c.Undo) > 0 && !c.DiscardEarlierRounds:
		return BadField("undo", "needs discardEarlierRounds, because all compensations run without it")
	case c.Selects() && c.DiscardEarlierRounds:
		return BadField("discardEarlierRounds", "cannot be combined with run or dismiss")
	case c.Selects() && len(c.Run) == 0 && c.Build != "":
		return BadField("build", "needs run, because a dismissal runs no code")
	}
	return FirstRejection(checkNumbers("undo", c.Undo), checkNumbers("run", c.Run), checkNumbers("dismiss", c.Dismiss), c.checkOverlap(),
		checkExec("execution", c.Exec), checkOptionalBuild(c.Build))
}

func checkNumbers(field string, numbers []uint32) *Rejection {
	if len(numbers) > MaxListedCompensations || slices.Contains(numbers, 0) {
		return BadField(field, Join("must have at most ", Itoa(MaxListedCompensations), " numbers, each above 0"))
	}
	return nil
}

func (c *CompensateExecution) checkOverlap() *Rejection {
	for _, n := range c.Dismiss[:min(len(c.Dismiss), MaxListedCompensations)] {
		if slices.Contains(c.Run, n) {
			return BadField("dismiss", "compensation ", Itoa(int64(n)), " is also in run; name it in only one of them")
		}
	}
	return nil
}

// MaxListedCompensations limits each list of numbers in CompensateExecution, and the list that View.RemainingCompensations returns.
const MaxListedCompensations = 1000

// Confirmation holds the options with which a retry, rerun, restart or upgrade accepts its plan.
type Confirmation struct {
	// Confirm is empty, or must be the digest of the current plan.
	Confirm string
	// RequireConfirmation rejects every plan that needs confirmation and lacks it, even if RepairPlan.Enforced is false.
	RequireConfirmation bool
}

// ConfirmationOptions returns x, which gives access to the Confirmation that a command embeds.
func (x *Confirmation) ConfirmationOptions() *Confirmation { return x }

func (x *Confirmation) confirmationFields(f *store.Codec) {
	store.Str(f, 106, &x.Confirm)
	f.Flag(107, &x.RequireConfirmation)
}

func (x *Confirmation) checkDigest() *Rejection { return CheckName("confirm", x.Confirm, false) }

func (x *Confirmation) usesPlan() bool { return *x != Confirmation{} }

// Confirmable is a command that embeds Confirmation.
type Confirmable interface{ ConfirmationOptions() *Confirmation }
