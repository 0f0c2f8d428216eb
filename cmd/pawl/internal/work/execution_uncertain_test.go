package work

import (
	"slices"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestUncertainCallsAreShownWithTheirKeysAndTotals(t *testing.T) {
	call := []*apiv1.UncertainCall{{Kind: apiv1.UncertainCall_UNKNOWN_OUTCOME, Ref: "pay", IdempotencyKey: "k"}}
	for _, n := range []int{0, 1, maxShownUncertain + 1} {
		got := uncertainCallsText(&apiv1.Execution{UnknownOutcomes: int32(n), UncertainCalls: slices.Repeat(call, n)})
		if strings.Count(got, "(key k)") != min(n, maxShownUncertain) || strings.Contains(got, "in total") != (n > maxShownUncertain) {
			t.Errorf("%d calls: got %q", n, got)
		}
	}
}
