package sdktest_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const largeFlow = `{"name":"large","version":1,"schemaVersion":2,"tasks":[
	{"name":"shout","taskReferenceName":"shout","type":"SIMPLE","inputParameters":{"p":"${workflow.input.p}"}}]}`

func largeText() string { return strings.Repeat("x", 10<<20-len(`{"p":""}`)) }

func TestPayloadOfTenMiBGoesToAWorkerAndBack(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.Start(t, 3, largeFlow)
	w := pawl.NewWorker(c.Client)
	pawl.Handle(w, "shout", func(_ context.Context, task *pawl.Task[map[string]string]) (values, error) {
		return values{"p": strings.ToUpper(task.Input["p"])}, nil
	})
	c.Work(w)
	text := largeText()
	e, err := pawl.Definition[values, map[string]string]{Name: "large"}.Start(t.Context(), c.Client, values{"p": text})
	if err != nil {
		t.Fatal(err)
	}
	if out, err := e.Wait(t.Context()); err != nil || out["p"] != strings.ToUpper(text) {
		t.Errorf("got %d letters and %v, want %d", len(out["p"]), err, len(text))
	}
}

// Such a task does not fit into one message between nodes.
func TestPollOfAFollowerGetsAnInputOfTenMiB(t *testing.T) {
	c := sdktest.Start(t, 3, largeFlow)
	if _, err := (pawl.Definition[values, values]{Name: "large"}).Start(t.Context(), c.Client, values{"p": largeText()}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	follower := apistub.NewTaskServiceClient(http.DefaultClient, "http://"+c.Address((c.Leader()+1)%3))
	defer http.DefaultClient.CloseIdleConnections()
	var tasks []*apiv1.LeasedTask
	for len(tasks) == 0 && ctx.Err() == nil {
		// Load may cause an election.
		res, _ := follower.Poll(ctx, &apiv1.PollTasksRequest{Worker: "w", Types: []string{"shout"}, TimeoutMillis: 5000})
		tasks = res.GetTasks()
	}
	if len(tasks) != 1 || len(tasks[0].Input) != 10<<20 {
		t.Fatalf("got %d tasks, want one with all of the input", len(tasks))
	}
	// The lease is still valid: the leader has not requeued the task.
	if _, err := c.Client.Tasks().Complete(ctx, &apiv1.CompleteTaskRequest{TaskId: tasks[0].TaskId, Lease: tasks[0].Lease}); err != nil {
		t.Error(err)
	}
}
