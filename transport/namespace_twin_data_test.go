package transport_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// twin is one of several namespaces whose objects have identical names, keys and request ids. Only their markers differ.
type twin struct {
	caller // its administrator
	name   string
	// marker occurs in the contents of every object. Lists that show only names get a second object with the marker as its name.
	marker string

	sinkURL string
	// outgoing has the requests that its sink has received, stream the messages of its function worker's streams, and
	// workerLog the log of its SDK worker.
	outgoing          *transcript
	stream, workerLog transcript
	stopWorkers       func()

	// The ids of the current round. function has a lease, and archived is empty in the first round.
	open, function, finished, archived ids
	tokenID, callbackPath, toolHandle  string
	// deleted is the id of an execution that no longer exists.
	deleted string
	// allIDs has the ids of its executions from all rounds.
	allIDs []string
}

// ids identifies an execution and one of its tasks.
type ids struct {
	execution, task string
	lease           uint64
}

func newTwin(admin caller, name, marker string) *twin {
	x := &twin{caller: admin, name: name, marker: marker}
	x.sinkURL, x.outgoing = startSink(admin.cluster.t)
	return x
}

// marked returns a JSON object with the marker.
func (x *twin) marked() string { return `{"note":"` + x.marker + `"}` }

// documents returns the source of the object with the name "order", for each RPC that stores one.
func (x *twin) documents() map[string]string {
	all := map[string]string{
		"DefinitionService/Apply": `{"name":"order","version":1,"description":"MARKER","pawl":{"tool":true},"outputParameters":{"note":"MARKER"},
			"workflowStatusListenerEnabled":true,"tasks":[` + taskOf("SET_VARIABLE", "w", `{"note":"MARKER","env":"${workflow.env.order}"}`) + `]}`,
		"SchemaService/Put":       `{"name":"order","version":1,"type":"JSON","data":{"description":"MARKER","required":["MARKER"]}}`,
		"IntegrationService/Put":  `{"name":"order","type":"webhook","configuration":{"url":"` + x.sinkURL + `/MARKER"}}`,
		"ListenerService/Put":     `{"name":"order","sink":"webhook:order:/listener-MARKER"}`,
		"ScheduleService/Put":     `{"name":"order","cronExpression":"0 0 0 1 1 *","scheduleStartTime":4000000000000,"startWorkflowRequest":{"name":"order","input":{"note":"MARKER"}}}`,
		"EventService/PutWebhook": `{"name":"order","verifier":"header","header":"X-Key","secret":"order","idHeader":"X-MARKER"}`,
		"EventService/PutHandler": `{"name":"order","event":"webhook:order","active":true,
			"actions":[{"action":"start_workflow","start_workflow":{"name":"order","input":{"note":"MARKER","event":"${note}"}}}]}`,
	}
	for procedure, source := range all {
		all[procedure] = strings.ReplaceAll(source, "MARKER", x.marker)
	}
	return all
}

// putObjects stores the named objects. It also repairs them after the twin's own calls have changed or deleted them.
func (x *twin) putObjects() {
	m, documents := x.marker, x.documents()
	for _, name := range []string{"order", m} {
		x.rpc("SettingService/PutSecret", `{"name":%q,"value":"secret-%s"}`, name, m)
		x.rpc("SettingService/PutVariable", `{"name":%q,"value":%q}`, name, m)
		x.rpc("AccessService/PutAccount", `{"name":%q,"description":%q,"roles":["viewer"]}`, name, m)
		x.rpc("DefinitionService/Apply", `{"source":%q,"overwrite":true}`, fmt.Sprintf(`{"name":%q,"description":%q,"retryCount":0}`, name, m))
		x.put("DefinitionService/Apply", `{"policy":%q,"description":%q,"taskTypes":[%[1]q],"key":"${workflow.input.note}","concurrency":100}`, name, m)
		x.rpc("RetentionService/Set", `{"rule":{"definition":%q,"number":100000}}`, name)
	}
	x.tokenID = x.rpc("AccessService/IssueToken", `{"account":"order","description":%q}`, m).field("token", "id")
	x.rpc("DefinitionService/Apply", `{"source":%q,"overwrite":true}`, documents["DefinitionService/Apply"])
	for _, procedure := range []string{"SchemaService/Put", "IntegrationService/Put", "ListenerService/Put", "ScheduleService/Put",
		"EventService/PutWebhook", "EventService/PutHandler"} {
		x.put(procedure, "%s", documents[procedure])
	}
	x.rpc("FunctionService/Register", `{"name":"Account.get","entity":"Account","version":1,"protocol":2}`)
	x.rpc("EntityService/Set", `{"type":"Account","key":"order","state":%q}`, x.marked())
	x.rpc("EntityService/Set", `{"type":"Account","key":%q,"state":"{}"}`, m)
	x.rpc("BuildService/Register", `{"name":"shop/a","functions":[{"name":"built","version":1,"protocol":2}],"steps":[{"name":"step_%s"}]}`, m)
}

// putWorkflows stores the definitions that the generated calls do not name, and creates the deleted execution.
func (x *twin) putWorkflows() {
	note := x.marked()
	x.define(x.marker, taskOf("WAIT", "w", note))
	x.define("hold", `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[`+taskOf("WAIT", "w", note)+`],[`+taskOf("HUMAN", "h", note)+`],[`+
		taskOf("SIMPLE", "order", note)+`],[`+taskOf("SIMPLE", x.marker, note)+`]]},{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["w","h"]}`,
		`"pawl":{"tool":true}`, `"description":"`+x.marker+`"`)
	x.define("relay", taskOf("SIMPLE", "echo", `{"note":"${workflow.env.order}"}`)+","+
		taskOf("HTTP", "http", `{"uri":"`+x.sinkURL+`/http","method":"POST","body":{"key":"${workflow.secrets.order}"}}`)+","+
		taskOf("EVENT", "event", `{"note":"${workflow.env.order}"}`, `"sink":"webhook:order:/event"`))
	x.rpc("FunctionService/Register", `{"name":"cart","version":1,"protocol":2}`)
	for _, name := range []string{"cart.v1", "submit"} { // The function worker does not renew its leases.
		x.rpc("DefinitionService/Apply", `{"source":%q,"overwrite":true}`, `{"name":"`+name+`","responseTimeoutSeconds":3600}`)
	}
	x.deleted = x.start("order", "{}")
	x.finish(x.deleted)
	x.rpc("ExecutionService/Delete", `{"executionId":%q}`, x.deleted)
}

// startKeyed starts an execution with a key and a request id that all twins use in a round.
func (x *twin) startKeyed(name string, round int) string {
	got := x.rpc("ExecutionService/Start", `{"name":%q,"input":%q,"key":"key-%d","correlation":"order","requestId":"%[1]s-%[3]d"}`, name, x.marked(), round)
	id := got.without(`"existing"`).field("executionId")
	x.allIDs = append(x.allIDs, id)
	return id
}

// startWorkers connects an SDK worker and a function worker. The function worker is a plain stream, so that the test sees
// every message of the node. It passes them on to the returned channel.
func (x *twin) startWorkers() (*workStream, <-chan *apiv1.WorkResponse) {
	c := x.cluster
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	x.stopWorkers = func() { cancel(); running.Wait() }
	c.t.Cleanup(x.stopWorkers)

	log := slog.New(slog.NewTextHandler(&x.workerLog, &slog.HandlerOptions{Level: slog.LevelDebug}))
	client, err := pawl.Dial(ctx, pawl.WithAddresses(c.Addresses()...), pawl.WithToken(x.token), pawl.WithNamespace(x.name), pawl.WithLogger(log))
	c.check(err)
	w := pawl.NewWorker(client, pawl.WithName("sdk-worker"), pawl.WithBuild(""))
	pawl.Handle(w, "echo", func(_ context.Context, task *pawl.Task[map[string]any]) (map[string]any, error) {
		log.Info("received a task", "task", fmt.Sprintf("%+v", task))
		return task.Input, nil
	})
	running.Go(func() {
		defer client.Close()
		log.Info("stopped", "err", w.Run(ctx))
	})

	stream := x.openStream(ctx, "cart.v1", "idle_"+x.marker)
	messages := make(chan *apiv1.WorkResponse, 1000) // more than a round sends
	running.Go(func() {
		defer close(messages)
		for m, err := stream.Receive(); err == nil; m, err = stream.Receive() {
			fmt.Fprintln(&x.stream, prototext.MarshalOptions{}.Format(m))
			messages <- m
		}
	})
	return stream, messages
}

type workStream = connect.BidiStreamForClientSimple[apiv1.WorkRequest, apiv1.WorkResponse]

// openStream opens a worker stream, which ends with ctx.
func (c caller) openStream(ctx context.Context, queues ...string) *workStream {
	stream, err := apistub.NewWorkerServiceClient(&http.Client{Transport: c}, c.cluster.url()).Work(ctx)
	c.cluster.check(err)
	context.AfterFunc(ctx, func() { _ = stream.CloseRequest() }) // The stream may have ended.
	c.cluster.check(stream.Send(&apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "worker", Queues: queues, FunctionProtocol: 2}, Credit: 1}))
	return stream
}

// next returns the next message that satisfies a condition.
func (x *twin) next(messages <-chan *apiv1.WorkResponse, wanted func(*apiv1.WorkResponse) bool) *apiv1.WorkResponse {
	x.cluster.t.Helper()
	for timeout := time.After(callTimeout); ; {
		select {
		case m, open := <-messages:
			if !open {
				x.cluster.t.Fatalf("%s: the worker stream has ended after %s", x.name, &x.stream)
			}
			if wanted(m) {
				return m
			}
		case <-timeout:
			x.cluster.t.Fatalf("%s: the worker stream has only received %s", x.name, &x.stream)
		}
	}
}

// leaseFunction starts a function, and gives it a running step with logs and chunks, an open callback, and a wait for a signal.
func (x *twin) leaseFunction(round int) <-chan *apiv1.WorkResponse {
	stream, messages := x.startWorkers()
	id := x.startKeyed("cart", round)
	task := x.next(messages, func(m *apiv1.WorkResponse) bool { return len(m.Tasks) > 0 }).Tasks[0]
	x.cluster.check(stream.Send(&apiv1.WorkRequest{Reports: []*apiv1.Report{{Call: 1, TaskId: task.TaskId, Lease: task.Lease,
		What: &apiv1.Report_Advance{Advance: &apiv1.AdvanceReport{Protocol: 2, Calls: []*apiv1.NewCall{
			{Ref: "w", Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "submit", Local: true, Input: x.marked()},
			{Ref: "callback", Kind: apiv1.CallKind_CALL_KIND_CALLBACK, Name: "callback", Key: "order"},
			{Ref: "go", Kind: apiv1.CallKind_CALL_KIND_SIGNAL, Name: "go"},
		}}}}}}))
	result := x.next(messages, func(m *apiv1.WorkResponse) bool { return len(m.Results) > 0 }).Results[0]
	if task.ExecutionId != id || result.Error != nil {
		x.cluster.t.Fatalf("%s: got the lease %v and the result %v, want to run %s", x.name, task, result, id)
	}
	step := result.Advance.Calls[0]
	x.function = ids{id, step.TaskId, step.Lease}
	lease := fmt.Sprintf(`"taskId":%q,"lease":%d`, step.TaskId, step.Lease)
	x.rpc("TaskService/AppendLogs", `{%s,"lines":[{"text":%q}],"requestId":"logs-%d"}`, lease, x.marker, round)
	x.rpc("TaskService/AppendChunks", `{%s,"number":1,"chunks":[%q]}`, lease, x.marked())
	x.rpc("TaskService/Checkpoint", `{%s,"number":1,"value":%q}`, lease, x.marked())
	_, token, _ := strings.Cut(x.rpc("TaskService/IssueCallback", `{%s,"ref":"callback","id":"order"}`, lease).field("url"), "/callbacks/")
	x.callbackPath = "/callbacks/" + token
	return messages
}

var toolHandle = regexp.MustCompile(`[0-9a-f-]{36}\.[\w-]+`)

// signalFunction waits until the node has pushed the signal to the function worker.
func (x *twin) signalFunction(round int, messages <-chan *apiv1.WorkResponse) {
	x.rpc("ExecutionService/Signal", `{"executionId":%q,"ref":"go","output":%q,"key":"signal","requestId":"signal-%d"}`, x.function.execution, x.marked(), round)
	x.next(messages, func(m *apiv1.WorkResponse) bool { return strings.Contains(fmt.Sprint(m.Journals), x.marker) })
}

// runWork makes the node lease tasks and send messages, and waits until each has arrived.
func (x *twin) runWork(round int) {
	t, sent := x.cluster.t, len(x.outgoing.String())
	x.finish(x.startKeyed("relay", round)).want(http.StatusOK, `"received\":true`).without("FAILED", "RUNNING")
	x.finish(x.startKeyed("order", round)).want(http.StatusOK, x.marker)
	x.rpc("ScheduleService/Run", `{"name":"order","requestId":"run-%d"}`, round)
	caller{cluster: x.cluster}.send("POST /ns/"+x.name+"/webhooks/order", x.marked(), "X-Key", "secret-"+x.marker, "X-"+x.marker, fmt.Sprint(round)).
		want(http.StatusNoContent)
	x.rpc("EventService/Publish", `{"event":"webhook:order","messageId":"message-%d","payload":%q}`, round, x.marked())
	x.open.execution = x.startKeyed("hold", round)
	x.open.task = x.rpc("HumanService/List", `{}`).field("tasks", 0, "task", "id")
	called := x.send("POST /mcp?wait=0", toolCall("hold", "{}"), mcpAccept...).want(http.StatusOK, "RUNNING")
	if x.toolHandle = toolHandle.FindString(called.body); x.toolHandle == "" {
		t.Fatalf("%s, want a handle", called)
	}
	for _, text := range []string{`"key":"secret-` + x.marker, x.marker + "/event", "/listener-" + x.marker} {
		testwait.Until(t, "the sink receives "+text, func() bool { return strings.Contains(x.outgoing.String()[sent:], text) })
	}
}

// finishFunction ends the function of the round, which then is the twin's finished execution.
func (x *twin) finishFunction() {
	x.stopWorkers()
	x.rpc("ExecutionService/Terminate", `{"executionId":%q,"reason":%q}`, x.function.execution, x.marker)
	x.finished = x.function
}

var mcpAccept = []string{"Accept", "application/json, text/event-stream"}

const toolList = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`

func toolCall(name, arguments string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":%q,"arguments":%s}}`, name, arguments)
}
