package releases

import (
	"context"
	"fmt"
	"maps"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/ledger/expected"
	"github.com/pawlhq/pawl/test/ledger/sandbox"
)

// waitsPerOrder is the number of signal waits that can time out.
const waitsPerOrder = 2

// operator runs one scenario.
type operator struct {
	cluster
	scenario
	bank   bank
	orders []*order
	// current has the latest release of each service, and deployed has all releases by name.
	current, deployed map[string]release
	covered           map[string]bool
	outcomes          []expected.Outcome
	// hasDeployed is set by the first deployment of the changed service.
	hasDeployed bool
	// ticketLedger has the requests of the execution of tickets.
	ticketLedger []entry
}

func newOperator(config Config, h *host, s scenario) *operator {
	o := &operator{cluster: cluster{Config: config, host: h, workers: map[string]*worker{}}, scenario: s,
		bank: bank{accounts: map[string]*account{}}, current: map[string]release{}, deployed: map[string]release{}, covered: map[string]bool{}}
	for i, p := range s.plans {
		o.orders = append(o.orders, &order{plan: p, name: fmt.Sprint("order-", i+1), evidence: evidence{total: 1000 * (i + 1)}})
	}
	return o
}

func (o *operator) run(t *testing.T) {
	ctx, provider := t.Context(), httptest.NewServer(&o.bank)
	defer provider.Close()
	o.t, o.bankAddress = t, provider.Listener.Addr().String()
	o.Sandbox, o.client = sandbox.Start(t, o.Server, 1)
	defer o.stopAll(ctx)
	o.logf("change: %s, guarded: %t, rollout: %s, rollback: %t", o.change, o.guarded, o.rollout, o.rollback)

	o.startServices(ctx)
	o.advanceAll(ctx, func(x *order) stage { return x.before })
	if o.change == moveStep {
		o.prepareMove(ctx)
	}

	if o.rollout == overlap {
		o.add(ctx, o.newRelease())
	} else {
		o.rollOut(ctx, o.newRelease())
	}
	o.advanceAll(ctx, func(x *order) stage { return x.after })
	o.coverOverlap()

	if o.rollback {
		o.rollOut(ctx, o.oldRelease())
	} else {
		o.retire(ctx, o.newRelease())
	}
	o.advanceAll(ctx, func(*order) stage { return ended })
	o.finish(ctx)
	if o.hasTickets() {
		o.runTicket(ctx)
	}
	o.evaluate()
}

// startServices starts the first release of each service. The service that starts first owns the common names.
func (o *operator) startServices(ctx context.Context) {
	ticketsRelease := release{Service: tickets, Version: oldCode}
	if o.rollout == named && o.rollback {
		o.add(ctx, ticketsRelease)
	}
	if o.change == moveStep {
		o.add(ctx, o.release(privateCode))
	} else {
		o.add(ctx, release{Service: shop, Change: o.change, Version: oldCode})
		if o.hasBilling {
			o.add(ctx, release{Service: billing, Change: o.change, Version: oldCode})
		}
	}
	if o.hasTickets() {
		o.add(ctx, ticketsRelease)
	}
}

// prepareMove follows the recipe "Moving a step to another service" in docs/services.md, except for its last step.
// The deployment of the new release is that step.
func (o *operator) prepareMove(ctx context.Context) {
	o.logf("step 1: share the step and its compensation, and serve both in both programs")
	owner := release{Service: billing, Change: o.change, Version: oldCode}
	o.rollOut(ctx, o.oldRelease())
	o.add(ctx, owner)

	o.logf("step 2: wait until the older calls and their compensations have finished")
	o.advanceAll(ctx, func(x *order) stage {
		switch x.before {
		case absent:
			return absent
		case placed: // Its call of the shared step or its compensation is still open in step 3.
			return min(x.after, paid)
		}
		return ended
	})
	for _, x := range o.orders {
		if x.before >= charging && x.isOpen() {
			o.failf("the older call of %s does not finish: %v", x.name, x.reasons)
		}
	}
	if o.usesBuilds() {
		if _, code := o.shell(ctx, "pawl build promote "+owner.String()+" --take"); code != 0 {
			o.failf("the exit code of the promotion is %d, want 0", code)
		}
	}
	o.logf("step 3: replace the caller's declarations with remote steps")
}

func (o *operator) advanceAll(ctx context.Context, target func(*order) stage) {
	for _, x := range o.orders {
		o.advance(ctx, x, target(x))
	}
	o.settle(ctx)
}

// finish repairs the stuck orders, and lets the remaining waits time out.
func (o *operator) finish(ctx context.Context) {
	for round, repaired := 0, false; ; round++ {
		for _, x := range o.orders {
			if x.isStuck() && !repaired && !o.allowsStalls() { // A repair deploys other code, which may justify later stalls.
				x.needlessStall = x.obstacle().Text
			}
		}
		for _, x := range o.orders {
			if x.isStuck() {
				o.repair(ctx, x)
				repaired = true
			}
		}
		if round == waitsPerOrder || !slices.ContainsFunc(o.orders, (*order).isOpen) {
			return
		}
		o.logf("let the signal waits time out")
		for _, x := range o.orders {
			x.overdue = x.overdue || !x.timer("signal").IsZero()
		}
		o.fireTimers(ctx, "signal")
		o.settle(ctx)
	}
}

// rollOut deploys a release. It then drains the previous build if the scenario has drains.
func (o *operator) rollOut(ctx context.Context, r release) {
	previous, isFirst := o.current[r.Service], !o.hasDeployed
	if o.hasDeployed = true; o.rollout == naming && isFirst {
		o.add(ctx, r) // The named worker starts while the unnamed one is still running.
	} else if o.hasTickets() {
		o.retire(ctx, r)
		o.passDowntime(ctx, r.Service)
	}
	if o.deploy(ctx, r); o.rollout == drained {
		o.drain(ctx, "pawl build drain "+previous.String())
		for _, x := range o.orders {
			if x.isOpen() && r.Service == shop && r.Version != oldCode {
				moved := o.releaseOf(ctx, x).Version == r.Version
				o.cover("moved by a drain", moved)
				o.cover("kept by a drain", !moved)
			}
		}
	}
	o.retire(ctx, r)
}

// deploy makes a release current without an overlap.
func (o *operator) deploy(ctx context.Context, r release) {
	if !o.usesBuilds() {
		o.retire(ctx, r)
	}
	o.add(ctx, r)
}

// add starts a release beside the others, and promotes its build.
func (o *operator) add(ctx context.Context, r release) {
	o.current[r.Service], o.deployed[r.String()] = r, r
	if r.Library = o.hasTickets(); !o.usesBuilds() {
		o.start(ctx, r, o.applicationOf(r))
		return
	}
	o.start(ctx, r, r.String())
	res, err := o.client.Builds().Promote(ctx, &apiv1.PromoteBuildRequest{Name: r.String()})
	o.logf("promote %s; warnings: %q", r, res.GetWarnings())
	o.must(err)
}

// retire stops the other releases of a service. It keeps the builds that are not drained.
func (o *operator) retire(ctx context.Context, kept release) {
	for _, name := range slices.Sorted(maps.Keys(o.workers)) {
		if name == kept.String() || !strings.HasPrefix(name, kept.Service) {
			continue
		}
		if o.usesBuilds() {
			res, err := o.client.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: name})
			if o.must(err); !res.Build.Drained {
				continue
			}
			o.cover("drained build", true)
		}
		o.stop(ctx, name)
	}
}

// drain runs a drain command with the confirmation that a script needs. The exit code 1 means that some orders stay.
func (o *operator) drain(ctx context.Context, line string) {
	file := filepath.Join(o.t.TempDir(), "plan.json")
	if _, code := o.shell(ctx, fmt.Sprintf("%s --dry-run -o json > '%s'; %[1]s --confirm '@%[2]s'", line, file)); code > 1 {
		o.failf("the exit code of the drain is %d, want 0 or 1", code)
	}
}

// releaseOf returns the release of the changed service that runs an order.
func (o *operator) releaseOf(ctx context.Context, x *order) release {
	if service := o.oldRelease().Service; service != shop || !o.usesBuilds() {
		return o.current[service]
	}
	res, err := o.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: x.id})
	o.must(err)
	return o.deployed[res.Execution.Build]
}
