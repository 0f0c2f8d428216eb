package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// The fixture's entries do no background work, so the work on the agenda never finishes.
func TestCostlyStartsWaitInTheQueueAndNotInTheAgenda(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.leader()
		start := &fsm.Command{Body: &fsm.StartExecution{Definition: []byte(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"l",
		 "taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l.iteration < 50","loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}]}`)}}
		if _, err := n.p.Proposer.Propose(t.Context(), start); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // The proposer responds before it notes the cost of the entry.
		const flood = 200
		var answered sync.WaitGroup
		answered.Add(flood)
		n.p.Proposer.pause(true)
		for range flood {
			n.p.Proposer.ProposeAsync(start, func(fsm.Outcome, error) { answered.Done() })
		}
		n.p.Proposer.pause(false)
		answered.Wait()
		v, err := n.p.Replica.At(t.Context(), n.p.Replica.Applied())
		if err != nil {
			t.Fatal(err)
		}
		if got := v.Count(fsm.Completed, ""); got != 1+flood {
			t.Errorf("got %d executions that have ended, want %d", got, 1+flood)
		}
	})
}

func TestRefusalsOfAFloodTakeTurnsWithinBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		defer r.stop()
		r.p.loadShedder.note(&fsm.OverloadedError{Reason: queueFull, RetryAfter: 1000})
		var refused atomic.Int64
		ask := func(ctx context.Context) {
			if _, err := r.p.Propose(ctx, put("a")); fsm.Definite(err) && ctx.Err() == nil {
				refused.Add(1)
			}
		}
		want := func(n int64) {
			t.Helper()
			if synctest.Wait(); refused.Load() != n {
				t.Errorf("got %d refusals, want %d", refused.Load(), n)
			}
		}
		for range 2000 {
			go ask(t.Context())
		}
		want(1)
		hasty, cancel := context.WithTimeout(t.Context(), 20*rejectEvery)
		defer cancel()
		ask(hasty)
		want(12)
		time.Sleep(rejectWithin - 10*rejectEvery)
		want(2001)
	})
}
