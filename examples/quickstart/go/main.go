// Command orders serves the function process_order and its steps.
package main

import (
	"context"
	"errors"
	"log"

	pawl "github.com/pawlhq/pawl/sdk"
)

var (
	validate = pawl.NewStep("validate", func(_ context.Context, o Order) (bool, error) {
		if o.Cents <= 0 {
			return false, pawl.Terminal(errors.New("the order is empty")) // not retried
		}
		return true, nil
	})
	addTax = pawl.NewStep("add_tax", func(_ context.Context, o Order) (int, error) { return o.Cents / 5, nil })

	chargeInvoice = pawl.NewStep("charge_invoice", func(ctx context.Context, o Order) (Invoice, error) {
		if attempt, _ := pawl.AttemptOf(ctx); attempt.Number == 1 { // shows a retry
			return Invoice{}, errors.New("the bank does not answer")
		}
		return Invoice{Number: "INV-" + o.ID, Cents: o.Cents}, nil
	}, pawl.Strict(), pawl.CompensatedBy(refund))
	refund  = pawl.NewStep("refund", printed[Order]("refund"))
	sendSMS = pawl.NewStep("send_sms", printed[Message]("SMS"))
	notify  = pawl.NewStep("notify", printed[Message]("notification"))
)

// printed stands in for a call to another service.
func printed[T any](label string) func(context.Context, T) (bool, error) {
	return func(_ context.Context, v T) (bool, error) { log.Println(label, v); return true, nil }
}

func main() {
	if err := pawl.Serve(context.Background()); err != nil { // connects to PAWL_ADDR, or 127.0.0.1:8080
		log.Fatal(err)
	}
}
