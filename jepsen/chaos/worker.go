package chaos

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/workload"
	"github.com/pawlhq/pawl/platform"
)

// Worker is a process of the user's that works on tasks. It is started again when it ends.
type Worker struct {
	Command string // for the shell
	Talk    io.Writer

	mu  sync.Mutex
	pid int // of its group, 0 while none runs
}

// restartAfter is the time between two runs of a worker that ends by itself.
const restartAfter = time.Second

// keep runs the worker until stop is called, which waits for its end.
func (w *Worker) keep(ctx context.Context, f *fleet.Fleet) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		for ctx.Err() == nil {
			w.run(ctx, f)
			_ = workload.Pause(ctx, restartAfter) // the loop sees that ctx has ended
		}
	}()
	return func() { cancel(); <-over }
}

func (w *Worker) run(ctx context.Context, f *fleet.Fleet) {
	c := platform.Shell(ctx, w.Command)
	c.Stdout, c.Stderr = w.Talk, w.Talk
	c.Env = append(os.Environ(), "PAWL_ADDR="+strings.Join(f.Addresses(), ","), "CONDUCTOR_SERVER_URL=http://"+f.Nodes[0].Front+"/api")
	platform.OwnGroup(c)
	c.Cancel = func() error { return platform.SignalGroup(c.Process.Pid, syscall.SIGKILL) }
	if err := c.Start(); err != nil {
		return // there is no shell; nothing will end, and the run says so
	}
	w.set(c.Process.Pid)
	_ = c.Wait() // it is started again, however it ended
	w.set(0)
}

func (w *Worker) set(pid int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pid = pid
}

// group is its process group, 0 while none runs.
func (w *Worker) group() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pid
}

// workers gives the process groups of all workers that run.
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
		_ = platform.SignalGroup(group, s) // an error says that it has ended
	}
}

// standWithin is how long a signal takes to stop a process.
const standWithin = time.Second

// workersStand says whether all workers are frozen, as the system tells. One that is started
// later in their place is not.
func (r *Run) workersStand(ctx context.Context) bool {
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
