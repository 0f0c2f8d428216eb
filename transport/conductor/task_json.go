package conductor

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// taskMember describes the JSON encoding of a field of Task.
type taskMember struct {
	key  string // with its quotes and colon
	omit bool   // omit the field when it is empty
}

var taskMembers = func() (all []taskMember) {
	t := reflect.TypeFor[Task]()
	for i := range t.NumField() {
		name, omit, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		all = append(all, taskMember{key: strconv.Quote(name) + ":", omit: omit == "omitempty"})
	}
	return all
}()

// appendTo encodes a task like encoding/json, but avoids two more passes over each payload. Tasks are
// encoded for every dispatch, and all payloads in State are valid JSON.
func (t *Task) appendTo(b []byte) []byte {
	v := reflect.ValueOf(t).Elem()
	b = append(slices.Grow(b, t.size()), '{')
	for i, m := range taskMembers {
		f := v.Field(i)
		if m.omit && (f.IsZero() || f.Kind() == reflect.Slice && f.Len() == 0) {
			continue
		}
		if b[len(b)-1] != '{' {
			b = append(b, ',')
		}
		b = append(b, m.key...)
		switch f.Kind() {
		case reflect.String:
			b = expr.AppendString(b, f.String())
		case reflect.Bool:
			b = strconv.AppendBool(b, f.Bool())
		case reflect.Int32, reflect.Int64:
			b = strconv.AppendInt(b, f.Int(), 10)
		case reflect.Uint32:
			b = strconv.AppendUint(b, f.Uint(), 10)
		case reflect.Slice: // a Payload
			b = append(b, f.Bytes()...)
		default:
			raw, _ := json.Marshal(f.Interface()) // strings always encode
			b = append(b, raw...)
		}
	}
	return append(b, '}')
}

// size estimates the number of bytes that appendTo writes.
func (t *Task) size() int {
	const rest = 1 << 10 // names, numbers and ids
	return rest + len(t.InputData) + len(t.OutputData) + len(t.WorkflowTask) + len(t.TaskDefinition)
}

// appendTasks writes a list of tasks.
func appendTasks(b []byte, tasks []Task) []byte {
	size := 0
	for i := range tasks {
		size += tasks[i].size()
	}
	b = append(slices.Grow(b, size), '[')
	for i := range tasks {
		if i > 0 {
			b = append(b, ',')
		}
		b = tasks[i].appendTo(b)
	}
	return append(b, ']')
}
