package main

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

func TestOperatorsResolveParkedCalls(t *testing.T) {
	d := newDesk(t)
	d.document("definition apply " + write(t, "wire.json", `{"name":"wire","retryCount":0,"park":true}`))
	var runs atomic.Int32
	wire := pawl.NewStep("wire", func(context.Context, struct{}) (float64, error) {
		if runs.Add(1) <= 3 {
			return 0, errors.New("the bank is down")
		}
		return math.NaN(), nil
	})
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(wire, pawl.NewFunction("salary", func(c *pawl.Context, in struct{}) (float64, error) { return wire.Call(c, in) }))
	d.cluster.Work(w)
	d.until("definition list", "salary")
	for _, key := range []string{"a", "b", "c"} {
		d.document("execution start salary --key " + key)
		d.until("execution get $executionId", "RUNNING, stalled, 1 parked call")
	}
	d.want(0, "task parked list --step wire --definition salary --execution $executionId --call wire", "$executionId", "the bank is down")
	d.want(0, "execution why $executionId", "pawl task parked resume")
	d.want(exitWarnings, "doctor", "parked calls: 3 executions of salary")
	testwait.Until(t, "the gauge counts all three", func() bool {
		return strings.Contains(d.httpGet("/metrics"), `pawl_functions_stalled{definition="salary"} 3`)
	})

	d.want(exitUsage, "task parked fail --definition salary", "--step")
	d.want(exitUsage, "task parked fail --step wire --execution=", "is empty")
	d.want(0, "task parked fail --step wire --dry-run", "would fail 3 parked calls")
	d.want(0, "task parked fail --key a --call wire", "failed 1 parked call")
	d.until("execution get --key a", "Step wire failed: ")
	for range 2 {
		d.want(0, "task parked resume --step wire --request-id once", "resumed 2 parked calls")
		d.until("execution why --key b", "pawl task parked complete")
		d.until("execution why --key c", "pawl task parked complete")
	}
	const complete = `task parked complete --step wire --result '{"result":7.25}'`
	d.want(exitRefused, complete, "2 parked calls match")
	d.want(0, complete+" --all", "completed 2 parked calls")
	d.until("execution get --key c", `{"result":7.25}`)
	if got := runs.Load(); got != 5 {
		t.Errorf("the step ran %d times, want 5", got)
	}
}
