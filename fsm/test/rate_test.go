package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRateHoldsInEveryWindow leases from a queue that is never empty at random times
// and compares with a list of all leases: no window has more than allowed, up to 64 a
// window the next is given at the first millisecond that allows it, above that a
// sixty-fourth of the window later at most.
func TestRateHoldsInEveryWindow(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 2))
	for _, most := range []int{1, 3, 64, 65, 200} {
		window := types.Millis(1000 * (1 + r.IntN(4)))
		t.Run(fmt.Sprintf("%d in %d ms", most, window), func(t *testing.T) {
			late := types.Millis(0)
			if most > dispatch.MaxExact {
				late = window/dispatch.MaxExact + 1
			}
			s := apply.NewState(1)
			apply.Entry(s, 1, &command.Entry{Time: 1_000_000, Commands: []*command.Command{{Body: &command.PutTaskType{
				Source: fmt.Appendf(nil, `{"name":"a","rateLimitPerFrequency":%d,"rateLimitFrequencyInSeconds":%d}`, most, window/1000)}}}})
			s.Out = &state.Applied{}
			var given []types.Millis
			for range 6 * most {
				s.Now += types.Millis(r.IntN(int(3*window/types.Millis(most)) + 2))
				for r.IntN(4) > 0 {
					free := dispatch.TypePermits(s, "a").Free
					exact := most - within(given, s.Now-window)
					loose := most - within(given, s.Now-window-late)
					if free > exact || free < loose {
						t.Fatalf("at %d: %d are free, want from %d to %d", s.Now, free, loose, exact)
					}
					if free == 0 {
						break
					}
					l := dispatch.MutLimit(s, "a")
					l.Grants = dispatch.AddGrant(l.Grants, s.Now, 1, most, window)
					dispatch.ArmTypeLimit(s, l)
					given = append(given, s.Now)
				}
			}
			if err := verify.Rates(s); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func within(given []types.Millis, after types.Millis) (n int) {
	for _, at := range given {
		if at > after {
			n++
		}
	}
	return n
}
