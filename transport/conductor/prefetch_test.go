package conductor_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// A task that is leased while the worker's report is in flight is released if the report is rejected, and
// becomes the worker's next task if the report is accepted.
func TestTheNextTaskComesWithTheReportOnly(t *testing.T) {
	_, c := serve(t, 3, `{"name":"one","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"}]}`)
	for range 3 {
		c.must("POST", "/api/workflow/one", `{}`)
	}
	type task struct{ TaskID, WorkflowInstanceID string }
	poll := func(count int) (got []task) {
		t.Helper()
		if err := json.Unmarshal([]byte(c.must("GET", fmt.Sprintf("/api/tasks/poll/batch/a?timeout=1000&count=%d", count), "")), &got); err != nil {
			t.Fatal(err)
		}
		return got
	}
	first := poll(1)[0]
	report := func(status string) (int, string) {
		body := fmt.Sprintf(`{"workflowInstanceId":%q,"taskId":%q,"status":%q}`, first.WorkflowInstanceID, first.TaskID, status)
		return c.send("POST", "/api/tasks/update-v2", strings.NewReader(body), "Content-Type", "application/json")
	}
	for range 10 {
		if status, answer := report("DONE"); status != 400 {
			t.Fatalf("a status that there is not: %d %s, want 400", status, answer)
		}
	}
	var next task
	status, answer := report("COMPLETED")
	if err := json.Unmarshal([]byte(answer), &next); status != 200 || err != nil || next.TaskID == first.TaskID {
		t.Fatalf("got %d %s, want the next task", status, answer)
	}
	if rest := poll(5); len(rest) != 1 || rest[0] == next || rest[0] == first {
		t.Errorf("got %v after %v and %v, want the third task", rest, first, next)
	}
}
