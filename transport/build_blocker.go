package transport

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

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
				if w.belongsTo(v, app) {
					removed[b] = append(removed[b], w.queues()...)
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
				b.Blockers, b.Drained, b.Status = append(b.Blockers, validText(text)), false, apiv1.Build_DRAINING
			}
		}
	}
}

// checkDeletion refuses to delete a build that has blockers. The state machine checks all other conditions.
func (b *builds) checkDeletion(ctx context.Context, name string) error {
	v, err := b.s.view(ctx, nil)
	if err != nil {
		return err
	}
	info, _ := findBuild(v, name)
	if !info.Drained || isNoBuild(name) {
		return nil
	}
	workers := b.s.queueWorkers(ctx)
	m := wireBuild(v, &info, workers)
	if addBlockers(v, workers, m); len(m.Blockers) == 0 {
		return nil
	}
	return changeError(&fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf(
		"build %s has code that is still in use: %s; promote a build that declares that code, or cancel or change the work", name, listNames(m.Blockers))})
}

// findBlockers is View.Blockers without the queues that have moved to another program without a build.
func findBlockers(v fsm.View, workers queueWorkers, q fsm.BlockerQuery) map[string]string {
	app, served := fsm.ApplicationOf(q.Next[0]), map[string]bool{}
	for _, w := range workers.unpinned() {
		replaced := slices.ContainsFunc(w.functions, func(name string) bool { return v.QueueOwner(name) != "" })
		if !replaced && (!q.Unpinned || !w.belongsTo(v, app)) {
			for _, name := range w.queues() {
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
	kept := sortedSet(slices.Concat(declaredNames(after)))
	return slices.DeleteFunc(slices.Concat(declaredNames(before)), func(name string) bool {
		_, found := slices.BinarySearch(kept, name)
		return found
	})
}

// checkRemovals rejects a full promotion that would leave work without code. It only warns about a canary, a forced
// promotion, and names that workers without a build continue to serve.
func checkRemovals(v fsm.View, workers queueWorkers, c *fsm.PromoteBuild, force bool) (warnings []string, _ *fsm.Rejection) {
	describe := func(found map[string]string) string { return validText(listNames(slices.Sorted(maps.Values(found)))) }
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
		queues, _ := declaredNames(c)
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
