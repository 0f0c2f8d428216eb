// Command releases hosts the Go workers of the ledger family releases. test/ledger/releases/README.md specifies
// the application and the protocol.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// command starts a worker. If Release is nil, it stops the worker instead.
type command struct {
	Worker, Address, Build, Bank string
	Release                      *release
}

// release selects the code of a worker.
type release struct {
	Service, Change, Version string
	Dropped, Was             []string
	Library                  bool
}

func main() {
	stops := map[string]context.CancelFunc{}
	for commands := json.NewDecoder(os.Stdin); commands.More(); {
		var c command
		if err := commands.Decode(&c); err != nil {
			log.Fatal(err)
		}
		if c.Release == nil {
			stops[c.Worker]()
			delete(stops, c.Worker)
			continue
		}
		ctx, stop := context.WithCancel(context.Background())
		stops[c.Worker] = stop
		go func() {
			if err := serve(ctx, c); ctx.Err() == nil {
				log.Fatalf("worker %s: %v", c.Worker, err)
			}
		}()
	}
}

func serve(ctx context.Context, c command) error {
	client, err := pawl.Dial(ctx, pawl.WithAddresses(c.Address))
	if err != nil {
		return err
	}
	defer client.Close()
	// The test limits the wait for a shutdown, so the drain timeout must not expire first.
	w := pawl.NewWorker(client, pawl.WithName(c.Worker), pawl.WithBuild(c.Build), pawl.WithKeepTime(0), pawl.WithDrainTimeout(time.Hour))
	p := &program{release: *c.Release, bank: c.Bank, worker: w}
	switch p.Service {
	case "billing":
		p.declareBilling()
	case "tickets":
		p.declareTickets()
	default:
		p.declareShop()
	}
	return w.Run(ctx)
}
