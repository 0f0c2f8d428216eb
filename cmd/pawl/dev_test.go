package main

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// directClient connects directly to the given address, with a new connection for each request.
var directClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: runLimit}

func askDev(t *testing.T, method, url string, header http.Header) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header = header
	res, err := directClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(body)
}

func dialDev(t *testing.T, addrs []string) *pawl.Client {
	t.Helper()
	c, err := pawl.Dial(t.Context(), pawl.WithAddresses(addrs...), cli.DiscardLog)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// startsSeen sums the activity that one node reports.
func startsSeen(t *testing.T, addr string) (starts float64, timed bool) {
	t.Helper()
	res, err := apistub.NewClusterServiceClient(directClient, "http://"+addr).Activity(t.Context(), &apiv1.ActivityRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range res.Samples {
		starts, timed = starts+2*s.Started, timed || s.CommitP50Millis > 0 && s.CommitP99Millis >= s.CommitP50Millis
	}
	return starts, timed
}

func TestKilledLeaderComesBackWhileTheFirstAddressAnswers(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t)
	s, first := shell{t, []string{"PAWL_ADDR=" + addrs[0]}}, addrs[0]
	s.want(0, "definition", "apply", write(t, "a.json", oneStep("kept", "1", "t")))
	id := strings.TrimSpace(s.want(0, "execution", "start", "kept").out)
	for _, addr := range addrs {
		testwait.Until(t, "every node shows the start", func() bool { n, timed := startsSeen(t, addr); return n == 1 && timed })
	}
	own := func() (name string, up bool) {
		var state struct {
			Nodes []struct {
				Name, Address string
				Up            bool
			}
		}
		if _, body := askDev(t, "GET", first+"/dev/state", nil); json.Unmarshal([]byte(body), &state) != nil || len(state.Nodes) != 3 || state.Nodes[0].Address != first {
			t.Fatalf("state: got %s", body)
		}
		return state.Nodes[0].Name, state.Nodes[0].Up
	}
	name, _ := own()
	testwait.Until(t, "the first node leads", func() bool { return strings.Contains(runPawl(t, s.env, "", "cluster", "transfer", name).out, name) })
	if code, body := askDev(t, "POST", first+"/dev/kill-leader", http.Header{"Sec-Fetch-Site": {"cross-site"}}); code != http.StatusForbidden {
		t.Fatalf("a foreign page: got %d %s", code, body)
	}
	testwait.Until(t, "it is killed", func() bool {
		_, body := askDev(t, "POST", first+"/dev/kill-leader", nil)
		return field(t, body, "killed") == name
	})
	if code, body := askDev(t, "POST", addrs[2]+"/dev/kill-leader", nil); code != http.StatusConflict || !strings.Contains(field(t, body, "message"), name) {
		t.Errorf("a second kill: got %d %s", code, body)
	}
	if _, up := own(); up {
		t.Error("the killed node is said to be up")
	}
	testwait.Until(t, "it is missed", func() bool {
		res, err := apistub.NewWorkerServiceClient(directClient, "http://"+first).List(t.Context(), &apiv1.ListWorkersRequest{})
		return err == nil && slices.Contains(res.Unreached, name)
	})
	s.want(0, "execution", "start", "kept")
	testwait.Until(t, "it is back", func() bool { again, up := own(); return up && again == name })
	if code, body := askDev(t, "GET", first+"/api/workflow/"+id, nil); code != http.StatusOK {
		t.Errorf("what it had: got %d %s", code, body)
	}
	testwait.Until(t, "it shows both starts, each once", func() bool { n, _ := startsSeen(t, first); return n == 2 })
}

func TestExampleFailsIsRepairedAndGoesOnAfterARestart(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	args := []string{"--example", "--nodes", "1", "--data", t.TempDir()}
	dev, addrs := startDev(t, args...)
	c, s := dialDev(t, addrs), shell{t, []string{"PAWL_ADDR=" + addrs[0]}}
	one := func(query string) *apiv1.Execution {
		var page *apiv1.ListExecutionsResponse
		testwait.Until(t, "there is one of "+query, func() bool {
			page, _ = c.Executions().List(t.Context(), &apiv1.ListExecutionsRequest{Query: query})
			return len(page.GetExecutions()) == 1
		})
		return page.Executions[0]
	}
	step := func(query string) *apiv1.Task {
		var page *apiv1.ListTasksResponse
		testwait.Until(t, "there is a task of "+query, func() bool {
			page, _ = c.Tasks().List(t.Context(), &apiv1.ListTasksRequest{Query: query})
			return len(page.GetTasks()) > 0
		})
		return page.Tasks[0].Task
	}
	failed := one("status = FAILED AND correlationId = order-1001")
	if !strings.Contains(failed.Reason, "card declined") {
		t.Errorf("reason: got %q", failed.Reason)
	}
	approval := step("taskType = HUMAN")
	if out := s.want(0, "human", "list", "-o", "json").out; !strings.Contains(out, `"nextAssignee":"finance"`) || !strings.Contains(out, "Approve this order") {
		t.Errorf("the approval: got %s, want its form and its chain", out)
	}
	s.want(0, "schedule", "pause", "example_stocktake")
	s.want(0, "policy", "set", "example_carrier", "--concurrency", "7")
	if code, body := askDev(t, "POST", addrs[0]+"/dev/kill-leader", nil); code != http.StatusConflict || !strings.Contains(body, "--nodes 3") {
		t.Errorf("killing the only node: got %d %s", code, body)
	}
	c.Close()
	if dev.end(t); strings.Contains(dev.errs.String(), "example_") {
		t.Errorf("the worker is heard: %s", dev.errs.String())
	}

	_, addrs = startDev(t, args...)
	c, s = dialDev(t, addrs), shell{t, []string{"PAWL_ADDR=" + addrs[0]}}
	if out := s.want(0, "schedule", "list", "-o", "json").out; !strings.Contains(out, `"paused":true`) {
		t.Errorf("the schedule that was paused: got %s", out)
	}
	if out := s.want(0, "policy", "list").out; !strings.Contains(out, "concurrency 7") {
		t.Errorf("the policy that was edited: got %s", out)
	}
	if out := s.want(0, "retention", "list").out; strings.Count(out, "example_") != 7 {
		t.Errorf("rules: got %s, want one for each definition", out)
	}
	s.want(0, "execution", "retry", failed.Id)
	s.want(0, "schedule", "run", "example_stocktake")
	if _, err := c.Tasks().Update(t.Context(), &apiv1.UpdateTaskRequest{TaskId: approval.Id, Status: apiv1.Task_COMPLETED, Output: `{"approved":false}`}); err != nil {
		t.Fatal(err)
	}
	one("status = TERMINATED")
	step("workflowType = example_stocktake AND taskType = example_mail AND status = COMPLETED")
	one("workflowType = example_notice AND status = COMPLETED AND correlationId = order-1001")
	if got := one("workflowType = example_order AND correlationId = order-1001"); got.Status != apiv1.Execution_COMPLETED {
		t.Errorf("after a retry: got %v", got)
	}
	if _, log := askDev(t, "GET", addrs[0]+"/api/tasks/"+step("taskType = example_label AND status = FAILED").Id+"/log", nil); !strings.Contains(log, "503 Service") {
		t.Errorf("log of the attempt that failed: got %s", log)
	}
}
