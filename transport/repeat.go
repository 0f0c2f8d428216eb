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

// caller is whose call a write or a read belongs to.
type caller int

const (
	// byConnect: the client asks again by itself, other nodes too.
	byConnect caller = iota
	// byREST: most of Conductor's clients know one address, and treat an error as the loss of a
	// worker's result. Their commands have a request id, or do no harm when they are done twice.
	byREST
)

// obstacle is why a try came to nothing, or may have, though a further one need not.
type obstacle int

const (
	none       obstacle = iota
	busy                // the machine is, with an earlier change of the execution; the try has left no trace
	partlyBusy          // with some executions of a Bulk
	leaderless          // the try was certainly not taken; an election takes about a second
	adrift              // leaderless, at a node that has lost the others: perhaps for a moment, after a stall
	unknown             // the try may have been taken
)

const (
	// busyTime is enough for the quanta of hundreds of thousands of records.
	busyTime = 5 * time.Second
	// wholeCall is as long as the call has, even at a node that is about to stop.
	wholeCall time.Duration = math.MaxInt64
)

// limits are how long tries are repeated in all, by caller; 0: it is told at once.
type limits [2]time.Duration

// patience has for each obstacle how long tries are repeated, and the first and the longest
// pause between them: each is twice the one before. What meets no obstacle is the answer.
//
// All waits of one write together take at most 5 s by Connect. By REST they end with the call:
// after 9 s, and what its route waits by design. A try ends with its call too; the cluster holds
// it for up to 2 s until somebody leads.
var patience = [...]struct {
	within      limits
	first, most time.Duration
}{
	busy:       {limits{byConnect: busyTime, byREST: busyTime}, 20 * time.Millisecond, 500 * time.Millisecond},
	partlyBusy: {limits{byConnect: busyTime, byREST: wholeCall}, 20 * time.Millisecond, 500 * time.Millisecond},
	leaderless: {limits{byREST: wholeCall}, 100 * time.Millisecond, 100 * time.Millisecond},
	adrift:     {limits{byREST: 1500 * time.Millisecond}, 100 * time.Millisecond, 100 * time.Millisecond},
	unknown:    {limits{byREST: wholeCall}, 100 * time.Millisecond, 100 * time.Millisecond},
}

// repeat does a try, again and again while patience allows it.
func (s *Server) repeat(ctx context.Context, by caller, try func() (fsm.Outcome, error)) (fsm.Outcome, error) {
	var waited [len(patience)]time.Duration
	var pause time.Duration
	var lost error // of a try that may have been taken: a later refusal does not hide it
	for {
		out, err := try()
		why, stop := obstacleOf(&out, err), s.draining
		row := &patience[why]
		if row.within[by] == wholeCall {
			stop = nil
		}
		if why == unknown {
			lost = err
		}
		if pause = min(max(2*pause, row.first), row.most, row.within[by]-waited[why]); pause > 0 {
			select {
			case <-s.deps.After(pause):
				waited[why] += pause
				continue
			case <-ctx.Done():
			case <-stop:
			}
		}
		if err != nil && why != none {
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

// lasting says of a refusal for how long the machine was busy.
func lasting(r *fsm.Rejection, waited time.Duration) *fsm.Rejection {
	if !isBusy(r) {
		return r
	}
	told := *r // the machine's own is shared
	told.Message = strings.TrimSuffix(r.Message, "; try again shortly") + ", and still is after " + waited.String() + " of retries; try again later"
	return &told
}
