package transport

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// builds serves BuildService.
type builds struct{ s *Node }

// List returns the builds of one application, or of all.
func (b *builds) List(ctx context.Context, req *apiv1.ListBuildsRequest) (*apiv1.ListBuildsResponse, error) {
	v, err := b.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	res, all := &apiv1.ListBuildsResponse{Position: position(v).String()}, v.Builds(req.Application)
	if len(all) == 0 {
		return res, nil
	}
	slices.SortStableFunc(all, func(x, y fsm.BuildInfo) int {
		return cmp.Or(strings.Compare(x.Application, y.Application), cmp.Compare(y.Registered, x.Registered))
	})
	workers, wakerOf := b.s.queueWorkers(ctx), b.s.wakerLookup(ctx, v)
	res.Unreached = workers.unreached
	byApplication := map[string][]*apiv1.Build{}
	for i := range all {
		res.Builds = append(res.Builds, wireBuild(v, &all[i], workers))
		res.Builds[i].Waker = wakerOf(all[i])
		byApplication[all[i].Application] = append(byApplication[all[i].Application], res.Builds[i])
	}
	for _, list := range byApplication {
		addBlockers(v, workers, list...)
	}
	return res, nil
}

// Get returns one build.
func (b *builds) Get(ctx context.Context, req *apiv1.GetBuildRequest) (*apiv1.GetBuildResponse, error) {
	v, err := b.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, rej := findBuild(v, req.Name)
	if rej != nil {
		return nil, readError(rej)
	}
	workers := b.s.queueWorkers(ctx)
	m := wireBuild(v, &info, workers)
	addBlockers(v, workers, m)
	m.Waker = b.s.wakerLookup(ctx, v)(info)
	return &apiv1.GetBuildResponse{Build: m, Position: position(v).String()}, nil
}

// Delete deletes a build.
func (b *builds) Delete(ctx context.Context, req *apiv1.DeleteBuildRequest) (*apiv1.DeleteBuildResponse, error) {
	if err := b.checkDeletion(ctx, req.Name); err != nil {
		return nil, err
	}
	out, err := b.change(ctx, req.RequestId, req.DryRun, &fsm.DeleteBuild{Build: req.Name})
	if err != nil {
		return nil, err
	}
	return &apiv1.DeleteBuildResponse{Position: out.Position.String()}, nil
}

func (b *builds) change(ctx context.Context, requestID string, dryRun bool, body fsm.Body) (fsm.Outcome, error) {
	if dryRun {
		return b.s.dryRun(ctx, body)
	}
	return b.s.change(ctx, requestID, body)
}

// findBuild looks up a name from a request. For a malformed name, the rejection explains the form.
func findBuild(v fsm.View, name string) (fsm.BuildInfo, *fsm.Rejection) {
	if rej := fsm.CheckBuildName("build", name); rej != nil {
		rej.Message += "; `pawl build list` shows the builds"
		return fsm.BuildInfo{}, rej
	}
	return v.Build(name)
}

// queueWorkers holds the names of the cluster's responsive workers by queue.
type queueWorkers struct {
	names     map[fsm.Queue][]string
	all       []Worker // including unresponsive workers
	unreached []string // the nodes that did not report their workers
}

func (n *Node) queueWorkers(ctx context.Context) (found queueWorkers) {
	if n.deps.Overview == nil {
		return found
	}
	all, unreached := n.deps.Overview.Workers(ctx)
	found = queueWorkers{names: map[fsm.Queue][]string{}, all: all, unreached: unreached}
	for _, w := range all {
		if w.Silent == 0 || w.Polls && w.Silent <= pollerShown {
			for _, q := range w.Queues {
				found.names[q] = append(found.names[q], validText(w.Name))
			}
		}
	}
	return found
}

var buildStatuses = map[fsm.BuildState]apiv1.Build_Status{
	fsm.BuildRegistered: apiv1.Build_REGISTERED, fsm.BuildCanary: apiv1.Build_CANARY, fsm.BuildCurrent: apiv1.Build_CURRENT,
	fsm.BuildDraining: apiv1.Build_DRAINING, fsm.BuildDrained: apiv1.Build_DRAINED,
}

func wireBuild(v fsm.View, b *fsm.BuildInfo, workers queueWorkers) *apiv1.Build {
	m := &apiv1.Build{
		Name: b.Name, Application: b.Application, Status: buildStatuses[b.State], Percent: int32(b.Percent),
		Created: instant(b.Registered), Promoted: instant(b.Promoted), Drained: b.Drained, Previous: b.Previous,
		OpenExecutions: int64(b.Executions), OpenTasks: int64(b.Ready + b.Delayed + b.Leased), Unassigned: int64(b.Unassigned),
		Total: wireOutcomes(b.Total), Recent: wireOutcomes(b.Recent), RecentSince: instant(b.RecentSince),
	}
	if c, ok := v.BuildDeclarations(b.Name); ok {
		m.Functions, m.Steps = declaredNames(c)
	}
	for _, name := range slices.Concat(m.Functions, m.Steps) {
		names := workers.names[fsm.BuildQueue(b.Name, fsm.Queue(name))]
		if len(names) == 0 && b.Waker.Sink == "" { // An idle serverless build needs no worker.
			m.Unserved = append(m.Unserved, name)
		}
		m.Workers = append(m.Workers, names...)
	}
	if isNoBuild(b.Name) {
		m.Workers, m.Unserved = plainWorkers(v, b, workers)
	}
	slices.Sort(m.Workers)
	m.Workers = slices.Compact(m.Workers)
	return m
}

// plainWorkers returns an application's workers without a build. Their declarations are unknown, so a queue counts as
// unserved only if it has ready tasks, or if there is no such worker at all.
func plainWorkers(v fsm.View, b *fsm.BuildInfo, workers queueWorkers) (names, unserved []string) {
	for _, q := range b.Queues {
		names = append(names, workers.names[q]...)
	}
	for _, q := range b.Queues {
		if info, _ := v.Queue(q); len(names) == 0 || info.Ready > 0 && len(workers.names[q]) == 0 {
			unserved = append(unserved, string(q))
		}
	}
	return names, unserved
}

// declaredNames returns the queues of a build's functions and steps, without the build's prefix.
func declaredNames(c *fsm.RegisterBuild) (functions, steps []string) {
	for i := range c.Functions {
		functions = append(functions, def.FunctionQueue(c.Functions[i].Name, c.Functions[i].Version))
	}
	for _, step := range c.Steps {
		steps = append(steps, step.Name)
	}
	return functions, steps
}

func wireOutcomes(o fsm.BuildOutcomes) *apiv1.BuildOutcomes {
	return &apiv1.BuildOutcomes{
		Completed: int64(o.Completed), Failed: int64(o.Failed), Terminated: int64(o.Terminated),
		FailureRate: float64(o.Failed) / float64(max(1, o.Completed+o.Failed)), MeanDurationMillis: int64(o.Duration) / int64(max(1, o.Completed)),
	}
}
