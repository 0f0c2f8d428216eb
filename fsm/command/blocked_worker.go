package command

import "github.com/pawlhq/pawl/fsm/store"

// ReturnsRestartPollTimeouts is the State version from which a poll timeout restarts when a worker returns the task,
// and does not run while that worker is blocked.
const ReturnsRestartPollTimeouts = Version20

// RecordBlockedWorker records that a connected worker cannot start the tasks of some queues. For two seconds, it pauses
// the poll timeouts of the tasks that the worker has returned to those queues. Only nodes propose it.
type RecordBlockedWorker struct {
	Worker string
	Queues []Queue
}

func (c *RecordBlockedWorker) fields(f *store.Codec) {
	store.Str(f, 1, &c.Worker)
	store.Each(f, 2, &c.Queues, store.Str)
}

func (c *RecordBlockedWorker) validate() *Rejection {
	if len(c.Queues) == 0 || len(c.Queues) > MaxQueuesPerWorker {
		return BadField("queues", "needs 1 to ", Itoa(MaxQueuesPerWorker), " entries")
	}
	return CheckName("worker", c.Worker, false)
}
