package transport

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/service"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

type watchStream = connect.ServerStreamForClient[apiv1.WatchExecutionResponse]

func (l *line) watch() *watchStream {
	l.t.Helper()
	w, err := l.c.executions.Watch(l.t.Context(), &apiv1.WatchExecutionRequest{ExecutionId: l.id})
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { _ = w.Close() })
	return w
}

// next gives the next message of a watch.
func next(t *testing.T, w *watchStream) *apiv1.WatchExecutionResponse {
	t.Helper()
	if !w.Receive() {
		t.Fatalf("the stream has ended: %v", w.Err())
	}
	return w.Msg()
}

// kinds lists what a watch tells until it has told something, or has ended.
func kinds(t *testing.T, w *watchStream, until string) string {
	t.Helper()
	var got []string
	for {
		m := next(t, w)
		for _, c := range m.Changes {
			got = append(got, strings.TrimSpace(c.Kind+" "+c.Ref))
		}
		if len(m.Changes) > 0 && m.Changes[len(m.Changes)-1].Kind == until {
			return strings.Join(got, ", ")
		}
	}
}

func TestAWatchTellsTheStateAndThenEachChange(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	l.report("a", apiv1.Task_COMPLETED)
	w := l.watch()
	state := next(t, w)
	if x := state.Execution; x.GetStatus() != apiv1.Execution_RUNNING || x.Input != "" || state.Gap || state.Ended || state.Position == "" {
		t.Errorf("the state is %v", state)
	}
	if len(state.Tasks) != 2 || state.Tasks[0].Status != apiv1.Task_COMPLETED || state.Tasks[1].Ref != "b" || state.Tasks[0].Output != "" {
		t.Errorf("its tasks are %v", state.Tasks)
	}
	if _, err := l.c.executions.Pause(t.Context(), &apiv1.PauseExecutionRequest{ExecutionId: l.id}); err != nil {
		t.Fatal(err)
	}
	if got := kinds(t, w, "execution_paused"); got != "execution_paused" {
		t.Errorf("after the pause: %s", got)
	}
	if _, err := l.c.executions.Resume(t.Context(), &apiv1.ResumeExecutionRequest{ExecutionId: l.id}); err != nil {
		t.Fatal(err)
	}
	l.report("b", apiv1.Task_FAILED)
	if got := kinds(t, w, "task_scheduled"); !strings.HasPrefix(got, "execution_resumed, task_failed b, task_scheduled b") {
		t.Errorf("after a failure that is tried again: %s", got)
	}
	l.report("b", apiv1.Task_COMPLETED)
	l.report("c", apiv1.Task_COMPLETED)
	got := kinds(t, w, "execution_completed")
	if !strings.Contains(got, "task_completed b, task_scheduled c, task_completed c, execution_completed") {
		t.Errorf("to the end: %s", got)
	}
	m := w.Msg()
	last := m.Changes[len(m.Changes)-1]
	if !m.Ended || m.Execution.GetStatus() != apiv1.Execution_COMPLETED || m.Execution.Input == "" || last.Status != apiv1.Execution_COMPLETED || last.Time == nil {
		t.Errorf("the last message is %v", m)
	}
	if w.Receive() || w.Err() != nil {
		t.Errorf("the stream goes on: %v, %v", w.Msg(), w.Err())
	}
	until(t, "the watcher is gone", s.server.node.Waiters.Watchers.IsEmpty)
	if m := next(t, l.watch()); !m.Ended || m.Execution.GetStatus() != apiv1.Execution_COMPLETED || len(m.Tasks) != 4 {
		t.Errorf("a watch of what has ended tells %v", m)
	}
}

func TestAWatchTellsTheRestOfAnEntryThatWasTakenInTwoParts(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	id, err := wire.ParseExecID("executionId", l.id)
	if err != nil {
		t.Fatal(err)
	}
	w := l.watch()
	next(t, w)
	l.report("a", apiv1.Task_COMPLETED)
	kinds(t, w, "task_scheduled") // all that has happened is told
	ws := &s.server.node.Waiters.Watchers
	ws.Tell(&fsm.Batch{Index: ws.LastIndex(), Applied: &fsm.Applied{Events: []fsm.Event{{Kind: fsm.VariablesSet, Exec: id}}}})
	if _, err := l.c.executions.Pause(t.Context(), &apiv1.PauseExecutionRequest{ExecutionId: l.id}); err != nil {
		t.Fatal(err)
	}
	if got := kinds(t, w, "execution_paused"); got != "variables_set, execution_paused" {
		t.Errorf("got %s", got)
	}
}

func TestAWatchOfALargeExecutionTellsItsStateInParts(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	var branches, refs []string
	for i := range service.MaxTasks {
		ref := "t" + strings.Repeat("x", 2) + string(rune('a'+i%26)) + strings.Repeat("y", i/26)
		branches = append(branches, `[{"name":"mail","taskReferenceName":"`+ref+`","type":"SIMPLE"}]`)
		refs = append(refs, `"`+ref+`"`)
	}
	started, err := c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Definition: `{"name":"wide","version":1,"schemaVersion":2,"tasks":[
	 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[` + strings.Join(branches, ",") + `]},
	 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":[` + strings.Join(refs, ",") + `]}]}`})
	if err != nil {
		t.Fatal(err)
	}
	l := &line{t: t, c: c, id: started.ExecutionId}
	w := l.watch()
	tasks := 0
	for m := next(t, w); ; m = next(t, w) {
		if tasks += len(m.Tasks); len(m.Tasks) > service.StateTasks || m.Gap {
			t.Errorf("got %d tasks at once, gap %v", len(m.Tasks), m.Gap)
		}
		if !m.More {
			break
		}
	}
	if tasks != service.MaxTasks+2 {
		t.Errorf("got %d tasks, want %d", tasks, service.MaxTasks+2)
	}
}

func TestAWatcherThatFallsBehindIsTold(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	w := l.watch()
	next(t, w)
	id, _ := fsm.ParseExecID(l.id)
	s.lap(&fsm.Command{Body: &fsm.PauseExecution{Exec: id}})
	for m := next(t, w); ; m = next(t, w) { // the change itself may have come before
		if m.Gap {
			if m.Execution.GetStatus() != apiv1.Execution_PAUSED || len(m.Tasks) != 1 {
				t.Errorf("after the gap: %v", m)
			}
			break
		}
	}
	if _, err := l.c.executions.Resume(t.Context(), &apiv1.ResumeExecutionRequest{ExecutionId: l.id}); err != nil {
		t.Fatal(err)
	}
	if got := kinds(t, w, "execution_resumed"); got != "execution_resumed" {
		t.Errorf("after the gap: %s", got)
	}
}

func TestAWatchEndsWithItsExecutionOrItsNode(t *testing.T) {
	s := serve(t)
	l := s.line(t)
	w := l.watch()
	next(t, w)
	if _, err := l.c.executions.Delete(t.Context(), &apiv1.DeleteExecutionRequest{ExecutionId: l.id, Force: true}); err != nil {
		t.Fatal(err)
	}
	for m := next(t, w); !m.Ended; m = next(t, w) {
	}
	if w.Msg().Execution != nil {
		t.Errorf("of a deleted execution it tells %v", w.Msg())
	}
	gone, err := l.c.executions.Watch(t.Context(), &apiv1.WatchExecutionRequest{ExecutionId: l.id})
	if err == nil && !gone.Receive() {
		err = gone.Err()
	}
	if d, _ := detail(t, err); d.Code != string(fsm.NotFound) {
		t.Errorf("a watch of what is gone: %v", err)
	}
	l.id = s.start(t, l.c, "hold")
	w = l.watch()
	next(t, w)
	s.server.Drain()
	if m := next(t, w); m.GoElsewhere == nil || m.Ended {
		t.Errorf("a node that stops tells %v", m)
	}
}
