package main

import (
	"context"
	"errors"
	"math"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/sdk"
)

func TestOperatorsResolveParkedCalls(t *testing.T) {
	d := newDesk(t)
	d.document("definition apply " + write(t, "wire.json", `{"name":"wire","retryCount":0,"park":true}`))
	var runs atomic.Int32
	wire := pawl.NewStep("wire", func(context.Context, struct{}) (float64, error) {
		if runs.Add(1) <= 3 {
			return 0, errors.New("the bank is down")
		}
		return math.NaN(), nil
	})
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(wire, pawl.NewFunction("salary", func(c *pawl.Context, in struct{}) (float64, error) { return wire.Call(c, in) }))
	d.cluster.Work(w)
	d.until("definition list", "salary")
	for _, key := range []string{"a", "b", "c"} {
		d.document("execution start salary --key " + key)
		d.until("execution get $executionId", "RUNNING, stalled, 1 parked call")
	}
	d.want(0, "task parked list --step wire --definition salary --execution $executionId --call wire", "$executionId", "the bank is down")
	for _, line := range []string{"list", "resume --step wire", "fail --key a", "complete --execution $executionId"} {
		d.wantOffers("task parked "+line+" --call ''", "wire")
	}
	d.wantOffers("task parked fail --key unknown --call ''", "")
	d.want(0, "execution why $executionId", "pawl task parked resume")
	d.want(operate.ExitWarnings, "doctor", "parked calls: 3 executions of salary")
	testwait.Until(t, "the gauge counts all three", func() bool {
		return strings.Contains(d.httpGet("/metrics"), `pawl_functions_stalled{definition="salary"} 3`)
	})

	d.want(cli.ExitUsage, "task parked fail --definition salary", "--step")
	d.want(cli.ExitUsage, "task parked fail --step wire --execution=", "is empty")
	d.want(0, "task parked fail --step wire --dry-run", "would fail 3 parked calls")
	d.want(0, "task parked fail --key a --call wire", "failed 1 parked call")
	d.until("execution get --key a", "Step wire failed: ")
	for range 2 {
		d.want(0, "task parked resume --step wire --request-id once", "resumed 2 parked calls")
		d.until("execution why --key b", "pawl task parked complete")
		d.until("execution why --key c", "pawl task parked complete")
	}
	const complete = `task parked complete --step wire --result '{"result":7.25}'`
	d.want(cli.ExitRefused, complete, "2 parked calls match")
	d.want(0, complete+" --all", "completed 2 parked calls")
	d.until("execution get --key c", `{"result":7.25}`)
	if got := runs.Load(); got != 5 {
		t.Errorf("the step ran %d times, want 5", got)
	}
}

func TestOperatorFindsFailedItemsAndResolvesPossibleRepeats(t *testing.T) {
	type payment struct{ Person, Cents int }
	d := newDesk(t)
	var fixed atomic.Bool
	// The retry runs both failed payments at once, and their order decides the names of the reports.
	// The fourth payment therefore waits until the third report is parked.
	thirdParked := make(chan struct{})
	pay := pawl.NewStep("pay", func(ctx context.Context, p payment) (int, error) {
		switch {
		case p.Person > 2 && !fixed.Load():
			return 0, pawl.Terminal(errors.New("account closed"))
		case p.Person == 4:
			select {
			case <-thirdParked:
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		return p.Cents, nil
	})
	report := pawl.NewStep("report", func(_ context.Context, p payment) (int, error) { return p.Cents, nil })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(pay, report, pawl.NewFunction("payroll", func(c *pawl.Context, _ struct{}) ([]int, error) {
		total := 0
		reported, err := pawl.Each(c, []int{1, 2, 3, 4}, 1, func(c *pawl.Context, person int) (int, error) {
			cents, _ := pay.Call(c, payment{person, 5})
			total += cents
			return report.Call(c, payment{person, cents})
		})
		if total < 20 {
			return nil, pawl.Terminal(errors.New("some are unpaid"))
		}
		return reported, err
	}))
	d.cluster.Work(w)
	d.until("definition list", "payroll")
	d.document("execution start payroll")
	d.until("execution get $executionId", "some are unpaid")
	for flag, rows := range map[string]string{
		"": `\n\$function .*\n(pay.*\nreport.*\n){4}$`,
		" --by-item": `\nbatch of 4 items: 2 failed, 2 completed\n  item 3 .*"Person":3.* FAILED .*\n    pay__3 .*\n    report__3 .*\n` +
			`  item 4 (.*\n){3}  item 1 .*\n  item 2 .* COMPLETED .*─\n$`,
	} {
		if got := d.want(0, "execution history $executionId --waterfall"+flag).out; !regexp.MustCompile(rows).MatchString(got) {
			t.Errorf("got the waterfall\n%s\nwant %s", got, rows)
		}
	}

	fixed.Store(true)
	runPrinted := func(text, command string) {
		d.want(0, regexp.MustCompile("\n  pawl (" + command + " .*)").FindStringSubmatch(text)[1])
	}
	runPrinted(d.want(cli.ExitRefused, "execution retry $executionId --step pay", "pay__3 (failed), pay__4 (failed)").errs, "execution retry")
	d.want(cli.ExitUsage, "task parked resume --step report --new-work", "requires --execution")
	d.want(cli.ExitUsage, "task parked complete --execution $executionId --same-as report__3", "requires --call")
	d.until("task parked list", "report__5")
	close(thirdParked)
	runPrinted(d.want(0, "task parked list", "may repeat report__3", `{"Person":3,"Cents":5}`, `{"Person":3,"Cents":0}`).errs, "task parked resume")
	d.until("task parked list", "report__6")
	runPrinted(d.want(0, "task parked list", "--same-as report__4").errs, "task parked complete")
	d.until("execution get $executionId", "[5,5,5,0]")
}
