//go:build unix

package ledger_test

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// scripted is the name of the rounds that run scripts.
	scripted = "scripted"
	// maxScripts limits the scripts that run at once, because each may have its own workers.
	maxScripts = 16
	// firstPoll is the shortest interval between the polls of a script. It doubles up to pollInterval.
	firstPoll = 20 * time.Millisecond
)

// script is a scenario whose driver acts in a fixed order, and waits for conditions in between.
type script interface {
	// drive runs the scenario, and reports violations with r.fail. The caller holds r.mu.
	drive(ctx context.Context, r *run)
	String() string
}

var scriptFamilies = map[string]struct {
	// generate also adds the script's payments to the scenario's program.
	generate func(*generator, *scenario) script
	// sample is the number of scenarios for every defaultSeeds general ones. It is low if they start many workers.
	sample int
}{
	"backlog": {(*generator).backlog, forms},
	"method":  {(*generator).interruptedMethod, 2 * len(interruptions)},
	"fields":  {(*generator).fieldChanges, 3},
}

func generateScript(family string, seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(family[0])))}
	s := scenario{seed: seed, family: family, program: seq(), async: g.oneIn(2), strict: !g.oneIn(3)}
	s.script = scriptFamilies[family].generate(g, &s)
	return s
}

// plainPayment returns a payment without a compensation.
func (g *generator) plainPayment() *node {
	n := g.node("pay")
	n.Step, n.N = "pay", 100
	return n
}

// runScripts is like runRound for scenarios that have a script.
func runScripts(t *testing.T, target target, scenarios []scenario) []*run {
	ctx, cancel := context.WithTimeout(t.Context(), roundTimeout)
	defer cancel()
	r := &round{target: target, t: t}
	for i, s := range scenarios {
		r.runs = append(r.runs, r.newRun(i, s))
	}
	r.startBank(ctx)
	r.startCluster(ctx, "")
	t.Cleanup(r.killWorkers)
	r.configure(ctx, "")
	r.startHost()
	check(t, r.host.deploy("", hostedWorker{"account", true}, hostedWorker{"account", false}))
	testwait.NoError(t, "the registration of the methods", func() error {
		return r.client.ApplyWith(ctx, []byte(encode(timedMethodDefinitions())), pawl.ApplyOptions{Overwrite: true})
	})
	var finished sync.WaitGroup
	active := make(chan struct{}, maxScripts)
	for _, run := range r.runs {
		active <- struct{}{}
		finished.Go(func() { run.runScript(ctx); <-active })
	}
	finished.Wait()
	check(t, ctx.Err())
	r.killWorkers()
	r.bank.Close()
	return r.runs
}

func (r *run) runScript(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started, r.executions = time.Now(), map[string]*apiv1.GetExecutionResponse{}
	r.script.drive(ctx, r)
	r.release()
	r.replaceWorkers()
}

// replaceWorkers deploys workers in the scenario's domain. It releases r.mu, so that their running steps can end.
func (r *run) replaceWorkers(workers ...hostedWorker) {
	r.mu.Unlock()
	err := r.round.host.deploy(r.order, workers...)
	r.mu.Lock()
	r.logf("deployed %v", workers)
	r.fail(err)
}

// hold delays the bank's answers for the payment of an item until release.
func (r *run) hold(item string) { r.held, r.released = item, make(chan struct{}) }

func (r *run) release() {
	if r.held != "" {
		r.held = ""
		close(r.released)
	}
}

// await polls until a condition holds or the scenario has failed. It releases r.mu between the polls.
func (r *run) await(ctx context.Context, description string, condition func() bool) {
	r.progressed = time.Now()
	for delay := firstPoll; r.err == nil && !condition(); delay = min(2*delay, pollInterval) {
		if time.Since(r.progressed) > *idleTimeout {
			r.fail(violated("no progress", "waited %s for %s", *idleTimeout, description))
		}
		r.mu.Unlock()
		syncx.Sleep(ctx, delay)
		r.mu.Lock()
		r.fail(ctx.Err())
	}
}

// awaitEnd waits for the end of an execution that must not stall.
func (r *run) awaitEnd(ctx context.Context, id string) {
	r.await(ctx, "the end of "+id, func() bool { return r.hasEnded(ctx, id) })
}

func (r *run) hasEnded(ctx context.Context, id string) bool {
	x := r.get(ctx, id).GetExecution()
	if x.GetStalled() {
		r.fail(violated("stall without a cause", "%s", x.StallReason))
	}
	return x.GetEnded() != nil
}

// get reads an execution, and keeps it for the oracle. It returns nil after an error.
func (r *run) get(ctx context.Context, id string) *apiv1.GetExecutionResponse {
	x, err := r.round.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	r.fail(err)
	r.executions[id] = x
	return x
}

// startInDomain starts an execution as soon as a worker has registered its definition. The domain may be empty.
func (r *run) startInDomain(ctx context.Context, domain, name string, input any) (id string) {
	q := &apiv1.StartExecutionRequest{Name: name, Input: encode(input), Context: map[string]string{"tenant": r.order}}
	if domain != "" {
		q.TaskToDomain = map[string]string{"*": domain}
	}
	r.await(ctx, "the registration of "+name, func() bool {
		started, err := r.round.client.Executions().Start(ctx, q)
		if id = started.GetExecutionId(); !errors.Is(err, pawl.ErrNotFound) {
			r.fail(err)
		}
		return err == nil
	})
	r.logf("started %s as %s", name, id)
	return id
}

// startRoot starts the scenario's function, and returns the name of the selected variant.
func (r *run) startRoot(ctx context.Context, domain, name string, input object) string {
	if r.round.language == "python" {
		if input = (object{"script": input}); r.async {
			name += "_async"
		}
	}
	r.root = r.startInDomain(ctx, domain, name, input)
	return name
}

// result decodes the output of an execution that must have completed.
func (r *run) result(id string, into any) {
	x := r.executions[id].GetExecution()
	if !r.completed(id) {
		r.fail(violated("status without a cause", "%s is %s: %s", id, x.GetStatus(), x.GetReason()))
	}
	r.fail(json.Unmarshal([]byte(x.GetOutput()), into))
}

func (a *account) paymentsOf(item string) []*payment {
	return slices.DeleteFunc(slices.Clone(a.payments), func(p *payment) bool { return p.Item != item })
}

// openWait reports whether a task waits for a message or a timer.
func openWait(t *apiv1.Task) bool {
	return t.Ended == nil && slices.Contains([]string{"$signal", "$receive", "WAIT"}, t.Kind)
}
