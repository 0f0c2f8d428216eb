package state

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Entity is a committed state.
type Entity struct {
	store.Meta
	ID       EntityID
	State    Data
	Revision uint64 // never reused, even after a deletion
	Updated  types.Millis
	Version  uint32 // the state version, or 0 if it is 1 or unknown
}

// Key returns the entity's id.
func (x *Entity) Key() EntityID { return x.ID }

// Fields encodes or decodes the entity.
func (x *Entity) Fields(f *store.Codec) {
	store.Str(f, 1, &x.ID)
	DataField(f, 2, &x.State)
	store.Num(f, 3, &x.Revision)
	store.Signed(f, 4, &x.Updated)
	store.Num(f, 300, &x.Version)
}

// EntityID is TYPE:KEY. A type is part of a definition's name, so it has no colon.
type EntityID string

// NewEntityID returns the id of the entity with a type and a key.
func NewEntityID(entityType, key string) EntityID {
	return EntityID(command.Join(entityType, ":", key))
}

// Split returns the entity's type and key.
func (id EntityID) Split() (entityType, key string) {
	entityType, key, _ = strings.Cut(string(id), ":")
	return entityType, key
}

// EntityType summarizes the definitions of a type's methods. It outlives them, so that the states stay masked. Its
// lists are sorted, and never changed in place.
type EntityType struct {
	Methods []string
	Masked  []string // the MaskedFields of all methods, and Retired
	// Retired has the fields that only deleted methods have masked. A field leaves this list when another method masks it.
	Retired []string
	History command.StateHistory
}

func entityTypeFields(f *store.Codec, name *string, x *EntityType) {
	store.Str(f, 1, name)
	store.Each(f, 2, &x.Methods, store.Str)
	store.Each(f, 3, &x.Masked, store.Str)
	store.Each(f, 4, &x.Retired, store.Str)
	x.History.FieldsFrom(f, 300)
}

// EntityMasks returns the masked fields of an entity type. The result is read only.
func (s *State) EntityMasks(name string) []string {
	x, _ := s.EntityTypes.Get(name)
	return x.Masked
}

// EntityTypeOf returns the entity type of a method, and "" for any other plan.
func (s *State) EntityTypeOf(p *def.Plan) string {
	if !s.Since(command.Interaction) {
		return ""
	}
	return p.Entity
}

// MethodLimitAdvice ends the rejection of a policy or a rateLimitConfig that would limit a method.
const MethodLimitAdvice = "only the entity's lock can limit the calls of a method; limit its steps instead"

// EntityOptionPath is the path of the option that makes a definition a method.
const EntityOptionPath = "tasks[0].pawl.entity"

// MethodCall is the part of an execution that only the call of a method has.
type MethodCall struct {
	Entity EntityID
	Turn   uint64 // the position in the entity's queue; 0 after the call has left it
	Holds  bool   // the call holds the lock
	Waited bool   // the call did not get the lock at once
	// State and Deletes are the change that the method has returned. It is committed if the execution completes.
	Deletes bool
	State   Data
	// Masked has the masked fields of the entity type, so that an archived call does not depend on other definitions.
	// It is nil if the method masks all of them itself.
	Masked []string
	// DeferredCancel is the reason of a cancellation that the call has not received; see flow.MustFinish.
	DeferredCancel string
	Outbox         MethodOutbox
}

func (m *MethodCall) fields(f *store.Codec) {
	store.Str(f, 1, &m.Entity)
	store.Num(f, 2, &m.Turn)
	f.Flag(3, &m.Holds)
	f.Flag(4, &m.Waited)
	f.Flag(5, &m.Deletes)
	DataField(f, 6, &m.State)
	store.Each(f, 7, &m.Masked, store.Str)
	store.Str(f, 20, &m.DeferredCancel)
	store.Num(f, 21, &m.Outbox.From)
	store.Num(f, 22, &m.Outbox.Messages)
	store.Num(f, 23, &m.Outbox.Retries)
}

// IsMethod reports whether e is the call of a method. Unlike e.Method, it includes calls that have joined no queue.
func (s *State) IsMethod(e *Execution) bool {
	return e.Function != nil && s.EntityTypeOf(s.PlanOf(e)) != ""
}

// EntityKeyOf returns the entity key in the input of a method. An integer counts as its decimal text.
func EntityKeyOf(input []byte) (string, *command.Rejection) {
	const field = "input." + def.EntityKeyField
	value, _ := expr.Get(input, def.EntityKeyField)
	key, isText := expr.Unquote(value)
	if !isText {
		key = string(value)
		if digits := strings.TrimPrefix(key, "-"); digits == "" || key == "-0" || strings.Trim(digits, "0123456789") != "" {
			return "", command.BadField(field, "is required, and must be an integer or a string of 1 to ", command.Itoa(command.MaxName), " bytes")
		}
	}
	if expr.HasReference(value) { // the worker would see another key than the lock
		return "", command.BadField(field, "must not contain a secret")
	}
	return key, command.CheckName(field, key, true)
}

// HasDeferredCancel reports whether e is a method call with a cancellation that it has not received.
func (e *Execution) HasDeferredCancel() bool { return e.Method != nil && e.Method.DeferredCancel != "" }

// MethodOutbox is the progress of a method's staged calls.
type MethodOutbox struct {
	From              uint32 // a lower bound for the ids of the staged calls that are pending, or 0 if there are none
	Messages, Retries uint32
}

// HasStagedCalls reports whether e is a method call that may have pending staged calls.
func (e *Execution) HasStagedCalls() bool { return e.Method != nil && e.Method.Outbox.From != 0 }

// IsStaged reports whether a strict method has detached e, and has not committed that call.
func (e *Execution) IsStaged() bool { return !e.Options().StagedBy.IsZero() }

// EntityQueueKey orders the calls of an entity by arrival.
type EntityQueueKey struct {
	Entity EntityID
	Turn   uint64
}

// QueuedCall is a method call that holds its entity's lock or waits for it.
type QueuedCall struct {
	Exec   types.ExecID
	Search DueKey // the timer that repeats an incomplete deadlock search or a delivery from the outbox, or zero
}

func compareEntityQueue(a, b EntityQueueKey) int {
	return cmp.Or(cmp.Compare(a.Entity, b.Entity), cmp.Compare(a.Turn, b.Turn))
}

func entityQueueFields(f *store.Codec, k *EntityQueueKey, c *QueuedCall) {
	store.Str(f, 1, &k.Entity)
	store.Num(f, 2, &k.Turn)
	command.ExecIDField(f, 3, &c.Exec)
	store.Signed(f, 4, &c.Search.At)
	store.Num(f, 5, &c.Search.Tie)
}

// EntityLeaseKey identifies a revoked lease that keeps the next call from taking an entity's lock.
type EntityLeaseKey struct {
	Entity EntityID
	Task   types.TaskID
}

func compareEntityLease(a, b EntityLeaseKey) int {
	return cmp.Or(cmp.Compare(a.Entity, b.Entity), a.Task.Compare(b.Task))
}

func entityLeaseFields(f *store.Codec, k *EntityLeaseKey, expires *DueKey) {
	store.Str(f, 1, &k.Entity)
	command.TaskIDField(f, 2, &k.Task)
	store.Signed(f, 3, &expires.At)
	store.Num(f, 4, &expires.Tie)
}

// QueueKey returns the call's key in the table EntityQueues.
func (m *MethodCall) QueueKey() EntityQueueKey { return EntityQueueKey{m.Entity, m.Turn} }

// InEntityQueue reports whether e holds the lock of an entity or waits for it.
func (e *Execution) InEntityQueue() bool { return e.Method != nil && e.Method.Turn != 0 }

// HoldsEntity reports whether e holds the lock of an entity.
func (e *Execution) HoldsEntity() bool { return e.Method != nil && e.Method.Holds }

// WaitsForEntity reports whether e waits for the lock of an entity.
func (e *Execution) WaitsForEntity() bool { return e.InEntityQueue() && !e.Method.Holds }

// QueuedAfter returns the first call of an entity whose turn is above the given one.
func (s *State) QueuedAfter(id EntityID, turn uint64) (*Execution, bool) {
	for k, c := range s.EntityQueues.From(EntityQueueKey{id, turn + 1}) {
		if k.Entity == id {
			return s.Executions.Get(c.Exec)
		}
		break
	}
	return nil, false
}

// LockHolder returns the call that holds an entity's lock, and whether there is one.
func (s *State) LockHolder(id EntityID) (*Execution, bool) {
	e, ok := s.QueuedAfter(id, 0)
	return e, ok && e.Method.Holds
}

// BlockingLease returns a revoked lease that keeps the next call from taking the lock.
func (s *State) BlockingLease(id EntityID) (task types.TaskID, expires types.Millis, ok bool) {
	for k, due := range s.EntityLeases.From(EntityLeaseKey{Entity: id}) {
		return k.Task, due.At, k.Entity == id
	}
	return types.TaskID{}, 0, false
}
