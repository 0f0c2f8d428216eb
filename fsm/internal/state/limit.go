package state

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limit counts the leases or the executions of one LimitKey. Task types, rateLimitConfig and policies all use it.
// The rule is not part of the row: it is read from its document at each use, so a change applies at once.
type Limit struct {
	store.Meta
	Name     LimitKey
	Inflight uint32    // leased or awaited tasks, or executions that hold a permit
	Waiting  uint32    // ready tasks; only for LimitOfTasks and dispatch.LimitOfFunctions
	Grants   []Granted // the most recent leases or starts, ascending, while the rule has a rate
	// Due is armed for the time at which waiting work gets a permit, or at which an unused row expires.
	Due       DueKey
	Lanes     []QueueID    // the queues with a lane for the task type; never changed in place
	Queue     QueueID      // the queue of the last lease, while the task type has a rate
	Waitlists []Waitlist   // one for each lane in which tasks wait at this limit
	State     *KeyState    // nil unless the key had a failure, a pause, a hold or a burst of starts
	SearchAt  types.Millis // the time of the next search for a deadlock, or 0
	// Yielded lists the laneGroups that leave the free permits to other queues until YieldUntil; see fsm/internal/dispatch/limit_order.go.
	// It is never changed in place.
	Yielded    []uint64
	YieldUntil types.Millis
	// Blocked means that the limit held ready tasks at the end of the last entry. UnblockedAt is when that last ended.
	Blocked     bool
	UnblockedAt types.Millis
	// Served lists the queues that got a lease while other tasks waited, the most recent one last. It is never changed in place.
	Served []QueueID
}

// Key returns the limit's key.
func (l *Limit) Key() LimitKey { return l.Name }

// Fields encodes or decodes the limit.
func (l *Limit) Fields(f *store.Codec) {
	store.Str(f, 1, &l.Name)
	store.Num(f, 2, &l.Inflight)
	store.List(f, 3, &l.Grants, (*Granted).fields)
	store.Signed(f, 4, &l.Due.At)
	store.Num(f, 5, &l.Due.Tie)
	store.Each(f, 6, &l.Lanes, store.Num)
	store.Num(f, 7, &l.Queue)
	store.Num(f, 8, &l.Waiting)
	store.List(f, 9, &l.Waitlists, (*Waitlist).fields)
	store.Optional(f, 10, &l.State, (*KeyState).fields)
	store.Each(f, 11, &l.Yielded, store.Num)
	store.Signed(f, 12, &l.YieldUntil)
	f.Flag(13, &l.Blocked)
	store.Signed(f, 14, &l.UnblockedAt)
	store.Each(f, 15, &l.Served, store.Num)
	store.Signed(f, 30, &l.SearchAt)
}

// detach gives a copy of a limit its own waitlists.
func (l *Limit) detach() { l.Waitlists = slices.Clone(l.Waitlists) }

// LimitKey identifies a limit. It is stored. Its first byte gives its kind: the key of a task type is the type's
// name, and the other kinds start with a byte that UTF-8 never uses.
type LimitKey string

func compareLimits(a, b LimitKey) int { return strings.Compare(string(a), string(b)) }

// LimitKind identifies the document that holds the rule of a limit.
type LimitKind uint8

const (
	LimitOfType     LimitKind = 0    // leases of a task type
	limitOfLoan     LimitKind = 0xfb // descendants that share one permit; it has only rows in the parked table
	LimitOfStarts   LimitKind = 0xfc // executions of one key of a policy
	LimitOfTasks    LimitKind = 0xfd // leases of one key of a policy
	LimitOfWorkflow LimitKind = 0xff // executions of one key of a definition's rateLimitConfig
)

// WorkflowLimit returns the limit for one key of a definition's rateLimitConfig.
func WorkflowLimit(definition, key string) LimitKey {
	return LimitKey(command.Join("\xff", definition, ":", key))
}

// Kind returns the kind of the limit.
func (k LimitKey) Kind() LimitKind {
	if k == "" || k[0] < byte(limitOfLoan) {
		return LimitOfType
	}
	return LimitKind(k[0])
}

// OfPolicy reports whether a policy holds the limit's rule.
func (k LimitKey) OfPolicy() bool { return k.Kind() == LimitOfTasks || k.Kind() == LimitOfStarts }

// CountsExecutions reports whether the limit counts executions instead of leases.
func (k LimitKey) CountsExecutions() bool {
	return k.Kind() == LimitOfStarts || k.Kind() == LimitOfWorkflow
}

// HasPrefix reports whether k starts with prefix.
func (k LimitKey) HasPrefix(prefix LimitKey) bool {
	return strings.HasPrefix(string(k), string(prefix))
}

// Split returns the name and the key of a policy's limit.
func (k LimitKey) Split() (policy, key string) {
	policy, key, _ = strings.Cut(string(k[1:]), "\x00")
	return policy, strings.TrimPrefix(key, HashedMark)
}

// String returns the limit in the form that messages use.
func (k LimitKey) String() string {
	switch k.Kind() {
	case LimitOfType:
		return string(k)
	case LimitOfWorkflow:
		return string(k[1:])
	}
	policy, key := k.Split()
	return command.Join("policy ", policy, ", key ", command.Quote(key))
}

// TaskLimits lists the policy limits that a ready or running task counts against. The task stores the list, so
// that it releases exactly the permits that it took, even if a policy has changed since. It is empty for a task
// without a policy.
//
// The encoding is the revision of the type's scope in four bytes. Each limit follows as one byte of flags, two bytes
// of length and its key. The fair limit comes first, and limits without a key come last.
type TaskLimits string

// The flags of one limit in TaskLimits.
const (
	FlagKeyed = 1 << iota
	FlagFair
	FlagFailsFast
)

// Revision returns the Scope.Revision for which the list was computed, or 0 for an empty list.
func (l TaskLimits) Revision() uint32 {
	if l == "" {
		return 0
	}
	return uint32(l[0])<<24 | uint32(l[1])<<16 | uint32(l[2])<<8 | uint32(l[3])
}

// HasKey reports whether the list has a limit with a key.
func (l TaskLimits) HasKey() bool { return l != "" && l[4]&FlagKeyed != 0 }

// Limits returns the policy limits of a task.
func (t *Task) Limits() TaskLimits {
	if t.Rare == nil {
		return ""
	}
	return t.Rare.Limits
}

const (
	// HashedMark precedes a hashed key in a LimitKey. It is not valid UTF-8, so no payload can produce such a key.
	HashedMark   = "\xff"
	hashedPrefix = "hashed:"
	hashedBytes  = 16
)

// HashKey returns the form of a key that listings show after an erasure, and that the audit log records.
func HashKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return command.Join(hashedPrefix, hex.EncodeToString(sum[:hashedBytes]))
}

// IsHashedKey reports whether a key has the length and the prefix of a result of HashKey.
func IsHashedKey(key string) bool {
	return len(key) == len(hashedPrefix)+2*hashedBytes && strings.HasPrefix(key, hashedPrefix)
}

// Granted is leases of a type that were given at one time, or within one slice.
type Granted struct {
	At types.Millis
	N  uint32 // leases, or units if the rate has a cost
	// ReservedFrom is the time of the first reservation in it, or 0. It keeps an expired reservation from refunding a later one.
	ReservedFrom types.Millis
}

func (g *Granted) fields(f *store.Codec) {
	store.Signed(f, 1, &g.At)
	store.Num(f, 2, &g.N)
	store.Signed(f, 90, &g.ReservedFrom)
}

// Reservation records the units that the latest lease of an open task has added to a window. The task stores it,
// because the policy may change before the task completes.
type Reservation struct {
	Limit LimitKey
	At    types.Millis
	Units uint32
	// Renewable means that the worker has postponed the task. The next lease replaces the reservation, so a task that
	// polls does not use up the budget.
	Renewable bool
}

func (x *Reservation) fields(f *store.Codec) {
	store.Str(f, 1, &x.Limit)
	store.Signed(f, 2, &x.At)
	store.Num(f, 3, &x.Units)
	f.Flag(4, &x.Renewable)
}

// Reservations returns the task's reservations. The result is read only.
func (t *Task) Reservations() []Reservation {
	if t.Rare == nil || t.Rare.reservations == nil {
		return nil
	}
	return *t.Rare.reservations
}

func (r *RareState) reservationFields(f *store.Codec) {
	if r.reservations == nil && f.Has(99) {
		r.reservations = new([]Reservation)
	}
	if r.reservations != nil {
		store.List(f, 99, r.reservations, (*Reservation).fields)
	}
}

// SetReservations replaces the reservations of a task that the caller may change.
func (t *Task) SetReservations(list []Reservation) {
	if len(list) > 0 {
		t.ChangeRare(func(r *RareState) { r.reservations = new(list) })
	} else if len(t.Reservations()) > 0 {
		t.ChangeRare(func(r *RareState) { r.reservations = nil })
	}
}

// PostponeReservations makes the reservations of a task renewable.
func (t *Task) PostponeReservations() {
	list := slices.Clone(t.Reservations())
	for i := range list {
		list[i].Renewable = true
	}
	t.SetReservations(list)
}
