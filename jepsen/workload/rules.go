package workload

import (
	"context"
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// rules selects the classic or the forward-only version of a function or an entity. Both versions have the same
// code, steps and checkers.
type rules string

const (
	forwardOnly rules = "forward-only"
	classic     rules = "classic"
)

var ruleSets = []rules{forwardOnly, classic}

// name returns the name that a function, an entity or a method has under these rules.
func (r rules) name(classicName string) string {
	if r == forwardOnly {
		return "durable_" + classicName
	}
	return classicName
}

// options returns the options that declare a function or a method with these rules.
func (r rules) options() []pawl.FunctionOption {
	if r == forwardOnly {
		return []pawl.FunctionOption{pawl.Rules("0.6")}
	}
	return nil
}

// rules returns the rules of the client's current turn. Each client alternates, and adjacent clients start with
// different rules, so even a short run uses both.
func (c *client) rules() rules { return ruleSets[(c.index+c.turns)%len(ruleSets)] }

// registerFunctions returns a begin hook that registers both versions of each function. The name of a method is
// ENTITY.METHOD. Clients need the hook because they may start before the workers. Unlike the implicit registration in
// Function.Start, it waits through a long outage, which the first fault may already have caused.
func registerFunctions(names ...string) func(context.Context, *client) error {
	return func(ctx context.Context, c *client) error {
		for _, r := range ruleSets {
			for _, name := range names {
				req := &apiv1.RegisterFunctionRequest{Name: r.name(name), Version: 1, ForwardOnly: r == forwardOnly, Strict: r == forwardOnly}
				if entity, _, isMethod := strings.Cut(req.Name, "."); isMethod {
					req.Entity = entity
				}
				if _, err := c.Functions().Register(ctx, req); err != nil {
					return fmt.Errorf("register function %s: %w", req.Name, err)
				}
			}
		}
		return nil
	}
}

// endFunction is like end, but also returns an error if the execution has not followed the rules of the turn.
func (c *client) endFunction(ctx context.Context, e *pawl.Execution[any]) error {
	if err := c.end(ctx, e); err != nil {
		return err
	}
	info, err := e.Info(ctx)
	if err != nil {
		return err
	}
	return c.rules().check(info)
}

// check returns an error if an execution has other rules. The workload would then not test the intended rules.
func (r rules) check(e *apiv1.Execution) error {
	if e.ForwardOnly != (r == forwardOnly) {
		return fmt.Errorf("execution %s does not follow the %s rules", e.Id, r)
	}
	return nil
}
