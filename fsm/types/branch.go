package types

// MaxBranchLevels limits the path of a branch. An SDK omits deeper levels, which makes their calls depend on each other.
const MaxBranchLevels = 16

// BranchLevel is one level of the path from a function's main branch to the branch that made a call.
type BranchLevel struct {
	// ID counts the branches and batches that the enclosing branch or item has opened, from 1.
	ID uint32
	// OpenedAfter is the highest journal number that the function had received when it opened the branch or batch.
	OpenedAfter uint32
	// Item is the number of the item in its batch, from 1, or 0 for a single branch. Items is the size of the batch, or 0.
	Item, Items uint32
	// StartedAfter is like OpenedAfter, for the start of the item.
	StartedAfter uint32
}

// Branch describes where in its function a call was made. The zero value is an unknown branch.
type Branch struct {
	// Path has the outermost level first, and is empty in the main branch. It is immutable.
	Path []BranchLevel
	// SeenFailure is the journal number of the newest failure that the branch, or the branch that opened it, had received.
	SeenFailure uint32
	Known       bool
	// Joined means that the branch had received the outcome of another branch, or was canceled.
	Joined bool
	// Handler means that the SDK knows that the call was made by the handler of SeenFailure.
	Handler bool
}

// IndependentOf reports whether a call in b cannot be a reaction to the outcome of a call in other. entry is the journal
// number of that outcome, or the lowest number that it can have.
func (b Branch) IndependentOf(other Branch, entry uint32) bool {
	if !b.Known || !other.Known || b.Joined || b.SeenFailure == entry {
		return false
	}
	for i, level := range b.Path {
		if i == len(other.Path) || level.ID != other.Path[i].ID || level.Item != other.Path[i].Item {
			return level.OpenedAfter < entry
		}
	}
	return false // b is the other branch or encloses it
}
