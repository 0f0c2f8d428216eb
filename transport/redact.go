package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/redact"
)

// redactReport masks a task's secrets in a report on that task, in place, and shortens the reason.
// It runs before the report is proposed, so that the secrets never reach the Raft log. Other commands
// are not changed.
func (s *Server) redactReport(ctx context.Context, body fsm.Body) (err error) {
	var m redact.Mask
	switch c := body.(type) {
	case *fsm.CompleteTask:
		m, err = s.maskOf(ctx, c.Task, "")
		c.Output = m.JSON(c.Output)
	case *fsm.AdvanceFunction: // the arguments of its calls stay, because the steps need them
		if c.Then == fsm.ThenReturn || c.Then == fsm.ThenFail {
			if m, err = s.maskOf(ctx, c.Task, ""); c.Then == fsm.ThenFail {
				m = m.Strict()
			}
			c.Payload, c.Reason = m.JSON(c.Payload), redactReason(m, c.Reason)
		}
	case *fsm.ProgressTask:
		m, err = s.maskOf(ctx, c.Task, "")
		c.Output = m.JSON(c.Output)
	case *fsm.FailTask:
		m, err = s.maskOf(ctx, c.Task, "")
		c.Output, c.Reason = m.Strict().JSON(c.Output), redactReason(m, c.Reason)
	case *fsm.UpdateTask:
		id := c.Task
		if id.IsZero() {
			id.Exec = c.Exec
		}
		m, err = s.maskOf(ctx, id, c.Ref)
		if c.Status == fsm.TaskStatusFailed || c.Status == fsm.TaskStatusFailedTerminal {
			m = m.Strict()
		}
		c.Output, c.Reason = m.JSON(c.Output), redactReason(m, c.Reason)
	case *fsm.AppendChunks:
		m, err = s.maskOf(ctx, c.Task, "")
		for i := range c.Chunks {
			c.Chunks[i] = m.Strict().JSON(c.Chunks[i])
		}
	case *fsm.AppendLogs:
		m, err = s.maskOf(ctx, c.Task, "")
		for i := range c.Lines {
			c.Lines[i].Text = m.Strict().Text(c.Lines[i].Text)
		}
	}
	return err
}

func redactReason(m redact.Mask, reason string) string {
	return redact.Shorten(m.Strict().Text(reason), fsm.MaxReason)
}

// maskOf returns the mask for the secrets of a task. An id without a serial names only the execution,
// and ref then selects the task.
func (s *Server) maskOf(ctx context.Context, id fsm.TaskID, ref string) (redact.Mask, error) {
	v, _ := s.gate.Stale()
	if v.Index() == 0 || !v.HasSecrets() {
		return redact.Mask{}, nil
	}
	m, found := s.maskAt(v, id, ref)
	if found {
		return m, nil
	}
	// Another node may have dispatched the task, and this one may lag.
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	v, err := s.gate.Linearizable(ctx)
	if err == nil {
		m, _ = s.maskAt(v, id, ref) // the state machine rejects a report on an unknown task
	}
	return m, err
}

func (s *Server) maskAt(v fsm.View, id fsm.TaskID, ref string) (m redact.Mask, found bool) {
	if id.Serial == 0 {
		if id, found = v.OpenTaskID(id.Exec, ref); !found {
			return m, false
		}
	}
	values, found, err := v.TaskSecrets(id, s.deps.Secrets.Open)
	if err != nil { // losing the result would be worse
		s.deps.Log.Error("failed to decrypt a secret; the task's report is not fully masked", "task", id.String(), "err", err)
	}
	return redact.New(values), found
}
