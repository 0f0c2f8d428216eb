package transport_test

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/transport"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

// generatedCall is a request for one row of the operation table.
type generatedCall struct {
	op gate.Operation
	// name is "Service/Method" for an RPC, and otherwise the name of the row.
	name       string
	call, body string
	header     []string
}

// generator builds the calls of a twin. All names are those that the twins share, and all ids are those of target.
type generator struct {
	from, target *twin
	ids          ids
}

// idField matches the fields that identify an object. The generator refuses such a field unless it has a value for it.
var idField = regexp.MustCompile(`^id$|Ids?$`)

// unscopedIDs are the fields that match idField, but do not identify an object of a namespace.
var unscopedIDs = []string{"requestId", "messageId", "clusterId"}

// calls returns the calls for every row of the operation table. Deletions are last, so that the other calls find their objects.
func (g generator) calls() (all []generatedCall) {
	methods := map[string]protoreflect.MethodDescriptor{}
	for _, m := range transport.APIMethods() {
		methods["/"+string(m.Parent().FullName())+"/"+string(m.Name())] = m
	}
	for _, op := range gate.Operations() {
		var calls []generatedCall
		if m := methods[op.Name]; m != nil {
			calls = g.rpcCalls(op, m)
		} else if !strings.HasPrefix(op.Name, "/pawl.") {
			calls = g.httpCalls(op)
		}
		if len(calls) == 0 {
			g.from.cluster.t.Fatalf("no call was generated for %s", op.Name)
		}
		all = append(all, calls...)
	}
	deletes := func(c generatedCall) int { return strings.Count(strings.ToLower(c.name), "delete") }
	slices.SortStableFunc(all, func(a, b generatedCall) int { return deletes(a) - deletes(b) })
	return all
}

type object = map[string]any

func encode(value any) string {
	text, _ := json.Marshal(value) // The values are plain data.
	return string(text)
}

// tokenID returns the id of a token of the target. Whoever manages access in the default namespace manages all tokens, so
// the default twin gets an unknown id.
func (g generator) tokenID() string {
	if g.from.name == "default" && g.target != g.from {
		return strings.Repeat("0", len(g.target.tokenID))
	}
	return g.target.tokenID
}

// fieldValues returns the values of request fields by their JSON name.
func (g generator) fieldValues() object {
	note := g.from.marked()
	return object{
		"executionId": g.ids.execution, "executionIds": []string{g.ids.execution}, "taskId": g.ids.task, "lease": max(g.ids.lease, 1),
		"name": "order", "account": "order", "role": "viewer", "key": "order", "ref": "w", "type": "Account", "event": "webhook:order",
		"worker": "worker", "types": []string{"order"}, "timeoutMillis": 1, "tasks": true, "messages": true, "permission": "execution.read",
		"output": note, "body": note, "payload": note, "variables": note, "state": note, "document": "{}", "value": note,
		"chunks": []string{note}, "lines": []object{{"text": g.from.marker}}, "number": 2, "reason": "test",
	}
}

// specificFields returns the fields of single RPCs. Each element of a list gives one call, and nil removes a field.
func (g generator) specificFields() map[string][]object {
	x, start, build := g.ids, object{"name": "order", "input": g.from.marked()}, []object{{"name": "shop/a"}}
	var bulk []object
	for _, verb := range strings.Fields("PAUSE RESUME RESTART RETRY TERMINATE DELETE TERMINATE_DELETE RESET_CALLBACKS DECIDE CANCEL") {
		bulk = append(bulk, object{"verb": verb, "ref": nil, "output": nil})
	}
	held := object{"call": 1, "taskId": x.task, "lease": max(x.lease, 1)}
	report := object{"call": 2, "taskId": x.task, "lease": max(x.lease, 1), "complete": object{}}
	return map[string][]object{
		"AccessService/RevokeToken": {{"id": g.tokenID()}}, "AccessService/DeleteBinding": {{"subject": "account:order"}},
		"AccessService/PutBinding": {{"binding": object{"subject": "account:order", "role": "viewer", "namespace": g.target.name}}},
		"AuditService/List":        {{"limit": 1000}},
		"BuildService/Get":         build, "BuildService/ListExecutions": build, "BuildService/Delete": build,
		"BuildService/Promote": {{"name": "shop/a", "force": true}}, "BuildService/SetWaker": {{"name": "shop"}}, "BuildService/Replay": {{"target": "shop/a"}},
		"BuildService/RegisterApplication": {{"name": "desk", "steps": []string{"named_step"}}},
		"BuildService/Register":            {{"name": "shop/b", "functions": []object{{"name": "built", "version": 1, "protocol": 2}}}},
		"DefinitionService/Apply":          {{"overwrite": true}, {"overwrite": true, "source": `{"name":"order","retryCount":0}`}},
		"DefinitionService/History":        {{"kind": "TASK_TYPE"}}, "DefinitionService/Rollback": {{"kind": "TASK_TYPE", "toRevision": 1}},
		"DefinitionService/Test": {{"start": start}}, "DefinitionService/Delete": {{"version": 1}},
		"ExecutionService/Start": {{"key": nil}}, "ExecutionService/StartAndWait": {{"start": start, "timeoutMillis": 10000}},
		"ExecutionService/Find": {{"definition": "hold", "key": "key-1"}}, "ExecutionService/Bulk": bulk,
		"ExecutionService/List":    {{"count": true}, {"query": "workflowId = '" + x.execution + "'"}, {"correlation": "order"}},
		"ExecutionService/Explain": {{"id": x.execution, "ref": nil}}, "ExecutionService/Signal": {{"key": nil}},
		"ExecutionService/Session": {{"waits": []object{{"call": 1, "executionId": x.execution}}}},
		"ExecutionService/Resolve": {{"call": "w", "action": "AGAIN"}}, "ExecutionService/ResolveCompensations": {{"dismiss": []int{1}}},
		"ExecutionService/Upgrade": {{"output": nil}},
		"FunctionService/Register": {{"name": "cart", "version": 1, "protocol": 2}}, "FunctionService/RegisterSteps": {{"steps": []object{{"name": "submit"}}}},
		"HumanService/Assign": {{"assignee": "ada"}}, "ListenerService/Drop": {{"sink": "webhook:order"}},
		"PolicyService/ListKeys": {{"key": nil}}, "PolicyService/Open": {{"holdMillis": 1000}},
		"RetentionService/Set": {{"rule": object{"definition": "order", "number": 100000}}}, "RetentionService/Remove": {{"definition": "order"}},
		"RetentionService/Erase":    {{"dryRun": true}},
		"TaskService/IssueCallback": {{"ref": "callback", "id": "order"}}, "TaskService/ResolveParked": {{"action": "RESUME"}},
		"TaskService/Update": {{"status": "COMPLETED", "executionId": nil, "ref": nil}, {"status": "COMPLETED", "taskId": nil}},
		"TaskService/List":   {{"count": true}, {"query": "taskId = '" + x.task + "'"}},
		"WorkerService/List": {{"clashes": true}},
		"WorkerService/Work": {{"hello": object{"worker": "worker", "queues": []string{"submit"}, "held": []object{held}}, "reports": []object{report}}},
	}
}

func (g generator) rpcCalls(op gate.Operation, m protoreflect.MethodDescriptor) (calls []generatedCall) {
	name, values := strings.TrimPrefix(op.Name, "/pawl.api.v1."), g.fieldValues()
	if source, ok := g.from.documents()[name]; ok {
		values["source"] = source
	}
	variants := g.specificFields()[name]
	if variants == nil {
		variants = []object{{}}
	}
	if m.Input().Fields().ByJSONName("dryRun") != nil { // A dry run does not take the path of a real command.
		for _, v := range variants {
			dry := maps.Clone(v)
			dry["dryRun"], variants = true, append(variants, dry)
		}
	}
	for _, specific := range variants {
		fields := object{}
		for i := range m.Input().Fields().Len() {
			field := m.Input().Fields().Get(i).JSONName()
			_, isSpecific := specific[field]
			if value, ok := values[field]; ok {
				fields[field] = value
			} else if idField.MatchString(field) && !isSpecific && !slices.Contains(unscopedIDs, field) {
				g.from.cluster.t.Fatalf("the generator has no id for the field %s of %s", field, name)
			}
		}
		maps.Copy(fields, specific)
		c := generatedCall{op: op, name: name, call: "POST " + op.Name, body: encode(fields)}
		if m.IsStreamingServer() {
			c.body = string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(c.body)))) + c.body
			c.header = []string{"Content-Type", "application/connect+json"}
		}
		calls = append(calls, c)
	}
	return calls
}

// httpCalls returns nil if the route has an unknown path parameter.
func (g generator) httpCalls(op gate.Operation) (calls []generatedCall) {
	x, call := g.ids, op.Name
	switch {
	case call == gate.ConsoleFiles:
		call = "GET /console"
	case call[0] == '/':
		call = "POST " + call
	}
	parameters := map[string]string{
		"workflowId": x.execution, "executionId": x.execution, "taskId": x.task, "keyId": g.tokenID(), "version": "1", "status": "COMPLETED",
		"name": "order", "key": "order", "id": "order", "taskType": "order", "correlationId": "order", "event": "webhook:order", "role": "viewer",
		"taskRefName": "w", "taskReferenceName": "w", "type": "WORKFLOW_DEF", "provider": "unknown", "page": "index.html",
		// A callback URL is a credential, so the call has only the id that it starts with.
		"token": x.task + ".unknown",
	}
	known := true
	call = pathParameter.ReplaceAllStringFunc(call, func(parameter string) string {
		value, ok := parameters[strings.Trim(parameter, "{.}")]
		known = known && ok
		return value
	})
	if !known {
		return nil
	}
	if strings.Contains(call, " /api/") {
		call += "?taskType=order&workerid=worker&timeout=1&includeTasks=true&includeOutput=true&includeVariables=true"
	}
	for _, body := range g.httpBodies(op.Name) {
		header := append([]string{"X-Key", "secret-" + g.from.marker}, mcpAccept...)
		calls = append(calls, generatedCall{op: op, name: op.Name, call: call, body: body, header: header})
	}
	return calls
}

func (g generator) httpBodies(route string) []string {
	x, documents := g.ids, g.from.documents()
	_, path, _ := strings.Cut(route, " ")
	handle := encode(object{"handle": g.target.toolHandle})
	result := encode(object{"workflowInstanceId": x.execution, "taskId": x.task, "status": "COMPLETED"})
	switch {
	case route == gate.MCPRoute:
		return []string{toolList, toolCall("order", "{}"), toolCall(def.CancelTool, handle), toolCall(def.ResultTool, handle)}
	case strings.HasPrefix(route, "GET "):
		return []string{""}
	case strings.HasPrefix(path, "/api/workflow/bulk/"):
		return []string{encode([]string{x.execution})}
	case strings.HasPrefix(path, "/api/scheduler/bulk/"), path == "/api/workflow/{name}/correlated":
		return []string{`["order"]`}
	case strings.HasSuffix(path, "/tags"):
		return []string{fmt.Sprintf(`[{"key":"note","value":%q}]`, g.from.marker)}
	}
	return []string{cmp.Or(map[string]string{
		"/api/tasks": result, "/api/tasks/update-v2": result, "/api/workflow": `{"name":"order"}`,
		"/api/workflow/correlated/batch":     `{"correlationIds":["order"],"workflowNames":["order"]}`,
		"/api/workflow/{workflowId}/upgrade": `{"name":"hold","version":1}`, "/api/workflow/{workflowId}/state": `{"variables":{"a":1}}`,
		"/api/workflow/{workflowId}/rerun": encode(object{"reRunFromWorkflowId": x.execution, "reRunFromTaskId": x.task}),
		"/api/metadata/workflow":           documents["DefinitionService/Apply"], "/api/schema": documents["SchemaService/Put"],
		"/api/scheduler/schedules": documents["ScheduleService/Put"], "/api/event": documents["EventService/PutHandler"],
	}[path], g.from.marked())}
}
