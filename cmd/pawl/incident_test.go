package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

func TestHangingProviderLeavesSlotsToOtherFunctions(t *testing.T) {
	d := &forwardDesk{desk: newDesk(t)}
	d.want(0, "definition apply "+write(t, "charge.json", `[{"name":"charge","retryCount":1000,"retryDelaySeconds":0,"retryLogic":"FIXED"}]`))
	var hangs atomic.Bool
	hanging, recovered := make(chan struct{}, 16), make(chan struct{})
	charge := pawl.NewStep("charge", func(ctx context.Context, _ struct{}) (string, error) {
		if !hangs.Load() {
			return "", errors.New("the provider is down")
		}
		hanging <- struct{}{}
		select {
		case <-recovered:
		case <-ctx.Done():
		}
		return "charged", ctx.Err()
	})
	w := pawl.NewWorker(d.cluster.Client, pawl.WithConcurrency(4))
	w.Add(charge,
		pawl.NewDurable("checkout", func(c *pawl.Context, in struct{}) (string, error) { return charge.Call(c, in) }),
		pawl.NewDurable("healthy", func(*pawl.Context, struct{}) (string, error) { return "done", nil }))
	d.cluster.Work(w)
	d.until("definition list", "checkout")
	d.until("definition list", "healthy")
	d.stall("checkout", "a", "b", "c", "d", "e")
	d.want(0, "execution list --stalled --count --limit 1 -o json", `"total":"5"`)

	hangs.Store(true)
	for range 3 {
		<-hanging
	}
	for range 3 {
		d.document("execution start healthy")
		d.untilStatus("$executionId", "COMPLETED")
	}
	if n := len(hanging); n > 0 {
		t.Fatalf("stalled retries occupy %d of 4 slots, want 3", 3+n)
	}

	const reserved = `keep their last free slots for calls that are not stalled. "charge" occupies 3 slots`
	testwait.Until(t, "an explanation of a waiting retry", func() bool {
		return slices.ContainsFunc([]string{"$a", "$b", "$c", "$d", "$e"}, func(id string) bool { return strings.Contains(d.want(0, "execution why "+id).out, reserved) })
	})

	d.document("execution start checkout --key f") // Its first attempt takes the last slot.
	<-hanging
	d.document("execution start healthy")
	d.until("execution why $executionId", `"charge" occupies 4 slots of worker`)
	d.want(operate.ExitWarnings, "doctor", `has no free slot, and "charge" occupies 4 slots`, "stalled functions: 5 executions of checkout")

	close(recovered)
	for _, id := range []string{"$executionId", "$a", "$b", "$c", "$d", "$e"} {
		d.untilStatus(id, "COMPLETED")
	}
}
