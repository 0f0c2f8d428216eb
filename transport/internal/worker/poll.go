package worker

import (
	"cmp"
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// maxPoll bounds the tasks of one poll.
	maxPoll = 100
	// shortPoll is the wait of a poll that does not want to wait: a task that is ready
	// takes one entry to be leased.
	shortPoll = 100 * time.Millisecond
	// maxQueueName bounds the name of a queue: a domain, a colon and a type.
	maxQueueName = 2*fsm.MaxName + 1
)

// Poll leases tasks to a worker that asks once, with their secrets filled in. None in time
// are no error.
func Poll(ctx context.Context, n *node.Node, spec fsm.SlotSpec, wait time.Duration) ([]fsm.Leased, error) {
	if n.IsDraining() {
		return nil, wire.ErrDraining
	}
	if n.IsAdrift() {
		return nil, fsm.ErrAdrift
	}
	ctx, stop := n.Gate.Follow(ctx)
	defer stop()
	parked, cancel := context.WithTimeout(ctx, max(wait, shortPoll))
	defer cancel()
	_, leases, err := n.Gate.Park(parked, spec)
	if err != nil {
		return nil, err
	}
	n.RecordPolledSteps(ctx, &spec)
	go func() { // ends with the call
		select {
		case <-n.Draining:
			cancel()
		case <-n.Deps.Cluster.Adrift():
			cancel()
		case <-parked.Done():
		}
	}()
	// What was offered before the time was up may still come, so go on to the close.
	var got []fsm.Leased
	for l := range leases {
		got = append(got, l)
	}
	if err := cmp.Or(n.Gate.Recheck(ctx), ctx.Err()); err != nil {
		ReturnLeases(n, got)
		return nil, err
	}
	if len(got) == 0 && n.IsAdrift() {
		return nil, fsm.ErrAdrift
	}
	return prepareLeases(ctx, n, got), nil
}

// PollSpec converts and validates a poll request.
func PollSpec(req *apiv1.PollTasksRequest) (fsm.SlotSpec, error) {
	spec := fsm.SlotSpec{Worker: req.Worker, Credit: int(req.Count), Once: true}
	if req.Count < 0 || req.Count > maxPoll {
		return spec, wire.BadField("count", "must be from 0 to 100")
	}
	if spec.Credit == 0 {
		spec.Credit = 1
	}
	if req.TimeoutMillis < 0 || int64(req.TimeoutMillis) > wire.MaxWait.Milliseconds() {
		return spec, wire.BadField("timeoutMillis", "must be from 0 to 60000")
	}
	prefix := ""
	if req.Domain != "" {
		prefix = req.Domain + ":"
	}
	for _, t := range req.Types {
		spec.Queues = append(spec.Queues, fsm.Queue(prefix+t))
	}
	return spec, checkSpec(&spec, "types")
}

// checkSpec refuses a spec that the machine could not name in an offer.
func checkSpec(s *fsm.SlotSpec, queues string) error {
	if len(s.Queues) == 0 || len(s.Queues) > fsm.MaxQueuesPerWorker {
		return wire.BadField(queues, "must name 1 to 256 queues")
	}
	for _, q := range s.Queues {
		if q == "" || len(q) > maxQueueName {
			return wire.BadField(queues, "a name must have 1 to 511 bytes")
		}
		if q[0] == '$' {
			return wire.BadField(queues, "names that start with $ are reserved")
		}
	}
	if len(s.Worker) > fsm.MaxName {
		return wire.BadField("worker", "must have at most 255 bytes")
	}
	return nil
}
