package scheduler

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// incident drives the books of one worker that serves a failing queue and a healthy one.
type incident struct {
	*books
	index, seq, lastSlot uint64
	leases               []fsm.TaskID
}

// newIncident connects a worker with some free slots out of capacity. The failing queue sorts first.
func newIncident(free, capacity int) *incident {
	x := &incident{books: leadingBooks()}
	g := streamOf(1, "failing,healthy")
	g.Capacity = capacity
	x.addSlots(g, free)
	return x
}

func (x *incident) addSlots(g fsm.SlotGroup, n int) {
	for range n {
		x.lastSlot++
		g.Slots = append(g.Slots, x.lastSlot)
	}
	x.seq++
	x.register(1, other, set(x.seq, g))
}

func (x *incident) apply(a fsm.Applied) {
	x.index++
	x.observe(x.index, &a)
}

// lease grants the offers of the next entry, and returns their number for each queue.
func (x *incident) lease(backlog fsm.QueueReady, cs ...*fsm.Command) (failing, healthy int) {
	a := fsm.Applied{Ready: []fsm.QueueReady{backlog}}
	for _, o := range x.offer(fsm.MaxOffers, cs...) {
		task := fsm.TaskID{Exec: fsm.ExecID{Hi: 1, Lo: o.Slot.N}, Serial: 1}
		stalled := o.Queue == "failing" && len(backlog.Callers) > 0
		if stalled && o.SkipsStalled {
			a.Unused = append(a.Unused, o)
			continue
		}
		a.Grants, x.leases = append(a.Grants, fsm.Leased{Slot: o.Slot, Task: task, Queue: o.Queue, Stalled: stalled}), append(x.leases, task)
		if o.Queue == "failing" {
			failing++
		} else {
			healthy++
		}
	}
	x.apply(a)
	return failing, healthy
}

var (
	ordinaryBacklog = fsm.QueueReady{Queue: "failing", Type: "failing", Ready: 1000}
	stalledBacklog  = fsm.QueueReady{Queue: "failing", Type: "failing", Ready: 1000, Callers: []fsm.CallerReady{{Stalled: true, Ready: 1000}}}
)

func TestQueuesOfAWorkerTakeTurnsForItsSlots(t *testing.T) {
	for name, typeOfHealthy := range map[string]string{"two task types": "healthy", "one task type": "failing"} {
		t.Run(name, func(t *testing.T) {
			x := newIncident(1, 1)
			x.apply(fsm.Applied{Ready: []fsm.QueueReady{ordinaryBacklog}})
			x.lease(ordinaryBacklog)
			x.apply(fsm.Applied{Ready: []fsm.QueueReady{{Queue: "healthy", Type: typeOfHealthy, Ready: 1000, First: 1}}})
			served := 0
			for range 10 { // Each failure frees the slot, and hints at its own queue.
				x.addSlots(fsm.SlotGroup{Stream: 1}, 1)
				_, healthy := x.lease(ordinaryBacklog, &fsm.Command{Body: &fsm.FailTask{Task: x.leases[len(x.leases)-1]}})
				served += healthy
			}
			if served != 5 {
				t.Fatalf("the healthy queue got %d of 10 slots, want 5", served)
			}
		})
	}
}

func TestStalledRetriesLeaveAQuarterOfTheSlotsFree(t *testing.T) {
	for slots, want := range map[int]int{1: 1, 3: 3, 4: 3, 7: 6, 8: 6, 64: 48} {
		x := newIncident(slots, slots)
		x.apply(fsm.Applied{Ready: []fsm.QueueReady{stalledBacklog}})
		if failing, _ := x.lease(stalledBacklog); failing != want || len(x.offer(99)) > 0 || len(x.matchable) > 0 {
			t.Errorf("%d slots: got %d stalled leases and %d listed types, want %d and 0", slots, failing, len(x.matchable), want)
		}
		x.apply(fsm.Applied{Ready: []fsm.QueueReady{{Queue: "healthy", Type: "healthy", Ready: 100}}})
		if failing, healthy := x.lease(stalledBacklog); failing != 0 || healthy != slots-want {
			t.Errorf("%d slots: got %d stalled and %d healthy leases, want 0 and %d", slots, failing, healthy, slots-want)
		}
	}
}

func TestStalledRetriesContinueOnAWorkerThatOtherTasksKeepBusy(t *testing.T) {
	for _, end := range []fsm.EventKind{fsm.TaskFailed, fsm.ExecutionTerminated} {
		x := newIncident(8, 8)
		x.apply(fsm.Applied{Ready: []fsm.QueueReady{stalledBacklog}})
		x.lease(stalledBacklog)
		x.apply(fsm.Applied{Ready: []fsm.QueueReady{{Queue: "healthy", Type: "healthy", Ready: 2}}})
		x.lease(stalledBacklog)
		x.apply(fsm.Applied{Ready: []fsm.QueueReady{{Queue: "healthy", Type: "healthy"}}})
		x.addSlots(fsm.SlotGroup{Stream: 1}, 1) // The slot arrives before the end of its lease is applied.
		if failing, _ := x.lease(stalledBacklog); failing != 0 {
			t.Fatalf("got %d more stalled leases, although 6 of 8 slots have one", failing)
		}
		x.apply(fsm.Applied{Events: []fsm.Event{{Kind: end, Exec: x.leases[0].Exec, Serial: x.leases[0].Serial}}})
		if failing, _ := x.lease(stalledBacklog); failing != 1 {
			t.Fatalf("got %d stalled leases after one has ended, want 1", failing)
		}
	}
}

func TestOfferForAHealthyTaskOfTheSameQueueSkipsStalledRetries(t *testing.T) {
	x := newIncident(4, 4)
	x.apply(fsm.Applied{Ready: []fsm.QueueReady{stalledBacklog}})
	x.lease(stalledBacklog)
	mixed := stalledBacklog
	mixed.Ready++
	x.apply(fsm.Applied{Ready: []fsm.QueueReady{mixed}})
	if got := x.offer(99); len(got) != 1 || !got[0].SkipsStalled {
		t.Fatalf("got %+v, want one offer that skips stalled retries", got)
	}
}

// Members of the previous release cannot decode the field, and their State reports no stalled retries.
func TestOffersSkipNothingWithoutStalledRetries(t *testing.T) {
	x := newIncident(8, 8)
	x.apply(fsm.Applied{Ready: []fsm.QueueReady{ordinaryBacklog}})
	if got := x.offer(99); len(got) != 8 || slices.ContainsFunc(got, func(o fsm.Offer) bool { return o.SkipsStalled }) {
		t.Fatalf("got %+v, want 8 offers for all tasks", got)
	}
}

func TestPollsHaveNoReservedSlots(t *testing.T) {
	x := &incident{books: leadingBooks()}
	x.addSlots(pollOf(1, "failing"), 8)
	x.apply(fsm.Applied{Ready: []fsm.QueueReady{stalledBacklog}})
	if failing, _ := x.lease(stalledBacklog); failing != 8 {
		t.Fatalf("got %d leases, want 8", failing)
	}
}
