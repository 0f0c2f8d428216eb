package fsm

// recordBytes estimates the encoded size of an execution or a task without its payloads.
const recordBytes = 1 << 10

// ExecutionSize estimates the bytes that a reader loads for an execution, optionally with its tasks.
// It reads no payload, so callers can reserve memory first. It returns 0 for an unknown execution.
func (v View) ExecutionSize(id ExecID, withTasks bool) int {
	e, ok := stateOf(v).find(id)
	if !ok {
		return 0
	}
	n := recordBytes + len(stateOf(v).planOf(e).Source) + e.input.size() + e.variables.size() + v.outputSize(e, e.output)
	if withTasks {
		for t := range stateOf(v).recordsOf(e, 0) {
			n += recordBytes + t.input.fullSize() + t.output.size()
		}
	}
	return n
}

// TaskSize is ExecutionSize for one task.
func (v View) TaskSize(id TaskID) int {
	t, ok := stateOf(v).findTask(id)
	if !ok {
		return 0
	}
	return recordBytes + t.input.fullSize() + v.outputSize(stateOf(v).execOf(t), t.output)
}

// outputSize estimates an output, which may be assembled from the outputs of tasks when it is read.
func (v View) outputSize(e *execution, d Data) int {
	if size := stateOf(v).assembledSize(e, d, MaxAssembledOutput, 0); size <= MaxAssembledOutput {
		return size
	}
	return len(omittedOutput)
}
