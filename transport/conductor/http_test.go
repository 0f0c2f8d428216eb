package conductor_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const (
	mailFlow = `{"name":"greet","version":1,"schemaVersion":2,"tasks":[{"name":"mail","taskReferenceName":"m","type":"SIMPLE"}]}`
	wideFlow = `{"name":"wide","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC",
 "inputParameters":{"forkTaskName":"w","forkTaskInputs":"${workflow.input.list}"}},{"name":"j","taskReferenceName":"j","type":"JOIN"}]}`
)

// client speaks HTTP as a Conductor SDK does.
type client struct {
	t   *testing.T
	url string
}

func serve(t *testing.T, nodes int, defs ...string) (*sdktest.Cluster, client) {
	t.Helper()
	c := sdktest.Start(t, nodes, defs...)
	return c, client{t, "http://" + c.Address(0)}
}

// send gives the status and the body of an answer.
func (c client) send(method, path string, body io.Reader, header ...string) (int, string) {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, body)
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Add(header[i], header[i+1])
	}
	resp, answer := exchangeOver(c.t, r)
	return resp.StatusCode, string(answer)
}

// must sends a request that has to be done.
func (c client) must(method, path, body string) string {
	c.t.Helper()
	status, answer := c.send(method, path, strings.NewReader(body))
	if status >= http.StatusMultipleChoices {
		c.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
	return answer
}

// eventually waits until something is so.
func eventually(t *testing.T, what string, so func() bool) {
	t.Helper()
	for late := time.After(30 * time.Second); !so(); {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-late:
			t.Fatal("not within 30 s: ", what)
		}
	}
}

func packed(t *testing.T, text string) io.Reader {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return &b
}

func TestBodiesAreBounded(t *testing.T) {
	_, c := serve(t, 1, mailFlow)
	large := `{"name":"greet","input":{"x":"` + strings.Repeat("x", 10<<20) + `"}}`
	for name, x := range map[string]struct {
		body   io.Reader
		header []string
		status int
		says   string
	}{
		"packed":              {packed(t, `{"name":"greet"}`), []string{"Content-Encoding", "gzip"}, 200, ""},
		"packed in a lie":     {strings.NewReader(`{"name":"greet"}`), []string{"Content-Encoding", "gzip"}, 400, "does not match its Content-Encoding"},
		"unknown packing":     {strings.NewReader("x"), []string{"Content-Encoding", "br"}, 415, "want gzip"},
		"doubled type":        {strings.NewReader(`{"name":"greet"}`), []string{"Content-Type", "*/*", "Content-Type", "application/json", "Accept", "text/html"}, 200, ""},
		"payload over 10 MiB": {strings.NewReader(large), nil, 413, "at most 10485760 are allowed"},
		"body over 11 MiB":    {strings.NewReader(strings.Repeat(" ", 11<<20+1)), nil, 413, "has 11534337 bytes; at most 11534336 are allowed"},
		"bomb":                {packed(t, strings.Repeat(" ", 64<<20)), []string{"Content-Encoding", "gzip"}, 413, "has 67108864 bytes; at most 11534336 are allowed"},
		"deep":                {strings.NewReader(`{"name":"greet","input":{"a":` + strings.Repeat("[", 9000) + strings.Repeat("]", 9000) + `}}`), nil, 400, "input"},
	} {
		status, answer := c.send("POST", "/api/workflow", x.body, x.header...)
		if status != x.status || !strings.Contains(answer, x.says) {
			t.Errorf("%s: %d %.300s, want %d %s", name, status, answer, x.status, x.says)
		}
	}
	if status, _ := c.send("GET", "/api/version", nil, "X-Large", strings.Repeat("x", 80<<10)); status != 431 {
		t.Errorf("headers of 80 KiB: status %d, want 431", status)
	}
	if status, _ := c.send("GET", "/api//metadata/workflow/greet/", nil); status != 200 {
		t.Errorf("a doubled slash: status %d, want 200: clients do not follow redirects", status)
	}
}

func TestAnOutputThatCannotBeKeptFailsItsTask(t *testing.T) {
	seed.SkipIfShort(t)
	_, c := serve(t, 1, mailFlow)
	for output, reason := range map[string]string{
		`"` + strings.Repeat("x", 10<<20) + `"`:                   "at most 10485760 are allowed",
		`["` + strings.Repeat(`\"}`, 5<<20) + `"]`:                "the output takes 15728650 bytes; at most 10485760 are allowed",
		`"` + strings.Repeat("x", 70<<20) + `"`:                   "the output takes 73400328 bytes; at most 10485760 are allowed",
		strings.Repeat("[", 200) + "1" + strings.Repeat("]", 200): "nested deeper than the 128 levels that are allowed",
	} {
		for _, endpoint := range []string{"/api/tasks", "/api/tasks/update-v2", "/api/tasks packed"} {
			id := c.must("POST", "/api/workflow/greet", "{}")
			var polled []struct{ TaskID string }
			eventually(t, "the task is polled", func() bool {
				return json.Unmarshal([]byte(c.must("GET", "/api/tasks/poll/batch/mail", "")), &polled) == nil && len(polled) == 1
			})
			// JavaScript's client names the task last.
			report := `{"status":"COMPLETED","outputData":{"x":` + output + `},"workflowInstanceId":"` + id + `","taskId":"` + polled[0].TaskID + `"}`
			if path, isPacked := strings.CutSuffix(endpoint, " packed"); isPacked {
				if status, answer := c.send("POST", path, packed(t, report), "Content-Encoding", "gzip"); status != http.StatusOK {
					t.Errorf("%s: %d %s", endpoint, status, answer)
				}
			} else {
				c.must("POST", endpoint, report)
			}
			if w := c.must("GET", "/api/workflow/"+id, ""); !strings.Contains(w, `"FAILED_WITH_TERMINAL_ERROR"`) || !strings.Contains(w, reason) {
				t.Errorf("%s: got %.500s, want a task failed for good because of %s", endpoint, w, reason)
			}
		}
	}
}

func TestALongStoryDoesNotHideAResult(t *testing.T) {
	_, c := serve(t, 1, mailFlow)
	id := c.must("POST", "/api/workflow/greet", "{}")
	var polled struct{ TaskID string }
	if err := json.Unmarshal([]byte(c.must("GET", "/api/tasks/poll/mail", "")), &polled); err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("é", 600_000) // 1.2 MB
	c.must("POST", "/api/tasks", `{"workflowInstanceId":"`+id+`","taskId":"`+polled.TaskID+`","status":"FAILED","reasonForIncompletion":"`+long+`","logs":[{"log":"`+long+`"}]}`)
	if task := c.must("GET", "/api/tasks/"+polled.TaskID, ""); !strings.Contains(task, `"status":"FAILED"`) || !strings.Contains(task, `"reasonForIncompletion":"éé`) {
		t.Errorf("got %.700s, want a failure with its own reason", task)
	}
	var lines []struct{ Log string }
	if err := json.Unmarshal([]byte(c.must("GET", "/api/tasks/"+polled.TaskID+"/log", "")), &lines); err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, l := range lines {
		all.WriteString(l.Log)
	}
	if all.String() != long {
		t.Errorf("got %d bytes of a log of %d", all.Len(), len(long))
	}
}

func TestAWideWorkflowIsSentTaskByTask(t *testing.T) {
	_, c := serve(t, 1, wideFlow)
	id := c.must("POST", "/api/workflow/wide", `{"list":[`+strings.Repeat("0,", 2999)+`0]}`)
	var w struct {
		WorkflowID string
		Tasks      []struct{ TaskID, ReferenceTaskName string }
	}
	eventually(t, "all members are made", func() bool { // in parts
		if err := json.Unmarshal([]byte(c.must("GET", "/api/workflow/"+id, "")), &w); err != nil {
			t.Fatal(err)
		}
		return len(w.Tasks) == 3002
	})
	if w.WorkflowID != id || w.Tasks[3001].TaskID == "" {
		t.Errorf("got %+v as the last task of %s, want one of %s", w.Tasks[3001], w.WorkflowID, id)
	}
}

// B179: all that is wrong with a definition is told at once, under the status 400.
func TestB179AllProblemsAreToldTogether(t *testing.T) {
	_, c := serve(t, 1)
	status, answer := c.send("POST", "/api/metadata/workflow", strings.NewReader(""))
	for _, want := range []string{`"retryable":false`, "name cannot be null or empty", "list cannot be empty", `"validationErrors":[`} {
		if status != 400 || !strings.Contains(answer, want) {
			t.Errorf("got %d %s, want 400 with %s", status, answer, want)
		}
	}
}

// B180: an update that names no workflow and no task is told both.
func TestB180UpdateNeedsATask(t *testing.T) {
	_, c := serve(t, 1)
	status, answer := c.send("POST", "/api/tasks", strings.NewReader("{}"))
	for _, want := range []string{"Workflow Id cannot be null or empty", "Task ID cannot be null or empty"} {
		if status != 400 || !strings.Contains(answer, want) {
			t.Errorf("got %d %s, want 400 with %s", status, answer, want)
		}
	}
}

// B186: what is not there is 404 with its id, a wrong method 405, a start without a name 400.
func TestB186UnknownIdsAreNotFound(t *testing.T) {
	_, c := serve(t, 1)
	for request, want := range map[string]int{
		"GET /api/tasks/nothing": 404, "GET /api/workflow/nothing": 404, "PATCH /api/workflow": 405, "POST /api/workflow": 400,
	} {
		method, path, _ := strings.Cut(request, " ")
		status, answer := c.send(method, path, strings.NewReader("{}"))
		if status != want || want == 404 && !strings.Contains(answer, "nothing") || !strings.Contains(answer, fmt.Sprintf(`"status":%d`, want)) {
			t.Errorf("%s: got %d %s, want %d", request, status, answer, want)
		}
	}
}

func TestAStaleLeaseChangesNothing(t *testing.T) {
	_, c := serve(t, 1, mailFlow, `{"name":"mail","retryCount":0,"responseTimeoutSeconds":5,"timeoutSeconds":0}`)
	id := c.must("POST", "/api/workflow", `{"name":"greet"}`)
	var first struct{ TaskID, Lease string }
	if err := json.Unmarshal([]byte(c.must("GET", "/api/tasks/poll/mail?workerid=slow", "")), &first); err != nil {
		t.Fatal(err)
	}
	report := func(lease, status string) string {
		return c.must("POST", "/api/tasks", fmt.Sprintf(`{"taskId":%q,"workflowInstanceId":%q,"lease":%q,"status":%q}`, first.TaskID, id, lease, status))
	}
	report(first.Lease, "IN_PROGRESS") // back to its queue, at once
	var second struct{ TaskID, Lease string }
	if err := json.Unmarshal([]byte(c.must("GET", "/api/tasks/poll/mail?workerid=next", "")), &second); err != nil {
		t.Fatal(err)
	}
	if second.TaskID != first.TaskID || second.Lease == first.Lease {
		t.Fatalf("got %v after %v, want the same task under another lease", second, first)
	}
	report(first.Lease, "FAILED")
	if got := c.must("GET", "/api/workflow/"+id+"/status", ""); !strings.Contains(got, "RUNNING") {
		t.Errorf("a worker without the lease failed the task: %s", got)
	}
	report(second.Lease, "COMPLETED")
	if got := c.must("GET", "/api/workflow/"+id+"/status", ""); !strings.Contains(got, "COMPLETED") {
		t.Errorf("got %s, want it completed", got)
	}
	if got := c.must("GET", "/api/admin/config", ""); !strings.Contains(got, `"lateTaskUpdates":1`) {
		t.Errorf("late reports are not counted: %s", got)
	}
}

// TestALeaderKilledIsNotNoticed speaks with a follower while the leader dies: nothing that
// clients send fails, and nothing is done twice.
func TestALeaderKilledIsNotNoticed(t *testing.T) {
	cluster, c := serve(t, 3, mailFlow)
	leader := cluster.Leader()
	c.url = "http://" + cluster.Address((leader+1)%3)
	before := c.must("POST", "/api/workflow", `{"name":"greet"}`)
	cluster.Kill(leader)
	if status, answer := c.send("GET", "/api/tasks/poll/batch/nobody?timeout=100", nil); status != 200 || answer != "[]" {
		t.Errorf("poll without a leader: %d %s, want 200 []", status, answer)
	}
	c.must("GET", "/api/tasks/poll/batch/elsewhere?timeout=10&workerid=w", "")
	other := client{t, "http://" + cluster.Address((leader+2)%3)}
	eventually(t, "another node tells of the poll", func() bool { // nodes tell their addresses each second
		return strings.Contains(other.must("GET", "/api/tasks/queue/polldata?taskType=elsewhere", ""), `"workerId":"w"`)
	})
	after := c.must("POST", "/api/workflow", `{"name":"greet"}`)
	for _, id := range []string{before, after} {
		if got := c.must("GET", "/api/workflow/"+id+"/status", ""); !strings.Contains(got, "RUNNING") {
			t.Errorf("got %s", got)
		}
	}
	var found struct{ TotalHits int }
	if err := json.Unmarshal([]byte(c.must("GET", "/api/workflow/search?query=workflowType%3Dgreet", "")), &found); err != nil || found.TotalHits != 2 {
		t.Errorf("got %d workflows, %v; want 2", found.TotalHits, err)
	}
}

// TestWithoutAMajority has one follower of three nodes left: workers are told that there is
// nothing to do, and others when to ask again, before Java's client gives up. A leader that
// is left could not say that a start has not happened.
func TestWithoutAMajority(t *testing.T) {
	seed.SkipIfShort(t)
	cluster, c := serve(t, 3, mailFlow)
	leader := cluster.Leader()
	c.url = "http://" + cluster.Address((leader+1)%3)
	cluster.Kill((leader + 2) % 3)
	cluster.Kill(leader)
	if status, answer := c.send("GET", "/api/tasks/poll/batch/mail?timeout=100", nil); status != 200 || answer != "[]" {
		t.Errorf("poll: %d %s, want 200 []", status, answer)
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.url+"/api/workflow", strings.NewReader(`{"name":"greet"}`))
	if err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	resp, answer := exchangeOver(t, r)
	if took := time.Since(begun); took > 10*time.Second || resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" ||
		!strings.Contains(string(answer), `"retryable":true`) {
		t.Errorf("start: %d %s after %v, Retry-After %q; want 503 within 10 s", resp.StatusCode, answer, took, resp.Header.Get("Retry-After"))
	}
}
