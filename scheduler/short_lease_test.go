package scheduler

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestOffersRequestShortLeasesOnlyAfterTheUpgrade(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.lead()
		request := fsm.LeaseRequest{Millis: 2000, Overrides: true}
		if _, _, err := r.s.Park(t.Context(), fsm.SlotSpec{Worker: "w", Queues: []fsm.Queue{"a"}, Credit: 1, Lease: request}); err != nil {
			t.Fatal(err)
		}
		r.apply(1, &fsm.Applied{Ready: []fsm.QueueReady{{Queue: "a", Type: "a", Ready: 1}}})
		state := fsm.Blank(1)
		r.s.view = state.View
		for i, want := range []fsm.LeaseRequest{{}, request} {
			version := fsm.ShortLeases - 1 + fsm.Version(i)
			state.Apply(uint64(i+1), &fsm.Entry{Commands: []*fsm.Command{{Body: &fsm.RaiseVersion{To: version}}}})
			offers := r.s.Stamp(nil, 1).Offers
			if len(offers) != 1 || offers[0].Lease != want {
				t.Errorf("version %d: got %+v, want one offer with %+v", version, offers, want)
			}
			r.s.Settle(offers, false)
		}
	})
}
