package pawl_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type Payment struct {
	Customer string `json:"customer"`
	Cents    int    `json:"cents"`
}

var chargeCard = pawl.NewStep("charge_card", func(ctx context.Context, p Payment) (string, error) {
	if p.Cents <= 0 {
		return "", pawl.Terminal(&pawl.Failure{Type: "InvalidAmount", Message: "the amount must be positive"})
	}
	attempt, _ := pawl.AttemptOf(ctx)
	return "charge-" + attempt.IdempotencyKey, nil // Pass the key to the payment provider.
}, pawl.Strict(), pawl.CompensatedBy(refundCharge))

var refundCharge = pawl.NewStep("refund_charge", func(ctx context.Context, _ Payment) (struct{}, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	log.Println("refunding any charge with the key", attempt.CompensatedKey)
	return struct{}{}, nil
})

var checkout = pawl.NewFunction("checkout", func(c *pawl.Context, p Payment) (string, error) {
	charge, err := chargeCard.Call(c, p)
	if err != nil {
		return "", err
	}
	pawl.SetState(c, map[string]string{"stage": "paid", "charge": charge})
	return pawl.WaitFor[string](c, "shipped", pawl.Timeout(72*time.Hour))
}, pawl.StrictFunction())

func ExampleServe() {
	// Serves checkout and its steps until SIGTERM.
	if err := pawl.Serve(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func ExampleFunction_Start() {
	ctx := context.Background()
	client, err := pawl.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	run, err := checkout.Start(ctx, client, Payment{Customer: "ada", Cents: 1200}, pawl.WithKey("order-17"))
	if err != nil {
		log.Fatal(err)
	}
	if err := run.Signal(ctx, "shipped", "parcel-42"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
}

func ExampleStep_Call() {
	// Outside a function, a step is a plain call.
	_, err := chargeCard.Call(context.Background(), Payment{Customer: "ada"})
	fmt.Println(err)
	// Output: the amount must be positive
}

func ExampleEach() {
	pawl.NewFunction("charge_all", func(c *pawl.Context, payments []Payment) ([]string, error) {
		return pawl.Each(c, payments, 10, func(c *pawl.Context, p Payment) (string, error) {
			charge, err := chargeCard.Call(c, p)
			if e, ok := errors.AsType[*pawl.CallError](err); ok && e.Type == "InvalidAmount" {
				return "skipped", nil
			}
			return charge, err
		})
	}, pawl.StrictFunction())
}

func ExampleRace() {
	pawl.NewFunction("approval", func(c *pawl.Context, _ struct{}) (string, error) {
		_, decision, err := pawl.Race(c,
			func(c *pawl.Context) (string, error) { return pawl.WaitFor[string](c, "decision") },
			func(c *pawl.Context) (string, error) { return "expired", pawl.Sleep(c, 24*time.Hour) })
		return decision, err
	}, pawl.StrictFunction())
}

func ExampleContinueWith() {
	pawl.NewFunction("counter", func(c *pawl.Context, total int) (int, error) {
		for range 1000 {
			n, err := pawl.WaitFor[int](c, "add")
			if err != nil {
				return total, err
			}
			total += n
			pawl.SetState(c, map[string]int{"total": total})
		}
		return 0, pawl.ContinueWith(total)
	}, pawl.StrictFunction())
}

func ExampleCheck() {
	ctx := context.Background()
	client, err := pawl.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	findings, err := pawl.Check(ctx, client, "")
	if err != nil || len(findings) > 0 {
		log.Fatal(findings, err)
	}
}
