package sdktest_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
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
