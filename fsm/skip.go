package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// SkipTask lets a running execution pass over a step that it has not come to.
type SkipTask struct {
	Exec   ExecID
	Ref    string
	Input  []byte
	Output []byte
}

func (c *SkipTask) payloads() payloadRefs { return payloadRefs{first: &c.Input, second: &c.Output} }

func (c *SkipTask) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	f.Bytes(3, &c.Input)
	f.Bytes(4, &c.Output)
}

func (c *SkipTask) validate() *Rejection {
	return first(checkExec("execution", c.Exec), checkName("ref", c.Ref, true),
		checkObject("input", c.Input), checkObject("output", c.Output))
}

// doSkipTask makes the record of a step before the flow comes to it; the flow then
// passes over it.
func (s *State) doSkipTask(c *SkipTask) (Result, *Rejection) {
	return s.applyCommand(c)
}

func skipStep(s *State, c *change) *Rejection {
	e, ref := c.e, c.body.(*SkipTask).Ref
	if e.status != Running {
		return reject(Conflict, "cannot skip step ", quote(ref), ": execution ", e.id.String(), " is ", e.status.String()).
			inConductor("The workflow ", e.id.String(), " is not running so the task referenced by ", ref, " cannot be skipped")
	}
	p := s.planOf(e)
	number, ok := p.ByRef[ref]
	if !ok {
		return reject(Conflict, "workflow ", quote(p.Name), " has no step ", quote(ref)).
			inConductor("The task referenced by ", ref, " does not exist in the WorkflowDefinition ", p.Name)
	}
	loop, iteration, rej := s.scopeOf(e, p, number)
	if rej != nil {
		return rej
	}
	if _, made := s.recordOf(e, ref, loop, iteration); made {
		return reject(Conflict, "cannot skip step ", quote(ref), ": the execution has already reached it").
			inConductor("The task referenced ", ref, " has already been processed, cannot be skipped")
	}
	r := s.enter(e)
	t := s.skip(r, number, loop, iteration)
	t.input, t.output = raw(c.taskInput), raw(c.taskOutput)
	if on := r.p.Nodes[number].JoinOf; on != def.None { // whose members will never be there
		if _, made := s.recordOf(r.e, r.p.Nodes[on].Ref, loop, iteration); !made {
			s.skip(r, on, loop, iteration)
		}
	}
	s.leave(r)
	c.result.Task = t.id
	return nil
}

// passOver goes on behind a record that was skipped, once the flow comes to it.
func (s *State) passOver(r *run, t *task, n *def.Node) {
	if t.status == TaskStatusSkipped && !t.passedOn {
		t = s.tasks.Mut(t)
		t.passedOn = true
		s.passOn(r, t, n)
	}
}

// scopeOf is where the record of a step would be made now: the root, or the current
// iteration of the loop around it.
func (s *State) scopeOf(e *execution, p *def.Plan, number int32) (loop, iteration uint32, rej *Rejection) {
	around := p.Nodes[number].Loop
	if around == def.None {
		return 0, 0, nil
	}
	l, ok := s.latestOf(e, p.Nodes[around].Ref)
	if !ok || !l.open() || l.loops.cur == 0 {
		return 0, 0, reject(Conflict, "step ", quote(p.Nodes[number].Ref), " is inside the loop ", quote(p.Nodes[around].Ref), ", which is not running").
			inVersion7("The task referenced by ", p.Nodes[number].Ref, " is inside the loop ", p.Nodes[around].Ref, ", which is not running")
	}
	return l.id.Serial, l.loops.cur, nil
}

// skip makes a SKIPPED record. It counts as settled in joins that name it.
func (s *State) skip(r *run, number int32, loop, iteration uint32) *task {
	t := s.skipped(r, number, loop, iteration)
	s.settle(r, t)
	return t
}

// skipped makes a SKIPPED record and tells no join.
func (s *State) skipped(r *run, number int32, loop, iteration uint32) *task {
	ref := nodeRef{node: number}
	t := s.newTask(r, ref, s.nodeOf(r.e, ref), loop, iteration)
	t.status = TaskStatusSkipped
	t.start, t.end, t.updated = s.now, s.now, s.now
	t = s.tasks.Mut(s.store(r, t))
	s.emitTask(TaskSkipped, t)
	return t
}
