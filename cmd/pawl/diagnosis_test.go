package main

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
)

func TestTopListsStalledExecutionsByFunction(t *testing.T) {
	d := newForwardDesk(t)
	if out := d.want(0, "top").out; strings.Contains(out, "STALLED") {
		t.Errorf("got %s, want no table of stalls", out)
	}
	d.stall("delivery", "a")
	d.stall("payout", "b", "c")
	table := regexp.MustCompile(`STALLED +AT +EXECUTIONS +REASON\npayout +\w+ +2 .*the bank is down.*\ndelivery +\S+ +1 .*a typo`)
	if out := d.want(0, "top").out; !table.MatchString(out) {
		t.Errorf("got %s, want %s", out, table)
	}
	if out := d.want(0, "top -o json").out; strings.Contains(out, "a typo") {
		t.Errorf("got %s, want no stalls in the released JSON document", out)
	}
}

func TestWhySuggestsCommandsForAFailedExecution(t *testing.T) {
	d := newDesk(t)
	d.want(0, "definition apply "+write(t, "pay.json", `{"name":"pay","version":1,"tasks":[{"name":"card","taskReferenceName":"card","type":"WAIT"}]}`))
	d.document("execution start pay")
	d.want(0, "task update --execution $executionId --ref card --status FAILED_WITH_TERMINAL_ERROR --reason declined")
	d.untilStatus("$executionId", "FAILED")
	why := d.want(0, "execution why $executionId", "declined")
	if !strings.HasPrefix(why.out, "The execution is FAILED.") {
		t.Errorf("got %s, want the status first", why.out)
	}
	commands := regexp.MustCompile(`(?m)^  pawl (.*)`).FindAllStringSubmatch(why.out, -1)
	if len(commands) != 3 {
		t.Fatalf("got %s, want three commands", why.out)
	}
	for _, command := range commands {
		d.want(0, command[1])
	}
	d.want(0, "execution get $executionId", "FAILED")
	d.want(0, "execution why $executionId -o json", `"nextCommands":["pawl execution get $executionId"]`)
}

func TestDoctorLinksToTheManualOfANode(t *testing.T) {
	d := newDesk(t)
	_, addrs := startDev(t, "--nodes", "1") // The desk's own cluster does not serve the manual.
	out := d.want(operate.ExitWarnings, "doctor --address "+addrs[0]).out
	link := regexp.MustCompile(`(?m)http://127\.0\.0\.1:\d+/docs/keys$`).FindString(out)
	if link == "" || strings.Contains(out, ".md") {
		t.Fatalf("got %s, want the URL of the page about keys, and no file name", out)
	}
	res, err := directClient.Get(link)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		t.Errorf("%s: got %s, want 200", link, res.Status)
	}
	if out := d.want(operate.ExitWarnings, "doctor -o json --address "+addrs[0]).out; !strings.Contains(out, "docs/keys.md") || strings.Contains(out, link) {
		t.Errorf("got %s, want the file name in JSON", out)
	}
	offline := doctor.Report{Findings: []doctor.Finding{{Fix: "docs/keys.md"}}}
	if got := offline.LinkPages("docs/keys.md"); got != "docs/keys.md" || !offline.CitesFiles() {
		t.Errorf("without a node: got %q and CitesFiles %t, want the file name and true", got, offline.CitesFiles())
	}
}
