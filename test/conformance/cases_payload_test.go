//go:build unix

package conformance_test

import (
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// These cases check payloads, bad input and bugs in a function.

const (
	// declined is a terminal error, followed by its record and by the value of try.
	declined       = `["terminal","Declined","no funds",{"code":51}]`
	declinedOutput = `{"error":{"data":{"code":51},"message":"no funds","type":"Declined"}}`
	declinedCaught = `{"caught":"StepFailed","data":{"code":51},"message":"no funds","type":"Declined"}`

	tooLarge = `["big",11534336]`
)

// badValues maps a script to the pattern of the reason for which its value is rejected.
var badValues = map[string]string{tooLarge: "bytes", `["not_json"]`: "json"}

// A result that is too large or not JSON parks the call until an operator resumes it. The function sees no failure.
func caseF24BadResult(r *run) {
	r.skipPoints()
	r.repeats = true
	for script, reason := range badValues {
		r.reply("a", script)
		x := r.start(`["try",["step","a",1]]`)
		r.until("a parked call", func() bool {
			e, _ := x.read()
			return e.ParkedCalls > 0 || e.Ended != nil
		})
		r.reply("a", "1")
		_, err := r.client.Tasks().ResolveParked(r.ctx, &apiv1.ResolveParkedRequest{Action: apiv1.ResolveParkedRequest_RESUME, ExecutionId: x.ID})
		check(r, err)
		x.expect(echoes("a", 1, 2) + `COMPLETED {"result":1}`)
		x.expectReason(reason)
	}
}

// An argument that is too large or not JSON stalls the function without compensation.
func caseBadArgument(r *run) {
	r.skipPoints()
	for script, reason := range badValues {
		x := r.startFunction("fragile", `["do", ["compensate","undo",0], ["step","a",["variant",`+script+`,1]]]`)
		x.awaitStall(reason)
		x.fix()
		x.expect(registered(0) + echoes("a", 1, 2) + `COMPLETED {"result":1}`)
	}
}

// A function's result that is too large or not JSON stalls it without compensation.
func caseBadFunctionResult(r *run) {
	r.skipPoints()
	for script, reason := range badValues {
		x := r.startFunction("fragile", `["do", ["compensate","undo",0], ["step","a",1], ["variant",`+script+`,2]]`)
		x.awaitStall(reason)
		x.fix()
		x.expect(registered(0) + echoes("a", 1, 2) + `COMPLETED {"result":2}`)
	}
}

// A signal that does not fit its type is consumed, and the next wait gets the next signal.
func caseBadSignal(r *run) {
	x := r.start(`["list", ["try",["wait_sample","s"]], ["wait_sample","s"], ["wait","go",0]]`)
	x.signal("s", `{"at":"2026-01-02T03:04:05Z","names":{},"pair":"no"}`)
	x.signal("s", sampleJSON)
	x.replayOnce()
	x.expect(`
		signal s COMPLETED {"at":"2026-01-02T03:04:05Z","names":{},"pair":"no"}
		signal s COMPLETED ` + sampleJSON + `
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[{"caught":"BadSignal"},[2026,3,"seven"],0]}`)
}

// A bug in a function or in one of its branches stalls it without compensation, until the code is fixed.
func caseBugInFunction(r *run) {
	for bug, reason := range map[string]string{`["panic"]`: "boom", `["error","no funds"]`: "no funds", `["all",["panic"],1]`: "boom"} {
		x := r.startFunction("fragile", `["do", ["compensate","undo",0], ["step","a",1], ["variant",`+bug+`,null], ["step","b",2]]`)
		x.awaitStall(reason)
		x.fix()
		x.expect(registered(0) + echoes("a", 1, 2) + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
	}
}

// A panic in a step fails only that attempt.
func casePanicInStep(r *run) {
	r.useStable()
	r.repeats = true
	r.replyWith("a", func(s start) string { return firstRuns(s, 1, `["panic"]`, "1") })
	x := r.start(`["step","a",1]`)
	x.expect(echoes("a", 1, 2) + `COMPLETED {"result":1}`)
	x.expectReason("boom")
}

// firstRuns returns one script for the first n runs of a call, and another for later runs.
func firstRuns(s start, n int, first, later string) string {
	if s.number <= n {
		return first
	}
	return later
}

// A function that blocks outside a step stalls after ten seconds. Its worker serves other cases meanwhile.
func caseBlockedFunction(r *run) {
	r.useStable()
	r.skipPoints()
	x := r.startFunction("fragile", `["do", ["step","a",1], ["variant",["block",60000],null], ["step","b",2]]`)
	x.awaitStall("block")
	x.fix()
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
}

// Every kind of JSON value passes unchanged through a signal, a step and a function's result.
func casePayloads(r *run) {
	values := []struct{ value, payload string }{
		{`null`, `{"result":null}`},
		{`false`, `{"result":false}`},
		{`""`, `{"result":""}`},
		{`-1.5`, `{"result":-1.5}`},
		{`9007199254740991`, `{"result":9007199254740991}`},
		{`[[],null]`, `{"result":[[],null]}`},
		{`{}`, ``},
		{`{"result":1}`, `{"result":{"result":1}}`},
		{`{"result":{"result":null}}`, `{"result":{"result":{"result":null}}}`},
		{`{"other":null,"result":1}`, `{"other":null,"result":1}`},
		{`{"error":{"type":"None"}}`, `{"error":{"type":"None"}}`},
		{`"${workflow.input.test} $${x}"`, `{"result":"${workflow.input.test} $${x}"}`},
		{`{"":"é世😀\u0000\"\\<&"}`, `{"":"é世😀\u0000\"\\<&"}`},
	}
	inParallel(len(values), func(i int) {
		v, x := values[i], r.start(`["step","a",["wait","s",0]]`)
		x.signal("s", v.value)
		x.expect(fmt.Sprintf(`
			signal s COMPLETED %[2]s
			step a {"arg":%[1]s} COMPLETED %[2]s
			COMPLETED %[2]s`, v.value, v.payload))
	})
}

// Results are too large for a push and for one page of a read. Arguments are too large for one report.
func caseLargePayloads(r *run) {
	r.skipPoints()
	r.reply("a", `["big",600000]`)
	r.reply("b", "1")
	results := r.start(`["do", ["note",["each",3,0,["step","a",1]]], ["wait","go",0], ["notes"]]`)
	arguments := r.start(`["each",3,0,["step","b",["big",3600000]]]`)
	results.replayOnce()
	results.expect(strings.Repeat(`step a {"arg":1} COMPLETED {"result":"600000 x"}`+"\n", 3) + `
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[["600000 x","600000 x","600000 x"]]}`)
	arguments.expect(strings.Repeat(`step b {"arg":"3600000 x"} COMPLETED {"result":1}`+"\n", 3) + `COMPLETED {"result":[1,1,1]}`)
}

// State above the limit stalls the function, and the result of the step before it is kept.
func caseStateTooLarge(r *run) {
	x := r.startFunction("fragile", `["do", ["step","a",1], ["variant",["state",{"text":"`+strings.Repeat("x", 300_000)+`"}],null], ["step","b",2]]`)
	x.awaitStall("bytes|large")
	x.fix()
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
}
