package releases

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxRetryRounds exceeds the six failures after which a step counts as stalled.
const maxRetryRounds = 10

// maxSkips limits the skips for one timer. More than one is needed only if the cluster's time lags behind its estimate.
const maxSkips = 1000

// order is an execution of the function checkout.
type order struct {
	plan
	evidence
	name, id string
	stage    stage
	// reasons is the latest explanation of the execution.
	reasons []*apiv1.WaitReason
	// givenUp is set after a dead end. The evidence and the reasons then no longer change.
	givenUp bool
}

func (x *order) isOpen() bool { return x.status == apiv1.Execution_RUNNING && !x.givenUp }

// reason returns the first reason that has one of the kinds, or nil.
func (x *order) reason(kinds ...string) *apiv1.WaitReason {
	if i := slices.IndexFunc(x.reasons, func(r *apiv1.WaitReason) bool { return slices.Contains(kinds, r.Kind) }); i >= 0 {
		return x.reasons[i]
	}
	return nil
}

// obstacle returns the reason why an idle order needs an operator, or nil.
func (x *order) obstacle() *apiv1.WaitReason { return x.reason("stalled", "no_worker", "behind") }

func (x *order) isStuck() bool { return x.isOpen() && x.obstacle() != nil }

// timer returns the time at which a wait of one of the kinds ends, or the zero time.
func (x *order) timer(kinds ...string) time.Time {
	for _, r := range x.reasons {
		if x.isOpen() && r.Until != nil && slices.Contains(kinds, r.Kind) {
			return r.Until.AsTime()
		}
	}
	return time.Time{}
}

// advance sends the events that an order needs to reach a stage. Pawl buffers the signals of an order that is stuck.
func (o *operator) advance(ctx context.Context, x *order, target stage) {
	if x.stage >= target {
		return
	}
	if x.stage == absent {
		o.bank.open(x.name, x.total, x.losesReply)
		res, err := o.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "checkout", Input: fmt.Sprintf(`{"order":%q,"postage":%d}`, x.name, postage)})
		o.must(err)
		x.id, x.status = res.ExecutionId, apiv1.Execution_RUNNING
	}
	o.logf("%s (%s): %s", x.name, x.id, target)
	if x.stage = target; target == ended && x.ending == cancel {
		_, err := o.client.Executions().Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: x.id})
		o.must(err)
		x.canceled = true
	}
	o.bank.setOutage(x.name, target == charging)
	ships := target == ended && x.ending == ship
	if !x.approved && (target == charging || target == paid || ships) {
		o.signal(ctx, x, "approved", fmt.Sprintf(`{"tip":%d%s}`, tip, map[string]string{"remove-fields": `,"note":"gift"`}[o.change]))
		x.approved = true
	}
	if ships {
		o.signal(ctx, x, "shipped", `{"parcel":"P7"}`)
		x.shipped = true
	}
}

func (o *operator) signal(ctx context.Context, x *order, name, payload string) {
	_, err := o.client.Executions().Signal(ctx, &apiv1.SignalExecutionRequest{ExecutionId: x.id, Ref: name, Output: payload})
	o.must(err)
}

// settle lets the deployed code try each pending retry. Afterwards, each open order is stuck, waits for a signal, or
// waits for the end of its outage.
func (o *operator) settle(ctx context.Context) {
	o.awaitIdle(ctx)
	isRetrying := func(x *order) bool {
		return x.isOpen() && x.stage != charging && !x.isStuck() && x.reason("backoff") != nil
	}
	for range maxRetryRounds {
		o.fireTimers(ctx, "stalled", "backoff")
		if o.resumeLostFunctions(ctx); !slices.ContainsFunc(o.orders, isRetrying) {
			return
		}
	}
	x := o.orders[slices.IndexFunc(o.orders, isRetrying)]
	o.failf("a step of %s keeps failing, but the order does not count as stalled: %v", x.name, x.reasons)
}

// resumeLostFunctions ends the retry delay of each function whose lease has expired. A skip for one order expires the
// lease of another order that is in the quick retries of a stall, so further skips might never leave all orders idle.
func (o *operator) resumeLostFunctions(ctx context.Context) {
	for _, x := range o.orders {
		if r := x.reason("backoff"); x.isOpen() && r.GetRef() == "$function" && strings.Contains(r.GetLastError(), "did not renew its lease") {
			o.shell(ctx, "pawl execution retry "+x.id) // It has no effect if the delay has just ended.
			o.awaitIdle(ctx)
		}
	}
}

// fireTimers skips time until each current wait of one of the kinds has ended. It lets the workers finish after each.
func (o *operator) fireTimers(ctx context.Context, kinds ...string) {
	due := map[*order]time.Time{}
	for _, x := range o.orders {
		due[x] = x.timer(kinds...)
	}
	for _, x := range slices.SortedFunc(slices.Values(o.orders), func(a, b *order) int { return due[a].Compare(due[b]) }) {
		for skips := 0; x.stage != charging && !due[x].IsZero() && x.timer(kinds...).Equal(due[x]); skips++ {
			if skips == maxSkips {
				o.failf("the timer of %s does not fire: %v", x.name, x.reasons)
			}
			o.skipTo(ctx, due[x])
			o.awaitIdle(ctx)
		}
	}
}

// awaitIdle updates the status and the reasons of each open order, at a moment when no worker can continue it.
func (o *operator) awaitIdle(ctx context.Context) {
	for _, x := range o.orders {
		if !x.isOpen() {
			continue
		}
		var firstStall *apiv1.WaitReason
		o.await(ctx, func() string {
			why, err := o.client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: x.id})
			o.must(err)
			x.status, x.reasons = why.Status, why.Reasons
			// A slow worker is rarely idle during the quick retries of a stall. After two more failures, one whole
			// attempt has failed since this wait began.
			stall := x.reason("stalled")
			if firstStall = cmp.Or(firstStall, stall); stall != nil && stall.Count >= firstStall.Count+2 {
				return ""
			}
			waits := x.obstacle() != nil || x.reason("signal", "backoff") != nil
			if x.isOpen() && (!waits || slices.ContainsFunc(x.reasons, o.isTransient)) {
				return fmt.Sprintf("%s does not become idle: %v", x.name, x.reasons)
			}
			return ""
		})
	}
}

// isTransient reports whether a worker or the server is about to end a wait.
func (c *cluster) isTransient(r *apiv1.WaitReason) bool {
	if r.Kind == "no_worker" || r.Kind == "behind" {
		return c.serves(r.Queue)
	}
	return slices.Contains([]string{"leased", "due", "agenda", "sweep", "closing"}, r.Kind)
}
