package replay

import (
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// stepKey identifies the work of a step or a task that has a key.
type stepKey struct{ name, key string }

// keyedCall is the newest call of a run with one stepKey.
type keyedCall struct {
	record *record
	digest uint64
}

// hasStepKey reports whether a call has a key that is not part of its digest.
func hasStepKey(call *apiv1.NewCall) bool {
	return call.Key != "" && isStepOrTask(call.Kind)
}

// byIdentity returns the oldest unused record that has the call's arguments and no conflicting key, or nil. A record
// without a key fits, because the key may have been deployed after the call.
func (m *Machine) byIdentity(g *group, call *apiv1.NewCall) *record {
	if !hasStepKey(call) {
		return m.byArguments(g, call)
	}
	return older(m.byArguments(g.withKey(call.Key), call), m.byArguments(g.withKey(""), call))
}

// linkKey links a call to the previous call of the run with the same key.
func (m *Machine) linkKey(f *Future) {
	previous := ensure(&m.keyed, stepKey{f.call.Name, f.call.Key})
	if r := previous.record; r != nil {
		if previous.digest != f.call.Digest && !r.NotHappened {
			m.abort(Ambiguous, m.reusedKey(f.call, r))
		}
		f.call.Repeats = r.Ref
	}
	*previous = keyedCall{f.record, f.call.Digest}
}

// verifyKey checks that no unused, required record has the key of a new call. Such a record has other arguments.
func (m *Machine) verifyKey(f *Future) string {
	if !hasStepKey(f.call) {
		return ""
	}
	for key := range f.namesakes {
		if g := m.groups[key]; g != nil {
			if r := g.withKey(f.call.Key).records.firstUnused(); r != nil && r.Held {
				return changedRetry(r)
			} else if r != nil {
				return m.reusedKey(f.call, r)
			}
		}
	}
	return ""
}

func (m *Machine) reusedKey(call *apiv1.NewCall, r *record) string {
	return fmt.Sprintf("the function calls %s with the key of the call %s, but with other arguments; "+
		"pass the same arguments for the same work, or another key for other work%s",
		call.Name, r.Ref, m.advice("", ", and keep the keys of recorded calls")+m.correctionAdvice(r))
}
