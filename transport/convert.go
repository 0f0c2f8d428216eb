package transport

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
		return id, badField("requestId", "longer than 64 characters")
	}
	sum := sha256.Sum256([]byte(text))
	copy(id[:], sum[:])
	return id, nil
}

func execID(field, text string) (fsm.ExecID, error) {
	id, err := fsm.ParseExecID(text)
	if err != nil {
		return id, wrongID(field, text, "an execution", "00000000-0006-8000-8000-000000000000")
	}
	return id, nil
}

func taskID(field, text string) (fsm.TaskID, error) {
	id, err := fsm.ParseID(text)
	if err != nil || id.Serial == 0 {
		return fsm.TaskID{}, wrongID(field, text, "a task", "00000000-0006-8000-8000-000000000001")
	}
	return id, nil
}

// maxShownID bounds what an error repeats of a text that is no id.
const maxShownID = 64

// wrongID refuses a text that is not the id of what the field names.
func wrongID(field, text, what, sample string) *fsm.Rejection {
	if len(text) > maxShownID {
		text = strings.ToValidUTF8(text[:maxShownID], "") + "…"
	}
	return badField(field, "not the id of "+what+": found "+strconv.Quote(text)+", expected an id such as "+sample)
}

// payload gives the bytes of a JSON text; nil for the empty one.
func payload(text string) []byte {
	if text == "" {
		return nil
	}
	return []byte(text)
}

// text gives bytes from State as text that the protocols can carry. Payloads that came
// in by this API are valid already.
func text(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return strings.ToValidUTF8(string(b), "\ufffd")
}

func validText(s string) string { return strings.ToValidUTF8(s, "\ufffd") }

func idText(e fsm.ExecID) string {
	if e.IsZero() {
		return ""
	}
	return e.String()
}

func taskIDText(t fsm.TaskID) string {
	if t.IsZero() {
		return ""
	}
	return t.String()
}

// instant is absent for the zero time.
func instant(m fsm.Millis) *timestamppb.Timestamp {
	if m == 0 {
		return nil
	}
	return timestamppb.New(time.UnixMilli(int64(m)))
}

func position(v fsm.View) fsm.Position {
	return fsm.Position{Incarnation: v.Incarnation(), Index: v.Index()}
}

// execution converts x. The numbers of the statuses are the same on both sides.
func execution(x *fsm.ExecutionInfo) *apiv1.Execution {
	m := &apiv1.Execution{
		Id:           x.ID.String(),
		Definition:   x.Definition,
		Version:      x.Version,
		Status:       apiv1.Execution_Status(x.Status),
		Reason:       validText(x.Reason),
		Created:      instant(x.Created),
		Updated:      instant(x.Updated),
		Ended:        instant(x.Ended),
		Input:        text(x.Input),
		Output:       text(x.Output),
		Variables:    text(x.Variables),
		Correlation:  x.Correlation,
		Priority:     x.Priority,
		Key:          x.Key,
		CreatedBy:    x.CreatedBy,
		StartedBy:    x.StartedBy,
		ParentTaskId: taskIDText(x.Parent),
		FailedRefs:   x.FailedRefs,
		FailedTaskId: taskIDText(x.FailedTask),
		TaskCount:    int32(x.Tasks),
		TraceId:      x.Trace.String(),

		UnreadMessageCount:   int32(x.Messages),
		Function:             x.Function,
		RequestFunction:      x.RequestFunction,
		RequestTargetId:      taskIDText(fsm.TaskID{Exec: x.RequestTarget}),
		Entity:               x.Entity,
		EntityKey:            validText(x.EntityKey),
		Build:                x.Build,
		Stalled:              x.Stalled,
		ParkedCalls:          int32(x.ParkedCalls),
		StallReason:          validText(x.StallReason),
		StallError:           text(x.StallError),
		Context:              x.Context.Map(),
		DelayedUntil:         instant(x.DelayedUntil),
		Canceling:            x.Canceling,
		ChangedArguments:     x.ChangedArguments,
		UnknownOutcomes:      int32(x.Uncertain.UnknownOutcomes),
		AssumedRetries:       int32(x.Uncertain.AssumedRetries),
		DifferentInputs:      int32(x.Uncertain.DifferentInputs),
		RemainingEffects:     int32(x.Uncertain.RemainingEffects),
		UndeliveredCalls:     int32(x.Uncertain.UndeliveredCalls),
		UncertainCalls:       wireUncertainCalls(x),
		Compensating:         x.Compensating,
		Compensated:          x.Compensated,
		FailedCompensations:  int32(x.FailedCompensations),
		FailureWorkflowId:    taskIDText(fsm.TaskID{Exec: x.FailureWorkflow}),
		FailureWorkflowError: validText(x.FailureWorkflowError),
		FailedExecutionId:    taskIDText(fsm.TaskID{Exec: x.FailedExecution}),
		SupersededBy:         taskIDText(fsm.TaskID{Exec: x.SupersededBy}),

		EarlierRoundCompensations: int32(x.EarlierRoundCompensations),
	}
	if x.Policy != "" {
		m.Policy, m.PolicyKey = x.Policy, validText(x.Quota)
	}
	return m
}

// unreadMessages converts the oldest unread messages of an execution.
func unreadMessages(v fsm.View, id fsm.ExecID, limit int) (list []*apiv1.UnreadMessage) {
	for m := range v.UnreadMessages(id) {
		if len(list) == limit {
			break
		}
		list = append(list, &apiv1.UnreadMessage{Id: m.ID.String(), Name: m.Name, Received: instant(m.Received), Body: text(m.Body),
			RequestExecutionId: taskIDText(fsm.TaskID{Exec: m.Request})})
	}
	return list
}

// task converts t. The numbers of the statuses are the same on both sides.
func task(t *fsm.TaskInfo) *apiv1.Task {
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
		RetriedOf:         taskIDText(t.RetriedOf),
		Retried:           t.Retried,
		Executed:          t.Executed,
		Scheduled:         instant(t.Scheduled),
		Started:           instant(t.Started),
		Ended:             instant(t.Ended),
		Updated:           instant(t.Updated),
		Input:             text(t.Input),
		Output:            text(t.Output),
		Reason:            validText(t.Reason),
		Worker:            validText(t.Worker),
		Lease:             uint64(t.Lease),
		DoneLease:         uint64(t.DoneLease),
		Unfenced:          t.Unfenced,
		Queue:             string(t.Queue),
		ChildId:           idText(t.Child),
		Polls:             t.Polls,
		StartDelaySeconds: t.StartDelay,
		CallbackSeconds:   t.CallbackSeconds,
		Due:               instant(t.Due),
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
		Branch:            wireBranch(t.Branch),
		Checkpoint:        text(t.Checkpoint),
		Progressed:        instant(t.Progressed),
	}
}

// leased fills m, which may have been sent before, from l.
func leased(m *apiv1.LeasedTask, l *fsm.Leased) {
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
	m.Input = text(l.Input)
	m.ResponseMillis = int64(l.ResponseMillis)
	m.Replay, m.Step, m.Inline, m.EntityState = l.Replay, l.Step, l.Inline, text(l.EntityState)
	m.Traceparent, m.Tracestate = l.Context.Traceparent(), l.Context.State
	m.IdempotencyKey, m.CompensatedKey, m.ValueSeed = l.Key.String(), l.CompensatedKey, l.ValueSeed.Bytes()
	m.Checkpoint, m.Context = text(l.Checkpoint), l.RequestContext.Map()
	m.RuntimeMetadata = nil
	if len(l.Told) > 0 {
		m.RuntimeMetadata = make(map[string]string, len(l.Told))
	}
	for _, x := range l.Told {
		m.RuntimeMetadata[x.Name] = x.Value
	}
}

// queue converts q as read at now: the machine tells an age, clients an instant.
func queue(q *fsm.QueueInfo, now fsm.Millis) *apiv1.Queue {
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
		m.Oldest = instant(now - q.Oldest)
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
