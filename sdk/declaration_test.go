package pawl

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"
)

type warehouse struct{ count int }

func (w *warehouse) reserve(ctx context.Context, n int) (int, error) {
	done, _, err := LastCheckpoint[int](ctx)
	return w.count - done - n, errors.Join(err, Checkpoint(ctx, done+n), Emit(ctx, n), Flush(ctx))
}

func TestWrongDeclarationNamesItsLocationAndTheFix(t *testing.T) {
	step := func(opts ...StepOption) Declaration { return NewMethodStep("reserve", (*warehouse).reserve, opts...) }
	function := func(opts ...FunctionOption) {
		NewFunction("report", func(*Context, stock) (int, error) { return 0, nil }, opts...)
	}
	var many []FunctionOption
	for i := range 21 {
		many = append(many, OnEvent(fmt.Sprint(i), "orders"))
	}
	for want, declare := range map[string]func(){
		"Retries is -1; use":           func() { step(Retries(-1)) },
		"StepTimeout is 30ns; use":     func() { step(StepTimeout(30)) },
		"ProgressTimeout is 1.5s":      func() { step(ProgressTimeout(1500 * time.Millisecond)) },
		"limit of RetryDelay is 1s":    func() { step(RetryDelay(time.Minute, time.Second)) },
		"use 1 to 64 letters":          func() { function(Cron("a.b", "* * * * *")) },
		"its own name":                 func() { function(Cron("a", "* * * * *"), OnEvent("a", "orders")) },
		"type pawl.stock":              func() { function(Cron("a", "* * * * *", CronInput(map[string]string{"count": "x"}))) },
		"pawl.stock to CronInput":      func() { function(Cron("a", "* * * * *", CronInput(7))) },
		"tool report: the description": func() { function(Tool(" ")) },
		"tool report.a: chan int":      func() { NewRequest[chan int, int]("report", "a", RequestTool("A.")) },
		"at most 20 triggers":          func() { function(many...) },
		"pass one to NewSignal":        func() { NewSignal[int]("") },
		"a.b.*use 1 to 64":             func() { NewRequest[int, int]("report", "a.b") },
		"share one declaration":        func() { NewRequest[int, int]("twice", "a"); NewRequest[int, int]("twice", "a", Starts()) },
		"use a struct":                 func() { NewEntity[int]("Counter") },
		"count is not exported":        func() { NewEntity[warehouse]("Warehouse") },
		"remove omitempty":             func() { NewEntity("Profile", InitialState(profile{Note: "x"})) },
		"move Cron":                    func() { NewMethod[profile, int, int](profiles, "m", nil, Cron("a", "* * * * *")) },
		"a middleware is nil":          func() { WithMiddleware(nil) },
		"rename one of them":           func() { panic(Register(t.Context(), new(Client), step(), step())) },
		`WithResource\[\*pawl.wareho`:  func() { w := NewWorker(new(Client)); w.Add(step()); panic(w.Run(t.Context())) },
	} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !regexp.MustCompile(`declaration_test.go:\d+.*` + want).MatchString(got) {
					t.Errorf("got %q, want this file and %q", got, want)
				}
			}()
			declare()
		})
	}
}

func TestLocalAttemptRunsAStepWithoutAWorker(t *testing.T) {
	reserve := NewMethodStep("reserve", (*warehouse).reserve)
	ctx := WithLocalAttempt(t.Context(), WithResource(&warehouse{10}))
	for _, want := range []int{7, 4} {
		if got, err := reserve.Call(ctx, 3); got != want || err != nil {
			t.Errorf("got %d, %v; want %d", got, err, want)
		}
	}
	if a, _ := AttemptOf(ctx); a.Number != 1 || a.Lease != 0 || a.IdempotencyKey == "" {
		t.Errorf("got %+v, want attempt 1 with a key and no lease", a)
	}
	if err := Checkpoint(ctx, make([]int, 40_000)); err == nil {
		t.Error("a checkpoint of 80 KB was accepted")
	}
	if err := Checkpoint(t.Context(), 1); !errors.Is(err, ErrNoTask) {
		t.Errorf("got %v outside a task, want ErrNoTask", err)
	}
}

func TestOlderServerRefusesNewFeaturesWithoutADelay(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, began := newBench(t), time.Now()
		flushed := make(chan error, 1)
		body := func(ctx context.Context, _ any) (int, error) {
			flushed <- errors.Join(Checkpoint(ctx, 1), Flush(ctx))
			return 0, nil
		}
		plain := NewStep("plain", body)
		b.w.Add(plain)
		b.run(t)
		b.hand(leasedTask("t", "plain", `{}`))
		c, ctx := b.w.client, WithRequestContext(t.Context(), map[string]string{"tenant": "acme"})
		_, started := plain.Start(ctx, c, nil)
		for feature, err := range map[string]error{
			"request context": started,
			"checkpoints":     <-flushed,
			"step defaults":   Register(ctx, c, NewStep("once", body, Retries(0))),
			"triggers":        Register(ctx, c, NewFunction("f", func(*Context, int) (int, error) { return 0, nil }, OnEvent("a", "orders"))),
		} {
			if !errors.Is(err, errors.ErrUnsupported) || time.Since(began) > 0 {
				t.Errorf("%s: got %v after %v, want ErrUnsupported immediately", feature, err, time.Since(began))
			}
		}
		if err := b.end(); err != nil {
			t.Error(err)
		}
	})
}
