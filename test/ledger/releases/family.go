// Package releases is the family of the ledger test for deployments of forward-only functions. It checks that no code
// change makes an order pay a wrong amount, pay twice, lose its refund, or stall without working advice.
// Only test/ledger calls it; README.md has the rules.
package releases

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/test/ledger/expected"
)

// parallelScenarios lets one scenario use the CPU while others wait for their clusters.
const parallelScenarios = 4

// required lists the actions and outcomes without which a run of the release gate's size would prove little.
var required = []string{"completed", "refund after a cancellation", "refund after a timeout", "coupon", "retry on another release",
	"repeat after a lost reply", "both releases in an overlap", "moved by a drain", "kept by a drain", "drained build",
	"pawl execution retry", "pawl execution upgrade", "edit since", "edit was", "edit dropped", "edit both fields",
	"edit restore", "edit newer code", "edit serve", "refund of a moved step", "retry during a downtime",
	"payment after its program was named"}

// Config selects the programs under test.
type Config struct {
	// Server is the absolute path of the pawl binary.
	Server string
	// Language is the name of the SDK, and Host is the command of the process that runs its workers.
	Language string
	Host     []string
	// Idle limits the real time of each wait for the workers.
	Idle time.Duration
}

// Cases returns the sorted names of all scripted cases.
func Cases() []string { return slices.Sorted(maps.Keys(scripts)) }

// Run runs the scenarios of the seeds and the named cases in subtests of t. It reports unexpected violations,
// outdated expected failures and missing coverage as test errors.
func Run(t *testing.T, config Config, seeds []uint64, cases []string) {
	var scenarios []scenario
	for _, name := range cases {
		s, ok := scripts[name]
		if !ok {
			t.Fatalf("the case is %q, want one of %q", name, Cases())
		}
		s.script = name
		scenarios = append(scenarios, s)
	}
	for _, seed := range seeds {
		scenarios = append(scenarios, generate(seed))
	}
	run := expected.Run{Family: "releases", Language: config.Language, Full: hasGateScenarios(seeds),
		Scripted: slices.Equal(slices.Sorted(slices.Values(cases)), Cases())}
	counts := map[string]int{}
	for _, o := range runAll(t, config, scenarios) {
		run.Outcomes = append(run.Outcomes, o.outcomes...)
		for name := range o.covered {
			counts[name]++
		}
	}
	expected.Check(t, run)
	t.Logf("%d scenarios; scenarios by action and outcome: %v", len(scenarios), counts)
	if !run.Full {
		t.Logf("the coverage is not checked; that needs the seeds 1 to %d", gateSeeds)
		return
	}
	for _, name := range required {
		if counts[name] == 0 {
			t.Errorf("no scenario covered %q", name)
		}
	}
}

func hasGateScenarios(seeds []uint64) bool {
	for n := range uint64(gateSeeds) {
		if !slices.ContainsFunc(seeds, func(seed uint64) bool { return seed%uint64(allSeeds) == n+1 }) {
			return false
		}
	}
	return true
}

func runAll(t *testing.T, config Config, scenarios []scenario) (operators []*operator) {
	h, slots := startHost(t, config.Host), make(chan struct{}, parallelScenarios)
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range scenarios {
		slots <- struct{}{}
		if h.hasExited() {
			t.Fatal("the host of the workers has exited")
		}
		o := newOperator(config, h, s)
		operators = append(operators, o)
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(cmp.Or(s.script, fmt.Sprint(s.seed)), o.run)
		})
	}
	return operators
}
