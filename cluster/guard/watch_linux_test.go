package guard

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// The test runs itself as process 1 of a PID namespace, with a write that hangs.
func TestWatchdogEndsProcessOne(t *testing.T) {
	const childVariable = "PAWL_TEST_HANGING_WRITE"
	if os.Getenv(childVariable) != "" {
		g := New(Options{Follower: Limits{Warn: tick, Kill: tick}})
		go func() { _ = g.Run(t.Context()) }()
		_ = g.Do(OpLog, func() error { <-t.Context().Done(); return nil })
		return
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$", "-test.timeout="+(20*time.Second).String())
	child.Env = append(os.Environ(), childVariable+"=1")
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	if os.Getuid() != 0 {
		child.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
	}
	out, err := child.CombinedOutput()
	exit, ran := errors.AsType[*exec.ExitError](err)
	if err != nil && !ran {
		t.Skipf("this system allows no PID namespace: %v", err)
	}
	if !ran || exit.ExitCode() != ExitWatchdog {
		t.Errorf("got %v, want exit code %d:\n%s", err, ExitWatchdog, out)
	}
}
