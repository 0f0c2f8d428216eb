package fsm

import "github.com/pawlhq/pawl/fsm/store"

// executionsAreLinked is the version from which executions have links.
const executionsAreLinked = Version8

// links holds the fields that few executions have, so that an execution stays within its allocation size class.
type links struct {
	startLinks
	failureLinks
	roundLinks
	keyLinks

	// usedModel means that this execution, or a descendant whose result it has received, has called a model.
	usedModel bool
	// repairApproved means that a confirmed plan resumes this finished child past its error handler, or replaces it
	// despite its effects. The next revival clears it.
	repairApproved bool

	request   *requestLinks
	uncertain *UncertainCalls
	replay    *replayJob
	masks     *earlierMasks
	pin       *buildPin
	lineage
}

// startLinks describes how an execution was started and admitted.
type startLinks struct {
	schedule     string // the schedule that started this execution
	toolCall     *ToolCall
	context      RequestContext
	options      *startOptions
	permit       permitLinks
	supersededBy ExecID // the newer execution that replaced it before its first step
}

// failureLinks connects a failed execution and its failure workflow.
type failureLinks struct {
	failureWorkflow ExecID // the most recent one that was started for this execution
	failureName     string // the name of its definition
	failureError    string // why none could be started for the current failure

	failed    ExecID // of a failure workflow: the execution that it was started for
	truncated bool   // of a failure workflow: its input lacks large values of that execution
}

// roundLinks describes the rounds before the last restart, rerun or continuation.
type roundLinks struct {
	repeatedBelow uint32 // the next serial at the time of the last restart or rerun
	// These flags mean that a continuation has kept or held the compensations of an earlier round.
	keptEarlier, heldEarlier bool
	// continued means that the function has continued at least once; see hasContinued.
	continued bool
	// undidEarlier means that a compensation of an earlier round has started since an operator last provided the input.
	undidEarlier bool
	// firstInput is the comparableInput of a keyed execution before its first continuation, or 0.
	firstInput uint64
}

func (l *links) fields(f *store.Codec) {
	execID(f, 1, &l.failureWorkflow)
	store.Str(f, 2, &l.failureName)
	store.Str(f, 3, &l.failureError)
	execID(f, 4, &l.failed)
	f.Flag(5, &l.truncated)
	store.Str(f, 6, &l.schedule)
	execID(f, 7, &l.supersededBy)
	workID(f, 20, &l.work)
	store.Num(f, 21, &l.round)
	store.Num(f, 22, &l.revivals)
	store.Num(f, 23, &l.repeatedBelow)
	l.permit.fields(f)
	store.Optional(f, 50, &l.request, (*requestLinks).fields)
	store.Str(f, 60, &l.context)
	f.Flag(61, &l.keptEarlier)
	f.Flag(62, &l.heldEarlier)
	f.Flag(63, &l.undidEarlier)
	f.Flag(64, &l.continued)
	store.Optional(f, 70, &l.options, (*startOptions).fields)
	f.Flag(80, &l.usedModel)
	store.Optional(f, 90, &l.toolCall, (*ToolCall).fields)
	store.Num(f, 98, &l.predecessors)
	store.Optional(f, 99, &l.masks, (*earlierMasks).fields)
	f.Flag(106, &l.repairApproved)
	store.Optional(f, 120, &l.uncertain, (*UncertainCalls).fields)
	store.Num(f, 121, &l.firstInput)
	l.keyLinks.fields(f)
	store.Optional(f, 159, &l.pin, (*buildPin).fields)
	store.Optional(f, 170, &l.replay, (*replayJob).fields)
}

// linked returns a copy of the links of an execution.
func (e *execution) linked() links {
	if e.links == nil {
		return links{}
	}
	return *e.links
}

// link changes the links of an execution that the caller may change.
func (s *State) link(e *execution, change func(*links)) {
	if !s.since(executionsAreLinked) {
		return
	}
	l := e.linked()
	change(&l)
	if e.links = &l; l == (links{}) {
		e.links = nil
	}
}
