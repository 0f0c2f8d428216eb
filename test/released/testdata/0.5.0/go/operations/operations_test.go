// Programs that follow the manual of 0.5.0.
package operations

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// builds.md: "Each execution stays on the build that started it".
func TestExecutionStaysOnItsBuild(t *testing.T) {
	var shipped effects
	cluster := sdktest.Serve(t, sdktest.Only())
	release := func(build string) *pawl.Function[string, string] {
		ship := pawl.NewStep("ship", func(_ context.Context, order string) (int, error) { return shipped.add(order + " on " + build), nil })
		checkout := pawl.NewFunction("checkout", func(c *pawl.Context, order string) (string, error) {
			if order == "open" {
				if _, err := pawl.WaitFor[bool](c, "paid"); err != nil {
					return "", err
				}
			}
			ship.Must(c, order)
			return build, nil
		})
		worker := pawl.NewWorker(cluster.Client, pawl.WithBuild(build))
		worker.Add(checkout, ship)
		cluster.Work(worker)
		_, err := sdktest.Run(cluster, checkout, "smoke test", pawl.OnBuild(build))
		check(t, err)
		if out, err := exec.Command(os.Getenv("PAWL_BINARY"), "build", "promote", build, "--address", cluster.Address(0)).CombinedOutput(); err != nil {
			t.Fatalf("promote %s: %v: %s", build, err, out)
		}
		return checkout
	}
	run := sdktest.Begin(cluster, release("shop/1"), "open")
	cluster.Skip(0)
	if got, err := sdktest.Run(cluster, release("shop/2"), "new"); got != "shop/2" || err != nil {
		t.Errorf("the new execution: got %q and %v, want shop/2", got, err)
	}
	check(t, run.Signal(t.Context(), "paid", true))
	if got, err := sdktest.Wait(cluster, run); got != "shop/1" || err != nil {
		t.Errorf("the open execution: got %q and %v, want shop/1", got, err)
	}
	shipped.want(t, "smoke test on shop/1", "smoke test on shop/2", "new on shop/2", "open on shop/1")
}

// stalls.md: a step with `park` "waits for an operator", who can run it "again with the same idempotency keys".
func TestParkedCallResumesWithItsKey(t *testing.T) {
	var keys effects
	charge := pawl.NewStep("charge", func(ctx context.Context, cents int) (int, error) {
		if keys.add(keyOf(ctx)) <= 2 {
			return 0, errors.New("the provider is down")
		}
		return cents, nil
	}, pawl.Park(), pawl.Retries(1))
	pay := pawl.NewFunction("pay", func(c *pawl.Context, cents int) (int, error) { return charge.Call(c, cents) })
	cluster := sdktest.Serve(t, sdktest.Only(pay, charge))
	run := sdktest.Begin(cluster, pay, 500)
	sdktest.WaitParked(cluster, run)
	if n, err := cluster.Client.ResumeParked(t.Context(), pawl.ParkedCalls{Step: "charge"}); n != 1 || err != nil {
		t.Fatalf("got %d parked calls and %v, want 1", n, err)
	}
	if got, err := sdktest.Wait(cluster, run); got != 500 || err != nil {
		t.Fatalf("got %d and %v, want 500", got, err)
	}
	key := keys.all()[0]
	keys.want(t, key, key, key)
}

// compensation.md: "`discard` if each round is final", and "`keep` if a failure must undo all rounds".
func TestOnContinueSelectsTheRoundsThatAFailureUndoes(t *testing.T) {
	for name, c := range map[string]struct {
		policy  pawl.ContinuePolicy
		refunds []string
	}{
		"discard": {pawl.DiscardCompensations, []string{"refund 3"}},
		"keep":    {pawl.KeepCompensations, []string{"refund 3", "refund 2", "refund 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			var bank effects
			refund := pawl.NewStep("refund", func(_ context.Context, month int) (int, error) { return bank.add(fmt.Sprint("refund ", month)), nil })
			charge := pawl.NewStep("charge", func(_ context.Context, month int) (int, error) { return bank.add(fmt.Sprint("charge ", month)), nil },
				pawl.CompensatedBy(refund))
			membership := pawl.NewFunction("membership", func(c *pawl.Context, month int) (int, error) {
				if charge.Must(c, month); month == 3 {
					return 0, pawl.Terminal(errors.New("the account is closed"))
				}
				if err := pawl.Sleep(c, 30*24*time.Hour); err != nil {
					return 0, err
				}
				return 0, pawl.ContinueWith(month + 1)
			}, pawl.StrictFunction(), pawl.OnContinue(c.policy))
			_, err := sdktest.Run(sdktest.Serve(t, sdktest.Only(membership, charge, refund)), membership, 1)
			if !strings.Contains(fmt.Sprint(err), "the account is closed") {
				t.Errorf("got %v, want the terminal error", err)
			}
			bank.want(t, append([]string{"charge 1", "charge 2", "charge 3"}, c.refunds...)...)
		})
	}
}

// parallel.md: a retry "keeps the finished items, and starts the remaining ones beside the failed ones".
func TestRetryRepairsABatch(t *testing.T) {
	var keys [3]effects
	payItem := pawl.NewStep("pay_item", func(ctx context.Context, item int) (int, error) {
		if keys[item].add(keyOf(ctx)) == 1 && item == 1 {
			return 0, pawl.Terminal(errors.New("declined"))
		}
		return item, nil
	})
	payroll := pawl.NewFunction("payroll", func(c *pawl.Context, items []int) ([]int, error) {
		return pawl.Each(c, items, 1, func(c *pawl.Context, item int) (int, error) { return payItem.Call(c, item) })
	})
	cluster := sdktest.Serve(t, sdktest.Only(payroll, payItem))
	items := []int{0, 1, 2}
	run := sdktest.Begin(cluster, payroll, items)
	if _, err := sdktest.Wait(cluster, run); !strings.Contains(fmt.Sprint(err), "declined") {
		t.Fatalf("got %v, want the error of the second item", err)
	}
	keys[2].want(t)
	check(t, run.Retry(t.Context(), pawl.WithRequiredConfirmation()))
	if got, err := sdktest.Wait(cluster, run); !slices.Equal(got, items) || err != nil {
		t.Fatalf("got %v and %v, want %v", got, err, items)
	}
	for item, attempts := range []int{1, 2, 1} {
		keys[item].want(t, slices.Repeat(keys[item].all()[:1], attempts)...)
	}
}

// effects records the work of steps.
type effects struct {
	mu   sync.Mutex
	list []string
}

// add records an effect, and returns the number of effects.
func (e *effects) add(effect string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = append(e.list, effect)
	return len(e.list)
}

func (e *effects) all() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.list)
}

func (e *effects) want(t *testing.T, want ...string) {
	t.Helper()
	if got := e.all(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func keyOf(ctx context.Context) string {
	attempt, _ := pawl.AttemptOf(ctx)
	return attempt.IdempotencyKey
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
