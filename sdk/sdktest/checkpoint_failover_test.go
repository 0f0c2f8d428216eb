package sdktest_test

import (
	"testing"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestCheckpointAndContextReachAFollowerAfterAFailover(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c, ctx := sdktest.Start(t, 3), t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	poll := func(tasks apiv1client.TaskServiceClient) *apiv1.LeasedTask {
		t.Helper()
		res, err := tasks.Poll(ctx, &apiv1.PollTasksRequest{Worker: "w", Types: []string{"copy"}, TimeoutMillis: 60_000})
		if len(res.GetTasks()) != 1 {
			t.Fatalf("got %v, %v, want one task", res, err)
		}
		return res.Tasks[0]
	}
	check(c.Client.Definitions().Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: `{"name":"copy","retryDelaySeconds":0,"responseTimeoutSeconds":600}`}))
	check(c.Client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "copy", Job: true, Context: map[string]string{"tenant": "a"}}))
	l := poll(c.Client.Tasks())
	check(c.Client.Tasks().Checkpoint(ctx, &apiv1.CheckpointTaskRequest{TaskId: l.TaskId, Lease: l.Lease, Number: 1, Value: `{"page":3}`}))
	killed := c.Leader()
	c.Kill(killed)
	check(c.Client.Tasks().Fail(ctx, &apiv1.FailTaskRequest{TaskId: l.TaskId, Lease: l.Lease}))
	follower := 3 - killed - c.Leader()
	if l = poll(apistub.NewTaskServiceClient(c.HTTPClient(""), c.URL(follower))); l.Checkpoint != `{"page":3}` || l.Context["tenant"] != "a" {
		t.Errorf("got %v, want the checkpoint and the context", l)
	}
}
