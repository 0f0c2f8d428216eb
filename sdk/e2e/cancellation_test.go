package e2e

import (
	"strings"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// canceledOrders are canceled while the payment "slow" is running.
var canceledOrders = map[string]struct {
	effects     string
	unconfirmed bool
	body        order
}{
	"leftover timer": {"quote slow -slow", false, func(l *ledger, c *pawl.Context) error {
		pawl.Select(c, l.pay.Go(c, "quote"), pawl.After(c, time.Hour))
		_, err := l.buySlowly(c)
		return err
	}},
	"background branch": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		pawl.Spawn(c, sleepLong)
		_, err := l.buySlowly(c)
		return err
	}},
	"unread winner of a select": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		l.buy(c, "slow")
		pawl.Select(c, pawl.After(c, time.Hour))
		return nil
	}},
	"branch that has ended unread": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		l.buy(c, "slow")
		pawl.Spawn(c, func(c *pawl.Context) (string, error) { return l.pay.Must(c, "ship"), nil })
		pawl.Shield(c, func() { _ = pawl.Sleep(c, 100*time.Millisecond) })
		return nil
	}},
	"race against a timer": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		_, _, err := pawl.Race(c, l.buySlowly, sleepLong)
		return err
	}},
	"race in a branch": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		defer pawl.Spawn(c, func(c *pawl.Context) (string, error) {
			_, out, err := pawl.Race(c, l.buySlowly, sleepLong)
			return out, err
		}).Cancel()
		return awaitGo(c)
	}},
	"race without a registration": {"slow", true, func(l *ledger, c *pawl.Context) error {
		_, _, err := pawl.Race(c, func(c *pawl.Context) (string, error) { return l.pay.Call(c, "slow") }, sleepLong)
		return err
	}},
	"unread future": {"slow", true, func(l *ledger, c *pawl.Context) error {
		l.pay.Go(c, "slow")
		return awaitGo(c)
	}},
	"shielded clean-up": {"slow unlock -slow", false, func(l *ledger, c *pawl.Context) error {
		defer pawl.Shield(c, func() { l.pay.Must(c, "unlock") })
		if l.buy(c, "slow"); pawl.Canceled(c) {
			return pawl.ErrCanceled
		}
		return nil
	}},
	"shielded clean-up in a branch": {"slow unlock -slow", false, func(l *ledger, c *pawl.Context) error {
		pawl.Spawn(c, func(c *pawl.Context) (string, error) {
			defer pawl.Shield(c, func() { l.pay.Must(c, "unlock") })
			return l.buySlowly(c)
		})
		return awaitGo(c)
	}},
	"unawaited branch": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		pawl.Spawn(c, l.buySlowly)
		return nil
	}},
	"continue": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		l.buy(c, "slow")
		return pawl.ContinueWith(0)
	}},
	"loop that reads no error": {"slow -slow", false, func(l *ledger, c *pawl.Context) error {
		for l.buy(c, "slow"); ; {
			pawl.Select(c, pawl.After(c, time.Hour))
		}
	}},
}

func TestCancellationReachesTheMainPath(t *testing.T) {
	t.Parallel()
	for name, c := range canceledOrders {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, s *site) {
				l := newLedger(s)
				e := l.run(c.body)
				<-l.running
				s.must(e.Cancel(s.ctx, "not needed"))
				if output := l.want(e, "TERMINATED", c.effects).Output; strings.Contains(output, "pawl.unconfirmed_steps") != c.unconfirmed {
					t.Errorf("got the output %s, want unconfirmed steps: %t", output, c.unconfirmed)
				}
			})
		})
	}
}

func TestIgnoredCancellationCanBeRepeatedAndForced(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *site) {
		l := newLedger(s)
		e := l.run(func(l *ledger, c *pawl.Context) error {
			for _, month := range []string{"may", "june", "slow", "august"} {
				l.buy(c, month)
				_ = awaitGo(c)
			}
			return nil
		})
		for _, ref := range []string{"go", "go__2"} {
			s.until(e.ID, hasRef(ref))
			s.must(e.Cancel(s.ctx, "please"))
		}
		<-l.running
		s.must(e.ForceCancel(s.ctx, "now"))
		l.want(e, "TERMINATED", "may june slow -slow -june -may")
	})
}
