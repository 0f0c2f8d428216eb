//go:build unix

package conformance_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// reversible appends "done" in the method change, and "undone" in the method revert.
const reversible = `["append",["variant","done","undone"]]`

// The calls of one key run one at a time and in order, and the state commits with the result. Other keys are independent.
func caseEntityLock(r *run) {
	const script = `["do",["append",%d],["step","a",%[1]d],["field","items"]]`
	r.hold("a 1")
	first := r.change("", fmt.Sprintf(script, 1), pawl.WithKey("k"))
	r.awaitStart("a 1")
	skipped, last := r.change("", fmt.Sprintf(script, 2)), r.change("", fmt.Sprintf(script, 3))
	r.change("-b", `["list",["append",0],["entity_key"]]`, pawl.WithKey("k")).expectResult(`[1,"EntityLock-b"]`)
	if e := r.entity("Account", ""); e.State != "" || e.Running.GetExecutionId() != first.ID || e.WaitingCount != 2 {
		r.Errorf("got the entity %v, want no state, the running call %s and two waiting calls", e, first.ID)
	}
	if err := r.setEntity("Account", "", "{}"); !errors.Is(err, pawl.ErrConflict) {
		r.Errorf("setting a locked entity returned %v, want a conflict", err)
	}
	check(r, skipped.Cancel(r.ctx, "not needed"))
	r.release("a 1")
	last.expectResult("[1,3]")
	first.awaitArchived()
	repeated := `["append",4]`
	if r.differs() {
		r.expectKeyConflict("Account.change", methodInput("", repeated), "k")
		repeated = fmt.Sprintf(script, 1)
	}
	r.change("", repeated, pawl.WithKey("k")).expectResult("[1]")
	r.expectState("Account", "", `{"items":[1,3],"label":"none"}`)
	r.change("", `["delete_entity"]`).expectResult("null")
	r.expectItems("", "[]")
	r.expectState("Account", "", "")
	r.expectCalls("a 1, a 3")
}

// Self-calls and opposite transfers between two keys never hang (restatedev/restate#199).
func caseEntityDeadlock(r *run) {
	const self = `["method","Account","$TEST",{},["append",0]]`
	caller := r.change("", `["list",["try",`+self+`],["child","main",["try",`+self+`]]]`)
	if r.differs() {
		caller.deliverError("Account.change")
		caller.child("main").deliverError("Account.change")
	}
	caller.expectResult("[" + caught("Deadlock") + "," + caught("Deadlock") + "]")
	r.change("", `["do",["method","Account","$TEST",{"mode":"detach"},["append",2]],["append",1]]`).expectResult(1)
	r.expectItems("", "[1,2]")

	const transfer = `["do",["append",-1],["wait","go",0],["method","Account","$TEST%s",{},["append",1]]]`
	keys := []string{"-a", "-b"}
	calls := []*execution{r.change("-a", fmt.Sprintf(transfer, "-b")), r.change("-b", fmt.Sprintf(transfer, "-a"))}
	for _, x := range calls {
		x.signal("go", "0")
	}
	if r.differs() {
		var refused int
		r.until("the deadlock", func() bool {
			refused = slices.IndexFunc(calls, func(x *execution) bool { return strings.Contains(fmt.Sprint(x.reasons()), "Deadlock") })
			return refused >= 0
		})
		calls[refused].deliverError("Account.change")
	}
	if strings.HasPrefix(calls[0].outcome(), "FAILED") {
		slices.Reverse(keys)
		slices.Reverse(calls)
	}
	calls[0].expectResult(1)
	calls[1].expectOutcome("FAILED *Deadlock*")
	r.expectItems(keys[0], "[-1]")
	r.expectItems(keys[1], "[1]")
}

// Every kind of failure leaves the state unchanged and releases the lock (Azure/azure-functions-durable-extension#1751, #2743).
func caseEntityFailures(r *run) {
	r.useStable()
	r.reply("b", declined)
	r.change("", `["append",1]`).expectResult(1)
	const continues, oversized = `["continue",0]`, `["append",["big",270000]]`
	bugs := map[string]string{continues: "continue", oversized: "bytes"}
	for _, end := range []string{declined, `["step","b",0]`, `["wait","never",1]`, continues, oversized, `["do",["delete_entity"],` + declined + `]`} {
		x := r.change("", `["do",["append",2],`+end+`]`)
		if reason, isBug := bugs[end]; isBug && r.differs() {
			x.awaitStall(reason)
			check(r, x.ForceCancel(r.ctx, "the method has a bug"))
			x.expectOutcome("TERMINATED*")
		} else {
			x.expectOutcome("FAILED*")
		}
		if err := x.Retry(r.ctx); !errors.Is(err, pawl.ErrConflict) {
			r.Errorf("the retry after %s returned %v, want a conflict", end, err)
		}
	}
	for _, stop := range []func(*execution) error{
		func(x *execution) error { return x.Cancel(r.ctx, "not needed") },
		func(x *execution) error { return x.ForceCancel(r.ctx, "not needed") },
		func(x *execution) error { return x.Terminate(r.ctx, "not needed") },
	} {
		x := r.change("", `["do",["append",3],["wait","never",0]]`)
		x.await(1, "signal never OPEN")
		check(r, stop(x))
		x.expectOutcome("TERMINATED*")
	}
	const badInput = `{"entityKey":"$TEST","test":5,"script":["append",4]}`
	if r.differs() {
		r.expectResponse(r.callOverHTTP("Account.change", "", badInput), http.StatusBadRequest, "*test*")
	} else {
		bad := r.begin("Account.change", badInput)
		bad.expectError("BadRequest")
		bad.expectReason("test")
	}
	r.expectItems("", "[1]")
}

// A timeout leaves the state unchanged, and the lock is released only after the compensations.
func caseEntityTimeoutAndCompensation(r *run) {
	r.useStable()
	r.hold("undo")
	failed := r.change("", `["do",["append",1],["compensate","undo",0],`+declined+`]`)
	next := r.change("", `["field","items"]`)
	r.awaitStart("undo")
	if got := r.entity("Account", "").Running.GetExecutionId(); got != failed.ID {
		r.Errorf("%q holds the lock, want the compensating call %s", got, failed.ID)
	}
	r.release("undo")
	next.expectResult("[]")

	definition := r.qualify(`{"name":"$PREFIXUpgraded.revert","version":1,"timeoutSeconds":1,"timeoutPolicy":"TIME_OUT_WF",
		"tasks":[{"name":"$PREFIXUpgraded.revert.v1","taskReferenceName":"$function","type":"$function","pawl":{"entity":"$PREFIXUpgraded"}}]}`)
	check(r, r.client.ApplyWith(r.ctx, []byte(definition), pawl.ApplyOptions{Overwrite: true}))
	timed := r.begin("Upgraded.revert", methodInput("", `["do",["append",1],["wait","never",0]]`))
	r.begin("Upgraded.change", methodInput("", `["field","items"]`)).expectResult("[]")
	timed.expectOutcome("TIMED_OUT*")
}

// A state that an operator has set survives a failover (restatedev/restate#5416). New fields get their defaults, unknown
// fields are preserved, and a state that does not fit stalls the call.
func caseEntityChangedFields(r *run) {
	call := func() *execution { return r.begin("Upgraded.change", methodInput("", `["append",["field","level"]]`)) }
	stallAndTerminate := func(reasons ...string) *execution {
		x := call()
		x.awaitStall(reasons...)
		check(r, x.Terminate(r.ctx, "the state is invalid"))
		r.until("the release of the lock", func() bool { return r.entity("Upgraded", "").Running == nil })
		return x
	}
	check(r, r.setEntity("Upgraded", "", `{"items":[1],"label":"old"}`))
	if r.differs() {
		stallAndTerminate("label", "level", "renamed")
		check(r, r.setEntity("Upgraded", "", `{"items":[1],"label":"old","level":7}`))
	}
	call().expectResult(2)
	r.expectState("Upgraded", "", `{"items":[1,7],"label":"old","level":7}`)

	check(r, r.setEntity("Upgraded", "", `{"level":"high"}`))
	x := stallAndTerminate("level")
	check(r, r.setEntity("Upgraded", "", `{"level":9}`))
	if !x.reopen(x.Restart) {
		x = call()
	}
	x.expectResult(1)
	r.expectState("Upgraded", "", `{"items":[9],"level":9}`)
}

// Twenty events reach an entity in order (inngest/inngest#3050).
func caseEntityEventOrder(r *run) {
	_, err := r.client.Events().PutHandler(r.ctx, &apiv1.PutHandlerRequest{Source: r.qualify(`{"name":"$TEST","event":"conductor:$TEST","active":true,
		"actions":[{"action":"start_workflow","start_workflow":{"name":"$PREFIXAccount.change","input":` + methodInput("", `["append","${n}"]`) + `}}]}`)})
	check(r, err)
	var want []int
	for n := range 20 {
		r.point()
		_, err := r.client.Events().Publish(r.ctx, &apiv1.PublishRequest{Event: "conductor:" + r.name, MessageId: fmt.Sprint(n), Payload: fmt.Sprintf(`{"n":%d}`, n)})
		check(r, err)
		want = append(want, n)
	}
	r.until("the last event", func() bool { return strings.Contains(r.entity("Account", "").GetState(), "19") })
	r.expectItems("", toJSON(want))
}

// A canceled function compensates exactly the method calls that completed, including one that completed after the cancellation.
func caseEntityCompensationAfterCancel(r *run) {
	r.useStable()
	const call = `["method","Account","$TEST-%s",{"compensation":"revert"},["do",["variant",%s,0],` + reversible + `]]`
	r.hold("a")
	x := r.start(`["do", ["method","Account","$TEST-registered",{"mode":"compensate"},["append",0]], ` + fmt.Sprintf(call, "early", "0") +
		`, ["try",` + fmt.Sprintf(call, "failed", declined) + `], ["all",` + fmt.Sprintf(call, "late", `["do",["shield",["step","a",1]],["try",["sleep",3600000]]]`) +
		`,` + fmt.Sprintf(call, "canceled", `["wait","never",0]`) + `]]`)
	x.cancelDuring("a")
	x.expectOutcome("TERMINATED")
	for key, want := range map[string]string{"registered": "[0]", "early": `["done","undone"]`, "late": `["done","undone"]`, "failed": "[]", "canceled": "[]"} {
		r.expectItems("-"+key, want)
	}
}

// The retry of a parent makes a new call of a failed method, which reads the current state. The step declares a
// compensation, because the retry is refused if a killed attempt may have left an effect.
func caseEntityRetryOfParent(r *run) {
	r.reply("pay []", declined)
	const script = `["method","Account","$TEST",{},["append",["step","pay",["field","items"]]]]`
	x := r.start(script)
	x.expectOutcome("FAILED *")
	r.change("", `["append",1]`).expectResult(1)
	if !x.reopen(x.Retry) {
		x = r.start(script)
	}
	x.expectResult(2)
	r.expectItems("", "[1,[1]]")
}
