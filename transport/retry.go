package transport

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// caller identifies the API through which a read or write arrived.
type caller int

const (
	// byConnect: the client retries by itself, also on other nodes.
	byConnect caller = iota
	// byREST: most Conductor clients know one address, and treat an error as the loss of a worker's
	// result. Their commands have a request id, or are idempotent.
	byREST
)

// obstacle is a retryable reason why an attempt failed or may have failed.
type obstacle int

const (
	none       obstacle = iota
	busy                // the state machine is busy with an earlier change of the execution; the attempt had no effect
	partlyBusy          // the state machine is busy with some executions of a Bulk
	leaderless          // the attempt was certainly not accepted; an election takes about a second
	adrift              // leaderless, on an isolated node: perhaps only briefly, after a stall
	unknown             // the attempt may have been accepted
)

const (
	// busyTime is long enough for the state machine to process hundreds of thousands of task attempts in quanta.
	busyTime = 5 * time.Second
	// wholeCall retries until the call's deadline, even on a node that is shutting down.
	wholeCall time.Duration = math.MaxInt64
)

// retryTimes holds the total retry time for each caller. 0 returns the error immediately.
type retryTimes [2]time.Duration

// retryPolicy holds, for each obstacle, the total retry time and the first and longest delay between
// attempts. The delay doubles each time. An attempt that meets no obstacle is final.
//
// Through Connect, the waits of one write total at most 5 s. Through REST, they end with the call: after 9
// s, plus the time that the route waits by design. An attempt also ends with its call. The cluster holds
// an attempt for up to 2 s while there is no leader.
var retryPolicy = [...]struct {
	within      retryTimes
	first, most time.Duration
}{
	busy:       {retryTimes{byConnect: busyTime, byREST: busyTime}, 20 * time.Millisecond, 500 * time.Millisecond},
	partlyBusy: {retryTimes{byConnect: busyTime, byREST: wholeCall}, 20 * time.Millisecond, 500 * time.Millisecond},
	leaderless: {retryTimes{byREST: wholeCall}, 100 * time.Millisecond, 100 * time.Millisecond},
	adrift:     {retryTimes{byREST: 1500 * time.Millisecond}, 100 * time.Millisecond, 100 * time.Millisecond},
	unknown:    {retryTimes{byREST: wholeCall}, 100 * time.Millisecond, 100 * time.Millisecond},
}

// repeat calls try, and retries for as long as retryPolicy allows.
func (n *Node) repeat(ctx context.Context, by caller, try func() (fsm.Outcome, error)) (fsm.Outcome, error) {
	var waited [len(retryPolicy)]time.Duration
	var pause time.Duration
	var lost error // from an attempt that may have been accepted: a later rejection must not hide it
	for {
		out, err := try()
		why, stop := obstacleOf(&out, err), n.draining
		row := &retryPolicy[why]
		if row.within[by] == wholeCall {
			stop = nil
		}
		if why == unknown {
			lost = err
		}
		if pause = min(max(2*pause, row.first), row.most, row.within[by]-waited[why]); pause > 0 {
			select {
			case <-n.deps.After(pause):
				waited[why] += pause
				continue
			case <-ctx.Done():
			case <-stop:
			}
		}
		if err != nil && (why != none || isUnauthenticated(err) || isDenied(err)) {
			return out, cmp.Or(lost, err)
		}
		out.Result.Rejection = lasting(out.Result.Rejection, waited[why])
		for i, item := range out.Result.Items {
			out.Result.Items[i].Rejection = lasting(item.Rejection, waited[why])
		}
		return out, err
	}
}

func obstacleOf(out *fsm.Outcome, err error) obstacle {
	var elsewhere *fsm.NotLeaderError
	switch {
	case errors.Is(err, fsm.ErrUnknown):
		return unknown
	case errors.Is(err, fsm.ErrAdrift):
		return adrift
	case errors.Is(err, fsm.ErrNoLeader), errors.As(err, &elsewhere):
		return leaderless
	case err != nil:
		return none
	case isBusy(out.Result.Rejection):
		return busy
	case slices.ContainsFunc(out.Result.Items, func(i fsm.BulkItem) bool { return isBusy(i.Rejection) }):
		return partlyBusy
	}
	return none
}

func isBusy(r *fsm.Rejection) bool { return r != nil && r.Code == fsm.Busy }

// lasting adds to a busy rejection how long the state machine was busy.
func lasting(r *fsm.Rejection, waited time.Duration) *fsm.Rejection {
	if !isBusy(r) {
		return r
	}
	told := *r // copy, because the state machine's rejection is shared
	told.Message = strings.TrimSuffix(r.Message, "; try again shortly") + ", and still is after " + waited.String() + " of retries; try again later"
	return &told
}
