package function

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// An entity is a state with a type and a key. Its methods are functions, and each call is an execution. A call waits
// for the entity's lock, and commits the new state when it completes. The package deploy registers the methods.

// SetEntity creates an entity or replaces its state. It rejects the change while a call holds the entity's lock.
func SetEntity(s *state.State, c *command.SetEntity) (command.Result, *command.Rejection) {
	if rej := command.FirstRejection(checkEntityChange(&c.EntityTarget, s), refusePlaceholders(c, s)); rej != nil {
		return command.Result{}, rej
	}
	storeEntity(s, entityIDOf(&c.EntityTarget), state.RawData(c.State))
	return command.Result{}, nil
}

// DeleteEntity deletes the state of an entity. It rejects the change while a call holds the entity's lock.
func DeleteEntity(s *state.State, c *command.DeleteEntity) (command.Result, *command.Rejection) {
	if rej := checkEntityChange(&c.EntityTarget, s); rej != nil {
		return command.Result{}, rej
	}
	return command.Result{Repeated: !removeEntity(s, entityIDOf(&c.EntityTarget))}, nil
}

// checkEntityChange rejects a change that a running call would overwrite, or that is based on an outdated read.
func checkEntityChange(c *command.EntityTarget, s *state.State) *command.Rejection {
	switch {
	case !s.Since(command.Interaction):
		return command.FeatureInteraction.Unavailable()
	case !s.EntityTypes.Has(c.Type):
		return NoEntityType(c.Type)
	}
	if holder, ok := s.LockHolder(entityIDOf(c)); ok {
		return command.Reject(command.Conflict, "cannot change ", EntityLabel(s, entityIDOf(c)), ": execution ", holder.ID.String(),
			" holds its lock; wait for that call, or cancel it")
	}
	var revision uint64
	if x, ok := s.Entities.Get(entityIDOf(c)); ok {
		revision = x.Revision
	}
	if c.Conditional && c.Revision != revision {
		return command.Reject(command.Conflict, "cannot change ", EntityLabel(s, entityIDOf(c)), ": its revision is ", command.Itoa(int64(revision)), ", not ", command.Itoa(int64(c.Revision)))
	}
	return nil
}

// refusePlaceholders rejects a state that was copied from a read, and would replace hidden values with ***.
func refusePlaceholders(c *command.SetEntity, s *state.State) *command.Rejection {
	if !bytes.Contains(c.State, []byte("***")) {
		return nil
	}
	if rej := CheckPlaceholders(c.State, s.EntityMasks(c.Type)); rej != nil {
		return rej
	}
	if x, ok := s.Entities.Get(entityIDOf(&c.EntityTarget)); ok && expr.HasEncrypted(x.State.Bytes()) {
		return command.BadField("state", `contains the placeholder "***", which hides a secret in the current state; provide the real value`)
	}
	return nil
}

// CheckPlaceholders rejects a state in which a masked field, at any depth, has the value "***".
func CheckPlaceholders(state []byte, masked []string) *command.Rejection {
	state = command.ComparablePayload(state)
	for _, name := range masked {
		if bytes.Contains(state, append(expr.AppendString(nil, name), `:"***"`...)) {
			return command.BadField("state", "the masked field ", command.Quote(command.Truncate(name)), ` has the placeholder "***"; provide its real value`)
		}
	}
	return nil
}

func storeEntity(s *state.State, id state.EntityID, value state.Data) {
	x, ok := s.Entities.Get(id)
	if ok {
		x = s.Entities.Mut(x)
	} else {
		x = s.Entities.Insert(&state.Entity{ID: id})
	}
	s.NextTie++
	build.UpdateEntityVersion(s, x, value.Bytes())
	x.State, x.Revision, x.Updated = value, s.NextTie, s.Now
}

func removeEntity(s *state.State, id state.EntityID) (existed bool) {
	x, ok := s.Entities.Get(id)
	if ok {
		if x.Version != 0 {
			x = s.Entities.Mut(x)
			build.UpdateEntityVersion(s, x, nil)
		}
		s.Entities.Remove(x)
	}
	return ok
}

func entityIDOf(c *command.EntityTarget) state.EntityID { return state.NewEntityID(c.Type, c.Key) }

// EntityLabel names an entity in a message.
func EntityLabel(s *state.State, id state.EntityID) string {
	entityType, key := id.Split()
	if slices.Contains(s.EntityMasks(entityType), def.EntityKeyField) {
		key = "***"
	}
	return command.Join("entity ", command.TruncateTo(entityType, 80), " ", command.Quote(command.TruncateTo(key, 80)))
}

// NoEntityType returns the rejection for an entity type that is not registered.
func NoEntityType(name string) *command.Rejection {
	return state.NotFound("entity type ", command.Quote(command.Truncate(name)), " not found; `pawl entity list` shows the registered types")
}
