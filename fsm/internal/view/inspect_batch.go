package view

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These limits keep the inspection of a function small enough to display.
const (
	MaxInspectedBatches = 100
	maxInspectedItems   = 100 // of one batch
	maxItemTasks        = 500 // of one item, including its nested batches
	MaxItemArguments    = 120 // bytes
	// maxArgumentsRead limits the bytes of input that one inspection reads and masks.
	maxArgumentsRead = 16 << 20
)

// CallBatch summarizes the items of one parallel batch of a function.
type CallBatch struct {
	// Branch is the path to the batch. Its last level has the item 0.
	Branch []types.BranchLevel
	// The numbers of items that have made a call, by status.
	Completed, Open, Failed, Canceled int32
	// Items lists the items whose calls are in Inspection.Tasks, failed ones first. If some calls of a listed item do
	// not fit, Inspection.More is set.
	Items []BatchItem
}

// BatchItem describes one item of a CallBatch.
type BatchItem struct {
	Item uint32
	// Status is failed if an effect of the item is parked or has failed, even if the code has caught the error.
	Status types.TaskStatus
	// Arguments is the beginning of the masked input of the item's first step, task or child.
	Arguments string
}

// itemState orders items and their calls by their importance to an operator. An item has the highest state of its calls.
type itemState uint8

const (
	stateCompleted itemState = iota
	stateCanceled
	stateOpen
	stateFailed
)

// branchNode is a single branch, a batch or an item in the tree of a function's branches.
type branchNode struct {
	path  []types.BranchLevel
	state itemState
	items []*branchNode // of a batch
	// nested has the batches directly inside an item or the root, also through single branches.
	nested []*branchNode
	listed bool
	// The remaining fields belong to an item, and include its nested batches.
	calls     []itemCall
	arguments uint32 // the id of the first call that has arguments
}

func (n *branchNode) item() uint32 { return n.path[len(n.path)-1].Item }

// itemCall identifies the newest attempt of a call.
type itemCall struct {
	serial   uint32
	attempts uint8 // the number that showAttempts would show
	state    itemState
}

// branchTree groups the calls of a function by batch and item.
type branchTree struct {
	root  branchNode
	nodes map[branchEdge]*branchNode
}

// branchEdge leads to a branch or a batch by its id, or from a batch to an item by its number.
type branchEdge struct {
	parent *branchNode
	number uint32
}

func (x *branchTree) child(parent *branchNode, number uint32, path []types.BranchLevel) *branchNode {
	n := x.nodes[branchEdge{parent, number}]
	if n == nil {
		n = &branchNode{path: path}
		x.nodes[branchEdge{parent, number}] = n
	}
	return n
}

// add adds the newest attempt of a call to each item that encloses it.
func (x *branchTree) add(t *state.Task, c *state.CallInfo, state itemState) {
	at, owner := &x.root, &x.root
	for i, level := range c.Branch.Path {
		if at = x.child(at, level.ID, c.Branch.Path[:i+1]); level.Item == 0 {
			continue
		}
		batch, item := at, x.child(at, level.Item, c.Branch.Path[:i+1])
		if len(batch.items) == 0 {
			owner.nested = append(owner.nested, batch)
		}
		if len(item.calls) == 0 {
			batch.items = append(batch.items, item)
		}
		batch.state, item.state = max(batch.state, state), max(item.state, state)
		item.calls = append(item.calls, itemCall{t.ID.Serial, uint8(min(t.Retry+1, Unfolded)), state})
		if c.Kind.HasEffect() && (item.arguments == 0 || t.Node.Fragment < item.arguments) {
			item.arguments = t.Node.Fragment
		}
		at, owner = item, item
	}
}

// stateOfCall returns the state of a call, given the head of its newest attempt. A dropped call, such as the loser of
// a race, and a wait that has timed out do not affect their item.
func (f *TaskFolder) stateOfCall(t *state.Task, c *state.CallInfo) itemState {
	status := render.EffectiveStatus(f.E, t)
	if status == types.TaskStatusCompleted || c.Dropped {
		return stateCompleted
	}
	switch t = f.S.TaskAt(f.E, t.ID.Serial); {
	case t.PassedOn && t.Entry == 0:
		return stateCompleted
	case status == types.TaskStatusCanceled:
		return stateCanceled
	case t.Open() && !t.IsParkedCall():
		return stateOpen
	case !c.Kind.HasEffect():
		return stateCompleted
	}
	return stateFailed
}

// showBatches selects the batches and items to list, and shows their calls. The failed items of all batches get the
// available space first, and then the open ones.
func (f *TaskFolder) showBatches(root *branchNode) {
	var listed []*branchNode
	var visit func(owner *branchNode, lowest itemState)
	visit = func(owner *branchNode, lowest itemState) {
		for _, batch := range slices.Backward(owner.nested) {
			if !batch.listed {
				if batch.state < lowest || len(listed) == MaxInspectedBatches {
					continue
				}
				batch.listed, listed = true, append(listed, batch)
				slices.SortFunc(batch.items, func(a, b *branchNode) int {
					return cmp.Or(cmp.Compare(b.state, a.state), cmp.Compare(a.item(), b.item()))
				})
			}
			for _, item := range batch.items[:min(len(batch.items), maxInspectedItems)] {
				if item.state >= lowest && (item.listed || f.showItem(item)) {
					item.listed = true
					visit(item, lowest)
				}
			}
		}
	}
	for _, lowest := range [...]itemState{stateFailed, stateOpen, stateCompleted} {
		visit(root, lowest)
	}
	for _, batch := range listed {
		f.batches = append(f.batches, f.describeBatch(batch))
	}
	slices.SortFunc(f.batches, func(a, b CallBatch) int {
		return slices.CompareFunc(a.Branch, b.Branch, func(x, y types.BranchLevel) int {
			return cmp.Or(cmp.Compare(x.ID, y.ID), cmp.Compare(x.Item, y.Item))
		})
	})
}

// showItem shows the calls of an item, and reports whether they fit. Of a very large item, it shows the most important.
func (f *TaskFolder) showItem(item *branchNode) bool {
	calls := slices.DeleteFunc(slices.Clone(item.calls), func(c itemCall) bool { return f.shownCalls[c.serial] })
	slices.SortStableFunc(calls, func(a, b itemCall) int { return cmp.Compare(b.state, a.state) })
	tasks, fit := 0, 0
	for ; fit < len(calls) && tasks < maxItemTasks; fit++ {
		tasks += int(calls[fit].attempts)
	}
	if len(f.Shown)+tasks > MaxInspected {
		return false
	}
	f.More = f.More || fit < len(calls)
	for _, c := range calls[:fit] {
		f.showCall(c.serial)
	}
	return true
}

func (f *TaskFolder) describeBatch(batch *branchNode) CallBatch {
	b := CallBatch{Branch: slices.Clone(batch.path)}
	last := &b.Branch[len(b.Branch)-1]
	last.Item, last.StartedAfter = 0, 0
	counts := [...]*int32{&b.Completed, &b.Canceled, &b.Open, &b.Failed}
	statuses := [...]types.TaskStatus{types.TaskStatusCompleted, types.TaskStatusCanceled, types.TaskStatusInProgress, types.TaskStatusFailed}
	for _, item := range batch.items {
		last.Items = max(last.Items, item.path[len(item.path)-1].Items)
		if *counts[item.state]++; item.listed {
			b.Items = append(b.Items, BatchItem{item.item(), statuses[item.state], f.itemArguments(item)})
		}
	}
	return b
}

// itemArguments masks an input before it shortens it, because a part of a JSON document cannot be masked.
func (f *TaskFolder) itemArguments(item *branchNode) string {
	t, ok := shownRecord(f.S, f.E, item.arguments)
	if !ok || f.argumentsRead+t.Input.FullSize() > maxArgumentsRead {
		return ""
	}
	f.argumentsRead += t.Input.FullSize()
	text := render.Masked(f.S, f.E, render.TaskInput(f.S, f.E, t))
	if len(text) > MaxItemArguments {
		return command.Join(command.TruncateTo(string(text[:MaxItemArguments+1]), MaxItemArguments), "…")
	}
	return string(text)
}
