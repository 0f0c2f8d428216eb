package transport_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/transport"
	"github.com/pawlhq/pawl/transport/conductor"
)

// admittedRoles lists the built-in roles that may call each operation. It is written from the manual, and must
// not be derived from the operation table. The role admin and the key holder may call everything. "public"
// needs no credential, and "any" needs a valid one.
//
// A line names the RPCs of one service, or the methods of one REST route or mount.
var admittedRoles = map[string]string{
	"public": `
		AccessService GetLoginOptions
		GET /livez; GET /readyz; POST /grpc.health.v1.Health/Check; POST /grpc.health.v1.Health/Watch
		GET /api/health; GET /api/actuator/health; GET /api/actuator/info; GET /api/version
		GET /api/api-docs; GET /api/swagger-ui; GET /api/swagger-ui/{page...}; GET /docs/; GET /console; GET POST /dev/state
		POST /api/token; GET /auth/login/{provider}; GET /auth/callback; POST /auth/session; POST /auth/exchange
		POST /webhooks/{name}; POST /webhook/{name}; POST /api/webhook/{name}; GET POST /callbacks/{token}
		GET /mcp; GET /.well-known/oauth-protected-resource/mcp`,
	"any": `
		AccessService WhoAmI Logout Can; NamespaceService List; ClusterService Status; FunctionService Features; GET /api/token/userInfo`,
	"monitor": `
		ClusterService Activity; GET /api/metrics; GET /api/actuator/prometheus; GET /api/admin/config`,
	"viewer operator developer": `
		DefinitionService Validate Get List GetTaskType ListTaskTypes History; SchemaService Get List Check; PolicyService List Get ListKeys
		EventService GetHandler ListHandlers ListHandled ListWebhooks; IntegrationService Get List; ListenerService Get List
		ScheduleService Get List Next Runs; SettingService ListSecrets ListVariables; RetentionService List; EntityService Types Get List
		QueueService List Get; WorkerService List; HumanService List; TaskService List; BuildService List Get ListExecutions
		ExecutionService Get Find List Explain Inspect Watch Export Stream; GET /streams/{executionId}; GET /recordings/{executionId}; FunctionService Calls Triggers Removed
		GET /api/metadata/workflow; POST /api/metadata/workflow/validate; GET /api/metadata/workflow/latest-versions
		GET /demand; GET /api/metadata/workflow/names; GET /api/metadata/workflow/names-and-versions; GET /api/metadata/workflow/{name}
		GET /api/metadata/workflow/{name}/versions; GET /api/metadata/workflow/{name}/rate-limit; GET /api/metadata/workflow/{name}/tags
		GET /api/metadata/taskdefs; GET /api/metadata/taskdefs/{taskType}; GET /api/metadata/task/{name}/tags; GET /api/metadata/tags
		GET /api/metadata/webhook; GET /api/metadata/webhook/{id}; GET /api/schema; GET /api/schema/{name}; GET /api/schema/{name}/{version}
		GET /api/scheduler/schedules; GET /api/scheduler/schedules/search; GET /api/scheduler/schedules/tags; GET /api/scheduler/schedules/{name}
		GET /api/scheduler/schedules/{name}/tags; GET /api/scheduler/nextFewSchedules; GET /api/scheduler/search/executions
		GET /api/scheduler/admin/requeue; GET /api/admin/queues; GET /api/admin/task/{taskType}
		GET /api/event; GET /api/event/{event...}; GET /api/event/{name}/tags; GET /api/event/handler/{name}
		GET /api/event/execution; GET /api/event/execution/{name}; GET /api/event/message; GET /api/event/message/{event...}
		GET POST /api/secrets; GET /api/secrets-v2; GET /api/secrets/v2; GET /api/secrets/{key}; GET /api/secrets/{key}/exists
		GET /api/environment; GET /api/environment/{key}; GET /api/queue; GET /api/queue/size
		GET /api/tasks/queue/all; GET /api/tasks/queue/all/verbose; GET /api/tasks/queue/size; GET /api/tasks/queue/sizes
		GET /api/tasks/queue/polldata; GET /api/tasks/queue/polldata/all; GET /api/tasks/search; GET /api/tasks/search-v2
		GET /api/workflow/{workflowId}; GET /api/workflow/{workflowId}/status; GET /api/workflow/{workflowId}/tasks
		GET /api/workflow/running/{name}; GET /api/workflow/{name}/correlated/{correlationId}; POST /api/workflow/{name}/correlated
		POST /api/workflow/correlated/batch; GET /api/workflow/search; GET /api/workflow/search-v2
		GET /api/workflow/search-by-tasks; GET /api/workflow/search-by-tasks-v2`,
	"starter operator developer": `
		ExecutionService Start StartAndWait; POST /call/{name}; POST /mcp
		POST /api/workflow; POST /api/workflow/{name}; POST /api/workflow/start/{name}/{version}
		GET POST /api/workflow/execute/{name}; POST /api/workflow/execute/{name}/{version}`,
	"starter viewer operator developer": `
		ExecutionService Wait Session; GET /call/{name}/{executionId}`,
	"publisher operator developer": `
		EventService Publish; POST /api/event/handleIncomingEvent`,
	"worker developer": `
		WorkerService Work; TaskService Poll AppendChunks Checkpoint AppendLogs IssueCallback; FunctionService Register RegisterSteps; BuildService Register RegisterApplication
		GET /api/tasks/poll/{taskType}; GET /api/tasks/poll/batch/{taskType}; POST /api/tasks/{taskId}/ack; GET /api/tasks/queue/{taskType}/{taskId}`,
	"worker viewer operator developer": `
		TaskService Get Logs; GET /api/tasks/{taskId}; GET /api/tasks/{taskId}/log`,
	"worker operator developer": `
		TaskService Complete Fail Update Extend
		POST /api/tasks; POST /api/tasks/update-v2; POST /api/tasks/{taskId}/log; POST /api/tasks/{workflowId}/{taskRefName}/{status}
		POST /api/queue/update/{workflowId}/{taskRefName}/{status}; POST /api/queue/update/{workflowId}/task/{taskId}/{status}`,
	"operator developer": `
		ExecutionService Signal PushMessage Pause Resume Terminate Cancel Compensate Resolve ResolveCompensations Restart Retry Rerun Skip Jump Upgrade SetVariables ResetCallbacks Decide Bulk
		TaskService ResolveParked; BuildService Replay
		HumanService Assign Escalate; QueueService Pause Resume; ScheduleService Pause Resume Run; PolicyService Open Close; EntityService Set
		POST /api/tasks/{workflowId}/{status}/signal; POST /api/tasks/{workflowId}/{status}/signal/sync
		POST /api/tasks/{workflowId}/{taskRefName}/{status}/sync; POST /api/tasks/queue/requeue/{taskType}
		DELETE /api/workflow/{workflowId}; PUT /api/workflow/{workflowId}/pause; PUT /api/workflow/{workflowId}/resume
		POST /api/workflow/{workflowId}/restart; POST /api/workflow/{workflowId}/retry; POST /api/workflow/{workflowId}/rerun
		POST /api/workflow/{workflowId}/upgrade; POST /api/workflow/{workflowId}/resetcallbacks; POST /api/workflow/{workflowId}/variables
		POST /api/workflow/{workflowId}/messages; POST /api/workflow/{workflowId}/state; PUT /api/workflow/decide/{workflowId}
		PUT /api/workflow/{workflowId}/skiptask/{taskReferenceName}; POST /api/workflow/{workflowId}/jump/{taskReferenceName}
		PUT /api/workflow/bulk/pause; PUT /api/workflow/bulk/resume; POST /api/workflow/bulk/restart; POST /api/workflow/bulk/retry
		POST /api/workflow/bulk/terminate; POST /api/admin/sweep/requeue/{workflowId}; POST /api/admin/consistency/verifyAndRepair/{workflowId}
		GET PUT /api/scheduler/schedules/{name}/pause; GET PUT /api/scheduler/schedules/{name}/resume
		PUT /api/scheduler/bulk/pause; PUT /api/scheduler/bulk/resume; GET /api/scheduler/admin/pause; GET /api/scheduler/admin/resume`,
	"developer": `
		DefinitionService Apply Test Delete DeleteTaskType Rollback; SchemaService Put Delete; ScheduleService Put Delete; PolicyService Delete; BuildService Promote Delete SetWaker
		EventService PutHandler DeleteHandler PutWebhook DeleteWebhook; IntegrationService Put Delete Check; ListenerService Put Delete Drop
		SettingService PutSecret DeleteSecret PutVariable DeleteVariable; ExecutionService Delete DeleteTree; RetentionService Set Remove Erase; EntityService Delete
		POST PUT /api/metadata/workflow; DELETE /api/metadata/workflow/{name}/{version}; PUT DELETE /api/metadata/workflow/{name}/rate-limit
		POST PUT /api/metadata/taskdefs; DELETE /api/metadata/taskdefs/{taskType}; POST /api/workflow/test
		POST PUT DELETE /api/metadata/workflow/{name}/tags; POST PUT DELETE /api/metadata/task/{name}/tags
		POST PUT DELETE /api/scheduler/schedules/{name}/tags; POST PUT DELETE /api/event/{name}/tags
		POST /api/metadata/webhook; PUT DELETE /api/metadata/webhook/{id}; POST PUT /api/event; DELETE /api/event/{event...}
		POST /api/scheduler/schedules; DELETE /api/scheduler/schedules/{name}
		POST /api/schema; DELETE /api/schema/{name}; DELETE /api/schema/{name}/{version}
		PUT DELETE /api/secrets/{key}; PUT DELETE /api/environment/{key}
		DELETE /api/workflow/{workflowId}/remove; DELETE /api/workflow/{workflowId}/terminate-remove
		DELETE /api/workflow/bulk/remove; POST /api/workflow/bulk/delete; DELETE /api/workflow/bulk/terminate-remove`,
	"admin": `
		ClusterService Transfer CreateToken ChangeMember Resize AcceptHistoryLoss RefillHistory Backup; RetentionService SetMemory; POST /dev/kill-leader
		GET /debug/settings; GET /debug/profiles/{name}; NamespaceService Create Update Delete
		AccessService PutAccount ListAccounts DeleteAccount IssueToken ListTokens RevokeToken PutRole ListRoles DeleteRole
		AccessService PutBinding ListBindings DeleteBinding SetMode Report; ProviderService Put List Delete; AuditService List Status SetSink
		GET POST /api/applications; GET PUT DELETE /api/applications/{id}; GET PUT DELETE /api/applications/{id}/tags
		GET POST /api/applications/{id}/accessKeys; DELETE /api/applications/{id}/accessKeys/{keyId}
		POST /api/applications/{id}/accessKeys/{keyId}/status; GET /api/applications/key/{keyId}; POST DELETE /api/applications/{id}/roles/{role}
		POST DELETE /api/auth/authorization; GET /api/auth/authorization/{type}/{id}`,
}

// expectations returns the key of admittedRoles for each operation, by "METHOD path".
func expectations(t *testing.T) map[string]string {
	all := map[string]string{}
	for roles, text := range admittedRoles {
		for line := range strings.FieldsFuncSeq(strings.TrimSpace(text), func(r rune) bool { return r == '\n' || r == ';' }) {
			words := strings.Fields(line)
			for i := range len(words) - 1 {
				name := words[i] + " " + words[len(words)-1]
				if strings.HasSuffix(words[0], "Service") {
					name = "POST /pawl.api.v1." + words[0] + "/" + words[i+1]
				}
				if all[name] != "" {
					t.Errorf("%s has two expectations", name)
				}
				all[name] = roles
			}
		}
	}
	return all
}

// matrixOperation is an operation in the form "METHOD path", with the descriptor if it is an RPC.
type matrixOperation struct {
	name string
	rpc  protoreflect.MethodDescriptor
}

func allOperations() (list []matrixOperation) {
	for _, m := range transport.APIMethods() {
		list = append(list, matrixOperation{"POST /" + string(m.Parent().FullName()) + "/" + string(m.Name()), m})
	}
	for _, name := range slices.Concat(conductor.Operations(), transport.MountedOperations()) {
		switch {
		case strings.Contains(name, "console"):
			name = "GET /console"
		case name[0] == '/':
			name = "POST " + name
		}
		list = append(list, matrixOperation{name: name})
	}
	return list
}

var pathParameter = regexp.MustCompile(`\{[^}]*\}`)

// request fills path parameters and fields from the targets, and all other path parameters with a name that
// does not exist.
func (op matrixOperation) request(targets map[string]string) (call, contentType string, body []byte) {
	call = pathParameter.ReplaceAllStringFunc(op.name, func(parameter string) string {
		if value, ok := targets[strings.Trim(parameter, "{.}")]; ok {
			return value
		}
		return "unknown"
	})
	fields := map[string]string{}
	for name, value := range targets {
		if op.rpc != nil {
			if f := op.rpc.Input().Fields().ByJSONName(name); f != nil && f.Kind() == protoreflect.StringKind {
				fields[name] = value
			}
		}
	}
	body, _ = json.Marshal(fields)
	if op.rpc != nil && op.rpc.IsStreamingServer() {
		return call, "application/connect+json", append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}
	return call, "application/json", body
}

// keyedNode is a real node with a cluster key, which is a cluster of its own in the enforced mode.
type keyedNode struct {
	*server.Node
	t       *testing.T
	root    string
	http    *http.Client
	metrics string
}

func startKeyedNode(t *testing.T) *keyedNode {
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	ring := keyring.Generate()
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	site := func(mount func(string, http.Handler)) {
		mount("GET /console", transport.ConsoleFile{Handler: page})
		for _, pattern := range []string{"GET /docs/", "/dev/state", "GET /dev/state", "POST /dev/kill-leader"} {
			mount(pattern, page)
		}
	}
	c, err := testcluster.Start(testcluster.Config{
		Nodes: 1, Log: testlog.File(t, "node"),
		Configure: func(_ int, n *testcluster.Node) {
			n.Config.MetricsListen, n.Config.ClusterKey, n.Config.SecretKey, n.Options.Site = addrs[0], ring.Encode(), "", site
		},
		Failed: func(_ int, reason string) { t.Error("the node", reason) },
	})
	if err != nil {
		t.Fatal(err)
	}
	node := c.Nodes[0].Server()
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(func() {
		h2.CloseIdleConnections()
		if err := c.Nodes[0].Shutdown(); err != nil {
			t.Error(err)
		}
	})
	n := &keyedNode{Node: node, t: t, root: ring.RootToken(time.Now()), http: &http.Client{Transport: h2}, metrics: addrs[0]}
	testwait.Until(t, "the node enforces access", func() bool { return node.CaughtUp() && node.View().AccessSettings().Enforced })
	return n
}

func (n *keyedNode) send(token, call, contentType string, body []byte) (*http.Response, string) {
	method, path, _ := strings.Cut(call, " ")
	r, _ := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.Addr()+path, bytes.NewReader(body))
	r.Header.Set("Content-Type", contentType)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := n.http.Transport.RoundTrip(r)
	if err != nil {
		n.t.Errorf("%s: %v", call, err)
		return &http.Response{}, ""
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return resp, string(answer)
}

// must makes an RPC as the key holder, and returns one field of the response.
func (n *keyedNode) must(procedure, body, field string) string {
	n.t.Helper()
	resp, answer := n.send(n.root, "POST /pawl.api.v1."+procedure, "application/json", []byte(body))
	var fields map[string]any
	if err := json.Unmarshal([]byte(answer), &fields); err != nil || resp.StatusCode != http.StatusOK {
		n.t.Fatalf("%s: %d %s", procedure, resp.StatusCode, answer)
	}
	value, _ := fields[field].(string)
	return value
}

// outcome returns "unauthenticated", "permission_denied" or "admitted", and the response.
func (n *keyedNode) outcome(op matrixOperation, token string, targets map[string]string) (outcome, answer string) {
	call, contentType, body := op.request(targets)
	resp, answer := n.send(token, call, contentType, body)
	switch {
	case resp.Header.Get("WWW-Authenticate") != "":
		return "unauthenticated", answer
	case strings.Contains(answer, `"code":"permission_denied"`), resp.StatusCode == http.StatusForbidden && strings.Contains(answer, "lacks the permission"):
		return "permission_denied", answer
	case resp.StatusCode == http.StatusInternalServerError || answer == "404 page not found\n" || strings.Contains(answer, "No such endpoint"):
		return "broken", answer
	}
	return "admitted", answer
}

// callers returns a token for each built-in role and each kind of invalid credential.
func (n *keyedNode) callers() map[string]string {
	issue := func(account, roles, lifetime string) string {
		n.must("AccessService/PutAccount", `{"name":"`+account+`","roles":[`+roles+`]}`, "")
		return n.must("AccessService/IssueToken", `{"account":"`+account+`","ttlSeconds":`+lifetime+`}`, "secret")
	}
	tokens := map[string]string{"none": "", "root": n.root, "expired": issue("expired", `"admin"`, "1"), "revoked": issue("revoked", `"admin"`, "0"), "unbound": issue("unbound", "", "0")}
	for _, role := range access.BuiltInRoles() {
		tokens[role.Name] = issue(role.Name, `"`+role.Name+`"`, "0")
	}
	id, _, _ := access.SplitToken(tokens["admin"])
	tokens["wrong"] = access.JoinToken(id, strings.Repeat("0", 64))
	n.must("AccessService/RevokeToken", `{"subject":"account:revoked"}`, "")
	testwait.Until(n.t, "the token expires", func() bool {
		_, answer := n.send(tokens["expired"], "GET /api/metadata/workflow", "", nil)
		return strings.Contains(answer, "EXPIRED_TOKEN")
	})
	return tokens
}

func expectedOutcome(roles, caller string) string {
	switch {
	case roles == "public":
		return "admitted"
	case slices.Contains([]string{"none", "wrong", "expired", "revoked"}, caller):
		return "unauthenticated"
	case roles == "any" || caller == "admin" || caller == "root" || slices.Contains(strings.Fields(roles), caller):
		return "admitted"
	}
	return "permission_denied"
}

// contents summarises everything that a refused call must not change. Every audited change moves a chain's head.
func (n *keyedNode) contents(execution string) string {
	_, workflow := n.send(n.root, "GET /api/workflow/"+execution, "", nil)
	v := n.View()
	summary, _ := json.Marshal([]any{v.AuditChain(access.ChainAccess), v.AuditChain(access.ChainWork), v.Count(0, ""), workflow})
	return string(summary)
}

func TestEveryOperationAgainstEveryCaller(t *testing.T) {
	t.Parallel()
	expected, operations := expectations(t), allOperations()
	for _, op := range operations {
		if expected[op.name] == "" {
			t.Fatalf("%s has no expectation in admittedRoles", op.name)
		}
	}
	if len(expected) != len(operations) {
		t.Errorf("got %d expectations for %d operations", len(expected), len(operations))
	}
	n := startKeyedNode(t)
	tokens := n.callers()
	definition, _ := json.Marshal(`{"name":"greet","version":1,"tasks":[{"name":"mail","taskReferenceName":"m","type":"SIMPLE"}]}`)
	n.must("DefinitionService/Apply", `{"source":`+string(definition)+`}`, "")
	id := n.must("ExecutionService/Start", `{"name":"greet"}`, "executionId")
	var workflow struct{ Tasks []struct{ TaskID string } }
	if _, answer := n.send(n.root, "GET /api/workflow/"+id, "", nil); json.Unmarshal([]byte(answer), &workflow) != nil || len(workflow.Tasks) != 1 {
		t.Fatalf("got the workflow %s, want one task", answer)
	}
	check := func(admitted bool, targets map[string]string) {
		var calling sync.WaitGroup
		for caller, token := range tokens {
			calling.Go(func() {
				for _, op := range operations {
					want := expectedOutcome(expected[op.name], caller)
					if (want == "admitted") != admitted {
						continue
					}
					got, answer := n.outcome(op, token, targets)
					if got != want || want == "permission_denied" && !strings.Contains(answer, "account:"+caller+" (token ") {
						t.Errorf("%s as %s: got %s, want %s: %.300s", op.name, caller, got, want, answer)
					}
				}
			})
		}
		calling.Wait()
	}
	// The refused calls aim at things that exist, so most would have an effect if they were admitted.
	before := n.contents(id)
	check(false, map[string]string{
		"executionId": id, "workflowId": id, "taskId": workflow.Tasks[0].TaskID, "name": "greet", "taskType": "mail", "version": "1",
		"taskRefName": "m", "taskReferenceName": "m", "ref": "m", "status": "COMPLETED", "account": "viewer", "subject": "account:viewer", "id": "viewer",
	})
	if after := n.contents(id); after != before {
		t.Errorf("the refused calls changed\n%s\nto\n%s", before, after)
	}
	check(true, map[string]string{"to": "unknown"})

	if resp, err := n.http.Get("http://" + n.Addr() + "/metrics"); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("/metrics on the client port: got %v and %v, want 401", resp, err)
	}
	if resp, err := http.Get("http://" + n.metrics + "/metrics"); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("/metrics on metrics_listen: got %v and %v, want 200", resp, err)
	}
}
