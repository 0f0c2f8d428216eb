package releases

import (
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/ledger/expected"
)

// foreignCode is the rule that no call of an application runs the code of another.
const foreignCode = "foreign code"

// evidence has the facts about one order that the oracle reads. None of them depends on the deployed code.
type evidence struct {
	total  int
	ledger []entry
	status apiv1.Execution_Status
	// These fields record the operator's actions. Each signal is sent hours before its deadline.
	approved, shipped, canceled bool
	// overdue is set if the order was open when the clock was moved past its deadline.
	overdue bool
	// needlessStall explains a stall that the deployment does not justify.
	needlessStall string
}

// violations returns every rule that the order has violated, so that a known fault cannot hide another.
func (e evidence) violations() (found []error) {
	report := func(violated bool, rule, format string, args ...any) {
		if violated {
			found = append(found, expected.Violated(rule, format, args...))
		}
	}
	if err := checkServices(e.ledger, shop, billing); err != nil {
		found = append(found, err)
	}
	charges, kept := e.effects("charge"), e.unrefunded()
	report(len(charges) > 1, "duplicate payment", "the order has %d payments, want at most 1", len(charges))
	for _, c := range charges {
		report(c.Cents != e.price(), "wrong amount", "the order paid %d cents, want %d", c.Cents, e.price())
	}
	for _, operation := range []string{"record", "redeem", "reserve", "notify"} {
		report(len(e.effects(operation)) > 1, "duplicate effect", "%s has run with several keys", operation)
	}
	report(e.needlessStall != "", "needless stall", "%s", e.needlessStall)
	report(len(charges) > 0 && !e.approved || e.status == apiv1.Execution_COMPLETED && !e.shipped,
		"skipped wait", "the order has continued without its signal")
	switch e.status {
	case apiv1.Execution_RUNNING:
		report(true, "dead end", "the order is still open after the operator has followed the advice")
	case apiv1.Execution_COMPLETED:
		report(len(kept) == 0, "lost payment", "the order has completed, but its payment is missing or refunded")
	default:
		report(len(kept) > 0, "lost refund", "the order is %s, but %d payments remain", e.status, len(kept))
		report(!e.canceled && !e.overdue, "undecided failure", "the order is %s without a cancellation or a timeout", e.status)
		report(!e.canceled && e.overdue && (e.shipped || e.approved && len(charges) == 0),
			"false timeout", "the order is %s, although its signal was sent in time", e.status)
	}
	return found
}

// checkServices returns a violation if a request comes from the code of another service than the given ones.
func checkServices(ledger []entry, services ...string) error {
	for _, x := range ledger {
		if !slices.Contains(services, x.Service) {
			return expected.Violated(foreignCode, "the service %s has run %s for %s, want one of %q", x.Service, x.Operation, x.Order, services)
		}
	}
	return nil
}

// price returns the right amount. The coupon counts only if the order has redeemed it.
func (e evidence) price() int {
	return e.total - discount + postage + tip - coupon*min(1, len(e.effects("redeem")))
}

// effects returns the executed requests of an operation. The bank executes only the first accepted request of each key.
func (e evidence) effects(operation string) (list []entry) {
	for _, x := range e.ledger {
		if x.Operation == operation && !x.refused && !slices.ContainsFunc(list, func(earlier entry) bool { return earlier.Key == x.Key }) {
			list = append(list, x)
		}
	}
	return list
}

// unrefunded returns the payments that no refund has undone. A refund also voids a request that arrives after it,
// because an attempt that has lost its lease may still be running.
func (e evidence) unrefunded() []entry {
	return slices.DeleteFunc(e.effects("charge"), func(charge entry) bool {
		return slices.ContainsFunc(e.effects("refund"), func(refund entry) bool {
			return refund.CompensatedKey == "" || refund.CompensatedKey == charge.Key
		})
	})
}
