package scheduler

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func workerOf(function fsm.CallerID, slot uint64) fsm.SlotGroup {
	g := streamOf(fsm.StreamID(slot), "a", slot)
	g.Functions = []fsm.CallerID{function}
	return g
}

func TestOwnStepsAreOfferedOnlyToTheirProgram(t *testing.T) {
	const stopped, running, foreign = 1, 3, 5
	b, groups := leadingBooks(), []fsm.SlotGroup(nil)
	for i := range uint64(9) {
		groups = append(groups, workerOf(foreign, i+1))
	}
	b.register(1, other, set(1, append(groups, workerOf(running, 10), workerOf(running, 11))...))
	b.observe(1, &fsm.Applied{Ready: []fsm.QueueReady{{Queue: "a", Type: "a", Ready: 10_001, PolicyBacklog: true,
		Callers: []fsm.CallerReady{{Caller: stopped, Ready: 10_000, Begun: 64}, {Caller: running, Ready: 1, Begun: 1, First: 9}}}}})
	if got, want := b.pollsLocked(5), []fsm.Poll{{Queue: "a", At: 5}, {Queue: "a", At: 5, Caller: running}}; !slices.Equal(got, want) {
		t.Errorf("got the polls %v, want %v", got, want)
	}
	if got := b.offer(99); show(got) != "10:a" || !got[0].Restricted || !slices.Equal(got[0].Callers, []fsm.CallerID{running}) {
		t.Fatalf("got %+v, want one restricted offer of slot 10", got)
	}
	if len(b.matchable) > 0 {
		t.Fatal("the leader requests another entry, although no worker may run the remaining tasks")
	}
	b.register(1, other, set(2, pollOf(12, "a", 12)))
	if got := b.offer(99); show(got) != "12:a" || got[0].Restricted {
		t.Fatalf("got %+v, want an unrestricted offer to the worker without functions", got)
	}
}

func TestWorkersOfAllProgramsTakeTurnsForOtherTasks(t *testing.T) {
	b := leadingBooks()
	b.register(1, other, set(1, workerOf(1, 1), workerOf(3, 2), workerOf(1, 3), workerOf(3, 4)))
	b.observe(1, &fsm.Applied{Ready: []fsm.QueueReady{{Queue: "a", Type: "a", Ready: 3}}})
	if got, want := show(b.offer(9)), "1:a 2:a 3:a"; got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestOffersAreNotRestrictedBeforeTheUpgrade(t *testing.T) {
	s, offers := &Scheduler{view: func() fsm.View { return fsm.View{} }}, []fsm.Offer{{Restricted: true}}
	if s.withholdRestrictions(offers); offers[0].Restricted {
		t.Fatal("got an offer that an older node cannot decode")
	}
}
