package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// The calls of a function reach each target in call order. A target is an entity, or an execution with a key or an id.
// An archive lookup, a schema check or the agenda can hold up a call, so the table callOrder has a FIFO queue for each
// caller and target. Calls to different targets do not wait for each other.

// itemCallDelivered deletes a row of callOrder and starts the next call. item.message holds the target.
const itemCallDelivered itemKind = 120

// callOrderKey identifies an attempt that has not reached its target yet.
type callOrderKey struct {
	task   TaskID
	target uint64 // a hash; a collision only makes unrelated calls wait for each other
}

// callProgress is the state of a row of callOrder. The numbers are stored.
type callProgress uint8

const (
	callQueued   callProgress = 1 + iota // it waits for an earlier call
	callActive                           // it is being executed
	callStarting                         // its execution exists and has not begun; the row may outlive the task
	callReleased                         // an itemCallDelivered will delete the row
)

func compareCallOrder(a, b callOrderKey) int {
	return cmp.Or(a.task.Exec.Compare(b.task.Exec), cmp.Compare(a.target, b.target), cmp.Compare(a.task.Serial, b.task.Serial))
}

func callOrderFields(f *store.Codec, k *callOrderKey, p *callProgress) {
	taskID(f, 1, &k.task)
	store.Num(f, 2, &k.target)
	store.Num(f, 3, p)
}

// waitsForEarlierCall adds an attempt to the queue of its target, and reports whether it must wait there.
func (s *State) waitsForEarlierCall(t *task, n *def.Node) bool {
	if n.Called != def.CallChild && n.Called != def.CallStart && n.Called != def.CallSend || !s.since(Interaction) {
		return false
	}
	if _, progress := s.callOrderOf(t); progress != 0 {
		return progress == callQueued
	}
	f := s.callOf(t)
	o := f.call.options()
	if o.target = s.targetOfCall(&f.call, t); o.target == 0 {
		return false
	}
	s.fragments.Mut(f).call.optional = o.orNil()
	k, progress := callOrderKey{t.id, o.target}, callActive
	if first, state := s.firstCallTo(k); state != 0 && first.task.Serial < t.id.Serial {
		progress = callQueued
	}
	s.callOrder.Put(k, progress)
	return progress == callQueued
}

// targetOfCall returns the hash of a call's target. It returns 0 for a delayed method or request, and for any other
// start without a key.
func (s *State) targetOfCall(c *callInfo, t *task) uint64 {
	if c.kind == def.CallSend {
		q := request{in: t.input.bytes()}
		return s.executionTarget(q.text("definition"), q.text("key"), q.text("id"))
	}
	p, o := s.planNamed(c.name, c.version), c.options()
	switch {
	case p == nil, hasScopedKeys(p) && o.beginAt != 0, !hasScopedKeys(p) && o.key == "":
		return 0
	case !hasScopedKeys(p):
		return targetHash(p.Name, o.key)
	}
	q := request{in: t.input.bytes()}
	if c.kind == def.CallStart {
		start, _ := expr.Get(q.in, "startWorkflow")
		q.in, _ = expr.Get(start, "input")
	}
	if p.Entity != "" {
		return targetHash(p.Entity, s.keyScope(p, q.in))
	}
	return s.executionTarget(p.RequestTo, q.text("key"), q.text("id"))
}

// executionTarget returns the same hash for the id and for the key of an execution.
func (s *State) executionTarget(definition, key, id string) uint64 {
	if id == "" {
		return targetHash(definition, key)
	}
	parsed, _ := ParseExecID(id)
	if e, ok := s.find(parsed); ok && e.idempotencyKey != "" {
		return targetHash(s.planOf(e).Name, e.keyInScope())
	}
	return targetHash("", parsed.String())
}

func targetHash(name, key string) uint64 { return store.HashText(startKeyText(name, key)) | 1 }

// callOrderOf returns the row of a task. The progress is 0 if it has none.
func (s *State) callOrderOf(t *task) (k callOrderKey, progress callProgress) {
	if s.callOrder.Len() == 0 || t.node.fragment == 0 {
		return k, 0
	}
	if f, ok := s.fragments.Get(TaskID{Exec: t.id.Exec, Serial: t.node.fragment}); ok {
		k = callOrderKey{t.id, f.call.options().target}
		progress, _ = s.callOrder.Get(k)
	}
	return k, progress
}

// firstCallTo returns the first row with the caller and the target of k. The progress is 0 if there is none.
func (s *State) firstCallTo(k callOrderKey) (callOrderKey, callProgress) {
	k.task.Serial = 0
	for first, progress := range s.callOrder.From(k) {
		if first.task.Exec == k.task.Exec && first.target == k.target {
			return first, progress
		}
		break
	}
	return k, 0
}

// releaseCallWhenBegun keeps the row of t until the execution that t has just created begins or ends.
func (s *State) releaseCallWhenBegun(t *task, id ExecID) {
	k, progress := s.callOrderOf(t)
	if progress != callActive {
		return
	}
	if e, ok := s.find(id); ok && e.nextSerial == 1 && !e.status.Terminal() && !e.delayed() {
		s.callOrder.Put(k, callStarting)
		s.changeOptions(s.executions.Mut(e), func(o *startOptions) { o.caller = k })
	} else {
		s.releaseCallOrder(k)
	}
}

// releaseCall releases the row of a task that ends, or that waits for an existing execution.
func (s *State) releaseCall(t *task) {
	if k, progress := s.callOrderOf(t); progress == callQueued || progress == callActive {
		s.releaseCallOrder(k)
	}
}

// releaseCaller releases the row of the call that has created an execution.
func (s *State) releaseCaller(e *execution) {
	if k := e.options().caller; !k.task.IsZero() {
		s.changeOptions(s.executions.Mut(e), func(o *startOptions) { o.caller = callOrderKey{} })
		s.releaseCallOrder(k)
	}
}

func (s *State) releaseCallOrder(k callOrderKey) {
	s.callOrder.Put(k, callReleased)
	s.scratch.soon = append(s.scratch.soon, item{kind: itemCallDelivered, exec: k.task.Exec, serial: k.task.Serial, message: k.target})
}

// startNextCall handles itemCallDelivered.
func (s *State) startNextCall(i item) (again bool) {
	k := callOrderKey{TaskID{Exec: i.exec, Serial: i.serial}, i.message}
	s.spend(1)
	s.callOrder.Drop(k)
	next, progress := s.firstCallTo(k)
	if progress != callQueued {
		return false
	}
	s.callOrder.Put(next, callActive)
	if t, ok := s.findTask(next.task); ok && !s.execOf(t).over(t) {
		r := s.enter(s.execOf(t))
		r.batch = addSorted(r.batch, t.id.Serial)
		s.leave(r)
	}
	return false
}

// earlierCall explains a call that waits in callOrder, and reports whether t is one.
func (x *explainer) earlierCall(t *task) bool {
	k, progress := x.s.callOrderOf(t)
	if progress == callQueued {
		first, _ := x.s.firstCallTo(k)
		x.add(Reason{Kind: WhyCalls, Count: 1, Of: []TaskID{first.task}, Text: "The call starts when the earlier calls to the same target have been delivered."})
	}
	return progress == callQueued
}

// verifyCallOrder checks that a task, an execution or an agenda item will release each row.
func (s *State) verifyCallOrder() error {
	owners := map[callOrderKey]callProgress{}
	for _, e := range s.executions.All() {
		if k := e.options().caller; !k.task.IsZero() {
			if owners[k] = callStarting; e.status.Terminal() || !s.callOrder.Has(k) {
				return broken("execution ", e.id.String(), ": has not released the call that created it")
			}
		}
	}
	for _, i := range s.agenda.All() {
		if i.kind == itemCallDelivered {
			owners[callOrderKey{TaskID{Exec: i.exec, Serial: i.serial}, i.message}] = callReleased
		}
	}
	active := callOrderKey{} // the newest queue that has a row which is not waiting
	for k, progress := range s.callOrder.All() {
		t, ok := s.tasks.Get(k.task)
		if progress >= callStarting && owners[k] != progress || progress < callStarting && (!ok || !t.open()) {
			return broken("call ", k.task.String(), ": nothing will release its row in the call order")
		}
		if queue := (callOrderKey{TaskID{Exec: k.task.Exec}, k.target}); progress != callQueued {
			active = queue
		} else if queue != active {
			return broken("call ", k.task.String(), ": waits for an earlier call that does not exist")
		}
	}
	return nil
}
