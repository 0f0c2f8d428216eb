package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk"
)

// skippingSandbox is a process of "pawl sandbox --skip-time", as a fixture starts it.
type skippingSandbox struct {
	run.SandboxAddresses
	t      *testing.T
	client *pawl.Client
}

func startSkippingSandbox(t *testing.T) *skippingSandbox {
	c := exec.Command(program(t), "sandbox", "--skip-time")
	var errs strings.Builder
	c.Stderr = &errs
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr, c.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(in.Close(), c.Wait()); err != nil || errs.Len() > 0 {
			t.Errorf("after its input closed, the sandbox ended with %v\n%s", err, errs.String())
		}
	})
	s := &skippingSandbox{t: t}
	line, err := bufio.NewReader(out).ReadBytes('\n')
	if err := errors.Join(err, json.Unmarshal(line, &s.SandboxAddresses)); err != nil {
		t.Fatalf("the sandbox printed %q: %v", line, err)
	}
	if s.client, err = pawl.Dial(t.Context(), pawl.WithAddresses(strings.Split(s.Addr, ",")...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.client.Close)
	return s
}

// post checks that the response has the status, and contains the text.
func (s *skippingSandbox) post(path string, status int, text string) {
	s.t.Helper()
	var body json.RawMessage
	if got := askFaults(s.t, http.MethodPost, s.Control+path, &body); got != status || !strings.Contains(string(body), text) {
		s.t.Fatalf("POST %s: got %d %s, want %d and %q", path, got, body, status, text)
	}
}

// work runs a worker, and returns a channel that is closed when the worker has stopped.
func (s *skippingSandbox) work(w *pawl.Worker, ds ...pawl.Declaration) <-chan struct{} {
	w.Add(ds...)
	stopped := make(chan struct{})
	go func() { _ = w.Run(s.t.Context()); close(stopped) }() // The test checks the executions.
	s.t.Cleanup(func() { <-stopped })
	return stopped
}

func TestSandboxSkipsTimeForAFixture(t *testing.T) {
	seed.SkipIfShort(t)
	renew := pawl.NewStep("renew", func(context.Context, string) (string, error) { return "renewed", nil })
	trial := pawl.NewFunction("trial", func(c *pawl.Context, in string) (string, error) {
		if in == "bug" {
			panic("no plan")
		}
		_ = pawl.Sleep(c, 30*24*time.Hour)
		plan, _ := pawl.WaitFor[string](c, "plan")
		_ = pawl.Sleep(c, time.Hour)
		return renew.Call(c, plan)
	})
	s := startSkippingSandbox(t)
	run, err := trial.Start(t.Context(), s.client, "")
	if err != nil {
		t.Fatal(err)
	}
	s.post("/skip?by=1h&timeout=500ms", http.StatusGatewayTimeout, "no worker takes the ready tasks of queue trial.v1")
	s.post("/skip?by=1m&force=true", http.StatusOK, "time")
	var first *pawl.Worker
	first = pawl.NewWorker(s.client, pawl.WithName("first"), pawl.WithKeepTime(0), pawl.WithStepHook(func(pawl.Attempt, error) { first.Kill() }))
	crashed := s.work(first, trial, renew)
	s.post("/skip?by=240h", http.StatusOK, "time")
	s.post("/failover", http.StatusOK, `"killed":["n`)
	s.post("/skip?until=idle", http.StatusOK, "time")
	var state struct {
		fleet.State
		Time time.Time
	}
	askFaults(t, http.MethodGet, s.Control, &state)
	if skipped := time.Until(state.Time).Round(time.Hour); skipped != 720*time.Hour || state.Leader == "" || len(state.Nodes) != 3 {
		t.Errorf("got %+v, %v ahead; want three nodes, 720h ahead", state, skipped)
	}
	s.post("/skip?execution="+run.ID, http.StatusConflict, `"blocked"`)

	s.post("/kill?node=all", http.StatusOK, `["n1","n2","n3"]`)
	s.post("/start?node=all", http.StatusOK, `["n1","n2","n3"]`)
	if err := run.Signal(t.Context(), "plan", "gold"); err != nil {
		t.Fatal(err)
	}
	s.post("/skip?by=0s", http.StatusOK, "time")
	s.post("/skip?by=1h&force=true", http.StatusOK, "time")
	select {
	case <-crashed:
	case <-time.After(10 * time.Second):
		t.Fatal("the step did not run")
	}
	s.post("/crashed?worker=first/", http.StatusOK, "{}")
	s.work(pawl.NewWorker(s.client, pawl.WithKeepTime(0)), trial, renew)
	s.post("/skip?timeout=8s&execution="+run.ID, http.StatusOK, `"status":"COMPLETED"`)

	if run, err = trial.Start(t.Context(), s.client, "bug"); err != nil {
		t.Fatal(err)
	}
	s.post("/skip?execution="+run.ID, http.StatusConflict, "no plan")
	s.post("/skip?until=idle", http.StatusOK, "time") // although the retries of the stall never end
	s.post("/skip?execution="+run.ID, http.StatusConflict, `"stalled"`)
	for path, text := range map[string]string{
		"/skip": "exactly one", "/skip?by=3d": "not a duration", "/skip?by=-1s": "not a duration", "/skip?until=noon": "use idle",
		"/skip?by=1s&execution=x": "exactly one", "/skip?for=1s": "unknown parameter", "/skip?until=idle&force=true": "needs by",
		"/crashed": "worker:", "/kill?node=n4": "not known",
	} {
		s.post(path, http.StatusBadRequest, text)
	}
	s.post("/skip?execution=nobody", http.StatusNotFound, "no such execution")
}

func TestSkippingSandboxRunsACommand(t *testing.T) {
	r := runPawl(t, nil, "", "sandbox", "--skip-time", "--nodes", "1", "--", program(t), "cluster", "status", "-o", "json")
	if r.code != 0 || !strings.Contains(r.out, `"leader"`) {
		t.Errorf("exit code %d\n%s%s", r.code, r.out, r.errs)
	}
	if r := runPawl(t, nil, "", "sandbox", "--skip-time", "--secure"); r.code != cli.ExitUsage {
		t.Errorf("with --secure: exit code %d, want %d\n%s", r.code, cli.ExitUsage, r.errs)
	}
}
