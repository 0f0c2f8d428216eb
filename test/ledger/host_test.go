//go:build unix

package ledger_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
)

// host is an interpreter process that starts and stops workers on request. Each scenario uses its own domain, so its
// deployments affect no other scenario.
type host struct {
	commands io.Writer
	// pending maps a domain to a channel that is closed when the process acknowledges its deployment.
	pending sync.Map
}

// hostedWorker describes one worker. Serves is "inbox", "account" or a release of the entity purse.
type hostedWorker struct {
	Serves string `json:"serves"`
	Eager  bool   `json:"eager"`
}

func (r *round) startHost() {
	cmd := r.newProcess(testlog.File(r.t, "host"), "LEDGER_HOST=true")
	commands, err := cmd.StdinPipe()
	check(r.t, err)
	replies, writer, err := os.Pipe()
	check(r.t, err)
	defer writer.Close()
	var reader sync.WaitGroup
	r.t.Cleanup(func() { replies.Close(); reader.Wait() })
	cmd.ExtraFiles = []*os.File{writer}
	check(r.t, cmd.Start())
	r.workers, r.host = append(r.workers, cmd), &host{commands: commands}
	reader.Go(func() {
		for lines := bufio.NewScanner(replies); lines.Scan(); {
			if done, ok := r.host.pending.LoadAndDelete(lines.Text()); ok {
				close(done.(chan struct{}))
			}
		}
	})
}

// deploy replaces the workers of a domain. It returns when the old workers have stopped.
func (h *host) deploy(domain string, workers ...hostedWorker) error {
	done := make(chan struct{})
	h.pending.Store(domain, done)
	if _, err := fmt.Fprintln(h.commands, encode(object{"domain": domain, "workers": workers})); err != nil {
		return fmt.Errorf("deploy %v: %w", workers, err)
	}
	select {
	case <-done:
		return nil
	case <-time.After(testwait.Timeout):
		return fmt.Errorf("deploy %v: the old workers have not stopped", workers)
	}
}
