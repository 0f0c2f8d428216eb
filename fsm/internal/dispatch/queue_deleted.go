package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// An operator may pause the queue of a domain that has been idle for months, but a misspelled name must not look like
// a successful pause. State.DeletedQueues is therefore a Bloom filter of the names that the collection has deleted. It
// has a fixed size, and never misses a name. After a false positive, the pause creates an empty queue.

// deletedQueuesSize is the filter's size in bytes. With 1,000 names, it accepts about 5% of all other names.
const deletedQueuesSize = 1024

// RecordDeletedQueue keeps a name valid for a pause or a resume after its queue is deleted.
func RecordDeletedQueue(s *state.State, name command.Queue) {
	filter := make([]byte, deletedQueuesSize)
	copy(filter, s.DeletedQueues)
	for _, bit := range deletedQueueBits(name) {
		filter[bit/8] |= 1 << (bit % 8)
	}
	s.DeletedQueues = string(filter)
}

// MayBeDeletedQueue reports whether a name has no queue, and the collection may have deleted one.
func MayBeDeletedQueue(s *state.State, name command.Queue) bool {
	if _, exists := s.FindQueue(name); exists || len(s.DeletedQueues) != deletedQueuesSize || name.BuildPrefix() == "" {
		return false
	}
	for _, bit := range deletedQueueBits(name) {
		if s.DeletedQueues[bit/8]&(1<<(bit%8)) == 0 {
			return false
		}
	}
	return true
}

func deletedQueueBits(name command.Queue) [2]uint64 {
	const bits = 8 * deletedQueuesSize
	hash := store.HashText(string(name))
	return [2]uint64{hash % bits, hash >> 32 % bits}
}
