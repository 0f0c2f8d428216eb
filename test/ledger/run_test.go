//go:build unix

package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	pollInterval = 400 * time.Millisecond
	// The interval grows with the duration of the last poll, and with the time since the last progress.
	pollBackoff, maxPollInterval = 8, 3 * time.Second
	// bankLatency delays slow and disturbed requests, so that an early refund has time to arrive. No rule depends on it.
	bankLatency = 250 * time.Millisecond
	// stepTimeout is the timeout of the step once, and hangTime is the delay of a request that exceeds it.
	stepTimeout, hangTime = 2 * time.Second, 3 * time.Second
	// timeLimit is the execution timeout of a scenario with the action "timeout".
	timeLimit = 4 * time.Second
	// maxRequests stops a scenario that calls the bank in an endless loop.
	maxRequests = 1000
)

// run drives one scenario.
type run struct {
	round *round
	order string
	// arrive reports that the scenario is ready for the round's fault. Only its first call has an effect.
	arrive func()

	// mu is held during disturbances, so the bank answers none of the scenario's requests until they are complete.
	mu sync.Mutex
	evidence
	pending []disturbance
	// versions is the version of the program on each worker.
	versions [workers]int
	// forbidden lists the payment nodes that a cancellation must prevent.
	forbidden []string
	// handled contains the task ids of the waits and the finished children that the driver has seen.
	handled map[string]bool
	// rivals maps a call of a method to the call that the driver has started during it.
	rivals map[string]string
	// held is the item whose payment gets no answer until released is closed.
	held     string
	released chan struct{}
	// exported has the archived executions of the round, up to the cursor exportedTo.
	exported, exportedTo string
	// calls lists the bank's requests in order.
	calls                         []call
	started, progressed, deployed time.Time
	// callsBeforeRecovery is the length of calls at the first recovery.
	callsBeforeRecovery int
	// stallDeployments counts the deployments with which the driver has tried to end a stall.
	stallDeployments int
	history          []string
	err              error
}

// call is a request and the length of the ledger at its arrival.
type call struct {
	request
	ledgerLength int
}

func (r *run) logf(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf("%6.2fs ", time.Since(r.started).Seconds())+fmt.Sprintf(format, args...))
}

// fail keeps the first error of the scenario.
func (r *run) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *run) start(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started = time.Now()
	if r.builds == nil {
		r.deploy(0, 0)
	}
	for i, program := range r.builds {
		r.writeCode(i, i, program, r.keyed)
	}
	r.reach(ctx, "start")
	q := &apiv1.StartExecutionRequest{Input: encode(object{"order": r.order}), Context: map[string]string{"tenant": r.order}}
	switch {
	case r.json:
		q.Definition = encode(sagaDefinition(r.scenario))
	case r.has("timeout"):
		q.Name = r.function("timed")
	case r.dropped:
		q.Name = r.function("dropped")
	default:
		q.Name = r.function("plain")
	}
	if r.async && r.round.language == "python" {
		q.Name += "_async"
	}
	started, err := r.round.client.Executions().Start(ctx, q)
	r.fail(err)
	r.root = started.GetExecutionId()
	r.readBuild(ctx)
}

// function returns the name of a function, or that of its strict variant.
func (s scenario) function(name string) string {
	if s.strict {
		return "strict_" + name
	}
	return name
}

// finish drives the scenario until it has ended or failed. The round calls it again after a restore.
func (r *run) finish(ctx context.Context) {
	defer r.arrive()
	r.mu.Lock()
	r.executions, r.handled = map[string]*apiv1.GetExecutionResponse{r.root: nil}, map[string]bool{}
	r.progressed = time.Now()
	r.mu.Unlock()
	for done, delay := false, pollInterval; !done && syncx.Sleep(ctx, delay); {
		r.mu.Lock()
		began := time.Now()
		done = r.err != nil || r.poll(ctx)
		delay = min(pollInterval+pollBackoff*time.Since(began)+time.Since(r.progressed)/pollBackoff, maxPollInterval)
		r.mu.Unlock()
	}
}

// poll reads the executions and reacts to their status. It reports whether the scenario is over.
func (r *run) poll(ctx context.Context) bool {
	open := slices.ContainsFunc(r.payments, func(p *payment) bool { return p.inFlight > 0 })
	for _, id := range slices.Sorted(maps.Keys(r.executions)) {
		if r.executions[id].GetExecution().GetEnded() == nil {
			r.fail(r.read(ctx, id))
		}
	}
	for _, id := range r.rivals {
		r.watch(id)
	}
	for _, x := range r.executions {
		open = open || x.GetExecution().GetEnded() == nil
	}
	if open {
		if time.Since(r.progressed) > *idleTimeout {
			r.fail(violated("no progress", "the scenario has been idle for %s", *idleTimeout))
		}
		return false
	}
	if r.awaitsArchive(ctx) {
		return false
	}
	r.logf("ended as %s", r.executions[r.root].Execution.Status)
	r.fail(r.readWallet(ctx))
	if v := r.check(); v != nil {
		r.fail(v)
		return true
	}
	if r.builds != nil {
		return !r.round.rollout.repair(ctx, r)
	}
	return !r.repair(ctx)
}

func (r *run) read(ctx context.Context, id string) error {
	x, err := r.round.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	if err != nil {
		return err
	}
	r.executions[id] = x
	if x.Execution.Stalled && x.Execution.ParkedCalls == 0 {
		r.resolveStall(ctx, x.Execution)
	}
	for _, t := range x.Tasks {
		if t.ChildId != "" {
			r.parents[t.ChildId] = id
			r.watchChild(t)
		}
		if t.Parked && t.MayRepeat != "" {
			r.decideRepeat(ctx, t)
		} else if t.Parked {
			r.resolveParked(ctx, t)
		}
		isWait := t.Type == "$signal" || t.Type == "WAIT" && strings.HasPrefix(t.Ref, "w")
		if isWait && t.Ended == nil && !r.handled[t.Id] && !r.awaitsArchive(ctx) {
			r.handled[t.Id] = true
			r.signal(ctx, t)
		}
	}
	r.answerWaits(ctx, x)
	return nil
}

// watch adds an execution to those that must end. It ignores an empty id.
func (r *run) watch(id string) {
	if _, known := r.executions[id]; id != "" && !known {
		r.executions[id] = nil
	}
}

// watchChild also reads a finished child again until its call has ended, because a held retry resumes it later.
func (r *run) watchChild(t *apiv1.Task) {
	r.watch(t.ChildId)
	if !r.handled[t.Id] && r.executions[t.ChildId].GetExecution().GetEnded() != nil {
		r.executions[t.ChildId] = nil
	}
	r.handled[t.Id] = t.Ended != nil
}

// signal ends a wait, unless a disturbance at that wait must end it.
func (r *run) signal(ctx context.Context, wait *apiv1.Task) {
	actions := r.reach(ctx, nodeID(wait.Ref))
	if slices.ContainsFunc(actions, func(a string) bool { return a == "cancel" || a == "force" || a == "timeout" }) {
		return
	}
	err := r.execution(wait.ExecutionId).Signal(ctx, wait.Name, object{})
	if refusal, ok := errors.AsType[*pawl.Error](err); ok && refusal.Code == "nothing_waits" {
		x, err := r.round.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: wait.ExecutionId})
		r.fail(err)
		r.logf("signal %s found no wait", wait.Name)
		if !r.waitWasInterrupted(nodeID(wait.Ref), x.GetExecution()) {
			r.fail(violated("refused signal", "%v", refusal))
		}
		return
	}
	r.accepted("signal "+wait.Name, err)
}

func (r *run) execution(id string) *pawl.Execution[any] {
	return pawl.Definition[any, any]{}.Execution(r.round.client, id)
}

// accepted reports whether an operation succeeded. The cluster may refuse it, for example after the execution's end.
func (r *run) accepted(operation string, err error) bool {
	if err == nil {
		r.logf("%s", operation)
		return true
	}
	r.logf("%s was refused: %v", operation, err)
	refusal, ok := errors.AsType[*pawl.Error](err)
	if !ok || !slices.Contains([]string{"conflict", "not_found", "nothing_to_retry"}, refusal.Code) {
		r.fail(err)
	}
	return false
}

// serve executes a step's request, and the disturbances that are due while the step is running.
func (r *run) serve(ctx context.Context, q request) response {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v := r.checkProgram(q); v != nil {
		r.fail(v)
		return response{Error: "terminal"}
	}
	path := r.program.path(nodeID(q.Item))
	n, point := path[len(path)-1], nodeID(q.Item)
	if q.isRefund() {
		point = "refund " + point
	}
	if r.calls = append(r.calls, call{q, len(r.payments)}); len(r.calls) > maxRequests {
		r.fail(violated("no progress", "the bank has received more than %d requests", maxRequests))
		return response{Error: "terminal"}
	}
	work := fmt.Sprintln(q.Order, q.Step, q.Item, q.Amount, q.Nonce, q.Receipt, q.CompensatedKey)
	if earlier, _ := r.round.keys.LoadOrStore(q.Key, work); earlier != work || q.Key == "" {
		r.fail(violated("shared key", "%q and %q have the key %q", earlier, work, q.Key))
	}
	r.checkAttempt(q)
	r.startRival(ctx, q)
	length := len(r.payments)
	reply, p := r.apply(q, n)
	r.logf("bank: %s %s of %d, ref %s, key %s: %+v", q.Step, q.Item, q.Amount, q.Ref, q.Key, reply)
	if len(r.payments) > length && slices.Contains(r.forbidden, point) {
		r.fail(violated("lost cancellation", "%s started after the cancellation", p))
	}
	if p != nil {
		p.inFlight++
		defer func() { p.inFlight-- }()
	}
	if released := r.released; q.Item == r.held && !q.isRefund() {
		r.mu.Unlock()
		<-released
		r.mu.Lock()
	}
	hangs := n.bank == "hang" && r.isFirst(p)
	if actions := r.reach(ctx, point); len(actions) > 0 || n.bank == "slow" || hangs {
		delay := bankLatency
		if hangs {
			delay = hangTime
		}
		if slices.Contains(actions, "timeout") {
			delay += max(0, timeLimit-time.Since(r.started))
		}
		r.mu.Unlock()
		syncx.Sleep(ctx, delay)
		r.mu.Lock()
	}
	if n.Op == "callback" {
		r.receiveLink(ctx, q, n)
	}
	return reply
}

// checkAttempt checks that a step has received the request context of its execution, and no checkpoint of other work.
func (r *run) checkAttempt(q request) {
	switch {
	case q.Tenant != r.order:
		r.fail(violated("wrong request context", "%s has the tenant %q, want %q", q.Ref, q.Tenant, r.order))
	case q.Checkpoint == q.Key:
		r.taken["checkpoint"]++
	case q.Checkpoint != "":
		r.fail(violated("wrong checkpoint", "%s has the key %q, but the checkpoint of %q", q.Ref, q.Key, q.Checkpoint))
	}
}

// report describes a failed run.
func (r *run) report() string {
	lines := append([]string{fmt.Sprintf("seed %d: %v", r.seed, r.err), r.scenario.String()}, r.history...)
	for _, id := range slices.Sorted(maps.Keys(r.executions)) {
		x := r.executions[id].GetExecution()
		lines = append(lines, fmt.Sprintf("execution %s: %s %q %s changed=%v stall=%q", id, x.GetStatus(), x.GetReason(), x.GetOutput(), x.GetChangedArguments(), x.GetStallReason()))
		for _, t := range r.executions[id].GetTasks() {
			lines = append(lines, fmt.Sprintf("  %s %s after=%d entry=%d %.200q", t.Ref, t.Status, t.After, t.Entry, t.Reason))
		}
	}
	return strings.Join(lines, "\n")
}
