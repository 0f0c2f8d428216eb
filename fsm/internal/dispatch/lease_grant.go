package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// grant leases a task to a slot.
func grant(s *state.State, e *state.Execution, t *state.Task, o command.Offer) {
	t = s.Tasks.Mut(t)
	if e.IsFunctionTask(t) {
		e = recordApplication(s, e, &o)
	}
	noteDispatch(s, e, t, &o)
	leaveReady(s, t, true)
	contended := othersWait(s, t)
	silence := StartLease(s, e, t, o)
	n, p := s.NodeOf(e, t.Node), s.PlanOf(e)
	tt, reach := build.TypeOfTask(s, t, n), n.Reach
	if n.Called != 0 { // its end wakes the function
		reach = p.Reach
	}
	hints := QueueHints(s, e, reach)
	if contended && !slices.Contains(hints, o.Queue) { // its end frees a permit for them
		hints = append(hints, o.Queue)
	}
	addGrant(s, command.Leased{
		Slot: o.Slot, Task: t.ID, Lease: t.Lease, Queue: o.Queue, Type: state.ShownType(n), Ref: render.VisibleRef(s, t),
		Definition: p.Name, Retry: t.Retry, Iteration: t.Iteration, Priority: int32(e.Priority), Correlation: e.Corr,
		Worker: o.Worker, Input: s.FullInput(e.ID, state.InputOfTask(e, t, n)).Bytes(), Scheduled: t.Scheduled,
		ResponseMillis: silence, Hints: hints, Index: s.Index, Wants: tt.RuntimeMetadata,
		Schema: registry.EnforcedSchema(s, tt.InputSchema), Replay: e.IsFunctionTask(t) && (NeedsReplay(s, e) || e.Function.MustReadRules()),
		Rules:          leasedRules(e, t),
		CompensatedKey: compensatedKey(s, e, t), Inline: s.IsInlineStep(e, t), Stalled: IsStalledRetry(s, t),
		Step: n.Type == def.StepType, Key: IdempotencyKey(s, t), Context: stream.LeaseContext(s, e, t),
		ValueSeed: ValueSeed(s, e, t), Checkpoint: t.Progress().Checkpoint.Given(), RequestContext: e.RequestContext(),
	})
	if e.IsFunctionTask(t) {
		s.Out.Grants[len(s.Out.Grants)-1].FieldOrigins = FieldOrigins(s, e, false)
	} else if n.Called == def.CallStep && e.ForwardOnly() {
		if history := build.ArgumentHistory(s, e, s.CallOf(t), n.Name, t.Stalls(), false); history != "" {
			s.Out.Grants[len(s.Out.Grants)-1].FieldOrigins = command.Join(`{"input":[],"state":[],"history":`, history, "}")
		}
	}
	if e.Method != nil && e.IsFunctionTask(t) {
		clearUnservedStall(s, t)
		completeMethodLease(s, e, &s.Out.Grants[len(s.Out.Grants)-1])
	}
}

// FieldOrigins returns Leased.FieldOrigins for the task of a function. After the first call, a worker has accepted the
// input, so it no longer counts as new. always is as in build.FieldOrigins.
func FieldOrigins(s *state.State, e *state.Execution, always bool) string {
	return build.FieldOrigins(s, e, len(e.Function.CurrentOrigins) > 0 && !e.ForwardOnly() && !NeedsReplay(s, e), always)
}

// StartLease leases a task that is in no queue, and returns the time for which its worker may be silent.
func StartLease(s *state.State, e *state.Execution, t *state.Task, o command.Offer) (silence types.Millis) {
	lease := max(state.NewLease(s.Index, s.Incarnation, s.Scratch.Leases), t.Last+1)
	s.Scratch.Leases++
	t.Lease, t.Last, t.Holder = lease, lease, o.Slot
	t.Place, t.Status = state.PlaceLeased, types.TaskStatusInProgress
	first := t.Start == 0
	if first || onlyReturned(t) {
		t.Start = s.Now
	}
	t.Updated = s.Now
	t.Callback, t.Worker, t.Returned, t.Suspended, t.Local = 0, o.Worker, false, false, false
	t.Polls++
	noteBegun(s, e, t)
	tt := build.TypeOfTask(s, t, s.NodeOf(e, t.Node))
	registry.KeepResponseTimeout(s, t, tt)
	restartProgress(s, e, t, tt)
	silence = state.OwnLease
	if state.OwnWorker(o.Worker) {
		t.Granted = s.Now
		t.Grants++
	} else {
		silence = shortenLease(s, t, tt, o.Lease)
	}
	EnterPlace(s, t)
	ref := render.VisibleRef(s, t)
	s.Emit(command.Event{Kind: command.TaskLeased, Exec: e.ID, Serial: t.ID.Serial, Ref: ref, Task: t.Status, Retry: t.Retry,
		Lease: lease, Slot: o.Slot, Queue: o.Queue, Waited: max(0, s.Now-t.Ready)})
	if first {
		EmitStateChange(s, def.OnStart, t)
		stream.AddQueueSpan(s, e, t, ref, o.Queue)
	}
	return silence
}

// addGrant adds a lease to what the entry tells. Room is made at once for as many as tasks are
// ready and slots were offered.
func addGrant(s *state.State, l command.Leased) {
	if grants := s.Out.Grants; len(grants) == cap(grants) {
		s.Out.Grants = slices.Grow(grants, min(s.Scratch.Offers, s.Ready.Len()+s.WaitlistMembers.Len()+1))
	}
	s.Out.Grants = append(s.Out.Grants, l)
}

// othersWait reports whether ready tasks wait for the permits of a task's policies.
func othersWait(s *state.State, t *state.Task) bool {
	for x := range EachLimit(t.Limits()) {
		if l, _ := s.Limits.Get(x.Name); l.Waiting > 0 && x.Name.OfPolicy() {
			return true
		}
	}
	return false
}

func leasedRules(e *state.Execution, t *state.Task) command.FunctionRules {
	if !e.IsFunctionTask(t) && !e.ForwardOnly() {
		return command.RulesUnspecified
	}
	return e.Function.Rules
}

// NeedsReplay reports whether the worker must read the recorded calls before it runs the function.
func NeedsReplay(s *state.State, e *state.Execution) bool {
	if e.Function.Entries > 0 {
		return true
	}
	for id, f := range s.Fragments.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID || e.Method == nil || f.Call.Name != def.EntityRef { // the lease carries an entity's state
			return id.Exec == e.ID
		}
	}
	return false
}

// compensatedKey returns the idempotency key of the step that declares t as its compensation, or "".
func compensatedKey(s *state.State, e *state.Execution, t *state.Task) string {
	if !e.IsCompensation(t) {
		return ""
	}
	if !e.IsCall(t) {
		row, _ := s.Compensations.Get(e.CompensationKey(state.RunningCompensation))
		return row.Call.Key
	}
	return s.CallOf(t).Call.CompensatedKey
}

// maxJobBytes bounds the inputs of the jobs that one entry hands out, since each
// is built for the occasion; the first goes whatever its size.
const maxJobBytes = 8 << 20

// grantJob leases a job to a slot, unless the entry has handed out enough.
func grantJob(s *state.State, e *state.Execution, t *state.Task, o command.Offer) bool {
	if s.Scratch.JobBytes >= maxJobBytes {
		return false
	}
	t = s.Tasks.Mut(t)
	unfile(s, t)
	lease := max(state.NewLease(s.Index, s.Incarnation, s.Scratch.Leases), t.Last+1)
	s.Scratch.Leases++
	t.Lease, t.Last, t.Holder = lease, lease, o.Slot
	t.Place, t.Granted = state.PlaceLeased, s.Now
	t.Grants++
	EnterPlace(s, t)
	n := s.NodeOf(e, t.Node)
	input := render.JobInput(s, e, t, n)
	s.Scratch.JobBytes += len(input)
	s.Out.Grants = append(s.Out.Grants, command.Leased{
		Slot: o.Slot, Task: t.ID, Lease: lease, Queue: o.Queue, Type: string(t.Job.Queue()), Ref: render.VisibleRef(s, t),
		Definition: s.PlanOf(e).Name, Retry: t.Retry, Iteration: t.Iteration, Priority: int32(e.Priority), Correlation: e.Corr,
		Worker: o.Worker, Input: input, Scheduled: t.Scheduled, ResponseMillis: state.OwnLease, Hints: QueueHints(s, e, n.Reach),
		Index: s.Index,
	})
	return true
}
