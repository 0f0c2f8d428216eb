package effects

import "github.com/pawlhq/pawl/fsm/types"

// MayRetry reports whether a call in the branch b can be the function's own retry of a dropped call. Two items of one
// batch are always different work.
func MayRetry(b types.Branch, dropped Call) bool {
	for i, level := range b.Path[:min(len(b.Path), len(dropped.Branch.Path))] {
		if other := dropped.Branch.Path[i]; level.ID != other.ID {
			break
		} else if level.Item != other.Item {
			return false
		}
	}
	return !independentOfDrop(b, dropped)
}

// independentOfDrop reports whether a call in the branch b cannot be a reaction to the drop of another call. A drop has no
// journal number. The first result that the function received after the call may have caused it.
func independentOfDrop(b types.Branch, dropped Call) bool {
	b.SeenFailure = 0 // that result is not the failure of the dropped call
	return b.IndependentOf(dropped.Branch, dropped.After-dropped.Unseen+1)
}
