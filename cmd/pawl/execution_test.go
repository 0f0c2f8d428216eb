package main

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

func TestExecutionIsFoundByItsKey(t *testing.T) {
	d := newDesk(t)
	ids := map[string]string{}
	for _, key := range []string{"a*", "ab", "AB", `it's`, `a\`, "null"} {
		d.vars["key"] = key
		ids[key] = d.want(0, "execution start order --key $key").out
	}
	for key, id := range ids {
		d.vars["key"] = key
		d.want(0, "execution get --key $key", id)
	}
	d.want(0, "execution terminate "+ids["ab"])
	again := d.want(0, "execution start order --key ab --on-conflict FAIL_ON_RUNNING").out
	d.want(0, "execution start waits --key ab")
	d.want(cli.ExitUsage, "execution get --key ab", "choose one with --definition")
	d.want(0, "execution get --key ab --definition order", again)
	d.want(cli.ExitNotFound, "execution get --key a")
	d.want(cli.ExitUsage, "execution get --key ab "+again)

	d.want(0, "execution terminate "+ids["a*"])
	d.cluster.Advance(10 * time.Minute) // the execution is archived
	d.want(0, "execution get --key a*", ids["a*"])
}

func TestListShowsWhatTheWorkerSaid(t *testing.T) {
	d := newDesk(t)
	d.document("execution start parent")
	parent := d.vars["executionId"]
	d.document("task poll --type charge")
	d.want(0, "task fail $taskId --terminal --reason 'card refused'")
	d.want(cli.ExitExecution, "execution watch "+parent)
	d.want(0, "execution list --status failed", "  card refused\n", "  order: card refused\n")
	d.want(0, "execution get $executionId -o json", `["pawl task get $taskId","pawl execution retry $executionId"]`)
}

func TestSlipsGetAHint(t *testing.T) {
	d := newDesk(t)
	d.want(cli.ExitUsage, "execution stop", `Did you mean "pawl execution terminate"?`)
	d.want(cli.ExitUsage, "workflow describe", `Did you mean "pawl execution get"?`)
	d.want(0, "execution list --definition nope", `no definition "nope"`)
	d.want(0, "execution list 'def = order AND status IN (failed, DONE)'", `"DONE" is not a status`)
	if r := d.want(0, "execution list --definition order 'status = failed'"); r.errs != "" {
		t.Errorf("got %q, want no warning", r.errs)
	}
	if r := d.want(cli.ExitUnreachable, "queue list --timeout 50ms --address "+closedAddress(t), "within 50ms"); strings.Contains(r.errs, "deadline") {
		t.Errorf("got %q, want it in the user's words", r.errs)
	}
}

// goingOn starts a command as a process. until reads its stdout and stderr up to a line that contains text.
func (d *desk) goingOn(line string) (c *exec.Cmd, until func(text string) string) {
	ctx, cancel := context.WithTimeout(d.t.Context(), runLimit)
	c = exec.CommandContext(ctx, program(d.t), d.words(line)...)
	out, err := c.StdoutPipe()
	c.Stderr = c.Stdout
	if err = errors.Join(err, c.Start()); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { cancel(); _ = c.Wait() })
	lines := bufio.NewScanner(out)
	return c, func(text string) string {
		for lines.Scan() {
			if strings.Contains(lines.Text(), text) {
				return lines.Text()
			}
		}
		return ""
	}
}

func TestWatchEndsQuietlyWhenInterrupted(t *testing.T) {
	d := newDesk(t)
	d.document("execution start waits")
	c, until := d.goingOn("execution watch $executionId")
	until("IN_PROGRESS")
	d.want(0, "execution signal $executionId")
	if got := until("signal_received"); !strings.HasSuffix(got, " a") {
		t.Errorf("got %q, want the signal without a status", got)
	}
	if err := c.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if said, err := until("pawl:"), c.Wait(); said != "" || c.ProcessState.ExitCode() != cli.ExitFailed {
		t.Errorf("got %q and %v, want no error and %d", said, err, cli.ExitFailed)
	}
}

func TestWorkerSaysWhatItServesAndWhatFailed(t *testing.T) {
	d := newDesk(t)
	d.document("execution start order")
	_, until := d.goingOn("worker run -o json --type charge --exec 'echo no paint >&2; exit 3'")
	for _, line := range [][2]string{{"working on charge", d.node}, {"{", `"types":["charge"]`}, {"no paint", d.vars["executionId"]}} {
		if got := until(line[0]); !strings.Contains(got, line[1]) {
			t.Errorf("got %q, want a line with %q", got, line)
		}
	}
}
