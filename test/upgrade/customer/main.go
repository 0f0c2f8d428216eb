// Command customer orders until it is asked to end, waits for the end of every order, and
// writes down which starts were acknowledged and when. It ends with 1 when it is refused
// anything.
//
//	customer ADDRESSES PREFIX FILE PACE
//
// PACE is the time between two orders, such as 250ms.
//
// It is written against the SDK of the first released program, commit 897863e, and has to
// build with that and with every later one.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/examples/order"
	pawl "github.com/pawlhq/pawl/sdk"
)

// again is the time between two signals to an order that does not wait for them yet.
const again = 150 * time.Millisecond

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: customer ADDRESSES PREFIX FILE PACE")
		os.Exit(2)
	}
	pace, err := time.ParseDuration(os.Args[4])
	if err == nil {
		err = run(strings.Split(os.Args[1], ","), os.Args[2], os.Args[3], pace)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run orders until SIGTERM.
func run(addresses []string, prefix, file string, pace time.Duration) error {
	asked, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ctx := context.Background()
	c, err := pawl.Dial(ctx, pawl.WithAddresses(addresses...))
	if err != nil {
		return err
	}
	defer c.Close()
	if err := order.Register(ctx, c); err != nil {
		return err
	}
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	defer out.Close()
	b := &book{file: out}
	var wg sync.WaitGroup
	tick := time.NewTicker(pace)
	defer tick.Stop()
	for i := 0; asked.Err() == nil; i++ {
		wg.Go(func() { b.note(b.one(ctx, c, prefix, i)) })
		select {
		case <-tick.C:
		case <-asked.Done():
		}
	}
	wg.Wait()
	return errors.Join(b.errs...)
}

// book is what the customer remembers.
type book struct {
	mu   sync.Mutex
	file *os.File
	errs []error
}

func (b *book) note(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.errs = append(b.errs, err)
	}
}

// started writes down that a start was acknowledged.
func (b *book) started(id string) error {
	line, err := json.Marshal(map[string]any{"at": time.Now().UnixMilli(), "kind": "started", "execution": id})
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	_, err = b.file.Write(append(line, '\n'))
	return err
}

// one carries an order to its end. Every second one has its parcel announced; the others
// wait until their time is up.
func (b *book) one(ctx context.Context, c *pawl.Client, prefix string, i int) error {
	e, err := order.Workflow.Start(ctx, c, order.Sample(i), pawl.WithKey(fmt.Sprintf("%s-%d", prefix, i)))
	if err != nil {
		return fmt.Errorf("start order %d: %w", i, err)
	}
	if err := b.started(e.ID); err != nil {
		return err
	}
	ending, cancel := context.WithCancel(ctx)
	defer cancel()
	if i%2 == 0 {
		go announce(ending, e)
	}
	_, err = e.Wait(ctx)
	var failed *pawl.ExecutionError
	if err != nil && !errors.As(err, &failed) {
		return fmt.Errorf("wait for order %d: %w", i, err)
	}
	return nil
}

// announce signals an order until it stands at its wait, or has ended.
func announce(ctx context.Context, e *pawl.Execution[order.Receipt]) {
	tick := time.NewTicker(again)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := e.Signal(ctx, order.FulfilmentRef, order.Fulfilment{Parcel: "PX-" + e.ID[9:13]}); err == nil {
			return
		}
	}
}
