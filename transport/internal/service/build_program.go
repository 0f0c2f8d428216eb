package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

// A worker without a build does not name its application. This file compares the programs that State has recorded with a
// build, so that a promotion does not take the work of another program, whether or not that program is running.

func queuesOf(p *fsm.Program) []string { return slices.Concat(p.Functions, p.Steps) }

// unpinned returns the programs of the connected workers without a build or a domain, sorted by the worker's name.
func (found queueWorkers) unpinned() []*fsm.Program {
	var streams []fsm.Program
	for _, stream := range found.all {
		p := fsm.Program{Worker: wire.ValidText(stream.Name), Application: found.applications[fsm.ApplicationAmong(stream.Functions)]}
		for _, q := range stream.Queues {
			switch {
			case strings.ContainsAny(string(q), ":$") || stream.Polls && stream.Silent > worker.PollerShown:
			case len(stream.Functions) > 0 && q.HasFunctionVersion():
				p.Functions = append(p.Functions, string(q))
			default:
				p.Steps = append(p.Steps, string(q))
			}
		}
		streams = append(streams, p)
	}
	return mergeByWorker(streams, func(*fsm.Program) string { return "" })
}

// recordedPrograms returns the programs in State. The streams and polls of one worker count as one program.
func recordedPrograms(v fsm.View) []*fsm.Program {
	return mergeByWorker(v.Programs(), func(p *fsm.Program) string { return strings.Join(p.Functions, ",") })
}

// mergeByWorker merges the programs that have the same worker and the same group, and sorts them by the worker's name.
func mergeByWorker(programs []fsm.Program, group func(*fsm.Program) string) (merged []*fsm.Program) {
	byKey := map[string]*fsm.Program{}
	for _, p := range programs {
		key := p.Worker + "\x00" + group(&p)
		if byKey[key] == nil && len(p.Functions)+len(p.Steps) > 0 {
			byKey[key] = &fsm.Program{Worker: p.Worker, Application: p.Application}
		}
		if m := byKey[key]; m != nil {
			m.Functions, m.Steps = append(m.Functions, p.Functions...), append(m.Steps, p.Steps...)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		m := byKey[key]
		m.Functions, m.Steps = sortedSet(m.Functions), sortedSet(m.Steps)
		merged = append(merged, m)
	}
	return merged
}

// comparePrograms sets c.Foreign and c.Omitted. It rejects a promotion that needs --take. It also reads the connected
// workers, because their records may not be committed yet, and State has none during an upgrade.
func comparePrograms(v fsm.View, b *apiv1.Build, workers queueWorkers, c *fsm.PromoteBuild) (warnings []string, _ *fsm.Rejection) {
	isFirst, connected := isNoBuild(v.PromotedBuilds(b.Application)[0]), workers.unpinned()
	hasStepWorker := len(b.Functions) == 0 || slices.ContainsFunc(workers.all, func(w node.Worker) bool {
		return len(w.Functions) == 0 && slices.Contains(b.Workers, w.Name)
	})
	isUnowned := func(q string) bool { return v.QueueOwner(q) == "" }
	var added []string // the names that the build takes from a program which the application has partly adopted
	for i, p := range slices.Concat(connected, recordedPrograms(v)) {
		if p.Application != "" && p.Application != b.Application || v.HasBeenNamed(p) { // State knows which names it owns.
			continue
		}
		common, others := partition(p.Functions, func(q string) bool { return declaresFunction(b, q) })
		steps, otherSteps := partition(p.Steps, func(q string) bool { return slices.Contains(b.Steps, q) })
		if len(p.Functions) == 0 && (hasStepWorker || c.Take) {
			common, others = steps, otherSteps
		}
		taken, _ := partition(common, isUnowned)
		switch {
		case v.ProgramBelongsTo(p, b.Application):
			if names, _ := partition(slices.Concat(common, steps), isUnowned); !c.Take && p.Application == "" && slices.ContainsFunc(others, isUnowned) {
				added = append(added, names...)
			}
		case len(common) == 0:
			c.Foreign = append(c.Foreign, steps...)
			continue
		case len(taken) > 0 && !c.Take && (len(others) > 0 || !isFirst):
			return nil, needsTake(b, p, taken, others)
		case len(taken) > 0 && !c.Take && len(warnings) == 0:
			warnings = append(warnings, fmt.Sprintf("application %q replaces the workers without a build that serve %s, such as %q; "+
				"if they are another program, run `pawl build promote %[1]s/%[4]s`, and rename these names in the build", b.Application, listNames(taken), p.Worker, fsm.NoBuild))
			warnings = append(warnings, deletedTriggerWarnings(v, b.Name, taken)...)
		}
		if isFirst || i < len(connected) { // After the first promotion, the stopped workers are those that the builds have replaced.
			omitted, _ := partition(queuesOf(p), func(q string) bool { return !declaresQueue(b, q) })
			c.Omitted = append(c.Omitted, omitted...)
		}
	}
	c.Foreign, c.Omitted = sortedSet(c.Foreign), sortedSet(c.Omitted)
	if added, _ = partition(sortedSet(added), func(q string) bool { return !slices.Contains(c.Foreign, q) }); len(added) > 0 {
		warnings = append(warnings, fmt.Sprintf("application %q takes %s from workers without a build that also have other code; "+
			"if they are another program, rename these names in the build", b.Application, listNames(added)))
	}
	return slices.Concat(warnings, takeWarnings(v, b, c), conflictWarnings(v, c)), nil
}

func needsTake(b *apiv1.Build, p *fsm.Program, taken, others []string) *fsm.Rejection {
	evidence := ""
	if len(others) > 0 {
		evidence = fmt.Sprintf(" (it also serves %s, unlike %s)", listNames(others), b.Name)
	}
	return &fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf("worker %q serves %s without a build, and may belong to another program than application %q%s; "+
		"a stopped worker keeps its names, so use other names, or add --take to `pawl build promote %s` to receive the new work for all names that the build declares",
		p.Worker, listNames(taken), b.Application, evidence, b.Name)}
}

// namedOwnerOf returns the named application that owns the step or the function of a queue, or "".
func namedOwnerOf(v fsm.View, queue string) string {
	d, named := v.Declarers(fsm.CodeName{Name: queue, Step: true})
	if function, _, ok := def.ParseFunctionQueue(queue); ok && !named {
		d, _ = v.Declarers(fsm.CodeName{Name: function})
	}
	return d.Owner
}

// takeWarnings lists the functions and steps that --take transfers from another application or program.
func takeWarnings(v fsm.View, b *apiv1.Build, c *fsm.PromoteBuild) (warnings []string) {
	if !c.Take {
		return nil
	}
	programs, taken := recordedPrograms(v), map[string][]string{}
	for _, name := range slices.Concat(b.Functions, b.Steps) {
		i := slices.IndexFunc(programs, func(p *fsm.Program) bool { return p.Application == "" && slices.Contains(queuesOf(p), name) })
		switch owner := cmp.Or(v.QueueOwner(name), namedOwnerOf(v, name)); {
		case owner == b.Application:
		case owner != "":
			owner = fmt.Sprintf("application %q", owner)
			taken[owner] = append(taken[owner], name)
		case i >= 0:
			owner = fmt.Sprintf("the workers without a build (such as %q)", programs[i].Worker)
			taken[owner] = append(taken[owner], name)
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(taken)) {
		if c.Percent < fullShare {
			warnings = append(warnings, canaryTakeWarning(v, b, owner, taken[owner]))
			continue
		}
		warnings = append(warnings, fmt.Sprintf("--take transfers %s from %s, so their callers will run the code of %s; "+
			"that can include an open execution's later refund of an earlier payment", listNames(taken[owner]), owner, b.Name))
		if triggers := triggersOf(v, taken[owner]); len(triggers) > 0 {
			warnings = append(warnings, fmt.Sprintf("--take replaces the triggers %s of %s with those of %s, so their events and schedules may start nothing",
				listNames(triggers), owner, b.Name))
		}
	}
	return warnings
}

// canaryTakeWarning explains the effect of --take on the names of one owner before the full promotion.
func canaryTakeWarning(v fsm.View, b *apiv1.Build, owner string, names []string) string {
	current := v.PromotedBuilds(b.Application)[0]
	code, _ := v.BuildDeclarations(current)
	atOnce, _ := partition(names, func(name string) bool {
		return v.QueueOwner(name) == "" && slices.ContainsFunc(code.Steps, func(x fsm.SetStepDefaults) bool { return x.Name == name })
	})
	text := fmt.Sprintf("the transfer of %s from %s, with any triggers, is complete only after `pawl build promote %s --take`", listNames(names), owner, b.Name)
	if len(atOnce) > 0 {
		text += fmt.Sprintf("; however, all JSON tasks, jobs and remote calls of %s move now, and run the code of the current build %s", listNames(atOnce), current)
	}
	return text
}

// deletedTriggerWarnings names the triggers of some functions that a build does not declare.
func deletedTriggerWarnings(v fsm.View, build string, functions []string) []string {
	code, _ := v.BuildDeclarations(build)
	deleted := triggersOf(v, functions)
	for _, f := range code.Functions {
		for _, t := range f.Triggers {
			deleted = slices.DeleteFunc(deleted, func(name string) bool { return name == f.Name+"."+t.Name })
		}
	}
	if len(deleted) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the full promotion deletes their triggers %s, because %s does not declare them", listNames(deleted), build)}
}

// triggersOf returns the declared triggers of the functions among some queues.
func triggersOf(v fsm.View, queues []string) (names []string) {
	for _, queue := range queues {
		if function, _, ok := def.ParseFunctionQueue(queue); ok {
			for _, t := range v.Triggers(function) {
				if !t.Removed {
					names = append(names, function+"."+t.Name)
				}
			}
		}
	}
	return sortedSet(names)
}

// rollbackWarnings says which taken names a rollback gives back, and which ones the application keeps.
func rollbackWarnings(v fsm.View, c *fsm.PromoteBuild) (warnings []string) {
	app, current := fsm.ApplicationOf(c.Build), c.Build
	if c.Percent == 0 {
		current = v.PromotedBuilds(app)[0]
	}
	code, _ := v.BuildDeclarations(current)
	var returned, kept []string
	for _, n := range v.RolledBackNames(c) {
		declared := slices.ContainsFunc(code.Steps, func(x fsm.SetStepDefaults) bool { return x.Name == n.Name })
		switch {
		case n.Step && declared && !slices.Contains(c.Release, n.Name):
			kept = append(kept, n.Name)
		case !isNoBuild(current):
			returned = append(returned, n.Name)
		}
	}
	if len(returned) > 0 {
		warnings = append(warnings, fmt.Sprintf("the rollback gives %s back to their owners from before --take, so keep those workers running", listNames(returned)))
	}
	if len(kept) > 0 {
		warnings = append(warnings, fmt.Sprintf("application %q keeps the JSON tasks, jobs and remote calls of %s, which it received through --take; "+
			"to give them back, run `pawl build promote %s --release %s`", app, listNames(kept), current, strings.Join(kept, ",")))
	}
	return warnings
}

// conflictWarnings names the steps of a build whose outside callers stay with another owner, and the entity types that it shares.
func conflictWarnings(v fsm.View, c *fsm.PromoteBuild) (warnings []string) {
	steps := map[string][]string{}
	for _, x := range v.PromotionConflicts(c) {
		if x.Kind != fsm.KindEntityType {
			steps[x.Owner.String()] = append(steps[x.Owner.String()], x.Name)
			continue
		}
		warnings = append(warnings, fmt.Sprintf("entity type %q belongs to %s, and the methods of %s change the same states; "+
			"unless that is intended, rename the type and promote the new build", x.Name, x.Owner, x.Other))
	}
	for _, owner := range slices.Sorted(maps.Keys(steps)) {
		warnings = append(warnings, fmt.Sprintf("other workers keep the JSON tasks, jobs and remote calls of %s, because the owner is %s, and %s runs only the calls of its own functions; "+
			"to move that work too, run `pawl build promote %[3]s --take`", listNames(steps[owner]), owner, c.Build))
	}
	return warnings
}

// separatedStep describes an own step of an execution that a build serves only in other processes than its function, or
// returns "". Such a step would wait indefinitely after a drain.
func separatedStep(ctx context.Context, n *node.Node, v fsm.View, id fsm.ExecID, target string) string {
	function, steps := v.OwnSteps(id)
	name, _, _ := def.ParseFunctionQueue(string(function))
	code, _ := v.BuildDeclarations(target)
	retired := !slices.ContainsFunc(code.Functions, func(f fsm.BuildFunction) bool { return f.Name == name })
	if len(steps) == 0 || retired || v.QueueOwner(string(function)) != fsm.ApplicationOf(target) {
		return ""
	}
	workers := findQueueWorkers(ctx, n)
	callers, _ := v.ServedCallers([]fsm.Queue{function})
	for _, step := range steps {
		queue := fsm.BuildQueue(target, fsm.Queue(step))
		servesBoth := func(w node.Worker) bool {
			return slices.Contains(w.Queues, queue) && slices.ContainsFunc(callers, w.MayRun)
		}
		if len(workers.names[queue]) > 0 && !slices.ContainsFunc(workers.all, servesBoth) {
			return fmt.Sprintf("no worker of %s serves both the function and its step %q; let the execution finish, or start a worker that serves only that step", target, step)
		}
	}
	return ""
}

// declaresFunction reports whether a build declares any version of the function of a queue.
func declaresFunction(b *apiv1.Build, queue string) bool {
	wanted, _, _ := def.ParseFunctionQueue(queue)
	return slices.ContainsFunc(b.Functions, func(q string) bool {
		name, _, _ := def.ParseFunctionQueue(q)
		return name == wanted
	})
}

func declaresQueue(b *apiv1.Build, queue string) bool {
	return slices.Contains(b.Functions, queue) || slices.Contains(b.Steps, queue)
}

func partition(names []string, matches func(string) bool) (matching, others []string) {
	for _, name := range names {
		if matches(name) {
			matching = append(matching, name)
		} else {
			others = append(others, name)
		}
	}
	return matching, others
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
