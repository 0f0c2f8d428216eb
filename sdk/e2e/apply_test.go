package e2e

import (
	"errors"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestApplyTakesTheFilesOfTheCommandLine(t *testing.T) {
	const everyKind = `
- {name: nightly, cronExpression: 0 0 2 * * *, startWorkflowRequest: {name: shed}}
- {name: orders, event: 'shop:orders', actions: [{action: start_workflow, start_workflow: {name: shed}}]}
- {name: shed, version: 1, tasks: [{name: sand, taskReferenceName: a, type: sand}]}
- {name: sand, retryCount: 5}
- {name: local, type: llm, configuration: {url: 'http://127.0.0.1:1/v1'}}
- {name: colour, version: 1, type: JSON, data: {type: object}}
`
	c, ctx := sdktest.Start(t, 1, everyKind, everyKind, "[\n "+houseDefinition+",\n "+paintType+"]").Client, t.Context()
	found := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	found(c.Schedules().Get(ctx, &apiv1.GetScheduleRequest{Name: "nightly"}))
	found(c.Events().GetHandler(ctx, &apiv1.GetHandlerRequest{Name: "orders"}))
	found(c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: "shed"}))
	found(c.Definitions().GetTaskType(ctx, &apiv1.GetTaskTypeRequest{Name: "paint"}))
	found(c.Integrations().Get(ctx, &apiv1.GetIntegrationRequest{Name: "local"}))
	found(c.Schemas().Get(ctx, &apiv1.GetSchemaRequest{Name: "colour"}))

	for _, bad := range []struct{ source, want string }{
		{`[]`, "a list of 0 documents"},
		{"[" + strings.Repeat(`{"name":"good"},`, 500) + "{}]", "1 to 500 are allowed"},
		{`[{"name":"good"}, 7]`, "[1] is not a definition"},
		{`[{"name":"good"}, {"name":"bad","retryLogic":"SOON"}]`, "[1].retryLogic"},
		{"[" + strings.Replace(houseDefinition, "c.output", "b.output", 1) + "]", "differs from the registered definition"},
	} {
		if err := c.Apply(ctx, []byte(bad.source)); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%.60s: got %v, want %q", bad.source, err, bad.want)
		}
	}
	if _, err := c.Definitions().GetTaskType(ctx, &apiv1.GetTaskTypeRequest{Name: "good"}); !errors.Is(err, pawl.ErrNotFound) {
		t.Errorf("a part of a malformed list: got %v, want it not found", err)
	}
}
