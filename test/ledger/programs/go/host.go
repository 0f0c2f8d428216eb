package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// deployment replaces the workers of a domain.
type deployment struct {
	Domain  string
	Workers []struct {
		Serves string
		Eager  bool
	}
}

// host executes the deployments from standard input, and acknowledges each on file descriptor 3.
func host(ctx context.Context) error {
	client, err := pawl.Dial(ctx)
	if err != nil {
		return err
	}
	programs, stops := purseReleases(), map[string]func(){}
	programs["inbox"], programs["account"] = declareInboxes(), declareAccounts()
	commands, replies := json.NewDecoder(os.Stdin), os.NewFile(3, "replies")
	for {
		var d deployment
		if err := commands.Decode(&d); err != nil {
			return err
		}
		if stop := stops[d.Domain]; stop != nil {
			stop()
		}
		stops[d.Domain] = d.start(ctx, client, programs)
		if _, err := replies.WriteString(d.Domain + "\n"); err != nil {
			return err
		}
	}
}

func (d deployment) start(ctx context.Context, client *pawl.Client, programs map[string][]pawl.Declaration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, config := range d.Workers {
		opts := []pawl.WorkerOption{pawl.WithDomain(d.Domain), pawl.WithKeepTime(100 * time.Millisecond)}
		if config.Eager {
			opts = append(opts, pawl.WithEagerReplay())
		}
		w := pawl.NewWorker(client, opts...)
		w.Add(steps["pay"], steps["book"], inlineSteps["pay"], inlineSteps["book"], refund, unbook)
		w.Add(programs[config.Serves]...)
		running.Go(func() {
			if err := w.Run(ctx); ctx.Err() == nil {
				log.Fatal(err)
			}
		})
	}
	return func() { cancel(); running.Wait() }
}

// runBlock runs statements that need no deployed file.
func runBlock(c *pawl.Context, order, suffix string, block *node) (value, error) {
	return scope{c: c, code: new(code), order: order, suffix: suffix, refunds: new([]transfer)}.eval(block)
}
