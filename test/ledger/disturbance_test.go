//go:build unix

package ledger_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// breakerFailures is the number of consecutive failures that open a scenario's circuit breaker.
	breakerFailures = 2
	breakerOpenTime = time.Second
	// deploymentInterval is the time that one version gets to resolve a stall before the driver tries the other.
	deploymentInterval = 2 * time.Second
	// mixedDeployments is the number of deployments after which the driver gives up on a history that two versions wrote.
	mixedDeployments = 6
)

// next removes and returns the first pending disturbance at a point.
func (r *run) next(point string) (d disturbance, ok bool) {
	i := slices.IndexFunc(r.pending, func(d disturbance) bool { return d.at == point })
	if i < 0 {
		return d, false
	}
	d = r.pending[i]
	r.pending = slices.Delete(r.pending, i, i+1)
	return d, true
}

// reach executes the pending disturbances at a point, and returns their actions.
func (r *run) reach(ctx context.Context, point string) (actions []string) {
	for d, ok := r.next(point); ok; d, ok = r.next(point) {
		if r.accepted(d.action+" at "+point, r.disturb(ctx, d)) {
			r.taken[d.action]++
			actions = append(actions, d.action)
		}
	}
	if point != "stall" {
		r.progressed = time.Now()
	}
	return actions
}

func (r *run) disturb(ctx context.Context, d disturbance) error {
	switch d.action {
	case "deploy":
		r.deploy(1, 1)
	case "rollback":
		r.deploy(0, 0)
	case "mix":
		r.deploy(int(r.seed%2), int(1-r.seed%2))
		r.switches += 2
	case "promote", "promote-canary", "promote-previous":
		return r.round.rollout.promote(ctx, d.action)
	case "cancel", "force":
		return r.cancel(ctx, d)
	case "breaker":
		r.outage = breakerFailures
	case "kill-workers", "kill-leader", "restore":
		r.arrive()
		select {
		case <-r.round.faulted:
		case <-ctx.Done():
		}
	}
	return nil
}

// deploy sets the version of the program on each worker. A worker reads its file at the start of every replay.
func (r *run) deploy(versions ...int) {
	if r.root != "" && r.versions != [workers]int(versions) {
		r.switches++
	}
	r.versions = [workers]int(versions)
	for worker, v := range versions {
		program, keys := r.program.version(v), r.keyed || r.taken["keys"] > 0
		for _, n := range program.find(func(n *node) bool { return keys && sharesKey(n) }) {
			n.Key = n.ID
		}
		r.writeCode(worker, v, program, keys)
	}
}

func (r *run) writeCode(worker, version int, program *node, keys bool) {
	path := filepath.Join(r.round.codeDir(worker), r.order)
	r.fail(os.WriteFile(path+".new", []byte(encode(object{"version": version, "program": program, "keys": keys, "child": r.function("plain")})), 0o600))
	r.fail(os.Rename(path+".new", path))
}

func (r *run) cancel(ctx context.Context, d disturbance) error {
	_, err := r.round.client.Executions().Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: r.root, Force: d.action == "force"})
	if err != nil {
		return err
	}
	edited := successors(r.program.version(1), d.at)
	for _, id := range successors(r.program.version(0), d.at) {
		if slices.Contains(edited, id) {
			r.forbidden = append(r.forbidden, id)
		}
	}
	return nil
}

// resolveStall deploys the two versions in turn, because one of them must fit. A forced cancellation needs neither. It
// also ends an execution whose records come from both versions, because of mixed workers or a rerun.
func (r *run) resolveStall(ctx context.Context, x *apiv1.Execution) {
	if r.resolveWithKeys(ctx, x) {
		return
	}
	if !r.mayStall() || x.Id != r.root {
		if !r.killHidesStall(x.StallReason) {
			r.fail(violated("stall without a cause", "%s", x.StallReason))
		}
		return
	}
	if time.Since(r.deployed) < deploymentInterval {
		return
	}
	r.logf("stalled: %.300q", x.StallReason)
	r.deployed, r.taken["stall"] = time.Now(), 1
	r.reach(ctx, "stall")
	if r.taken["force"] > 0 && r.taken["retry"]+r.taken["rerun"]+r.taken["restart"] == 0 {
		return
	}
	if r.stallDeployments++; r.stallDeployments > mixedDeployments && r.mayFitNeitherVersion(x.StallReason) {
		r.stallDeployments, r.pending = 0, append(r.pending, disturbance{action: "force", at: "stall"})
		r.reach(ctx, "stall")
		return
	}
	v := 1 - r.versions[0]
	r.deploy(v, v)
	r.accepted(fmt.Sprint("retry now with version ", v), r.execution(r.root).RetryNow(ctx))
}

// resolveWithKeys deploys keys if a stall names that remedy. It reports whether it is responsible for the stall.
func (r *run) resolveWithKeys(ctx context.Context, x *apiv1.Execution) bool {
	needsKeys := r.mayNeedKeys() && strings.Contains(strings.ToLower(x.StallReason), "key")
	if needsKeys && r.taken["keys"] == 0 {
		r.logf("stalled: %.300q", x.StallReason)
		r.deployed, r.taken["keys"] = time.Now(), 1
		r.deploy(r.versions[:]...)
		r.accepted("retry now with keys", r.execution(x.Id).RetryNow(ctx))
		return true
	}
	return needsKeys && (!r.mayStall() || x.Id != r.root)
}

// repair executes the operations after an end until one of them reopens an execution, and reports whether one did.
func (r *run) repair(ctx context.Context) bool {
	for d, ok := r.next("end"); ok; d, ok = r.next("end") {
		reopened := false
		switch {
		case d.action == "repair-bank":
			r.acceptPayments = true
		case d.action == "compensate":
			reopened = r.compensate(ctx)
		case !r.completed(r.root):
			reopened = r.runAgain(ctx, d)
		}
		if reopened {
			r.reopened(d.action)
			return true
		}
	}
	if r.err != nil || !r.recover(ctx) {
		return false
	}
	r.reopened("recover")
	return true
}

func (r *run) reopened(action string) {
	r.taken[action]++
	r.forbidden, r.progressed = nil, time.Now()
	clear(r.handled)
	for id := range r.executions {
		r.executions[id] = nil
	}
}

func (r *run) compensate(ctx context.Context) (reopened bool) {
	r.acceptRefunds = true
	for id, x := range r.executions {
		if x.Execution.FailedCompensations > 0 && !r.completed(id) {
			_, err := r.round.client.Executions().Compensate(ctx, &apiv1.CompensateExecutionRequest{ExecutionId: id})
			reopened = r.accepted("compensate", err) || reopened
		}
	}
	return reopened
}
