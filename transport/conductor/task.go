package conductor

import (
	"encoding/json"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Task is one attempt at one step, as Conductor shows it.
type Task struct {
	TaskType                    string            `json:"taskType"`
	Status                      string            `json:"status"`
	InputData                   Payload           `json:"inputData"`
	ReferenceTaskName           string            `json:"referenceTaskName"`
	RetryCount                  uint32            `json:"retryCount"`
	Seq                         uint32            `json:"seq"`
	CorrelationID               string            `json:"correlationId,omitempty"`
	PollCount                   uint32            `json:"pollCount"`
	TaskDefName                 string            `json:"taskDefName"`
	ScheduledTime               int64             `json:"scheduledTime"`
	StartTime                   int64             `json:"startTime"`
	EndTime                     int64             `json:"endTime"`
	UpdateTime                  int64             `json:"updateTime"`
	StartDelayInSeconds         int64             `json:"startDelayInSeconds"`
	RetriedTaskID               string            `json:"retriedTaskId,omitempty"`
	Retried                     bool              `json:"retried"`
	Executed                    bool              `json:"executed"`
	CallbackFromWorker          bool              `json:"callbackFromWorker"`
	ResponseTimeoutSeconds      int64             `json:"responseTimeoutSeconds"`
	WorkflowInstanceID          string            `json:"workflowInstanceId"`
	WorkflowType                string            `json:"workflowType"`
	TaskID                      string            `json:"taskId"`
	ReasonForIncompletion       string            `json:"reasonForIncompletion,omitempty"`
	CallbackAfterSeconds        int64             `json:"callbackAfterSeconds"`
	WorkerID                    string            `json:"workerId,omitempty"`
	OutputData                  Payload           `json:"outputData"`
	WorkflowTask                Payload           `json:"workflowTask,omitempty"`
	Domain                      string            `json:"domain,omitempty"`
	RateLimitPerFrequency       int32             `json:"rateLimitPerFrequency"`
	RateLimitFrequencyInSeconds int32             `json:"rateLimitFrequencyInSeconds"`
	WorkflowPriority            int32             `json:"workflowPriority"`
	ExecutionNameSpace          string            `json:"executionNameSpace,omitempty"`
	IsolationGroupID            string            `json:"isolationGroupId,omitempty"`
	Iteration                   uint32            `json:"iteration"`
	SubWorkflowID               string            `json:"subWorkflowId,omitempty"`
	SubworkflowChanged          bool              `json:"subworkflowChanged"`
	FirstStartTime              int64             `json:"firstStartTime"`
	RuntimeMetadata             map[string]string `json:"runtimeMetadata,omitempty"`
	QueueWaitTime               int64             `json:"queueWaitTime"`
	LoopOverTask                bool              `json:"loopOverTask"`
	TaskDefinition              Payload           `json:"taskDefinition,omitempty"`
	// Lease fences the worker that sends it back with its result: when another one has the
	// task by then, nothing changes. Conductor has no such field.
	Lease string `json:"lease,omitempty"`
	// IdempotencyKey is the same for all attempts of a step. Like Lease, it is a Pawl extension that only polls return.
	IdempotencyKey string `json:"idempotencyKey,omitempty"`
}

// showTask gives a task of an execution as of v.
func showTask(v fsm.View, e *fsm.ExecutionInfo, t *fsm.TaskInfo) Task {
	step, _ := v.Step(t.ID)
	return showTaskWithStep(v, e, t, step)
}

func showTaskWithStep(v fsm.View, e *fsm.ExecutionInfo, t *fsm.TaskInfo, step fsm.StepInfo) Task {
	if step.Type == nil && workers(step.Source) { // nobody registered it: it is as presets say
		step.Type = append(expr.AppendString([]byte(`{"name":`), t.Name), '}')
	}
	as := known.show(step.Source, step.Type)
	shown := Task{
		TaskType: t.Type, Status: t.Status.String(), InputData: payload(t.Input), ReferenceTaskName: t.Ref, RetryCount: t.Retry,
		Seq: t.Seq, CorrelationID: e.Correlation, PollCount: t.Polls, TaskDefName: t.Name, ScheduledTime: int64(t.Scheduled),
		StartTime: int64(t.Started), EndTime: int64(t.Ended), UpdateTime: int64(t.Updated), StartDelayInSeconds: t.StartDelay,
		Retried: t.Retried, Executed: t.Executed, CallbackFromWorker: true, ResponseTimeoutSeconds: step.ResponseSeconds,
		WorkflowInstanceID: e.ID.String(), WorkflowType: e.Definition, TaskID: t.ID.String(), ReasonForIncompletion: t.Reason,
		CallbackAfterSeconds: t.CallbackSeconds, WorkerID: t.Worker, OutputData: payload(t.Output), WorkflowTask: as.step,
		RateLimitPerFrequency: step.Rate, RateLimitFrequencyInSeconds: step.RateSeconds, WorkflowPriority: e.Priority,
		ExecutionNameSpace: step.Namespace, IsolationGroupID: step.Isolation, Iteration: t.Iteration, FirstStartTime: int64(t.Started),
		QueueWaitTime: t.QueueWait(v.Time()), LoopOverTask: t.Iteration > 0, TaskDefinition: as.kind, Domain: domainOf(t.Queue),
	}
	if !t.RetriedOf.IsZero() {
		shown.RetriedTaskID = t.RetriedOf.String()
	}
	if !t.Child.IsZero() {
		shown.SubWorkflowID = t.Child.String()
	}
	return shown
}

// workers reports whether a step is one that workers poll by its name.
func workers(step []byte) bool {
	kind, ok := expr.Get(step, "type")
	return step != nil && (!ok || string(kind) == `"SIMPLE"`)
}

// payload is an object as answers have it; one that is not there is empty.
func payload(raw []byte) Payload {
	if len(raw) == 0 {
		return Payload("{}")
	}
	return raw
}

func domainOf(q fsm.Queue) string {
	domain, _, ok := strings.Cut(string(q), ":")
	if !ok {
		return ""
	}
	return domain
}

// TaskResult is what a worker says of a task.
type TaskResult struct {
	WorkflowInstanceID    string       `json:"workflowInstanceId"`
	TaskID                string       `json:"taskId"`
	Status                string       `json:"status,omitempty"`
	ReasonForIncompletion Remark       `json:"reasonForIncompletion,omitempty"`
	CallbackAfterSeconds  Whole        `json:"callbackAfterSeconds,omitempty"`
	WorkerID              Text         `json:"workerId,omitempty"`
	OutputData            Payload      `json:"outputData,omitempty"`
	Logs                  []TaskLog    `json:"logs,omitempty"`
	ExtendLease           bool         `json:"extendLease,omitempty"`
	Lease                 string       `json:"lease,omitempty"`
	External              externalPath `json:"externalOutputPayloadStoragePath,omitempty"`

	excess int // bytes of an output that was too large to be read
}

// TaskLog is a line that a worker wrote about a task.
type TaskLog struct {
	Log         Remark `json:"log"`
	TaskID      Text   `json:"taskId"`
	CreatedTime Whole  `json:"createdTime"`
}

// externalPath is where a client has put a payload that it did not send: nowhere that we
// could read.
type externalPath string

// UnmarshalJSON refuses a path.
func (p *externalPath) UnmarshalJSON(raw []byte) error {
	var path string
	if json.Unmarshal(raw, &path) != nil || path != "" {
		return absent(noExternal)
	}
	return nil
}

const noExternal = "There is no external storage for payloads: send them inline, up to 10 MiB"
