package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// serverProcess is a single node with a data directory, and with all of its ports open.
type serverProcess struct {
	running
	client, peer, metrics, debug string
	logFile                      string
}

// newServerProcess prepares a node that a shell starts after the command setup. The caller may change cmd before start.
func newServerProcess(t *testing.T, setup string, flags ...string) *serverProcess {
	t.Helper()
	seed.SkipIfShort(t)
	addrs, err := ports.Free(4)
	if err != nil {
		t.Fatal(err)
	}
	p := &serverProcess{client: addrs[0], peer: addrs[1], metrics: addrs[2], debug: addrs[3], logFile: filepath.Join(testlog.Dir(t), "node.log")}
	log, err := testlog.Open(p.logFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	p.cmd = exec.Command("sh", append([]string{"-c", setup + ` && exec "$@"`, "sh", program(t), "server", "--data", t.TempDir(), "--expect", "1",
		"--gossip=false", "--listen", p.client, "--peer-listen", p.peer, "--metrics-listen", p.metrics, "--debug-listen", p.debug}, flags...)...)
	p.cmd.Stderr = log
	return p
}

// start starts the node and waits until it is ready. At the end of the test, the node must exit with 0.
func (p *serverProcess) start(t *testing.T) {
	t.Helper()
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.end(t) })
	p.wantReady(t)
}

func (p *serverProcess) wantReady(t *testing.T) {
	t.Helper()
	shell{t, nil}.says(0, "is ready", "ready", "--wait", "20s", "--address", p.client)
}

func (p *serverProcess) awaitLog(t *testing.T, text string) {
	t.Helper()
	testwait.Until(t, text+" in the log", func() bool {
		log, err := os.ReadFile(p.logFile)
		return err == nil && strings.Contains(string(log), text)
	})
}
