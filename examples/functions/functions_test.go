package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	agent "github.com/pawlhq/pawl/examples/functions/agent/go"
	approval "github.com/pawlhq/pawl/examples/functions/approval/go"
	fanout "github.com/pawlhq/pawl/examples/functions/fanout/go"
	saga "github.com/pawlhq/pawl/examples/functions/saga/go"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func serve(t *testing.T, opts ...sdktest.Option) *sdktest.Cluster {
	t.Parallel()
	c := sdktest.Start(t, 1)
	c.Serve(opts...)
	return c
}

// calls records the attempts of the steps that spy wraps.
type calls struct {
	mu       sync.Mutex
	attempts []pawl.Attempt
}

func spy[In, Out any](c *calls, step *pawl.Step[In, Out]) sdktest.Option {
	return sdktest.Mock(step, func(ctx context.Context, in In) (Out, error) {
		attempt, _ := pawl.AttemptOf(ctx)
		c.mu.Lock()
		c.attempts = append(c.attempts, attempt)
		c.mu.Unlock()
		return step.Call(ctx, in) // Inside a step, this is a plain call of the original body.
	})
}

// take returns the attempts since the previous call, and the names of their steps.
func (c *calls) take() (attempts []pawl.Attempt, steps string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	attempts, c.attempts = c.attempts, nil
	for _, a := range attempts {
		steps += " " + a.Step
	}
	return attempts, strings.TrimSpace(steps)
}

func signal[Out any](t *testing.T, run *pawl.Execution[Out], name string, approved bool) {
	t.Helper()
	if err := run.Signal(t.Context(), name, map[string]bool{"approved": approved}); err != nil {
		t.Fatal(err)
	}
}

func TestSagaCompensatesInReverseOrderOnlyAfterAFailure(t *testing.T) {
	var canceled calls
	c := serve(t, spy(&canceled, saga.CancelFlight), spy(&canceled, saga.CancelHotel))

	got, err := sdktest.Run(c, saga.BookTrip, saga.Trip{Traveller: "Ada", City: "Oslo"})
	want := saga.Bookings{Flight: "flight to Oslo", Hotel: "hotel in Oslo"}
	if _, steps := canceled.take(); err != nil || got != want || steps != "" {
		t.Errorf("got %v, %v and the compensations %q, want %v and none", got, err, steps, want)
	}

	_, err = sdktest.Run(c, saga.BookTrip, saga.Trip{Traveller: "Mallory", City: "Oslo"})
	if _, steps := canceled.take(); !strings.Contains(fmt.Sprint(err), "declined") || steps != "cancel_hotel cancel_flight" {
		t.Errorf("got %v and the compensations %q, want a declined card, then the hotel and the flight", err, steps)
	}
}

func wantStage(t *testing.T, run *pawl.Execution[string], want string) {
	t.Helper()
	var state struct{ Stage string }
	if err := run.State(t.Context(), &state); err != nil || state.Stage != want {
		t.Errorf("got the stage %q and %v, want %q", state.Stage, err, want)
	}
}

func TestExpenseIsPaidOnlyAfterATimelyApproval(t *testing.T) {
	var paid calls
	c := serve(t, spy(&paid, approval.Pay))
	for outcome, wantSteps := range map[string]string{"paid": "pay", "rejected": "", "expired": ""} {
		run := sdktest.Begin(c, approval.ApproveExpense, approval.Expense{Employee: "Ada", Cents: 4200})
		c.Skip(71 * time.Hour)
		wantStage(t, run, "waiting")
		if outcome != "expired" {
			signal(t, run, "decision", outcome == "paid")
		}
		c.Skip(2 * time.Hour)
		wantStage(t, run, outcome)
		got, err := sdktest.Wait(c, run)
		if _, steps := paid.take(); err != nil || got != outcome || steps != wantSteps {
			t.Errorf("got %q, %v and the steps %q, want %q and %q", got, err, steps, outcome, wantSteps)
		}
	}
}

func TestPaymentKeepsItsIdempotencyKeyAfterACrash(t *testing.T) {
	var paid calls
	c := serve(t, spy(&paid, approval.Pay))
	c.CrashAfter(approval.Pay)
	run := sdktest.Begin(c, approval.ApproveExpense, approval.Expense{Employee: "Ada", Cents: 4200})
	signal(t, run, "decision", true)
	got, err := sdktest.Wait(c, run)
	if a, _ := paid.take(); err != nil || got != "paid" || len(a) != 2 || a[0].IdempotencyKey != a[1].IdempotencyKey {
		t.Errorf("got %q, %v and the attempts %+v, want paid after two attempts with one key", got, err, a)
	}
}

func TestFanOutRunsTenStepsAtOnceAndKeepsTheOrder(t *testing.T) {
	var mu sync.Mutex
	var running, most int
	full := make(chan struct{})
	release := sync.OnceFunc(func() { close(full) })
	c := serve(t, sdktest.Mock(fanout.Resize, func(ctx context.Context, image string) (string, error) {
		mu.Lock()
		running++
		if most = max(most, running); most == 10 {
			release()
		}
		mu.Unlock()
		select {
		case <-full:
		case <-ctx.Done():
		}
		mu.Lock()
		defer mu.Unlock()
		running--
		return fanout.Resize.Call(ctx, image)
	}))
	var images, want []string
	for i := range 25 {
		images, want = append(images, fmt.Sprint(i, ".jpg")), append(want, fmt.Sprint("thumbnails/", i, ".jpg"))
	}
	got, err := sdktest.Run(c, fanout.ResizeAll, fanout.Album{Images: images})
	mu.Lock()
	defer mu.Unlock()
	if err != nil || !slices.Equal(got, want) || most != 10 {
		t.Errorf("got %v, %v and %d steps at once, want %v and 10", got, err, most, want)
	}
}

func TestAgentRefundsOnlyAfterApprovalAndStreamsItsAnswer(t *testing.T) {
	var tools calls
	c := serve(t, spy(&tools, agent.LookUpOrder), spy(&tools, agent.RefundOrder))
	for _, want := range []struct {
		approved      bool
		answer, steps string
	}{{true, "Order A1 was refunded.", "refund_order"}, {false, "The refund was declined.", ""}} {
		run := sdktest.Begin(c, agent.SupportAgent, agent.Request{Question: "Please refund order A1."})
		c.Skip(time.Hour)
		if _, steps := tools.take(); steps != "look_up_order" {
			t.Errorf("got the tools %q before the approval, want look_up_order", steps)
		}
		signal(t, run, "approval", want.approved)
		got, err := sdktest.Wait(c, run)
		if _, steps := tools.take(); err != nil || got != want.answer || steps != want.steps {
			t.Errorf("got %q, %v and the tools %q, want %+v", got, err, steps, want)
		}
		var tokens []string
		for chunk, err := range run.Stream(t.Context(), 0) {
			var token string
			if err := errors.Join(err, chunk.Decode(&token)); err != nil {
				t.Fatal(err)
			}
			tokens = append(tokens, token)
		}
		if !slices.Equal(tokens, strings.SplitAfter(want.answer, " ")) {
			t.Errorf("got the tokens %q, want the words of %q", tokens, want.answer)
		}
	}
}

func TestAgentGivesUpAfterTenTurns(t *testing.T) {
	var tools calls
	c := serve(t, spy(&tools, agent.LookUpOrder), sdktest.Mock(agent.AskModel, func(context.Context, []string) (agent.Reply, error) {
		return agent.Reply{Tool: "look_up_order", Order: "A1"}, nil
	}))
	_, err := sdktest.Run(c, agent.SupportAgent, agent.Request{Question: "Where is order A1?"})
	if attempts, _ := tools.take(); !strings.Contains(fmt.Sprint(err), "no answer") || len(attempts) != 10 {
		t.Errorf("got %v after %d turns, want no answer after 10", err, len(attempts))
	}
}
