package sdktest_test

import (
	"fmt"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// TestWhatHasLeftMemoryIsThereForEverybody archives executions, kills one node and rebuilds another, and
// then reads the executions through every client API.
func TestWhatHasLeftMemoryIsThereForEverybody(t *testing.T) {
	t.Parallel()
	c := sdktest.Start(t, 3, document(values{"name": "end", "version": 1, "tasks": []values{
		{"name": "n", "taskReferenceName": "n", "type": "NOOP"}, {"name": "t", "taskReferenceName": "t", "type": "TERMINATE", "inputParameters": values{"terminationStatus": "${workflow.input.status}"}}}}))
	const all = 12
	x, ids := c.Client.Executions(), make([]string, all)
	start := func(i int, strategy apiv1.StartExecutionRequest_Strategy) (*apiv1.StartExecutionResponse, error) {
		return x.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "end", Key: fmt.Sprint("order-", i), Correlation: fmt.Sprint("c", i%3), Strategy: strategy,
			Input: fmt.Sprintf(`{"status":%q,"text":"red shoes number%d"}`, []string{"COMPLETED", "FAILED"}[i%2], i)})
	}
	for i := range all {
		r, err := start(i, apiv1.StartExecutionRequest_FAIL)
		if err != nil {
			t.Fatal(err)
		}
		ids[i] = r.ExecutionId
	}
	for minutes := 0; c.InState() > 0; minutes++ {
		if minutes == 20 {
			t.Fatalf("%d executions are still in memory", c.InState())
		}
		c.Advance(time.Minute)
	}
	c.Kill(c.Leader())
	for i, id := range ids {
		got, err := x.Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
		if err != nil || len(got.Tasks) != 2 || got.Execution.Key != fmt.Sprint("order-", i) {
			t.Fatalf("%s: %v %v", id, got, err)
		}
	}
	for query, want := range map[string]int{"": all, "status = FAILED": all / 2, "correlationId = c1": all / 3, "workflowType = end AND status = COMPLETED": all / 2} {
		page, err := x.List(t.Context(), &apiv1.ListExecutionsRequest{Query: query, Count: true})
		if err != nil || len(page.Executions) != want || page.Total != int64(want) {
			t.Errorf("%q: got %d of %d, want %d: %v", query, len(page.GetExecutions()), page.GetTotal(), want, err)
		}
	}
	if page, err := x.List(t.Context(), &apiv1.ListExecutionsRequest{Text: "shoes number7"}); err != nil || len(page.Executions) != 1 || page.Executions[0].Id != ids[7] {
		t.Errorf("by text: got %v, %v", page, err)
	}
	if _, err := start(3, apiv1.StartExecutionRequest_FAIL); err == nil {
		t.Error("a key that is taken was given again")
	}
	if r, err := start(3, apiv1.StartExecutionRequest_RETURN_EXISTING); err != nil || r.ExecutionId != ids[3] || !r.Existing {
		t.Errorf("by its key: got %v, %v; want %s", r, err, ids[3])
	}
	if _, err := x.Restart(t.Context(), &apiv1.RestartExecutionRequest{ExecutionId: ids[0]}); err != nil {
		t.Error(err)
	}
	if _, err := x.Delete(t.Context(), &apiv1.DeleteExecutionRequest{ExecutionId: ids[2]}); err != nil {
		t.Error(err)
	}
	if got, err := x.Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: ids[2]}); err == nil {
		t.Errorf("deleted, and there: %v", got)
	}
	if page, err := x.List(t.Context(), &apiv1.ListExecutionsRequest{Count: true}); err != nil || page.Total != all-1 {
		t.Errorf("after a deletion: got %d, %v", page.GetTotal(), err)
	}
}
