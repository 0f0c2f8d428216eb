package transport

import (
	"context"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
)

func (s *site) waiting() int {
	return s.server.node.Waiters.Count()
}

type waited struct {
	resp *apiv1.WaitExecutionResponse
	err  error
}

func (s *site) waitFor(t *testing.T, c *clients, id string) <-chan waited {
	others := s.waiting()
	got := make(chan waited, 1)
	ctx := context.WithoutCancel(t.Context())
	go func() {
		resp, err := c.executions.Wait(ctx, &apiv1.WaitExecutionRequest{ExecutionId: id, TimeoutMillis: 60_000})
		got <- waited{resp, err}
	}()
	until(t, "the client waits", func() bool { return s.waiting() == others+1 })
	return got
}

func TestWaitIsWokenByTheEnd(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	id := s.start(t, c, "hold")
	got := s.waitFor(t, c, id)
	done, err := c.executions.Signal(t.Context(), &apiv1.SignalExecutionRequest{ExecutionId: id, Status: apiv1.Task_FAILED_WITH_TERMINAL_ERROR, Reason: "no"})
	if err != nil {
		t.Fatal(err)
	}
	w := <-got
	if w.err != nil || !w.resp.Ended || w.resp.Execution.Status != apiv1.Execution_FAILED || w.resp.Position < done.Position {
		t.Errorf("wait: got %v, %v", w.resp, w.err)
	}
	if n := s.waiting(); n != 0 {
		t.Errorf("%d waiters are left", n)
	}
}

func TestWaitAnswersWhenTheTimeIsUp(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	id := s.start(t, c, "hold")
	resp, err := c.executions.Wait(t.Context(), &apiv1.WaitExecutionRequest{ExecutionId: id, TimeoutMillis: 1})
	if err != nil || resp.Ended || resp.Execution.Status != apiv1.Execution_RUNNING || resp.Execution.Id != id {
		t.Errorf("wait: got %v, %v", resp, err)
	}
	if n := s.waiting(); n != 0 {
		t.Errorf("%d waiters are left", n)
	}
}

func TestWaitSurvivesALostJournal(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	id := s.start(t, c, "hold")
	got := s.waitFor(t, c, id)
	exec, err := fsm.ParseExecID(id)
	if err != nil {
		t.Fatal(err)
	}
	s.lap(&fsm.Command{Body: &fsm.TerminateExecution{Exec: exec, Reason: "unseen"}})
	if w := <-got; w.err != nil || w.resp.Execution.Reason != "unseen" {
		t.Errorf("wait: got %v, %v", w.resp, w.err)
	}
}

func TestDrainEndsAWait(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	id := s.start(t, c, "hold")
	got := s.waitFor(t, c, id)
	s.server.Drain()
	if w := <-got; w.err != nil || w.resp.Ended {
		t.Errorf("wait: got %v, %v", w.resp, w.err)
	}
}

func TestOnlyWhoNeedsMoreThanAnEntryTellsWaitsForAView(t *testing.T) {
	m := newMachine()
	ws := node.NewWaiters(gate.New(gate.Config{Views: m}), m.past)
	told := map[string]string{}
	var ids []fsm.ExecID
	a := &fsm.Applied{}
	for name, c := range map[string]struct {
		more  string
		brief bool
	}{"plain": {"", true}, "whole": {"", false}, "masked": {`"maskedFields":["pin"],`, true}} {
		m.mu.Lock()
		out := m.entryLocked(&fsm.Entry{Commands: []*fsm.Command{{Body: &fsm.StartExecution{Definition: []byte(`{"name":"w","version":1,"schemaVersion":2,` +
			c.more + `"outputParameters":{"pin":1},"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}}}})
		m.mu.Unlock()
		id := out.Results[0].Exec
		ids, a.Ends = append(ids, id), append(a.Ends, out.Ends...)
		w := &node.Waiter{Exec: id, Brief: c.brief, Ended: func(x *fsm.ExecutionInfo, _ fsm.Position) { told[name] = string(x.Output) }}
		if _, _, err := ws.Add(w, 0); err != nil {
			t.Fatal(err)
		}
	}
	ids = ws.TellEnds(&fsm.Batch{Applied: a}, 0, ids)
	if len(ids) != 1 || len(told) != 2 || told["plain"] != `{"pin":1}` || told["masked"] != `{"pin":"***"}` {
		t.Errorf("without a view: got %v, and %d wait; want all but the whole one", told, len(ids))
	}
	if err := ws.Wake(t.Context(), 0, ids); err != nil || told["whole"] != `{"pin":1}` || ws.Count() != 0 {
		t.Errorf("with a view: got %v, %v, and %d wait", told, err, ws.Count())
	}
}
