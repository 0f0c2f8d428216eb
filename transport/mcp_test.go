package transport

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/mcpserver"
	"github.com/pawlhq/pawl/transport/rawjson"
)

const centsSchema = `{"type":"object","properties":{"cents":{"type":"integer"}},"required":["cents"],"additionalProperties":false}`

func asTool(c *fsm.PutDefinition, members string) *fsm.PutDefinition {
	return &fsm.PutDefinition{Source: expr.Merge(c.Source, []byte(`{"pawl":{"tool":true}`+members+"}"))}
}

// serveTools starts a node with a tool of each kind. No worker serves the functions, so their calls stay open.
func serveTools(t *testing.T, configure ...func(*secureSite, *Deps)) *secureSite {
	s := serveEnforced(t, append(configure, func(s *secureSite, d *Deps) { d.Past = s.past })...)
	cents := &fsm.ToolDeclaration{Enabled: true, Description: "Move money.", InputSchema: centsSchema, OutputSchema: `{"type":"integer"}`}
	s.commit(asTool(echoWorkflow("echo", "COMPLETED"), ""), asTool(echoWorkflow("fail", "FAILED"), ""), echoWorkflow("private", "COMPLETED"),
		&fsm.RegisterFunction{Name: "pay", Version: 1, Protocol: 2, Tool: cents, Requests: []fsm.RequestDeclaration{{Name: "tip", Starts: true, Tool: cents}}},
		&fsm.RegisterFunction{Name: "Account.deposit", Entity: "Account", Version: 1, Protocol: 2, Tool: cents})
	return s
}

type bearerTransport struct {
	token string
	next  http.RoundTripper
}

func (b bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.next.RoundTrip(r)
}

// toolClient is the official client.
type toolClient struct {
	*mcp.ClientSession
	t *testing.T
}

func (s *secureSite) toolClient(t *testing.T, token, query string) toolClient {
	t.Helper()
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(t.Context(),
		&mcp.StreamableClientTransport{Endpoint: s.url + mcpserver.Path + query, HTTPClient: &http.Client{Transport: bearerTransport{token, s.h1.Transport}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = session.Close() })
	return toolClient{session, t}
}

// call checks the outcome, which is "ok", "isError" or "error" followed by the text, and returns the handle in it.
func (c toolClient) call(name, arguments, outcome, want string) (handle string) {
	c.t.Helper()
	res, err := c.CallTool(c.t.Context(), &mcp.CallToolParams{Name: name, Arguments: json.RawMessage(arguments)})
	got := fmt.Sprint("error ", err)
	if err == nil {
		got = map[bool]string{false: "ok ", true: "isError "}[res.IsError] + res.Content[0].(*mcp.TextContent).Text
	}
	if !strings.HasPrefix(got, outcome) || !strings.Contains(got, want) {
		c.t.Errorf("%s %.200s: got %.500s, want %s with %q", name, arguments, got, outcome, want)
	}
	return handlePattern.FindString(got)
}

var handlePattern = regexp.MustCompile(`[0-9a-f-]{36}\.[A-Z2-7]{26}`)

func byHandle(handle string) string { return fmt.Sprintf(`{"handle":%q}`, handle) }

func executionOfHandle(handle string) fsm.ExecID {
	text, _, _ := strings.Cut(handle, ".")
	id, _ := fsm.ParseExecID(text)
	return id
}

func (c toolClient) names() (names []string) {
	c.t.Helper()
	for tool, err := range c.Tools(c.t.Context(), nil) {
		if err != nil || tool.OutputSchema != nil {
			c.t.Fatalf("got %+v and %v, want a tool without an output schema", tool, err)
		}
		names = append(names, tool.Name)
	}
	return names
}

// withTasks sends a request that declares the tasks extension, which the official Go client does not implement.
func (s *secureSite) withTasks(t *testing.T, token, method, params string, want ...string) string {
	t.Helper()
	meta := fmt.Sprintf(`{%q:"2026-07-28",%q:{"extensions":{%q:{}}}}`, mcp.MetaKeyProtocolVersion, mcp.MetaKeyClientCapabilities, "io.modelcontextprotocol/tasks")
	_, got := s.visit(t, "POST", "/mcp?wait=0", fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, expr.SetKey([]byte(params), "_meta", []byte(meta))),
		append(mcpHeaders(token), "Mcp-Protocol-Version", "2026-07-28", "Mcp-Method", method, "Mcp-Name", rawjson.String([]byte(params), "name"))...)
	if !containsAll(got, want) {
		t.Errorf("%s %s: got %s, want %q", method, params, got, want)
	}
	return handlePattern.FindString(got)
}

func mcpHeaders(token string) []string {
	return []string{"X-Authorization", token, "Content-Type", "application/json", "Accept", "application/json, text/event-stream"}
}

func TestMCPServesOnlyTheToolsThatTheCallerMayStart(t *testing.T) {
	s := serveTools(t)
	c := s.toolClient(t, s.account("agent", access.RoleStarter, "echo", "fail", "private", "pay.tip"), "")
	if got, want := c.names(), []string{"pawl_result", "pawl_cancel", "echo", "fail", "pay_tip"}; !slices.Equal(got, want) {
		t.Errorf("got the tools %q, want %q", got, want)
	}
	c.call("echo", `{"pin":1,"n":12345678901234567890,"idempotencyKey":"k"}`, "ok", `{"pin":"***","n":12345678901234567890}`)
	c.call("echo", `null`, "ok", `{}`)
	c.call("fail", `{"error":{"type":"T","message":"m","stack":"s"}}`, "isError", `{"status":"FAILED","error":{"type":"T","message":"m"}}`)
	c.call("pay_tip", `{"key":"k","payload":{"cents":1}}`, "isError", "NotRunning")
	for _, name := range []string{"private", "pay", "pay.tip", "unknown"} {
		c.call(name, `{}`, "error", "does not exist, or the caller lacks")
	}
}

func TestMCPStartsNothingForInvalidArguments(t *testing.T) {
	s := serveTools(t)
	c, before := s.toolClient(t, s.rootToken(), "?wait=0"), s.latest().Index()
	for _, x := range [][3]string{
		{"pay", `{"cents":"5"}`, "arguments.cents: is string, allowed is integer"}, {"pay", `{}`, "lacks cents"}, {"pay", `[]`, "must be a JSON object"},
		{"pay", `{"cents":5,"cents":"5"}`, "is string"}, {"pay", `{"cents":5,"idempotencyKey":1}`, "must be a string"},
		{"pay", `{"cents":5,"idempotency_key":"k"}`, "use idempotencyKey"},
		{"echo", `{"pawl.types":{}}`, "reserved"}, {"pay_tip", `{"key":"k"}`, "payload: is null"},
		{"pay_tip", `{"key":"k","payload":{"cents":1},"start":{}}`, "start: lacks cents"}, {"pawl_result", `{}`, "is invalid"},
	} {
		c.call(x[0], x[1], "isError", x[2])
	}
	if after := s.latest().Index(); after != before {
		t.Errorf("the log grew from %d to %d entries", before, after)
	}
	c.call("Account_deposit", `{"cents":5}`, "isError", "entityKey")
	c.call("Account_deposit", `{"cents":5,"entityKey":"ada"}`, "ok", "RUNNING")
	c.call("pay_tip", `{"key":"k","payload":{"cents":1},"start":{"cents":5}}`, "ok", "RUNNING")
}

func TestMCPHandlesAndKeysBelongToTheirCaller(t *testing.T) {
	s := serveTools(t)
	ada, bob := s.toolClient(t, s.account("ada", access.RoleStarter), "?wait=1ms"), s.toolClient(t, s.account("bob", access.RoleAdmin), "?wait=0")
	const arguments = `{"cents":5,"idempotencyKey":"1"}`
	handle := ada.call("pay", arguments, "ok", "RUNNING")
	id := executionOfHandle(handle)
	ada.call("pay", `{"cents":6,"idempotencyKey":"1"}`, "isError", "other arguments")
	ada.call("pay", `{"cents":5.0,"idempotencyKey":"1"}`, "ok", handle)
	if x, _ := s.latest().Execution(id); x.Uncertain.DifferentInputs != 1 {
		t.Errorf("got %+v, want one listed repeat", x.Uncertain)
	}
	bob.call("pay", arguments, "isError", "another caller")
	for _, tool := range []string{def.ResultTool, def.CancelTool} {
		bob.call(tool, byHandle(handle), "isError", "belongs to another caller")
		ada.call(tool, byHandle(id.String()), "isError", "is invalid")
	}
	for range 20 {
		ada.call("pay", `{"idempotencyKey":"1","cents":5}`, "ok", handle)
	}
	ada.call(def.CancelTool, byHandle(handle), "ok", handle)
	records := s.auditRecords(access.ChainWork)
	if x, _ := s.latest().Execution(id); !x.Canceling || len(records) != 1 || records[0].Subject != "account:ada" || records[0].Operation != gate.MCPRoute {
		t.Errorf("got Canceling %t and the audit records %+v, want one cancellation by ada", x.Canceling, records)
	}
	s.commit(&fsm.TerminateExecution{Exec: id}, &fsm.RestartExecution{Exec: id})
	ada.call(def.ResultTool, byHandle(handle), "ok", handle)
	s.lapAndArchive(id)
	s.commit()
	ada.call(def.ResultTool, byHandle(handle), "isError", "TERMINATED")
	ada.call(def.CancelTool, byHandle(handle), "ok", "TERMINATED")
	s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "account:ada", Role: access.RoleStarter, Patterns: []string{"echo"}}})
	ada.call(def.ResultTool, byHandle(handle), "isError", "execution.start")
}

func TestMCPTasksReportEveryOutcome(t *testing.T) {
	s := serveTools(t)
	token := s.account("agent", access.RoleStarter)
	start := func(name, arguments string) (params string, id fsm.ExecID) {
		handle := s.withTasks(t, token, "tools/call", fmt.Sprintf(`{"name":%q,"arguments":%s}`, name, arguments), `"resultType":"task"`, `"ttlMs":null`)
		return fmt.Sprintf(`{"taskId":%q,"inputResponses":{"approval":{}}}`, handle), executionOfHandle(handle)
	}
	s.withTasks(t, token, "tools/list", `{}`, `"cacheScope":"private"`, `"outputSchema":{"type":"object","properties":{"result":{"type":"integer"}}`)
	completed, id := start("echo", `{"pin":1}`)
	s.withTasks(t, token, "tasks/cancel", completed, `"resultType":"complete"`)
	s.withTasks(t, token, "tasks/get", completed, `"status":"completed"`, `"structuredContent":{"pin":"***"},"isError":false`)
	s.commit(&fsm.DeleteExecution{Exec: id})
	s.withTasks(t, token, "tasks/get", completed, "-32602")
	failed, _ := start("fail", `{}`)
	s.withTasks(t, token, "tasks/get", failed, `"status":"completed"`, `"isError":true`)
	open, _ := start("pay_tip", `{"key":"k","payload":{"cents":1},"start":{"cents":5}}`)
	s.withTasks(t, token, "tasks/update", open, `"resultType":"complete"`)
	s.withTasks(t, s.rootToken(), "tasks/cancel", open, "-32602")
	s.withTasks(t, token, "tasks/get", open, `"status":"working"`)
	s.withTasks(t, token, "tasks/cancel", open, `"resultType":"complete"`)
	s.withTasks(t, token, "tasks/get", open, `"status":"cancelled"`)
}

func TestMCPDisconnectEndsOnlyTheWait(t *testing.T) {
	s := serveTools(t)
	c := s.toolClient(t, s.rootToken(), "?wait=60s")
	ctx, disconnect := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = c.CallTool(ctx, &mcp.CallToolParams{Name: "pay", Arguments: map[string]any{"cents": 1, "idempotencyKey": "k"}})
	}()
	testwait.Until(t, "the call waits", s.isWaiting)
	disconnect()
	<-done
	testwait.Until(t, "the wait has ended", func() bool { return !s.isWaiting() })
	id, _ := s.latest().FindByKey("pay", "k", "", nil)
	if x, _ := s.latest().Execution(id); x.Status != fsm.Running || x.Canceling {
		t.Errorf("got %s with Canceling %t, want a running execution", x.Status, x.Canceling)
	}
}

// brieflyIsolated reports once that the node has lost the cluster, and then calls recovered.
type brieflyIsolated struct {
	node.Cluster
	calls     atomic.Int32
	recovered func()
}

func (c *brieflyIsolated) Adrift() <-chan struct{} {
	lost := make(chan struct{})
	if c.calls.Add(1) == 1 {
		close(lost)
	} else {
		c.recovered()
	}
	return lost
}

func TestMCPWaitContinuesAfterAnElection(t *testing.T) {
	s := serveTools(t, func(s *secureSite, d *Deps) {
		d.Cluster = &brieflyIsolated{Cluster: d.Cluster, recovered: func() {
			id, _ := s.latest().FindByKey("pay", "k", "", nil)
			s.commit(&fsm.TerminateExecution{Exec: id})
		}}
	})
	s.toolClient(t, s.rootToken(), "").call("pay", `{"cents":1,"idempotencyKey":"k"}`, "isError", "TERMINATED")
}

// lossyLog commits the first start, and reports an unknown outcome for it.
type lossyLog struct {
	Proposer
	first atomic.Pointer[fsm.ExecID]
}

func (l *lossyLog) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	out, err := l.Proposer.Propose(ctx, c)
	if l.first.CompareAndSwap(nil, &out.Result.Exec) {
		return fsm.Outcome{}, fsm.ErrUnknown
	}
	return out, err
}

func TestMCPCallRunsOnceIfItsOutcomeIsLost(t *testing.T) {
	log := &lossyLog{}
	s := serveTools(t, func(_ *secureSite, d *Deps) { log.Proposer, d.Proposer = d.Proposer, log })
	c := s.toolClient(t, s.rootToken(), "?wait=0")
	handle := c.call("pay", `{"cents":1}`, "ok", "RUNNING")
	c.call(def.ResultTool, byHandle(handle), "ok", log.first.Load().String())
}

func TestMCPRefusesInvalidRequests(t *testing.T) {
	s := serveTools(t, func(_ *secureSite, d *Deps) { d.Schemas = nil }) // makes the check of arguments panic
	const list = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
	for _, x := range []struct {
		method, path, body string
		status             int
		text               string
		header             []string
	}{
		{"POST", "/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"pay"}}`, 200, "-32603", nil},
		{"POST", "/mcp", list, 200, "pay_tip", nil}, {"GET", "/mcp", "", 405, "", nil}, {"POST", "/mcp?wait=2m", list, 400, "wait", nil},
		{"POST", "/mcp", "[" + list + "]", 400, "batches", nil}, {"POST", "/mcp", "{", 400, "malformed", nil},
		{"POST", "/mcp", list + strings.Repeat(" ", wire.MaxRequestBytes), 413, "", nil},
		{"POST", "/mcp", `{"jsonrpc":"2.0","id":1,"method":"tasks/get"}`, 200, "-32021", nil},
		{"POST", "/mcp", list, 403, "", []string{"Origin", "https://other.example"}}, {"POST", "/mcp", list, 403, "", []string{"Host", "other.example"}},
	} {
		if status, got := s.visit(t, x.method, x.path, x.body, append(mcpHeaders(s.rootToken()), x.header...)...); status != x.status || !strings.Contains(got, x.text) {
			t.Errorf("%s %s %.80s %q: got %d %.300s, want %d with %q", x.method, x.path, x.body, x.header, status, got, x.status, x.text)
		}
	}
}

func TestMCPNamesOnlyTheProvidersOfItsAudience(t *testing.T) {
	s := serveTools(t)
	provider := func(name, audience string) fsm.Body {
		return &fsm.PutProvider{Provider: access.Provider{Name: name, Issuer: s.url + "/" + name, Audiences: []string{audience}, Algorithms: []string{"RS256"}}}
	}
	s.commit(provider("cluster", "pawl-api"))
	s.expect(t, "", gate.ResourceMetadataRoute, "", 404)
	s.commit(provider("sso", s.url+mcpserver.Path))
	s.expect(t, "", gate.ResourceMetadataRoute, "", 200, `"authorization_servers":["`+s.url+`/sso"]`, `"resource":"`+s.url+`/mcp"`)
	res, err := s.h1.Post(s.url+mcpserver.Path, "application/json", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got := res.Header.Get("WWW-Authenticate"); res.StatusCode != 401 || !strings.HasSuffix(got, `resource_metadata="`+s.url+mcpserver.MetadataPath+`"`) {
		t.Errorf("got %s with the challenge %s, want 401 with the URL of the metadata", res.Status, got)
	}
}

func TestMCPRegistrationChecksSchemasAndAuditsChanges(t *testing.T) {
	s := serveTools(t)
	token := s.account("worker", access.RoleWorker, "pay.v1")
	register := func(schema string, status int, want string) {
		t.Helper()
		s.expect(t, token, "POST "+apiv1connect.FunctionServiceRegisterProcedure, fmt.Sprintf(`{"name":"pay","version":1,"tool":{"enabled":true,"inputSchema":%q}}`, schema), status, want)
	}
	register(`{"type":"broken"}`, 400, "tool.inputSchema")
	register(`{`, 400, "tool.input_schema")
	register(`{"type":"object"}`, 200, `"existing":`)
	register(`{"type":"object"}`, 200, `"existing":`)
	if got := s.auditRecords(access.ChainWork); len(got) != 1 || got[0].Action != "definition.put" {
		t.Errorf("got the audit records %+v, want one for the change", got)
	}
}

func TestMCPListsAllPagesAndOmitsAnUnusableTool(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.PutSchema{Source: []byte(`{"name":"s","type":"JSON","data":{"type":"object"}}`)},
		asTool(echoWorkflow("a", "COMPLETED"), `,"inputSchema":{"name":"s"}`), &fsm.DeleteSchema{Name: "s"})
	want := []string{def.ResultTool, def.CancelTool, "b", "c", "d", "e"}
	for _, name := range want[2:] {
		s.commit(asTool(echoWorkflow(name, "COMPLETED"), fmt.Sprintf(`,"description":%q`, strings.Repeat("x", mcpserver.MaxToolPageBytes/3))))
	}
	c := s.toolClient(t, s.rootToken(), "")
	if got := c.names(); !slices.Equal(got, want) {
		t.Errorf("got the tools %q, want %q", got, want)
	}
	c.call("a", `{}`, "isError", "must be registered")
}

// The validator has no access to the registry here, as is the case for a client.
func TestMCPSchemasAreSelfContained(t *testing.T) {
	s := serveEnforced(t)
	tree := func(leaf string) *fsm.ToolDeclaration {
		return &fsm.ToolDeclaration{Enabled: true, InputSchema: `{"type":"object","additionalProperties":false,"$defs":{"Leaf":{"type":"` + leaf + `"}},
			"properties":{"any":true,"default":{"$ref":"#/$defs/Leaf"},"next":{"anyOf":[{"$ref":"#"}]},"price":{"$ref":"money"}}}`}
	}
	s.commit(&fsm.PutSchema{Source: []byte(`{"name":"money","type":"JSON","data":{"$ref":"#/definitions/Leaf","definitions":{"Leaf":` + centsSchema + `}}}`)},
		&fsm.RegisterFunction{Name: "f", Version: 1, Tool: tree("string"), Requests: []fsm.RequestDeclaration{{Name: "r", Starts: true, Tool: tree("integer")}}},
		&fsm.RegisterFunction{Name: "E.m", Entity: "E", Version: 1, Tool: tree("string")})
	schemas := map[string][]byte{}
	for tool, err := range s.toolClient(t, s.rootToken(), "").Tools(t.Context(), nil) {
		if err != nil {
			t.Fatal(err)
		}
		schemas[tool.Name], _ = json.Marshal(tool.InputSchema)
	}
	for call, valid := range map[[2]string]bool{
		{"E_m", `{"entityKey":"k","idempotencyKey":"k","next":{"default":"x"},"price":{"cents":1}}`}: true,
		{"E_m", `{}`}: false, {"f", `{"next":{"idempotencyKey":"k"}}`}: false, {"f", `{"price":{}}`}: false,
		{"f_r", `{"key":"k","payload":{"next":{"default":1}},"start":{"next":{"default":"x"}}}`}: true,
		{"f_r", `{"key":"k","payload":{"next":{"default":"x"}}}`}:                                false,
	} {
		schema := schemas[call[0]]
		problems, err := engine{}.Check(t.Context(), &def.Schema{Data: schema}, []byte(call[1]))
		if err != nil || (len(problems) == 0) != valid || strings.Contains(string(schema), "true") {
			t.Errorf("%s: got %v and %v, want valid=%t and no boolean property in %s", call, problems, err, valid, schema)
		}
	}
}

func TestValidationReportsAnUnusableTool(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	for name, want := range map[string]int{"refund": 0, "pawl_result": 1} {
		source := `{"name":"` + name + `","pawl":{"tool":true},"tasks":[{"name":"a","taskReferenceName":"a"}]}`
		res, err := f.c.definitions.Validate(t.Context(), &apiv1.ValidateDefinitionRequest{Source: source})
		if err != nil || len(res.Problems) != want {
			t.Errorf("%s: got %v and %v, want %d problems", name, res, err, want)
		}
	}
}
