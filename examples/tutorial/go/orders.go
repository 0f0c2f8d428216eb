// Command orders is the worker of the tutorial.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

type order struct {
	Customer string `json:"customer"`
	Country  string `json:"country"`
}

var countries = []string{"US"}

var _ = pawl.NewDurable("order", func(c *pawl.Context, o order) (bool, error) {
	charge.Must(c, o) // After a terminal error, Must fails the function. Call returns the error.
	if _, err := pawl.WaitFor[struct{}](c, "packed"); err != nil {
		return false, err
	}
	return ship.Call(c, o)
})

var charge = pawl.NewStep("charge", func(ctx context.Context, o order) (bool, error) {
	return true, callProvider(ctx, "charge "+o.Customer)
})

var ship = pawl.NewStep("ship", func(ctx context.Context, o order) (bool, error) {
	if !slices.Contains(countries, o.Country) {
		return false, fmt.Errorf("cannot ship to %s", o.Country)
	}
	return true, callProvider(ctx, "ship "+o.Customer)
})

// callProvider simulates a bank or a carrier that ignores a repeated idempotency key.
func callProvider(ctx context.Context, request string) error {
	attempt, _ := pawl.AttemptOf(ctx)
	key, outcome := attempt.IdempotencyKey, "done"
	if past, _ := os.ReadFile("ledger.txt"); strings.Contains(string(past), key+" ") {
		outcome = "ignored"
	}
	ledger, err := os.OpenFile("ledger.txt", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer ledger.Close()
	_, err = fmt.Fprintln(ledger, key, request, outcome)
	for exists("hang") {
		time.Sleep(time.Second)
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func main() {
	if err := pawl.Serve(context.Background()); err != nil {
		log.Fatal(err)
	}
}
