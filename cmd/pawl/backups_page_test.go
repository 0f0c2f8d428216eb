package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestPageOfBackupsRuns runs each block of docs/backups.md in a shell. It retries a failed block for a
// while, as a reader would when the servers are not ready yet.
func TestPageOfBackupsRuns(t *testing.T) {
	seed.SkipIfShort(t)
	page, err := os.ReadFile("../../docs/backups.md")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.Symlink(program(t), filepath.Join(dir, "pawl")); err != nil {
		t.Fatal(err)
	}
	addrs, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "PAWL_ADDR="+addrs[0], "PAWL_LISTEN="+addrs[0], "PAWL_PEER_LISTEN="+addrs[1])
	var server *exec.Cmd
	stop := func() {
		if server != nil {
			_ = server.Process.Signal(syscall.SIGTERM) // an error means that the process has exited
			_ = server.Wait()
		}
		server = nil
	}
	defer stop()
	typed := 0
	for i, part := range strings.Split(strings.ReplaceAll(string(page), "\n   ", "\n"), "\n```") {
		info, block, _ := strings.Cut(part, "\n")
		if i%2 == 0 || info != "sh" {
			continue
		}
		typed++
		sh := func(text string) *exec.Cmd {
			c := exec.Command("sh", "-ec", text)
			c.Dir, c.Env = dir, env
			return c
		}
		if before, isServer := strings.CutSuffix(strings.TrimSpace(block), " &"); isServer {
			stop()
			lines := strings.Split(before, "\n")
			lines[len(lines)-1] = "exec " + lines[len(lines)-1] // so that the server receives the signal
			server = sh(strings.Join(lines, "\n"))
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			continue
		}
		testwait.NoError(t, block, func() error {
			if out, err := sh(block).CombinedOutput(); err != nil {
				return fmt.Errorf("%w\n%s", err, out)
			}
			return nil
		})
	}
	if typed < 6 {
		t.Errorf("the page has %d blocks", typed)
	}
	testwait.NoError(t, "backups of both clusters", func() error {
		if out := runPawl(t, nil, "", "backup", "list", filepath.Join(dir, "backups")).out; strings.Count(out, "\n") <= 2 {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}
