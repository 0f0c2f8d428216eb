package fsm

import (
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/effects"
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

// isModelCall reports whether c is an agent's call of a model.
func (c *callInfo) isModelCall() bool { return c.inline && strings.HasSuffix(c.name, ".model") }

// noteModelUse records that the result of e may depend on a model. The caller may change e.
func (s *State) noteModelUse(e *execution) {
	if !e.usedModel() {
		s.link(e, func(l *links) { l.usedModel = true })
	}
}

func (e *execution) usedModel() bool { return e.links != nil && e.links.usedModel }

// inheritModelUse copies usedModel from a finished child, which may be archived or deleted before a rerun of e.
func (s *State) inheritModelUse(e *execution, t *task, child *execution) {
	if !child.usedModel() {
		return
	}
	if s.noteModelUse(e); e.isCall(t) {
		s.fragments.Mut(s.callOf(t)).call.childUsedModel = true
	}
}

// firstResponse returns the journal number of the first model response that a rerun replaces, or 0. The result of a
// child that used a model counts as a response.
func (s *State) firstResponse(e *execution, x *callRerun) (entry uint32) {
	if !e.usedModel() {
		return 0
	}
	limit := maxRetryScan
	if s.since(unknownIsNotSafe) { // MaxFunctionTasks bounds the scan, and it ends at the first response
		limit = math.MaxInt
	}
	_, entry = x.facts().ReplacesResponse(s.historyOf(e), limit)
	return entry
}

// discardsMessageOf reports whether a deleted call has received a signal or a request that may approve a replaced model
// response. If it were delivered again, it would approve whatever the model asks for next. An operator can also
// discard all messages.
func (x *callRerun) discardsMessageOf(f *fragment) bool {
	return x.discardsMessages || f.facts().MayApprove(x.response)
}

// discardedApprovals describes the messages that a rerun discards, or returns "". It omits their names, which may
// contain data that the caller cannot read.
func (s *State) discardedApprovals(e *execution, x *callRerun) string {
	if x.discardsMessages {
		return "all signals and requests that the deleted calls had received"
	}
	r, signals, requests := x.facts().DiscardsMessages(s.historyOf(e), x.response, maxRetryScan)
	if r.Answer == effects.Unknown && s.since(unknownIsNotSafe) {
		return "all signals and requests that followed an earlier model response"
	}
	var parts []string
	if signals > 0 {
		parts = append(parts, plural(signals, "signal", "signals"))
	}
	if requests > 0 {
		parts = append(parts, plural(requests, "request", "requests"))
	}
	if parts == nil {
		return ""
	}
	return join(strings.Join(parts, " and "), " that followed an earlier model response")
}

// traceDiscardedApprovals records an intervention if a rerun discards messages.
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
	s, left := stateOf(shelf.view), maxExplainSteps
	e, ok := s.find(c.Exec)
	if !ok {
		return "", nil
	}
	warning := s.compensationWarning(e, &left)
	t, rej := s.taskBelow(c, e)
	if rej != nil || !s.execOf(t).status.Terminal() || !s.execOf(t).isCall(t) {
		return warning, nil
	}
	at := s.execOf(t)
	if n := len(s.earlierRoundRows(at)); n > 0 && s.isUndoTask(at, t) { // This rerun acts as CompensateExecution.
		warning = join(EarlierRoundsWarning(n), "; ", warning)
	}
	x, _ := s.selectRerun(at, t, c)
	x.discardsMessages = false // A discard that the caller has requested needs no warning.
	if text := s.discardedApprovals(at, x); text != "" {
		warning = join("the rerun discards ", text, ", so that an old approval cannot apply to a new action; ",
			"send again whatever still applies; ", warning)
	}
	return strings.TrimSuffix(warning, "; "), nil
}
