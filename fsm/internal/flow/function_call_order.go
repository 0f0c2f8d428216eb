package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The calls of a function reach each target in call order. The table CallOrder has a FIFO queue for each caller and
// target.

// waitsForEarlierCall adds an attempt to the queue of its target, and reports whether it must wait there.
func waitsForEarlierCall(s *state.State, t *state.Task, n *def.Node) bool {
	if n.Called != def.CallChild && n.Called != def.CallStart && n.Called != def.CallSend || !s.Since(command.Interaction) {
		return false
	}
	if _, progress := CallOrderOf(s, t); progress != 0 {
		return progress == state.CallQueued
	}
	f := s.CallOf(t)
	o := f.Call.Options()
	if o.Target = targetOfCall(s, &f.Call, t); o.Target == 0 {
		return false
	}
	s.Fragments.Mut(f).Call.Optional = o.OrNil()
	k, progress := state.CallOrderKey{Task: t.ID, Target: o.Target}, state.CallActive
	if first, firstProgress := s.FirstCallTo(k); firstProgress != 0 && first.Task.Serial < t.ID.Serial {
		progress = state.CallQueued
	}
	s.CallOrder.Put(k, progress)
	return progress == state.CallQueued
}

// targetOfCall returns the hash of a call's target. It returns 0 for a delayed method or request, and for any other
// start without a key.
func targetOfCall(s *state.State, c *state.CallInfo, t *state.Task) uint64 {
	if c.Kind == def.CallSend {
		q := command.ObjectReader{In: t.Input.Bytes()}
		return executionTarget(s, q.Text("definition"), q.Text("key"), q.Text("id"))
	}
	p, o := render.PlanNamed(s, c.Name, c.Version), c.Options()
	switch {
	case p == nil, state.HasScopedKeys(p) && o.BeginAt != 0, !state.HasScopedKeys(p) && o.Key == "":
		return 0
	case !state.HasScopedKeys(p):
		return targetHash(p.Name, o.Key)
	}
	q := command.ObjectReader{In: t.Input.Bytes()}
	if c.Kind == def.CallStart {
		start, _ := expr.Get(q.In, "startWorkflow")
		q.In, _ = expr.Get(start, "input")
	}
	if p.Entity != "" {
		return targetHash(p.Entity, s.KeyScope(p, q.In))
	}
	return executionTarget(s, p.RequestTo, q.Text("key"), q.Text("id"))
}

// executionTarget returns the same hash for the id and for the key of an execution.
func executionTarget(s *state.State, definition, key, id string) uint64 {
	if id == "" {
		return targetHash(definition, key)
	}
	parsed, _ := types.ParseExecID(id)
	if e, ok := s.Find(parsed); ok && e.IdempotencyKey != "" {
		return targetHash(s.PlanOf(e).Name, e.KeyInScope())
	}
	return targetHash("", parsed.String())
}

func targetHash(name, key string) uint64 { return store.HashText(state.StartKeyText(name, key)) | 1 }

// CallOrderOf returns the row of a task. The progress is 0 if it has none.
func CallOrderOf(s *state.State, t *state.Task) (k state.CallOrderKey, progress state.CallProgress) {
	if s.CallOrder.Len() == 0 || t.Node.Fragment == 0 {
		return k, 0
	}
	if f, ok := s.Fragments.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.Node.Fragment}); ok {
		k = state.CallOrderKey{Task: t.ID, Target: f.Call.Options().Target}
		progress, _ = s.CallOrder.Get(k)
	}
	return k, progress
}

// ReleaseCallWhenBegun keeps the row of t until the execution that t has just created begins or ends.
func ReleaseCallWhenBegun(s *state.State, t *state.Task, id types.ExecID) {
	k, progress := CallOrderOf(s, t)
	if progress != state.CallActive {
		return
	}
	if e, ok := s.Find(id); ok && e.NextSerial == 1 && !e.Status.Terminal() && !e.Delayed() {
		s.CallOrder.Put(k, state.CallStarting)
		ChangeOptions(s, s.Executions.Mut(e), func(o *state.StartOptions) { o.Caller = k })
	} else {
		ReleaseCallOrder(s, k)
	}
}

// ReleaseCall releases the row of a task that ends, or that waits for an existing execution.
func ReleaseCall(s *state.State, t *state.Task) {
	if k, progress := CallOrderOf(s, t); progress == state.CallQueued || progress == state.CallActive {
		ReleaseCallOrder(s, k)
	}
}

// ReleaseCallOrder marks a row as released, and queues the agenda item that starts the next call to its target.
func ReleaseCallOrder(s *state.State, k state.CallOrderKey) {
	s.CallOrder.Put(k, state.CallReleased)
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCallDelivered, Exec: k.Task.Exec, Serial: k.Task.Serial, Message: k.Target})
}
