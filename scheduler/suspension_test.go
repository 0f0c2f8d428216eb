package scheduler

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestSuspendedStreamHasNoSlotsUntilItResumes(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.apply(1, &fsm.Applied{})
		id, leases := r.park(t.Context(), false, 4, "a")
		r.s.Deliver(grant(1, 7))
		r.s.Deliver(grant(2, 8))
		synctest.Wait()
		if got := r.s.Undelivered(id); len(got) != 2 {
			t.Errorf("got the undelivered leases %v, want 7 and 8", got)
		}
		r.takeSets()
		r.s.Suspend(id, time.Now())
		r.s.Credit(id, 1)
		synctest.Wait()
		if sets := r.takeSets(); len(sets) != 1 || len(sets[0].Add) != 0 || !slices.Equal(sets[0].Drop, []uint64{3, 4}) {
			t.Errorf("got %+v, want the slots 3 and 4 to be dropped", sets)
		}
		r.s.Deliver(grant(3, 9)) // The leader had already offered this slot.
		r.wants(leases, 7, "")
		time.Sleep(time.Minute)
		if got := r.s.Undelivered(id); len(got) != 0 {
			t.Errorf("got the undelivered leases %v, want none", got)
		}
		r.wantsWorkers(Worker{Name: "w", Queues: []fsm.Queue{"a"}, Silent: time.Minute})
		r.s.Resume(id)
		r.wantsWorkers(Worker{Name: "w", Queues: []fsm.Queue{"a"}, Free: 4})
	})
}
