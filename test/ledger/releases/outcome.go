package releases

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/ledger/expected"
)

// evaluate checks each order. It records one outcome for each distinct rule and feature, or one without an error.
func (o *operator) evaluate() {
	base, seen := expected.Outcome{Script: o.script, Seed: o.seed, Report: strings.Join(o.history, "\n")}, map[string]bool{}
	for _, x := range o.orders {
		x.ledger = o.bank.ledgerOf(x.name)
		violations := x.violations()
		if violations == nil {
			o.coverOrder(x)
		}
		for _, err := range violations {
			outcome := base
			outcome.Err, outcome.Features = err, o.features(x)
			outcome.Report += fmt.Sprintf("\n%s (%s, %s, %s) has sent these requests:", x.name, x.before, x.after, x.ending)
			for _, e := range slices.Compact(slices.Clone(x.ledger)) {
				outcome.Report += fmt.Sprintf("\n%+v", e)
			}
			v, _ := errors.AsType[*expected.Violation](err)
			if key := fmt.Sprint(v.Rule, outcome.Features); !seen[key] {
				seen[key], o.outcomes = true, append(o.outcomes, outcome)
			}
		}
	}
	if o.outcomes == nil {
		o.outcomes = []expected.Outcome{base}
	}
}

// features returns the properties of an order that the expected failures refer to. Delete a feature with its entry.
func (o *operator) features(x *order) (list []string) {
	add := func(feature string, applies bool) {
		if applies {
			list = append(list, feature)
		}
	}
	charges := x.effects("charge")
	paidOnly := func(cents int) bool { return len(charges) == 1 && charges[0].Cents == cents }
	switch o.change {
	case "rename-result":
		add("payment without the renamed field of a result", o.rollout != pinned && paidOnly(x.price()+discount))
	case "rename-signal":
		add("payment without the renamed field of a signal", x.before < charging && o.mayRunNewCode(x) && paidOnly(x.price()-tip))
	case "rename-argument":
		add("payment without the renamed field of an argument", paidOnly(0) && charges[0].Version == newCode)
	case "add-argument":
		add("payment by an old worker without the new argument", !o.usesBuilds() && paidOnly(x.price()+coupon) && charges[0].Version == oldCode)
	case "add-default-argument":
		add("recorded call without a new optional field", !o.usesBuilds() && strings.Contains(x.needlessStall, "other arguments"))
	case "require-signal-field":
		add("signal without a newly required field", o.mayRunNewCode(x) && x.shipped && paidOnly(x.price()))
	case "move-step":
		add("payment through a moved step", x.before < charging && o.mayRunNewCode(x) && x.effects("refund") == nil)
	}
	build, _, _ := strings.Cut(x.obstacle().GetQueue(), ":")
	add("remote retry on a replaced build", o.deployed[build].Service == billing && build != o.current[billing].String())
	return list
}

// mayRunNewCode reports whether an order is not pinned to the old build.
func (o *operator) mayRunNewCode(x *order) bool { return o.rollout != pinned || x.before == absent }

func (o *operator) cover(name string, occurred bool) {
	if occurred {
		o.covered[name] = true
	}
}

// coverOrder records the outcomes of an order without a violation.
func (o *operator) coverOrder(x *order) {
	o.cover("completed", x.status == apiv1.Execution_COMPLETED)
	for _, charge := range x.effects("charge") {
		moved := slices.ContainsFunc(x.ledger, func(e entry) bool { return e.Key == charge.Key && e.Version != charge.Version })
		o.cover("retry on another release", moved)
		o.cover("repeat after a lost reply", moved && x.losesReply)
		o.cover("refund after a cancellation", x.canceled)
		o.cover("refund after a timeout", x.overdue && !x.shipped)
		o.cover("coupon", x.effects("redeem") != nil)
	}
}

// coverOverlap records whether both releases have run steps of the orders that began during the overlap.
func (o *operator) coverOverlap() {
	versions := map[string]bool{}
	for _, x := range o.orders {
		if x.before == absent {
			for _, e := range o.bank.ledgerOf(x.name) {
				versions[e.Version] = true
			}
		}
	}
	o.cover("both releases in an overlap", o.rollout == overlap && !o.hasBilling && len(versions) > 1)
}
