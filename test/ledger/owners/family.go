// Package owners is the family of the ledger test for applications with clashing names. It checks that no call runs
// the code of another owner, and that no compensation is stranded. Only test/ledger calls it; README.md has the rules.
package owners

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

const (
	// SampleSeeds is the number of seeds that must cover all of required.
	SampleSeeds = 20
	// parallelScenarios lets one scenario use the CPU while others wait for their clusters.
	parallelScenarios = 4
)

// required lists the actions and outcomes without which a run would prove little.
var required = []string{"own call", "remote call", "job", "JSON task", "retry", "compensation", "round on another build",
	"moved by a drain", "private step", "step of a stopped program", "refused function", "take", "work on a replaced build",
	"split build", "split program", "rollback of a build", "rollback of the program", "compensation of a retired function"}

// Config configures a run.
type Config struct {
	// Server is the path of the pawl binary.
	Server string
	// Idle is the time after which a missing effect is a violation.
	Idle time.Duration
}

// Run runs the scenario of each seed in a subtest of t. It reports violations and missing coverage as test errors.
func Run(t *testing.T, config Config, seeds []uint64) {
	operators, slots := make([]*operator, len(seeds)), make(chan struct{}, parallelScenarios)
	var scenarios sync.WaitGroup
	for i, seed := range seeds {
		slots <- struct{}{}
		operators[i] = newOperator(config, seed)
		scenarios.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint(seed), operators[i].run)
		})
	}
	scenarios.Wait()
	counts, distinct := map[string]int{}, map[uint64]bool{}
	for _, o := range operators {
		distinct[o.seed] = true
		for name := range o.covered {
			counts[name]++
		}
	}
	t.Logf("%d scenarios; scenarios by action and outcome: %v", len(seeds), counts)
	if len(distinct) < SampleSeeds {
		t.Logf("the coverage is not checked; that needs %d seeds", SampleSeeds)
		return
	}
	for _, name := range required {
		if counts[name] == 0 {
			t.Errorf("no scenario covered %q", name)
		}
	}
}
