package sdktest_test

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// ticks lists the times for which executions of a definition were started by a
// schedule, ascending.
func ticks(t *testing.T, c *sdktest.Cluster, definition string) (out []int64) {
	t.Helper()
	req := &apiv1.ListExecutionsRequest{Definition: definition}
	for {
		page, err := c.Client.Executions().List(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Executions {
			got, err := c.Client.Executions().Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: e.Id})
			if err != nil {
				t.Fatal(err)
			}
			var in struct {
				At int64 `json:"_scheduledTime"`
			}
			if err := json.Unmarshal([]byte(got.Execution.Input), &in); err != nil {
				t.Fatal(err)
			}
			out = append(out, in.At)
		}
		if page.Next == "" {
			break
		}
		req.Cursor = page.Next
	}
	slices.Sort(out)
	return out
}

// TestEveryTickRunsOnceThoughLeadersDie lets minutes pass over a schedule that makes up
// for what it missed, while leaders are killed at random: no minute is missing, and none
// comes twice.
func TestEveryTickRunsOnceThoughLeadersDie(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	r := rand.New(rand.NewPCG(seed.Of(t), 1))
	c := sdktest.Start(t, 3, document(values{"name": "tick", "version": 1, "tasks": []values{{"name": "n", "taskReferenceName": "n", "type": "NOOP"}}}))
	put := document(values{"name": "minutely", "cronExpression": "0 * * * * *", "runCatchupScheduleInstances": true, "startWorkflowRequest": values{"name": "tick"}})
	if _, err := c.Client.Schedules().Put(t.Context(), &apiv1.PutScheduleRequest{Source: put}); err != nil {
		t.Fatal(err)
	}
	for kills := 0; kills < 4; {
		if r.IntN(2) == 0 {
			dead := c.Leader()
			c.Kill(dead)
			c.Advance(time.Duration(r.IntN(300)) * time.Second)
			c.Restart(dead)
			kills++
		}
		c.Advance(time.Duration(r.IntN(600)) * time.Second)
	}
	c.Advance(5 * time.Minute)
	got := ticks(t, c, "tick")
	if len(got) < 5 {
		t.Fatalf("got %d ticks, want those of five minutes at least", len(got))
	}
	for i := 1; i < len(got); i++ {
		if by := got[i] - got[i-1]; by != 60_000 {
			t.Errorf("%d ms between the ticks %s and %s", by, time.UnixMilli(got[i-1]), time.UnixMilli(got[i]))
		}
	}
	runs, err := c.Client.Schedules().Runs(t.Context(), &apiv1.ListRunsRequest{Name: "minutely"})
	if err != nil || len(runs.Runs) != 10 || runs.Runs[0].Scheduled.AsTime().UnixMilli() < got[len(got)-1] {
		t.Errorf("last runs: got %v, %v", runs, err)
	}
	t.Logf("%d ticks", len(got))
}
