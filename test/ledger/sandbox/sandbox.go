// Package sandbox starts in-memory clusters whose clock a test can skip. Only the families of the ledger test call it.
package sandbox

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Sandbox is a process of "pawl sandbox --skip-time".
type Sandbox struct {
	// Addr lists the client addresses. Conductor and Control are the URLs of the REST API and of the control API.
	Addr, Conductor, Control string
	// binDir has a link with the name pawl to the sandbox's binary.
	binDir string
}

// Start starts a sandbox and connects a client to it. Both stop when the test ends. The path of the binary must be absolute.
func Start(t *testing.T, binary string, nodes int) (s Sandbox, client *pawl.Client) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(binary, "sandbox", "--skip-time", "--profile", "lan", "--nodes", fmt.Sprint(nodes))
	cmd.Env, cmd.Stderr = new(fleet.Fleet).Environment(), testlog.File(t, "sandbox")
	stdin, err := cmd.StdinPipe()
	must(err)
	stdout, err := cmd.StdoutPipe()
	must(err)
	must(cmd.Start())
	t.Cleanup(func() { stdin.Close(); must(cmd.Wait()) })
	must(json.NewDecoder(stdout).Decode(&s))
	s.binDir = t.TempDir()
	must(os.Symlink(binary, filepath.Join(s.binDir, "pawl")))
	return s, s.Dial(t)
}

// Shell runs a line in sh, as an operator who pastes it. The command pawl is the sandbox's binary, and connects to the
// sandbox. The output includes standard error. The error is nil if the shell has exited, whatever its exit code.
func (s Sandbox) Shell(ctx context.Context, line string) (output string, exitCode int, err error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	// The empty home directory hides the developer's CLI contexts.
	cmd.Env = []string{"PATH=" + s.binDir, "HOME=" + s.binDir, "PAWL_ADDR=" + s.Addr, "PAWL_TIMEOUT=" + testwait.Timeout.String()}
	cmd.Env = append(cmd.Env, "GOGC=off", "GOMAXPROCS=1") // A short command then needs 40% less CPU time.
	cmd.WaitDelay = time.Second
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState != nil && cmd.ProcessState.Exited() {
		err = nil
	}
	return string(text), cmd.ProcessState.ExitCode(), err
}

// Dial returns a client without logs, which is closed when the test ends.
func (s Sandbox) Dial(t *testing.T, options ...pawl.Option) *pawl.Client {
	t.Helper()
	own := []pawl.Option{pawl.WithAddresses(strings.Split(s.Addr, ",")...), pawl.WithLogger(slog.New(slog.DiscardHandler))}
	client, err := pawl.Dial(t.Context(), append(own, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}
