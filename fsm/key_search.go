package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// setSearches gives the tables that every step uses a search with an inlined comparison. The comparison functions must
// stay small enough for that: two calls of cmp.Compare are already too large.
func (t *tables) setSearches() {
	store.SetSearch(t.executions.Records, searchExecIDs)
	store.SetSearch(t.tasks.Records, searchTaskIDs)
	store.SetSearch(t.fragments.Records, searchTaskIDs)
	store.SetSearch(t.queues.Records, searchQueues)
	store.SetSearch(t.limits.Records, searchLimits)
	table.SetSearch(&t.latest.Tree, searchLatest)
	table.SetSearch(&t.equalCalls.Tree, searchEqualCalls)
	table.SetSearch(&t.due.Tree, searchDue)
}

func searchExecIDs(keys []ExecID, low, near int, k ExecID) (int, bool) {
	return table.SearchBy(ExecID.Compare)(keys, low, near, k)
}

func searchTaskIDs(keys []TaskID, low, near int, k TaskID) (int, bool) {
	return table.SearchBy(TaskID.Compare)(keys, low, near, k)
}

func searchQueues(keys []queueID, low, near int, k queueID) (int, bool) {
	return table.SearchBy(cmp.Compare[queueID])(keys, low, near, k)
}

func searchLimits(keys []limitKey, low, near int, k limitKey) (int, bool) {
	return table.SearchBy(compareLimits)(keys, low, near, k)
}

func searchLatest(keys []latestKey, low, near int, k latestKey) (int, bool) {
	return table.SearchBy(compareLatest)(keys, low, near, k)
}

func searchEqualCalls(keys []equalCallKey, low, near int, k equalCallKey) (int, bool) {
	return table.SearchBy(compareEqualCalls)(keys, low, near, k)
}

func searchDue(keys []dueKey, low, near int, k dueKey) (int, bool) {
	return table.SearchBy(compareDue)(keys, low, near, k)
}
