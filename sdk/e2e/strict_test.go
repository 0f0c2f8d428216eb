package e2e

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func wantUncertain[Out any](s *site, e *pawl.Execution[Out], want apiv1.UncertainCall_Kind) {
	s.t.Helper()
	if calls, err := e.UncertainCalls(s.ctx); len(calls) != 1 || calls[0].Kind != want {
		s.t.Errorf("got the uncertain calls %v and %v, want one with %v", calls, err, want)
	}
}

// dialWithLog returns a new client and its log. Read the log only while the client is idle.
func (s *site) dialWithLog() (*pawl.Client, *strings.Builder) {
	s.t.Helper()
	log := new(strings.Builder)
	client, err := s.Dial(pawl.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	s.must(err)
	return client, log
}

func TestKeyEndsTheStallAfterAnUnknownOutcome(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		b := newBank(s)
		deploy := func(pay *pawl.Step[string, string]) *pawl.Function[int, string] {
			return b.deploy(function("order", func(c *pawl.Context) error {
				if _, err := pay.Call(c, "ada !"); err != nil {
					b.mail.Must(c, "alert")
					pay.Must(c, "ada !")
				}
				b.pay.WithKey("first").Must(c, "bob")
				b.pay.WithKey("first").Must(c, "bob")
				b.pay.WithKey("second").Must(c, "bob")
				return nil
			}, pawl.StrictFunction()))
		}
		e := start(s, deploy(b.pay), 0)
		wantStall(s, e, "whose outcome is unknown")
		wantUncertain(s, e, apiv1.UncertainCall_UNKNOWN_OUTCOME)
		b.fixed.Store(true)
		f := deploy(b.pay.WithKey("order"))
		wantResult(s, e, "done")
		b.wantEffects("pay:ada", "mail:alert", "pay:bob", "pay:bob")
		sdktest.AssertSame(t, sdktest.Record(s.Cluster, e), pawl.ReplayOnly(f, b.pay, b.mail))
	})
}

func TestEditsNeitherRepeatNorRejectARecordedPayment(t *testing.T) {
	b := newBank(newSite(t, 1))
	payment := function("payment", func(c *pawl.Context) error { b.pay.Must(c, "ada"); return nil })
	original := function("order", func(c *pawl.Context) error { b.pay.Must(c, "ada"); return awaitGo(c) })
	moved := function("order", func(c *pawl.Context) error { payment.Go(c, 0).Must(); return awaitGo(c) })
	rejecting := function("order", func(c *pawl.Context) error { return pawl.Terminal(errors.New(b.pay.Must(c, "ada"))) })
	e := start(b.site, b.deploy(original), 0)
	b.until(e.ID, hasRef("go"))
	if findings, err := pawl.Check(b.ctx, b.Client, "", rejecting, b.pay); len(findings) != 1 || !findings[0].Stalls {
		t.Errorf("got %v and %v for code that rejects the result, want a stall", findings, err)
	}
	b.deploy(moved, payment)
	b.must(e.Signal(b.ctx, "go", 0))
	wantStall(b.site, e, "has skipped the recorded call pay")
	b.deploy(original)
	wantResult(b.site, e, "done")
	b.wantEffects("pay:ada")
}

func TestKeyedChildWithAnotherInput(t *testing.T) {
	s := newSite(t, 1)
	child := pawl.NewFunction("sync", func(_ *pawl.Context, day int) (int, error) { return day, nil })
	keyed, stop := child.WithKey("acme"), func() {}
	deploy := func(target pawl.Target[int, int]) *pawl.Function[int, int] {
		stop()
		f := pawl.NewFunction("nightly", target.Call, pawl.StrictFunction())
		stop = s.serve(f, child)
		return f
	}
	f := deploy(keyed)
	wantResult(s, start(s, f, 101), "101")
	wantResult(s, start(s, f, 101), "101")
	e := start(s, f, 102)
	wantStall(s, e, "an execution with another input")
	deploy(keyed.WithKeyFreeAtEnd())
	wantResult(s, e, "102")
	wantResult(s, start(s, deploy(keyed.WithFailIfExists()), 103), "AlreadyExists")
	e = start(s, deploy(keyed.NotStrict()), 104)
	wantResult(s, e, "102")
	wantUncertain(s, e, apiv1.UncertainCall_DIFFERENT_INPUT)
}

func TestStepWithAnUnusableResultRunsOnce(t *testing.T) {
	s := newSite(t, 1)
	var runs atomic.Int32
	measure := pawl.NewStep("measure", func(context.Context, int) (float64, error) { runs.Add(1); return math.NaN(), nil })
	body := func(c *pawl.Context, n int) (float64, error) { return measure.Call(c, n) }
	parks, fails := pawl.NewFunction("parks", body), pawl.NewFunction("fails", body, pawl.Rules("0.3"))
	s.serve(parks, fails, measure)
	wantResult(s, start(s, fails, 0), "FAILED: measure failed: output: json: unsupported value: NaN")
	e := start(s, parks, 0)
	sdktest.WaitParked(s.Cluster, e)
	s.Skip(time.Hour)
	_, err := s.Client.CompleteParked(s.ctx, pawl.ParkedCalls{Step: "measure"}, 1.5)
	s.must(err)
	if wantResult(s, e, "1.5"); runs.Load() != 2 {
		t.Errorf("got %d runs, want one for each execution", runs.Load())
	}
}

func TestRepeatAfterALostRaceIsReportedUnlessTheFunctionSelectsRules(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		opts               []pawl.FunctionOption
		payments, warnings int
	}{
		"default": {nil, 1, 1},
		"0.3":     {[]pawl.FunctionOption{pawl.Rules("0.3")}, 2, 0},
		"0.4":     {[]pawl.FunctionOption{pawl.Rules("0.4")}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBank(newSite(t, 1))
			b.pay = pawl.NewStep("pay", b.record, pawl.Retries(1), pawl.RetryDelay(time.Hour, time.Hour))
			f := function("order", func(c *pawl.Context) error {
				pawl.Race(c, func(c *pawl.Context) (string, error) { return b.pay.Call(c, "ada !") },
					func(c *pawl.Context) (string, error) { return pawl.WaitFor[string](c, "impatient") })
				b.pay.Must(c, "ada !")
				return awaitGo(c)
			}, c.opts...)
			workerClient, workerLog := b.dialWithLog()
			stop := b.serveWith(workerClient, f, b.pay)
			e := start(b.site, f, 0)
			b.until(e.ID, hasReason("no response"))
			b.fixed.Store(true)
			b.must(e.Signal(b.ctx, "impatient", ""))
			b.until(e.ID, hasRef("go"))
			checkClient, checkLog := b.dialWithLog()
			if findings, err := pawl.Check(b.ctx, checkClient, "", f, b.pay); err != nil || len(findings) > 0 {
				t.Errorf("got the findings %v and %v, want none", findings, err)
			}
			b.must(e.Signal(b.ctx, "go", 0))
			wantResult(b.site, e, "done")
			stop()
			b.wantEffects(slices.Repeat([]string{"pay:ada"}, c.payments)...)
			warning := regexp.MustCompile(`function=order .*repeats the dropped call pay`)
			for source, log := range map[string]*strings.Builder{"the worker": workerLog, "Check": checkLog} {
				if got := len(warning.FindAllString(log.String(), -1)); got != c.warnings {
					t.Errorf("got %d warnings from %s, want %d; the log is %q", got, source, c.warnings, log)
				}
			}
		})
	}
}

func TestExecutionKeepsItsRulesForAnOpenChild(t *testing.T) {
	b := newBank(newSite(t, 1))
	b.opts = append(b.opts, pawl.WithKeepTime(0))
	expire := function("expire", func(c *pawl.Context) error { pawl.After(c, time.Hour).Must(); b.mail.Must(c, "void"); return nil })
	body := func(c *pawl.Context) error { expire.Go(c, 0); return awaitGo(c) }
	finish := func(e *pawl.Execution[string]) {
		b.must(e.Signal(b.ctx, "go", 0))
		b.Skip(2 * time.Hour)
		wantResult(b.site, e, "done")
	}
	old := start(b.site, b.deploy(function("order", body, pawl.Rules("0.3")), expire), 0)
	b.until(old.ID, hasRef("go"))
	f := b.deploy(function("order", body), expire)
	client, log := b.dialWithLog()
	findings, err := pawl.Check(b.ctx, client, "", f, expire)
	if err != nil || len(findings) > 0 || !strings.Contains(log.String(), "function=order") {
		t.Errorf("got %v, %v and the log %q, want only a warning about order", findings, err, log)
	}
	finish(old)
	b.wantEffects()
	sdktest.AssertSame(t, sdktest.Record(b.Cluster, old), pawl.ReplayOnly(f, expire))
	finish(start(b.site, f, 0))
	b.wantEffects("mail:void")
}

func TestContinuationWithAnUnknownOutcomeLogsAWarning(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		for _, answered := range []bool{false, true} {
			b := newBank(s)
			f := pawl.NewFunction("dunning", func(c *pawl.Context, round int) (string, error) {
				if round > 0 {
					return "done", nil
				}
				if _, err := b.pay.WithKey("invoice").Call(c, "ada !"); err != nil && answered {
					b.fixed.Store(true)
					b.pay.WithKey("invoice").Must(c, "ada !")
				}
				return "", pawl.ContinueWith(round + 1)
			}, pawl.StrictFunction())
			client, log := s.dialWithLog()
			stop := s.serveWith(client, f, b.pay)
			wantResult(s, start(s, f, 0), "done")
			if stop(); strings.Contains(log.String(), "outcome of a step is unknown") == answered {
				t.Errorf("got the log %q, want a warning: %t", log, !answered)
			}
		}
	})
}
