package sdktest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// bank holds charges by idempotency key.
type bank struct{ charges sync.Map }

func (b *bank) steps() (charge, refund *pawl.Step[int, bool]) {
	refund = pawl.NewStep("refund", func(ctx context.Context, _ int) (bool, error) {
		a, _ := pawl.AttemptOf(ctx)
		b.charges.Delete(a.CompensatedKey)
		return true, nil
	})
	return pawl.NewStep("charge", func(ctx context.Context, cents int) (bool, error) {
		a, _ := pawl.AttemptOf(ctx)
		b.charges.Store(a.IdempotencyKey, cents)
		return true, nil
	}, pawl.Strict(), pawl.CompensatedBy(refund)), refund
}

// scenario requires that a completed execution has charged its input, and any other execution nothing.
func (b *bank) scenario(cents int) sdktest.Scenario[int, bool] {
	return sdktest.Scenario[int, bool]{Input: cents, Setup: b.charges.Clear, Check: func(o sdktest.Outcome[bool]) error {
		total := 0
		for _, amount := range b.charges.Range {
			total += amount.(int)
		}
		if o.Err == nil && total != cents || o.Err != nil && total != 0 {
			return fmt.Errorf("charged %d, and the execution returned %v", total, o.Err)
		}
		return nil
	}}
}

func TestExploreVisitsStepsWaitsAndChildren(t *testing.T) {
	var b bank
	charge, refund := b.steps()
	child := pawl.NewFunction("deliver", func(c *pawl.Context, _ int) (bool, error) { return pawl.WaitFor[bool](c, "shipped") })
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (bool, error) {
		charge.Must(c, cents)
		pawl.After(c, day).Must()
		return child.Call(c, 0)
	})
	var got []string
	s := b.scenario(5)
	s.Signals = map[string][]any{"shipped": {true}}
	s.Check = func(o sdktest.Outcome[bool]) error {
		got = append(got, fmt.Sprint(o.Faults, o.Output))
		return b.scenario(5).Check(o)
	}
	sdktest.Explore(serve(t, f, child, charge, refund), f, s)
	want := []string{"[] true", "[crash after charge] true", "[cancel during charge] false", "[fail before charge] false",
		"[fail after charge] false", "[cancel during sleep] false", "[cancel during shipped] false"}
	if !slices.Equal(got, want) {
		t.Errorf("got the runs %q, want %q", got, want)
	}
}

func TestExploreReportsTheShortestFailingSequence(t *testing.T) {
	seed.SkipIfShort(t)
	var b bank
	charge, refund := b.steps()
	careless := refund.Mock(func(ctx context.Context, cents int) (bool, error) { // It is not idempotent.
		a, _ := pawl.AttemptOf(ctx)
		if _, charged := b.charges.Load(a.CompensatedKey); charged {
			b.charges.Store(a.Task, -cents)
		}
		return true, nil
	})
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (bool, error) { return charge.Call(c, cents) })
	s := b.scenario(5)
	explore := func(t testing.TB) { sdktest.Explore(serve(t, f, charge, careless), f, s) }
	explore(t)
	s.Depth = 3
	wantFailure(t, explore, "charged -5", `Faults: []string{"fail after charge", "crash after refund"}`)
	s.MaxRuns = 2
	wantFailure(t, explore, "raise MaxRuns")
	s.Faults = []string{"fail after charge", "crash after refund"}
	wantFailure(t, explore, "charged -5")
	s.Faults = []string{"crash after typo"}
	wantFailure(t, explore, "only [] occurred")
}

func TestExploreReportsTheFaultThatStallsAFunction(t *testing.T) {
	f := pawl.NewFunction("order", func(c *pawl.Context, _ int) (bool, error) {
		if _, err := echo.Call(c, "a"); err != nil {
			return false, errors.New("not wrapped")
		}
		return true, nil
	})
	wantFailure(t, func(t testing.TB) { sdktest.Explore(serve(t, f, echo), f, new(bank).scenario(0)) }, "not wrapped", `"fail before echo"`)
}

func TestExploreRunsTwentySteps(t *testing.T) {
	seed.SkipIfShort(t)
	var b bank
	charge, refund := b.steps()
	f := pawl.NewFunction("order", func(c *pawl.Context, n int) (bool, error) {
		_, err := pawl.Each(c, make([]int, n), 2, func(c *pawl.Context, _ int) (bool, error) { return charge.Call(c, 1) })
		return true, err
	})
	if runs := sdktest.Explore(serve(t, f, charge, refund), f, b.scenario(20)); runs != 81 {
		t.Errorf("got %d runs, want 81", runs)
	}
}
