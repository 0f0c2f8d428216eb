// Package cart keeps a shopping cart that answers requests until its checkout.
package cart

import (
	"context"
	"errors"
	"log"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Shopper is the input of Cart.
type Shopper struct {
	Customer string `json:"customer"`
}

// Item is the payload of AddItem.
type Item struct {
	SKU   string `json:"sku"`
	Count int    `json:"count"`
}

// AddItem replies with the number of items in the cart, and Checkout replies with the ordered items.
var (
	AddItem  = pawl.NewRequest[Item, int]("cart", "add_item", pawl.Starts())
	Checkout = pawl.NewRequest[struct{}, []Item]("cart", "checkout")
)

// PlaceOrder is a placeholder for a call to another service.
var PlaceOrder = pawl.NewStep("place_order", func(_ context.Context, items []Item) (struct{}, error) {
	log.Printf("ordered %v", items)
	return struct{}{}, nil
})

// Cart returns the ordered items, or none if it is idle for a day. An item that is sent with OrStart
// during the checkout goes to a new cart.
var Cart = pawl.NewDurable("cart", func(c *pawl.Context, _ Shopper) ([]Item, error) {
	var items []Item
	checkout := Checkout.Receive(c)
	for {
		next := AddItem.Receive(c, pawl.Timeout(24*time.Hour))
		if pawl.Select(c, next, checkout) == 1 {
			request := checkout.Must()
			PlaceOrder.Must(c, items)
			request.Reply(c, items)
			return items, nil
		}
		switch request, err := next.Get(); {
		case errors.Is(err, pawl.ErrTimedOut):
			return nil, nil
		case err != nil:
			return nil, err
		case request.Value.Count < 1:
			request.Reject(c, &pawl.Failure{Type: "Invalid", Message: "count must be positive"})
		default:
			items = append(items, request.Value)
			request.Reply(c, len(items))
		}
	}
})
