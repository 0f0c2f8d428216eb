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
	peers []peerProcess // PostgreSQL, or Restate's nodes

	// verify checks that the cluster still has its initial configuration. It may be nil.
	verify func(context.Context) error
}

type peerProcess struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

func newServers() (*servers, error) {
	dir, err := os.MkdirTemp("", "pawl-peers-")
	return &servers{dir: dir}, err
}

// start starts a server process of a peer. close calls cmd.Cancel to stop it.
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
	p := peerProcess{cmd, log.Name(), make(chan struct{})}
	s.peers = append(s.peers, p)
	go func() {
		_ = cmd.Wait() // The log has the reason.
		close(p.exited)
	}()
	return nil
}

// await polls ready until it returns nil. It fails as soon as a peer's server exits.
// After a timeout, the error includes the reason why the servers were not ready.
func (s *servers) await(ctx context.Context, ready func() error) error {
	var reason error
	for {
		err := ready()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("wait for the servers: %w", errors.Join(ctx.Err(), reason))
		}
		reason = err
		if err := s.checkRunning(); err != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// checkRunning returns an error if a peer's server has exited.
func (s *servers) checkRunning() error {
	for _, p := range s.peers {
		select {
		case <-p.exited:
			return fmt.Errorf("%s exited: %s", p.cmd.Path, p.cmd.ProcessState)
		default:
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
	for _, p := range s.peers {
		_ = p.cmd.Cancel() // An error means that the process has already exited.
		<-p.exited
		if log, _ := os.ReadFile(p.log); failure != nil && len(log) > 0 {
			failure = fmt.Errorf("%w\n%s: %s", failure, filepath.Base(p.log), tail(string(log)))
		}
	}
	return errors.Join(failure, os.RemoveAll(s.dir))
}
