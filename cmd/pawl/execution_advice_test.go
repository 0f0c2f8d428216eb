package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

// printedLine returns the arguments that a shell passes to pawl for the first command in the output with a flag.
func printedLine(t *testing.T, r ran, flag string) []string {
	t.Helper()
	line := regexp.MustCompile(`(?m)^ +(pawl .* ` + flag + `.*)`).FindStringSubmatch(r.out)
	if line == nil {
		t.Fatalf("got\n%s%swant a command with %s on its own line", r.out, r.errs, flag)
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	out, err := exec.CommandContext(t.Context(), "bash", "-c", `pawl() { printf '%s\0' "$@"; }; `+line[1]).Output()
	if err != nil {
		t.Fatalf("%s: %v", line[1], err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

func TestPrintedResolveDoesNotReachTheNextRound(t *testing.T) {
	d := newDesk(t)
	charge := pawl.NewStep("charge", func(_ context.Context, invoice int) (string, error) {
		return "", fmt.Errorf("invoice %d is unanswered", invoice)
	}, pawl.Retries(0))
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(charge, pawl.NewDurable("billing", func(c *pawl.Context, in struct{ Invoice int }) (string, error) {
		if receipt := charge.Must(c, in.Invoice); in.Invoice == 2 {
			return receipt, nil
		}
		return "", pawl.ContinueWith(struct{ Invoice int }{in.Invoice + 1})
	}))
	d.cluster.Work(w)
	d.until("definition list", "billing")
	d.document(`execution start billing --input '{"Invoice":0}'`)
	d.until("execution why $executionId", "invoice 0 is unanswered")
	if r := d.want(0, "execution resolve $executionId --call charge --result '\"r-0\"'"); strings.Contains(r.errs, "warning") {
		t.Errorf("got %q, want no warning in the first round", r.errs)
	}

	d.until("execution why $executionId", "invoice 1 is unanswered")
	printed := printedLine(t, d.want(0, "execution why $executionId"), "--result")
	printed[len(printed)-1] = `"r-1"`
	if r := inProcess(t.Context(), printed...); r.code != 0 || strings.Contains(r.errs, "warning") {
		t.Fatalf("%q: got %+v, want success without a warning", printed, r)
	}
	d.until("execution why $executionId", "invoice 2 is unanswered")
	if r := inProcess(t.Context(), printed...); r.code != cli.ExitRefused || !strings.Contains(r.errs, "earlier round") {
		t.Fatalf("%q: got %+v, want a refusal of the repeated command", printed, r)
	}

	d.want(0, "task parked resume --execution $executionId --call charge --dry-run", "warning:", "a later round")
	d.want(0, "execution resolve $executionId --call charge --result '\"r-2\"'", "warning:", "an earlier round may have used that name")
	d.until("execution get $executionId", `{"result":"r-2"}`)
}

func TestPrintedCommandReleasesOnlyItsOwnTenant(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing")
	d.want(0, "definition apply -n billing "+write(t, "sms.yaml", smsDocuments))
	for _, tenant := range []string{"Ca$hflow $(echo X)  Ltd", "O'Neil `pawl policy close customers`", `a --namespace default "b"`, `"quoted"`, strings.Repeat("long name ", 12) + "x"} {
		input, _ := json.Marshal(map[string]string{"to": tenant})
		run := func(args ...string) ran {
			t.Helper()
			r := inProcess(t.Context(), args...)
			if r.code != 0 {
				t.Fatalf("%q: got %+v, want success", args, r)
			}
			return r
		}
		run("policy", "open", "customers", "--key", strconv.Quote(tenant), "-n", "billing")
		id := firstValue.FindStringSubmatch(run("execution", "start", "send", "--input", string(input), "-n", "billing", "-o", "json").out)[2]
		var why struct {
			Reasons []struct{ Advice []struct{ Command string } }
		}
		if err := json.Unmarshal([]byte(run("execution", "why", id, "-n", "billing", "-o", "json").out), &why); err != nil || len(why.Reasons[0].Advice) != 1 {
			t.Fatalf("got %+v and the error %v, want one command", why, err)
		}
		fromAPI := printedLine(t, ran{out: " " + why.Reasons[0].Advice[0].Command}, "--key")
		want := []string{"--namespace", "billing", "policy", "close", "customers", "--key", tenant}
		if tenant[0] == '"' { // The CLI removes one level of quotes.
			want[len(want)-1] = strconv.Quote(tenant)
		}
		if !slices.Equal(fromAPI, want) {
			t.Errorf("got %q, want %q", fromAPI, want)
		}
		run(printedLine(t, run("execution", "why", id, "-n", "billing"), "--key")...)
		if out := run("execution", "why", id, "-n", "billing").out; strings.Contains(out, "opened the circuit") {
			t.Errorf("%q: got\n%swant no hold after the printed command", tenant, out)
		}
	}
}

func TestAdviceForAHoldOfAllKeysKeepsTheHoldsOfSingleKeys(t *testing.T) {
	d := newDesk(t)
	d.applySMS("ann")
	d.want(0, "policy open customers --key ann --reason fraud")
	d.want(0, "policy open customers --for 1h --reason freeze")
	const release = "policy close customers --keep-keys"
	d.want(0, "execution why $executionId", "freeze", "pawl "+release)
	if r := inProcess(t.Context(), "doctor"); !strings.Contains(r.out, "pawl "+release) {
		t.Errorf("got %+v, want the fix %q", r, release)
	}
	d.want(0, "policy close customers --dry-run", "including any key with its own hold")
	d.want(cli.ExitUsage, release+" --key ann", "cannot be combined")
	d.want(0, release, "except for keys with their own hold")
	d.want(0, "execution why $executionId", "fraud")
	d.want(0, "policy close customers") // Released scripts end all holds this way.
	d.lacks("execution why $executionId", "fraud")
}

func TestRejectionCarriesItsAdvice(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a")
	d.want(cli.ExitRefused, "execution restart $a -o json", `"operation":"execution why"`, `"target":"$a"`)
}

func TestCanceledExecutionDiffersFromATerminatedOne(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "canceled", "forced", "terminated")
	d.stall("booking", "abandoned")
	d.want(0, "execution cancel $canceled $abandoned")
	d.want(0, "execution cancel $forced --force")
	d.want(0, "execution terminate $terminated $abandoned")
	for name, want := range map[string]bool{"canceled": true, "forced": true, "terminated": false, "abandoned": false} {
		d.untilStatus("$"+name, "TERMINATED")
		if got := strings.Contains(d.want(0, "execution get $"+name+" -o json").out, `"canceled":true`); got != want {
			t.Errorf("%s: got canceled %t, want %t", name, got, want)
		}
	}
	d.want(0, "execution get $canceled", "stopped by  a cancellation")
	d.want(0, "execution cancel $abandoned", "already terminated", "does not run its 1 remaining compensation")
}
