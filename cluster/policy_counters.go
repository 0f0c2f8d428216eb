package cluster

import (
	"sync"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// policyCounters counts the events of each policy. The zero value is ready, and is safe for concurrent use.
type policyCounters struct {
	mu     sync.Mutex
	byName map[string]policyCounts
}

type policyCounts struct{ trips, superseded, missingKeys, costs, invalidCosts int64 }

func concernsPolicy(k fsm.EventKind) bool {
	switch k {
	case fsm.BreakerTripped, fsm.ExecutionSuperseded, fsm.PolicyKeyMissing, fsm.PolicyCostSettled, fsm.PolicyCostInvalid, fsm.PolicyDeleted:
		return true
	}
	return false
}

// count adds an event for which concernsPolicy is true.
func (p *policyCounters) count(e *fsm.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts := p.byName[e.Ref]
	switch e.Kind {
	case fsm.BreakerTripped:
		counts.trips++
	case fsm.ExecutionSuperseded:
		counts.superseded++
	case fsm.PolicyKeyMissing:
		counts.missingKeys++
	case fsm.PolicyCostSettled:
		counts.costs += int64(e.Retry)
	case fsm.PolicyCostInvalid:
		counts.invalidCosts++
	default:
		delete(p.byName, e.Ref)
		return
	}
	if p.byName == nil {
		p.byName = map[string]policyCounts{}
	}
	p.byName[e.Ref] = counts
}

// metrics returns the counters of the policies in a view. It drops the others, because a node does not see the
// deletions that another leader proposes.
func (p *policyCounters) metrics(v fsm.View) (all []meter.Sample) {
	kept := map[string]policyCounts{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for policy := range v.Policies() {
		c := p.byName[policy.Name]
		kept[policy.Name] = c
		all = append(all, meter.PolicyTrips.Is(float64(c.trips), policy.Name), meter.PolicySuperseded.Is(float64(c.superseded), policy.Name),
			meter.PolicyMissingKeys.Is(float64(c.missingKeys), policy.Name),
			meter.PolicyCosts.Is(float64(c.costs), policy.Name), meter.PolicyInvalidCosts.Is(float64(c.invalidCosts), policy.Name))
	}
	p.byName = kept
	return all
}
