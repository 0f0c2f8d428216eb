package e2e

import (
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// These programs of 0.6.0 store an input with a field that their code ignores. Later code declares it, but never runs them.

// latePricing reads its input again after a signal.
func latePricing[T priced]() *pawl.Function[T, int] {
	return pawl.NewDurable("pricing", func(c *pawl.Context, q T) (int, error) { return q.price(), awaitGo(c) })
}

// waitingWithCoupon starts a function whose deployed code ignores the coupon, and returns when it waits.
func (s *site) waitingWithCoupon() *pawl.Execution[int] {
	s.Advance(time.Second)
	e := start(s, latePricing[couponQuote](), couponQuote{storedQuote, 100})
	s.until(e.ID, hasRef("go"))
	s.Advance(time.Second)
	return e
}

func TestIgnoredFieldOfAClientSurvivesRollbacks(t *testing.T) {
	s := newSite(t, 1)
	stop := s.deployed(latePricing[quote]())
	var open []*pawl.Execution[int]
	for range 2 {
		open = append(open, s.waitingWithCoupon())
		stop()
		s.deployed(latePricing[couponQuote]())()
		stop = s.deployed(latePricing[quote]())
	}
	for _, e := range open {
		s.must(e.Signal(s.ctx, "go", 0))
		s.wantNumber(e, 500)
	}
}

func TestIgnoredFieldOfAClientSurvivesAPromotion(t *testing.T) {
	s := newSite(t, 1)
	stop := s.deployedWith(inApplication("shop/1"), latePricing[quote]())
	s.promote("shop/1", 100)
	e := s.waitingWithCoupon()
	stop()
	s.release("shop/2", 100, latePricing[couponQuote]())
	s.deployedWith(inApplication("shop/1"), latePricing[quote]())
	s.must(e.Signal(s.ctx, "go", 0))
	s.wantNumber(e, 500)
}

func TestBuildIgnoresAFieldThatItHasWritten(t *testing.T) {
	s := newSite(t, 1)
	s.release("shop/1", 100, detachPricing, pricing[quote]())
	s.release("shop/2", 1, detachPricing, pricing[couponQuote]())
	s.promote("shop/2", 0)
	s.wantNumber(s.detachedPricing(), 500)
}

func TestBuildDeclinesAFieldThatALaterBuildHasWritten(t *testing.T) {
	s := newSite(t, 1)
	parent := pawl.NewDurable("late_detach", func(c *pawl.Context, coupon int) (string, error) {
		if err := awaitGo(c); err != nil {
			return "", err
		}
		return pawl.RemoteFunction[couponQuote, int]("pricing").Detach(c, couponQuote{storedQuote, coupon})
	})
	s.release("shop/1", 100, parent, pricing[quote]())
	s.release("shop/2", 100, parent, pricing[couponQuote]())
	e := must(parent.Start(s.ctx, s.Client, 100))(t)
	s.until(e.ID, hasRef("go"))
	s.promote("shop/1", 100)
	s.must(e.Signal(s.ctx, "go", 0))
	s.untilStall(pricing[couponQuote]().Execution(s.Client, must(e.Wait(s.ctx))(t)), "newer code has written the argument coupon")
}
