package def

import "testing"

func TestParseEventHandler(t *testing.T) {
	h, problems := ParseEventHandler([]byte(`{"name":"h","event":"conductor:w:r","condition":"$.a > 1","evaluatorType":"javascript","active":"true",
		"actions":[{"action":"start_workflow","expandInlineJSON":true,"start_workflow":{"name":"w","version":"2","input":{"k":"${body.id}"},
			"idempotencyStrategy":"RETURN_EXISTING"}},
		{"action":"complete_task","complete_task":{"workflowId":"${id}","taskRefName":"t","output":{"a":1}}},
		{"action":"fail_task","fail_task":{"taskId":"${id}","reasonForIncompletion":"no"}},
		{"action":"terminate_workflow","terminate_workflow":{"workflowId":"${id}","terminationReason":"why"}},
		{"action":"update_workflow_variables","update_workflow_variables":{"workflowId":"${id}","variables":{},"appendArray":true}},
		{"action":"start_agent","start_agent":{"name":"a","prompt":"p"}}]}`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	if h.Name != "h" || h.Event != "conductor:w:r" || h.Condition != "$.a > 1" || !h.Active || len(h.Actions) != 6 {
		t.Errorf("got %+v", h)
	}
	if a := h.Actions[0]; a.Kind != "start_workflow" || !a.ExpandJSON || len(a.Body) == 0 {
		t.Errorf("got action %+v", a)
	}
}

func TestParseEventHandlerRefuses(t *testing.T) {
	for src, want := range map[string]Problem{
		`{"event":"e","actions":[]}`:                                       {Path: "name", Message: "Missing event handler name"},
		`{"name":"h","actions":[]}`:                                        {Path: "event", Message: "Missing event location"},
		`{"name":"h","event":"e"}`:                                         {Path: "actions", Message: "No actions specified. Please specify at-least one action"},
		`{"name":"h","event":"e","actions":{}}`:                            {Path: "actions", Message: "allowed is a list"},
		`{"name":"h","event":"e","actions":[{"action":"dance"}]}`:          {Path: "actions[0].action", Message: `found "dance", allowed are start_workflow`},
		`{"name":"h","event":"e","actions":[{"action":"start_workflow"}]}`: {Path: "actions[0].start_workflow", Message: "is required for action start_workflow"},
		`{"name":"h","event":"e","actions":[{"action":"start_workflow","start_workflow":{"version":1}}]}`:                     {Path: "actions[0].start_workflow.name", Message: "is required"},
		`{"name":"h","event":"e","actions":[{"action":"start_workflow","start_workflow":{"name":"w","input":[]}}]}`:           {Path: "actions[0].start_workflow.input", Message: "allowed is an object"},
		`{"name":"h","event":"e","actions":[{"action":"start_workflow","start_workflow":{"name":"w","input":{"k":"${[}"}}}]}`: {Path: "actions[0].start_workflow.input.k", Message: "${[} is not valid"},
		`{"name":"h","event":"e","actions":[{"action":"complete_task","complete_task":{"workflowId":"x"}}]}`:                  {Path: "actions[0].complete_task", Message: "names no task"},
		`{"name":"h","event":"e","actions":[{"action":"terminate_workflow","terminate_workflow":{"workflowId":""}}]}`:         {Path: "actions[0].terminate_workflow.workflowId", Message: "is required"},
		`{"name":"h","event":"e","evaluatorType":"perl","actions":[{"action":"start_agent","start_agent":{"name":"a"}}]}`:     {Path: "evaluatorType", Message: `found "perl", allowed are javascript`},
		`{"name":"h","event":"e","activ":true,"actions":[]}`:                                                                  {Path: "activ", Message: `the nearest known one is "active"`},
		`[]`:  {Path: "", Message: "found a list, allowed is an object"},
		`{"n`: {Path: "", Message: "not JSON"},
	} {
		h, problems := ParseEventHandler([]byte(src))
		if h != nil || !mentions(problems, want) {
			t.Errorf("%s: got %v, want %v", src, problems, want)
		}
	}
}

func TestParseStart(t *testing.T) {
	s, problems := ParseStart([]byte(`{"name":"w","version":3,"correlationId":"c","input":{"a":1},"taskToDomain":{"*":"d"},"priority":7,
		"idempotencyKey":"k","idempotencyStrategy":"FAIL_ON_RUNNING","workflowDef":{"name":"x","tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}}`))
	if len(problems) > 0 || s.Name != "w" || s.Version != 3 || s.Plan == nil || s.Plan.Name != "x" {
		t.Errorf("got %+v, %v", s, problems)
	}
	for src, want := range map[string]Problem{
		`{"input":{}}`:                                {Path: "name", Message: "is required"},
		`{"name":"w","version":-1}`:                   {Path: "version", Message: "found -1, allowed are 1 and above"},
		`{"name":"w","priority":100}`:                 {Path: "priority", Message: "found 100, allowed are 0 to 99"},
		`{"name":"w","input":[1]}`:                    {Path: "input", Message: "allowed is an object"},
		`{"name":"w","taskToDomain":{"a":[]}}`:        {Path: "taskToDomain.a", Message: "found a list, allowed is a string"},
		`{"name":"w","idempotencyStrategy":"MAYBE"}`:  {Path: "idempotencyStrategy", Message: `found "MAYBE", allowed are FAIL`},
		`{"name":"w","workflowDef":{"name":"x"}}`:     {Path: "workflowDef.tasks", Message: "WorkflowTask list cannot be empty"},
		`{"name":"w","workflowDef":{"tasks":[{}]}}`:   {Path: "workflowDef.tasks[0].name", Message: "cannot be empty"},
		`{"name":"w","workflowDef":"${not.allowed}"}`: {Path: "workflowDef", Message: "allowed is an object"},
	} {
		if s, problems := ParseStart([]byte(src)); s != nil || !mentions(problems, want) {
			t.Errorf("%s: got %v, want %v", src, problems, want)
		}
	}
}
