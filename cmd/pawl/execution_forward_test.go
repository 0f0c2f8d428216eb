package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/sdk"
)

// forwardDesk serves forward-only functions whose steps fail until fixed is set.
type forwardDesk struct {
	*desk
	fixed atomic.Bool
	wires atomic.Int32
}

func newForwardDesk(t *testing.T) *forwardDesk {
	d := &forwardDesk{desk: newDesk(t)}
	d.want(0, "definition apply "+write(t, "steps.json", `[{"name":"ship","retryCount":100,"retryDelaySeconds":0,"retryLogic":"FIXED"},
		{"name":"notify","retryCount":1,"retryDelaySeconds":3600}]`))
	broken := func(context.Context, struct{}) (string, error) {
		if !d.fixed.Load() {
			panic("a typo")
		}
		return "done", nil
	}
	wire := pawl.NewStep("wire", func(context.Context, struct{}) (string, error) {
		if d.wires.Add(1); !d.fixed.Load() {
			return "", errors.New("the bank is down")
		}
		return "wired", nil
	}, pawl.Retries(0))
	ship, notify, release := pawl.NewStep("ship", broken), pawl.NewStep("notify", broken), pawl.NewStep("release", broken, pawl.Retries(0))
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(wire, ship, notify, release,
		pawl.NewDurable("delivery", func(c *pawl.Context, in struct{}) (string, error) { return ship.Call(c, in) }),
		pawl.NewDurable("reminder", func(c *pawl.Context, in struct{}) (string, error) { return notify.Call(c, in) }),
		pawl.NewDurable("payout", func(c *pawl.Context, in struct{}) (string, error) { return wire.Call(c, in) }),
		pawl.NewDurable("booking", func(c *pawl.Context, in struct{}) (string, error) {
			pawl.Compensate(c, release, in)
			return "", pawl.Terminal(errors.New("sold out"))
		}),
		pawl.NewDurable("dunning", func(c *pawl.Context, in struct{}) (string, error) {
			if receipt, err := wire.OnError(pawl.Raise).Call(c, in); err == nil {
				return receipt, nil
			}
			return "", pawl.ContinueWith(in)
		}))
	d.cluster.Work(w)
	for _, name := range []string{"delivery", "reminder", "payout", "booking", "dunning"} {
		d.until("definition list", name)
	}
	return d
}

// stall starts an execution for each key, and waits until it is stalled. It saves each id as $KEY.
func (d *forwardDesk) stall(function string, keys ...string) {
	for _, key := range keys {
		d.document("execution start " + function + " --key " + key)
		d.vars[key] = d.vars["executionId"]
		d.until("execution get $executionId", ", stalled")
	}
}

// runPrinted runs the first command in the output that contains a flag.
func (d *desk) runPrinted(r ran, flag string) {
	d.t.Helper()
	m := regexp.MustCompile(`(?m)^ +pawl (.* ` + flag + `.*)`).FindStringSubmatch(r.out + r.errs)
	if m == nil {
		d.t.Fatalf("got\n%s%swant a command with %s", r.out, r.errs, flag)
	}
	d.want(0, m[1])
}

// wantNoAdvice checks that neither the text nor the hints about an execution match a pattern or name a classic repair.
func (d *forwardDesk) wantNoAdvice(id string, patterns ...string) {
	d.t.Helper()
	unwanted := regexp.MustCompile(strings.Join(append(patterns, "retry-now", "task parked", "execution (restart|rerun|compensate)"), "|"))
	for _, line := range []string{"why", "why -o json", "get", "get -o json"} {
		if out := d.want(0, "execution "+line+" "+id).out; unwanted.MatchString(out) {
			d.t.Errorf("%s: got %s, want no %q", line, out, unwanted.FindString(out))
		}
	}
}

func TestWhyNamesTheRetryOfAllExecutionsAtAStuckStep(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("delivery", "a", "b")
	d.until("execution why $a", "next attempt")
	why := d.want(0, "execution why $a", "a typo", "execution_forward_test.go", "idempotency key", `2 executions of delivery are stalled at "ship"`)
	if !strings.HasPrefix(why.out, `The function is stalled at "ship"`) {
		t.Errorf("got %s, want the stall first", why.out)
	}
	d.want(0, "execution get $a", "delivery 1, forward-only")
	d.want(0, "execution why $a -o json", `"nextCommands":["pawl execution retry $a"`)
	d.want(0, "__complete execution retry ''", "$a", "$b")
	d.wantNoAdvice("$a")
	d.want(0, "execution retry --query stalledAt=ship --dry-run", "2 of 2 executions would be retried")
	d.runPrinted(why, "--query")
	d.want(0, "execution trace $b", "retry")

	d.document("execution start reminder")
	d.until("execution why $executionId", "a typo")
	d.wantNoAdvice("$executionId")
	d.fixed.Store(true)
	d.want(0, "execution retry $executionId", "retried")
	d.untilStatus("$executionId", "COMPLETED")
}

func TestRetryListsTheCallsThatResolveDecides(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a", "b", "c", "d")
	d.wantNoAdvice("$a", "execution retry")
	d.want(operate.ExitWarnings, "doctor", "parked calls: 4 executions of payout", "/docs/stuck")
	d.vars["call"] = regexp.MustCompile(`"callId":"([^"]+)"`).FindStringSubmatch(d.want(0, "execution why $a -o json").out)[1]
	d.want(0, "__complete execution resolve $a --call ''", "$call\twire")
	for _, selection := range []string{"$a", "$a --dry-run", "$a $b", "--query def=payout", "--query def=payout --dry-run"} {
		d.want(0, "execution retry "+selection, "\n  pawl execution resolve $a --call $call --again\n")
	}
	d.want(0, "execution retry $a -o json", `"skipped":[{`)
	for flags, text := range map[string]string{
		"--again":                        "call: is required",
		"--call wire":                    "one of --result",
		"--call wire --again=false":      "one of --result",
		"--call wire --again --result 1": "cannot be combined",
		"--call wire --error --dry-run":  "needs a message",
	} {
		d.want(cli.ExitUsage, "execution resolve $a "+flags, text)
	}
	d.want(cli.ExitRefused, "execution resolve $a --call wire --result receipt", "result: ")
	d.want(cli.ExitRefused, "execution resolve $a --call wire --happened -o json", `"nextCommands":["pawl execution why $a"]`)
	d.dryRun("execution resolve $a --call wire --again")

	d.document(`execution resolve --key a --call wire --result '"r-1"'`)
	d.until("execution get $a", `{"result":"r-1"}`)
	d.document(`execution resolve $b --call wire --result '{"result":"r-2"}'`)
	d.until("execution get $b", `{"result":"r-2"}`)
	d.want(0, "execution resolve $c --call wire --error 'no account'", "failed wire")
	d.untilStatus("$c", "FAILED")
	d.want(0, "execution why $c", "no account", "--not-happened")
	d.wantNoAdvice("$c", "execution retry")
	for _, operation := range []string{"retry", "restart", "rerun", "compensate", "compensate --dry-run"} {
		d.want(cli.ExitRefused, "execution "+operation+" $c", "forward-only")
	}
	d.fixed.Store(true)
	d.runPrinted(d.want(0, "execution retry $d"), "--again")
	d.until("execution get $d", "wired")
	if got := d.wires.Load(); got != 5 {
		t.Errorf("the step ran %d times, want 5", got)
	}
}

func TestResolveDecidesTheRepeatOfAnEarlierRound(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("dunning", "a", "b")
	d.wantNoAdvice("$a", "execution retry")
	if r := d.want(0, "task parked list", "$a"); strings.Contains(r.errs, "task parked") {
		t.Errorf("got %s, want no command for classic functions", r.errs)
	}
	d.fixed.Store(true)
	d.runPrinted(d.want(0, "execution why $a"), "--not-happened")
	d.until("execution get $a", "wired")
	d.runPrinted(d.want(0, "execution why $b"), "--happened")
	d.runPrinted(d.want(0, "execution why $b"), "--new-work")
	d.until("execution get $b", "wired")
}

func TestCancelNamesTheCompensationThatItWaitsFor(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("booking", "a", "b")
	for _, selection := range []string{"$a", "$a $b"} {
		if r := d.want(0, "execution cancel "+selection, "warning: the cancellation waits", "release"); !strings.Contains(r.out, "canceled") {
			t.Errorf("got %q, want canceled", r.out)
		}
	}
}

func TestWhyNamesTheLineAtWhichTheCodeWaits(t *testing.T) {
	d := newDesk(t)
	_, _, line, _ := runtime.Caller(0)
	approval := pawl.NewDurable("approval", func(c *pawl.Context, _ struct{}) (bool, error) { return pawl.WaitFor[bool](c, "approved") })
	expense := pawl.NewDurable("expense", func(c *pawl.Context, in struct{}) (bool, error) { return approval.Call(c, in) })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(approval, expense)
	d.cluster.Work(w)
	d.until("definition list", "approval")
	d.until("definition list", "expense")
	d.document("execution start expense")
	d.until("execution why $executionId", fmt.Sprint("signal at execution_forward_test.go:", line+1))
	d.want(0, "execution why $executionId", fmt.Sprint("child at execution_forward_test.go:", line+2))
}

func TestStartThatTimesOutNamesTheStall(t *testing.T) {
	d := newForwardDesk(t)
	testwait.Until(t, "the stall in the error", func() bool {
		return strings.Contains(d.want(cli.ExitUnknown, "execution start payout --wait --timeout 1s").errs, "it is stalled: the bank is down")
	})
}
