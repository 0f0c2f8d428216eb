package fsm

import "github.com/pawlhq/pawl/fsm/store"

// This file implements archiving.read, archiving.put and archivedRow.overhead for each table in ownedTables.

// rowPosition identifies a row among those that one execution has in a table. The zero value selects the first row.
type rowPosition struct {
	serial uint32
	number uint64
	ref    string
}

func (t *task) overhead() (estimate, part int) {
	return rowOverhead + len(t.reason), 256 + len(t.reason)
}

func readTasks(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	for id, t := range s.tasks.From(TaskID{Exec: e.id, Serial: from.serial}) {
		if id.Exec != e.id {
			break
		}
		if !collectRecord(r, &r.tasks, t, limit) {
			return rowPosition{serial: id.Serial}
		}
	}
	return rowPosition{}
}

func putTasks(s *State, e *execution, r *remains) {
	queues := make(map[queueID]queueID, len(r.queues))
	for _, q := range r.queues {
		if same, ok := s.queues.Get(q.id); ok && same.name == q.name {
			queues[q.id] = q.id
		} else {
			queues[q.id] = s.assignQueue(s.internQueue(q.name, q.limit), q.build).id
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
}

func (*fragment) overhead() (estimate, part int) { return rowOverhead, 0 }

func readFragments(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	for id, x := range s.fragments.From(TaskID{Exec: e.id, Serial: from.serial}) {
		if id.Exec != e.id {
			break
		}
		if !collectRecord(r, &r.fragments, x, limit) {
			return rowPosition{serial: id.Serial}
		}
	}
	return rowPosition{}
}

func putFragments(s *State, _ *execution, r *remains) {
	for _, x := range r.fragments {
		own := *x
		own.Meta = store.Meta{}
		s.indexCall(s.fragments.Insert(&own))
	}
}

// latestRow is the serial of the newest task of a step. The row's key is derived from that task.
type latestRow uint32

func (*latestRow) overhead() (estimate, part int) { return 4, 0 }

func readLatest(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	for k, serial := range s.latest.From(latestKey{exec: e.id, ref: from.ref}) {
		if k.exec != e.id {
			break
		}
		if !collectValue(r, &r.latest, latestRow(serial), limit) {
			return rowPosition{ref: k.ref}
		}
	}
	return rowPosition{}
}

func putLatest(s *State, e *execution, r *remains) {
	for _, serial := range r.latest {
		if t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: uint32(serial)}); ok {
			s.latest.Put(latestKey{exec: e.id, ref: t.ref}, t.id.Serial)
		}
	}
}

func (*loggedLine) overhead() (estimate, part int) { return rowOverhead, 32 }

func readLogs(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	for k, l := range s.logs.From(logKey{task: TaskID{Exec: e.id, Serial: from.serial}, n: uint32(from.number)}) {
		if k.task.Exec != e.id {
			break
		}
		if !collectValue(r, &r.logs, loggedLine{k, l}, limit) {
			return rowPosition{serial: k.task.Serial, number: uint64(k.n)}
		}
	}
	return rowPosition{}
}

func putLogs(s *State, _ *execution, r *remains) {
	for _, l := range r.logs {
		s.logs.Put(l.logKey, l.logged)
	}
}

func (m *inboxRow) overhead() (estimate, part int) {
	return rowOverhead + len(m.reason), 64 + len(m.reason)
}

func readMessages(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	for i, m := range s.messagesOf(e)[from.number:] {
		if !collectValue(r, &r.messages, m, limit) {
			return rowPosition{number: from.number + uint64(i)}
		}
	}
	return rowPosition{}
}

func putMessages(s *State, _ *execution, r *remains) {
	for _, m := range r.messages {
		s.inbox.Put(m.inboxKey, m.message)
	}
}

func (*streamPage) overhead() (estimate, part int) { return rowOverhead, 64 }

func readPages(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	for p := range s.pagesFrom(e.id, from.number) {
		if !collectRecord(r, &r.pages, p, limit) {
			return rowPosition{number: p.cursor}
		}
	}
	return rowPosition{}
}

func putPages(s *State, _ *execution, r *remains) {
	for _, p := range r.pages {
		own := *p
		own.Meta = store.Meta{}
		s.pages.Insert(&own)
	}
}

func (c *compensationRow) overhead() (estimate, part int) {
	return rowOverhead + len(c.failure), 64 + len(c.ref) + len(c.failure)
}

func readCompensations(s *State, e *execution, r *remains, from rowPosition, limit int) rowPosition {
	if e.saga == nil {
		return rowPosition{}
	}
	for k, c := range s.compensations.From(e.rowKey(from.serial)) {
		if k.Exec != e.id {
			break
		}
		if !collectValue(r, &r.compensations, compensationRow{k, c}, limit) {
			return rowPosition{serial: k.Serial}
		}
	}
	return rowPosition{}
}

func putCompensations(s *State, _ *execution, r *remains) {
	for _, c := range r.compensations {
		s.compensations.Put(c.key, c.recordedCompensation)
	}
}
