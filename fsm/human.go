package fsm

import (
	"cmp"
	"strconv"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Bounds of one page of HUMAN tasks: how many it looks at, and the bytes of their payloads and schemas.
const (
	maxHumanScan  = 10_000
	maxHumanBytes = 4 << 20
)

// HumanTask is a HUMAN task that waits for its answer, as readers see it at some time.
type HumanTask struct {
	Task       TaskInfo
	Definition string
	Title      string
	Assignee   string
	Due        Millis // when the time of the assignment is over, 0 for never
	Escalates  Millis // the same, if there is a next one
	Next       string // assignee of that
	Overdue    bool   // the time of the last is over
	Schema     []byte // of the answer, nil when there is none
	Problems   []def.Problem
}

// HumanQuery asks for a page of HUMAN tasks.
type HumanQuery struct {
	Assignee string // empty: anybody, or nobody
	From     TaskID
	Limit    int
	Now      Millis // cluster time, which goes on between entries
}

// HumanTasks gives the HUMAN tasks that wait, by id, and where to go on; that is zero at the end.
func (v View) HumanTasks(q HumanQuery) (page []HumanTask, next TaskID) {
	const taskType = "HUMAN"
	looked, bytes := 0, 0
	for k := range v.s().openTasks.From(openKey{taskType: taskType, task: q.From}) {
		if k.taskType != taskType {
			break
		}
		if len(page) == q.Limit || looked == maxHumanScan || bytes >= maxHumanBytes {
			return page, k.task
		}
		x, ok := v.HumanTask(k.task, q.Now)
		looked, bytes = looked+1, bytes+len(x.Task.Input)+len(x.Task.Output)
		if ok && (q.Assignee == "" || q.Assignee == x.Assignee) {
			page, bytes = append(page, x), bytes+len(x.Schema)
		}
	}
	return page, TaskID{}
}

// HumanTask gives a task as of a time, if it is a HUMAN task that waits.
func (v View) HumanTask(id TaskID, now Millis) (HumanTask, bool) {
	t, ok := v.s().findTask(id)
	if !ok {
		return HumanTask{}, false
	}
	e := v.s().execOf(t)
	if !v.s().awaitsPerson(e, t) {
		return HumanTask{}, false
	}
	x := HumanTask{Task: v.info(e, t), Definition: v.s().planOf(e).Name}
	h := def.ReadHumanTask(x.Task.Input) // so what is masked there stays so
	a := t.assignmentAt(&h, now)
	x.Title, x.Assignee, x.Due, x.Problems = cmp.Or(h.Title, x.Task.Name), a.assignee(&h), a.end(&h), h.Problems
	x.Overdue = x.Due != 0 && x.Due <= now
	if !a.last(&h) {
		x.Escalates, x.Next = x.Due, h.Assignments[a.n+1].User
	}
	if x.Schema = v.schemaData(h.Form, 0); x.Schema == nil && h.Form != nil {
		x.Problems = append(x.Problems, def.Problem{Path: def.HumanKey + ".userFormTemplate", Message: "must name a registered JSON Schema"})
	}
	n := v.s().nodeOf(e, t.node)
	for _, source := range [...][]byte{n.Written, v.s().typeOf(n).Source} {
		if x.Schema == nil { // read as written, since a form does not need it to be enforced
			ref, _ := expr.Get(source, "outputSchema")
			x.Schema = v.schemaData(ref, 1)
		}
	}
	return x, true
}

// schemaData is the JSON Schema that an object holds or names, nil when there is none. The version
// is for one that names none; 0 is the newest.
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
	x, ok := v.s().schemas.Get(definitionKey{name: name, version: version})
	if version == 0 {
		_, x, ok = v.s().newestSchema(name)
	}
	if !ok || x.parsed.Type != def.SchemaJSON {
		return nil
	}
	return x.parsed.Data
}
