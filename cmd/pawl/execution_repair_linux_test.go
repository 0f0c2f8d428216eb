package main

import (
	"context"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// inTerminal runs a command on a terminal with the given answers, and checks its exit code and output.
func (d *desk) inTerminal(t *testing.T, code int, line, answers string, texts ...string) {
	t.Helper()
	keys, screen := terminal(t)
	if _, err := keys.WriteString(answers); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), runLimit)
	defer cancel()
	c := exec.CommandContext(ctx, program(t), d.words(line)...)
	c.Stdin, c.Stdout, c.Stderr = screen, screen, screen
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	screen.Close()
	out, _ := io.ReadAll(keys) // A terminal reports its end as an error.
	if err := c.Wait(); c.ProcessState.ExitCode() != code {
		t.Fatalf("%s: got %v and %s, want exit code %d", line, err, out, code)
	}
	for _, text := range texts {
		if strings.Count(string(out), text) != 1 {
			t.Errorf("%s: got %s, want %q once", line, out, text)
		}
	}
}

func TestTerminalConfirmsOnlyAPlanThatWasAccepted(t *testing.T) {
	d, _ := newPayrollDesk(t)
	const retry = "execution retry $executionId --call pay"
	d.inTerminal(t, cli.ExitRefused, retry+" --yes", "", "1 × alert", "--confirm")
	d.inTerminal(t, cli.ExitFailed, retry, "n\n", "1 × alert", "nothing was changed")
	d.inTerminal(t, 0, retry, "y\n", "1 × alert", "retried")
	d.until("execution get $executionId", "paid")

	d.vars["paid"] = d.vars["executionId"]
	d.document("execution start order")
	d.want(0, "execution terminate $executionId")
	d.inTerminal(t, 0, "execution restart $paid $executionId", "n\ny\n", "skipped "+d.vars["paid"], d.vars["executionId"]+"  restarted")
	d.inTerminal(t, 0, "execution restart --query def=payroll", "y\n", "may repeat an effect", d.vars["paid"]+"  restarted")
}

func TestTerminalDoesNotAskBeforeAForwardOnlyRetry(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a")
	for _, selection := range []string{"$a", "--query def=payout"} {
		d.inTerminal(t, 0, "execution retry "+selection, "n\n", "warning:", "--again", "retried")
	}
}
