package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// nodeTimeout bounds the start and the shutdown of a node on a busy machine.
const nodeTimeout = 2 * time.Minute

// scripts is a definition that runs a jq task, waits for a signal, and then runs a JavaScript task.
const scripts = `{"name": "scripts", "version": 1, "schemaVersion": 2, "tasks": [
  {"name": "sum", "taskReferenceName": "sum", "type": "JSON_JQ_TRANSFORM", "inputParameters": {"queryExpression": ".n | add", "n": [20, 1]}},
  {"name": "pause", "taskReferenceName": "pause", "type": "WAIT"},
  {"name": "double", "taskReferenceName": "double", "type": "INLINE", "inputParameters": {"expression": "$.n * 2", "n": "${sum.output.result}"}}],
  "outputParameters": {"answer": "${double.output.result}"}}`

// node is a Pawl server that runs as the child of a wrapper, which is bwrap or strace.
type node struct {
	t             *testing.T
	address, keys string
	wrapper       *exec.Cmd
	exited        chan struct{}
}

// startNode runs a command that starts a server, and waits until the server accepts a definition.
func startNode(t *testing.T, address, keys string, command ...string) *node {
	t.Helper()
	n := &node{t, address, keys, exec.Command(command[0], command[1:]...), make(chan struct{})}
	n.wrapper.Stdout, n.wrapper.Stderr = t.Output(), t.Output()
	n.wrapper.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	check(n.wrapper.Start())
	go func() {
		_ = n.wrapper.Wait() // stop checks the exit code.
		close(n.exited)
	}()
	t.Cleanup(func() {
		select {
		case <-n.exited:
		default:
			_ = syscall.Kill(-n.wrapper.Process.Pid, syscall.SIGKILL)
			<-n.exited
		}
	})
	definition := filepath.Join(t.TempDir(), "scripts.json")
	write(definition, scripts)
	n.await("", "definition", "apply", definition)
	return n
}

func (n *node) command(args ...string) []string {
	return slices.Concat([]string{*pawl}, args, []string{"--address", "https://" + n.address, "--keys", n.keys})
}

// await repeats a CLI command until it succeeds and prints the wanted text, and returns its output.
func (n *node) await(want string, args ...string) string {
	n.t.Helper()
	for deadline := time.After(nodeTimeout); ; {
		out, err := try(n.command(args...)...)
		if err == nil && strings.Contains(out, want) {
			return out
		}
		select {
		case <-n.exited:
			n.t.Fatalf("the node exited: %s", n.wrapper.ProcessState)
		case <-deadline:
			n.t.Fatalf("got %s, %v; want %q", out, err, want)
		case <-time.After(100 * time.Millisecond):
		}
	}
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

// pid returns the server's process id in the namespace of the test.
func (n *node) pid() int {
	n.t.Helper()
	children := childrenOf(n.wrapper.Process.Pid)
	if len(children) != 1 {
		n.t.Fatalf("got the processes %v, want one server", children)
	}
	return children[0]
}

// stop sends SIGTERM to the server, and checks that it exits with 0.
func (n *node) stop() {
	n.t.Helper()
	check(syscall.Kill(n.pid(), syscall.SIGTERM))
	select {
	case <-n.exited:
	case <-time.After(nodeTimeout):
		n.t.Fatal("the node is still running after SIGTERM")
	}
	if !n.wrapper.ProcessState.Success() {
		n.t.Errorf("got %s after SIGTERM, want exit code 0", n.wrapper.ProcessState)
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
