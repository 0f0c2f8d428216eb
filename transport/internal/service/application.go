package service

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

// RegisterApplication records the names of a worker in its named application. Workers repeat it at each reconnect, so
// known names cause no log entry.
func (b *builds) RegisterApplication(ctx context.Context, req *apiv1.RegisterApplicationRequest) (*apiv1.RegisterApplicationResponse, error) {
	c, err := b.applicationCommand(ctx, req)
	if err != nil {
		return nil, wire.ChangeError(b.node.LogInternal(err))
	}
	before, err := b.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	workers := findQueueWorkers(ctx, b.node)
	c.Connected = connectedPrograms(workers, c)
	if c.Prune {
		if rej := fsm.CheckStepMoves(before, c.Name, c); rej != nil {
			return nil, wire.ChangeError(rej)
		}
	}
	out, err := b.node.DryRun(ctx, c)
	if err == nil && !out.Result.Repeated {
		out, err = b.node.Change(ctx, "", c)
	}
	if err != nil {
		return nil, err
	}
	v, err := b.node.ViewAt(ctx, "position", out.Position.String())
	if err != nil {
		return nil, err
	}
	res := &apiv1.RegisterApplicationResponse{Position: wire.Position(v).String(), Warnings: ownerWarnings(v, c)}
	if c.Prune {
		res.Removed = removedBy(before, v, c.Name)
	} else if len(workers.unreached) == 0 {
		res.Warnings = append(res.Warnings, unservedTriggerWarnings(v, workers, c)...)
	}
	return res, nil
}

func (b *builds) applicationCommand(ctx context.Context, req *apiv1.RegisterApplicationRequest) (*fsm.RegisterApplication, error) {
	if n := len(req.Functions) + len(req.Steps); n > fsm.MaxBuildDeclarations {
		return nil, wire.BadField("functions", fmt.Sprintf("an application may declare at most %d functions and steps at once", fsm.MaxBuildDeclarations))
	}
	c := &fsm.RegisterApplication{Name: req.Name, Steps: req.Steps, Shared: req.SharedSteps, Prune: req.Prune}
	for _, f := range req.Functions {
		if !req.Prune { // FunctionService.Register validates the rest, and its errors reach the right declaration.
			f = &apiv1.RegisterFunctionRequest{Name: f.GetName(), Version: f.GetVersion(), Protocol: f.GetProtocol(), Entity: f.GetEntity(), StateFields: f.GetStateFields()}
		}
		register, triggers, err := (&functions{b.node}).registerCommands(ctx, f)
		if err != nil {
			return nil, withFunctionName(f.GetName(), err)
		}
		declared := fsm.BuildFunction{RegisterFunction: *register}
		if triggers != nil {
			declared.Triggers = triggers.Triggers
		}
		c.Functions = append(c.Functions, declared)
	}
	if err := gate.ValidateBody(c); err != nil {
		return nil, err
	}
	return c, b.node.Gate.CheckVersion(ctx, c)
}

// connectedPrograms returns the value of c.Connected.
func connectedPrograms(workers queueWorkers, c *fsm.RegisterApplication) (list []fsm.Program) {
	workers.all = slices.DeleteFunc(slices.Clone(workers.all), func(w node.Worker) bool { return w.IsNamed() })
	names, seen := fsm.RegisteredNames(c), map[uint64]bool{}
	for _, p := range workers.unpinned() {
		declares := func(n fsm.CodeName) bool {
			return slices.ContainsFunc(queuesOf(p), func(queue string) bool { return worker.IsQueueOf(queue, n) })
		}
		if id := p.ID(); !seen[id] && len(list) < fsm.MaxComparedPrograms && slices.ContainsFunc(names, declares) {
			seen[id], list = true, append(list, *p)
		}
	}
	return list
}

// ownerWarnings names the functions of a registration whose starts go to another owner. A step with another owner is
// common, so only "pawl doctor" reports that.
func ownerWarnings(v fsm.View, c *fsm.RegisterApplication) (warnings []string) {
	if current := v.PromotedBuilds(c.Name)[0]; v.HasPinnedBuild(c.Name) {
		return []string{fmt.Sprintf("build %s is current, so this worker gets no new executions; to stop using pinned builds, run `pawl build promote %s/%s`", current, c.Name, fsm.NoBuild)}
	}
	byOwner, cause := map[string][]string{}, "it owns none of its functions, so check the spelling of its name"
	for _, n := range fsm.RegisteredNames(c) {
		switch d, _ := v.Declarers(n); {
		case n.Step:
		case d.Owner == c.Name:
			cause = "that is right for a library function"
		default:
			byOwner[d.Owner] = append(byOwner[d.Owner], n.Name)
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		warnings = append(warnings, fmt.Sprintf("%s receives the starts and triggers of %s, so application %q runs only the calls of its own functions; "+
			"%s; to transfer all names that it declares, run `pawl build promote %[3]s --take`", worker.DescribeOwner(owner), listNames(byOwner[owner]), c.Name, cause))
	}
	if names := byOwner[""]; len(names) > 0 {
		warnings = append(warnings, fmt.Sprintf("the other program also continues all open executions of %s that began without a name, with its own steps and compensations; "+
			"move each one that this program has begun with `pawl execution upgrade ID --build %s`", listNames(names), c.Name))
	}
	return warnings
}

// unservedTriggerWarnings reports the triggers of the application's functions that neither this worker nor a connected one serves.
func unservedTriggerWarnings(v fsm.View, workers queueWorkers, c *fsm.RegisterApplication) (warnings []string) {
	listed := fsm.RegisteredNames(c)
	for _, n := range v.DeclaredBy(c.Name) {
		if d, _ := v.Declarers(n); len(listed) > 0 && !n.Step && d.Owner == c.Name && !slices.Contains(listed, n) {
			if a := worker.UnservedTriggers(v, workers.all, n.Name); a != nil {
				warnings = append(warnings, a.Problem+"; "+a.Remedy)
			}
		}
	}
	return warnings
}

// removedBy describes the names and triggers that an application had before a change, and lacks after it.
func removedBy(before, after fsm.View, app string) (removed []string) {
	inEffect := func(v fsm.View, function string) []string {
		return triggersOf(v, []string{def.FunctionQueue(function, 1)})
	}
	kept := after.DeclaredBy(app)
	for _, n := range before.DeclaredBy(app) {
		if !slices.Contains(kept, n) {
			removed = append(removed, n.Kind()+" "+n.Name)
		}
		for _, name := range inEffect(before, n.Name) {
			if !n.Step && !slices.Contains(inEffect(after, n.Name), name) {
				removed = append(removed, "trigger "+name)
			}
		}
	}
	return removed
}

// changeOwners is Promote for a named application.
func (b *builds) changeOwners(ctx context.Context, req *apiv1.PromoteBuildRequest) (*apiv1.PromoteBuildResponse, error) {
	before, err := b.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	if rej := before.FindApplication(req.Name); rej != nil {
		return nil, wire.ChangeError(rej)
	}
	if req.Percent != nil && *req.Percent != fullShare {
		return nil, wire.ChangeError(wire.BadField("percent", "needs a build with an id, because a named application has no canary"))
	}
	c := &fsm.ChangeApplication{Name: req.Name, Take: req.Take, Release: req.Release}
	if !req.Force {
		if rej := fsm.CheckStepMoves(before, req.Name, c); rej != nil {
			return nil, wire.ChangeError(rej)
		}
	}
	if err := b.keepAdoptedExecutions(ctx, req, before, before.DeclaredBy(req.Name)); err != nil {
		return nil, err
	}
	out, err := b.change(ctx, req.RequestId, req.DryRun, c)
	if err != nil {
		return nil, err
	}
	res := &apiv1.PromoteBuildResponse{Position: out.Position.String(),
		Build: &apiv1.Build{Name: req.Name, Application: req.Name, Status: apiv1.Build_CURRENT, Percent: fullShare}}
	if req.Take {
		res.Warnings = transferWarnings(before, req.Name)
	} else if after, err := b.node.ViewAt(ctx, "position", res.Position); err == nil && !req.DryRun {
		res.Warnings = releaseWarnings(before, after, req.Name)
	}
	return res, nil
}

// keepAdoptedExecutions precedes a transfer of names. It records their owners in the executions that those have adopted,
// which would otherwise follow their functions. Only unnamed workers begin such executions, so no further one can appear.
func (b *builds) keepAdoptedExecutions(ctx context.Context, req *apiv1.PromoteBuildRequest, v fsm.View, names []fsm.CodeName) error {
	if !req.Take || req.DryRun {
		return nil
	}
	taker, _, _ := strings.Cut(req.Name, "/")
	for _, n := range names {
		d, named := v.Declarers(n)
		if n.Step || !named || d.Owner == "" || d.Owner == taker {
			continue
		}
		for ids := range slices.Chunk(v.AdoptedExecutions(n.Name, d.Owner), fsm.MaxBulk) {
			if _, err := b.node.Change(ctx, "", &fsm.ChangeApplication{Name: d.Owner, Keep: ids}); err != nil {
				return err
			}
		}
	}
	return nil
}

// transferWarnings says which names a transfer takes from whom, and which ones stay with a promoted build.
func transferWarnings(v fsm.View, app string) (warnings []string) {
	byOwner, hasFunction := map[string][]string{}, false
	kept, moved := map[string][]string{}, map[string][]string{} // the steps that an owner keeps or loses for earlier executions
	var ofUnnamed []string
	for _, n := range v.DeclaredBy(app) {
		switch d, _ := v.Declarers(n); {
		case d.Owner == app, slices.Contains(d.Shared, app):
		case v.PromotedBuildHas(d.Owner, n):
			warnings = append(warnings, fmt.Sprintf("%s %q stays with application %q, because a promoted build declares it; first promote a build that lacks it", n.Kind(), n.Name, d.Owner))
		default:
			byOwner[d.Owner], hasFunction = append(byOwner[d.Owner], n.Name), hasFunction || !n.Step
			switch {
			case n.Step && d.Has(d.Owner):
				kept[d.Owner] = append(kept[d.Owner], n.Name)
			case n.Step:
				moved[d.Owner] = append(moved[d.Owner], n.Name)
			case d.Owner == "":
				ofUnnamed = append(ofUnnamed, n.Name)
			}
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		warnings = append(warnings, fmt.Sprintf("application %q takes the new work of %s from %s", app, listNames(byOwner[owner]), worker.DescribeOwner(owner)))
		if steps := moved[owner]; len(steps) > 0 {
			warnings = append(warnings, fmt.Sprintf("the retries and compensations of earlier remote calls and JSON tasks of %s also move to %q", listNames(steps), app))
		}
		if len(kept[owner]) > 0 {
			warnings = append(warnings, fmt.Sprintf("the executions that exist now keep calling those steps in application %q, so keep its workers running until they have finished; "+
				"`pawl build delete %[1]s --dry-run` names one that is open", owner),
				fmt.Sprintf("a later execution calls %q even to refund a payment that an earlier execution, a shared child or an entity has made in %q", app, owner))
		}
	}
	if hasFunction {
		warnings = append(warnings, fmt.Sprintf("the functions keep their triggers, settings and input fields until %q registers again, and executions that have begun in another application stay there", app))
	}
	if len(ofUnnamed) > 0 {
		warnings = append(warnings, fmt.Sprintf("the open executions of %s that unnamed workers have begun will run the steps and compensations of %q", listNames(ofUnnamed), app))
	}
	return warnings
}

// releaseWarnings names the deleted triggers, and the released names whose work waits for a transfer.
func releaseWarnings(before, after fsm.View, app string) (warnings []string) {
	for _, n := range before.DeclaredBy(app) {
		if d, _ := after.Declarers(n); d.Owner == app && !d.Has(app) {
			warnings = append(warnings, fmt.Sprintf("application %q still owns %s %q, so its outside calls wait once no worker of that application serves it; to transfer it, run `pawl build promote %s --take`",
				app, n.Kind(), n.Name, slices.Concat(d.Private, d.Shared)[0]))
		}
	}
	if removed := removedBy(before, after, app); len(removed) > 0 {
		warnings = append(warnings, fmt.Sprintf("removed %s; a worker that still declares a name adds it again", listNames(removed)))
	}
	return warnings
}

// deleteApplication is Delete for a named application.
func (b *builds) deleteApplication(ctx context.Context, req *apiv1.DeleteBuildRequest) (*apiv1.DeleteBuildResponse, error) {
	v, err := b.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	if rej := v.FindApplication(req.Name); rej != nil {
		return nil, wire.ChangeError(rej)
	}
	c := &fsm.ChangeApplication{Name: req.Name, Delete: true}
	if rej := fsm.CheckStepMoves(v, req.Name, c); rej != nil {
		return nil, wire.ChangeError(rej)
	}
	if names := wireApplication(v, req.Name, findQueueWorkers(ctx, b.node)).Workers; len(names) > 0 {
		return nil, wire.ChangeError(&fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf("application %q has workers, such as %q; stop them first", req.Name, names[0])})
	}
	if rej := v.CheckApplicationDeletion(req.Name); rej != nil {
		return nil, wire.ChangeError(rej)
	}
	out, err := b.change(ctx, req.RequestId, req.DryRun, c)
	if err != nil {
		return nil, err
	}
	return &apiv1.DeleteBuildResponse{Position: out.Position.String()}, nil
}

// listApplications returns the named applications that no pinned build has replaced, or only one of them if its name is given.
func (b *builds) listApplications(ctx context.Context, v fsm.View, only string) (list []*apiv1.NamedApplication) {
	names := slices.DeleteFunc(v.NamedApplications(), func(name string) bool { return only != "" && name != only || v.HasPinnedBuild(name) })
	if len(names) == 0 {
		return nil
	}
	workers := findQueueWorkers(ctx, b.node)
	for _, name := range names {
		list = append(list, wireApplication(v, name, workers))
	}
	return list
}

func wireApplication(v fsm.View, app string, workers queueWorkers) *apiv1.NamedApplication {
	m, own := &apiv1.NamedApplication{Name: app}, worker.OfApplication(workers.all, app)
	for _, w := range own {
		m.Workers = append(m.Workers, wire.ValidText(w.Name))
	}
	m.Workers = sortedSet(m.Workers)
	for _, n := range v.DeclaredBy(app) {
		d, _ := v.Declarers(n)
		m.Names = append(m.Names, &apiv1.DeclaredName{Kind: n.Kind(), Name: wire.ValidText(n.Name), Owner: d.Owner, Shared: slices.Contains(d.Shared, app), Served: worker.Serves(own, n)})
	}
	return m
}
