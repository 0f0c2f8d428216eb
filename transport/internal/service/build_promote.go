package service

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	fullShare = 100
	// maxListedNames keeps the messages about a large build readable.
	maxListedNames = 5
)

// Promote changes a build's share of new executions.
func (b *builds) Promote(ctx context.Context, req *apiv1.PromoteBuildRequest) (*apiv1.PromoteBuildResponse, error) {
	if fsm.IsApplicationName(req.Name) {
		return b.changeOwners(ctx, req)
	}
	c := &fsm.PromoteBuild{Build: req.Name, Percent: fullShare, Take: req.Take, Release: req.Release}
	if req.Percent != nil {
		if *req.Percent < 0 || *req.Percent > fullShare {
			return nil, wire.ChangeError(wire.BadField("percent", "must be from 0 to 100"))
		}
		c.Percent = uint32(*req.Percent)
	}
	checksWorkers := !req.Force && !req.SkipWorkerCheck
	if checksWorkers { // A probe can take seconds, so the other checks read State after it.
		if err := b.checkPromotedEndpoint(ctx, c, req.DryRun); err != nil {
			return nil, err
		}
	}
	before, err := b.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	info, rej := findBuild(before, req.Name)
	if rej != nil {
		return nil, wire.ChangeError(rej)
	}
	workers := findQueueWorkers(ctx, b.node)
	res := &apiv1.PromoteBuildResponse{Build: wireBuild(before, &info, workers)}
	lacksWorkers := len(res.Build.Unserved) > 0 || isNoBuild(req.Name) && len(res.Build.Workers) == 0
	// A request that does not raise the share needs no check. It may be the repeat of one that was applied.
	if checksWorkers && int(c.Percent) > info.Percent && lacksWorkers {
		return nil, wire.ChangeError(missingWorkers(res.Build, c, workers.unreached))
	}
	if c.Take && !req.Force {
		if rej := fsm.CheckStepMoves(before, res.Build.Application, c); rej != nil {
			return nil, wire.ChangeError(rej)
		}
	}
	if c.Percent > 0 && !isNoBuild(c.Build) {
		conflicts, rej := comparePrograms(before, res.Build, workers, c)
		if rej == nil {
			res.Warnings, rej = checkRemovals(before, workers, c, req.Force || info.State == fsm.BuildCurrent) // Ending a canary is never refused.
		}
		if rej != nil {
			return nil, wire.ChangeError(rej)
		}
		res.Warnings = append(res.Warnings, conflicts...)
	}
	res.Warnings = append(canaryWarnings(before, res.Build, c.Percent), res.Warnings...)
	res.Warnings = slices.Concat(res.Warnings, migrationWarnings(before, c), rollbackWarnings(before, c))
	if code, ok := before.BuildDeclarations(req.Name); ok {
		if err := b.keepAdoptedExecutions(ctx, req, before, fsm.RegisteredNames(&fsm.RegisterApplication{Functions: code.Functions})); err != nil {
			return nil, err
		}
	}
	out, err := b.change(ctx, req.RequestId, req.DryRun, c)
	if err != nil {
		return nil, err
	}
	res.Position = out.Position.String()
	// The promotion is committed even if this node cannot read its result in time.
	if after, err := b.node.ViewAt(ctx, "position", res.Position); err == nil && !req.DryRun {
		describePromotion(res, before, after, workers)
	}
	return res, nil
}

func missingWorkers(b *apiv1.Build, c *fsm.PromoteBuild, unreached []string) *fsm.Rejection {
	problem, setting, command := "has no worker", "with PAWL_BUILD="+b.Name, promoteCommandLine(c)
	if len(b.Workers) > 0 {
		problem += " for " + listNames(b.Unserved)
	}
	if len(unreached) > 0 {
		problem += " on the nodes that responded"
	}
	if isNoBuild(b.Name) {
		setting = "without PAWL_BUILD"
	}
	return &fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf(
		"build %s %s, so its executions would wait; start a worker %s and try again; if its workers scale to zero, run `%s --skip-worker-check`", b.Name, problem, setting, command)}
}

func promoteCommandLine(c *fsm.PromoteBuild) string {
	command := "pawl build promote " + c.Build
	if c.Percent < fullShare {
		command += fmt.Sprintf(" --percent %d", c.Percent)
	}
	if c.Take {
		command += " --take"
	}
	return command
}

// isNoBuild reports whether a name stands for an application's workers without a build.
func isNoBuild(name string) bool { return strings.HasSuffix(name, "/"+fsm.NoBuild) }

// describePromotion adds the effects of a committed promotion to its response.
func describePromotion(res *apiv1.PromoteBuildResponse, before, after fsm.View, workers queueWorkers) {
	for _, b := range after.Builds(res.Build.Application) {
		if b.Name == res.Build.Name {
			res.Build = wireBuild(after, &b, workers)
		}
		unused := isNoBuild(b.Name) && !b.Served && b.Executions == 0 // The application has always used builds.
		if old, _ := before.Build(b.Name); old.Percent > 0 && b.Percent == 0 && !unused {
			res.Replaced = append(res.Replaced, b.Name)
		}
	}
	c, ok := after.BuildDeclarations(res.Build.Name)
	if !ok || res.Build.Status != apiv1.Build_CURRENT {
		return
	}
	for i := range c.Functions {
		for _, t := range after.Triggers(c.Functions[i].Name) {
			warning := triggerWarning(c.Functions[i].Name, t)
			if gone := t.Removed && t.State == fsm.TriggerDeleted; !gone && warning != "" && !slices.Contains(res.Warnings, warning) {
				res.Warnings = append(res.Warnings, warning)
			}
		}
	}
}

func listNames(names []string) string {
	if len(names) <= maxListedNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
}

// addBlockers sets the blockers of the replaced builds of one application. A build with blockers is not drained.
func addBlockers(v fsm.View, workers queueWorkers, list ...*apiv1.Build) {
	app := list[0].Application
	q, removed := fsm.BlockerQuery{Next: v.PromotedBuilds(app)}, map[*apiv1.Build][]string{}
	for _, b := range list {
		switch {
		case b.Percent > 0, b.Status == apiv1.Build_REGISTERED, isNoBuild(q.Next[0]):
		case isNoBuild(b.Name):
			removed[b], q.Unpinned = v.OmittedQueues(app), true
			for _, w := range workers.unpinned() {
				if v.ProgramBelongsTo(w, app) {
					removed[b] = append(removed[b], queuesOf(w)...)
				}
			}
		default:
			removed[b] = removedQueues(v, b.Name, q.Next[0])
		}
		q.Queues = append(q.Queues, removed[b]...)
	}
	found := findBlockers(v, workers, q)
	for b, queues := range removed {
		for _, name := range sortedSet(queues) {
			if text := found[name]; text != "" {
				b.Blockers, b.Drained, b.Status = append(b.Blockers, wire.ValidText(text)), false, apiv1.Build_DRAINING
			}
		}
	}
}

// checkDeletion refuses to delete a build that has blockers. The state machine checks all other conditions.
func (b *builds) checkDeletion(ctx context.Context, name string) error {
	v, err := b.node.View(ctx, nil)
	if err != nil {
		return err
	}
	info, _ := findBuild(v, name)
	if !info.Drained || isNoBuild(name) {
		return nil
	}
	workers := findQueueWorkers(ctx, b.node)
	m := wireBuild(v, &info, workers)
	if addBlockers(v, workers, m); len(m.Blockers) == 0 {
		return nil
	}
	return wire.ChangeError(&fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf(
		"build %s has code that is still in use: %s; promote a build that declares that code, or cancel or change the work", name, listNames(m.Blockers))})
}

// findBlockers is View.Blockers without the queues that have moved to another program without a build.
func findBlockers(v fsm.View, workers queueWorkers, q fsm.BlockerQuery) map[string]string {
	app, served := fsm.ApplicationOf(q.Next[0]), map[string]bool{}
	stopped := slices.DeleteFunc(recordedPrograms(v), func(p *fsm.Program) bool { return v.ProgramBelongsTo(p, app) })
	for _, w := range slices.Concat(workers.unpinned(), stopped) {
		replaced := slices.ContainsFunc(w.Functions, func(name string) bool { return v.QueueOwner(name) != "" })
		if !replaced && (!q.Unpinned || !v.ProgramBelongsTo(w, app)) {
			for _, name := range queuesOf(w) {
				served[name] = true
			}
		}
	}
	q.Queues = slices.DeleteFunc(sortedSet(q.Queues), func(name string) bool { return served[name] })
	return v.Blockers(q)
}

// removedQueues returns the functions and steps that the build old declares, and the build next does not.
func removedQueues(v fsm.View, old, next string) []string {
	before, _ := v.BuildDeclarations(old)
	after, _ := v.BuildDeclarations(next)
	kept := sortedSet(slices.Concat(gate.DeclaredNames(after)))
	return slices.DeleteFunc(slices.Concat(gate.DeclaredNames(before)), func(name string) bool {
		_, found := slices.BinarySearch(kept, name)
		return found
	})
}

// checkRemovals rejects a full promotion that would leave work without code. It only warns about a canary, a forced
// promotion, and names that workers without a build continue to serve.
func checkRemovals(v fsm.View, workers queueWorkers, c *fsm.PromoteBuild, force bool) (warnings []string, _ *fsm.Rejection) {
	describe := func(found map[string]string) string {
		return wire.ValidText(listNames(slices.Sorted(maps.Values(found))))
	}
	q := fsm.BlockerQuery{Next: []string{c.Build}}
	for _, old := range v.PromotedBuilds(fsm.ApplicationOf(c.Build)) {
		removed := removedQueues(v, old, c.Build)
		if len(removed) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s does not declare %s, unlike %s; if that is not intended, check that all its workers have started",
				c.Build, listNames(removed), old))
		}
		q.Queues = append(q.Queues, removed...)
	}
	if found := findBlockers(v, workers, q); len(found) > 0 {
		problem := fmt.Sprintf("%s removes code that is still in use: %s", c.Build, describe(found))
		if !force && c.Percent == fullShare {
			return nil, &fsm.Rejection{Code: fsm.Conflict, Message: problem + "; keep that code until the work has finished or changed, " +
				"or add --force to let the work wait for a build that declares it"}
		}
		warnings = append(warnings, problem)
	}
	warnings = append(warnings, removedMethodWarnings(v, c.Build, q.Queues)...)
	if found := v.Blockers(fsm.BlockerQuery{Next: q.Next, Queues: c.Omitted, Unpinned: true}); len(found) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s lacks code of the workers without a build, so keep them running: %s", c.Build, describe(found)))
	}
	return warnings, nil
}

// removedMethodWarnings names the builds whose open executions may call a removed entity method later.
func removedMethodWarnings(v fsm.View, next string, removed []string) (warnings []string) {
	for _, b := range v.Builds(fsm.ApplicationOf(next)) {
		c, _ := v.BuildDeclarations(b.Name)
		queues, _ := gate.DeclaredNames(c)
		var methods []string
		for i, name := range queues {
			if b.Executions > 0 && c.Functions[i].Entity != "" && slices.Contains(removed, name) {
				methods = append(methods, name)
			}
		}
		if len(methods) > 0 {
			warnings = append(warnings, fmt.Sprintf("the open executions of %s may still call %s, and such a call blocks its entity; "+
				"list them with `pawl execution list 'build = %[1]q'`", b.Name, listNames(methods)))
		}
	}
	return warnings
}
