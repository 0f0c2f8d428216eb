package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/search"
)

func TestEveryCommandWithAnExecutionIDTakesAKeyOrAShortID(t *testing.T) {
	eachCommand(newRoot(), func(c *cobra.Command) {
		if cli.Placeholder(c, 0) == "ID" && c.Annotations[cli.LookupAnnotation] == "" {
			t.Errorf("%s takes an id, but no --key", c.CommandPath())
		}
	})
	d := newDesk(t)
	d.document("execution start waits --idempotency-key B2 --correlation-id shop-7")
	d.vars["short"] = search.Shorten(d.vars["executionId"])
	d.want(0, "execution why --key B2 a", "a: signal (task ")
	d.want(0, "execution signal --key B2 --ref a")
	d.want(0, "execution message $short")
	d.want(0, "execution pause --key B2 --dry-run -o json", "pawl execution pause --output=json $executionId")
	if got := d.want(0, "execution pause $short").out; got != "paused\n" {
		t.Errorf("got %q, want no log position", got)
	}
	d.want(0, "execution resume --key B2")
	d.want(0, "task update --key B2 --ref b --status COMPLETED")
	d.want(0, "task update --execution $short --ref c --status COMPLETED")
	d.want(0, "execution trace $short", "pause")
	d.want(cli.ExitUsage, "execution retry --key B2 $short", "cannot be combined")
	d.want(cli.ExitUsage, "execution retry --key B2 --query status=FAILED", "cannot be combined")
	d.want(cli.ExitUsage, "task update --key B2 --status COMPLETED", "requires --ref")
	d.want(cli.ExitNotFound, "execution get ff-ffff-fff", "no execution has the short id")
	d.want(0, "__complete execution signal --key B", "B2\twaits RUNNING")
	d.want(0, "execution terminate $short")
	d.cluster.Advance(10 * time.Minute) // it is archived
	d.want(0, "execution get $short", "$executionId", "key         B2")
	for _, text := range []string{"B2", "shop-7", "$short", "'key = B2'"} {
		d.want(0, "execution list "+text, "$executionId", "KEY  CORRELATION", "B2   shop-7")
	}

	d.want(0, "definition apply asks.yaml")
	d.want(0, "execution start asks --key H")
	d.want(0, "human assign --key H --ref h ada", "assigned to ada")
}

func TestAmbiguousShortIDIsRefused(t *testing.T) {
	d := newDesk(t)
	d.document("execution start parent") // one log entry creates the parent and its child
	d.vars["group"], d.vars["short"] = d.vars["executionId"][6:13], search.Shorten(d.vars["executionId"])
	d.want(cli.ExitUsage, "execution terminate $group", "matches several executions", "$executionId  parent RUNNING", "  order RUNNING")
	d.want(cli.ExitUsage, "execution terminate "+d.vars["executionId"][9:13], "too short")
	d.want(0, "execution get $short", "$executionId", "RUNNING")
}

func TestFailuresAttemptsAndLargePayloadsAreReadable(t *testing.T) {
	d := newDesk(t)
	large := `{"text":"` + strings.Repeat("x", 1<<20) + `end"}`
	if err := os.WriteFile("large.json", []byte(large), 0o600); err != nil {
		t.Fatal(err)
	}
	d.document("execution start order --key k --input @large.json")
	for _, reason := range []string{"busy", "declined"} {
		d.document("task poll --type charge")
		d.want(0, "task fail $taskId --reason "+reason)
		if reason == "declined" {
			break
		}
		d.want(0, "execution get --key k", "Step pay failed: busy")
		d.want(0, "execution retry --key k")
		if got := d.want(0, "execution history --key k", "pay  1 ", "pay  2 ").out; strings.Count(got, "busy") != 1 {
			t.Errorf("got\n%swant the reason only for the failed attempt", got)
		}
		if got := d.want(0, "execution get --key k").out; strings.Contains(got, "\nfailed") {
			t.Errorf("got\n%swant no failed step for a running execution", got)
		}
	}
	if got := d.want(0, "execution get --key k", "Step pay failed 2 times: declined", "1 MiB in total; use --full").out; len(got) > 4<<10 {
		t.Errorf("got %d bytes, want a shortened payload", len(got))
	}
	d.want(0, "execution get --key k --full", "xend")
	d.want(0, "execution get --key k -o json", "xend")
}
