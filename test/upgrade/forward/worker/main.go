// Command worker serves the functions of package forward until it receives SIGTERM. Its argument is the provider's URL.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/upgrade/forward"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := pawl.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	worker := pawl.NewWorker(client)
	worker.Add(forward.Declarations(os.Args[1])...)
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
