package fsm

import "github.com/pawlhq/pawl/fsm/expr"

// updateByTask reports on the task that an UPDATE_TASK record names, as a call from
// outside would.
func (s *State) updateByTask(e *execution, t *task) {
	c, failure := s.updateRequest(e, t)
	if failure == "" && s.since(loadsAreInvisible) {
		if _, here := s.find(c.target()); !here && s.fetches(t) {
			return
		}
	}
	var res Result
	if failure == "" {
		failure = s.ask(func() (rej *Rejection) {
			res, rej = s.updateTask(c, true)
			return rej
		})
	}
	if failure != "" {
		s.acted(t.id, nil, failure)
		return
	}
	out := expr.AppendString([]byte(`{"updatedTaskId":`), res.Task.String())
	if res.Task.IsZero() {
		out = []byte(`{"kept":true`)
	}
	if len(c.Output) > 0 {
		out = append(append(out, `,"taskOutput":`...), c.Output...)
	}
	s.acted(t.id, append(out, '}'), "")
}

// target is the execution of the task that c updates.
func (c *UpdateTask) target() ExecID {
	if c.Task.IsZero() {
		return c.Exec
	}
	return c.Task.Exec
}

// updateRequest reads what an UPDATE_TASK record reports. A task without its workflow is
// one of its own execution.
func (s *State) updateRequest(e *execution, t *task) (c *UpdateTask, failure string) {
	q := request{in: t.input.bytes(), of: "the input of UPDATE_TASK"}
	c = &UpdateTask{Ref: q.text("taskRefName"), Output: q.object("taskOutput"), Reason: q.text("reasonForIncompletion")}
	c.Replace = len(c.Output) > 0 && !q.flag("mergeOutput", false)
	status, task, workflow := q.text("taskStatus"), q.text("taskId"), q.text("workflowId")
	if q.failure != "" {
		return nil, q.failure
	}
	c.Status, _ = ParseTaskStatus(status)
	var err error
	switch {
	case task != "":
		c.Ref = ""
		if c.Task, err = ParseID(task); err != nil {
			return nil, join("No such task found by id: ", cut(task))
		}
		if id, err := ParseExecID(workflow); workflow != "" && s.since(Version2) && (err != nil || id != c.Task.Exec) { // version 1 did not look
			return nil, join("No such task found by id: ", cut(task), " in the workflow ", cut(workflow))
		}
	case workflow == "":
		c.Exec = e.id
	default:
		if c.Exec, err = ParseExecID(workflow); err != nil {
			return nil, join("No such workflow found by id: ", cut(workflow))
		}
	}
	if rej := validateBody(c); rej != nil {
		return nil, s.storedMessage(rej)
	}
	return c, ""
}
