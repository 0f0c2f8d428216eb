package view

import (
	"iter"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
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
	State        state.MaskedJSON // masked and read only; nil if no state is stored
	Revision     uint64
	Updated      types.Millis
	Running      *EntityCallInfo
	Waiting      []EntityCallInfo // the first calls; empty in lists
	WaitingCount int
}

// EntityCallInfo describes a call in an entity's queue.
type EntityCallInfo struct {
	Exec    types.ExecID
	Method  string
	Created types.Millis
}

// EntityTypes returns the types that have methods or states, ordered by name.
//
//go:noinline
func (v View) EntityTypes() iter.Seq[EntityTypeInfo] {
	return func(yield func(EntityTypeInfo) bool) {
		s := StateOf(v)
		for name, x := range s.EntityTypes.All() {
			count := s.Entities.Rank(state.NewEntityID(name, "\xff")) - s.Entities.Rank(state.NewEntityID(name, "")) // UTF-8 has no byte 0xff
			if count+len(x.Methods) > 0 && !yield(EntityTypeInfo{Name: name, Methods: x.Methods, Count: count}) {
				return
			}
		}
	}
}

// Entity returns an entity, even if it has no state. It rejects an unknown type and an invalid key.
func (v View) Entity(entityType, key string) (EntityInfo, *command.Rejection) {
	s, id := StateOf(v), state.NewEntityID(entityType, key)
	if rej := command.FirstRejection(v.checkEntityType(entityType), command.CheckName("key", key, true)); rej != nil {
		return EntityInfo{}, rej
	}
	x, _ := s.Entities.Get(id)
	info := v.entityInfo(id, x)
	for e, ok := s.QueuedAfter(id, 0); ok && len(info.Waiting) < maxListedWaiters; e, ok = s.QueuedAfter(id, e.Method.Turn) {
		if !e.Method.Holds {
			info.Waiting = append(info.Waiting, *v.entityCall(e))
		}
	}
	return info, nil
}

// Entities returns the stored entities of a type whose keys have a prefix, in order, starting at the key from.
// It rejects an unknown type.
//
//go:noinline
func (v View) Entities(entityType, prefix, from string) (iter.Seq[EntityInfo], *command.Rejection) {
	return func(yield func(EntityInfo) bool) {
		idPrefix := string(state.NewEntityID(entityType, prefix))
		for id, x := range StateOf(v).Entities.From(state.NewEntityID(entityType, max(prefix, from))) {
			if !strings.HasPrefix(string(id), idPrefix) || !yield(v.entityInfo(id, x)) {
				return
			}
		}
	}, v.checkEntityType(entityType)
}

func (v View) checkEntityType(name string) *command.Rejection {
	if StateOf(v).EntityTypes.Has(name) {
		return nil
	}
	return command.FirstRejection(command.CheckName("type", name, true), function.NoEntityType(name))
}

// entityInfo describes an entity. x is nil if it has no state.
func (v View) entityInfo(id state.EntityID, x *state.Entity) EntityInfo {
	info := EntityInfo{WaitingCount: function.EntityQueueLength(StateOf(v), id)}
	if info.Type, info.Key = id.Split(); x != nil {
		info.State, info.Revision, info.Updated = state.MaskedBy(x.State.Bytes(), StateOf(v).EntityMasks(info.Type)), x.Revision, x.Updated
	}
	if holder, ok := StateOf(v).LockHolder(id); ok {
		info.Running = v.entityCall(holder)
		info.WaitingCount--
	}
	return info
}

func (v View) entityCall(e *state.Execution) *EntityCallInfo {
	p := StateOf(v).PlanOf(e)
	method, _ := def.MethodName(p.Entity, p.Name)
	return &EntityCallInfo{Exec: e.ID, Method: method, Created: e.Created}
}

// calledEntity returns the entity type and key of a method's execution as readers see them, or empty strings.
func calledEntity(s *state.State, e *state.Execution) (entityType, key string) {
	if e.Method != nil {
		_, key = e.Method.Entity.Split()
	} else if s.IsMethod(e) && e.Options().Delayed {
		key = s.KeyScope(s.PlanOf(e), e.Input.Bytes())
	}
	if key != "" && slices.Contains(s.MaskedFields(e), def.EntityKeyField) {
		key = "***"
	}
	return s.PlanOf(e).Entity, key
}
