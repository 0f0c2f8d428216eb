package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestTerminalGetsColoursAndHints(t *testing.T) {
	d := newDesk(t)
	d.document("execution start waits --key k")
	for _, x := range []struct{ env, line, want string }{
		{"NO_COLOR=", "execution list", "\x1b[36mRUNNING\x1b[0m"},
		{"NO_COLOR=1", "execution list", " RUNNING "},
		{"NO_COLOR=", "execution list -o json", `"RUNNING"`},
		{"NO_COLOR=", "execution get --key k", "next: pawl execution why " + d.vars["executionId"]},
		{"NO_COLOR=", "execution start nope", "next: pawl definition list"},
	} {
		keys, screen := terminal(t)
		c := exec.CommandContext(t.Context(), program(t), d.words(x.line)...)
		c.Stdout, c.Stderr, c.Env = screen, screen, append(os.Environ(), "TERM=xterm", x.env)
		if err := errors.Join(c.Start(), screen.Close()); err != nil {
			t.Fatal(err)
		}
		got, _ := io.ReadAll(keys) // a closed terminal returns an error instead of EOF
		if err := c.Wait(); !strings.Contains(string(got), x.want) {
			t.Errorf("%s pawl %s: got %q, %v; want %q in it", x.env, x.line, got, err, x.want)
		}
	}
}
