package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

// payouts is a batch with one keyed child, which reads before it pays. The bank declines the first transfer.
type payouts struct {
	batch, item      *pawl.Function[int, string]
	lookup, transfer *pawl.Step[int, int]
}

func newPayouts(opts ...pawl.StepOption) (p payouts) {
	var attempts atomic.Int32
	p.lookup = pawl.NewStep("lookup", func(_ context.Context, n int) (int, error) { return n, nil }, opts...)
	p.transfer = pawl.NewStep("transfer", func(_ context.Context, n int) (int, error) {
		if attempts.Add(1) == 1 {
			return 0, pawl.Terminal(errors.New("declined"))
		}
		return n, nil
	})
	p.item = pawl.NewDurable("item", func(c *pawl.Context, n int) (string, error) {
		return "paid", errorOf(p.transfer.Call(c, p.lookup.Must(c, n)))
	})
	p.batch = pawl.NewDurable("batch", func(c *pawl.Context, n int) (string, error) {
		call := p.item.WithKey("seller").Go(c, n)
		_, _ = call.Get() // A second Get must not repeat the warning.
		result, err := call.Get()
		if e, ok := errors.AsType[*pawl.CallError](err); ok && pawl.CallFailed(e) {
			result, err = e.Error()+"|"+e.EarlierError, errorOf(double.Call(c, 1))
			double.Must(c, 2)
		}
		return result, err
	})
	return p
}

func TestReadOnlyStepDoesNotBlockADeclinedItem(t *testing.T) {
	s, p := newSite(t, 1), newPayouts(pawl.ReadOnly())
	s.serve(p.batch, p.item, p.lookup, p.transfer, double)
	wantResult(s, start(s, p.batch, 1), "item failed: transfer failed: declined|")
	wantResult(s, start(s, p.batch, 1), "paid")
}

func TestEarlierErrorNamesTheBlockingStep(t *testing.T) {
	s, p := newSite(t, 1), newPayouts()
	var log bytes.Buffer
	client, err := pawl.Dial(s.ctx, pawl.WithAddresses(s.Address(0)), pawl.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	s.must(err)
	stop := s.serveWith(client, p.batch, p.item, p.lookup, p.transfer, double)
	first, err := start(s, p.batch, 1).Wait(s.ctx)
	s.must(err)
	second, err := start(s, p.batch, 1).Wait(s.ctx)
	s.must(err)
	earlier, sameError := strings.CutPrefix(second, first)
	_, id, _ := strings.Cut(earlier, "earlier execution ")
	if id, _, _ = strings.Cut(id, ","); !sameError || !strings.Contains(earlier, "lookup") {
		t.Fatalf("got %q after %q, want the same error and a remark about lookup", second, first)
	}
	old := p.item.Execution(s.Client, id)
	if err := old.Resolve(s.ctx, "lookup", pawl.ResolveNotHappened()); !strings.Contains(fmt.Sprint(err), "confirmed") {
		t.Errorf("got %v, want a refusal without the confirmation", err)
	}
	s.must(old.Resolve(s.ctx, "lookup", pawl.ResolveNotHappened().Confirmed()))
	wantResult(s, start(s, p.batch, 1), "paid")
	stop()
	client.Close()
	if got := strings.Count(log.String(), "error of an earlier execution"); got != 1 {
		t.Errorf("got %d warnings, want 1:\n%s", got, &log)
	}
}

func TestPollingLoopRepeatsOnlyAReadOnlyStep(t *testing.T) {
	s := newSite(t, 1)
	var attempts atomic.Int32
	poll := func(context.Context, int) (int, error) {
		if attempts.Add(1) <= 2 {
			return 0, errors.New("outage")
		}
		return 7, nil
	}
	plain, own := pawl.NewStep("plain", poll, pawl.Retries(0)), pawl.NewStep("own", poll, pawl.Retries(0), pawl.ReadOnly())
	inline := pawl.NewInlineStep[int]("inline_poll", pawl.Retries(0), pawl.ReadOnly())
	steps := map[string]*pawl.Step[int, int]{"plain": plain, "own": own, "remote": pawl.RemoteStep[int, int]("plain", pawl.ReadOnly())}
	f := pawl.NewDurable("poller", func(c *pawl.Context, kind string) (n int, err error) {
		for again := true; again; again = pawl.CallFailed(err) {
			if kind == "inline" {
				n, err = inline.OnError(pawl.Raise).Call(c, nil, func(ctx context.Context) (int, error) { return poll(ctx, 1) })
			} else {
				n, err = steps[kind].OnError(pawl.Raise).Call(c, 1)
			}
		}
		return n, err
	})
	s.serve(f, plain, own, inline)
	for kind := range strings.FieldsSeq("own inline remote") {
		attempts.Store(0)
		e := start(s, f, kind)
		wantResult(s, e, "7")
		if info, err := e.Info(s.ctx); err != nil || info.UnknownOutcomes != 0 {
			t.Errorf("%s: got %v, %v; want no unknown outcome", kind, info, err)
		}
	}
	attempts.Store(0)
	wantStall(s, start(s, f, "plain"), "add ReadOnly")
}

func TestReadOnlyStepCannotHaveACompensation(t *testing.T) {
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "both ReadOnly and CompensatedBy") {
			t.Errorf("got the panic %q, want one that names both options", got)
		}
	}()
	pawl.RemoteStep[int, int]("lookup", pawl.ReadOnly(), pawl.CompensatedBy(double))
}
