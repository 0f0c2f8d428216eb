package function

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The key of a step identifies its work among the calls with its name, in one round of one execution. Each call with that
// key has its own record, but they share one idempotency key, one compensation and, once there is one, the result.

// repeatedCall returns the earlier call whose work a keyed step repeats, or nil. The call that Repeats names may predate
// the key, or belong to the round before a rerun.
func repeatedCall(s *state.State, e *state.Execution, c *command.Call) *state.Fragment {
	if f := namedByRepeats(s, e, c); f != nil && !f.Call.KeyRetired && !corrects(s, c, f) {
		return f
	}
	if f := newestCallWithKey(s, e, c); !corrects(s, c, f) {
		return f
	}
	return nil
}

// newestCallWithKey returns the newest call with the kind, the name and the step key of c, or nil.
func newestCallWithKey(s *state.State, e *state.Execution, c *command.Call) *state.Fragment {
	return dispatch.NewestEqualCall(s, e, dispatch.CallSignature(e, &state.CallInfo{Kind: c.Kind, Name: c.Name, Compensation: c.Compensation}, stepKeyIdentity(c)))
}

// namedByRepeats returns the call that Repeats names, if it has the same kind and name and no other key.
func namedByRepeats(s *state.State, e *state.Execution, c *command.Call) *state.Fragment {
	t, ok := s.LatestOf(e, c.Repeats)
	if !ok || !e.IsCall(t) {
		return nil
	}
	if f := s.CallOf(t); f.Call.Kind == c.Kind && f.Call.Name == c.Name && cmp.Or(f.Call.Options().Key, c.Key) == c.Key {
		return f
	}
	return nil
}

// admitStepKey rejects a keyed step that would get the idempotency key or the result of other work.
func admitStepKey(s *state.State, e *state.Execution, c *command.Call) *command.Rejection {
	if !c.HasStepKey() {
		return nil
	}
	switch f := repeatedCall(s, e, c); {
	case c.Repeats != "" && namedByRepeats(s, e, c) == nil:
		return command.BadField("calls.repeats", "execution ", e.ID.String(), " has no call ", command.Quote(c.Repeats), " with the same kind, name and key")
	case e.ForwardOnly() && s.Since(command.PayloadsAreDeclared) && c.Repeats != "" && f == namedByRepeats(s, e, c):
		// The worker has compared the arguments. The record may predate an optional field, and then has another digest.
	case f != nil && f.Call.Digest != c.Digest && !c.IsPossibleRepeat():
		return command.Reject(command.Conflict, "the call ", command.Quote(c.Ref), " has the key of ", command.Quote(s.TaskAt(e, f.ID.Serial).Ref),
			", but other arguments; give different work a different key")
	}
	return nil
}

// reuseResult completes the first attempt of a keyed step if an earlier call has done its work, and reports whether it did.
func reuseResult(s *state.State, r *state.Run, t *state.Task) bool {
	done := completedWithKey(s, r.E, s.CallOf(t))
	if done == nil {
		return false
	}
	t.Status, t.Start = types.TaskStatusInProgress, s.Now
	t = flow.InsertTask(s, r, t)
	flow.CountOpenTask(s, r, t, 1)
	takeResult(s, r, t, done)
	return true
}

// completedWithKey returns the completed attempt of another call that has done the work of the keyed step f, or nil.
func completedWithKey(s *state.State, e *state.Execution, f *state.Fragment) *state.Task {
	previous, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: f.Call.Options().Repeats})
	if !ok {
		return nil
	}
	if t := s.NewestAttempt(e, previous); t.Status == types.TaskStatusCompleted {
		return t
	}
	for _, other := range flow.CallsSharingKey(s, previous) {
		if other.ID != f.ID && s.NewestAttempt(e, other).Status == types.TaskStatusCompleted {
			return s.NewestAttempt(e, other)
		}
	}
	return nil
}

// takeResult completes an attempt with the result of done. The caller must be allowed to change t.
func takeResult(s *state.State, r *state.Run, t, done *state.Task) {
	s.Fragments.Mut(s.CallOf(t)).Call.Reused = true
	if key := s.CallOf(done).Call.Options().Forward.EarlierKey; key != "" && s.Since(flow.UnreadResultsKeepTheirKeys) {
		flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.EarlierKey = key })
	}
	s.Spend(done.Output.Size() / state.PayloadUnit)
	t.Output = state.RawData(done.Output.Given())
	flow.EmitTask(s, command.TaskCompleted, flow.EndTask(s, r, t, types.TaskStatusCompleted, command.Join("the call did not run, because ", command.Quote(done.Ref), " has completed with its key")))
}

func stepKeyIdentity(c *command.Call) uint64 {
	return dispatch.DeriveWorkID(command.WorkID{}, dispatch.WorkOfKey, c.Key).Lo
}
