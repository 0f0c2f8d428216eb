package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// RootEnv is what a template of an execution sees: workflow, and every step by its
// reference name. Nothing is rendered but what a path asks for.
type RootEnv struct {
	S    *state.State
	E    *state.Execution
	self *state.Task // the record whose input is made; nil for outputs
}

// Get answers workflow, CPEWF_TASK_ID or the latest record of a step.
func (v *RootEnv) Get(key string) (expr.Value, bool) {
	switch key {
	case "workflow":
		return expr.Composite(&WorkflowEnv{S: v.S, E: v.E}), true
	case "CPEWF_TASK_ID":
		if v.self == nil {
			return expr.Value{}, false
		}
		return Quoted(v.self.ID.String()), true
	}
	t, ok := v.S.LatestOf(v.E, key)
	if !ok {
		return expr.Value{}, false
	}
	return expr.Composite(&TaskEnv{S: v.S, E: v.E, T: t}), true
}

// Range walks workflow, then the steps by reference name.
func (v *RootEnv) Range(yield func(key string, val expr.Value) bool) {
	if w, _ := v.Get("workflow"); !yield("workflow", w) {
		return
	}
	for k := range v.S.Latest.From(state.LatestKey{Exec: v.E.ID}) {
		if k.Exec != v.E.ID {
			return
		}
		if t, ok := v.Get(k.Ref); ok && !yield(k.Ref, t) {
			return
		}
	}
}

// Resolve answers what a template reads of the environment.
func (v *RootEnv) Resolve(p *expr.Path, b *expr.Budget) (expr.Value, bool, error) {
	return admin.EnvironmentValue(v.S, p, b)
}

// WorkflowEnv is the expression scope of an execution, which templates read as ${workflow}.
type WorkflowEnv struct {
	S *state.State
	E *state.Execution
}

// Get answers one fact of the execution.
func (v *WorkflowEnv) Get(key string) (expr.Value, bool) {
	e := v.E
	switch key {
	case "input":
		return DataValue(v.S, e, nil, e.Input), true
	case "output":
		return DataValue(v.S, e, nil, e.Output), true
	case "variables":
		return DataValue(v.S, e, nil, e.Variables), true
	case "status":
		return Quoted(e.Status.String()), true
	case "workflowId":
		return Quoted(e.ID.String()), true
	case "parentWorkflowId":
		return QuotedUnless(e.Parent.IsZero(), e.Parent.Exec.String()), true
	case "parentWorkflowTaskId":
		return QuotedUnless(e.Parent.IsZero(), e.Parent.String()), true
	case "workflowType":
		return Quoted(v.S.PlanOf(e).Name), true
	}
	return v.getMore(key)
}

func (v *WorkflowEnv) getMore(key string) (expr.Value, bool) {
	e := v.E
	switch key {
	case "version":
		return number(int64(v.S.PlanOf(e).Version)), true
	case "correlationId":
		return QuotedUnless(e.Corr == "", e.Corr), true
	case "reasonForIncompletion":
		return QuotedUnless(e.Reason == "", e.Reason), true
	case "schemaVersion":
		return number(2), true
	case "createTime":
		return number(int64(e.Created)), true
	case "idempotencyKey":
		return QuotedUnless(e.IdempotencyKey == "", e.IdempotencyKey), true
	case "priority":
		return number(int64(e.Priority)), true
	case "taskToDomain":
		return expr.Raw(DomainsJSON(e.Domains)), true
	}
	return expr.Value{}, false
}

// Range walks all facts.
func (v *WorkflowEnv) Range(yield func(key string, val expr.Value) bool) {
	for _, k := range def.WorkflowKeys() {
		if val, ok := v.Get(k); ok && !yield(k, val) {
			return
		}
	}
}

// TaskEnv is the expression scope of a task, which templates read under the reference name of its step.
type TaskEnv struct {
	S *state.State
	E *state.Execution
	T *state.Task
}

// Get answers one fact of the step's latest record.
func (v *TaskEnv) Get(key string) (expr.Value, bool) {
	t := v.T
	switch key {
	case "input":
		return shownInput(v.S, v.E, t), true
	case "output":
		return DataValue(v.S, v.E, t, t.Output), true
	case "taskType":
		return Quoted(state.ShownType(v.S.NodeOf(v.E, t.Node))), true
	case "status":
		return Quoted(EffectiveStatus(v.E, t).String()), true
	case "referenceTaskName":
		return Quoted(VisibleRef(v.S, t)), true
	case "retryCount":
		return number(int64(t.Retry)), true
	case "correlationId":
		return QuotedUnless(v.E.Corr == "", v.E.Corr), true
	case "pollCount":
		return number(int64(t.Polls)), true
	case "taskDefName":
		return Quoted(shownName(v.S.NodeOf(v.E, t.Node))), true
	}
	return v.getMore(key)
}

func (v *TaskEnv) getMore(key string) (expr.Value, bool) {
	t := v.T
	switch key {
	case "scheduledTime":
		return number(int64(t.Scheduled)), true
	case "startTime":
		return number(int64(t.Start)), true
	case "endTime":
		return number(int64(t.End)), true
	case "workflowInstanceId":
		return Quoted(v.E.ID.String()), true
	case "taskId":
		return Quoted(t.ID.String()), true
	case "reasonForIncompletion":
		return QuotedUnless(t.Reason == "", t.Reason), true
	case "callbackAfterSeconds":
		return number(t.Callback), true
	case "workerId":
		return QuotedUnless(t.Worker == "", t.Worker), true
	case "iteration":
		return number(int64(shownIteration(v.S.NodeOf(v.E, t.Node), t))), true
	}
	return expr.Value{}, false
}

// Range walks all facts.
func (v *TaskEnv) Range(yield func(key string, val expr.Value) bool) {
	for _, k := range def.TaskKeys() {
		if val, ok := v.Get(k); ok && !yield(k, val) {
			return
		}
	}
}

// Quoted returns text as a JSON string.
func Quoted(text string) expr.Value { return expr.Raw(expr.AppendString(nil, text)) }

// QuotedUnless returns JSON null if absent is true, and otherwise text as a JSON string.
func QuotedUnless(absent bool, text string) expr.Value {
	if absent {
		return expr.Raw([]byte("null"))
	}
	return Quoted(text)
}

func number(n int64) expr.Value { return expr.Raw(command.AppendInt(nil, n)) }

// DomainsJSON returns the taskToDomain object, which maps task types to domains.
func DomainsJSON(ds []command.Domain) []byte {
	b := []byte{'{'}
	for i, d := range ds {
		if i > 0 {
			b = append(b, ',')
		}
		b = expr.AppendString(b, d.Type)
		b = append(b, ':')
		b = expr.AppendString(b, d.Domain)
	}
	return append(b, '}')
}
