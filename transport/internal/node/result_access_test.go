package node

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func TestPlanHasNotesAndOutcomesUnlessItIsRedacted(t *testing.T) {
	plan := &fsm.RepairPlan{Notes: []string{"note"}, Groups: []types.RepairGroup{{Calls: []types.PlannedCall{{Outcome: types.PlannedUnknown}}}}}
	if got := wire.RepairPlan(plan); len(got.Notes) != 1 || got.Groups[0].Calls[0].Outcome != apiv1.PlannedCall_UNKNOWN {
		t.Errorf("got %v, want a note and an unknown outcome", got)
	}
	if got := wire.RepairPlan(redactPlan(plan)); len(got.Notes) != 0 {
		t.Errorf("got %v, want no notes", got)
	}
}
