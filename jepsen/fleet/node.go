package fleet

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/testlog"
)

// Node is one server of a fleet.
type Node struct {
	Name         string
	Client, Peer string // addresses that it listens on
	Front        string // where clients reach it: Client, unless there is a wire between
	Debug        string // address of profiles
	Dir          string // its data; the log of its process is beside it
	// Program is what its process runs, and Args what that is started with. They may be changed
	// while it does not run.
	Program string
	Args    []string

	fleet *Fleet

	mu   sync.Mutex
	cmd  *exec.Cmd
	done chan struct{} // closed when cmd has ended
}

// StopWithin is how long a process may take to end before it is killed.
const StopWithin = 10 * time.Second

// Start starts the node's process, which does not run, and does not wait for it to serve.
func (p *Node) Start() error {
	log, err := testlog.Open(p.Dir + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(p.Program, p.Args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(p.fleet.Environment(), p.fleet.NodeVariables...), log, log
	platform.OwnGroup(cmd) // ^C is for the parent alone
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	if err := os.WriteFile(p.Dir+pidSuffix, fmt.Append(nil, cmd.Process.Pid), 0o600); err != nil {
		_ = cmd.Process.Kill() // nobody would find it
		return err
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // how it ended is in its log
		close(done)
	}()
	p.mu.Lock()
	p.cmd, p.done = cmd, done
	p.mu.Unlock()
	return nil
}

// process gives the process that was started last, nil if there was none, and what is closed
// when it has ended.
func (p *Node) process() (*exec.Cmd, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cmd, p.done
}

// Kill ends the process with SIGKILL, as a power cut would, and waits until it is gone.
// It reports whether that is what ended it.
func (p *Node) Kill() bool {
	cmd, done := p.process()
	if cmd == nil {
		return false
	}
	_ = cmd.Process.Kill() // an error says that it has ended
	<-done
	how, ok := cmd.ProcessState.Sys().(syscall.WaitStatus)
	return ok && how.Signaled() && how.Signal() == syscall.SIGKILL
}

// Stop asks the process to end, kills it when it does not, and gives its exit code, -1
// when it was killed or never ran.
func (p *Node) Stop() int {
	cmd, done := p.process()
	if cmd == nil {
		return -1
	}
	_ = cmd.Process.Signal(syscall.SIGTERM) // an error says that it has ended
	select {
	case <-done:
	case <-time.After(StopWithin):
		p.Kill()
	}
	return cmd.ProcessState.ExitCode()
}

// Ended waits until the process ends by itself, and gives its exit code.
func (p *Node) Ended(ctx context.Context) (int, error) {
	cmd, done := p.process()
	select {
	case <-done:
		return cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%s is still running: %w: %s", p.Name, ctx.Err(), p.LastLog())
	}
}

// Signal sends a signal to the process, if it runs.
func (p *Node) Signal(s os.Signal) {
	if cmd, _ := p.process(); cmd != nil {
		_ = cmd.Process.Signal(s) // an error says that it has ended
	}
}

// PID is the id of the process that was started last, 0 if there was none.
func (p *Node) PID() int {
	if cmd, _ := p.process(); cmd != nil {
		return cmd.Process.Pid
	}
	return 0
}

// Running says whether the process was started and has not ended.
func (p *Node) Running() bool {
	cmd, done := p.process()
	if cmd == nil {
		return false
	}
	select {
	case <-done:
		return false
	default:
		return true
	}
}

// Crashed says whether the process ended by itself: nobody killed it.
func (p *Node) Crashed() bool { return p.PID() != 0 && !p.Running() && !p.Kill() }

// Ready waits until the node serves, or says from its log why it does not.
func (p *Node) Ready(ctx context.Context) error {
	_, done := p.process()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		if Responds(ctx, "http://"+p.Client+"/readyz") {
			return nil
		}
		select {
		case <-done:
			return fmt.Errorf("%s exited: %s", p.Name, p.LastLog())
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w: %s", p.Name, ctx.Err(), p.LastLog())
		case <-tick.C:
		}
	}
}

// Responds reports whether a GET request for url returns status 200.
func Responds(ctx context.Context, url string) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, res.Body) // This lets the client reuse the connection.
	return res.StatusCode == http.StatusOK
}

// LastLog is the end of what the node's processes have logged.
func (p *Node) LastLog() string { return testlog.Tail(p.Dir + ".log") }
