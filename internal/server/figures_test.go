package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/meter"
)

// ask sends a request to a node and returns the response.
func ask(t *testing.T, ctx context.Context, method, url, body string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	got, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(got)
}

// worked returns the metrics of a node with one finished execution, one waiting execution, an expired
// lease and a rejected call.
func worked(t *testing.T, ctx context.Context) string {
	pair := selfSignedPair(t)
	r := startNode(t, ctx, disk.Mem(), func(c *Config) { c.Backup, c.TLSCertFile, c.TLSKeyFile = t.TempDir(), pair, pair })
	testwait.Until(t, "readiness", func() bool { return Ready(ctx, r.node.Addr()) })
	api := "http://" + r.node.Addr() + "/api"
	ask(t, ctx, "POST", api+"/metadata/taskdefs", `[{"name":"t","responseTimeoutSeconds":1,"timeoutSeconds":0,"retryCount":1,"retryDelaySeconds":0,"ownerEmail":"a@example.org"}]`)
	ask(t, ctx, "POST", "http://"+r.node.Addr()+"/pawl.api.v1.DefinitionService/Apply", `{"source":"{\"policy\":\"p\",\"taskTypes\":[\"t\"],\"concurrency\":5}"}`)
	ask(t, ctx, "POST", "http://"+r.node.Addr()+"/pawl.api.v1.BuildService/Register", `{"name":"shop/a","steps":[{"name":"pay"}]}`)
	ask(t, ctx, "POST", "http://"+r.node.Addr()+"/pawl.api.v1.BuildService/Promote", `{"name":"shop/a","force":true}`)
	ask(t, ctx, "POST", "http://"+r.node.Addr()+"/pawl.api.v1.NamespaceService/Update", `{"name":"default","maxOpen":100}`)
	for name, step := range map[string]string{
		"once":  `{"name":"i","taskReferenceName":"i","type":"JSON_JQ_TRANSFORM","inputParameters":{"queryExpression":"1+1"}}`,
		"waits": `{"name":"t","taskReferenceName":"t","type":"SIMPLE"}`,
	} {
		ask(t, ctx, "POST", api+"/metadata/workflow", `{"name":"`+name+`","version":1,"schemaVersion":2,"ownerEmail":"a@example.org","tasks":[`+step+`]}`)
		ask(t, ctx, "POST", api+"/workflow/"+name, `{}`)
	}
	ask(t, ctx, "GET", api+"/workflow/nope", "")
	if got := ask(t, ctx, "GET", api+"/tasks/poll/t?workerid=w&timeout=1000", ""); !strings.Contains(got, `"taskId"`) {
		t.Fatalf("no task: %s", got)
	}
	var all string
	testwait.NoError(t, "a backup, an expired lease and a completed execution", func() error {
		all = ask(t, ctx, "GET", "http://"+r.node.Addr()+"/metrics", "")
		if strings.Contains(all, "\npawl_backup_index ") && strings.Contains(all, "pawl_leases_expired_total 1\n") && strings.Contains(all, `pawl_executions_ended_total{status="COMPLETED"} 1`) {
			return nil
		}
		return fmt.Errorf("got the metrics\n%s", all)
	})
	return all
}

func TestFiguresTellWhatANodeDoes(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	all := worked(t, ctx)
	for _, want := range []string{
		"pawl_executions_started_total 2", `pawl_tasks_waiting{queue="t"} 1`, `pawl_tasks_ended_total{status="TIMED_OUT"} 1`,
		"pawl_dispatch_seconds_count 1", `pawl_refusals_total{reason="not_found"} 1`,
		`pawl_builtin_seconds_count{kind="jq",outcome="completed"} 1`, `pawl_raft_role{role="leader"} 1`,
		`pawl_connections{kind="client"} 1`, `pawl_connections{kind="worker"} 0`, "pawl_memory_live_bytes ",
		"pawl_node_ready 1", "pawl_voters 1", "pawl_voters_spare 0", `pawl_definition_executions_ended_total{definition="once",status="COMPLETED"} 1`,
	} {
		if !strings.Contains(all, "\n"+want) {
			t.Errorf("no %s", want)
		}
	}
	for _, p := range meter.Parts() {
		for _, f := range p.Figures {
			if !strings.Contains(all, fmt.Sprintf("# TYPE %s %s\n", f.Name, f.Kind)) {
				t.Errorf("%s is in the table and not told", f.Name)
			}
		}
	}
	if t.Failed() {
		t.Log(all)
	}
	problems, err := promlint.New(strings.NewReader(all)).Lint()
	if err != nil || len(problems) > 0 {
		t.Errorf("%v %v", problems, err)
	}
}
