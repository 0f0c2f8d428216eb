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
)

// command returns a command with a minimal environment, so that no variable of the caller can enable
// telemetry, select a proxy or point a client at another server.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "DO_NOT_TRACK=true", "NODE_ENV=production", "RESTATE_LOGGING=WARN"}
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
	dir     string
	running []server
}

type server struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

func newServers() (*servers, error) {
	dir, err := os.MkdirTemp("", "pawl-peers-")
	return &servers{dir: dir}, err
}

// start starts a server. close calls cmd.Cancel to stop it.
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
	p := server{cmd, log.Name(), make(chan struct{})}
	s.running = append(s.running, p)
	go func() {
		_ = cmd.Wait() // The log has the reason.
		close(p.exited)
	}()
	return nil
}

// await polls ready until it returns true. It fails as soon as a server exits.
func (s *servers) await(ctx context.Context, ready func() bool) error {
	for !ready() {
		for _, p := range s.running {
			select {
			case <-p.exited:
				return fmt.Errorf("%s exited: %s", p.cmd.Path, p.cmd.ProcessState)
			default:
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the server: %w", ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}

// close stops the servers and deletes their data. If the measurement failed, it adds their logs to the failure.
func (s *servers) close(failure error) error {
	for _, p := range s.running {
		_ = p.cmd.Cancel() // An error means that the process has already exited.
	}
	for _, p := range s.running {
		<-p.exited
		if log, _ := os.ReadFile(p.log); failure != nil && len(log) > 0 {
			failure = fmt.Errorf("%w\n%s: %s", failure, filepath.Base(p.log), tail(string(log)))
		}
	}
	return errors.Join(failure, os.RemoveAll(s.dir))
}
