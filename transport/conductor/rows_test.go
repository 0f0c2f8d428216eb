package conductor_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	largeInput = 3 << 20
	pageLimit  = 17 << 20 // 16 MiB of payloads, and the rows without them
	// copyFlow copies its input into each of its tasks.
	copyFlow = `{"name":"copy","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[
 [{"name":"a","taskReferenceName":"a","type":"SIMPLE","inputParameters":{"x":"${workflow.input.x}"}}],
 [{"name":"a","taskReferenceName":"b","type":"SIMPLE","inputParameters":{"x":"${workflow.input.x}"}}]]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["a","b"]}]}`
)

func TestPagesAreBoundedInBytesAndKeepAllRows(t *testing.T) {
	seed.SkipIfShort(t)
	const executions = 6
	cluster, c := serve(t, 1, copyFlow)
	var ids []string
	for range executions {
		ids = append(ids, c.must("POST", "/api/workflow/copy?correlationId=c", `{"x":"`+strings.Repeat("x", largeInput)+`"}`))
	}
	check := func(path string, want int) {
		t.Helper()
		answer := c.must("GET", path, "")
		var page struct{ Results []json.RawMessage }
		into := any(&page)
		if answer[0] == '[' {
			into = &page.Results
		}
		if err := json.Unmarshal([]byte(answer), into); err != nil || len(page.Results) != want || len(answer) > pageLimit {
			t.Fatalf("%s: got %d rows in %d bytes, %v, want %d rows in at most %d", path, len(page.Results), len(answer), err, want, pageLimit)
		}
		if len(page.Results[0]) < largeInput || !strings.Contains(string(page.Results[want-1]), "_omittedBytes") {
			t.Errorf("%s: got %.300s last, want a complete first row and a marker in the last", path, page.Results[want-1])
		}
	}
	check("/api/workflow/search", executions)
	check("/api/admin/task/a", 2*executions)
	check("/api/tasks/search?query=taskType=a", 2*executions)
	for _, id := range ids {
		c.must("DELETE", "/api/workflow/"+id, "")
	}
	cluster.Advance(10 * time.Minute)
	eventually(t, "the executions are archived", func() bool {
		st, err := cluster.Client.Cluster().Status(t.Context(), &apiv1.ClusterStatusRequest{})
		return err == nil && st.History.GetExecutions() == executions
	})
	check("/api/workflow/search-v2", executions)
	check("/api/workflow/copy/correlated/c?includeClosed=true&includeTasks=true", executions)
	if last := c.must("GET", "/api/workflow/search?size=1&start="+strconv.Itoa(executions-1), ""); len(last) < largeInput || !strings.Contains(last, ids[0]) {
		t.Errorf("a page of one row: got %.300s, want all of %s", last, ids[0])
	}
}

func TestLargeTasksOfAnExecutionComeInPages(t *testing.T) {
	cluster, c := serve(t, 1, copyFlow)
	id := c.must("POST", "/api/workflow/copy", `{"x":"`+strings.Repeat("x", 9<<20)+`"}`)
	tasks, pages := 0, 0
	for req := (&apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true, FirstSerial: 1, PageBySize: true}); req.FirstSerial != 0; pages++ {
		res, err := cluster.Client.Executions().Get(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		tasks, req.FirstSerial = tasks+len(res.Tasks), res.NextSerial
	}
	if tasks != 4 || pages != 2 {
		t.Errorf("got %d tasks in %d pages, want 4 in 2", tasks, pages)
	}
	// Released clients do not follow NextSerial, so they get all tasks at once.
	res, err := cluster.Client.Executions().Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	if err != nil || len(res.Tasks) != 4 || res.NextSerial != 0 {
		t.Errorf("without PageBySize: got %d tasks, %v; want 4", len(res.GetTasks()), err)
	}
}
