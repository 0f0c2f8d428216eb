package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// change is one lifecycle operation on one execution. Its creator sets the fields that it knows, and the rules of the
// operation fill in the others.
type change struct {
	op   lifecycleOp
	body Body       // the command, for the options of a single operation; nil if the server causes the change
	id   ExecID     // the execution that the command names
	e    *execution // the execution that the next rule acts on
	from *task      // the task that runs again, or the parent's task of a child

	// The new data. A zero value keeps the current data.
	plan                                    planID
	build                                   string
	input, taskInput, taskOutput, variables []byte

	start    startChange
	end      endChange
	retry    retryChange
	upgrade  upgradeChange
	move     buildChange
	ancestor ancestorChange

	run    *run
	result Result
	done   bool // the change has succeeded, and the remaining rules are skipped
}

// commandChange returns the lifecycle operation that a command performs. For other commands, the operation is opCount, which
// applyChange does not accept.
func commandChange(b Body) change {
	switch c := b.(type) {
	case *RetryExecution:
		return change{op: opRetry, body: c, id: c.Exec, build: c.Build}
	case *RerunExecution:
		return change{op: opRerun, body: c, id: c.Exec, build: c.Build, input: c.WorkflowInput, taskInput: c.TaskInput, ancestor: ancestorChange{completedToo: true}}
	case *RestartExecution:
		return change{op: opRestart, body: c, id: c.Exec, build: c.Build, ancestor: ancestorChange{completedToo: true}}
	case *UpgradeExecution:
		return change{op: opUpgrade, body: c, id: c.Exec, build: c.Build, input: c.Input, taskOutput: c.Output}
	case *SkipTask:
		return change{op: opSkip, body: c, id: c.Exec, taskInput: c.Input, taskOutput: c.Output}
	case *JumpTo:
		return change{op: opJump, body: c, id: c.Exec, taskInput: c.Input}
	case *SetVariables:
		return change{op: opSetVariables, body: c, id: c.Exec, variables: c.Variables}
	case *CompensateExecution:
		return change{op: opCompensate, body: c, id: c.Exec, build: c.Build}
	case *DeleteExecution:
		return change{op: opDelete, body: c, id: c.Exec}
	}
	return change{op: opCount}
}

// applyCommand applies the operation of a command. After a rejection, the caller must roll back.
func (s *State) applyCommand(b Body) (Result, *Rejection) {
	if c, ok := b.(featureSelector); ok && selectedFeature(c) == featureRepairs && !s.since(Repairs) {
		return Result{}, featureRepairs.Unavailable()
	}
	res, rej := s.applyChange(commandChange(b))
	return res, first(rej, s.checkConfirmation(b, res.Plan))
}

// applyChange runs the rules of an operation in the order of lifecycleTable, until one rejects or finishes the change.
// A rule may reject after an earlier one has changed State, so the caller must then roll back. Rules may call it recursively.
func (s *State) applyChange(request change) (res Result, rej *Rejection) {
	c := s.spareChange()
	*c = request
	c.result.Exec = c.id
	rules := s.callbacks.lifecycle[c.op]
	for i := 0; i < len(rules) && rej == nil && !c.done; i++ {
		if apply := rules[i].action.apply; apply != nil {
			rej = apply(s, c)
		}
	}
	if rej == nil {
		res = c.result
	}
	*c = change{}
	s.scratch.changes = append(s.scratch.changes, c)
	return res, rej
}

// mustApplyChange is applyChange for an operation that has no check.
func (s *State) mustApplyChange(request change) Result {
	res, rej := s.applyChange(request)
	if rej != nil {
		panic(join("fsm: a rule rejected the operation ", request.op.String()))
	}
	return res
}

// spareChange returns a change from a free list. The argument of an indirect call escapes to the heap, so each start and
// end would otherwise allocate.
func (s *State) spareChange() *change {
	last := len(s.scratch.changes) - 1
	if last < 0 {
		return new(change)
	}
	c := s.scratch.changes[last]
	s.scratch.changes = s.scratch.changes[:last]
	return c
}

// phrase names the operation in a rejection, after the word "cannot".
func (c *change) phrase() string {
	switch c.op {
	case opSkip:
		return "skip a step"
	case opJump:
		return "jump to a step"
	case opReviveParent:
		return "continue a child"
	}
	return c.op.String()
}

// newPlan returns the plan that the execution has after the change.
func (c *change) newPlan(s *State) *def.Plan {
	if c.plan == 0 {
		return s.planOf(c.e)
	}
	p, _ := s.plans.Get(c.plan)
	return p.compiled
}

// Several operations share the rules below. The other rules are in the file of their operation.

func findIdle(s *State, c *change) (rej *Rejection) {
	c.e, rej = s.idle(c.id)
	return rej
}

// findFinished also refuses a request that was read, and starts a pending failure workflow.
func findFinished(s *State, c *change) (rej *Rejection) {
	c.e, rej = s.again(c.id, c.phrase())
	return rej
}

func makeMutable(s *State, c *change) { c.e = s.executions.Mut(c.e) }

func refuseFunction(_ *State, c *change) *Rejection { return refusedForFunction(c.e, c.phrase()) }
func refuseRequest(s *State, c *change) *Rejection  { return s.refusedForRequest(c.e, c.phrase()) }
func refuseCompensated(s *State, c *change) *Rejection {
	return s.refusedByCompensation(c.e, c.phrase())
}
func refuseQueued(_ *State, c *change) *Rejection      { return refusedWhileQueued(c.e, c.phrase()) }
func refuseDelayed(_ *State, c *change) *Rejection     { return refusedWhileDelayed(c.e, c.phrase()) }
func refuseKeyConflict(s *State, c *change) *Rejection { return s.keyConflict(c.e) }
func checkSchema(s *State, c *change) *Rejection       { return s.checkNewInput(c.body) }

func discardOutdatedSignals(s *State, c *change) {
	before := c.e.input
	if defaults := s.planOf(c.e).InputDefaults; c.op == opRerun && defaults != nil && s.since(repairsFillDefaults) {
		before = withInputTemplate(s.literal(c.e, defaults), before) // the new input already has its defaults
	}
	s.discardSignals(c.e, "", before.bytes(), c.input)
}

// fillDefaults adds the plan's defaults to the new input, or to the current one if the change has none. As in
// withInputTemplate, an empty object stays empty.
func fillDefaults(s *State, c *change) {
	defaults, input := c.newPlan(s).InputDefaults, c.input
	if defaults == nil {
		return
	}
	if len(input) == 0 {
		input = c.e.input.bytes()
	}
	if expr.Count(input) > 0 {
		c.input = expr.Merge(s.literal(c.e, defaults), input)
	}
}

// repairsFillDefaults is the State version from which a rerun, a restart and the upgrade of a function add input defaults.
const repairsFillDefaults = Version18

// fillRepairDefaults adds the defaults if the change has a new input or selects a version.
func fillRepairDefaults(s *State, c *change) {
	if s.since(repairsFillDefaults) && (len(c.input) > 0 || c.plan != 0) {
		fillDefaults(s, c)
	}
}

// replaceInput is the only function that replaces the input of an execution.
func replaceInput(s *State, c *change) {
	if len(c.input) > 0 || c.op == opContinue { // a function may continue without an input
		s.noteSentInput(c.e)
		s.noteFirstInput(c)
		c.e.input = raw(c.input)
	}
}

// replacePlan is the only function that replaces the plan of an execution.
func replacePlan(s *State, c *change) {
	if c.plan == 0 || c.plan == c.e.plan {
		return
	}
	p, _ := s.plans.Get(c.plan)
	s.plans.Mut(p).refs++
	s.release(c.e.plan)
	c.e.plan = p.id
	if c.run != nil {
		c.run.p = p.compiled
	}
}
