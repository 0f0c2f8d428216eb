//go:build unix

package ledger_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/serverless/simulator"
)

// drainPollInterval is shorter than bankLatency, so that the driver notices a build that appears drained during a step.
const drainPollInterval = 100 * time.Millisecond

var (
	buildNames = []string{"ledger/a", "ledger/b", "ledger/c"}
	promotions = []string{"promote", "promote-canary", "promote-previous"}
)

// rollout manages the builds of a round, which it identifies by their index in buildNames. Scenarios promote builds
// until the round's fault. The rollout then promotes one more, and kills the workers of the others as they drain.
type rollout struct {
	round *round

	// mu is acquired after the mutex of a run.
	mu                sync.Mutex
	current, previous int
	// frozen disables the promotions of scenarios.
	frozen bool
	// running maps each build that has a worker to the function that kills the worker.
	running map[int]func()
	// platforms has the platform of each serverless build.
	platforms map[int]*simulator.Platform
}

func newRollout(r *round) *rollout {
	return &rollout{round: r, previous: 1, running: map[int]func(){}, platforms: map[int]*simulator.Platform{}}
}

// startWorkers starts all builds, and returns when each can be promoted. The first call also promotes one.
func (o *rollout) startWorkers(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range buildNames {
		if o.running[i] == nil { // A repair may have restarted it.
			o.startWorker(i)
		}
	}
	for i, name := range buildNames {
		o.awaitPromotion(ctx, &apiv1.PromoteBuildRequest{Name: name, DryRun: o.frozen || i != o.current})
	}
}

func (o *rollout) startWorker(i int) {
	r := o.round
	env := append(r.codeEnvironment(i), "PAWL_BUILD="+buildNames[i], "LEDGER_PROGRAM="+buildNames[i])
	if *serverless {
		o.running[i] = o.deployServerless(i, env)
		return
	}
	cmd := r.startProcess(fmt.Sprint("build", i), env...)
	o.running[i] = func() { r.kill(cmd) }
}

func (o *rollout) killWorkers() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, kill := range o.running {
		kill()
	}
	clear(o.running)
}

// awaitPromotion repeats a promotion until the build's worker has connected.
func (o *rollout) awaitPromotion(ctx context.Context, q *apiv1.PromoteBuildRequest) {
	q.Force = *serverless // Otherwise the probe of the endpoint would consume the faults that are injected for wakes.
	testwait.NoError(o.round.t, "the worker of "+q.Name, func() error {
		_, err := o.round.client.Builds().Promote(ctx, q)
		return err
	})
}

// promote executes one of the promotions, unless the rollout is frozen.
func (o *rollout) promote(ctx context.Context, action string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.frozen {
		return nil
	}
	target, percent := (o.current+1)%len(buildNames), int32(100)
	switch action {
	case "promote-canary":
		percent = 50
	case "promote-previous":
		target = o.previous
	}
	_, err := o.round.client.Builds().Promote(ctx, &apiv1.PromoteBuildRequest{Name: buildNames[target], Percent: &percent, Force: *serverless})
	if err == nil && percent == 100 {
		o.previous, o.current = o.current, target
	}
	return err
}

func (o *rollout) freeze() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.frozen = true
}

// retireOldBuilds promotes the next build, and calls finish, which must wait for all scenarios. In the meantime, it
// kills the worker of each drained build. Work that a build has not counted therefore never finishes.
func (o *rollout) retireOldBuilds(ctx context.Context, finish func()) {
	o.current = (o.current + 1) % len(buildNames) // The rollout is frozen, so no scenario reads the field.
	o.awaitPromotion(ctx, &apiv1.PromoteBuildRequest{Name: buildNames[o.current]})
	o.killDrained(ctx)
	polling, stop := context.WithCancel(ctx)
	var poller sync.WaitGroup
	poller.Go(func() {
		for syncx.Sleep(polling, drainPollInterval) {
			o.killDrained(ctx)
		}
	})
	finish()
	stop()
	poller.Wait()
	if o.round.hasFailedScenario() { // Its executions may still be open.
		return
	}
	for i, name := range buildNames {
		if i != o.current {
			execute(o.round.t, o.round.fleet.Command("build", "wait", name, "--timeout", testwait.Timeout.String()))
		}
	}
}

func (o *rollout) killDrained(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, kill := range o.running {
		if o.isDrained(ctx, i) {
			kill()
			delete(o.running, i)
		}
	}
}

// isDrained returns the condition that "pawl build wait" polls.
func (o *rollout) isDrained(ctx context.Context, i int) bool {
	res, err := o.round.client.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: buildNames[i]})
	if err != nil {
		o.round.t.Errorf("get build %s: %v", buildNames[i], err)
	}
	return res.GetBuild().GetDrained()
}

// repair calls r.repair, and restarts the worker of a drained build if the repair has given it work.
func (o *rollout) repair(ctx context.Context, r *run) (reopened bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var stopped []int
	for i := range buildNames {
		if o.running[i] == nil && o.isDrained(ctx, i) {
			stopped = append(stopped, i)
		}
	}
	reopened = r.repair(ctx)
	for _, i := range stopped {
		if reopened && !o.isDrained(ctx, i) {
			r.taken["repair on a drained build"] = 1
			o.startWorker(i)
		}
	}
	return reopened
}
