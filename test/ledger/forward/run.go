package forward

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/ledger/expected"
)

// maxBatches limits the executions of a batch during the faults. One more follows after them.
const maxBatches = 3

var till = pawl.NewEntity[struct {
	Count int `json:"count"`
}]("Till")

// run drives one scenario.
type run struct {
	namespace *namespace
	api       apiv1client.ExecutionServiceClient
	order     string

	// mu is held during each command, so the ledger cannot change between the operator's lookup and the command.
	mu sync.Mutex
	evidence
	random *rand.Rand
	roots  []string
	// tickets counts the signals that the driver has sent.
	tickets int
	// attended is set while an operator looks after the scenario.
	attended bool
	// wasStalled is set if the scenario had a stall and no operator when the faults ended.
	wasStalled bool
	// held is set while the bank withholds a response.
	held bool
	// followed counts how often the operator has followed each piece of advice after the faults.
	followed map[string]int
	// postponed has the advice that the operator will follow late, or for a second time.
	postponed []func(context.Context)
	// replaceable lists the keyed children that the last execution of a batch must replace.
	replaceable []*execution
	covered     map[string]bool
	history     []string
	err         error
}

func newRun(n *namespace, order string, s scenario) *run {
	e := evidence{scenario: s, commands: map[command]int{}, answeredAt: map[*node]time.Time{}, finalCancels: map[string]progress{}}
	return &run{namespace: n, api: n.client.Executions(), order: order, evidence: e,
		random: rand.New(rand.NewPCG(s.seed, 'o')), attended: s.operator != absent, followed: map[string]int{}, covered: map[string]bool{}}
}

// tick performs the scenario's actions for one tick of the faults.
func (r *run) tick(ctx context.Context, tick int) {
	r.logf("tick %d", tick)
	if tick == r.deployTick {
		r.fail(r.namespace.deploy(r.order, r.faulty))
	} else if tick == 0 {
		r.fail(r.namespace.deploy(r.order, deployment{}))
	}
	if tick < r.startTick {
		return
	}
	if tick == r.startTick || r.kind == "batch" && len(r.roots) < maxBatches && r.oneIn(6) {
		r.start(ctx)
	}
	if r.err == nil && !r.oneIn(3) {
		r.sendTicket(ctx)
	}
	if r.err == nil && tick != killTick { // In that tick, the partner waits until the worker is gone.
		r.answerWaits(ctx, tick)
	}
	if r.err == nil && r.routine != nil {
		r.routine(r, ctx)
	} else if r.err == nil && r.attended {
		if r.oneIn(2) {
			r.runPostponed(ctx)
		}
		r.operate(ctx, pick(r.random, r.executions...).Id)
	}
}

func (r *run) start(ctx context.Context) {
	started, err := r.api.Start(ctx, &apiv1.StartExecutionRequest{Name: r.root.Name, Input: encode(input{r.order, r.root.Body[0], map[string]int{}, 0})})
	if r.fail(err); err == nil {
		r.roots = append(r.roots, started.ExecutionId)
		r.logf("started %s", started.ExecutionId)
		r.read(ctx, started.ExecutionId)
	}
}

func (r *run) sendTicket(ctx context.Context) {
	if r.tickets < len(r.root.find(is("wait"))) {
		r.tickets++
		_, err := r.api.Signal(ctx, &apiv1.SignalExecutionRequest{ExecutionId: r.roots[0], Ref: "ticket", Output: encode(object{"result": r.tickets})})
		r.accepted("signal", r.roots[0], err)
	}
}

// serve answers a step. The operator sometimes acts first, while the attempt is leased.
func (r *run) serve(ctx context.Context, q request, held bool) response {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil { // The scenario has failed, so its retries must not slow the others down.
		return response{Error: "decline"}
	}
	if r.held = r.held || held; !held && r.attended && !r.recovered && r.oneIn(8) {
		r.resolveLeased(ctx, q)
		if r.oneIn(4) {
			r.abandonLeased(ctx, q)
		}
		r.operate(ctx, q.Execution)
	}
	reply, err := r.answer(q, r.nodes[q.Item])
	if r.url != "" && r.linkedAt.IsZero() {
		r.linkedAt = r.now(ctx)
	}
	if r.nodes[q.Item].Op == "link" && (r.recovered || r.nodes[q.Item].parent.answerTick == 0) && !held {
		r.answerWait(ctx, r.nodes[q.Item].parent, ticks)
	}
	r.logf("bank: %s %s, %d cents, task %s, key %s, compensated key %q: %+v", q.Ref, q.Item, q.Cents, q.Task, q.Key, q.CompensatedKey, reply)
	r.covered["bank "+cmp.Or(reply.Error, q.Step)] = true
	r.fail(err)
	return reply
}

// endFaults deploys correct code, lets the bank recover, and sends the remaining signals.
func (r *run) endFaults(ctx context.Context) {
	r.runPostponed(ctx)
	r.logf("the faults end")
	r.recovered = r.kind != "day"
	r.fail(r.namespace.deploy(r.order, deployment{}))
	for range r.root.find(is("wait")) {
		r.sendTicket(ctx)
	}
	for _, x := range r.executions {
		if !r.attended && x.Ended == nil {
			r.read(ctx, x.Id)
		}
	}
	r.wasStalled = !r.attended && slices.ContainsFunc(r.executions, isRetrying)
}

// isRetrying reports whether an execution has a stall that needs no operator.
func isRetrying(x *execution) bool { return x.Ended == nil && x.Stalled && x.ParkedCalls == 0 }

// checkAutomaticRecovery requires that only parked calls are still stalled after the longest backoff.
func (r *run) checkAutomaticRecovery(ctx context.Context) {
	if r.attended || !r.recovered {
		return
	}
	for _, x := range r.executions {
		if x.Ended == nil && r.read(ctx, x.Id) != nil && isRetrying(x) {
			r.fail(violated("no automatic recovery", "%s is still stalled: %s", x.Id, x.StallReason))
		}
	}
	r.attended, r.covered["automatic recovery"] = true, r.wasStalled
}

func (r *run) endDayOutage(ctx context.Context) {
	if r.kind != "day" {
		return
	}
	if x := r.read(ctx, r.roots[0]); x != nil && x.Ended == nil && x.ParkedCalls != 1 {
		r.fail(violated("endless retries", "%s has %d parked calls after %s, want 1", x.Id, x.ParkedCalls, dayTime))
	}
	r.recovered, r.attended, r.covered["parked after a day"] = true, true, true
}

// repeatBatch starts the last execution of a batch, which must do only the missing work.
func (r *run) repeatBatch(ctx context.Context) {
	if r.kind != "batch" || r.isOpen() {
		return
	}
	r.acceptsAll = true
	for _, x := range r.executions {
		if call := x.block.function(); call != r.root && call.function() == r.root && r.leftNothing(x) {
			r.replaceable = append(r.replaceable, x)
		}
	}
	r.start(ctx)
}

// finish reads the final state, and applies the oracle.
func (r *run) finish(ctx context.Context) {
	for _, x := range r.executions {
		if r.read(ctx, x.Id); !x.completed() {
			reasons := r.explain(ctx, x.Id)
			r.logf("why %s: %v", x.Id, reasons)
			for _, w := range reasons {
				r.covered["why "+w.Kind] = true
			}
			_, err := r.advised(reasons)
			r.fail(err)
			x.listsEffects = x.FailedCompensations > 0 ||
				slices.ContainsFunc(reasons, func(w *apiv1.WaitReason) bool { return w.Kind == "remaining_effects" || w.Kind == "unknown_outcome" })
		}
		r.covered[x.Status.String()] = true
		r.covered["caught cancellation"] = r.covered["caught cancellation"] || x.CaughtCancellations > 0
	}
	state, err := till.State(ctx, r.namespace.client, r.order)
	r.fail(err)
	r.tillCount, r.covered["method"] = state.Count, state.Count > 0
	r.fail(r.check())
	r.coverWaits()
	if r.execution(r.roots[len(r.roots)-1]).completed() { // Otherwise the funding has failed, and no item was called.
		r.fail(r.checkReplaced(r.replaceable...))
		r.covered["replaced child"] = r.err == nil && r.replaceable != nil
	}
}

// read updates the evidence of an execution in place, and returns it. It returns nil after an error.
func (r *run) read(ctx context.Context, id string) *execution {
	got, err := r.api.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	var in input
	if err = cmp.Or(err, json.Unmarshal([]byte(got.GetExecution().GetInput()), &in)); err != nil {
		r.fail(fmt.Errorf("read %s: %w", id, err))
		return nil
	}
	now, x := &execution{Execution: got.Execution, tasks: got.Tasks, input: in, block: r.nodes[in.Program.ID]}, r.execution(id)
	if x == nil {
		x, r.executions = now, append(r.executions, now)
	}
	r.fail(checkHistory(x, now))
	*x = *now
	return x
}

func (r *run) isOpen() bool {
	return slices.ContainsFunc(r.executions, func(x *execution) bool { return x.Ended == nil })
}

func (r *run) oneIn(n int) bool { return r.random.IntN(n) == 0 }

// fail keeps the first error of the scenario.
func (r *run) fail(err error) { r.err = cmp.Or(r.err, err) }

func (r *run) logf(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf(format, args...))
}

func (r *run) outcome() expected.Outcome {
	return expected.Outcome{Script: r.script, Seed: r.seed, Err: r.err, Report: r.report()}
}

func (r *run) report() string {
	lines := append([]string{fmt.Sprintf("namespace %s, %s, %s operator, deployment %+v at tick %d",
		r.namespace.name, r.kind, r.operator, r.faulty, r.deployTick), r.root.format(0)}, r.history...)
	for _, x := range r.executions {
		lines = append(lines, fmt.Sprintf("%s %s(%s) %s %q %s %v", x.Id, x.Definition, x.block.ID, x.Status, x.Reason, x.Output, x.UncertainCalls))
		for _, t := range x.tasks {
			lines = append(lines, fmt.Sprintf("  %d %s %s %s %q", t.Serial, t.Ref, t.Status, t.ChildId, t.Reason))
		}
	}
	return strings.Join(lines, "\n")
}
