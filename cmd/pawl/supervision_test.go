package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk"
)

// supervisedFleet returns secure servers with auto-join and JSON logs. Nothing runs yet.
func supervisedFleet(t *testing.T, n int, flags ...string) (*fleet.Fleet, context.Context) {
	t.Helper()
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	t.Cleanup(cancel)
	f, err := fleet.New(testlog.Dir(t), n, "lan")
	if err == nil {
		t.Cleanup(f.Stop)
		err = f.Secure()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range f.Nodes {
		p.Args = slices.Concat(p.Args, []string{"--auto-join", "--log-format", "json", "--log-level", "debug"}, flags)
	}
	return f, ctx
}

// wantJSONLog checks that every line is a JSON log record, and that the texts occur.
func wantJSONLog(t *testing.T, log string, texts ...string) {
	t.Helper()
	for line := range strings.Lines(log) {
		var record struct{ Time, Level, Msg string }
		if err := json.Unmarshal([]byte(line), &record); err != nil || record.Time == "" || record.Level == "" || record.Msg == "" {
			t.Fatalf("got the line %q, want a JSON log record: %v", line, err)
		}
	}
	for _, text := range texts {
		if !strings.Contains(log, text) {
			t.Errorf("the log lacks %q", text)
		}
	}
}

func logOf(t *testing.T, p *fleet.Node) string {
	t.Helper()
	b, err := os.ReadFile(p.Dir + ".log")
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestSupervisedServersReplaceALostDiskAndResize(t *testing.T) {
	f, ctx := supervisedFleet(t, 3, "--gossip=true")
	all, first, last := strings.Join(f.Addresses(), ","), f.Nodes[0], f.Nodes[2]
	root, anonymous := shell{t, []string{"PAWL_ADDR=" + all, "PAWL_KEYS=" + f.Keys}}, shell{t, []string{"PAWL_ADDR=" + all}}
	metrics, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes[1].Args = append(f.Nodes[1].Args, "--metrics-listen", metrics[0]) // a removed node opens its ports again
	noKeys := t.TempDir()
	anonymous.says(0, "no cluster is running", "cluster", "resize", "3", "--if-running", "--keys", noKeys, "--timeout", "300ms")
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	anonymous.says(0, "is live", "ready", "--live", "--wait", "25s", "--address", first.Client)
	anonymous.says(1, "is not ready: cluster: see its log", "ready", "--address", f.URL(first.Client))
	root.says(0, "no cluster is running", "cluster", "resize", "3", "--if-running", "--timeout", "300ms")
	up(t, ctx, f, f.Nodes[1:]...)
	anonymous.says(0, last.Client+" is ready", "ready", "--wait", "25s")
	root.want(0, "env", "put", "KEPT", "before")
	anonymous.says(cli.ExitUsage, "a node is running", "cluster", "resize", "3", "--if-running", "--keys", noKeys)

	first.Kill()
	if err := os.RemoveAll(first.Dir); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "a refusal while the first node is down", func() bool {
		r := runPawl(t, root.env, "", "cluster", "resize", "3", "--require-voters", "--if-running")
		return r.code == cli.ExitRefused && strings.Contains(r.errs, "is unreachable")
	})
	up(t, ctx, f, first)

	testwait.Until(t, "a dry run of the resize", func() bool { // it needs a health report from the new node
		return strings.Contains(runPawl(t, root.env, "", "cluster", "resize", "1", "--dry-run").out, "would set the cluster size to 1")
	})
	root.says(0, `"removed"`, "cluster", "resize", "1", "-o", "json")
	root.says(0, "size 1", "cluster", "status")
	waits := func() bool { return strings.Contains(logOf(t, last), "the cluster size is 1") }
	testwait.Until(t, "the removed node to wait", waits)
	last.Kill()
	if err := last.Start(); err != nil {
		t.Fatal(err)
	}
	anonymous.says(0, "is live", "ready", "--live", "--wait", "25s")
	anonymous.says(1, last.Client+" is not ready", "ready")

	root.says(0, "the cluster size is 3", "cluster", "resize", "3")
	anonymous.want(0, "ready", "--wait", "25s")
	root.says(0, "before", "env", "list", "--address", last.Client)
	root.says(0, "cluster.resize", "audit", "list")
	if _, err := os.Stat(filepath.Join(last.Dir, "before-rejoin", "identity")); err != nil {
		t.Errorf("the old data was not kept: %v", err)
	}
	f.Stop()
	wantJSONLog(t, logOf(t, first), "joined a cluster", "raft", "gossip")
	wantJSONLog(t, logOf(t, last), "this node was removed", "joins as a new member")
	for _, p := range f.Nodes {
		if strings.Contains(logOf(t, p), `"level":"ERROR","msg":"peer"`) {
			t.Errorf("%s logged a routine removal as an error", p.Name)
		}
	}
}

func TestDrainingServerKeepsServingUntilASecondSignal(t *testing.T) {
	f, ctx := supervisedFleet(t, 3, "--drain", "10m")
	up(t, ctx, f)
	c, err := pawl.Dial(ctx, f.ClientOptions()...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	completed, stop := runExecutions(t, ctx, c)
	defer stop()
	progress := func() {
		target := completed.Load() + 5
		testwait.Until(t, "completed executions", func() bool { return completed.Load() >= target || t.Failed() })
	}
	leader, err := f.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	progress()
	leader.Signal(syscall.SIGTERM)
	testwait.Until(t, "readiness to fail", func() bool { code, _ := asked(t, ctx, "http://"+leader.Client+"/readyz"); return code != http.StatusOK })
	shell{t, nil}.says(1, "failed checks: serving", "ready", "--address", leader.Client)
	progress()
	testwait.Until(t, "a read from the draining node", func() bool { // a read can fail during an election
		res, err := f.HTTPClient().Get(f.URL(leader.Client) + "/api/metadata/workflow/step")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	leader.Signal(syscall.SIGTERM)
	if code, err := leader.Ended(ctx); code != 0 || err != nil {
		t.Errorf("got exit code %d and %v after the second signal, want 0", code, err)
	}
	progress()
}

// runExecutions runs a worker and one execution after another until stop is called. Any failed call fails the test.
func runExecutions(t *testing.T, ctx context.Context, c *pawl.Client) (completed *atomic.Int64, stop func()) {
	t.Helper()
	if err := c.Apply(ctx, []byte(oneStep("step", "1", "echo"))); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	completed = new(atomic.Int64)
	var running sync.WaitGroup
	w := pawl.NewWorker(c)
	pawl.Handle(w, "echo", func(context.Context, *pawl.Task[struct{}]) (struct{}, error) { return struct{}{}, nil })
	running.Go(func() {
		if err := w.Run(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("the worker stopped: %v", err)
		}
	})
	running.Go(func() {
		for {
			run, err := pawl.Definition[struct{}, struct{}]{Name: "step"}.Start(ctx, c, struct{}{})
			if err == nil {
				_, err = run.Wait(ctx)
			}
			if err != nil {
				if ctx.Err() == nil {
					t.Errorf("execution %d: %v", completed.Load(), err)
				}
				return
			}
			completed.Add(1)
		}
	})
	return completed, func() { cancel(); running.Wait() }
}

func TestServerReportsStartupErrorsAsJSON(t *testing.T) {
	addrs, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	base := []string{"server", "--listen", addrs[0], "--peer-listen", addrs[1], "--expect", "1"}
	keys := "PAWL_CLUSTER_KEY=" + keyring.NewKey().Encode()
	for _, c := range []struct {
		env, flags, want string
		code             int
	}{
		{"PAWL_LOG_FORMAT=json", "--auto-join", "needs a cluster key", 64},
		{keys, "--log-format=json --auto-join --join 127.0.0.1:1", "must list this node's peer address", 64},
		{keys, "--log-format json --drain 1h", "not a duration between", 64},
		{keys, "--unknown --log-format json", "unknown flag", cli.ExitUsage},
		{"PAWL_CONFIG=" + write(t, "pawl.yaml", "log_format: json"), "--peer-listen " + addrs[0], "address already in use", 71},
	} {
		r := runPawl(t, []string{c.env}, "", append(slices.Clone(base), strings.Fields(c.flags)...)...)
		if r.code != c.code {
			t.Errorf("%s: got exit code %d, want %d: %s", c.flags, r.code, c.code, r.errs)
		}
		wantJSONLog(t, r.errs, c.want, fmt.Sprint(`"code":`, c.code))
	}
}
