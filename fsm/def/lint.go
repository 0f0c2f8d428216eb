package def

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The checks in this file run before a document is proposed. The state machine accepts what they report,
// so they can become stricter without changing how an old log replays.

// maxName is the length in bytes of the longest name by which a request can refer to a document.
const maxName = 255

// WorkflowKeys lists the members of ${workflow} in the order in which they are walked.
func WorkflowKeys() []string {
	return []string{"input", "output", "status", "workflowId", "parentWorkflowId", "parentWorkflowTaskId",
		"workflowType", "version", "correlationId", "reasonForIncompletion", "schemaVersion", "variables",
		"createTime", "idempotencyKey", "priority", "taskToDomain"}
}

// TaskKeys lists the members of a step in an expression, in the order in which they are walked.
func TaskKeys() []string {
	return []string{"input", "output", "taskType", "status", "referenceTaskName", "retryCount", "correlationId",
		"pollCount", "taskDefName", "scheduledTime", "startTime", "endTime", "workflowInstanceId", "taskId",
		"reasonForIncompletion", "callbackAfterSeconds", "workerId", "iteration"}
}

// NameProblems reports a name of a document that no request or URL could refer to.
func NameProblems(name string) []Problem {
	switch {
	case len(name) > maxName:
		return []Problem{{Path: "name", Message: "has " + strconv.Itoa(len(name)) + " bytes; at most " + strconv.Itoa(maxName) + " are allowed"}}
	case dotSegment(name):
		return []Problem{{Path: "name", Message: dotSegmentText}}
	}
	return nil
}

const dotSegmentText = `must not be "." or "..", because a URL cannot contain such a name`

func dotSegment(name string) bool { return name == "." || name == ".." }

// placedRef is an expression and the template that contains it.
type placedRef struct {
	template *place
	expr.Ref
}

func (r *report) collectRefs(at *place, t *expr.Template) {
	if !r.linting {
		return
	}
	for _, ref := range t.Refs() {
		r.refs = append(r.refs, placedRef{at, ref})
	}
}

// lint runs a check on a workflow definition and on the definitions that its steps contain.
func lint(source []byte, check func(p *parser, found *report)) []Problem {
	p := newParser()
	p.linting = true
	p.compile(source, true)
	var found report
	check(p, &found)
	for _, s := range slices.Concat(p.all, p.compensations) {
		if s.sub.inline != nil {
			found.under(s.at.member("subWorkflowParam").member("workflowDefinition"), &report{problems: lint(s.sub.inline, check)})
		}
	}
	return found.problems
}

// unknownMembers reports expressions that name a member which neither a workflow nor a task has: with
// misspelled those that resemble a known member, otherwise the rest.
func (p *parser) unknownMembers(found *report, misspelled bool) {
	ofWorkflow, ofTask := append(WorkflowKeys(), "secrets", "env"), TaskKeys()
	for _, ref := range p.refs {
		keys := ofTask
		if ref.Root == "workflow" {
			keys = ofWorkflow
		} else if p.byRef[ref.Root] == nil {
			continue
		}
		if ref.Second == "" || slices.Contains(keys, ref.Second) || found.full() {
			continue
		}
		text := "${" + clip(ref.Text) + "} is always null: " + quote(ref.Root) + " has no member " + quote(ref.Second)
		switch i := slices.IndexFunc(keys, func(key string) bool { return Similar(ref.Second, key) }); {
		case i >= 0 && misspelled:
			found.addUnder(ref.template, ref.At, text+"; did you mean "+quote(keys[i])+"?", "")
		case i < 0 && !misspelled:
			found.addUnder(ref.template, ref.At, text+"; did you mean "+quote(keys[0]+"."+ref.Second)+" or "+quote(keys[1]+"."+ref.Second)+"?", "")
		}
	}
}

// Unregistered warns of the failure workflow and the enforced schemas that a workflow definition names
// and that are not registered. They may be registered later. Version 0 means any version.
func Unregistered(source []byte, registered func(shape Shape, name string, version int32) bool) []Problem {
	plan, _ := Recompile(source)
	if plan == nil {
		return nil
	}
	var found report
	name, version := parameter(plan.Source, "failureWorkflow"), plan.FailureWorkflowVersion
	itself := name == plan.Name && (version == 0 || version == plan.Version)
	if name != "" && !strings.Contains(name, "${") && !itself && !registered(ShapeWorkflow, name, version) {
		what := "workflow " + quote(name)
		if version != 0 {
			what += " version " + strconv.Itoa(int(version))
		}
		found.add(rootField("failureWorkflow"), what+" is not registered; until it is, no compensation runs when an execution fails")
	}
	for i, x := range []*Schema{plan.InputSchema, plan.OutputSchema} {
		if x != nil && x.Data == nil && x.Name != "" && !registered(ShapeSchema, x.Name, x.Version) {
			found.add(rootField([]string{"inputSchema", "outputSchema"}[i]), "schema "+x.String()+" is not registered; until it is, payloads are not validated")
		}
	}
	return found.problems
}
