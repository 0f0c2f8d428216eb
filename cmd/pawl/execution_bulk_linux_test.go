package main

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// Released versions made all changes before they printed anything, so "pawl execution cancel --query … | head" worked.
func TestReleasedScriptThatClosesThePipeStillChangesAllExecutions(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", overOnePage)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	c := exec.CommandContext(t.Context(), program(t), "execution", "cancel", "--query", "def = waits")
	c.Stdout, c.Stderr = w, w
	err = c.Run()
	if got := d.count("status = RUNNING"); got != 0 {
		t.Errorf("got %d running executions after the command ended with %v, want 0", got, err)
	}
}

func TestTerminalShowsTheProgressOfABulkCommand(t *testing.T) {
	t.Setenv("TERM", "xterm")
	d := newDesk(t)
	d.startMany("waits", overOnePage)
	d.inTerminal(t, 0, "execution cancel --query def=waits", "", "] 1000 of 1050", "1050 canceled")
}

func TestTerminalAsksOnceAboutAllPages(t *testing.T) {
	d := newDesk(t)
	d.document("execution start order")
	d.want(0, "task update --execution $executionId --ref pay --status COMPLETED")
	d.startMany("waits", overOnePage)
	d.want(0, "execution terminate --query def=waits")
	// Only the oldest execution needs confirmation, and it is on the last page.
	const restart = "execution restart --query 'status != RUNNING'"
	question := fmt.Sprintf("restart %d executions anyway?", overOnePage+1)
	d.inTerminal(t, cli.ExitFailed, restart, "n\nn\n", question, "nothing was changed")
	if got := d.count("status = RUNNING"); got != 0 {
		t.Errorf("got %d restarted executions, want 0", got)
	}
	d.inTerminal(t, 0, restart, "n\ny\n", question, "skipped "+d.vars["executionId"])
	if got := d.count("status = RUNNING"); got != overOnePage {
		t.Errorf("got %d restarted executions, want %d", got, overOnePage)
	}
}

func TestRepeatedCancelAsksOnATerminal(t *testing.T) {
	d := newDesk(t)
	refunds := d.cancelSubscription()
	d.inTerminal(t, 0, cancelSubscriptions, "\n", "cancel such functions again?")
	d.wantRefund(refunds)
}
