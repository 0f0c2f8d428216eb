package pawl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// replayRef is the reference name of a task with which `pawl build drain` checks an execution of another build.
const replayRef = "$replay"

func (j *job) isReplay() bool { return j.task.Ref == replayRef && j.handler.function != nil }

// runReplay replays the execution that the task names, and returns the first difference. It runs no step and sends no
// call. The reason of a stall may contain masked values, so it goes only to the worker's log.
func (j *job) runReplay(ctx context.Context) (output string, err error) {
	var request struct {
		ExecutionID string `json:"executionId"`
		MayContinue bool   `json:"mayContinue"`
	}
	if err := json.Unmarshal([]byte(j.task.Input), &request); err != nil {
		return "", fmt.Errorf("decode the replay task: %w", err)
	}
	page, err := j.lane.readCalls(ctx, j, new(apiv1.ReadReport))
	if err != nil {
		return "", err
	}
	past, err := j.lane.readHistory(ctx, j, page)
	if err != nil {
		return "", err
	}
	past.execution = request.ExecutionID
	c := j.handler.function.load(past, j.worker.replayConfig(), slog.New(slog.DiscardHandler))
	defer c.unload()
	c.seed, c.now, c.exactState = page.GetCaller().GetValueSeed(), j.lane.now, true
	m := c.machine
	if m.Repeat(m.Known()); m.Blocked() {
		return "", fmt.Errorf("the function blocked for %v outside a step", replay.BlockTime)
	}
	difference := cmp.Or(m.Difference(request.MayContinue), j.worker.storedArgumentProblem(past.calls))
	if reason := m.Fault() + m.Ending().GetFail().GetReason(); reason != "" {
		j.worker.client.log.Warn("an execution cannot move to this build", "execution", past.execution, "reason", reason)
	}
	return encodeValue(map[string]string{"difference": difference}, false)
}
