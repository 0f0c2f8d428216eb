package load

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Incident reports one outage of a provider. The benchmark fails unless its ledger shows each effect once.
type Incident struct {
	Orders int `json:"orders"`
	// These are the p99 latencies of another function on the same worker: before the outage, and while the stalled calls
	// fail at once or hang.
	NormalP99  float64 `json:"normal_p99_ms"`
	FailingP99 float64 `json:"failing_p99_ms"`
	HangingP99 float64 `json:"hanging_p99_ms"`
	// Views has the cost of the commands and pages with which an operator examines the incident.
	Views []ViewCost `json:"views"`
	// MemoryMB is the resident memory of a node while all orders are stalled.
	MemoryMB       float64 `json:"memory_mb"`
	FailoverMillis float64 `json:"failover_ms"`
	// RestartSeconds is the time until the killed leader is ready again.
	RestartSeconds float64     `json:"restart_seconds"`
	Retry          BulkCommand `json:"retry"`
	Cancel         BulkCommand `json:"cancel"`
	Shipped        int         `json:"shipped"`
	Refunded       int         `json:"refunded"`
}

const (
	// incidentSlots is the concurrency of the shop's worker.
	incidentSlots = 64
	// stuckAfter ends the benchmark if a number that it waits for does not change. It exceeds the longest retry delay.
	stuckAfter = 10 * time.Minute

	stalledOrders = "def = " + checkoutFunction + " AND stalledAt = " + failingStep
	openOrders    = "def = " + checkoutFunction + " AND status = RUNNING"
)

// incidents runs an outage of each size. The shop's worker runs in this process, so that it shares the ledger.
func (b *Bench) incidents(ctx context.Context, out *Figures) (err error) {
	c, err := pawl.Dial(ctx, slices.Concat(b.admin.Options, []pawl.Option{quiet})...)
	if err != nil {
		return err
	}
	defer c.Close()
	s := &shop{timeout: b.shortened(carrierTimeout), keys: map[effect]string{}}
	w := pawl.NewWorker(c, pawl.WithBuild(""), pawl.WithConcurrency(incidentSlots))
	w.Add(s.declarations()...)
	working, stop := context.WithCancel(ctx)
	stopped := make(chan error)
	go func() {
		err := w.Run(working)
		stop()
		stopped <- err
	}()
	defer func() {
		stop()
		err = errors.Join(err, <-stopped)
	}()
	for _, name := range []string{checkoutFunction, healthyFunction} {
		if err := b.awaitDefinition(working, name); err != nil {
			return err
		}
	}
	for _, orders := range b.Incidents {
		x := &incidentRun{Bench: b, shop: s, Incident: Incident{Orders: orders}}
		for _, phase := range []func(context.Context) error{x.beginOutage, x.examine, x.killLeader, x.recover} {
			if err := phase(working); err != nil {
				sofar, _ := json.Marshal(append(out.Incidents, x.Incident)) // The results have only numbers and strings.
				return fmt.Errorf("incident with %d orders: %w\nresults so far: %s", orders, err, sofar)
			}
		}
		out.Incidents = append(out.Incidents, x.Incident)
	}
	return nil
}

// awaitDefinition waits until the worker has registered a function.
func (b *Bench) awaitDefinition(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ; ; wait(ctx, probeEvery) {
		if _, err := b.client.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name}); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// incidentRun is an incident in progress.
type incidentRun struct {
	*Bench
	Incident
	shop *shop
	// olderHalf selects the stalled orders that are canceled.
	olderHalf string
}

// beginOutage starts the orders, and measures the healthy function before and after they have stalled.
func (x *incidentRun) beginOutage(ctx context.Context) (err error) {
	fmt.Fprintf(x.Talk, "%d orders: the provider hangs, and then fails\n", x.Orders)
	if x.NormalP99, err = x.healthyP99(ctx); err != nil {
		return err
	}
	if x.Brief { // The default delays add up to a minute before a call is stalled.
		if err := x.client.Apply(ctx, []byte(`{"name":"`+failingStep+`","retryLogic":"FIXED","retryDelaySeconds":0}`)); err != nil {
			return err
		}
	}
	x.shop.setCarrier(carrierHangs)
	if err := x.startOrders(ctx, 0, x.Orders/2); err != nil {
		return err
	}
	newest, err := x.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: openOrders, Limit: 1})
	if err != nil || len(newest.Executions) == 0 {
		return errors.Join(errors.New("find the newest order"), err)
	}
	x.olderHalf = fmt.Sprint(stalledOrders, " AND startTime <= ", newest.Executions[0].Created.AsTime().UnixMilli())
	x.shop.setCarrier(carrierFails)
	if err := x.startOrders(ctx, x.Orders/2, x.Orders); err != nil {
		return err
	}
	if err := x.awaitCount(ctx, stalledOrders, x.Orders); err != nil {
		return err
	}
	if x.FailingP99, err = x.healthyP99(ctx); err != nil {
		return err
	}
	x.shop.setCarrier(carrierHangs)
	x.HangingP99, err = x.healthyP99(ctx)
	return err
}

func (x *incidentRun) startOrders(ctx context.Context, from, to int) error {
	return x.handOverEach(ctx, to-from, checkoutFunction, func(i int) []byte {
		input, _ := json.Marshal(newOrder(from + i)) // An order has only numbers and strings.
		return input
	})
}

// healthyP99 runs the healthy function sequentially, and returns its p99 latency in milliseconds.
func (x *incidentRun) healthyP99(ctx context.Context) (float64, error) {
	s, err := x.client.Session(ctx)
	if err != nil {
		return 0, err
	}
	l, err := x.run(ctx, "incident", 1, func(ctx context.Context) error {
		_, err := carry(ctx, s, healthyFunction, input())
		return err
	})
	return l.Millis.P99, errors.Join(err, s.Close(ctx))
}

// awaitCount waits until a query, whose count the cluster knows without a scan, selects a number of running
// executions.
func (x *incidentRun) awaitCount(ctx context.Context, query string, want int) error {
	last, changed := int64(-1), time.Now()
	for ; time.Since(changed) < stuckAfter; wait(ctx, x.shortened(time.Second)) {
		page, err := x.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: query, Limit: 1, Tally: true})
		switch running := page.GetStatuses()[apiv1.Execution_RUNNING.String()]; {
		case err != nil:
			return err
		case running == int64(want):
			return nil
		case running != last:
			last, changed = running, time.Now()
		}
	}
	return fmt.Errorf("%s: found %d executions for %v, want %d", query, last, stuckAfter, want)
}

// killLeader measures a failover during the outage. A single node is not killed.
func (x *incidentRun) killLeader(ctx context.Context) error {
	if len(x.Fleet.Nodes) < 3 {
		return nil
	}
	began := time.Now()
	gaps, err := x.killLeaders(ctx, 1)
	x.FailoverMillis, x.RestartSeconds = quantile(gaps, 1), (time.Since(began) - betweenKills).Seconds()
	return err
}

// recover retries all orders too early, cancels half of them, and retries the others when the provider works again.
func (x *incidentRun) recover(ctx context.Context) (err error) {
	fmt.Fprintf(x.Talk, "%d orders: retrying all, and canceling half of them\n", x.Orders)
	if x.Retry, err = x.bulk(ctx, "retry", stalledOrders); err != nil {
		return err
	}
	if x.Cancel, err = x.bulk(ctx, "cancel", x.olderHalf); err != nil {
		return err
	}
	if err := x.awaitCount(ctx, openOrders, x.Orders-x.Cancel.Executions); err != nil {
		return err
	}
	fmt.Fprintf(x.Talk, "%d orders: the provider recovers\n", x.Orders)
	x.shop.setCarrier(carrierWorks)
	if err := x.retryRemaining(ctx); err != nil {
		return err
	}
	if err := x.awaitCount(ctx, openOrders, 0); err != nil {
		return err
	}
	if x.Shipped, x.Refunded, err = x.shop.settle(x.Orders); err == nil && x.Refunded != x.Cancel.Executions {
		err = fmt.Errorf("%d orders were canceled, but %d were refunded", x.Cancel.Executions, x.Refunded)
	}
	return err
}

// retryRemaining retries the stalled orders, unless all of them have already continued by themselves.
func (x *incidentRun) retryRemaining(ctx context.Context) error {
	_, err := x.bulk(ctx, "retry", stalledOrders)
	if err == nil {
		return nil
	}
	if page, listErr := x.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: stalledOrders, Limit: 1}); listErr == nil && len(page.Executions) == 0 {
		return nil
	}
	return err
}
