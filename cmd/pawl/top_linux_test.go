package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// watched is a running pawl process whose output the test reads.
type watched struct {
	running
	t    *testing.T
	keys *os.File
	from *bufio.Reader
}

func watchOn(t *testing.T, keys, screen *os.File, args ...string) *watched {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 4*runLimit)
	w := &watched{t: t, keys: keys, from: bufio.NewReader(keys)}
	w.cmd = exec.CommandContext(ctx, program(t), args...)
	w.cmd.Stdin, w.cmd.Stdout, w.cmd.Stderr, w.cmd.Env = screen, screen, &w.errs, append(os.Environ(), "TERM=xterm")
	t.Cleanup(cancel)
	if err := w.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	screen.Close() // so that reads end when the process exits
	t.Cleanup(func() { w.end(t) })
	return w
}

// sees reads up to a matching line, and returns the last group of the pattern.
func (w *watched) sees(pattern string) string {
	w.t.Helper()
	for want := regexp.MustCompile(pattern); ; {
		line, err := w.from.ReadString('\n')
		if m := want.FindStringSubmatch(line); m != nil {
			return m[len(m)-1]
		}
		if err != nil {
			w.t.Fatalf("%v ended without showing %q", w.cmd.Args[1:], pattern)
		}
	}
}

func TestTerminalGetsTheExampleAndALiveTop(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	keys, screen := terminal(t)
	dev := watchOn(t, keys, screen, "dev", "--listen", "127.0.0.1:0")
	addr := dev.sees(`console +http://(.*)/`)
	dev.sees(addr + "/docs")
	dev.sees("pawl --address " + addr + " execution start example_end_outage")
	for _, key := range []string{"\x03", "q"} {
		keys, screen := terminal(t)
		top := watchOn(t, keys, screen, "top", "--address", addr)
		top.sees("example_shop")
		if key == "q" {
			testwait.Until(t, "the leader is killed", func() bool { code, _ := askDev(t, "POST", addr+"/dev/kill-leader", nil); return code == 200 })
			top.sees("no response from node")
			dev.end(t)
			top.sees("NO RESPONSE since")
		}
		if _, err := io.WriteString(top.keys, key); err != nil {
			t.Fatal(err)
		}
		top.sees(regexp.QuoteMeta(operate.TopLeave))
		if err := top.cmd.Wait(); err != nil {
			t.Errorf("after %q: %v", key, err)
		}
	}
}

func TestPipeGetsAnEmptyClusterAndWordOfTheExample(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	dev := watchOn(t, r, w, "dev", "--listen", "127.0.0.1:0", "--nodes", "1")
	dev.sees("^1 node ready")
	addr := dev.sees(`PAWL_ADDR=(\S+)`)
	dev.sees("Pass --example")
	if _, got := askDev(t, "GET", addr+"/api/metadata/workflow", nil); !regexp.MustCompile(`^\[\]\s*$`).MatchString(got) {
		t.Errorf("definitions: got %s, want none", got)
	}
}
