package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaskedJSON is a payload in which masked fields and encrypted secrets are hidden. It is read only.
//
// Only maskedBy may create one, and a View must use this type for the payloads that it returns. The tests in
// test/rules/masking_test.go enforce both rules. It is an alias so that callers can use it wherever they use a []byte.
type MaskedJSON = []byte

// maskedBy hides secrets and the values of the named fields. It also normalises the JSON that State version 1 stored.
func maskedBy(payload []byte, names []string) MaskedJSON {
	if len(names) == 0 && bytes.IndexByte(payload, '\\') < 0 { // Secrets and text to normalise both have escapes.
		return payload
	}
	return expr.Mask(expr.Normal(expr.HideEncrypted(payload)), names)
}

// masked returns a payload of an execution as readers see it.
func (s *State) masked(e *execution, payload []byte) MaskedJSON {
	return maskedBy(payload, s.maskedFields(e))
}

// maskedFields returns the masked fields of an execution. For a method, it includes those of the whole entity type,
// both now and at the time of the call.
func (s *State) maskedFields(e *execution) []string {
	names := s.maskedFieldsOfPlan(s.planOf(e))
	if e.links != nil && e.links.masks != nil {
		names = slices.Concat(names, e.links.masks.names)
	}
	if e.method != nil && len(e.method.masked) > 0 {
		return slices.Concat(names, e.method.masked)
	}
	return names
}

// maskedFieldsOfPlan returns the fields that a new execution of a plan would mask.
func (s *State) maskedFieldsOfPlan(p *def.Plan) []string {
	if p.Entity == "" {
		return p.Masked
	}
	return slices.Concat(p.Masked, s.entityMasks(p.Entity))
}

// masksSurviveVersions is the State version from which keepMaskedFields applies.
const masksSurviveVersions = Version18

// maxEarlierMasks limits the names that repeated upgrades and restarts can add to an execution.
const maxEarlierMasks = 10_000

// earlierMasks holds the masked fields of the versions that an execution has left. It is immutable.
type earlierMasks struct{ names []string }

func (m *earlierMasks) fields(f *store.Codec) { store.Each(f, 1, &m.names, store.Str) }

// keepMaskedFields keeps stored values hidden when an execution moves to a version that does not mask them.
func keepMaskedFields(s *State, c *change) *Rejection {
	if !s.since(masksSurviveVersions) || slices.Equal(s.maskedFieldsOfPlan(c.newPlan(s)), s.maskedFieldsOfPlan(s.planOf(c.e))) {
		return nil
	}
	names := slices.Compact(slices.Sorted(slices.Values(s.maskedFields(c.e))))
	if len(names) > maxEarlierMasks {
		return reject(Exhausted, "cannot ", c.phrase(), " execution ", c.e.id.String(), ": its versions have more than ", itoa(maxEarlierMasks), " masked fields")
	}
	if len(names) > 0 {
		s.link(c.e, func(l *links) { l.masks = &earlierMasks{names} })
	}
	return nil
}
