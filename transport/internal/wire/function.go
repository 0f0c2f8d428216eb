package wire

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// CommandProtocol returns a protocol version as commands store it. They omit version 1, so that older nodes can read them.
func CommandProtocol(protocol uint32) uint32 {
	if protocol == 1 {
		return 0
	}
	return protocol
}

// AdvanceBody returns the command for an AdvanceReport.
func AdvanceBody(task fsm.TaskID, lease fsm.Lease, r *apiv1.AdvanceReport, stepLease fsm.LeaseRequest) (*fsm.AdvanceFunction, error) {
	c := &fsm.AdvanceFunction{
		Task: task, Lease: lease, Known: r.GetKnown(), Drops: r.GetDrops(), StepLease: stepLease,
		Protocol: CommandProtocol(r.GetProtocol()), Interrupts: r.GetInterrupts(), Partial: r.GetPartial(),
		Rules: fsm.FunctionRules(r.GetRules()), Strict: r.GetStrict(), CodeOrder: r.GetCodeOrder(), Clock: fsm.Millis(r.GetClockMillis()),
	}
	if rules := r.GetRules(); rules < 0 || rules > apiv1.FunctionRules_FUNCTION_RULES_V0_6 {
		return nil, UnknownValue("rules", rules.Descriptor())
	}
	for _, n := range r.GetNotes() {
		if n.Kind < apiv1.CallNote_CHANGED_ARGUMENTS || n.Kind > apiv1.CallNote_REORDERED {
			return nil, UnknownValue("notes.kind", n.Kind.Descriptor())
		}
		c.Notes = append(c.Notes, fsm.CallNote{Ref: n.Ref, Kind: fsm.NoteKind(n.Kind), Reason: n.Reason, DeliverAt: n.DeliverAt})
	}
	if d := r.GetDone(); d != nil {
		id, err := ParseTaskID("done.taskId", d.TaskId)
		if err != nil {
			return nil, err
		}
		c.Done = &fsm.StepResult{Task: id, Lease: fsm.Lease(d.Lease), Output: Payload(d.Output)}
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
		c.Then, c.Payload = fsm.ThenReturn, Payload(then.Return.GetOutput())
		c.EntityState, c.DeleteEntity = Payload(then.Return.GetEntityState()), then.Return.GetDeleteEntity()
	case *apiv1.AdvanceReport_Fail:
		c.Then, c.Payload, c.InputRejected = fsm.ThenFail, Payload(then.Fail.GetOutput()), then.Fail.GetInputRejected()
		c.Reason, c.Cause, c.Unhandled = then.Fail.GetReason(), then.Fail.GetCause(), then.Fail.GetUnhandled()
	case *apiv1.AdvanceReport_Canceled:
		c.Then = fsm.ThenCanceled
	case *apiv1.AdvanceReport_Continue:
		choice := then.Continue.GetCompensations()
		if choice < apiv1.ContinueFunction_HOLD || choice > apiv1.ContinueFunction_DISCARD {
			return nil, BadField("continue.compensations", "must be HOLD, KEEP or DISCARD")
		}
		c.Then, c.Payload, c.OnContinue = fsm.ThenContinue, Payload(then.Continue.GetInput()), fsm.OnContinue(choice)
	}
	return c, nil
}

func commandCall(x *apiv1.NewCall) (c fsm.Call, err error) {
	if x.Kind < apiv1.CallKind_CALL_KIND_STEP || x.Kind > apiv1.CallKind_CALL_KIND_SEND {
		return c, UnknownValue("calls.kind", x.Kind.Descriptor())
	}
	c = fsm.Call{
		Ref: x.Ref, Kind: def.CallKind(x.Kind), Name: x.Name, Digest: x.Digest, Input: Payload(x.Input),
		Local: x.Local, Compensation: x.Compensation, Version: x.Version, Millis: fsm.Millis(x.Millis),
		Shielded: x.Shielded, Interrupted: x.Interrupted, CompensatedBy: x.CompensatedBy, Replaces: x.Replaces,
		Key: x.Key, Domain: x.Domain, Child: x.Child, Rejects: x.Rejects, Validated: x.Validated, Inline: x.Inline,
		Branch: commandBranch(x), Strict: x.Strict, Repeats: x.Repeats, Conflict: fsm.KeyConflict(x.Conflict),
		MayRepeat: x.MayRepeat, MovedValue: x.MovedValue, RaiseErrors: x.RaiseErrors, ReadOnly: x.ReadOnly, Location: fsm.TruncateTo(x.Location, fsm.MaxName),
		AfterNewField: x.AfterNewField,
	}
	if x.Conflict < apiv1.NewCall_JOIN || x.Conflict > apiv1.NewCall_FAIL_IF_RUNNING {
		return c, BadField("calls.conflict", "must be JOIN, FAIL or FAIL_IF_RUNNING")
	}
	if x.Kind == apiv1.CallKind_CALL_KIND_SIGNAL || x.Kind == apiv1.CallKind_CALL_KIND_CALLBACK {
		c.Expected = UsableFields(x.Fields, fsm.MaxPayloadFields)
	}
	if x.Until != nil { // a deadline before the epoch has passed too
		c.Until = fsm.Millis(max(1, x.Until.AsTime().UnixMilli()))
	}
	if x.Request != "" {
		c.Request, err = ParseTaskID("calls.request", x.Request)
	}
	return c, err
}

// AdvanceResult converts the result of a function's report.
func AdvanceResult(exec fsm.ExecID, a *fsm.Advanced) *apiv1.AdvanceResult {
	m := &apiv1.AdvanceResult{Entries: a.Entries, Released: a.Released}
	for _, r := range a.Receipts {
		receipt := &apiv1.CallReceipt{Id: r.ID, Warning: ValidText(r.Warning)}
		if r.Lease != 0 {
			receipt.TaskId = fsm.TaskID{Exec: exec, Serial: r.ID}.String()
			receipt.Lease, receipt.ResponseMillis, receipt.IdempotencyKey = uint64(r.Lease), int64(r.ResponseMillis), r.Key
			receipt.Traceparent = r.Context.Traceparent()
		}
		m.Calls = append(m.Calls, receipt)
	}
	return m
}

// Journal converts a page of a function's calls.
func Journal(task string, page *fsm.CallPage) *apiv1.Journal {
	m := &apiv1.Journal{TaskId: task, Entries: page.Entries, Next: page.Next, CodeOrder: page.CodeOrder, Calls: make([]*apiv1.RecordedCall, len(page.Calls))}
	m.Rules, m.BeganMillis, m.FieldOrigins = apiv1.FunctionRules(page.Rules), int64(page.Began), page.FieldOrigins
	for i := range page.Calls {
		m.Calls[i] = Call(&page.Calls[i])
	}
	return m
}

// Call converts a recorded call of a function.
func Call(c *fsm.RecordedCall) *apiv1.RecordedCall {
	m := &apiv1.RecordedCall{
		Id: c.ID, Ref: c.Ref, Kind: apiv1.CallKind(c.Kind), Name: c.Name, Digest: c.Digest, Entry: c.Entry,
		Retried: c.Retried, AfterFailure: c.AfterFailure, Handler: c.Handler, Held: c.Held, Undecided: c.Undecided, SameAs: c.SameAs,
		Orphaned: c.Orphaned,
		Arrival:  c.Arrival, DeliverAt: c.DeliverAt, Overtaken: c.Overtaken, EndedMillis: int64(c.Ended), ClockMillis: int64(c.Clock),
		Outcome: apiv1.RecordedCall_Outcome(c.Outcome), Reason: ValidText(c.Reason), Compensation: c.Compensation,
		CompensatedBy: c.CompensatedBy, ChangedArguments: c.ChangedArguments, Cleanup: c.Cleanup, Unvalidated: c.Unvalidated, Inline: c.Inline,
		Branch: Branch(c.Branch), Strict: c.Strict, Key: c.Key, UnknownOutcome: c.UnknownOutcome, Refused: c.Refused,
		ResultHistory: c.ResultHistory, KeepsSignal: c.KeepsSignal, ChildKey: c.ChildKey, ArgumentHistories: c.ArgumentHistories,
		NotHappened: c.NotHappened, EarlierError: ValidText(c.EarlierError), AfterNewField: c.AfterNewField,
	}
	if c.Input != nil {
		m.Input = Text(c.Input)
	}
	if !c.Request.IsZero() {
		m.Request = c.Request.String()
	}
	if c.Output != nil {
		m.Output = Text(c.Output)
	}
	return m
}

// jobDefinition returns the inline definition of a job.
func jobDefinition(req *apiv1.StartExecutionRequest) ([]byte, error) {
	switch {
	case req.Name == "":
		return nil, BadField("name", "must name the step of a job")
	case req.Definition != "" || req.Version != 0:
		return nil, BadField("job", "cannot be combined with a definition or a version")
	}
	return def.JobDefinition(req.Name), nil
}

func uncertainCalls(x *fsm.ExecutionInfo) (list []*apiv1.UncertainCall) {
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

func commandBranch(x *apiv1.NewCall) fsm.Branch {
	b := fsm.Branch{Known: x.BranchKnown, Joined: x.Joined, Handler: x.Handler, SeenFailure: x.SeenFailure}
	for _, l := range x.Branch {
		b.Path = append(b.Path, fsm.BranchLevel{ID: l.Id, OpenedAfter: l.OpenedAfter, Item: l.Item, Items: l.Items, StartedAfter: l.StartedAfter})
	}
	return b
}

// Branch converts the path of a function's branch.
func Branch(path []fsm.BranchLevel) (levels []*apiv1.BranchLevel) {
	for _, l := range path {
		levels = append(levels, &apiv1.BranchLevel{Id: l.ID, OpenedAfter: l.OpenedAfter, Item: l.Item, Items: l.Items, StartedAfter: l.StartedAfter})
	}
	return levels
}

// UsableFields returns a field declaration, or "" if it is too large or not JSON. A worker can run without its declarations.
func UsableFields(declaration string, limit int) string {
	if declaration == "" || len(declaration) > limit || expr.Check([]byte(declaration)) != nil {
		return ""
	}
	return declaration
}

func missingCompensations(calls []fsm.MissingCompensation) (list []*apiv1.MissingCompensation) {
	for _, m := range calls {
		list = append(list, &apiv1.MissingCompensation{Ref: ValidText(m.Ref), Step: ValidText(m.Step), Compensation: ValidText(m.Compensation)})
	}
	return list
}
