package e2e

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// untilStall waits until the execution is stalled with a reason that contains want. An earlier stall may have another reason.
func (s *site) untilStall(e *pawl.Execution[int], want string) {
	s.t.Helper()
	testwait.Until(s.t, "a stall with "+want, func() bool {
		info, err := e.Info(s.ctx)
		if s.must(err); info.Ended != nil {
			s.t.Fatalf("got %s, want a stall with %q\n%s", info.Status, want, s.Story(e.ID))
		}
		return info.Stalled && strings.Contains(info.StallReason, want)
	})
}

func (s *site) wantNumber(e *pawl.Execution[int], want int) {
	s.t.Helper()
	if got, err := e.Wait(s.ctx); got != want || err != nil {
		s.t.Errorf("got %d, %v; want %d\n%s", got, err, want, s.Story(e.ID))
	}
}

// untilReason waits until why has a reason of a kind, and returns it.
func (s *site) untilReason(e *pawl.Execution[int], kind string) (reason *apiv1.WaitReason) {
	s.t.Helper()
	testwait.Until(s.t, "the reason "+kind, func() bool { reason = s.reasonOf(e, kind); return reason != nil })
	return reason
}

func (s *site) reasonOf(e *pawl.Execution[int], kind string) *apiv1.WaitReason {
	resp, err := s.Client.Executions().Explain(s.ctx, &apiv1.ExplainExecutionRequest{Id: e.ID})
	s.must(err)
	for _, r := range resp.Reasons {
		if r.Kind == kind {
			return r
		}
	}
	return nil
}

type couponQuote struct {
	quote
	Coupon int `json:"coupon"`
}

func (q couponQuote) price() int { return q.quote.price() - q.Coupon }

func billing[T priced](opts ...pawl.StepOption) *pawl.Step[T, int] {
	return pawl.NewStep("bill_quote", func(_ context.Context, q T) (int, error) { return q.price(), nil }, opts...)
}

var couponShop = pawl.NewDurable("coupon_shop", func(c *pawl.Context, coupon int) (int, error) {
	return pawl.RemoteStep[couponQuote, int]("bill_quote").Call(c, couponQuote{storedQuote, coupon})
})

func pricing[T priced]() *pawl.Function[T, int] {
	return pawl.NewDurable("pricing", func(_ *pawl.Context, q T) (int, error) { return q.price(), nil })
}

func TestOutdatedWorkerDeclinesANewInputField(t *testing.T) {
	s := newSite(t, 1)
	newer := pricing[couponQuote]()
	s.deployed(pricing[quote]())()
	s.deployed(newer)()
	plain, accepted := start(s, newer, couponQuote{storedQuote, 0}), start(s, newer, couponQuote{storedQuote, 100})
	s.deployed(pricing[quote]())
	s.wantNumber(plain, 500)
	s.untilStall(accepted, "newer code has written the argument coupon")
	testwait.Until(t, "the resolution", func() bool { return accepted.Resolve(s.ctx, "$function", pawl.ResolveAgain()) == nil })
	s.wantNumber(accepted, 500)
}

func TestStartMayHaveAFieldThatTheDeployedCodeIgnores(t *testing.T) {
	for name, opts := range map[string][]pawl.WorkerOption{"removed": nil, "in a domain": {pawl.WithDomain("laptop")}} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			newer := pricing[couponQuote]()
			s.deployed(pricing[quote]())()
			s.opts = opts
			s.deployed(newer)()
			s.opts = nil
			s.deployed(pricing[quote]())
			s.Advance(time.Second)
			s.wantNumber(start(s, newer, couponQuote{storedQuote, 100}), 500)
		})
	}
}

func TestOutdatedWorkerDeclinesANewArgument(t *testing.T) {
	s := newSite(t, 1)
	s.deployed(couponShop)
	s.deployed(billing[quote]())()
	s.deployed(billing[couponQuote]())()
	stop := s.deployed(billing[quote](pawl.Strict())) // the rollback
	s.wantNumber(start(s, couponShop, 0), 500)

	accepted, continued := start(s, couponShop, 100), start(s, couponShop, 100)
	s.untilStall(accepted, "newer code has written the argument coupon")
	s.untilStall(continued, "coupon")
	s.must(continued.Retry(s.ctx))
	testwait.Until(t, "the resolution", func() bool { return accepted.Resolve(s.ctx, "bill_quote", pawl.ResolveAgain()) == nil })
	s.wantNumber(accepted, 500)

	stop()
	s.deployed(billing[couponQuote]())
	_ = continued.Retry(s.ctx) // The execution may have finished already.
	s.wantNumber(continued, 400)
	resp, err := s.Client.Executions().Get(s.ctx, &apiv1.GetExecutionRequest{ExecutionId: continued.ID, Tasks: true})
	s.must(err)
	for _, task := range resp.Tasks {
		if task.Ref == "bill_quote" && task.Retry != 0 {
			t.Errorf("got the retry %d, want only the first attempt", task.Retry)
		}
	}
}

// This program of 0.6.0 reads a part of another service's result, and has an optional field that the owner never had.
func TestPartialModelOfARemoteResultKeepsWorking(t *testing.T) {
	type partial struct {
		Total int `json:"total"`
		Fee   int `json:"fee,omitempty"`
	}
	s := newSite(t, 1)
	s.deployed(pawl.NewStep("owned_quote", func(context.Context, int) (renamedQuote, error) { return renamedQuote{}, nil }))()
	s.deployed(pawl.NewStep("owned_quote", func(context.Context, int) (quote, error) { return storedQuote, nil }))
	caller := pawl.NewDurable("partial_caller", func(c *pawl.Context, _ int) (int, error) {
		q, err := pawl.RemoteStep[int, partial]("owned_quote").Call(c, 0)
		return q.Total + q.Fee, err
	})
	s.deployed(caller)
	s.wantNumber(start(s, caller, 0), 800)
}

func TestOldClientIsCheckedAfterManyDeclarations(t *testing.T) {
	s := newSite(t, 1)
	declare := func(fields string) {
		s.must(errorOf(s.Client.Functions().Register(s.ctx, &apiv1.RegisterFunctionRequest{
			Name: "hook", Version: 1, Protocol: 2, Strict: true, ForwardOnly: true, InputFields: fields, Fields: &apiv1.PayloadFields{Input: fields},
		})))
	}
	declare(`{"?total":"int","?email":"string"}`)
	declare(`{"?total":"int"}`)
	declare(`{"?total":"int","?discount":"int"}`)
	for i := range 40 {
		declare(fmt.Sprintf(`{"?total":"int","?rebate":"int","?extra%d":"int"}`, i))
	}
	hook := pawl.NewDurable("hook", func(_ *pawl.Context, q renamedQuote) (int, error) { return q.price(), nil })
	s.deployed(hook)
	send := func(input map[string]any) *pawl.Execution[int] {
		e, err := pawl.Definition[map[string]any, int]{Name: "hook"}.Start(s.ctx, s.Client, input)
		s.must(err)
		return hook.Execution(s.Client, e.ID)
	}
	harmless := send(map[string]any{"total": 800, "email": "a@example.com", "never_declared": 1})
	s.wantNumber(harmless, 800)
	s.untilStall(send(map[string]any{"total": 800, "discount": 300}), "the field discount, and rebate is missing")
}

// repeating returns a program that makes equal calls, a keyed child and a keyed step before and after its signal.
func repeating[T any](runs *atomic.Int64) (*pawl.Function[int, int], []pawl.Declaration) {
	count := pawl.NewStep("count_run", func(context.Context, []T) (int, error) { return int(runs.Add(1)), nil })
	child := pawl.NewDurable("counted_child", func(c *pawl.Context, q T) (int, error) { return count.Call(c, []T{q}) })
	main := pawl.NewDurable("repeating", func(c *pawl.Context, _ int) (digits int, _ error) {
		for range 3 {
			q := quoteAs[T]()
			digits = digits*10 + count.Must(c, []T{q})
			digits = digits*10 + count.WithKey("once").Must(c, []T{q, q})
			digits = digits*10 + child.WithKey("once").Go(c, q).Must()
			if err := awaitGo(c); err != nil {
				return 0, err
			}
		}
		return digits, nil
	})
	return main, []pawl.Declaration{count, child, main}
}

func TestNewOptionalFieldKeepsTheOrderAndTheKeysOfCalls(t *testing.T) {
	s, runs := newSite(t, 1), new(atomic.Int64)
	main, old := repeating[quote](runs)
	_, noted := repeating[notedQuote](runs)
	stop := s.deployed(old...)
	e := start(s, main, 0)
	for _, ref := range []string{"go", "go__2", "go__3"} {
		s.until(e.ID, hasRef(ref))
		stop()
		stop = s.deployed(noted...)
		s.must(e.Signal(s.ctx, "go", 0))
	}
	s.wantNumber(e, 123423523)
	sdktest.AssertSame(t, sdktest.Record(s.Cluster, e), pawl.ReplayOnly(noted...))
}

// twoPayments returns a function that pays with the types A and B, and that returns the results in the order plain, noted.
func twoPayments[A, B any]() *pawl.Function[int, int] {
	return pawl.NewDurable("two_payments", func(c *pawl.Context, _ int) (int, error) {
		first := pawl.RemoteStep[A, int]("count_payment").Must(c, quoteAs[A]())
		second := pawl.RemoteStep[B, int]("count_payment").Must(c, quoteAs[B]())
		if _, isSwapped := any(new(A)).(*notedQuote); isSwapped {
			first, second = second, first
		}
		return first*10 + second, awaitGo(c)
	})
}

// A program of 0.6.0 may swap two calls that differ only in a default. Each keeps its result.
func TestCallsThatDifferOnlyInADefaultStaySeparate(t *testing.T) {
	s, runs := newSite(t, 1), new(atomic.Int64)
	s.deployed(pawl.NewStep("count_payment", func(context.Context, notedQuote) (int, error) { return int(runs.Add(1)), nil }))
	old := twoPayments[quote, notedQuote]()
	stop := s.deployed(old)
	e := start(s, old, 0)
	s.until(e.ID, hasRef("go"))
	stop()

	// The first call takes the second record, so the second call must not take the first one.
	stop = s.deployed(twoPayments[notedQuote, notedQuote]())
	s.must(e.Signal(s.ctx, "go", 0))
	s.untilStall(e, "has not used the recorded call")
	stop()

	s.deployed(twoPayments[notedQuote, quote]())
	_ = e.Retry(s.ctx) // The execution may have finished already.
	s.wantNumber(e, 12)
	if runs.Load() != 2 {
		t.Errorf("got %d payments, want 2", runs.Load())
	}
}

func paymentRounds[T any]() []pawl.Declaration {
	pay := pawl.NewStep("pay_round", func(context.Context, T) (int, error) { return 0, errors.New("no response") }, pawl.Retries(0))
	return []pawl.Declaration{pay, pawl.NewDurable("payment_rounds", func(c *pawl.Context, round int) (int, error) {
		if _, err := pay.OnError(pawl.Raise).Call(c, quoteAs[T]()); err == nil || round > 0 {
			return 0, err
		}
		if err := awaitGo(c); err != nil {
			return 0, err
		}
		return 0, pawl.ContinueWith(1)
	})}
}

func TestNewOptionalFieldDoesNotHideARepeatInTheNextRound(t *testing.T) {
	s := newSite(t, 1)
	stop := s.deployed(paymentRounds[quote]()...)
	e := start(s, pawl.RemoteFunction[int, int]("payment_rounds"), 0)
	s.until(e.ID, hasRef("go"))
	stop()
	s.deployed(paymentRounds[notedQuote]()...)
	s.must(e.Signal(s.ctx, "go", 0))
	s.untilStall(e, "may repeat")
}

// shipping sums two signals of the type T. handle may replace the error of a wait.
func shipping[T any](handle func(error) error) *pawl.Function[int, int] {
	return pawl.NewDurable("shipping", func(c *pawl.Context, waits int) (sum int, _ error) {
		for range waits {
			parcel, err := pawl.WaitFor[T](c, "shipped", pawl.Timeout(6*time.Hour))
			if err != nil {
				return -1, handle(err)
			}
			sum += len(fmt.Sprint(parcel))
		}
		return sum, nil
	})
}

func unhandled(err error) error { return err }

// unreadableShipment starts code that expects a number, and sends it a text with a key.
func (s *site) unreadableShipment(waits int, handle func(error) error) (e *pawl.Execution[int], stop func()) {
	stop = s.deployed(shipping[int](handle))
	e = start(s, shipping[int](handle), waits)
	s.must(errorOf(e.SignalWithKey(s.ctx, "shipped", "k", "P7")))
	if r := s.untilReason(e, "unreadable_signal"); !strings.Contains(r.Text, `1 signal named "shipped"`) {
		s.t.Errorf("got the reason %q, want one signal", r.Text)
	}
	return e, stop
}

func TestUnreadableSignalIsKept(t *testing.T) {
	t.Parallel()
	t.Run("a fix receives each once", func(t *testing.T) {
		s := newSite(t, 1)
		e, stop := s.unreadableShipment(3, unhandled)
		s.must(errorOf(e.SignalWithKey(s.ctx, "shipped", "k", "P7")))
		s.must(e.Signal(s.ctx, "shipped", "P88"))
		s.Skip(time.Hour)
		stop()
		s.deployed(shipping[string](unhandled))
		testwait.Until(t, "the resolution", func() bool { return e.Resolve(s.ctx, "shipped", pawl.ResolveAgain()) == nil })
		if duplicate, err := e.SignalWithKey(s.ctx, "shipped", "k", "P7"); !duplicate {
			t.Errorf("the repeated key is no duplicate: %v", err)
		}
		s.must(e.Signal(s.ctx, "shipped", "P999"))
		s.wantNumber(e, 9)
		if r := s.reasonOf(e, "unreadable_signal"); r != nil {
			t.Errorf("got the reason %q after the fix", r.Text)
		}
	})
	t.Run("a valid signal ends the wait", func(t *testing.T) {
		s := newSite(t, 1)
		e, _ := s.unreadableShipment(1, unhandled)
		s.must(errorOf(e.SignalWithKey(s.ctx, "shipped", "k", 1234)))
		s.wantNumber(e, 4)
	})
	for name, want := range map[string]string{"fix": "2 <nil>", "valid signal": "4 <nil>", "decision": "arrived in time", "cancellation": "canceled"} {
		t.Run("the timeout stalls until a "+name, func(t *testing.T) {
			s := newSite(t, 1)
			e, stop := s.unreadableShipment(1, unhandled)
			s.Skip(7 * time.Hour)
			s.untilStall(e, `cannot read the signal "shipped"`)
			switch name {
			case "fix":
				stop()
				s.deployed(shipping[string](unhandled))
				s.must(e.Retry(s.ctx))
			case "valid signal":
				s.must(e.Signal(s.ctx, "shipped", 1234))
			case "decision":
				testwait.Until(t, "the resolution", func() bool { return e.Resolve(s.ctx, "shipped", pawl.ResolveError("")) == nil })
			default:
				s.must(e.Cancel(s.ctx, ""))
			}
			if got := fmt.Sprint(e.Wait(s.ctx)); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
	// These programs of 0.6.0 expect invalid signals.
	for name, caught := range map[string]func(error) bool{
		"timeout": func(err error) bool { return errors.Is(err, pawl.ErrTimedOut) },
		"signal":  func(error) bool { return true },
	} {
		t.Run("a caught "+name+" lists the signal", func(t *testing.T) {
			s := newSite(t, 1)
			e, _ := s.unreadableShipment(1, func(err error) error {
				if caught(err) {
					return nil
				}
				return err
			})
			s.Skip(7 * time.Hour)
			s.wantNumber(e, -1)
			s.untilReason(e, "unreadable_signal")
		})
	}
}

func TestOperatorsResultIsChecked(t *testing.T) {
	s := newSite(t, 1)
	step := pawl.NewStep("parked_quote", func(context.Context, int) (quote, error) { return quote{}, errors.New("down") }, pawl.Retries(0))
	f := pawl.NewDurable("supplied", func(c *pawl.Context, _ int) (int, error) { return step.Must(c, 0).price(), nil })
	s.deployed(f, step)
	e := start(s, f, 0)
	s.untilStall(e, "down")
	const shape = `{"discount": int, "total": int}`
	if r := s.untilReason(e, "stalled"); r.Remedy.ResultShape != shape || !strings.Contains(r.Text, shape) {
		t.Errorf("got the shape %q and the text %q, want %s in both", r.Remedy.ResultShape, r.Text, shape)
	}
	for _, misread := range []any{"r-17", map[string]any{"receipt": "r-17"}, map[string]any{"total": 800, "rebate": 300}} {
		if err := e.Resolve(s.ctx, "parked_quote", pawl.ResolveResult(misread)); err == nil || !strings.Contains(err.Error(), shape) {
			t.Errorf("the result %v: got %v, want a refusal with the shape", misread, err)
		}
	}
	// A script of 0.6.0 may supply an empty result that its function ignores.
	resp, err := s.Client.Executions().Resolve(s.ctx, &apiv1.ResolveCallRequest{ExecutionId: e.ID, Call: "parked_quote", Action: apiv1.ResolveCallRequest_RESULT, Result: "{}", DryRun: true})
	if s.must(err); !strings.Contains(resp.ResultProblem, "the field discount is missing") {
		t.Errorf("got the problem %q, want the missing field", resp.ResultProblem)
	}

	s.must(e.Resolve(s.ctx, "parked_quote", pawl.ResolveResult(map[string]any{"total": "800", "discount": 300})))
	call := s.untilReason(e, "supplied_result").Remedy.CallId
	s.must(e.Resolve(s.ctx, call, pawl.ResolveResult(map[string]any{"Total": 800, "DISCOUNT": 300}))) // Go's decoder ignores case.
	s.wantNumber(e, 500)
}

// The check cannot see whether a new call follows the wait, and without one the execution completes.
func TestCheckWarnsOfARemovedCall(t *testing.T) {
	s := newSite(t, 1)
	var log strings.Builder
	client := must(s.Dial(pawl.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))))(t)
	defer client.Close()
	step := pawl.NewStep("notify_twice", func(context.Context, int) (int, error) { return 0, nil })
	program := func(first bool) *pawl.Function[int, int] {
		return pawl.NewDurable("removed_call", func(c *pawl.Context, _ int) (int, error) {
			if first {
				step.Must(c, 1)
			}
			if err := awaitGo(c); err != nil {
				return 0, err
			}
			return step.Call(c, 2)
		})
	}
	s.deployed(program(true), step)
	s.until(start(s, program(true), 0).ID, hasRef("go"))
	for _, removed := range []bool{false, true} {
		findings := must(pawl.Check(s.ctx, client, "", program(!removed), step))(t)
		if warned := strings.Contains(log.String(), "no longer makes the recorded call notify_twice"); len(findings) > 0 || warned != removed {
			t.Errorf("removed=%v: got the findings %v and the log %q, want only a warning for a removed call", removed, findings, &log)
		}
	}
}

func TestRemovedListsOnlyTheFunctionsOfTheSameProgram(t *testing.T) {
	s := newSite(t, 1)
	named := func(name string) pawl.Declaration {
		return pawl.NewDurable(name, func(*pawl.Context, int) (int, error) { return 0, nil })
	}
	s.deployed(named("library"), named("ticket"), named("reply"))
	s.opts = []pawl.WorkerOption{pawl.WithBuild("shop")}
	s.deployed(named("order_a"), named("order_b"), named("order_c"), named("library"))
	for functions, want := range map[string]string{
		"order_a order_b library order_d": "[order_c] []",
		"order_a order_b order_c":         "[] [library]", // The other program serves it.
		"library ticket reply":            "[] []",
		"library ticket":                  "[] [reply]", // A new program may take it over.
		"library mail sms":                "[] []",
	} {
		resp, err := s.Client.Functions().Removed(s.ctx, &apiv1.ListRemovedFunctionsRequest{Functions: strings.Fields(functions)})
		if s.must(err); fmt.Sprint(resp.Functions, resp.Uncertain) != want {
			t.Errorf("%s: got %v, want %q", functions, resp, want)
		}
	}
}
