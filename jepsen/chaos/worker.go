package chaos

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// Worker is a user-supplied process that works on tasks. It is restarted when it exits.
type Worker struct {
	Command string // a shell command
	Talk    io.Writer

	mu  sync.Mutex
	pid int // process group id; 0 while the worker is not running
}

// restartAfter is the delay before a worker that has exited is restarted.
const restartAfter = time.Second

// workerEnvironment returns the addresses and the credentials for a worker of either SDK.
func (r *Run) workerEnvironment() []string {
	f := r.Fleet
	variables := append(r.admin.Environment(), "PAWL_ADDR="+strings.Join(f.Addresses(), ","), "CONDUCTOR_SERVER_URL="+f.URL(f.Nodes[0].Front)+"/api")
	if id, secret, ok := access.SplitToken(r.admin.Token); ok {
		variables = append(variables, "CONDUCTOR_AUTH_KEY="+id, "CONDUCTOR_AUTH_SECRET="+secret)
	}
	return variables
}

// keep runs the worker until stop is called. The stop function waits for the worker to exit.
func (w *Worker) keep(ctx context.Context, environment []string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		for ctx.Err() == nil {
			w.run(ctx, environment)
			_ = workload.Pause(ctx, restartAfter) // the loop sees that ctx has ended
		}
	}()
	return func() { cancel(); <-over }
}

func (w *Worker) run(ctx context.Context, environment []string) {
	c := platform.Shell(ctx, w.Command)
	c.Stdout, c.Stderr = w.Talk, w.Talk
	c.Env = environment
	platform.OwnGroup(c)
	c.Cancel = func() error { return platform.SignalGroup(c.Process.Pid, syscall.SIGKILL) }
	if err := c.Start(); err != nil {
		return // there is no shell; the run reports the unfinished executions
	}
	w.set(c.Process.Pid)
	_ = c.Wait() // the worker is restarted after any exit
	w.set(0)
}

func (w *Worker) set(pid int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pid = pid
}

// group returns the worker's process group id, or 0 if it is not running.
func (w *Worker) group() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pid
}

// workers returns the process groups of all running workers.
func (r *Run) workers() []int {
	var out []int
	if r.Orders != nil {
		out = append(out, r.Orders.Working())
	}
	if r.Worker != nil {
		out = append(out, r.Worker.group())
	}
	return slices.DeleteFunc(out, func(group int) bool { return group == 0 })
}

func (r *Run) signalWorkers(s syscall.Signal) {
	for _, group := range r.workers() {
		_ = platform.SignalGroup(group, s) // an error means that the worker has exited
	}
}

// standWithin is the timeout for a signal to stop a process.
const standWithin = time.Second

// workersFrozen reports whether the operating system shows all workers as stopped. A replacement worker that starts
// after the signal is not stopped.
func (r *Run) workersFrozen(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, standWithin)
	defer cancel()
	for workload.Pause(ctx, 5*time.Millisecond) == nil {
		groups := r.workers()
		if len(groups) > 0 && !slices.ContainsFunc(groups, func(group int) bool { return !fleet.Frozen(group) }) {
			return true
		}
	}
	return false
}
