//go:build unix

package conformance_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// These cases check calls between functions, JSON workflows, other workers and other languages.

// Outside a function and inside another step, a step is a plain call.
func caseF33PlainCall(r *run) {
	r.reply("a", `["step","b",2]`)
	r.start(`["step","a",1]`).expect(`
		step a {"arg":1} COMPLETED {"result":2}
		COMPLETED {"result":2}`)
	r.reply("c", "4")
	r.runs.Store("", r) // A script outside a function has no test name.
	if got := r.evaluate(basicCode, `["step","c",3]`); got != "4" {
		r.Errorf("the plain call has returned %s, want 4", got)
	}
	if s := r.started("c"); len(s) != 1 || s[0].Execution != "" {
		r.Errorf("got the starts %+v, want one outside any execution", s)
	}
}

func (r *run) startJob(step string, arg any) *execution {
	r.Helper()
	return r.observe(pawl.RemoteStep[any, any](r.prefix+step).Start(r.ctx, r.client, map[string]any{"test": r.name, "arg": arg}))
}

func caseJobs(r *run) {
	r.reply("b", declined)
	r.startJob("a", []int{1}).expect(`COMPLETED {"result":[1]}`)
	failed := r.startJob("b", 2)
	failed.expect(`FAILED*`)
	failed.expectReason("no funds")
}

// A function calls a JSON workflow, whose task is a declared step.
func caseWorkflowAsChild(r *run) {
	r.apply(`{"name":"$TEST","version":1,"outputParameters":{"doubled":["${one.output.result}","${one.output.result}"]},"tasks":[
		{"name":"$PREFIXa","taskReferenceName":"one","inputParameters":{"test":"$TEST","arg":"${workflow.input.n}"}}]}`)
	r.reply("a 2", declined)
	r.start(`["list", ["workflow","$TEST",{"n":1}], ["try",["workflow","$TEST",{"n":2}]]]`).expect(`
		child WorkflowAsChild {"n":1} COMPLETED {"doubled":[1,1]}
		child WorkflowAsChild {"n":2} FAILED*
		COMPLETED {"result":[{"doubled":[1,1]},{"caught":"StepFailed",*no funds*}]}`)
}

// A JSON workflow calls a function, and then a declared step.
func caseFunctionAsChild(r *run) {
	r.apply(`{"name":"$TEST","version":1,"outputParameters":{"total":"${two.output.result}"},"tasks":[
		{"name":"child","taskReferenceName":"one","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"$PREFIXmain"},
		 "inputParameters":{"test":"$TEST","script":["step","a",{"n":1}]}},
		{"name":"$PREFIXb","taskReferenceName":"two","inputParameters":{"test":"$TEST","arg":"${one.output.n}"}}]}`)
	x := r.observe(pawl.Definition[any, any]{Name: r.name}.Start(r.ctx, r.client, nil))
	x.expect(`COMPLETED {"total":1}`)
	x.child("one").expect(`
		step a {"arg":{"n":1}} COMPLETED {"n":1}
		COMPLETED {"n":1}`)
}

// The parent sees the type, the message and the data of a child's error.
func caseFailedChild(r *run) {
	r.start(`["try",["child","main",["do",["step","a",1],` + declined + `]]]`).expect(`
		child main FAILED ` + declinedOutput + `
		COMPLETED ` + declinedCaught)
}

// A detached execution starts once and outlives its parent.
func caseDetachedChild(r *run) {
	x := r.start(`["do", ["note",["detach","main",["wait","s",0]]], ["wait","go",0], ["notes"]]`)
	x.replayOnce()
	x.awaitEnd()
	result, err := x.Wait(r.ctx)
	check(r, err)
	id := result.([]any)[0].(string)
	x.expect(`
		start main {"startWorkflow":{"input":{"script":["wait","s",0],"test":"DetachedChild"},"name":"main","version":0}} COMPLETED {"workflowId":"` + id + `"}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":["` + id + `"]}`)
	child := r.execution(id)
	child.signal("s", "1")
	child.expect(`
		signal s COMPLETED {"result":1}
		COMPLETED {"result":1}`)
}

// A child that loses a race is canceled, and runs its compensation.
func caseLosingChild(r *run) {
	x := r.start(`["race", ["child","main",["do",["compensate","undo",1],["wait","never",0]]], ["wait","s",0]]`)
	child := x.child("main")
	child.await(1, "signal never OPEN")
	x.signal("s", "0")
	x.expect(`
		child main DROPPED*
		signal s COMPLETED {"result":0}
		COMPLETED {"result":0}`)
	child.expect(registered(1) + `
		signal never CANCELED
		cancellation cancel COMPLETED
		compensation undo {"arg":1} COMPLETED {"result":1}
		TERMINATED`)
}

// A child that continues reports only its last result to its parent.
func caseContinuingChild(r *run) {
	r.start(`["child","main",["do",["step","a",1],["continue",["step","a",2]]]]`).expect(`
		child main COMPLETED {"result":2}
		COMPLETED {"result":2}`)
	r.expectCalls("a 1, a 2")
}

func caseBuiltInTask(r *run) {
	r.skipPoints()
	r.apply(`{"name":"HTTP","responseTimeoutSeconds":10,"retryCount":50,"retryDelaySeconds":0}`)
	x := r.start(`["do", ["wait","go",0], ["task","HTTP",{"uri":"` + r.driver + `/greeting","method":"GET"}], 1]`)
	x.signal("go", "0")
	x.expect(`
		signal go COMPLETED {"result":0}
		task HTTP {"method":"GET","uri":"*/greeting"} COMPLETED {"response":{"body":{"hello":"world"},*"statusCode":200}}
		COMPLETED {"result":1}`)
}

// A worker polls and completes a task with Conductor's REST API.
func casePolledTask(r *run) {
	r.skipPoints()
	r.lease *= 3 // Nothing renews the lease.
	r.apply(r.taskType("polled", `"retryCount":50,"retryDelaySeconds":0,"timeoutPolicy":"RETRY"`))
	x := r.start(`["task","$PREFIXpolled",{"text":"${workflow.input.test}"}]`)
	r.point()
	requests := 0
	r.until("the task to complete", func() bool {
		requests++
		base := r.baseURL(requests) + "/api/tasks"
		var task struct {
			TaskID, WorkflowInstanceID string
			InputData                  json.RawMessage
		}
		if json.Unmarshal(r.request("GET", base+"/poll/"+r.prefix+"polled", ""), &task) == nil && task.TaskID != "" {
			r.request("POST", base, fmt.Sprintf(`{"taskId":%q,"workflowInstanceId":%q,"status":"COMPLETED","outputData":{"got":%s}}`,
				task.TaskID, task.WorkflowInstanceID, task.InputData))
		}
		return x.task("polled").GetStatus() == apiv1.Task_COMPLETED
	})
	x.expect(`
		task polled {"text":"${workflow.input.test}"} COMPLETED {"got":{"text":"${workflow.input.test}"}}
		COMPLETED {"got":{"text":"${workflow.input.test}"}}`)
}

// request returns the body of the response, or nil if the node is down.
func (r *run) request(method, url, body string) []byte {
	req, err := http.NewRequestWithContext(r.ctx, method, url, strings.NewReader(body))
	check(r, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := r.doHTTP(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // The caller rejects a partial body.
	return text
}

// The program under test and the Go program call each other's steps and functions.
func caseOtherLanguage(r *run) {
	r.isolate()
	tested := r.deploy(code{Functions: []function{{Name: "main"}}, Steps: driven("a")})
	reference := r.deploy(code{Functions: []function{{Name: "other"}}, Steps: driven("b"), reference: true})
	r.reply("a 2", declined)
	r.reply("b 2", declined)
	calls := func(step string) (script, records string) {
		return fmt.Sprintf(`["list", ["step","%[1]s",{"result":1}], ["try",["step","%[1]s",2]]]`, step),
			fmt.Sprintf(`step %[1]s {"arg":{"result":1}} COMPLETED {"result":{"result":1}}
				step %[1]s {"arg":2} FAILED %[2]s
				`, step, declinedOutput)
	}
	scriptA, recordsA := calls("a")
	scriptB, recordsB := calls("b")
	const result = `{"result":[{"result":1},` + declinedCaught + `]}`
	x := r.start(`["do", ` + scriptB + `, ["child","other",["do",["child","main",3],` + scriptA + `]]]`)
	x.expect(recordsB + "child other COMPLETED " + result + "\nCOMPLETED " + result)
	x.child("other").expect(`child main COMPLETED {"result":3}` + "\n" + recordsA + "COMPLETED " + result)
	for _, s := range r.started("") {
		if want := map[string]int{"a": tested.id, "b": reference.id}[s.Step]; s.worker != want {
			r.Errorf("worker %d has run %s, want worker %d", s.worker, s.Step, want)
		}
	}
}
