package wire

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestGrowingReadsStayWithinTheBudgetAndAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const step, steps = 4 << 20, 20 // each read ends up larger than the budget
		b := &ReadBudget{limit: minReadBudget, after: time.After}
		var live atomic.Int64
		var all sync.WaitGroup
		for range 30 {
			all.Go(func() {
				r := &reservation{budget: b}
				defer r.shrink(0)
				for n := 1; n <= steps; n++ {
					if err := r.grow(n * step); err != nil {
						t.Error(err)
						return
					}
					defer live.Add(-step)
					if now := live.Add(step); now > minReadBudget+steps*step {
						t.Errorf("got %d bytes in use, want at most the budget and one read", now)
					}
					<-time.After(time.Millisecond)
				}
			})
		}
		all.Wait()
		if b.used != 0 || b.oversize != nil {
			t.Errorf("got %d bytes and %v left, want nothing", b.used, b.oversize)
		}
	})
}

func TestReadThatWouldExhaustTheHeapIsRefused(t *testing.T) {
	r := &reservation{budget: &ReadBudget{limit: minReadBudget, largest: 1 << 30}}
	if err := r.grow(1 << 30); err != nil {
		t.Fatal(err)
	}
	if got, ok := errors.AsType[*fsm.Rejection](r.grow(1<<30 + 1)); !ok || got.Code != fsm.TooLarge {
		t.Errorf("got %v, want too_large", got)
	}
}

func TestReadWithoutMemoryIsRefusedAfterItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &ReadBudget{limit: minReadBudget, after: time.After}
		if _, err := b.Exhaust(); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		var overloaded *fsm.OverloadedError
		if err := (&reservation{budget: b}).grow(FreeRead + 1); !errors.As(err, &overloaded) || time.Since(began) != readWait {
			t.Errorf("got %v after %s, want an overload after %s", err, time.Since(began), readWait)
		}
	})
}
