package view

import (
	"bytes"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Task gives one record.
func (v View) Task(id types.TaskID) (render.TaskInfo, bool) {
	t, ok := StateOf(v).FindTask(id)
	if !ok {
		return render.TaskInfo{}, false
	}
	return v.info(StateOf(v).ExecOf(t), t), true
}

// Tasks gives the records of an execution from a serial on, in the order in which they
// were made.
//
//go:noinline
func (v View) Tasks(id types.ExecID, from uint32) iter.Seq[render.TaskInfo] {
	return func(yield func(render.TaskInfo) bool) {
		e, ok := StateOf(v).Find(id)
		if !ok {
			return
		}
		for t := range StateOf(v).RecordsOf(e, from) {
			if !yield(v.info(e, t)) {
				return
			}
		}
	}
}

func (v View) info(e *state.Execution, t *state.Task) render.TaskInfo {
	i := render.TaskSummary(StateOf(v), e, t)
	i.Input, i.Output = render.Masked(StateOf(v), e, render.TaskInput(StateOf(v), e, t)), render.Masked(StateOf(v), e, render.Payload(StateOf(v), e, StateOf(v).FullOutput(t)))
	if checkpoint := t.Progress().Checkpoint.Given(); checkpoint != nil {
		i.Checkpoint = render.Masked(StateOf(v), e, checkpoint)
	}
	return i
}

// shownRecord gives one record as readers see it.
func shownRecord(s *state.State, e *state.Execution, serial uint32) (*state.Task, bool) {
	return s.FindTask(types.TaskID{Exec: e.ID, Serial: serial})
}

// NewestTask is the task that a reference name stands for in an execution: the newest
// open one, else the newest. The suffix of an iteration may be given.
func (v View) NewestTask(id types.ExecID, ref string) (types.TaskID, bool) {
	e, ok := StateOf(v).Find(id)
	if !ok {
		return types.TaskID{}, false
	}
	if t, open := dispatch.OpenTaskByRef(StateOf(v), e, ref); open {
		return t.ID, true
	}
	t, made := dispatch.TaskByRef(StateOf(v), e, ref, func(*state.Task) bool { return true })
	if !made {
		return types.TaskID{}, false
	}
	return t.ID, true
}

// OpenTaskID returns the id of the task that a command.UpdateTask with this reference name would update.
func (v View) OpenTaskID(exec types.ExecID, ref string) (types.TaskID, bool) {
	t, rej := flow.TaskToUpdate(StateOf(v), &command.UpdateTask{Exec: exec, Ref: ref})
	if rej != nil {
		return types.TaskID{}, false
	}
	return t.ID, true
}

// Step returns the definition of a task's step. The inputParameters of a dynamic fork's member come from a payload, so
// they are masked.
func (v View) Step(id types.TaskID) (render.StepInfo, bool) {
	i, _ := v.StepForWorker(id)
	t, ok := StateOf(v).FindTask(id)
	if ok && t.Member != 0 {
		input, _ := expr.Get(i.Source, "inputParameters")
		if shown := render.Masked(StateOf(v), StateOf(v).ExecOf(t), input); !bytes.Equal(shown, input) {
			i.Source = expr.SetKey(i.Source, "inputParameters", shown)
		}
	}
	return i, ok
}

// StepForWorker is like Step without masking. Only the worker that holds the task's lease may receive the result.
//
//go:noinline
func (v View) StepForWorker(id types.TaskID) (render.StepInfo, bool) {
	return render.StepForWorker(StateOf(v), id)
}

// StreamTasks is like Tasks, but does not assemble the output of a loop or a join, which may be as large as the
// execution. For such a task, Output is nil, and the second value yields each member of the output as a JSON object.
// For other tasks, the second value is nil.
//
//go:noinline
func (v View) StreamTasks(id types.ExecID) iter.Seq2[render.TaskInfo, iter.Seq[state.MaskedJSON]] {
	return func(yield func(render.TaskInfo, iter.Seq[state.MaskedJSON]) bool) {
		e, ok := StateOf(v).Find(id)
		if !ok {
			return
		}
		for t := range StateOf(v).RecordsOf(e, 0) {
			var i render.TaskInfo
			members := v.outputMembers(e, t.Output)
			if members == nil {
				i = v.info(e, t)
			} else {
				i = render.TaskSummary(StateOf(v), e, t)
				i.Input = render.Masked(StateOf(v), e, render.TaskInput(StateOf(v), e, t))
			}
			if !yield(i, members) {
				return
			}
		}
	}
}

// memberSteps limits one member of a streamed output. A step copies 256 bytes, or visits one nested member.
const memberSteps = render.MaxAssembledOutput / 256

func (v View) outputMembers(e *state.Execution, d state.Data) iter.Seq[state.MaskedJSON] {
	var members iter.Seq2[string, expr.Value]
	switch s := StateOf(v); d.Kind {
	case state.DataJoin:
		members = (&render.JoinOutput{S: s, E: e, T: s.TaskAt(e, d.Of)}).Range
	case state.DataLoop:
		members = (&render.LoopOutput{S: s, E: e, T: s.TaskAt(e, d.Of)}).Range
	default:
		return nil
	}
	return func(yield func(state.MaskedJSON) bool) {
		for key, value := range members {
			name := append(expr.AppendString([]byte{'{'}, key), ':')
			b, err := value.AppendWithin(name, &expr.Budget{Steps: memberSteps})
			if err != nil { // The member contains another loop or join, whose own task has the whole output.
				b = append(name, render.OmittedOutput...)
			}
			if !yield(render.Masked(StateOf(v), e, append(b, '}'))) {
				return
			}
		}
	}
}
