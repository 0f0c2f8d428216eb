package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func stagedFunction() *pawl.Function[int, int] {
	return pawl.NewDurable("staged", func(c *pawl.Context, round int) (int, error) {
		pawl.SetState(c, map[string]any{"round": round, "link": nil})
		command, err := pawl.WaitFor[string](c, "go")
		switch command {
		case "continue":
			return 0, pawl.ContinueWith(round + 1)
		case "publish":
			pawl.SetState(c, map[string]int{"link": 100 + round})
			_, err = pawl.WaitFor[string](c, "go")
		}
		return 0, err
	})
}

func TestWaitForStateContinuesAcrossAFailoverAndContinueWith(t *testing.T) {
	s, f := newSite(t, 3), stagedFunction()
	s.serve(f)
	e := start(s, f, 0)
	var round, link int
	done := make(chan error, 1)
	go func() { done <- e.WaitForState(s.ctx, "link", &link) }()
	s.must(e.WaitForState(s.ctx, "round", &round))
	s.KillLeader()
	s.must(e.Signal(s.ctx, "go", "continue"))
	testwait.Until(t, "the second round", func() bool { return e.WaitForState(s.ctx, "round", &round) == nil && round == 1 })
	s.must(e.Signal(s.ctx, "go", "publish"))
	if err := <-done; err != nil || link != 101 {
		t.Errorf("got %d, %v; want 101", link, err)
	}
}

func TestWaitForStateEndsWithTheExecution(t *testing.T) {
	s, f := newSite(t, 1), stagedFunction()
	s.serve(f)
	completed, terminated := start(s, f, 7), start(s, f, 7)
	var value int
	s.must(completed.Signal(s.ctx, "go", "end"))
	if err := completed.WaitForState(s.ctx, "link", &value); !errors.Is(err, pawl.ErrConflict) {
		t.Errorf("got %v, want ErrConflict", err)
	}
	if err := completed.WaitForState(s.ctx, "round", &value); err != nil || value != 7 {
		t.Errorf("got %d, %v; want 7", value, err)
	}
	s.must(terminated.Terminate(s.ctx, "test"))
	if err := terminated.WaitForState(s.ctx, "link", &value); !errors.As(err, new(*pawl.ExecutionError)) {
		t.Errorf("got %v, want an ExecutionError", err)
	}
}

func TestDeadlineOfAWaitReportsTheStall(t *testing.T) {
	s := newSite(t, 1)
	step := pawl.NewStep("down", failAlways, pawl.Retries(0))
	method := pawl.NewMethod(pawl.NewEntity[struct{}]("Stalling"), "run", func(c *pawl.Context, _ *struct{}, n int) (int, error) { return step.Call(c, n) }, forwardOnly)
	s.serve(step, method)
	target, key := method.On("a"), pawl.WithKey("once")
	e, err := target.Start(s.ctx, s.Client, 1, key)
	s.must(err)
	wantStall(s, e, "outage")
	for name, wait := range map[string]func(context.Context) error{
		"Wait":         func(ctx context.Context) error { return errorOf(e.Wait(ctx)) },
		"Run":          func(ctx context.Context) error { return errorOf(target.Run(ctx, s.Client, 1, key)) },
		"WaitForState": func(ctx context.Context) error { return e.WaitForState(ctx, "link", new(int)) },
	} {
		// The check is best effort, so a busy machine may miss one deadline.
		testwait.Until(t, "the stall in the error of "+name, func() bool {
			ctx, cancel := context.WithTimeout(s.ctx, 500*time.Millisecond)
			defer cancel()
			err = wait(ctx)
			return errors.As(err, new(*pawl.StalledError))
		})
		stall, _ := errors.AsType[*pawl.StalledError](err)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(stall.Reason, "outage") || !strings.Contains(err.Error(), "pawl execution why "+e.ID) {
			t.Errorf("%s: got %v, want a deadline error with the reason and the command", name, err)
		}
	}
}

func TestWaitReportsTheStallOfAChildOrOfTheHolderOfALock(t *testing.T) {
	s := newSite(t, 1)
	step := pawl.NewStep("down", failAlways, pawl.Retries(0))
	method := pawl.NewMethod(pawl.NewEntity[struct{}]("Stalling"), "run", func(c *pawl.Context, _ *struct{}, n int) (int, error) { return step.Call(c, n) }, forwardOnly)
	caller := pawl.NewDurable("caller", func(c *pawl.Context, n int) (int, error) { return method.On("a").Call(c, n) })
	s.serve(step, method, caller)
	for _, cause := range []string{"the child", "the holder of the lock"} {
		e, err := caller.Start(s.ctx, s.Client, 1)
		s.must(err)
		testwait.Until(t, "the stall of "+cause, func() bool {
			ctx, cancel := context.WithTimeout(s.ctx, 500*time.Millisecond)
			defer cancel()
			stall, ok := errors.AsType[*pawl.StalledError](errorOf(e.Wait(ctx)))
			return ok && strings.Contains(stall.Reason, "it waits for execution") && strings.Contains(stall.Reason, "outage")
		})
	}
}

func TestWaitHidesTheErrorOfAStallFromAStarter(t *testing.T) {
	t.Parallel()
	cluster := sdktest.StartSecure(t, 1)
	step := pawl.NewStep("down", failAlways, pawl.Retries(0))
	f := pawl.NewDurable("order", func(c *pawl.Context, n int) (int, error) { return step.Call(c, n) })
	if err := pawl.Register(t.Context(), cluster.Client, f, step); err != nil {
		t.Fatal(err)
	}
	w := pawl.NewWorker(cluster.Client)
	w.Add(f, step)
	cluster.Work(w)
	starter := must(cluster.Dial(pawl.WithToken(cluster.Token("shop", "starter", "order"))))(t)
	e := must(f.Start(t.Context(), starter, 1))(t)

	var stall *pawl.StalledError
	testwait.Until(t, "the wait reports a stall", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		return errors.As(errorOf(e.Wait(ctx)), &stall)
	})
	if text := stall.Error(); strings.Contains(text, "outage") || !strings.Contains(text, "execution.read") {
		t.Errorf("got %q, want the missing permission instead of the step's error", text)
	}
}
