package e2e

import (
	"testing"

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

func TestFieldOfALaptopDoesNotStallAChild(t *testing.T) {
	s := newSite(t, 1)
	parent := pawl.NewDurable("pricing_parent", func(c *pawl.Context, coupon int) (int, error) {
		return pawl.RemoteFunction[couponQuote, int]("pricing").Call(c, couponQuote{storedQuote, coupon})
	})
	s.deployed(parent)
	s.deployed(pricing[quote]())
	s.deployedWith(inDomain("laptop"), pricing[couponQuote]())()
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
