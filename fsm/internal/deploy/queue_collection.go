package deploy

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A daily mark-and-sweep collection deletes the queues of domains and deleted builds that have been unused for
// BuildRetention. A task stores only the id of its queue, so the queue must stay until all its tasks are archived. The
// mark phase therefore reads all tasks. A task that is created or loaded during that phase marks its queue itself, in
// dispatch.MarkQueueUsed.
//
// Limits and lanes may keep the id of a deleted queue. That is harmless, because ids are never reused.

const (
	// queueCollectionInterval is long, because a collection that has a candidate reads all tasks.
	queueCollectionInterval = 24 * collectionInterval
	// This fails to compile if an interval could begin while a namespace is idle.
	_ = -uint(collectionInterval % state.IdleReviewInterval)
	// tasksMarkedPerUnit is lower than state.TasksReadPerUnit, because idle tasks may be on disk.
	tasksMarkedPerUnit = 4
)

// These agenda items are the phases of a collection. Item.Message is the cutoff time: older queues are unused.
const (
	// ItemMarkQueues continues at the task with Item.Serial in the execution whose id is Item.Cursor.
	ItemMarkQueues state.ItemKind = 131
	// ItemSweepQueues continues at the queue whose id is Item.Serial.
	ItemSweepQueues state.ItemKind = 132
)

// Collect runs one batch of a collection of builds or queues, and reports whether work remains.
func Collect(s *state.State, i state.Item) (again bool) {
	switch i.Kind {
	case ItemMarkQueues:
		return markQueues(s, i)
	case ItemSweepQueues:
		return sweepQueues(s, i)
	}
	return CollectBuilds(s, i)
}

// beginQueueCollection starts a collection if any queue may be deleted.
func beginQueueCollection(s *state.State) {
	cutoff := s.Now - BuildRetention
	s.Spend(s.Queues.Len() / state.TasksReadPerUnit)
	for _, q := range s.Queues.All() {
		if isCollectable(s, q, cutoff) {
			s.Push(state.Item{Kind: ItemMarkQueues, Message: uint64(cutoff)})
			return
		}
	}
}

// markQueues protects the queues of a batch of tasks from the current collection, and reports whether work remains.
func markQueues(s *state.State, i state.Item) (again bool) {
	if i.Cursor == "" && archivingIsOverdue(s) {
		s.Push(i)
		return true
	}
	cutoff, read, limit := types.Millis(i.Message), 0, max(1, s.Scratch.Steps)*tasksMarkedPerUnit
	next := state.Item{Kind: ItemSweepQueues, Message: i.Message}
	from, _ := types.ParseExecID(i.Cursor) // An empty cursor yields the zero id.
	for id, t := range s.Tasks.From(types.TaskID{Exec: from, Serial: i.Serial}) {
		if read == limit {
			next.Kind, next.Cursor, next.Serial = ItemMarkQueues, id.Exec.String(), id.Serial
			break
		}
		read++
		if q, ok := s.Queues.Get(t.Queue); ok && q.LastUsed() < cutoff && !isPlainQueue(s, q) {
			s.Queues.Mut(q).Used = cutoff
		}
	}
	s.Spend(read / tasksMarkedPerUnit)
	s.Push(next)
	return true
}

// archivingIsOverdue is true after a long outage or a jump of the clock. The collection then waits, because the tasks
// of the finished executions would keep their queues for another day.
func archivingIsOverdue(s *state.State) bool {
	oldest, _, ok := s.Dormant.Min()
	return ok && s.Now-oldest.Since > BuildRetention
}

// sweepQueues deletes a batch of the queues that markQueues has not protected, and reports whether work remains.
func sweepQueues(s *state.State, i state.Item) (again bool) {
	var batch []*state.Queue
	for id, q := range s.Queues.From(state.QueueID(i.Serial)) {
		if again = len(batch) == max(1, s.Scratch.Steps); again {
			i.Serial = uint32(id)
			break
		}
		batch = append(batch, q)
	}
	s.Spend(len(batch))
	for _, q := range batch {
		if isCollectable(s, q, types.Millis(i.Message)) {
			deleteQueue(s, q)
		}
	}
	if again {
		s.Push(i)
	} else {
		collectApplications(s)
	}
	return again
}

// deleteQueue deletes q. An operator can still pause the queue of a domain by name, with or without its build.
func deleteQueue(s *state.State, q *state.Queue) {
	switch {
	case q.Build == "":
		dispatch.RecordDeletedQueue(s, q.Name)
	case isDomainQueueOfBuild(q):
		dispatch.RecordDeletedQueue(s, q.PlainName())
		if s.Builds.Has(q.Build) {
			dispatch.RecordDeletedQueue(s, q.Name)
		}
	}
	s.Queues.Remove(q)
}

// isCollectable reports whether q may be deleted, provided that no task refers to it.
func isCollectable(s *state.State, q *state.Queue, cutoff types.Millis) bool {
	switch {
	case q.LastUsed() >= cutoff, q.HasTasks(), isPlainQueue(s, q), hasOwnPauseState(s, q):
		return false
	case q.Build == "":
		return !build.DecidesDomainVersion(s, q)
	}
	return isDomainQueueOfBuild(q) || !s.Builds.Has(q.Build) && build.CountExecutions(s, q.Build) == 0
}

// IsPermanentQueue reports whether q may receive new work without a domain: it is a plain queue, or its build is promoted.
func IsPermanentQueue(s *state.State, q *state.Queue) bool {
	return isPlainQueue(s, q) || q.Build != "" && !isDomainQueueOfBuild(q) && build.IsPromoted(s, q.Build)
}

// isPlainQueue reports whether q has neither a domain nor a build. The name of a task type may contain a colon.
func isPlainQueue(s *state.State, q *state.Queue) bool {
	name := string(q.Name)
	if !strings.Contains(name, ":") || name[0] == '$' {
		return true
	}
	return q.Build == "" && (s.TaskTypes.Has(name) || strings.Contains(q.Limit, ":") && strings.HasPrefix(name, q.Limit))
}

// isDomainQueueOfBuild reports whether the name of a build's queue has the form BUILD@DOMAIN:NAME.
func isDomainQueueOfBuild(q *state.Queue) bool { return q.Name[len(q.Build)] == '@' }

// hasOwnPauseState reports whether an operator has paused q by name, or has resumed it while all dispatch is paused. A
// new queue with the same name would inherit every other pause.
func hasOwnPauseState(s *state.State, q *state.Queue) bool {
	if q.Paused {
		return !q.PausedWithAll && !q.PausedWithPlain
	}
	return s.DispatchPaused
}
