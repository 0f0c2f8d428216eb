package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/redact"
)

// redactReport masks a task's secrets in a report on that task, in place, and shortens the reason.
// It runs before the report is proposed, so that the secrets never reach the Raft log. Other commands
// are not changed.
func (s *Server) redactReport(ctx context.Context, body fsm.Body) error {
	f, ok := fsm.FieldsToMask(body)
	if !ok {
		return nil
	}
	m, err := s.maskOf(ctx, f.Task, f.Ref)
	if err != nil {
		return err
	}
	for i := range f.StateCalls {
		if c := &f.StateCalls[i]; c.Kind == def.CallState {
			c.Input = m.JSON(c.Input)
		}
	}
	strict := m.Strict()
	if f.Failed {
		m = strict
	}
	if f.Output != nil {
		*f.Output = m.JSON(*f.Output)
	}
	if f.Reason != nil {
		*f.Reason = redact.Shorten(strict.Text(*f.Reason), fsm.MaxReason)
	}
	for i := range f.Notes {
		f.Notes[i].Reason = redact.Shorten(strict.Text(f.Notes[i].Reason), fsm.MaxReason)
	}
	for i := range f.Chunks {
		f.Chunks[i] = strict.JSON(f.Chunks[i])
	}
	for i := range f.Lines {
		f.Lines[i].Text = strict.Text(f.Lines[i].Text)
	}
	return nil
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
