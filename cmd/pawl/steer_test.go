package main

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// threeSteps is a definition whose steps a test ends by hand.
func threeSteps(name string) string {
	return fmt.Sprintf(`{"name":%q,"version":1,"schemaVersion":2,"tasks":[
 {"name":"paint","taskReferenceName":"a","type":"SIMPLE","inputParameters":{"n":"${workflow.input.n}"}},
 {"name":"paint","taskReferenceName":"b","type":"SIMPLE"},{"name":"paint","taskReferenceName":"c","type":"SIMPLE"}]}`, name)
}

// results gives what became of each execution of a bulk: done, or a code.
func results(t *testing.T, out string) string {
	t.Helper()
	var bulk struct {
		Results []struct {
			Error *struct{ Code string }
		}
	}
	if err := json.Unmarshal([]byte(out), &bulk); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var list []string
	for _, r := range bulk.Results {
		if r.Error == nil {
			list = append(list, "done")
		} else {
			list = append(list, r.Error.Code)
		}
	}
	return strings.Join(list, " ")
}

// status is that of an execution.
func (s shell) status(id string) string {
	s.t.Helper()
	var got struct{ Execution struct{ Status string } }
	out := s.want(0, "execution", "get", id).out
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	return got.Execution.Status
}

// steer runs a verb on one execution and demands the status that it is then in.
func (s shell) steer(status, verb, id string, more ...string) string {
	s.t.Helper()
	out := s.want(0, append([]string{"execution", verb, id}, more...)...).out
	if field(s.t, out, "position") == "" {
		s.t.Errorf("%s does not tell its position: %s", verb, out)
	}
	if got := s.status(id); got != status {
		s.t.Fatalf("after %s the execution is %s, want %s", verb, got, status)
	}
	return out
}

func TestEachVerbSteersOneExecution(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ","), "PAWL_OUTPUT=json"}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+threeSteps("house")+`,{"name":"paint","retryCount":0}]`))
	id := field(t, s.want(0, "execution", "start", "house", "--input", `{"n":1}`).out, "executionId")
	update := func(ref, status string, more ...string) {
		t.Helper()
		s.want(0, append([]string{"task", "update", "--execution", id, "--ref", ref, "--status", status}, more...)...)
	}
	s.steer("PAUSED", "pause", id)
	s.steer("RUNNING", "resume", id)
	s.steer("RUNNING", "decide", id)
	s.steer("RUNNING", "message", id, "--body", `{"paid":true}`)
	s.steer("RUNNING", "set-variables", id, "--input", `{"v":[1]}`)
	s.steer("RUNNING", "set-variables", id, "--input", `{"v":[2]}`, "--append")
	if got := s.want(0, "execution", "get", id).out; !strings.Contains(got, `{\"v\":[1,2]}`) {
		t.Errorf("variables are not there: %s", got)
	}
	update("a", "IN_PROGRESS", "--callback-seconds", "3600")
	s.steer("RUNNING", "reset-callbacks", id)
	task := field(t, s.steer("RUNNING", "skip", id, "--ref", "b", "--result", `{"o":1}`), "taskId")
	if got := s.want(0, "task", "get", task).out; !strings.Contains(got, "SKIPPED") {
		t.Errorf("the skipped task is %s", got)
	}
	s.want(cli.ExitRefused, "execution", "skip", id, "--ref", "b")
	s.want(0, "definition", "apply", write(t, "b.json", strings.Replace(threeSteps("house"), `"version":1`, `"version":2`, 1)))
	if got := s.want(0, "execution", "upgrade", id, "--dry-run", "-o", "table").out; got != "can be upgraded to version 2\n" {
		t.Errorf("a dry run says %q", got)
	}
	s.steer("RUNNING", "upgrade", id, "--version", "2")
	s.steer("RUNNING", "jump", id, "--ref", "c", "--input", `{"n":2}`)
	update("c", "FAILED", "--reason", "no paint")
	s.steer("RUNNING", "retry", id)
	update("c", "COMPLETED", "--result", `{"ok":true}`)
	s.steer("RUNNING", "restart", id, "--latest")
	first := strings.TrimSuffix(id, "00000000") // serials go on
	var polled struct {
		Tasks []struct{ Task struct{ ID string } }
	}
	out := s.want(0, "task", "list", "--query", "workflowId = '"+id+"' AND status = SCHEDULED").out
	if err := json.Unmarshal([]byte(out), &polled); err != nil || len(polled.Tasks) != 1 || !strings.HasPrefix(polled.Tasks[0].Task.ID, first) {
		t.Fatalf("tasks after the restart: %v, %s", err, out)
	}
	s.want(0, "task", "update", polled.Tasks[0].Task.ID, "--status", "FAILED_WITH_TERMINAL_ERROR")
	if got := s.want(0, "execution", "rerun", id, "--from", "a", "--input", `{"n":3}`, "--dry-run").errs; !strings.Contains(got, "use --task-input") {
		t.Errorf("got %q, want a warning that the step keeps its input", got)
	}
	s.steer("RUNNING", "rerun", id, "--from", polled.Tasks[0].Task.ID, "--task-input", `{"n":3}`)
	if got := s.want(0, "task", "get", polled.Tasks[0].Task.ID).out; !strings.Contains(got, `{\"n\":3}`) {
		t.Errorf("the task that was rerun is %s", got)
	}
	s.steer("TERMINATED", "terminate", id, "--reason", "enough", "--failure-workflow")
	s.steer("RUNNING", "rerun", id, "--input", `{"n":4}`, "--correlation", "again")
	s.want(cli.ExitRefused, "execution", "delete", id)
	s.want(0, "execution", "delete", id, "--force")
	s.want(cli.ExitNotFound, "execution", "get", id)
}

func TestRetryNowEndsTheRetryDelaysThatItSelects(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+threeSteps("house")+`,{"name":"paint","retryDelaySeconds":3600}]`))
	var ids []string
	for i := range 4 {
		ids = append(ids, field(t, s.want(0, "execution", "start", "house", "--correlation", fmt.Sprint("c", i), "-o", "json").out, "executionId"))
		if i < 3 {
			s.want(0, "task", "update", "--execution", ids[i], "--ref", "a", "--status", "FAILED")
		}
	}
	wantWaiting := func(want ...bool) {
		t.Helper()
		for i, waits := range want {
			if why := s.want(0, "execution", "why", ids[i]).out; strings.Contains(why, "retry-now") != waits {
				t.Fatalf("execution %d: got %s, want a waiting retry: %t", i, why, waits)
			}
		}
	}
	if got := s.want(cli.ExitRefused, "execution", "retry", ids[0]).errs; !strings.Contains(got, "pawl execution retry-now") {
		t.Errorf("retry of a running execution: got %q, want it to name retry-now", got)
	}
	s.want(0, "execution", "retry-now", ids[0], "--task-type", "sand")
	s.want(0, "execution", "retry-now", "--task-type", `no "such" type`)
	if got := strings.Fields(s.want(0, "execution", "retry-now", "--task-type", "paint", "--dry-run").out); len(got) != 3 {
		t.Errorf("a dry run selects %q, want 3 executions", got)
	}
	wantWaiting(true, true, true, false)
	s.want(0, "execution", "retry-now", ids[0])
	wantWaiting(false, true, true)
	s.want(0, "execution", "retry-now", "--query", "correlationId = c1")
	wantWaiting(false, false, true)
	s.want(0, "execution", "retry-now", "--task-type", "paint")
	wantWaiting(false, false, false)
}

func TestVerbsOnManyExecutionsTellWhatBecameOfEach(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ","), "PAWL_OUTPUT=json"}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+threeSteps("house")+`,{"name":"paint","retryCount":0,"concurrentExecLimit":2,"rateLimitPerFrequency":5,"rateLimitFrequencyInSeconds":60}]`))
	var ids []string
	for range 2 {
		ids = append(ids, field(t, s.want(0, "execution", "start", "house", "--correlation", "batch").out, "executionId"))
	}
	nobody := "00000000-0000-8000-8000-000000000000"
	for _, c := range []struct {
		code int
		want string // of the two, then of one that does not exist
		args []string
	}{
		{cli.ExitFailed, "done done not_found", []string{"pause"}},
		{cli.ExitFailed, "done done not_found", []string{"resume"}},
		{cli.ExitFailed, "done done not_found", []string{"set-variables", "--input", `{"v":1}`}},
		{cli.ExitFailed, "done done not_found", []string{"reset-callbacks"}},
		{cli.ExitFailed, "done done not_found", []string{"decide"}},
		{cli.ExitFailed, "done done not_found", []string{"skip", "--ref", "b"}},
		{cli.ExitFailed, "done done not_found", []string{"upgrade"}},
		{cli.ExitFailed, "done done not_found", []string{"jump", "--ref", "c"}},
		{cli.ExitFailed, "done done not_found", []string{"terminate", "--reason", "enough"}},
		{cli.ExitFailed, "done done not_found", []string{"retry", "--resume-children"}},
		{cli.ExitFailed, "conflict conflict not_found", []string{"restart"}},
		{cli.ExitFailed, "done done not_found", []string{"terminate"}},
		{cli.ExitFailed, "done done not_found", []string{"restart"}},
		{cli.ExitFailed, "done done not_found", []string{"terminate"}},
		{cli.ExitFailed, "done done not_found", []string{"rerun"}},
		{cli.ExitFailed, "conflict conflict not_found", []string{"delete"}},
	} {
		r := s.want(c.code, append(append([]string{"execution"}, c.args...), ids[0], ids[1], nobody)...)
		if got := results(t, r.out); got != c.want || !strings.Contains(r.errs, "of 3 executions were not") {
			t.Errorf("%s: got %s and %s, want %s", c.args, got, r.errs, c.want)
		}
	}
	found := []string{"--query", "correlationId = batch AND status = RUNNING"}
	if out := s.want(0, append([]string{"execution", "terminate", "--dry-run"}, found...)...).out; !strings.Contains(out, ids[0]+`","`+ids[1]) || results(t, out) != "done done" {
		t.Errorf("the dry run tells %s, want both ids", out)
	}
	plain := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	if out := plain.want(0, append([]string{"execution", "delete", "--force"}, found...)...).out; strings.Count(out, "deleted") != 2 {
		t.Errorf("two were deleted, and it tells\n%s", out)
	}
	if r := plain.want(0, append([]string{"execution", "pause"}, found...)...); r.out != "" || !strings.Contains(r.errs, "no execution matches") {
		t.Errorf("a query that selects nothing tells %s%s", r.out, r.errs)
	}
	if out := s.want(0, append([]string{"execution", "pause"}, found...)...).out; !strings.Contains(out, `"results":[]`) {
		t.Errorf("a query that selects nothing gives %s", out)
	}
	if out := plain.want(0, "queue", "list").out; !strings.Contains(out, "5 per 60s") || !strings.Contains(out, "PERMITS") {
		t.Errorf("queues are told without their limits:\n%s", out)
	}
}

func TestAVerbReachesAllThatAQuerySelects(t *testing.T) {
	t.Parallel()
	const many = work.MaxIDs + 100
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+threeSteps("house")+`,{"name":"town","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskWorkflow":"house","forkTaskInputs":"${workflow.input.plots}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}]`))
	plots := strings.TrimSuffix(strings.Repeat("{},", many), ",")
	s.want(0, "execution", "start", "town", "--input", `{"plots":[`+plots+`]}`)
	for deadline := time.Now().Add(30 * time.Second); ; {
		if r := s.want(0, "execution", "list", "def = house", "--limit", "1", "--count"); strings.Contains(r.errs, fmt.Sprint(many, " in total")) {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("not all children began: %s", r.errs)
		}
	}
	if out := s.want(0, "execution", "pause", "--query", "def = house", "--request-id", "r1").out; strings.Count(out, "paused") != many {
		t.Errorf("%d executions were paused, want %d", strings.Count(out, "paused"), many)
	}
	if out := s.want(0, "execution", "list", "-q", "def = house and status = paused", "--limit", "5000").out; strings.Count(out, "\n") != many {
		t.Errorf("%d ids are listed, want %d", strings.Count(out, "\n"), many)
	}
}

func TestTheEndOfATreeIsNoFailure(t *testing.T) {
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+threeSteps("house")+","+threeSteps("repair")+`,{"name":"street","version":1,"schemaVersion":2,"failureWorkflow":"repair",
 "tasks":[{"name":"h","taskReferenceName":"h","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"house"}}]}]`))
	for _, verb := range [][]string{{"terminate"}, {"delete", "--force"}} {
		s.want(0, "execution", "start", "street")
		s.want(0, append([]string{"execution", verb[0], "--query", "status = RUNNING"}, verb[1:]...)...)
		if out := s.want(0, "execution", "list", "-q", "status = RUNNING").out; out != "" {
			t.Errorf("%s of parent and child leaves %s", verb[0], out)
		}
	}
}

func TestWatchTellsAnExecutionToItsEnd(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t)
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	s.want(0, "definition", "apply", write(t, "a.json", "["+threeSteps("house")+`,{"name":"paint","retryCount":0}]`))
	start := func() string {
		t.Helper()
		id := strings.TrimSpace(s.want(0, "execution", "start", "house").out)
		s.want(0, "task", "update", "--execution", id, "--ref", "a", "--status", "COMPLETED")
		return id
	}
	id := start()
	w := exec.Command(program(t), "execution", "watch", id, "-o", "json", "--address", addrs[0])
	out, err := w.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	var kinds []string
	for lines := json.NewDecoder(out); ; {
		var c work.WatchEvent
		if err := lines.Decode(&c); err != nil {
			break
		}
		kinds = append(kinds, strings.TrimSpace(c.Kind+" "+c.Ref+" "+c.TaskStatus+c.Status))
		switch {
		case c.Kind == "state" && c.Ref == "b":
			s.want(0, "task", "update", "--execution", id, "--ref", "b", "--status", "COMPLETED")
		case c.Kind == "task_scheduled" && c.Ref == "c":
			s.want(0, "task", "update", "--execution", id, "--ref", "c", "--status", "COMPLETED")
		}
	}
	if err := w.Wait(); err != nil {
		t.Errorf("the watch ends with %v", err)
	}
	want := "state  RUNNING, state a COMPLETED, state b SCHEDULED, task_completed b COMPLETED, task_scheduled c SCHEDULED, task_completed c COMPLETED, execution_completed  COMPLETED"
	if got := strings.Join(kinds, ", "); got != want {
		t.Errorf("told %s\nwant %s", got, want)
	}
	id = start()
	s.want(0, "execution", "terminate", id)
	if r := s.want(cli.ExitExecution, "execution", "watch", id); !strings.Contains(r.out, "TERMINATED") {
		t.Errorf("the watch of what was terminated tells %s", r.out)
	}
	s.want(cli.ExitNotFound, "execution", "watch", "00000000-0000-8000-8000-000000000000")
	if r := runPawl(t, s.env, "", "execution", "watch", start(), "--timeout", "1s"); r.code != cli.ExitUnknown || !strings.Contains(r.errs, "did not finish within 1s") {
		t.Errorf("a watch of a second ends with %d: %s", r.code, r.errs)
	}
}

func TestStartWaitsForNamedTasks(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	s.want(0, "definition", "apply", write(t, "a.json", `{"name":"pause","version":1,"schemaVersion":2,"tasks":[
 {"name":"i","taskReferenceName":"i","type":"SET_VARIABLE","inputParameters":{"n":1}},
 {"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"1 seconds"}},
 {"name":"paint","taskReferenceName":"p","type":"SIMPLE"}]}`))
	if r := s.want(0, "execution", "start", "pause", "--wait-for", "w, p"); !strings.Contains(r.out, "RUNNING") || !strings.Contains(r.out, "w is COMPLETED") {
		t.Errorf("it tells %s", r.out)
	}
	if r := runPawl(t, s.env, "", "execution", "start", "pause", "--wait-for", "p", "--timeout", "3s"); r.code != cli.ExitUnknown || !strings.Contains(r.errs, "none of p has finished yet") {
		t.Errorf("a wait in vain ends with %d: %s", r.code, r.errs)
	}
	s.want(cli.ExitUsage, "execution", "start", "pause", "--wait-for", "p", "--wait")
	s.want(cli.ExitRefused, "execution", "start", "pause", "--wait-for", "w,,p")
}

func TestDefinitionTestGoesAsFarAsTheMocks(t *testing.T) {
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	file := write(t, "a.json", "["+threeSteps("house")+`,{"name":"paint","retryCount":1,"retryDelaySeconds":3600}]`)
	short := write(t, "short.json", `{"a":[{"status":"FAILED","reasonForIncompletion":"no paint"},{"output":{"n":2},"executionTime":1000}]}`)
	whole := write(t, "whole.yaml", "taskRefToMockOutput:\n  a: [{}]\n  b: [{}]\n  c: [{output: {n: 3}}]\n")
	if r := s.want(cli.ExitFailed, "definition", "test", file, "--input", `{"n":1}`); !strings.Contains(r.errs, "waiting for a mock of a") || !strings.Contains(r.out, "SCHEDULED") {
		t.Errorf("without mocks it tells\n%s%s", r.out, r.errs)
	}
	if r := s.want(cli.ExitFailed, "definition", "test", file, "--mocks", short); !strings.Contains(r.errs, "waiting for a mock of b") || !strings.Contains(r.out, "no paint") || !strings.Contains(r.out, `{"n":2}`) {
		t.Errorf("with some mocks it tells\n%s%s", r.out, r.errs)
	}
	if r := s.want(0, "definition", "test", file, "--mocks", whole, "-o", "json"); !strings.Contains(r.out, `"status":"COMPLETED"`) {
		t.Errorf("with all mocks it tells\n%s", r.out)
	}
	bad := write(t, "bad.json", `{"a":[{"status":"BEST"}]}`)
	s.want(cli.ExitUsage, "definition", "test", file, "--mocks", bad)
	s.want(cli.ExitUsage, "definition", "test", file, "--mocks", "/nowhere.json")
	s.want(cli.ExitRefused, "definition", "test", write(t, "wrong.json", `{"name":"x","tasks":[{"type":"NO_SUCH"}]}`))
	if list := s.want(0, "definition", "list").out; strings.Count(list, "\n") != 1 {
		t.Errorf("afterwards there are\n%s", list)
	}
}
