package conductor

import (
	"errors"
	"net/http"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

func verbRoutes() []route {
	reason, confirm := text("reason"), text("confirm")
	return []route{
		{method: "PUT", path: "/workflow/{workflowId}/pause", about: "Pause a workflow",
			does: verb(func(_ *call, id fsm.ExecID) fsm.Body { return &fsm.PauseExecution{Exec: id} })},
		{method: "PUT", path: "/workflow/{workflowId}/resume", about: "Resume a workflow",
			does: verb(func(_ *call, id fsm.ExecID) fsm.Body { return &fsm.ResumeExecution{Exec: id} })},
		{method: "POST", path: "/workflow/{workflowId}/restart", about: "Restart a workflow that has ended",
			query: []param{flag("useLatestDefinitions", false), confirm}, none: http.StatusNoContent,
			does: verb(func(c *call, id fsm.ExecID) fsm.Body {
				return &fsm.RestartExecution{Exec: id, Latest: c.flag("useLatestDefinitions"), Confirmation: c.confirmation()}
			})},
		{method: "POST", path: "/workflow/{workflowId}/retry", about: "Retry the failed tasks of a workflow",
			query: []param{flag("resumeSubworkflowTasks", false), confirm}, none: http.StatusNoContent, does: does((*API).retry)},
		{method: "POST", path: "/workflow/{workflowId}/rerun", about: "Rerun a workflow from one of its tasks",
			query: []param{confirm, flag("allLater", false)}, does: reads((*API).rerun), tells: plain("")},
		{method: "DELETE", path: "/workflow/{workflowId}", about: "Terminate a workflow",
			query: []param{reason, flag("triggerFailureWorkflow", false)},
			does: verb(func(c *call, id fsm.ExecID) fsm.Body {
				return &fsm.TerminateExecution{Exec: id, Reason: c.text("reason"), TriggerFailureWorkflow: c.flag("triggerFailureWorkflow")}
			})},
		{method: "DELETE", path: "/workflow/{workflowId}/remove", about: "Remove a workflow",
			query: []param{flag("archiveWorkflow", true), flag("tree", false)}, does: does((*API).remove)},
		{method: "DELETE", path: "/workflow/{workflowId}/terminate-remove", about: "Terminate a workflow and remove it",
			query: []param{reason, flag("archiveWorkflow", true), flag("tree", false)}, does: does((*API).terminateAndRemove)},
		{method: "PUT", path: "/workflow/{workflowId}/skiptask/{taskReferenceName}", about: "Skip a task of a workflow",
			does: reads((*API).skip)},
		{method: "POST", path: "/workflow/{workflowId}/jump/{taskReferenceName}", about: "Jump to a task of a workflow",
			does: reads((*API).jump)},
		{method: "POST", path: "/workflow/{workflowId}/upgrade", about: "Upgrade a running workflow to another version of its definition",
			query: []param{confirm}, does: reads((*API).upgrade)},
		{method: "POST", path: "/workflow/{workflowId}/resetcallbacks", about: "Reset the callback times of a workflow's tasks, so that they run now", none: http.StatusNoContent,
			does: verb(func(_ *call, id fsm.ExecID) fsm.Body { return &fsm.ResetCallbacks{Exec: id} })},
		{method: "PUT", path: "/workflow/decide/{workflowId}", about: "Evaluate a workflow and schedule any tasks that are due",
			does: verb(func(_ *call, id fsm.ExecID) fsm.Body { return &fsm.Decide{Exec: id} })},
		{method: "POST", path: "/workflow/{workflowId}/variables", about: "Set variables of a workflow", does: reads((*API).setVariables), tells: Workflow{}},
		{method: "POST", path: "/workflow/{workflowId}/messages", about: "Send a message to a workflow", does: reads((*API).pushMessage), tells: plain("")},
	}
}

// verb makes the action of an endpoint that does one command to an execution. Clients send
// bodies with some, which say nothing.
func verb(command func(c *call, id fsm.ExecID) fsm.Body) action {
	return does(func(a *API, c *call) (any, error) {
		id, err := c.workflow()
		if err != nil {
			return nil, err
		}
		_, err = a.change(c, command(c, id))
		return empty{}, err
	})
}

// retry says of a workflow that runs that it is not found, as Conductor does.
func (a *API) retry(c *call) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	_, err = a.change(c, &fsm.RetryExecution{Exec: id, ResumeSubworkflows: c.flag("resumeSubworkflowTasks"), Confirmation: c.confirmation()})
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && strings.HasPrefix(rejected.ConductorMessage(), "Workflow is still running") {
		return nil, notFound(rejected.ConductorMessage())
	}
	return empty{}, err
}

func (a *API) terminateAndRemove(c *call) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	if _, err := a.change(c, &fsm.TerminateExecution{Exec: id, Reason: c.text("reason")}); err != nil {
		return nil, err
	}
	return empty{}, a.delete(c, id, true)
}

func (a *API) remove(c *call) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	return empty{}, a.delete(c, id, !c.flag("archiveWorkflow"))
}

// delete deletes an execution. With the query parameter tree, it also deletes the descendants.
func (a *API) delete(c *call, id fsm.ExecID, force bool) error {
	if c.flag("tree") {
		return a.deps.Changes.DeleteTree(c.ctx, newRequestID(), id, force)
	}
	_, err := a.change(c, &fsm.DeleteExecution{Exec: id, Force: force})
	return err
}

// RerunWorkflowRequest says from where a workflow is run again.
type RerunWorkflowRequest struct {
	ReRunFromWorkflowID string  `json:"reRunFromWorkflowId,omitempty"` // the path names it
	WorkflowInput       Payload `json:"workflowInput,omitempty"`
	ReRunFromTaskID     string  `json:"reRunFromTaskId,omitempty"`
	TaskInput           Payload `json:"taskInput,omitempty"`
	CorrelationID       Text    `json:"correlationId,omitempty"`
}

func (a *API) rerun(c *call, r RerunWorkflowRequest) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	body := &fsm.RerunExecution{Exec: id, WorkflowInput: objectOrNone(r.WorkflowInput), Correlation: string(r.CorrelationID), Confirmation: c.confirmation()}
	body.AllLater = c.flag("allLater")
	if r.ReRunFromTaskID != "" {
		if body.Task, err = fsm.ParseID(r.ReRunFromTaskID); err != nil || body.Task.Serial == 0 {
			return nil, badRequest("Task " + r.ReRunFromTaskID + " not found")
		}
		body.TaskInput = objectOrNone(r.TaskInput)
	}
	if _, err := a.change(c, body); err != nil {
		return nil, err
	}
	return plain(id.String()), nil
}

// SkipTaskRequest says what the record of a skipped task shows.
type SkipTaskRequest struct {
	TaskInput  Payload `json:"taskInput,omitempty"`
	TaskOutput Payload `json:"taskOutput,omitempty"`
}

func (a *API) skip(c *call, r SkipTaskRequest) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	_, err = a.change(c, &fsm.SkipTask{Exec: id, Ref: c.path["taskReferenceName"], Input: objectOrNone(r.TaskInput), Output: objectOrNone(r.TaskOutput)})
	return empty{}, err
}

func (a *API) jump(c *call, input Object) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	_, err = a.change(c, &fsm.JumpTo{Exec: id, Ref: c.path["taskReferenceName"], Input: input})
	return empty{}, err
}

// UpgradeWorkflowRequest says by which version a workflow is to go on, and what its steps
// that are skipped show.
type UpgradeWorkflowRequest struct {
	Name          string  `json:"name"`
	Version       Whole   `json:"version,omitempty"`
	TaskOutput    Payload `json:"taskOutput,omitempty"`
	WorkflowInput Payload `json:"workflowInput,omitempty"`
}

func (a *API) upgrade(c *call, r UpgradeWorkflowRequest) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	v, err := a.viewOf(c, id)
	if err != nil {
		return nil, err
	}
	if e, ok := v.Execution(id); ok && r.Name != e.Definition {
		return nil, badRequest("name: is '" + r.Name + "', but the workflow can only be upgraded to versions of " + e.Definition)
	}
	_, err = a.change(c, &fsm.UpgradeExecution{Exec: id, Version: r.Version.int32(), Output: objectOrNone(r.TaskOutput), Input: objectOrNone(r.WorkflowInput), Confirmation: c.confirmation()})
	return empty{}, err
}

func (a *API) setVariables(c *call, variables Object) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	if len(variables) == 0 {
		variables = Object("{}")
	}
	out, err := a.change(c, &fsm.SetVariables{Exec: id, Variables: variables})
	if err != nil {
		return nil, err
	}
	return a.shownAfter(c, out, id)
}

// shownAfter gives an execution with its tasks as a change has left it.
func (a *API) shownAfter(c *call, out fsm.Outcome, id fsm.ExecID) (any, error) {
	v, err := a.deps.Views.At(c.ctx, out.Position.Index)
	if err == nil {
		v, err = v.With(id, a.deps.Views.Past(c.ctx, v))
	}
	if err != nil {
		return nil, err
	}
	e, ok := v.Execution(id)
	if !ok {
		return nil, notFound("No such workflow found by id: " + id.String())
	}
	return showWorkflow(v, &e, true), nil
}

func (a *API) pushMessage(c *call, message Object) (any, error) {
	id, err := c.workflow()
	if err != nil {
		return nil, err
	}
	out, err := a.change(c, &fsm.PushMessage{Exec: id, Message: message})
	if err != nil {
		return nil, err
	}
	return plain(out.Result.Task.String()), nil
}
