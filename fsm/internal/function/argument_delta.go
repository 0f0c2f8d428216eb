package function

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/store"
)

// A function often passes a growing value, such as a conversation, to the same step many times. The proposing node
// then replaces the input of a call with a delta against an earlier call. Clients cannot send deltas.

// Arguments is the canonical input of a call. It is immutable, and the zero value means that there is no such call.
type Arguments struct {
	Ref, Name string
	Input     []byte
}

// RejectsDelta reports whether State could not use a delta. The sender must then propose the original report.
func RejectsDelta(r *command.Rejection) bool { return r != nil && r.Field == command.DeltaField }

// NewDelta returns nil unless a delta saves at least a quarter of the input. It checks every copy, because Apply
// does not read the base.
func NewDelta(base Arguments, input []byte) *command.Delta {
	edits, inserted := Diff(base.Input, input), 0
	for _, x := range edits {
		inserted += int(x.Insert)
	}
	if inserted > len(input)/4*3 {
		return nil
	}
	d := &command.Delta{Base: base.Ref, BaseHash: store.HashPayload(base.Input), Hash: store.HashPayload(input), Edits: edits}
	for _, x := range edits {
		d.Literals = append(d.Literals, input[:x.Insert]...)
		var matches bool
		if input, matches = bytes.CutPrefix(input[x.Insert:], base.Input[x.From:x.From+x.Copy]); !matches {
			return nil
		}
	}
	if len(input) > 0 {
		return nil
	}
	return d
}

// inputHash returns the hash of the call's full input, as the worker sent it. input is state.Raw(c.Input).
func inputHash(c *command.Call, input state.Data) uint64 {
	switch {
	case c.PlainHash != 0:
		return c.PlainHash
	case c.Delta != nil:
		return c.Delta.Hash
	case input.Kind == state.DataNone:
		return store.HashPayload(nil)
	}
	return input.Sum
}

// admitDelta rejects the delta of a new call unless State has exactly its base. It also rejects a delta in an entry
// without budget, because the size of an entry does not limit the size of the inputs that its deltas produce.
func admitDelta(s *state.State, e *state.Execution, d *command.Delta) *command.Rejection {
	if d == nil {
		return nil
	}
	_, _, minBase := d.Sizes()
	switch base, ok := s.LatestOf(e, d.Base); {
	case !ok || base.Input.Sum != d.BaseHash || int64(base.Input.FullSize()) < minBase:
		return command.BadField(command.DeltaField, "the call ", command.Quote(d.Base), " does not exist or has another input")
	case s.Scratch.Steps <= 0:
		return command.BadField(command.DeltaField, "the entry has no work budget left")
	}
	return nil
}

// MaxRanges limits the ranges of one input. An input that needs more is stored again, as one range.
const MaxRanges = 1024

// appendRange omits an empty range, and merges adjacent ones.
func appendRange(list []state.ByteRange, r state.ByteRange) []state.ByteRange {
	if n := len(list); n > 0 && list[n-1].Offset+list[n-1].Size == r.Offset {
		list[n-1].Size += r.Size
	} else if r.Size > 0 {
		list = append(list, r)
	}
	return list
}

// storeDelta stores the new bytes of an admitted delta, and returns its result as a shared input.
func storeDelta(s *state.State, e *state.Execution, d *command.Delta) state.Data {
	base, _ := s.LatestOf(e, d.Base)
	if base.Input.Kind == state.DataShared {
		if ranges := translateDelta(d, slices.Collect(base.Input.Ranges), stream.ArgumentBytes(s, e.ID)); ranges != nil {
			stream.AppendArguments(s, e.ID, d.Literals)
			return stream.SharedData(d.Hash, ranges)
		}
	}
	input := d.Patch(s.FullInput(e.ID, base.Input).Given())
	if store.HashPayload(input) != d.Hash {
		panic("fsm: the result of a delta has the wrong hash")
	}
	return stream.SharedData(d.Hash, []state.ByteRange{stream.AppendArguments(s, e.ID, input)})
}

// translateDelta returns the ranges of the delta's result, given those of its base and the offset of its literals. It
// returns nil if there are more than MaxRanges.
func translateDelta(d *command.Delta, base []state.ByteRange, literals uint64) (result []state.ByteRange) {
	starts := make([]uint64, len(base)+1) // the position of each range in the base
	for i, r := range base {
		starts[i+1] = starts[i] + r.Size
	}
	for _, x := range d.Edits {
		result = appendRange(result, state.ByteRange{Offset: literals, Size: uint64(x.Insert)})
		literals += uint64(x.Insert)
		from, to := uint64(x.From), uint64(x.From+x.Copy)
		after, _ := slices.BinarySearch(starts, from+1)
		for i := after - 1; from < to; i++ {
			size := min(to, starts[i+1]) - from
			result = appendRange(result, state.ByteRange{Offset: base[i].Offset + from - starts[i], Size: size})
			from += size
		}
		if len(result) > MaxRanges {
			return nil
		}
	}
	return result
}
