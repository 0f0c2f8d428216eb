package def

import (
	"slices"
	"strings"
	"testing"
)

func withOptions(typ, options string) []byte {
	return []byte(`{"name":"w","tasks":[{"name":"a","taskReferenceName":"a","type":"` + typ + `","pawl":` + options + `}]}`)
}

func TestProblemsInOptionsAreListedAndNeverFailTheCompilation(t *testing.T) {
	for _, c := range []struct{ typ, options, path, message string }{
		{"WAIT", `7`, "", "allowed is an object"},
		{"WAIT", `{"keepSignal":true}`, ".keepSignal", `the nearest known one is "keepSignals"`},
		{"WAIT", `{"retry":1}`, ".retry", "allowed are keepSignals, compensation"},
		{"WAIT", `{"keepSignals":[]}`, ".keepSignals", "allowed is a boolean"},
		{"SIMPLE", `{"keepSignals":true}`, ".keepSignals", "WAIT or YIELD"},
		{"JOIN", `{"compensation":{"name":"u"}}`, ".compensation", "not allowed in a step of type JOIN"},
		{"SIMPLE", `{"compensation":"u"}`, ".compensation", "allowed is an object"},
		{"SIMPLE", `{"compensation":{}}`, ".compensation.name", "is required"},
		{"SIMPLE", `{"compensation":{"name":"$http"}}`, ".compensation.name", "reserved"},
		{"SIMPLE", `{"compensation":{"name":"u","optional":true}}`, ".compensation.optional", "unknown field"},
		{"SIMPLE", `{"compensation":{"name":"u","pawl":{}}}`, ".compensation.pawl", "unknown field"},
		{"SIMPLE", `{"compensation":{"name":"u","type":"WAIT"}}`, ".compensation.type", "allowed are SIMPLE"},
		{"SIMPLE", `{"compensation":{"name":"u","type":"$function"}}`, ".compensation.type", "allowed are SIMPLE"},
		{"SIMPLE", `{"compensation":{"name":"u","retryCount":-1}}`, ".compensation.retryCount", "greater than or equal to 0"},
		{"SIMPLE", `{"compensation":{"name":"u","taskDefinition":{"tries":1}}}`, ".compensation.taskDefinition.tries", "unknown field"},
		{"SIMPLE", `{"compensation":{"name":"u","type":"SUB_WORKFLOW"}}`, ".compensation.subWorkflowParam", "is required"},
		{"SIMPLE", `{"compensation":{"name":"u","inputParameters":{"x":"${b.output.id}"}}}`, ".compensation.inputParameters.x", `refers to step "b"`},
		{"SIMPLE", `{"compensation":{"type":"SUB_WORKFLOW","subWorkflowParam":{"workflowDefinition":` + string(withOptions("NOOP", `1`)) + `}}}`,
			".compensation.subWorkflowParam.workflowDefinition.tasks[0].pawl", "allowed is an object"},
	} {
		plan, problems := Compile(withOptions(c.typ, c.options))
		if plan == nil {
			t.Fatalf("%s does not compile: %v", c.options, problems)
		}
		got := plan.Options.Problems
		if len(got) != 1 || got[0].Path != "tasks[0].pawl"+c.path || !strings.Contains(got[0].Message, c.message) {
			t.Errorf("%s: got %v, want one problem at %q with %q", c.options, got, c.path, c.message)
		}
	}
}

func TestCompensationCompilesWithoutItsInput(t *testing.T) {
	for _, step := range []string{
		`"name":"u"`, `"name":"u","type":"$step"`, `"type":"HTTP"`, `"type":"EVENT","sink":"conductor:undo"`,
		`"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"u"}`, `"name":"u","taskDefinition":{"retryCount":9}`,
	} {
		plan, _ := Compile(withOptions("SIMPLE", `{"compensation":{`+step+`,"onlyIfCompleted":true,"inputParameters":{"uri":"${a.output.uri}"}}}`))
		c := plan.Nodes[0].Compensation
		if len(plan.Options.Problems)+len(plan.Options.Asks) > 0 || !plan.Compensates || !c.OnlyIfCompleted {
			t.Fatalf("%s: got the options %+v and the compensation %+v", step, plan.Options, c)
		}
		if own := CompensationPlan(c.Step); own == nil || own.Nodes[0].WholeInput || strings.Contains(string(c.Step), "uri") {
			t.Errorf("%s compiles to %+v", c.Step, own)
		}
	}
}

func TestUsesOptionsLooksOnlyAtSteps(t *testing.T) {
	inline := `{"name":"p","tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"workflowDefinition":` +
		string(withOptions("WAIT", `{"keepSignals":true}`)) + `}}]}`
	for source, want := range map[string]bool{
		inline: true, string(withOptions("WAIT", `{}`)): true, string(withOptions("WAIT", `null`)): false, `{"pawl"`: false,
		`{"name":"pawl","tasks":[{"name":"a","taskReferenceName":"a","inputParameters":{"pawl":1},"paul":1}]}`: false,
	} {
		if got := UsesOptions([]byte(source)); got != want {
			t.Errorf("%s: got %v, want %v", source, got, want)
		}
	}
}

func TestChangeInsideOptionsIsADifference(t *testing.T) {
	a := withOptions("WAIT", `{"keepSignals":true,"compensation":{"name":"u","inputParameters":{"createdBy":"x"}}}`)
	for options, want := range map[string][]string{
		`{"compensation":{"inputParameters":{"createdBy":"x"},"name":"u"},"keepSignals":true}`: nil,
		`{"keepSignals":true,"compensation":{"name":"u","inputParameters":{"createdBy":"y"}}}`: {"tasks[0].pawl.compensation.inputParameters.createdBy"},
		`{"compensation":{"name":"v","inputParameters":{"createdBy":"x"}}}`:                    {"tasks[0].pawl.compensation.name", "tasks[0].pawl.keepSignals"},
		`null`: {"tasks[0].pawl"},
	} {
		if got := ShapeWorkflow.Differences(a, withOptions("WAIT", options)); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}
}

func TestMisspelledExpressionInACompensationIsFound(t *testing.T) {
	source := withOptions("SIMPLE", `{"compensation":{"name":"u","inputParameters":{"id":"${a.ouput.id}"}}}`)
	got := Slips(source, func(string) bool { return true })
	if len(got) != 1 || got[0].Path != "tasks[0].pawl.compensation.inputParameters.id" {
		t.Errorf("got %v, want the problem of the input", got)
	}
}
