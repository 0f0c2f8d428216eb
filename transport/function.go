package transport

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// functions serves FunctionService.
type functions struct{ s *Node }

// Register creates the definition of a function, and sets its triggers.
func (f *functions) Register(ctx context.Context, req *apiv1.RegisterFunctionRequest) (*apiv1.RegisterFunctionResponse, error) {
	register, triggers, err := f.registerCommands(ctx, req)
	if err != nil {
		return nil, changeError(f.s.noted(err))
	}
	if register.Domain, err = f.commandDomain(ctx, req.Domain); err != nil {
		return nil, changeError(err)
	}
	out, err := f.s.change(ctx, "", register)
	if err != nil {
		return nil, err
	}
	res := &apiv1.RegisterFunctionResponse{Existing: out.Result.Repeated, Position: out.Position.String(), Protocol: 1}
	supported, err := f.s.gate.hasVersion(ctx, fsm.FunctionSagas)
	if err != nil {
		return nil, changeError(err)
	}
	if supported {
		res.Protocol = fsm.FunctionProtocol
	}
	if err = f.reportSkipped(ctx, register, res); err == nil && triggers != nil {
		triggers.Domain = register.Domain
		err = f.setTriggers(ctx, triggers, res)
	}
	return res, err
}

// registerCommands validates a registration. The second command is nil if the request has no list of triggers.
func (f *functions) registerCommands(ctx context.Context, req *apiv1.RegisterFunctionRequest) (*fsm.RegisterFunction, *fsm.SetTriggers, error) {
	if problems := def.NameProblems(req.Name); len(problems) > 0 {
		return nil, nil, fsm.Invalid(problems)
	}
	triggers, err := f.triggerCommand(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	register := &fsm.RegisterFunction{Name: req.Name, Entity: req.Entity, Version: req.Version, Protocol: commandProtocol(req.Protocol),
		Requests: declaredRequests(req), Strict: req.Strict}
	return register, triggers, f.declareTools(ctx, req, register)
}

func declaredRequests(req *apiv1.RegisterFunctionRequest) (list []fsm.RequestDeclaration) {
	for _, d := range req.Requests {
		list = append(list, fsm.RequestDeclaration{Name: d.GetName(), Starts: d.GetStarts()})
	}
	return list
}

// optionalFeatures has the State version from which all nodes support each feature. Skipped time and task logs do not
// change State, but arrived in the same release as checkpoints.
var optionalFeatures = map[string]fsm.Version{
	"tools": fsm.Tools, "builds": fsm.Builds,
	"checkpoints": fsm.Checkpoints, "request_context": fsm.RequestContexts, "skipped_time": fsm.Checkpoints,
	"step_defaults": fsm.StepDefaults, "task_logs": fsm.Checkpoints, "triggers": fsm.Triggers, "interaction": fsm.Interaction,
	"inline_steps": fsm.InlineSteps, "rerun_result": fsm.RerunResults, "repairs": fsm.Repairs,
}

// Features returns the optional features that all nodes support.
func (f *functions) Features(ctx context.Context, _ *apiv1.ListFeaturesRequest) (*apiv1.ListFeaturesResponse, error) {
	res := &apiv1.ListFeaturesResponse{}
	v, err := f.s.view(ctx, nil)
	for _, name := range slices.Sorted(maps.Keys(optionalFeatures)) {
		if err == nil && v.Version() >= optionalFeatures[name] {
			res.Features = append(res.Features, name)
		}
	}
	return res, err
}

// commandProtocol returns a protocol version as commands store it. They omit version 1, so that older nodes can read them.
func commandProtocol(protocol uint32) uint32 {
	if protocol == 1 {
		return 0
	}
	return protocol
}

// Calls returns a page of the calls of an execution.
func (f *functions) Calls(ctx context.Context, req *apiv1.ListCallsRequest) (*apiv1.ListCallsResponse, error) {
	id, err := execID("executionId", req.ExecutionId)
	if err != nil {
		return nil, readError(err)
	}
	v, err := f.s.viewOf(ctx, req.Read, id)
	if err != nil {
		return nil, err
	}
	page, rej := v.Calls(fsm.CallQuery{Exec: id, From: req.From, Masked: true})
	if rej != nil {
		return nil, readError(rej)
	}
	return &apiv1.ListCallsResponse{Journal: wireJournal("", &page), Position: position(v).String()}, nil
}

// jobDefinition returns the inline definition of a job.
func jobDefinition(req *apiv1.StartExecutionRequest) ([]byte, error) {
	switch {
	case req.Name == "":
		return nil, badField("name", "must name the step of a job")
	case req.Definition != "" || req.Version != 0:
		return nil, badField("job", "cannot be combined with a definition or a version")
	}
	return def.JobDefinition(req.Name), nil
}

// advanceBody returns the command for an AdvanceReport.
func advanceBody(task fsm.TaskID, lease fsm.Lease, r *apiv1.AdvanceReport, stepLease fsm.LeaseRequest) (*fsm.AdvanceFunction, error) {
	c := &fsm.AdvanceFunction{
		Task: task, Lease: lease, Known: r.GetKnown(), Drops: r.GetDrops(), StepLease: stepLease,
		Protocol: commandProtocol(r.GetProtocol()), Interrupts: r.GetInterrupts(), Partial: r.GetPartial(),
		Rules: fsm.FunctionRules(r.GetRules()), Strict: r.GetStrict(),
	}
	if rules := r.GetRules(); rules < 0 || rules > apiv1.FunctionRules_FUNCTION_RULES_V0_4 {
		return nil, unknownValue("rules", rules.Descriptor())
	}
	for _, n := range r.GetNotes() {
		if n.Kind < apiv1.CallNote_CHANGED_ARGUMENTS || n.Kind > apiv1.CallNote_REORDERED {
			return nil, unknownValue("notes.kind", n.Kind.Descriptor())
		}
		c.Notes = append(c.Notes, fsm.CallNote{Ref: n.Ref, Kind: fsm.NoteKind(n.Kind), Reason: n.Reason, DeliverAt: n.DeliverAt})
	}
	if d := r.GetDone(); d != nil {
		id, err := taskID("done.taskId", d.TaskId)
		if err != nil {
			return nil, err
		}
		c.Done = &fsm.StepResult{Task: id, Lease: fsm.Lease(d.Lease), Output: payload(d.Output)}
	}
	if n := len(r.GetCalls()); n > 0 {
		c.Calls = make([]fsm.Call, n)
	}
	for i, x := range r.GetCalls() {
		var err error
		if c.Calls[i], err = commandCall(x); err != nil {
			return nil, err
		}
	}
	switch then := r.GetThen().(type) {
	case *apiv1.AdvanceReport_Suspend:
		c.Then = fsm.ThenSuspend
	case *apiv1.AdvanceReport_Return:
		c.Then, c.Payload = fsm.ThenReturn, payload(then.Return.GetOutput())
		c.EntityState, c.DeleteEntity = payload(then.Return.GetEntityState()), then.Return.GetDeleteEntity()
	case *apiv1.AdvanceReport_Fail:
		c.Then, c.Payload, c.InputRejected = fsm.ThenFail, payload(then.Fail.GetOutput()), then.Fail.GetInputRejected()
		c.Reason, c.Cause, c.Unhandled = then.Fail.GetReason(), then.Fail.GetCause(), then.Fail.GetUnhandled()
	case *apiv1.AdvanceReport_Canceled:
		c.Then = fsm.ThenCanceled
	case *apiv1.AdvanceReport_Continue:
		choice := then.Continue.GetCompensations()
		if choice < apiv1.ContinueFunction_HOLD || choice > apiv1.ContinueFunction_DISCARD {
			return nil, badField("continue.compensations", "must be HOLD, KEEP or DISCARD")
		}
		c.Then, c.Payload, c.OnContinue = fsm.ThenContinue, payload(then.Continue.GetInput()), fsm.OnContinue(choice)
	}
	return c, nil
}

func commandCall(x *apiv1.NewCall) (c fsm.Call, err error) {
	if x.Kind < apiv1.CallKind_CALL_KIND_STEP || x.Kind > apiv1.CallKind_CALL_KIND_SEND {
		return c, unknownValue("calls.kind", x.Kind.Descriptor())
	}
	c = fsm.Call{
		Ref: x.Ref, Kind: def.CallKind(x.Kind), Name: x.Name, Digest: x.Digest, Input: payload(x.Input),
		Local: x.Local, Compensation: x.Compensation, Version: x.Version, Millis: fsm.Millis(x.Millis),
		Shielded: x.Shielded, Interrupted: x.Interrupted, CompensatedBy: x.CompensatedBy, Replaces: x.Replaces,
		Key: x.Key, Domain: x.Domain, Child: x.Child, Rejects: x.Rejects, Validated: x.Validated, Inline: x.Inline,
		Branch: commandBranch(x), Strict: x.Strict, Repeats: x.Repeats, Conflict: fsm.KeyConflict(x.Conflict),
		MayRepeat: x.MayRepeat, MovedValue: x.MovedValue,
	}
	if x.Conflict < apiv1.NewCall_JOIN || x.Conflict > apiv1.NewCall_FAIL_IF_RUNNING {
		return c, badField("calls.conflict", "must be JOIN, FAIL or FAIL_IF_RUNNING")
	}
	if x.Until != nil { // a deadline before the epoch has passed too
		c.Until = fsm.Millis(max(1, x.Until.AsTime().UnixMilli()))
	}
	if x.Request != "" {
		c.Request, err = taskID("calls.request", x.Request)
	}
	return c, err
}

func wireAdvance(exec fsm.ExecID, a *fsm.Advanced) *apiv1.AdvanceResult {
	m := &apiv1.AdvanceResult{Entries: a.Entries, Released: a.Released}
	for _, r := range a.Receipts {
		receipt := &apiv1.CallReceipt{Id: r.ID}
		if r.Lease != 0 {
			receipt.TaskId = fsm.TaskID{Exec: exec, Serial: r.ID}.String()
			receipt.Lease, receipt.ResponseMillis, receipt.IdempotencyKey = uint64(r.Lease), int64(r.ResponseMillis), r.Key
			receipt.Traceparent = r.Context.Traceparent()
		}
		m.Calls = append(m.Calls, receipt)
	}
	return m
}

func wireJournal(task string, page *fsm.CallPage) *apiv1.Journal {
	m := &apiv1.Journal{TaskId: task, Entries: page.Entries, Next: page.Next, Calls: make([]*apiv1.RecordedCall, len(page.Calls))}
	m.Rules = apiv1.FunctionRules(page.Rules)
	for i := range page.Calls {
		m.Calls[i] = wireCall(&page.Calls[i])
	}
	return m
}

func wireCall(c *fsm.RecordedCall) *apiv1.RecordedCall {
	m := &apiv1.RecordedCall{
		Id: c.ID, Ref: c.Ref, Kind: apiv1.CallKind(c.Kind), Name: c.Name, Digest: c.Digest, Entry: c.Entry,
		Retried: c.Retried, AfterFailure: c.AfterFailure, Handler: c.Handler, Held: c.Held, Undecided: c.Undecided, SameAs: c.SameAs,
		Arrival: c.Arrival, DeliverAt: c.DeliverAt,
		Outcome: apiv1.RecordedCall_Outcome(c.Outcome), Reason: validText(c.Reason), Compensation: c.Compensation,
		CompensatedBy: c.CompensatedBy, ChangedArguments: c.ChangedArguments, Cleanup: c.Cleanup, Unvalidated: c.Unvalidated, Inline: c.Inline,
		Branch: wireBranch(c.Branch), Strict: c.Strict, Key: c.Key, UnknownOutcome: c.UnknownOutcome, Refused: c.Refused,
	}
	if !c.Request.IsZero() {
		m.Request = c.Request.String()
	}
	if c.Output != nil {
		m.Output = text(c.Output)
	}
	return m
}

func wireUncertainCalls(x *fsm.ExecutionInfo) (list []*apiv1.UncertainCall) {
	for _, c := range x.Uncertain.Newest {
		task := ""
		if c.ID != 0 {
			task = fsm.TaskID{Exec: cmp.Or(c.Exec, x.ID), Serial: c.ID}.String()
		}
		list = append(list, &apiv1.UncertainCall{
			Kind: apiv1.UncertainCall_Kind(c.Kind), Ref: c.Ref, Name: c.Name, TaskId: task,
			IdempotencyKey: c.Key, Outcome: apiv1.UncertainCall_Outcome(c.Outcome),
		})
	}
	return list
}
