package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// startChild starts the execution that a SUB_WORKFLOW step names. Its own first pass
// follows as an item of its own, so that a tree never recurses.
func startChild(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	t = s.Tasks.Mut(t)
	p, args, failure := childArgs(s, r, t, n)
	if args.Terminal {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
		return
	}
	if failure != "" {
		FailInline(s, r, t, types.TaskStatusFailed, failure)
		return
	}
	if args.LookUp {
		BeginJob(s, t, state.JobRecall)
		return
	}
	if args.Key != "" && !s.Since(command.OneKeyRule) && WaitsForKey(s, t, state.StartIndexKey{Name: p.Compiled.Name, Key: args.Key}, command.FailExisting) {
		return
	}
	if usesExistingChild(s, r, t, &args) || failForLostChild(s, r, t) || failForForwardOnlyWork(s, r, t) {
		return
	}
	x := &state.Execution{
		Input: args.Input, Parent: t.ID, Corr: r.E.Corr, Priority: int8(args.Priority),
		Domains: args.Domains, CreatedBy: r.E.CreatedBy, Depth: r.E.Depth + 1, IdempotencyKey: args.Key,
		Begun: r.E.Begun, Turn: r.E.Turn, StartedBy: r.E.StartedBy, Undoes: s.IsUndoWork(r.E, t),
	}
	pinReusableKey(s, x, args.Strategy)
	setRequestContext(s, x, r.E.RequestContext())
	setStartOptions(s, x, p, s.RemainingDelay(r.E, t))
	if why := dispatch.RefusedByQuota(s, p, x); why != "" {
		FailInline(s, r, t, types.TaskStatusFailed, why)
		return
	}
	MarkCompensable(s, r.E, t, x)
	dispatch.SetWorkID(s, x, ChildWork(s, r.E, t))
	if !args.KeyIsUsed || !args.Replaces.IsZero() || !s.Since(dispatch.UsedKeysIdentifyNoWork) {
		dispatch.SetWorkIDFromKey(s, x, p.Compiled.Name, args.Strategy, r.E, args.Replaces)
	}
	inheritIdentity(s, r.E, t, x, args.Shown)
	t.Input = state.RawData(args.Shown)
	c := addChild(s, p, args.AnyVersion, x, t, r.E.Origin(t.ID.Serial))
	if ReleaseCallWhenBegun(s, t, c.ID); !c.Delayed() {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemBegin, Exec: c.ID})
	}
}

// usesExistingChild lets t take over or join an execution, or parks t until an operator decides that. It reports false
// if t needs a new child.
func usesExistingChild(s *state.State, r *state.Run, t *state.Task, args *state.ChildArgs) bool {
	if args.Question != "" {
		ParkOpenCall(s, r, t, args.Question)
		return true
	}
	if c, ok := s.Find(args.Join); ok && args.Resumes {
		InheritStrictCalls(s, r.E, t, c)
		adoptChild(s, r.E, t, c, args.KeepsFailure)
		ReleaseCall(s, t)
		return true
	}
	if !args.Join.IsZero() {
		ReleaseCall(s, t)
		joinExecution(s, r, t, args)
		return true
	}
	c, ok := previousChild(s, r.E, t, args.Shown)
	if ok {
		t.Input = state.RawData(args.Shown)
		AdoptChild(s, r.E, t, c)
		ReleaseCall(s, t)
	}
	return ok
}

// childArgs resolves definition and input of a child.
func childArgs(s *state.State, r *state.Run, t *state.Task, n *def.Node) (*state.Plan, state.ChildArgs, string) {
	var a state.ChildArgs
	if r.E.Depth+1 >= state.MaxDepth {
		return nil, a, "sub-workflows are nested too deeply"
	}
	if n.Called != 0 {
		return s.Callbacks.ChildOfCall(s, r.E, t)
	}
	p, dynamic, failure := render.ChildPlan(s, r.E, t, n, &a)
	if failure != "" {
		return nil, a, failure
	}
	priority, err := render.EvaluateInt(s, r.E, t, n.SubPriority)
	domains, err2 := render.Evaluate(s, r.E, t, n.SubDomainsExpr)
	if err != nil || err2 != nil {
		return nil, a, "sub-workflow: its priority or domains cannot be evaluated"
	}
	a.Priority = int32(max(0, min(priority, command.MaxPriority)))
	a.Domains = r.E.Domains
	if len(domains) > 0 {
		a.Domains = command.DomainsOf(domains)
	}
	if a.AnyVersion && len(a.Domains) > 0 {
		d, _ := LookupInDomains(s, p.Compiled.Name, 0, a.Domains)
		p, _ = s.Plans.Get(d.Plan)
	}
	strategy, failure := childKey(s, r.E, t, n, p, &a)
	if failure != "" {
		return nil, a, failure
	}
	a.Input = state.ChildInput(t.Input)
	a.Shown = shownChild(p.Compiled, dynamic, domains, &a, strategy)
	if expr.Count(a.Input.Bytes()) == 0 {
		a.Input = state.RawData(a.Shown) // what Conductor passes when a child gets no input
	}
	if dynamic != nil {
		a.Input = state.RawData(expr.SetKey(a.Input.Bytes(), "_systemMetadata", []byte(`{"dynamic":true}`)))
	}
	return p, a, ""
}

// childKey gives the strategy of a child with an idempotency key, and refuses the start
// when the key is taken by an execution that this one did not start.
func childKey(s *state.State, e *state.Execution, t *state.Task, n *def.Node, p *state.Plan, a *state.ChildArgs) (strategy, failure string) {
	key, err := render.Evaluate(s, e, t, n.SubKey)
	name, err2 := render.Evaluate(s, e, t, n.SubStrategy)
	a.Key, _ = expr.Unquote(key)
	strategy, _ = expr.Unquote(name)
	st, known := command.ParseStrategy(strategy)
	a.Strategy = st
	switch {
	case err != nil || err2 != nil || !known || len(a.Key) > command.MaxName:
		return "", command.Join("sub-workflow: its ", ExecutionKeyTerm(s), " or strategy cannot be used")
	case a.Key == "":
		return strategy, ""
	}
	old, taken := s.Keys.Get(state.StartIndexKey{Name: p.Compiled.Name, Key: a.Key})
	if s.Since(command.OneKeyRule) {
		var rej *command.Rejection
		old, rej = HolderOfKey(s, s.StartKeyFor(p.Compiled, a.Key, state.ChildInput(t.Input).Bytes()), st)
		_, taken = s.Find(old)
		a.LookUp, a.KeyIsUsed = rej != nil || !old.IsZero() && !taken, taken
	}
	if !taken || old == e.ID {
		return strategy, ""
	}
	x, ok := s.Executions.Get(old)
	if ok && s.Since(command.Version2) {
		if a.Join, failure = keyHolder(s, t, x, st); failure != "" {
			return "", failure
		}
		return strategy, ""
	}
	// Version 1 knew no RETURN_EXISTING here, and let all steps of an execution share a key.
	if !ok || x.Parent.Exec == e.ID || st == command.FailOnRunning && x.Status.Terminal() {
		return strategy, ""
	}
	return "", command.Join("sub-workflow: an execution with this idempotency key exists: ", old.String())
}

// maxShownDefinition bounds the definition that a record shows of its child.
const maxShownDefinition = 64 << 10

func shownChild(p *def.Plan, dynamic, domains []byte, a *state.ChildArgs, strategy string) []byte {
	b := expr.AppendString([]byte(`{"subWorkflowName":`), p.Name)
	b = command.AppendInt(append(b, `,"subWorkflowVersion":`...), int64(p.Version))
	if len(domains) > 0 {
		b = append(append(b, `,"subWorkflowTaskToDomain":`...), domains...)
	}
	if dynamic != nil && len(dynamic) <= maxShownDefinition {
		b = append(append(b, `,"subWorkflowDefinition":`...), dynamic...)
	}
	b = command.AppendInt(append(b, `,"priority":`...), int64(a.Priority))
	if a.Key != "" {
		b = expr.AppendString(append(b, `,"idempotencyKey":`...), a.Key)
	}
	if strategy != "" {
		b = expr.AppendString(append(b, `,"idempotencyStrategy":`...), strategy)
	}
	b = append(append(b, `,"workflowInput":`...), a.Input.Bytes()...)
	return append(b, '}')
}

// AwaitChild starts a task of e that waits for its child c.
func AwaitChild(s *state.State, e *state.Execution, t *state.Task, c *state.Execution) {
	t = s.Tasks.Mut(t)
	s.ClearStall(t)
	t.Child = c.ID
	t.Status, t.Start = types.TaskStatusInProgress, s.Now
	if !e.IsCall(t) { // a function gets exactly the child's output
		t.Output = state.RawData(childOutput(c.ID))
	}
	s.Waits.Put(t.ID, state.None{})
	dispatch.ArmTask(s, t) // its time begins now
	dispatch.EmitStateChange(s, def.OnStart, t)
}

func childOutput(id types.ExecID) []byte {
	return append(expr.AppendString([]byte(`{"subWorkflowId":`), id.String()), '}')
}

// TakeChildOutput merges the output of a child that has ended into its record's, and says
// why that cannot be; then the child alone has it.
func TakeChildOutput(s *state.State, t *state.Task, c *state.Execution) (tooLarge string) {
	out, err := renderWithin(s, c, c.Output)
	if err == nil && expr.Count(out) > 0 {
		out = expr.Merge(t.Output.Bytes(), out)
	}
	switch {
	case err != nil || len(out) > command.MaxPayload:
		return payloadTooLarge(t, len(out))
	case expr.Count(out) > 0:
		t.Output = state.RawData(out)
	}
	return ""
}

// RunningChild gives the child of a record if it runs: one that the record has joined is none.
func RunningChild(s *state.State, t *state.Task) (*state.Execution, bool) {
	c, ok := s.Find(t.Child)
	return c, ok && c.Parent == t.ID && !c.Status.Terminal()
}

// CancelChild cancels the running child of a call, and reports whether there is one.
func CancelChild(s *state.State, t *state.Task, reason string) bool {
	c, runs := RunningChild(s, t)
	if runs {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCancel, Exec: c.ID, Reason: reason})
	}
	return runs
}

// TimeOutChild ends the child of a record whose time is up, with its execution or alone.
func TimeOutChild(s *state.State, e *state.Execution, t *state.Task, reason string, ends bool) {
	i, runs := state.Item{Kind: state.ItemOrphan, Exec: t.Child, Reason: command.Join("Parent workflow has gone on without it: ", reason)}, !t.Child.IsZero()
	if c, ok := s.Executions.Get(t.Child); ok && c.Parent != t.ID {
		return // others want it
	}
	if ends {
		i, runs = endBelow(s, e, t, command.Join("Parent workflow has been terminated with reason: ", reason))
	}
	if runs {
		s.Scratch.Soon = append(s.Scratch.Soon, i)
	}
}

// A SUB_WORKFLOW step whose idempotency key names an execution that there is already may go
// on with that one. It is no child: it runs on when the step is over, and others may wait
// for it too.

// maxJoiners bounds the records that wait for one execution which is not theirs.
const maxJoiners = 1024

// keyHolder says what becomes of a step whose key an execution has: it joins that one,
// starts another, or fails. What an attempt at the same step has started stands in nobody's
// way, unless it is what the step asks for.
func keyHolder(s *state.State, t *state.Task, x *state.Execution, strategy command.Strategy) (joined types.ExecID, failure string) {
	own := x.Parent.Exec == t.ID.Exec
	if p, ok := s.FindTask(x.Parent); own && ok {
		own = p.ID == t.ID || p.Ref == t.Ref && p.Loop == t.Loop && p.Iteration == t.Iteration
	}
	switch {
	case own && (strategy != command.ReturnExisting || x.Status != types.Completed):
		return types.ExecID{}, ""
	case strategy == command.ReturnExisting && WaitsFor(s, x.ID, t.ID.Exec):
		return types.ExecID{}, command.Join("sub-workflow: the execution with this ", ExecutionKeyTerm(s), " waits for this one: ", x.ID.String())
	case strategy == command.ReturnExisting:
		return x.ID, ""
	case strategy == command.FailOnRunning && x.Status.Terminal():
		return types.ExecID{}, ""
	}
	return types.ExecID{}, command.Join("sub-workflow: an execution with this ", ExecutionKeyTerm(s), " exists: ", x.ID.String())
}

// WaitsFor says whether an execution waits for the end of another, through whatever is
// between them. It says so too when that takes too long to tell.
func WaitsFor(s *state.State, x, id types.ExecID) bool {
	above := []types.ExecID{id}
	for i := 0; i < len(above); i++ {
		e, ok := s.Find(above[i])
		switch {
		case i == state.MaxWaitWalk || above[i] == x:
			return true
		case !ok || e.Status.Terminal():
			continue
		}
		if s.Spend(1); !e.Parent.IsZero() {
			above = append(above, e.Parent.Exec)
		}
		for _, j := range e.Joiners {
			above = append(above, j.Exec)
		}
	}
	return false
}

// joinExecution lets a SUB_WORKFLOW record wait for an execution that it has not started.
func joinExecution(s *state.State, r *state.Run, t *state.Task, args *state.ChildArgs) {
	x, _ := s.Executions.Get(args.Join)
	waiting := make([]types.TaskID, 0, len(x.Joiners)+1)
	for _, id := range x.Joiners {
		if o, ok := s.FindTask(id); ok && o.Open() && o.Child == x.ID {
			waiting = append(waiting, id)
		}
	}
	if len(waiting) >= maxJoiners {
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("sub-workflow: ", command.Itoa(maxJoiners), " tasks wait for execution ", x.ID.String(), " already"))
		return
	}
	t = s.Tasks.Mut(t)
	if !r.E.IsCall(t) { // a function gets exactly the execution's output
		t.Input, t.Output = state.RawData(args.Shown), state.RawData(childOutput(x.ID))
	}
	s.ClearStall(t)
	t.Child, t.Status, t.Start = x.ID, types.TaskStatusInProgress, s.Now
	InheritStrictCalls(s, r.E, t, x)
	s.Waits.Put(t.ID, state.None{})
	dispatch.ArmTask(s, t) // its time begins now
	dispatch.EmitStateChange(s, def.OnStart, t)
	if x.Status.Terminal() {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemJoined, Exec: t.ID.Exec, Serial: t.ID.Serial})
		return
	}
	x = s.Executions.Mut(x)
	x.Joiners = append(waiting, t.ID)
	ClaimStaged(s, x)
	dispatch.SuspectDeadlockAbove(s, r.E.ID)
	SuspectEntityDeadlock(s, r.E)
}

// NotifyJoiners lets those hear of the end of an execution that wait for it and are no parent.
func NotifyJoiners(s *state.State, e *state.Execution) {
	for _, id := range e.Joiners {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemJoined, Exec: id.Exec, Serial: id.Serial})
	}
	e.Joiners = nil
}
