package shop

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	firstPurchase = 5001
	// maxOpenPurchases limits the open purchases, so that they do not accumulate during the courier's outage.
	maxOpenPurchases = 8
	// webShop is the creator of the purchases.
	webShop = "example_web_shop"
)

type purchaseRequest struct {
	Order    int    `json:"order"`
	Customer string `json:"customer"`
	Item     string `json:"item"`
	Euros    int    `json:"euros"`
}

type confirmation struct {
	Receipt  string `json:"receipt"`
	Tracking string `json:"tracking"`
}

// purchases is the shop's example of a forward-only function. While the courier is down, a paid purchase stalls at
// bookCourier. It is refunded only if a user cancels it, or resolves that call with an error.
var purchases = pawl.NewDurable("example_purchase", func(c *pawl.Context, p purchaseRequest) (confirmation, error) {
	receipt, err := takePayment.Call(c, p)
	if err != nil {
		return confirmation{}, err
	}
	tracking, err := bookCourier.Call(c, p)
	return confirmation{Receipt: receipt, Tracking: tracking}, err
}, pawl.Description("Charges a card and books a courier"))

var (
	takePayment = pawl.NewStep("example_take_payment", func(ctx context.Context, p purchaseRequest) (string, error) {
		return fmt.Sprint("R-", p.Order), spend(ctx, 200*time.Millisecond, 400*time.Millisecond)
	}, pawl.CompensatedBy(refundPayment))
	refundPayment = pawl.NewStep("example_issue_refund", func(ctx context.Context, p purchaseRequest) (string, error) {
		return fmt.Sprint("RF-", p.Order), spend(ctx, 200*time.Millisecond, 400*time.Millisecond)
	})
	// A call is stalled after six failures, which take about ten seconds with these delays. For a real provider, keep
	// the default delays, which grow during a long outage.
	bookCourier = pawl.NewMethodStep("example_book_courier", (*Shop).requestCourier, pawl.RetryDelay(time.Second, 2*time.Second))
)

// placePurchase starts the next purchase unless too many are open. It reads all of its state from the cluster.
func (s *Shop) placePurchase(ctx context.Context) error {
	open, err := s.find(ctx, purchases.Name, "status IN (RUNNING, PAUSED)", maxOpenPurchases)
	if err != nil || len(open) == maxOpenPurchases {
		return err
	}
	newest, err := s.find(ctx, purchases.Name, "createdBy = "+webShop, 1)
	if err != nil {
		return err
	}
	n, g := nextNumber(newest, firstPurchase), oneOf(goods)
	p := purchaseRequest{Order: n, Customer: oneOf(customers) + "@example.com", Item: g.name, Euros: g.euros * (1 + rand.IntN(3))}
	_, err = purchases.Start(ctx, s.client, p, pawl.WithCorrelation(fmt.Sprint(correlationPrefix, n)), pawl.WithCreatedBy(webShop))
	return err
}
