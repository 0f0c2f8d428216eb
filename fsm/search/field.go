// Package search finds records by conditions, free text and orders, page by page. It sees each
// record as a Subject and knows nothing of State: its caller says where records lie, which index
// leads to them, and who may see what is in them. A Search is for one goroutine.
package search

import (
	"slices"
	"strings"
)

// Kind says how values of a field compare.
type Kind uint8

// The kinds.
const (
	OfText     Kind = iota // byte by byte
	OfNumber               // also times, in milliseconds since 1970
	OfList                 // of texts: one that fits is enough
	OfDocument             // long text: what equals it is a phrase in it
	OfPath                 // a field inside a JSON payload
	OfShortID              // a full or abbreviated execution id
)

// Field names what a search can ask for.
type Field uint8

// The fields of executions, tasks and schedules.
const (
	None Field = iota
	WorkflowID
	WorkflowType
	Correlation
	Status
	Start
	End
	Update
	Input
	Output
	Reason
	ExecutionTime
	Version
	Event
	FailedRefs
	FailedNames
	Priority
	CreatedBy
	Key
	Parent
	Classifier
	TaskID
	TaskType
	TaskName
	TaskRef
	Scheduled
	QueueWait
	Domain
	Schedule
	Paused
	StartKey     // a definition and an idempotency key; not for queries
	Variables    // only with a path; it has no terms
	Abbreviation // WorkflowID, compared with a ShortID
)

// isTime says whether the values of a field are times.
func (f Field) isTime() bool { return f == Start || f == End || f == Update || f == Scheduled }

// Named is a field as queries write it. Some have a second, shorter name.
type Named struct {
	Name  string
	Field Field
	Kind  Kind
}

// Executions are what executions are searched by.
var Executions = []Named{
	{"workflowId", WorkflowID, OfText}, {"workflowType", WorkflowType, OfText},
	{"version", Version, OfNumber}, {"correlationId", Correlation, OfText},
	{"status", Status, OfText}, {"startTime", Start, OfNumber}, {"endTime", End, OfNumber},
	{"updateTime", Update, OfNumber}, {"modifiedTime", Update, OfNumber},
	{"input", Input, OfDocument}, {"output", Output, OfDocument},
	{"reasonForIncompletion", Reason, OfDocument}, {"executionTime", ExecutionTime, OfNumber},
	{"event", Event, OfText}, {"failedReferenceTaskNames", FailedRefs, OfList},
	{"failedTaskNames", FailedNames, OfList}, {"priority", Priority, OfNumber},
	{"createdBy", CreatedBy, OfText}, {"idempotencyKey", Key, OfText},
	{"parentWorkflowId", Parent, OfText}, {"classifier", Classifier, OfText}, {"key", Key, OfText},
	{"def", WorkflowType, OfText}, {"started", Start, OfNumber}, {"ended", End, OfNumber},
}

// Tasks are what tasks are searched by.
var Tasks = []Named{
	{"taskId", TaskID, OfText}, {"taskType", TaskType, OfText}, {"taskDefName", TaskName, OfText},
	{"taskReferenceName", TaskRef, OfText}, {"workflowId", WorkflowID, OfText},
	{"workflowType", WorkflowType, OfText}, {"correlationId", Correlation, OfText},
	{"status", Status, OfText}, {"scheduledTime", Scheduled, OfNumber}, {"startTime", Start, OfNumber},
	{"updateTime", Update, OfNumber}, {"endTime", End, OfNumber},
	{"reasonForIncompletion", Reason, OfDocument}, {"executionTime", ExecutionTime, OfNumber},
	{"queueWaitTime", QueueWait, OfNumber}, {"input", Input, OfDocument},
	{"output", Output, OfDocument}, {"domain", Domain, OfText},
	{"def", WorkflowType, OfText}, {"started", Start, OfNumber}, {"ended", End, OfNumber},
}

// Schedules are what schedules are searched by.
var Schedules = []Named{
	{"name", Schedule, OfText}, {"scheduleName", Schedule, OfText}, {"workflowName", WorkflowType, OfText},
	{"paused", Paused, OfText}, {"createTime", Start, OfNumber}, {"updatedTime", Update, OfNumber},
	{"nextRunTime", Scheduled, OfNumber}, {"pausedReason", Reason, OfDocument},
}

// Runs are what runs of schedules are searched by.
var Runs = []Named{
	{"scheduleName", Schedule, OfText}, {"state", Status, OfText}, {"scheduledTime", Scheduled, OfNumber},
	{"startTime", Scheduled, OfNumber}, {"executionTime", Start, OfNumber}, {"workflowName", WorkflowType, OfText},
	{"workflowId", WorkflowID, OfText}, {"executionId", TaskID, OfText}, {"reason", Reason, OfDocument},
}

func find(fields []Named, name string) (Named, bool) {
	for _, f := range fields {
		if f.Name == name {
			return f, true
		}
	}
	return Named{}, false
}

func hasField(fields []Named, field Field) bool {
	return slices.ContainsFunc(fields, func(f Named) bool { return f.Field == field })
}

// pathHint completes a list of fields in an error message.
func pathHint(fields []Named) string {
	if !hasField(fields, Input) {
		return ""
	}
	return ", id, or a payload field such as input.customer"
}

func names(fields []Named) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	return strings.Join(names, ", ")
}

// Value is what a record has in a field. Null fields have none.
type Value struct {
	Null bool
	Text string
	JSON bool // Text is JSON
	Num  int64
	List []string
}

// Text is a value that is null when it is empty.
func Text(s string) Value { return Value{Text: s, Null: s == ""} }

// Time is a value that is null when it is 0.
func Time[T ~int64](t T) Value { return Value{Num: int64(t), Null: t == 0} }

// List is a value that is null when it has no text.
func List(l []string) Value { return Value{List: l, Null: len(l) == 0} }

// Span is the time from start to end, null before the end.
func Span[T ~int64](start, end T) Value {
	if start == 0 || end == 0 {
		return Value{Null: true}
	}
	return Value{Num: int64(max(0, end-start))}
}

// Subject is a record that a search looks at.
type Subject interface {
	Value(f Field) Value
	Size() int // bytes of its payloads, roughly
}
