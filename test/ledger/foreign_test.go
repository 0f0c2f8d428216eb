//go:build unix

package ledger_test

import (
	"context"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// foreignProgram is the name of a second program, which has the same step names but none of the scenarios' functions.
const foreignProgram = "foreign"

// hasForeignProgram excludes JSON workflows, because any worker may run their tasks.
func (r *round) hasForeignProgram(fault string) bool {
	return r.language != "json" && r.rollout == nil && slices.Contains([]string{"", "kill-workers", "kill-leader"}, fault)
}

// startForeignProgram starts a worker that survives the round's fault. Call it before any other worker starts, so
// that its job proves that it polls the shared queues.
func (r *round) startForeignProgram(ctx context.Context) {
	cmd := r.startProcess(foreignProgram, "LEDGER_PROGRAM="+foreignProgram, "LEDGER_EAGER=false")
	r.t.Cleanup(func() { r.kill(cmd) })
	r.probe(ctx, &apiv1.StartExecutionRequest{Name: "refund", Job: true, Input: encode(object{"order": probeOrder, "item": "", "amount": 0, "nonce": ""})})
}
