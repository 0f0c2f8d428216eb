package dispatch

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The reference names of a function's calls depend on the order of results, which may differ after a restore. A call
// is therefore identified by its name and arguments, and by the number of equal calls before it. The table EqualCalls
// has one row for each call with an effect.

// MaxRepeatScan bounds the calls between a dropped call and the equal call that takes over its key.
const MaxRepeatScan = 1024

// branchesKeepTheirKeys is the State version from which independent calls do not affect an assumed retry.
const branchesKeepTheirKeys = command.Version18

// CallOrigin holds the facts that determine the idempotency key of a new call.
type CallOrigin struct {
	Identity uint64          // see function.callIdentity
	Drops    []string        // the calls that the same report drops
	Repeats  *state.Fragment // the earlier call with the same step key, or nil
}

// CallSignature returns the hash that equal calls in one round of a function share. It is never 0.
func CallSignature(e *state.Execution, c *state.CallInfo, identity uint64) uint64 {
	kind := WorkOfCall
	if c.Compensation {
		kind = workOfCompensation
	}
	return DeriveWorkID(command.WorkID{}, kind, c.Name, uint64(c.Kind), uint64(e.Lineage().Round), identity).Lo | 1
}

// ShareKey gives a new call the occurrence of an earlier one. It links both, because other equal calls may lie between them.
func ShareKey(s *state.State, f, earlier *state.Fragment) {
	if s.Since(branchesKeepTheirKeys) {
		own, theirs := f.Call.Options(), earlier.Call.Options()
		own.Repeats, own.NextOccurrence, theirs.RepeatedBy = earlier.ID.Serial, f.Call.Occurrence, f.ID.Serial
		f.Call.Optional, s.Fragments.Mut(earlier).Call.Optional = own.OrNil(), theirs.OrNil()
	}
	f.Call.Occurrence = earlier.Call.Occurrence
}

// NewestEqualCall returns the newest call with a signature, or nil.
func NewestEqualCall(s *state.State, e *state.Execution, signature uint64) (f *state.Fragment) {
	for k := range s.EqualCalls.Before(state.EqualCallKey{Call: types.TaskID{Exec: e.ID, Serial: math.MaxUint32}, Signature: signature}) {
		if k.Call.Exec == e.ID && k.Signature == signature {
			f, _ = s.Fragments.Get(k.Call)
		}
		break
	}
	return f
}

// NewestEqualCalls returns up to limit calls with a signature, newest first.
func NewestEqualCalls(s *state.State, e *state.Execution, signature uint64, limit int) (calls []*state.Fragment) {
	for k := range s.EqualCalls.Before(state.EqualCallKey{Call: types.TaskID{Exec: e.ID, Serial: math.MaxUint32}, Signature: signature}) {
		if k.Call.Exec != e.ID || k.Signature != signature || len(calls) == limit {
			break
		}
		f, _ := s.Fragments.Get(k.Call)
		calls = append(calls, f)
	}
	s.Spend(len(calls) / effects.RowsPerUnit)
	return calls
}

// IndexCall adds a call to the table EqualCalls, if the call has a signature.
func IndexCall(s *state.State, f *state.Fragment) {
	if f.Call.Signature != 0 {
		s.EqualCalls.Put(state.EqualCallKey{Call: f.ID, Signature: f.Call.Signature}, state.None{})
	}
}

func unindexCall(s *state.State, f *state.Fragment) {
	if f.Call.Signature != 0 {
		s.EqualCalls.Drop(state.EqualCallKey{Call: f.ID, Signature: f.Call.Signature})
	}
}
