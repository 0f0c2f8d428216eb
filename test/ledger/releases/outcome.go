package releases

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/ledger/expected"
)

// evaluate checks each order. It records one outcome for each violated rule, or one without an error.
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
			outcome.Err = err
			outcome.Report += fmt.Sprintf("\n%s (%s, %s, %s) has sent these requests:", x.name, x.before, x.after, x.ending)
			for _, e := range slices.Compact(slices.Clone(x.ledger)) {
				outcome.Report += fmt.Sprintf("\n%+v", e)
			}
			v, _ := errors.AsType[*expected.Violation](err)
			if !seen[v.Rule] {
				seen[v.Rule], o.outcomes = true, append(o.outcomes, outcome)
			}
		}
	}
	if err := checkServices(o.ticketLedger, tickets); err != nil {
		outcome := base
		outcome.Err = err
		o.outcomes = append(o.outcomes, outcome)
	}
	if o.omitsNames {
		if o.outcomes = nil; !seen[foreignCode] {
			base.Err = errors.New("the oracle has found no foreign code, although the applications have no names")
		}
	}
	if o.outcomes == nil {
		o.outcomes = []expected.Outcome{base}
	}
}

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
		o.cover("refund of a moved step", o.change == moveStep && x.status != apiv1.Execution_COMPLETED && charge.Service == billing)
		o.cover("payment after its program was named", o.rollout == naming && x.before == charging && moved)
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
