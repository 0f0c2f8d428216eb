package fsm

import (
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A model that is called again, after a restore or a rerun, gives a different response. The rules in this file keep
// that from repeating or misdirecting an effect. They identify the inline steps of an agent by their names.

// isAgentTool reports whether c has the name and the input that an agent adapter gives to the call of a tool.
func (c *Call) isAgentTool() bool {
	has := func(member string) bool {
		_, ok := expr.Get(c.Input, member)
		return ok
	}
	return c.Inline && len(c.Input) > 0 && (strings.HasSuffix(c.Name, ".tool") || strings.Contains(c.Name, ".tool.")) &&
		has("id") && has("name") && has("arguments")
}

// agentToolIdentity hashes the input without the call id and the order of its members. A model that is asked again
// after a restore may change both, but the same action must keep its idempotency key.
func (c *Call) agentToolIdentity() uint64 {
	input := expr.SetKey(c.Input, "id", []byte("null"))
	if expr.HasEncrypted(input) { // the ciphertext of a secret also differs
		input = expr.HideEncrypted(input)
	}
	return store.HashPayload(expr.AppendAlike(nil, input))
}

// firstResponse returns the journal number of the first model response that a rerun replaces, or 0.
func (s *State) firstResponse(e *execution, x *callRerun) (entry uint32) {
	for f := range s.replacedCalls(e, x) {
		if !f.call.inline || !strings.HasSuffix(f.call.name, ".model") {
			continue
		}
		if n := s.newestAttempt(e, f).entry; n != 0 && (entry == 0 || n < entry) {
			entry = n
		}
	}
	return entry
}

// replacedCalls yields the call of a rerun and the calls that the rerun deletes, among the next maxRetryScan calls.
func (s *State) replacedCalls(e *execution, x *callRerun) iter.Seq[*fragment] {
	return func(yield func(*fragment) bool) {
		scanned := 0
		for id, f := range s.fragments.From(TaskID{Exec: e.id, Serial: x.id}) {
			if scanned++; id.Exec != e.id || scanned > maxRetryScan {
				return
			}
			if (id.Serial == x.id || x.deletes(f)) && !yield(f) {
				return
			}
		}
	}
}

// discardsSignalOf reports whether a deleted call has received a signal that may approve a replaced model response.
// If the signal were delivered again, it would approve whatever the model requests next.
func (x *callRerun) discardsSignalOf(f *fragment) bool {
	return x.response != 0 && f.call.kind == def.CallSignal && f.call.signal != 0 && f.call.after >= x.response
}

// discardedApprovals describes the signals that a rerun discards, or returns "". It omits their names, which may
// contain data that the caller cannot read.
func (s *State) discardedApprovals(e *execution, x *callRerun) string {
	n := 0
	for f := range s.replacedCalls(e, x) {
		if x.discardsSignalOf(f) {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	return join(plural(n, "signal", "signals"), " that followed an earlier model response")
}

// traceDiscardedApprovals records an intervention if a rerun discards signals.
func (s *State) traceDiscardedApprovals(e *execution, x *callRerun) {
	if text := s.discardedApprovals(e, x); text != "" {
		s.intervened(e.id, Intervention{Verb: "discard", At: s.now, By: s.scratch.principal, Reason: text})
	}
}

// RerunWarning returns the warnings of a rerun as one text, which may be empty. The error is that of past, which may be nil.
func RerunWarning(v View, past Past, c *RerunExecution) (string, error) {
	shelf := v.Shelf()
	if err := shelf.layFamilies(past, []ExecID{c.Exec, c.Task.Exec}); err != nil {
		return "", err
	}
	s, left := shelf.s, maxExplainSteps
	e, ok := s.find(c.Exec)
	if !ok {
		return "", nil
	}
	warning := s.compensationWarning(e, &left)
	t, rej := s.taskBelow(c, e)
	if rej != nil || !s.execOf(t).status.Terminal() || !s.execOf(t).isCall(t) {
		return warning, nil
	}
	if text := s.discardedApprovals(s.execOf(t), s.newCallRerun(s.execOf(t), t, c.AsResult)); text != "" {
		warning = join("the rerun discards ", text, ", so that an old approval cannot apply to a new request; ",
			"send a signal again if it still applies; ", warning)
	}
	return strings.TrimSuffix(warning, "; "), nil
}
