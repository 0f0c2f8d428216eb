package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// command returns a command that runs in its own process group.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	platform.OwnGroup(cmd) // Only the driver receives ^C. It then stops the other processes.
	return cmd
}

// output runs cmd and returns its standard output. An error includes the end of its standard error.
func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w\n%s", cmd.Path, err, tail(string(exit.Stderr)))
	}
	return strings.TrimSpace(string(out)), err
}

func tail(log string) string {
	const maxBytes = 2000
	return strings.TrimSpace(log[max(0, len(log)-maxBytes):])
}

// servers owns the server processes of one measurement, and their temporary directory.
type servers struct {
	dir   string
	nodes []*fleet.Node // Pawl's nodes

	peer   *exec.Cmd // PostgreSQL or Restate; nil if neither has started
	log    string
	exited chan struct{}
}

func newServers() (*servers, error) {
	dir, err := os.MkdirTemp("", "pawl-peers-")
	return &servers{dir: dir}, err
}

// start starts the peer's server. close calls cmd.Cancel to stop it.
func (s *servers) start(name string, cmd *exec.Cmd) error {
	log, err := os.Create(filepath.Join(s.dir, name+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	s.peer, s.log, s.exited = cmd, log.Name(), make(chan struct{})
	go func() {
		_ = cmd.Wait() // The log has the reason.
		close(s.exited)
	}()
	return nil
}

// await polls ready until it returns true. It fails as soon as the peer's server exits.
func (s *servers) await(ctx context.Context, ready func() bool) error {
	for !ready() {
		select {
		case <-s.exited:
			return fmt.Errorf("%s exited: %s", s.peer.Path, s.peer.ProcessState)
		case <-ctx.Done():
			return fmt.Errorf("wait for the server: %w", ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}

// close stops the servers and deletes their data. If the measurement failed, it adds their logs to the failure.
func (s *servers) close(failure error) error {
	for _, n := range s.nodes {
		if n.Kill(); failure != nil {
			failure = fmt.Errorf("%w\n%s: %s", failure, n.Name, n.LastLog())
		}
	}
	if s.peer != nil {
		_ = s.peer.Cancel() // An error means that the process has already exited.
		<-s.exited
		if log, _ := os.ReadFile(s.log); failure != nil && len(log) > 0 {
			failure = fmt.Errorf("%w\n%s: %s", failure, filepath.Base(s.log), tail(string(log)))
		}
	}
	return errors.Join(failure, os.RemoveAll(s.dir))
}
