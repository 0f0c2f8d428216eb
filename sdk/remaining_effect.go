package pawl

import (
	"encoding/json"
	"strings"
)

// RemainingEffect is a call that an entity's method made before it ended without committing its state.
type RemainingEffect struct {
	// Ref is the reference name of the call, and Name is its step, task type or child.
	Ref  string `json:"taskReferenceName"`
	Name string `json:"name"`
	// Task is the id of the call's task, which belongs to the method's execution.
	Task string `json:"taskId"`
	// IdempotencyKey identifies the effect in the other system.
	IdempotencyKey string `json:"idempotencyKey"`
	// Outcome is COMPLETED, UNKNOWN, or POSSIBLY_UNDONE if a registered compensation has run.
	Outcome string `json:"outcome"`
}

// RemainingEffects returns the effects of the unsuccessful methods among the execution and its descendants.
func (e *ExecutionError) RemainingEffects() []RemainingEffect { return e.effects.decode() }

// RemainingEffects returns the effects of the unsuccessful methods among the called child and its descendants.
func (e *CallError) RemainingEffects() []RemainingEffect { return e.effects.decode() }

// effectList is a JSON array of RemainingEffect. Unlike a slice, it keeps ExecutionError comparable.
type effectList string

func effectsIn(output string) effectList {
	var members struct {
		List json.RawMessage `json:"pawl.remaining_effects"`
	}
	_ = json.Unmarshal([]byte(output), &members) // An empty output has no effects.
	return effectList(members.List)
}

func (l effectList) decode() (list []RemainingEffect) {
	_ = json.Unmarshal([]byte(l), &list) // A JSON workflow can have any output.
	return list
}

// suffix returns the text that follows the message of an error.
func (l effectList) suffix() string {
	var refs []string
	for _, effect := range l.decode() {
		refs = append(refs, effect.Ref)
	}
	if len(refs) == 0 {
		return ""
	}
	return " (remaining effects: " + strings.Join(refs, ", ") + ")"
}
