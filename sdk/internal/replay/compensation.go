package replay

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A compensation is either declared by its step or registered by the function. A deployment may switch between
// the two forms while an execution is open. This file makes sure that the effect is still undone exactly once.

// Register registers a compensation, or finds its record. It takes ownership of call.
func (m *Machine) Register(call *apiv1.NewCall, options *Options) {
	b := m.current
	b.noteEffect()
	source := b.lastResult
	if b.unregistered = nil; source != nil && !source.paired {
		declared := source.call.CompensatedBy == call.Name
		recorded := source.record.CompensatedBy == call.Name || slices.Contains(options.Was, source.record.CompensatedBy)
		switch {
		case declared && source.call.Digest != call.Digest: // It undoes other work.
		case recorded:
			source.paired, call.Replaces = true, source.record.Ref
		case declared && source.lacksCompensation(): // registerDeclared has made this registration.
			source.paired = true
			return
		}
	}
	f := &Future{call: call, options: options, source: source}
	b.annotate(f)
	m.makeCall(f)
}

// lacksCompensation reports whether the code declares a compensation that the call's record does not have.
func (f *Future) lacksCompensation() bool {
	if f.call.Kind == kindChild && f.record.Outcome != apiv1.RecordedCall_COMPLETED {
		return false // Only a completed child is undone.
	}
	return f.call.CompensatedBy != "" && f.record.CompensatedBy == "" && !f.canceled()
}

// registerDeclared registers the declared compensation of a call that older code made without it.
func (m *Machine) registerDeclared(f *Future) {
	call := &apiv1.NewCall{
		Kind: kindRegistration, Name: f.call.CompensatedBy, Input: f.call.Input, Digest: f.call.Digest,
		Domain: f.call.Domain, Child: f.call.Kind == kindChild,
		Branch: f.call.Branch, BranchKnown: true, Joined: f.call.Joined, SeenFailure: f.call.SeenFailure,
	}
	if m.forwardOnly() && f.call.Kind == kindStep {
		call.Replaces = f.record.Ref
	}
	// After a success, the older code may have registered the same step with other arguments.
	options := &Options{Was: f.options.CompensationWas, Arguments: f.options.Arguments, Strict: f.record.Outcome != apiv1.RecordedCall_COMPLETED}
	m.makeCall(&Future{call: call, options: options, scope: f.scope, source: f, implicit: true})
}

// noteUndeclared remembers a call whose record has a compensation that the code no longer declares.
func (m *Machine) noteUndeclared(f *Future) {
	if name := f.record.CompensatedBy; name != "" && f.call.CompensatedBy == "" && !slices.Contains(m.config.Dropped, name) {
		if m.undeclared == nil {
			m.undeclared = make(map[string][]*Future)
		}
		m.undeclared[name] = append(m.undeclared[name], f)
	}
}

// verifyRegistration checks that a new registration neither doubles a compensation nor undoes the wrong amount.
func (m *Machine) verifyRegistration(f *Future) string {
	call := f.call
	if neighbours := m.registrations[m.lastOrdered]; len(neighbours) > 0 {
		if r := neighbours.firstUnused(); r != nil {
			return fmt.Sprintf("the function registers %s in place of the recorded %s, so both would run; "+
				"add Was(%q) to the new step, or %s", call.Name, r.Ref, r.Name,
				m.advice(fmt.Sprintf("Dropped(%q) to the function if both should run", r.Name), "guard the change with Since"))
		}
		delete(m.registrations, m.lastOrdered)
	}
	if s := f.source; s != nil && s.byPlace && !hasScalarsOf(call.Input, s.record.Output, m.config.Input) {
		return fmt.Sprintf("the function registers %s after the call %s, which ran with other arguments than the code now passes; "+
			"restore the arguments, or guard the change with Since", call.Name, s.record.Ref)
	}
	for calls := m.undeclared[call.Name]; len(calls) > 0 && (call.Replaces == "" || f.implicit); calls = calls[1:] {
		if s := calls[0]; !s.paired && s.record.CompensatedBy != "" && (s.record.Outcome == apiv1.RecordedCall_COMPLETED || s.serial > f.serial) {
			return fmt.Sprintf("the function registers %s, but the recorded call %s already declares it, so it could run twice; "+
				"restore CompensatedBy, or add Dropped(%q) to the function if it undoes other work", call.Name, s.record.Ref, call.Name)
		}
		m.undeclared[call.Name] = calls[1:]
	}
	return ""
}

// hasScalarsOf reports whether each scalar in arguments occurs in one of the sources. All are JSON.
func hasScalarsOf(arguments string, sources ...string) bool {
	missing := make(map[any]bool)
	visitScalars(decodeJSON(arguments), func(v any) { missing[v] = true })
	for _, source := range sources {
		visitScalars(decodeJSON(source), func(v any) { delete(missing, v) })
	}
	return len(missing) == 0
}

func decodeJSON(text string) (value any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&value) // A payload is valid JSON or empty.
	return value
}

func visitScalars(value any, visit func(any)) {
	switch v := value.(type) {
	case nil:
	case map[string]any:
		for _, item := range v {
			visitScalars(item, visit)
		}
	case []any:
		for _, item := range v {
			visitScalars(item, visit)
		}
	default:
		visit(v)
	}
}
