//go:build unix

package conformance_test

import (
	"testing"
	"testing/synctest"
)

func TestCaseFailsUnlessItsFaultOccurs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &suite{t: t, mode: faults}
		punctual, late, short := s.newRun("punctual"), s.newRun("late"), s.newRun("short")
		runs := []*run{punctual, late, short}
		rounds := s.planRounds(runs)
		for _, round := range rounds {
			round.leader = false // There is no cluster.
		}
		short.joinAll()
		punctual.skipPoints()
		for range 3 { // parallel steps
			go func() {
				if punctual.stepPoint(); !isClosed(rounds[0].done) {
					t.Error("a step has continued before the round")
				}
			}()
		}
		s.injectFaults(rounds, runs)
		for _, r := range runs {
			if err := r.missedFault(); (err == nil) != (r == punctual) {
				t.Errorf("%s: got %v, want an error for every case except the punctual one", r.name, err)
			}
		}
	})
}
