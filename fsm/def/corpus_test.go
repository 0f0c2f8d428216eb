//go:build corpus

package def

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/corpus"
)

// faulty are the public documents that are refused, and why.
var faulty = map[string]string{
	// Conductor would refuse these too.
	"wf-diagram-port_in_wf.json":  "taskReferenceName: update_records_on_failure should be unique",
	"wf-resources-completed.json": "workflowDef schemaVersion: 2 is only supported",
	// A page of a guide that lists the allowed names in the place of one.
	"taskdef-WORKER_SDK_IMPLEMENTATION_GUIDE-b43.json": "allowed are",
	// A template with names in the place of its two times.
	"schedule-bounded-schedule-template.json": "_MS__",
	// What a read answers, without the part that says what is started.
	"schedule-examples-README-b3.json": "is required: the workflow that the schedule starts",
}

func TestCorpusDefinitionsAreValid(t *testing.T) {
	for name, source := range corpus.Files(t, "definitions") {
		for i, src := range Split(source) {
			problems := Sniff(src).Problems(src)
			excuse, known := faulty[name]
			for _, p := range problems {
				if !known || !strings.Contains(p.LegacyMessage(), excuse) {
					t.Errorf("%s[%d]: %s: %s", name, i, p.Path, p.Message)
				}
			}
			if known && len(problems) == 0 {
				t.Errorf("%s[%d]: is valid, want it refused with %q", name, i, excuse)
			}
			if plan, _ := Compile(src); Sniff(src) == ShapeWorkflow && plan != nil {
				checkPlan(t, plan)
			}
		}
	}
}

func TestCorpusInvalidDefinitionsAreRefused(t *testing.T) {
	want := map[string]Problem{
		"event-b5-orkes.json":                         {Path: "", Message: "not JSON"},
		"image_convert_resize_multipleformat.json":    {Path: "", Message: "not JSON"},
		"image_effects_pipeline.json":                 {Path: "", Message: "not JSON"},
		"index-b3-swift.json":                         {Path: "", Message: "not JSON"},
		"task-inputs-b30.json":                        {Path: "", Message: "not JSON"},
		"task-issue-netflix-1848-trailing-comma.json": {Path: "", Message: "not JSON"},
		"taskdef-isolationgroups-b3.json":             {Path: "responseTimeoutSeconds", Message: "responseTimeoutSeconds: 3600 must be less than timeoutSeconds: 1200"},
		"wf-MakerCheckerFlow2.json":                   {Path: "tasks[2].defaultCase[0].inputParameters.terminationStatus", Message: "must have an terminationStatus"},
		"wf-beginner-b9.json":                         {Path: "tasks[1].decisionCases", Message: "decisionCases should have atleast one task"},
		"wf-dynamic-task-b3.json":                     {Path: "tasks[1].inputParameters.taskToExecute", Message: "taskReferenceName: shipping_info for given task: shipping_task"},
		"wf-review_approval.json":                     {Path: "tasks[0].loopOver[3].inputParameters.switchCaseValue", Message: "taskReferenceName: user_action for given task: Review1Check"},
		"wf-sub-workflow-task-b7.json":                {Path: "tasks[1].joinOn[1]", Message: "upload_toS3_webp_ref"},
		"wf-wf1.json":                                 {Path: "schemaVersion", Message: "workflowDef schemaVersion: 2 is only supported"},
	}
	// Conductor takes these, and so does this package.
	accepted := map[string]func(*Plan){
		// A JOIN that names nothing waits for every branch.
		"wf-issue-go-sdk-263-join-on-nothing.json": func(plan *Plan) {
			if on := plan.Nodes[plan.ByRef["join1"]].JoinOn; len(on) != 1 || on[0] != plan.ByRef["w1"] {
				t.Errorf("got joinOn %v, want the end of the branch", on)
			}
		},
	}
	for name, src := range corpus.Files(t, "invalid") {
		var problems []Problem
		if strings.HasPrefix(name, "taskdef") {
			var parsed *TaskType
			if parsed, problems = ParseTaskType(src); parsed != nil {
				problems = parsed.DefaultConflicts
			}
		} else {
			var plan *Plan
			if plan, problems = Compile(src); accepted[name] != nil {
				if len(problems) > 0 {
					t.Errorf("%s: got problems %v, want none", name, problems)
				} else {
					accepted[name](plan)
				}
				continue
			}
		}
		w, ok := want[name]
		if !ok {
			t.Errorf("%s: no reason is known why it is refused", name)
			continue
		}
		if !mentions(problems, w) {
			t.Errorf("%s: got %v, want one at %q with %q", name, problems, w.Path, w.Message)
		}
	}
}

func TestCorpusShapes(t *testing.T) {
	want := map[string]Shape{
		"wf":       ShapeWorkflow,
		"wfs":      ShapeWorkflows,
		"taskdef":  ShapeTaskType,
		"taskdefs": ShapeTaskTypes,
		"start":    ShapeStart,
		"event":    ShapeEventHandler,
		"events":   ShapeEventHandler,
		"schedule": ShapeSchedule,
	}
	for name, source := range corpus.Files(t, "definitions") {
		prefix, _, _ := strings.Cut(name, "-")
		if got := Sniff(source); got != want[prefix] {
			t.Errorf("%s: got %v, want %v", name, got, want[prefix])
		}
	}
}

func TestCorpusDefinitionsHaveNoTypoWarnings(t *testing.T) {
	for name, source := range corpus.Files(t, "definitions") {
		for _, src := range Split(source) {
			if Sniff(src) != ShapeWorkflow {
				continue
			}
			for _, p := range Slips(src, none) {
				t.Errorf("%s: %s: %s", name, p.Path, p.Message)
			}
		}
	}
}
