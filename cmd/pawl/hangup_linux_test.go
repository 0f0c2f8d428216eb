package main

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func (r *running) hangUp(t *testing.T) {
	t.Helper()
	if err := r.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
}

func TestServerSurvivesSIGHUP(t *testing.T) {
	p := newServerProcess(t, "true")
	p.start(t)
	p.hangUp(t)
	p.wantReady(t)
	p.awaitLog(t, "ignored SIGHUP")
}

// A closed terminal also ends the reader in "pawl server 2>&1 | tee node.log".
func TestServerSurvivesTheReaderOfItsLog(t *testing.T) {
	p := newServerProcess(t, "true")
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	p.cmd.Stderr = writer
	p.start(t)
	reader.Close()
	p.hangUp(t)
	p.wantReady(t)
}

func TestDevShutsDownCleanlyOnSIGHUP(t *testing.T) {
	seed.SkipIfShort(t)
	// The test may run under nohup. A child inherits an ignored signal, but not a handler.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	defer signal.Stop(handled)
	r, _ := startDev(t, "--nodes", "1")
	r.hangUp(t)
	kill := time.AfterFunc(runLimit, func() { _ = r.cmd.Process.Kill() })
	defer kill.Stop()
	if err := r.cmd.Wait(); err != nil {
		t.Errorf("got %v, want exit code 0\n%s", err, r.errs.String())
	}
}
