package sdktest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// archivedCalls lists calls about an execution that has ended, as "METHOD PATH BODY" for REST and
// "Service/Method BODY" for RPCs. ID, CHILD, TASK, HUMAN, LEASE and KEY stand for the values of a
// subject.
const archivedCalls = `ExecutionService/Start {"name":"job","key":"KEY"}
ExecutionService/Start {"name":"job","key":"KEY","strategy":"RETURN_EXISTING"}
ExecutionService/Start {"name":"job","key":"KEY","strategy":"FAIL_ON_RUNNING"}
ExecutionService/Start {"name":"job","key":"KEY","correlation":"KEY","input":"{\"n\":1}","requestId":"start-KEY"}
ExecutionService/StartAndWait {"start":{"name":"job","key":"KEY"}}
ExecutionService/StartAndWait {"start":{"name":"job","key":"KEY","strategy":"RETURN_EXISTING"}}
ExecutionService/StartAndWait {"start":{"name":"job","key":"KEY","strategy":"RETURN_EXISTING"},"untilRefs":["h"]}
ExecutionService/Get {"executionId":"ID","tasks":true}
ExecutionService/Get {"executionId":"CHILD","tasks":true,"read":{"consistency":"STALE"}}
ExecutionService/List {"query":"workflowId = 'ID'","count":true,"tally":true}
ExecutionService/List {"query":"idempotencyKey = 'KEY'"}
ExecutionService/List {"query":"parentWorkflowId = 'ID'"}
ExecutionService/Wait {"executionId":"ID"}
ExecutionService/Wait {"executionId":"ID","untilRefs":["h"]}
ExecutionService/Wait {"executionId":"ID","untilRefs":["none"]}
ExecutionService/Watch {"executionId":"ID"}
ExecutionService/Stream {"executionId":"ID"}
ExecutionService/Session {"waits":[{"call":1,"executionId":"ID"}]}
ExecutionService/Session {"starts":[{"call":1,"start":{"name":"job","key":"KEY"}}]}
ExecutionService/Session {"starts":[{"call":1,"start":{"name":"job","key":"KEY","strategy":"RETURN_EXISTING"},"wait":true}]}
ExecutionService/Explain {"id":"ID"}
ExecutionService/Explain {"id":"TASK"}
ExecutionService/Explain {"id":"ID","ref":"w"}
ExecutionService/Inspect {"executionId":"ID"}
ExecutionService/Signal {"executionId":"ID"}
ExecutionService/PushMessage {"executionId":"ID","body":"{}"}
ExecutionService/Pause {"executionId":"ID"}
ExecutionService/Resume {"executionId":"ID"}
ExecutionService/Terminate {"executionId":"ID","reason":"late"}
ExecutionService/Terminate {"executionId":"CHILD"}
ExecutionService/Restart {"executionId":"ID"}
ExecutionService/Restart {"executionId":"CHILD"}
ExecutionService/Cancel {"executionId":"ID"}
ExecutionService/Compensate {"executionId":"ID"}
ExecutionService/ResolveCompensations {"executionId":"ID","dismiss":[1]}
ExecutionService/Resolve {"executionId":"ID","call":"w","action":"HAPPENED"}
FunctionService/Calls {"executionId":"ID"}
ExecutionService/Retry {"executionId":"ID"}
ExecutionService/Retry {"executionId":"ID","dryRun":true}
ExecutionService/Rerun {"executionId":"ID"}
ExecutionService/Rerun {"executionId":"ID","taskId":"TASK"}
ExecutionService/Rerun {"executionId":"ID","taskId":"TASK","dryRun":true}
ExecutionService/Rerun {"executionId":"ID","taskId":"CHILDTASK"}
ExecutionService/Rerun {"executionId":"ID","taskId":"CHILDTASK","dryRun":true}
ExecutionService/Skip {"executionId":"ID","ref":"last"}
ExecutionService/Jump {"executionId":"ID","ref":"last"}
ExecutionService/Upgrade {"executionId":"ID"}
ExecutionService/Upgrade {"executionId":"ID","dryRun":true}
ExecutionService/SetVariables {"executionId":"ID","variables":"{\"a\":1}"}
ExecutionService/ResetCallbacks {"executionId":"ID"}
ExecutionService/Decide {"executionId":"ID"}
BuildService/Replay {"executionId":"ID","target":"shop/1"}
ExecutionService/Delete {"executionId":"ID"}
ExecutionService/Delete {"executionId":"CHILD"}
ExecutionService/DeleteTree {"executionId":"ID"}
ExecutionService/DeleteTree {"executionId":"ID","dryRun":true}
DefinitionService/Test {"start":{"name":"part","key":"KEY"}}
TaskService/Get {"taskId":"TASK"}
TaskService/List {"query":"taskId = 'TASK'"}
TaskService/List {"query":"workflowId = 'ID'","count":true}
TaskService/ResolveParked {"action":"RESUME","executionId":"ID"}
TaskService/Logs {"taskId":"TASK"}
TaskService/Complete {"taskId":"TASK","lease":"LEASE"}
TaskService/Complete {"taskId":"TASK","lease":"1"}
TaskService/Complete {"taskId":"TASK","lease":"LEASE","requestId":"complete-KEY"}
TaskService/Fail {"taskId":"TASK","lease":"LEASE"}
TaskService/AppendChunks {"taskId":"TASK","lease":"LEASE","number":1,"chunks":["1"]}
TaskService/Checkpoint {"taskId":"TASK","lease":"LEASE","number":1}
TaskService/IssueCallback {"taskId":"TASK","lease":"LEASE","ref":"callback","id":"handle"}
TaskService/AppendLogs {"taskId":"TASK","lines":[{"text":"late"}]}
TaskService/Extend {"taskId":"TASK","lease":"LEASE"}
TaskService/Update {"taskId":"TASK","status":"COMPLETED"}
TaskService/Update {"taskId":"TASK","status":"IN_PROGRESS","extendLease":true}
TaskService/Update {"executionId":"ID","ref":"w","status":"FAILED"}
HumanService/Assign {"taskId":"HUMAN","assignee":"ann"}
HumanService/Escalate {"taskId":"HUMAN"}
WorkerService/Work {"reports":[{"call":1,"taskId":"TASK","lease":"LEASE","complete":{}}]}
WorkerService/Work {"reports":[{"call":1,"taskId":"TASK","lease":"LEASE","fail":{}}]}
WorkerService/Work {"reports":[{"call":1,"taskId":"TASK","lease":"LEASE","progress":{}}]}
WorkerService/Work {"reports":[{"call":1,"taskId":"TASK","lease":"LEASE","extend":{}}]}
WorkerService/Work {"reports":[{"call":1,"taskId":"TASK","lease":"LEASE","return":{}}]}
POST /workflow {"name":"job","idempotencyKey":"KEY"}
POST /workflow {"name":"job","idempotencyKey":"KEY","idempotencyStrategy":"RETURN_EXISTING"}
POST /workflow/execute/job/1 {"idempotencyKey":"KEY","idempotencyStrategy":"RETURN_EXISTING"}
POST /workflow/execute/job/1?returnStrategy=BLOCKING_TASK&waitUntilTaskRef=h {"idempotencyKey":"KEY","idempotencyStrategy":"RETURN_EXISTING"}
POST /workflow/execute/job/1?returnStrategy=BLOCKING_TASK&waitUntilTaskRef=inner {"idempotencyKey":"KEY","idempotencyStrategy":"RETURN_EXISTING"}
POST /workflow/job?withKey {}
POST /workflow/start/job/1?withKey {}
POST /workflow/execute/job?withKey {}
GET /workflow/execute/job?withKey
GET /workflow/ID
GET /workflow/CHILD
GET /workflow/ID/status?includeOutput=true&includeVariables=true
GET /workflow/ID/tasks
GET /workflow/job/correlated/KEY?includeClosed=true&includeTasks=true
POST /workflow/job/correlated?includeClosed=true ["KEY"]
POST /workflow/correlated/batch?includeClosed=true {"workflowNames":["job"],"correlationIds":["KEY"]}
GET /workflow/search?query=workflowId%3D'ID'
GET /workflow/search-v2?query=workflowId%3D'ID'
GET /workflow/search-by-tasks?query=taskId%3D'TASK'
GET /workflow/search-by-tasks-v2?query=taskId%3D'TASK'
GET /tasks/search?query=taskId%3D'TASK'
GET /tasks/search-v2?query=taskId%3D'TASK'
PUT /workflow/ID/pause
PUT /workflow/ID/resume
POST /workflow/ID/restart
POST /workflow/ID/retry
POST /workflow/ID/rerun {"reRunFromTaskId":"TASK"}
DELETE /workflow/ID
DELETE /workflow/ID/remove
DELETE /workflow/ID/remove?tree=true
DELETE /workflow/ID/terminate-remove
PUT /workflow/ID/skiptask/last {}
POST /workflow/ID/jump/last {}
POST /workflow/ID/upgrade {"name":"job"}
POST /workflow/ID/resetcallbacks
PUT /workflow/decide/ID
POST /workflow/ID/variables {"a":1}
POST /workflow/ID/messages {}
POST /workflow/ID/state {}
POST /workflow/ID/state {"variables":{"a":1}}
POST /workflow/ID/state {"taskReferenceName":"w","taskResult":{"status":"COMPLETED"}}
PUT /workflow/bulk/pause ["ID"]
PUT /workflow/bulk/resume ["ID"]
POST /workflow/bulk/restart ["ID"]
POST /workflow/bulk/retry ["ID"]
POST /workflow/bulk/terminate ["ID"]
POST /workflow/bulk/delete ["ID","CHILD"]
DELETE /workflow/bulk/remove ["ID"]
DELETE /workflow/bulk/terminate-remove ["ID"]
POST /workflow/bulk/search ["ID"]
GET /workflow/ID/size
POST /admin/sweep/requeue/ID
POST /admin/consistency/verifyAndRepair/ID
GET /tasks/TASK
GET /tasks/TASK/log
POST /tasks/TASK/log "late line"
POST /tasks/TASK/ack
GET /tasks/queue/work/TASK
POST /tasks {"workflowInstanceId":"ID","taskId":"TASK","status":"COMPLETED"}
POST /tasks {"workflowInstanceId":"ID","taskId":"TASK","status":"COMPLETED","logs":[{"log":"late line"}]}
POST /tasks {"workflowInstanceId":"ID","taskId":"TASK","status":"FAILED","lease":"LEASE"}
POST /tasks {"workflowInstanceId":"ID","taskId":"TASK","status":"IN_PROGRESS","lease":"LEASE","extendLease":true}
POST /tasks/update-v2 {"workflowInstanceId":"ID","taskId":"TASK","status":"COMPLETED"}
POST /tasks/ID/w/COMPLETED {}
POST /tasks/ID/w/COMPLETED/sync {}
POST /tasks/ID/COMPLETED/signal {}
POST /tasks/ID/COMPLETED/signal/sync {}
POST /queue/update/ID/w/COMPLETED {}
POST /queue/update/ID/task/TASK/COMPLETED {}`

func allArchivedCalls() []string {
	calls := strings.Split(archivedCalls, "\n")
	verbs := apiv1.BulkExecutionsRequest_PAUSE.Descriptor().Values()
	for i := 1; i < verbs.Len(); i++ {
		for _, dryRun := range []bool{false, true} {
			calls = append(calls, fmt.Sprintf(`ExecutionService/Bulk {"verb":%q,"executionIds":["ID"],"ref":"last","input":"{}","dryRun":%t}`, verbs.Get(i).Name(), dryRun))
		}
	}
	return calls
}

func TestArchivedExecutionsAnswerLikeThoseInMemory(t *testing.T) {
	t.Parallel()
	for status, end := range map[string]string{
		"COMPLETED":  `TaskService/Complete {"taskId":"TASK","lease":"LEASE","requestId":"complete-KEY"}`,
		"FAILED":     `TaskService/Fail {"taskId":"TASK","lease":"LEASE","terminal":true,"reason":"declined"}`,
		"TERMINATED": `ExecutionService/Terminate {"executionId":"ID","reason":"stopped"}`,
	} {
		t.Run(status, func(t *testing.T) {
			t.Parallel()
			c := startJobCluster(t)
			calls := allArchivedCalls()
			archived, inMemory := make([]subject, len(calls)), make([]subject, len(calls))
			for i := range calls {
				archived[i] = newSubject(t, c, fmt.Sprint("key-a", i), end)
			}
			for tries := 0; archivedCount(t, c) < 2*len(calls); tries++ {
				if c.Advance(time.Minute); tries == 20 {
					t.Fatalf("got %d archived executions, want %d", archivedCount(t, c), 2*len(calls))
				}
			}
			for i := range calls {
				inMemory[i] = newSubject(t, c, fmt.Sprint("key-m", i), end)
			}
			for i, call := range calls {
				if diff := cmp.Diff(inMemory[i].observe(call), archived[i].observe(call)); diff != "" {
					t.Errorf("%s (-in memory, +archived):\n%s", call, diff)
				}
			}
		})
	}
}

func TestArchivedCallsCoverEveryRouteAndRPCThatNamesAnExecution(t *testing.T) {
	t.Parallel()
	covered := func(pattern string) {
		t.Helper()
		if !slices.ContainsFunc(allArchivedCalls(), regexp.MustCompile("^"+pattern+`([ ?]|$)`).MatchString) {
			t.Errorf("archivedCalls has no call that matches %s", pattern)
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("pawl.api.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			methods := f.Services().Get(i).Methods()
			for j := range methods.Len() {
				if m := methods.Get(j); namesExecution(m.Input()) {
					covered(fmt.Sprint(m.Parent().Name(), "/", m.Name()))
				}
			}
		}
		return true
	})
	var document struct{ Paths map[string]map[string]any }
	s := subject{t: t, c: sdktest.Start(t, 1)}
	if _, body := s.http("GET", "/api-docs", ""); json.Unmarshal([]byte(body), &document) != nil || len(document.Paths) == 0 {
		t.Fatalf("got %.200s, want an OpenAPI document", body)
	}
	for path, methods := range document.Paths {
		if !strings.Contains(path, "{workflowId}") && !strings.Contains(path, "{taskId}") && !strings.Contains(path, "/workflow/bulk/") {
			continue
		}
		for method := range methods {
			covered(strings.ToUpper(method) + " " + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(strings.TrimPrefix(path, "/api"), `\w+`))
		}
	}
}

// namesExecution reports whether a request has an execution id, a task id or an idempotency key.
func namesExecution(m protoreflect.MessageDescriptor) bool {
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		if slices.Contains([]protoreflect.Name{"execution_id", "execution_ids", "task_id"}, f.Name()) || f.Message() != nil && namesExecution(f.Message()) {
			return true
		}
	}
	return m.Name() == "StartExecutionRequest"
}

func startJobCluster(t *testing.T) *sdktest.Cluster {
	return sdktest.Start(t, 1, `{"name":"work","retryCount":0}`,
		`{"name":"part","tasks":[{"name":"inner","taskReferenceName":"inner","type":"NOOP"}]}`,
		`{"name":"job","version":1,"outputParameters":{"n":"${workflow.input.n}"},"tasks":[
		  {"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"part"}},
		  {"name":"h","taskReferenceName":"h","type":"HUMAN"},
		  {"name":"work","taskReferenceName":"w"},
		  {"name":"last","taskReferenceName":"last","type":"NOOP"}]}`)
}

func archivedCount(t *testing.T, c *sdktest.Cluster) int {
	st, err := c.Client.Cluster().Status(t.Context(), &apiv1.ClusterStatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return int(st.History.Executions)
}

// subject is an execution of the definition job that has ended. Each call gets a subject of its own.
type subject struct {
	t                                             *testing.T
	c                                             *sdktest.Cluster
	key, id, child, childTask, human, task, lease string
}

func newSubject(t *testing.T, c *sdktest.Cluster, key, end string) subject {
	s := subject{t: t, c: c, key: key + "."}
	do := func(call, field string) string {
		answer := s.call(call)
		if !strings.HasPrefix(answer, "200 ") {
			t.Fatalf("%s: %s", call, answer)
		}
		_, value, _ := strings.Cut(strings.ReplaceAll(answer, `": "`, `":"`), `"`+field+`":"`)
		value, _, _ = strings.Cut(value, `"`)
		return value
	}
	s.id = do(`ExecutionService/Start {"name":"job","key":"KEY","correlation":"KEY","input":"{\"n\":1}","requestId":"start-KEY"}`, "executionId")
	s.child = do(`GET /workflow/ID`, "subWorkflowId")
	s.childTask = do(`GET /workflow/CHILD`, "taskId")
	s.human = do(`TaskService/Update {"executionId":"ID","ref":"h","status":"COMPLETED"}`, "taskId")
	polled, err := c.Client.Tasks().Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "w", Types: []string{"work"}, TimeoutMillis: 30_000})
	if err != nil || len(polled.Tasks) != 1 {
		t.Fatalf("got %v, %v; want one task", polled, err)
	}
	s.task, s.lease = polled.Tasks[0].TaskId, fmt.Sprint(polled.Tasks[0].Lease)
	do(`POST /tasks/TASK/log "first line"`, "")
	do(end, "")
	return s
}

// observe returns the answer to a call and the state of the subject afterwards, in lines that do
// not depend on ids or times.
func (s subject) observe(call string) []string {
	text := strings.Join([]string{s.call(call), s.call("GET /workflow/ID"), s.call("GET /workflow/CHILD"), s.call("GET /tasks/TASK/log")}, "\n")
	text = strings.ReplaceAll(text, s.key, "KEY")
	executions := []string{s.id[:28], s.child[:28]}
	text = idPrefix.ReplaceAllStringFunc(text, func(prefix string) string {
		if !slices.Contains(executions, prefix) {
			executions = append(executions, prefix)
		}
		return fmt.Sprintf("execution%d/", slices.Index(executions, prefix))
	})
	return regexp.MustCompile(`[,\n] *`).Split(varying.ReplaceAllString(text, "$1$2"), -1)
}

var (
	// idPrefix matches the part of an id that an execution shares with its tasks.
	idPrefix = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){4}`)
	// varying matches positions, leases, times, durations, and the digests of plans, which depend on ids.
	varying = regexp.MustCompile(`("(?:position|digest|\w*[lL]ease|\w*Time|\w*Millis|\w*Micros)":) *"?[\w:.+-]+"?|(lease |by )\d+|\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d{13}\b`)
)

// call makes one call of archivedCalls and returns the status and the body of the answer.
func (s subject) call(call string) string {
	call = strings.NewReplacer("CHILDTASK", s.childTask, "CHILD", s.child, "BLOCKING_TASK", "BLOCKING_TASK", "TASK", s.task,
		"HUMAN", s.human, "LEASE", s.lease, "KEY", s.key, "ID", s.id).Replace(call)
	name, body, _ := strings.Cut(call, " ")
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	switch name {
	case "ExecutionService/Watch":
		return s.watch(ctx, body)
	case "ExecutionService/Stream":
		stream, err := s.c.Client.Executions().Stream(ctx, parsed(s.t, body, &apiv1.StreamExecutionRequest{}))
		if err != nil {
			s.t.Fatal(err)
		}
		defer stream.Close()
		return fmt.Sprint(stream.Receive(), stream.Msg().GetStatus(), stream.Err())
	case "ExecutionService/Session":
		return s.session(ctx, body)
	case "WorkerService/Work":
		return s.report(ctx, body)
	}
	method, path := "POST", "/pawl.api.v1."+name
	if !strings.Contains(name, "/") {
		method = name
		path, body, _ = strings.Cut("/api"+body, " ")
	}
	status, answer := s.http(method, path, body)
	return fmt.Sprint(status, " ", answer)
}

// http sends a request. The query "withKey" stands for the headers of an idempotent start.
func (s subject) http(method, path, body string) (status int, answer string) {
	path, withKey := strings.CutSuffix(path, "?withKey")
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.c.Address(0)+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if withKey {
		req.Header.Set("X-Idempotency-Key", s.key)
		req.Header.Set("X-On-Conflict", "RETURN_EXISTING")
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	// The details of an RPC error also appear in base64, which hides their ids.
	return res.StatusCode, regexp.MustCompile(`"value":"[\w+/=]*"`).ReplaceAllString(string(data), "")
}

func parsed[M proto.Message](t *testing.T, text string, m M) M {
	if err := protojson.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	return m
}

func (s subject) watch(ctx context.Context, body string) (answers string) {
	stream, err := s.c.Client.Executions().Watch(ctx, parsed(s.t, body, &apiv1.WatchExecutionRequest{}))
	if err != nil {
		return err.Error()
	}
	defer stream.Close()
	for stream.Receive() {
		answers += protojson.Format(stream.Msg())
	}
	return fmt.Sprint(answers, stream.Err())
}

func (s subject) session(ctx context.Context, body string) string {
	req := parsed(s.t, body, &apiv1.SessionRequest{})
	stream, err := s.c.Client.Executions().Session(ctx)
	if err == nil {
		err = stream.Send(req)
	}
	all := &apiv1.SessionResponse{}
	for err == nil && len(all.Ended) == 0 && (len(all.Started) == 0 || req.Starts[0].Wait) {
		var res *apiv1.SessionResponse
		if res, err = stream.Receive(); err == nil {
			proto.Merge(all, res)
		}
	}
	return fmt.Sprint(protojson.Format(all), err)
}

func (s subject) report(ctx context.Context, body string) string {
	stream, err := s.c.Client.Workers().Work(ctx)
	if err == nil {
		err = stream.Send(&apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: s.key, Queues: []string{"idle"}}})
	}
	if err == nil {
		err = stream.Send(parsed(s.t, body, &apiv1.WorkRequest{}))
	}
	var res *apiv1.WorkResponse
	for err == nil && len(res.GetResults()) == 0 {
		res, err = stream.Receive()
	}
	return fmt.Sprint(protojson.Format(res), err)
}
