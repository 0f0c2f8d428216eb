package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// bank records one effect for each idempotency key. The effect is the first word of a step's argument. Until fixed is
// set, an argument that ends with "!" has its effect, but loses its response.
type bank struct {
	*site
	pay, mail *pawl.Step[string, string]
	effects   sync.Map
	fixed     atomic.Bool
	stop      func()
}

func newBank(s *site) *bank {
	b := &bank{site: s, stop: func() {}}
	b.pay, b.mail = pawl.NewStep("pay", b.record, pawl.Retries(0), pawl.Strict()), pawl.NewStep("mail", b.record, pawl.Retries(0))
	return b
}

// record is the body of the bank's steps.
func (b *bank) record(ctx context.Context, text string) (string, error) {
	a, _ := pawl.AttemptOf(ctx)
	b.effects.LoadOrStore(a.IdempotencyKey, a.Step+":"+strings.Fields(text)[0])
	if strings.HasSuffix(text, "!") && !b.fixed.Load() {
		return "", errors.New("no response")
	}
	return text, nil
}

func function(name string, body func(*pawl.Context) error, opts ...pawl.FunctionOption) *pawl.Function[int, string] {
	return pawl.NewFunction(name, func(c *pawl.Context, _ int) (string, error) { return "done", body(c) }, opts...)
}

// deploy replaces the worker, and returns f.
func (b *bank) deploy(f *pawl.Function[int, string], others ...pawl.Declaration) *pawl.Function[int, string] {
	b.stop()
	b.stop = b.serve(append(others, f, b.pay, b.mail)...)
	return f
}

// failOnce runs f until it fails, and then ends the outage.
func (b *bank) failOnce(f *pawl.Function[int, string], others ...pawl.Declaration) *pawl.Execution[string] {
	b.t.Helper()
	e := start(b.site, b.deploy(f, others...), 0)
	wantResult(b.site, e, "FAILED")
	b.fixed.Store(true)
	return e
}

func (b *bank) wantEffects(want ...string) {
	b.t.Helper()
	var got []string
	for _, effect := range b.effects.Range {
		got = append(got, effect.(string))
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		b.t.Errorf("got the %d effects %.500s, want the %d effects %.500s", len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// wantPlan returns the plan of a rejected repair, which must ask to confirm an action on a step.
func (b *bank) wantPlan(err error, action apiv1.RepairGroup_Action, step string) *pawl.RepairPlan {
	b.t.Helper()
	e, _ := errors.AsType[*pawl.Error](err)
	if !errors.Is(err, pawl.ErrConflict) || !slices.ContainsFunc(e.Plan.GetGroups(), func(g *apiv1.RepairGroup) bool {
		return g.NeedsConfirmation && g.Action == action && g.Name == step
	}) {
		b.t.Fatalf("got %v, want a conflict whose plan has %v for %s", err, action, step)
	}
	return e.Plan
}

// wantGroup checks that a plan has an action for a name.
func (b *bank) wantGroup(plan *pawl.RepairPlan, action apiv1.RepairGroup_Action, name string) {
	b.t.Helper()
	if !slices.ContainsFunc(plan.Groups, func(g *apiv1.RepairGroup) bool { return g.Action == action && g.Name == name }) {
		b.t.Errorf("got the groups %v, want one with %v for %s", plan.Groups, action, name)
	}
}

// fromCall returns the option that starts a rerun at the call with this reference name.
func (b *bank) fromCall(e *pawl.Execution[string], ref string) pawl.VerbOption {
	b.t.Helper()
	var id string
	b.until(e.ID, func(t *apiv1.Task) bool { id = t.Id; return t.Ref == ref })
	return pawl.FromTask(id)
}

// payroll returns the numbers of n people, and the effects of paying and notifying each once.
func payroll(n int) (people []int, effects []string) {
	for i := range n {
		people, effects = append(people, i), append(effects, fmt.Sprint("pay:", i), fmt.Sprint("mail:", i))
	}
	return people, effects
}

func (b *bank) paySalary(c *pawl.Context, person int, fails bool) (string, error) {
	text := fmt.Sprint(person, " ", pawl.UUID(c))
	if fails {
		text += "!"
	}
	if _, err := b.pay.Call(c, text); err != nil {
		return "", err
	}
	return b.mail.Call(c, fmt.Sprint(person))
}

func TestRetryContinuesABatch(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		b := newBank(s)
		people, effects := payroll(40)
		f := function("payroll", func(c *pawl.Context) error {
			_, err := pawl.Each(c, people, 10, func(c *pawl.Context, p int) (string, error) { return b.paySalary(c, p, p == 12 || p == 13) })
			return err
		}, pawl.StrictFunction())
		e := b.failOnce(f)
		s.must(e.Retry(s.ctx))
		wantResult(s, e, "done")
		b.wantEffects(effects...)
		sdktest.AssertSame(t, sdktest.Record(s.Cluster, e), pawl.ReplayOnly(f, b.pay, b.mail))
	})
}

func TestOneRetryRepairsAHundredCaughtFailuresOfALargeBatch(t *testing.T) {
	const failures = 100
	b, size := newBank(newSite(t, 1)), 10_000
	if seed.Short(t) {
		size = 500
	}
	b.ctx = t.Context() // The full size can exceed the site's timeout on a busy machine.
	people, effects := payroll(size)
	e := b.failOnce(function("payroll", func(c *pawl.Context) error {
		failed := 0
		_, err := pawl.Each(c, people, 50, func(c *pawl.Context, p int) (bool, error) {
			if _, err := b.paySalary(c, p, p%(size/failures) == 1); err != nil {
				failed++
			}
			return true, nil
		})
		if failed > 0 {
			return pawl.Terminal(fmt.Errorf("%d payments failed", failed))
		}
		return err
	}, pawl.StrictFunction()))
	wantResult(b.site, e, ": 100 payments failed")
	b.must(e.Retry(b.ctx, pawl.WithSteps("pay")))
	wantResult(b.site, e, "done")
	b.wantEffects(effects...)
}

func TestOneRetryRepairsJoinedAndUnreadFailures(t *testing.T) {
	b := newBank(newSite(t, 1))
	e := b.failOnce(function("order", func(c *pawl.Context) error {
		first, second, third := b.pay.Go(c, "1 !"), b.pay.Go(c, "2 !"), b.pay.Go(c, "3 !")
		fourth := pawl.Spawn(c, func(c *pawl.Context) (string, error) { return b.pay.Call(c, "4 !") })
		_, err1 := first.Get()
		_, err2 := second.Get()
		if err := errors.Join(err1, err2); err != nil {
			return pawl.Terminal(fmt.Errorf("payments: %w", err))
		}
		third.Must()
		fourth.Must()
		return nil
	}))
	b.must(e.Retry(b.ctx))
	wantResult(b.site, e, "done")
	b.wantEffects("pay:1", "pay:2", "pay:3", "pay:4")
}

func TestRetryPastAnErrorHandlerNeedsItsPlanConfirmed(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		b := newBank(s)
		f := function("order", func(c *pawl.Context) error {
			defer pawl.Shield(c, func() { b.mail.Must(c, "unlock") })
			if _, err := b.pay.Call(c, "ada !"); err != nil {
				b.mail.Must(c, "alert")
				return err
			}
			b.mail.Must(c, "receipt")
			return nil
		})
		e := b.failOnce(f)
		b.wantPlan(e.Retry(s.ctx), apiv1.RepairGroup_AFTER_FAILURE, "mail")
		rerun, err := e.PlanRerun(s.ctx)
		s.must(err)
		b.wantPlan(e.Retry(s.ctx, pawl.WithConfirmation(rerun.Digest)), apiv1.RepairGroup_AFTER_FAILURE, "mail")
		plan, err := e.PlanRetry(s.ctx)
		s.must(err)
		s.must(e.Retry(s.ctx, pawl.WithConfirmation(plan.Digest)))
		wantResult(s, e, "done")
		b.wantPlan(e.Restart(s.ctx, pawl.WithRequiredConfirmation()), apiv1.RepairGroup_NEW_KEY, "pay")
		b.wantEffects("pay:ada", "mail:alert", "mail:unlock", "mail:receipt")
		sdktest.AssertSame(t, sdktest.Record(s.Cluster, e), pawl.ReplayOnly(f, b.pay, b.mail))
	})
}

func TestRetryOfACaughtCallKeepsTheRestOfItsLoop(t *testing.T) {
	b := newBank(newSite(t, 1))
	e := b.failOnce(function("order", func(c *pawl.Context) (failure error) {
		for _, person := range []string{"ada", "bob !", "eve"} {
			if _, err := b.pay.Call(c, person); err != nil {
				failure = pawl.Terminal(errors.New("a payment failed"))
			}
		}
		return failure
	}, pawl.StrictFunction()))
	plan := b.wantPlan(e.Retry(b.ctx, pawl.WithCalls("pay__2")), apiv1.RepairGroup_AFTER_FAILURE, "pay")
	b.must(e.Retry(b.ctx, pawl.WithCalls("pay__2"), pawl.WithConfirmation(plan.Digest)))
	wantResult(b.site, e, "done")
	b.wantEffects("pay:ada", "pay:bob", "pay:eve")
}

func TestRetryOfAParentNamesThePaymentThatItsChildWouldRepeat(t *testing.T) {
	b := newBank(newSite(t, 1))
	child := function("shipment", func(c *pawl.Context) error {
		b.pay.Must(c, "ada")
		pawl.Compensate(c, b.mail, "release")
		b.mail.Must(c, "ship !")
		return nil
	}, pawl.StrictFunction())
	e := b.failOnce(function("order", func(c *pawl.Context) error { child.Go(c, 0).Must(); return nil }, pawl.StrictFunction()), child)
	skipped, err := b.Client.Bulk(b.ctx, pawl.RetryVerb, []string{e.ID})
	b.must(err)
	plan := b.wantPlan(skipped[0].Err, apiv1.RepairGroup_NEW_KEY, "pay")
	b.wantEffects("pay:ada", "mail:ship", "mail:release")
	confirmed, err := b.Client.Bulk(b.ctx, pawl.RetryVerb, []string{e.ID}, pawl.WithConfirmedPlans(plan))
	b.must(err)
	b.must(confirmed[0].Err)
	wantResult(b.site, e, "done")
	b.wantEffects("pay:ada", "mail:ship", "mail:release", "pay:ada", "mail:ship")
}

func TestRerunThatDiscardsMessagesWaitsForANewApproval(t *testing.T) {
	b := newBank(newSite(t, 1))
	e := start(b.site, b.deploy(function("order", func(c *pawl.Context) error {
		b.mail.Must(c, "proposal")
		b.pay.Must(c, pawl.Receive[string](c, "approval").Must())
		return nil
	}, pawl.StrictFunction())), 0)
	b.must(e.Signal(b.ctx, "approval", "ada"))
	wantResult(b.site, e, "done")
	from := b.fromCall(e, "mail")
	b.wantPlan(e.Rerun(b.ctx, from), apiv1.RepairGroup_REDELIVER, "approval")
	plan, err := e.PlanRerun(b.ctx, from, pawl.WithDiscardedMessages())
	b.must(err)
	b.wantGroup(plan, apiv1.RepairGroup_DISCARD, "approval")
	b.must(e.Rerun(b.ctx, from, pawl.WithDiscardedMessages(), pawl.WithConfirmation(plan.Digest)))
	b.Skip(0)
	b.wantEffects("mail:proposal", "pay:ada", "mail:proposal")
	b.must(e.Signal(b.ctx, "approval", "bob"))
	wantResult(b.site, e, "done")
	b.wantEffects("mail:proposal", "pay:ada", "mail:proposal", "pay:bob")
}

func TestPlanOfARestartNamesThePaymentThatItRepeats(t *testing.T) {
	b := newBank(newSite(t, 1))
	e := start(b.site, b.deploy(function("order", func(c *pawl.Context) error { b.pay.Must(c, "ada"); return nil }, pawl.StrictFunction())), 0)
	wantResult(b.site, e, "done")
	plan, err := e.PlanRestart(b.ctx)
	b.must(err)
	b.wantGroup(plan, apiv1.RepairGroup_NEW_KEY, "pay")
	b.wantPlan(e.Restart(b.ctx), apiv1.RepairGroup_NEW_KEY, "pay")
	b.Skip(0)
	b.wantEffects("pay:ada")
	b.must(e.Restart(b.ctx, pawl.WithConfirmation(plan.Digest)))
	wantResult(b.site, e, "done")
	b.wantEffects("pay:ada", "pay:ada")
}

func TestPlanOfAnUpgradeKeepsTheRecordedPayment(t *testing.T) {
	b := newBank(newSite(t, 1))
	version := func(n int) *pawl.Function[int, string] {
		return function("order", func(c *pawl.Context) error {
			b.pay.Must(c, "ada")
			pawl.Receive[int](c, "go").Must()
			b.mail.Must(c, fmt.Sprint("v", n))
			return nil
		}, pawl.StrictFunction(), pawl.Version(n))
	}
	e := start(b.site, b.deploy(version(1), version(2)), 0)
	b.until(e.ID, hasRef("go"))
	plan, err := e.PlanUpgrade(b.ctx, pawl.WithVersion(2))
	b.must(err)
	b.wantGroup(plan, apiv1.RepairGroup_KEEP, "pay")
	if info, err := e.Info(b.ctx); info.GetVersion() != 1 || plan.NeedsConfirmation {
		t.Errorf("got version %d, %v and the plan %v, want version 1 and a plan that needs no confirmation", info.GetVersion(), err, plan)
	}
	if err := e.Upgrade(b.ctx, pawl.WithVersion(2), pawl.WithInput(paint{1}), pawl.WithConfirmation(plan.Digest)); !errors.Is(err, pawl.ErrConflict) {
		t.Errorf("got %v for the digest of another input, want a conflict", err)
	}
	b.must(e.Upgrade(b.ctx, pawl.WithVersion(2), pawl.WithConfirmation(plan.Digest)))
	b.must(e.Signal(b.ctx, "go", 0))
	wantResult(b.site, e, "done")
	b.wantEffects("pay:ada", "mail:v2")
}

func TestRetryWithChangedArgumentsStallsAndRecommendsARerun(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"keyed", "unkeyed"} {
		t.Run(name, func(t *testing.T) {
			b := newBank(newSite(t, 1))
			pay := b.pay
			if name == "keyed" {
				pay = pay.WithKey("order")
			}
			version := func(person string) *pawl.Function[int, string] {
				return function("order", func(c *pawl.Context) error { pay.Must(c, person); return nil }, pawl.StrictFunction())
			}
			e := b.failOnce(version("ada !"))
			b.deploy(version("bob"))
			b.must(e.Retry(b.ctx))
			wantStall(b.site, e, "makes the retried call pay with other arguments; to send the new ones, terminate the execution and rerun it")
			b.wantEffects("pay:ada")
			b.must(e.Terminate(b.ctx, "wrong recipient"))
			from := b.fromCall(e, "pay")
			plan := b.wantPlan(e.Rerun(b.ctx, from), apiv1.RepairGroup_NEW_KEY, "pay")
			b.must(e.Rerun(b.ctx, from, pawl.WithConfirmation(plan.Digest)))
			wantResult(b.site, e, "done")
			b.wantEffects("pay:ada", "pay:bob")
		})
	}
}
