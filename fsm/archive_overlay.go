package fsm

import (
	"bytes"
	"errors"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Shelf is a View on which executions are laid that have left State: they are read from it like all
// others. It is for one goroutine.
type Shelf struct{ s *State }

// Shelf gives a View to lay executions on. It costs little, and the View does not change.
func (v View) Shelf() *Shelf { return &Shelf{v.fork()} }

// View gives all that is on the shelf, also what is laid on it later.
func (x *Shelf) View() View { return View{x.s} }

// Lay adds an execution, unless it is there. The error says that what was kept of it cannot be read.
func (x *Shelf) Lay(k *Kept) error {
	if e, ok := x.s.find(k.Exec); ok { // what State still has of one that left, or has again, is covered
		if e.loaded() {
			e = x.s.executions.Mut(e)
			e.copyIndex = 0
			x.s.indexExecution(e)
		}
		return nil
	}
	r, err := decodeKept(k)
	if err == nil && r.exec == nil {
		err = ErrCorrupt
	}
	if err != nil {
		return err
	}
	plan, err := x.s.planOfKept(k.Shared)
	if err != nil {
		return err
	}
	e := x.s.putExecution(r.exec, plan)
	x.s.indexExecution(e)
	x.s.putRecords(e, r)
	for _, f := range r.fragments {
		if err := x.s.deriveFragment(x.s.fragmentOf(f)); err != nil {
			return err
		}
	}
	return nil
}

// fork is a State of its own that begins as the View.
func (v View) fork() *State {
	of := v.s()
	s := &State{
		scalars: of.scalars, log: of.log.View(), out: &Applied{},
		planIDs: map[Digest]planID{}, publishedIDs: map[Digest]uint64{},
	}
	s.tables = of.tables.fork(s.log)
	return s
}

// adopt gives the number that the last of some plans has here, each of which succeeds the one before.
func (s *State) adopt(plans []*def.Plan) planID {
	p := s.intern(plans[0])
	for _, next := range plans[1:] {
		p = s.internSuccessor(p.id, next)
	}
	return p.id
}

// decodeKept reads what was kept of an execution, or a part of it.
func decodeKept(k *Kept) (*remains, error) {
	r, f := &remains{}, store.Read(k.Body)
	r.fields(&f)
	if err := f.End(); err != nil {
		return nil, err
	}
	for i, t := range r.tasks {
		if t.id.Exec != k.Exec || i > 0 && t.id.Serial <= r.tasks[i-1].id.Serial {
			return nil, ErrCorrupt
		}
	}
	if r.exec != nil && r.exec.id != k.Exec {
		return nil, ErrCorrupt
	}
	return r, nil
}

// errNoPlan says that a definition that was once taken does not compile.
var errNoPlan = errors.New("the definition that it ran by does not compile")

// planOfKept gives the plan of the last of some definitions, each of which succeeds the one before.
func (s *State) planOfKept(sources [][]byte) (planID, error) {
	var over planID
	for _, source := range sources {
		if p, ok := s.planOver(over, source); ok {
			over = p.id
			continue
		}
		compiled, _ := def.Recompile(source)
		switch {
		case compiled == nil:
			return 0, errNoPlan
		case over == 0:
			over = s.intern(compiled).id
		default:
			p, _ := s.plans.Get(over)
			over = s.internSuccessor(over, def.Succeed(p.compiled, compiled)).id
		}
	}
	if over == 0 {
		return 0, ErrCorrupt
	}
	return over, nil
}

// planOver finds the plan of a source, that succeeds another one unless over is 0.
func (s *State) planOver(over planID, source []byte) (*plan, bool) {
	if over != 0 {
		return s.knownSuccessor(over, source)
	}
	p, ok := s.plans.Get(s.planIDs[store.HashRow(source)])
	return p, ok && p.over == 0 && bytes.Equal(p.source.raw, source)
}

// putExecution makes the record of an execution part of State again.
func (s *State) putExecution(kept *execution, plan planID) *execution {
	e := *kept
	e.plan = plan
	p, _ := s.plans.Get(plan)
	s.plans.Mut(p).refs++
	return s.executions.Insert(&e)
}

// putRecords makes the records of an execution part of State again, with what hangs on them. The
// caller sees to the steps of fragments, and to the rows by which an execution is found.
func (s *State) putRecords(e *execution, r *remains) {
	queues := make(map[queueID]queueID, len(r.queues))
	for _, q := range r.queues {
		if same, ok := s.queues.Get(q.id); ok && same.name == q.name {
			queues[q.id] = q.id
		} else {
			queues[q.id] = s.internQueue(q.name, q.limit).id
		}
	}
	for _, t := range r.tasks {
		own := *t
		own.Meta, own.opened, own.queue = store.Meta{}, nil, queues[t.queue]
		s.tasks.Insert(&own)
		if t.loop != 0 {
			s.iterations.Put(iterationKey{exec: e.id, loop: t.loop, iteration: t.iteration, serial: t.id.Serial}, none{})
		}
		if t.status.Terminal() && !t.status.Successful() {
			s.bad.Put(t.id, none{})
		}
	}
	for _, x := range r.fragments {
		own := *x
		own.Meta = store.Meta{}
		s.fragments.Insert(&own)
	}
	for _, l := range r.logs {
		s.logs.Put(l.logKey, l.logged)
	}
	for _, m := range r.messages {
		s.inbox.Put(m.inboxKey, m.message)
	}
	for _, serial := range r.latest {
		if t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: serial}); ok {
			s.latest.Put(latestKey{exec: e.id, ref: t.ref}, serial)
		}
	}
}

func (s *State) fragmentOf(x *fragment) *fragment {
	f, _ := s.fragments.Get(x.id)
	return f
}
