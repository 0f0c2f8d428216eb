package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

// builds serves BuildService.
type builds struct{ node *node.Node }

// List returns the builds of one application, or of all.
func (b *builds) List(ctx context.Context, req *apiv1.ListBuildsRequest) (*apiv1.ListBuildsResponse, error) {
	v, err := b.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	res, all := &apiv1.ListBuildsResponse{Position: wire.Position(v).String()}, v.Builds(req.Application)
	if res.Applications = b.listApplications(ctx, v, req.Application); len(all) == 0 {
		return res, nil
	}
	slices.SortStableFunc(all, func(x, y fsm.BuildInfo) int {
		return cmp.Or(strings.Compare(x.Application, y.Application), cmp.Compare(y.Registered, x.Registered))
	})
	workers, wakerOf := findQueueWorkers(ctx, b.node), wakerLookup(ctx, b.node, v)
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
	v, err := b.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, rej := findBuild(v, req.Name)
	if rej != nil {
		return nil, wire.ReadError(rej)
	}
	workers := findQueueWorkers(ctx, b.node)
	m := wireBuild(v, &info, workers)
	addBlockers(v, workers, m)
	m.Waker = wakerLookup(ctx, b.node, v)(info)
	return &apiv1.GetBuildResponse{Build: m, Position: wire.Position(v).String()}, nil
}

// Delete deletes a build.
func (b *builds) Delete(ctx context.Context, req *apiv1.DeleteBuildRequest) (*apiv1.DeleteBuildResponse, error) {
	if fsm.IsApplicationName(req.Name) {
		return b.deleteApplication(ctx, req)
	}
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
		return b.node.DryRun(ctx, body)
	}
	return b.node.Change(ctx, requestID, body)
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
	all       []node.Worker // including unresponsive workers
	unreached []string      // the nodes that did not report their workers
	// applications has the names of the workers' named applications.
	applications map[fsm.CallerID]string
}

func findQueueWorkers(ctx context.Context, n *node.Node) (found queueWorkers) {
	if n.Deps.Overview == nil {
		return found
	}
	all, unreached := n.Workers(ctx)
	found = queueWorkers{names: map[fsm.Queue][]string{}, all: all, unreached: unreached, applications: map[fsm.CallerID]string{}}
	v, _ := n.Gate.Stale(ctx)
	for _, w := range all {
		if w.IsNamed() {
			found.applications[fsm.ApplicationAmong(w.Functions)] = v.ApplicationAmong(w.Functions)
		}
		if w.Silent == 0 || w.Polls && w.Silent <= worker.PollerShown {
			for _, q := range w.Queues {
				found.names[q] = append(found.names[q], wire.ValidText(w.Name))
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
		Created: wire.Timestamp(b.Registered), Promoted: wire.Timestamp(b.Promoted), Drained: b.Drained, Previous: b.Previous,
		OpenExecutions: int64(b.Executions), OpenTasks: int64(b.Ready + b.Delayed + b.Leased), Unassigned: int64(b.Unassigned),
		RecentSince: wire.Timestamp(b.RecentSince),
	}
	addHealth(v, b, m)
	for _, text := range b.Migrated {
		m.Blockers = append(m.Blockers, wire.ValidText(text))
	}
	if c, ok := v.BuildDeclarations(b.Name); ok {
		m.Functions, m.Steps = gate.DeclaredNames(c)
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
	foreign := map[string]bool{} // the workers of other named applications
	for _, w := range workers.all {
		if app := workers.applications[fsm.ApplicationAmong(w.Functions)]; app != "" && app != b.Application {
			foreign[wire.ValidText(w.Name)] = true
		}
	}
	serving := func(q fsm.Queue) []string {
		return slices.DeleteFunc(slices.Clone(workers.names[q]), func(name string) bool { return foreign[name] })
	}
	for _, q := range b.Queues {
		names = append(names, serving(q)...)
	}
	for _, q := range b.Queues {
		if info, _ := v.Queue(q); len(names) == 0 || info.Ready > 0 && len(workers.names[q]) == 0 {
			unserved = append(unserved, string(q))
		}
	}
	return names, unserved
}

// defaultReplaySeconds allows for the cold start of a serverless worker, and for a long history.
const defaultReplaySeconds = 30

// ListExecutions returns a page of the open executions that need a build.
func (b *builds) ListExecutions(ctx context.Context, req *apiv1.ListBuildExecutionsRequest) (*apiv1.ListBuildExecutionsResponse, error) {
	v, err := b.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	var after fsm.ExecID
	if req.After != "" {
		if after, err = wire.ParseExecID("after", req.After); err != nil {
			return nil, wire.ReadError(err)
		}
	}
	if _, rej := v.Build(req.Name); rej != nil {
		return nil, wire.ReadError(rej)
	}
	res := &apiv1.ListBuildExecutionsResponse{}
	for id := range v.BuildExecutions(req.Name, after) {
		res.Executions = append(res.Executions, drainItem(v, id, req.Name))
		if len(res.Executions) == fsm.MaxBulk {
			res.Next = id.String()
			break
		}
	}
	return res, nil
}

func drainItem(v fsm.View, id fsm.ExecID, build string) *apiv1.DrainItem {
	definition, parent := v.DrainSubject(id, build)
	item := &apiv1.DrainItem{ExecutionId: id.String(), Definition: wire.ValidText(definition)}
	if !parent.IsZero() {
		item.ParentId = parent.String()
	}
	return item
}

// Replay checks whether an execution can move to the target build. It does not change the execution.
func (b *builds) Replay(ctx context.Context, req *apiv1.ReplayOnBuildRequest) (*apiv1.ReplayOnBuildResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if id.Namespace() != gate.NamespaceOf(ctx) {
		return nil, wire.ChangeError(wire.NotFound("execution", req.ExecutionId))
	}
	start := &fsm.StartReplay{Exec: id, Build: req.Target, Seconds: cmp.Or(req.TimeoutSeconds, defaultReplaySeconds)}
	if err := gate.ValidateBody(start); err != nil {
		return nil, wire.ChangeError(err)
	}
	v, err := b.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	if rej := v.CheckDrainTarget(req.Target); rej != nil {
		return nil, wire.ChangeError(rej)
	}
	check := v.CheckDrain(id, req.Target)
	item := drainItem(v, id, req.Target)
	item.Status = apiv1.DrainItem_MOVABLE
	switch {
	case check.Active:
		item.Status, item.Reason = apiv1.DrainItem_ACTIVE, "the execution is running"
	case check.Rejection != nil:
		item.Status, item.Reason = apiv1.DrainItem_REFUSED, check.Rejection.Message
	case check.NeedsReplay:
		if err = b.replay(ctx, start, check.Digest, item); err != nil {
			return nil, wire.ChangeError(b.node.LogInternal(err))
		}
	}
	if item.Status == apiv1.DrainItem_MOVABLE {
		if problem := separatedStep(ctx, b.node, v, id, req.Target); problem != "" {
			item.Status, item.Reason = apiv1.DrainItem_REFUSED, problem
		}
	}
	if item.Status == apiv1.DrainItem_MOVABLE {
		item.Digest = check.Digest
	}
	item.Reason = wire.ValidText(wire.Truncate(strings.TrimPrefix(item.Reason, fsm.MoveRefusal(id)), fsm.MaxReason))
	return &apiv1.ReplayOnBuildResponse{Item: item}, nil
}

// replay runs a replay job, and stores its result in item. The result is valid only if the execution still has the digest afterwards.
func (b *builds) replay(ctx context.Context, start *fsm.StartReplay, digest string, item *apiv1.DrainItem) error {
	item.Status, item.Reason = apiv1.DrainItem_ACTIVE, "the execution changed during the replay"
	out, err := b.node.Propose(ctx, node.ByConnect, gate.Proposal{Body: start})
	if err != nil || out.Result.Ignored {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, time.Duration(start.Seconds)*time.Second)
	defer cancel()
	job, at, err := b.node.Ended(wait, out.Result.Exec)
	if err != nil && wire.Describe(err).Code != fsm.NotFound { // A node that lags can miss the job.
		return err
	}
	v, err := b.node.Waiters.ViewAt(ctx, max(at.Index, out.Position.Index))
	var result struct{ Difference *string }
	switch {
	case err != nil:
		return err
	case b.node.IsDraining():
		return wire.ErrDraining
	case v.CheckDrain(start.Exec, start.Build).Digest != digest: // The item stays active.
	case job.Status == fsm.Failed:
		item.Status, item.Reason = apiv1.DrainItem_UNCHECKED, "the replay failed: "+v.ReplayFailure(job.ID)
	case job.Status != fsm.Completed, json.Unmarshal(job.Output, &result) != nil, result.Difference == nil:
		item.Status, item.Reason = apiv1.DrainItem_UNCHECKED, fmt.Sprintf("no worker finished the replay within %ds", start.Seconds)
		item.NotStarted = v.ReplayWasNotLeased(out.Result.Exec)
	case *result.Difference != "":
		item.Status, item.Reason = apiv1.DrainItem_DIFFERENT, *result.Difference
	default:
		item.Status, item.Reason = apiv1.DrainItem_MOVABLE, ""
	}
	return nil
}

// BuildMetrics omits drained builds and abandoned applications, so that the number of series does not grow with each
// deployment.
func BuildMetrics(ctx context.Context, n *node.Node) (all []meter.Sample) {
	ctx, cancel := context.WithTimeout(ctx, workerLookupTime)
	defer cancel()
	v, _ := n.Gate.Stale(ctx)
	for own := range v.EachNamespace() {
		all = append(all, meter.InNamespace(own.NamespaceInfo().Name, buildMetrics(gate.OnOwnAuthority(ctx, own.Namespace()), n, own))...)
	}
	return all
}

func buildMetrics(ctx context.Context, n *node.Node, v fsm.View) (all []meter.Sample) {
	usage := n.Present(v).BuildUsage()
	if len(usage) == 0 {
		return nil
	}
	workers := findQueueWorkers(ctx, n)
	abandoned := abandonedApplications(usage, workers)
	all = buildUsageMetrics(usage, abandoned)
	active := slices.DeleteFunc(v.Builds(""), func(b fsm.BuildInfo) bool { return b.Drained || abandoned[b.Application] })
	for i := range active {
		b := wireBuild(v, &active[i], workers)
		all = append(all,
			meter.BuildShare.Is(float64(b.Percent), b.Name),
			meter.BuildExecutions.Is(float64(b.OpenExecutions), b.Name),
			meter.BuildStalled.Is(float64(b.Total.Stalled), b.Name),
			meter.BuildParked.Is(float64(b.Total.Parked), b.Name),
			meter.BuildTasks.Is(float64(b.OpenTasks), b.Name),
			meter.BuildWorkers.Is(float64(len(b.Workers)), b.Name),
			meter.BuildUnserved.Is(float64(len(b.Unserved)), b.Name),
			meter.BuildFinished.Is(float64(b.Total.Completed), b.Name, fsm.Completed.String()),
			meter.BuildFinished.Is(float64(b.Total.Failed), b.Name, fsm.Failed.String()))
	}
	return all
}
