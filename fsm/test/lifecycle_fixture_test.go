package fsm_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// lifecycleFixture is an execution that uses a feature. It runs the steps first, middle and last. The step middle
// decides whether it keeps running, fails or completes.
type lifecycleFixture struct {
	feature state.LifecycleFeature
	name    string // as the manual shows it
	// evidence must appear in the log of a failed run, which proves that the fixture uses its feature.
	evidence string

	function  bool
	members   map[string]string // additional members of the definition
	firstStep string            // additional members of the step first of a JSON workflow
	calls     []command.Call    // the calls of a function before the step first
	nested    bool              // middle runs in a child
	failing   command.Queue     // the tasks of this queue fail until the operation

	start   command.StartExecution // the defaults are the name "s" and fixtureInput
	command command.Body           // replaces start
	setUp   []command.Body
	started func(*lifecycleRig) // runs after each start
}

// fixtureInput is large enough to be spilled.
const fixtureInput = `{"entityKey":"x","password":"correct horse"}`

func lifecycleFixtures() []lifecycleFixture {
	const undo = `"pawl":{"compensation":{"name":"undo","inputParameters":{"paid":"${first.output}"}}},`
	signal := func(w *lifecycleRig) {
		w.submit(&command.Signal{Exec: w.id, Ref: "go", Output: []byte(`{"text":"a received signal"}`)})
		w.submit(&command.Signal{Exec: w.id, Ref: "unused", Key: "once", Output: []byte(`{"text":"an unread signal"}`)})
	}
	code := []string{"s.v1", "s.v2", "first", "middle", "last"}
	return []lifecycleFixture{
		{feature: apply.FeatSchemas, name: "schema", evidence: "schema check", members: map[string]string{"inputSchema": `{"name":"in"}`},
			setUp: []command.Body{&command.PutSchema{Source: []byte(`{"name":"in","version":1,"type":"JSON","data":{"required":["password"]}}`)}}},
		{feature: apply.FeatMasks, name: "masked fields", evidence: `"password":"***"`, members: map[string]string{"maskedFields": `["password"]`}},
		{feature: apply.FeatDefaults, name: "input defaults", evidence: `"currency":"EUR"`, members: map[string]string{"inputTemplate": `{"currency":"EUR"}`}},
		{feature: apply.FeatFunctions, name: "function", evidence: "lease s.v1", function: true},
		{feature: apply.FeatChildren, name: "nested sub-workflow", evidence: "execution outer FAILED", nested: true, command: &command.StartExecution{
			Definition: workflowSource("outer", 1, workerStep("child", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"s"},`))}},
		{feature: apply.FeatChildren, name: "nested child function", evidence: "execution caller FAILED", function: true, nested: true,
			setUp: []command.Body{&command.RegisterFunction{Name: "caller", Version: 1, Protocol: 2}}, command: &command.StartExecution{Name: "caller"}},
		{feature: apply.FeatCompensations, name: "JSON workflow with a compensation", evidence: "lease undo", firstStep: undo},
		{feature: apply.FeatCompensations, name: "function with a failing compensation", evidence: "lease undo", function: true,
			calls: []command.Call{undoOf("a long order number")}, failing: "undo"},
		{feature: apply.FeatEntities, name: "entity method", evidence: "lease E.m.v1", function: true, start: command.StartExecution{Name: "E.m"},
			setUp: []command.Body{registerMethodOfE("m"), setEntity("x", `{"balance":"one hundred"}`)}},
		{feature: apply.FeatRequests, name: "function with a key", evidence: "execution cart.add FAILED", function: true,
			start: command.StartExecution{Name: "cart", Key: "k"}, calls: []command.Call{callNamed(def.CallRequest, "add")},
			setUp: []command.Body{registerCart()}, started: func(w *lifecycleRig) { w.submit(addRequest(1)) }},
		{feature: apply.FeatSignals, name: "function with signals", evidence: "an unread signal", function: true, calls: []command.Call{signalWait("go")}, started: signal},
		{feature: apply.FeatKeys, name: "JSON workflow with a key", evidence: "order-1", start: command.StartExecution{Key: "order-1", Strategy: command.ReturnExisting}},
		{feature: apply.FeatLimits, name: "concurrency policy", evidence: "one-each",
			setUp: []command.Body{&command.PutPolicy{Source: []byte(`{"policy":"one-each","workflows":["s"],"key":"${workflow.input.entityKey}","concurrency":1}`)}}},
		{feature: apply.FeatDelays, name: "start delay", evidence: "delayed", start: command.StartExecution{Delay: 1}},
		{feature: apply.FeatFailureWorkflows, name: "JSON workflow with a failure workflow", evidence: "lease alert", members: map[string]string{"failureWorkflow": `"alert"`},
			setUp: []command.Body{&command.PutDefinition{Source: workflowSource("alert", 1, workerStep("alert", ""))}}},
		{feature: apply.FeatSchedules, name: "schedule", evidence: "nightly", command: &command.RunSchedule{Name: "nightly"},
			setUp: []command.Body{&command.PutSchedule{Source: []byte(`{"name":"nightly","cronExpression":"@daily","startWorkflowRequest":{"name":"s","input":` + fixtureInput + `}}`)}}},
		{feature: apply.FeatStreams, name: "stream", evidence: "a streamed chunk"},
		{feature: apply.FeatTracing, name: "tracing", evidence: "span ", setUp: []command.Body{&command.SetTracing{TracingSettings: sampleAll, Salt: 1}}},
		{feature: apply.FeatBuilds, name: "function on a build", evidence: "lease shop/1:middle", function: true, start: command.StartExecution{Version: 1},
			setUp:   []command.Body{buildWith("shop/1", code...), buildWith("shop/2", code...), &command.PromoteBuild{Build: "shop/1", Percent: 100}},
			started: func(w *lifecycleRig) { w.submit(&command.PromoteBuild{Build: "shop/2", Percent: 100}) }},
	}
}

func (f *lifecycleFixture) definitionName() string { return cmp.Or(f.start.Name, "s") }

func (f *lifecycleFixture) startCommand() command.Body {
	start := f.start
	start.Name, start.Input = f.definitionName(), []byte(fixtureInput)
	return cmp.Or(f.command, command.Body(&start))
}

func (f *lifecycleFixture) definition(version int32) command.Body {
	middle := workerStep("middle", "")
	if f.nested {
		middle = workerStep("middle", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"leaf"},`)
	}
	source := workflowSource("s", version, workerStep("first", f.firstStep)+","+middle+","+workerStep("last", ""))
	if f.feature == apply.FeatEntities {
		source = def.MethodDefinition("E", f.definitionName(), version)
	} else if f.function {
		source = def.FunctionDefinition(f.definitionName(), version)
	}
	for _, name := range slices.Sorted(maps.Keys(f.members)) {
		source = expr.SetKey(source, name, []byte(f.members[name]))
	}
	return &command.PutDefinition{Source: source, Overwrite: true}
}

// program returns the calls that a function makes in sequence. The function "caller" calls the fixture as its child.
func (f *lifecycleFixture) program(function string, input []byte) []command.Call {
	if function == "caller" {
		return []command.Call{{Kind: def.CallChild, Ref: "child", Name: f.definitionName(), Input: []byte(fixtureInput), Key: f.start.Key, Millis: f.start.Delay}}
	}
	step := func(name string) command.Call {
		return command.Call{Kind: def.CallStep, Ref: name, Name: name, Input: input}
	}
	middle := step("middle")
	if f.nested {
		middle.Kind, middle.Name = def.CallChild, "leaf"
	}
	return slices.Concat(f.calls, []command.Call{step("first"), middle, step("last")})
}

func workerStep(name, members string) string {
	return stepWith(name, members+`"inputParameters":{"order":"${workflow.input}","variables":"${workflow.variables}"}`)
}

func workflowSource(name string, version int32, steps string) []byte {
	return fmt.Appendf(nil, `{"name":%q,"version":%d,"schemaVersion":2,"tasks":[%s]}`, name, version, steps)
}
