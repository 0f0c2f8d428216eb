package fsm

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// object is a JSON object in the making.
type object struct{ b []byte }

func (o *object) raw(key string, value []byte) {
	before := byte(',')
	if len(o.b) == 0 {
		before = '{'
	}
	o.b = append(append(expr.AppendString(append(o.b, before), key), ':'), value...)
}

// text adds a text, null when there is none.
func (o *object) text(key, value string) {
	if value == "" {
		o.raw(key, []byte("null"))
		return
	}
	o.raw(key, expr.AppendString(nil, value))
}

func (o *object) number(key string, n int64) { o.raw(key, appendInt(nil, n)) }

func (o *object) flag(key string, on bool) {
	if on {
		o.raw(key, []byte("true"))
		return
	}
	o.raw(key, []byte("false"))
}

func (o *object) close() []byte {
	if len(o.b) == 0 {
		return []byte(emptyObject)
	}
	return append(o.b, '}')
}

// rendering selects the parts of an execution to render, and bounds their size.
type rendering struct {
	tasks   bool
	defined bool // include the definitions of the workflow and of its tasks
	budget  *expr.Budget
	// maxPayload truncates larger payloads, each of which then has a budget of its own. maxTotal fails
	// the rendering once the tasks take more. 0 means no limit.
	maxPayload, maxTotal int

	rendered  int // bytes of payloads and tasks that were produced
	truncated bool
}

// render returns one payload.
func (r *rendering) render(v expr.Value) ([]byte, error) {
	if r.maxPayload == 0 {
		return v.AppendWithin(nil, r.budget)
	}
	raw, err := v.AppendWithin(nil, &expr.Budget{Steps: expr.MaxEvalSteps})
	r.rendered += len(raw)
	r.truncated = r.truncated || err != nil || len(raw) > r.maxPayload
	if err != nil {
		return expr.SetKey(nil, omittedKey, []byte(`"too large"`)), nil
	}
	return truncate(raw, r.maxPayload), nil
}

// payload adds a payload under the name that Conductor's clients read and under the one
// that templates do, which version 1 alone had.
func (o *object) payload(v expr.Value, r *rendering, keys ...string) error {
	raw, err := r.render(v)
	if len(raw) == 0 || string(raw) == "null" {
		raw = []byte("{}")
	}
	for _, key := range keys {
		o.raw(key, raw)
	}
	return err
}

func (o *object) names(key string, list []string) {
	b := []byte{'['}
	for i, name := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = expr.AppendString(b, name)
	}
	o.raw(key, append(b, ']'))
}

func idText(zero bool, id interface{ String() string }) string {
	if zero {
		return ""
	}
	return id.String()
}

// maxDefined is up to how many records an execution shows with what is defined of each.
const maxDefined = quantum

// wholeWorkflow renders an execution as a client of the REST API reads it.
func (s *State) wholeWorkflow(e *execution, r *rendering) ([]byte, error) {
	p := s.planOf(e)
	i := s.summary(e)
	i.FailedRefs, i.FailedNames = s.failedSteps(e)
	var o object
	o.text("workflowId", e.id.String())
	for _, key := range [...]string{"workflowName", "workflowType"} {
		o.text(key, p.Name)
	}
	for _, key := range [...]string{"workflowVersion", "version"} {
		o.number(key, int64(p.Version))
	}
	o.text("status", e.status.String())
	if e.status.Terminal() {
		o.text("previousStatus", cmp.Or(e.before, Running).String())
	}
	o.text("correlationId", e.corr)
	o.number("createTime", int64(e.created))
	o.number("startTime", int64(e.created))
	o.number("updateTime", int64(e.updated))
	o.number("updatedTime", int64(e.updated))
	if e.status.Terminal() { // templates take its absence for an execution that goes on
		o.number("endTime", int64(e.endTime))
	}
	o.number("lastRetriedTime", int64(e.lastRetried))
	owner, _ := expr.Get(p.Source, "ownerApp")
	ownerApp, _ := expr.Unquote(owner)
	o.text("ownerApp", ownerApp)
	o.text("createdBy", e.createdBy)
	o.number("priority", int64(e.priority))
	err := cmp.Or(o.payload(s.dataValue(e, nil, e.input), r, "input"), o.payload(s.dataValue(e, nil, e.output), r, "output"),
		o.payload(s.dataValue(e, nil, e.variables), r, "variables"))
	if err != nil {
		return nil, err
	}
	o.text("reasonForIncompletion", e.reason)
	o.names("failedReferenceTaskNames", i.FailedRefs)
	o.names("failedTaskNames", i.FailedNames)
	o.text("failedTaskId", idText(i.FailedTask.IsZero(), i.FailedTask))
	o.text("parentWorkflowId", idText(e.parent.IsZero(), e.parent.Exec))
	o.text("parentWorkflowTaskId", idText(e.parent.IsZero(), e.parent))
	o.text("event", e.event)
	o.raw("taskToDomain", domainsJSON(e.domains))
	o.text("idempotencyKey", e.idempotencyKey)
	o.text("rateLimitKey", i.Quota)
	o.flag("rateLimited", i.Parked)
	o.number("schemaVersion", 2)
	if r.defined {
		o.raw("workflowDefinition", expr.SetKey(def.StrictWorkflow(def.ConductorWorkflow(p.Source)), "version", appendInt(nil, int64(p.Version))))
	}
	if r.tasks {
		tasks, err := s.wholeTasks(e, r.defined && i.Tasks <= maxDefined, r)
		if err != nil {
			return nil, err
		}
		o.raw("tasks", tasks)
		o.raw("history", []byte("[]")) // what it was before it was run anew is not kept
	}
	return append(o.b, '}'), nil
}

func (s *State) wholeTasks(e *execution, defined bool, r *rendering) ([]byte, error) {
	b := []byte{'['}
	for t := range s.recordsOf(e, 0) {
		if len(b) > 1 {
			b = append(b, ',')
		}
		one, err := s.wholeTask(e, t, defined, r)
		if err != nil {
			return nil, err
		}
		r.rendered += len(one)
		if b = append(b, one...); r.maxTotal > 0 && len(b) > r.maxTotal {
			return nil, expr.ErrBudget
		}
	}
	return append(b, ']'), nil
}

func (s *State) wholeTask(e *execution, t *task, defined bool, r *rendering) ([]byte, error) {
	i := s.brief(e, t)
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
	o.text("workflowInstanceId", e.id.String())
	o.text("workflowType", s.planOf(e).Name)
	o.number("workflowPriority", int64(e.priority))
	o.text("correlationId", e.corr)
	o.number("scheduledTime", int64(i.Scheduled))
	o.number("startTime", int64(i.Started))
	o.number("firstStartTime", int64(i.Started))
	o.number("endTime", int64(i.Ended))
	o.number("updateTime", int64(i.Updated))
	o.number("startDelayInSeconds", i.StartDelay)
	o.number("callbackAfterSeconds", i.CallbackSeconds)
	o.flag("callbackFromWorker", true)
	o.number("queueWaitTime", i.QueueWait(s.now))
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
	err := cmp.Or(o.payload(s.shownInput(e, t), r, "inputData", "input"), o.payload(s.dataValue(e, t, s.exportedOutput(e, t)), r, "outputData", "output"))
	if err != nil {
		return nil, err
	}
	step, _ := s.stepForWorker(t.id)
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

// maxFailed is the size that failedWorkflow may always have in the input of a failure workflow.
const maxFailed = 4 << 20

// failedWhole is failedWithin before failureInputIsTruncated. It leaves out the definitions first, then
// the tasks, then all payloads.
func (s *State) failedWhole(e *execution) []byte {
	for _, part := range [...]struct{ tasks, defined bool }{{true, true}, {true, false}, {false, false}} {
		b := expr.Budget{Steps: expr.MaxEvalSteps}
		all, err := s.wholeWorkflow(e, &rendering{tasks: part.tasks, defined: part.defined, budget: &b})
		all = s.read(all)
		s.spend(len(all) / payloadUnit)
		switch {
		case err != nil || part.tasks && len(all) > maxFailed || len(all) > MaxPayload:
		case part.tasks:
			return all
		default:
			return expr.SetKey(all, "tasks", []byte("[]"))
		}
	}
	return append(expr.AppendString([]byte(`{"workflowId":`), e.id.String()), `,"tasks":[]}`...)
}
