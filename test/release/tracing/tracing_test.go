package tracing

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// externalCaller is the parent of executions that the CLI starts. No program exports it.
var externalCaller = spanKey{"0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"}

func (k spanKey) traceparent(flags string) string {
	return "00-" + k.TraceID + "-" + k.SpanID + "-" + flags
}

func step(name, ref string) string {
	return fmt.Sprintf(`{"name": %q, "taskReferenceName": %q}`, name, ref)
}

// applySteps registers the workflow steps, which runs a step of each program twice, all in parallel.
func (c *cluster) applySteps() {
	var branches, refs []string
	for i, prefix := range slices.Concat(prefixes, prefixes) {
		ref := fmt.Sprint("work", i)
		branches, refs = append(branches, "["+step(prefix+"_work", ref)+"]"), append(refs, `"`+ref+`"`)
	}
	c.apply(`{"name": "steps", "version": 1, "tasks": [
		{"name": "fork", "taskReferenceName": "fork", "type": "FORK_JOIN", "forkTasks": [%s]},
		{"name": "join", "taskReferenceName": "join", "type": "JOIN", "joinOn": [%s]}]}`, strings.Join(branches, ","), strings.Join(refs, ","))
}

// retryAtOnce removes the delay between the attempts of the flaky steps.
func (c *cluster) retryAtOnce() {
	for _, prefix := range prefixes {
		c.apply(`{"name": "%s_flaky", "retryCount": 1, "retryDelaySeconds": 0}`, prefix)
	}
}

const childOfSteps = `{"name": "child", "taskReferenceName": "child", "type": "SUB_WORKFLOW", "subWorkflowParam": {"name": "steps"}}`

// applyTour registers the workflow tour, and returns a function that lists the traceparent headers of its HTTP tasks.
func (c *cluster) applyTour() (headers func() []string) {
	var mu sync.Mutex
	var got []string
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, r.Header.Get("Traceparent"))
	}))
	c.t.Cleanup(service.Close)
	var flaky []string
	for _, prefix := range prefixes {
		flaky = append(flaky, step(prefix+"_flaky", prefix+"_flaky"))
	}
	c.apply(`{"name": "tour", "version": 1, "tasks": [%s,
		{"name": "go", "taskReferenceName": "go", "type": "WAIT", "pawl": {"keepSignals": true}},
		{"name": "call", "taskReferenceName": "call", "type": "HTTP", "inputParameters": {"uri": "%s/private", "method": "POST", "body": "private"}},
		%s]}`, strings.Join(flaky, ","), service.URL, childOfSteps)
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Sorted(slices.Values(got))
	}
}

func (c *cluster) awaitExecutions(query string, n int) (ids []string) {
	c.t.Helper()
	testwait.NoError(c.t, "the executions", func() error {
		if ids = c.list(query); len(ids) != n {
			return fmt.Errorf("got %d executions with %s, want %d", len(ids), query, n)
		}
		return nil
	})
	return ids
}

func TestOneTraceConnectsTheCallerWithWorkersOfEverySDK(t *testing.T) {
	t.Run("http on a secure cluster", func(t *testing.T) {
		c := newCluster(t, 3)
		must(t, c.Secure())
		c.start("http/protobuf", c.receiver.http)
		testTour(t, c)
	})
	t.Run("grpc on an open cluster", func(t *testing.T) {
		c := newCluster(t, 3)
		c.start("grpc", c.receiver.grpc)
		testTour(t, c)
	})
}

func testTour(t *testing.T, c *cluster) {
	c.retryAtOnce()
	c.applySteps()
	headers := c.applyTour()
	callers := c.programs("call", "tour", "steps")
	tours := c.awaitExecutions("workflowType = tour", len(prefixes)) // Their first tasks now wait in a queue.
	workers := c.programs("work")
	for _, p := range callers {
		p.wait()
	}
	stop(workers...)

	x, executions := c.awaitTraces()
	testwait.NoError(c.t, "the spans of the workers", func() error {
		x, _ = index(c.receiver.received())
		return x.checkWorkerSpans(executions)
	})
	must(t, x.checkCallers())
	for _, id := range tours {
		tasks := c.get(id).Tasks
		if _, err := x.one("queue", tasks[0].Id); err != nil || tasks[0].Status != apiv1.Task_FAILED || tasks[1].Retry != 1 {
			t.Errorf("got the tasks %v and the error %v, want a queued attempt that failed, and its retry", tasks[:2], err)
		}
	}
	var want []string
	for _, s := range x.named("task HTTP") {
		want = append(want, s.traceparent("01"))
	}
	if slices.Sort(want); len(want) != len(tours) || !slices.Equal(headers(), want) {
		t.Errorf("the HTTP service received %v, want %v", headers(), want)
	}
	if x.copies != 0 {
		t.Errorf("got %d copies of spans, want none", x.copies)
	}
	t.Logf("%d spans of %d executions", len(x.spans), len(executions))
}

func TestReplaysAndRestartsRepeatNoSpan(t *testing.T) {
	for _, mode := range []string{"work", "replay"} {
		t.Run(mode, func(t *testing.T) {
			c := newCluster(t, 3)
			c.start("http/protobuf", c.receiver.http)
			c.retryAtOnce()
			workers := c.programs(mode)
			var callers []*process
			for _, prefix := range prefixes {
				c.awaitFunctions(prefix)
				callers = append(callers, c.program(prefix, "call", prefix+"_flow", prefix+"_child"))
			}
			for _, p := range callers {
				p.wait()
			}
			stop(workers...)
			c.awaitExport()

			// The nodes replay their logs. The spans of a later execution arrive after any repeated ones.
			c.Stop()
			must(t, c.Start(c.ctx))
			c.run("probe")

			x, executions := c.awaitTraces()
			must(t, x.checkWorkerSpans(executions))
			must(t, x.checkCallers())
			if got, want := len(x.named("user body")), len(prefixes)*(7+2+2); got != want || x.copies != 0 {
				t.Errorf("got %d spans of function bodies and %d copies, want %d and none", got, x.copies, want)
			}
		})
	}
}

// awaitFunctions waits until a program has registered its functions.
func (c *cluster) awaitFunctions(prefix string) {
	for _, name := range []string{prefix + "_flow", prefix + "_child"} {
		testwait.NoError(c.t, "the function "+name, func() error {
			_, err := c.client.Definitions().Get(c.ctx, &apiv1.GetDefinitionRequest{Name: name})
			return err
		})
	}
}

func TestFunctionKeepsItsTraceOnAnotherWorker(t *testing.T) {
	c := newCluster(t, 1)
	c.start("http/protobuf", c.receiver.http)
	c.retryAtOnce()
	workers := c.programs("work")
	var ids []string
	for _, prefix := range prefixes {
		c.awaitFunctions(prefix)
		e, err := definition(prefix+"_flow").Start(c.ctx, c.client, empty{})
		must(t, err)
		ids = append(ids, e.ID)
	}
	for _, id := range ids {
		testwait.Until(c.t, id+" to wait for its signal", func() bool {
			return slices.ContainsFunc(c.get(id).Tasks, func(t *apiv1.Task) bool { return t.Name == "go" })
		})
	}
	stop(workers...)
	workers = c.programs("work")
	for _, id := range ids {
		must(t, definition("").Execution(c.client, id).Signal(c.ctx, "go", nil))
		c.wait(id)
	}
	stop(workers...)
	x, executions := c.awaitTraces()
	must(t, x.checkWorkerSpans(executions))
}

func TestUnsampledCallerCausesNoSpan(t *testing.T) {
	c := newCluster(t, 1)
	c.start("http/protobuf", c.receiver.http)
	c.applySteps()
	workers := c.programs("work")
	id := c.launch([]string{"TRACEPARENT=" + externalCaller.traceparent("00")}, c.Program, "execution", "start", "steps").wait()
	c.wait(id)
	stop(workers...)
	c.run("probe")
	x, _ := c.awaitTraces()
	for _, s := range x.spans {
		if s.kind() == "user" || s.TraceID == externalCaller.TraceID || s.attribute(executionAttribute) == id {
			t.Errorf("got a span of the unsampled execution: %s", s.line)
		}
	}
}

func TestShellCommandsTakePartInATrace(t *testing.T) {
	c := newCluster(t, 1)
	c.start("http/protobuf", c.receiver.http)
	c.apply(`{"name": "shell", "version": 1, "tasks": [%s,
		{"name": "go", "taskReferenceName": "go", "type": "WAIT", "pawl": {"keepSignals": true}}]}`, step("print", "print"))
	caller := []string{"TRACEPARENT=" + externalCaller.traceparent("01"), "TRACESTATE=vendor=1"}
	worker := c.launch([]string{"TRACEPARENT=worker"}, c.Program, "worker", "run", "--type", "print", "--exec",
		`printf '{"context":"%s %s"}' "$TRACEPARENT" "$TRACESTATE"`)
	id := c.launch(caller, c.Program, "execution", "start", "shell", "--input", `{"card": "private"}`).wait()
	c.launch(caller, c.Program, "execution", "signal", id, "--ref", "go").wait()
	c.wait(id)
	stop(worker)

	x, _ := c.awaitTraces()
	start, task, wait := x.named("start shell")[0], x.named("task print")[0], x.named("task WAIT")[0]
	if start.parent() != externalCaller || start.TraceState != "vendor=1" || !slices.Equal(wait.Links, []spanKey{externalCaller}) {
		t.Errorf("the spans do not refer to the caller:\n%s\n%s", start.line, wait.line)
	}
	if got, want := c.get(id).Tasks[0].Output, `{"context":"`+task.traceparent("01")+` vendor=1"}`; got != want {
		t.Errorf("the command printed %s, want %s", got, want)
	}
	if got := c.launch(nil, c.Program, "execution", "get", id).wait(); !strings.Contains(got, traceURL+externalCaller.TraceID) {
		t.Errorf("execution get printed no link to the trace:\n%s", got)
	}
}

func TestSchedulesAndMessagesStartConnectedTraces(t *testing.T) {
	c := newCluster(t, 1)
	c.start("http/protobuf", c.receiver.http)
	c.applySteps()
	c.apply(`{"name": "sender", "version": 1, "tasks": [{"name": "send", "taskReferenceName": "send", "type": "EVENT", "sink": "conductor:sent"}]}`)
	c.apply(`{"name": "on_sent", "event": "conductor:sender:sent", "active": true,
		"actions": [{"action": "start_workflow", "start_workflow": {"name": "steps"}}]}`)
	c.apply(`{"name": "yearly", "cronExpression": "0 0 0 29 2 ?", "startWorkflowRequest": {"name": "sender"}}`)
	workers := c.programs("work")
	scheduled, err := c.client.Schedules().Run(c.ctx, &apiv1.RunScheduleRequest{Name: "yearly"})
	must(t, err)
	handled := c.awaitExecutions("workflowType = steps", 1)[0]
	c.wait(handled)
	c.wait(scheduled.ExecutionId)
	stop(workers...)

	x, executions := c.awaitTraces()
	must(t, x.checkWorkerSpans(executions))
	if sender, receiver := x.named("start sender"), x.named("start steps"); len(sender) != 1 || len(receiver) != 1 || sender[0].TraceID != receiver[0].TraceID {
		t.Errorf("got the spans %v and %v, want one of each in one trace", sender, receiver)
	}
}
