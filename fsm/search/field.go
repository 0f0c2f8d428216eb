// Package search filters, sorts and paginates records by conditions and free text. It sees each record as a Subject
// and does not depend on State: the caller supplies the records, selects the index, and controls access to their
// contents. A Search is not safe for concurrent use.
package search

import (
	"slices"
	"strings"
)

// Kind defines how the values of a field are compared.
type Kind uint8

// The kinds.
const (
	OfText     Kind = iota // byte by byte
	OfNumber               // also times, in milliseconds since 1970
	OfList                 // list of texts; one matching element is enough
	OfDocument             // long text; equality means that it contains the phrase
	OfPath                 // a field inside a JSON payload
	OfShortID              // a full or abbreviated execution id
)

// Field identifies a searchable field.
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
	Stalled
	FailedCompensations
	ParkedCalls
	Parked
	UnknownOutcomes
	AssumedRetries
	DifferentInputs
	RemainingEffects
	UndeliveredCalls
	Build
	StalledAt
	CaughtCancellations
)

// isTime reports whether the values of a field are times.
func (f Field) isTime() bool { return f == Start || f == End || f == Update || f == Scheduled }

// Named is a field with its name in queries. Some fields have a second, shorter name.
type Named struct {
	Name  string
	Field Field
	Kind  Kind
}

// Executions lists the searchable fields of executions.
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
	{"stalled", Stalled, OfText}, {"parkedCalls", ParkedCalls, OfNumber}, {"failedCompensations", FailedCompensations, OfNumber},
	{"unknownOutcomes", UnknownOutcomes, OfNumber}, {"assumedRetries", AssumedRetries, OfNumber}, {"differentInputs", DifferentInputs, OfNumber},
	{"remainingEffects", RemainingEffects, OfNumber}, {"undeliveredCalls", UndeliveredCalls, OfNumber}, {"build", Build, OfText}, {"stalledAt", StalledAt, OfText},
	{"caughtCancellations", CaughtCancellations, OfNumber},
	{"def", WorkflowType, OfText}, {"started", Start, OfNumber}, {"ended", End, OfNumber},
}

// Tasks lists the searchable fields of tasks.
var Tasks = []Named{
	{"taskId", TaskID, OfText}, {"taskType", TaskType, OfText}, {"taskDefName", TaskName, OfText},
	{"taskReferenceName", TaskRef, OfText}, {"workflowId", WorkflowID, OfText},
	{"workflowType", WorkflowType, OfText}, {"correlationId", Correlation, OfText},
	{"status", Status, OfText}, {"scheduledTime", Scheduled, OfNumber}, {"startTime", Start, OfNumber},
	{"updateTime", Update, OfNumber}, {"endTime", End, OfNumber},
	{"reasonForIncompletion", Reason, OfDocument}, {"executionTime", ExecutionTime, OfNumber},
	{"queueWaitTime", QueueWait, OfNumber}, {"input", Input, OfDocument},
	{"output", Output, OfDocument}, {"domain", Domain, OfText}, {"parked", Parked, OfText},
	{"def", WorkflowType, OfText}, {"started", Start, OfNumber}, {"ended", End, OfNumber},
}

// Schedules lists the searchable fields of schedules.
var Schedules = []Named{
	{"name", Schedule, OfText}, {"scheduleName", Schedule, OfText}, {"workflowName", WorkflowType, OfText},
	{"paused", Paused, OfText}, {"createTime", Start, OfNumber}, {"updatedTime", Update, OfNumber},
	{"nextRunTime", Scheduled, OfNumber}, {"pausedReason", Reason, OfDocument},
}

// Runs lists the searchable fields of schedule runs.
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

// Value is the value of a field in a record. Null means that the field has no value.
type Value struct {
	Null bool
	Text string
	JSON bool // Text is JSON
	Num  int64
	List []string
}

// Text returns a text value, which is null if s is empty.
func Text(s string) Value { return Value{Text: s, Null: s == ""} }

// Time returns a time value, which is null if t is 0.
func Time[T ~int64](t T) Value { return Value{Num: int64(t), Null: t == 0} }

// List returns a list value, which is null if l is empty.
func List(l []string) Value { return Value{List: l, Null: len(l) == 0} }

// Span returns the duration from start to end, which is null if either is 0.
func Span[T ~int64](start, end T) Value {
	if start == 0 || end == 0 {
		return Value{Null: true}
	}
	return Value{Num: int64(max(0, end-start))}
}

// Subject is a record that a search can test.
type Subject interface {
	Value(f Field) Value
	Size() int // approximate size of the payloads in bytes
}
