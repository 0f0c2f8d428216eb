package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// itemOpenSweep continues the openSweep.
const itemOpenSweep itemKind = 82

// openSweep is the background job that applies changed policies, task types and builds to open work. At most one runs, and
// another change restarts it. It is never changed in place.
type openSweep struct {
	phase sweepPhase
	index uint64 // the entry of the latest change
	// builds means that sweepBuilds must run before the tasks are visited.
	builds bool
	// The cursor of the current phase. It names the last row that was visited.
	lease leaseKey
	name  string // the workflow, or the task type as clients see it
	at    Millis
	task  TaskID
}

// sweepPhase numbers are stored. Running work comes first, because its policies grant nothing until it is counted.
type sweepPhase uint8

const (
	sweepLeases sweepPhase = iota
	sweepExecutions
	sweepTasks
	sweepDone
)

func (w *openSweep) fields(f *store.Codec) {
	store.Num(f, 1, &w.phase)
	store.Num(f, 2, &w.index)
	f.Fixed(3, w.lease.node[:])
	store.Num(f, 4, &w.lease.boot)
	taskID(f, 5, &w.lease.task)
	store.Str(f, 6, &w.name)
	store.Signed(f, 7, &w.at)
	taskID(f, 8, &w.task)
	f.Flag(150, &w.builds)
}

// beginSweep starts or restarts the job that calls revisit for every open task.
func (s *State) beginSweep() {
	if s.openSweep == nil {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemOpenSweep})
	}
	s.openSweep = &openSweep{index: s.index, builds: s.sweepsBuilds()}
}

// faultedSweepsRestart is the State version from which applying an unchanged policy calls restartFaultedSweep.
const faultedSweepsRestart = Version13

// restartFaultedSweep starts the job again if a panic ended it while a policy was waiting for its recount.
func (s *State) restartFaultedSweep() {
	if !s.sweeping() && s.since(faultedSweepsRestart) && len(s.recounting(sweepLeases))+len(s.recounting(sweepExecutions)) > 0 {
		s.beginSweep()
	}
}

func (s *State) sweeping() bool { return s.openSweep != nil }

func (s *State) sweepMore(i item) (again bool) {
	w := *s.openSweep
	for w.phase != sweepDone {
		if s.scratch.steps <= 0 {
			s.openSweep = &w
			s.push(i)
			return true
		}
		var done bool
		switch w.phase {
		case sweepLeases:
			done = s.sweepLeases(&w)
		case sweepExecutions:
			done = s.sweepExecutions(&w)
		default:
			done = s.sweepTasks(&w)
		}
		if done {
			s.endRecount(w.phase)
			w = openSweep{phase: w.phase + 1, index: w.index, builds: w.builds}
		}
	}
	s.openSweep = nil
	return false
}

// recounting returns the policies that wait for the end of a phase.
func (s *State) recounting(phase sweepPhase) (list []*policy) {
	for _, p := range s.policies.All() {
		if p.recounting && (p.parsed.Workflows == nil) == (phase == sweepLeases) {
			list = append(list, p)
		}
	}
	return list
}

func (s *State) endRecount(phase sweepPhase) {
	for _, p := range s.recounting(phase) {
		s.policies.Mut(p).recounting = false
		s.wakePolicy(p.parsed)
	}
}

func (s *State) sweepLeases(w *openSweep) (done bool) {
	if len(s.recounting(sweepLeases)) == 0 {
		return true
	}
	var batch []TaskID
	size := s.batchSize()
	for k := range s.leases.From(w.lease) {
		if len(batch) == size {
			break
		}
		if k != w.lease {
			batch, w.lease = append(batch, k.task), k
		}
	}
	s.revisitAll(batch)
	return len(batch) < size
}

func (s *State) sweepTasks(w *openSweep) (done bool) {
	if w.builds {
		s.sweepBuilds(w)
		return false
	}
	if w.task.IsZero() && w.index == s.index {
		s.revisitAll(s.unindexedTasks())
	}
	var batch []TaskID
	size, from := s.batchSize(), openKey{taskType: w.name, task: w.task}
	for k := range s.openTasks.From(from) {
		if len(batch) == size {
			break
		}
		if k != from {
			batch, w.name, w.task = append(batch, k.task), k.taskType, k.task
		}
	}
	s.revisitAll(batch)
	return len(batch) < size
}

// unindexedTasks returns the open tasks that the current entry has created. They enter openTasks at its end.
func (s *State) unindexedTasks() (ids []TaskID) {
	for _, changed := range s.tasks.Dirty() {
		t, ok := s.tasks.Get(changed.id)
		if ok && t.open() && !s.openTasks.Has(openKey{shownType(s.nodeOf(s.execOf(t), t.node)), t.id}) {
			ids = append(ids, t.id)
		}
	}
	slices.SortFunc(ids, TaskID.Compare) // the order and the repeats of Dirty depend on the node's Views
	return slices.Compact(ids)
}

// revisitAll revisits the tasks that are still open. A fault pauses only the execution that causes it.
func (s *State) revisitAll(ids []TaskID) {
	s.spend(len(ids))
	for _, id := range ids {
		if t, ok := s.tasks.Get(id); ok && t.open() {
			if _, fault := s.guarded(func() *Rejection { s.revisit(t); return nil }); fault {
				s.quarantine(id.Exec)
			}
		}
	}
}

// revisit applies the current builds, policies and task type to an open task.
func (s *State) revisit(t *task) {
	t = s.followOwner(t)
	if s.hasStaleLimits(t) {
		t = s.tasks.Mut(t)
		s.reassignLimits(t)
	}
	if t.place != placeParked {
		s.arm(s.retime(t))
	}
}

// reassignLimits moves a task to the limits of the current policies. A ready task keeps its rank. A running task
// keeps its lease, and does not count against the rate of a new limit.
func (s *State) reassignLimits(t *task) {
	if t.place == placeReady {
		if at := s.lastBlocked(t); at > t.ready && s.since(policiesStopPollClocks) {
			t.changeRare(func(r *rareState) { r.unblockedAt = at })
		}
		returned := t.returned
		t.returned = true
		s.refile(t)
		t.returned = returned
		return
	}
	recount := func(n int) {
		for x := range t.limits().all() {
			l := s.mutLimit(x.name)
			l.inflight = count(l.inflight, n)
			s.refreshLimit(l, s.ruleOf(x.name))
		}
	}
	q, _ := s.queues.Get(t.queue)
	recount(-1)
	s.assignLimits(t, q)
	recount(1)
}

// sweepExecutions moves a batch of one workflow's executions to the limits of its current policy, oldest first.
func (s *State) sweepExecutions(w *openSweep) (done bool) {
	k, sc, found := s.firstPendingScope()
	if !found {
		return true
	}
	if w.name != k.name {
		w.name, w.at, w.task = k.name, 0, TaskID{}
	}
	var batch []ExecID
	size := s.batchSize()
	for row := range s.byType.Before(typeKey{name: k.name, created: w.at, exec: w.task.Exec}) {
		if row.name != k.name || len(batch) == size {
			break
		}
		batch, w.at, w.task.Exec = append(batch, row.exec), row.created, row.exec
	}
	s.spend(1 + len(batch))
	for _, id := range batch {
		if _, fault := s.guarded(func() *Rejection { s.reassignStartLimit(id); return nil }); fault {
			s.quarantine(id)
		}
	}
	switch sc.pending = false; {
	case len(batch) == size:
	case len(sc.policies) == 0:
		s.scopes.Drop(k)
	default:
		s.scopes.Put(k, sc)
	}
	return false
}

func (s *State) firstPendingScope() (scopeKey, scope, bool) {
	for k, sc := range s.scopes.From(scopeKey{workflow: true}) {
		if sc.pending {
			return k, sc, true
		}
	}
	return scopeKey{}, scope{}, false
}
