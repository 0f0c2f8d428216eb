package pawl

import (
	"slices"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestExecutionErrorListsRemainingEffects(t *testing.T) {
	err := newExecutionError("id", &apiv1.Execution{
		Output: `{"pawl.remaining_effects":[{"taskReferenceName":"pay__2","taskId":"t","name":"pay","idempotencyKey":"k","outcome":"UNKNOWN"}]}`,
	})
	want := []RemainingEffect{{Ref: "pay__2", Name: "pay", Task: "t", IdempotencyKey: "k", Outcome: "UNKNOWN"}}
	if got := err.RemainingEffects(); !slices.Equal(got, want) || !strings.HasSuffix(err.Error(), "(remaining effects: pay__2)") {
		t.Errorf("got %v and %q, want %v in both", got, err, want)
	}
}
