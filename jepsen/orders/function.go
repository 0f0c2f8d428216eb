package orders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/jepsen/judge"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// leaseTime is the time after which another worker continues the functions of a killed one.
	leaseTime = 2 * time.Second
	// stepLatency is the mean duration of a step, and failureRate the share of first attempts that fail.
	stepLatency = 15 * time.Millisecond
	failureRate = 0.1
	// blockedPhone is a number that notify always fails for.
	blockedPhone = "+15550000000"
)

// The steps of ProcessOrder.
var (
	validate = pawl.NewStep("validate", func(_ context.Context, o Order) (bool, error) {
		if o.Cents <= 0 {
			return false, pawl.Terminal(errors.New("the order is empty"))
		}
		return true, nil
	})
	addTax        = pawl.NewStep("add_tax", func(_ context.Context, o Order) (int, error) { return o.Cents / 5, nil })
	chargeInvoice = pawl.NewStep("charge_invoice", func(_ context.Context, o Order) (Invoice, error) {
		return Invoice{Number: "INV-" + o.ID, Cents: o.Cents}, nil
	}, pawl.Strict(), pawl.CompensatedBy(refund))
	refund  = pawl.NewStep("refund", func(context.Context, Order) (bool, error) { return true, nil })
	sendSMS = pawl.NewStep("send_sms", func(context.Context, Message) (bool, error) { return true, nil })
	notify  = pawl.NewStep("notify", func(_ context.Context, m Message) (bool, error) {
		if m.Phone == blockedPhone {
			return false, pawl.Terminal(errors.New("the number is blocked"))
		}
		return true, nil
	})
)

// registerPolicies gives the function and its steps enough retries for any run, without a growing delay.
func registerPolicies(ctx context.Context, c *pawl.Client) error {
	for _, d := range []pawl.Declaration{ProcessOrder, validate, addTax, chargeInvoice, refund, sendSMS, notify} {
		policy := fmt.Appendf(nil, `{"name": %q, "retryCount": 100, "retryLogic": "FIXED", "retryDelaySeconds": 1}`, d.Queue())
		if err := c.Apply(ctx, policy); err != nil {
			return fmt.Errorf("register the task type %s: %w", d.Queue(), err)
		}
	}
	return nil
}

// addFunction makes w serve ProcessOrder with unreliable steps. It calls began at the start of each attempt.
func addFunction(w *pawl.Worker, seed uint64, began func(execution, task string, lease uint64)) {
	before := func(ctx context.Context) error {
		a, _ := pawl.AttemptOf(ctx)
		began(a.Execution, a.Task, a.Lease)
		h := fnv.New64a()
		_, _ = h.Write([]byte(a.Task)) // It never fails.
		random := rand.New(rand.NewPCG(seed, h.Sum64()))
		if !syncx.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(stepLatency))) {
			return context.Cause(ctx)
		}
		if a.Number == 1 && random.Float64() < failureRate {
			return errors.New("the service does not answer")
		}
		return nil
	}
	w.Add(ProcessOrder, after(before, validate), after(before, addTax), after(before, chargeInvoice),
		after(before, refund), after(before, sendSMS), after(before, notify))
}

// after returns a step that runs the body of s only if before succeeds.
func after[In, Out any](before func(context.Context) error, s *pawl.Step[In, Out]) *pawl.Step[In, Out] {
	return s.Mock(func(ctx context.Context, in In) (out Out, err error) {
		if err := before(ctx); err != nil {
			return out, err
		}
		return s.Call(ctx, in)
	})
}

// functionOrder returns the input of order i and its expected result. Of ten orders, one is invalid, one is
// canceled and one fails in its last step.
func functionOrder(i int) (Order, judge.Expected) {
	in := Order{ID: fmt.Sprintf("F%04d", i), Phone: fmt.Sprintf("+1556%07d", i), Cents: 500 + 5*i}
	paid := []string{"validate", "add_tax", "charge_invoice", "send_sms"}
	switch i % 10 {
	case 3:
		in.Cents = 0
		return in, judge.Expected{Status: string(pawl.Failed)}
	case 6:
		return in, judge.Expected{Status: string(pawl.Terminated), Steps: append(paid, "$cancel", "refund")}
	case 9:
		in.Phone = blockedPhone
		return in, judge.Expected{Status: string(pawl.Failed), Steps: append(paid, "fulfilled", "refund")}
	}
	output, _ := json.Marshal(Invoice{Number: "INV-" + in.ID, Cents: 600 + 6*i}) // A string and a number always encode.
	return in, judge.Expected{Status: string(pawl.Completed), Output: string(output), Steps: append(paid, "fulfilled", "notify")}
}

// runFunction starts order i as a function, fulfils or cancels it, and waits for its end.
func (r *Run) runFunction(ctx context.Context, i int) error {
	in, want := functionOrder(i)
	e, err := ProcessOrder.Start(ctx, r.client, in, pawl.WithKey(in.ID))
	if err != nil {
		return fmt.Errorf("start order %s: %w", in.ID, err)
	}
	r.mu.Lock()
	r.expected[e.ID] = want
	r.count.Started++
	r.mu.Unlock()
	if i%2 == 0 { // The other signals arrive before the function waits for them.
		_, err = e.WaitFor(ctx, "send_sms")
	}
	switch {
	case err != nil || in.Cents == 0:
	case want.Status == string(pawl.Terminated):
		err = insist(ctx, func() error { return e.Cancel(ctx, "the customer canceled the order") })
	default:
		err = insist(ctx, func() error { return e.Signal(ctx, "fulfilled", Parcel{Number: "P" + in.ID}) })
	}
	if err == nil {
		_, err = e.Wait(ctx)
	}
	return r.ended(in.ID, err)
}

// insist repeats a call while the cluster is overloaded or unavailable. It ignores the conflict of an execution
// that has already ended, because the checker reports that execution.
func insist(ctx context.Context, call func() error) error {
	for {
		err := call()
		if errors.Is(err, pawl.ErrConflict) {
			return nil
		}
		if !errors.Is(err, pawl.ErrOverloaded) && !errors.Is(err, pawl.ErrUnavailable) || !syncx.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}
