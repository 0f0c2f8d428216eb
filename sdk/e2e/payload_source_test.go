package e2e

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// deployedWith is like deployed, but uses the given options for this worker alone.
func (s *site) deployedWith(opts []pawl.WorkerOption, ds ...pawl.Declaration) (stop func()) {
	s.opts = opts
	defer func() { s.opts = nil }()
	return s.deployed(ds...)
}

func inDomain(name string) []pawl.WorkerOption      { return []pawl.WorkerOption{pawl.WithDomain(name)} }
func inApplication(name string) []pawl.WorkerOption { return []pawl.WorkerOption{pawl.WithBuild(name)} }

// These programs of 0.6.0 send a field that the step ignores, and that only unrelated code declares.
func TestFieldOfUnrelatedCodeDoesNotStallAStep(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct{ caller, owner, other []pawl.WorkerOption }{
		"a laptop":            {other: inDomain("laptop")},
		"a named laptop":      {inApplication("shop"), inApplication("bank"), append(inApplication("bank"), inDomain("laptop")...)},
		"another application": {inApplication("shop"), inApplication("bank"), inApplication("mail")},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			s.deployedWith(x.caller, couponShop)
			stop := s.deployedWith(x.owner, billing[quote]())
			s.deployedWith(x.other, billing[couponQuote]())()
			s.wantNumber(start(s, couponShop, 100), 500)

			// Once the owner has declared the field, its older code must not drop it.
			stop()
			s.deployedWith(x.owner, billing[couponQuote]())()
			s.deployedWith(x.owner, billing[quote]())
			s.untilStall(start(s, couponShop, 100), "newer code has written the argument coupon")
		})
	}
}

// idle returns a function that only identifies its program.
func idle(name string) pawl.Declaration {
	return pawl.NewDurable(name, func(*pawl.Context, int) (int, error) { return 0, nil })
}

// In these programs of 0.6.0, the step ignores a field that only another unnamed program declares.
func TestFieldOfAnotherUnnamedProgramDoesNotStallARemoteCall(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		opts []pawl.WorkerOption
		more []pawl.Declaration
	}{
		"only steps":      {},
		"with a function": {more: []pawl.Declaration{idle("bank")}},
		"named":           {opts: inApplication("bank")},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			s.deployed(couponShop)
			stop := s.deployedWith(x.opts, append(x.more, billing[quote]())...)
			s.deployed(idle("mail"), billing[couponQuote]())()
			s.wantNumber(start(s, couponShop, 100), 500)

			// Once the receiver has added the field, its older code must not drop it.
			stop()
			s.deployedWith(x.opts, append(x.more, billing[couponQuote]())...)()
			s.deployedWith(x.opts, append(x.more, billing[quote]())...)
			s.untilLastingStall(start(s, couponShop, 100))
		})
	}
}

// untilLastingStall waits until an old worker has declined the coupon more often than it would for an unrelated program.
func (s *site) untilLastingStall(e *pawl.Execution[int]) {
	s.t.Helper()
	testwait.Until(s.t, "six refusals", func() bool {
		resp, err := s.Client.Executions().Get(s.ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID, Tasks: true})
		if s.must(err); resp.Execution.Ended != nil {
			s.t.Fatalf("got %s, want a stall\n%s", resp.Execution.Status, s.Story(e.ID))
		}
		return slices.ContainsFunc(resp.Tasks, func(task *apiv1.Task) bool { return task.Ref == "bill_quote" && task.Polls >= 6 })
	})
	s.untilStall(e, "newer code has written the argument coupon")
}

// A program is known by its first function, so these deployments look like a second program at their registration.
func TestNewArgumentIsProtectedIfADeploymentChangesItsFunctions(t *testing.T) {
	t.Parallel()
	refund := pawl.NewStep("refund_quote", func(context.Context, int) (int, error) { return 0, nil })
	for name, x := range map[string]struct{ old, next []pawl.Declaration }{
		"added":   {[]pawl.Declaration{idle("bank")}, []pawl.Declaration{idle("audit"), idle("bank")}},
		"removed": {[]pawl.Declaration{idle("audit"), idle("bank")}, []pawl.Declaration{idle("bank")}},
		"renamed": {[]pawl.Declaration{idle("audit"), idle("bank")}, []pawl.Declaration{idle("audits"), idle("bank")}},
		"first":   {[]pawl.Declaration{refund}, []pawl.Declaration{idle("bank"), refund}},
		"all":     {[]pawl.Declaration{idle("bank"), refund}, []pawl.Declaration{idle("banking"), refund}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			s.deployed(couponShop)
			s.deployed(append(x.old, billing[quote]())...)()
			s.deployed(append(x.next, billing[couponQuote]())...)()
			s.deployed(append(x.old, billing[quote]())...)
			s.untilLastingStall(start(s, couponShop, 100))
		})
	}
}

func TestAnotherProgramDeclinesANewArgumentOfTheCallersSharedStep(t *testing.T) {
	s := newSite(t, 1)
	s.deployed(idle("bank"), billing[quote](pawl.Shared()))
	s.deployed(couponShop, billing[couponQuote](pawl.Shared()))()
	s.deployed(couponShop)
	s.untilLastingStall(start(s, couponShop, 100))
}

func TestPinnedBuildDeclinesANewArgumentOfItsUnnamedCode(t *testing.T) {
	s := newSite(t, 1)
	s.deployed(couponShop)
	s.deployedWith(inApplication("bank/1"), idle("bank"), billing[quote]())
	s.must(errorOf(s.Client.Builds().Promote(s.ctx, &apiv1.PromoteBuildRequest{Name: "bank/1"})))
	s.deployed(idle("bank"), billing[couponQuote]())()
	s.untilLastingStall(start(s, couponShop, 100))
}

func TestDomainsMayHaveDifferentFields(t *testing.T) {
	s := newSite(t, 1)
	caller := pawl.NewDurable("regional_shop", func(c *pawl.Context, domain string) (int, error) {
		return pawl.RemoteStep[couponQuote, int]("bill_quote").InDomain(domain).Call(c, couponQuote{storedQuote, 100})
	})
	s.deployed(caller)
	stop := s.deployedWith(inDomain("eu"), billing[quote]())
	s.deployedWith(inDomain("us"), billing[couponQuote]())
	s.wantNumber(start(s, caller, "eu"), 500)
	s.wantNumber(start(s, caller, "us"), 400)

	stop()
	s.deployedWith(inDomain("eu"), billing[couponQuote]())()
	s.deployedWith(inDomain("eu"), billing[quote]())
	s.untilStall(start(s, caller, "eu"), "newer code has written the argument coupon")
}

var detachPricing = pawl.NewDurable("detach_pricing", func(c *pawl.Context, coupon int) (string, error) {
	return pawl.RemoteFunction[couponQuote, int]("pricing").Detach(c, couponQuote{storedQuote, coupon})
})

// detachedPricing returns a detached child whose input has a coupon.
func (s *site) detachedPricing() *pawl.Execution[int] {
	parent := must(detachPricing.Start(s.ctx, s.Client, 100))(s.t)
	return pricing[couponQuote]().Execution(s.Client, must(parent.Wait(s.ctx))(s.t))
}

func TestNewFieldIsProtectedIfALaptopDeclaredItFirst(t *testing.T) {
	s := newSite(t, 1)
	s.deployed(couponShop, detachPricing)
	s.deployedWith(inDomain("laptop"), billing[couponQuote](), pricing[couponQuote]())()
	s.deployed(billing[quote](), pricing[quote]())()
	s.deployed(billing[couponQuote](), pricing[couponQuote]())()
	s.deployed(billing[quote](), pricing[quote]())
	s.untilStall(start(s, couponShop, 100), "newer code has written the argument coupon")
	s.untilStall(s.detachedPricing(), "newer code has written the argument coupon")
}

func TestNewArgumentIsProtectedAfterATakeoverIsUndone(t *testing.T) {
	s := newSite(t, 1)
	s.deployedWith(inApplication("shop"), couponShop)
	s.deployedWith(inApplication("bank"), billing[quote]())
	s.deployedWith(inApplication("wallet"), billing[couponQuote]())()
	for _, application := range []string{"wallet", "bank"} {
		s.must(errorOf(s.Client.Builds().Promote(s.ctx, &apiv1.PromoteBuildRequest{Name: application, Take: true})))
	}
	s.untilStall(start(s, couponShop, 100), "newer code has written the argument coupon")
}

func TestOutdatedWorkerDeclinesANewFieldOfADetachedChild(t *testing.T) {
	s := newSite(t, 1)
	s.deployed(detachPricing)
	s.deployed(pricing[quote]())()
	s.deployed(pricing[couponQuote]())()
	s.deployed(pricing[quote]())
	s.Advance(time.Second)
	s.untilStall(s.detachedPricing(), "newer code has written the argument coupon")
}

func TestFieldOfALaptopDoesNotStallAChild(t *testing.T) {
	s := newSite(t, 1)
	parent := pawl.NewDurable("pricing_parent", func(c *pawl.Context, coupon int) (int, error) {
		return pawl.RemoteFunction[couponQuote, int]("pricing").Call(c, couponQuote{storedQuote, coupon})
	})
	s.deployed(parent)
	stop := s.deployed(pricing[quote]())
	s.deployedWith(inDomain("laptop"), pricing[couponQuote]())()
	s.wantNumber(start(s, parent, 100), 500)

	// A later deployment of production must not adopt the laptop's field.
	stop()
	s.deployed(pricing[notedQuote]())()
	s.deployed(pricing[quote]())
	s.wantNumber(start(s, parent, 100), 500)
}

func TestOutdatedWorkerInADomainDeclinesAnArgumentOfItsCaller(t *testing.T) {
	s := newSite(t, 1)
	bill := billing[couponQuote]()
	caller := pawl.NewDurable("gpu_shop", func(c *pawl.Context, coupon int) (int, error) {
		return bill.InDomain("gpu").Call(c, couponQuote{storedQuote, coupon})
	})
	s.deployedWith(inDomain("gpu"), billing[quote]())
	s.deployed(caller, bill)
	s.untilStall(start(s, caller, 100), "newer code has written the argument coupon")
}

func TestOutdatedApplicationInADomainDeclinesANewArgument(t *testing.T) {
	s := newSite(t, 1)
	caller := pawl.NewDurable("gpu_caller", func(c *pawl.Context, coupon int) (int, error) {
		return pawl.RemoteStep[couponQuote, int]("bill_quote").InDomain("gpu").Call(c, couponQuote{storedQuote, coupon})
	})
	s.deployed(caller)
	s.deployedWith(inApplication("bank"), billing[quote]())
	render := append(inApplication("render"), inDomain("gpu")...)
	s.deployedWith(render, billing[couponQuote]())()
	s.deployedWith(render, billing[quote]())
	s.untilStall(start(s, caller, 100), "newer code has written the argument coupon")
}

func TestOutdatedApplicationDeclinesAnArgumentOfASharedStep(t *testing.T) {
	s := newSite(t, 1)
	s.deployedWith(inApplication("shop"), couponShop)
	s.deployedWith(inApplication("bank"), billing[quote](pawl.Shared()))()
	s.deployedWith(inApplication("mail"), billing[quote](pawl.Shared()))
	s.deployedWith(inApplication("bank"), billing[couponQuote](pawl.Shared()))()
	s.untilStall(start(s, couponShop, 100), "newer code has written the argument coupon")
}
