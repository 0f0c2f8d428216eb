package transport_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
)

// run registers a workflow with one task, and returns its finished execution.
func (c caller) run(kind, input string, members ...string) reply {
	c.cluster.t.Helper()
	c.define("single", taskOf(kind, "t", input, members...))
	return c.finish(c.start("single", "{}"))
}

// wantStatus checks the status of the execution in a response of caller.get.
func (r reply) wantStatus(status string, texts ...string) reply {
	r.t.Helper()
	if got := r.want(http.StatusOK, texts...).field("execution", "status"); got != status {
		r.t.Errorf("%s, want the status %s", r, status)
	}
	return r
}

func TestBuiltInTasksRunInTheirNamespace(t *testing.T) {
	c, red := startNamespace(t)
	twins := map[string]caller{"crimson": red, "ivory": c.root("")}
	for note, x := range twins {
		x.rpc("SettingService/PutVariable", `{"name":"note","value":%q}`, note)
		x.define("reply", taskOf("SET_VARIABLE", "s", `{"a":1}`))
		x.put("EventService/PutHandler", `{"name":"h","event":"conductor:single:t","active":true,"condition":"$.note.length > 0",
			"actions":[{"action":"start_workflow","start_workflow":{"name":"reply","correlationId":"event-${note}"}}]}`)
		x.put("ScheduleService/Put", `{"name":"s","cronExpression":"* * * * * *","startWorkflowRequest":{"name":"reply","correlationId":"schedule-%s"}}`, note)
	}
	for note, x := range twins {
		x.run("INLINE", `{"evaluatorType":"javascript","expression":"$.note + '-js'","note":"${workflow.env.note}"}`).wantStatus("COMPLETED", note+"-js")
		x.run("JSON_JQ_TRANSFORM", `{"queryExpression":".note + \"-jq\"","note":"${workflow.env.note}"}`).wantStatus("COMPLETED", note+"-jq")
		x.run("EVENT", `{"note":"${workflow.env.note}"}`, `"sink":"conductor"`).wantStatus("COMPLETED")
		x.await("event-"+note, "ExecutionService/List", `{"limit":1000}`)
		x.await("schedule-"+note, "ExecutionService/List", `{"limit":1000}`)
	}
	red.try("ExecutionService/List", `{"limit":1000}`).without("ivory")
	c.root("").try("ExecutionService/List", `{"limit":1000}`).without("crimson")
}

func TestPrivateAddressNeedsThePermissionOfTheNamespace(t *testing.T) {
	c, red := startNamespace(t)
	url, received := startSink(t)
	request := func(path string) string { return `{"uri":"` + url + path + `","method":"GET"}` }
	red.put("IntegrationService/Put", `{"name":"sink","type":"webhook","configuration":{"url":"%s/refused"}}`, url)
	c.root("").run("HTTP", request("/default")).wantStatus("COMPLETED")
	red.run("HTTP", request("/refused")).wantStatus("FAILED", "pawl namespace update red")
	red.run("EVENT", "{}", `"sink":"webhook:sink"`).wantStatus("FAILED", "pawl namespace update red")

	c.root("").rpc("NamespaceService/Update", `{"name":"red","allowAddresses":{"ranges":["127.0.0.1"]}}`)
	red.run("HTTP", request("/allowed")).wantStatus("COMPLETED")
	// The connection of the last request is still open.
	c.root("").rpc("NamespaceService/Update", `{"name":"red","allowAddresses":{}}`)
	red.run("HTTP", request("/refused")).wantStatus("FAILED", "pawl namespace update red")
	if got := received.String(); strings.Contains(got, "/refused") || !strings.Contains(got, "/allowed") {
		t.Errorf("the sink got %s, want only the allowed requests", got)
	}
}

func TestBuiltInTasksDoNotFindAForeignExecution(t *testing.T) {
	c, red := startNamespace(t)
	for _, pair := range [][2]caller{{red, c.root("")}, {c.root(""), red}} {
		x, owner := pair[0], pair[1]
		owner.defineHold()
		open, ended := owner.start("hold", `{"note":"hidden"}`), owner.start("hold", `{"note":"hidden"}`)
		owner.rpc("ExecutionService/Terminate", `{"executionId":%q}`, ended)
		c.archive(ended)
		tasks := func(id string) [][2]string {
			return [][2]string{
				{"GET_WORKFLOW", fmt.Sprintf(`{"id":%q,"includeTasks":true}`, id)},
				{"UPDATE_TASK", fmt.Sprintf(`{"taskStatus":"COMPLETED","taskId":%q}`, owner.get(id).field("tasks", 0, "id"))},
				{"UPDATE_TASK", fmt.Sprintf(`{"taskStatus":"COMPLETED","workflowId":%q,"taskRefName":"w"}`, id)},
				{"TERMINATE_WORKFLOW", fmt.Sprintf(`{"workflowId":[%q]}`, id)},
			}
		}
		for _, id := range []string{open, ended} {
			before := position.ReplaceAllString(owner.get(id).body, "")
			for _, task := range tasks(id) {
				if got := x.run(task[0], task[1]).without("hidden"); task[0] == "TERMINATE_WORKFLOW" {
					got.wantStatus("COMPLETED", `terminatedWorkflows\":[]`) // It omits an execution that does not exist.
				} else {
					got.wantStatus("FAILED")
				}
			}
			if after := position.ReplaceAllString(owner.get(id).body, ""); after != before {
				t.Errorf("got %s, want the unchanged execution %s", after, before)
			}
			owner.run("GET_WORKFLOW", tasks(id)[0][1]).wantStatus("COMPLETED", "hidden")
		}
		owner.run("UPDATE_TASK", tasks(open)[1][1]).wantStatus("COMPLETED")
		owner.finish(open).wantStatus("COMPLETED")
		open = owner.start("hold", "{}")
		owner.run("TERMINATE_WORKFLOW", tasks(open)[3][1]).wantStatus("COMPLETED")
		owner.finish(open).wantStatus("TERMINATED")
	}
}

func TestLargePayloadStaysInItsNamespace(t *testing.T) {
	c, red := startNamespace(t)
	large := func(note string) string { return `{"note":"` + strings.Repeat(note, 300_000) + `"}` }
	twins, started := map[string]caller{"crimson": red, "ivory": c.root("")}, map[string]string{}
	for note, x := range twins {
		x.define("large", taskOf("SIMPLE", "t", `{"note":"${workflow.input.note}"}`))
		started[note] = x.rpc("ExecutionService/Start", `{"name":"large","input":%q,"requestId":"r"}`, large(note)).field("executionId")
	}
	for note, x := range twins {
		leased := x.rpc("TaskService/Poll", `{"worker":"w","types":["t"],"timeoutMillis":20000}`)
		if leased.field("tasks", 0, "input") != large(note) {
			t.Errorf("%s, want the whole input", leased)
		}
		x.rpc("TaskService/Complete", `{"taskId":%q,"lease":%q,"output":%q}`, leased.field("tasks", 0, "taskId"), leased.field("tasks", 0, "lease"), large(note+"!"))
	}
	c.archive(started["crimson"], started["ivory"])
	for note, x := range twins {
		if got := x.get(started[note]); got.field("execution", "input") != large(note) || got.field("execution", "output") != large(note+"!") {
			t.Errorf("%s, want the whole input and output", got)
		}
	}
}

func TestEnforcedSchemaIsThatOfTheNamespace(t *testing.T) {
	c, red := startNamespace(t)
	twins := map[string]caller{"crimson": red, "ivory": c.root("")}
	for note, x := range twins {
		x.put("SchemaService/Put", `{"name":"s","version":1,"type":"JSON","data":{"required":[%q]}}`, note)
		x.define("typed", taskOf("WAIT", "w", "{}"), `"enforceSchema":true,"inputSchema":{"name":"s","version":1,"type":"JSON"}`)
		x.define("inner", taskOf("SET_VARIABLE", "s", `{"a":1}`), `"outputParameters":{"crimson":1}`,
			`"enforceSchema":true,"outputSchema":{"name":"s","version":1,"type":"JSON"}`)
	}
	for note, x := range twins {
		x.start("typed", `{"`+note+`":1}`)
		x.try("ExecutionService/Start", `{"name":"typed","input":"{}"}`).want(http.StatusBadRequest, note)
	}
	c.root("").finish(c.root("").start("inner", "{}")).wantStatus("FAILED", "ivory")
	red.finish(red.start("inner", "{}")).wantStatus("COMPLETED")
}

func TestArchivedExecutionKeepsItsKeyAndCanBeRetried(t *testing.T) {
	c, red := startNamespace(t)
	const keyed = `{"name":"hold","key":"k","strategy":"RETURN_EXISTING"}`
	twins := []caller{red, c.root(""), c.create("blue")}
	var archived []string
	for _, x := range twins { // Each start follows the archiving of the same key in the earlier namespaces.
		x.defineHold()
		id := x.rpc("ExecutionService/Start", keyed).without(archived...).field("executionId")
		x.rpc("ExecutionService/Signal", `{"executionId":%q,"ref":"w","status":"FAILED"}`, id)
		x.finish(id).wantStatus("FAILED")
		c.archive(id)
		archived = append(archived, id)
	}
	for i, x := range twins {
		id := archived[i]
		x.try("ExecutionService/Start", keyed).want(http.StatusOK, id)
		x.try("ExecutionService/Find", `{"definition":"hold","key":"k"}`).want(http.StatusOK, id)
		twins[(i+1)%len(twins)].try("ExecutionService/Retry", `{"executionId":%q}`, id).want(http.StatusNotFound)
		x.rpc("ExecutionService/Retry", `{"executionId":%q,"dryRun":true}`, id)
		x.rpc("ExecutionService/Retry", `{"executionId":%q}`, id)
		x.rpc("ExecutionService/Signal", `{"executionId":%q,"ref":"w"}`, id)
		x.finish(id).wantStatus("COMPLETED")
	}
}

func TestRetentionRuleAppliesOnlyToItsNamespace(t *testing.T) {
	c, red := startNamespace(t)
	blue, plain := c.create("blue"), c.root("")
	ids := map[caller][]string{}
	for _, x := range []caller{red, blue, plain} {
		x.defineReply("reply", "note")
		ids[x] = []string{x.start("reply", "{}"), x.start("reply", "{}")}
	}
	for _, list := range ids {
		c.archive(list...)
	}
	for _, x := range []caller{red, plain} {
		x.rpc("RetentionService/Set", `{"rule":{"ageSeconds":1}}`)
		testwait.Until(t, "the executions expire", func() bool { return x.get(ids[x][1]).status == http.StatusNotFound })
		x.try("ExecutionService/List", "{}").want(http.StatusOK).without(ids[x]...)
		delete(ids, x)
		for other, list := range ids {
			other.try("ExecutionService/List", "{}").want(http.StatusOK, list...)
			other.try("RetentionService/List", "{}").want(http.StatusOK).without(`"1"`)
		}
	}
}

func TestBuiltInWorkersServeTheMaximumOfNamespaces(t *testing.T) {
	c, red := startNamespace(t)
	const maxNamespaces = 64
	root, last := c.root(""), ""
	for i := 2; i < maxNamespaces; i++ {
		last = fmt.Sprint("team-", i)
		root.rpc("NamespaceService/Create", `{"name":%q,"allowAddresses":["127.0.0.1"]}`, last)
	}
	root.try("NamespaceService/Create", `{"name":"surplus"}`).want(http.StatusTooManyRequests, "64")
	// The worker for scripts has the most queues. With more than fsm.MaxQueuesPerWorker, it would serve no namespace.
	url, _ := startSink(t)
	c.root(last).run("HTTP", `{"uri":"`+url+`","method":"GET"}`).wantStatus("COMPLETED")
	for _, x := range []caller{c.root(last), red, root} {
		x.run("JSON_JQ_TRANSFORM", `{"queryExpression":"1"}`).wantStatus("COMPLETED")
	}
}
