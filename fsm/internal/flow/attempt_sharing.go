package flow

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// An outage can stall many forward-only executions for a day. The attempts of a failing call have the same input and
// usually the same stack trace, so both are stored once, in the shared arguments of the execution.

const (
	// attemptsSharePayloads is the State version from which the functions in this file apply.
	attemptsSharePayloads = command.Version20
	// minSharedBytes is the size from which sharing saves more than the ranges and the page cost.
	minSharedBytes = 128
	// maxSharingSteps limits the earlier tasks whose inputs are compared with that of a failed attempt.
	maxSharingSteps = 4
)

// shareWithRetry moves the input and the stack trace of a failed attempt to the shared arguments. retry is the next
// attempt, which has the same input and is in no table yet.
func shareWithRetry(s *state.State, e *state.Execution, retry *state.Task) {
	if !e.ForwardOnly() || !s.Since(attemptsSharePayloads) {
		return
	}
	failed := s.Tasks.Mut(s.TaskAt(e, retry.RetriedOf))
	if hasShareableInput(s, e, failed) {
		retry.Input = shareInput(s, e, failed)
	}
	if !isWorthSharing(failed.Output) {
		return
	}
	output := failed.Output.Given()
	object := ErrorOf(state.RawData(output))
	if stack, _ := expr.Get(object, "stack"); len(stack) >= minSharedBytes {
		shared, ok := stackOfPreviousAttempt(s, failed, stack)
		if !ok {
			shared = share(s, e, stack)
		}
		failed.Output = state.RawData(expr.SetKey(output, "error", withoutStack(object)))
		failed.SetProgress(state.Progress{Stack: shared})
	}
}

func hasShareableInput(s *state.State, e *state.Execution, t *state.Task) bool {
	return isWorthSharing(t.Input) && e.IsCall(t) && s.CallOf(t).Call.Kind == def.CallStep
}

// shareInput replaces the input of an attempt, and the equal inputs of the steps just before it. Functions often pass
// the same order to each step.
func shareInput(s *state.State, e *state.Execution, failed *state.Task) state.Data {
	input := failed.Input.Given()
	shared := share(s, e, input)
	for serial := failed.ID.Serial; serial > 0 && failed.ID.Serial-serial <= maxSharingSteps; serial-- {
		t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: serial})
		if ok && t.Input.Sum == shared.Sum && hasShareableInput(s, e, t) && bytes.Equal(t.Input.Given(), input) {
			s.Tasks.Mut(t).Input = shared
		}
	}
	return shared
}

// isWorthSharing excludes large payloads, because the size of an entry would not limit the work of copying them.
func isWorthSharing(d state.Data) bool {
	return d.Kind == state.DataRaw && d.Size() >= minSharedBytes && d.Size() <= state.LargePayload
}

func share(s *state.State, e *state.Execution, payload []byte) state.Data {
	s.Spend(len(payload) / state.PayloadUnit)
	return stream.SharedData(store.HashPayload(payload), []state.ByteRange{stream.AppendArguments(s, e.ID, payload)})
}

// setStallError stores the error of an attempt that is requeued. It never adds to the shared arguments, because a stall
// can repeat without limit. The caller must be allowed to change t.
func setStallError(s *state.State, t *state.Task, output state.Data) {
	object := ErrorOf(output)
	stack, _ := expr.Get(object, "stack")
	shared, ok := stackOfPreviousAttempt(s, t, stack)
	if ok {
		object = withoutStack(object)
	}
	t.SetStallError(state.RawData(slices.Clone(object)), shared)
}

// stackOfPreviousAttempt returns the shared stack trace of the attempt before t, if it equals stack.
func stackOfPreviousAttempt(s *state.State, t *state.Task, stack []byte) (state.Data, bool) {
	if len(stack) < minSharedBytes {
		return state.Data{}, false
	}
	if previous, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.RetriedOf}); ok {
		if shared := previous.Progress().Stack; shared.FullSize() == len(stack) && bytes.Equal(s.FullInput(t.ID.Exec, shared).Given(), stack) {
			return shared, true
		}
	}
	return state.Data{}, false
}

// withoutStack keeps the member, so that the order of the members is the same after the stack trace is inserted again.
func withoutStack(object []byte) []byte { return expr.SetKey(object, "stack", []byte(`""`)) }
