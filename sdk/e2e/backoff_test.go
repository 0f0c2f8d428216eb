package e2e

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestBackoffWithoutACountOutlastsAnOutage(t *testing.T) {
	s := newSite(t, 1)
	var attempts atomic.Int32
	charge := pawl.NewStep("charge", func(context.Context, int) (string, error) {
		if attempts.Add(1) <= 8 {
			return "", errors.New("the bank is down")
		}
		return "paid", nil
	}, pawl.RetryDelay(time.Hour, time.Hour))
	pay := pawl.NewDurable("pay", func(c *pawl.Context, cents int) (string, error) { return charge.Call(c, cents) })
	s.serve(pay, charge)
	e := start(s, pay, 1)
	sdktest.WaitStalled(s.Cluster, e)
	s.Advance(90 * time.Minute)
	if got := attempts.Load(); got != 7 {
		t.Errorf("got %d attempts, want 7", got)
	}
	s.Advance(2 * time.Hour)
	wantResult(s, e, "paid")
}
