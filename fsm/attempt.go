package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// attempt says how a record is made that is not the first of its step: as a further
// attempt with a new number, or in the place of one that is taken away for it.
type attempt struct {
	rare        *rareState
	key         TaskKey
	serial, seq uint32 // of the record that it takes the place of; 0: new numbers
	retry       uint32
	retriedOf   uint32
	last        Lease  // of the record in its place: leases go on ascending
	name        string // what the DYNAMIC step of the record in its place was resolved to
	keep        bool   // input is given and not evaluated
	edit        *inputEdit
	input       Data
	// compensation is the number of the recorded compensation that the attempt replaces when it ends.
	compensation uint32
	progress     progress // of the attempt that it continues
}

// remakeTask is newTask for the attempt that r asks for.
func (s *State) remakeTask(r *run, ref nodeRef, n *def.Node, loop, iteration uint32) *task {
	as := r.as
	r.as = nil
	t := &task{
		id: TaskID{Exec: r.e.id, Serial: as.serial}, node: ref, ref: n.Ref,
		loop: loop, iteration: iteration, seq: as.seq, retry: as.retry, retriedOf: as.retriedOf,
		status: TaskStatusInProgress, scheduled: s.now, firstScheduled: s.now,
		last: as.last, rare: as.rare,
	}
	if as.serial == 0 {
		t.id.Serial, t.seq = r.e.nextSerial, r.e.nextSeq
		r.e.nextSerial++
		r.e.nextSeq++
	}
	s.setKey(t, as.key)
	s.markEditedInput(t, as.edit)
	t.inheritCompensation(as.compensation)
	t.setProgress(as.progress.inherited())
	if as.keep {
		t.input, r.given = as.input, t.id.Serial
	}
	return t
}

// nextAttempt makes the next task of a run continue the work of t.
func (s *State) nextAttempt(r *run, t *task) {
	r.as = &attempt{retry: t.retry + 1, retriedOf: t.id.Serial, key: s.idempotencyKey(t), compensation: t.rareState().compensation, progress: t.progress()}
	if t.hasEditedInput() {
		r.as.edit = t.rare.edit
		s.keepInput(r, t, t.input)
	}
}

// tryAgain makes a further attempt of a step that did not succeed.
func (s *State) tryAgain(r *run, t *task) {
	before := r.e.nextSerial
	s.nextAttempt(r, t)
	if t.passedOn { // the flow has gone on since: what its input was made of may be another now
		r.as.edit = newInputEdit(t.hasEditedInput())
		s.keepInput(r, t, t.input)
	}
	s.makeStep(r, step{node: t.node, ref: t.ref, member: t.member, loop: t.loop, iteration: t.iteration}, 0)
	if r.e.nextSerial > before {
		t = s.tasks.Mut(t)
		t.retried = true
		t.setProgress(progress{})
	}
}

// remake runs a record again under its id, seq and number of attempts: all else is as
// newly made. Its input stays, or is the one given.
func (s *State) remake(r *run, t *task, retry uint32, input Data) {
	as := &attempt{
		serial: t.id.Serial, seq: t.seq, retry: retry, retriedOf: t.retriedOf, last: t.last, edit: t.rareState().edit,
		rare: s.supersede(t), key: s.idempotencyKey(t), compensation: t.rareState().compensation, progress: t.progress(),
	}
	if r.e.runsAgain(t) { // unfinished steps in other branches only continue, so they keep their keys
		as.key, as.compensation, as.progress = s.rerunKey(r.e, t, input), 0, progress{}
		as.edit = cmp.Or(newInputEdit(r.e.revival.given), as.edit)
	}
	st := step{node: s.base(r.e, t.node), ref: t.ref, member: t.member, loop: t.loop, iteration: t.iteration}
	s.emit(Event{Kind: TaskReopened, Exec: r.e.id, Serial: as.serial, Ref: visibleRef(s, t), Retry: retry})
	r.as = as
	if !s.needsFirstInput(r.e, t) {
		s.keepInput(r, t, input)
	}
	s.removeTask(r.e, t)
	s.makeStep(r, st, 0)
	s.bringBack(r.e, t)
}

// rerunsEvaluateSkippedSteps is the State version from which needsFirstInput applies.
const rerunsEvaluateSkippedSteps = Version18

// needsFirstInput reports whether a rerun starts from a skipped step for which neither operation has provided an input.
func (s *State) needsFirstInput(e *execution, t *task) bool {
	return t.status == TaskStatusSkipped && e.runsAgain(t) && !e.revival.given && expr.Count(t.input.bytes()) == 0 && s.since(rerunsEvaluateSkippedSteps)
}

// keepInput lets the next attempt at what a record is of have an input as it stands.
func (s *State) keepInput(r *run, t *task, input Data) {
	r.as.keep, r.as.input = true, input
	if f, ok := s.fragments.Get(TaskID{Exec: r.e.id, Serial: t.node.fragment}); ok {
		r.as.name = f.name // another input does not make it another task
	}
	if s.nodeOf(r.e, t.node).Kind == def.SubWorkflow {
		r.as.input = childInput(input)
	}
}

// leaveInput gives a new record an input as it stands.
func (s *State) leaveInput(r *run, t *task, n *def.Node, input Data) {
	if n.Kind == def.SubWorkflow {
		input = childInput(input)
	}
	t.input, r.given = input, t.id.Serial
}

// bringBack makes the newest record of a step that is left its latest, when the one that
// was to be made in the place of t was not: a dynamic fork without a list ends the
// execution instead. In a loop that is a record of an earlier iteration.
func (s *State) bringBack(e *execution, t *task) {
	k := latestKey{exec: e.id, ref: t.ref}
	if s.latest.Has(k) || t.loop == 0 {
		return
	}
	for id, x := range s.tasks.Before(t.id) {
		if id.Exec != e.id || id.Serial <= t.loop {
			return
		}
		if s.spend(1); x.ref == t.ref {
			s.latest.Put(k, id.Serial)
			return
		}
	}
}

// childInput is the input of a child from that of its record: all of it, or the member
// for it beside those that say what runs. So the record shows it once the child has been
// started, and so a DYNAMIC step may give it.
func childInput(in Data) Data {
	v, ok := expr.Get(in.bytes(), "workflowInput")
	if !ok || expr.KindOf(v) != expr.Map {
		return in
	}
	for _, key := range [...]string{"subWorkflowName", "subWorkflowDefinition"} {
		if _, says := expr.Get(in.bytes(), key); says {
			return raw(v)
		}
	}
	return in
}
