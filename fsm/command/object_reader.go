package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/types"
)

// ObjectReader reads the fields of a JSON object, such as the input of a step or of an event handler's action. It
// records the first invalid field in Failure. A missing or null field has its default value.
type ObjectReader struct {
	In      []byte
	Of      string // what it is, for the failure
	Failure string
}

// Text returns a string, number or boolean field as text. It returns "" for a missing or invalid field.
func (q *ObjectReader) Text(field string) string {
	v, ok := q.get(field)
	if !ok {
		return ""
	}
	switch expr.KindOf(v) {
	case expr.String:
		text, _ := expr.Unquote(v)
		return text
	case expr.Number, expr.Bool:
		return string(v)
	}
	q.wrong(field)
	return ""
}

func (q *ObjectReader) int32(field string) int32 {
	text := q.Text(field)
	n, ok := Atoi([]byte(text))
	if text != "" && (!ok || n != int64(int32(n))) {
		q.wrong(field)
		return 0
	}
	return int32(n)
}

// Object returns a copy of a field that is a JSON object. It returns nil for a missing or invalid field.
func (q *ObjectReader) Object(field string) []byte {
	v, ok := q.get(field)
	if ok && expr.KindOf(v) != expr.Map {
		q.wrong(field)
		return nil
	}
	if !ok {
		return nil
	}
	return slices.Clone(v) // a part of a payload must not keep the whole of it
}

// Flag returns a field that is a boolean or the string "true" or "false". It returns otherwise for a missing or invalid
// field.
func (q *ObjectReader) Flag(field string, otherwise bool) bool {
	switch q.Text(field) {
	case "":
		return otherwise
	case "true":
		return true
	case "false":
		return false
	}
	q.wrong(field)
	return otherwise
}

// Exec returns the execution id in the field workflowId, and sets Failure if the id is invalid.
func (q *ObjectReader) Exec() types.ExecID {
	text := q.Text("workflowId")
	id, err := types.ParseExecID(text)
	if err != nil && q.Failure == "" {
		q.Failure = Join("No such workflow found by id: ", Truncate(text))
	}
	return id
}

// AddressTask copies the task that an action names into c, and reports whether that name is valid.
func (q *ObjectReader) AddressTask(c *UpdateTask) bool {
	var err error
	if task := q.Text("taskId"); task != "" {
		c.Ref = ""
		c.Task, err = types.ParseID(task)
	} else {
		c.Ref = q.Text("taskRefName")
		c.Exec, err = types.ParseExecID(q.Text("workflowId"))
	}
	return err == nil && (!c.Task.IsZero() || c.Ref != "")
}

// ReadStart reads a start request into c and validates it. It returns the failure reason, or "". Correlation,
// CreatedBy, Event and Domains keep their values if the request omits them.
func (q *ObjectReader) ReadStart(c *StartExecution) (failure string) {
	c.Name, c.Version, c.Priority = q.Text("name"), q.int32("version"), q.int32("priority")
	c.Key, c.Input = q.Text("idempotencyKey"), q.Object("input")
	c.Correlation = cmp.Or(q.Text("correlationId"), c.Correlation)
	c.CreatedBy = cmp.Or(q.Text("createdBy"), c.CreatedBy)
	c.Event = cmp.Or(q.Text("event"), c.Event)
	if domains := q.Object("taskToDomain"); expr.Count(domains) > 0 {
		c.Domains = DomainsOf(domains)
	}
	strategy, known := ParseStrategy(q.Text("idempotencyStrategy"))
	c.Strategy = strategy
	if !known {
		q.wrong("idempotencyStrategy")
	}
	switch {
	case q.Failure != "":
		return q.Failure
	case c.Name == "" && len(c.Definition) == 0:
		return "startWorkflow validation failed. 'name' -> Workflow name cannot be null or empty. "
	}
	if rej := ValidateBody(c); rej != nil {
		field, what, _ := strings.Cut(rej.Message, ": ")
		return Join("startWorkflow validation failed. '", field, "' -> ", what, ". ")
	}
	return ""
}

func (q *ObjectReader) get(field string) ([]byte, bool) {
	v, ok := expr.Get(q.In, field)
	return v, ok && expr.KindOf(v) != expr.Null
}

func (q *ObjectReader) wrong(field string) {
	if q.Failure == "" {
		q.Failure = Join("Error reading ", q.Of, ". The value of '", field, "' is not one that it may have")
	}
}
