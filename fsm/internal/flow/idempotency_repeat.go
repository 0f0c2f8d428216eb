package flow

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An idempotency key, a signal key or a callback URL identifies one message. state.ComparableInput decides whether a repeat
// has the same body. A repeat with another body is never delivered, and the execution lists it. That is a change of
// State, so the command succeeds even if the receiver is strict, and the API boundary returns Result.Refusal.

// RepeatsCompareBodies is the State version from which this applies.
const RepeatsCompareBodies = command.Version18

// HasStrictReceiver reports whether e is a strict function or method, or a request to a strict function.
func HasStrictReceiver(s *state.State, e *state.Execution) bool {
	p := s.PlanOf(e)
	name, version := p.Name, p.Version
	if p.RequestTo != "" {
		name, version = p.RequestTo, 0
	} else if !p.Function {
		return false
	}
	d, ok := build.LookupDefinition(s, name, version)
	return ok && build.DeclaresStrict(s, e, d) || e.IsStrictFunction()
}

// NoteMismatch lists a repeat with another body. It lists each key once, so that a sender's retries displace no other entry.
func NoteMismatch(s *state.State, e *state.Execution, c state.UncertainCall, refuses bool) command.BodyMismatch {
	outcome := command.MismatchIgnored
	if c.Kind = state.IgnoredRepeat; refuses {
		c.Kind, outcome = state.RefusedRepeat, command.MismatchRefused
	}
	if !slices.Contains(e.UncertainCalls().Newest, c) {
		ListUncertain(s, s.Executions.Mut(s.Changing(e)), c)
	}
	return outcome
}

// compareRepeatedStart compares a client's start with the holder of its key. An MCP call is always strict.
func compareRepeatedStart(s *state.State, c *command.StartExecution, holder types.ExecID) (command.BodyMismatch, *command.Rejection) {
	if !s.Since(RepeatsCompareBodies) {
		return 0, nil
	}
	e, found := s.Find(holder)
	switch {
	case !found && s.Scratch.Outside.Differs:
		return 0, command.Reject(command.Unsearched, "the execution with this idempotency key must be loaded from the archive")
	case !found:
		return 0, nil
	}
	if s.Spend((len(c.Input) + e.Input.Size()) / state.PayloadUnit); !DiffersFromSent(s, e, c.Input) {
		return 0, nil
	}
	return NoteMismatch(s, e, state.UncertainCall{Name: s.PlanOf(e).Name, Key: c.Key}, c.Tool != nil || HasStrictReceiver(s, e)), nil
}

// NoteSentInput runs before the input of an execution may change. The caller may change e.
func NoteSentInput(s *state.State, e *state.Execution) {
	if e.IdempotencyKey != "" && s.Since(RepeatsCompareBodies) && e.Linked().SentInput == 0 && e.Lineage().Round == 0 {
		s.Link(e, func(l *state.Links) { l.SentInput = state.ComparableInput(e.Input) })
	}
}

// SentWith is HasFirstInput, but also accepts the original input after a repair has replaced it. The input may omit
// the metadata that a trigger has added.
func SentWith(s *state.State, e *state.Execution, input []byte) bool {
	if e.Event != "" || e.Linked().Schedule != "" {
		metadata := []byte(state.EmptyObject)
		for name, value := range expr.Members(e.Input.Bytes()) {
			if def.IsTriggerMetadata(name) {
				metadata = expr.SetKey(metadata, name, value)
			}
		}
		input = expr.Merge(metadata, state.RawData(input).Bytes())
	}
	sent := e.Linked().SentInput
	return sent != 0 && sent == state.ComparableInput(state.RawData(input)) || HasFirstInput(s, e, input)
}

// DiffersFromSent is the opposite of SentWith, but is false if an earlier State version may have discarded the original input.
func DiffersFromSent(s *state.State, e *state.Execution, input []byte) bool {
	return (e.Lineage().Round == 0 || e.Linked().SentInput != 0) && !SentWith(s, e, input)
}

// HasFirstInput reports whether a start with this input would have given e the input of its first round.
func HasFirstInput(s *state.State, e *state.Execution, input []byte) bool {
	first := e.Linked().FirstInput
	if first == 0 {
		if len(input) == e.Input.Size() && bytes.Equal(input, e.Input.Bytes()) {
			return true
		}
		first = state.ComparableInput(e.Input)
	}
	given := state.RawData(input)
	if defaults := s.PlanOf(e).InputDefaults; defaults != nil && state.ComparableInput(given) != first {
		given = state.WithInputTemplate(admin.MarkSecrets(s, e, defaults), given)
	}
	return state.ComparableInput(given) == first || e.ForwardOnly() && build.HasFirstInputButDefaults(s, e, input)
}
