package gate

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// registerFunction lets a worker register the functions that it may work on.
var registerFunction = needs(access.TaskWork, access.DefinitionWrite)

// scheduleFunction lets a caller schedule the functions that it may start.
var scheduleFunction = needs(access.ExecutionStart, access.DefinitionWrite)

// triggerRequirement returns the requirement for a change of triggers. An event trigger reveals the event's messages.
func triggerRequirement(kinds fsm.TriggerKinds) *requirement {
	if kinds == fsm.CronTrigger {
		return &scheduleFunction
	}
	return &writeDefinition
}

// checkCalls refuses the calls of a function that its worker could not cause in another way. The worker may call the
// tasks and functions that it may work on, and everything that it may start. A built-in task acts with the server's
// rights, so it needs execution.start for the name of its type. A compensation counts as a call of its step, and a step
// counts as a job.
func (g *Gate) checkCalls(req *Request, rs *access.Rules, calls []fsm.Call) error {
	for i := range calls {
		c := &calls[i]
		if c.CompensatedBy != "" {
			if err := g.checkCalls(req, rs, []fsm.Call{{Kind: c.Kind, Name: c.CompensatedBy, Domain: c.Domain}}); err != nil {
				return err
			}
		}
		queue, prefix := string(c.Queue()), access.JobPrefix
		switch {
		case !c.Kind.HasEffect() && c.Kind != def.CallCompensation, c.Kind == def.CallSend: // the state machine checks a SEND against the stamp
			continue
		case c.StartsExecution(), c.Child:
			queue, prefix = def.FunctionQueue(c.Name, max(1, c.Version)), ""
		case c.Kind == def.CallTask && def.IsBuiltIn(c.Name):
			queue, prefix = "", ""
		}
		if req.IsAnonymous() || queue != "" && rs.AllowsName(req.caller, access.TaskWork, queue) {
			continue
		}
		if err := g.evaluate(req, rs, &startExecution, prefix+c.Name); err != nil {
			if queue != "" {
				err = fmt.Errorf("its worker lacks task.work for the queue %q, and %w", queue, err)
			}
			return fmt.Errorf("the function may not call %q: %w", c.Name, err)
		}
	}
	return nil
}

// coversJob reports whether a name with access.JobPrefix is allowed by a pattern without that prefix. The pattern must
// match the step, and no workflow that has the step's name or uses it. The job could bypass that workflow's approvals.
//
// A stale View is sufficient. It can only miss a new workflow, and the job was allowed until that registration.
func (g *Gate) coversJob(rs *access.Rules, patterns []string, name string) bool {
	step, isJob := strings.CutPrefix(name, access.JobPrefix)
	return isJob && slices.ContainsFunc(patterns, func(pattern string) bool {
		if !access.Match(pattern, step) {
			return false
		}
		v, _ := g.views.Stale()
		return !v.In(rs.Namespace.Number).HasWorkflowWith(pattern, step)
	})
}

// checkPoll refuses a poll for a function, because functions run only on a Work stream.
func (g *Gate) checkPoll(ctx context.Context, spec fsm.SlotSpec) error {
	for _, q := range spec.Queues {
		if !spec.Once || !strings.Contains(string(q), ".v") { // most polls need no View
			continue
		}
		v, _ := g.Stale(ctx)
		if rej := v.CheckOrdinaryQueue(q); rej != nil {
			return rej
		}
	}
	return nil
}

// checkBuild refuses a registration unless the caller may work on each name both outside and inside the build. The
// first check protects the function and step names of other applications, and the second protects their builds.
func (g *Gate) checkBuild(req *Request, rs *access.Rules, c *fsm.RegisterBuild) error {
	functions, steps := DeclaredNames(c)
	for _, name := range slices.Concat(functions, steps, c.DomainSteps) {
		if err := g.evaluate(req, rs, &registerFunction, name); err != nil {
			return err
		}
		if err := g.evaluate(req, rs, &registerFunction, string(fsm.BuildQueue(c.Build, fsm.Queue(name)))); err != nil {
			if !wire.IsDenied(err) {
				return err
			}
			return fmt.Errorf("%w. %s", err, buildRefusalAdvice(rs, req.caller, c.Build))
		}
	}
	return nil
}

// checkApplication refuses a registration unless the caller may work on each name. Pruning also deletes the names and
// triggers of other workers.
func (g *Gate) checkApplication(req *Request, rs *access.Rules, c *fsm.RegisterApplication) error {
	if c.Prune {
		return g.evaluate(req, rs, &writeDefinition, "")
	}
	functions, _ := DeclaredNames(&fsm.RegisterBuild{Functions: c.Functions})
	for _, name := range slices.Concat(functions, c.Steps, c.Shared) {
		if err := g.evaluate(req, rs, &registerFunction, name); err != nil {
			return err
		}
	}
	return nil
}

// buildRefusalAdvice explains a refusal of a build. If the caller's patterns cover only the builds of other
// applications, a wrong PAWL_BUILD is more likely than a missing pattern.
func buildRefusalAdvice(rs *access.Rules, caller *access.Caller, build string) string {
	app, granted := fsm.ApplicationOf(build), []string{}
	for _, pattern := range rs.Patterns(caller, access.TaskWork) {
		if name, _, ok := strings.Cut(fsm.Queue(pattern).BuildPrefix(), "/"); ok && !slices.Contains(granted, name) {
			granted = append(granted, name)
		}
	}
	pattern := app + "/*:*"
	remedy := fmt.Sprintf("the pattern %q%s", pattern, grantAdvice(rs, caller, pattern))
	if len(granted) == 0 || access.MatchAny(granted, app) {
		return fmt.Sprintf("If PAWL_BUILD=%s is correct, the worker also needs %s", build, remedy)
	}
	return fmt.Sprintf("PAWL_BUILD=%s is probably wrong: it names the application %s, but this caller may run only the builds of %s. If the worker does belong to %[2]s, it needs %[4]s",
		build, app, strings.Join(granted, ", "), remedy)
}

// grantAdvice suggests a command that adds a pattern to the caller's worker binding, or returns "" if there is none.
// The command repeats the existing patterns, because a grant replaces them.
func grantAdvice(rs *access.Rules, caller *access.Caller, pattern string) string {
	quote := func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
	canWork := map[string]bool{}
	for _, role := range slices.Concat(access.BuiltInRoles(), rs.Roles) {
		canWork[role.Name] = slices.Contains(role.Permissions, access.TaskWork)
	}
	for _, subject := range append([]access.Subject{caller.Subject.Relative(rs.Namespace.Name)}, caller.Groups...) {
		for _, b := range rs.Bindings {
			if b.Subject == subject && canWork[b.Role] && len(b.Patterns) > 0 {
				return fmt.Sprintf("; to add it to the existing patterns, run `pawl grant %s %s --only %s`",
					b.Role, quote(string(subject)), quote(strings.Join(b.Patterns, ",")+","+pattern))
			}
		}
	}
	return ""
}

// AuthorizeEventTriggers requires definition.write for an event trigger that is not declared yet, because the trigger
// reveals the event's messages. A cron trigger only starts the worker's own function, so the promotion authorises it.
func (g *Gate) AuthorizeEventTriggers(ctx context.Context, v fsm.View, c *fsm.RegisterBuild) error {
	stored, _ := v.BuildDeclarations(c.Build)
	for i := range c.Functions {
		f := &c.Functions[i]
		for _, t := range f.Triggers {
			if t.Kind != fsm.EventTrigger || isDeclaredTrigger(v, stored, f.Name, t.Source) {
				continue
			}
			if err := g.Require(ctx, access.DefinitionWrite, ""); err != nil {
				return fmt.Errorf("the event trigger %s.%s is new or changed, and %w. First call the SDK's register function with PAWL_BUILD=%s "+
					"and a credential that has this permission", f.Name, t.Name, err, c.Build)
			}
		}
	}
	return nil
}

// isDeclaredTrigger reports whether a function already has a trigger, or stored declares it. stored may be nil.
func isDeclaredTrigger(v fsm.View, stored *fsm.RegisterBuild, function string, source []byte) bool {
	if slices.ContainsFunc(v.Triggers(function), func(t fsm.TriggerInfo) bool { return !t.Removed && bytes.Equal(t.Source, source) }) {
		return true
	}
	return stored != nil && slices.ContainsFunc(stored.Functions, func(f fsm.BuildFunction) bool {
		return slices.ContainsFunc(f.Triggers, func(t fsm.Trigger) bool { return bytes.Equal(t.Source, source) })
	})
}

// DeclaredNames returns the queues of a build's functions and steps, without the build's prefix.
func DeclaredNames(c *fsm.RegisterBuild) (functions, steps []string) {
	for i := range c.Functions {
		functions = append(functions, def.FunctionQueue(c.Functions[i].Name, c.Functions[i].Version))
	}
	for _, step := range c.Steps {
		steps = append(steps, step.Name)
	}
	return functions, steps
}

// checkPayloadFields refuses declarations unless the caller may register each of their steps and functions.
func (g *Gate) checkPayloadFields(req *Request, rs *access.Rules, c *fsm.DeclareFields) error {
	for i := range c.Payloads {
		for _, queue := range queuesOfPayload(c.Build, &c.Payloads[i]) {
			if err := g.evaluate(req, rs, &registerFunction, queue); err != nil {
				return err
			}
		}
	}
	return nil
}

// MayDeclare reports whether checkPayloadFields would accept a declaration. Unlike that check, it records no denial.
func (g *Gate) MayDeclare(ctx context.Context, build string, p *fsm.PayloadFields) bool {
	return g.Allows(ctx, access.DefinitionWrite, "") ||
		!slices.ContainsFunc(queuesOfPayload(build, p), func(queue string) bool { return !g.Allows(ctx, access.TaskWork, queue) })
}

// queuesOfPayload returns the queue of a declaration's step or function, and its queue in the build if there is one.
func queuesOfPayload(build string, p *fsm.PayloadFields) []string {
	name := p.Name
	if p.Version != 0 {
		name = def.FunctionQueue(p.Name, p.Version)
	}
	if build == "" {
		return []string{name}
	}
	return []string{name, string(fsm.BuildQueue(build, fsm.Queue(name)))}
}
