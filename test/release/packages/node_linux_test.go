package packages

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// scripts is a definition that runs a jq task, waits for a signal, and then runs a JavaScript task.
const scripts = `{"name": "scripts", "version": 1, "schemaVersion": 2, "tasks": [
  {"name": "sum", "taskReferenceName": "sum", "type": "JSON_JQ_TRANSFORM", "inputParameters": {"queryExpression": ".n | add", "n": [20, 1]}},
  {"name": "pause", "taskReferenceName": "pause", "type": "WAIT"},
  {"name": "double", "taskReferenceName": "double", "type": "INLINE", "inputParameters": {"expression": "$.n * 2", "n": "${sum.output.result}"}}],
  "outputParameters": {"answer": "${double.output.result}"}}`

// node is a Pawl server that runs as the child of a wrapper, which is bwrap or strace.
type node struct {
	*fleet.Node // Its process is the wrapper.
	t           *testing.T
	keys        string
}

// newNode reserves the addresses of a node. The CLI reads its credentials from the directory keys.
func newNode(t *testing.T, keys string) *node {
	n := &node{must(fleet.New(t.TempDir(), 1, "lan")).Nodes[0], t, keys}
	t.Cleanup(func() {
		if n.Running() {
			_ = syscall.Kill(-n.PID(), syscall.SIGKILL) // The server would outlive its wrapper.
			n.Kill()
		}
		if t.Failed() {
			t.Log(n.LastLog())
		}
	})
	return n
}

// start runs a command that starts a server, and waits until the server accepts a definition. The command replaces
// all of the fleet's flags, so that the settings of the package or the image apply.
func (n *node) start(command ...string) {
	n.t.Helper()
	n.Program, n.Args = command[0], command[1:]
	check(n.Start())
	definition := filepath.Join(n.t.TempDir(), "scripts.json")
	write(definition, scripts)
	n.await("", "definition", "apply", definition)
}

func (n *node) command(args ...string) []string {
	return slices.Concat([]string{*pawl}, args, []string{"--address", "https://" + n.Client, "--keys", n.keys})
}

// await repeats a CLI command until it succeeds and prints the wanted text, and returns its output.
func (n *node) await(want string, args ...string) (out string) {
	n.t.Helper()
	testwait.NoError(n.t, strings.Join(args, " "), func() (err error) {
		if !n.Running() {
			n.t.Fatal("the node exited")
		}
		if out, err = try(n.command(args...)...); err == nil && !strings.Contains(out, want) {
			return fmt.Errorf("got %s, want %q", out, want)
		}
		return err
	})
	return out
}

// startExecution returns the id of a new execution that has completed its jq task.
func (n *node) startExecution() string {
	n.t.Helper()
	id := run(n.t, n.command("execution", "start", "scripts")...)
	n.await("pause", "execution", "get", id, "--tasks")
	return id
}

// finishExecution lets an execution run its JavaScript task, and checks the result of both scripts.
func (n *node) finishExecution(id string) {
	n.t.Helper()
	run(n.t, n.command("execution", "signal", id, "--ref", "pause")...)
	n.await(`{"answer": 42}`, "execution", "get", id)
}

// serverPID returns the server's process id in the namespace of the test.
func (n *node) serverPID() int {
	n.t.Helper()
	children := childrenOf(n.PID())
	if len(children) != 1 {
		n.t.Fatalf("got the processes %v, want one server", children)
	}
	return children[0]
}

// stop sends SIGTERM to the server, and checks that it exits with 0.
func (n *node) stop() {
	n.t.Helper()
	check(syscall.Kill(n.serverPID(), syscall.SIGTERM))
	ctx, cancel := context.WithTimeout(n.t.Context(), testwait.Timeout)
	defer cancel()
	if code, err := n.Ended(ctx); err != nil || code != 0 {
		n.t.Fatalf("got exit code %d, %v after SIGTERM, want 0", code, err)
	}
}

func childrenOf(parent int) (pids []int) {
	for _, path := range must(filepath.Glob("/proc/[0-9]*/status")) {
		status, _ := os.ReadFile(path) // The process may have exited.
		if strings.Contains(string(status), "\nPPid:\t"+strconv.Itoa(parent)+"\n") {
			pids = append(pids, must(strconv.Atoi(filepath.Base(filepath.Dir(path)))))
		}
	}
	return pids
}
