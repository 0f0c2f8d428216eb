package main

import (
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

func TestTerminalSaysThatAFunctionWasOnlyAskedToCancel(t *testing.T) {
	d := newDesk(t)
	d.serveFallback()
	d.startUntil("fallback", `signal "first"`, "a", "b")
	d.inTerminal(t, 0, "execution cancel $a", "", "asked to cancel", "--final")
	d.inTerminal(t, 0, "execution cancel --query key=b", "", "asked to cancel", "--final")
	d.inTerminal(t, 0, "execution cancel --query key=b --final", "", "canceled")
}

func TestTerminalAsksBeforeItResolvesACompletedStep(t *testing.T) {
	d := newKeyedDesk(t)
	d.finish("invoice", "a", "", "FAILED")
	const resolve = "execution resolve $a --call quote --not-happened"
	d.inTerminal(t, cli.ExitFailed, resolve, "\n", "The step has completed", "nothing was changed")
	d.inTerminal(t, 0, resolve, "y\n", "recorded that quote had no effect")
}

func TestTerminalAsksBeforeItResolvesAQuery(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a", "b")
	const resolve = "execution resolve --query def=payout --step wire --error unpaid"
	d.inTerminal(t, cli.ExitFailed, resolve, "\n", "2 × wire in payout", "resolve 2 calls?", "nothing was changed")
	d.inTerminal(t, 0, resolve, "y\n", "resolve 2 calls?")
	d.untilStatus("$b", "FAILED")
}

func TestTerminalAsksBeforeItDeletesAKeyedChild(t *testing.T) {
	d := newKeyedDesk(t)
	d.finish("invoice", "b", "", "FAILED")
	d.finish("invoice", "a", "", "FAILED")
	for _, selection := range []string{"$a", "--query def=collect", "$executionId --tree"} {
		d.inTerminal(t, cli.ExitFailed, "execution delete "+selection, "\n", "anyway?", "pawl execution why", "nothing was changed")
	}
	d.inTerminal(t, 0, "execution delete $a", "y\n", "anyway?")
	d.inTerminal(t, 0, "execution delete $b --yes", "", "warning:")
	if got := d.count("def = collect"); got != 0 {
		t.Errorf("got %d children, want 0", got)
	}
}
