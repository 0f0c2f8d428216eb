package guide

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func wantPrinted(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestValuesPollingKeysAndContinuation(t *testing.T) {
	ctx, cluster := t.Context(), serve(t, sdktest.Only(issueTicket, awaitExport, chargeInvoice, membership, charge, refund))
	ticket := sdktest.Begin(cluster, issueTicket, struct{}{})
	values := must(sdktest.Wait(cluster, ticket))
	must(time.Parse(time.RFC3339, values[1].(string)))
	if len(values[0].(string)) != 36 || values[2].(float64) >= 1 || values[3] != ticket.ID {
		t.Errorf("got %v, want a UUID, a time, a fraction and %s", values, ticket.ID)
	}

	must(sdktest.Wait(cluster, must(awaitExport.Start(ctx, cluster.Client, "sales"))))
	if polls := exportPolls.take(); len(polls) != 3 || polls[0] != polls[2] {
		t.Errorf("got the polls %v, want three in one attempt", polls)
	}

	bank.Reset()
	must(sdktest.Run(cluster, chargeInvoice, "inv-7"))
	wantPrinted(t, bank.Total(), "500")

	bank.Reset()
	run := sdktest.Begin(cluster, membership, 1)
	cluster.Skip(31 * 24 * time.Hour)
	var state map[string]int
	err := run.State(ctx, &state) // in a client
	wantPrinted(t, []any{state, bank.Total(), err}, "[map[paid:2] 1800 <nil>]")
}

func TestErrorsAndCancellation(t *testing.T) {
	cluster := serve(t, sdktest.Only(choosePayment, authorizeCard, closeAccount, lock, unlock,
		uploadTable, uploadRows, trackParcel, emailCustomer))
	wantPrinted(t, must(sdktest.Run(cluster, choosePayment, 500)), "card")
	wantPrinted(t, must(sdktest.Run(cluster, choosePayment, 5000)), "invoice")
	_, err := sdktest.Run(cluster, closeAccount, "eve")
	if _, locked := locks.Load("eve"); locked || err == nil {
		t.Errorf("got the lock state %v and %v, want false and an error", locked, err)
	}

	upload := sdktest.Begin(cluster, uploadTable, 2)
	<-uploadStarted
	wantPrinted(t, upload.Cancel(t.Context(), ""), "<nil>")
	var ended *pawl.ExecutionError
	if _, err := sdktest.Wait(cluster, upload); !errors.As(err, &ended) || !strings.Contains(fmt.Sprint(ended.Status), "TERMINATED") {
		t.Errorf("got %v, want a terminated execution", err)
	}

	wantPrinted(t, must(sdktest.Run(cluster, trackParcel, struct{}{})), "overdue")
	sdktest.Explore(cluster, trackParcel, sdktest.Scenario[struct{}, string]{
		Signals: map[string][]any{"shipped": {"P7"}},
		Faults:  []string{"timeout during email_customer"},
		Check: func(o sdktest.Outcome[string]) error {
			wantPrinted(t, o.Output, "P7") // The function never receives the step's timeout.
			return o.Err
		},
	})
}

func TestParallelWorkAndChildren(t *testing.T) {
	child := checkout.Mock(func(*pawl.Context, int) (string, error) { return "P8", nil })
	cluster := serve(t, sdktest.Only(getRate, listRates, refreshRates, lowestRate, firstRate, askShipping,
		reportDelay, emailCustomer, buyGift, child))
	wantPrinted(t, must(sdktest.Run(cluster, refreshRates, []string{"air", "rail"})), "[300 400]")
	wantPrinted(t, must(sdktest.Run(cluster, refreshRates, []string{"truck"})), "[500]")
	wantPrinted(t, must(sdktest.Run(cluster, lowestRate, struct{}{})), "300")
	wantPrinted(t, must(sdktest.Run(cluster, askShipping, struct{}{})), "[300 400]")
	wantPrinted(t, must(sdktest.Run(cluster, buyGift, struct{}{})), "P8")
	if rate := must(sdktest.Run(cluster, firstRate, struct{}{})); rate != 300 && rate != 400 {
		t.Errorf("got the rate %d, want 300 or 400", rate)
	}

	mailbox.take()
	run := sdktest.Begin(cluster, reportDelay, struct{}{})
	cluster.Skip(48 * time.Hour)
	wantPrinted(t, shipped.Send(t.Context(), run, "P7"), "<nil>")
	wantPrinted(t, must(sdktest.Wait(cluster, run)), "P7")
	wantPrinted(t, mailbox.take(), "[delayed]")
}

var sendFax = pawl.NewStep("send_fax", mailbox.sender("faxed "))

var oldEnroll = pawl.NewDurable("enroll", func(c *pawl.Context, user string) (bool, error) {
	sendFax.Must(c, user)
	pawl.RemoteStep[string, bool]("send_letter").Must(c, user)
	return true, pawl.Sleep(c, 7*24*time.Hour)
})

func TestOpenExecutionSurvivesACodeChange(t *testing.T) {
	mailbox.take()
	cluster := sdktest.Start(t, 1)
	ctx, client := t.Context(), cluster.Client
	oldWorker := pawl.NewWorker(client)
	oldWorker.Add(oldEnroll, sendFax, sendGreeting)
	oldCtx, stop := context.WithCancel(ctx)
	stopped := make(chan error, 1)
	go func() { stopped <- oldWorker.Run(oldCtx) }()
	run := must(oldEnroll.Start(ctx, client, "ada"))
	for change, err := range run.Watch(ctx) {
		if must(change, err); strings.Contains(cluster.Story(run.ID), "sleep") {
			break
		}
	}
	stop()
	<-stopped

	declarations := []pawl.Declaration{enroll, screenUser, sendGreeting, emailCustomer}
	findings, err := pawl.Check(ctx, client, "", declarations...)
	wantPrinted(t, must(findings, err), "[]")

	cluster.Serve(sdktest.Only(declarations...))
	must(sdktest.Wait(cluster, run))
	must(sdktest.Run(cluster, enroll, "bob"))
	wantPrinted(t, strings.Join(mailbox.take(), ", "), "faxed ada, greeted ada, ada, screened bob, greeted bob, bob")
}
