package e2e

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// ledger has two steps that record their effects in order. The argument "declined" fails the step pay. The
// argument "slow" delays its effect until the execution is canceled or release is closed.
type ledger struct {
	*site
	pay, refund      *pawl.Step[string, string]
	running, release chan struct{}
	stop             func() // stops the current worker

	mu      sync.Mutex
	effects []string
}

func newLedger(s *site) *ledger {
	l := &ledger{site: s, running: make(chan struct{}, 1), release: make(chan struct{}), stop: func() {}}
	l.refund = pawl.NewStep("refund", func(_ context.Context, item string) (string, error) { return l.record("-" + item), nil })
	l.pay = pawl.NewStep("pay", func(ctx context.Context, item string) (string, error) {
		switch a, _ := pawl.AttemptOf(ctx); item {
		case "declined":
			return "", pawl.Terminal(errors.New(item))
		case "slow":
			l.running <- struct{}{}
			select {
			case <-a.CancelRequested():
			case <-l.release:
			case <-s.ctx.Done():
			}
		}
		return l.record(item), nil
	})
	return l
}

func (l *ledger) record(effect string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.effects = append(l.effects, effect)
	return effect
}

// order is the body of a function whose result is "done".
type order func(l *ledger, c *pawl.Context) error

// deploy replaces the worker with one that runs body.
func (l *ledger) deploy(body order, opts ...pawl.FunctionOption) *pawl.Function[int, string] {
	l.stop()
	f := pawl.NewFunction("order", func(c *pawl.Context, _ int) (string, error) { return "done", body(l, c) }, opts...)
	l.stop = l.serve(f, l.pay, l.refund)
	return f
}

func (l *ledger) run(body order, opts ...pawl.FunctionOption) *pawl.Execution[string] {
	return start(l.site, l.deploy(body, opts...), 0)
}

// buy pays for an item and registers its refund.
func (l *ledger) buy(c *pawl.Context, item string) { pawl.Compensate(c, l.refund, l.pay.Must(c, item)) }

func (l *ledger) buySlowly(c *pawl.Context) (string, error) {
	l.buy(c, "slow")
	return l.pay.Call(c, "ship")
}

func (l *ledger) decline(c *pawl.Context) error {
	_, err := l.pay.Call(c, "declined")
	return err
}

func sleepLong(c *pawl.Context) (string, error) { return "", pawl.Sleep(c, time.Hour) }

func awaitGo(c *pawl.Context) error {
	_, err := pawl.WaitFor[int](c, "go")
	return err
}

// want waits for the end of the execution, checks its result and the effects, and returns the execution.
func (l *ledger) want(e *pawl.Execution[string], result, effects string) *apiv1.Execution {
	l.t.Helper()
	wantResult(l.site, e, result)
	info, err := e.Info(l.ctx)
	l.must(err)
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Join(l.effects, " "); got != effects {
		l.t.Errorf("got the effects %q, want %q\n%s", got, effects, l.Story(e.ID))
	}
	return info
}
