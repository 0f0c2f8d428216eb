package scheduler

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestStreamReplacesOnlyStreamsOfItsOwner(t *testing.T) {
	for owner, want := range map[string]string{"account:a": "2:a", "account:b": "1:a 2:a", "": "1:a 2:a"} {
		first, second := streamOf(7, "a", 1), streamOf(8, "a", 2)
		first.Number, first.Owner, second.Number, second.Owner = 1, "account:a", 2, owner
		b := leadingBooks()
		b.observe(1, &fsm.Applied{Ready: []fsm.QueueReady{{Queue: "a", Type: "a", Ready: 9}}})
		b.register(1, self, set(1, first))
		b.register(1, other, set(1, second))
		if got := show(b.offer(9)); got != want {
			t.Errorf("a newer stream of %q: got the offers %q, want %q", owner, got, want)
		}
	}
}

// parkAs opens a stream of the worker w for an owner.
func (r *rig) parkAs(ctx context.Context, owner string, credit int, queue fsm.Queue) (fsm.StreamID, <-chan fsm.Leased) {
	id, leases, err := r.s.Park(ctx, fsm.SlotSpec{Worker: "w", Owner: owner, Queues: []fsm.Queue{queue}, Credit: credit})
	if err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
	return id, leases
}

// reclaimed reports that a stream holds no leases, and returns the number of leases that are released.
func (r *rig) reclaimed(id fsm.StreamID, v fsm.View) (n int) {
	r.s.Held(map[fsm.StreamID][]fsm.Lease{id: nil}, v)
	time.Sleep(extendPause) // The scheduler may release the first lease alone, and the others after its pause.
	synctest.Wait()
	for _, tick := range r.takeTicks() {
		n += len(tick.cs)
	}
	return n
}

func TestWorkerReclaimsNoLeaseOfAnotherOwner(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.apply(1, &fsm.Applied{})
		ctx, disconnect := context.WithCancel(t.Context())
		_, leases := r.parkAs(ctx, "account:a", 1, "a")
		if !slices.ContainsFunc(r.takeSets(), func(s fsm.SlotSet) bool { return len(s.Add) == 1 && s.Add[0].Owner == "account:a" }) {
			t.Error("the leader did not receive the stream's owner")
		}
		r.s.Deliver(grant(1, 7))
		r.wants(leases, 7, "")
		disconnect()
		synctest.Wait()
		impostor, _ := r.parkAs(t.Context(), "account:b", 0, "a")
		if got := r.reclaimed(impostor, fsm.View{}); got != 0 {
			t.Errorf("another owner released %d leases, want 0", got)
		}
		owner, _ := r.parkAs(t.Context(), "account:a", 0, "a")
		if got := r.reclaimed(owner, fsm.View{}); got != 1 {
			t.Errorf("the owner released %d leases, want 1", got)
		}
	})
}

func TestWorkerReclaimsFromOtherNodesOnlyInItsQueues(t *testing.T) {
	for queue, want := range map[fsm.Queue]int{"a": 2, "b": 0} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.apply(1, &fsm.Applied{})
			v, _ := leasedTo(t, fsm.NodeID{9}, 1)
			id, _ := r.parkAs(t.Context(), "account:b", 0, queue)
			if got := r.reclaimed(id, v); got != want {
				t.Errorf("a worker of the queue %s released %d leases of the queue a, want %d", queue, got, want)
			}
		})
	}
}
