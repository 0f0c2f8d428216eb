// Command deploy is the shop of docs/deploying.md. It runs a worker, generates orders, or audits their effects.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const orderInterval = 50 * time.Millisecond

func main() {
	err := errors.New("usage: shop worker|customers|audit")
	switch strings.Join(os.Args[1:], " ") {
	case "worker":
		declare(os.Getenv("PAWL_BUILD"))
		err = pawl.Serve(context.Background())
	case "customers":
		err = placeOrders(context.Background())
	case "audit":
		err = audit()
	}
	if err != nil {
		log.Fatal(err)
	}
}

// placeOrders starts checkouts until the process receives a signal. It adds each order to the ledger first, so the
// audit also detects an order without any effect.
func placeOrders(ctx context.Context) error {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	client, err := pawl.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	checkout, ticks := pawl.RemoteFunction[order, bool]("checkout"), time.Tick(orderInterval)
	for {
		o := order{ID: rand.Text(), Cents: 1900}
		if err := os.MkdirAll(filepath.Join(ledger, o.ID), 0o700); err != nil {
			return err
		}
		if _, err := checkout.Start(ctx, client, o); err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-ticks:
		}
	}
}
