package fsm

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// indexExecution adds the rows by which an execution is found. They are changed in the
// step that changes the execution, so a search is never behind a write.
func (s *State) indexExecution(e *execution) {
	if e.isReplayJob() {
		return
	}
	name := s.planOf(e).Name
	s.byTime.Put(timeKey{created: e.created, exec: e.id}, none{})
	s.byType.Put(typeKey{name: name, created: e.created, exec: e.id}, none{})
	s.byStatus.Put(statusKey{status: e.status, name: name, created: e.created, exec: e.id}, none{})
	if e.corr != "" {
		s.byCorrelation.Put(correlationKey{corr: e.corr, exec: e.id}, none{})
	}
	if !e.parent.IsZero() {
		s.byParent.Put(parentKey{parent: e.parent.Exec, exec: e.id}, none{})
	}
}

// unindexExecution takes the rows away again.
func (s *State) unindexExecution(e *execution) {
	name := s.planOf(e).Name
	s.byTime.Drop(timeKey{created: e.created, exec: e.id})
	s.byType.Drop(typeKey{name: name, created: e.created, exec: e.id})
	s.byStatus.Drop(statusKey{status: e.status, name: name, created: e.created, exec: e.id})
	if e.corr != "" {
		s.byCorrelation.Drop(correlationKey{corr: e.corr, exec: e.id})
	}
	if !e.parent.IsZero() {
		s.byParent.Drop(parentKey{parent: e.parent.Exec, exec: e.id})
	}
}

// moveStatus changes an execution's status together with its row and its part of a quota.
func (s *State) moveStatus(e *execution, status Status) {
	s.callbacks.unarchive(s, e)
	switch was := e.status; {
	case status.Terminal() && !was.Terminal():
		s.dropParked(e)
		s.releaseQuota(e)
		s.endPendingRevival(e, true)
	case was.Terminal() && !status.Terminal():
		s.rests(e, 0)
		s.catchUpWithPromotions(e)
		_ = s.joinEntityQueue(e) // beginMethod reports an invalid key
		s.link(e, func(l *links) { l.supersededBy = ExecID{} })
		if !s.since(uniformAdmission) {
			s.regainQuota(e)
		}
	}
	name := s.planOf(e).Name
	s.byStatus.Drop(statusKey{status: e.status, name: name, created: e.created, exec: e.id})
	e.status = status
	s.indexBuildWork(e)
	if !e.isReplayJob() {
		s.byStatus.Put(statusKey{status: e.status, name: name, created: e.created, exec: e.id}, none{})
	}
}

// Records enter and leave openTasks at the end of an entry, when nothing is rolled back
// any more, so that no code that makes, ends or removes one has to think of it: first
// those that were removed leave, then each that was changed is looked at.

// dropOpen takes the rows away of records that the entry removed, or made anew in their
// place.
func (s *State) dropOpen() {
	for _, t := range s.tasks.Gone() {
		if t.opened == nil {
			continue
		}
		if now, back := s.tasks.Get(t.id); !back || now.opened == nil {
			table.Delete(s.opened, openKey{taskType: *t.opened, task: t.id})
		}
	}
}

// noteOpen brings the row of one record up to date.
func (s *State) noteOpen(t *task) {
	switch {
	case t.open() == (t.opened != nil):
	case t.open():
		s.addOpen(s.execOf(t), t)
	default:
		table.Delete(s.opened, openKey{taskType: *t.opened, task: t.id})
		t.opened = nil
	}
}

func (s *State) addOpen(e *execution, t *task) {
	t.opened = typeName(s.nodeOf(e, t.node))
	table.Set(s.opened, openKey{taskType: *t.opened, task: t.id}, none{})
}

// deriveOpen makes the rows of a State that was loaded.
func (s *State) deriveOpen() {
	execOf := store.Peek(s.executions.Records, (*execution).head)
	s.tasks.Derive((*task).head, func(t *task) {
		if t.open() {
			s.addOpen(execOf(t.id.Exec), t)
		}
	})
}
