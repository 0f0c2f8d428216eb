package shop

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// A customer returns one in returnEvery orders.
	returnEvery = 20
	// parcelTime is how long a return waits for its parcel. It also limits the number of open returns.
	parcelTime = 2 * time.Minute
)

type returnRequest struct {
	Order int    `json:"order"`
	Item  string `json:"item"`
	Euros int    `json:"euros"`
}

// returns is the shop's example of a classic function.
var returns = pawl.NewFunction("example_return", func(c *pawl.Context, r returnRequest) (values, error) {
	reply := replyToCustomer.Go(c, r)
	if _, err := bookPickup.Call(c, r); err != nil {
		return nil, err
	}
	pawl.Compensate(c, cancelPickup, r)
	if _, err := reply.Get(); err != nil {
		return nil, err
	}
	pawl.SetState(c, values{"stage": "waiting for the parcel"})
	_, err := pawl.WaitFor[values](c, "received", pawl.Timeout(parcelTime))
	if errors.Is(err, pawl.ErrTimedOut) {
		pawl.SetState(c, values{"stage": "expired"})
		return cancelPickup.Call(c, r)
	}
	if err != nil {
		return nil, err
	}
	pawl.SetState(c, values{"stage": "received"})
	return refund.Call(c, r)
}, pawl.StrictFunction())

var (
	// replyToCustomer emits its reply word by word, as a language model would.
	replyToCustomer = pawl.NewStep("example_reply", func(ctx context.Context, r returnRequest) (values, error) {
		reply := fmt.Sprintf("We are sorry that the %s was not right for you. A courier will collect it tomorrow. "+
			"We will refund %d euros when the parcel arrives.", r.Item, r.Euros)
		for word := range strings.SplitAfterSeq(reply, " ") {
			if err := errors.Join(spend(ctx, 30*time.Millisecond, 90*time.Millisecond), pawl.Emit(ctx, word)); err != nil {
				return nil, err
			}
		}
		return values{"reply": reply}, nil
	})
	bookPickup   = returnStep("example_pickup", "pickup", "booked")
	cancelPickup = returnStep("example_cancel_pickup", "pickup", "canceled")
	refund       = returnStep("example_refund", "refund", "paid")
)

// returnStep declares a step that takes some time and returns one field.
func returnStep(name, field, value string) *pawl.Step[returnRequest, values] {
	return pawl.NewStep(name, func(ctx context.Context, _ returnRequest) (values, error) {
		return values{field: value}, spend(ctx, 300*time.Millisecond, 600*time.Millisecond)
	})
}

// startReturn starts the return of an order.
func (s *Shop) startReturn(ctx context.Context, order int) error {
	g := oneOf(goods)
	_, err := returns.Start(ctx, s.client, returnRequest{Order: order, Item: g.name, Euros: g.euros}, pawl.WithCorrelation(fmt.Sprint("return-", order)))
	return err
}
