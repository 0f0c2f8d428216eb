//go:build unix

package conformance_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// answer replies to one request with its payload, and answerAfterStep first passes the payload to a step.
	answer          = `["receive","ask",0,["reply",["payload"]]]`
	answerAfterStep = `["receive","ask",0,["reply",["step","a",["payload"]]]]`
	badSample       = `{"at":"2026-01-02T03:04:05Z","names":{},"pair":"no"}`
)

func unanswered(read bool) string {
	return fmt.Sprintf(`FAILED {"error":{"data":{*"read":%t*},"message":*"type":"Unanswered"}}`, read)
}

// A request wakes a suspended function (temporalio/sdk-python#848), and a reply in the function's last report arrives
// (temporalio/temporal#6375). A signal with the same name does not end the wait.
func caseRequestWakesFunction(r *run) {
	x := r.start(`["do",` + answer + `,` + answer + `]`)
	x.awaitSuspended()
	x.signal("ask", "0")
	x.request("ask", `{"result":1,"b":[null]}`).expectOutcome(`COMPLETED {"b":[null],"result":1}`)
	x.request("ask", "2").expectResult(2)
	x.expect(`
		request ask COMPLETED {"payload":{"b":[null],"result":1}}
		reply reply.ask {"b":[null],"result":1} COMPLETED
		request ask COMPLETED {"payload":2}
		reply reply.ask {"result":2} COMPLETED
		COMPLETED {"result":null}`)
	x.request("ask", "3").expectError("NotRunning")
}

// Requests that race with continue_with each get one reply (temporalio/features#467), even if a lost wait has taken them.
func caseRequestsAcrossContinue(r *run) {
	const round = `["repeat",3,` + answerAfterStep + `]`
	script := `["do",` + round + `,["try",["receive","ask",1,0]]]`
	for range 2 {
		script = `["do",` + round + `,["race",` + answer + `,0],["continue",` + script + `]]`
	}
	x := r.start(script)
	var requests []*execution
	for i := range 9 {
		requests = append(requests, x.request("ask", fmt.Sprint(i)))
	}
	for i, q := range requests {
		q.expectResult(i)
	}
	x.expectOutcome(`COMPLETED {"caught":"TimedOut"}`)
	r.expectCalls("a 0, a 1, a 2, a 3, a 4, a 5, a 6, a 7, a 8")
}

// A repeated keyed request with start returns the first reply, also after archiving (temporalio/temporal#6722).
func caseRequestRepeatedWithStart(r *run) {
	r.hold("a 1")
	first := r.askOrStart(answerAfterStep, 1, pawl.WithKey("click"))
	repeat := func(payload int) *execution {
		if r.differs() {
			r.expectKeyConflict("main.ask", askInput(answerAfterStep, payload), "click")
			payload = 1
		}
		return r.askOrStart(answerAfterStep, payload, pawl.WithKey("click"))
	}
	repeated := repeat(2)
	r.release("a 1")
	repeated.expectResult(1)
	first.awaitArchived()
	first.target().awaitArchived()
	repeat(3).expectResult(1)
	r.askOrStart(answerAfterStep, 4, pawl.WithKey("another click")).expectResult(4)
	r.expectCalls("a 1, a 4")
}

// A request that races with the return is answered, moved or failed (coinbase/temporal-ruby#258).
func caseRequestAgainstReturn(r *run) {
	r.hold("a 0")
	requests := []*execution{r.askOrStart(answerAfterStep, 0)}
	r.awaitStart("a 0")
	withoutStart := requests[0].target().request("ask", "9")
	for i := 1; i < 6; i++ {
		if requests = append(requests, r.askOrStart(answerAfterStep, i)); i == 2 {
			r.release("a 0")
		}
	}
	for i, q := range requests {
		q.expectResult(i)
	}
	withoutStart.expectOutcome(unanswered(false))
	r.expectCalls("a 0, a 1, a 2, a 3, a 4, a 5")
}

// A request without a reply fails when its target ends or continues, and cannot be sent again by a retry.
func caseRequestUnanswered(r *run) {
	for _, end := range []string{"0", declined, `["continue",["wait","never",0]]`} {
		q := r.start(`["receive","ask",0,`+end+`]`).request("ask", "1")
		q.expectOutcome(unanswered(true))
		if err := q.Retry(r.ctx); !errors.Is(err, pawl.ErrConflict) {
			r.Errorf("the retry of a request that was read returned %v, want a conflict", err)
		}
	}
	x := r.start(`["receive","ask",0,["wait","never",0]]`)
	read, unread := x.request("ask", "1"), x.request("ask", "2")
	x.await(1, "signal never OPEN")
	check(r, x.Terminate(r.ctx, "not needed"))
	read.expectOutcome(unanswered(true))
	unread.expectOutcome(unanswered(false))
}

// A canceled request leaves the inbox, unless the function has read it. After a rerun, the first reply stands.
func caseRequestCanceledAndRerun(r *run) {
	r.hold("a 1")
	x := r.start(`["do",["step","b",0],["repeat",2,` + answerAfterStep + `]]`)
	read, unread, last := x.request("ask", "1"), x.request("ask", "2"), x.request("ask", "3")
	r.awaitStart("a 1")
	for _, q := range []*execution{read, unread} {
		check(r, q.Cancel(r.ctx, "not needed"))
		q.expectOutcome("TERMINATED*")
	}
	r.release("a 1")
	x.expectResult("null")
	r.reply("a", "7")
	if !x.reopen(x.Rerun, pawl.FromTask(x.task("b").Id)) {
		last.expectResult(3)
		r.expectCalls("b 0, a 1, a 3")
		return
	}
	x.expectResult("null")
	last.expectResult(3)
	r.expectCalls("b 0, a 1, a 3, b 0, a 1, a 3")
}

// A payload that does not fit fails its request with the field, and the receiver does not see it.
func caseRequestBadPayload(r *run) {
	x := r.start(`["do",["wait","go",0],["receive","typed",3600000,["reply",["payload"]]]]`)
	early, text := x.request("typed", badSample), x.request("typed", `"text"`)
	x.signal("go", "0")
	text.expectError("BadRequest")
	x.awaitUnloaded()
	for _, q := range []*execution{early, x.request("typed", badSample)} {
		q.expectError("BadRequest")
		q.expectReason("pair")
	}
	x.request("typed", sampleJSON).expectResult(`[2026,3,"seven"]`)
	x.expect(`
		signal go COMPLETED {"result":0}
		request typed COMPLETED {"payload":` + sampleJSON + `}
		reply reply.typed * COMPLETED
		COMPLETED {"result":null}`)
}

// A full inbox refuses a request with a retryable error, and the request's key stays unused.
func caseRequestFullInbox(r *run) {
	r.useStable()
	x := r.start(`["do",["wait","go",0],["receive","ask",0,["reply",1]]]`)
	r.awaitRounds() // Large log entries would delay the failovers of the other cases.
	large := `"` + strings.Repeat("x", 1_040_000) + `"`
	blocker := x.request("notify", large)
	for range 3 {
		x.signal("unread", large)
	}
	input := fmt.Sprintf(`{"id":%q,"payload":%q}`, x.ID, strings.Repeat("x", 50_000))
	refused := r.callOverHTTP("main.ask?wait=0s", "", input)
	if r.expectResponse(refused, http.StatusTooManyRequests, "*unread messages*"); refused.header.Get("Retry-After") == "" {
		r.Error("the refusal has no Retry-After header")
	}
	sender := r.start(fmt.Sprintf(`["list", ["try",["request","main","ask",{"id":%q},["big",50000]]],
		["try",["request","main","ask",{"id":%[1]q,"mode":"detach"},["big",50000]]], ["try",["send","main","s",{"id":%[1]q},["big",50000]]]]`, x.ID))
	if r.differs() {
		for _, name := range []string{"main.ask", "main.ask", "s"} {
			sender.deliverError(name)
		}
	}
	sender.expectResult(fmt.Sprintf("[%s,%[1]s,%[1]s]", caught("Exhausted")))
	check(r, blocker.Cancel(r.ctx, "not needed"))
	blocker.awaitEnd()
	x.signal("go", "0")
	r.expectResponse(r.follow(r.callOverHTTP("main.ask", "", input)), http.StatusOK, "1")
}

// A function sends each request once, and receives replies and rejections.
func caseRequestFromFunction(r *run) {
	const receiver = `["do", ["repeat",2,["receive","notify",0,["step","a",["payload"]]]], ` + answerAfterStep + `,
		["receive","ask",0,["reject","Declined","no funds",{"code":51}]], ` + answerAfterStep + `]`
	const compensation = `["request","main","ask",{"to":"$TEST","mode":"compensate"},5]`
	x := r.startFunction("fragile", `["do", ["note",["try",["request","main","ask",{"to":"$TEST"},0]]],
		["request","main","notify",{"to":"$TEST","mode":"detach","start":`+receiver+`},1],
		["note",["request","main","notify",{"to":"$TEST"},2]],
		["repeat",2,["note",["request","main","ask",{"to":"$TEST","key":"once"},3]]],
		["note",["try",["request","main","ask",{"to":"$TEST"},4]]],
		["variant",`+compensation+`,null], ["wait","go",0], ["step","echo",["notes"]], `+declined+`]`)
	if r.differs() {
		x.deliverError("main.ask")
		x.awaitStall("compensation", "keyed child")
		x.fix()
		r.start(`["do",` + compensation + `,` + declined + `]`).expectError("Declined")
	}
	x.replayOnce()
	x.expectError("Declined")
	x.await(1, `step echo {"arg":[`+caught("NotRunning")+`,null,3,3,`+declinedCaught+`]} COMPLETED *`)
	r.expectCalls("a 1, a 2, a 3, a 5")
}

// Signals from a function arrive once and in order, also if the sender is replayed.
func caseSendFromFunction(r *run) {
	receiver := r.begin("main", scriptInput(`["do", ["wait","go",0], ["list",["wait","s",0],["wait","s",0],["wait","s",0],["try",["wait","s",1]]]]`), pawl.WithKey(r.name))
	x := r.start(`["do", ["send","main","s",{"id":"` + receiver.ID + `"},1], ["repeat",2,["send","main","s",{"to":"$TEST"},{"n":2}]],
		["wait","go",0], ["send","main","go",{"to":"$TEST"},0], ["try",["send","main","s",{"to":"$TEST-absent"},3]]]`)
	x.replayOnce()
	if r.differs() {
		x.deliverError("s")
	}
	x.expectOutcome("COMPLETED " + caught("NotRunning"))
	x.await(3, `send s * COMPLETED {"workflowId":"`+receiver.ID+`"}`)
	receiver.expectResult(`[1,{"n":2},{"n":2},{"caught":"TimedOut"}]`)
}
