package owners

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/ledger/sandbox"
)

const (
	actionsPerScenario = 60
	// maxOpen is small, so that each execution lives through several deployments.
	maxOpen = 4
)

// operator runs one scenario. It tells the ledger which effects to expect before each action, and then waits for them.
type operator struct {
	cluster
	model
	*rand.Rand
	// releases lists the deployed releases in order. drained has the builds whose workers the server no longer needs.
	releases []*release
	drained  map[*release]bool
	// previousProgram is the target of a rollback of the program.
	previousProgram *release
	open            []*execution
	// serial numbers the items, releases and functions.
	serial  int
	covered map[string]bool
}

func newOperator(config Config, seed uint64) *operator {
	return &operator{
		cluster: cluster{Config: config, seed: seed, forwardOnly: seed%2 == 0, ledger: ledger{expected: map[effect]*release{}}, running: map[*release]func(){}},
		model:   newModel(),
		Rand:    rand.New(rand.NewPCG(seed, 'o')), drained: map[*release]bool{}, covered: map[string]bool{},
	}
}

func (o *operator) run(t *testing.T) {
	ctx := t.Context()
	o.t = t
	o.Sandbox, o.client = sandbox.Start(t, o.Server, 1)
	defer func() {
		for _, stop := range o.running {
			stop()
		}
	}()
	for _, i := range o.Perm(len(applications)) {
		o.deployFirst(ctx, applications[i])
	}
	actions := []func(context.Context){o.call, o.call, o.call, o.call, o.call, o.call, o.callFromOutside, o.nextRound, o.endOne,
		o.runRetries, o.stopApplication, o.renameFunction, o.deployEdit, o.deployEdit, o.deployEdit, o.rollBack, o.drain, o.claimFunction}
	for range actionsPerScenario {
		pick(o, actions)(ctx)
		o.settle(ctx)
		o.stopDrained(ctx)
	}
	o.runRetries(ctx)
	for len(o.open) > 0 {
		o.end(ctx, o.open[0], "fail")
	}
	o.await(ctx, func() string {
		if remaining := o.stopDrained(ctx); len(remaining) > 0 {
			return fmt.Sprintf("wrong drain status: %v has no work, but is not drained", remaining)
		}
		return ""
	})
}

func pick[T any](o *operator, list []T) T { return list[o.IntN(len(list))] }

func (o *operator) oneIn(n int) bool { return o.IntN(n) == 0 }

func (o *operator) next() int { o.serial++; return o.serial }

func (o *operator) cover(name string, occurred bool) {
	if occurred {
		o.covered[name] = true
	}
}

// need restarts the workers that continue the work of r, if they are stopped.
func (o *operator) need(ctx context.Context, r *release) {
	if o.drained[r] {
		o.failf("wrong drain status: %s was reported as drained, but still has work", r.name)
	}
	o.start(ctx, o.successor(r))
}

func (o *operator) expect(ctx context.Context, c call, kind string) {
	o.cover(kind, true)
	o.cover("work on a replaced build", o.successor(c.release) != o.current[c.release.app])
	o.ledger.expect(effect{c.Item, kind}, o.successor(c.release))
	o.need(ctx, c.release)
}

// idleExecution returns an execution that waits for a command, or nil. It may start a new one.
func (o *operator) idleExecution(ctx context.Context) *execution {
	if len(o.open) < maxOpen && o.oneIn(len(o.open)+1) {
		r := o.current[pick(o, applications)]
		x := &execution{function: pick(o, r.functions), release: r}
		started, err := pawl.RemoteFunction[empty, empty](x.function).Start(ctx, o.client, empty{})
		o.must(err)
		x.id, o.open = started.ID, append(o.open, x)
		o.logf("start %s of %s on %s", x.id, x.function, r.name)
		o.need(ctx, r)
		o.settle(ctx)
	}
	if x := pick(o, o.open); !x.retrying {
		return x
	}
	return nil
}

func (o *operator) handle(x *execution) *pawl.Execution[empty] {
	return pawl.RemoteFunction[empty, empty](x.function).Execution(o.client, x.id)
}

func (o *operator) send(ctx context.Context, x *execution, c command) {
	o.must(commands.Send(ctx, o.handle(x), c))
	o.need(ctx, x.release)
}

func (o *operator) call(ctx context.Context) {
	x, c := o.idleExecution(ctx), call{command: command{"call", pick(o, stepNames), o.next(), o.oneIn(5)}}
	if x == nil {
		return
	}
	if steps := o.successor(x.release).steps; len(steps) > 0 && o.oneIn(4) {
		c.Step = pick(o, steps)
	}
	var own bool
	if c.release, own = o.route(x, c.Step); c.release == nil {
		return
	}
	o.logf("%s calls %+v on %s; own step: %t", x.id, c.command, c.release.name, own)
	o.cover("own call", own)
	o.cover("remote call", !own)
	x.calls, x.retrying = append(x.calls, c), c.FailOnce
	o.expect(ctx, c, "call")
	o.send(ctx, x, c.command)
}

// callFromOutside runs a step as a job, or as the task of a JSON workflow. The owner may still be stopped.
func (o *operator) callFromOutside(ctx context.Context) {
	c, kind := call{command: command{Step: pick(o, stepNames), Item: o.next()}}, pick(o, []string{"job", "JSON task"})
	if c.release = o.owner(c.Step); c.release == nil {
		return
	}
	o.logf("a %s calls %+v on %s", kind, c.command, c.release.name)
	o.cover(kind, true)
	o.ledger.expect(effect{c.Item, "call"}, c.release)
	var err error
	if kind == "job" {
		_, err = pawl.RemoteStep[command, empty](c.Step).Start(ctx, o.client, c.command)
	} else {
		_, err = o.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "json", Definition: fmt.Sprintf(
			`{"name": "json", "tasks": [{"name": %q, "taskReferenceName": "task", "inputParameters": {"item": %d}}]}`, c.Step, c.Item)})
	}
	o.must(err)
	o.need(ctx, c.release)
}

// nextRound continues an execution. It follows the current build, unless it keeps compensations.
func (o *operator) nextRound(ctx context.Context) {
	x := o.idleExecution(ctx)
	if x == nil || !slices.Contains(o.current[x.release.app].functions, x.function) {
		return
	}
	o.send(ctx, x, command{Op: "continue"})
	if current := o.current[x.release.app]; o.forwardOnly || len(x.calls) == 0 {
		o.cover("round on another build", o.successor(x.release) != current)
		x.release, x.calls = current, nil
		o.need(ctx, current)
	}
	o.logf("%s continues on %s", x.id, x.release.name)
}

func (o *operator) endOne(ctx context.Context) {
	if x := o.idleExecution(ctx); x != nil {
		o.end(ctx, x, pick(o, []string{"complete", "fail", "cancel"}))
	}
}

// end completes an execution, fails it, or cancels it with force.
func (o *operator) end(ctx context.Context, x *execution, how string) {
	o.logf("%s %s", how, x.id)
	o.open = slices.DeleteFunc(o.open, func(other *execution) bool { return other == x })
	if how != "complete" {
		for _, c := range x.calls {
			o.expect(ctx, c, "compensation")
		}
	}
	if how == "cancel" {
		o.must(o.handle(x).ForceCancel(ctx, ""))
	} else {
		o.send(ctx, x, command{Op: how})
	}
	o.settle(ctx)
}

func (o *operator) runRetries(ctx context.Context) {
	o.logf("run the retries")
	o.expectRetries(ctx)
	o.skip(ctx, 2*retryDelay)
	o.settle(ctx)
}

func (o *operator) expectRetries(ctx context.Context) {
	for _, x := range o.open {
		if x.retrying {
			x.retrying = false
			o.expect(ctx, x.calls[len(x.calls)-1], "retry")
			o.need(ctx, x.release)
		}
	}
}
