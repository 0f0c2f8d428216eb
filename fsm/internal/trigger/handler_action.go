package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// act does one action of a handler on a message, and keeps a record of it. What goes
// wrong is the action's own: the next is done all the same. It returns false if the
// action needs the lookup of an idempotency key first.
func act(s *state.State, d *state.Delivery, h *def.EventHandler, i int) bool {
	a, row := &h.Actions[i], begun(s, d, h, i)
	s.Spend(1)
	unsearched := false
	failure := flow.RunAction(s, func() *command.Rejection {
		body, rej := RenderAction(s, d, a)
		if rej == nil {
			row.Output, rej = perform(s, d, h.Name, a, body)
		}
		unsearched = rej.Unsearched()
		return rej
	})
	if unsearched {
		return false
	}
	row.Status = state.HandledCompleted
	if failure != "" {
		row = failedAction(row, failure)
	}
	keepHandled(s, d.Number, h.Name, i, row)
	return true
}

// RenderAction returns the body of an action, with its expressions evaluated against the message.
func RenderAction(s *state.State, d *state.Delivery, a *def.Action) ([]byte, *command.Rejection) {
	budget := expr.Budget{Steps: expr.MaxEvalSteps, Names: s.Since(command.Version2)} // version 1 kept names as text
	if a.Fill.Within(&budget).Constant() {
		return a.Fill.Raw(), nil
	}
	payload := d.Plain()
	if a.ExpandJSON {
		payload = whole(d)
	}
	body, err := a.Fill.Append(nil, expr.Raw(payload), &budget)
	s.Spend((expr.MaxEvalSteps-budget.Steps)/1024 + len(body)/state.PayloadUnit)
	switch {
	case err != nil:
		return nil, command.Reject(command.TooLarge, flow.ExpressionFailure(err))
	case len(body) > command.MaxPayload:
		return nil, command.Reject(command.TooLarge, "the action takes ", command.Itoa(int64(len(body))), " bytes; at most ", command.Itoa(command.MaxPayload), " are allowed")
	}
	return body, nil
}

// perform does what the filled body of an action says, and gives what to record.
func perform(s *state.State, d *state.Delivery, handler string, a *def.Action, body []byte) ([]byte, *command.Rejection) {
	q := &command.ObjectReader{In: body, Of: a.Kind}
	stream.ActForSender(s, &d.Published)
	defer stream.ClearCaller(s)
	var c command.Body
	switch a.Kind {
	case "start_workflow":
		return startByMessage(s, d, handler, q, a)
	case "start_agent":
		q.In = agentStart(body)
		return startByMessage(s, d, handler, q, &def.Action{})
	case "complete_task":
		return reportByMessage(s, d, q, types.TaskStatusCompleted)
	case "fail_task":
		return reportByMessage(s, d, q, types.TaskStatusFailed)
	case "terminate_workflow":
		c = &command.TerminateExecution{Exec: q.Exec(), Reason: q.Text("terminationReason")}
	case "update_workflow_variables":
		c = &command.SetVariables{Exec: q.Exec(), Variables: q.Object("variables"), Append: q.Flag("appendArray", false)}
	}
	if q.Failure != "" {
		return nil, command.Reject(command.Malformed, q.Failure)
	}
	if rej := command.ValidateBody(c); rej != nil {
		return nil, rej
	}
	res, rej := flow.DoTraced(s, c, "")
	return textOutput("workflowId", res.Exec.String()), rej
}

// agentStart is the start_workflow that a start_agent stands for: what it tells the agent
// is the input.
func agentStart(body []byte) []byte {
	input := []byte(state.EmptyObject)
	for _, key := range [...]string{"prompt", "sessionId", "media", "context"} {
		if v, ok := expr.Get(body, key); ok {
			input = expr.SetKey(input, key, v)
		}
	}
	return expr.SetKey(body, "input", input)
}

// startByMessage starts an execution. Domains are those of the message when the action
// gives none.
func startByMessage(s *state.State, d *state.Delivery, handler string, q *command.ObjectReader, a *def.Action) ([]byte, *command.Rejection) {
	c := &command.StartExecution{Event: d.Event, Definition: a.Definition}
	if domains, ok := expr.Get(d.Plain(), "taskToDomain"); ok {
		c.Domains = command.DomainsOf(domains)
	}
	if failure := q.ReadStart(c); failure != "" {
		return nil, command.Reject(command.Malformed, failure)
	}
	if c.Context = triggerContext(s, command.EventTrigger, handler, c); c.Context == "" {
		c.Input = withMessage(d, c.Input)
	} else if expr.Count(state.RawData(c.Input).Bytes()) == 0 {
		c.Input = functionInput(d.Plain())
	}
	if c.Context != "" && c.Key != "" && lacksKeyValue(d, a) {
		c.Key = ""
	}
	res, rej := flow.StartUnproven(s, c, originOrNone(&d.Published))
	if rej != nil {
		return nil, rej
	}
	return textOutput("workflowId", res.Exec.String()), nil
}

// reportByMessage ends a task, whose output becomes what the action gives, with what names
// the task and the message. A task that is not there is no fault of the action.
func reportByMessage(s *state.State, d *state.Delivery, q *command.ObjectReader, status types.TaskStatus) ([]byte, *command.Rejection) {
	names := []byte(state.EmptyObject)
	for _, key := range [...]string{"workflowId", "taskId", "taskRefName", "reasonForIncompletion"} {
		v, ok := expr.Get(q.In, key)
		if !ok {
			v = []byte("null")
		}
		names = expr.SetKey(names, key, v)
	}
	if output := q.Object("output"); output != nil {
		names = expr.Merge(names, output)
	}
	c := &command.UpdateTask{Status: status, Replace: true, Ref: q.Text("taskRefName"), Reason: q.Text("reasonForIncompletion"),
		Output: withMessage(d, names)}
	task, workflow := q.Text("taskId"), q.Text("workflowId")
	if q.Failure != "" {
		return nil, command.Reject(command.Malformed, q.Failure)
	}
	addressed := q.AddressTask(c)
	none := textOutput("error", command.Join("No task found with taskId: ", command.Truncate(task), ", reference name: ", command.Truncate(c.Ref), ", workflowId: ", command.Truncate(workflow)))
	if !addressed {
		return none, nil
	}
	if rej := command.ValidateBody(c); rej != nil {
		return nil, rej
	}
	res, rej := function.ApplyTaskUpdate(s, c, true)
	switch {
	case rej != nil && rej.Code == command.NotFound:
		return none, nil
	case rej != nil:
		return nil, rej
	case res.Ignored:
		return textOutput("error", command.Join("The task ", res.Task.String(), " had ended before")), nil
	case res.Task.IsZero():
		return expr.SetKey(textOutput("workflowId", res.Exec.String()), "kept", []byte("true")), nil
	}
	return expr.SetKey(textOutput("workflowId", res.Exec.String()), "taskId", expr.AppendString(nil, res.Task.String())), nil
}

// lacksKeyValue reports whether a message lacks a value of the action's idempotency key. A key such as "order-null"
// would discard unrelated messages.
func lacksKeyValue(d *state.Delivery, a *def.Action) bool {
	source, _ := expr.Get(a.Body, "idempotencyKey")
	key, err := expr.ParseTemplate(source)
	return err == nil && !a.ExpandJSON && key.HasEmptyValue(expr.Raw(d.Plain()), &expr.Budget{Steps: expr.MaxEvalSteps})
}

// withMessage adds to an object which message it comes from.
func withMessage(d *state.Delivery, obj []byte) []byte {
	obj = expr.SetKey(obj, "conductor.event.messageId", expr.AppendString(nil, d.ID))
	return expr.SetKey(obj, "conductor.event.name", expr.AppendString(nil, d.Event))
}

func failedAction(x state.Handled, why string) state.Handled {
	x.Status, x.Output = state.HandledFailed, textOutput("exception", command.Truncate(why))
	return x
}

// textOutput returns a JSON object with one string member.
func textOutput(key, text string) []byte {
	return append(expr.AppendString(render.AppendKey([]byte{'{'}, key), text), '}')
}

// originOrNone returns the origin of the executions that a message starts.
func originOrNone(m *state.Published) state.TraceOrigin {
	if m.Origin == nil {
		return state.TraceOrigin{}
	}
	return *m.Origin
}
