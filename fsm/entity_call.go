package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// methodCall is the part of an execution that only the call of a method has.
type methodCall struct {
	entity entityID
	turn   uint64 // the position in the entity's queue; 0 after the call has left it
	holds  bool   // the call holds the lock
	waited bool   // the call did not get the lock at once
	// state and deletes are the change that the method has returned. It is committed if the execution completes.
	deletes bool
	state   Data
	// masked has the masked fields of the entity type, so that an archived call does not depend on other definitions.
	// It is nil if the method masks all of them itself.
	masked []string
	// deferredCancel is the reason of a cancellation that the call has not received; see mustFinish.
	deferredCancel string
	outbox         methodOutbox
}

func (m *methodCall) fields(f *store.Codec) {
	store.Str(f, 1, &m.entity)
	store.Num(f, 2, &m.turn)
	f.Flag(3, &m.holds)
	f.Flag(4, &m.waited)
	f.Flag(5, &m.deletes)
	data(f, 6, &m.state)
	store.Each(f, 7, &m.masked, store.Str)
	store.Str(f, 20, &m.deferredCancel)
	store.Num(f, 21, &m.outbox.from)
	store.Num(f, 22, &m.outbox.messages)
	store.Num(f, 23, &m.outbox.retries)
}

// isMethod reports whether e is the call of a method. Unlike e.method, it includes calls that have joined no queue.
func (s *State) isMethod(e *execution) bool {
	return e.function != nil && s.entityTypeOf(s.planOf(e)) != ""
}

// entityKeyOf returns the entity key in the input of a method. An integer counts as its decimal text.
func entityKeyOf(input []byte) (string, *Rejection) {
	const field = "input." + def.EntityKeyField
	value, _ := expr.Get(input, def.EntityKeyField)
	key, isText := expr.Unquote(value)
	if !isText {
		key = string(value)
		if digits := strings.TrimPrefix(key, "-"); digits == "" || key == "-0" || strings.Trim(digits, "0123456789") != "" {
			return "", badField(field, "is required, and must be an integer or a string of 1 to ", itoa(MaxName), " bytes")
		}
	}
	if expr.HasReference(value) { // the worker would see another key than the lock
		return "", badField(field, "must not contain a secret")
	}
	return key, checkName(field, key, true)
}

// refuseMethodStart rejects a client's call of a method if its key is invalid or its entity's queue is full.
func (s *State) refuseMethodStart(p *def.Plan, input []byte) *Rejection {
	if s.entityTypeOf(p) == "" {
		return nil
	}
	key, rej := entityKeyOf(input)
	if id := newEntityID(p.Entity, key); rej == nil && s.entityQueues.Len() > MaxEntityWaiters && s.entityQueueLength(id) > MaxEntityWaiters {
		rej = reject(Exhausted, itoa(MaxEntityWaiters), " calls are waiting for ", s.entityLabel(id), "; try again later")
		rej.RetryAfter = fullEntityRetry
	}
	return rej
}

// beginMethod makes the first task of a call, or a placeholder if the call must wait for the lock.
func (s *State) beginMethod(r *run) {
	switch rej := s.joinEntityQueue(r.e); {
	case rej != nil:
		s.failMethod(r, "BadRequest", rej.Message)
	case r.e.method.holds:
		s.pinRound(r)
		s.make(r, nodeRef{node: r.p.First}, 0, 0)
		s.recordEntityState(r)
	default:
		s.parkFirst(r)
		s.awaitEntity(r.e)
	}
}

// failMethod fails a call that has not begun.
func (s *State) failMethod(r *run, errorType, message string) {
	failure := methodFailure(errorType, message)
	output := raw(failure.output)
	s.noteRefusal(r.e.id)
	s.end(r, Failed, failure.reason, ending{output: &output, fixed: true})
}

func methodFailure(errorType, message string) report {
	b := expr.AppendString([]byte(`{"error":{"type":`), errorType)
	b = expr.AppendString(append(b, `,"message":`...), message)
	return report{status: TaskStatusFailedTerminal, reason: join(errorType, ": ", message), output: append(b, "}}"...)}
}

// recordEntityState records the committed state as the first call of a method. It ignores other executions.
func (s *State) recordEntityState(r *run) {
	m := r.e.method
	if m == nil || r.stop {
		return
	}
	t, _ := s.newCall(r, callInfo{kind: def.CallValue, name: def.EntityRef}, def.EntityRef, callOrigin{})
	if x, ok := s.entities.Get(m.entity); ok {
		t.output = x.state
	}
	s.spend(t.output.size() / payloadUnit)
	s.completeImmediate(r, t, def.CallValue)
	r.e.bulky = r.e.bulky || t.output.size() > largePayload
	r.e.function.pinned = true // no protocol 1 worker supports entities
	if masked := s.entityMasks(r.p.Entity); !containsAll(r.p.Masked, masked) {
		m.masked = masked
	}
}

func containsAll(list, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(list, name) })
}

// recordedEntityState returns the state with which a call has begun, or nil.
func (s *State) recordedEntityState(e *execution) []byte {
	if e.method != nil {
		if t, ok := s.latestOf(e, def.EntityRef); ok {
			return t.output.bytes()
		}
	}
	return nil
}

// completeMethodLease adds the state and the queue of the next call to the lease of a method.
func (s *State) completeMethodLease(e *execution, l *Leased) {
	if next, ok := s.queuedAfter(e.method.entity, e.method.turn); ok {
		l.Hints = s.hints(next, s.planOf(next).Reach)
	} else if e.method.waited { // the key is contended, so another call may be about to commit
		l.Hints = []Queue{l.Queue}
	}
	if l.Replay {
		return
	}
	if l.EntityState = s.recordedEntityState(e); expr.HasEncrypted(l.EntityState) { // a read of the calls decrypts it
		l.EntityState, l.Replay = nil, true
	}
}

func (c *AdvanceFunction) changesEntity() bool { return len(c.EntityState) > 0 || c.DeleteEntity }

func (c *AdvanceFunction) validateEntity() *Rejection {
	switch {
	case c.changesEntity() && c.Then != ThenReturn:
		return badField("entity_state", "is allowed only when the function returns")
	case len(c.EntityState) > 0 && c.DeleteEntity:
		return badField("entity_state", "cannot be combined with delete_entity")
	}
	return checkObject("entity_state", c.EntityState)
}

// stageEntityChange keeps the change that a method returns until its execution ends. If the method may not end in this
// way, it returns the failure instead.
func (e *execution) stageEntityChange(c *AdvanceFunction) (failure report, failed bool) {
	switch {
	case e.method == nil:
	case c.Then == ThenContinue:
		return methodFailure("Unsupported", "a method cannot continue with new input; detach another call instead"), true
	case len(c.EntityState) > MaxEntityState:
		return methodFailure("TooLarge", tooLarge("entity's state", len(c.EntityState), MaxEntityState).Message), true
	default:
		e.method.state, e.method.deletes = raw(c.EntityState), c.DeleteEntity
	}
	return report{}, false
}

// endMethod commits or discards the change of a call that has just ended. A holder keeps the lock until its cleanup
// has revoked the leases of its steps, and its outbox is empty.
func (s *State) endMethod(e *execution) {
	m := e.method
	switch {
	case m == nil:
		return
	case !m.holds:
		s.leaveEntityQueue(e)
	case e.status != Completed:
	case m.deletes:
		s.removeEntity(m.entity)
	case m.state.kind != dataNone:
		s.storeEntity(m.entity, m.state)
	}
	m.state, m.deletes, m.deferredCancel = Data{}, false, ""
	s.flushOutboxSoon(e)
}

// refuseMethodRepair rejects an operation that would replay a finished call on its outdated state.
func (s *State) refuseMethodRepair(e *execution, operation string) *Rejection {
	if !s.isMethod(e) {
		return nil
	}
	return reject(Conflict, "cannot ", operation, " execution ", e.id.String(), ": it is a call of an entity's method, and the state may have changed since; ",
		"call the method again, or use `pawl execution restart`")
}

// refuseMethodUpgrade rejects an upgrade that would move a call to another entity, or separate it from its entity.
func (s *State) refuseMethodUpgrade(e *execution, d *definition, input []byte) *Rejection {
	if p, _ := s.plans.Get(d.plan); s.entityTypeOf(p.compiled) != s.entityTypeOf(s.planOf(e)) {
		return reject(Conflict, "cannot upgrade execution ", e.id.String(), ": only one of the two versions is a method of an entity")
	}
	if len(input) == 0 || !s.isMethod(e) {
		return nil
	}
	old, _ := entityKeyOf(e.input.bytes())
	if key, _ := entityKeyOf(input); key != old {
		return badField("input."+def.EntityKeyField, "must keep its value, because a call cannot move to another entity")
	}
	return nil
}
