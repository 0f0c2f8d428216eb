package e2e

import (
	"errors"
	"fmt"
	"log/slog"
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

func TestApplyKeepsAnOperatorsEdit(t *testing.T) {
	cluster, ctx := sdktest.Start(t, 1), t.Context()
	var log strings.Builder
	c, err := cluster.Dial(pawl.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	documents := func(n int) string {
		return fmt.Sprintf(`[{"name":"sms","retryCount":%d}, {"policy":"tenants","taskTypes":["sms"],"concurrency":%d}, {"name":"mail"}]`, n, n)
	}
	apply := func(n int, o pawl.ApplyOptions, want int, logged string) {
		t.Helper()
		log.Reset()
		if err := c.ApplyWith(ctx, []byte(documents(n)), o); err != nil {
			t.Fatal(err)
		}
		for kind, name := range map[apiv1.DefinitionKind]string{apiv1.DefinitionKind_TASK_TYPE: "sms", apiv1.DefinitionKind_POLICY: "tenants"} {
			h, err := c.Definitions().History(ctx, &apiv1.DefinitionHistoryRequest{Kind: kind, Name: name})
			if err != nil || !strings.Contains(h.Revisions[0].Source, fmt.Sprintf(":%d}", want)) || n == want && h.Revisions[0].Reason != o.Reason {
				t.Fatalf("%s after version %d: got %v, %v; want version %d", name, n, h, err, want)
			}
		}
		if got := log.String(); !strings.Contains(got, logged) || strings.Count(got, "\n") != min(1, len(logged)) {
			t.Errorf("version %d: got the log %q, want %q", n, got, logged)
		}
	}
	apply(1, pawl.ApplyOptions{IfAbsent: true}, 1, "")
	apply(2, pawl.ApplyOptions{Reason: "release 2"}, 2, "")
	apply(3, pawl.ApplyOptions{IfAbsent: true}, 2, "already registered")
	if _, err := c.Definitions().Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: documents(4)}); err != nil {
		t.Fatal(err)
	}
	apply(2, pawl.ApplyOptions{}, 4, `documents="task type sms, policy tenants"`)
	apply(5, pawl.ApplyOptions{Overwrite: true}, 5, "")
}
