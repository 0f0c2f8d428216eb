//go:build unix

package conformance_test

import (
	"fmt"
	"slices"
	"strings"
)

// These cases check that a cancellation, a stall or a failure neither loses an effect nor leaves one behind.

// canceled is the record of a request to cancel the execution.
const canceled = "cancellation cancel COMPLETED\n"

// registered returns the records that register the compensation undo with each argument.
func registered(args ...int) string {
	var text strings.Builder
	for _, arg := range args {
		fmt.Fprintf(&text, "registration undo {\"arg\":%d} COMPLETED\n", arg)
	}
	return text.String()
}

// undone returns the record of a successful run of the compensation undo.
func undone(arg int) string {
	return fmt.Sprintf("compensation undo {\"arg\":%d} COMPLETED {\"result\":%[1]d}\n", arg)
}

// cancelDuring cancels the execution while a held step is running, and then releases the step.
func (x *execution) cancelDuring(selector string) {
	x.r.Helper()
	x.r.awaitStart(selector)
	check(x.r, x.Cancel(x.r.ctx, "not needed"))
	x.await(1, "cancellation cancel *")
	x.r.release(selector)
}

// A timer that the main path does not wait for cannot absorb a cancellation.
func caseCancelWithLeftoverTimer(r *run) {
	r.useStable()
	r.hold("a")
	x := r.start(`["do", ["spawn","t",["try",["sleep",3600000]]], ["compensate","undo",["step","a",1]], ["step","b",2]]`)
	x.cancelDuring("a")
	x.expectInAnyOrder(echoes("a", 1, 2) + "sleep sleep CANCELED\n" + canceled + registered(1) + `
		step b {"arg":2} CANCELED
		` + undone(1) + "TERMINATED")
	r.expectCalls("a 1, undo 1")
}

// An interrupted timer wins a race against a running step, which still registers its compensation.
func caseCancelDuringRace(r *run) {
	r.useStable()
	r.hold("a")
	x := r.start(`["race", ["compensate","undo",["step","a",1]], ["sleep",3600000]]`)
	x.cancelDuring("a")
	x.expectInAnyOrder(echoes("a", 1, 2) + "sleep sleep CANCELED\n" + canceled + registered(1) + undone(1) + "TERMINATED")
}

// A shielded call runs after a cancellation, and the next call is still interrupted.
func caseShieldedCleanUp(r *run) {
	r.useStable()
	r.hold("a")
	x := r.start(`["do", ["finally", ["step","a",["canceled"]], ["shield",["step","b",["canceled"]]]], ["step","c",3]]`)
	x.cancelDuring("a")
	x.expect(`step a {"arg":false} COMPLETED {"result":false}
		` + canceled + `step b {"arg":true} COMPLETED {"result":true}
		step c {"arg":3} CANCELED
		TERMINATED`)
}

// A forced cancellation compensates a function whose code cannot continue.
func caseForceCancelWhileStalled(r *run) {
	r.useStable()
	x := r.startFunction("fragile", `["do", ["compensate","undo",["step","a",1]], ["panic"]]`)
	x.awaitStall("boom")
	check(r, x.ForceCancel(r.ctx, "not needed"))
	x.expect(echoes("a", 1, 2) + registered(1) + "cancellation stop COMPLETED\n" + undone(1) + "TERMINATED*")
}

// A declared compensation covers a step that has lost a race, and starts only after that step has ended.
func caseDeclaredCompensation(r *run) {
	r.useStable()
	r.hold("pay")
	x := r.start(`["do", ["race",["step","pay",1],["wait","s",0]], ` + declined + `]`)
	r.awaitStart("pay")
	x.signal("s", "0")
	r.until("the function to fail", func() bool {
		e, _ := x.read()
		return e.Compensating || e.Ended != nil
	})
	const before = `step pay {"arg":1} DROPPED*
		signal s COMPLETED {"result":0}
		`
	x.expectNow(before + "RUNNING*")
	r.release("pay")
	x.expect(before + undone(1) + "FAILED " + declinedOutput)
	if undo, key := r.started("undo"), r.started("pay")[0].Key; !slices.ContainsFunc(undo, func(s start) bool { return s.Undoes == key }) {
		r.Errorf("got the compensations %+v, want one for the key %s", undo, key)
	}
}

// A function that does not catch a bad signal waits for the next signal.
func caseUncaughtBadSignal(r *run) {
	x := r.start(`["do", ["compensate","undo",0], ["wait_sample","s"]]`)
	x.signal("s", `{"at":"2026-01-02T03:04:05Z","names":{},"pair":"no"}`)
	x.signal("s", sampleJSON)
	x.expect(registered(0) + "signal s COMPLETED " + sampleJSON + "\n" + `COMPLETED {"result":[2026,3,"seven"]}`)
	x.expectReason("pair")
}
