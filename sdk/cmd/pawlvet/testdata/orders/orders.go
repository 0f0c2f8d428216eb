// Package orders marks each line that pawlvet must report with a part of the message.
package orders

import (
	"context"
	secure "crypto/rand"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/cmd/pawlvet/testdata/dates"
)

var (
	step   = pawl.NewStep("step", func(context.Context, any) (int, error) { return time.Now().Day() + rand.Int(), nil })
	inline = pawl.NewInlineStep[int]("inline")
)

var _ = pawl.NewDurable("clocks", func(c *pawl.Context, start time.Time) (int, error) {
	step.Must(c, time.Now())              // want pawl.Now
	fmt.Println(step.Must(c, time.Now())) // want pawl.Now
	time.Sleep(time.Second)               // want pawl.Sleep
	step.Must(c, dates.Today())           // want dates.Today is not deterministic: dates.go:10: time.Now
	step.Must(c, dates.Day(pawl.Now(c)))
	step.Must(c, time.Now()) //pawlvet:ignore
	c.Logger().Info("done", "seconds", int(time.Since(start).Seconds()))
	inline.Must(c, nil, func(context.Context) (int, error) { return dates.Today(), nil })
	inline.Must(c, nil, stepBody)
	return age[int](c, start, 2), nil
})

func stepBody(context.Context) (int, error) { return rand.Int(), nil }

func age[T ~int](ctx context.Context, t time.Time, depth int) T {
	if depth > 0 {
		return age[T](ctx, t, depth-1)
	}
	return T(time.Since(t)) // want pawl.Now
}

func random(c *pawl.Context, b []byte) {
	io.ReadFull(secure.Reader, b) // want pawl.Random
	step.Must(c, rand.New(rand.NewPCG(1, 2)).Int())
	pawl.Spawn(c, func(*pawl.Context) (int, error) { return rand.N(6), nil }) // want pawl.Random
	defer func() { step.Must(c, secure.Text()) }()                            // want pawl.Random
}

func concurrent(c *pawl.Context, group *sync.WaitGroup) {
	go step.Must(c, 1)  // want pawl.Spawn
	group.Go(func() {}) // want pawl.Spawn
	select {}           // want pawl.Select
}

func loops(c *pawl.Context, prices, copied map[string]int) (total int, text string, names []string) {
	for name := range prices { // want slices.Sorted
		total += step.Must(c, name)
	}
	for name := range prices { // want slices.Sorted
		text += name
	}
	for name := range prices { // want slices.Sorted
		names = append(names, name)
	}
	step.Must(c, slices.Collect(maps.Keys(prices))) // want slices.Sorted
	step.Must(c, slices.Sorted(maps.Keys(prices)))
	for _, price := range prices {
		total += price
	}
	for name, price := range prices {
		copied[name] = price
	}
	for name := range prices {
		names = append(names, name)
	}
	slices.Sort(names)
	return total, text, names
}

func rounds(_ *pawl.Context) error {
	pawl.ContinueWith(1)     // want return it
	_ = pawl.ContinueWith(1) // want return it
	return pawl.ContinueWith(1)
}
