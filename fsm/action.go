package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// act does one action of a handler on a message, and keeps a record of it. What goes
// wrong is the action's own: the next is done all the same. It returns false if the
// action needs the lookup of an idempotency key first.
func (s *State) act(d *delivery, h *def.EventHandler, i int) bool {
	a, row := &h.Actions[i], s.begun(d, h, i)
	s.spend(1)
	unsearched := false
	failure := s.ask(func() *Rejection {
		body, rej := s.fill(d, a)
		if rej == nil {
			row.output, rej = s.perform(d, h.Name, a, body)
		}
		unsearched = rej.unsearched()
		return rej
	})
	if unsearched {
		return false
	}
	row.status = HandledCompleted
	if failure != "" {
		row = row.failed(failure)
	}
	s.keepHandled(d.number, h.Name, i, row)
	return true
}

// fill makes what an action says of the message.
func (s *State) fill(d *delivery, a *def.Action) ([]byte, *Rejection) {
	budget := expr.Budget{Steps: expr.MaxEvalSteps, Names: s.since(Version2)} // version 1 kept names as text
	if a.Fill.Within(&budget).Constant() {
		return a.Fill.Raw(), nil
	}
	payload := d.plain()
	if a.ExpandJSON {
		payload = d.whole()
	}
	body, err := a.Fill.Append(nil, expr.Raw(payload), &budget)
	s.spend((expr.MaxEvalSteps-budget.Steps)/1024 + len(body)/payloadUnit)
	switch {
	case err != nil:
		return nil, reject(TooLarge, expressionFailure(err))
	case len(body) > MaxPayload:
		return nil, reject(TooLarge, "the action takes ", itoa(int64(len(body))), " bytes; at most ", itoa(MaxPayload), " are allowed")
	}
	return body, nil
}

// perform does what the filled body of an action says, and gives what to record.
func (s *State) perform(d *delivery, handler string, a *def.Action, body []byte) ([]byte, *Rejection) {
	q := &request{in: body, of: a.Kind}
	s.actForSender(&d.published)
	defer s.clearCaller()
	var c Body
	switch a.Kind {
	case "start_workflow":
		return s.startByMessage(d, handler, q, a)
	case "start_agent":
		q.in = agentStart(body)
		return s.startByMessage(d, handler, q, &def.Action{})
	case "complete_task":
		return s.reportByMessage(d, q, TaskStatusCompleted)
	case "fail_task":
		return s.reportByMessage(d, q, TaskStatusFailed)
	case "terminate_workflow":
		c = &TerminateExecution{Exec: q.exec(), Reason: q.text("terminationReason")}
	case "update_workflow_variables":
		c = &SetVariables{Exec: q.exec(), Variables: q.object("variables"), Append: q.flag("appendArray", false)}
	}
	if q.failure != "" {
		return nil, reject(Malformed, q.failure)
	}
	if rej := validateBody(c); rej != nil {
		return nil, rej
	}
	res, rej := s.doTraced(c, "")
	return noted("workflowId", res.Exec.String()), rej
}

// exec reads workflowId.
func (q *request) exec() ExecID {
	text := q.text("workflowId")
	id, err := ParseExecID(text)
	if err != nil && q.failure == "" {
		q.failure = join("No such workflow found by id: ", cut(text))
	}
	return id
}

// agentStart is the start_workflow that a start_agent stands for: what it tells the agent
// is the input.
func agentStart(body []byte) []byte {
	input := []byte(emptyObject)
	for _, key := range [...]string{"prompt", "sessionId", "media", "context"} {
		if v, ok := expr.Get(body, key); ok {
			input = expr.SetKey(input, key, v)
		}
	}
	return expr.SetKey(body, "input", input)
}

// withMessage adds to an object which message it comes from.
func (d *delivery) withMessage(obj []byte) []byte {
	obj = expr.SetKey(obj, "conductor.event.messageId", expr.AppendString(nil, d.id))
	return expr.SetKey(obj, "conductor.event.name", expr.AppendString(nil, d.event))
}

// startByMessage starts an execution. Domains are those of the message when the action
// gives none.
func (s *State) startByMessage(d *delivery, handler string, q *request, a *def.Action) ([]byte, *Rejection) {
	c := &StartExecution{Event: d.event, Definition: a.Definition}
	if domains, ok := expr.Get(d.plain(), "taskToDomain"); ok {
		c.Domains = domainsOf(domains)
	}
	if failure := q.start(c); failure != "" {
		return nil, reject(Malformed, failure)
	}
	if c.Context = s.triggerContext(EventTrigger, handler, c); c.Context == "" {
		c.Input = d.withMessage(c.Input)
	} else if expr.Count(raw(c.Input).bytes()) == 0 {
		c.Input = functionInput(d.plain())
	}
	if c.Context != "" && c.Key != "" && lacksKeyValue(d, a) {
		c.Key = ""
	}
	res, rej := s.startAsked(c, d.originOrNone())
	if rej != nil {
		return nil, rej
	}
	return noted("workflowId", res.Exec.String()), nil
}

// reportByMessage ends a task, whose output becomes what the action gives, with what names
// the task and the message. A task that is not there is no fault of the action.
func (s *State) reportByMessage(d *delivery, q *request, status TaskStatus) ([]byte, *Rejection) {
	names := []byte(emptyObject)
	for _, key := range [...]string{"workflowId", "taskId", "taskRefName", "reasonForIncompletion"} {
		v, ok := expr.Get(q.in, key)
		if !ok {
			v = []byte("null")
		}
		names = expr.SetKey(names, key, v)
	}
	if output := q.object("output"); output != nil {
		names = expr.Merge(names, output)
	}
	c := &UpdateTask{Status: status, Replace: true, Ref: q.text("taskRefName"), Reason: q.text("reasonForIncompletion"),
		Output: d.withMessage(names)}
	task, workflow := q.text("taskId"), q.text("workflowId")
	if q.failure != "" {
		return nil, reject(Malformed, q.failure)
	}
	addressed := q.addressTask(c)
	none := noted("error", join("No task found with taskId: ", cut(task), ", reference name: ", cut(c.Ref), ", workflowId: ", cut(workflow)))
	if !addressed {
		return none, nil
	}
	if rej := validateBody(c); rej != nil {
		return nil, rej
	}
	res, rej := s.updateTask(c, true)
	switch {
	case rej != nil && rej.Code == NotFound:
		return none, nil
	case rej != nil:
		return nil, rej
	case res.Ignored:
		return noted("error", join("The task ", res.Task.String(), " had ended before")), nil
	case res.Task.IsZero():
		return expr.SetKey(noted("workflowId", res.Exec.String()), "kept", []byte("true")), nil
	}
	return expr.SetKey(noted("workflowId", res.Exec.String()), "taskId", expr.AppendString(nil, res.Task.String())), nil
}

// addressTask copies the task that an action names into c, and reports whether that name is valid.
func (q *request) addressTask(c *UpdateTask) bool {
	var err error
	if task := q.text("taskId"); task != "" {
		c.Ref = ""
		c.Task, err = ParseID(task)
	} else {
		c.Ref = q.text("taskRefName")
		c.Exec, err = ParseExecID(q.text("workflowId"))
	}
	return err == nil && (!c.Task.IsZero() || c.Ref != "")
}

// lacksKeyValue reports whether a message lacks a value of the action's idempotency key. A key such as "order-null"
// would discard unrelated messages.
func lacksKeyValue(d *delivery, a *def.Action) bool {
	source, _ := expr.Get(a.Body, "idempotencyKey")
	key, err := expr.ParseTemplate(source)
	return err == nil && !a.ExpandJSON && key.HasEmptyValue(expr.Raw(d.plain()), &expr.Budget{Steps: expr.MaxEvalSteps})
}
