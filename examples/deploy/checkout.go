package main

import (
	"context"
	"errors"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	packingTime = 500 * time.Millisecond
	// testAccountLimit is the bug in shop/v2.
	testAccountLimit = 100_000
)

type order struct {
	ID    string `json:"id"`
	Cents int    `json:"cents"`
}

// declare declares the code of one build. In a real project, each build is a separate commit.
func declare(build string) {
	charge := pawl.NewStep("charge", record("payment"))
	pay := pawl.NewStep("pay", func(ctx context.Context, o order) (bool, error) {
		if build == "shop/v2" && o.Cents > testAccountLimit {
			return false, pawl.Terminal(errors.New("the amount exceeds the limit of the test account"))
		}
		return record("payment")(ctx, o)
	})
	ship := pawl.NewStep("ship", record("shipment"))
	reserve := pawl.NewStep("reserve", record("reservation"))

	checkout := pawl.NewFunction("checkout", func(c *pawl.Context, o order) (bool, error) {
		if build == "shop/v1" {
			charge.Must(c, o)
		} else {
			pay.Must(c, o)
		}
		if err := pawl.Sleep(c, packingTime); err != nil {
			return false, err
		}
		return ship.Call(c, o)
	})

	pawl.NewFunction("preorder", func(c *pawl.Context, o order) (bool, error) {
		reserve.Must(c, o)
		if _, err := pawl.WaitFor[any](c, "in_stock"); err != nil {
			return false, err
		}
		return checkout.Call(c, o)
	})
}
