package view

import (
	"cmp"
	"strconv"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// HumanTask describes a HUMAN task that waits for its answer, as of a given time.
type HumanTask struct {
	Task       render.TaskInfo
	Definition string
	Title      string
	Assignee   string
	Due        types.Millis // end of the current assignment, 0 for never
	Escalates  types.Millis // equals Due if there is a next assignment
	Next       string       // assignee of the next assignment
	Overdue    bool         // the last assignment has expired
	Schema     []byte       // schema of the answer, nil if there is none
	Problems   []def.Problem
}

// HumanQuery asks for a page of HUMAN tasks.
type HumanQuery struct {
	Assignee string // empty matches all tasks, including unassigned ones
	From     types.TaskID
	Limit    int
	Now      types.Millis // cluster time, which also advances between entries
}

// Limits of one page of HUMAN tasks: the tasks scanned, and the bytes of their payloads and schemas.
const (
	maxHumanScan  = 10_000
	maxHumanBytes = 4 << 20
)

// HumanTasks returns the waiting HUMAN tasks in id order, and the start of the next page, which is zero at the end.
func (v View) HumanTasks(q HumanQuery) (page []HumanTask, next types.TaskID) {
	const taskType = "HUMAN"
	looked, bytes := 0, 0
	for k := range StateOf(v).OpenTasks.From(state.OpenKey{TaskType: taskType, Task: q.From}) {
		if k.TaskType != taskType {
			break
		}
		if len(page) == q.Limit || looked == maxHumanScan || bytes >= maxHumanBytes {
			return page, k.Task
		}
		x, ok := v.HumanTask(k.Task, q.Now)
		looked, bytes = looked+1, bytes+len(x.Task.Input)+len(x.Task.Output)
		if ok && (q.Assignee == "" || q.Assignee == x.Assignee) {
			page, bytes = append(page, x), bytes+len(x.Schema)
		}
	}
	return page, types.TaskID{}
}

// HumanTask returns a task as of a time, if it is a waiting HUMAN task.
func (v View) HumanTask(id types.TaskID, now types.Millis) (HumanTask, bool) {
	t, ok := StateOf(v).FindTask(id)
	if !ok {
		return HumanTask{}, false
	}
	e := StateOf(v).ExecOf(t)
	if !flow.AwaitsPerson(StateOf(v), e, t) {
		return HumanTask{}, false
	}
	x := HumanTask{Task: v.info(e, t), Definition: StateOf(v).PlanOf(e).Name}
	h := def.ReadHumanTask(x.Task.Input) // reads the masked input, so masked values stay hidden
	a := t.AssignmentAt(&h, now)
	x.Title, x.Assignee, x.Due, x.Problems = cmp.Or(h.Title, x.Task.Name), assigneeOf(&a, &h), a.End(&h), h.Problems
	x.Overdue = x.Due != 0 && x.Due <= now
	if !a.Last(&h) {
		x.Escalates, x.Next = x.Due, h.Assignments[a.N+1].User
	}
	if x.Schema = v.schemaData(h.Form, 0); x.Schema == nil && h.Form != nil {
		x.Problems = append(x.Problems, def.Problem{Path: def.HumanKey + ".userFormTemplate", Message: "must name a registered JSON Schema"})
	}
	n := StateOf(v).NodeOf(e, t.Node)
	for _, source := range [...][]byte{n.Written, StateOf(v).TypeOf(n).Source} {
		if x.Schema == nil { // read from the source, because a form also uses a schema that is not enforced
			ref, _ := expr.Get(source, "outputSchema")
			x.Schema = v.schemaData(ref, 1)
		}
	}
	return x, true
}

// schemaData returns the JSON Schema that an object contains or names, or nil if there is none. version applies if
// the object names no version; 0 selects the newest.
func (v View) schemaData(ref []byte, version int32) []byte {
	if data, ok := expr.Get(ref, "data"); ok && expr.KindOf(data) == expr.Map {
		return data
	}
	quoted, _ := expr.Get(ref, "name")
	name, _ := expr.Unquote(quoted)
	number, _ := expr.Get(ref, "version")
	text, _ := expr.Unquote(number)
	if n, err := strconv.ParseInt(cmp.Or(text, string(number)), 10, 32); err == nil {
		version = int32(n)
	}
	x, ok := StateOf(v).Schemas.Get(state.DefinitionKey{Name: name, Version: version})
	if version == 0 {
		_, x, ok = registry.NewestSchema(StateOf(v), name)
	}
	if !ok || x.Parsed.Type != def.SchemaJSON {
		return nil
	}
	return x.Parsed.Data
}

func assigneeOf(a *state.Assignment, h *def.HumanTask) string {
	if a.Given || int(a.N) >= len(h.Assignments) {
		return a.User
	}
	return h.Assignments[a.N].User
}
