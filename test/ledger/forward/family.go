// Package forward is the family of the ledger test for forward-only functions. It checks that no fault and no command
// repeats a payment, loses one, or undoes one without a decision. Only test/ledger calls it; README.md has the rules.
package forward

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/test/ledger/expected"
)

const (
	family = "forward"
	// groupSize keeps the attempts that the bank holds during a crash below the worker's concurrency of 1,000.
	groupSize = 250
	// parallelGroups lets one group use the CPU while others wait for their skips.
	parallelGroups = 4
	// CI's sampleSeeds must cover frequent, and the release gate's fullSeeds also rare. A seed does not fix the timing, so
	// each requirement needs a scripted case or at least ten scenarios in a typical run.
	sampleSeeds, fullSeeds = 60, 300
)

// A cluster that refuses every command would pass without these required actions and outcomes.
var (
	frequent = []string{"COMPLETED", "FAILED", "TERMINATED", "advice", "retry", "signal", "refused resolve",
		"bank decline", "bank lose", "bank outage", "bank unbook", "resolve --result", "resolve --happened",
		"resolve --new-work", "parked resume", "parked fail", "parked complete", "resolved refund", "resolved repeat", "given-up refund",
		"bank read", "bank link", "answered callback", "answered signal", "timeout of a callback", "timeout of a signal",
		"answer without a worker", "repeated advice", "command in a shell", "final cancel", "why prevented_calls", "caught cancellation"}
	rare = slices.Concat(retries, harmless, decisions, []string{"TIMED_OUT", "failover", "worker kill", "method", "resume",
		"bank bug", "bank throttle", "bank unusable", "bank refund", "automatic recovery", "parked after a day", "stalled code",
		"resolve --error", "resolve --again", "resolve --not-happened", "resolved child", "replaced child", "late advice",
		"resolve --abandon", "verdict on a waiting step"})
)

// regressionSeeds have found bugs. CI's sample and the release gate add them.
var regressionSeeds = []uint64{
	141224, // the operator: a repeated --not-happened for a keyed child needs a confirmation
}

// Config selects the programs under test.
type Config struct {
	// Server is the path of the pawl binary.
	Server string
	// Language is the name of the SDK, and Interpreter the command that starts its worker.
	Language    string
	Interpreter []string
}

// Run runs these scripted cases and the scenario of each seed in subtests of t. It reports unexpected violations and
// missing coverage as test errors.
func Run(t *testing.T, config Config, seeds []uint64, cases []string) {
	var scenarios []scenario
	for _, name := range cases {
		scenarios = append(scenarios, scripted(name))
	}
	for _, seed := range seeds {
		scenarios = append(scenarios, generate(seed))
	}
	if len(seeds) >= sampleSeeds && seeds[0] == 1 {
		for _, seed := range regressionSeeds {
			scenarios = append(scenarios, generate(seed))
		}
	}
	chunks := slices.Collect(slices.Chunk(scenarios, groupSize))
	runs, slots := make([][]*run, len(chunks)), make(chan struct{}, parallelGroups)
	var groups sync.WaitGroup
	for i, chunk := range chunks {
		slots <- struct{}{}
		groups.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("group-", i+1), func(t *testing.T) {
				runs[i] = runGroup(t, config, i, chunk)
				if slices.ContainsFunc(runs[i], func(r *run) bool { return r.outcome().Unexpected(family, config.Language) }) {
					t.Fail() // This keeps the logs of the group's processes.
				}
			})
		})
	}
	groups.Wait()
	size := len(slices.Compact(slices.Sorted(slices.Values(seeds))))
	result := expected.Run{Family: family, Language: config.Language, Scripted: slices.Equal(cases, Cases()), Full: size >= fullSeeds && seeds[0] == 1}
	for _, r := range slices.Concat(runs...) {
		result.Outcomes = append(result.Outcomes, r.outcome())
	}
	expected.Check(t, result)
	checkCoverage(t, slices.Concat(runs...), size, result.Scripted)
}

func checkCoverage(t *testing.T, runs []*run, seeds int, scripted bool) {
	counts, payments := map[string]int{}, 0
	for _, r := range runs {
		payments += len(r.payments)
		for name, covered := range r.covered {
			if covered {
				counts[name]++
			}
		}
	}
	t.Logf("%d scenarios, %d payments; scenarios by action and outcome: %v", len(runs), payments, counts)
	if seeds < sampleSeeds || !scripted {
		t.Logf("the coverage is not checked; that needs the scripted cases and %d seeds", sampleSeeds)
		return
	}
	required := frequent
	if seeds >= fullSeeds {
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
