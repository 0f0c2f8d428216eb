package releases

import "slices"

// rollout is a way to replace a release.
type rollout string

const (
	restart rollout = "restart" // The old worker stops before the new one starts.
	overlap rollout = "overlap" // Both workers run while the orders advance.
	pinned  rollout = "pinned"  // The new build is promoted, and open orders stay on the old one.
	drained rollout = "drained" // The new build is promoted, and the old one is drained.
	named   rollout = "named"   // A named application restarts, with a downtime.
	naming  rollout = "naming"  // A rolling restart names the running program.
)

// The service tickets runs only in the rollouts with names.
var (
	basicRollouts = [...]rollout{restart, overlap, pinned, drained}
	namedRollouts = [...]rollout{named, naming}
)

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
	gateSeeds = basicSeeds + len(pairs)*len(namedRollouts)
	// basicSeeds is the number of the gate's seeds that have a basic rollout. They come first.
	basicSeeds = len(pairs) * len(basicRollouts)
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
	// omitsNames removes the applications' names from a named rollout. The oracle must then find foreign code.
	omitsNames bool
}

// generate divides the seeds into blocks of the gate's size. Each block deploys every pair with every rollout.
func generate(seed uint64) scenario {
	n := int((seed%uint64(allSeeds) + uint64(allSeeds) - 1) % uint64(allSeeds))
	block, index := n/gateSeeds, n%gateSeeds
	if index < basicSeeds {
		return choose(seed, block*basicSeeds+index+1, basicRollouts[:])
	}
	return choose(seed, block*(gateSeeds-basicSeeds)+index-basicSeeds, namedRollouts[:])
}

// choose reads n as a mixed-radix number. It adds the lower digits to the higher ones, so that
// neighbouring seeds differ in all choices.
func choose(seed uint64, n int, rollouts []rollout) scenario {
	p := n % len(pairs)
	deployment := p + n/len(pairs)
	workload := n/len(pairs) + n/(2*len(pairs)*len(rollouts))
	return scenario{seed: seed, pair: pairs[p], rollout: rollouts[deployment%len(rollouts)],
		rollback: deployment/len(rollouts)%2 == 1, plans: workloads[workload%len(workloads)]}
}

func (s scenario) usesBuilds() bool { return s.rollout == pinned || s.rollout == drained }

func (s scenario) hasTickets() bool { return s.rollout == named || s.rollout == naming }

// allowsStalls reports whether the deployment can justify a stall.
func (s scenario) allowsStalls() bool {
	if s.rollout == pinned && !s.hasBilling && !s.breaksSenders {
		return false
	}
	if s.rollout == drained && s.fix == newCode && !s.rollback { // The drain moves the failing calls to the fix.
		return false
	}
	return !s.harmless || s.rollback
}

// scripts has the smallest scenario of each fault that this family has found, and of the rollouts with names.
// None has the rollout overlap, so their outcomes do not depend on timing.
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

	"removed-step":             script("remove-step", restart, false, plan{before: paid, after: ended, ending: ship}),
	"drain-moves-remote-retry": script("fix-remote-step", drained, false, plan{before: paid, after: ended, ending: ship}),
	"moved-step-with-builds":   script("move-step", pinned, false, plan{before: paid, after: paid, ending: cancel}, plan{after: paid, ending: cancel}),
	"named-retry":              namedRetry,
	"omitted-names":            namedRetry.withoutNames(),
	"first-named-restart":      script("add-fields", naming, true, plan{before: charging, after: charging, ending: ship}, plan{before: paid, after: paid, ending: cancel}),
}

// namedRetry stops shop while its payment is retrying, and tickets serves a step with the same name.
var namedRetry = script("add-fields", named, false, plan{before: charging, after: ended, ending: ship})

func (s scenario) withoutNames() scenario {
	s.omitsNames = true
	return s
}

func script(change string, r rollout, rollback bool, plans ...plan) scenario {
	p := pairs[slices.IndexFunc(pairs[:], func(p pair) bool { return p.change == change })]
	return scenario{pair: p, rollout: r, rollback: rollback, plans: plans}
}
