package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
)

// The reference names of a function's calls depend on the order of results, which may differ after a restore. A call
// is therefore identified by its name and arguments, and by the number of equal calls before it. The table equalCalls
// has one row for each call with an effect.

// maxRepeatScan bounds the calls between a dropped call and the equal call that takes over its key.
const maxRepeatScan = 1024

// equalCallKey orders the calls of an execution so that equal calls are adjacent, oldest first.
type equalCallKey struct {
	call      TaskID
	signature uint64
}

func compareEqualCalls(a, b equalCallKey) int {
	return cmp.Or(a.call.Exec.Compare(b.call.Exec), cmp.Compare(a.signature, b.signature), cmp.Compare(a.call.Serial, b.call.Serial))
}

func equalCallFields(f *store.Codec, k *equalCallKey, _ *none) {
	taskID(f, 1, &k.call)
	store.Num(f, 2, &k.signature)
}

// identifyCall gives a new call its identity, before its fragment is inserted. drops lists the calls that the same
// report drops.
func (s *State) identifyCall(e *execution, f *fragment, inputHash uint64, drops []string) {
	c := &f.call
	if !c.kind.HasEffect() || !s.since(KeysSurviveRestores) {
		return
	}
	kind := workOfCall
	if c.compensation {
		kind = workOfCompensation
	}
	c.signature = WorkID{}.derive(kind, c.name, uint64(c.kind), uint64(e.lineage().round), inputHash).Lo | 1
	for k := range s.equalCalls.Before(equalCallKey{TaskID{Exec: e.id, Serial: math.MaxUint32}, c.signature}) {
		if k.call.Exec == e.id && k.signature == c.signature {
			previous, _ := s.fragments.Get(k.call)
			if c.occurrence = previous.call.occurrence; !s.repeatsDroppedCall(e, previous, drops) {
				c.occurrence++
			}
		}
		break
	}
	s.indexCall(f)
}

// repeatsDroppedCall reports whether a new call is the function's own retry of an equal call. That is so if the function
// stopped waiting for that call, and has since made no call of another name that could have undone it.
func (s *State) repeatsDroppedCall(e *execution, previous *fragment, drops []string) bool {
	c, t := &previous.call, s.newestAttempt(e, previous)
	dropped := c.discarded || outcomeOf(e, c, t) == CallDropped || slices.Contains(drops, t.ref)
	if !dropped || c.compensation || c.kind != def.CallStep && c.kind != def.CallTask {
		return false
	}
	return !effects.OtherEffectSince(s.historyOf(e), previous.facts(), maxRepeatScan).Possible()
}

func (s *State) indexCall(f *fragment) {
	if f.call.signature != 0 {
		s.equalCalls.Put(equalCallKey{f.id, f.call.signature}, none{})
	}
}

func (s *State) unindexCall(f *fragment) {
	if f.call.signature != 0 {
		s.equalCalls.Drop(equalCallKey{f.id, f.call.signature})
	}
}

func (s *State) verifyEqualCalls() error {
	indexed := 0
	for id, f := range s.fragments.All() {
		if f.call.signature == 0 {
			continue
		}
		if indexed++; !s.equalCalls.Has(equalCallKey{id, f.call.signature}) {
			return broken("call ", id.String(), " is missing from the index of equal calls")
		}
	}
	if indexed != s.equalCalls.Len() {
		return broken("the index of equal calls has a row without a call")
	}
	return nil
}
