package def

import (
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm/expr"
)

// form is what an object of a document may hold, for comparing two of them by what they mean.
type form struct {
	fields []field
	// absent lists the fields that mean something else than 0, false, an empty text, list or
	// object where they are left out: what they mean then, as JSON. Null is nothing else.
	absent [][2]string
	// within lists the fields whose objects have a form of their own, also in lists and, of
	// cases, under the names of an object.
	within map[string]*form
	cases  bool // an object of lists
}

// The forms of all documents. They are made for each comparison, since they hold each other.
func formOf(s Shape) *form {
	schema := &form{fields: schemaFields, absent: [][2]string{{"version", "1"}}}
	schemas := func(more map[string]*form) map[string]*form {
		more["inputSchema"], more["outputSchema"] = schema, schema
		return more
	}
	taskType := &form{fields: taskTypeFields, within: schemas(map[string]*form{}), absent: [][2]string{
		{"retryCount", "3"}, {"retryLogic", "FIXED"}, {"retryDelaySeconds", "60"}, {"backoffScaleFactor", "1"},
		{"responseTimeoutSeconds", "3600"}, {"timeoutPolicy", "TIME_OUT_WF"}, {"rateLimitFrequencyInSeconds", "1"},
		{"taskStatusListenerEnabled", "true"}}}
	workflow := &form{fields: workflowFields, absent: [][2]string{
		{"version", "1"}, {"schemaVersion", "2"}, {"restartable", "true"}, {"timeoutPolicy", "ALERT_ONLY"}, {"enforceSchema", "true"}}}
	sub := &form{fields: subWorkflowFields, within: map[string]*form{"workflowDefinition": workflow}, absent: [][2]string{{"idempotencyStrategy", "FAIL"}}}
	step := &form{fields: stepFields, absent: [][2]string{{"type", "SIMPLE"}, {"retryCount", "that of its type"}, {"captureOutput", "true"}}}
	step.within = map[string]*form{"taskDefinition": taskType, "subWorkflowParam": sub, "loopOver": step, "defaultCase": step, "forkTasks": step,
		"decisionCases": {within: map[string]*form{"": step}, cases: true}, "cacheConfig": {fields: cacheFields}}
	workflow.within = schemas(map[string]*form{"tasks": step, "rateLimitConfig": {fields: rateLimitFields}})
	start := &form{fields: startFields, within: map[string]*form{"workflowDef": workflow}, absent: [][2]string{{"idempotencyStrategy", "FAIL"}}}
	switch s {
	case ShapeWorkflow:
		return workflow
	case ShapeTaskType:
		return taskType
	case ShapeSchema:
		return schema
	case ShapeStart:
		return start
	case ShapeSchedule:
		cron := &form{fields: cronFields, absent: [][2]string{{"zoneId", "UTC"}}}
		return &form{fields: scheduleFields, within: map[string]*form{"startWorkflowRequest": start, "cronSchedules": cron},
			absent: [][2]string{{"zoneId", "UTC"}, {"overlapPolicy", "ALLOW"}}}
	case ShapeEventHandler:
		action := &form{fields: actionFields, within: map[string]*form{}}
		for _, body := range actionBodies {
			action.within[body.kind] = &form{fields: body.fields}
		}
		return &form{fields: handlerFields, within: map[string]*form{"actions": action}, absent: [][2]string{{"evaluatorType", "javascript"}}}
	case ShapePolicy: // compared as data, because a concurrency of 0 differs from none
		return nil
	case ShapeIntegration:
		return &form{fields: integrationFields, absent: [][2]string{{"enabled", "true"}}}
	}
	return &form{}
}

// filledIn lists fields that servers write by themselves: they say nothing of a document.
func filledIn(name string) bool {
	switch name {
	case "createTime", "updateTime", "updatedTime", "createdBy", "updatedBy", "nextRunTime", "queueMsgId", "overwriteTags":
		return true
	}
	return false
}

// maxDifferences bounds what Differences lists.
const maxDifferences = 20

// Differences lists where two valid documents of a shape differ in what they mean, by path,
// at most 20. Order, spelling, fields that say what holds anyway, and what servers fill in by
// themselves make none.
func (s Shape) Differences(a, b []byte) []string {
	d := differ{}
	d.objects("", a, b, formOf(s))
	slices.Sort(d.paths)
	return d.paths
}

// Same reports whether two valid documents of a shape mean the same.
func (s Shape) Same(a, b []byte) bool { return len(s.Differences(a, b)) == 0 }

type differ struct{ paths []string }

func (d *differ) add(path string) {
	if len(d.paths) < maxDifferences {
		d.paths = append(d.paths, path)
	}
}

func under(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// objects compares two objects member by member. Without a form they are data.
func (d *differ) objects(path string, a, b []byte, f *form) {
	names := []string{}
	seen := map[string]bool{}
	for _, raw := range [][]byte{a, b} {
		for name := range expr.Members(raw) {
			if !seen[name] {
				seen[name] = true
				names = append(names, name)
			}
		}
	}
	x, y := membersBy(a), membersBy(b)
	for _, name := range names {
		if f != nil && !f.cases && filledIn(name) || len(d.paths) == maxDifferences {
			continue
		}
		d.member(under(path, clip(name)), name, x[name], y[name], f)
	}
}

func membersBy(raw []byte) map[string][]byte {
	all := map[string][]byte{}
	for name, v := range expr.Members(raw) {
		all[name] = v
	}
	return all
}

func (d *differ) member(path, name string, a, b []byte, f *form) {
	var inner *form
	switch {
	case f == nil:
		d.values(path, a, b)
		return
	case f.cases:
		inner = f.within[""]
	default:
		inner = f.within[name]
	}
	if inner != nil && !f.nothing(name, a) && !f.nothing(name, b) && expr.KindOf(a) == expr.KindOf(b) {
		d.formed(path, a, b, inner)
		return
	}
	if field, ok := known(f.fields, name); ok && (expr.KindOf(a) != expr.Map || expr.KindOf(b) != expr.Map) {
		if f.meaning(field, a) != f.meaning(field, b) {
			d.add(path)
		}
		return
	}
	if ok := a == nil || b == nil; ok && f.nothing(name, a) && f.nothing(name, b) {
		return
	}
	d.values(path, a, b)
}

// formed compares what has a form: an object, or lists of them in any depth.
func (d *differ) formed(path string, a, b []byte, f *form) {
	if expr.KindOf(a) != expr.Array {
		if expr.KindOf(a) == expr.Map {
			d.objects(path, a, b, f)
		} else {
			d.values(path, a, b)
		}
		return
	}
	if expr.Count(a) != expr.Count(b) {
		d.add(path)
		return
	}
	i := 0
	others := slices.Collect(expr.Elements(b))
	for x := range expr.Elements(a) {
		at := path + "[" + strconv.Itoa(i) + "]"
		if expr.KindOf(x) == expr.KindOf(others[i]) {
			d.formed(at, x, others[i], f)
		} else {
			d.add(at)
		}
		i++
	}
}

// values compares data, in which each digit counts.
func (d *differ) values(path string, a, b []byte) {
	switch {
	case a == nil && b == nil:
	case a == nil || b == nil:
		d.add(path)
	case expr.KindOf(a) == expr.Map && expr.KindOf(b) == expr.Map:
		d.objects(path, a, b, nil)
	case string(expr.AppendAlike(nil, a)) != string(expr.AppendAlike(nil, b)):
		d.add(path)
	}
}

// nothing reports whether a value says no more than none.
func (f *form) nothing(name string, raw []byte) bool {
	switch expr.KindOf(raw) {
	case expr.Invalid, expr.Null:
		return true
	case expr.Map, expr.Array:
		return expr.Count(raw) == 0
	}
	return false
}

// meaning is a value of a field as its reader takes it.
func (f *form) meaning(x field, raw []byte) string {
	absent := ""
	for _, pair := range f.absent {
		if pair[0] == x.name {
			absent = pair[1]
		}
	}
	if f.nothing(x.name, raw) {
		if x.sort == flag && raw != nil {
			return "false" // null, as for a Java primitive
		}
		return cleared(x.sort, absent)
	}
	switch x.sort {
	case text:
		if s, ok := textOf(raw); ok && s != "" {
			return s
		}
		return absent
	case whole, long:
		n, _ := intOf(raw)
		return strconv.FormatInt(n, 10)
	case flag:
		b, _ := flagOf(raw)
		return strconv.FormatBool(b)
	case texts:
		var out []byte
		for el := range expr.Elements(raw) {
			s, _ := textOf(el)
			out = expr.AppendString(out, s)
		}
		return string(out)
	}
	return string(expr.AppendAlike(nil, raw))
}

// cleared is what a field of a sort means that is left out.
func cleared(s sort, absent string) string {
	switch {
	case absent != "":
		return absent
	case s == flag:
		return "false"
	case s == whole || s == long:
		return "0"
	}
	return ""
}
