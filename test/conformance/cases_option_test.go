//go:build unix

package conformance_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// delayedUntil checks that the execution is delayed by an hour, and returns the end of the delay.
func (x *execution) delayedUntil() time.Time {
	x.r.Helper()
	e, _ := x.read()
	until := e.DelayedUntil.AsTime()
	if left := time.Until(until); left > time.Hour+time.Minute || left < time.Hour-*deadline {
		x.r.Errorf("the execution is delayed until %v, want an hour after its start", e.DelayedUntil)
	}
	return until
}

func (r *run) find(name, key string) *execution {
	r.Helper()
	found, err := r.client.Executions().Find(r.ctx, &apiv1.FindExecutionRequest{Definition: r.prefix + name, Key: r.name + key})
	check(r, err)
	return r.execution(found.ExecutionId)
}

// Repeating a delayed keyed start keeps its time (restatedev/restate#2443). The function keeps the requests that it
// receives during the delay.
func caseOptionDelay(r *run) {
	r.expectResponse(r.callOverHTTP("main?delay=1h&wait=0s", "", scriptInput(answer)), http.StatusAccepted, "*")
	x := r.find("main", "")
	want, q := x.delayedUntil(), x.request("ask", "1")
	repeated := "0"
	if r.differs() {
		r.expectResponse(r.callOverHTTP("main?delay=2h&wait=0s", "", scriptInput(repeated)), http.StatusConflict, keyConflict+"*")
		repeated = answer
	}
	r.expectResponse(r.callOverHTTP("main?delay=2h&wait=0s", "", scriptInput(repeated)), http.StatusAccepted, "*")
	r.start(`["do", ["call","main",{"key":"$TEST-new","delay":3600000,"mode":"detach"},0],
		["method","Account","$TEST",{"delay":3600000,"mode":"detach"},["append",1]],
		["list", ["call","main",{"key":"$TEST","delay":1,"mode":"detach"},` + repeated + `], ["method","Account","$TEST",{"delay":50},["field","items"]]]]`).
		expectResult(`["` + x.ID + `",[]]`)
	r.find("main", "-new").delayedUntil()
	if got := x.delayedUntil(); !got.Equal(want) {
		r.Errorf("the execution is delayed until %v, want %v", got, want)
	}
	x.expectNow("RUNNING")
	_, err := r.client.Executions().ResetCallbacks(r.ctx, &apiv1.ResetExecutionCallbacksRequest{ExecutionId: x.ID})
	check(r, err)
	q.expectResult(1)
}

// Children with the same key share one execution, also after archiving. A caller that has joined it does not cancel it.
func caseOptionChildKey(r *run) {
	const call = `["call","main",{"key":"$TEST"},["step","a",["wait","s",0]]]`
	owner := r.start(call)
	child := owner.child("main")
	joined, canceled := r.start(call), r.start(call)
	canceled.await(1, "child main *OPEN*")
	check(r, canceled.Cancel(r.ctx, "not needed"))
	child.signal("s", "1")
	canceled.awaitEnd()
	owner.expectResult(1)
	joined.expectResult(1)
	child.awaitArchived()
	r.start(`["do",["step","b",` + call + `],` + declined + `]`).expectError("Declined")
	r.expectCalls("a 1, b 1")
}

// A forced cancellation runs the compensating children, newest first.
func caseOptionChildCompensation(r *run) {
	x := r.start(`["do", ["call","main",{"mode":"compensate"},["step","undo",0]],
		["call","main",{"compensation":"$PREFIXreverse"},["variant",["step","a",1],["step","undo",1]]], ["wait","never",0]]`)
	x.await(1, "signal never OPEN")
	check(r, x.ForceCancel(r.ctx, "not needed"))
	x.expectOutcome("TERMINATED")
	r.expectCalls("a 1, undo 1, undo 0")
}

// A step with a domain runs only on workers of that domain. Its retries and its declared compensation keep the domain.
func caseOptionDomain(r *run) {
	r.repeats = true
	r.reply("a", `["step_domain"]`)
	r.replyWith("pay", func(s start) string { return firstRuns(s, 1, `["error","busy"]`, "1") })
	x := r.start(`["do", ["spawn","unserved",["step_in","b","elsewhere",2]], ["step_in","pay",["step","a",0],1], ["wait","never",0]]`)
	x.await(1, "signal never OPEN")
	check(r, x.Cancel(r.ctx, "not needed"))
	x.expectOutcome("TERMINATED")
	r.awaitStart("undo")
	for ref, want := range map[string]string{"a": "a", "b": "elsewhere:b", "pay": "host:pay", r.started("undo")[0].Ref: "host:undo"} {
		if got := strings.Replace(x.task(ref).GetQueue(), r.prefix, "", 1); got != want {
			r.Errorf("%s has the queue %q, want %q", ref, got, want)
		}
	}
	r.expectCalls("a 0, pay 1, undo 1")
}

// Plain HTTP calls functions, requests and methods.
func caseCallOverHTTP(r *run) {
	call := func(name, key, input string, status int, want string) {
		r.Helper()
		r.expectResponse(r.follow(r.callOverHTTP(name, key, input)), status, want)
	}
	for range 2 {
		call("main?wait=0s", "-a", scriptInput(`["step","a",1]`), http.StatusOK, "1")
		call("main", "-b", scriptInput(declined), http.StatusUnprocessableEntity, `*"Declined"*`)
		call("main.ask", "", `{"key":"$TEST","payload":2,"start":`+scriptInput(answerAfterStep)+`}`, http.StatusOK, "2")
		call("Account.change", "", methodInput("", `["append",0]`), http.StatusOK, "1")
	}
	r.expectCalls("a 1, a 2")
}

// The SDK's client sends requests, method calls, keyed signals and delayed starts, and finds executions by key.
func caseClientCalls(r *run) {
	r.useStable()
	x := r.begin("main", scriptInput(`["list",["wait","s",0],["wait","s",0]]`), pawl.WithKey(r.name))
	r.awaitRounds()
	const receiver = `["do",` + answer + `,["receive","ask",0,["reject","Declined","no funds",{"code":51}]]]`
	second := byRules(r, "2", "1") // the body of a call that repeats a key
	secondStart := byRules(r, "", `,"start":`+receiver)
	got := r.evaluate(commonCode, `["do", ["send","main","s",{"id":"`+x.ID+`","key":"k"},1], ["send","main","s",{"id":"`+x.ID+`","key":"k"},`+second+`],
		["call","main",{"key":"$TEST-late","delay":3600000,"mode":"detach"},0], ["list", ["find","main","$TEST"],
		["request","main","ask",{"to":"$TEST-cart","key":"k","start":`+receiver+`},1], ["request","main","ask",{"to":"$TEST-cart","key":"k"`+secondStart+`},`+second+`],
		["try",["request","main","ask",{"to":"$TEST-cart"},3]], ["entity_items","Account","$TEST"],
		["method","Account","$TEST",{"key":"k"},["append",4]], ["method","Account","$TEST",{"key":"k"},["append",`+byRules(r, "5", "4")+`]],
		["try",["method","Account","$TEST",{},`+declined+`]], ["entity_items","Account","$TEST"]]]`)
	rejection := json.RawMessage(declinedCaught)
	if want := toJSON([]any{x.ID, 1, 1, rejection, []int{}, 1, 1, rejection, []int{4}}); got != want {
		r.Errorf("the client has the wrong results\n got: %s\nwant: %s", got, want)
	}
	if r.differs() {
		for _, script := range []string{
			`["send","main","s",{"id":"` + x.ID + `","key":"k"},2]`,
			`["request","main","ask",{"to":"$TEST-cart","key":"k"` + secondStart + `},2]`,
			`["method","Account","$TEST",{"key":"k"},["append",5]]`,
		} {
			r.expectClientError(commonCode, script, keyConflict)
		}
	}
	x.signal("s", "3")
	x.expectResult("[1,3]")
	r.find("main", "-late").delayedUntil()
}
