package work

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// smallBatch is the size of the largest batch that lists the calls of its completed items.
	smallBatch = 3
	// maxItemArguments limits the characters of an item's arguments, to leave space for the timeline.
	maxItemArguments = 32
)

// itemOrder lists the statuses of items in the order in which a waterfall shows them.
var itemOrder = []apiv1.Task_Status{apiv1.Task_FAILED, apiv1.Task_IN_PROGRESS, apiv1.Task_CANCELED, apiv1.Task_COMPLETED}

// batchItem is an item with the attempts that Inspect has returned for it.
type batchItem struct {
	*apiv1.BatchItem
	tasks []*apiv1.Task
}

// groupedRows returns the rows of tasks, grouped by batch and item as in the console. The enclosing rows represent the
// branch levels before the index from.
func groupedRows(in *apiv1.InspectExecutionResponse, tasks []*apiv1.Task, from, depth int) (rows []waterfallRow) {
	for _, members := range GroupBy(tasks, func(k *apiv1.Task) string { return cmp.Or(batchKey(batchPath(k, from)), k.Id) }) {
		if path := batchPath(members[0], from); path != nil {
			rows = append(rows, batchRows(in, members, path, depth)...)
		} else {
			rows = append(rows, attemptRow(in, members[0], depth))
		}
	}
	return rows
}

// GroupBy groups items by key, in the order in which the keys first occur.
func GroupBy[T any, K comparable](items []T, keyOf func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, k := range items {
		key := keyOf(k)
		if _, ok := index[key]; !ok {
			index[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], k)
	}
	return groups
}

// batchPath returns the path to a task's outermost batch at or after the level from, or nil.
func batchPath(k *apiv1.Task, from int) []*apiv1.BranchLevel {
	for i := from; i < len(k.Branch); i++ {
		if k.Branch[i].Item > 0 {
			return k.Branch[:i+1]
		}
	}
	return nil
}

// batchKey identifies the batch at the end of a path.
func batchKey(path []*apiv1.BranchLevel) (key string) {
	for i, level := range path {
		if key += fmt.Sprint(level.Id); i < len(path)-1 {
			key += fmt.Sprintf(".%d/", level.Item)
		}
	}
	return key
}

func batchRows(in *apiv1.InspectExecutionResponse, tasks []*apiv1.Task, path []*apiv1.BranchLevel, depth int) []waterfallRow {
	key, level, summary := batchKey(path), len(path)-1, &apiv1.Batch{Branch: path}
	if i := slices.IndexFunc(in.Batches, func(b *apiv1.Batch) bool { return batchKey(b.Branch) == key }); i >= 0 {
		summary = in.Batches[i]
	}
	var items []batchItem
	for _, members := range GroupBy(tasks, func(k *apiv1.Task) uint32 { return k.Branch[level].Item }) {
		item := &apiv1.BatchItem{Item: members[0].Branch[level].Item, Status: itemStatus(members)}
		if i := slices.IndexFunc(summary.Items, func(x *apiv1.BatchItem) bool { return x.Item == item.Item }); i >= 0 {
			item = summary.Items[i]
		}
		items = append(items, batchItem{item, members})
	}
	slices.SortFunc(items, func(a, b batchItem) int {
		return cmp.Or(slices.Index(itemOrder, a.Status)-slices.Index(itemOrder, b.Status), cmp.Compare(a.Item, b.Item))
	})
	size := int(summary.Branch[level].Items)
	rows := []waterfallRow{{depth: depth, label: batchLabel(summary, size, len(items))}}
	for _, item := range items {
		label := fmt.Sprintf("item %d %s", item.Item, cli.CutLine(item.Arguments, maxItemArguments))
		rows = append(rows, waterfallRow{depth + 1, label, item.Status.String(), "─", item.tasks})
		if item.Status != apiv1.Task_COMPLETED || max(size, len(items)) <= smallBatch {
			rows = append(rows, groupedRows(in, item.tasks, len(path), depth+2)...)
		}
	}
	return rows
}

// itemStatus derives the status of an item that the server has not summarized. A wait that has timed out is no failure.
func itemStatus(tasks []*apiv1.Task) apiv1.Task_Status {
	status := apiv1.Task_COMPLETED
	for _, k := range tasks {
		hasEffect := k.Kind == "$step" || k.Queue != "" || k.ChildId != ""
		switch {
		case k.Retried:
		case k.Parked, hasEffect && k.Status >= apiv1.Task_FAILED && k.Status != apiv1.Task_CANCELED:
			return apiv1.Task_FAILED
		case k.Status < apiv1.Task_COMPLETED:
			status = apiv1.Task_IN_PROGRESS
		case hasEffect && k.Status == apiv1.Task_CANCELED && status == apiv1.Task_COMPLETED:
			status = apiv1.Task_CANCELED
		}
	}
	return status
}

// batchLabel counts the items of a batch by status. size is 0 if it is unknown.
func batchLabel(b *apiv1.Batch, size, shown int) string {
	label, started := "batch", b.Failed+b.Open+b.Canceled+b.Completed
	if size > 0 {
		label += " of " + cli.Count(size, "item")
	}
	if started == 0 { // The server has not summarized the batch.
		return label
	}
	var counts []string
	names := [...]string{"failed", "running", "canceled", "completed", "not started"}
	for i, n := range [...]int32{b.Failed, b.Open, b.Canceled, b.Completed, int32(size) - started} {
		if n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", names[i]))
		}
	}
	if label += ": " + strings.Join(counts, ", "); shown < int(started) {
		label += fmt.Sprintf(" (%d shown)", shown)
	}
	return label
}
