// Command checkout is the worker of the workflow in checkout.json.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	pawl "github.com/pawlhq/pawl/sdk"
)

type order struct {
	ID           string `json:"order"`
	ReturnWithin string `json:"returnWithin"`
}

type receipt struct {
	Payment string `json:"payment,omitempty"`
	Parcel  string `json:"parcel,omitempty"`
}

func charge(_ context.Context, t *pawl.Task[order]) (receipt, error) {
	if t.Attempt == 1 { // so that there is a retry to see
		return receipt{}, errors.New("the bank does not answer")
	}
	return receipt{Payment: "paid-" + t.Input.ID}, nil
}

func newWorker(c *pawl.Client) *pawl.Worker {
	w := pawl.NewWorker(c)
	pawl.Handle(w, "charge", charge)
	return w
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := pawl.Dial(ctx) // PAWL_ADDR, or 127.0.0.1:8080
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := newWorker(c).Run(ctx); err != nil {
		log.Fatal(err)
	}
}
