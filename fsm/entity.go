package fsm

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// An entity is a state with a type and a key. Its methods are functions, and each call is an execution. The related
// files are:
//
//	entity_type.go      the registration of methods
//	entity_call.go      how a call reads and commits the state
//	entity_lock.go      the queue that runs one call at a time
//	entity_deadlock.go  cycles of locks
//	entity_view.go      reads and explanations

// MaxEntityState limits the size of a state in bytes, because each call stores a copy.
const MaxEntityState = 256 << 10

// entityID is TYPE:KEY. A type is part of a definition's name, so it has no colon.
type entityID string

func newEntityID(entityType, key string) entityID { return entityID(join(entityType, ":", key)) }

func (id entityID) split() (entityType, key string) {
	entityType, key, _ = strings.Cut(string(id), ":")
	return entityType, key
}

// entity is a committed state.
type entity struct {
	store.Meta
	id       entityID
	state    Data
	revision uint64 // never reused, even after a deletion
	updated  Millis
}

func (x *entity) Key() entityID { return x.id }
func (x *entity) Fields(f *store.Codec) {
	store.Str(f, 1, &x.id)
	data(f, 2, &x.state)
	store.Num(f, 3, &x.revision)
	store.Signed(f, 4, &x.updated)
}

// entityTables holds the tables of entities.
type entityTables struct {
	entities     entityTable
	entityTypes  entityTypeTable
	entityQueues entityQueueTable
	entityLeases entityLeaseTable
}

func (t *entityTables) enterEntities(set *store.Set) {
	store.AddRecords(set, 115, &t.entities.Records, cmp.Compare)
	store.AddRows(set, 116, &t.entityTypes.Rows, cmp.Compare, entityTypeFields)
	store.AddRows(set, 117, &t.entityQueues.Rows, compareEntityQueue, entityQueueFields)
	store.AddRows(set, 118, &t.entityLeases.Rows, compareEntityLease, entityLeaseFields)
}

// entityPacker spills a state as soon as it is idle, because states are never archived.
func entityPacker(p store.Packing) *store.Packer[*entity] {
	packer := packerOf(p, (*entity).payloads)
	packer.Cold = func(x *entity) bool { return x.state.size() > p.Small/2 }
	return packer
}

func (s *State) storeEntity(id entityID, state Data) {
	x, ok := s.entities.Get(id)
	if ok {
		x = s.entities.Mut(x)
	} else {
		x = s.entities.Insert(&entity{id: id})
	}
	s.nextTie++
	x.state, x.revision, x.updated = state, s.nextTie, s.now
}

func (s *State) removeEntity(id entityID) (existed bool) {
	x, ok := s.entities.Get(id)
	if ok {
		s.entities.Remove(x)
	}
	return ok
}

// EntityTarget selects the entity that an operator changes.
type EntityTarget struct {
	Type, Key string
	// If Conditional is set, the entity must have Revision. An entity without a state has revision 0.
	Conditional bool
	Revision    uint64
}

func (c *EntityTarget) id() entityID        { return newEntityID(c.Type, c.Key) }
func (c *EntityTarget) auditTarget() string { return join(c.Type, " ", c.Key) }

func (c *EntityTarget) fields(f *store.Codec) {
	store.Str(f, 1, &c.Type)
	store.Str(f, 2, &c.Key)
	f.Flag(3, &c.Conditional)
	store.Num(f, 4, &c.Revision)
}

func (c *EntityTarget) validate() *Rejection {
	return first(checkName("type", c.Type, true), checkName("key", c.Key, true))
}

// check rejects a change that a running call would overwrite, or that is based on an outdated read.
func (c *EntityTarget) check(s *State) *Rejection {
	switch {
	case !s.since(Interaction):
		return featureInteraction.Unavailable()
	case !s.entityTypes.Has(c.Type):
		return noEntityType(c.Type)
	}
	if holder, ok := s.lockHolder(c.id()); ok {
		return reject(Conflict, "cannot change ", s.entityLabel(c.id()), ": execution ", holder.id.String(),
			" holds its lock; wait for that call, or cancel it")
	}
	var revision uint64
	if x, ok := s.entities.Get(c.id()); ok {
		revision = x.revision
	}
	if c.Conditional && c.Revision != revision {
		return reject(Conflict, "cannot change ", s.entityLabel(c.id()), ": its revision is ", itoa(int64(revision)), ", not ", itoa(int64(c.Revision)))
	}
	return nil
}

// SetEntity replaces the state of an entity. It is rejected while a call holds the lock.
type SetEntity struct {
	EntityTarget
	State []byte // JSON object
}

func (c *SetEntity) payloads() payloadRefs { return payloadRefs{first: &c.State} }

func (c *SetEntity) fields(f *store.Codec) {
	c.EntityTarget.fields(f)
	f.Bytes(5, &c.State)
}

func (c *SetEntity) validate() *Rejection {
	switch {
	case len(c.State) == 0:
		return badField("state", "must be a JSON object")
	case len(c.State) > MaxEntityState:
		return tooLarge("state", len(c.State), MaxEntityState)
	}
	return first(c.EntityTarget.validate(), checkObject("state", c.State))
}

func (s *State) doSetEntity(c *SetEntity) (Result, *Rejection) {
	if rej := first(c.check(s), c.refusePlaceholders(s)); rej != nil {
		return Result{}, rej
	}
	s.storeEntity(c.id(), raw(c.State))
	return Result{}, nil
}

// refusePlaceholders rejects a state that was copied from a read, and would replace hidden values with ***.
func (c *SetEntity) refusePlaceholders(s *State) *Rejection {
	if !bytes.Contains(c.State, []byte("***")) {
		return nil
	}
	if rej := CheckPlaceholders(c.State, s.entityMasks(c.Type)); rej != nil {
		return rej
	}
	if x, ok := s.entities.Get(c.id()); ok && expr.HasEncrypted(x.state.bytes()) {
		return badField("state", `contains the placeholder "***", which hides a secret in the current state; provide the real value`)
	}
	return nil
}

// CheckPlaceholders rejects a state in which a masked field, at any depth, has the value "***".
func CheckPlaceholders(state []byte, masked []string) *Rejection {
	state = alike(state)
	for _, name := range masked {
		if bytes.Contains(state, append(expr.AppendString(nil, name), `:"***"`...)) {
			return badField("state", "the masked field ", quote(cut(name)), ` has the placeholder "***"; provide its real value`)
		}
	}
	return nil
}

// DeleteEntity deletes the state of an entity. It is rejected while a call holds the lock. Result.Repeated means that
// there was no state.
type DeleteEntity struct{ EntityTarget }

func (s *State) doDeleteEntity(c *DeleteEntity) (Result, *Rejection) {
	if rej := c.check(s); rej != nil {
		return Result{}, rej
	}
	return Result{Repeated: !s.removeEntity(c.id())}, nil
}
