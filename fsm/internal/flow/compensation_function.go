package flow

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A function's compensations are rows of the table compensations, like those of JSON steps. A registration adds its
// row at once. A step that declares its compensation adds the row when a dispatched attempt ends. The sequence in
// compensation.go starts each row as a call.

// AdmitCompensation rejects a new call whose compensation cannot be recorded.
func AdmitCompensation(s *state.State, e *state.Execution, c *command.Call) *command.Rejection {
	if c.Replaces != "" {
		if t, ok := s.LatestOf(e, c.Replaces); !ok || !e.IsCall(t) || s.CallOf(t).Call.CompensatedBy == "" && !e.ForwardOnly() {
			return command.BadField("calls.replaces", "execution ", e.ID.String(), " has no call ", command.Quote(c.Replaces), " that declares a compensation")
		}
	}
	if e.Saga != nil && (e.Saga.Bytes+uint64(c.InputSize()) > MaxCompensationBytes || s.PendingCompensations(e) >= MaxCompensations) {
		return command.Reject(command.Exhausted, "execution ", e.ID.String(), " has reached the limit of ", command.Itoa(MaxCompensations), " recorded compensations or ",
			command.Itoa(MaxCompensationBytes), " bytes of their inputs")
	}
	return nil
}

// RecordDeclaredCompensation records the declared compensation of an attempt that has ended. It replaces the row of any other
// attempt with the same idempotency key, so the effect is undone once.
func RecordDeclaredCompensation(s *state.State, e *state.Execution, t *state.Task) {
	if e.Saga == nil {
		return
	}
	f := s.CallOf(t)
	if f.Call.CompensatedBy == "" || f.Call.Replaced || !MayHaveEffect(s, e, t) {
		return
	}
	if f.Call.Kind == def.CallChild {
		recordChildCompensation(s, e, t)
		return
	}
	for _, other := range CallsSharingKey(s, f) {
		DropCallCompensation(s, e, other)
	}
	AddCallCompensation(s, e, t, state.CompensationCall{
		Name: f.Call.CompensatedBy, Digest: f.Call.Digest, Source: f.ID.Serial, Key: EffectKey(s, t), Domain: f.Call.Options().Domain,
		Own: f.Call.OwnCompensation,
	})
}

// EffectKey returns the idempotency key under which the call of t has had its effect.
func EffectKey(s *state.State, t *state.Task) string {
	if o := s.CallOf(t).Call.Optional; o != nil && o.Forward.EarlierKey != "" {
		return o.Forward.EarlierKey
	}
	return dispatch.IdempotencyKey(s, t).String()
}

// CallsSharingKey returns the calls that have the idempotency key of f, oldest first and including f. There are several
// if the function has repeated a call that it had dropped, or a step with a key.
func CallsSharingKey(s *state.State, f *state.Fragment) []*state.Fragment {
	calls := []*state.Fragment{f}
	// Other equal calls lie between the oldest and the newest linked call if several branches make them.
	oldest, newest := cmp.Or(f.Call.Options().Repeats, f.ID.Serial), f.Call.Options().RepeatedBy
	collect := func(k state.EqualCallKey, _ state.None) bool {
		if k.Call == f.ID {
			return true
		}
		other, _ := s.Fragments.Get(k.Call)
		equal := k.Call.Exec == f.ID.Exec && k.Signature == f.Call.Signature
		shares := equal && other.Call.Occurrence == f.Call.Occurrence
		if shares {
			s.Spend(1)
			calls = append(calls, other)
			oldest, newest = min(oldest, cmp.Or(other.Call.Options().Repeats, oldest)), max(newest, other.Call.Options().RepeatedBy)
		}
		between := equal && oldest < k.Call.Serial && k.Call.Serial < max(newest, f.ID.Serial)
		return (shares || between) && len(calls) < dispatch.MaxRepeatScan
	}
	s.EqualCalls.Before(state.EqualCallKey{Call: f.ID, Signature: f.Call.Signature})(collect)
	slices.Reverse(calls)
	s.EqualCalls.From(state.EqualCallKey{Call: f.ID, Signature: f.Call.Signature})(collect)
	return calls
}

// AddCallCompensation records a compensation with the input of t, and links the call of t to it. The row has the full
// input, because it may outlive the shared arguments.
func AddCallCompensation(s *state.State, e *state.Execution, t *state.Task, call state.CompensationCall) {
	number := addCompensation(s, e, t, state.RecordedCompensation{Ref: t.Ref, Input: s.FullInput(e.ID, t.Input), Call: call})
	s.Fragments.Mut(s.CallOf(t)).Call.Row = number
}

// DropCallCompensation deletes the compensation that a call has recorded, if it has not started.
func DropCallCompensation(s *state.State, e *state.Execution, f *state.Fragment) {
	k := state.CompensationKey{Exec: e.ID, Serial: f.Call.Row}
	if row, ok := s.Compensations.Get(k); ok {
		DropCompensation(s, e, k, row)
	}
}

// startFunctionCompensation schedules a recorded compensation as a step or a child.
func startFunctionCompensation(s *state.State, r *state.Run, row state.RecordedCompensation) *state.Task {
	c := state.CallInfo{
		Kind: def.CallStep, Name: row.Call.Name, Digest: row.Call.Digest, After: r.E.Function.Entries,
		Compensation: true, Undoes: row.Call.Source, CompensatedKey: row.Call.Key, Own: row.Call.Own,
		Optional: state.CallOptions{Domain: row.Call.Domain, Earlier: row.Call.Earlier}.OrNil(),
	}
	if row.Call.Child {
		c.Kind, c.Version = def.CallChild, row.Call.Version
	}
	identity := expr.HideEncrypted(row.Input.Given()) // see admin.IdentityHash
	if c.CompensatedKey != "" {
		identity = []byte(c.CompensatedKey)
	}
	t, n := NewCall(s, r, c, UnusedRef(s, r.E, c.Name), dispatch.CallOrigin{Identity: store.HashPayload(identity)})
	t.Input = row.Input
	AddCall(s, r, t, n)
	return t
}

// UnusedRef returns a reference name for a call that the server makes, in the format of the SDKs. It uses a binary
// search, because an execution may have many calls with one name.
func UnusedRef(s *state.State, e *state.Execution, name string) string {
	ref := func(n int64) string {
		if n == 1 && !strings.Contains(name, "__") {
			return name
		}
		return command.Join(name, "__", command.Itoa(n))
	}
	used, free := int64(0), int64(1)
	for s.Latest.Has(state.LatestKey{Exec: e.ID, Ref: ref(free)}) {
		used, free = free, 2*free
	}
	for free-used > 1 {
		if middle := (used + free) / 2; s.Latest.Has(state.LatestKey{Exec: e.ID, Ref: ref(middle)}) {
			used = middle
		} else {
			free = middle
		}
	}
	return ref(free)
}

// A CHILD call can declare a definition as its compensation, which runs only if the child completes. If the call ends
// before its child, the row is recorded anyway, so that the parent's barrier waits for the child. The child deletes
// the row if it then ends without success.

// AdmitChildCompensation rejects a declared compensation that involves a request. A request can take effect without
// completing, so its status does not show whether it must be undone.
func AdmitChildCompensation(s *state.State, c *command.Call) *command.Rejection {
	if c.Kind != def.CallChild {
		return nil
	}
	for _, name := range [...]string{c.Name, c.CompensatedBy} {
		if p := render.PlanNamed(s, name, 0); p != nil && p.RequestTo != "" {
			return command.BadField("calls.compensated_by", "is not allowed with the request ", command.Quote(name), "; register the compensation separately")
		}
	}
	return nil
}

// needsUndoRow reports whether the call of t declares a compensation for child that is not recorded yet.
func needsUndoRow(s *state.State, t *state.Task, child *state.Execution) bool {
	c := &s.CallOf(t).Call
	return c.CompensatedBy != "" && !c.Replaced && child.Parent == t.ID && child.Options().UndoRow == 0 &&
		(child.Status == types.Completed || !child.Status.Terminal())
}

// recordChildCompensation records the declared compensation of a CHILD attempt that has ended, once for each child.
func recordChildCompensation(s *state.State, e *state.Execution, t *state.Task) {
	child, ok := s.Executions.Get(t.Child)
	if !ok || !needsUndoRow(s, t, child) {
		return
	}
	AddChildCompensation(s, e, t)
	if child.Gone {
		return
	}
	ChangeOptions(s, s.Executions.Mut(s.Changing(child)), func(o *state.StartOptions) { o.UndoRow, o.UndoPending = e.Saga.Last, child.Status != types.Completed })
}

// AddChildCompensation records the compensation that the CHILD call of t declares.
func AddChildCompensation(s *state.State, e *state.Execution, t *state.Task) {
	f := s.CallOf(t)
	AddCallCompensation(s, e, t, state.CompensationCall{Name: f.Call.CompensatedBy, Digest: f.Call.Digest, Source: f.ID.Serial, Key: dispatch.IdempotencyKey(s, t).String(), Child: true})
}

// MarkCompensable marks the new child of a call that declares a compensation.
func MarkCompensable(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	if e.IsCall(t) && s.CallOf(t).Call.CompensatedBy != "" {
		ChangeOptions(s, child, func(o *state.StartOptions) { o.Compensable = true })
	}
}

// RefuseCompensableChild rejects running such a child again without its parent, which would not undo the new effect.
func RefuseCompensableChild(s *state.State, e *state.Execution) *command.Rejection {
	if !e.Options().Compensable || s.ParentOf(e) == nil || ParkedCallFor(s, e) != nil {
		return nil
	}
	return command.Reject(command.Conflict, "cannot run child ", e.ID.String(), " again by itself, because its parent could not compensate it; retry or rerun the parent ", e.Parent.Exec.String())
}

// SettleUndoRow runs when a child ends. It deletes a compensation that was recorded early, unless the child has completed.
func SettleUndoRow(s *state.State, child *state.Execution) {
	before := child.Options()
	if !before.UndoPending {
		return
	}
	ChangeOptions(s, child, func(o *state.StartOptions) {
		if o.UndoPending = false; child.Status != types.Completed {
			o.UndoRow = 0
		}
	})
	p := s.ParentOf(child)
	if p == nil || child.Status == types.Completed {
		return
	}
	if row, ok := s.Compensations.Get(p.CompensationKey(before.UndoRow)); ok {
		p = s.Executions.Mut(s.Changing(p))
		DropCompensation(s, p, p.CompensationKey(before.UndoRow), row)
		RelistFailures(s, p)
		RecheckBarrier(s, p)
	}
}

// RelistFailures updates the count and the list of failed compensations after a row was deleted.
func RelistFailures(s *state.State, e *state.Execution) {
	if !e.Status.Terminal() {
		CountFailedCompensations(s, e)
		return
	}
	if e.Status != types.Completed {
		e.Output = WithoutFailureList(e.Output)
	}
	if e.Sweep == state.SweepNone { // otherwise the end of the cleanup lists them
		ReportFailedCompensations(s, e)
	}
}

// noteCompensatingChild stores the child of the running compensation in its row. A repeat of a failed function keeps
// the idempotency keys of its steps, unless that function has undone them.
func noteCompensatingChild(s *state.State, e *state.Execution, t *state.Task) {
	row, ok := s.Compensations.Get(e.CompensationKey(state.RunningCompensation))
	if !ok || !row.Call.Child || t.Child.IsZero() {
		return
	}
	if child, ok := s.Executions.Get(t.Child); ok && (child.Function == nil || child.Compensated()) {
		row.Call.Generation++
	}
	row.Call.Earlier = t.Child
	s.Compensations.Put(e.CompensationKey(state.RunningCompensation), row)
}

// retryCompensatingChild schedules another attempt after a deadlock or a full queue, and reports whether it did. It
// never repeats a child that is still running or may have left an effect, or whose deadlock is permanent.
func retryCompensatingChild(s *state.State, r *state.Run, t *state.Task, n *def.Node) bool {
	object, _ := expr.Get(t.Output.Bytes(), "error")
	errorType := (&command.ObjectReader{In: object}).Text("type")
	if t.Status.Successful() || errorType != state.CallDeadlock && errorType != state.CallExhausted {
		return false
	}
	if child, ok := s.Executions.Get(t.Child); ok && (!child.Status.Terminal() || child.RequestLinks().Read || LeftEffects(s, child) || lockedAbove(s, r.E, child)) {
		return false
	}
	tt := def.DefaultStep.ForCompensation()
	if !hasAttemptLeft(s, r.E, t, n, tt) {
		return false
	}
	noteCompensatingChild(s, r.E, t)
	retryTask(s, r, t, n, tt)
	return true
}
