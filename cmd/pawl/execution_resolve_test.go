package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

// keyedDesk serves the function "invoice", which calls the keyed child "collect". The child reads a quote, and then
// charges a card that is declined until accepted is set. The input of "invoice" selects the key and the child.
type keyedDesk struct {
	*desk
	accepted atomic.Bool
	charges  atomic.Int32
}

type invoiceInput struct {
	Key   string `json:"key"`
	Child string `json:"child,omitempty"`
}

func newKeyedDesk(t *testing.T) *keyedDesk {
	d := &keyedDesk{desk: newDesk(t)}
	quote := pawl.NewStep("quote", func(context.Context, struct{}) (int, error) { return 900, nil })
	debit := pawl.NewStep("debit", func(context.Context, int) (int32, error) {
		if !d.accepted.Load() {
			return 0, pawl.Terminal(errors.New("the card was declined"))
		}
		return d.charges.Add(1), nil
	})
	collect := pawl.NewDurable("collect", func(c *pawl.Context, in struct{}) (int32, error) { return debit.Call(c, quote.Must(c, in)) })
	direct := pawl.NewDurable("direct", func(c *pawl.Context, _ struct{}) (int32, error) { return debit.Call(c, 900) })
	classic := pawl.NewFunction("classic", func(*pawl.Context, struct{}) (int32, error) { return 0, nil })
	children := map[string]*pawl.Function[struct{}, int32]{"": collect, "direct": direct, "classic": classic}
	invoice := pawl.NewDurable("invoice", func(c *pawl.Context, in invoiceInput) (int32, error) {
		return children[in.Child].WithKey(in.Key).Call(c, struct{}{})
	})
	billing := pawl.NewDurable("billing", func(c *pawl.Context, in invoiceInput) (int32, error) { return invoice.Call(c, in) })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(quote, debit, collect, direct, classic, invoice, billing)
	d.cluster.Work(w)
	for _, name := range []string{"collect", "direct", "classic", "invoice", "billing"} {
		d.until("definition list", name)
	}
	return d
}

// finish runs a function until it has a status. It saves its id as $executionId, and that of the keyed child as $KEY.
func (d *keyedDesk) finish(function, key, child, status string) {
	d.t.Helper()
	d.document(fmt.Sprintf(`execution start %s --input '{"key":%q,"child":%q}'`, function, key, child))
	d.untilStatus("$executionId", status)
	d.vars[key] = strings.Fields(d.want(0, "execution list -q --query key="+key).out)[0]
}

var confirmFlag = regexp.MustCompile(`--confirm (\w+)\n`)

// digestOf returns the digest that the dry run of a command prints, and checks that the output contains the texts.
func (d *desk) digestOf(line string, texts ...string) string {
	d.t.Helper()
	r := d.want(0, line+" --dry-run", texts...)
	m := confirmFlag.FindStringSubmatch(r.errs)
	if m == nil {
		d.t.Fatalf("got %s, want a command with --confirm", r.errs)
	}
	return m[1]
}

func TestCompletedStepNeedsAConfirmedPlan(t *testing.T) {
	d := newKeyedDesk(t)
	d.finish("invoice", "a", "", "FAILED")
	d.finish("invoice", "b", "", "FAILED")
	d.accepted.Store(true)
	d.finish("invoice", "a", "", "FAILED")
	d.want(0, "execution why $executionId", "earlier_error", "pawl execution why $a\n")
	d.want(0, "execution why $executionId -o json", `"nextCommands":["pawl execution why $a"`)
	d.want(0, "execution get $executionId", "collect got the old error of execution $a")
	d.want(0, "execution get $a", "because quote has completed")
	d.want(0, "execution why $a", "blocking_step", "--not-happened\n")

	const resolve = "execution resolve $a --call quote --not-happened"
	d.want(cli.ExitRefused, resolve, "The step has completed", "needs --confirm")
	d.want(cli.ExitRefused, resolve+" --confirm "+d.digestOf("execution resolve $b --call quote --not-happened"), "the plan differs")
	d.want(cli.ExitUsage, "execution resolve $a --call quote --again --confirm 1", "confirm: requires")
	d.dryRun(resolve)
	digest := d.digestOf(resolve, "any effect that remains is repeated")
	d.want(0, resolve+" --dry-run -o json", `"digest":"`+digest, "--confirm="+digest)
	for range 2 {
		d.want(0, resolve+" --request-id once --confirm "+digest, "recorded that quote had no effect")
	}
	d.finish("invoice", "a", "", "COMPLETED")

	const resolveAll = "execution resolve --query def=collect --step quote --not-happened"
	d.want(0, resolveAll+" --confirm "+d.digestOf(resolveAll, "1 × quote in collect: completed", "any effect that remains is repeated"), "$b  resolved 1 call")
	d.finish("invoice", "b", "", "COMPLETED")
}

func TestWaitingStepThatDidNotHappenNeedsNoConfirmation(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a")
	d.runPrinted(d.want(0, "execution why $a"), "--not-happened")
	d.want(0, "execution why $a", "waits for corrected arguments")
}

// hang starts an execution whose step blocks in its first attempt. It returns when that attempt is over a minute old.
func (d *desk) hang() {
	// Workers send heartbeats in real time, so skipped time would expire the default response timeout.
	d.want(0, "definition apply "+write(d.t, "upload.json", `{"name":"upload","responseTimeoutSeconds":3600,"retryDelaySeconds":0}`))
	var attempts atomic.Int32
	upload := pawl.NewStep("upload", func(ctx context.Context, _ struct{}) (int32, error) {
		if attempts.Add(1) == 1 {
			<-ctx.Done()
		}
		return attempts.Load(), ctx.Err()
	})
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(upload, pawl.NewDurable("backup", func(c *pawl.Context, in struct{}) (int32, error) { return upload.Call(c, in) }))
	d.cluster.Work(w)
	d.until("definition list", "backup")
	d.startUntil("backup", "upload: leased", "a")
	d.wantWithout("execution retry $a", "--abandon")
	d.cluster.Advance(61 * time.Second)
	d.want(0, "execution retry $a") // The skipped time has expired the lease of the function itself.
	d.until("execution why $a", "$function: leased")
}

func TestAbandonEndsAHangingAttempt(t *testing.T) {
	d := newDesk(t)
	d.hang()
	d.want(0, "execution why $a", "upload: leased", "--abandon\n")
	d.wantWithout("execution why $a", "stalled")
	d.want(0, "execution get $a", "upload has been running for over a minute")
	d.want(cli.ExitRefused, "execution resolve $a --call upload --again", "--abandon")
	d.dryRun("execution resolve $a --call upload --abandon")
	d.digestOf("execution resolve --query def=backup --step upload --abandon", "1 × upload in backup: running")
	r := d.want(0, "execution retry $a", "a retry does not interrupt it")
	if r.out != "retried\n" {
		t.Errorf("got %q, want the output of the releases", r.out)
	}
	d.runPrinted(r, "--abandon")
	d.until("execution get $a", `{"result":2}`)
}

func TestResolveByQueryAppliesOnlyAConfirmedPlan(t *testing.T) {
	d := newForwardDesk(t)
	for flags, text := range map[string]string{
		"--query def=payout --again":                            "requires --step",
		"--query def=payout --step wire --call wire --again":    "cannot be combined",
		"--query def=payout --step wire --new-work":             "one by one",
		"--query def=payout --step wire --result 1":             "must be null or {}",
		`--query def=payout --step wire --result '{"id":null}'`: "must be null or {}",
		"--key a --query def=payout --step wire --again":        "cannot be combined",
		"--step wire --again":                                   "takes an execution id",
	} {
		d.want(cli.ExitUsage, "execution resolve "+flags, text)
	}
	const resolve = "execution resolve --query status=RUNNING --step wire "
	d.want(0, resolve+"--again", `no call of "wire"`)
	d.stall("payout", "a", "b")
	d.stall("booking", "other")
	d.want(cli.ExitRefused, resolve+"--error unpaid", "needs --confirm")
	stale := d.digestOf(resolve+"--error unpaid", "2 × wire in payout: stalled", "also selects 1 execution", "IDEMPOTENCY KEY")
	d.want(cli.ExitRefused, resolve+"--again --confirm "+stale, "the plan differs")
	d.want(cli.ExitRefused, resolve+"--error other --confirm "+stale, "the plan differs")
	d.stall("payout", "c")
	d.want(cli.ExitRefused, resolve+"--error unpaid --confirm "+stale, "the plan differs")
	d.dryRun(resolve + "--error unpaid")
	if got := d.count("stalledAt = wire"); got != 3 {
		t.Fatalf("got %d stalled executions, want 3", got)
	}

	var plan struct {
		Digest string
		Calls  []struct{ CallID, IdempotencyKey string }
	}
	if err := json.Unmarshal([]byte(d.want(0, resolve+"--error unpaid --dry-run -o json").out), &plan); err != nil || len(plan.Calls) != 3 {
		t.Fatalf("got %+v and %v, want 3 calls", plan, err)
	}
	if out := parseBulk(t, d.want(0, resolve+"--error unpaid --reason closed -o json --confirm "+plan.Digest)); out.Summary.Done != 3 {
		t.Errorf("got %+v, want 3 resolved executions", out)
	}
	for _, id := range []string{"$a", "$b", "$c"} {
		d.untilStatus(id, "FAILED")
	}
	d.want(0, "execution trace $a", "closed")
	d.want(cli.ExitRefused, resolve+"--error unpaid --confirm "+plan.Digest, "the plan differs")

	const record = "execution resolve --query def=payout --step wire --not-happened"
	d.runPrinted(d.want(0, record+" --dry-run", "3 × wire in payout: outcome unknown"), "--confirm")
	d.want(0, "execution why $a", "it has left no effect")
}

func TestResolveByQueryWarnsOfAResultThatLacksAField(t *testing.T) {
	d := &forwardDesk{desk: newDesk(t)}
	type label struct{ Code string }
	printLabel := pawl.NewStep("print", func(context.Context, struct{}) (label, error) { return label{}, errors.New("down") }, pawl.Retries(0))
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(printLabel, pawl.NewDurable("parcel", func(c *pawl.Context, in struct{}) (label, error) { return printLabel.Call(c, in) }))
	d.cluster.Work(w)
	d.until("definition list", "parcel")
	d.stall("parcel", "a")
	d.digestOf("execution resolve --query def=parcel --step print --result {}", "! Check the result", "Code")
	d.digestOf("execution resolve --query def=parcel --step print --result null", "! ", "Code")
}

// stallMailing starts a function whose child has n parked calls of the step "mail". It saves the child's id as $child.
func (d *desk) stallMailing(n int) {
	mail := pawl.NewStep("mail", func(context.Context, int) (struct{}, error) { return struct{}{}, errors.New("down") }, pawl.Retries(0))
	mailing := pawl.NewDurable("mailing", func(c *pawl.Context, _ struct{}) ([]struct{}, error) {
		items := make([]int, n)
		for i := range items {
			items[i] = i
		}
		return pawl.Each(c, items, n, func(c *pawl.Context, i int) (struct{}, error) { return mail.Call(c, i) })
	})
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(mail, mailing, pawl.NewDurable("campaign", func(c *pawl.Context, in struct{}) ([]struct{}, error) { return mailing.Call(c, in) }))
	d.cluster.Work(w)
	d.until("definition list", "mailing")
	d.until("definition list", "campaign")
	d.document("execution start campaign")
	d.until(fmt.Sprint("execution list --query parkedCalls=", n), "mailing")
	d.vars["child"] = strings.TrimSpace(d.want(0, "execution list -q --query def=mailing").out)
}

func TestResolveByQuerySaysThatThePlanOmitsCalls(t *testing.T) {
	d := newDesk(t)
	d.stallMailing(1010)
	d.want(0, "execution resolve --query def=campaign --step mail --result null --dry-run", `no call of "mail"`)
	const resolve = "execution resolve --query def=mailing --step mail --result null"
	d.want(0, resolve+" --dry-run -o json", `"incomplete":true`)
	d.want(0, resolve+" --confirm "+d.digestOf(resolve), "the plan may omit calls in 1 execution, such as $child")
	if r := d.want(0, resolve+" --confirm "+d.digestOf(resolve), "$child  resolved 1"); r.errs != "" {
		t.Errorf("got %q, want no warning", r.errs)
	}
	d.untilStatus("$executionId", "COMPLETED")
}

func TestResolveByQueryReportsAnExecutionThatIsPartlyResolved(t *testing.T) {
	d := newDesk(t)
	d.stallMailing(3)
	const resolve = "execution resolve --query def=mailing --step mail --result null"
	confirmed := resolve + " --confirm " + d.digestOf(resolve)
	var terminated atomic.Bool
	d.intercept(func(method string, n int) bool {
		if method == "Resolve" && n == 3 && !terminated.Swap(true) { // The first request is the check of the result.
			d.want(0, "execution terminate $child --address $node")
		}
		return true
	})
	d.want(cli.ExitFailed, confirmed, "resolved 1 of 3 calls; cannot resolve", "1 of 1 executions have calls that were not resolved")
}

func TestInterruptedResolveByQueryAsksForANewDigest(t *testing.T) {
	d := newDesk(t)
	d.stallMailing(3)
	const resolve = "execution resolve --query def=mailing --step mail --again"
	if r := d.interruptAt("Resolve", 2, resolve+" --confirm "+d.digestOf(resolve)); !strings.Contains(r.errs, "1 unknown") || !strings.Contains(r.errs, "with a new digest") {
		t.Errorf("got %q, want an unknown outcome and the advice for a new digest", r.errs)
	}
}
