// Package guide contains the Go snippets of the manual. Only its tests use it.
package guide

import (
	"context"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

var shipped = pawl.NewSignal[string]("shipped")
var refund = pawl.NewStep("refund", bank.RefundIfCharged) // func(context.Context, int) (bool, error)
var charge = pawl.NewStep("charge", bank.Charge, pawl.StepTimeout(30*time.Second), pawl.CompensatedBy(refund))

var checkout = pawl.NewDurable("checkout", func(c *pawl.Context, cents int) (string, error) {
	charge.Must(c, cents)
	return shipped.Wait(c, pawl.Timeout(72*time.Hour))
})

func placeOrder(ctx context.Context, client *pawl.Client) (string, error) {
	ctx = pawl.WithRequestContext(ctx, map[string]string{"tenant": "acme"})
	run, err := checkout.Start(ctx, client, 500, pawl.WithKey("order-7"))
	if err != nil {
		return "", err
	}
	if err := shipped.Send(ctx, run, "P7"); err != nil {
		return "", err
	}
	return run.Wait(ctx)
}

var lock = pawl.NewStep("lock", func(_ context.Context, account string) (bool, error) {
	locks.Store(account, true)
	return true, nil
})

var unlock = pawl.NewStep("unlock", func(_ context.Context, account string) (bool, error) {
	locks.Delete(account)
	return true, nil
})

var freeze = pawl.NewDurable("freeze", func(c *pawl.Context, account string) (bool, error) {
	lock.Must(c, account)
	defer pawl.Shield(c, func() { unlock.Must(c, account) })
	return true, pawl.Sleep(c, time.Hour)
})

var copyPages = pawl.NewStep("copy_pages", func(ctx context.Context, pages int) (int, error) {
	page, _, err := pawl.LastCheckpoint[int](ctx)
	for ; err == nil && page < pages; page++ {
		if err = warehouse.Copy(page); err == nil {
			err = pawl.Checkpoint(ctx, page+1)
		}
	}
	return pages, err
}, pawl.ProgressTimeout(time.Minute))

var price = pawl.NewMethodStep("price", Catalog.Price)

func reportErrors(ctx context.Context, next func(context.Context) error) error {
	err := next(ctx)
	if err != nil {
		report(err, pawl.RequestContext(ctx)["tenant"])
	}
	return err
}

var closeDay = pawl.NewDurable("close_day", func(c *pawl.Context, _ struct{}) (string, error) {
	return pawl.RequestContext(c)["pawl.scheduledTime"], nil
}, pawl.Cron("nightly", "0 2 * * *", pawl.CronZone("Europe/Paris")))

func readText(ctx context.Context, run *pawl.Execution[bool]) (text string, err error) {
	for chunk, err := range run.Stream(ctx, 0) {
		var token string
		if err == nil {
			err = chunk.Decode(&token)
		}
		if err != nil {
			return "", err
		}
		text += token
	}
	return text, nil
}

var ask = pawl.NewInlineStep[string]("ask", pawl.StepTimeout(time.Minute))

var interview = pawl.NewDurable("interview", func(c *pawl.Context, questions []string) ([]string, error) {
	var history []string
	for turn, question := range questions {
		history = append(history, question)
		answer := ask.Must(c, map[string]int{"turn": turn}, func(ctx context.Context) (string, error) {
			return complete(ctx, history)
		})
		history = append(history, answer)
	}
	return history, nil
})
