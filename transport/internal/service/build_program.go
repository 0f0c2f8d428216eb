package service

import (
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

// A worker without a build does not name its application. This file compares its queues with those of a build, so that
// a promotion does not take the work of another program.

// unpinnedWorker lists the queues that a worker serves without a build or a domain.
type unpinnedWorker struct {
	name             string
	functions, steps []string
}

func (w *unpinnedWorker) queues() []string { return slices.Concat(w.functions, w.steps) }

// belongsTo reports whether an application owns one of the worker's functions, or one of its steps if it has no function.
func (w *unpinnedWorker) belongsTo(v fsm.View, app string) bool {
	names := w.functions
	if len(names) == 0 {
		names = w.steps
	}
	return slices.ContainsFunc(names, func(q string) bool { return v.QueueOwner(q) == app })
}

// unpinned merges the streams of each worker, and sorts the workers by name.
func (found queueWorkers) unpinned() []*unpinnedWorker {
	byName := map[string]*unpinnedWorker{}
	for _, stream := range found.all {
		for _, q := range stream.Queues {
			if strings.ContainsAny(string(q), ":$") || stream.Polls && stream.Silent > worker.PollerShown {
				continue
			}
			if byName[stream.Name] == nil {
				byName[stream.Name] = &unpinnedWorker{name: wire.ValidText(stream.Name)}
			}
			if w := byName[stream.Name]; len(stream.Functions) > 0 && q.HasFunctionVersion() {
				w.functions = append(w.functions, string(q))
			} else {
				w.steps = append(w.steps, string(q))
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *unpinnedWorker) int { return strings.Compare(a.name, b.name) })
}

// comparePrograms sets c.Foreign and c.Omitted. It rejects a promotion that needs --take.
func comparePrograms(v fsm.View, b *apiv1.Build, workers queueWorkers, c *fsm.PromoteBuild) *fsm.Rejection {
	current := v.PromotedBuilds(b.Application)[0]
	hasStepWorker := len(b.Functions) == 0 || slices.ContainsFunc(workers.all, func(w node.Worker) bool {
		return len(w.Functions) == 0 && slices.Contains(b.Workers, w.Name)
	})
	for _, w := range workers.unpinned() {
		common, others := partition(w.functions, func(q string) bool { return declaresFunction(b, q) })
		steps, otherSteps := partition(w.steps, func(q string) bool { return slices.Contains(b.Steps, q) })
		if len(w.functions) == 0 && (hasStepWorker || c.Take) {
			common, others = steps, otherSteps
		}
		taken, _ := partition(common, func(q string) bool { return v.QueueOwner(q) == "" })
		switch {
		case w.belongsTo(v, b.Application):
		case len(common) == 0:
			c.Foreign = append(c.Foreign, steps...)
			continue
		case len(taken) > 0 && !c.Take && (len(others) > 0 || !isNoBuild(current)):
			return needsTake(b, w, taken, others)
		}
		omitted, _ := partition(w.queues(), func(q string) bool { return !declaresQueue(b, q) })
		c.Omitted = append(c.Omitted, omitted...)
	}
	c.Foreign, c.Omitted = sortedSet(c.Foreign), sortedSet(c.Omitted)
	return nil
}

func needsTake(b *apiv1.Build, w *unpinnedWorker, taken, others []string) *fsm.Rejection {
	evidence := ""
	if len(others) > 0 {
		evidence = fmt.Sprintf(" (it also serves %s, unlike %s)", listNames(others), b.Name)
	}
	return &fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf("worker %q serves %s without a build, and may belong to another program%s; "+
		"use other names, or add --take to `pawl build promote %s` to receive the new work for all names that the build declares",
		w.name, listNames(taken), evidence, b.Name)}
}

// foreignStepWarnings names the steps of a build whose outside callers stay with other workers.
func foreignStepWarnings(v fsm.View, c *fsm.PromoteBuild) []string {
	steps := v.ForeignSteps(c)
	if len(steps) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("other workers keep the JSON tasks, jobs and remote calls of %s, and %s runs only the calls of its own functions; "+
		"to move that work too, run `pawl build promote %[2]s --take`", listNames(steps), c.Build)}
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
