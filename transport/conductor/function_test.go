package conductor_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type object = map[string]any

// shownFunction has the fields of a workflow that tell a client what its tasks are.
type shownFunction struct {
	Status             string
	WorkflowDefinition struct{ Tasks []struct{ Type string } }
	Tasks              []struct {
		TaskType, ReferenceTaskName, SubWorkflowID string
		TaskDefinition                             struct{ RetryCount int }
		WorkflowTask                               struct {
			Type, TaskReferenceName string
			SubWorkflowParam        struct{ Name string }
		}
	}
}

func (w *shownFunction) lines() (lines []string) {
	for _, k := range w.Tasks {
		lines = append(lines, strings.TrimSpace(fmt.Sprintln(k.ReferenceTaskName, k.WorkflowTask.TaskReferenceName, k.TaskType, k.WorkflowTask.Type,
			k.TaskDefinition.RetryCount, k.SubWorkflowID != "", k.WorkflowTask.SubWorkflowParam.Name)))
	}
	return lines
}

func TestFunctionIsShownAsAnOrdinaryWorkflow(t *testing.T) {
	t.Parallel()
	cluster, c := serve(t, 1)
	echo := pawl.NewStep("echo", func(_ context.Context, in object) (object, error) { return in, nil })
	child := pawl.NewFunction("child", func(c *pawl.Context, _ object) (object, error) { return pawl.WaitFor[object](c, "packed") })
	parent := pawl.NewFunction("parent", func(c *pawl.Context, in object) (object, error) {
		pawl.Now(c)
		echo.Must(c, echo.Must(c, in))
		child.Go(c, in).Must()
		return pawl.WaitFor[object](c, "approved", pawl.Timeout(time.Hour))
	})
	w := pawl.NewWorker(cluster.Client)
	w.Add(echo, child, parent)
	cluster.Work(w)
	run, err := parent.Start(t.Context(), cluster.Client, object{})
	if err != nil {
		t.Fatal(err)
	}

	// Each signal goes to the wait that is open: first in the child, and then in the parent.
	for _, payload := range []string{`{"n":1}`, `{"n":2}`} {
		eventually(t, "a wait receives "+payload, func() bool {
			status, answer := c.send("POST", "/api/tasks/"+run.ID+"/COMPLETED/signal/sync?timeoutMillis=1", strings.NewReader(payload))
			if status != http.StatusOK && status != http.StatusNotFound {
				t.Fatalf("got %d %s", status, answer)
			}
			return status == http.StatusOK
		})
	}
	if out, err := run.Wait(t.Context()); err != nil || out["n"] != 2.0 {
		t.Fatalf("got %v and %v, want the second signal", out, err)
	}
	want := []string{
		"$function $function parent.v1 SIMPLE 30 false", "now now NOOP NOOP 0 false", "echo echo echo SIMPLE 5 false", "echo__2 echo__2 echo SIMPLE 5 false",
		"child child SUB_WORKFLOW SUB_WORKFLOW 0 true child", "approved approved WAIT WAIT 0 false",
	}
	for _, state := range []string{"in memory", "archived"} {
		var got shownFunction
		if err := json.Unmarshal([]byte(c.must("GET", "/api/workflow/"+run.ID, "")), &got); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got.lines(), want) || got.Status != "COMPLETED" || got.WorkflowDefinition.Tasks[0].Type != "SIMPLE" {
			t.Errorf("%s: got %q in %+v, want %q", state, got.lines(), got.WorkflowDefinition, want)
		}
		if found := c.must("GET", "/api/tasks/search?query=taskType%3DWAIT", ""); !strings.Contains(found, `"totalHits":2`) {
			t.Errorf("%s: got %s, want both waits", state, found)
		}
		cluster.Advance(10 * time.Minute)
	}

	// A client that edits the definition must not turn the function into a JSON workflow.
	definition := c.must("GET", "/api/metadata/workflow/parent", "")
	c.must("PUT", "/api/metadata/workflow", "["+definition+"]")
	if got := c.must("GET", "/api/metadata/workflow/parent", ""); !strings.Contains(got, `"type":"$function"`) {
		t.Errorf("got %s, want a function", got)
	}
}
