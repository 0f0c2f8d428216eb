package def

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// cases is what a SWITCH needs besides.
const cases = `"decisionCases":{"x":[]}`

// refusal is a definition and a problem that it has.
type refusal struct {
	src  string
	want Problem
}

func mustRefuse(t *testing.T, list map[string]refusal) {
	t.Helper()
	for name, c := range list {
		t.Run(name, func(t *testing.T) {
			plan, problems := Compile([]byte(c.src))
			if plan != nil || !mentions(problems, c.want) {
				t.Errorf("got %v, want one at %q with %q", problems, c.want.Path, c.want.Message)
			}
		})
	}
}

// What Conductor does not know it ignores, and so do we, but for slips of the pen.
func TestForeignFieldsAreIgnored(t *testing.T) {
	mustCompile(t, `{"name":"w","x-owner":"me","link":"a","names":["w"],"tasks":[`+task("a", "NOOP", `"editor":{"x":1},"icon":"b","optionalNote":"c","types":[]`)+`]}`)
	if _, problems := ParseTaskType([]byte(`{"name":"t","retries":1,"labels":{"a":"b"}}`)); len(problems) > 0 {
		t.Errorf("a task type: got %v", problems)
	}
}

func TestCompileRefusesDefinitions(t *testing.T) {
	noop := task("n", "NOOP", "")
	mustRefuse(t, map[string]refusal{
		"no name":            {`{"schemaVersion":2,"tasks":[` + noop + `]}`, Problem{Path: "name", Message: "WorkflowDef name cannot be null or empty"}},
		"colon in name":      {`{"name":"a:b","tasks":[` + noop + `]}`, Problem{Path: "name", Message: "Invalid name 'a:b'"}},
		"no tasks":           {`{"name":"w"}`, Problem{Path: "tasks", Message: "WorkflowTask list cannot be empty"}},
		"empty tasks":        {`{"name":"w","tasks":[]}`, Problem{Path: "tasks", Message: "WorkflowTask list cannot be empty"}},
		"schema 1":           {`{"name":"w","schemaVersion":1,"tasks":[` + noop + `]}`, Problem{Path: "schemaVersion", Message: "workflowDef schemaVersion: 2 is only supported"}},
		"unknown policy":     {`{"name":"w","timeoutPolicy":"RETRY","tasks":[` + noop + `]}`, Problem{Path: "timeoutPolicy", Message: "allowed are TIME_OUT_WF and ALERT_ONLY"}},
		"unknown field":      {`{"name":"w","timeoutSecond":5,"tasks":[` + noop + `]}`, Problem{Path: "timeoutSecond", Message: `unknown field "timeoutSecond"; the nearest known one is "timeoutSeconds"`}},
		"unknown task field": {workflow(task("a", "NOOP", `"inputparameters":{}`)), Problem{Path: "tasks[0].inputparameters", Message: `nearest known one is "inputParameters"`}},
		"unknown deep field": {workflow(task("a", "NOOP", `"cacheConfig":{"ttlInSeconds":1}`)), Problem{Path: "tasks[0].cacheConfig.ttlInSeconds", Message: `nearest known one is "ttlInSecond"`}},
		"tasks no list":      {`{"name":"w","tasks":{}}`, Problem{Path: "tasks", Message: "found an object, allowed is a list"}},
		"task no object":     {workflow("5"), Problem{Path: "tasks[0]", Message: "found the number 5, allowed is an object"}},
		"name no text":       {`{"name":[],"tasks":[` + noop + `]}`, Problem{Path: "name", Message: "found a list, allowed is a string"}},
		"version no integer": {`{"name":"w","version":1.5,"tasks":[` + noop + `]}`, Problem{Path: "version", Message: "found the number 1.5, allowed is an integer"}},
		"version too large":  {`{"name":"w","version":2147483648,"tasks":[` + noop + `]}`, Problem{Path: "version", Message: "allowed is an integer of 32 bits"}},
		"flag no boolean":    {workflow(task("a", "NOOP", `"optional":"yes"`)), Problem{Path: "tasks[0].optional", Message: `found the string "yes", allowed is a boolean`}},
		"list of no texts":   {workflow(task("a", "JOIN", `"joinOn":[{}]`)), Problem{Path: "tasks[0].joinOn[0]", Message: "found an object, allowed is a string"}},
		"case no list":       {workflow(task("a", "SWITCH", `"evaluatorType":"value-param","expression":"k","decisionCases":{"a b":{}}`)), Problem{Path: "tasks[0].decisionCases['a b']", Message: "allowed is a list of tasks"}},
		"branch no list":     {workflow(task("f", "FORK_JOIN", `"forkTasks":[{}]`), task("j", "JOIN", "")), Problem{Path: "tasks[0].forkTasks[0]", Message: "allowed is a list of tasks"}},
		"duplicate": {workflow(noop, task("s", "SWITCH", `"evaluatorType":"value-param","expression":"k","decisionCases":{"yes":[`+task("o", "NOOP", "")+`,`+noop+`]}`)),
			Problem{Path: "tasks[1].decisionCases.yes[1].taskReferenceName", Message: "taskReferenceName: n should be unique across tasks for a given workflowDefinition: w"}},
		"dangling in a nest": {workflow(task("l", "DO_WHILE", `"loopCondition":"true","loopOver":[`+task("a", "SIMPLE", `"inputParameters":{"k":"${gone.output}"}`)+`]`)),
			Problem{Path: "tasks[0].loopOver[0].inputParameters.k", Message: "taskReferenceName: gone for given task: a"}},
		"dangling reference": {workflow(task("a", "SIMPLE", `"inputParameters":{"k":{"l":["${b.output.x}"]}}`)),
			Problem{Path: "tasks[0].inputParameters.k.l[0]", Message: "taskReferenceName: b for given task: a input value: ${b.output.x} of input parameter: k.l[0] is not defined in workflow definition."}},
		"no path":                {workflow(task("a", "SIMPLE", `"inputParameters":{"k":"${workflow.input x}"}`)), Problem{Path: "tasks[0].inputParameters.k", Message: "key: k input parameter value: ${workflow.input x} is not valid"}},
		"no path in a nest":      {workflow(task("l", "DO_WHILE", `"loopCondition":"true","loopOver":[`+task("a", "SIMPLE", `"inputParameters":{"k":"${a[}"}`)+`]`)), Problem{Path: "tasks[0].loopOver[0].inputParameters.k", Message: "${a[} is not valid"}},
		"no path in output":      {`{"name":"w","tasks":[` + noop + `],"outputParameters":{"k":"${n.[}"}}`, Problem{Path: "outputParameters.k", Message: "${n.[} is not valid"}},
		"task without name":      {workflow(`{"taskReferenceName":"a"}`), Problem{Path: "tasks[0].name", Message: "WorkflowTask name cannot be empty or null"}},
		"task without reference": {workflow(`{"name":"a","taskReferenceName":""}`), Problem{Path: "tasks[0].taskReferenceName", Message: "WorkflowTask taskReferenceName name cannot be empty or null"}},
		"negative delay":         {workflow(task("a", "SIMPLE", `"startDelay":-1`)), Problem{Path: "tasks[0].startDelay", Message: "must be greater than or equal to 0"}},
		"negative retries":       {workflow(task("a", "SIMPLE", `"retryCount":-1`)), Problem{Path: "tasks[0].retryCount", Message: "must be greater than or equal to 0"}},
		"join mode":              {workflow(task("a", "JOIN", `"joinMode":"x"`)), Problem{Path: "tasks[0].joinMode", Message: "allowed are SYNC and ASYNC"}},
		"inner type":             {workflow(task("a", "SIMPLE", `"taskDefinition":{"retryLogic":"x"}`)), Problem{Path: "tasks[0].taskDefinition.retryLogic", Message: "allowed are FIXED"}},
	})
}

func TestCompileRefusesWhatATypeDoesNotTake(t *testing.T) {
	noop := task("n", "NOOP", "")
	mustRefuse(t, map[string]refusal{
		"EVENT":                   {workflow(task("a", "EVENT", "")), Problem{Path: "tasks[0].sink", Message: "sink field is required for taskType: EVENT taskName: a"}},
		"DECISION value":          {workflow(task("a", "DECISION", cases)), Problem{Path: "tasks[0]", Message: "caseValueParam or caseExpression field is required for taskType: DECISION taskName: a"}},
		"DECISION cases":          {workflow(task("a", "DECISION", `"caseValueParam":"k"`)), Problem{Path: "tasks[0].decisionCases", Message: "decisionCases should have atleast one task for taskType: DECISION taskName: a"}},
		"SWITCH evaluator":        {workflow(task("a", "SWITCH", cases)), Problem{Path: "tasks[0].evaluatorType", Message: "evaluatorType field is required for taskType: SWITCH taskName: a"}},
		"SWITCH expression":       {workflow(task("a", "SWITCH", cases+`,"evaluatorType":"value-param"`)), Problem{Path: "tasks[0].expression", Message: "expression field is required for taskType: SWITCH taskName: a"}},
		"SWITCH cases":            {workflow(task("a", "SWITCH", `"decisionCases":{}`)), Problem{Path: "tasks[0].decisionCases", Message: "decisionCases should have atleast one task for taskType: SWITCH taskName: a"}},
		"SWITCH script":           {workflow(task("a", "SWITCH", cases+`,"evaluatorType":"javascript","expression":"($.a"`)), Problem{Path: "tasks[0].expression", Message: "Expression is not well formatted: missing the end of (, taskType: SWITCH taskName a"}},
		"DECISION script":         {workflow(task("a", "DECISION", cases+`,"caseExpression":"$.a >"`)), Problem{Path: "tasks[0].caseExpression", Message: "Expression is not well formatted: nothing follows >"}},
		"JOIN evaluator":          {workflow(task("a", "JOIN", `"evaluatorType":"value-param","expression":"k"`)), Problem{Path: "tasks[0].evaluatorType", Message: "allowed are javascript, graaljs and python"}},
		"name of the server":      {workflow(task("$script", "SIMPLE", "")), Problem{Path: "tasks[0].name", Message: "names that begin with $ are the server's own"}},
		"type of the server":      {workflow(task("a", "$jq", "")), Problem{Path: "tasks[0].name", Message: "names that begin with $ are the server's own"}},
		"DYNAMIC":                 {workflow(task("a", "DYNAMIC", "")), Problem{Path: "tasks[0].dynamicTaskNameParam", Message: "dynamicTaskNameParam field is required for taskType: DYNAMIC taskName: a"}},
		"dynamic fork tasks":      {workflow(task("a", "FORK_JOIN_DYNAMIC", "")), Problem{Path: "tasks[0].dynamicForkTasksParam", Message: "dynamicForkTasksParam field is required for taskType: FORK_JOIN_DYNAMIC taskName: a"}},
		"dynamic fork inputs":     {workflow(task("a", "FORK_JOIN_DYNAMIC", `"dynamicForkTasksParam":"p"`)), Problem{Path: "tasks[0].dynamicForkTasksInputParamName", Message: "dynamicForkTasksInputParamName field is required"}},
		"dynamic fork both":       {workflow(task("a", "FORK_JOIN_DYNAMIC", `"dynamicForkTasksParam":"p","dynamicForkJoinTasksParam":"q"`)), Problem{Path: "tasks[0]", Message: "dynamicForkJoinTasksParam or combination of"}},
		"FORK_JOIN":               {workflow(task("a", "FORK_JOIN", ""), task("j", "JOIN", "")), Problem{Path: "tasks[0].forkTasks", Message: "forkTasks should have atleast one task for taskType: FORK_JOIN taskName: a"}},
		"FORK_JOIN without JOIN":  {workflow(task("a", "FORK_JOIN", `"forkTasks":[[`+noop+`]]`), task("b", "NOOP", "")), Problem{Path: "tasks[0]", Message: "Fork task definition is not followed by a join task.  Check the blueprint"}},
		"FORK_JOIN at the end":    {workflow(task("a", "FORK_JOIN", `"forkTasks":[[`+noop+`]]`)), Problem{Path: "tasks[0]", Message: "Fork task definition is not followed by a join task.  Check the blueprint"}},
		"JOIN on nothing":         {workflow(task("a", "JOIN", `"joinOn":["b"]`)), Problem{Path: "tasks[0].joinOn[0]", Message: `joinOn of a names "b", which is no task of the definition`}},
		"JOIN on itself":          {workflow(task("a", "JOIN", `"joinOn":["a"]`)), Problem{Path: "tasks[0].joinOn[0]", Message: "names the JOIN itself"}},
		"TERMINATE optional":      {workflow(task("a", "TERMINATE", `"optional":true,"inputParameters":{"terminationStatus":"FAILED"}`)), Problem{Path: "tasks[0].optional", Message: "terminate task cannot be optional, taskName: a"}},
		"TERMINATE no status":     {workflow(task("a", "TERMINATE", "")), Problem{Path: "tasks[0].inputParameters.terminationStatus", Message: "terminate task must have an terminationStatus parameter"}},
		"TERMINATE other status":  {workflow(task("a", "TERMINATE", `"inputParameters":{"terminationStatus":"PAUSED"}`)), Problem{Path: "tasks[0].inputParameters.terminationStatus", Message: "must be set to COMPLETED, FAILED or TERMINATED"}},
		"EXCLUSIVE_JOIN on none":  {workflow(task("a", "EXCLUSIVE_JOIN", `"joinOn":["b"]`)), Problem{Path: "tasks[0].joinOn[0]", Message: `joinOn of a names "b", which is no task of the definition`}},
		"EXCLUSIVE_JOIN default":  {workflow(task("a", "EXCLUSIVE_JOIN", `"defaultExclusiveJoinTask":["a"]`)), Problem{Path: "tasks[0].defaultExclusiveJoinTask[0]", Message: "names the JOIN itself"}},
		"DO_WHILE condition":      {workflow(task("a", "DO_WHILE", `"loopOver":[`+noop+`]`)), Problem{Path: "tasks[0].loopCondition", Message: "loopCondition field is required for taskType: DO_WHILE taskName: a"}},
		"DO_WHILE blank":          {workflow(task("a", "DO_WHILE", `"loopCondition":" ","loopOver":[`+noop+`]`)), Problem{Path: "tasks[0].loopCondition", Message: "loopCondition is blank and there are no items"}},
		"DO_WHILE body":           {workflow(task("a", "DO_WHILE", `"loopCondition":"true","loopOver":[]`)), Problem{Path: "tasks[0].loopOver", Message: "loopOver field is required for taskType: DO_WHILE taskName: a"}},
		"DO_WHILE script":         {workflow(task("a", "DO_WHILE", `"loopCondition":"$.a['b","loopOver":[`+noop+`]`)), Problem{Path: "tasks[0].loopCondition", Message: "Expression is not well formatted: string without end"}},
		"DO_WHILE evaluator":      {workflow(task("a", "DO_WHILE", `"loopCondition":"true","evaluatorType":"cobol","loopOver":[`+noop+`]`)), Problem{Path: "tasks[0].evaluatorType", Message: "allowed are value-param"}},
		"DO_WHILE keepLastN":      {workflow(task("a", "DO_WHILE", `"loopCondition":"true","inputParameters":{"keepLastN":"many"},"loopOver":[`+noop+`]`)), Problem{Path: "tasks[0].inputParameters.keepLastN", Message: "allowed is an integer of at least 1"}},
		"DO_WHILE items":          {workflow(task("a", "DO_WHILE", `"loopCondition":"","items":"${x[}","loopOver":[`+noop+`]`)), Problem{Path: "tasks[0].items", Message: "${x[} is not valid"}},
		"SUB_WORKFLOW":            {workflow(task("a", "SUB_WORKFLOW", "")), Problem{Path: "tasks[0].subWorkflowParam", Message: "subWorkflowParam field is required for taskType: SUB_WORKFLOW taskName: a"}},
		"SUB_WORKFLOW name":       {workflow(task("a", "SUB_WORKFLOW", `"subWorkflowParam":{}`)), Problem{Path: "tasks[0].subWorkflowParam.name", Message: "SubWorkflowParams name cannot be empty"}},
		"SUB_WORKFLOW version":    {workflow(task("a", "SUB_WORKFLOW", `"subWorkflowParam":{"name":"b","version":"new"}`)), Problem{Path: "tasks[0].subWorkflowParam.version", Message: "allowed is an integer or an expression"}},
		"SUB_WORKFLOW inline":     {workflow(task("a", "SUB_WORKFLOW", `"subWorkflowParam":{"workflowDefinition":{}}`)), Problem{Path: "tasks[0].subWorkflowParam.workflowDefinition.tasks", Message: "WorkflowTask list cannot be empty"}},
		"SUB_WORKFLOW dynamic":    {workflow(task("a", "SUB_WORKFLOW", `"subWorkflowParam":{"workflowDefinition":"${workflow.[}"}`)), Problem{Path: "tasks[0].subWorkflowParam.workflowDefinition", Message: "is not valid"}},
		"SUB_WORKFLOW text":       {workflow(task("a", "SUB_WORKFLOW", `"subWorkflowParam":{"workflowDefinition":"d"}`)), Problem{Path: "tasks[0].subWorkflowParam.workflowDefinition", Message: "allowed is an object or one ${…}"}},
		"SUB_WORKFLOW idempotent": {workflow(task("a", "SUB_WORKFLOW", `"subWorkflowParam":{"name":"b","idempotencyKey":"k","idempotencyStrategy":"MAYBE"}`)), Problem{Path: "tasks[0].subWorkflowParam.idempotencyStrategy", Message: "allowed are FAIL"}},
		"state change list":       {workflow(task("a", "NOOP", `"onStateChange":{"onStart":{"type":"x"}}`)), Problem{Path: "tasks[0].onStateChange.onStart", Message: "allowed is a list of events"}},
		"state change event":      {workflow(task("a", "NOOP", `"onStateChange":{"onStart":["x"]}`)), Problem{Path: "tasks[0].onStateChange.onStart[0]", Message: "an object"}},
		"state change type":       {workflow(task("a", "NOOP", `"onStateChange":{"onStart,onFailed":[{"payload":{}}]}`)), Problem{Path: "tasks[0].onStateChange.onStart,onFailed[0].type", Message: "must not be empty"}},
		"state change payload":    {workflow(task("a", "NOOP", `"onStateChange":{"onStart":[{"type":"x","payload":{"p":"${a.[}"}}]}`)), Problem{Path: "tasks[0].onStateChange.onStart[0].payload.p", Message: "is not valid"}},
		"state changes":           {workflow(task("a", "NOOP", `"onStateChange":{"onStart":[`+strings.Repeat(`{"type":"x"},`, 16)+`{"type":"x"}]}`)), Problem{Path: "tasks[0].onStateChange", Message: "has 17 events; at most 16 are allowed"}},
		"WAIT both":               {workflow(task("a", "WAIT", `"inputParameters":{"duration":"1s","until":"${workflow.input.u}"}`)), Problem{Path: "tasks[0].inputParameters", Message: "Both 'duration' and 'until' specified. Please provide only one input"}},
		"WAIT duration":           {workflow(task("a", "WAIT", `"inputParameters":{"duration":"PT1H"}`)), Problem{Path: "tasks[0].inputParameters.duration", Message: "Not valid duration: PT1H"}},
		"WAIT number":             {workflow(task("a", "WAIT", `"inputParameters":{"duration":30}`)), Problem{Path: "tasks[0].inputParameters.duration", Message: "Not valid duration: 30"}},
		"WAIT until":              {workflow(task("a", "WAIT", `"inputParameters":{"until":"tomorrow"}`)), Problem{Path: "tasks[0].inputParameters.until", Message: "Invalid/Unsupported Wait Until format.  Provided: tomorrow"}},
	})
}

func TestCompileAccepts(t *testing.T) {
	noop := task("n", "NOOP", "")
	for name, src := range map[string]string{
		"names":                  `{"name":"a b-c<>{}#.é","tasks":[` + noop + `]}`,
		"null fields":            `{"name":"w","version":null,"description":null,"variables":null,"tasks":[` + task("a", "NOOP", `"inputParameters":null,"joinOn":null,"taskDefinition":null`) + `]}`,
		"texts for other sorts":  `{"name":5,"version":"2","restartable":"true","timeoutSeconds":"60","tasks":[` + task("a", "SIMPLE", `"startDelay":"5","optional":0`) + `]}`,
		"whole float":            `{"name":"w","version":2.0,"tasks":[` + noop + `]}`,
		"commercial fields":      `{"name":"w","tags":[],"overwriteTags":true,"accessPolicy":{},"ownerApp":"x","rateLimitConfig":{"rateLimitKey":"k"},"inputSchema":{"name":"s","type":"JSON"},"maskedFields":["a"],"tasks":[` + noop + `]}`,
		"empty lists everywhere": workflow(task("a", "SIMPLE", `"decisionCases":{},"defaultCase":[],"forkTasks":[],"joinOn":[],"defaultExclusiveJoinTask":[],"loopOver":[]`)),
		"lists without effect":   workflow(task("a", "SIMPLE", `"loopOver":[`+task("b", "HTTP", "")+`]`)),
		"many expressions":       workflow(task("a", "SIMPLE", `"inputParameters":{"k":"${workflow.input.a} and ${a.output.b}","l":[{}, "", null, "${workflow.variables.x}"]}`)),
		"task id":                workflow(task("a", "SIMPLE", `"inputParameters":{"k":"${CPEWF_TASK_ID}","l":"${NETFLIX_ENV}"}`)),
		"reference into a nest":  workflow(task("l", "DO_WHILE", `"loopCondition":"$.l['iteration'] < 2","loopOver":[`+noop+`]`), task("a", "SIMPLE", `"inputParameters":{"k":"${n.output}"}`)),
		"one word in a nest":     workflow(task("l", "DO_WHILE", `"loopCondition":"true","loopOver":[`+task("a", "SIMPLE", `"inputParameters":{"k":"${gone}"}`)+`]`)),
		"dangling in the output": `{"name":"w","tasks":[` + noop + `],"outputParameters":{"k":"${gone.output}"}}`,
		"later reference":        workflow(task("a", "SIMPLE", `"inputParameters":{"k":"${n.output}"}`), noop),
		"lone JOIN":              workflow(task("j", "JOIN", `"joinOn":[]`)),
		"JOIN on earlier":        workflow(noop, task("j", "JOIN", `"joinOn":["n"]`)),
		"WAIT for ever":          workflow(task("a", "WAIT", `"inputParameters":{"duration":"","until":null}`)),
		"WAIT by expression":     workflow(task("a", "WAIT", `"inputParameters":{"duration":"${workflow.input.d}"}`)),
		"WAIT until":             workflow(task("a", "WAIT", `"inputParameters":{"until":"2027-01-31 10:00 GMT+04:00"}`)),
		"WAIT zone":              workflow(task("a", "WAIT", `"inputParameters":{"until":"2027-01-01 10:00 PST"}`)),
		"script":                 workflow(task("a", "SWITCH", cases+`,"evaluatorType":"javascript","expression":"new Date()"`)),
		"python":                 workflow(task("a", "SWITCH", cases+`,"evaluatorType":"python","expression":"($"`)),
		"unknown evaluator":      workflow(task("a", "SWITCH", cases+`,"evaluatorType":"cobol","expression":"1"`)),
		"DECISION":               workflow(task("a", "DECISION", cases+`,"caseExpression":"","caseValueParam":"k"`)),
		"loop script":            workflow(task("a", "DO_WHILE", `"loopCondition":"eval(1)","evaluatorType":"graaljs","loopOver":[`+noop+`]`)),
		"JOIN script":            workflow(task("j", "JOIN", `"joinOn":[],"evaluatorType":"js","expression":"(function(){return true;})()"`)),
		"JOIN evaluator only":    workflow(task("j", "JOIN", `"joinOn":[],"evaluatorType":"js"`)),
		"type null":              workflow(`{"name":"a","taskReferenceName":"a","type":null}`),
		"contradicting copy":     workflow(task("a", "SIMPLE", `"taskDefinition":{"timeoutSeconds":120,"responseTimeoutSeconds":3600}`)),
		"null lists":             workflow(task("s", "SWITCH", `"evaluatorType":"value-param","expression":"k","decisionCases":{"x":null}`)),
		"state change":           workflow(task("a", "SIMPLE", `"onStateChange":{"onStart":[{"type":"x","payload":{}}]}`)),
	} {
		t.Run(name, func(t *testing.T) { mustCompile(t, src) })
	}
}

func TestCompileReportsEveryProblemAtOnce(t *testing.T) {
	_, problems := Compile([]byte(`{"tasks":[{"name":"","Type":"x"},` + task("b", "EVENT", "") + `]}`))
	want := []string{"name", "tasks[0].Type", "tasks[0].name", "tasks[0].taskReferenceName", "tasks[1].sink"}
	var got []string
	for _, p := range problems {
		got = append(got, p.Path)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want problems at %v", problems, want)
	}
}

func TestCompileSaysWhereJSONEnds(t *testing.T) {
	_, problems := Compile([]byte("{\n  \"name\": \"w\",\n}"))
	if want := (Problem{Path: "", Message: "not JSON: line 3, column 1: "}); len(problems) != 1 || !strings.HasPrefix(problems[0].Message, want.Message) {
		t.Errorf("got %v, want %v", problems, want)
	}
}

func TestHostileDefinitions(t *testing.T) {
	nest := func(n int) string {
		var b strings.Builder
		for i := range n - 1 {
			fmt.Fprintf(&b, `{"name":"l","taskReferenceName":"l%d","type":"DO_WHILE","loopCondition":"true","loopOver":[`, i)
		}
		b.WriteString(task("inner", "NOOP", ""))
		b.WriteString(strings.Repeat("]}", n-1))
		return workflow(b.String())
	}
	mustCompile(t, nest(63))
	wide := make([]string, MaxNodes+1)
	for i := range wide {
		wide[i] = `{"name":"n","taskReferenceName":"` + fmt.Sprint(i) + `"}`
	}
	mustCompile(t, workflow(wide[:MaxNodes]...))
	for name, c := range map[string]struct {
		src  string
		want Problem
	}{
		"too deep":         {nest(64), Problem{Path: "", Message: "nested too deeply"}},
		"too large":        {`{"name":"` + strings.Repeat("x", MaxSource) + `"}`, Problem{Path: "", Message: "the definition has"}},
		"too many tasks":   {workflow(wide...), Problem{Path: "tasks[10000]", Message: "the definition has more than 10000 tasks"}},
		"unknown fields":   {`{` + strings.Repeat(`"`+strings.Repeat("x", 5)+`":1,"y":1,`, 40000) + `"tasks":[]}`, Problem{Path: "tasks", Message: "cannot be empty"}},
		"long unknown":     {`{"` + strings.Repeat("é", 100000) + `":1}`, Problem{Path: "tasks", Message: "cannot be empty"}},
		"many problems":    {workflow(strings.Repeat("0,", 200000) + "0"), Problem{Path: "tasks[0]", Message: "allowed is an object"}},
		"long value":       {`{"name":"w","tasks":"` + strings.Repeat("x", 500000) + `"}`, Problem{Path: "tasks", Message: "allowed is a list"}},
		"empty":            {"", Problem{Path: "", Message: "not JSON"}},
		"no object":        {"[]", Problem{Path: "", Message: "found a list, allowed is an object"}},
		"bad bytes":        {"{\"name\":\"\xff\"}", Problem{Path: "", Message: "not JSON"}},
		"null as document": {"null", Problem{Path: "", Message: "found null, allowed is an object"}},
	} {
		plan, problems := Compile([]byte(c.src))
		if plan != nil || !mentions(problems, c.want) {
			t.Errorf("%s: got %.300v, want %v", name, problems, c.want)
		}
		size := 0
		for _, p := range problems {
			size += len(p.Path) + len(p.Message)
		}
		if len(problems) > maxProblems || size > maxProblems*2000 {
			t.Errorf("%s: got %d problems of %d bytes", name, len(problems), size)
		}
	}
}

// mentions reports whether one of the problems is at the path wanted, if one
// is, and says what is wanted.
func mentions(problems []Problem, want Problem) bool {
	for _, p := range problems {
		if (want.Path == "" || p.Path == want.Path) && (strings.Contains(p.Message, want.Message) || strings.Contains(p.Legacy, want.Message)) {
			return true
		}
	}
	return false
}
