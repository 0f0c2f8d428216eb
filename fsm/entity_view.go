package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// maxListedWaiters limits EntityInfo.Waiting.
const maxListedWaiters = 100

// EntityTypeInfo describes an entity type.
type EntityTypeInfo struct {
	Name    string
	Methods []string // sorted and read only
	Count   int      // of stored states
}

// EntityInfo describes an entity and its open calls.
type EntityInfo struct {
	Type, Key    string
	State        MaskedJSON // masked and read only; nil if no state is stored
	Revision     uint64
	Updated      Millis
	Running      *EntityCallInfo
	Waiting      []EntityCallInfo // the first calls; empty in lists
	WaitingCount int
}

// EntityCallInfo describes a call in an entity's queue.
type EntityCallInfo struct {
	Exec    ExecID
	Method  string
	Created Millis
}

// EntityTypes returns the types that have methods or states, ordered by name.
//
//go:noinline
func (v View) EntityTypes() iter.Seq[EntityTypeInfo] {
	return func(yield func(EntityTypeInfo) bool) {
		s := stateOf(v)
		for name, x := range s.entityTypes.All() {
			count := s.entities.Rank(newEntityID(name, "\xff")) - s.entities.Rank(newEntityID(name, "")) // UTF-8 has no byte 0xff
			if count+len(x.methods) > 0 && !yield(EntityTypeInfo{Name: name, Methods: x.methods, Count: count}) {
				return
			}
		}
	}
}

// Entity returns an entity, even if it has no state. It rejects an unknown type and an invalid key.
func (v View) Entity(entityType, key string) (EntityInfo, *Rejection) {
	s, id := stateOf(v), newEntityID(entityType, key)
	if rej := first(v.checkEntityType(entityType), checkName("key", key, true)); rej != nil {
		return EntityInfo{}, rej
	}
	x, _ := s.entities.Get(id)
	info := v.entityInfo(id, x)
	for e, ok := s.queuedAfter(id, 0); ok && len(info.Waiting) < maxListedWaiters; e, ok = s.queuedAfter(id, e.method.turn) {
		if !e.method.holds {
			info.Waiting = append(info.Waiting, *v.entityCall(e))
		}
	}
	return info, nil
}

// Entities returns the stored entities of a type whose keys have a prefix, in order, starting at the key from.
// It rejects an unknown type.
//
//go:noinline
func (v View) Entities(entityType, prefix, from string) (iter.Seq[EntityInfo], *Rejection) {
	return func(yield func(EntityInfo) bool) {
		idPrefix := string(newEntityID(entityType, prefix))
		for id, x := range stateOf(v).entities.From(newEntityID(entityType, max(prefix, from))) {
			if !strings.HasPrefix(string(id), idPrefix) || !yield(v.entityInfo(id, x)) {
				return
			}
		}
	}, v.checkEntityType(entityType)
}

func (v View) checkEntityType(name string) *Rejection {
	if stateOf(v).entityTypes.Has(name) {
		return nil
	}
	return first(checkName("type", name, true), noEntityType(name))
}

// entityInfo describes an entity. x is nil if it has no state.
func (v View) entityInfo(id entityID, x *entity) EntityInfo {
	info := EntityInfo{WaitingCount: stateOf(v).entityQueueLength(id)}
	if info.Type, info.Key = id.split(); x != nil {
		info.State, info.Revision, info.Updated = maskedBy(x.state.bytes(), stateOf(v).entityMasks(info.Type)), x.revision, x.updated
	}
	if holder, ok := stateOf(v).lockHolder(id); ok {
		info.Running = v.entityCall(holder)
		info.WaitingCount--
	}
	return info
}

func (v View) entityCall(e *execution) *EntityCallInfo {
	p := stateOf(v).planOf(e)
	method, _ := def.MethodName(p.Entity, p.Name)
	return &EntityCallInfo{Exec: e.id, Method: method, Created: e.created}
}

// exportedOutput returns the output of a task for another execution, such as a failure workflow.
func (s *State) exportedOutput(e *execution, t *task) Data {
	if e.method == nil || t.ref != def.EntityRef {
		return t.output
	}
	return raw(maskedBy(t.output.bytes(), s.maskedFields(e)))
}

// calledEntity returns the entity type and key of a method's execution as readers see them, or empty strings.
func (s *State) calledEntity(e *execution) (entityType, key string) {
	if e.method != nil {
		_, key = e.method.entity.split()
	} else if s.isMethod(e) && e.options().delayed {
		key = s.keyScope(s.planOf(e), e.input.bytes())
	}
	if key != "" && slices.Contains(s.maskedFields(e), def.EntityKeyField) {
		key = "***"
	}
	return s.planOf(e).Entity, key
}

// entityLabel names an entity in a message.
func (s *State) entityLabel(id entityID) string {
	entityType, key := id.split()
	if slices.Contains(s.entityMasks(entityType), def.EntityKeyField) {
		key = "***"
	}
	return join("entity ", cutAt(entityType, 80), " ", quote(cutAt(key, 80)))
}

// entityLock explains a call that waits for the lock of its entity.
func (x *explainer) entityLock(e *execution) {
	s, id := x.s, e.method.entity
	r := Reason{Kind: WhyEntity, Count: s.queuedBefore(e.method.queueKey())}
	var cause string
	if holder, ok := s.lockHolder(id); ok {
		r.Of, cause = []TaskID{{Exec: holder.id}}, join("Execution ", holder.id.String(), onBuild(holder), " holds the lock", s.holderStatus(holder), ".")
	} else {
		task, expires, _ := s.blockingLease(id)
		r.Of = []TaskID{task}
		cause = join("A worker may still be running task ", task.String(), " of an earlier call. The lock is released when the worker reports, or in ",
			spanText(max(0, expires-s.now)), ".")
	}
	r.Text = join("The call waits for ", s.entityLabel(id), ". ", cause, " ", plural(r.Count, "call is", "calls are"), " ahead of this one.")
	x.add(r)
}

func (s *State) holderStatus(holder *execution) string {
	switch _, stalled := s.stalledTask(holder); {
	case holder.status == Paused:
		return " and is paused; resume or terminate it"
	case s.parkedCallCount(holder) > 0:
		return " and has a parked call; see `pawl task parked list`"
	case stalled:
		return " and is stalled; fix its code, or cancel it with --force"
	case holder.status.Terminal() && holder.hasStagedCalls():
		return " until its detached calls are delivered or discarded"
	case holder.compensating():
		return " and is compensating"
	}
	return ""
}
