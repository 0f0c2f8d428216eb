package function

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// maxLocalLeases leaves half of an entry's lease numbers to its offers. Further steps go through their queues.
const maxLocalLeases = state.MaxLeaseOrdinal / 2

// Error types with which the server fails a call. The package state declares the others.
const (
	CallNotRunning = "NotRunning"
	callConflict   = "Conflict"

	callAlreadyExists = "AlreadyExists"
	callResolved      = "Resolved"
)

// recordCalls makes the calls of an AdvanceFunction that do not exist yet.
func recordCalls(s *state.State, r *state.Run, fn *state.Task, report *command.AdvanceFunction) ([]command.CallReceipt, *command.Rejection) {
	calls := report.Calls
	if len(calls) == 0 {
		return nil, nil
	}
	receipts, after := make([]command.CallReceipt, len(calls)), r.E.Function.Entries
	for i := range calls {
		c := &calls[i]
		t, exists := s.LatestOf(r.E, c.Ref)
		if exists {
			if x := s.CallOf(t).Call; x.Kind != c.Kind || x.Name != c.Name || x.Digest != c.Digest {
				return nil, command.Reject(command.Conflict, "the reference name ", command.Quote(c.Ref), " belongs to another call, ", command.Quote(x.Name))
			}
		} else if rej := command.FirstRejection(AdmitCall(s, r.E, c), admitDelta(s, r.E, c.Delta), admitStepKey(s, r.E, c), admitPossibleRepeat(s, r.E, c),
			admitForwardCall(s, r.E, c), admitCallAfterCancel(s, r.E, c, report), retireCorrectedCall(s, r, c)); rej != nil {
			return nil, rej
		} else {
			t = makeCall(s, r, c, after, fn, report)
			r.E.Function.RetryBase = fn.Retry
			receipts[i].Warning = noteMissingCompensation(s, r.E, t, c)
		}
		receipts[i].ID = t.Node.Fragment
		if t.Local && t.Place == state.PlaceLeased && t.Holder == fn.Holder {
			receipts[i].Lease, receipts[i].Key = t.Lease, dispatch.IdempotencyKey(s, t).String()
			receipts[i].Context = stream.LeaseContext(s, r.E, t)
			receipts[i].ResponseMillis = t.RenewalTime(build.TypeOfTask(s, t, s.NodeOf(r.E, t.Node)))
		}
	}
	return receipts, nil
}

// AdmitCall rejects a new call that would exceed a limit of its execution.
func AdmitCall(s *state.State, e *state.Execution, c *command.Call) *command.Rejection {
	switch {
	case e.NextSeq > state.MaxFunctionTasks:
		return command.Reject(command.Exhausted, "execution ", e.ID.String(), " has reached the limit of ", command.Itoa(state.MaxFunctionTasks), " tasks; a long loop must continue with new input")
	case c.Kind.ReadsInbox() && SignalWaits(s, e.ID) >= MaxMessages:
		return command.Reject(command.Exhausted, "execution ", e.ID.String(), " has reached the limit of ", command.Itoa(MaxMessages), " open waits for signals")
	case c.RecordsCompensation():
		return command.FirstRejection(flow.AdmitChildCompensation(s, c), flow.AdmitCompensation(s, e, c))
	case c.Kind == def.CallSend:
		return admitSend(s, c)
	case c.Kind == def.CallState:
		if size := len(expr.Merge(e.Variables.Bytes(), state.RawData(c.Input).Bytes())); size > flow.MaxVariables {
			return flow.TooManyVariables(e, size)
		}
	}
	return nil
}

// makeCall makes the first attempt of a call. fn is the leased function, which only a local call needs.
func makeCall(s *state.State, r *state.Run, c *command.Call, after uint32, fn *state.Task, report *command.AdvanceFunction) *state.Task {
	c, corrected := applyCorrections(s, r.E, c)
	input := state.RawData(c.Input)
	t, n := newReportedCall(s, r, c, input, after, report)
	if corrected {
		markCorrected(s, r.E, t)
	}
	if c.RecordsCompensation() {
		r.E.MutSaga()
		r.E.Function.Pinned = true
	}
	if c.Compensation && s.Since(state.UnknownIsNotSafe) {
		r.E.Function.WorkerCompensated = true
	}
	if r.E.Function.Protocol2 && c.IsTrueGuard() {
		r.E.Function.Pinned = true
	}
	s.Spend(c.InputSize() / state.PayloadUnit)
	if c.Delta != nil {
		t.Input = storeDelta(s, r.E, c.Delta)
	} else {
		setCallInput(s, t, c, input)
	}
	noteHandles(s, r.E, t, c)
	if c.Expected != "" && c.Kind == def.CallSignal && build.IsFirstWait(c.Name, c.Ref) {
		build.RecordSignalFields(s, r.P.Name, c.Name, c.Expected)
	}
	if c.Kind == def.CallCompensation {
		registerCompensation(s, r.E, t, c)
	}
	if c.Kind == def.CallStep || c.Kind == def.CallTask {
		dispatch.InheritFairness(s, r.E, n.Name)
	}
	switch {
	case c.Kind.Immediate():
		return flow.CompleteImmediate(s, r, t, c.Kind)
	case interruptsNewCall(s, r.E, c, report):
		return interruptNewCall(s, r, t)
	case parksNewCall(s, r, c, t), c.HasStepKey() && reuseResult(s, r, t), r.E.Function.Forward != nil && parksRepeat(s, r, t):
		return t
	case c.Local && c.Domain == "" && c.Kind == def.CallStep && leaseLocally(s, r, t, n, fn, report.StepLease):
		return t
	}
	flow.AddCall(s, r, t, n)
	return t
}

// newReportedCall is flow.NewCall for a call that the function's code has made.
func newReportedCall(s *state.State, r *state.Run, c *command.Call, input state.Data, after uint32, report *command.AdvanceFunction) (*state.Task, *def.Node) {
	info := state.CallInfo{
		Kind: c.Kind, Name: c.Name, Digest: c.Digest, After: after, Version: c.Version, Compensation: c.Compensation,
		Shielded: c.Shielded, Inline: c.Inline, CompensatedBy: c.CompensatedBy, Optional: optionsOfCall(s, r.E, c), Reception: newReception(c),
		Branch: c.Branch, Strict: c.Strict, Own: c.Own, OwnCompensation: c.OwnCompensation,
	}
	info.OfferedLocally = c.Local && c.Kind == def.CallStep && s.HasBuilds() && build.UsesPlainQueues(r.E.Build())
	if c.Branch.Known {
		info.Unseen = after - min(after, report.Delivered())
	}
	origin := dispatch.CallOrigin{Identity: callIdentity(c, input), Drops: report.Drops}
	if c.HasStepKey() {
		origin.Repeats = repeatedCall(s, r.E, c)
	}
	t, n := flow.NewCall(s, r, info, c.Ref, origin)
	if f := origin.Repeats; f != nil && !s.TaskAt(r.E, f.ID.Serial).DerivesKey { // its key predates KeysSurviveRestores
		dispatch.SetIdempotencyKey(s, t, dispatch.IdempotencyKey(s, s.TaskAt(r.E, f.ID.Serial)))
	}
	if c.Strict && c.Kind.HasEffect() {
		flow.NoteStrictCall(s, r.E)
	}
	if c.Key == "" && s.CallOf(t).Call.Options().Repeats != 0 && !c.IsPossibleRepeat() && !interruptsNewCall(s, r.E, c, report) {
		flow.MarkUncertain(s, r.E, t, state.AssumedRetry)
	}
	return t, n
}

// optionsOfCall returns the options to store for a new call.
func optionsOfCall(s *state.State, e *state.Execution, c *command.Call) *state.CallOptions {
	o := state.CallOptions{Domain: c.Domain, Conflict: c.Conflict, Forward: state.ForwardCall{Location: c.Location, Expected: c.Expected}}
	o.Forward.AfterNewField = c.AfterNewField && e.ForwardOnly()
	if c.Kind.HasEffect() {
		o.Key, o.Forward.RaiseErrors, o.Forward.ReadOnly = c.Key, c.RaiseErrors, c.ReadOnly && e.ForwardOnly()
	}
	if hasPostponableTimeout(s, e, c) {
		o.Forward.RelativeDeadline = s.Now + c.Millis
	}
	if c.StartsExecution() && c.Millis > 0 && s.Since(command.Interaction) {
		o.BeginAt = s.Now + c.Millis
	}
	if c.Kind == def.CallSend && !senderMaySignal(s) {
		if o.Restricted = true; receiverPlan(s, c.Input) != nil {
			o.Receiver = receiverPlan(s, c.Input).Name
		}
	}
	return o.OrNil()
}

// callIdentity returns the hash that distinguishes the work of a call from other calls with its name. input is
// state.Raw(c.Input).
func callIdentity(c *command.Call, input state.Data) uint64 {
	if c.HasStepKey() {
		return stepKeyIdentity(c)
	}
	if c.IsAgentTool() {
		return c.AgentToolIdentity()
	}
	if c.Key == "" {
		return inputHash(c, input)
	}
	return dispatch.DeriveWorkID(command.WorkID{}, dispatch.WorkOfCall, c.Key, inputHash(c, input)).Lo
}

// setCallInput gives the first attempt of a call its input, and the deadline of a wait.
func setCallInput(s *state.State, t *state.Task, c *command.Call, input state.Data) {
	switch c.Kind {
	case def.CallValue:
		t.Output = input
	case def.CallStart:
		b := expr.AppendString([]byte(`{"startWorkflow":{"name":`), c.Name)
		b = command.AppendInt(append(b, `,"version":`...), int64(c.Version))
		if c.Key != "" {
			b = expr.AppendString(append(b, `,"idempotencyStrategy":`...), c.Conflict.StrategyName())
			b = expr.AppendString(append(b, `,"idempotencyKey":`...), c.Key)
		}
		t.Input = state.RawData(append(append(append(b, `,"input":`...), input.Bytes()...), "}}"...))
	case def.CallSleep, def.CallSignal, def.CallRequest, def.CallCallback:
		if t.Ready = c.Until; t.Ready == 0 && (c.Millis != 0 || c.Kind == def.CallSleep) {
			t.Ready = s.Now + c.Millis
		}
		if t.Ready != 0 {
			t.Input = untilInput(t.Ready)
		}
	default:
		t.Input = input
	}
}

// untilInput returns the input that shows the deadline of a wait.
func untilInput(at types.Millis) state.Data {
	return state.RawData(append(def.AppendInstant([]byte(`{"until":"`), int64(at)), `"}`...))
}

// leaseLocally adds a step's first attempt and leases it to the function's worker, without a queue or an offer.
// It returns false, and adds nothing, if the step must wait or needs the checks of a normal dispatch.
func leaseLocally(s *state.State, r *state.Run, t *state.Task, n *def.Node, fn *state.Task, lease command.LeaseRequest) bool {
	tt := s.TypeOf(n)
	if tt.InputSchema != nil || tt.OutputSchema != nil || len(tt.RuntimeMetadata) > 0 || s.Scratch.Leases >= maxLocalLeases {
		return false
	}
	q, _ := s.Queues.Get(dispatch.QueueFor(s, r.E, t, n, tt))
	own, _ := s.Queues.Get(fn.Queue)
	domain := own.Name[:strings.LastIndexByte(string(own.Name), ':')+1]
	switch {
	case q.Paused, len(q.Name) != len(domain)+len(n.Name) || q.Name[:len(domain)] != domain:
		return false
	case len(s.Scratch.QueuePatterns) > 0 && !access.MatchAny(s.Scratch.QueuePatterns, string(q.Name)):
		return false
	case (tt.ConcurrentLimit > 0 || tt.RateLimit > 0) && (dispatch.HasBacklogFor(s, q, t) || dispatch.TypePermits(s, n.Name).Free == 0):
		return false
	case !dispatch.PassesPolicies(s, r.E, t, fn, q, n.Name):
		return false
	}
	t.Status, t.Queue, t.Ready = types.TaskStatusScheduled, q.ID, s.Now
	t = flow.InsertTask(s, r, t)
	flow.CountOpenTask(s, r, t, 1)
	dispatch.StartLease(s, r.E, t, command.Offer{Slot: fn.Holder, Queue: q.Name, Worker: fn.Worker, Lease: lease})
	t.Local = true
	return true
}

// CallNamed returns the newest attempt of the call that a field of a report refers to.
func CallNamed(s *state.State, e *state.Execution, field, ref string) (*state.Task, *command.Rejection) {
	t, ok := s.LatestOf(e, ref)
	if !ok || !e.IsCall(t) {
		return nil, command.BadField(field, "execution ", e.ID.String(), " has no call ", command.Quote(ref))
	}
	s.Spend(1)
	return t, nil
}

// setCallError stores an error as the output of an attempt that is about to fail, and returns the reason. The caller must
// be allowed to change t.
func setCallError(t *state.Task, errorType, message string) (reason string) {
	t.Output = CallErrorOutput(errorType, message)
	return command.Join(errorType, ": ", message)
}

// CallErrorOutput returns the output of a call that the server fails with an error.
func CallErrorOutput(errorType, message string) state.Data {
	return state.RawData(methodFailure(errorType, message).Output)
}
