package transport

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	fullShare = 100
	// maxListedNames keeps the messages about a large build readable.
	maxListedNames = 5
)

// Promote changes a build's share of new executions.
func (b *builds) Promote(ctx context.Context, req *apiv1.PromoteBuildRequest) (*apiv1.PromoteBuildResponse, error) {
	c := &fsm.PromoteBuild{Build: req.Name, Percent: fullShare, Take: req.Take}
	if req.Percent != nil {
		if *req.Percent < 0 || *req.Percent > fullShare {
			return nil, changeError(badField("percent", "must be from 0 to 100"))
		}
		c.Percent = uint32(*req.Percent)
	}
	if !req.Force { // A probe can take seconds, so the other checks read State after it.
		if err := b.checkPromotedEndpoint(ctx, c, req.DryRun); err != nil {
			return nil, err
		}
	}
	before, err := b.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	info, rej := findBuild(before, req.Name)
	if rej != nil {
		return nil, changeError(rej)
	}
	workers := b.s.queueWorkers(ctx)
	res := &apiv1.PromoteBuildResponse{Build: wireBuild(before, &info, workers)}
	lacksWorkers := len(res.Build.Unserved) > 0 || isNoBuild(req.Name) && len(res.Build.Workers) == 0
	// A request that does not raise the share needs no check. It may be the repeat of one that was applied.
	if !req.Force && int(c.Percent) > info.Percent && lacksWorkers {
		return nil, changeError(missingWorkers(res.Build, c, workers.unreached))
	}
	if c.Percent > 0 && !isNoBuild(c.Build) {
		if rej = comparePrograms(before, res.Build, workers, c); rej == nil {
			res.Warnings, rej = checkRemovals(before, workers, c, req.Force || info.State == fsm.BuildCurrent) // Ending a canary is never refused.
		}
		if rej != nil {
			return nil, changeError(rej)
		}
		res.Warnings = append(res.Warnings, foreignStepWarnings(before, c)...)
	}
	out, err := b.change(ctx, req.RequestId, req.DryRun, c)
	if err != nil {
		return nil, err
	}
	res.Position = out.Position.String()
	// The promotion is committed even if this node cannot read its result in time.
	if after, err := b.s.viewAt(ctx, "position", res.Position); err == nil && !req.DryRun {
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
		"build %s %s, so its executions would wait; start a worker %s and try again, or run `%s --force`", b.Name, problem, setting, command)}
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
