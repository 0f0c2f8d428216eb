package scheduler

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestBlockedStreamOffersNoSlotsUntilItRecovers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.apply(1, &fsm.Applied{})
		queues := []fsm.Queue{"a", "b"}
		id, _ := r.park(t.Context(), false, 2, queues...)
		r.takeSets()
		r.s.SetCondition(id, queues, time.Now().Add(-time.Minute), 1)
		r.s.Credit(id, 1)
		synctest.Wait()
		if added, dropped, _ := summarizeSets(r.takeSets()); len(added) != 0 || !slices.Equal(dropped, []uint64{1, 2}) {
			t.Errorf("got the groups %+v and the dropped slots %v, want only the slots 1 and 2 to be dropped", added, dropped)
		}
		r.wantsWorkers(Worker{Name: "w", Queues: queues, Blocked: time.Minute, BlockedQueues: queues, Overdue: 1})
		r.s.SetCondition(id, nil, time.Time{}, 0)
		synctest.Wait()
		if added, _, _ := summarizeSets(r.takeSets()); len(added) != 1 || added[0].Stream != id || len(added[0].Slots) != 3 {
			t.Errorf("got the groups %+v, want three slots of stream %d", added, id)
		}
		r.wantsWorkers(Worker{Name: "w", Queues: queues, Free: 3})
	})
}

func TestPartlyBlockedStreamOffersItsOtherQueues(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.apply(1, &fsm.Applied{})
		id, _ := r.park(t.Context(), false, 2, "a", "b")
		r.takeSets()
		group := id
		for _, c := range []struct{ blocked, want []fsm.Queue }{{[]fsm.Queue{"a"}, []fsm.Queue{"b"}}, {nil, []fsm.Queue{"a", "b"}}} {
			r.s.SetCondition(id, c.blocked, time.Now(), 0)
			synctest.Wait()
			added, _, closed := summarizeSets(r.takeSets())
			if len(added) != 1 || !slices.Equal(added[0].Queues, c.want) || len(added[0].Slots) != 2 || !slices.Equal(closed, []fsm.StreamID{group}) {
				t.Fatalf("got the groups %+v and the closed groups %v, want two slots for %v instead of group %d", added, closed, c.want, group)
			}
			group = added[0].Stream
		}
	})
}

// summarizeSets returns the groups with new slots, the dropped slots and the closed groups.
func summarizeSets(sets []fsm.SlotSet) (added []fsm.SlotGroup, dropped []uint64, closed []fsm.StreamID) {
	for _, set := range sets {
		for _, g := range set.Add {
			if len(g.Slots) > 0 {
				added = append(added, g)
			}
		}
		dropped, closed = append(dropped, set.Drop...), append(closed, set.Closed...)
	}
	return added, dropped, closed
}
