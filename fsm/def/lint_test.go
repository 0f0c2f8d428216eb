package def

import (
	"strings"
	"testing"
)

func TestMisspelledExpressionsAreReported(t *testing.T) {
	step := func(expression string) string {
		return `{"name":"w","tasks":[{"name":"a","taskReferenceName":"a"},{"name":"b","taskReferenceName":"b","inputParameters":{"k":"` + expression + `"}}]}`
	}
	for source, want := range map[string]Problem{
		step("${workflow.inputs.x}"): {Path: "tasks[1].inputParameters.k", Message: `did you mean "input"?`},
		step("n: ${a.outputs.y}"):    {Path: "tasks[1].inputParameters.k", Message: `did you mean "output"?`},
		`{"name":"w","tasks":[{"name":"a","taskReferenceName":"a"}],"outputParameters":{"k":"${a.Output}"}}`: {Path: "outputParameters.k", Message: `did you mean "output"?`},
		`{"name":"p","tasks":[{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"workflowDefinition":` + step("${workflow.variable.x}") + `}}]}`: {
			Path: "tasks[0].subWorkflowParam.workflowDefinition.tasks[1].inputParameters.k", Message: `did you mean "variables"?`},
	} {
		if got := Slips([]byte(source), func(string) bool { return false }); len(got) != 1 || !mentions(got, want) {
			t.Errorf("%s: got %v, want %v", source, got, want)
		}
	}
	if got := Idle([]byte(step("${a.total}"))); len(got) != 1 || !strings.Contains(got[0].Message, `"output.total"`) {
		t.Errorf("got %v, want a warning that suggests output.total", got)
	}
	valid := []byte(step("${workflow.secrets.K} ${workflow.env.E} ${a.output.inputs} ${a['status']} ${a.*}"))
	if got := append(Slips(valid, func(string) bool { return false }), Idle(valid)...); len(got) > 0 {
		t.Errorf("got %v, want no problem", got)
	}
}

func TestProblemsHaveAPlainAndALegacyWording(t *testing.T) {
	_, got := Compile([]byte(`{"name":"w","tasks":[{"name":"a"}]}`))
	want := Problem{Path: "tasks[0].taskReferenceName", Message: "is required", Legacy: "WorkflowTask taskReferenceName name cannot be empty or null"}
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
