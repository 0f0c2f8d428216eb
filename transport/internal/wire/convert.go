package wire

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxRequestID bounds request ids in characters: a UUID with room to spare.
const maxRequestID = 64

// RequestID gives the machine's form of a client's request id; the empty text is no
// id. A text that is too long is refused with the name of the field.
func RequestID(text string) (fsm.RequestID, error) {
	var id fsm.RequestID
	if text == "" {
		return id, nil
	}
	if utf8.RuneCountInString(text) > maxRequestID {
		return id, BadField("requestId", "longer than 64 characters")
	}
	sum := sha256.Sum256([]byte(text))
	copy(id[:], sum[:])
	return id, nil
}

// ParseExecID parses an execution id. Its error names the request's field.
func ParseExecID(field, text string) (fsm.ExecID, error) {
	id, err := fsm.ParseExecID(text)
	if err != nil {
		return id, WrongID(field, text, "an execution", "00000000-0006-8000-8000-000000000000")
	}
	return id, nil
}

// ParseTaskID parses a task id. Its error names the request's field.
func ParseTaskID(field, text string) (fsm.TaskID, error) {
	id, err := fsm.ParseID(text)
	if err != nil || id.Serial == 0 {
		return fsm.TaskID{}, WrongID(field, text, "a task", "00000000-0006-8000-8000-000000000001")
	}
	return id, nil
}

// MaxShownID bounds what an error repeats of a text that is no id.
const MaxShownID = 64

// WrongID refuses a text that is not the id of what the field names.
func WrongID(field, text, what, sample string) *fsm.Rejection {
	if len(text) > MaxShownID {
		text = strings.ToValidUTF8(text[:MaxShownID], "") + "…"
	}
	return BadField(field, "not the id of "+what+": found "+strconv.Quote(text)+", expected an id such as "+sample)
}

// Payload gives the bytes of a JSON text; nil for the empty one.
func Payload(text string) []byte {
	if text == "" {
		return nil
	}
	return []byte(text)
}

// Text gives bytes from State as text that the protocols can carry. Payloads that came
// in by this API are valid already.
func Text(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return strings.ToValidUTF8(string(b), "\ufffd")
}

// ValidText replaces the invalid UTF-8 in s, which protobuf cannot encode.
func ValidText(s string) string { return strings.ToValidUTF8(s, "\ufffd") }

// ExecIDText formats an execution id. It returns "" for the zero id.
func ExecIDText(e fsm.ExecID) string {
	if e.IsZero() {
		return ""
	}
	return e.String()
}

// TaskIDText formats a task id. It returns "" for the zero id.
func TaskIDText(t fsm.TaskID) string {
	if t.IsZero() {
		return ""
	}
	return t.String()
}

// Timestamp is absent for the zero time.
func Timestamp(m fsm.Millis) *timestamppb.Timestamp {
	if m == 0 {
		return nil
	}
	return timestamppb.New(time.UnixMilli(int64(m)))
}

// Position returns the log position of a View.
func Position(v fsm.View) fsm.Position {
	return fsm.Position{Incarnation: v.Incarnation(), Index: v.Index()}
}

// Execution converts x. The numbers of the statuses are the same on both sides.
func Execution(x *fsm.ExecutionInfo) *apiv1.Execution {
	m := &apiv1.Execution{
		Id:           x.ID.String(),
		Definition:   x.Definition,
		Version:      x.Version,
		Status:       apiv1.Execution_Status(x.Status),
		Reason:       ValidText(x.Reason),
		Created:      Timestamp(x.Created),
		Updated:      Timestamp(x.Updated),
		Ended:        Timestamp(x.Ended),
		Input:        Text(x.Input),
		Output:       Text(x.Output),
		Variables:    Text(x.Variables),
		Correlation:  x.Correlation,
		Priority:     x.Priority,
		Key:          x.Key,
		CreatedBy:    x.CreatedBy,
		StartedBy:    x.StartedBy,
		ParentTaskId: TaskIDText(x.Parent),
		FailedRefs:   x.FailedRefs,
		FailedTaskId: TaskIDText(x.FailedTask),
		TaskCount:    int32(x.Tasks),
		TraceId:      x.Trace.String(),

		UnreadMessageCount:   int32(x.Messages),
		Function:             x.Function,
		RequestFunction:      x.RequestFunction,
		RequestTargetId:      TaskIDText(fsm.TaskID{Exec: x.RequestTarget}),
		Entity:               x.Entity,
		EntityKey:            ValidText(x.EntityKey),
		Build:                x.Build,
		Application:          x.Application,
		MissingCompensations: missingCompensations(x.MissingCompensations),
		Stalled:              x.Stalled,
		CaughtCancellations:  int32(x.CaughtCancellations),
		StalledAt:            ValidText(x.StalledAt),
		ParkedCalls:          int32(x.ParkedCalls),
		ForwardOnly:          x.ForwardOnly,
		StallReason:          ValidText(x.StallReason),
		StallError:           Text(x.StallError),
		Context:              x.Context.Map(),
		DelayedUntil:         Timestamp(x.DelayedUntil),
		Canceling:            x.Canceling,
		Canceled:             x.Canceled,
		ChangedArguments:     x.ChangedArguments,
		UnknownOutcomes:      int32(x.Uncertain.UnknownOutcomes),
		AssumedRetries:       int32(x.Uncertain.AssumedRetries),
		DifferentInputs:      int32(x.Uncertain.DifferentInputs),
		RemainingEffects:     int32(x.Uncertain.RemainingEffects),
		UndeliveredCalls:     int32(x.Uncertain.UndeliveredCalls),
		UncertainCalls:       uncertainCalls(x),
		Compensating:         x.Compensating,
		Compensated:          x.Compensated,
		FailedCompensations:  int32(x.FailedCompensations),
		FailureWorkflowId:    TaskIDText(fsm.TaskID{Exec: x.FailureWorkflow}),
		FailureWorkflowError: ValidText(x.FailureWorkflowError),
		FailedExecutionId:    TaskIDText(fsm.TaskID{Exec: x.FailedExecution}),
		SupersededBy:         TaskIDText(fsm.TaskID{Exec: x.SupersededBy}),

		EarlierRoundCompensations: int32(x.EarlierRoundCompensations),
	}
	if x.Policy != "" {
		m.Policy, m.PolicyKey = x.Policy, ValidText(x.Quota)
	}
	return m
}

// UnreadMessages converts the oldest unread messages of an execution.
func UnreadMessages(v fsm.View, id fsm.ExecID, limit int) (list []*apiv1.UnreadMessage) {
	for m := range v.UnreadMessages(id) {
		if len(list) == limit {
			break
		}
		list = append(list, &apiv1.UnreadMessage{Id: m.ID.String(), Name: m.Name, Received: Timestamp(m.Received), Body: Text(m.Body),
			RequestExecutionId: TaskIDText(fsm.TaskID{Exec: m.Request})})
	}
	return list
}

// Task converts t. The numbers of the statuses are the same on both sides.
func Task(t *fsm.TaskInfo) *apiv1.Task {
	return &apiv1.Task{
		Id:                t.ID.String(),
		ExecutionId:       t.ID.Exec.String(),
		Serial:            t.ID.Serial,
		Ref:               t.Ref,
		Name:              t.Name,
		Type:              t.Type,
		Kind:              t.Kind,
		Status:            apiv1.Task_Status(t.Status),
		Seq:               t.Seq,
		Retry:             t.Retry,
		Iteration:         t.Iteration,
		RetriedOf:         TaskIDText(t.RetriedOf),
		Retried:           t.Retried,
		Executed:          t.Executed,
		Scheduled:         Timestamp(t.Scheduled),
		Started:           Timestamp(t.Started),
		Ended:             Timestamp(t.Ended),
		Updated:           Timestamp(t.Updated),
		Input:             Text(t.Input),
		Output:            Text(t.Output),
		Reason:            ValidText(t.Reason),
		Worker:            ValidText(t.Worker),
		Lease:             uint64(t.Lease),
		DoneLease:         uint64(t.DoneLease),
		Unfenced:          t.Unfenced,
		Queue:             string(t.Queue),
		ChildId:           ExecIDText(t.Child),
		Polls:             t.Polls,
		StartDelaySeconds: t.StartDelay,
		CallbackSeconds:   t.CallbackSeconds,
		Due:               Timestamp(t.Due),
		Within:            t.Within,
		Step:              t.Step,
		After:             t.After,
		Entry:             t.Entry,
		Parked:            t.Parked,
		MayRepeat:         t.MayRepeat,
		Suspended:         t.Suspended,
		Compensation:      t.Compensation,
		ChangedArguments:  t.ChangedArguments,
		Key:               t.CallKey,
		Branch:            Branch(t.Branch),
		Checkpoint:        Text(t.Checkpoint),
		Progressed:        Timestamp(t.Progressed),
	}
}

// FillLeasedTask fills m, which may have been sent before, from l.
func FillLeasedTask(m *apiv1.LeasedTask, l *fsm.Leased) {
	if m.Scheduled == nil {
		m.Scheduled = &timestamppb.Timestamp{}
	}
	m.Scheduled.Seconds = int64(l.Scheduled) / 1000
	m.Scheduled.Nanos = int32(int64(l.Scheduled)%1000) * 1_000_000
	m.TaskId = l.Task.String()
	m.ExecutionId = l.Task.Exec.String()
	m.Lease = uint64(l.Lease)
	m.Queue = string(l.Queue)
	m.Type = l.Type
	m.Ref = l.Ref
	m.Definition = l.Definition
	m.Retry = l.Retry
	m.Iteration = l.Iteration
	m.Priority = l.Priority
	m.Correlation = l.Correlation
	m.Input = Text(l.Input)
	m.ResponseMillis = int64(l.ResponseMillis)
	m.Replay, m.Step, m.Inline, m.EntityState = l.Replay, l.Step, l.Inline, Text(l.EntityState)
	m.Rules, m.FieldOrigins = apiv1.FunctionRules(l.Rules), l.FieldOrigins
	m.Traceparent, m.Tracestate = l.Context.Traceparent(), l.Context.State
	m.IdempotencyKey, m.CompensatedKey, m.ValueSeed = l.Key.String(), l.CompensatedKey, l.ValueSeed.Bytes()
	m.Checkpoint, m.Context = Text(l.Checkpoint), l.RequestContext.Map()
	m.RuntimeMetadata = nil
	if len(l.Told) > 0 {
		m.RuntimeMetadata = make(map[string]string, len(l.Told))
	}
	for _, x := range l.Told {
		m.RuntimeMetadata[x.Name] = x.Value
	}
}

// Queue converts q as read at now: the machine tells an age, clients an instant.
func Queue(q *fsm.QueueInfo, now fsm.Millis) *apiv1.Queue {
	m := &apiv1.Queue{
		Name:    string(q.Queue),
		Type:    q.Type,
		Ready:   int32(q.Ready),
		Delayed: int32(q.Delayed),
		Leased:  int32(q.Leased),
		Paused:  q.Paused,

		Concurrency: int32(q.Concurrency),
		Rate:        int32(q.Rate),
		RateSeconds: int32(q.RateSeconds),
		Permits:     int32(q.Permits),
	}
	if q.Ready > 0 {
		m.Oldest = Timestamp(now - q.Oldest)
	}
	return m
}

// domains converts a start's map, ascending by type as the machine wants it.
func domains(m map[string]string) []fsm.Domain {
	if len(m) == 0 {
		return nil
	}
	list := make([]fsm.Domain, 0, len(m))
	for t, d := range m {
		list = append(list, fsm.Domain{Type: t, Domain: d})
	}
	slices.SortFunc(list, func(a, b fsm.Domain) int { return strings.Compare(a.Type, b.Type) })
	return list
}

// requestContext converts a start's map. It stops after the first surplus entry, which fsm.Validate then rejects.
func requestContext(m map[string]string) (c fsm.RequestContext) {
	if len(m) == 0 {
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(m))[:min(len(m), fsm.MaxContextEntries+1)] {
		c = c.With(key, m[key])
	}
	return c
}

// StartBody converts a start request to its command. Its error names the invalid field.
func StartBody(req *apiv1.StartExecutionRequest) (*fsm.StartExecution, error) {
	if req.Strategy < apiv1.StartExecutionRequest_FAIL || req.Strategy > apiv1.StartExecutionRequest_FAIL_ON_RUNNING {
		return nil, UnknownValue("strategy", req.Strategy.Descriptor())
	}
	if len(req.TaskToDomain) > fsm.MaxDomains {
		return nil, BadField("taskToDomain", "has "+strconv.Itoa(len(req.TaskToDomain))+" entries; at most "+strconv.Itoa(fsm.MaxDomains)+" are allowed")
	}
	definition := Payload(req.Definition)
	if req.Job {
		var err error
		if definition, err = jobDefinition(req); err != nil {
			return nil, err
		}
	}
	return &fsm.StartExecution{
		Name:        req.Name,
		Version:     req.Version,
		Definition:  definition,
		Input:       Payload(req.Input),
		Correlation: req.Correlation,
		Priority:    req.Priority,
		Domains:     domains(req.TaskToDomain),
		Key:         req.Key,
		Strategy:    fsm.Strategy(req.Strategy),
		CreatedBy:   req.CreatedBy,
		Context:     requestContext(req.Context),
		Delay:       fsm.Millis(req.DelayMillis),
		Build:       req.Build,
	}, nil
}

// RepairPlan converts a plan. It returns nil if p is nil.
func RepairPlan(p *fsm.RepairPlan) *apiv1.RepairPlan {
	if p == nil {
		return nil
	}
	m := &apiv1.RepairPlan{
		ExecutionId: p.Exec.String(), Digest: p.Digest, Summary: ValidText(p.Summary), NeedsConfirmation: p.NeedsConfirmation, Incomplete: p.Incomplete,
	}
	for _, note := range p.Notes {
		m.Notes = append(m.Notes, ValidText(note))
	}
	for _, warning := range p.Warnings {
		m.Warnings = append(m.Warnings, ValidText(warning))
	}
	for _, g := range p.Groups {
		group := &apiv1.RepairGroup{
			Action: apiv1.RepairGroup_Action(g.Action), Name: ValidText(g.Name), Definition: ValidText(g.Definition),
			Count: g.Count, NeedsConfirmation: g.NeedsConfirmation, Strict: g.Strict,
		}
		for _, c := range g.Calls {
			group.Calls = append(group.Calls, &apiv1.PlannedCall{Ref: ValidText(c.Ref), TaskId: TaskIDText(c.Task), Outcome: apiv1.PlannedCall_Outcome(c.Outcome)})
		}
		m.Groups = append(m.Groups, group)
	}
	return m
}

// Truncate returns at most n bytes of a text, without a partial character at its end.
func Truncate(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(text[:n], "")
}
