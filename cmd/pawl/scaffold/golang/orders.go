package main

import (
	"context"
	"fmt"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Order is the input and the result of ProcessOrder.
type Order struct {
	Cents   int    `json:"cents"`
	Receipt string `json:"receipt,omitempty"`
	Parcel  string `json:"parcel,omitempty"`
}

// Parcel is the payload of the signal "shipped".
type Parcel struct {
	ID string `json:"id"`
}

// A step can run more than once. Pass the idempotency key from pawl.AttemptOf to your payment provider.
var charge = pawl.NewStep("charge", func(_ context.Context, cents int) (string, error) {
	fmt.Printf("charged %d cents\n", cents)
	return fmt.Sprintf("receipt-%d", cents), nil
})

// ProcessOrder is replayed after a crash, so side effects, clocks and random numbers belong in steps.
// If a step fails, the order waits for a fix. Return pawl.Terminal from the step to end the order instead.
var ProcessOrder = pawl.NewDurable("process_order", func(c *pawl.Context, order Order) (Order, error) {
	order.Receipt = charge.Must(c, order.Cents)
	parcel, err := pawl.WaitFor[Parcel](c, "shipped", pawl.Timeout(14*24*time.Hour))
	order.Parcel = parcel.ID
	return order, err
})
