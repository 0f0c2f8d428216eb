package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/expr"
)

// memberSteps limits one member of a streamed output. A step copies 256 bytes, or visits one nested member.
const memberSteps = MaxAssembledOutput / 256

// StreamTasks is like Tasks, but does not assemble the output of a loop or a join, which may be as large as the
// execution. For such a task, Output is nil, and the second value yields each member of the output as a JSON object.
// For other tasks, the second value is nil.
//
//go:noinline
func (v View) StreamTasks(id ExecID) iter.Seq2[TaskInfo, iter.Seq[MaskedJSON]] {
	return func(yield func(TaskInfo, iter.Seq[MaskedJSON]) bool) {
		e, ok := stateOf(v).find(id)
		if !ok {
			return
		}
		for t := range stateOf(v).recordsOf(e, 0) {
			var i TaskInfo
			members := v.outputMembers(e, t.output)
			if members == nil {
				i = v.info(e, t)
			} else {
				i = stateOf(v).brief(e, t)
				i.Input = stateOf(v).masked(e, stateOf(v).shownJSON(e, t))
			}
			if !yield(i, members) {
				return
			}
		}
	}
}

func (v View) outputMembers(e *execution, d Data) iter.Seq[MaskedJSON] {
	var members iter.Seq2[string, expr.Value]
	switch s := stateOf(v); d.kind {
	case dataJoin:
		members = (&joinOutput{s: s, e: e, t: s.taskAt(e, d.of)}).Range
	case dataLoop:
		members = (&loopOutput{s: s, e: e, t: s.taskAt(e, d.of)}).Range
	default:
		return nil
	}
	return func(yield func(MaskedJSON) bool) {
		for key, value := range members {
			name := append(expr.AppendString([]byte{'{'}, key), ':')
			b, err := value.AppendWithin(name, &expr.Budget{Steps: memberSteps})
			if err != nil { // The member contains another loop or join, whose own task has the whole output.
				b = append(name, omittedOutput...)
			}
			if !yield(stateOf(v).masked(e, append(b, '}'))) {
				return
			}
		}
	}
}
