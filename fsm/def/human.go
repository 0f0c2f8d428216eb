package def

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/expr"
)

const (
	// HumanKey is the member of a HUMAN task's input that defines its presentation and its assignees.
	HumanKey = "__humanTaskDefinition"
	// MaxAssignments bounds the assignments of one task.
	MaxAssignments = 100
	// maxSLAMinutes is ten years, so that the sum of all assignments still ends at a valid date.
	maxSLAMinutes = 10 * 365 * 24 * 60
)

// HumanTask holds the settings in the input of a HUMAN task.
type HumanTask struct {
	Title       string
	Form        []byte // JSON object with the name and version of a schema; nil for none
	Assignments []Assignment
	Terminates  bool // the task times out with the last assignment
	// Problems lists the invalid settings, which are ignored. The task can still be answered.
	Problems []Problem
}

// Assignment names the assignee of a task and the duration of the assignment.
type Assignment struct {
	User   string
	Millis int64 // 0 means no time limit
}

// ReadHumanTask reads the input of a HUMAN task, a JSON object whose expressions are evaluated.
func ReadHumanTask(input []byte) HumanTask {
	var h HumanTask
	all := h.member(input, "", HumanKey, expr.Map, "an object")
	const at = HumanKey + "."
	h.Title = h.text(all, at, "displayName")
	h.Form = h.member(all, at, "userFormTemplate", expr.Map, "an object with name and version")
	for a := range expr.Elements(h.member(all, at, "assignments", expr.Array, "a list")) {
		if len(h.Assignments) == MaxAssignments {
			h.wrong(at+"assignments", "at most "+strconv.Itoa(MaxAssignments)+" entries long")
			break
		}
		h.Assignments = append(h.Assignments, h.assignment(a, at+"assignments["+strconv.Itoa(len(h.Assignments))+"]"))
	}
	switch h.text(all, at, "assignmentCompletionStrategy") {
	case "", "LEAVE_OPEN":
	case "TERMINATE":
		h.Terminates = true
	default:
		h.wrong(at+"assignmentCompletionStrategy", "LEAVE_OPEN or TERMINATE")
	}
	return h
}

func (h *HumanTask) assignment(v []byte, at string) (a Assignment) {
	if expr.KindOf(v) != expr.Map {
		h.wrong(at, "an object with assignee and slaMinutes")
		return a
	}
	a.User = h.text(h.member(v, at+".", "assignee", expr.Map, "an object with user"), at+".assignee.", "user")
	sla, ok := expr.Get(v, "slaMinutes")
	if !ok || expr.KindOf(sla) == expr.Null {
		return a
	}
	text, quoted := expr.Unquote(sla)
	if !quoted {
		text = string(sla)
	}
	switch minutes, err := strconv.ParseFloat(text, 64); {
	case err == nil && minutes > 0 && minutes <= maxSLAMinutes:
		a.Millis = max(1, int64(minutes*60_000))
	case err != nil || minutes != 0:
		h.wrong(at+".slaMinutes", "a number from 0 to "+strconv.Itoa(maxSLAMinutes))
	}
	return a
}

// member returns a member of an object if it has the given kind, and otherwise nil.
func (h *HumanTask) member(object []byte, at, key string, kind expr.Kind, allowed string) []byte {
	v, ok := expr.Get(object, key)
	if ok && expr.KindOf(v) == kind {
		return v
	}
	if ok && expr.KindOf(v) != expr.Null {
		h.wrong(at+key, allowed)
	}
	return nil
}

func (h *HumanTask) text(object []byte, at, key string) string {
	text, _ := expr.Unquote(h.member(object, at, key, expr.String, "a text"))
	return text
}

func (h *HumanTask) wrong(path, allowed string) {
	h.Problems = append(h.Problems, Problem{Path: path, Message: "must be " + allowed})
}
