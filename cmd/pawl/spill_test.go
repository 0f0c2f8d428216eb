package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// The executions hold 1.35 GB of payloads, and the node has a heap limit of 512 MiB.
func TestNodeHoldsMoreOpenDataThanItsHeapLimit(t *testing.T) {
	if os.Getenv("SPILL_TEST") == "" {
		t.Skip("make spill-test runs this test")
	}
	const executions, payload, heap = 50_000, 3900, 512 << 20
	t.Setenv("GOMEMLIMIT", fmt.Sprint(heap))
	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	n := &measuredNode{Node: f.Nodes[0], t: t, api: f.URL(f.Nodes[0].Client) + "/api", limit: heap / 3 * 4,
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: spillClients}}}
	start := func() {
		if err := f.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	start()
	steps := ""
	for i := range 5 { // With the input and the variable, an execution has seven copies of the payload.
		steps += fmt.Sprintf(`{"name":"s","taskReferenceName":"s%d","type":"SET_VARIABLE","inputParameters":{"p":"${workflow.input.p}"}},`, i)
	}
	n.request("POST", "/metadata/workflow", `{"name":"idle","version":1,"schemaVersion":2,"ownerEmail":"a@example.com",
	 "tasks":[`+steps+`{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	ids := make([]string, executions)
	input := func(i int) string { return fmt.Sprintf(`{"p":"%0*d"}`, payload, i) }
	n.measure("starts", func() {
		n.each(executions, func(i int) { ids[i] = n.request("POST", "/workflow/idle", input(i)) })
	})
	n.Kill()
	n.measure("restart", start)
	n.Kill()
	file := filepath.Join(t.TempDir(), "backup.pawl")
	n.command("node", "recover", "--data", n.Dir, file)
	if err := os.RemoveAll(n.Dir); err != nil {
		t.Fatal(err)
	}
	n.command("backup", "restore", file, "--data", n.Dir)
	n.measure("start from the backup", start)
	n.measure("completion", func() {
		n.each(executions, func(i int) {
			n.request("POST", "/tasks/"+ids[i]+"/w/COMPLETED", `{}`)
			testwait.Until(t, "the execution has completed with its input", func() bool {
				got := n.request("GET", "/workflow/"+ids[i]+"?includeTasks=false", "")
				return strings.Contains(got, `"status":"COMPLETED"`) && strings.Contains(got, input(i))
			})
		})
	})
}

const spillClients = 32

// measuredNode is a node whose resident memory must stay below the size of a container with its heap limit.
type measuredNode struct {
	*fleet.Node
	t      *testing.T
	client *http.Client
	api    string
	limit  int64
}

// command runs an offline command, which must stay within the node's limit too.
func (n *measuredNode) command(args ...string) {
	c := exec.CommandContext(n.t.Context(), n.Program, args...)
	c.Stderr = n.t.Output()
	if err := c.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.measureWith(args[1], func() (kib int64) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Process.Pid)) // empty after the exit
		_, value, _ := strings.Cut(string(status), "VmHWM:")
		_, _ = fmt.Sscan(value, &kib)
		return kib << 10
	}, func() {
		if err := c.Wait(); err != nil {
			n.t.Fatal(err)
		}
	})
}

func (n *measuredNode) measure(phase string, run func()) { n.measureWith(phase, n.Memory, run) }

func (n *measuredNode) measureWith(phase string, memory func() int64, run func()) {
	done, peak := make(chan struct{}), make(chan int64, 1)
	go func() {
		for most := int64(0); ; most = max(most, memory()) {
			select {
			case <-time.After(20 * time.Millisecond):
			case <-done:
				peak <- most
				return
			}
		}
	}()
	func() { defer close(done); run() }()
	got := <-peak
	if n.t.Logf("%s: at most %d MiB", phase, got>>20); got == 0 || got > n.limit {
		n.t.Errorf("%s: got %d MiB of resident memory, want at most %d", phase, got>>20, n.limit>>20)
	}
}

func (n *measuredNode) each(count int, do func(i int)) {
	var wg sync.WaitGroup
	for first := range spillClients {
		wg.Go(func() {
			for i := first; i < count && !n.t.Failed(); i += spillClients {
				do(i)
			}
		})
	}
	wg.Wait()
}

// request returns the body of the response. It repeats a request that admission control has refused.
func (n *measuredNode) request(method, path, body string) (response string) {
	testwait.Until(n.t, "the node admits the request", func() bool {
		req, _ := http.NewRequestWithContext(n.t.Context(), method, n.api+path, strings.NewReader(body))
		req.Header.Set("Content-Type", "application/json")
		res, err := n.client.Do(req)
		if err != nil {
			n.t.Error(err)
			return true
		}
		defer res.Body.Close()
		data, err := io.ReadAll(res.Body)
		if res.StatusCode == http.StatusTooManyRequests {
			return false
		}
		if response = string(data); err != nil || res.StatusCode >= 300 {
			n.t.Errorf("%s %s: got %s, %v: %s", method, path, res.Status, err, data)
		}
		return true
	})
	return response
}
