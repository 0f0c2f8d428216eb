package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// This file declares the features and the kinds of rules from which LifecycleTable is built.

// The features that each row of the lifecycle table must handle, delegate or declare as unaffected.
const (
	FeatSchemas  state.LifecycleFeature = 1 << iota
	FeatMasks                           // MaskedFields, and the encrypted secrets of functions
	FeatDefaults                        // the inputTemplate of a definition
	FeatFunctions
	FeatChildren // the links between parents and children
	FeatCompensations
	FeatEntities
	FeatRequests
	FeatSignals // kept signals and unread messages
	FeatKeys    // the idempotency key of an execution
	FeatLimits  // policies and rateLimitConfig
	FeatDelays  // delayed starts
	FeatFailureWorkflows
	FeatSchedules
	FeatStreams
	FeatTracing
	FeatBuilds
	FeatEnd

	FeatFirst state.LifecycleFeature = 1
)

// core marks a rule that is the operation's own work, and belongs to no feature.
const core state.LifecycleFeature = 0

// check is a rule that can reject the change.
func check(f func(*state.State, *state.Change) *command.Rejection) state.RuleAction {
	return state.RuleAction{Apply: f}
}

// update is a rule that cannot reject the change.
func update(f func(*state.State, *state.Change)) state.RuleAction {
	return check(func(s *state.State, c *state.Change) *command.Rejection {
		f(s, c)
		return nil
	})
}

// updateExecution is an update that needs only the execution.
func updateExecution(f func(*state.State, *state.Execution)) state.RuleAction {
	return check(func(s *state.State, c *state.Change) *command.Rejection {
		f(s, c.E)
		return nil
	})
}

// delegated names the function that handles a feature outside the row: in the background work that follows the
// operation, or in the caller. ApplyChange does not call it.
func delegated(function any) state.RuleAction { return state.RuleAction{Delegate: function} }

// unaffected states why an operation needs no rule for a feature.
func unaffected(reason string) state.RuleAction { return state.RuleAction{Reason: reason} }
