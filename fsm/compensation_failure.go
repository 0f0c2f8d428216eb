package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A compensation that has failed or did not run leaves an effect behind. Its row stays until CompensateExecution has
// run it successfully, and the execution counts it and lists it in its output.

// failedCompensationsAreKept is the State version from which these rows stay.
const failedCompensationsAreKept = Version13

// failedCompensationsKey is the output member that lists them.
const failedCompensationsKey = "pawl.failed_compensations"

// maxListedFailures bounds that list.
const maxListedFailures = 100

// failedAttempt is the last attempt of a failed compensation. It outlives the task, and is immutable.
type failedAttempt struct {
	serial      uint32
	ref, reason string
	key         TaskKey
}

func (a *failedAttempt) fields(f *store.Codec) {
	store.Num(f, 1, &a.serial)
	store.Str(f, 2, &a.ref)
	store.Str(f, 3, &a.reason)
	f.Message(4, a.key.fields)
}

// failedCompensations returns the number of compensations that have failed permanently or did not run.
func (e *execution) failedCompensations() int {
	switch x := e.saga; {
	case x == nil:
		return 0
	case x.failedRows == 0: // failures before failedCompensationsAreKept have no rows
		return int(x.unresolved + x.failed)
	default:
		return int(x.unresolved)
	}
}

// countUnresolved updates the count after a change of the rows or the status. The caller must be allowed to change e.
func (s *State) countUnresolved(e *execution) {
	if x := e.saga; x != nil && s.since(failedCompensationsAreKept) {
		x.unresolved = uint32(s.countRows(e, failedRange()) + s.countRows(e, x.unstartedRange(e.status)))
	}
}

// finishRunningRow deletes the row of the running compensation, or keeps it if its last attempt t has not succeeded.
func (s *State) finishRunningRow(e *execution, t *task) {
	s.noteCompensatingChild(e, t)
	// Successful includes open attempts. adoptFailures would rebuild their rows without the options and the compensated key.
	interrupted := t.open() && s.since(Interaction)
	if c, ok := s.takeRow(e, oneRow(runningRow)); ok && (interrupted || !t.status.Successful()) {
		s.keepFailure(e, t, c.recordedCompensation)
	}
}

// keepFailure stores a compensation whose last attempt t has failed or is being canceled.
func (s *State) keepFailure(e *execution, t *task, c recordedCompensation) {
	c.attempt = &failedAttempt{serial: t.id.Serial, ref: t.ref, reason: t.reason, key: s.idempotencyKey(t)}
	if t.open() || t.status == TaskStatusCanceled && !t.passedOn {
		c.attempt.reason = "the execution ended before this compensation finished"
	}
	s.tasks.Mut(t).inheritCompensation(s.addFailedRow(e, c))
}

func (s *State) addFailedRow(e *execution, c recordedCompensation) (number uint32) {
	x := e.mutBarrier()
	number = highestRow - x.failedRows
	x.failedRows++
	s.putRow(e, number, c)
	return number
}

// adoptFailures creates the rows of failed compensations that have none: those that a protocol 1 worker has called, and
// those that started before failedCompensationsAreKept. The caller must be allowed to change e.
func (s *State) adoptFailures(e *execution) {
	if e.function == nil && !e.compensated() || e.status == Completed || e.uncounted() {
		return
	}
	var failed []*task
	scanned := 0
	for id := range s.bad.Before(TaskID{Exec: e.id, Serial: e.nextSerial}) {
		if scanned++; id.Exec != e.id || scanned > maxRetryScan {
			break
		}
		if t := s.taskAt(e, id.Serial); !t.retried && t.rareState().compensation <= runningRow && s.isUndoTask(e, t) {
			failed = append(failed, t)
		}
	}
	s.spend(len(failed) + scanned/tasksReadPerUnit)
	for _, t := range slices.Backward(failed) {
		s.keepFailure(e, t, s.rowOfAttempt(e, t))
		if e.isCompensation(t) && t.passedOn {
			e.saga.unresolved++ // its CompensationFailed event has already counted it
		}
	}
}

// tasksReadPerUnit is the number of tasks that one unit of work reads without changing them.
const tasksReadPerUnit = 16

// rowOfAttempt reconstructs the recorded compensation that t is an attempt of.
func (s *State) rowOfAttempt(e *execution, t *task) recordedCompensation {
	f, _ := s.fragments.Get(TaskID{Exec: e.id, Serial: t.node.fragment})
	c := recordedCompensation{ref: t.ref, step: f.compensation, input: s.fullInput(e.id, t.input)}
	if e.function != nil {
		c.call = compensationCall{name: f.call.name, digest: f.call.digest, source: f.id.Serial, own: f.call.own}
		return c
	}
	c.ref = t.ref[:strings.LastIndex(t.ref, compensationSuffix)]
	if s.nodeOf(e, t.node).Kind == def.SubWorkflow {
		c.input = childInput(t.input)
	}
	if t.status == TaskStatusFailedTerminal && t.queue == 0 && t.input.size() == 0 { // it never got its input
		c.failure = t.reason
	}
	return c
}

// reportFailures counts and lists the failed compensations of an execution that has ended. It runs again after the
// cleanup, which records the compensations of the attempts that it cancels.
func (s *State) reportFailures(e *execution) {
	if !s.since(failedCompensationsAreKept) {
		return
	}
	if s.adoptFailures(e); e.saga == nil {
		return
	}
	before := e.saga.unresolved
	if s.countUnresolved(e); e.saga.unresolved > before {
		s.emit(Event{Kind: CompensationsLeft, Exec: e.id, Status: e.status, Retry: e.saga.unresolved - before})
	}
	if e.saga.unresolved == 0 || e.status == Completed { // a result belongs to the workflow alone
		return
	}
	rows := s.highestRows(e, failedRange(), maxListedFailures)
	var list []byte
	for _, c := range append(rows, s.highestRows(e, e.saga.unstartedRange(e.status), maxListedFailures-len(rows))...) {
		list = append(e.appendFailure(list, &c), '}')
	}
	s.setFailureList(e, list)
}

// appendFailure appends the element of a row to the list of failed compensations, without its closing brace.
func (e *execution) appendFailure(list []byte, c *compensationRow) []byte {
	switch a := c.attempt; {
	case a != nil:
		list = openFailure(list, a.ref, TaskID{Exec: e.id, Serial: a.serial}, a.reason)
		list = expr.AppendString(append(list, `,"idempotencyKey":`...), a.key.String())
	case c.orphan == possibleDuplicate:
		list = openFailure(list, c.taskRef(), TaskID{}, "not run: a rerun has registered it again; it is needed only if the rerun also repeated its step")
	case c.key.Serial <= e.saga.skipped:
		list = openFailure(list, c.taskRef(), TaskID{}, "not run: it belongs to a run before a restart")
	case c.key.Serial <= e.saga.held:
		list = openFailure(list, c.taskRef(), TaskID{}, HeldCompensationReason)
	default:
		list = openFailure(list, c.taskRef(), TaskID{}, "not run: the execution was terminated")
	}
	if name := c.taskType(); name != "" {
		list = expr.AppendString(append(list, `,"name":`...), name)
	}
	return list
}

func openFailure(list []byte, ref string, id TaskID, reason string) []byte {
	if len(list) > 0 {
		list = append(list, ',')
	}
	list = expr.AppendString(append(list, `{"taskReferenceName":`...), ref)
	if !id.IsZero() {
		list = expr.AppendString(append(list, `,"taskId":`...), id.String())
	}
	return expr.AppendString(append(list, `,"reason":`...), reason)
}

// taskRef returns the reference name under which a compensation that has not started is listed.
func (c *recordedCompensation) taskRef() string {
	if c.step.size() == 0 {
		return c.ref
	}
	return join(c.ref, compensationSuffix)
}

// taskType returns the name of a compensation's step, or "" for a built-in task without one.
func (c *recordedCompensation) taskType() string {
	value, _ := expr.Get(c.step.bytes(), "name")
	name, _ := expr.Unquote(value)
	return cmp.Or(name, c.call.name)
}

// listFailedTasks is reportFailures before failedCompensationsAreKept.
func (s *State) listFailedTasks(e *execution) {
	var list []byte
	listed := 0
	for id := range s.bad.From(TaskID{Exec: e.id, Serial: e.saga.first}) {
		if id.Exec != e.id || listed == maxListedFailures {
			break
		}
		if t := s.taskAt(e, id.Serial); t.passedOn {
			list, listed = append(openFailure(list, t.ref, id, t.reason), '}'), listed+1
		}
	}
	s.setFailureList(e, list)
}

func (s *State) setFailureList(e *execution, elements []byte) {
	s.addToOutput(e, failedCompensationsKey, append(append([]byte{'['}, elements...), ']'))
}

// withoutFailureList returns an execution's output without the list of failed compensations.
func withoutFailureList(output Data) Data { return withoutOutputMember(output, failedCompensationsKey) }

func withoutOutputMember(output Data, name string) Data {
	if output.kind != dataRaw {
		return output
	}
	out := []byte{'{'}
	for key, value := range expr.Members(output.bytes()) {
		if key == name {
			continue
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(append(expr.AppendString(out, key), ':'), value...)
	}
	return raw(append(out, '}'))
}
