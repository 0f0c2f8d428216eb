package load

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
)

// Count is the input, the result and the state of a counter.
type Count struct {
	N int64 `json:"n"`
}

// Add adds to the counter with a key, and returns its new value.
type Add func(key string, in Count) (Count, error)

// counter holds the number of acknowledged increments of one key, and the sum of their results.
type counter struct{ calls, sum atomic.Int64 }

// MeasureCounter is like Measure, but increments s.Keys counters in round-robin order. It then reads every counter,
// and fails if an increment was lost, repeated or not isolated.
func (s Settings) MeasureCounter(add Add) error {
	counters := make([]counter, s.Keys)
	var next atomic.Int64
	err := s.measure(func() error {
		i := int(next.Add(1)) % s.Keys
		out, err := add(strconv.Itoa(i), Count{1})
		counters[i].calls.Add(1)
		counters[i].sum.Add(out.N)
		return err
	})
	if err != nil {
		return err
	}
	errs := make([]error, s.InFlight)
	var readers sync.WaitGroup
	for r := range errs {
		readers.Go(func() {
			for i := r; i < s.Keys && errs[r] == nil; i += s.InFlight {
				errs[r] = counters[i].verify(strconv.Itoa(i), add)
			}
		})
	}
	readers.Wait()
	return errors.Join(errs...)
}

func (c *counter) verify(key string, add Add) error {
	final, err := add(key, Count{0})
	if n, sum := c.calls.Load(), c.sum.Load(); err == nil && (final.N != n || sum != n*(n+1)/2) {
		return fmt.Errorf("counter %s is %d and its results sum to %d, expected %d and %d", key, final.N, sum, n, n*(n+1)/2)
	}
	return err
}
