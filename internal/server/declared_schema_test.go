package server

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const centsSchema = `{"type":"object","properties":{"cents":{"type":"integer"}},"required":["cents"],"additionalProperties":false}`

// declaredMethod registers and starts the forward-only method Account.pay on a real node.
type declaredMethod struct {
	t   *testing.T
	url string
}

func (m declaredMethod) register(schema string) *apiv1.RegisterFunctionResponse {
	m.t.Helper()
	res, err := apistub.NewFunctionServiceClient(http.DefaultClient, m.url).Register(m.t.Context(), &apiv1.RegisterFunctionRequest{
		Name: "Account.pay", Entity: "Account", Version: 1, Protocol: 2, Tool: &apiv1.ToolDeclaration{}, Strict: true, ForwardOnly: true,
		Settings: &apiv1.FunctionSettings{InputSchema: schema, TimeLimitSeconds: 3600},
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return res
}

// start expects an error that contains problem, or success if problem is empty.
func (m declaredMethod) start(key, members, problem string) {
	m.t.Helper()
	req := &apiv1.StartExecutionRequest{Name: "Account.pay", Input: `{"entityKey":"a",` + members + `}`}
	if key != "" {
		req.Key, req.Strategy = key, apiv1.StartExecutionRequest_RETURN_EXISTING
	}
	_, err := apistub.NewExecutionServiceClient(http.DefaultClient, m.url).Start(m.t.Context(), req)
	if (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
		m.t.Errorf("%s: got %v, want the problem %q", members, err, problem)
	}
}

func TestDeclaredSchemaChecksTheStartsOfClients(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	node := startNode(t, ctx, nil).node
	defer http.DefaultClient.CloseIdleConnections()
	if err := await(ctx, func() bool { return node.parts.Replica.View().Version() == fsm.Newest }); err != nil {
		t.Fatal(err)
	}
	m := declaredMethod{t, "http://" + node.Addr()}
	m.register(centsSchema)
	m.start("", `"cents":"ten"`, "cents is string")
	m.start("", `"cents":1,"cnets":1`, "cnets")
	m.start("", `"cents":1,"pawl.types":{},"_scheduledTime":1,"conductor.event.name":"e"`, "")
	m.start("k", `"cents":1`, "")

	definitions := apistub.NewDefinitionServiceClient(http.DefaultClient, m.url)
	got, err := definitions.Get(ctx, &apiv1.GetDefinitionRequest{Name: "Account.pay"})
	if err != nil || !strings.Contains(got.Definition.Source, `"data":`+centsSchema) {
		t.Fatalf("got %v and %v, want a source with the schema", got, err)
	}
	if _, err := definitions.Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: strings.Replace(got.Definition.Source, "3600", "7200", 1), Overwrite: true}); err != nil {
		t.Fatal(err)
	}
	if res := m.register(strings.Replace(centsSchema, "integer", "string", 1)); len(res.Settings) != 1 || res.Settings[0].State != apiv1.Declaration_EDITED {
		t.Errorf("got %v, want a warning about the edited time limit", res.Settings)
	}
	m.start("", `"cents":"ten"`, "")
	m.start("", `"cents":1`, "cents is")
	m.start("k", `"cents":1`, "") // The key belongs to an accepted execution.

	if res := m.register(`{"type":"money"}`); !strings.Contains(res.String(), "does not check the input") {
		t.Errorf("got %v, want a warning about the invalid schema", res)
	}
	m.start("", `"cents":1`, "")
}
