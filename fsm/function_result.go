package fsm

import "github.com/pawlhq/pawl/fsm/def"

// A rerun with a result does not repeat its call. The call keeps its attempts, its idempotency key and its compensation,
// and gets one more attempt that has the result. The rules in compensation_rerun.go therefore treat it as a kept effect,
// and refuse the rerun if a compensation may have undone it.

// RerunResults is the State version from which a rerun can supply the result of a call.
const RerunResults = Version17

var featureRerunResults = &Feature{RerunResults, "a rerun with a result is unavailable until all nodes are upgraded"}

const suppliedResultReason = "an operator supplied this result; the attempt did not run"

func (c *RerunExecution) feature() *Feature {
	if c.usesPlan() || c.Build != "" || c.DiscardMessages {
		return featureRepairs
	}
	return featureRerunResults.when(c.AsResult)
}

func (c *RerunExecution) validateResult() *Rejection {
	switch {
	case !c.AsResult:
		return nil
	case c.Task.IsZero():
		return badField("result", "requires a task id")
	case len(c.TaskInput) == 0:
		return badField("result", "must be a JSON object")
	case len(c.WorkflowInput) > 0: // a command carries only one schema check
		return badField("result", "cannot be combined with a new input for the execution")
	}
	return checkObject("result", c.TaskInput)
}

// refuseResult rejects a rerun whose result cannot complete the call of t.
func (s *State) refuseResult(c *RerunExecution, t *task) *Rejection {
	if !c.AsResult {
		return nil
	}
	if !s.since(RerunResults) {
		return featureRerunResults.Unavailable()
	}
	refuse := func(why string) *Rejection { return badField("result", "is not allowed for ", quote(t.ref), ": ", why) }
	e := s.execOf(t)
	if !e.isCall(t) {
		return refuse("only the steps, tasks and signal waits of a function accept a result")
	}
	f := s.callOf(t)
	switch call, last := &f.call, s.newestAttempt(e, f); {
	case call.compensation:
		return refuse("it is a compensation")
	case call.kind != def.CallStep && call.kind != def.CallTask && call.kind != def.CallSignal && !s.isFailedMethodCall(call, last):
		return refuse("only steps, tasks and signal waits accept a result")
	case call.kind == def.CallSignal:
	case call.dropped || last.passedOn && last.entry == 0:
		return refuse("the function stopped waiting for this call, so it would ignore the result; rerun it from an earlier call")
	case call.unstarted:
		return refuse("the call was canceled before it started; rerun the execution from an earlier call")
	}
	if rej := CheckPlaceholders(c.TaskInput, s.maskedFields(e)); rej != nil { // for entries from before repairsKeepHiddenValues
		return refuse(`a masked field has the placeholder "***"; provide its real value`)
	}
	return nil
}

// isFailedMethodCall reports whether last is the failed attempt of a call of an entity's method. A method cannot resume, so
// a supplied result is the only repair that runs none of its steps again.
func (s *State) isFailedMethodCall(call *callInfo, last *task) bool {
	c, found := s.find(last.child)
	return s.since(Repairs) && call.kind == def.CallChild && call.compensatedBy == "" && s.isMethodName(call.name) &&
		last.status != TaskStatusCompleted && (!found || c.status.Terminal() && c.status != Completed)
}

// resultCheck returns the schema check of a rerun's result.
func (s *State) resultCheck(c *RerunExecution) (SchemaCheck, bool) {
	t, ok := s.findTask(c.Task)
	if !ok {
		return SchemaCheck{}, false
	}
	return s.schemaCheck(s.typeOf(s.nodeOf(s.execOf(t), t.node)).OutputSchema, "result", raw(c.TaskInput))
}

// completesCallOf reports whether the rerun supplies the result of the call that t is an attempt of. x may be nil.
func (x *callRerun) completesCallOf(t *task) bool {
	return x != nil && x.completes && t.node.fragment == x.id
}

// supplyResult adds the completed attempt of a rerun with a result.
func (s *State) supplyResult(r *run) {
	v := r.e.revival
	f := s.fragments.Mut(s.callOf(s.taskAt(r.e, v.call.id)))
	f.call.interrupted, f.call.discarded = false, false
	if f.call.repeat().prevented() {
		s.decideRepeat(f, repeatCompleted, f.call.repeat().sameAs)
	}
	t, _ := s.successorOf(r, s.newestAttempt(r.e, f))
	t.status, t.start, t.updated, t.end = TaskStatusCompleted, s.now, s.now, s.now
	t.output, t.reason, t.unfenced = v.input, suppliedResultReason, true
	t.setProgress(progress{})
	r.e.bulky = r.e.bulky || t.output.size() > largePayload
	t = s.store(r, t)
	s.emitTask(TaskCompleted, t)
	if f.call.row == 0 || !s.compensations.Has(r.e.rowKey(f.call.row)) { // an existing row keeps its place in the order
		s.recordDeclared(r.e, t)
	}
	s.journal(r, t)
}
