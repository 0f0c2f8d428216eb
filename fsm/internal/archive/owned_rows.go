package archive

import (
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// This file implements Archiving.Read and Archiving.put for each table in OwnedTables.

// RowPosition identifies a row among those that one execution has in a table. The zero value selects the first row.
type RowPosition struct {
	serial uint32
	number uint64
	ref    string
}

func readTasks(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	for id, t := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: from.serial}) {
		if id.Exec != e.ID {
			break
		}
		if !collectRecord(r, &r.Tasks, t, limit) {
			return RowPosition{serial: id.Serial}
		}
	}
	return RowPosition{}
}

func putTasks(s *state.State, e *state.Execution, r *state.Remains) {
	queues := make(map[state.QueueID]state.QueueID, len(r.Queues))
	for _, q := range r.Queues {
		if same, ok := s.Queues.Get(q.ID); ok && same.Name == q.Name {
			queues[q.ID] = dispatch.MarkQueueUsed(s, same).ID
		} else {
			queues[q.ID] = build.AssignQueue(s, dispatch.InternQueue(s, q.Name, q.Limit), q.Build).ID
		}
	}
	for _, t := range r.Tasks {
		own := *t
		own.Meta, own.Opened, own.Queue = store.Meta{}, nil, queues[t.Queue]
		s.Tasks.Insert(&own)
		if t.Loop != 0 {
			s.Iterations.Put(state.IterationKey{Exec: e.ID, Loop: t.Loop, Iteration: t.Iteration, Serial: t.ID.Serial}, state.None{})
		}
		if t.Status.Terminal() && !t.Status.Successful() {
			s.Bad.Put(t.ID, state.None{})
		}
	}
}

func readFragments(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	for id, x := range s.Fragments.From(types.TaskID{Exec: e.ID, Serial: from.serial}) {
		if id.Exec != e.ID {
			break
		}
		if !collectRecord(r, &r.Fragments, x, limit) {
			return RowPosition{serial: id.Serial}
		}
	}
	return RowPosition{}
}

func putFragments(s *state.State, _ *state.Execution, r *state.Remains) {
	for _, x := range r.Fragments {
		own := *x
		own.Meta = store.Meta{}
		dispatch.IndexCall(s, s.Fragments.Insert(&own))
	}
}

func readLatest(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	for k, serial := range s.Latest.From(state.LatestKey{Exec: e.ID, Ref: from.ref}) {
		if k.Exec != e.ID {
			break
		}
		if !collectValue(r, &r.Latest, state.LatestRow(serial), limit) {
			return RowPosition{ref: k.Ref}
		}
	}
	return RowPosition{}
}

func putLatest(s *state.State, e *state.Execution, r *state.Remains) {
	for _, serial := range r.Latest {
		if t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: uint32(serial)}); ok {
			s.Latest.Put(state.LatestKey{Exec: e.ID, Ref: t.Ref}, t.ID.Serial)
		}
	}
}

func readLogs(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	for k, l := range s.Logs.From(state.LogKey{Task: types.TaskID{Exec: e.ID, Serial: from.serial}, N: uint32(from.number)}) {
		if k.Task.Exec != e.ID {
			break
		}
		if !collectValue(r, &r.Logs, state.LoggedLine{LogKey: k, Logged: l}, limit) {
			return RowPosition{serial: k.Task.Serial, number: uint64(k.N)}
		}
	}
	return RowPosition{}
}

func putLogs(s *state.State, _ *state.Execution, r *state.Remains) {
	for _, l := range r.Logs {
		s.Logs.Put(l.LogKey, l.Logged)
	}
}

func readMessages(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	for i, m := range function.MessagesOf(s, e)[from.number:] {
		if !collectValue(r, &r.Messages, m, limit) {
			return RowPosition{number: from.number + uint64(i)}
		}
	}
	return RowPosition{}
}

func putMessages(s *state.State, _ *state.Execution, r *state.Remains) {
	for _, m := range r.Messages {
		s.Inbox.Put(m.InboxKey, m.Message)
	}
}

func readPages(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	for p := range stream.PagesFrom(s, e.ID, from.number) {
		if !collectRecord(r, &r.Pages, p, limit) {
			return RowPosition{number: p.Cursor}
		}
	}
	return RowPosition{}
}

func putPages(s *state.State, _ *state.Execution, r *state.Remains) {
	for _, p := range r.Pages {
		own := *p
		own.Meta = store.Meta{}
		s.Pages.Insert(&own)
	}
}

func readCompensations(s *state.State, e *state.Execution, r *state.Remains, from RowPosition, limit int) RowPosition {
	if e.Saga == nil {
		return RowPosition{}
	}
	for k, c := range s.Compensations.From(e.CompensationKey(from.serial)) {
		if k.Exec != e.ID {
			break
		}
		if !collectValue(r, &r.Compensations, state.CompensationRow{Key: k, RecordedCompensation: c}, limit) {
			return RowPosition{serial: k.Serial}
		}
	}
	return RowPosition{}
}

func putCompensations(s *state.State, _ *state.Execution, r *state.Remains) {
	for _, c := range r.Compensations {
		s.Compensations.Put(c.Key, c.RecordedCompensation)
	}
}
