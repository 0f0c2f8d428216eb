package server_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/internal/tracing"
	"github.com/pawlhq/pawl/internal/tracing/receivertest"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	callerSpan = "00f067aa0ba902b7"
	// marker is in every payload, and must be in no span.
	marker       = "marked-payload"
	executionAPI = "/pawl.api.v1.ExecutionService/"
)

func callerTrace(n int) string { return fmt.Sprintf("%032x", n) }

func callerHeader(n int) string { return "00-" + callerTrace(n) + "-" + callerSpan + "-01" }

// tracedCluster is a cluster that exports to a receiver.
type tracedCluster struct {
	*testcluster.Cluster
	t         *testing.T
	ctx       context.Context //nolint:containedctx // it bounds the test
	receiver  *receivertest.Receiver
	variables map[string]string
}

func newTracedCluster(t *testing.T, nodes int) *tracedCluster {
	ctx, cancel := context.WithTimeout(t.Context(), server.TestLimit)
	t.Cleanup(cancel)
	c := &tracedCluster{t: t, ctx: ctx, receiver: receivertest.New(t)}
	c.receiver.Start()
	c.variables = map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": c.receiver.URL}
	var err error
	c.Cluster, err = testcluster.Start(testcluster.Config{
		Nodes: nodes, Log: testlog.File(t, "nodes"),
		Configure: func(_ int, n *testcluster.Node) {
			c.configure(&n.Config)
			if nodes > 1 { // on a busy machine, short timeouts cause elections, and call then repeats a start
				n.Config.Profile = "wan"
			}
		},
		Failed: func(node int, reason string) { t.Errorf("node %d %s", node, reason) },
	})
	c.must(err)
	t.Cleanup(c.stopAll)
	c.startAll()
	for name, step := range map[string]string{"work": `"type":"SIMPLE"`, "wait": `"type":"WAIT"`, "noop": `"type":"NOOP"`} {
		c.call(c.leader(), "POST /api/metadata/workflow", "", `{"name":"`+name+`","version":1,"schemaVersion":2,"ownerEmail":"a@example.org",
			"tasks":[{"name":"t","taskReferenceName":"t",`+step+`,"inputParameters":{"p":"${workflow.input.p}"}}]}`)
	}
	return c
}

func (c *tracedCluster) configure(cfg *server.Config) {
	cfg.TraceURL = "https://traces.example.org/{trace_id}"
	cfg.TracingEnvironment(func(name string) (string, bool) { return c.variables[name], true })
}

// startAll starts the nodes that are down, and waits until all are ready and the variables have turned tracing on or off.
func (c *tracedCluster) startAll() {
	for _, n := range c.Nodes {
		c.configure(&n.Config)
	}
	c.must(c.StartAll())
	testwait.Until(c.t, "ready nodes", func() bool {
		return !slices.ContainsFunc(c.Nodes, func(r *testcluster.Node) bool {
			return !r.Server().CaughtUp() || r.Server().Parts().Replica.Tracing().On != r.Config.TracingEnabled()
		})
	})
}

func (c *tracedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *tracedCluster) stopAll() { c.must(c.Stop()) }

func (c *tracedCluster) find(leads bool) (found *testcluster.Node) {
	testwait.Until(c.t, "a node", func() bool {
		i := slices.IndexFunc(c.Nodes, func(r *testcluster.Node) bool { return r.Server() != nil && r.Server().Leads() == leads })
		if i >= 0 {
			found = c.Nodes[i]
		}
		return i >= 0
	})
	return found
}

func (c *tracedCluster) leader() *testcluster.Node { return c.find(true) }

// call sends a request, and repeats it while the cluster has no leader.
func (c *tracedCluster) call(r *testcluster.Node, route, traceparent, body string) (answer string) {
	c.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	status := 0
	testwait.Until(c.t, route, func() bool {
		request, _ := http.NewRequestWithContext(c.ctx, method, "http://"+r.Server().Addr()+path, strings.NewReader(body))
		request.Header = http.Header{"Content-Type": {"application/json"}, "Traceparent": {traceparent}, "Tracestate": {"a=1", "b=2"}, "X-Token": {"s3cret"}}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		answer, status = string(text), response.StatusCode
		return status < http.StatusInternalServerError
	})
	if status >= http.StatusMultipleChoices {
		c.t.Fatalf("%s: got %d %s", route, status, answer)
	}
	return answer
}

func (c *tracedCluster) start(r *testcluster.Node, name, traceparent string) (id string) {
	c.t.Helper()
	return c.call(r, "POST /api/workflow/"+name, traceparent, `{"p":"`+marker+`"}`)
}

// exported waits until every node knows that all spans are sent, and returns the received spans.
func (c *tracedCluster) exported() []receivertest.Span {
	c.t.Helper()
	c.call(c.leader(), "GET /api/metadata/workflow", "", "") // the leader has applied all acknowledged commands
	made := c.leader().Server().View().TracingStatus().Made
	testwait.Until(c.t, "the export", func() bool {
		c.leader().Server().FlushSpans(c.ctx)
		made = max(made, c.leader().Server().View().TracingStatus().Made)
		return !slices.ContainsFunc(c.Nodes, func(r *testcluster.Node) bool {
			return r.Server() != nil && r.Server().View().TracingStatus().Sent < made
		})
	})
	return c.receiver.Spans()
}

// wantTrace compares the names in a trace, apart from queue spans, and checks that the trace is connected.
func wantTrace(t *testing.T, all []receivertest.Span, trace string, want ...string) (byName map[string]receivertest.Span) {
	t.Helper()
	byName = map[string]receivertest.Span{}
	known := map[string]bool{"": true, callerSpan: true}
	var got []string
	for _, x := range all {
		if x.Trace == trace && !known[x.ID] { // an election can repeat spans
			if known[x.ID], byName[x.Name] = true, x; !strings.HasPrefix(x.Name, "queue ") {
				got = append(got, x.Name)
			}
		}
	}
	for _, x := range byName {
		if !known[x.Parent] || strings.Contains(x.String(), marker) {
			t.Errorf("span has no parent, or has a payload: %v", x)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("trace %s: got %q, want %q", trace, got, want)
	}
	return byName
}

func TestContextReachesWorkersOnAFollower(t *testing.T) {
	c := newTracedCluster(t, 3)
	follower := c.find(false)
	c.call(follower, "POST /api/metadata/taskdefs", "", `[{"name":"t","retryCount":1,"retryDelaySeconds":0,"ownerEmail":"a@example.org"}]`)
	id := c.start(follower, "work", callerHeader(1))
	var polled struct {
		Tasks []struct{ TaskID, Lease, Traceparent, Tracestate string }
	}
	answer := c.call(follower, "POST /pawl.api.v1.TaskService/Poll", "", `{"worker":"w1","types":["t"],"count":1,"timeoutMillis":20000}`)
	if err := json.Unmarshal([]byte(answer), &polled); err != nil || len(polled.Tasks) != 1 {
		t.Fatalf("got %s, %v", answer, err)
	}
	first := polled.Tasks[0]
	c.call(follower, "POST /pawl.api.v1.TaskService/Fail", "", fmt.Sprintf(`{"taskId":%q,"lease":%q,"reason":%q}`, first.TaskID, first.Lease, marker))
	var second struct {
		TaskID          string
		RuntimeMetadata map[string]string
	}
	testwait.Until(c.t, "the retry", func() bool {
		return json.Unmarshal([]byte(c.call(follower, "GET /api/tasks/poll/t?workerid=w2", "", "")), &second) == nil
	})
	c.call(follower, "POST /api/tasks", "", fmt.Sprintf(`{"taskId":%q,"workflowInstanceId":%q,"status":"COMPLETED","outputData":{"p":%q}}`, second.TaskID, id, marker))

	spans := c.exported()
	if start := wantTrace(t, spans, callerTrace(1), "start work", "task t", "task t", "execution work")["start work"]; start.Parent != callerSpan {
		t.Errorf("got %v, want the caller as the parent", start)
	}
	contexts := map[string]string{"w1": first.Traceparent + first.Tracestate, "w2": second.RuntimeMetadata["traceparent"] + second.RuntimeMetadata["tracestate"]}
	for _, x := range spans {
		if got, want := contexts[x.Values["pawl.worker"]], "00-"+x.Trace+"-"+x.ID+"-01a=1,b=2"; x.Name == "task t" && got != want {
			t.Errorf("the worker got %q, want %q", got, want)
		}
	}
	shown := c.call(follower, "POST "+executionAPI+"Get", "", `{"executionId":"`+id+`"}`)
	if !strings.Contains(shown, `"`+callerTrace(1)+`"`) || !strings.Contains(shown, "https://traces.example.org/"+callerTrace(1)) {
		t.Errorf("got %s, want the id and the URL of the trace", shown)
	}
}

func TestEveryEntryPointContinuesItsCallersTrace(t *testing.T) {
	c := newTracedCluster(t, 1)
	n := c.leader()
	c.call(n, "POST "+executionAPI+"Start", callerHeader(1), `{"name":"noop"}`)
	c.call(n, "POST "+executionAPI+"Start", callerHeader(99), `{"name":"noop","traceparent":"`+callerHeader(2)+`"}`)
	c.call(n, "POST "+executionAPI+"StartAndWait", "", `{"start":{"name":"noop","traceparent":"`+callerHeader(3)+`"}}`)
	c.startInSession(n, callerHeader(4))
	c.call(n, "PUT /api/secrets/TOKEN", "", "s3cret")
	c.call(n, "POST /pawl.api.v1.EventService/PutWebhook", "", fmt.Sprintf(`{"source":%q}`, `{"name":"shop","verifier":"header","header":"X-Token","secret":"TOKEN"}`))
	c.call(n, "POST /api/event", "", `{"name":"h","event":"webhook:shop","active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"noop"}}]}`)
	c.call(n, "POST /webhooks/shop", callerHeader(5), `{"p":"`+marker+`"}`)
	c.call(n, "POST /pawl.api.v1.EventService/Publish", callerHeader(6), `{"event":"webhook:shop","payload":"{}"}`)
	c.call(n, "POST "+executionAPI+"Signal", callerHeader(8), `{"executionId":"`+c.start(n, "wait", callerHeader(7))+`"}`)
	unsampled, malformed := c.start(n, "noop", strings.TrimSuffix(callerHeader(9), "1")+"0"), c.start(n, "noop", "nonsense")

	spans := c.exported()
	for i := 1; i <= 6; i++ {
		wantTrace(t, spans, callerTrace(i), "start noop", "task NOOP", "execution noop")
	}
	links := wantTrace(t, spans, callerTrace(7), "start wait", "task WAIT", "execution wait")["task WAIT"].Links
	if len(links) != 1 || fmt.Sprintf("%x", links[0].TraceId) != callerTrace(8) {
		t.Errorf("got the links %v, want one to the sender of the signal", links)
	}
	perExecution := map[string]int{}
	for _, x := range spans {
		perExecution[x.Values["pawl.execution.id"]]++
	}
	if perExecution[unsampled] != 0 || perExecution[malformed] != 3 {
		t.Errorf("got %d spans for an unsampled caller and %d for a malformed header, want 0 and 3", perExecution[unsampled], perExecution[malformed])
	}
	want := fmt.Sprintf("\npawl_spans_sent_total %d\n", len(spans))
	if metrics := c.call(n, "GET /metrics", "", ""); !strings.Contains(metrics, want) || !strings.Contains(metrics, "\npawl_spans_waiting 0\n") {
		t.Errorf("the metrics lack %q or have waiting spans:\n%s", want, metrics)
	}
}

func (c *tracedCluster) startInSession(n *testcluster.Node, traceparent string) {
	client, err := pawl.Dial(c.ctx, pawl.WithAddresses(n.Server().Addr()))
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	session, err := client.Executions().Session(c.ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	defer session.CloseResponse()
	defer session.CloseRequest()
	start := &apiv1.SessionStart{Call: 1, Start: &apiv1.StartExecutionRequest{Name: "noop", Traceparent: traceparent}}
	for err = session.Send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{start}}); err == nil; {
		var response *apiv1.SessionResponse
		if response, err = session.Receive(); len(response.GetStarted()) > 0 {
			return
		}
	}
	c.t.Fatal(err)
}

func TestFailoverLosesNoSpanAndRestartRepeatsNone(t *testing.T) {
	seed.SkipIfShort(t)
	c := newTracedCluster(t, 3)
	// The receiver accepts the first request, but its response never arrives.
	c.receiver.Intercept(func(_ http.ResponseWriter, request *http.Request) bool {
		c.receiver.Intercept(nil)
		c.receiver.Config.Handler.ServeHTTP(httptest.NewRecorder(), request)
		<-request.Context().Done()
		return true
	})
	first, executions := c.leader(), 0
	testwait.Until(c.t, "a request that hangs", func() bool {
		c.start(first, "noop", "")
		executions++
		return len(c.receiver.Spans()) > 0
	})
	c.start(first, "noop", "") // executions do not wait for the receiver
	c.must(first.Kill())
	spans, unique := c.exported(), map[string]receivertest.Span{}
	for _, x := range spans {
		if before, ok := unique[x.ID]; ok && (!proto.Equal(before.Span, x.Span) || !maps.Equal(before.Values, x.Values)) {
			t.Errorf("the copies %v and %v differ", before, x)
		}
		unique[x.ID] = x
	}
	if made := int(c.leader().Server().View().TracingStatus().Made); len(unique) != made || made < 3*(executions+1) || len(spans)-made > tracing.MaxUnmarked {
		t.Errorf("got %d spans, of which %d are unique, want %d for %d executions", len(spans), len(unique), made, executions+1)
	}

	c.stopAll()
	c.startAll()
	c.start(c.leader(), "noop", callerHeader(1))
	after := c.exported()[len(spans):]
	wantTrace(t, after, callerTrace(1), "start noop", "task NOOP", "execution noop")
	for _, x := range after {
		if x.Trace != callerTrace(1) {
			t.Errorf("got %v again after a restart of all nodes", x)
		}
	}
}

func TestShutdownSendsTheWaitingSpans(t *testing.T) {
	c := newTracedCluster(t, 1)
	c.start(c.leader(), "noop", callerHeader(1))
	c.exported()
	c.start(c.leader(), "noop", callerHeader(2))
	c.must(c.leader().Shutdown())
	wantTrace(t, c.receiver.Spans(), callerTrace(2), "start noop", "task NOOP", "execution noop")
	if c.startAll(); len(c.exported()) != 6 {
		t.Errorf("got %d spans after the restart, want 6", len(c.receiver.Spans()))
	}
}

func TestRestartReplaysUnsentSpansAndCountsThoseBeforeItsSnapshot(t *testing.T) {
	seed.SkipIfShort(t)
	c := newTracedCluster(t, 1)
	c.receiver.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	id := c.start(c.leader(), "wait", callerHeader(1))
	started := c.leader().Server().Parts().Replica.Applied()
	c.call(c.leader(), "POST /pawl.api.v1.RetentionService/Erase", "", `{}`) // an erasure takes a snapshot
	testwait.Until(c.t, "a snapshot", func() bool { return c.leader().Server().Parts().Members.Status().Members[0].Snapshot.Index >= started })
	c.stopAll()
	c.startAll()
	testwait.Until(c.t, "the count of the start span", func() bool {
		return strings.Contains(c.call(c.leader(), "GET /metrics", "", ""), `pawl_spans_dropped_total{reason="snapshot"} 1`)
	})
	c.call(c.leader(), "POST "+executionAPI+"Signal", "", `{"executionId":"`+id+`"}`)
	c.stopAll()
	c.receiver.Intercept(nil)
	c.startAll()
	var got []string
	for _, x := range c.exported() {
		if x.Trace == callerTrace(1) {
			got = append(got, x.Name)
		}
	}
	if want := []string{"task WAIT", "execution wait"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRestoredClusterSharesNoTraceWithItsOriginal(t *testing.T) {
	c := newTracedCluster(t, 1)
	id := c.start(c.leader(), "wait", "")
	original := c.exported()[0]
	var file bytes.Buffer
	if err := c.leader().Server().WriteBackup(&file); err != nil {
		t.Fatal(err)
	}
	c.stopAll()
	dir := filepath.Join(t.TempDir(), "data")
	b, err := backup.SaveVerified(io.Discard, &file)
	if err == nil {
		err = b.Restore(dir, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Nodes[0].Config.Data, c.Nodes[0].Options.FS = dir, nil
	c.must(c.StartAll())
	defer c.stopAll()
	c.call(c.leader(), "POST "+executionAPI+"Signal", "", `{"executionId":"`+id+`"}`)
	restored := c.exported()[1:]
	for _, x := range restored {
		if x.Trace == original.Trace || len(x.Links) != 1 || !bytes.Equal(x.Links[0].SpanId, original.SpanId) {
			t.Errorf("got %v, want another trace with a link to %v", x, original)
		}
	}
	if len(restored) != 2 {
		t.Errorf("got %d spans from the restored cluster, want 2", len(restored))
	}
}

func TestReadinessWarnsOfOtherSettingsAndOfARefusingReceiver(t *testing.T) {
	c := newTracedCluster(t, 3)
	c.must(c.find(false).Shutdown())
	c.variables["OTEL_TRACES_SAMPLER"] = "always_on"
	c.startAll()
	c.receiver.Intercept(func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(http.StatusUnauthorized); return true })
	c.start(c.leader(), "noop", "")
	for _, want := range []string{"the sampler parentbased_always_on", "401 Unauthorized", `pawl_spans_dropped_total{reason="rejected"} 3`} {
		testwait.Until(c.t, want, func() bool {
			return slices.ContainsFunc(c.Nodes, func(r *testcluster.Node) bool {
				return strings.Contains(c.call(r, "GET /readyz?verbose", "", "")+c.call(r, "GET /metrics", "", ""), want)
			})
		})
	}
}

func TestNodeWithInvalidHeadersRunsWithoutTracingAndWarns(t *testing.T) {
	c := newTracedCluster(t, 1)
	c.stopAll()
	c.variables["OTEL_EXPORTER_OTLP_HEADERS"] = "authorization"
	c.startAll()
	want := `[!] tracing: tracing is off: OTEL_EXPORTER_OTLP_HEADERS: item 1 is not KEY=VALUE`
	if got := c.call(c.leader(), "GET /readyz?verbose", "", ""); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTraceURLNeedsThePlaceholderAndHTTP(t *testing.T) {
	cfg := server.Defaults()
	for url, valid := range map[string]bool{"": true, "https://a.example.org/?q={\"id\":\"{trace_id}\"}": true, "https://a.example.org/": false, "javascript:{trace_id}": false} {
		if cfg.TraceURL = url; (cfg.CheckTraceURL() == nil) != valid {
			t.Errorf("%q: got %v", url, cfg.CheckTraceURL())
		}
	}
}
