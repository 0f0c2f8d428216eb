package sdktest_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/pawlsql"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

var errRefused = pawl.Terminal(&pawl.Failure{Type: "Refused", Message: "no", Data: 7})

// outcome returns a result as text, or the type of its error.
func outcome[T any](value T, err error) string {
	if e, ok := errors.AsType[*pawl.ExecutionError](err); ok && e.Type != "" {
		return e.Type
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(value)
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func retry[Out any](t *testing.T, run *pawl.Execution[Out]) {
	t.Helper()
	if err := run.Retry(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestRequestsAreAnsweredRejectedAndValidated(t *testing.T) {
	t.Parallel()
	add, stop := pawl.NewRequest[int, int]("adder", "add", pawl.Starts()), pawl.NewRequest[struct{}, pawl.NoReply]("adder", "stop")
	adder := pawl.NewFunction("adder", func(c *pawl.Context, sum int) (int, error) {
		for {
			next := add.Receive(c)
			if pawl.Select(c, next, stop.Receive(c)) == 1 {
				return sum, nil
			}
			if r := next.Must(); r.Value < 0 {
				r.Reject(c, errRefused)
			} else {
				sum += r.Value
				r.Reply(c, sum)
			}
		}
	})
	caller := pawl.NewFunction("adder_caller", add.ToKey("k").Call)
	ctx, c := t.Context(), serve(t, adder, caller)
	same(t, outcome(add.ToKey("k").Run(ctx, c.Client, 1)), "NotRunning")
	same(t, outcome(add.ToKey("k").OrStart(10).WithKey("first").Run(ctx, c.Client, 1)), "11")
	for _, bad := range []any{"text", nil} {
		same(t, outcome(sdktest.Call(c, pawl.NewRequest[any, int]("adder", "add", pawl.Starts()).ToKey("k"), bad)), "BadRequest")
	}
	_, err := add.ToKey("k").Run(ctx, c.Client, -1)
	if e, _ := errors.AsType[*pawl.ExecutionError](err); e == nil || e.Type != "Refused" || e.Message != "no" || e.Data != "7" {
		t.Errorf("got %#v, want the details of the rejection", err)
	}
	c.KillLeader()
	same(t, outcome(sdktest.Run(c, caller, 2)), "13")
	same(t, outcome(sdktest.Run(c, caller, -1)), "Refused")
	same(t, outcome(pawl.Check(ctx, c.Client, "", adder)), "[]")
	run, err1 := adder.Find(ctx, c.Client, "k")
	first, err2 := add.ToKey("k").Find(ctx, c.Client, "first")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	same(t, outcome(first.Wait(ctx)), "11")
	same(t, outcome(sdktest.Call(c, stop.ToID(run.ID), struct{}{})), "{}")
	same(t, outcome(sdktest.Wait(c, run)), "13")
}

func TestEntityCommitsOnlyCompletedMethods(t *testing.T) {
	t.Parallel()
	type tab struct{ Sum int }
	tabs := pawl.NewEntity[tab]("Tab")
	reset := pawl.NewMethod(tabs, "reset", func(c *pawl.Context, _ *tab, _ struct{}) (int, error) { pawl.DeleteEntity(c); return 0, nil })
	add := pawl.NewMethod(tabs, "add", func(c *pawl.Context, s *tab, n int) (int, error) {
		s.Sum += n
		if echo.Must(c, fmt.Sprint(s.Sum)); s.Sum > 100 {
			return reset.On(pawl.EntityKey(c)).Call(c, struct{}{})
		}
		return s.Sum, pawl.Sleep(c, time.Minute)
	})
	saga := pawl.NewFunction("tab_saga", func(c *pawl.Context, key string) (int, error) {
		add.On(key).Go(c, 10).Must()
		add.On(key).Compensate(c, -10)
		_, err := reset.On(key).WithDelay(time.Hour).Detach(c, struct{}{})
		return 0, errors.Join(err, errRefused)
	})
	ctx, c := t.Context(), serve(t, add, reset, saga, echo)
	same(t, outcome(sdktest.Call(c, add.On("a").WithKey("k"), 1)), "1")
	same(t, outcome(sdktest.Call(c, add.On("a").WithKey("k"), 1)), "1")
	same(t, outcome(sdktest.Call(c, add.On("b").WithKey("k"), 2)), "2")
	same(t, outcome(sdktest.Call(c, add.On("a"), 100)), "Deadlock")
	runs := []*pawl.Execution[int]{sdktest.Begin(c, saga, "a"), sdktest.Begin(c, saga, "a")}
	c.Skip(0)
	same(t, outcome(pawl.Check(ctx, c.Client, "", add, saga, echo)), "[]")
	for _, run := range runs {
		same(t, outcome(sdktest.Wait(c, run)), "Refused")
	}
	same(t, outcome(tabs.State(ctx, c.Client, "a")), "{1}")
	c.Skip(time.Hour)
	same(t, outcome(tabs.State(ctx, c.Client, "a")), "{0}")
}

func TestCallbackSurvivesARetryAndItsTokenIsMasked(t *testing.T) {
	t.Parallel()
	var fixed atomic.Bool
	submit := pawl.NewStep("submit", func(ctx context.Context, h pawl.CallbackHandle) (string, error) {
		url, err := h.URL(ctx)
		if err != nil || !fixed.Load() {
			return url, err
		}
		resp, err := http.Post(url, "application/json", strings.NewReader(`{"n":5}`))
		if err != nil {
			return "", err
		}
		return fmt.Sprint(resp.StatusCode, " ", url), resp.Body.Close()
	})
	f := pawl.NewFunction("submitter", func(c *pawl.Context, _ int) (string, error) {
		done := pawl.NewCallback[struct{ N int }](c)
		text := submit.Must(c, done.Handle)
		return fmt.Sprint(text[:4], text[len(text)-4:], done.Must()), nil
	})
	c := serve(t, f, submit)
	run := sdktest.Begin(c, f, 0)
	_, err := sdktest.Wait(c, run)
	wantError(t, err, "pass the handle to the step that sends the URL")
	fixed.Store(true)
	retry(t, run)
	same(t, outcome(sdktest.Wait(c, run)), "204 .***{5}")
}

func TestCallOptionsRouteAndDeduplicate(t *testing.T) {
	t.Parallel()
	word := pawl.NewSignal[string]("word")
	host := pawl.NewStep("host", func(ctx context.Context, _ int) (string, error) {
		a, _ := pawl.AttemptOf(ctx)
		return a.StepDomain, nil
	})
	listener := pawl.NewFunction("listener", func(c *pawl.Context, _ int) (string, error) {
		return word.Receive(c).Must() + word.Receive(c).Must(), nil
	})
	sender := pawl.NewFunction("sender", func(c *pawl.Context, _ int) (string, error) {
		if _, err := word.ToKey("listener", "k").Send(c, host.InDomain("b").Must(c, 0)); err != nil {
			return "", err
		}
		return listener.WithKey("k").Call(c, 0)
	})
	ctx, c := t.Context(), serve(t, listener)
	for domain, ds := range map[string][]pawl.Declaration{"a": {sender, host}, "b": {host}} {
		w := pawl.NewWorker(c.Client, pawl.WithStepDomain(domain))
		w.Add(ds...)
		c.Work(w)
	}
	run := sdktest.Begin(c, listener, 0, pawl.WithKey("k"), pawl.WithDelay(time.Hour))
	same(t, outcome(word.SendWithKey(ctx, run, "once", "host ")), "false")
	same(t, outcome(word.SendWithKey(ctx, run, "once", "again ")), "true")
	same(t, outcome(sdktest.Run(c, sender, 0)), "host b")
	same(t, outcome(sdktest.Run(c, sender, 0)), "NotRunning")
}

func TestExploreSendsRequestsAndCallbacks(t *testing.T) {
	t.Parallel()
	ask := pawl.NewRequest[int, pawl.NoReply]("scripted_sum", "ask")
	f := pawl.NewFunction("scripted_sum", func(c *pawl.Context, _ int) (int, error) {
		return ask.Receive(c).Must().Value + pawl.NewCallback[int](c).Must() + pawl.NewCallback[int](c).Must(), nil
	})
	var got []string
	sdktest.Explore(serve(t, f), f, sdktest.Scenario[int, int]{
		Requests: map[string][]any{"ask": {"bad", 1}}, Callbacks: []any{2, 4},
		Check: func(o sdktest.Outcome[int]) error { got = append(got, fmt.Sprint(o.Faults, o.Output)); return nil },
	})
	same(t, strings.Join(got, ", "), "[] 7, [cancel during ask] 0, [cancel during callback] 0, [cancel during callback__2] 0")
}

func TestOneRetryRepeatsAllUnhandledItemsOfEach(t *testing.T) {
	t.Parallel()
	var fixed atomic.Bool
	var repeated, snoozed atomic.Int32
	item := pawl.NewStep("item", func(_ context.Context, n int32) (int32, error) {
		if snoozed.Or(n)&n == 0 { // The items fail in the order of their numbers, so the second batch ends first.
			return 0, pawl.Snooze(time.Duration(n) * time.Minute)
		}
		if !fixed.Load() {
			return 0, errRefused
		}
		repeated.Add(n)
		return n, nil
	})
	f := pawl.NewFunction("batches", func(c *pawl.Context, batches [][]int32) ([][]int32, error) {
		return pawl.Each(c, batches, 0, func(c *pawl.Context, batch []int32) ([]int32, error) {
			results, err := pawl.Each(c, batch, 0, func(c *pawl.Context, n int32) (int32, error) { return item.Call(c, n) })
			if batch[0] == 16 {
				return nil, nil
			}
			return results, err
		})
	})
	c := serve(t, f, item)
	run := sdktest.Begin(c, f, [][]int32{{1, 8}, {2, 4}, {16, 32}})
	same(t, outcome(sdktest.Wait(c, run)), "Refused")
	fixed.Store(true)
	retry(t, run)
	same(t, outcome(sdktest.Wait(c, run)), "[[1 8] [2 4] []]")
	same(t, fmt.Sprint(repeated.Load()), "15")
}

// emptyTable is a transaction in which every key is new.
type emptyTable struct{ pawlsql.Tx }

func (emptyTable) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	return driver.RowsAffected(1), nil
}

// closedDatabase fails every transactional step before its body.
type closedDatabase struct{}

func (closedDatabase) BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error) {
	return nil, errRefused
}

func TestCommittedFailsForAStepThatIsNotTransactional(t *testing.T) {
	t.Parallel()
	answers := make(chan string, 2)
	undo := func(ctx context.Context, _ int) (int, error) {
		answers <- outcome(pawlsql.Committed(ctx, emptyTable{}))
		return 0, nil
	}
	undoPlain, undoSQL := pawl.NewStep("undo_plain", undo), pawl.NewStep("undo_sql", undo)
	plain := pawl.NewStep("plain_debit", func(context.Context, int) (int, error) { return 0, nil }, pawl.CompensatedBy(undoPlain))
	inSQL := pawlsql.NewStep(closedDatabase{}, "sql_debit", func(context.Context, pawlsql.Tx, int) (int, error) { return 0, nil }, pawl.CompensatedBy(undoSQL))
	f := pawl.NewFunction("debits", func(c *pawl.Context, n int) (int, error) { return inSQL.Call(c, plain.Must(c, n)) })
	same(t, outcome(sdktest.Run(serve(t, f, plain, inSQL, undoPlain, undoSQL), f, 0)), "Refused")
	same(t, <-answers, "false")
	if got := <-answers; !strings.Contains(got, "plain_debit, which is not transactional") {
		t.Errorf("got %q, want an error that names the step", got)
	}
}
