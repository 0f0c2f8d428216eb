package transport

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// checkBuild refuses a registration unless the caller may work on each name both inside and outside the build. The
// first check protects the builds of other applications, and the second protects their function and step names.
func (g *gate) checkBuild(req *request, rs *access.Rules, c *fsm.RegisterBuild) error {
	functions, steps := declaredNames(c)
	for _, name := range slices.Concat(functions, steps, c.DomainSteps) {
		if err := g.evaluate(req, rs, &registerFunction, string(fsm.BuildQueue(c.Build, fsm.Queue(name)))); err != nil {
			if !isDenied(err) {
				return err
			}
			pattern := fsm.ApplicationOf(c.Build) + "/*:*"
			return fmt.Errorf("%w. The workers of a build also need the pattern %q%s", err, pattern, grantAdvice(rs, req.caller, pattern))
		}
		if err := g.evaluate(req, rs, &registerFunction, name); err != nil {
			return err
		}
	}
	return nil
}

// grantAdvice suggests a command that adds a pattern to the caller's worker binding, or returns "" if there is none.
// The command repeats the existing patterns, because a grant replaces them.
func grantAdvice(rs *access.Rules, caller *access.Caller, pattern string) string {
	quote := func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
	canWork := map[string]bool{}
	for _, role := range slices.Concat(access.BuiltInRoles(), rs.Roles) {
		canWork[role.Name] = slices.Contains(role.Permissions, access.TaskWork)
	}
	for _, subject := range append([]access.Subject{caller.Subject}, caller.Groups...) {
		for _, b := range rs.Bindings {
			if b.Subject == subject && canWork[b.Role] && len(b.Patterns) > 0 {
				return fmt.Sprintf("; to add it to the existing patterns, run `pawl grant %s %s --only %s`",
					b.Role, quote(string(subject)), quote(strings.Join(b.Patterns, ",")+","+pattern))
			}
		}
	}
	return ""
}

// authorizeEventTriggers requires definition.write for an event trigger that is not declared yet, because the trigger
// reveals the event's messages. A cron trigger only starts the worker's own function, so the promotion authorises it.
func (g *gate) authorizeEventTriggers(ctx context.Context, v fsm.View, c *fsm.RegisterBuild) error {
	stored, _ := v.BuildDeclarations(c.Build)
	for i := range c.Functions {
		f := &c.Functions[i]
		for _, t := range f.Triggers {
			if t.Kind != fsm.EventTrigger || isDeclaredTrigger(v, stored, f.Name, t.Source) {
				continue
			}
			if err := g.require(ctx, access.DefinitionWrite, ""); err != nil {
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
