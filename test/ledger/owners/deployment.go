package owners

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// handoverTime exceeds the ten seconds after which newer code receives the own steps of a stopped function.
const handoverTime = 20 * time.Second

func (o *operator) deployFirst(ctx context.Context, app string) {
	r := o.copyOf(&release{app: app, functions: []string{app + "_main", app + "_side"}})
	for _, i := range o.Perm(len(stepNames))[:2] {
		r.steps = append(r.steps, stepNames[i])
	}
	o.deployRelease(ctx, r, false)
}

func (o *operator) copyOf(r *release) *release {
	return &release{r.app, fmt.Sprint(r.app, "/", o.next()), slices.Clone(r.functions), slices.Clone(r.steps), r.split}
}

// deployEdit deploys a release that adds, removes or renames a step, or that splits or merges the workers.
func (o *operator) deployEdit(ctx context.Context) {
	r, step := o.copyOf(o.current[pick(o, applications)]), pick(o, stepNames)
	switch edit := o.IntN(4); {
	case edit == 0:
		r.split = !r.split
	case r.declares(step):
		r.steps = slices.DeleteFunc(r.steps, func(s string) bool { return s == step })
	case edit == 1 && len(r.steps) > 0:
		r.steps[o.IntN(len(r.steps))] = step
	default:
		r.steps = append(r.steps, step)
	}
	o.deployRelease(ctx, r, r.app != program && o.oneIn(5))
}

// renameFunction retires the second function of an application that has open executions.
func (o *operator) renameFunction(ctx context.Context) {
	x := o.idleExecution(ctx)
	if x == nil {
		return
	}
	// In a split program, the worker of the renamed function would have no function in common with the old code.
	if r := o.copyOf(o.current[x.release.app]); r.app != program || !r.split {
		r.functions[1] = fmt.Sprint(r.app, "_", o.next())
		o.deployRelease(ctx, r, false)
	}
}

// rollBack deploys any earlier build, or the previous code of the program.
func (o *operator) rollBack(ctx context.Context) {
	switch r := pick(o, o.releases); {
	case r.app == program && o.previousProgram != nil:
		o.deployProgram(ctx, o.previousProgram)
	case r.app != program && r != o.current[r.app]:
		o.cover("rollback of a build", true)
		o.promote(ctx, r, false)
	}
}

func (o *operator) deployRelease(ctx context.Context, r *release, take bool) {
	if r.app == program {
		o.deployProgram(ctx, r)
	} else {
		o.promote(ctx, r, take)
	}
}

func (o *operator) promote(ctx context.Context, r *release, take bool) {
	o.cover("split build", r.split)
	o.cover("take", take && slices.ContainsFunc(r.steps, func(step string) bool { return o.owner(step) != nil && o.owner(step).app != r.app }))
	if o.oneIn(3) {
		o.stop(ctx, o.current[program])
	}
	o.logf("promote %s; take: %t; %s is running: %t", r, take, program, o.running[o.current[program]] != nil)
	o.start(ctx, r)
	res, err := o.client.Builds().Promote(ctx, &apiv1.PromoteBuildRequest{Name: r.name, Take: take})
	o.must(err)
	if delete(o.drained, r); !slices.Contains(o.releases, r) {
		o.releases = append(o.releases, r)
	}
	for _, step := range o.deploy(r, take) {
		owner := o.owner(step)
		o.cover("private step", true)
		o.cover("step of a stopped program", owner.app == program && o.running[owner] == nil)
		if !slices.ContainsFunc(res.Warnings, func(w string) bool { return strings.Contains(w, step) && strings.Contains(w, "--take") }) {
			o.failf("unreported conflict: the warnings are %q, want one about the step %s of %s", res.Warnings, step, owner.name)
		}
	}
}

// deployProgram replaces the workers without a build, and cancels the executions of a function that r has retired.
// It does nothing if r lacks a step that is still needed, because the manual says that such calls wait.
func (o *operator) deployProgram(ctx context.Context, r *release) {
	for _, x := range o.open {
		if slices.ContainsFunc(x.calls, func(c call) bool { return c.release.app == program && !r.declares(c.Step) }) {
			return
		}
	}
	old, isRollback := o.current[program], r == o.previousProgram
	o.logf("deploy %s; rollback: %t", r, isRollback)
	o.cover("split program", r.split)
	o.cover("rollback of the program", isRollback)
	if o.oneIn(2) { // a rolling deployment
		o.start(ctx, r)
	}
	o.stop(ctx, old)
	o.start(ctx, r)
	if o.previousProgram = old; !isRollback {
		o.releases = append(o.releases, r)
	}
	o.deploy(r, false)
	for part := range r.parts() {
		_, err := pawl.RemoteStep[command, empty](r.probe(part)).Start(ctx, o.client, command{})
		o.must(err)
	}
	o.settle(ctx)
	o.skip(ctx, handoverTime)
	for _, x := range slices.Clone(o.open) {
		if x.release.app == program && !slices.Contains(r.functions, x.function) {
			o.cover("compensation of a retired function", slices.ContainsFunc(x.calls, func(c call) bool { return c.release.app == program }))
			o.end(ctx, x, "cancel")
		}
	}
}

// claimFunction tries to promote a build that declares a function of another owner.
func (o *operator) claimFunction(ctx context.Context) {
	r, owner := o.copyOf(o.current[pick(o, applications)]), o.current[pick(o, applications)]
	if r.app == program || r.app == owner.app {
		return
	}
	function := pick(o, owner.functions)
	r.functions = append(r.functions, function)
	o.logf("try to promote %s", r)
	o.cover("refused function", true)
	o.start(ctx, r)
	if _, err := o.client.Builds().Promote(ctx, &apiv1.PromoteBuildRequest{Name: r.name}); err == nil || !strings.Contains(err.Error(), function) {
		o.failf("unreported conflict: the promotion returned %v, want a refusal that names the function %s of %s", err, function, owner.name)
	}
	o.stop(ctx, r)
}

// stopApplication stops all workers of an application. The operator restarts each release when it has work.
func (o *operator) stopApplication(ctx context.Context) {
	app := pick(o, applications)
	o.logf("stop %s", app)
	for _, r := range o.releases {
		if r.app == app {
			o.stop(ctx, r)
		}
	}
}

// replacedBuilds returns the builds that are neither current nor drained.
func (o *operator) replacedBuilds() []*release {
	return slices.DeleteFunc(slices.Clone(o.releases), func(r *release) bool { return r.app == program || r == o.current[r.app] || o.drained[r] })
}

// stopDrained stops the workers of each build for which "pawl build wait" would return. It returns the other replaced builds.
func (o *operator) stopDrained(ctx context.Context) []*release {
	for _, r := range o.replacedBuilds() {
		res, err := o.client.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: r.name})
		if o.must(err); res.Build.Drained {
			o.logf("%s is drained", r.name)
			o.drained[r] = true
			o.stop(ctx, r)
		}
	}
	return o.replacedBuilds()
}

// drain makes the requests of "pawl build drain". The server may refuse a move, but the model decides its consequences.
func (o *operator) drain(ctx context.Context) {
	builds := o.replacedBuilds()
	if len(builds) == 0 {
		return
	}
	source := pick(o, builds)
	target := o.current[source.app]
	o.need(ctx, target)
	list, err := o.client.Builds().ListExecutions(ctx, &apiv1.ListBuildExecutionsRequest{Name: source.name})
	o.must(err)
	for _, x := range o.open {
		if !slices.ContainsFunc(list.Executions, func(item *apiv1.DrainItem) bool { return item.ExecutionId == x.id }) {
			continue
		}
		replay, err := o.client.Builds().Replay(ctx, &apiv1.ReplayOnBuildRequest{ExecutionId: x.id, Target: target.name})
		o.must(err)
		o.logf("drain %s from %s to %s: %s %s", x.id, source.name, target.name, replay.Item.Status, replay.Item.Reason)
		if replay.Item.Status != apiv1.DrainItem_MOVABLE {
			continue
		}
		res, err := o.client.Executions().Bulk(ctx, &apiv1.BulkExecutionsRequest{Verb: apiv1.BulkExecutionsRequest_UPGRADE,
			Build: target.name, Drain: true, ExecutionIds: []string{x.id}, Confirm: map[string]string{x.id: replay.Item.Digest}})
		if o.must(err); res.Results[0].Error != nil {
			o.failf("the drain of an idle execution failed: %v", res.Results[0].Error)
		}
		o.cover("moved by a drain", true)
		x.moveTo(target)
	}
}
