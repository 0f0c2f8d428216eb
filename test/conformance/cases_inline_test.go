//go:build unix

package conformance_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"

	pawl "github.com/pawlhq/pawl/sdk"
)

var inlineSteps = []step{{Name: "think", Kind: "inline"}, {Name: "spend", Kind: "inline", Compensation: "undo"}}

// failFirstAttempts makes the selected steps succeed only in a queued attempt.
func (r *run) failFirstAttempts(selector string) {
	r.repeats = true
	r.replyWith(selector, func(s start) string {
		if s.Attempt == 1 {
			return `["error","try again"]`
		}
		return toJSON(literal(s.Arg))
	})
}

// Only the optional input and the result are stored. An error that is registered as terminal starts the compensations.
func caseInlineRecords(r *run) {
	x := r.start(`["do",["inline","spend",1,["inline","think",null,"captured"]],["limit","too many turns"]]`)
	x.expect(`
		step think COMPLETED {"result":"captured"}
		step spend {"arg":1} COMPLETED {"result":"captured"}
		` + undone(1) + `FAILED {"error":{*too many turns*"type":"LimitExceeded"}}`)
	if !x.calls()[0].Inline {
		r.Error("the call is not recorded as inline")
	}
}

// Each queued attempt runs the closure of its own call, although all inputs are equal. This includes methods.
func caseInlineRetries(r *run) {
	r.failFirstAttempts("think")
	x := r.start(`["list",["each",3,0,["inline","think",null,["index"]]],["inline","think",null,["step","a",3]]]`)
	r.change("", `["inline","think",null,["append",0]]`).expectResult(1)
	r.change("", `["inline","think",null,["append",0]]`).expectResult(2)
	x.expectResult("[[0,1,2],3]")
	r.expectItems("", "[0,0]")
}

// A worker runs no closure of a version that it lacks, and none that would differ from its compensation's arguments.
// The right code then finds the closure by a replay, which logs nothing and runs no clean-up code.
func caseInlineDeployment(r *run) {
	r.isolate()
	r.skipPoints()
	r.spareWorkers()
	r.lease, r.repeats = shortLease, true
	deploy := func(functions ...function) *worker {
		return r.deploy(code{Functions: functions, Steps: append(driven("a", "undo"), inlineSteps...)})
	}
	original := []function{{Name: "main"}, {Name: "other"}}
	w := deploy(original...)
	first := w
	r.hold("spend", "think")
	changed := r.start(`["inline","spend",["variant",1,2],["variant",1,2]]`)
	unserved := r.startFunction("other", `["do",["log","only once"],["finally",["inline","think",null,["step","a",3]],["step","a",4]]]`)
	r.awaitStart("spend")
	r.awaitStart("think")
	w.kill()
	w = deploy(function{Name: "main", Variant: 1}, function{Name: "other", Version: 2})
	for _, x := range []*execution{changed, unserved} {
		x.stalls = true
		r.until("the step to stall", func() bool {
			e, _ := x.read()
			return e.Stalled || len(r.started("spend 2")) > 0
		})
	}
	unserved.expectReason("_other")
	w.kill()
	r.release("spend")
	r.release("think")
	deploy(original...)
	changed.expectResult(1)
	unserved.expect(echoes("a", 3, 4) + "step think COMPLETED {\"result\":3}\n" + echoes("a", 4, 5) + `COMPLETED {"result":3}`)
	lines := 1
	if r.mode == faults { // A failover can lose the first report, so the first worker runs the function again without a record.
		lines = max(1, strings.Count(first.log.text(), "only once"))
	}
	if wrong, logged := len(r.started("spend 2")), r.printed("only once"); wrong > 0 || logged != lines {
		r.Errorf("the changed closure has run %d times and the function has logged %d lines, want 0 and %d", wrong, logged, lines)
	}
}

// A retry never runs a closure with another input under the recorded idempotency key. Only a model call may change.
func caseInlineChangedInput(r *run) {
	r.isolate()
	r.skipPoints()
	r.spareWorkers()
	r.lease, r.repeats = shortLease, true
	deploy := func(variant int) *worker {
		return r.deploy(code{Functions: []function{{Name: "main", Variant: variant}}, Steps: []step{inlineSteps[0], {Name: "chat.model", Kind: "inline"}}})
	}
	w := deploy(0)
	r.hold("think", "chat.model")
	x := r.start(`["inline","think",["variant",1,2],["variant",1,2]]`)
	model := r.start(`["inline","chat.model",["variant",1,2],["variant",1,2]]`)
	x.stalls = true
	r.awaitStart("think")
	r.awaitStart("chat.model")
	w.kill()
	r.release("think")
	r.release("chat.model")
	w = deploy(1)
	if r.differs() {
		model.stalls = true
		r.until("the model call to stall", func() bool {
			e, _ := model.read()
			return e.Stalled || e.Ended != nil
		})
		model.expectReason("other arguments")
	} else {
		model.expectResult(2)
	}
	r.until("the step to stall", func() bool {
		e, _ := x.read()
		return e.Stalled || len(r.started("think 2")) > 0
	})
	x.expectReason(byRules(r, "idempotency key", "other arguments"))
	w.kill()
	deploy(0)
	x.expectResult(1)
	model.expectResult(byRules(r, 2, 1))
}

// An ordinary step must not take the input of an inline call as its arguments.
func caseInlineBecomesOrdinary(r *run) {
	r.isolate()
	r.skipPoints()
	r.spareWorkers()
	r.lease, r.repeats = shortLease, true
	original := code{Functions: []function{{Name: "main"}}, Steps: inlineSteps[:1]}
	w := r.deploy(original)
	r.hold("think")
	x := r.start(`["inline","think",1,2]`)
	x.stalls = true
	r.awaitStart("think")
	w.kill()
	w = r.deploy(code{Functions: []function{{Name: "main", Version: 2}}, Steps: driven("think")})
	r.until("the step to stall", func() bool {
		e, _ := x.read()
		return e.Stalled || len(r.started("think 1")) > 0
	})
	x.expectReason("inline")
	w.kill()
	r.release("think")
	r.deploy(original)
	x.expectResult(2)
}

// A cancellation waits for a running closure, and compensates it. The next closure does not run.
func caseInlineCancellation(r *run) {
	r.hold("spend")
	x := r.start(`["do",["inline","spend",1,2],["inline","think",null,3]]`)
	r.awaitStart("spend")
	check(r, x.Cancel(r.ctx, "not needed"))
	r.release("spend")
	x.expectOutcome("TERMINATED*")
	r.expectCalls("spend 2, undo 1")
}

// A job has no closure. An oversized result fails once, and names its step (pydantic/pydantic-ai#7157).
func caseInlineMisuse(r *run) {
	r.useStable()
	job := r.startJob("think", 1)
	job.expect("FAILED*")
	job.expectReason("inline")
	r.reply("think", `["big",11000000]`)
	x := r.start(`["try",["inline","think",null,2]]`)
	want := `*think*"type":"TooLarge"`
	if r.differs() {
		x.awaitParked("think")
		x.deliverError("think")
		if r.language == "typescript" { // The SDKs disagree; see differences.
			want = `*bytes*"type":"Error"`
		}
	}
	x.expectOutcome(`COMPLETED {"caught":"StepFailed",` + want + `}`)
	r.expectCalls("think 2")
}

// A supplied result replaces a failure, and the later calls run with it.
func caseRerunWithResult(r *run) {
	r.reply("think", declined)
	x := r.start(`["do",["step","a",1],["step","b",["inline","think",null,2]]]`)
	x.expectOutcome("FAILED*")
	x.awaitArchived()
	if !x.reopen(x.Rerun, pawl.FromTask(x.task("think").Id), pawl.WithResult(7)) {
		return
	}
	x.expect(echoes("a", 1, 2) + "step think COMPLETED {\"result\":7}\n" + echoes("b", 7, 8) + `COMPLETED {"result":7}`)
	r.expectCalls("a 1, think 2, b 7")
}

// Each kind of call and outcome replays from a file, and no step runs.
func caseRecordingReplays(r *run) {
	r.useStable()
	r.skipPoints()
	r.publishIn("c")
	r.reply("b", declined)
	chain := r.start(`["step","a",["step","echo",1]]`)
	calls := r.start(`["do",["state",{"n":1}],["step","echo",["list",["now"],["uuid"],["random"]]],["child","main",1],["detach","main",1],
		["race",["sleep",1],["wait","never",0]],["try",["step","b",0]],["each",2,0,["inline","think",null,["index"]]]]`)
	failed := r.start(`["do",["step","pay",1],["compensate","undo",2],["step","b",3]]`)
	canceled, open := r.start(`["wait","s",0]`), r.start(`["wait","s",0]`)
	interactive := r.start(`["do",` + answer + `,["callback",0,["step","c",["handle"]]]]`)
	interactive.request("ask", "1").expectResult(1)
	r.expectPost(interactive.callbackURL("callback"), `{"n":1}`, http.StatusNoContent, "")
	r.change("", `["append",0]`)
	method := r.change("", `["step","echo",["append",0]]`)
	open.await(1, "signal s*")
	canceled.await(1, "signal s*")
	check(r, canceled.Cancel(r.ctx, "not needed"))

	same := func(result string) string { return `{"new":[],"result":` + result + `,"same":true}` }
	var scripts, want []string
	for _, c := range []struct {
		x             *execution
		options, want string
	}{
		{calls, `{}`, same("[0,1]")}, {failed, `{}`, same("null")}, {canceled, `{}`, same("null")}, {open, `{}`, same("null")},
		{interactive, `{}`, same(`{"n":1}`)}, {method, `{}`, same("2")},
		{chain, `{"results":{"$PREFIXa":5}}`, `{"new":[],"result":5,"same":false}`},
		{chain, `{"results":{"$PREFIXecho":5}}`, `{"new":["a"],"result":null,"same":false}`},
		{chain, `{"results":{"unknown":5}}`, `{"error":*unknown*}`},
		{chain, `{"live":["$PREFIXecho"]}`, `{*"result":1,*}`},
	} {
		if c.x != open {
			c.x.awaitEnd()
		}
		file := toJSON(filepath.Join(r.TempDir(), "run.json"))
		scripts, want = append(scripts, fmt.Sprintf(`["do",["record",%q,%s],["replay",%[2]s,%s]]`, c.x.ID, file, c.options)), append(want, c.want)
	}
	before := len(r.started(""))
	got := r.evaluate(commonCode, `["list",`+strings.Join(scripts, `,"|",`)+`]`)
	r.compare(strings.Split(got[1:len(got)-1], `,"|",`), want)
	if steps := r.started("")[before:]; len(steps) > 0 {
		r.Errorf("the replays have run the steps %+v", steps)
	}
}
