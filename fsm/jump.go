package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// JumpTo lets a running execution go on at a step of its main line that it has not come
// to: what is open is canceled, and the steps between are skipped.
type JumpTo struct {
	Exec  ExecID
	Ref   string
	Input []byte // JSON object: the step's input; empty evaluates the definition's
}

func (c *JumpTo) payloads() payloadRefs { return payloadRefs{first: &c.Input} }

func (c *JumpTo) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	f.Bytes(3, &c.Input)
}

func (c *JumpTo) validate() *Rejection {
	return first(checkExec("execution", c.Exec), checkName("ref", c.Ref, true), checkObject("input", c.Input))
}

// doJumpTo lets an execution go on at a step of its main line that it has not come to.
// What is open is CANCELED for every reader at once; the sweep stores that, skips the
// steps between, and makes the step.
func (s *State) doJumpTo(c *JumpTo) (Result, *Rejection) {
	return s.applyCommand(c)
}

func checkJumpTarget(s *State, c *change) *Rejection {
	e, ref := c.e, c.body.(*JumpTo).Ref
	if e.status != Running {
		return reject(Conflict, "execution ", e.id.String(), " is ", e.status.String(), "; only a running execution can jump to a step").
			inConductor("The workflow ", e.id.String(), " is not running so it cannot jump to ", ref)
	}
	p := s.planOf(e)
	number, ok := p.ByRef[ref]
	if !ok {
		return reject(Conflict, "workflow ", quote(p.Name), " has no step ", quote(ref)).
			inConductor("The task referenced by ", ref, " does not exist in the WorkflowDefinition ", p.Name)
	}
	if e.parkedTask != 0 || e.delayed() {
		return reject(Conflict, "execution ", e.id.String(), " has not started yet, so it cannot jump to step ", quote(ref)).
			inVersion7("The workflow ", e.id.String(), " has not begun so it cannot jump to ", ref)
	}
	if !onMainLine(p, number) {
		return reject(Conflict, "cannot jump to step ", quote(ref), ": it is inside a fork or loop").
			inVersion7("The task referenced by ", ref, " is no step to jump to: it is reached through a fork or loop")
	}
	if s.passed(e, p, number) {
		return reject(Conflict, "cannot jump to step ", quote(ref), ": the execution has already reached it").
			inConductor("The task referenced ", ref, " has already been processed, cannot be jumped to")
	}
	return nil
}

func beginJump(s *State, c *change) {
	e, ref := s.executions.Mut(c.e), c.body.(*JumpTo).Ref
	number := s.planOf(e).ByRef[ref]
	e.updated = s.now
	e.cutTo, e.jumped = e.nextSerial, e.nextSerial
	s.sweep(e, &revival{mode: reviveJump, phase: phaseCancel, target: uint32(number), given: len(c.taskInput) > 0, input: raw(c.taskInput)})
	s.emit(Event{Kind: ExecutionJumped, Exec: e.id, Ref: ref, Status: Running})
}

// onMainLine says whether the flow goes from a step to the end of the root list without
// a join or loop taking it up.
func onMainLine(p *def.Plan, number int32) bool {
	if p.Nodes[number].Kind == def.Join || p.Nodes[number].Loop != def.None {
		return false
	}
	for range p.Nodes {
		n := &p.Nodes[number]
		if n.JoinOf != def.None {
			n = &p.Nodes[n.JoinOf]
		}
		if n.Next < 0 {
			return n.Next == def.EndRoot
		}
		number = n.Next
	}
	return false
}

// passed says whether the flow has been at a step, or behind it in the text: where it
// goes from there would be made already.
func (s *State) passed(e *execution, p *def.Plan, number int32) bool {
	if _, made := s.latestOf(e, p.Nodes[number].Ref); made {
		return true
	}
	for _, n := range p.Text[slices.Index(p.Text, number):] {
		t, made := s.latestOf(e, p.Nodes[n].Ref)
		if made && !t.open() && !t.retried && (t.status != TaskStatusSkipped || t.passedOn) {
			return true
		}
	}
	return false
}

// behind says whether a jump has left a step's newest record.
func (t *task) behind() bool { return t.retried && t.status == TaskStatusCanceled }

// leftBehind says whether a jump canceled a step's newest record: the flow, when it
// comes there after all, then makes a further attempt.
func (s *State) leftBehind(r *run, t *task) bool {
	if !t.behind() {
		return false
	}
	s.nextAttempt(r, t)
	return true
}

func (s *State) jumpPhase(e *execution) {
	r := s.enter(e)
	e = r.e
	v := e.revival
	if v.phase == phaseCancel {
		next, done := s.walkRecords(e, v.next, func(t *task) { s.leaveBehind(r, t) })
		s.dropHeld(e)
		switch {
		case !done && next < v.end:
			v.next = next
		case !s.heldAny(e):
			v.phase, v.next = phaseSkip, 0
		}
		s.leave(r)
		return
	}
	target := uint32(slices.Index(r.p.Text, int32(v.target)))
	for ; v.next < target && s.scratch.steps > 0; v.next++ {
		number := r.p.Text[v.next]
		n := &r.p.Nodes[number]
		if _, made := s.latestOf(e, n.Ref); n.In == def.None && !made {
			s.skip(r, number, 0, 0)
		}
	}
	if v.next < target {
		s.leave(r)
		return
	}
	r.as = &attempt{keep: v.given, edit: newInputEdit(v.given), input: v.input}
	s.make(r, nodeRef{node: int32(v.target)}, 0, 0)
	s.revived(r)
}

// leaveBehind cancels one record. Nothing comes of it any more: it counts as replaced.
func (s *State) leaveBehind(r *run, t *task) {
	if t.id.Serial >= r.e.cutTo {
		return
	}
	n := s.nodeOf(r.e, t.node)
	switch {
	case n.Kind == def.Fork && unexpanded(t, n):
		t = s.tasks.Mut(t)
		t.done, t.retried = 0, true
		s.occupy(r, t, -1)
	case unexpanded(t, n):
		s.tasks.Mut(t).done = t.width
	}
	if !t.open() {
		return
	}
	t = s.tasks.Mut(t)
	s.revokeLease(r.e, t)
	s.retire(t)
	t.status, t.end, t.updated, t.retried = TaskStatusCanceled, s.now, s.now, true
	s.bad.Put(t.id, none{})
	s.scope(r, t, -1)
	s.emitTask(TaskCanceled, t)
	r.noteEnded(t)
	if c, runs := s.runsBelow(t); runs {
		s.push(item{kind: itemOrphan, exec: c.id, reason: "Parent workflow has gone on without it"})
	}
}
