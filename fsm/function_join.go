package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A child or a detached start with a key joins the execution that has this key. If that execution was started with
// another input, the join may return the result of different work. A strict call is then refused, and any other is listed.

// joinsCompareInputs is the State version from which this applies.
const joinsCompareInputs = Version18

// KeyConflict is the behaviour of a call whose key belongs to an existing execution. The numbers are stored.
type KeyConflict uint8

// The values of KeyConflict.
const (
	ConflictJoin          KeyConflict = iota // use that execution
	ConflictFail                             // fail the call
	ConflictFailIfRunning                    // fail the call while that execution is open, and otherwise start a new one
)

func (k KeyConflict) strategy() Strategy {
	return [...]Strategy{ReturnExisting, FailExisting, FailOnRunning}[k]
}

// strategyName returns the name that parseStrategy reads.
func (k KeyConflict) strategyName() string {
	return [...]string{"RETURN_EXISTING", "FAIL", "FAIL_ON_RUNNING"}[k]
}

// checkJoin applies a call's options to the execution that has its key. If the call must fail, it returns the error's
// type and message.
func (s *State) checkJoin(e *execution, t *task, holder *execution, input []byte) (errorType, message string) {
	f := s.callOf(t)
	switch {
	case f.call.options().conflict != ConflictJoin:
		if holder.options().stagedBy.Exec != e.id {
			s.claimStaged(holder)
		}
		return callAlreadyExists, join("an execution with this idempotency key exists: ", holder.id.String())
	case f.call.strict && holder.id == e.id && s.repeatsUsedTimer(e, t, holder):
		s.fragments.Mut(f).call.refused = true
		return callConflict, "the calling execution has this key itself, so the call would start nothing; omit the key, or include a counter in it"
	case !s.since(joinsCompareInputs) || s.startedWith(holder, input):
	case f.call.strict:
		s.fragments.Mut(f).call.refused = true
		return callConflict, join("execution ", holder.id.String(), " has this key, but was started with another input; ",
			"use a key that identifies the work, or set the call's conflict option")
	default:
		s.markUncertain(s.executions.Mut(e), t, DifferentInput)
	}
	if s.repeatsUsedTimer(e, t, holder) {
		s.listUndelivered(t)
	}
	return "", ""
}

// startedWith is hasFirstInput for a command, whose work budget it spends.
func (s *State) startedWith(e *execution, input []byte) bool {
	s.spend((len(input) + e.input.size()) / payloadUnit)
	return s.hasFirstInput(e, input)
}

// hasFirstInput reports whether a start with this input would have given e the input of its first round.
func (s *State) hasFirstInput(e *execution, input []byte) bool {
	first := e.linked().firstInput
	if first == 0 {
		if len(input) == e.input.size() && bytes.Equal(input, e.input.bytes()) {
			return true
		}
		first = comparableInput(e.input)
	}
	given := raw(input)
	if defaults := s.planOf(e).InputDefaults; defaults != nil && comparableInput(given) != first {
		given = withInputTemplate(s.literal(e, defaults), given)
	}
	return comparableInput(given) == first
}

// noteFirstInput runs before a change replaces the input of a keyed execution. A continuation preserves the hash of
// the first input, and an operator's new input replaces it.
func (s *State) noteFirstInput(c *change) {
	if c.e.idempotencyKey == "" || !s.since(joinsCompareInputs) {
		return
	}
	switch stored := c.e.linked().firstInput != 0; {
	case !stored && c.op == opContinue:
		s.link(c.e, func(l *links) { l.firstInput = comparableInput(c.e.input) })
	case stored && c.op == opRerun && len(c.rerun().WorkflowInput) > 0:
		s.link(c.e, func(l *links) { l.firstInput = 0 })
	}
}

// comparableInput returns a hash that is never 0, and that ignores formatting and the order of members. It also ignores
// the values of secrets, because their ciphertexts differ between reports, and the type hints that only Python sends.
func comparableInput(input Data) uint64 {
	text := expr.SetKey(expr.HideEncrypted(input.bytes()), "pawl.types", []byte("null"))
	return store.HashPayload(expr.CanonicalNumbers(expr.AppendAlike(nil, text))) | 1
}

// checksDetachedJoin reports whether t is a detached start that needs the execution with its key, and not only its id.
func (s *State) checksDetachedJoin(e *execution, t *task) bool {
	return s.since(joinsCompareInputs) && s.nodeOf(e, t.node).Called == def.CallStart && s.optionsOfTask(e, t).key != ""
}

// stopsDetachedStart applies checkJoin to a detached start, and reports whether t has failed or waits for the archive.
func (s *State) stopsDetachedStart(e *execution, t *task, c *StartExecution) bool {
	if !s.checksDetachedJoin(e, t) {
		return false
	}
	id, _ := s.holderOf(s.startKeyOf(c), c.Strategy) // waitsForKey has handled a missing lookup
	holder, found := s.find(id)
	switch {
	case id.IsZero(), c.Strategy == FailOnRunning && (!found || holder.status.Terminal()):
		return false
	case !found:
		s.beginJob(t, jobRecall)
		return true
	}
	errorType, message := s.checkJoin(e, t, holder, c.Input)
	if errorType == "" {
		return false
	}
	r := s.enter(s.execOf(t))
	t = s.tasks.Mut(t)
	s.failInline(r, t, TaskStatusFailedTerminal, t.setCallError(errorType, message))
	s.leave(r)
	return true
}
