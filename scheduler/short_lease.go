package scheduler

import (
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// withholdShortLeases removes the requests for short leases from offers while some member may be unable to
// decode them. Streams keep their requests, which take effect as soon as the upgrade is complete.
func (s *Scheduler) withholdShortLeases(offers []fsm.Offer) {
	if s.shortLeases.Load() || !slices.ContainsFunc(offers, func(o fsm.Offer) bool { return o.Lease != fsm.LeaseRequest{} }) {
		return
	}
	if v := s.view(); v.Index() > 0 && v.Version() >= fsm.ShortLeases {
		s.shortLeases.Store(true)
		return
	}
	for i := range offers {
		offers[i].Lease = fsm.LeaseRequest{}
	}
}
