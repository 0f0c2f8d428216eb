// Package program is the main function that the workers of the examples share.
package program

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Work connects to the cluster that PAWL_ADDR names, registers documents, lets handle give a
// worker its handlers, and runs it until the process is asked to end. An error ends the process.
func Work(handle func(*pawl.Worker), documents ...string) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := pawl.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for _, document := range documents {
		if err := c.Apply(ctx, []byte(document)); err != nil {
			log.Fatal(err)
		}
	}
	w := pawl.NewWorker(c)
	handle(w)
	if err := w.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
