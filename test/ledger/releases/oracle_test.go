package releases

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/ledger/expected"
)

func TestOracleReportsEachRule(t *testing.T) {
	charge := func(key string, cents int) entry { return entry{Operation: "charge", Key: key, Cents: cents} }
	refundOf := func(key string) entry { return entry{Operation: "refund", Key: "r", CompensatedKey: key} }
	payment, refund, redeem := charge("a", 747), refundOf("a"), entry{Operation: "redeem", Key: "c"}
	completed := evidence{status: apiv1.Execution_COMPLETED, approved: true, shipped: true}
	canceled := evidence{status: apiv1.Execution_TERMINATED, approved: true, canceled: true}
	expired := evidence{status: apiv1.Execution_FAILED, approved: true, overdue: true}
	stalled, unshipped, shipped := completed, completed, expired
	stalled.needlessStall, unshipped.shipped, shipped.shipped = "other arguments", false, true

	for name, c := range map[string]struct {
		order  evidence
		ledger []entry
		want   []string
	}{
		"one payment":                 {completed, []entry{payment}, nil},
		"retry with the same key":     {completed, []entry{payment, charge("a", 0)}, nil},
		"refused attempt":             {completed, []entry{{Operation: "charge", Key: "b", refused: true}, payment}, nil},
		"deducted coupon":             {completed, []entry{redeem, charge("a", 647)}, nil},
		"refunded cancellation":       {canceled, []entry{payment, refund}, nil},
		"refund of the whole order":   {canceled, []entry{payment, refundOf("")}, nil},
		"timeout without a shipment":  {expired, []entry{payment, refund}, nil},
		"timeout without an approval": {evidence{status: apiv1.Execution_FAILED, overdue: true}, nil, nil},

		"missing discount":        {completed, []entry{charge("a", 1047)}, []string{"wrong amount"}},
		"ignored coupon":          {completed, []entry{redeem, payment}, []string{"wrong amount"}},
		"second key":              {completed, []entry{payment, charge("b", 747)}, []string{"duplicate payment"}},
		"second coupon":           {completed, []entry{redeem, {Operation: "redeem"}, charge("a", 647)}, []string{"duplicate effect"}},
		"no payment":              {completed, nil, []string{"lost payment"}},
		"refunded completion":     {completed, []entry{payment, refund}, []string{"lost payment"}},
		"no refund":               {canceled, []entry{payment}, []string{"lost refund"}},
		"refund of another key":   {canceled, []entry{payment, refundOf("b")}, []string{"lost refund"}},
		"ignored shipment":        {shipped, []entry{payment, refund}, []string{"false timeout"}},
		"ignored approval":        {expired, nil, []string{"false timeout"}},
		"early failure":           {evidence{status: apiv1.Execution_FAILED}, nil, []string{"undecided failure"}},
		"open order":              {evidence{status: apiv1.Execution_RUNNING}, nil, []string{"dead end"}},
		"repaired stall":          {stalled, []entry{payment}, []string{"needless stall"}},
		"early completion":        {unshipped, []entry{payment}, []string{"skipped wait"}},
		"step of another service": {completed, []entry{payment, {Operation: "notify", Service: tickets}}, []string{foreignCode}},
		"two faults":              {canceled, []entry{charge("a", 0)}, []string{"wrong amount", "lost refund"}},
	} {
		for i := range c.ledger {
			c.ledger[i].Service = cmp.Or(c.ledger[i].Service, shop)
		}
		c.order.total, c.order.ledger = 1000, c.ledger
		var got []string
		for _, err := range c.order.violations() {
			v, _ := errors.AsType[*expected.Violation](err)
			got = append(got, v.Rule)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the violations are %q, want %q", name, got, c.want)
		}
	}
}
