package main

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestEveryNodeListsTheWorkersOfAll(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t)
	c, s := dialDev(t, addrs), shell{t, []string{"PAWL_ADDR=" + addrs[0]}}
	s.want(0, "definition", "apply", write(t, "a.json", oneStep("a", "1", "cut")), write(t, "b.json", oneStep("b", "1", "lonely")))
	s.want(0, "execution", "start", "a")
	s.want(0, "execution", "start", "b")
	stream, err := c.Workers().Work(t.Context())
	if err == nil {
		err = stream.Send(&apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "streamer", Queues: []string{"cut"}}, Credit: 3})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = stream.CloseRequest(), stream.CloseResponse() }()
	for i, addr := range addrs {
		askDev(t, "GET", fmt.Sprintf("%s/api/tasks/poll/q%d?workerid=rest", addr, i), nil)
	}
	if _, err := c.Tasks().Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "native", Types: []string{"y", "x"}, TimeoutMillis: 1}); err != nil {
		t.Fatal(err)
	}
	const want = "native [x y] true 0 0\nrest [q0 q1 q2] true 0 0\nstreamer [cut] false 2 1\n"
	for _, addr := range addrs {
		testwait.Until(t, "a node lists\n"+want, func() bool {
			res, _ := apistub.NewWorkerServiceClient(directClient, "http://"+addr).List(t.Context(), &apiv1.ListWorkersRequest{})
			got := ""
			for _, w := range res.GetWorkers() {
				got += fmt.Sprintln(w.Name, w.Queues, w.Polls, w.Free, w.Leased)
			}
			return got == want
		})
	}
	if out := s.want(0, "worker", "list").out; !strings.Contains(out, "streamer") {
		t.Errorf("worker list: got %s", out)
	}
	if out := s.want(0, "top").out; !strings.Contains(out, "streamer") || !strings.Contains(out, "no worker") || strings.Contains(out, "\x1b") || strings.Contains(out, "example_") {
		t.Errorf("top into a pipe: got %s", out)
	}
	var all map[string]map[string]any
	out := s.want(0, "top", "-o", "json").out
	if json.Unmarshal([]byte(out), &all) != nil || all["cluster"]["members"] == nil || all["activity"]["samples"] == nil || all["queues"]["queues"] == nil || all["workers"]["workers"] == nil {
		t.Errorf("top as JSON: got %s", out)
	}
}

func TestCountsAreOfMemoryAndDisk(t *testing.T) {
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	c, ctx := dialDev(t, addrs), t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	round := func(why string) {
		for _, x := range [][2]string{{"a", "FAILED"}, {"b", "FAILED"}, {"b", "FAILED"}, {"b", "COMPLETED"}} {
			check(nil, c.Apply(ctx, fmt.Appendf(nil, `{"name":%q,"version":1,"tasks":[{"name":"t","taskReferenceName":"t","type":"TERMINATE",
				"inputParameters":{"terminationStatus":"${workflow.input.end}","terminationReason":"${workflow.input.why}"}}]}`, x[0])))
			check(c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: x[0], Correlation: why, Input: fmt.Sprintf(`{"end":%q,"why":%q}`, x[1], why)}))
		}
	}
	check(c.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{Seconds: 1}))
	round("early")
	testwait.Until(t, "they have left memory", func() bool {
		st, _ := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		return st.GetHistory().GetExecutions() == 4
	})
	check(c.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{}))
	round("late")
	var a *apiv1.ActivityResponse
	testwait.Until(t, "all failures are counted", func() bool {
		a, _ = c.Cluster().Activity(ctx, &apiv1.ActivityRequest{})
		return len(a.GetFailing()) == 2 && a.Failing[0].Failed == 4 && !a.FailingPartial
	})
	if most, other := a.Failing[0], a.Failing[1]; most.Name != "b" || most.Reason != "late" || other.Name != "a" || other.Failed != 2 {
		t.Errorf("failing: got %v", a.Failing)
	}
	for req, want := range map[*apiv1.ListExecutionsRequest][2]int64{
		{}: {6, 2}, {Status: apiv1.Execution_RUNNING}: {6, 2}, {Definition: "b"}: {4, 2}, {Query: "status = FAILED"}: {6, 0},
		{Query: a.FailingQuery}: {6, 0}, {Query: "startTime > -1h"}: {6, 2}, {Query: "endTime > 2999-01-01"}: {0, 0},
		{Correlation: "early"}: {3, 1}, {Text: "late"}: {3, 1}, {Query: "workflowType = a OR status = COMPLETED"}: {2, 2},
	} {
		req.Tally, req.Limit = true, 1
		page, err := c.Executions().List(ctx, req)
		if check(nil, err); [2]int64{page.Statuses["FAILED"], page.Statuses["COMPLETED"]} != want {
			t.Errorf("%v: got %v, want %v failed and completed", req, page.Statuses, want)
		}
	}
}

func TestTopFitsEverySize(t *testing.T) {
	f := operate.TopFrame{
		Cluster:  &apiv1.ClusterStatusResponse{Members: []*apiv1.Member{{Name: "n", Alive: true}}},
		Activity: &apiv1.ActivityResponse{Samples: []*apiv1.ActivitySample{{}, {Started: 3}}, Failing: []*apiv1.FailingDefinition{{Name: "d", Reason: "one\n\x1b[2Jtwo"}}},
		Queues:   &apiv1.ListQueuesResponse{}, Workers: &apiv1.ListWorkersResponse{},
	}
	for i := range int32(50) {
		f.Queues.Queues = append(f.Queues.Queues, &apiv1.Queue{Name: fmt.Sprint("queue", i), Ready: i})
		f.Workers.Workers = append(f.Workers.Workers, &apiv1.Worker{Name: fmt.Sprint("worker", i), Rate: float64(i)})
	}
	for size := 1; size < 130; size++ {
		lines := f.Lines(size, size)
		for _, line := range lines {
			if len(lines) > size || utf8.RuneCountInString(line) > size || strings.ContainsAny(line, "\n\x1b") {
				t.Fatalf("in %d columns and lines: got %d lines with %q", size, len(lines), line)
			}
		}
	}
	usual := f.Drawing(80, 24)
	for _, want := range []string{"1 of 1 node alive, NO LEADER", "1.5/s", "▁▇", "queue49", "worker49", "and 47 more", "FAILING", "q to quit"} {
		if !strings.Contains(usual, want) {
			t.Errorf("got %q, want %q in it", usual, want)
		}
	}
	if whole := strings.Join(f.Lines(math.MaxInt, math.MaxInt), "\n"); !strings.Contains(whole, "queue0") || !strings.Contains(whole, "worker0") {
		t.Errorf("without a size: got %s", whole)
	}
}
