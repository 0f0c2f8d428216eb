package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Layout of an id, from the highest bit: counter 48, version 4 (always 8), namespace 12, variant 2 (binary 10), incarnation
// 6, ordinal 20, kind 4, serial 32. The text form is therefore a valid version 8 UUID. Only this file and package types
// may take one apart. The counter is the log index plus the offset of the cluster's seed; see SeedIDs.
const (
	MaxIDIndex   = 1<<48 - 1
	maxIDOrdinal = 1<<20 - 1
)

// NewExecID makes the id of the ordinal-th execution that the entry at index makes.
func NewExecID(index uint64, incarnation uint8, ordinal uint32) types.ExecID {
	if index > MaxIDIndex || ordinal > maxIDOrdinal || incarnation > command.MaxIncarnation {
		panic("fsm: id field out of range")
	}
	return types.NewExecID(index, incarnation, ordinal)
}

// IDCounter returns the counter field of an id.
func IDCounter(id types.ExecID) uint64 { return id.Hi >> 16 }

// Kinds in ids; that of executions and tasks is 0.
const (
	KindScheduleRun = 2
	kindMessage     = 3
)

// MessageID is the id of the n-th message that an execution was given. It has the form
// of a task's and is the id of none.
func MessageID(e types.ExecID, n uint32) types.TaskID {
	return types.TaskID{Exec: types.ExecID{Hi: e.Hi, Lo: e.Lo | kindMessage<<32}, Serial: n}
}

// IDIncarnation returns the incarnation of the cluster that created an id.
func IDIncarnation(id types.ExecID) uint8 { return uint8(id.Lo >> 56 & command.MaxIncarnation) }

// IDsAreSeeded is the version from which a leader may send a seed with BeginTerm and RaiseVersion.
// Older programs cannot read a command that has one.
const IDsAreSeeded = command.Version8

// A seed is a random number that makes the ids of one incarnation of one cluster differ from all others.
// Its bits give two offsets: one for the counter of an id and one for the ordinal.
const (
	// SeedCounterBits leaves room in the 48-bit counter for the offsets of all 64 incarnations
	// and for the highest log index, which leases limit to 43 bits.
	SeedCounterBits = 41
	// seedOrdinalBits leaves half of the ordinals to an entry, far more than its work budget can use.
	seedOrdinalBits = 19
)

// idOffsets are added to the log index and to the ordinal of a new id. The zero value applies
// until the first seed.
type idOffsets struct {
	Counter     uint64 // only grows, so ids keep sorting by creation
	Ordinal     uint32
	incarnation uint8 // that was seeded
}

// idOffsetsFields encodes a row of the seeds table, whose key is the first counter value with these offsets.
func idOffsetsFields(f *store.Codec, first *uint64, o *idOffsets) {
	store.Num(f, 1, first)
	store.Num(f, 2, &o.Counter)
	store.Num(f, 3, &o.Ordinal)
	store.Num(f, 4, &o.incarnation)
}

// SeedIDs applies a seed. Each incarnation uses only its first one, and 0 means no seed.
func (s *State) SeedIDs(seed uint64) {
	_, o, seeded := s.Seeds.Max()
	if seed == 0 || seeded && o.incarnation == s.Incarnation {
		return
	}
	o.Counter += 1 + seed%(1<<SeedCounterBits)
	o.Ordinal = uint32(seed>>SeedCounterBits) % (1 << seedOrdinalBits)
	o.incarnation = s.Incarnation
	s.Seeds.Put(s.Index+o.Counter, o)
}

// CurrentOffsets returns the offsets for new ids.
func (s *State) CurrentOffsets() idOffsets {
	_, o, _ := s.Seeds.Max()
	return o
}

// NextID returns a new id for an execution or a schedule run.
func (s *State) NextID() types.ExecID {
	o := s.CurrentOffsets()
	id := NewExecID(s.Index+o.Counter, s.Incarnation, o.Ordinal+s.Scratch.Executions)
	id.Hi |= uint64(s.Namespace)
	s.Scratch.Executions++
	return id
}

// CreatedAt returns the log index of the entry that created an id.
func (s *State) CreatedAt(id types.ExecID) uint64 {
	counter := IDCounter(id)
	for first, o := range s.Seeds.Backward() {
		if counter >= first {
			return counter - o.Counter
		}
	}
	return counter
}

// VerifySeeds returns an error if the seeds are out of order, or are ahead of State's index or incarnation.
func (s *State) VerifySeeds() error {
	var before idOffsets
	for first, o := range s.Seeds.All() {
		if o.Counter <= before.Counter || first-o.Counter > s.Index || o.incarnation > s.Incarnation {
			return InvariantError("the id seed of incarnation ", command.Itoa(int64(o.incarnation)), " is out of order")
		}
		before = o
	}
	return nil
}

// Splitmix64 is Steele, Lea and Flood's mixing function.
func Splitmix64(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
