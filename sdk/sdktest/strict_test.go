package sdktest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func (b *bank) pay(ctx context.Context, cents int) (bool, error) {
	a, _ := pawl.AttemptOf(ctx)
	b.charges.Store(a.IdempotencyKey, cents)
	return true, nil
}

func TestExploreFindsAPaymentThatIsRepeatedAfterATimer(t *testing.T) {
	var b bank
	pay := pawl.NewStep("pay", b.pay)
	s := b.scenario(5)
	s.Faults = []string{"timeout during pay"}
	explore := func(step *pawl.Step[int, bool], opts ...pawl.FunctionOption) func(testing.TB) {
		f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (bool, error) {
			for {
				if paid := step.Go(c, cents); pawl.Select(c, paid, pawl.After(c, time.Hour)) == 0 {
					return paid.Get()
				}
			}
		}, opts...)
		return func(t testing.TB) { sdktest.Explore(serve(t, f, pay), f, s) }
	}
	wantFailure(t, explore(pay), "charged 10")
	wantFailure(t, explore(pay, pawl.StrictFunction()), "whose outcome is unknown", "WithKey")
	explore(pay.WithKey("order"), pawl.StrictFunction())(t)
}

func TestExploreTimesOutAndRetriesTheStepOfAKeyedChild(t *testing.T) {
	t.Parallel()
	pay := pawl.NewStep("pay", new(bank).pay, pawl.StepTimeout(time.Hour), pawl.Retries(1))
	child := pawl.NewFunction("payment", func(c *pawl.Context, cents int) (bool, error) { return pay.Call(c, cents) })
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (bool, error) { return child.WithKey("order").Call(c, cents) })
	var got []string
	c, s := serve(t, f, child, pay), sdktest.Scenario[int, bool]{MaxRuns: 5, Check: func(o sdktest.Outcome[bool]) error {
		got = append(got, fmt.Sprint(o.Faults, o.Output))
		return nil
	}}
	if runs := sdktest.Explore(c, f, s); len(got) != runs {
		t.Errorf("got the runs %q, want no timeout or retry without AllFaults", got)
	}
	got, s.AllFaults = nil, true
	runs := sdktest.Explore(c, f, s)
	same(t, fmt.Sprintf("%d: %s", runs, strings.Join(got[3:], ", ")),
		"5: [fail before pay] false, [fail after pay] false, [timeout during pay] false, [retry after pay] true")
}

func TestExploreFailsIfAFaultDoesNotOccur(t *testing.T) {
	var runs atomic.Int32
	f := pawl.NewFunction("order", func(c *pawl.Context, _ int) (string, error) {
		if runs.Load() > 1 {
			return "", nil
		}
		return echo.Call(c, "a")
	})
	s := sdktest.Scenario[int, string]{Setup: func() { runs.Add(1) }, Check: func(sdktest.Outcome[string]) error { return nil }}
	wantFailure(t, func(t testing.TB) { sdktest.Explore(serve(t, f, echo), f, s) }, `["crash after echo"], only [] occurred`)
}

func TestExploreReachesAFaultThatNeedsAnotherWinnerOfARace(t *testing.T) {
	t.Parallel()
	var b bank
	pay := pawl.NewStep("pay", b.pay)
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (bool, error) {
		near := echo.Go(c, "near")
		if pawl.Select(c, near, echo.Go(c, echo.Must(c, "far"))) == 0 {
			return false, nil
		}
		return pay.Call(c, cents)
	})
	var last error
	sdktest.Explore(serve(t, f, echo, pay), f, sdktest.Scenario[int, bool]{Faults: []string{"fail after pay"}, Check: func(o sdktest.Outcome[bool]) error {
		last = o.Err
		return nil
	}})
	same(t, outcome(0, last), "InjectedFault")
}

func TestPossibleRepeatFailsATestThatDoesNotResolveIt(t *testing.T) {
	t.Parallel()
	var attempts atomic.Int32
	pay := pawl.NewStep("pay", func(context.Context, int) (int, error) {
		if attempts.Add(1)%2 == 1 {
			return 0, pawl.Terminal(errors.New("declined"))
		}
		return 1, nil
	})
	mail := pawl.NewStep("mail", func(_ context.Context, paid int) (int, error) { return paid, nil })
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (int, error) {
		paid, _ := pay.Call(c, cents)
		if sent := mail.Must(c, paid); paid > 0 {
			return sent, nil
		}
		return 0, pawl.Terminal(errors.New("unpaid"))
	}, pawl.StrictFunction())
	repeat := func(c *sdktest.Cluster) *pawl.Execution[int] {
		run := sdktest.Begin(c, f, 5)
		c.Skip(0)
		plan, err := run.PlanRetry(t.Context(), pawl.WithSteps("pay"))
		if err := errors.Join(err, run.Retry(t.Context(), pawl.WithSteps("pay"), pawl.WithConfirmation(plan.GetDigest()))); err != nil {
			t.Error(err)
		}
		c.Skip(time.Minute)
		return run
	}
	c := serve(t, f, pay, mail)
	run := repeat(c)
	same(t, sdktest.WaitParked(c, run)[0].MayRepeat, "mail")
	same(t, outcome(c.Client.ResumeAsNewWork(t.Context(), pawl.ParkedCalls{Execution: run.ID})), "1")
	same(t, outcome(sdktest.Wait(c, run)), "1")
	run = repeat(c)
	same(t, outcome(c.Client.CompleteAsSameWork(t.Context(), pawl.ParkedCalls{Execution: run.ID, Call: "mail__2"}, "mail")), "1")
	same(t, outcome(sdktest.Wait(c, run)), "0")
	wantFailure(t, func(t testing.TB) { repeat(serve(t, f, pay, mail)) }, "ResumeAsNewWork")
}

func TestChildrenCanBeMocked(t *testing.T) {
	returns := func(text string) func(*pawl.Context, int) (string, error) {
		return func(*pawl.Context, int) (string, error) { return text, nil }
	}
	child, remote := pawl.NewFunction("shipment", returns("real"), pawl.Version(2)), pawl.RemoteFunction[int, string]("billing")
	f := pawl.NewFunction("order", func(c *pawl.Context, n int) (string, error) {
		return child.Go(c, n).Must() + remote.Go(c, n).Must(), nil
	})
	c := sdktest.Start(t, 1)
	c.Serve(sdktest.Only(), sdktest.MockFunction(child, returns("a")), sdktest.MockFunction(remote, returns("b")))
	application := pawl.NewWorker(c.Client)
	application.Add(f, child)
	c.Work(application)
	same(t, outcome(sdktest.Run(c, f, 0)), "ab")
	wantFailure(t, func(t testing.TB) {
		sdktest.Start(t, 1).Serve(sdktest.Only(child), sdktest.MockFunction(pawl.RemoteFunction[int, string]("shipment"), returns("a")))
	}, "cannot apply, because calls use version 2")
}

func TestParkedCallsCanBeResolved(t *testing.T) {
	t.Parallel()
	var fixed atomic.Bool
	pay := pawl.NewStep("pay", func(_ context.Context, cents int) (int, error) {
		if !fixed.Load() {
			return 0, &pawl.Failure{Type: "Outage"}
		}
		return cents, nil
	}, pawl.Park(), pawl.Retries(0))
	f := pawl.NewFunction("order", func(c *pawl.Context, cents int) (int, error) { return pay.Call(c, cents) })
	c := serve(t, f, pay)
	var runs [3]*pawl.Execution[int]
	for i := range runs {
		runs[i] = sdktest.Begin(c, f, 5)
		same(t, sdktest.WaitParked(c, runs[i])[0].Ref, "pay")
	}
	fixed.Store(true)
	same(t, outcome(c.Client.FailParked(t.Context(), pawl.ParkedCalls{Execution: runs[0].ID})), "1")
	same(t, outcome(c.Client.CompleteParked(t.Context(), pawl.ParkedCalls{Execution: runs[1].ID, Call: "pay"}, 7)), "1")
	same(t, outcome(c.Client.ResumeParked(t.Context(), pawl.ParkedCalls{Step: "pay"})), "1")
	for i, want := range []string{"Outage", "7", "5"} {
		same(t, outcome(sdktest.Wait(c, runs[i])), want)
	}
	sdktest.Explore(c, f, sdktest.Scenario[int, int]{Faults: []string{"crash after pay"}, Check: func(o sdktest.Outcome[int]) error { return o.Err }})
}

func TestStrictEntityFailsTheTestIfAMethodLeavesAChildOpen(t *testing.T) {
	child := pawl.NewFunction("audit", func(*pawl.Context, int) (int, error) { return 0, errors.New("the child has started") })
	method := pawl.NewMethod(pawl.NewStrictEntity[struct{}]("Till"), "close", func(c *pawl.Context, _ *struct{}, n int) (int, error) {
		child.Go(c, n)
		return n, nil
	})
	wantFailure(t, func(t testing.TB) { _, _ = sdktest.Call(serve(t, method, child), method.On("a"), 0) }, "its child audit is open")
}
