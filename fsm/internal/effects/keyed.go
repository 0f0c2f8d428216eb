package effects

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// A keyed child outlives the run that has called it. Before a repair deletes that run, these analyses find the failures
// that the code has answered with other work, and the calls that a registered compensation may have undone.

// CaughtFailure is a failed or dropped child call that has not ended its function. Call.Key is the key of the child.
type CaughtFailure struct {
	Call
	// Entry is the journal number of the failure, or the lowest number that it can have.
	Entry uint32
	// Collected means that the function has raised an error that may stand for this failure, such as at the end of a batch.
	Collected bool
	Dropped   bool
}

// LaterCall is a call that follows a CaughtFailure. Call.Key is also set for a child.
type LaterCall struct {
	Call
	// Stands means that the call may have had an effect that is not undone, or has received a message.
	Stands bool
}

// Answered returns the ids of the failures on which a standing call depends. calls must be in call order.
//
// A function that collects errors continues its other work before it fails. A collected failure therefore counts only if
// a standing call is in its error handler or its batch item, or has its key. Outside a batch, it also counts unless the
// next call is the next item of a loop, which has the same name.
func Answered(failures []CaughtFailure, calls []LaterCall) map[uint32]bool {
	var index failureIndex
	for _, f := range failures {
		index.add(f.Branch, f.Entry)
	}
	handled, byKey, byItem := map[uint32]bool{}, map[string]uint32{}, map[string]uint32{} // the maps have the highest After
	for _, c := range calls {
		if !c.Stands {
			continue
		}
		index.noteCall(Call{After: c.After, Branch: c.Branch})
		handled[c.Branch.SeenFailure] = handled[c.Branch.SeenFailure] || c.Branch.Handler
		byKey[c.Key] = c.After
		for _, item := range enclosingItems(c.Branch) {
			byItem[item] = c.After
		}
	}
	answered := map[uint32]bool{}
	for _, f := range failures {
		switch items := enclosingItems(f.Branch); {
		case !index.calledAgain(Failure{Call: Call{Branch: f.Branch}, Entry: f.Entry}):
		case !f.Collected, handled[f.Entry] && !f.Dropped, f.Key != "" && byKey[f.Key] >= f.Entry:
			answered[f.ID] = true
		case f.Dropped:
		case len(items) > 0:
			answered[f.ID] = byItem[items[len(items)-1]] >= f.Entry
		default:
			next, _ := slices.BinarySearchFunc(calls, f.Entry, func(c LaterCall, entry uint32) int { return cmp.Compare(c.After, entry) })
			answered[f.ID] = next < len(calls) && calls[next].Name != f.Name
		}
	}
	return answered
}

// Followed returns the ids of the failures on which any standing call depends. Unlike Answered, it does not distinguish
// a fallback from an alert or a report.
func Followed(failures []Failure, calls []LaterCall) map[uint32]bool {
	var index failureIndex
	for _, f := range failures {
		index.add(f.Branch, f.Entry)
	}
	for _, c := range calls {
		if c.Stands {
			index.noteCall(Call{After: c.After, Branch: c.Branch})
		}
	}
	followed := map[uint32]bool{}
	for _, f := range failures {
		followed[f.ID] = index.calledAgain(Failure{Call: Call{Branch: f.Branch}, Entry: f.Entry})
	}
	return followed
}

// InBatch reports whether a call belongs to an item of a batch.
func (c Call) InBatch() bool { return len(enclosingItems(c.Branch)) > 0 }

// enclosingItems returns an identifier for each batch item that encloses a branch, outermost first.
func enclosingItems(b types.Branch) (items []string) {
	var path []byte
	for _, level := range b.Path {
		if path = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(path, level.ID), level.Item); level.Item != 0 {
			items = append(items, string(path))
		}
	}
	return items
}

// PossiblyUndone returns the ids of the calls that precede one of the registrations, unless that registration is in an
// independent branch. Both lists must be in call order, and Entry is as in CaughtFailure.
func PossiblyUndone(calls []Failure, registrations []Call) map[uint32]bool {
	var index failureIndex
	for _, c := range calls {
		index.add(c.Branch, c.Entry)
	}
	undone, next := map[uint32]bool{}, len(registrations)-1
	for _, c := range slices.Backward(calls) {
		for ; next >= 0 && registrations[next].ID > c.ID; next-- {
			index.noteCall(Call{After: math.MaxUint32, Branch: registrations[next].Branch}) // It need not wait for the result.
		}
		undone[c.ID] = index.calledAgain(Failure{Call: Call{Branch: c.Branch}, Entry: c.Entry})
	}
	return undone
}
