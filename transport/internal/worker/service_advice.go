package worker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// PruneAdvice says how a named application removes a trigger.
	PruneAdvice = "to apply the code's triggers, call register with the option prune and all declarations of the application"

	namingAdvice = "if they are different programs, give each a name with PAWL_BUILD=NAME: docs/services.md#naming-an-application"
	// lackingShown is how long a remote call without its compensation is reported.
	lackingShown fsm.Millis = 24 * 3_600_000
)

// IsQueueOf reports whether a queue without a domain or a build belongs to a function or a step.
func IsQueueOf(queue string, n fsm.CodeName) bool {
	function, _, isFunction := def.ParseFunctionQueue(queue)
	return n.Step && queue == n.Name || !n.Step && isFunction && function == n.Name
}

// Serves reports whether one of the workers serves a name without a domain or a build.
func Serves(workers []node.Worker, n fsm.CodeName) bool {
	return slices.ContainsFunc(workers, func(w node.Worker) bool {
		return slices.ContainsFunc(w.Queues, func(q fsm.Queue) bool { return IsQueueOf(string(q), n) })
	})
}

// OfApplication returns the workers of a named application, or those without a name for "".
func OfApplication(all []node.Worker, app string) []node.Worker {
	id := fsm.ApplicationCaller(app)
	if app == "" {
		id = 0
	}
	return slices.DeleteFunc(slices.Clone(all), func(w node.Worker) bool { return fsm.ApplicationAmong(w.Functions) != id })
}

// DescribeOwner describes the owner of a name for a message.
func DescribeOwner(app string) string {
	if app == "" {
		return "a program without a name"
	}
	return fmt.Sprintf("application %q", app)
}

// UnservedTriggers returns advice if a function has active triggers, and no worker of its owner serves it. Otherwise it returns nil.
func UnservedTriggers(v fsm.View, all []node.Worker, function string) *apiv1.ServiceAdvice {
	n, names := fsm.CodeName{Name: function}, []string(nil)
	for _, t := range v.Triggers(function) {
		if t.State == fsm.TriggerActive {
			names = append(names, function+"."+t.Name)
		}
	}
	d, _ := v.Declarers(n)
	if len(names) == 0 || Serves(OfApplication(all, d.Owner), n) {
		return nil
	}
	removal := "delete its schedules and event handlers"
	if d.Owner != "" && !d.Has(d.Owner) && len(d.Private) > 0 {
		return &apiv1.ServiceAdvice{
			Problem: fmt.Sprintf("application %q no longer declares function %q, so the executions of its triggers (%s) wait for a new owner", d.Owner, function, strings.Join(names, ", ")),
			Remedy:  fmt.Sprintf("if the function has moved to %q, run `pawl build promote %[1]s --take`", d.Private[0])}
	}
	if d.Owner != "" {
		removal = fmt.Sprintf("call register with the option prune, or run `pawl build promote %s --release %s`", d.Owner, function)
	}
	return &apiv1.ServiceAdvice{
		Problem: fmt.Sprintf("no connected worker serves function %q for its triggers (%s), so their executions accumulate and all run when one returns", function, strings.Join(names, ", ")),
		Remedy:  "start its workers; if the function was renamed or removed, cancel those executions, and " + removal,
	}
}

// serviceAdvice returns the value of ListWorkersResponse.advice. Unless all nodes have listed their workers, it does not
// report that a worker is missing.
func serviceAdvice(v fsm.View, all []node.Worker, complete bool, now fsm.Millis) (list []*apiv1.ServiceAdvice) {
	if v.Index() == 0 {
		return nil
	}
	list = slices.Concat(stepAdvice(v, all, now), confusablePrograms(v, all))
	for _, function := range v.FunctionsWithTriggers() {
		if a := UnservedTriggers(v, all, function); a != nil && complete {
			list = append(list, a)
		}
		for _, t := range v.Triggers(function) {
			if t.Undeclared && t.State == fsm.TriggerActive {
				list = append(list, &apiv1.ServiceAdvice{Remedy: PruneAdvice, Problem: fmt.Sprintf(
					"trigger %s.%s is still in effect although the worker that started last lacks it, and workers add no other trigger of its kind to the function", function, t.Name)})
			}
		}
	}
	for _, app := range v.NamedApplications() {
		list = append(list, ownerAdvice(v, all, app, complete)...)
	}
	list = list[:min(len(list), maxClashes)]
	for _, a := range list {
		a.Problem, a.Remedy = wire.ValidText(a.Problem), wire.ValidText(a.Remedy)
	}
	return list
}

// ownerAdvice reports the names that an application serves, and whose owner does not.
func ownerAdvice(v fsm.View, all []node.Worker, app string, complete bool) (list []*apiv1.ServiceAdvice) {
	if v.HasPinnedBuild(app) {
		return nil
	}
	own, unnamed := OfApplication(all, app), OfApplication(all, "")
	for _, n := range v.DeclaredBy(app) {
		switch d, _ := v.Declarers(n); {
		case d.Owner == app && !n.Step && complete && Serves(unnamed, n) && !Serves(own, n):
			list = append(list, &apiv1.ServiceAdvice{
				Problem: fmt.Sprintf("only workers without a name serve function %q, but it belongs to application %q, so its executions wait", n.Name, app),
				Remedy:  fmt.Sprintf("start them with PAWL_BUILD=%s, or run `pawl build delete %[1]s` if the application no longer has that name", app)})
		case d.Owner == app, d.Owner == "" && len(d.Shared) > 0, v.PromotedBuildHas(d.Owner, n):
		case complete && Serves(own, n) && !Serves(OfApplication(all, d.Owner), n):
			list = append(list, &apiv1.ServiceAdvice{
				Problem: fmt.Sprintf("application %q serves %s %q only for its own functions; all other work goes to %s, which has no worker for it", app, n.Kind(), n.Name, DescribeOwner(d.Owner)),
				Remedy:  fmt.Sprintf("start the owner's workers, or run `pawl build promote %s --take` if the name has moved: docs/services.md#naming-an-application", app)})
		}
	}
	return list
}

// stepAdvice reports the remote calls that lack a compensation, and the remote declarations that run the caller's own step.
func stepAdvice(v fsm.View, all []node.Worker, now fsm.Millis) (list []*apiv1.ServiceAdvice) {
	for k, r := range v.StepRecords() {
		if r.Lacking != "" && now-r.LackingAt < lackingShown {
			list = append(list, &apiv1.ServiceAdvice{
				Problem: fmt.Sprintf("in the last day, function %q has called the remote step %q without a compensation, although the step's owner undoes it with %q", r.Lacking, k.Step, r.Compensation),
				Remedy:  "add the option compensation to the remote declaration, or a cancellation leaves the effect: docs/services.md#compensating-a-remote-step"})
		}
		if !r.AlsoRemote {
			continue
		}
		workers, queue, program := all, fsm.BuildQueue(k.Declarer, fsm.Queue(k.Step)), "build "+k.Declarer
		if !strings.Contains(k.Declarer, "/") {
			workers, queue, program = OfApplication(all, k.Declarer), fsm.Queue(k.Step), DescribeOwner(k.Declarer)
		}
		if slices.ContainsFunc(workers, func(w node.Worker) bool { return slices.Contains(w.Queues, queue) }) {
			list = append(list, &apiv1.ServiceAdvice{
				Problem: fmt.Sprintf("%s serves step %q and also declares it as remote, so those remote calls run its own step", program, k.Step),
				Remedy:  "rename its own step, or remove the remote declaration: docs/services.md#where-a-step-runs"})
		}
	}
	return list
}

// confusablePrograms reports the connected programs without a name that Pawl cannot tell apart: each has a function that the
// other lacks, and they have a common function or entity type.
func confusablePrograms(v fsm.View, all []node.Worker) (list []*apiv1.ServiceAdvice) {
	type program struct {
		worker              string
		functions, entities []string
	}
	var programs []program
	for _, w := range OfApplication(all, "") {
		p := program{worker: w.Name}
		for _, q := range w.Queues {
			if name, _, ok := def.ParseFunctionQueue(string(q)); ok && len(w.Functions) > 0 && !strings.Contains(name, ":") {
				p.functions = append(p.functions, name)
			}
		}
		slices.Sort(p.functions)
		p.functions = slices.Compact(p.functions)
		if len(p.functions) > 0 && len(programs) < maxClashes && !slices.ContainsFunc(programs, func(x program) bool { return slices.Equal(x.functions, p.functions) }) {
			p.entities = v.EntityTypesOf(p.functions)
			programs = append(programs, p)
		}
	}
	common := func(a, b []string) []string {
		return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
	}
	for i, a := range programs {
		for _, b := range programs[:i] {
			functions, entities := common(a.functions, b.functions), common(a.entities, b.entities)
			subject := fmt.Sprintf("workers %s and %s have no application name and different functions, but both", b.worker, a.worker)
			switch {
			case len(functions) == min(len(a.functions), len(b.functions)), len(list) >= maxClashes:
			case len(entities) > 0:
				list = append(list, &apiv1.ServiceAdvice{Remedy: namingAdvice, Problem: fmt.Sprintf("%s declare entity type %q, so they change the same states", subject, entities[0])})
			case len(functions) > 0:
				list = append(list, &apiv1.ServiceAdvice{Remedy: namingAdvice, Problem: fmt.Sprintf(
					"%s serve function %q, so one can count as a deployment of the other, and run its steps with equal names while it is stopped", subject, functions[0])})
			}
		}
	}
	return list
}
