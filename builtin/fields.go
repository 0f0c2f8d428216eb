package builtin

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// fields reads the input of a task, whose values come from definitions and templates:
// a number may be a text there. It keeps the first thing that is wrong.
type fields struct {
	of    map[string]json.RawMessage
	wrong *error // shared with the objects inside
}

// readFields reads a JSON object; anything else has no fields.
func readFields(raw []byte) *fields {
	f := &fields{wrong: new(error)}
	_ = json.Unmarshal(raw, &f.of) // what is no object has no fields
	return f
}

// get gives a value that is not null. The Go SDK of Conductor writes some names with a
// capital.
func (f *fields) get(name string) (json.RawMessage, bool) {
	for _, n := range []string{name, strings.ToUpper(name[:1]) + name[1:]} {
		if v, ok := f.of[n]; ok && string(v) != "null" {
			return v, true
		}
	}
	return nil, false
}

func (f *fields) fail(name string, got []byte, want string) {
	if *f.wrong == nil {
		*f.wrong = fmt.Errorf("%s: %s is not %s", name, cut(string(got)), want)
	}
}

func (f *fields) missing(name, want string) {
	if *f.wrong == nil {
		*f.wrong = fmt.Errorf("%s: is required: %s", name, want)
	}
}

// text gives a string, or what else there is as it is written.
func (f *fields) text(name string) string {
	v, _ := f.get(name)
	return textOf(v)
}

func textOf(v json.RawMessage) string {
	var s string
	if json.Unmarshal(v, &s) == nil {
		return s
	}
	return string(v)
}

// number gives a whole number within bounds, and what is due when there is none.
func (f *fields) number(name string, due, least, most int) int {
	v, ok := f.get(name)
	if !ok {
		return due
	}
	x, err := strconv.ParseFloat(strings.TrimSpace(textOf(v)), 64)
	if err != nil || x < float64(least) || x > float64(most) || x != float64(int(x)) {
		f.fail(name, v, fmt.Sprintf("a whole number from %d to %d", least, most))
		return due
	}
	return int(x)
}

// flag gives a truth value, and what is due when there is none.
func (f *fields) flag(name string, due bool) bool {
	v, ok := f.get(name)
	if !ok {
		return due
	}
	x, err := strconv.ParseBool(textOf(v))
	if err != nil {
		f.fail(name, v, "true or false")
	}
	return x
}

// texts gives the members of a list, or a single value as one.
func (f *fields) texts(name string) []string {
	v, ok := f.get(name)
	if !ok {
		return nil
	}
	return textsOf(v)
}

func textsOf(v json.RawMessage) []string {
	var list []json.RawMessage
	if json.Unmarshal(v, &list) != nil {
		list = []json.RawMessage{v}
	}
	var out []string
	for _, item := range list {
		if string(item) != "null" {
			out = append(out, textOf(item))
		}
	}
	return out
}

// within gives the fields of an object inside; none when there is no such object.
func (f *fields) within(name string) *fields {
	v, _ := f.get(name)
	inner := readFields(v)
	inner.wrong = f.wrong
	return inner
}

// list gives the members of a list as they are; none when there is no list.
func (f *fields) list(name string) []json.RawMessage {
	v, ok := f.get(name)
	if !ok {
		return nil
	}
	var list []json.RawMessage
	if json.Unmarshal(v, &list) != nil {
		f.fail(name, v, "a list")
	}
	return list
}

// decimal gives a number within bounds, and whether there is one.
func (f *fields) decimal(name string, least, most float64) (float64, bool) {
	v, ok := f.get(name)
	if !ok {
		return 0, false
	}
	x, err := strconv.ParseFloat(strings.TrimSpace(textOf(v)), 64)
	if err != nil || !(x >= least && x <= most) {
		f.fail(name, v, fmt.Sprintf("a number from %v to %v", least, most))
	}
	return x, true
}
