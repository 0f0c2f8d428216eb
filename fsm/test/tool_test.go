package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func declaredTool(description string) *command.ToolDeclaration {
	return &command.ToolDeclaration{Enabled: true, Description: description, InputSchema: `{"type":"object"}`, OutputSchema: `{"type":"integer"}`}
}

var someToolCall = command.ToolCall{Token: "t", Caller: "c", Arguments: "a"}

func registerToolF() *command.RegisterFunction {
	return &command.RegisterFunction{Name: "f", Version: 1, Tool: declaredTool("d"), Requests: []command.RequestDeclaration{{Name: "r", Tool: &command.ToolDeclaration{}}}}
}

// livedTools returns a State with a tool declaration, a tool call and a reservation of units.
func livedTools(t *testing.T) *state.State {
	w := policyRig{newTwin(t)}
	w.a.Version, w.b.Version = command.Version17, command.Version17
	w.must(registerToolF())
	w.policy(`"taskTypes":["f.v1"],` + costRate(100, 60, 10))
	w.must(&command.StartExecution{Name: "f", Tool: &someToolCall})
	w.mustPoll("f.v1")
	return w.a
}

func toolWorkflow(name, members string) *command.PutDefinition {
	return &command.PutDefinition{Overwrite: true, Source: fmt.Appendf(nil, `{"name":%q,%s,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`, name, members)}
}

func editedFunction(version int32, members string) *command.PutDefinition {
	return &command.PutDefinition{Overwrite: true, Source: append([]byte("{"+members+","), def.FunctionDefinition("f", version)[1:]...)}
}

func (w *twin) wantTools(want ...string) {
	w.t.Helper()
	var got []string
	for t := range view.Snapshot(w.a).Tools("") {
		got = append(got, t.Name+" "+t.Description)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("got the tools %q, want %q", got, want)
	}
}

func TestToolsFollowTheHighestVersion(t *testing.T) {
	w := newTwin(t)
	deploy := func(version int32, d *command.ToolDeclaration) {
		w.must(&command.RegisterFunction{Name: "f", Version: version, Tool: d, Requests: []command.RequestDeclaration{{Name: "add", Tool: d}}})
	}
	deploy(1, declaredTool("one"))
	deploy(2, nil)
	w.wantTools("f one", "f_add one")
	deploy(2, declaredTool("two"))
	deploy(1, declaredTool("one"))
	w.wantTools("f two", "f_add two")
	w.must(&command.RegisterFunction{Name: "f", Version: 2, Tool: &command.ToolDeclaration{}})
	w.wantTools()
	w.must(&command.DeleteDefinition{Name: "f", Version: 2})
	w.wantTools("f one")
	w.must(toolWorkflow("f", `"version":1`))
	w.wantTools()
}

func TestEditOfAToolSurvivesDeploymentsAndRollbacks(t *testing.T) {
	w := newTwin(t)
	deploy := func(version int32) {
		w.must(&command.RegisterFunction{Name: "f", Version: version, Tool: declaredTool("code")})
	}
	deploy(1)
	w.must(editedFunction(1, `"description":"edited"`))
	deploy(1)
	deploy(2)
	w.wantTools("f edited")
	if tool, _ := view.Snapshot(w.a).Tool("f"); tool.Output == nil {
		t.Error("got no output schema, want the declared one")
	}
	w.must(editedFunction(2, `"pawl":{"tool":false}`))
	w.must(&command.DeleteDefinition{Name: "f", Version: 2})
	w.wantTools()
	deploy(3)
	w.must(editedFunction(3, `"maskedFields":["card"]`))
	w.wantTools()
	w.must(editedFunction(3, `"pawl":null`))
	w.wantTools("f code")
	if tool, _ := view.Snapshot(w.a).Tool("f"); tool.Output != nil {
		t.Errorf("got the output schema %s, want none for a function with masked fields", tool.Output.Data)
	}
}

func TestInvalidToolsAreRejected(t *testing.T) {
	w := newTwin(t)
	const isTool = `"pawl":{"tool":true}`
	w.must(toolWorkflow("a_b", isTool))
	function := func(name, entity, schema string) command.Body {
		return &command.RegisterFunction{Name: name, Entity: entity, Version: 1, Tool: &command.ToolDeclaration{Enabled: true, InputSchema: schema}}
	}
	for b, want := range map[command.Body]string{
		function("a.b", "", ""):                                                   `"a_b" also has the tool name`,
		function("pawl.result", "", ""):                                           "must not be pawl_result",
		function("a b", "", ""):                                                   "1 to 64 letters",
		function(strings.Repeat("x", 65), "", ""):                                 "1 to 64 letters",
		function("f", "", `{"type":"string"}`):                                    `"type": "object"`,
		function("f", "", `{"type":"object","$ref":"gone"}`):                      "no JSON Schema gone",
		function("f", "", `{"type":"object","properties":{"idempotencyKey":{}}}`): "idempotencyKey is reserved",
		function("E.m", "E", `{"type":"object","properties":{"entityKey":{}}}`):   "entityKey is reserved",
		toolWorkflow("w", `"pawl":{"tools":true}`):                                "unknown field",
		toolWorkflow("w", isTool+`,"inputSchema":{"name":"gone"}`):                "must be registered",
	} {
		if rej := w.do(b).Rejection; rej == nil || !strings.Contains(fmt.Sprint(rej.Problems), want) {
			t.Errorf("%+v: got %v, want %q", b, rej, want)
		}
	}
	if n := w.a.Definitions.Len(); n != 1 {
		t.Errorf("got %d definitions, want 1", n)
	}
}

// A rollback can give two tools the same name. Neither of them may then be callable.
func TestRandomToolNamesAreNeverAmbiguous(t *testing.T) {
	w, r := newTwin(t), rand.New(rand.NewPCG(seed.Of(t), 0))
	names := []string{"a", "a.b", "a_b", "a.b_c", "a_b.c", "a_b_c", "a._b", "a-b"}
	for range 300 {
		name, version, enabled := names[r.IntN(len(names))], int32(1+r.IntN(3)), r.IntN(2) == 0
		w.do([]command.Body{&command.RegisterFunction{Name: name, Version: version, Tool: &command.ToolDeclaration{Enabled: enabled}}, &command.DeleteDefinition{Name: name, Version: version},
			toolWorkflow(name, fmt.Sprintf(`"version":%d,"pawl":{"tool":%t}`, version, enabled))}[r.IntN(3)])
		v, listed := view.Snapshot(w.a), map[string]int{}
		for tool := range v.Tools("") {
			listed[tool.Name]++
		}
		for _, name := range names {
			if tool, found := v.Tool(name); found != (listed[name] > 0) || (tool.Problem != "") != (listed[name] > 1) {
				t.Fatalf("the lookup of %s returns %t and the problem %q, but %d tools have that name", name, found, tool.Problem, listed[name])
			}
		}
	}
}

func TestToolCallIsCanceledOnlyOnce(t *testing.T) {
	f := newFunctionRun(t)
	f.wantRefused(command.NotFound, &command.CancelExecution{Exec: f.id, Tool: "f"})
	f.id = f.must(&command.StartExecution{Name: "f", Tool: &someToolCall}).Exec
	f.resume()
	f.advance(command.AdvanceFunction{Protocol: 2, Then: command.ThenContinue})
	f.resume()
	f.advance(command.AdvanceFunction{Protocol: 2})
	f.wantRefused(command.NotFound, &command.CancelExecution{Exec: f.id, Tool: "other"})
	for _, want := range []bool{false, true} {
		if got := f.must(&command.CancelExecution{Exec: f.id, Tool: "f"}).Repeated; got != want {
			t.Errorf("got Repeated %t, want %t", got, want)
		}
	}
}

func TestToolsAndCostsNeedTheirStateVersion(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version16, command.Version16
	for _, b := range []command.Body{registerToolF(), &command.StartExecution{Name: "f", Tool: &someToolCall}, &command.CancelExecution{Exec: state.NewExecID(1, 0, 0), Tool: "f"}} {
		w.wantRefused(command.Conflict, b)
	}
	w.must(toolWorkflow("a b", `"pawl":{"tool":true,"other":1}`))
	w.wantTools()
	policy := &command.PutPolicy{Source: []byte(`{"policy":"p",` + keyedA + costRate(1, 1, 1) + "}")}
	if rej := w.do(policy).Rejection; rej == nil || rej.Problems[0].Message != `unknown field "cost", allowed are limit, seconds` {
		t.Errorf("got %v, want the rejection of an unknown field", rej)
	}
	for _, b := range []command.Body{policy, toolWorkflow("w", `"pawl":{"tool":true}`)} {
		if got := command.RequiredFeature(b).Since; got != command.Version17 {
			t.Errorf("%T needs version %d, want 17", b, got)
		}
	}
}
