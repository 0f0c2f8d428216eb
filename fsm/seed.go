package fsm

import "github.com/pawlhq/pawl/fsm/store"

// IDsAreSeeded is the version from which a leader may send a seed with BeginTerm and RaiseVersion.
// Older programs cannot read a command that has one.
const IDsAreSeeded = Version8

// A seed is a random number that makes the ids of one incarnation of one cluster differ from all others.
// Its bits give two offsets: one for the counter of an id and one for the ordinal.
const (
	// seedCounterBits leaves room in the 48-bit counter for the offsets of all 64 incarnations
	// and for the highest log index, which leases limit to 43 bits.
	seedCounterBits = 41
	// seedOrdinalBits leaves half of the ordinals to an entry, far more than its work budget can use.
	seedOrdinalBits = 19
)

// idOffsets are added to the log index and to the ordinal of a new id. The zero value applies
// until the first seed.
type idOffsets struct {
	counter     uint64 // only grows, so ids keep sorting by creation
	ordinal     uint32
	incarnation uint8 // that was seeded
}

// idOffsetsFields encodes a row of the seeds table, whose key is the first counter value with these offsets.
func idOffsetsFields(f *store.Codec, first *uint64, o *idOffsets) {
	store.Num(f, 1, first)
	store.Num(f, 2, &o.counter)
	store.Num(f, 3, &o.ordinal)
	store.Num(f, 4, &o.incarnation)
}

// seedIDs applies a seed. Each incarnation uses only its first one, and 0 means no seed.
func (s *State) seedIDs(seed uint64) {
	_, o, seeded := s.seeds.Max()
	if seed == 0 || seeded && o.incarnation == s.incarnation {
		return
	}
	o.counter += 1 + seed%(1<<seedCounterBits)
	o.ordinal = uint32(seed>>seedCounterBits) % (1 << seedOrdinalBits)
	o.incarnation = s.incarnation
	s.seeds.Put(s.index+o.counter, o)
}

// currentOffsets returns the offsets for new ids.
func (s *State) currentOffsets() idOffsets {
	_, o, _ := s.seeds.Max()
	return o
}

// nextID returns a new id for an execution or a schedule run.
func (s *State) nextID() ExecID {
	o := s.currentOffsets()
	id := newExecID(s.index+o.counter, s.incarnation, o.ordinal+s.scratch.executions)
	s.scratch.executions++
	return id
}

// CreatedAt returns the index of the log entry that created an id, for every id that the cluster had
// issued as of the View. For any other id the result is arbitrary, and usually above Index.
//
//go:noinline
func (v View) CreatedAt(id ExecID) uint64 { return stateOf(v).createdAt(id) }

func (s *State) createdAt(id ExecID) uint64 {
	counter := idCounter(id)
	for first, o := range s.seeds.Backward() {
		if counter >= first {
			return counter - o.counter
		}
	}
	return counter
}

func (s *State) verifySeeds() error {
	var before idOffsets
	for first, o := range s.seeds.All() {
		if o.counter <= before.counter || first-o.counter > s.index || o.incarnation > s.incarnation {
			return broken("the id seed of incarnation ", itoa(int64(o.incarnation)), " is out of order")
		}
		before = o
	}
	return nil
}
