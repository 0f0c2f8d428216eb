package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	pawl "github.com/pawlhq/pawl/sdk"
)

// ledger is a directory next to the executable. It has the entry ORDER/EFFECT/KEY for each effect, so it deduplicates
// requests by idempotency key, as a payment provider does.
var ledger = filepath.Join(filepath.Dir(os.Args[0]), "ledger")

// record returns a step body that adds an effect to the ledger.
func record(effect string) func(context.Context, order) (bool, error) {
	return func(ctx context.Context, o order) (bool, error) {
		attempt, _ := pawl.AttemptOf(ctx)
		return true, os.MkdirAll(filepath.Join(ledger, o.ID, effect, attempt.IdempotencyKey), 0o700)
	}
}

// audit returns an error unless every order has exactly one payment and one shipment.
func audit() error {
	orders, err := os.ReadDir(ledger)
	for _, o := range orders {
		for _, effect := range []string{"payment", "shipment"} {
			if keys, readErr := os.ReadDir(filepath.Join(ledger, o.Name(), effect)); len(keys) != 1 {
				err = errors.Join(err, readErr, fmt.Errorf("order %s has %d %ss, want 1", o.Name(), len(keys), effect))
			}
		}
	}
	if err == nil {
		fmt.Println("every order was paid once and shipped once")
	}
	return err
}
