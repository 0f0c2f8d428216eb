package apps

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// process is a command that runs in its own process group until the test ends.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	exited chan struct{}
}

func start(t *testing.T, c *exec.Cmd, environment ...string) *process {
	output := testlog.File(t, filepath.Base(c.Path))
	c.Env, c.Stdout, c.Stderr = append(c.Environ(), environment...), output, output
	if c.SysProcAttr == nil {
		c.SysProcAttr = &syscall.SysProcAttr{}
	}
	c.SysProcAttr.Setpgid = true
	check(t, c.Start())
	p := &process{t, c, make(chan struct{})}
	stopWatchdog := startWatchdog(t, c.Process.Pid)
	go func() {
		defer close(p.exited)
		defer stopWatchdog()
		_ = c.Wait() // ProcessState has the result.
	}()
	t.Cleanup(func() { p.stop(syscall.SIGKILL) })
	return p
}

// startWatchdog terminates a process group if the test binary exits without its cleanup, as after a timeout or Ctrl-C.
func startWatchdog(t *testing.T, group int) (stop func()) {
	c := exec.Command("sh", "-c", "read line; kill -TERM -"+strconv.Itoa(group))
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	_, err := c.StdinPipe()
	check(t, err)
	check(t, c.Start())
	return func() { _, _ = c.Process.Kill(), c.Wait() } // Wait only reports the signal.
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

func (p *process) stop(signal syscall.Signal) {
	if !p.hasExited() {
		_ = syscall.Kill(-p.cmd.Process.Pid, signal) // It may have just exited.
	}
	testwait.Until(p.t, "the exit of "+p.cmd.Path, p.hasExited)
}

func (p *process) mustSucceed() {
	p.t.Helper()
	testwait.Until(p.t, "the exit of "+p.cmd.Path, p.hasExited)
	if !p.cmd.ProcessState.Success() {
		p.t.Fatalf("%s: %s", p.cmd, p.cmd.ProcessState)
	}
}

// await polls ready, and fails early if the process exits.
func (p *process) await(ready func() error) {
	p.t.Helper()
	testwait.NoError(p.t, p.cmd.String(), func() error {
		if p.hasExited() {
			p.t.Fatalf("%s: %s", p.cmd, p.cmd.ProcessState)
		}
		return ready()
	})
}

// installed returns the path of a command from the Python packages that make has installed.
func installed(t *testing.T, name string) string {
	path, err := filepath.Abs(".venv/bin/" + name)
	check(t, err)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v; run make apps", err)
	}
	return path
}

func startPawl(t *testing.T) (client *pawl.Client, address string) {
	address = freeAddress(t)
	server := start(t, exec.Command(installed(t, "pawl"), "dev", "--nodes", "1", "--listen", address))
	server.await(func() (err error) {
		client, err = pawl.Dial(t.Context(), pawl.WithAddresses(address))
		return err
	})
	t.Cleanup(client.Close)
	_, err := client.Cluster().Status(t.Context(), &apiv1.ClusterStatusRequest{})
	check(t, err)
	return client, address
}

func freeAddress(t *testing.T) string {
	addresses, err := ports.Free(1)
	check(t, err)
	return addresses[0]
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
