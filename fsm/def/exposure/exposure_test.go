package exposure

import (
	"strings"
	"testing"
)

// expand returns a definition with one step, in which SECRET and DATA stand for expressions.
func expand(step string) []byte {
	return []byte(`{"name":"w","tasks":[` + strings.NewReplacer("SECRET", "${workflow.secrets.KEY}", "DATA", "${workflow.input.x}").Replace(step) + `]}`)
}

const leakingStep = `{"type":"HTTP","inputParameters":{"uri":"DATA","headers":{"Authorization":"Bearer SECRET"}}}`

// stepPaths maps a step to the path of its warning, which is empty for a safe step.
var stepPaths = map[string]string{
	leakingStep: "inputParameters.uri",
	`{"pawl":{"compensation":` + leakingStep + `}}`:                                                                     "pawl.compensation.inputParameters.uri",
	`{"type":"HTTP_POLL","inputParameters":{"http_request":{"uri":"https://DATA/a","body":"SECRET"}}}`:                  "inputParameters.http_request.uri",
	`{"type":"HTTP","inputParameters":{"uri":"${workflow.env.BASE}DATA","body":"SECRET"}}`:                              "inputParameters.uri",
	`{"type":"HTTP","inputParameters":{"uri":"https://${a.output['x/y']}/?key=SECRET"}}`:                                "inputParameters.uri",
	`{"type":"CALL_MCP_TOOL","inputParameters":{"mcpServer":"DATA","key":"SECRET"}}`:                                    "inputParameters.mcpServer",
	`{"type":"KAFKA_PUBLISH","inputParameters":{"kafka_request":{"bootStrapServers":"DATA","value":"SECRET"}}}`:         "inputParameters.kafka_request.bootStrapServers",
	`{"type":"DYNAMIC","dynamicTaskNameParam":"how","inputParameters":{"how":"DATA","key":"SECRET"}}`:                   "inputParameters.how",
	`{"type":"FORK_JOIN_DYNAMIC","dynamicForkTasksParam":"l","inputParameters":{"l":"DATA","in":{"a":{"k":"SECRET"}}}}`: "inputParameters.l",
	`{"type":"SUB_WORKFLOW","subWorkflowParam":{"workflowDefinition":"DATA"},"inputParameters":{"key":"SECRET"}}`:       "subWorkflowParam.workflowDefinition",
	`{"type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"DATA","input":{"key":"SECRET"}}}}`:            "inputParameters.startWorkflow.name",

	`{"type":"FORK_JOIN","forkTasks":[[],[{"type":"DO_WHILE","loopOver":[` + leakingStep + `]}]]}`:      "forkTasks[1][0].loopOver[0].inputParameters.uri",
	`{"type":"SWITCH","decisionCases":{"a":[` + leakingStep + `]}}`:                                     "decisionCases.a[0].inputParameters.uri",
	`{"type":"SUB_WORKFLOW","subWorkflowParam":{"workflowDefinition":{"tasks":[` + leakingStep + `]}}}`: "subWorkflowParam.workflowDefinition.tasks[0].inputParameters.uri",

	`{"type":"HTTP","inputParameters":{"uri":"https://192.0.2.1/orders/DATA?a=DATA","body":"SECRET"}}`: "",
	`{"type":"HTTP","inputParameters":{"uri":"${workflow.env.BASE}/DATA","body":"SECRET"}}`:            "",
	`{"type":"HTTP","inputParameters":{"uri":"SECRET","body":"DATA"}}`:                                 "",
	`{"type":"HTTP","inputParameters":{"uri":"DATA","body":"no secrets"}}`:                             "",
	`{"type":"HTTP","inputParameters":{"uri":"DATA","body":"$SECRET"}}`:                                "",
	`{"type":"SIMPLE","inputParameters":{"uri":"DATA","key":"SECRET"}}`:                                "",
	`{"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child"},"inputParameters":{"k":"SECRET"}}`:     "",
}

func TestStepThatLetsDataRedirectASecretIsReported(t *testing.T) {
	for step, want := range stepPaths {
		got := ""
		for _, p := range Warnings(expand(step)) {
			got += strings.TrimPrefix(p.Path, "tasks[0].")
		}
		if got != want {
			t.Errorf("%s: got a warning at %q, want %q", step, got, want)
		}
	}
}

func TestNumberOfWarningsIsLimited(t *testing.T) {
	if got := Warnings(expand(strings.Repeat(leakingStep+",", 2*maxWarnings) + leakingStep)); len(got) != maxWarnings {
		t.Errorf("got %d warnings, want %d", len(got), maxWarnings)
	}
}

func FuzzWarnings(f *testing.F) {
	for step := range stepPaths {
		f.Add(expand(step))
	}
	f.Add([]byte(`{"tasks":["secrets",{"forkTasks":[1],"decisionCases":[],"inputParameters":"${workflow.secrets.A}"}]}`))
	f.Fuzz(func(t *testing.T, source []byte) {
		if got := Warnings(source); len(got) > maxWarnings {
			t.Errorf("got %d warnings, want at most %d", len(got), maxWarnings)
		}
	})
}
