package releases

import "slices"

// rollout is a way to replace a release.
type rollout string

const (
	restart rollout = "restart" // The old worker stops before the new one starts.
	overlap rollout = "overlap" // Both workers run while the orders advance.
	pinned  rollout = "pinned"  // The new build is promoted, and open orders stay on the old one.
	drained rollout = "drained" // The new build is promoted, and the old one is drained.
)

var rollouts = [...]rollout{restart, overlap, pinned, drained}

// stage is the progress that the customer, the bank and the warehouse allow an order to make.
type stage int

const (
	absent   stage = iota
	placed         // The order waits for its approval.
	charging       // The order is approved, and the bank fails its payment.
	paid           // The order waits for its shipment.
	ended          // The order has received its last signal or its cancellation.
)

// String returns the name of the stage.
func (s stage) String() string {
	return [...]string{"absent", "placed", "charging", "paid", "ended"}[s]
}

// ending is the last event of an order.
type ending string

const (
	ship    ending = "ship"
	cancel  ending = "cancel"
	abandon ending = "abandon" // The order receives no further signal, so its wait times out.
)

// plan is the course of one order.
type plan struct {
	// before is the stage at the deployment. after is the stage at the rollback, or at the end of the overlap.
	before, after stage
	ending        ending
	// losesReply makes the bank execute the payment that it fails.
	losesReply bool
}

// workloads together have every combination of two stages. They are fixed, so that one run can cover all scenarios.
var workloads = [...][]plan{
	{{placed, ended, ship, false}, {charging, paid, cancel, true}, {paid, paid, ship, false}, {absent, charging, ship, false},
		{absent, paid, abandon, false}, {absent, placed, cancel, false}, {paid, ended, cancel, false}, {charging, charging, ship, false}},
	{{placed, charging, ship, false}, {charging, ended, ship, true}, {paid, ended, ship, false}, {absent, ended, ship, false},
		{placed, paid, cancel, false}, {placed, placed, abandon, false}, {absent, paid, ship, false}, {absent, charging, abandon, true}},
}

const (
	// gateSeeds is the number of seeds in the release gate, which starts at 1. They deploy each pair with each rollout.
	gateSeeds = len(pairs) * len(rollouts)
	// allSeeds is the number of distinct scenarios. Any range of that many seeds has all of them.
	allSeeds = gateSeeds * 2 * len(workloads)
)

// scenario is one deployment with its orders. It has either a seed or the name of a scripted case.
type scenario struct {
	seed   uint64
	script string
	pair
	rollout  rollout
	rollback bool
	plans    []plan
}

// generate reads the seed as a mixed-radix number. It adds the lower digits to the higher ones, so that
// neighbouring seeds differ in all choices.
func generate(seed uint64) scenario {
	n := int(seed % uint64(allSeeds))
	p := n % len(pairs)
	deployment := p + n/len(pairs)
	workload := n/len(pairs) + n/(2*gateSeeds)
	return scenario{seed: seed, pair: pairs[p], rollout: rollouts[deployment%len(rollouts)],
		rollback: deployment/len(rollouts)%2 == 1, plans: workloads[workload%len(workloads)]}
}

func (s scenario) usesBuilds() bool { return s.rollout == pinned || s.rollout == drained }

// allowsStalls reports whether the deployment can justify a stall.
func (s scenario) allowsStalls() bool {
	if s.rollout == pinned && !s.hasBilling && !s.breaksSenders {
		return false
	}
	return !s.harmless || s.rollback
}

// scripts has the smallest scenario of each fault that this family has found. None has an overlap, so all are deterministic.
var scripts = map[string]scenario{
	"renamed-result-field":     script("rename-result", restart, false, plan{before: placed, after: ended, ending: ship}),
	"renamed-signal-field":     script("rename-signal", restart, false, plan{before: placed, after: ended, ending: ship}),
	"renamed-argument-field":   script("rename-argument", pinned, false, plan{before: placed, after: ended, ending: ship}),
	"dropped-new-argument":     script("add-argument", restart, true, plan{after: charging, ending: ship}),
	"new-optional-argument":    script("add-default-argument", restart, false, plan{before: paid, after: ended, ending: ship}),
	"unreadable-signal":        script("require-signal-field", restart, true, plan{before: paid, after: ended, ending: ship}),
	"replaced-step-pays-twice": script("replace-step", restart, false, plan{before: paid, after: ended, ending: ship}),
	"fix-misses-remote-retry":  script("fix-remote-step", pinned, false, plan{before: paid, after: ended, ending: ship}),
	"moved-step-loses-refund":  script("move-step", restart, false, plan{after: paid, ending: cancel}),
}

func script(change string, r rollout, rollback bool, plans ...plan) scenario {
	p := pairs[slices.IndexFunc(pairs[:], func(p pair) bool { return p.change == change })]
	return scenario{pair: p, rollout: r, rollback: rollback, plans: plans}
}
