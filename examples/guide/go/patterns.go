package guide

import (
	"context"
	"errors"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

var issueTicket = pawl.NewDurable("issue_ticket", func(c *pawl.Context, _ struct{}) ([]any, error) {
	return []any{pawl.UUID(c), pawl.Now(c), pawl.Random(c), c.ExecutionID()}, nil
})

var membership = pawl.NewDurable("membership", func(c *pawl.Context, month int) (int, error) {
	charge.Must(c, 900)
	pawl.SetState(c, map[string]int{"paid": month})
	if err := pawl.Sleep(c, 30*24*time.Hour); err != nil {
		return 0, err
	}
	return 0, pawl.ContinueWith(month + 1)
})

var awaitExport = pawl.NewStep("await_export", func(ctx context.Context, name string) (bool, error) {
	if !exportReady(ctx, name) {
		return false, pawl.Snooze(30 * time.Second)
	}
	return true, nil
}, pawl.TotalTimeout(time.Hour))

var authorizeCard = pawl.NewStep("authorize_card", func(_ context.Context, cents int) (bool, error) {
	if cents > 1000 {
		return false, pawl.Terminal(&pawl.Failure{Type: "Declined", Message: "over the limit"})
	}
	return true, nil
})

var choosePayment = pawl.NewDurable("choose_payment", func(c *pawl.Context, cents int) (string, error) {
	_, err := authorizeCard.Call(c, cents)
	var failure *pawl.CallError
	if errors.As(err, &failure) && failure.Type == "Declined" {
		return "invoice", nil
	}
	return "card", err
})

var emailCustomer = pawl.NewStep("email_customer", mailbox.sender(""), pawl.StepTimeout(30*time.Second))

var trackParcel = pawl.NewDurable("track_parcel", func(c *pawl.Context, _ struct{}) (string, error) {
	parcel, err := shipped.Wait(c, pawl.Timeout(72*time.Hour))
	if errors.Is(err, pawl.ErrTimedOut) {
		return "overdue", nil
	} else if err != nil {
		return "", err
	}
	emailCustomer.Must(c, parcel)
	return parcel, nil
})

var closeAccount = pawl.NewDurable("close_account", func(c *pawl.Context, account string) (bool, error) {
	lock.Must(c, account)
	pawl.Compensate(c, unlock, account)
	return authorizeCard.Call(c, 5000)
})

var uploadRows = pawl.NewStep("upload_rows", func(ctx context.Context, rows int) (int, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	for row := range rows {
		select {
		case <-attempt.CancelRequested():
			return 0, errors.New("upload canceled")
		default:
			uploadRow(ctx, row)
		}
	}
	return rows, nil
})

var uploadTable = pawl.NewDurable("upload_table", func(c *pawl.Context, rows int) (int, error) {
	return uploadRows.Call(c, rows)
})

var chargeInvoice = pawl.NewDurable("charge_invoice", func(c *pawl.Context, invoice string) (bool, error) {
	const cents = 500
	charge.WithKey(invoice).Must(c, cents)
	return charge.WithKey(invoice).Call(c, cents)
})

var getRate = pawl.NewStep("get_rate", func(_ context.Context, carrier string) (int, error) {
	return 100 * len(carrier), nil
}, pawl.Shared())

var listRates = pawl.NewDurable("list_rates", func(c *pawl.Context, carriers []string) ([]int, error) {
	rates, err := pawl.Each(c, carriers, 5, func(c *pawl.Context, carrier string) (int, error) {
		return getRate.Call(c, carrier)
	})
	return rates, err
})

var lowestRate = pawl.NewDurable("lowest_rate", func(c *pawl.Context, _ struct{}) (int, error) {
	air := pawl.Spawn(c, func(c *pawl.Context) (int, error) { return getRate.Call(c, "air") })
	rail := getRate.Go(c, "rail") // shorter, for one call
	return min(air.Must(), rail.Must()), nil
})

var firstRate = pawl.NewDurable("first_rate", func(c *pawl.Context, _ struct{}) (int, error) {
	_, rate, err := pawl.Race(c,
		func(c *pawl.Context) (int, error) { return getRate.Call(c, "air") },
		func(c *pawl.Context) (int, error) { return getRate.Call(c, "rail") })
	return rate, err
})

var reportDelay = pawl.NewDurable("report_delay", func(c *pawl.Context, _ struct{}) (string, error) {
	parcel := shipped.Receive(c)
	if pawl.Select(c, parcel, pawl.After(c, 24*time.Hour)) == 1 {
		emailCustomer.Must(c, "delayed")
	}
	return parcel.Get()
})

var buyGift = pawl.NewDurable("buy_gift", func(c *pawl.Context, _ struct{}) (string, error) {
	parcel, err := checkout.Call(c, 500)
	return parcel, err
})

var refreshRates = pawl.NewDurable("refresh_rates", func(c *pawl.Context, carriers []string) ([]int, error) {
	return listRates.WithKey("rates").WithKeyFreeAtEnd().Call(c, carriers)
})

var remoteRate = pawl.RemoteStep[string, int]("get_rate")
var remoteRates = pawl.RemoteFunction[[]string, []int]("list_rates")

var askShipping = pawl.NewDurable("ask_shipping", func(c *pawl.Context, _ struct{}) ([]int, error) {
	rates, err := remoteRates.Call(c, []string{"air"})
	return append(rates, remoteRate.Must(c, "rail")), err
})

var greetUser = mailbox.sender("greeted ")
var screenUser = pawl.NewStep("screen_user", mailbox.sender("screened "), pawl.RetryDelay(2*time.Second, 5*time.Minute))
var sendGreeting = pawl.NewStep("send_greeting", greetUser, pawl.Was("send_letter"))

var enroll = pawl.NewDurable("enroll", enrollUser, pawl.Dropped("send_fax"))

func enrollUser(c *pawl.Context, user string) (bool, error) {
	if pawl.Since(c, "screening") {
		screenUser.Must(c, user)
	}
	sendGreeting.Must(c, user)
	if err := pawl.Sleep(c, 7*24*time.Hour); err != nil {
		return false, err
	}
	return emailCustomer.Call(c, user)
}
