package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// lifecycleFixture is an execution that uses a feature. It runs the steps first, middle and last. The step middle
// decides whether it keeps running, fails or completes.
type lifecycleFixture struct {
	feature lifecycleFeature
	name    string // as the manual shows it
	// evidence must appear in the log of a failed run, which proves that the fixture uses its feature.
	evidence string

	function  bool
	members   map[string]string // additional members of the definition
	firstStep string            // additional members of the step first of a JSON workflow
	calls     []Call            // the calls of a function before the step first
	nested    bool              // middle runs in a child
	failing   Queue             // the tasks of this queue fail until the operation

	start   StartExecution // the defaults are the name "s" and fixtureInput
	command Body           // replaces start
	setUp   []Body
	started func(*lifecycleRig) // runs after each start
}

// fixtureInput is large enough to be spilled.
const fixtureInput = `{"entityKey":"x","password":"correct horse"}`

func lifecycleFixtures() []lifecycleFixture {
	const undo = `"pawl":{"compensation":{"name":"undo","inputParameters":{"paid":"${first.output}"}}},`
	signal := func(w *lifecycleRig) {
		w.submit(&Signal{Exec: w.id, Ref: "go", Output: []byte(`{"text":"a received signal"}`)})
		w.submit(&Signal{Exec: w.id, Ref: "unused", Key: "once", Output: []byte(`{"text":"an unread signal"}`)})
	}
	code := []string{"s.v1", "s.v2", "first", "middle", "last"}
	return []lifecycleFixture{
		{feature: featSchemas, name: "schema", evidence: "schema check", members: map[string]string{"inputSchema": `{"name":"in"}`},
			setUp: []Body{&PutSchema{Source: []byte(`{"name":"in","version":1,"type":"JSON","data":{"required":["password"]}}`)}}},
		{feature: featMasks, name: "masked fields", evidence: `"password":"***"`, members: map[string]string{"maskedFields": `["password"]`}},
		{feature: featDefaults, name: "input defaults", evidence: `"currency":"EUR"`, members: map[string]string{"inputTemplate": `{"currency":"EUR"}`}},
		{feature: featFunctions, name: "function", evidence: "lease s.v1", function: true},
		{feature: featChildren, name: "nested sub-workflow", evidence: "execution outer FAILED", nested: true, command: &StartExecution{
			Definition: workflowSource("outer", 1, workerStep("child", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"s"},`))}},
		{feature: featChildren, name: "nested child function", evidence: "execution caller FAILED", function: true, nested: true,
			setUp: []Body{&RegisterFunction{Name: "caller", Version: 1, Protocol: 2}}, command: &StartExecution{Name: "caller"}},
		{feature: featCompensations, name: "JSON workflow with a compensation", evidence: "lease undo", firstStep: undo},
		{feature: featCompensations, name: "function with a failing compensation", evidence: "lease undo", function: true,
			calls: []Call{undoOf("a long order number")}, failing: "undo"},
		{feature: featEntities, name: "entity method", evidence: "lease E.m.v1", function: true, start: StartExecution{Name: "E.m"},
			setUp: []Body{registerMethodOfE("m"), setEntity("x", `{"balance":"one hundred"}`)}},
		{feature: featRequests, name: "function with a key", evidence: "execution cart.add FAILED", function: true,
			start: StartExecution{Name: "cart", Key: "k"}, calls: []Call{callNamed(def.CallRequest, "add")},
			setUp: []Body{registerCart()}, started: func(w *lifecycleRig) { w.submit(addRequest(1)) }},
		{feature: featSignals, name: "function with signals", evidence: "an unread signal", function: true, calls: []Call{signalWait("go")}, started: signal},
		{feature: featKeys, name: "JSON workflow with a key", evidence: "order-1", start: StartExecution{Key: "order-1", Strategy: ReturnExisting}},
		{feature: featLimits, name: "concurrency policy", evidence: "one-each",
			setUp: []Body{&PutPolicy{Source: []byte(`{"policy":"one-each","workflows":["s"],"key":"${workflow.input.entityKey}","concurrency":1}`)}}},
		{feature: featDelays, name: "start delay", evidence: "delayed", start: StartExecution{Delay: 1}},
		{feature: featFailureWorkflows, name: "JSON workflow with a failure workflow", evidence: "lease alert", members: map[string]string{"failureWorkflow": `"alert"`},
			setUp: []Body{&PutDefinition{Source: workflowSource("alert", 1, workerStep("alert", ""))}}},
		{feature: featSchedules, name: "schedule", evidence: "nightly", command: &RunSchedule{Name: "nightly"},
			setUp: []Body{&PutSchedule{Source: []byte(`{"name":"nightly","cronExpression":"@daily","startWorkflowRequest":{"name":"s","input":` + fixtureInput + `}}`)}}},
		{feature: featStreams, name: "stream", evidence: "a streamed chunk"},
		{feature: featTracing, name: "tracing", evidence: "span ", setUp: []Body{&SetTracing{TracingSettings: sampleAll, Salt: 1}}},
		{feature: featBuilds, name: "function on a build", evidence: "lease shop/1:middle", function: true, start: StartExecution{Version: 1},
			setUp:   []Body{buildWith("shop/1", code...), buildWith("shop/2", code...), &PromoteBuild{Build: "shop/1", Percent: 100}},
			started: func(w *lifecycleRig) { w.submit(&PromoteBuild{Build: "shop/2", Percent: 100}) }},
	}
}

func (f *lifecycleFixture) definitionName() string { return cmp.Or(f.start.Name, "s") }

func (f *lifecycleFixture) startCommand() Body {
	start := f.start
	start.Name, start.Input = f.definitionName(), []byte(fixtureInput)
	return cmp.Or(f.command, Body(&start))
}

func (f *lifecycleFixture) definition(version int32) Body {
	middle := workerStep("middle", "")
	if f.nested {
		middle = workerStep("middle", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"leaf"},`)
	}
	source := workflowSource("s", version, workerStep("first", f.firstStep)+","+middle+","+workerStep("last", ""))
	if f.feature == featEntities {
		source = def.MethodDefinition("E", f.definitionName(), version)
	} else if f.function {
		source = def.FunctionDefinition(f.definitionName(), version)
	}
	for _, name := range slices.Sorted(maps.Keys(f.members)) {
		source = expr.SetKey(source, name, []byte(f.members[name]))
	}
	return &PutDefinition{Source: source, Overwrite: true}
}

// program returns the calls that a function makes in sequence. The function "caller" calls the fixture as its child.
func (f *lifecycleFixture) program(function string, input []byte) []Call {
	if function == "caller" {
		return []Call{{Kind: def.CallChild, Ref: "child", Name: f.definitionName(), Input: []byte(fixtureInput), Key: f.start.Key, Millis: f.start.Delay}}
	}
	step := func(name string) Call { return Call{Kind: def.CallStep, Ref: name, Name: name, Input: input} }
	middle := step("middle")
	if f.nested {
		middle.Kind, middle.Name = def.CallChild, "leaf"
	}
	return slices.Concat(f.calls, []Call{step("first"), middle, step("last")})
}

func workerStep(name, members string) string {
	return stepWith(name, members+`"inputParameters":{"order":"${workflow.input}","variables":"${workflow.variables}"}`)
}

func workflowSource(name string, version int32, steps string) []byte {
	return fmt.Appendf(nil, `{"name":%q,"version":%d,"schemaVersion":2,"tasks":[%s]}`, name, version, steps)
}
