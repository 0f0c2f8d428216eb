package load

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// The names of the shop's functions, and of the step whose provider fails. The healthy function sorts after the
// others, so that it would starve if a worker served its queues in the order of their names.
const (
	checkoutFunction = "bench_checkout"
	healthyFunction  = "bench_unrelated"
	failingStep      = "bench_ship"
)

const (
	// orderBytes is the size of the input of an order, and of each of its steps.
	orderBytes = 1024
	// carrierFrames gives the stack trace of a failure about 2 KB.
	carrierFrames = 22
	// carrierTimeout is the time after which a hanging call fails.
	carrierTimeout = time.Second
)

type order struct {
	Number int    `json:"number"`
	Items  string `json:"items"`
}

func newOrder(number int) order { return order{number, strings.Repeat("x", orderBytes-32)} }

// carrierState is the behaviour of the provider that ships orders.
type carrierState int32

const (
	carrierWorks carrierState = iota
	carrierHangs
	carrierFails
)

// effect is one action of a provider for an order.
type effect struct {
	order int
	step  string
}

// shop is the application of the incident benchmark, with the ledger of its providers. A provider performs an action
// once for each idempotency key. The methods are safe for concurrent use.
type shop struct {
	carrier atomic.Int32 // a carrierState
	timeout time.Duration

	mu     sync.Mutex
	keys   map[effect]string // the idempotency key of the first call
	second []effect          // the actions that were performed again under another key
}

func (s *shop) setCarrier(state carrierState) { s.carrier.Store(int32(state)) }

// declarations returns the functions and the steps. It may be called only once in a process.
func (s *shop) declarations() []pawl.Declaration {
	step := func(name string, opts ...pawl.StepOption) *pawl.Step[order, struct{}] {
		return pawl.NewStep(name, func(ctx context.Context, o order) (struct{}, error) {
			if name == failingStep {
				s.callCarrier(ctx, carrierFrames)
			}
			return struct{}{}, s.record(ctx, effect{o.Number, name})
		}, opts...)
	}
	refund := step("bench_refund")
	reserve, charge, ship := step("bench_reserve"), step("bench_charge", pawl.CompensatedBy(refund)), step(failingStep)
	lookUp := pawl.NewStep("bench_unrelated_step", echo)
	return []pawl.Declaration{refund, reserve, charge, ship, lookUp,
		pawl.NewDurable(checkoutFunction, func(c *pawl.Context, o order) (struct{}, error) {
			reserve.Must(c, o)
			charge.Must(c, o)
			return ship.Must(c, o), nil
		}),
		pawl.NewDurable(healthyFunction, func(c *pawl.Context, _ typedInput) (struct{}, error) {
			lookUp.Must(c, input())
			return struct{}{}, nil
		}),
	}
}

// callCarrier panics during the outage, because the Go SDK reports a stack trace only for a panic.
func (s *shop) callCarrier(ctx context.Context, frames int) {
	if frames > 0 {
		s.callCarrier(ctx, frames-1)
		return
	}
	switch carrierState(s.carrier.Load()) {
	case carrierWorks:
		return
	case carrierHangs:
		wait(ctx, s.timeout)
	case carrierFails:
	}
	panic("the carrier is unavailable")
}

func (s *shop) record(ctx context.Context, e effect) error {
	attempt, ok := pawl.AttemptOf(ctx)
	if !ok {
		return errors.New("the step runs outside a worker")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if first, done := s.keys[e]; !done {
		s.keys[e] = attempt.IdempotencyKey
	} else if first != attempt.IdempotencyKey {
		s.second = append(s.second, e)
	}
	return nil
}

// settle checks that each of the orders from 0 to count-1 was reserved and charged, and then either shipped or refunded,
// each once. It empties the ledger.
func (s *shop) settle(count int) (shipped, refunded int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.second) > 0 {
		return 0, 0, fmt.Errorf("%d effects were repeated under another key, such as %s of order %d", len(s.second), s.second[0].step, s.second[0].order)
	}
	for number := range count {
		has := func(step string) bool { _, ok := s.keys[effect{number, step}]; return ok }
		switch reserve, charge, ship, refund := has("bench_reserve"), has("bench_charge"), has(failingStep), has("bench_refund"); {
		case !reserve || !charge || ship == refund:
			return 0, 0, fmt.Errorf("order %d: reserved %t, charged %t, shipped %t, refunded %t", number, reserve, charge, ship, refund)
		case ship:
			shipped++
		default:
			refunded++
		}
	}
	clear(s.keys)
	return shipped, refunded, nil
}
