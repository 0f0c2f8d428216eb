package replay

import (
	"cmp"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// ambiguities tracks the cases in which the code does not show what its author intends. A strict function stalls on them.
type ambiguities struct {
	// unknown holds the calls that may have had an effect of which the code is unaware. Unless the function is strict,
	// it holds only dropped steps and tasks.
	unknown map[signature]*callSet
	// refusals holds the loaded calls that the server has refused, because their key belongs to another input.
	refusals map[signature]*record
	// unanswered holds the steps whose newest call has failed with an unknown outcome, by key or reference name.
	unanswered map[stepKey]struct{}
}

// signature is the same for equal calls.
type signature struct {
	groupKey
	digest uint64
}

func (f *Future) signature() signature {
	return signature{groupKey{f.call.Name, classOf(f.call.Kind)}, f.call.Digest}
}

// acceptsKey reports whether a call of this kind is an effect that can have a key and be strict.
func acceptsKey(kind apiv1.CallKind) bool { return isEffect(kind) && kind != kindSend }

// isStrict reports whether a call or a registration must not use a record with other arguments.
func (m *Machine) isStrict(f *Future) bool {
	inherits := acceptsKey(f.call.Kind) || f.call.Kind == kindRegistration && !f.implicit
	return f.options.Strict || m.config.Strict && inherits && !f.options.NotStrict
}

// markUnknown notes that the code has continued without the outcome of f.
func (m *Machine) markUnknown(f *Future) {
	kind := f.call.GetKind()
	if f.call.GetReadOnly() && m.forwardOnly() {
		return
	}
	if acceptsKey(kind) && (m.config.Strict || m.config.DependsOnRules != nil && f.Dropped && classOf(kind) != kindChild) {
		ensure(&m.unknown, f.signature()).add(f.record, f.call.Branch)
	}
}

// noteAnswer runs when a strict function receives the outcome of an effect.
func (m *Machine) noteAnswer(f *Future) {
	if !acceptsKey(f.call.Kind) || classOf(f.call.Kind) == kindChild {
		return
	}
	key := stepKey{f.call.Name, cmp.Or(f.call.Key, f.record.Ref)}
	if !f.record.UnknownOutcome {
		delete(m.unanswered, key)
		return
	}
	if m.unanswered == nil {
		m.unanswered = make(map[stepKey]struct{})
	}
	m.unanswered[key] = struct{}{}
}

// UnansweredStep returns the name of a step of a strict function that has failed with an unknown outcome, or "". It
// ignores a call whose key a later call has used.
func (m *Machine) UnansweredStep() string {
	for key := range m.unanswered {
		return key.name
	}
	return ""
}

// noteAbandoned marks the effects of a call or a branch that has lost a Select.
func (m *Machine) noteAbandoned(f *Future) {
	if !m.config.Strict || f.seen {
		return
	}
	if f.branch != nil && f.ended == 0 {
		wanted, lost := m.openEffects(f.branch, false)
		f.branch.abandonedCalls = append(wanted, lost...)
	}
	for call := range f.abandonedCalls {
		m.markUnknown(call)
	}
}

// noteOutcome updates the unknown outcomes after the code has read f.
func (m *Machine) noteOutcome(f *Future) {
	if f.seen = true; !m.config.Strict || f.Dropped {
		return
	}
	for call := range f.abandonedCalls {
		if call.ended == 0 || call.Dropped || call.record.UnknownOutcome {
			m.markUnknown(call)
		} else if set := m.unknown[call.signature()]; set != nil {
			set.remove(call.record)
		}
	}
}

// abandonedCalls yields f if it is a call. For a branch, it yields the effects that were open when it last lost a Select.
func (f *Future) abandonedCalls(yield func(*Future) bool) {
	if f.branch == nil {
		yield(f)
	} else {
		slices.Values(f.branch.abandonedCalls)(yield)
	}
}

// checkIntent stalls the function if it is unclear whether an effect is new work.
func (m *Machine) checkIntent(f *Future) {
	call, isNew := f.call, f.record.unsent && !f.call.Interrupted
	if r := m.refusals[f.signature()]; r != nil && isNew && call.Strict && call.Conflict == apiv1.NewCall_JOIN {
		m.abort(Ambiguous, m.refusedJoin(r))
	}
	set := m.unknown[f.signature()]
	if set == nil || call.Key != "" || m.config.Strict && !(isNew && call.Strict) {
		return
	}
	switch ref := set.conflict(call.Branch); {
	case ref == "":
	case m.config.Strict && classOf(call.Kind) == kindChild: // The recorded child cannot get a key afterwards.
		m.abort(Ambiguous, "the strict function repeats the call "+ref+", whose outcome is unknown; "+
			m.advice("to retry the child, remove the repeat, let the function fail, and run `pawl execution retry`", "if it is the same work, remove the repeat")+
			"; for separate work, give only the new call a key with WithKey")
	case m.config.Strict:
		m.abort(Ambiguous, fmt.Sprintf("the strict function repeats the call %s, whose outcome is unknown; "+
			"call %s.WithKey with the same key for a retry, or with different keys for separate work%s", ref, call.Name, m.readOnlyAdvice(call)))
	default:
		m.noteRules("it repeats the dropped call " + ref + ", which is a retry under the rules of 0.4 and new work under those of 0.3")
	}
}

func (m *Machine) refusedJoin(r *record) string {
	remedy := m.advice("use another key for this call only, WithKeyFreeAtEnd to start new work, or NotStrict to accept that execution's result",
		"pass the same input, or add NotStrict to accept that execution's result; another key for this call, or WithKeyFreeAtEnd, does the work again")
	return fmt.Sprintf("the key of the strict call %s belongs to an execution with another input, or to the caller itself; %s (%s)", r.Ref, remedy, r.Reason)
}

// applyChildRules handles the children among the effects that a returning function would wait for. It returns the
// effects to wait for, and those to drop.
func (m *Machine) applyChildRules(open, lost []*Future) (wanted, dropped []*Future) {
	for _, f := range open {
		switch {
		case f.call.Kind != kindChild, m.interrupts(f):
		case m.config.Strict: // The stall outlasts the child, because every replay returns before it delivers the child's result.
			m.abort(Ambiguous, "the strict function returns while its child "+f.record.Ref+" is open, and this stall does not stop the child; "+
				"wait for it with Get, stop it with Cancel, or, for new executions only, start it with Detach")
		case m.config.Rules == apiv1.FunctionRules_FUNCTION_RULES_V0_3:
			m.noteOpenChild(f)
			lost = append(lost, f)
			continue
		default:
			m.noteOpenChild(f)
		}
		wanted = append(wanted, f)
	}
	return wanted, lost
}

// NoteUnawaitedChildren calls Config.DependsOnRules if no branch waits for an open child. Only the driver may call it.
func (m *Machine) NoteUnawaitedChildren() {
	for _, r := range m.loaded {
		if f := r.future; r.Kind == kindChild && f != nil && f.isOpenEffect() && !f.lost && len(f.waiters) == 0 {
			m.noteOpenChild(f)
		}
	}
}

func (m *Machine) noteOpenChild(f *Future) {
	m.noteRules("it has not waited for the child " + f.record.Ref + ", which a return awaits under the rules of 0.4 and cancels under those of 0.3")
}

// noteRules reports the first reason in a run.
func (m *Machine) noteRules(reason string) {
	if report := m.config.DependsOnRules; report != nil && !m.config.Strict {
		m.config.DependsOnRules, m.unknown = nil, nil
		report(reason)
	}
}
