package sdktest_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// The first poll fails, so the task's second attempt repeats the call.
func TestMCPTaskRunsASlowToolOnceAndReturnsItsResult(t *testing.T) {
	c := sdktest.Start(t, 1, taskType("call", 1, 0, 60),
		`{"name":"slow","pawl":{"tool":true},"tasks":[{"name":"pay","taskReferenceName":"pay"}]}`,
		`{"name":"caller","outputParameters":{"result":"${call.output.structuredContent}"},
		  "tasks":[{"name":"call","taskReferenceName":"call","type":"CALL_MCP_TOOL","inputParameters":{"mcpServer":"self","method":"slow"}}]}`)
	var polls, payments atomic.Int32
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Address(0)})
	node.Transport = &http.Transport{DisableKeepAlives: true}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("wait") == "0" && polls.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		node.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	source := fmt.Sprintf(`{"name":"self","type":"mcp","configuration":{"url":"%s/mcp?wait=1ms"}}`, proxy.URL)
	if _, err := c.Client.Integrations().Put(t.Context(), &apiv1.PutIntegrationRequest{Source: source}); err != nil {
		t.Fatal(err)
	}
	run := start(t, c, "caller")
	eventually(t, "the second attempt polls", func() bool { return polls.Load() > 1 })
	w := pawl.NewWorker(c.Client)
	pawl.Handle(w, "pay", func(context.Context, *pawl.Task[values]) (values, error) {
		return values{"payment": payments.Add(1)}, nil
	})
	c.Work(w)
	out, err := run.Wait(t.Context())
	same(t, fmt.Sprint(out, err, payments.Load()), "map[result:map[payment:1]] <nil> 1")
}

func TestMCPTaskWarnsOfItsWaitUnlessItReturnsTheHandle(t *testing.T) {
	caller := func(name string) string {
		return `{"name":"` + name + `","outputParameters":{"handle":"${call.output.structuredContent.handle}"},
		  "tasks":[{"name":"` + name + `","taskReferenceName":"call","type":"CALL_MCP_TOOL","inputParameters":{"mcpServer":"self","method":"slow"}}]}`
	}
	c := sdktest.Start(t, 1, `{"name":"returns","retryCount":0,"inputTemplate":{"pawlReturnHandle":true}}`,
		`{"name":"slow","pawl":{"tool":true},"tasks":[{"name":"wait","taskReferenceName":"wait","type":"WAIT"}]}`, caller("returns"), caller("waits"))
	source := fmt.Sprintf(`{"name":"self","type":"mcp","configuration":{"url":"http://%s/mcp?wait=1ms"}}`, c.Address(0))
	if _, err := c.Client.Integrations().Put(t.Context(), &apiv1.PutIntegrationRequest{Source: source}); err != nil {
		t.Fatal(err)
	}
	if out, err := start(t, c, "returns").Wait(t.Context()); err != nil || out["handle"] == nil {
		t.Errorf("got %v and %v, want a handle", out, err)
	}

	const advice = "set the input pawlReturnHandle to true"
	waits := &apiv1.ExplainExecutionRequest{Id: start(t, c, "waits").ID}
	var task string
	polls := map[int64]bool{}
	eventually(t, "why names the option between two polls", func() bool {
		why, _ := c.Client.Executions().Explain(t.Context(), waits)
		for _, r := range why.GetReasons() {
			if strings.Contains(r.Text, advice) {
				task, polls[r.Until.AsTime().UnixMilli()] = r.TaskId, true
			}
		}
		return len(polls) > 1
	})
	logs, err := c.Client.Tasks().Logs(t.Context(), &apiv1.TaskLogsRequest{TaskId: task})
	if lines := logs.GetLines(); len(lines) != 1 || !strings.Contains(lines[0].Text, advice) {
		t.Errorf("got the log %v and %v, want one warning", lines, err)
	}
}
