package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Enter makes e ours to change and starts a run on it.
func Enter(s *state.State, e *state.Execution) *state.Run {
	r := &s.Scratch.Run
	if r.E != nil {
		panic("fsm: run within a run")
	}
	r.E = s.Executions.Mut(e)
	r.E.Updated = s.Now
	r.P = s.PlanOf(r.E)
	return r
}

// Leave ends a run: it goes on as far as it may, and what is left is held.
func Leave(s *state.State, r *state.Run) {
	if MayRun(s, r.E) && !r.E.Compensating() {
		advance(s, r)
	}
	if RecordCompensations(s, r); r.E.Stopping() {
		s.Callbacks.ContinueStop(s, r)
	}
	if r.E.Compensating() {
		compensate(s, r)
	}
	if !r.Idle() && !r.E.Status.Terminal() {
		HoldRun(s, r)
	}
	releaseBuilds(s, r.E)
	r.Reset()
}

// MayRun says whether the flow of e may move now. What finishes while it may not is
// held, so the order of passes does not depend on the budgets of others.
func MayRun(s *state.State, e *state.Execution) bool {
	return e.Status == types.Running && e.Sweep == state.SweepNone && !e.Advancing && !registry.AwaitsSchemaCheck(s, e)
}

func advance(s *state.State, r *state.Run) {
	for !r.Stop && s.Scratch.Steps > 0 {
		switch {
		case len(r.Batch) > 0:
			executeBatch(s, r)
		case len(r.Fin) > 0:
			// What is made and ends at once has a higher serial: it is for the next pass.
			for left := len(r.Fin); left > 0 && !r.Stop && s.Scratch.Steps > 0; left-- {
				ContinueFrom(s, r, TakeFinished(s, r))
			}
		case len(r.Joins) > 0:
			each(s, r, &r.Joins, func(r *state.Run, t *state.Task) { closeJoin(s, r, t) })
		case len(r.Loops) > 0:
			each(s, r, &r.Loops, func(r *state.Run, t *state.Task) { tryIteration(s, r, t) })
		default:
			complete(s, r)
			return
		}
	}
	if r.Stop {
		return
	}
	if !r.Idle() {
		HoldRun(s, r)
		r.E.Advancing = true
		s.Push(state.Item{Kind: state.ItemAdvance, Exec: r.E.ID})
		return
	}
	complete(s, r)
}

// each takes a list as it stands and judges its records; what they add is for a later pass.
func each(s *state.State, r *state.Run, list *[]uint32, judge func(r *state.Run, t *state.Task)) {
	now := append([]uint32(nil), *list...)
	*list = (*list)[:0]
	for _, serial := range now {
		if r.Stop {
			return
		}
		if s.Scratch.Steps <= 0 {
			*list = state.AddSorted(*list, serial)
			continue
		}
		if t, ok := s.Tasks.Get(types.TaskID{Exec: r.E.ID, Serial: serial}); ok {
			judge(r, t)
		}
	}
}

// executeBatch does what the new records do by themselves, in the order they were made.
// Each leaves the list first: one that only stood for the first record of an execution
// gives its serial to that, which is then a new record of the batch.
func executeBatch(s *state.State, r *state.Run) {
	for len(r.Batch) > 0 && !r.Stop && s.Scratch.Steps > 0 {
		t := s.TaskAt(r.E, r.Batch[0])
		r.Batch = r.Batch[:copy(r.Batch, r.Batch[1:])]
		execute(s, r, t)
	}
}

// TakeFinished removes and returns the first task of r.Fin. If that task has received a message, the task with the
// oldest message is returned instead.
func TakeFinished(s *state.State, r *state.Run) *state.Task {
	next, index := s.TaskAt(r.E, r.Fin[0]), 0
	for i, oldest := 1, ArrivalOf(s, r.E, next); oldest != 0 && i < len(r.Fin); i++ {
		t := s.TaskAt(r.E, r.Fin[i])
		if arrival := ArrivalOf(s, r.E, t); arrival != 0 && arrival < oldest {
			next, index, oldest = t, i, arrival
		}
	}
	if index > 0 {
		markOvertaken(s, r.E, r.Fin[:index])
	}
	r.Fin = slices.Delete(r.Fin, index, index+1)
	return next
}

// ContinueFrom passes on from a terminal record: another attempt, the end of the
// execution, or the next step.
func ContinueFrom(s *state.State, r *state.Run, t *state.Task) {
	s.Spend(1)
	if r.E.IsCall(t) {
		s.Callbacks.FinishCall(s, r, t)
		return
	}
	if r.E.Stopping() {
		finishStoppedAttempt(s, r, t)
		return
	}
	if r.E.Function == nil && (len(r.Ended) > 0 || r.E.Saga != nil) {
		if failIfTooManyCompensations(s, r) {
			return
		}
		t = s.TaskAt(r.E, t.ID.Serial)
	}
	if !t.Status.Successful() && !handleFailure(s, r, &t) {
		return
	}
	t = s.Tasks.Mut(t)
	t.PassedOn = true
	SettleTask(s, r, t)
	n := s.NodeOf(r.E, t.Node)
	PassOn(s, r, t, n)
}

// PassOn makes what follows a record that has been executed.
func PassOn(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if head := TakenList(t, n); head >= 0 {
		MakeTask(s, r, t.Node.At(head), t.Loop, t.Iteration)
		return
	}
	switch n.Next {
	case def.EndRoot:
		r.E.Ended = true
	case def.EndIteration:
		if l := s.TaskAt(r.E, t.Loop); l.Loops.Cur == t.Iteration { // else an attempt in a round that is over
			s.Tasks.Mut(l).Loops.Ended = true
		}
	case def.EndBranch:
	default:
		MakeTask(s, r, s.Base(r.E, t.Node).At(n.Next), t.Loop, t.Iteration)
	}
	if t.Loop != 0 {
		r.Loops = state.AddSorted(r.Loops, t.Loop)
	}
}

// passOver goes on behind a record that was skipped, once the flow comes to it.
func passOver(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if t.Status == types.TaskStatusSkipped && !t.PassedOn {
		t = s.Tasks.Mut(t)
		t.PassedOn = true
		PassOn(s, r, t, n)
	}
}

// complete ends the execution when nothing can happen any more. A function does not wait for its open calls.
func complete(s *state.State, r *state.Run) {
	if r.Stop || r.E.Status != types.Running || !r.E.Ended || r.E.Stopping() || r.E.Open > 0 && r.E.Function == nil || !r.Idle() || HasHeldRun(s, r.E) {
		return
	}
	if r.E.PermBad > 0 {
		End(s, r, types.Failed, permissiveReasons(s, r.E), state.Ending{})
		return
	}
	if mayEnd(s, r.E) {
		End(s, r, types.Completed, "", state.Ending{})
	}
}

// mayEnd is registry.MayComplete for an execution that has come to its end by itself.
func mayEnd(s *state.State, e *state.Execution) bool {
	if s.PlanOf(e).OutputSchema == nil {
		return true
	}
	output, failure := OutputOf(s, e, state.Ending{})
	text, err := renderWithin(s, e, output)
	if failure != "" || err != nil || len(text) > command.MaxPayload {
		return true // it fails for that
	}
	return registry.MayComplete(s, e, state.RawData(text))
}

// CountOpenTask counts an open record in, or out of, the scope it belongs to.
func CountOpenTask(s *state.State, r *state.Run, t *state.Task, n int) {
	r.E.OpenAll = state.AddCount(r.E.OpenAll, n)
	CountInScope(s, r, t, n)
}

// CountInScope keeps the scope of a record from ending, or lets it.
func CountInScope(s *state.State, r *state.Run, t *state.Task, n int) {
	if t.Loop == 0 {
		r.E.Open = state.AddCount(r.E.Open, n)
		return
	}
	l := s.Tasks.Mut(s.TaskAt(r.E, t.Loop))
	l.Loops.Open = state.AddCount(l.Loops.Open, n)
}

// releaseBuilds runs at the end of a run. Once the flow has queued all retries, only compensations and the retries of a
// function need retained builds.
func releaseBuilds(s *state.State, e *state.Execution) {
	if len(e.Pin().Retained) > 0 && !s.HasCompensations(e) && (e.Status.Terminal() || MayRun(s, e) && !HasHeldRun(s, e)) {
		build.ChangePin(s, e, func(p *state.BuildPin) { p.Retained = build.BuildsOfRetries(s, e) })
	}
}

// HoldRun stores the lists of a run that may not go on now.
func HoldRun(s *state.State, r *state.Run) {
	for kind, list := range []*[]uint32{&r.Batch, &r.Fin, &r.Joins, &r.Loops} {
		for _, serial := range *list {
			s.Held.Put(state.HeldKey{Exec: r.E.ID, List: state.HeldBatch + state.HeldList(kind), Serial: serial}, state.None{})
		}
		*list = (*list)[:0]
	}
}

// ContinueHeldRun takes back what a run was holding and runs.
func ContinueHeldRun(s *state.State, e *state.Execution) (again bool) {
	e = s.Executions.Mut(e) // and so the same record that the run below changes
	e.Advancing = false
	if !MayRun(s, e) {
		return false
	}
	r := Enter(s, e)
	more := unhold(s, r)
	Leave(s, r)
	if more && MayRun(s, e) {
		e.Advancing = true
		s.Push(state.Item{Kind: state.ItemAdvance, Exec: e.ID})
	}
	wakeIfNoCallIsOpen(s, e)
	return e.Advancing
}

// MaxHeld bounds the rows that one run takes back; the rest stays held for the next.
const MaxHeld = state.Quantum

// unhold takes up to MaxHeld held rows back into the lists and reports whether more are left.
func unhold(s *state.State, r *state.Run) (more bool) {
	taken := HeldRows(s, r.E, state.HeldBatch, state.HeldLoops, MaxHeld)
	lists := [...]*[]uint32{&r.Batch, &r.Fin, &r.Joins, &r.Loops}
	for _, k := range taken {
		s.Held.Drop(k)
		l := lists[k.List-state.HeldBatch]
		*l = state.AddSorted(*l, k.Serial)
	}
	return HasHeldRun(s, r.E)
}

// HasHeldRun says whether rows wait for the next run of e.
func HasHeldRun(s *state.State, e *state.Execution) bool {
	return len(HeldRows(s, e, state.HeldBatch, state.HeldLoops, 1)) > 0
}

// HasHeldRows says whether rows of any list are held.
func HasHeldRows(s *state.State, e *state.Execution) bool {
	return len(HeldRows(s, e, state.HeldBatch, state.HeldExpand, 1)) > 0
}

// HeldRows lists up to limit held rows of an execution, of the lists from first to last.
func HeldRows(s *state.State, e *state.Execution, first, last state.HeldList, limit int) []state.HeldKey {
	var rows []state.HeldKey
	for k := range s.Held.From(state.HeldKey{Exec: e.ID, List: first}) {
		if k.Exec != e.ID || k.List > last || len(rows) == limit {
			break
		}
		rows = append(rows, k)
	}
	return rows
}

// DropHeld forgets what a run was holding; the execution has ended.
func DropHeld(s *state.State, e *state.Execution) {
	gone := HeldRows(s, e, state.HeldBatch, state.HeldExpand, state.Quantum)
	s.Spend(len(gone))
	for _, k := range gone {
		s.Held.Drop(k)
	}
}
