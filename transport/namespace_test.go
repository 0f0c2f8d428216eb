package transport_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

// startNamespace starts one node, and returns the administrator of its new namespace "red".
func startNamespace(t *testing.T, settings ...string) (*sharedCluster, caller) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := startSharedCluster(t, 1)
	return c, c.create("red", settings...)
}

// defineReply registers a workflow that immediately completes with a note. It is also an MCP tool.
func (c caller) defineReply(name, note string) {
	c.define(name, taskOf("SET_VARIABLE", "s", `{"a":1}`), `"outputParameters":{"note":"`+note+`"}`, `"pawl":{"tool":true}`, `"description":"`+note+`"`)
}

func (c caller) defineHold() { c.define("hold", taskOf("WAIT", "w", "{}")) }

func TestPathPrefixSelectsTheNamespace(t *testing.T) {
	c, red := startNamespace(t)
	root, anonymous := c.root(""), caller{cluster: c}
	for note, x := range map[string]caller{"crimson": red, "ivory": root} {
		x.defineReply("reply", note)
		x.defineHold()
		x.rpc("SettingService/PutSecret", `{"name":"key","value":%q}`, note)
		x.put("EventService/PutWebhook", `{"name":"hook","verifier":"header","header":"X-Key","secret":"key"}`)
	}
	for prefix, note := range map[string]string{"": "ivory", "/ns/default": "ivory", "/ns/red": "crimson"} {
		got := root.send("GET "+prefix+"/api/metadata/workflow/reply", "").want(200, note)
		if name := got.header.Get(gate.NamespaceHeader); name != cmp.Or(strings.TrimPrefix(prefix, "/ns/"), "default") {
			t.Errorf("got the header %q for the prefix %q", name, prefix)
		}
		root.send("POST "+prefix+"/pawl.api.v1.DefinitionService/Get", `{"name":"reply"}`).want(200, note)
		root.send("POST "+prefix+"/call/reply", "{}").want(200, note)
		root.send("POST "+prefix+"/mcp", toolCall("reply", "{}"), mcpAccept...).want(200, note)
		anonymous.send("POST "+prefix+"/webhooks/hook", "{}", "X-Key", note).want(204)
		anonymous.send("POST "+prefix+"/api/webhook/hook", "{}", "X-Key", note).want(204)
	}
	anonymous.send("POST /ns/red/webhooks/hook", "{}", "X-Key", "ivory").want(401)
	anonymous.send("POST /webhooks/hook", "{}", "X-Key", "crimson").want(401)

	// A client follows the Location without the header that has selected the namespace.
	for _, got := range []reply{root.send("POST /ns/red/call/hold?wait=0", ""), root.in("red").send("POST /call/hold?wait=0", "")} {
		location := got.want(202).header.Get("Location")
		root.send("GET "+location+"?wait=0", "").want(202, "RUNNING")
		root.send("GET "+strings.TrimPrefix(location, "/ns/red")+"?wait=0", "").want(404)
	}

	const path = "/api/metadata/workflow/reply"
	root.in("red").send("GET /ns/red"+path, "").want(200, "crimson")
	root.in("default").send("GET /ns/red"+path, "").want(400, "both")
	root.in("red").send("POST /ns/default/call/reply", "").want(400, "both")
	root.in("red").send("GET "+path, "", gate.NamespaceHeader, "default").want(400, "both")
	root.send("GET /ns/Red"+path, "").want(400)
}

func TestUnusualPathNeverLosesItsNamespace(t *testing.T) {
	c, red := startNamespace(t)
	root := c.root("")
	for note, x := range map[string]caller{"crimson": red, "ivory": root} {
		x.defineReply("reply", note)
		x.rpc("SettingService/PutVariable", `{"name":"a","value":%q}`, note)
		x.define("a/b", taskOf("WAIT", "w", "{}"), `"description":"`+note+`"`)
	}
	root.send("GET /ns/red/api/metadata/workflow/a%2Fb", "").want(200, "crimson")
	root.send("GET /ns/r%65d/api/metadata/workflow/a%2Fb", "").want(200, "crimson")
	for _, prefix := range []string{"/ns/red/", "/ns//red", "//ns/red", "/ns/", "/ns/red%2F", "/ns%2Fred", "/ns/red/.", "/ns/red/..", "/ns/red/ns/default", "/ns/red/x/.."} {
		for _, call := range []string{"GET %s/api/environment/a", "POST %s/call/reply", "POST %s/pawl.api.v1.SettingService/ListVariables"} {
			got := root.send(fmt.Sprintf(call, prefix), "{}").without("ivory")
			if to := got.header.Get("Location"); got.status == 0 || got.status >= 500 || to != "" && !strings.HasPrefix(to, "/ns/red/") {
				t.Errorf("%s with the Location %q, want a response from red or a client error", got, to)
			}
		}
	}
}

func TestUnknownNamespaceIsRefused(t *testing.T) {
	c, _ := startNamespace(t)
	c.root("green").try("DefinitionService/List", "{}").want(400, "failed_precondition", "pawl namespace create green")
	c.root("").send("GET /ns/green/api/metadata/workflow", "").want(409, "green")
	c.root("").send("POST /ns/green/call/f", "").want(409, "green")
	for _, name := range []string{"red", "green"} {
		caller{cluster: c, namespace: name}.try("DefinitionService/List", "{}").want(401)
	}
}

func TestExistingGrantsReachNoNewNamespace(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := startSharedCluster(t, 1)
	callers := map[string]caller{}
	for _, role := range access.BuiltInRoles() {
		callers[role.Name] = c.root("").account(role.Name, role.Name)
	}
	red := newTwin(c.create("red"), "red", "crimson")
	admin := callers[access.RoleAdmin]
	delete(callers, access.RoleAdmin)
	admin.in("red").defineHold()
	id := admin.in("red").start("hold", "{}")
	red.tokenID = "unknown"
	calls := generator{red, red, ids{execution: id, task: red.get(id).field("tasks", 0, "id")}}.calls()
	tenant := c.tenantOfDefault().in("red")
	for _, call := range calls {
		if call.op.Reach == gate.InNamespace && len(call.op.AnyOf) > 0 {
			if got := tenant.send(call.call, call.body, call.header...); !got.isDenied() {
				t.Errorf("%s, want permission_denied", got)
			}
		}
	}
	for _, x := range callers {
		x.in("red").try("AccessService/WhoAmI", "{}").want(200).without(`"permission":"execution.`, `"permission":"definition.`, `"permission":"task.`, `"permission":"event.`)
	}
	viewer := callers[access.RoleViewer]
	viewer.try("NamespaceService/List", "{}").want(200, "default").without(`"red"`)
	red.rpc("AccessService/PutBinding", `{"binding":{"subject":"account:default/viewer","role":"viewer"}}`)
	viewer.in("red").get(id).want(200)
	viewer.try("NamespaceService/List", "{}").want(200, `"red"`)
}

func TestAdministratorOfANamespaceGainsNothingOutsideIt(t *testing.T) {
	c, red := startNamespace(t)
	root, blue := c.root(""), c.create("blue")
	outsider := root.account("boss", access.RoleViewer)
	red.try("AccessService/WhoAmI", "{}").want(200, "account:red/boss").without(`"permission":"cluster.`)
	red.try("NamespaceService/List", "{}").want(200, `"red"`).without("blue", "default")
	red.try("NamespaceService/Update", `{"name":"red","allowAddresses":{"ranges":["127.0.0.1"]}}`).want(403)

	// None of these calls may give anybody a right outside red, whether it is refused or applies to red.
	for _, name := range []string{"default", "blue"} {
		red.try("AccessService/PutBinding", `{"binding":{"subject":"account:boss","role":"admin","namespace":%q}}`, name)
		red.try("AccessService/PutBinding", `{"binding":{"subject":"account:%s/boss","role":"admin"}}`, name)
		for procedure, body := range map[string]string{
			"IssueToken": `{"account":"%s/boss"}`, "PutAccount": `{"name":"%s/boss","disabled":true}`, "DeleteAccount": `{"name":"%s/boss"}`,
		} {
			if got := red.try("AccessService/"+procedure, body, name); got.status < 400 || got.status >= 500 {
				t.Errorf("%s, want a client error for the account of %s", got, name)
			}
		}
		red.try("AccessService/RevokeToken", `{"subject":"account:%s/boss"}`, name)
		red.try("AccessService/ListTokens", `{"subject":"account:%s/boss"}`, name).without(`"id"`)
		red.in(name).try("DefinitionService/List", "{}").want(403)
		red.in(name).try("AccessService/ListAccounts", "{}").want(403)
		red.in(name).try("AuditService/List", "{}").want(403)
	}
	for _, x := range []caller{red, red.in("default"), red.account("second", access.RoleAdmin), outsider, outsider.in("red")} {
		x.try("NamespaceService/Create", `{"name":"green"}`).want(403)
		x.try("ClusterService/Activity", "{}").want(403)
		x.send("GET /api/metrics", "").want(403)
	}
	outsider.try("DefinitionService/List", "{}").want(200)
	outsider.try("SettingService/PutVariable", `{"name":"a","value":"b"}`).want(403)
	blue.try("AccessService/ListAccounts", "{}").want(200)
	blue.in("red").try("DefinitionService/List", "{}").want(403)
	root.try("AccessService/PutBinding", `{"binding":{"subject":"account:red/boss","role":"admin"}}`).want(400)
}

func TestQuotaRefusesOnlyNewStarts(t *testing.T) {
	c, red := startNamespace(t, `"maxOpen":2`)
	root := c.root("")
	root.defineHold()
	red.defineHold()
	red.define("parent", taskOf("WAIT", "w", "{}")+","+taskOf("SUB_WORKFLOW", "child", "{}", `"subWorkflowParam":{"name":"hold"}`))
	red.defineReply("reply", "note")
	red.put("EventService/PutHandler", `{"name":"h","event":"conductor:e","active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"hold"}}]}`)
	const keyed = `{"name":"hold","key":"k","strategy":"RETURN_EXISTING"}`
	first, parent := red.rpc("ExecutionService/Start", keyed).field("executionId"), red.start("parent", "{}")

	red.try("ExecutionService/Start", `{"name":"hold"}`).want(429, "resource_exhausted", "max_open")
	red.send("POST /api/workflow/hold", "{}").want(429)
	red.send("POST /call/hold?wait=0", "{}").want(429)
	red.try("ExecutionService/Start", keyed).want(200, first)
	root.start("hold", "{}")
	red.rpc("ExecutionService/Signal", `{"executionId":%q,"ref":"w"}`, parent)
	red.put("ScheduleService/Put", `{"name":"s","cronExpression":"* * * * * *","startWorkflowRequest":{"name":"reply"}}`)
	red.await("COMPLETED", "ExecutionService/List", `{"definition":"reply"}`)
	red.rpc("ScheduleService/Delete", `{"name":"s"}`)
	red.rpc("EventService/Publish", `{"event":"conductor:e","messageId":"m","payload":"{}"}`)
	red.await(`"4"`, "NamespaceService/List", "{}")

	wantMetrics := func(present []string, absent string) {
		t.Helper()
		testwait.NoError(t, "the metrics", func() error {
			body := root.send("GET /api/metrics", "").body
			for _, line := range present {
				if !strings.Contains(body, "\n"+line+"\n") || strings.Contains(body, "\n"+absent) {
					return fmt.Errorf("got %s, want %s and no %s", body, line, absent)
				}
			}
			return nil
		})
	}
	wantMetrics([]string{`pawl_open_executions{pawl_namespace="red"} 4`, `pawl_open_executions_quota{pawl_namespace="red"} 2`, "pawl_open_executions 1"},
		"pawl_open_executions_quota ")

	root.rpc("NamespaceService/Update", `{"name":"red","maxOpen":4}`)
	red.try("ExecutionService/Start", `{"name":"hold"}`).want(429)
	red.rpc("ExecutionService/Terminate", `{"executionId":%q}`, first)
	red.start("hold", "{}")
	root.rpc("NamespaceService/Update", `{"name":"red","maxOpen":0}`)
	red.start("hold", "{}")
	wantMetrics([]string{`pawl_open_executions{pawl_namespace="red"} 5`}, "pawl_open_executions_quota")
}

func TestDeletedNamespaceLeavesNothingToItsSuccessor(t *testing.T) {
	c, red := startNamespace(t, `"maxOpen":7`)
	root := c.root("")
	guest := root.account("guest", access.RoleViewer)
	red.rpc("AccessService/PutBinding", `{"binding":{"subject":"account:default/guest","role":"viewer"}}`)
	red.put("DefinitionService/Apply", `{"name":"crimson","retryCount":1}`)
	red.rpc("RetentionService/Set", `{"rule":{"definition":"crimson","number":5}}`)
	red.defineReply("reply", "crimson")
	const start = `{"name":"reply","key":"k","requestId":"r"}`
	id := red.rpc("ExecutionService/Start", start).field("executionId")
	red.finish(id).want(200, "COMPLETED")
	root.try("NamespaceService/Delete", `{"name":"red"}`).want(400, "executions (1)", "definitions (1)")
	red.rpc("DefinitionService/Delete", `{"name":"reply","version":1}`)
	c.archive(id)
	root.try("NamespaceService/Delete", `{"name":"red","dryRun":true}`).want(400, "executions (1)")
	root.try("NamespaceService/Delete", `{"name":"red"}`).want(400, "executions (1)")
	root.try("NamespaceService/Delete", `{"name":"default"}`).want(400, "cannot be deleted")
	red.rpc("ExecutionService/Delete", `{"executionId":%q}`, id)

	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	ofRoot, ofAccount := c.root("red").openStream(ctx, "crimson"), red.openStream(ctx, "crimson")
	red.await("crimson", "WorkerService/List", "{}")
	for _, s := range []*workStream{ofRoot, ofAccount} { // A result shows that the node has admitted the stream.
		c.check(s.Send(&apiv1.WorkRequest{Reports: []*apiv1.Report{{Call: 1, TaskId: id, What: &apiv1.Report_Extend{}}}}))
		_, err := s.Receive()
		c.check(err)
	}
	root.await("position", "NamespaceService/Delete", `{"name":"red"}`)
	if err := streamEnd(ofRoot); connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), "has been deleted") {
		t.Errorf("the key holder's stream ended with %v, want no_namespace", err)
	}
	if err := streamEnd(ofAccount); connect.CodeOf(err) != connect.CodeFailedPrecondition && connect.CodeOf(err) != connect.CodeUnauthenticated {
		t.Errorf("the account's stream ended with %v, want no_namespace or unauthenticated", err)
	}
	c.root("red").try("DefinitionService/List", "{}").want(400, "does not exist")

	successor := c.create("red")
	red.try("DefinitionService/List", "{}").want(401)
	guest.in("red").try("DefinitionService/List", "{}").want(403)
	successor.try("NamespaceService/List", "{}").want(200, `"red"`).without("maxOpen")
	for _, procedure := range []string{"DefinitionService/ListTaskTypes", "QueueService/List", "RetentionService/List", "WorkerService/List",
		"AccessService/ListBindings", "AuditService/List", "ExecutionService/List"} {
		successor.try(procedure, "{}").want(200).without("crimson", "guest", id)
	}
	successor.get(id).want(http.StatusNotFound)
	successor.defineReply("reply", "cobalt")
	successor.finish(successor.rpc("ExecutionService/Start", start).without(id).field("executionId")).want(200, "cobalt")
}

// streamEnd returns the error that ends a worker stream.
func streamEnd(s *workStream) error {
	for {
		if _, err := s.Receive(); err != nil {
			return err
		}
	}
}

func TestSuggestedCommandsNameTheirNamespaceIfThereAreSeveral(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := startSharedCluster(t, 1)
	const build = `{"name":"shop/v1","functions":[{"name":"pay","version":1,"protocol":2}]}`
	root := c.root("")
	root.rpc("BuildService/Register", build).want(200, "`pawl build promote shop/v1`")
	for name, x := range map[string]caller{"red": c.create("red"), "default": root} {
		x.rpc("BuildService/Register", build).want(200, "`pawl --namespace "+name+" build promote shop/v1`")
		x.try("BuildService/Promote", `{"name":"shop/v2"}`).want(404, "`pawl --namespace "+name+" build list`").without("`pawl build list`")
		const report = `{"name":"report","version":1,"protocol":2,"triggers":{"triggers":[{"name":"daily","cron":{"expression":"0 0 1 1 *"}}]}}`
		x.rpc("FunctionService/Register", report).want(200)
		x.rpc("ScheduleService/Pause", `{"name":"report.daily"}`).want(200)
		x.rpc("FunctionService/Register", report).want(200, "`pawl --namespace "+name+" schedule resume report.daily`")
		for _, route := range []string{"POST /call/pay", "POST /api/workflow/pay"} {
			x.send(route, "{}").want(409, "`pawl --namespace "+name+" build promote shop/v1`")
		}
	}
}

func TestRefusalOfAnOperationOnTheClusterNamesTheDefaultNamespace(t *testing.T) {
	_, red := startNamespace(t)
	red.try("AccessService/Report", "{}").want(403, "only a role in the namespace default counts")
}
