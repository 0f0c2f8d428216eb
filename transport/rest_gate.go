package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// restGate implements conductor.Gate.
type restGate struct{ g *gate }

// HasKey implements conductor.Gate.
func (r restGate) HasKey() bool { return r.g.hasKey() }

// Caller implements conductor.Gate.
func (restGate) Caller(ctx context.Context) *access.Caller { return callerOf(ctx) }

// Authenticate implements conductor.Gate.
func (r restGate) Authenticate(ctx context.Context, token string) (*access.Caller, error) {
	return r.g.authenticate(ctx, token)
}

// Rules implements conductor.Gate.
func (r restGate) Rules(ctx context.Context) (*access.Rules, error) { return r.g.rules(ctx) }

// LocalRules implements conductor.Gate.
func (r restGate) LocalRules() *access.Rules { return r.g.currentRules() }

// Allows implements conductor.Gate.
func (r restGate) Allows(ctx context.Context, p access.Permission, name string) bool {
	return r.g.allows(ctx, p, name)
}

// Require implements conductor.Gate.
func (r restGate) Require(ctx context.Context, p access.Permission, name string) error {
	return r.g.require(ctx, p, name)
}

// RequireResult implements conductor.Gate.
func (r restGate) RequireResult(ctx context.Context, definition string) error {
	return r.g.requireResult(ctx, definition)
}

// RequireTask implements conductor.Gate.
func (r restGate) RequireTask(ctx context.Context, v fsm.View, id fsm.TaskID) error {
	return r.g.requireTask(ctx, v, id)
}

// Authorize implements conductor.Gate.
func (r restGate) Authorize(ctx context.Context, body fsm.Body) error {
	return r.g.authorize(ctx, body)
}
