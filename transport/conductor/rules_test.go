package conductor_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// rule is something that a published client counts on, shown by a request.
type rule struct {
	says   string
	send   string   // method and path; {name} is what an answer before was kept as
	body   string   // no body when it is empty
	header []string // names and values
	want   string   // status, and parts that the answer has; those with ! before them it lacks
	keep   string   // the answer's text, or the id of the task in it, under this name
}

const flow = `{"name":"flow","version":1,"tasks":[{"name":"mail","taskReferenceName":"m"}]}`

// aboutAnswers are what holds of every answer; held looks at each for more of it.
var aboutAnswers = []rule{
	{says: "ids are bare text, like UUIDs", send: "POST /api/workflow", body: `{"name":"flow"}`, want: "200|!\"|-8", keep: "id"},
	{says: "so are they when the input is the body", send: "POST /api/workflow/flow?version=1&correlationId=c&priority=1", body: `{}`, want: "200|!\"", keep: "second"},
	{says: "a batch poll with nothing to do answers a list", send: "GET /api/tasks/poll/batch/none?timeout=1&count=2&workerid=w", want: "200|[]"},
	{says: "a poll for one with nothing to do answers 204", send: "GET /api/tasks/poll/none", want: "204"},
	{says: "a result without a next task answers 204", send: "POST /api/tasks/update-v2", want: "204",
		body: `{"taskId":"{next}","workflowInstanceId":"{other}","status":"IN_PROGRESS","extendLease":true}`},
	{says: "an error is an object that has its status again", send: "GET /api/workflow/none", want: `404|{"status":404,|"message":"No such workflow found by id: none"|"retryable":false`},
	{says: "times of searches are texts", send: "GET /api/workflow/search", want: `200|"totalHits":|"startTime":"20`},
	{says: "times elsewhere are numbers", send: "GET /api/workflow/{id}", want: `200|"startTime":1`},
	{says: "no redirect for a doubled slash", send: "GET /api//workflow//{id}/status/", want: "200|RUNNING"},
}

var aboutRequests = []rule{
	{says: "the type of a body may lie", send: "POST /api/workflow", body: `{"name":"flow"}`, header: []string{"Content-Type", "*/*", "Content-Type", "text/plain"}, want: "200"},
	{says: "what a client accepts decides nothing", send: "POST /api/workflow", body: `{"name":"flow"}`, header: []string{"Accept", "image/png"}, want: "200|!{"},
	{says: "a body that says nothing is passed over", send: "PUT /api/workflow/{id}/pause", body: `{}`, want: "200"},
	{says: "so it is with DELETE", send: "DELETE /api/workflow/{second}?reason=done", body: `{}`, want: "200"},
	{says: "an empty body of a POST is none", send: "PUT /api/workflow/{id}/resume", header: []string{"Content-Type", "application/json"}, want: "200"},
	{says: "unknown parameters and fields are passed over", send: "POST /api/workflow?colour=red&skipCache=false&queryId=", body: `{"name":"flow","colour":"red","classifier":null}`, want: "200"},
	{says: "flags are read in any case", send: "POST /api/metadata/workflow?overwrite=True", body: flow, want: "200"},
	{says: "an empty parameter is an absent one", send: "GET /api/workflow/search?start=&size=&sort=&query=&freeText=&classifier=", want: "200|totalHits"},
	{says: "a page of none tells the number alone", send: "GET /api/workflow/search?size=0", want: `200|"results":[]|!"totalHits":0`},
	{says: "of whole workflows too", send: "GET /api/workflow/search-v2?size=0", want: `200|"results":[]|!"totalHits":0`},
	{says: "by their tasks", send: "GET /api/workflow/search-by-tasks?size=0", want: `200|"results":[]|!"totalHits":0`},
	{says: "and of tasks", send: "GET /api/tasks/search?size=0", want: `200|"results":[]|!"totalHits":0`},
	{says: "in both forms", send: "GET /api/tasks/search-v2?size=0", want: `200|"results":[]|!"totalHits":0`},
	{says: "the free text * is none", send: "GET /api/workflow/search?freeText=*&query=correlationId%3D'c'", want: `200|"totalHits":1`},
	{says: "a semicolon is a character like others", send: "GET /api/workflow/search?query=correlationId='a;b'", want: `200|"totalHits":0`},
	{says: "what cannot be read is not passed over", send: "GET /api/workflow/search?query=correlationId%3D%zz", want: "400|cannot be read"},
	{says: "a name may come raw", send: "GET /api/event/conductor:flow:a/b", want: "200|[]"},
	{says: "or escaped", send: "GET /api/event/conductor%3Aflow%3Aa%2Fb", want: "200|[]"},
	{says: "health is asked for at the root", send: "GET /health", want: `200|"healthy":true`},
	{says: "and below the base path", send: "GET /api/health", want: `200|"healthy":true`},
	{says: "people find the endpoints on a page", send: "GET /swagger-ui/index.html", want: "200|<!doctype html>|/api/tasks/poll/batch/{taskType}"},
	{says: "a wrong method is 405", send: "PATCH /api/workflow/{id}", want: `405|"status":405`},
	{says: "an unknown path is 404", send: "GET /api/nothing/here", want: `404|"status":404`},
}

var aboutWork = []rule{
	{says: "a worker without room gets nothing", send: "GET /api/tasks/poll/batch/mail?count=0&timeout=1", want: "200|[]"},
	{says: "a polled task has all that workers read", send: "GET /api/tasks/poll/batch/mail?count=1", keep: "task", want: `200|"taskId":"|"workflowInstanceId":"|"taskType":"mail"|"taskDefName":"mail"|` +
		`"status":"IN_PROGRESS"|"referenceTaskName":"m"|"inputData":{|"retryCount":0|"pollCount":1|"seq":1|"responseTimeoutSeconds":|"callbackAfterSeconds":0|` +
		`"workflowType":"flow"|"scheduledTime":1|"startTime":1|"updateTime":1|"outputData":{|"workflowTask":{|"iteration":0`},
	{says: "a heartbeat keeps the task with its worker", send: "POST /api/tasks", want: "200|{task}",
		body: `{"taskId":"{task}","workflowInstanceId":"{late}","status":"IN_PROGRESS","extendLease":true,"outputData":{"lost":1},"executionMetadata":{}}`},
	{says: "and changes nothing else", send: "GET /api/tasks/{task}", want: `200|"status":"IN_PROGRESS"|"pollCount":1|!lost`},
	{says: "nobody else gets it", send: "GET /api/tasks/poll/mail", want: "204"},
	{says: "progress gives it back to its queue", send: "POST /api/tasks", want: "200|{task}",
		body: `{"taskId":"{task}","workflowInstanceId":"{late}","status":"IN_PROGRESS","callbackAfterSeconds":0,"outputData":{"half":1}}`},
	{says: "as the same task, with its output", send: "GET /api/tasks/poll/mail", want: `200|"taskId":"{task}"|"pollCount":2|"half":1`},
	{says: "meanwhile there is another", send: "POST /api/workflow", body: `{"name":"flow"}`, want: "200", keep: "other"},
	{says: "its worker completes it, and gets the next one of the type", send: "POST /api/tasks/update-v2", keep: "next", want: `200|"status":"IN_PROGRESS"|"taskId":"|!{task}`,
		body: `{"taskId":"{task}","workflowInstanceId":"{late}","status":"COMPLETED","outputData":{"sent":true},"logs":[{"log":"one","taskId":"{task}","createdTime":1}]}`},
	{says: "a late result is taken and changes nothing", send: "POST /api/tasks", body: `{"taskId":"{task}","workflowInstanceId":"{late}","status":"FAILED"}`, want: "200|{task}"},
	{says: "the workflow has its output", send: "GET /api/workflow/{late}/status?includeOutput=true", want: `200|COMPLETED|"sent":true`},
	{says: "a result for an unknown task is 404", send: "POST /api/tasks/update-v2", body: `{"taskId":"x","workflowInstanceId":"y","status":"COMPLETED"}`, want: "404"},
	{says: "a result under another workflow's id is 404", send: "POST /api/tasks", body: `{"taskId":"{next}","workflowInstanceId":"{late}","status":"COMPLETED"}`, want: "404|{next}"},
	{says: "and changes nothing", send: "GET /api/tasks/{next}", want: `200|"status":"IN_PROGRESS"`},
	{says: "a removed workflow", send: "DELETE /api/workflow/{late}/remove", want: "200"},
	{says: "troubles no worker", send: "POST /api/tasks/update-v2", body: `{"taskId":"{task}","workflowInstanceId":"{late}","status":"COMPLETED"}`, want: "204"},
	{says: "a log line may come bare", send: "POST /api/tasks/{next}/log", body: `it's "half" done`, want: "200"},
	{says: "or as a JSON string", send: "POST /api/tasks/{next}/log", body: `"all\tdone"`, want: "200"},
	{says: "both are read back", send: "GET /api/tasks/{next}/log", want: `200|"log":"it's \"half\" done"|"log":"all\tdone"`},
	{says: "a task without a log has an empty one", send: "GET /api/tasks/{task}/log", want: "200|[]"},
	{says: "a secret", send: "PUT /api/secrets/CARD", body: `open sesame`, want: "200"},
	{says: "named by a task", send: "POST /api/workflow", want: "200",
		body: `{"workflowDef":{"name":"pays","tasks":[{"name":"pay","taskReferenceName":"p","inputParameters":{"key":"${workflow.secrets.CARD}"}}]}}`},
	{says: "is told to its worker", send: "GET /api/tasks/poll/pay", want: `200|"key":"open sesame"`, keep: "paid"},
	{says: "and to nobody else", send: "GET /api/tasks/{paid}", want: `200|!sesame`},
	{says: "tasks of a domain are for who names it", send: "POST /api/workflow", body: `{"name":"flow","taskToDomain":{"mail":"west"}}`, want: "200"},
	{says: "and are told of it", send: "GET /api/tasks/poll/mail?domain=west", want: `200|"domain":"west"`},
}

var aboutStarts = []rule{
	{says: "the name may be that of the definition that comes along", send: "POST /api/workflow", keep: "set", want: "200",
		body: `{"name":"","workflowDef":{"name":"sets","tasks":[{"name":"s","taskReferenceName":"s","type":"SET_VARIABLE","inputParameters":{"a":1}}]}}`},
	{says: "what waits for nothing is over when the start is answered", send: "GET /api/workflow/{set}", want: `200|"status":"COMPLETED"|"variables":{"a":1}`},
	{says: "a key that is taken fails", send: "POST /api/workflow", body: `{"name":"flow","idempotencyKey":"k"}`, want: "200", keep: "keyed"},
	{says: "also when nothing says so", send: "POST /api/workflow", body: `{"name":"flow","idempotencyKey":"k"}`, want: "409|Workflow with the idempotency key k already exists|{keyed}"},
	{says: "or gives the old id", send: "POST /api/workflow", body: `{"name":"flow","idempotencyKey":"k","idempotencyStrategy":"RETURN_EXISTING"}`, want: "200|{keyed}"},
	{says: "or fails while that runs", send: "POST /api/workflow", body: `{"name":"flow","idempotencyKey":"k","idempotencyStrategy":"FAIL_ON_RUNNING"}`, want: "409"},
	{says: "a task is done by its reference name", send: "POST /api/tasks/{keyed}/m/COMPLETED?workerid=w", body: `{"a":1}`, want: "200|-8"},
	{says: "and not afterwards", send: "POST /api/workflow", body: `{"name":"flow","idempotencyKey":"k","idempotencyStrategy":"FAIL_ON_RUNNING"}`, want: "200|!{keyed}"},
	{says: "version 0 is the latest", send: "POST /api/workflow/execute/flow/0?requestId=r&waitUntilTaskRef=&waitForSeconds=1&consistency=DURABLE", body: `{"input":{"a":1}}`, keep: "waited",
		want: `200|"responseType":"TARGET_WORKFLOW"|"requestId":"r"|"status":"RUNNING"|"targetWorkflowId":"|"tasks":[{`},
	{says: "more time than there is may be asked for", send: "POST /api/workflow/execute/wait/1?waitForSeconds=3600", body: `{}`, want: `200|"status":"RUNNING"`},
	{says: "a call that waits may ask for the task that blocks", send: "POST /api/workflow/execute/wait/1?returnStrategy=BLOCKING_TASK", body: `{}`,
		want: `200|"responseType":"BLOCKING_TASK"|"taskType":"WAIT"|"referenceTaskName":"w"`},
	{says: "or for one that it names, which has ended", send: "POST /api/workflow/execute/steps/1?returnStrategy=BLOCKING_TASK&waitUntilTaskRef=s", body: `{}`,
		want: `200|"responseType":"BLOCKING_TASK"|"referenceTaskName":"s"|"status":"COMPLETED"`},
	{says: "also with its input", send: "POST /api/workflow/execute/above/1?returnStrategy=BLOCKING_TASK_INPUT&waitUntilTaskRef=s", body: `{}`,
		want: `200|"responseType":"BLOCKING_TASK_INPUT"|"referenceTaskName":"s"|"status":"COMPLETED"`},
	{says: "a workflow is a function of its input", send: "POST /api/workflow/execute/echo", body: `{"a":1}`, want: `200|{"back":1}`},
	{says: "with 206 while it runs", send: "POST /api/workflow/execute/wait", body: `{"a":1}`, want: `206|{`},
	{says: "a workflow that waits", send: "POST /api/workflow/wait", body: "{}", want: "200", keep: "waiting"},
	{says: "goes on by a signal", send: "POST /api/tasks/{waiting}/COMPLETED/signal/sync", body: `{"ok":true}`, want: `200|"status":"COMPLETED"|"ok":true`},
	{says: "a second signal finds nothing", send: "POST /api/tasks/{waiting}/COMPLETED/signal/sync", body: `{}`, want: "404"},
	{says: "without an answer to wait for that is no error", send: "POST /api/tasks/{waiting}/COMPLETED/signal", body: `{}`, want: "200"},
	{says: "retry of what is complete", send: "POST /api/workflow/{waiting}/retry", want: "409"},
	{says: "terminate of what is complete", send: "DELETE /api/workflow/{waiting}", want: "409"},
	{says: "restart answers 204", send: "POST /api/workflow/{waiting}/restart", want: "204"},
	{says: "restart of what runs", send: "POST /api/workflow/{waiting}/restart", want: "409"},
	{says: "retry of what runs", send: "POST /api/workflow/{waiting}/retry", want: "404"},
	{says: "callbacks are reset with 204", send: "POST /api/workflow/{waiting}/resetcallbacks", want: "204"},
	{says: "a failure workflow is started when asked for", send: "DELETE /api/workflow/{waiting}?reason=x&triggerFailureWorkflow=true", want: "200"},
	{says: "and named in the output", send: "GET /api/workflow/{waiting}", want: `200|TERMINATED|"conductor.failure_workflow":"`},
	{says: "a workflow that is told its state", send: "POST /api/workflow/wait", body: "{}", want: "200", keep: "told"},
	{says: "is not half changed", send: "POST /api/workflow/{told}/state?requestId=r", body: `{"taskReferenceName":"w","taskResult":{"status":"DONE"},"variables":{"a":1}}`, want: "400"},
	{says: "and a result without a status is one", send: "POST /api/workflow/{told}/state?requestId=r", body: `{"taskReferenceName":"w","taskResult":{"outputData":{"b":2}}}`, want: `200|"status":"COMPLETED"|"output":{"b":2}|"variables":{}`},
	{says: "a workflow of two steps", send: "POST /api/workflow/two", body: "{}", want: "200", keep: "two"},
	{says: "a skip may come without a body", send: "PUT /api/workflow/{two}/skiptask/n?skipTaskRequest=%7Bmap%5B%5D%20map%5B%5D%7D", want: "200"},
	{says: "bulk calls tell of each", send: "PUT /api/workflow/bulk/pause", body: `["{late}","none"]`, want: `200|"bulkSuccessfulResults":[|"none":"No such workflow`},
	{says: "correlation ids give lists", send: "POST /api/workflow/flow/correlated?includeClosed=true", body: `["c","none"]`, want: `200|"c":[{|"none":[]`},
	{says: "also over several names", send: "POST /api/workflow/correlated/batch", body: `{"workflowNames":["flow"],"correlationIds":["c"]}`, want: `200|"c":[`},
}

var aboutTokens = []rule{
	{says: "any credentials get a token", send: "POST /api/token", body: `{"keyId":"a","keySecret":"b"}`, want: `200|"token":"`},
	{says: "any token is good", send: "GET /api/token/userInfo", header: []string{"X-Authorization", "of another server"}, want: `200|"id":|"name":`},
}

var aboutDefinitions = []rule{
	{says: "values may be of other sorts and null", send: "POST /api/metadata/workflow", want: "200",
		body: `{"name":"loose","version":"3","description":null,"timeoutSeconds":"60","tasks":[{"name":"lax","taskReferenceName":"l","retryCount":"2","startDelay":0.0,"joinOn":null}]}`},
	{says: "clients are shown the right ones", send: "GET /api/metadata/workflow/loose", want: `200|"version":3|"timeoutSeconds":60|"retryCount":2|"type":"SIMPLE"`},
	{says: "a task type that is loose", send: "POST /api/metadata/taskdefs", body: `{"name":"lax","retryCount":"2","timeoutSeconds":null}`, want: "200"},
	{says: "and a workflow of both", send: "POST /api/workflow/loose", body: "{}", want: "200"},
	{says: "do not keep workers from their tasks", send: "GET /api/tasks/poll/batch/lax", want: `200|"retryCount":2|"startDelay":0`},
	{says: "a version that exists is a conflict", send: "POST /api/metadata/workflow?overwrite=false", body: flow, want: "409"},
	{says: "a list replaces", send: "PUT /api/metadata/workflow", body: "[" + flow + "]", want: `200|"bulkSuccessfulResults":["flow"]`},
	{says: "a task type is made by PUT", send: "PUT /api/metadata/taskdefs", body: `{"name":"made","retryCount":0}`, want: "200"},
	{says: "and by a list", send: "POST /api/metadata/taskdefs", body: `[{"name":"made","retryCount":2}]`, want: "200"},
	{says: "an unknown policy is told with those that there are", send: "PUT /api/metadata/taskdefs", body: `{"name":"made","timeoutPolicy":"ALERTRETRY_ONLY"}`, want: "400|timeoutPolicy|ALERT_ONLY"},
	{says: "a tag limits how many run", send: "POST /api/metadata/workflow/flow/tags", body: `{"key":"flow","type":"RATE_LIMIT","value":500}`, want: "200"},
	{says: "as a rate limit does", send: "GET /api/metadata/workflow/flow/rate-limit", want: `200|"concurrentExecLimit":500`},
	{says: "and is shown as a tag", send: "GET /api/metadata/workflow/flow/tags", want: `200|"type":"RATE_LIMIT"|"value":"500"`},
	{says: "until it is taken away", send: "DELETE /api/metadata/workflow/flow/tags", body: `{"key":"flow","type":"RATE_LIMIT","value":500}`, want: "200"},
	{says: "with the limit", send: "GET /api/metadata/workflow/flow/rate-limit", want: "404"},
	{says: "no number limits nothing", send: "POST /api/metadata/workflow/flow/tags", body: `{"key":"flow","type":"RATE_LIMIT","value":"few"}`, want: "400|few"},
	{says: "nor does a tag of a task type", send: "POST /api/metadata/task/made/tags", body: `{"key":"made","type":"RATE_LIMIT","value":5}`, want: "501|rateLimitPerFrequency"},
	{says: "a schema that is not enforced may be none", send: "POST /api/metadata/workflow", want: "200",
		body: `{"name":"is","version":1,"enforceSchema":false,"inputSchema":{"name":"x","version":1,"type":"JSON","data":{"type":"JSON"}},"tasks":[{"name":"s","taskReferenceName":"s","type":"NOOP"}]}`},
	{says: "one that is has to be right", send: "POST /api/metadata/workflow", want: "400|inputSchema.data",
		body: `{"name":"is","version":2,"inputSchema":{"name":"x","version":1,"type":"JSON","data":{"type":"JSON"}},"tasks":[{"name":"s","taskReferenceName":"s","type":"NOOP"}]}`},
	{says: "what a definition does not say is there", send: "GET /api/metadata/workflow/flow?version=1", want: `200|"inputParameters":[]|"outputParameters":{}|"enforceSchema":true|` +
		`"decisionCases":{}|"joinOn":[]|"optional":false|"asyncComplete":false|"createTime":`},
	{says: "so it is with task types", send: "GET /api/metadata/taskdefs/made", want: `200|"rateLimitFrequencyInSeconds":1|"taskStatusListenerEnabled":true|"enforceSchema":false|"inputKeys":[]`},
	{says: "nobody publishes what becomes of workflows", send: "POST /api/event", want: "400|pawl listener put",
		body: `{"name":"h","event":"conductor:_callbackSuccessQueue","actions":[{"action":"start_workflow","start_workflow":{"name":"flow"}}]}`},
	{says: "extras of other servers are passed over", send: "GET /api/metadata/workflow/flow?metadata=true&access=READ", want: `200|"schemaVersion":2|"timeoutSeconds":0`},
}

// shapes are definitions as the SDKs write them, with the status that they come to and
// parts of what the workflow then shows.
var shapes = map[string]string{
	`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"0h0m1s"}}`:            "COMPLETED",
	`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"1 seconds"}}`:         "COMPLETED",
	`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"until":"2006-01-02 15:04 GMT"}}`: "COMPLETED",
	`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"until":"2006-01-02"}}`:           "COMPLETED",
	`{"name":"h","taskReferenceName":"h","type":"HUMAN"}`:                                                   `RUNNING|"status":"IN_PROGRESS"`,
	// The output of the last task is that of the workflow.
	`{"name":"i","taskReferenceName":"i","type":"INLINE","inputParameters":{"evaluatorType":"graaljs","expression":"function e() { return 7; } e();"}}`:         `COMPLETED|"output":{"result":7}`,
	`{"name":"i","taskReferenceName":"i","type":"INLINE","inputParameters":{"evaluatorType":"javascript","expression":"(function(){ return $.a; })();","a":1}}`: `COMPLETED|"result":1`,
	`{"name":"i","taskReferenceName":"i","type":"INLINE","inputParameters":{"evaluatorType":"javascript","expression":"nothing.here"}}`:                         "FAILED|FAILED_WITH_TERMINAL_ERROR",
	`{"name":"q","taskReferenceName":"q","type":"JSON_JQ_TRANSFORM","inputParameters":{"queryExpression":".a + 1","a":1}}`:                                      `COMPLETED|"result":2|"resultList":[2]`,
	`{"name":"e","taskReferenceName":"e","type":"EVENT","sink":"conductor:x"}`:                                                                                  `COMPLETED|"event_produced":"conductor:shape:x"`,
	`{"name":"t","taskReferenceName":"t","type":"TERMINATE","inputParameters":{"terminationStatus":"TERMINATED","terminationReason":"so"}}`:                     `TERMINATED|so`,
	`{"name":"s","taskReferenceName":"s","type":"SWITCH","evaluatorType":"value-param","expression":"switchCaseValue","inputParameters":{"switchCaseValue":"b"},
 "decisionCases":{"b":[{"name":"n","taskReferenceName":"taken","type":"NOOP"}]}}`: `COMPLETED|"referenceTaskName":"taken"`,
	// Neither join says for what it waits.
	`{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"n","taskReferenceName":"n","type":"NOOP"}]]},{"name":"j","taskReferenceName":"j","type":"JOIN"}`: `COMPLETED|"taskType":"FORK"`,
	`{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","dynamicForkTasksParam":"forkedTasks","dynamicForkTasksInputParamName":"forkedTasksInputs",
 "inputParameters":{"forkedTasks":[{"name":"n","taskReferenceName":"n1","type":"NOOP"}],"forkedTasksInputs":{"n1":{"a":1}}}},{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":[]}`: `COMPLETED|"referenceTaskName":"n1"`,
	// Go's client has the two names the wrong way round: that is one round, and no error.
	`{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.loop_count['iteration'] < $.l","inputParameters":{"loop_count":3},
 "loopOver":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`: `COMPLETED|"referenceTaskName":"n__1"|"iteration":1`,
	`{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"child","version":0,"workflowDefinition":
 {"name":"child","tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}}}`: `COMPLETED|"subWorkflowId":"`,
	`{"name":"own","taskReferenceName":"o","type":"SIMPLE","taskDefinition":{"name":"own","retryCount":0,"responseTimeoutSeconds":77}}`: `RUNNING|"responseTimeoutSeconds":77`,
}

func TestClientsCanCountOn(t *testing.T) {
	seed.SkipIfShort(t)
	_, c := serve(t, 1, flow, `{"name":"wait","version":1,"failureWorkflow":"flow","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`,
		`{"name":"echo","version":1,"tasks":[{"name":"s","taskReferenceName":"s","type":"NOOP"}],"outputParameters":{"back":"${workflow.input.a}"}}`,
		`{"name":"two","version":1,"tasks":[{"name":"a","taskReferenceName":"m"},{"name":"b","taskReferenceName":"n"}]}`,
		`{"name":"steps","version":1,"tasks":[{"name":"s","taskReferenceName":"s","type":"SET_VARIABLE","inputParameters":{"x":1}},{"name":"c","taskReferenceName":"c"}]}`,
		`{"name":"above","version":1,"tasks":[{"name":"b","taskReferenceName":"b","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"steps"}}]}`)
	kept := map[string]string{}
	for _, part := range []struct {
		about string
		rules []rule
	}{{"work", aboutWork}, {"answers", aboutAnswers}, {"requests", aboutRequests}, {"starts", aboutStarts}, {"tokens", aboutTokens}, {"definitions", aboutDefinitions}} {
		kept["late"] = c.must("POST", "/api/workflow", `{"name":"flow","correlationId":"late"}`)
		for _, r := range part.rules {
			t.Run(part.about+"/"+r.says, func(t *testing.T) { c.shows(t, &r, kept) })
		}
	}
}

var keptName = regexp.MustCompile(`\{([a-z]+)\}`)

// shows holds a rule to what the server does.
func (c client) shows(t *testing.T, r *rule, kept map[string]string) {
	fill := func(text string) string {
		return keptName.ReplaceAllStringFunc(text, func(name string) string {
			if value, ok := kept[strings.Trim(name, "{}")]; ok {
				return value
			}
			return name
		})
	}
	method, path, _ := strings.Cut(fill(r.send), " ")
	var body io.Reader
	if r.body != "" {
		body = strings.NewReader(fill(r.body))
	}
	req, err := http.NewRequestWithContext(t.Context(), method, c.url+path, body)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(r.header); i += 2 {
		req.Header.Add(r.header[i], r.header[i+1])
	}
	resp, answer := exchangeOver(t, req)
	held(t, resp, answer)
	want := strings.Split(fill(r.want), "|")
	if fmt.Sprint(resp.StatusCode) != want[0] {
		t.Fatalf("%s %s %s: got %d %.2000s, want %s", method, path, fill(r.body), resp.StatusCode, answer, want[0])
	}
	for _, part := range want[1:] {
		if lacked, ok := strings.CutPrefix(part, "!"); ok == strings.Contains(string(answer), strings.TrimPrefix(part, "!")) {
			t.Errorf("%s %s: got %.2000s, want it with %q, and without what has a ! (%q)", method, path, answer, part, lacked)
		}
	}
	if r.keep != "" {
		kept[r.keep] = string(answer)
		if task := taskIDText.FindSubmatch(answer); task != nil {
			kept[r.keep] = string(task[1])
		}
	}
}

var taskIDText = regexp.MustCompile(`"taskId":"([^"]+)"`)

// held checks what is so of every answer: a body has a type and none has none; what JSON
// says of workflows and tasks has no null, which would overwrite what clients have as
// defaults, and no number with a fraction.
func held(t *testing.T, resp *http.Response, body []byte) {
	t.Helper()
	kind := resp.Header.Get("Content-Type")
	if (len(body) == 0) != (kind == "") && !strings.HasPrefix(kind, "text/plain") {
		t.Errorf("%d bytes of type %q", len(body), kind)
	}
	if !strings.HasPrefix(kind, "application/json") {
		return
	}
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		t.Fatal(err)
	}
	holdValue(t, "", value)
}

// payloads are members that users fill.
var payloads = regexp.MustCompile(`^(input|output|inputData|outputData|variables|inputParameters|outputParameters|inputTemplate)$`)

func holdValue(t *testing.T, at string, value any) {
	t.Helper()
	switch value := value.(type) {
	case nil:
		t.Errorf("%s is null", at)
	case float64:
		if value != float64(int64(value)) {
			t.Errorf("%s is %v, want an integer", at, value)
		}
	case []any:
		for _, x := range value {
			holdValue(t, at+"[]", x)
		}
	case map[string]any:
		for key, x := range value {
			if !payloads.MatchString(key) {
				holdValue(t, at+"."+key, x)
			}
		}
	}
}

func TestDefinitionsAsSDKsWriteThem(t *testing.T) {
	seed.SkipIfShort(t)
	_, c := serve(t, 1)
	for tasks, want := range shapes {
		id := c.must("POST", "/api/workflow", `{"workflowDef":{"name":"shape","tasks":[`+tasks+`]}}`)
		status, parts, _ := strings.Cut(want, "|")
		eventually(t, tasks+" is "+status, func() bool { return strings.Contains(c.must("GET", "/api/workflow/"+id+"/status", ""), `"`+status+`"`) })
		shown := c.must("GET", "/api/workflow/"+id, "")
		for part := range strings.SplitSeq(parts, "|") {
			if !strings.Contains(shown, part) {
				t.Errorf("%s: got %s, want it with %s", tasks, shown, part)
			}
		}
	}
}

// TestStatusesAreThoseThatClientsKnow: an unknown one is an exception to Java's, and to
// Python's the whole answer is lost.
func TestStatusesAreThoseThatClientsKnow(t *testing.T) {
	const tasks = " IN_PROGRESS CANCELED FAILED FAILED_WITH_TERMINAL_ERROR COMPLETED COMPLETED_WITH_ERRORS SCHEDULED TIMED_OUT SKIPPED "
	const workflows = " RUNNING COMPLETED FAILED TIMED_OUT TERMINATED PAUSED "
	for s := range fsm.TaskStatus(255) {
		if name := s.String(); name != "" && !strings.Contains(tasks, " "+name+" ") {
			t.Errorf("tasks may be %s", name)
		}
	}
	for s := range fsm.Status(255) {
		if name := s.String(); name != "" && !strings.Contains(workflows, " "+name+" ") {
			t.Errorf("workflows may be %s", name)
		}
	}
}
