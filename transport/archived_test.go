package transport

import (
	"context"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
)

// archivedExecutions looks up the executions that have left the State of a machine. It does not support searches.
type archivedExecutions struct {
	fsm.Past
	kept map[fsm.ExecID]*fsm.Kept
}

func (a archivedExecutions) Kept(id fsm.ExecID) (*fsm.Kept, error) { return a.kept[id], nil }

// past is Deps.Past. It returns nil until lapAndArchive has been called.
func (m *machine) past(context.Context, fsm.View) fsm.Past {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.archive
}

// lapAndArchive terminates and archives an execution while every cursor is overtaken, as on a node
// that catches up from a snapshot.
func (m *machine) lapAndArchive(id fsm.ExecID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lapped++
	m.applyLocked(&fsm.Command{Body: &fsm.SetStay{For: fsm.MinStay}})
	m.applyLocked(&fsm.Command{Body: &fsm.TerminateExecution{Exec: id}})
	for range 2 * fsm.MinStay { // Each entry advances the time by a millisecond.
		for _, left := range m.entryLocked(&fsm.Entry{}).Left {
			m.archive = archivedExecutions{kept: map[fsm.ExecID]*fsm.Kept{id: new(fsm.Keeper).Keep(left)}}
		}
	}
}

func TestWaitersAndWatchersSeeTheEndOfAnExecutionThatWasArchivedUnseen(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	id, _ := fsm.ParseExecID(l.id)
	w := l.watch()
	next(t, w)
	ended := make(chan fsm.Status, 1)
	if _, err := s.server.node.Waiters.Watch(t.Context(), &node.Waiter{Exec: id, Ended: func(x *fsm.ExecutionInfo, _ fsm.Position) { ended <- x.Status }}, 0); err != nil {
		t.Fatal(err)
	}
	s.lapAndArchive(id)
	m := next(t, w)
	for !m.Ended {
		m = next(t, w)
	}
	if got := m.Execution.GetStatus(); got != apiv1.Execution_TERMINATED {
		t.Errorf("the watcher got %v, want TERMINATED", got)
	}
	select { // Waiters are checked before watchers are told.
	case got := <-ended:
		if got != fsm.Terminated {
			t.Errorf("the waiter got %v, want TERMINATED", got)
		}
	default:
		t.Error("the waiter was not told")
	}
}
