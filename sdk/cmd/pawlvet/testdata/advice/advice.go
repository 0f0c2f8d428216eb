// Package advice marks each line that must get a warning from pawlvet. It has no line that fails the check.
package advice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/cmd/pawlvet/testdata/dates"
)

var step = pawl.NewStep("step", func(context.Context, any) (int, error) { return 0, nil })

var _ = pawl.NewDurable("unsafe", func(c *pawl.Context, items []int) (int, error) {
	pawl.Sleep(c, time.Hour)                   // want pawl.CallFailed
	if _, err := step.Call(c, 1); err != nil { // want pawl.CallFailed
		step.Must(c, 2)
	}
	var failures []error
	for _, item := range items {
		if _, err := step.Call(c, item); err != nil { // want pawl.CallFailed
			continue
		}
		_, err := step.Go(c, item).Get() // want pawl.CallFailed
		failures = append(failures, err)
	}
	_ = pawl.Sleep(c, time.Hour) //pawlvet:ignore
	return fallback(c)
})

func fallback(c *pawl.Context) (int, error) {
	n, err := step.Call(c, 1) // want pawl.CallFailed
	if _, failed := errors.AsType[*pawl.CallError](err); failed {
		return 900, nil
	}
	var failure *pawl.CallError
	switch n, err = step.Call(c, n); { // want pawl.CallFailed
	case errors.Is(err, pawl.ErrTimedOut):
		return 0, err
	case errors.As(err, &failure):
		c.Logger().Warn("failed", "err", err)
		return step.Call(c, 2)
	}
	return n, err
}

var _ = pawl.NewFunction("selected", func(c *pawl.Context, _ int) (int, error) {
	n, _ := step.Call(c, 1) // want pawl.CallFailed
	return n, nil
}, pawl.Rules("0.6"))

var _ = pawl.NewFunction("classic", func(c *pawl.Context, _ int) (int, error) {
	n, _ := step.Call(c, 1)
	return n, nil
})

var _ = pawl.NewDurable("safe", func(c *pawl.Context, items []int) (n int, err error) {
	defer pawl.Shield(c, func() {
		step.Call(c, 0)
		step.Call(c, 0)
	})
	for _, item := range items {
		if _, err := step.Call(c, item); pawl.CallFailed(err) {
			continue
		} else if err != nil {
			return 0, fmt.Errorf("item %d: %w", item, err)
		}
	}
	for i := 0; i < len(items) && err == nil; i++ {
		_, err = step.Call(c, i)
	}
	for again := true; again; again = pawl.CallFailed(err) {
		_, err = step.Call(c, 1)
	}
	if _, err := step.Call(c, 1); err != nil && !errors.Is(err, pawl.ErrCanceled) {
		step.Must(c, 2)
	}
	if _ = pawl.Sleep(c, time.Hour); pawl.Canceled(c) {
		return 0, pawl.ErrCanceled
	}
	n, err = step.Call(c, 1)
	if e, ok := errors.AsType[*pawl.CallError](err); ok && e.Type == "Declined" {
		return 0, nil
	}
	return n, err
})

func keysOf[M ~map[K]V, K comparable, V any](m M) (keys []K) {
	for key := range m { // want slices.Sorted
		keys = append(keys, key)
	}
	return keys
}

func orders(c *pawl.Context, prices map[string]int) {
	step.Must(c, keysOf(prices))
	step.Must(c, dates.Keys(prices)) // want dates.Keys is not deterministic
	names := slices.Collect(maps.Keys(prices))
	slices.Sort(names)
	names = slices.Collect(maps.Keys(prices))
	sort.Slice(names, func(i, j int) bool { return names[i] < names[j] })
	names = slices.Collect(maps.Keys(prices)) // want also compare the keys
	sort.Slice(names, func(i, j int) bool { return prices[names[i]] < prices[names[j]] })
	for name := range prices { // want also compare the keys
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return prices[a] - prices[b] })
	names = slices.SortedFunc(maps.Keys(prices), func(a, b string) int { return cmp.Compare(len(a), len(b)) }) // want also compare the keys
	names = slices.SortedFunc(maps.Keys(prices), func(a, b string) int { return cmp.Or(prices[a]-prices[b], cmp.Compare(a, b)) })
}
