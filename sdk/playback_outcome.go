package pawl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// outcome compares the finished run with the recording.
func (p *playback) outcome() *ReplayOutcome {
	o := describeEnd(p.context.machine)
	if p.waiting != "" {
		o.Status, o.Reason = ReplayStalled, p.waiting
	}
	used := p.compareCalls(o)
	if o.Status == ReplayStalled {
		o.addDifference("the function stalls: %s", o.Reason)
		return o
	}
	for _, r := range p.past.calls {
		// A later record may repeat a dropped wait, or correct the arguments of a step.
		replaced := r.Outcome == apiv1.RecordedCall_DROPPED && (!replay.IsEffect(r.Kind) || p.records[replay.Replacement(r.Ref)] != nil)
		if !used[r.Ref] && !r.Compensation && isCompared(r.Kind) && !replaced && !r.AfterFailure && !r.Undecided && !r.Refused {
			o.addDifference("the function does not make the recorded call %s", r.Ref)
		}
	}
	p.compareEnd(o)
	return o
}

func describeEnd(m *replay.Machine) *ReplayOutcome {
	switch end := m.Ending(); {
	case m.FaultCause().Panic != nil:
		return &ReplayOutcome{Status: ReplayStalled, Reason: m.Fault() + "\n" + m.FaultCause().Stack}
	case m.Fault() != "":
		return &ReplayOutcome{Status: ReplayStalled, Reason: m.Fault()}
	case end.GetReturn() != nil:
		return &ReplayOutcome{Status: ReplayCompleted, Result: json.RawMessage(unwrap(end.GetReturn().Output, reflect.TypeFor[any]()))}
	case end.GetFail() != nil:
		return &ReplayOutcome{Status: ReplayFailed, Reason: end.GetFail().Reason}
	case end.GetCanceled() != nil:
		return &ReplayOutcome{Status: ReplayCanceled}
	case end.GetContinue() != nil:
		return &ReplayOutcome{Status: ReplayContinued}
	}
	return &ReplayOutcome{Status: ReplayWaiting}
}

// compareCalls adds the new and changed calls to o, and returns the reference names of all calls.
func (p *playback) compareCalls(o *ReplayOutcome) map[string]bool {
	used, mayContinue := make(map[string]bool, len(p.calls)), !p.experiment && p.isUnfinished()
	for _, call := range p.calls {
		ref := call.future.Result().Ref
		used[ref] = true
		switch r := p.records[ref]; {
		case !isCompared(call.Kind):
		case r != nil:
			if d := p.changedArguments(call.NewCall, r); d != "" {
				o.addDifference("the call %s has other arguments: %s", ref, d)
			}
		default:
			o.NewCalls = append(o.NewCalls, ReplayCall{Ref: ref, Name: call.Name, Input: append(json.RawMessage(nil), call.Input...)})
			if !mayContinue || !call.afterEnd {
				o.addDifference("the function makes the new call %s", ref)
			}
		}
	}
	return used
}

// isCompared reports whether a new, changed or unused call of this kind is a difference.
func isCompared(kind apiv1.CallKind) bool {
	return kind != apiv1.CallKind_CALL_KIND_VALUE && kind != apiv1.CallKind_CALL_KIND_STATE && kind != apiv1.CallKind_CALL_KIND_CANCELLATION
}

// isUnfinished reports whether the recorded status does not come from the function's code, because the execution is
// open, or because an operator or a limit has stopped it.
func (p *playback) isUnfinished() bool {
	has := func(name string) bool {
		return slices.ContainsFunc(p.past.calls, func(r *apiv1.RecordedCall) bool {
			return r.Kind == apiv1.CallKind_CALL_KIND_CANCELLATION && r.Name == name
		})
	}
	switch p.file.Execution.Status {
	case Completed:
		return false
	case Failed:
		return has("stop")
	case TimedOut:
		return has("stop") || !hasError(p.file.Execution.Output)
	case Terminated:
		return has("stop") || !has("cancel")
	}
	return true
}

func hasError(output json.RawMessage) bool { return parseObject(string(output))["error"] != nil }

func (p *playback) compareEnd(o *ReplayOutcome) {
	e, end := &p.file.Execution, p.context.machine.Ending()
	var difference string
	switch {
	case p.isUnfinished():
	case e.Status == Completed && o.Status == ReplayCompleted:
		result, masked := p.file.result()
		difference = masked.difference("output", end.GetReturn().Output, result)
	case e.Status != Completed && o.Status == ReplayFailed && hasError(e.Output):
		actual, recorded := parseObject(end.GetFail().Output)["error"], parseObject(string(e.Output))["error"]
		difference = p.masked[""].difference("output.error", string(actual), string(recorded))
	case e.Status == Failed && o.Status == ReplayFailed:
	case e.Status == Terminated && o.Status == ReplayCanceled:
	case e.Status == Terminated && o.Status == ReplayWaiting: // It was terminated during its cancellation.
	default:
		difference = fmt.Sprintf("the status is %s, but was %s", o.Status, e.Status)
		if o.Reason != "" {
			difference += "; the reason is " + o.Reason
		}
	}
	if difference != "" {
		o.addDifference("the function has another outcome: %s", difference)
	}
}

func (o *ReplayOutcome) addDifference(format string, args ...any) {
	o.Differences = append(o.Differences, fmt.Sprintf(format, args...))
}
