// Package forward is the family of the ledger test for forward-only functions. It checks that no fault and no command
// repeats a payment, loses one, or undoes one without a decision. Only test/ledger calls it; README.md has the rules.
package forward

import (
	"fmt"
	"slices"
	"sync"
	"testing"
)

const (
	// groupSize keeps the attempts that the bank holds during a crash below the worker's concurrency of 1,000.
	groupSize = 250
	// parallelGroups lets one group use the CPU while others wait for their skips.
	parallelGroups = 4
	// Runs with sampleSeeds must cover frequent, and runs with fullSeeds also rare. Both have wide margins, because a
	// seed does not fix the timing.
	sampleSeeds, fullSeeds = 60, 1000
)

// A cluster that refuses every command would pass without these required actions and outcomes.
var (
	frequent = []string{"COMPLETED", "FAILED", "TERMINATED", "advice", "retry", "signal", "refused resolve",
		"bank decline", "bank lose", "bank outage", "bank unbook", "resolve --result", "resolve --happened"}
	rare = slices.Concat(retries, harmless, decisions, []string{"TIMED_OUT", "failover", "worker kill", "method", "resume",
		"bank bug", "bank throttle", "bank unusable", "bank refund", "automatic recovery", "parked after a day", "stalled code",
		"resolve --error", "resolve --again", "resolve --not-happened", "resolve --new-work", "parked resume", "parked fail", "parked complete",
		"resolved refund", "resolved repeat", "resolved child", "given-up refund", "replaced child"})
)

// Config selects the programs under test.
type Config struct {
	// Server is the path of the pawl binary.
	Server string
	// Language is the name of the SDK, and Interpreter the command that starts its worker.
	Language    string
	Interpreter []string
}

// Run runs the scenario of each seed in subtests of t. It reports violations and missing coverage as test errors.
func Run(t *testing.T, config Config, seeds []uint64) {
	chunks := slices.Collect(slices.Chunk(seeds, groupSize))
	runs, slots := make([][]*run, len(chunks)), make(chan struct{}, parallelGroups)
	var groups sync.WaitGroup
	for i, chunk := range chunks {
		slots <- struct{}{}
		groups.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("from-", chunk[0]), func(t *testing.T) {
				runs[i] = runGroup(t, config, i, chunk)
				for _, r := range runs[i] {
					if r.err != nil {
						t.Errorf("%s\nrepeat with: make ledger LANGUAGES=%s FAMILIES=forward SEEDS=%d", r.report(), config.Language, r.seed)
					}
				}
			})
		})
	}
	groups.Wait()
	checkCoverage(t, slices.Concat(runs...))
}

func checkCoverage(t *testing.T, runs []*run) {
	counts, seeds, payments := map[string]int{}, map[uint64]bool{}, 0
	for _, r := range runs {
		seeds[r.seed], payments = true, payments+len(r.payments)
		for name, covered := range r.covered {
			if covered {
				counts[name]++
			}
		}
	}
	t.Logf("%d scenarios, %d payments; scenarios by action and outcome: %v", len(runs), payments, counts)
	if len(seeds) < sampleSeeds {
		t.Logf("the coverage is not checked; that needs %d seeds", sampleSeeds)
		return
	}
	required := frequent
	if len(seeds) >= fullSeeds {
		required = slices.Concat(frequent, rare)
		for _, name := range slices.Concat(forbidden, retries) {
			required = append(required, "refused "+name)
		}
	}
	for _, name := range required {
		if counts[name] == 0 {
			t.Errorf("no scenario covered %q", name)
		}
	}
}
