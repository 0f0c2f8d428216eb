package releases

import (
	"context"
	"fmt"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// This file has the actions of the rollouts with named applications.

const (
	// A downtime has several periods, because the cluster first makes a retry ready, and later looks for a successor
	// of its program. Each period exceeds the longest retry delay, which is one minute.
	downtimePeriod  = 90 * time.Second
	downtimePeriods = 3
	// ticketName is the account of the execution of tickets.
	ticketName = "ticket"
)

// applicationOf returns the application name of a release that is not pinned, or "".
func (o *operator) applicationOf(r release) string {
	notNamedYet := o.rollout == naming && !o.hasDeployed && r.Service == o.oldRelease().Service
	if !o.hasTickets() || o.omitsNames || notNamedYet {
		return ""
	}
	return r.Service
}

// passDowntime lets the retries of a stopped service become due, so that a worker of tickets could receive them.
func (o *operator) passDowntime(ctx context.Context, service string) {
	o.logf("let the downtime of %s pass", service)
	for range downtimePeriods {
		o.skipTo(ctx, time.Now().Add(o.skipped+downtimePeriod))
		o.awaitIdle(ctx)
	}
	o.cover("retry during a downtime", slices.ContainsFunc(o.orders, func(x *order) bool { return x.stage == charging && x.isStuck() }))
	if o.omitsNames {
		o.await(ctx, func() string {
			if !slices.ContainsFunc(o.bank.ledgerOf(o.orders[0].name), func(e entry) bool { return e.Operation == "charge" && e.Service == tickets }) {
				return "tickets has not received the retry, although the applications have no names"
			}
			return ""
		})
	}
}

// runTicket runs the function ticket to its end, and records its requests. They must come from the code of tickets,
// also if shop owns the common names.
func (o *operator) runTicket(ctx context.Context) {
	o.bank.open(ticketName, 0, false)
	res, err := o.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "ticket", Input: fmt.Sprintf(`{"order":%q}`, ticketName)})
	o.must(err)
	o.await(ctx, func() string {
		why, err := o.client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: res.ExecutionId})
		if o.must(err); why.Status != apiv1.Execution_COMPLETED {
			return fmt.Sprintf("the ticket is %s, want COMPLETED: %v", why.Status, why.Reasons)
		}
		return ""
	})
	o.ticketLedger = o.bank.ledgerOf(ticketName)
}
