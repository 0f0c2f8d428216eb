package node

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Caller identifies the API through which a read or write arrived.
type Caller int

const (
	// ByConnect: the client retries by itself, also on other nodes.
	ByConnect Caller = iota
	// ByREST: most Conductor clients know one address, and treat an error as the loss of a worker's
	// result. Their commands have a request id, or are idempotent.
	ByREST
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
	// BusyTime is long enough for the state machine to process hundreds of thousands of task attempts in quanta.
	BusyTime = 5 * time.Second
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
	busy:       {retryTimes{ByConnect: BusyTime, ByREST: BusyTime}, 20 * time.Millisecond, 500 * time.Millisecond},
	partlyBusy: {retryTimes{ByConnect: BusyTime, ByREST: wholeCall}, 20 * time.Millisecond, 500 * time.Millisecond},
	leaderless: {retryTimes{ByREST: wholeCall}, 100 * time.Millisecond, 100 * time.Millisecond},
	adrift:     {retryTimes{ByREST: 1500 * time.Millisecond}, 100 * time.Millisecond, 100 * time.Millisecond},
	unknown:    {retryTimes{ByREST: wholeCall}, 100 * time.Millisecond, 100 * time.Millisecond},
}

// Repeat calls try, and retries for as long as retryPolicy allows.
func (n *Node) Repeat(ctx context.Context, by Caller, try func() (fsm.Outcome, error)) (fsm.Outcome, error) {
	var waited [len(retryPolicy)]time.Duration
	var pause time.Duration
	var lost error // from an attempt that may have been accepted: a later rejection must not hide it
	for {
		out, err := try()
		why, stop := obstacleOf(&out, err), n.Draining
		row := &retryPolicy[why]
		if row.within[by] == wholeCall {
			stop = nil
		}
		if why == unknown {
			lost = err
		}
		if pause = min(max(2*pause, row.first), row.most, row.within[by]-waited[why]); pause > 0 {
			select {
			case <-n.Deps.After(pause):
				waited[why] += pause
				continue
			case <-ctx.Done():
			case <-stop:
			}
		}
		if err != nil && (why != none || wire.IsUnauthenticated(err) || wire.IsDenied(err)) {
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
	case IsBusy(out.Result.Rejection):
		return busy
	case slices.ContainsFunc(out.Result.Items, func(i fsm.BulkItem) bool { return IsBusy(i.Rejection) }):
		return partlyBusy
	}
	return none
}

// IsBusy reports whether r has the code fsm.Busy. r may be nil.
func IsBusy(r *fsm.Rejection) bool { return r != nil && r.Code == fsm.Busy }

// lasting adds to a busy rejection how long the state machine was busy.
func lasting(r *fsm.Rejection, waited time.Duration) *fsm.Rejection {
	if !IsBusy(r) {
		return r
	}
	told := *r // copy, because the state machine's rejection is shared
	told.Message = strings.TrimSuffix(r.Message, "; try again shortly") + ", and still is after " + waited.String() + " of retries; try again later"
	return &told
}
