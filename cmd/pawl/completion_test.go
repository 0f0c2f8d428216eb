package main

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/internal/ports"
)

// closedAddress returns an address on which the test listened, and which is now closed.
func closedAddress(t *testing.T) string {
	t.Helper()
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	return free[0]
}

func TestValuesComplete(t *testing.T) {
	d := newDesk(t)
	d.vars["paused"] = d.want(0, "execution start waits").out
	d.vars["id"] = field(t, d.want(0, "cluster status -o json").out, "leaderId")
	for _, line := range []string{"execution pause $paused", "execution start order", "task poll --type charge", "schedule put schedule.yaml",
		"context set here $node", "context set gone " + closedAddress(t)} {
		d.document(line)
	}
	d.vars["begun"] = d.vars["executionId"][:20]
	for line, want := range map[string]string{
		"execution get ''":                       "$executionId $paused",
		"execution get $begun":                   "$executionId",
		"execution resume ''":                    "$paused",
		"execution terminate $paused ''":         "$executionId",
		"execution get $paused ''":               "",
		"execution skip $paused --ref ''":        "a b c d",
		"execution start order --wait-for ''":    "pay",
		"execution rerun $executionId --from ''": "$taskId",
		"execution start ''":                     "order parent waits",
		"execution list --definition o":          "order",
		"execution list --status T":              "TIMED_OUT TERMINATED",
		"definition get --task-type ''":          "charge",
		"worker run --type ''":                   "charge",
		"task complete $begun":                   "$taskId",
		"queue pause ''":                         "charge",
		"schedule run ''":                        "yearly",
		"cluster remove ''":                      "$id",
		"version -o ''":                          "table json",
		"context use ''":                         "default gone here",
		"queue list --context h":                 "here",
		"execution start --context here o":       "order",
		"execution start --context gone ''":      "", // must return immediately: the test cannot wait for an hour
		"execution start --context nope ''":      "",
	} {
		r := d.want(0, "__completeNoDesc --timeout 1h "+line)
		if got, want := strings.Fields(r.out), d.words(want+" :36"); !slices.Equal(got, want) || strings.Count(r.errs, "\n") != 1 {
			t.Errorf("%s: got %v and %q, want %v and cobra's one line", line, got, r.errs, want)
		}
	}
	d.want(0, "__complete definition apply a.json ''", ":0\n")
	d.want(0, "__complete server --data ''", ":0\n")
}

func TestCompletionDoesNotWaitForASilentNode(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if r := runPawl(t, []string{"PAWL_ADDR=" + silent.Addr().String()}, "", "__complete", "execution", "get", ""); r.out != ":36\n" || strings.Count(r.errs, "\n") != 1 {
		t.Errorf("got %+v, want no offer and no message", r)
	}
}

// wantOffers checks the completions of a command line, without their descriptions.
func (d *desk) wantOffers(line, want string) {
	d.t.Helper()
	if got, want := strings.Fields(d.want(0, "__completeNoDesc --timeout 1h "+line).out), d.words(want+" :36"); !slices.Equal(got, want) {
		d.t.Errorf("%s: got %v, want %v", line, got, want)
	}
}

func TestCallsCompleteForAShortIDAndForAKey(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a")
	d.vars["short"] = search.Shorten(d.vars["a"])
	for _, selection := range []string{"$a", "$short", "--key a"} {
		d.want(0, "__complete --timeout 1h execution resolve "+selection+" --call ''", "\twire\n")
		d.wantOffers("execution retry "+selection+" --call ''", "")
	}
	d.wantOffers("execution resolve --key unknown --call ''", "")
}

func TestReferenceNamesCompleteForAShortIDAndForAKey(t *testing.T) {
	d := newDesk(t)
	d.document("execution start waits --key w")
	d.vars["short"] = search.Shorten(d.vars["executionId"])
	for _, command := range []string{"execution skip $short", "execution signal --key w", "task update --execution $short", "task update --key w"} {
		d.wantOffers(command+" --ref ''", "a b c d")
	}
}

func TestRetryCompletesTheFailedCallsOfAClassicFunction(t *testing.T) {
	d, _ := newPayrollDesk(t)
	d.wantOffers("execution retry $executionId --call ''", "pay")
	d.wantOffers("execution retry $executionId --call x", "")
}
