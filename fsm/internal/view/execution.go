package view

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Execution gives one execution.
func (v View) Execution(id types.ExecID) (render.ExecutionInfo, bool) {
	e, ok := StateOf(v).Find(id)
	if !ok {
		return render.ExecutionInfo{}, false
	}
	i := render.ExecutionSummary(StateOf(v), e)
	i.Input, i.Variables = render.Masked(StateOf(v), e, e.Input.Bytes()), render.Masked(StateOf(v), e, e.Variables.Bytes())
	i.Output = render.Masked(StateOf(v), e, render.Payload(StateOf(v), e, e.Output))
	i.FailedRefs, i.FailedNames = render.FailedSteps(StateOf(v), e)
	i.RequestFunction, i.RequestTarget = StateOf(v).PlanOf(e).RequestTo, e.RequestLinks().Target
	i.Entity, i.EntityKey = calledEntity(StateOf(v), e)
	i.Uncertain = e.UncertainCalls()
	i.EarlierRoundCompensations = len(flow.EarlierRoundRows(StateOf(v), e))
	if c := e.RequestContext(); c != "" {
		i.Context = command.RequestContext(render.Masked(StateOf(v), e, []byte(c)))
	}
	if object := function.StallError(StateOf(v), e); object != nil {
		i.StallError = render.Masked(StateOf(v), e, object)
	}
	return i, true
}

// StatusOf returns the status of an execution without reading its payloads.
func (v View) StatusOf(id types.ExecID) (types.Status, bool) {
	if e, ok := StateOf(v).Find(id); ok {
		return e.Status, true
	}
	return 0, false
}

// Count is how many executions have a status, 0 for any; of one definition, or of all.
func (v View) Count(status types.Status, definition string) int {
	const oldest, newest = -1 << 63, 1<<63 - 1
	switch {
	case status != 0 && definition != "":
		t := StateOf(v).ByStatus
		return t.Rank(state.StatusKey{Status: status, Name: definition, Created: oldest}) -
			t.Rank(state.StatusKey{Status: status, Name: definition, Created: newest, Exec: state.NewestExec})
	case status != 0:
		t := StateOf(v).ByStatus
		return t.Rank(state.StatusKey{Status: status + 1, Created: newest, Exec: state.NewestExec}) -
			t.Rank(state.StatusKey{Status: status, Created: newest, Exec: state.NewestExec})
	case definition != "":
		t := StateOf(v).ByType
		return t.Rank(state.TypeKey{Name: definition, Created: oldest}) - t.Rank(state.TypeKey{Name: definition, Created: newest, Exec: state.NewestExec})
	}
	return StateOf(v).ByTime.Len()
}

// CreatedAt returns the index of the log entry that created an id, for every id that the cluster had
// issued as of the View. For any other id the result is arbitrary, and usually above Index.
//
//go:noinline
func (v View) CreatedAt(id types.ExecID) uint64 { return StateOf(v).CreatedAt(id) }

// recordBytes estimates the encoded size of an execution or a task without its payloads.
const recordBytes = 1 << 10

// ExecutionSize estimates the bytes that a reader loads for an execution, optionally with its tasks.
// It reads no payload, so callers can reserve memory first. It returns 0 for an unknown execution.
func (v View) ExecutionSize(id types.ExecID, withTasks bool) int {
	e, ok := StateOf(v).Find(id)
	if !ok {
		return 0
	}
	n := recordBytes + len(StateOf(v).PlanOf(e).Source) + e.Input.Size() + e.Variables.Size() + v.outputSize(e, e.Output)
	if withTasks {
		for t := range StateOf(v).RecordsOf(e, 0) {
			n += recordBytes + t.Input.FullSize() + t.Output.Size() + t.Progress().Stack.FullSize()
		}
	}
	return n
}

// TaskSize is ExecutionSize for one task.
func (v View) TaskSize(id types.TaskID) int {
	t, ok := StateOf(v).FindTask(id)
	if !ok {
		return 0
	}
	return recordBytes + t.Input.FullSize() + t.Progress().Stack.FullSize() + v.outputSize(StateOf(v).ExecOf(t), t.Output)
}

// outputSize estimates an output, which may be assembled from the outputs of tasks when it is read.
func (v View) outputSize(e *state.Execution, d state.Data) int {
	if size := render.AssembledSize(StateOf(v), e, d, render.MaxAssembledOutput, 0); size <= render.MaxAssembledOutput {
		return size
	}
	return len(render.OmittedOutput)
}

// StartWarning returns the warning for the result of a start whose version has no worker, or whose input was ignored.
// It returns "" for other results and commands.
//
// After the rollback of a deployment, the highest version of a function is still registered, but only a lower version
// has workers. An outage of the new workers looks the same, so Pawl reports this state and never selects older code.
func StartWarning(b command.Body, res command.Result) string {
	c, ok := b.(*command.StartExecution)
	if ok && res.Mismatch == command.MismatchIgnored {
		return command.Join("this input was ignored, because execution ", res.Exec.String(), " has the same key and another input")
	}
	if !ok || res.Version == 0 {
		return ""
	}
	return command.Join("the execution waits for a worker of ", command.Quote(c.DefinitionName()), " version ", command.Itoa(int64(res.Version)),
		", but only a lower version has workers; if you have rolled back a deployment, see docs/functions.md#rolling-back")
}
