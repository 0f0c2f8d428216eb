package render

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// WorkflowOptions selects the parts of an execution to render, and bounds their size.
type WorkflowOptions struct {
	Tasks   bool
	Defined bool // include the definitions of the workflow and of its tasks
	Budget  *expr.Budget
	// MaxPayload truncates larger payloads, each of which then has a budget of its own. MaxTotal fails
	// the rendering once the tasks take more. 0 means no limit.
	MaxPayload, MaxTotal int

	Rendered  int // bytes of payloads and tasks that were produced
	Truncated bool
}

// WorkflowJSON renders an execution as a client of the REST API reads it.
func WorkflowJSON(s *state.State, e *state.Execution, r *WorkflowOptions) ([]byte, error) {
	p := s.PlanOf(e)
	i := ExecutionSummary(s, e)
	i.FailedRefs, i.FailedNames = FailedSteps(s, e)
	var o object
	o.text("workflowId", e.ID.String())
	for _, key := range [...]string{"workflowName", "workflowType"} {
		o.text(key, p.Name)
	}
	for _, key := range [...]string{"workflowVersion", "version"} {
		o.number(key, int64(p.Version))
	}
	o.text("status", e.Status.String())
	if e.Status.Terminal() {
		o.text("previousStatus", cmp.Or(e.Before, types.Running).String())
	}
	o.text("correlationId", e.Corr)
	o.number("createTime", int64(e.Created))
	o.number("startTime", int64(e.Created))
	o.number("updateTime", int64(e.Updated))
	o.number("updatedTime", int64(e.Updated))
	if e.Status.Terminal() { // templates take its absence for an execution that goes on
		o.number("endTime", int64(e.EndTime))
	}
	o.number("lastRetriedTime", int64(e.LastRetried))
	owner, _ := expr.Get(p.Source, "ownerApp")
	ownerApp, _ := expr.Unquote(owner)
	o.text("ownerApp", ownerApp)
	o.text("createdBy", e.CreatedBy)
	o.number("priority", int64(e.Priority))
	err := cmp.Or(o.payload(DataValue(s, e, nil, e.Input), r, "input"), o.payload(DataValue(s, e, nil, e.Output), r, "output"),
		o.payload(DataValue(s, e, nil, e.Variables), r, "variables"))
	if err != nil {
		return nil, err
	}
	o.text("reasonForIncompletion", e.Reason)
	o.names("failedReferenceTaskNames", i.FailedRefs)
	o.names("failedTaskNames", i.FailedNames)
	o.text("failedTaskId", idText(i.FailedTask.IsZero(), i.FailedTask))
	o.text("parentWorkflowId", idText(e.Parent.IsZero(), e.Parent.Exec))
	o.text("parentWorkflowTaskId", idText(e.Parent.IsZero(), e.Parent))
	o.text("event", e.Event)
	o.raw("taskToDomain", DomainsJSON(e.Domains))
	o.text("idempotencyKey", e.IdempotencyKey)
	o.text("rateLimitKey", i.Quota)
	o.flag("rateLimited", i.Parked)
	o.number("schemaVersion", 2)
	if r.Defined {
		o.raw("workflowDefinition", expr.SetKey(def.StrictWorkflow(def.ConductorWorkflow(p.Source)), "version", command.AppendInt(nil, int64(p.Version))))
	}
	if r.Tasks {
		tasks, err := wholeTasks(s, e, r.Defined && i.Tasks <= maxDefined, r)
		if err != nil {
			return nil, err
		}
		o.raw("tasks", tasks)
		o.raw("history", []byte("[]")) // what it was before it was run anew is not kept
	}
	return append(o.b, '}'), nil
}

// maxDefined is up to how many records an execution shows with what is defined of each.
const maxDefined = state.Quantum

func wholeTasks(s *state.State, e *state.Execution, defined bool, r *WorkflowOptions) ([]byte, error) {
	b := []byte{'['}
	for t := range s.RecordsOf(e, 0) {
		if len(b) > 1 {
			b = append(b, ',')
		}
		one, err := wholeTask(s, e, t, defined, r)
		if err != nil {
			return nil, err
		}
		r.Rendered += len(one)
		if b = append(b, one...); r.MaxTotal > 0 && len(b) > r.MaxTotal {
			return nil, expr.ErrBudget
		}
	}
	return append(b, ']'), nil
}

func wholeTask(s *state.State, e *state.Execution, t *state.Task, defined bool, r *WorkflowOptions) ([]byte, error) {
	i := TaskSummary(s, e, t)
	var o object
	o.text("taskType", i.Type)
	o.text("status", i.Status.String())
	o.text("referenceTaskName", i.Ref)
	o.text("taskDefName", i.Name)
	o.text("taskId", i.ID.String())
	o.number("seq", int64(i.Seq))
	o.number("retryCount", int64(i.Retry))
	o.text("retriedTaskId", idText(i.RetriedOf.IsZero(), i.RetriedOf))
	o.flag("retried", i.Retried)
	o.flag("executed", i.Executed)
	o.number("pollCount", int64(i.Polls))
	o.text("workflowInstanceId", e.ID.String())
	o.text("workflowType", s.PlanOf(e).Name)
	o.number("workflowPriority", int64(e.Priority))
	o.text("correlationId", e.Corr)
	o.number("scheduledTime", int64(i.Scheduled))
	o.number("startTime", int64(i.Started))
	o.number("firstStartTime", int64(i.Started))
	o.number("endTime", int64(i.Ended))
	o.number("updateTime", int64(i.Updated))
	o.number("startDelayInSeconds", i.StartDelay)
	o.number("callbackAfterSeconds", i.CallbackSeconds)
	o.flag("callbackFromWorker", true)
	o.number("queueWaitTime", i.QueueWait(s.Now))
	o.text("reasonForIncompletion", i.Reason)
	o.text("workerId", i.Worker)
	o.number("iteration", int64(i.Iteration))
	o.flag("loopOverTask", i.Iteration > 0)
	o.text("subWorkflowId", idText(i.Child.IsZero(), i.Child))
	o.flag("subworkflowChanged", false)
	domain, _, inDomain := strings.Cut(string(i.Queue), ":")
	if !inDomain {
		domain = ""
	}
	o.text("domain", domain)
	err := cmp.Or(o.payload(shownInput(s, e, t), r, "inputData", "input"), o.payload(DataValue(s, e, t, exportedOutput(s, e, t)), r, "outputData", "output"))
	if err != nil {
		return nil, err
	}
	step, _ := StepForWorker(s, t.ID)
	o.number("responseTimeoutSeconds", step.ResponseSeconds)
	o.number("rateLimitPerFrequency", int64(step.Rate))
	o.number("rateLimitFrequencyInSeconds", int64(step.RateSeconds))
	o.text("executionNameSpace", step.Namespace)
	o.text("isolationGroupId", step.Isolation)
	if defined && step.Source != nil {
		o.raw("workflowTask", def.StrictStep(step.Source))
	}
	if defined && step.Type != nil {
		o.raw("taskDefinition", def.StrictTaskType(step.Type))
	}
	return append(o.b, '}'), nil
}

// render returns one payload.
func (r *WorkflowOptions) render(v expr.Value) ([]byte, error) {
	if r.MaxPayload == 0 {
		return v.AppendWithin(nil, r.Budget)
	}
	raw, err := v.AppendWithin(nil, &expr.Budget{Steps: expr.MaxEvalSteps})
	r.Rendered += len(raw)
	r.Truncated = r.Truncated || err != nil || len(raw) > r.MaxPayload
	if err != nil {
		return expr.SetKey(nil, OmittedKey, []byte(`"too large"`)), nil
	}
	return Truncate(raw, r.MaxPayload), nil
}

// payload adds a payload under the name that Conductor's clients read and under the one
// that templates do, which version 1 alone had.
func (o *object) payload(v expr.Value, r *WorkflowOptions, keys ...string) error {
	raw, err := r.render(v)
	if len(raw) == 0 || string(raw) == "null" {
		raw = []byte("{}")
	}
	for _, key := range keys {
		o.raw(key, raw)
	}
	return err
}

func idText(zero bool, id interface{ String() string }) string {
	if zero {
		return ""
	}
	return id.String()
}

// MaxFailedWorkflowBytes is the size that failedWorkflow may always have in the input of a failure workflow.
const MaxFailedWorkflowBytes = 4 << 20

// LegacyFailedWorkflow renders failedWorkflow for the State versions that do not truncate the input of a failure
// workflow. To fit the size limit, it omits the definitions first, then the tasks, and then all payloads.
func LegacyFailedWorkflow(s *state.State, e *state.Execution) []byte {
	for _, part := range [...]struct{ tasks, defined bool }{{true, true}, {true, false}, {false, false}} {
		b := expr.Budget{Steps: expr.MaxEvalSteps}
		all, err := WorkflowJSON(s, e, &WorkflowOptions{Tasks: part.tasks, Defined: part.defined, Budget: &b})
		all = s.SanitizedPayload(all)
		s.Spend(len(all) / state.PayloadUnit)
		switch {
		case err != nil || part.tasks && len(all) > MaxFailedWorkflowBytes || len(all) > command.MaxPayload:
		case part.tasks:
			return all
		default:
			return expr.SetKey(all, "tasks", []byte("[]"))
		}
	}
	return append(expr.AppendString([]byte(`{"workflowId":`), e.ID.String()), `,"tasks":[]}`...)
}
