package releases

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// host is the process that runs the workers of all scenarios. It is safe for concurrent use.
type host struct {
	exited  chan struct{}
	workers atomic.Int64

	mu       sync.Mutex
	commands *json.Encoder
}

// hostCommand starts a worker. If Release is nil, it stops the worker gracefully instead.
type hostCommand struct {
	Worker  string   `json:"worker"`
	Address string   `json:"address"`
	Build   string   `json:"build"`
	Bank    string   `json:"bank"`
	Release *release `json:"release,omitempty"`
}

// startHost starts a process that is killed when the test ends.
func startHost(t *testing.T, command []string) *host {
	cmd, log := exec.CommandContext(t.Context(), command[0], command[1:]...), testlog.File(t, "host")
	cmd.Env, cmd.Stdout, cmd.Stderr = new(fleet.Fleet).Environment(), log, log
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	h := &host{exited: make(chan struct{}), commands: json.NewEncoder(stdin)}
	go func() {
		defer close(h.exited)
		fmt.Fprintln(log, "the host has exited:", cmd.Wait())
	}()
	t.Cleanup(func() { <-h.exited })
	return h
}

// newWorkerName returns a name that is not a prefix of any other, because an SDK may append a suffix.
func (h *host) newWorkerName() string { return fmt.Sprintf("worker%d/", h.workers.Add(1)) }

func (h *host) send(c hostCommand) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.commands.Encode(c)
}

func (h *host) hasExited() bool {
	select {
	case <-h.exited:
		return true
	default:
		return false
	}
}
