//go:build unix

package conformance_test

import (
	"errors"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// These cases check compensation, and the operations on an execution.

// Compensations run newest first. One that fails does not stop the others, is listed, and can run again with its key.
func caseSaga(r *run) {
	r.reply("b", declined)
	r.reply("undo 2", declined)
	x := r.start(`["do", ["compensate","undo",["step","a",1]], ["compensate","undo",2], ["compensate","undo",3], ["step","b",4], ["compensate","undo",4]]`)
	if r.differs() {
		x.awaitParked("undo__2")
		r.expectCalls("a 1, b 4, undo 3, undo 2")
		r.checkStarts()
		r.repeats = true
		r.reply("undo 2", "2")
		check(r, x.Retry(r.ctx))
		x.expect(echoes("a", 1, 2) + registered(1, 2, 3) + `step b {"arg":4} FAILED ` + declinedOutput + "\n" +
			undone(3) + undone(2) + undone(1) + `FAILED {"error":{"data":{"code":51},"message":"*no funds","type":"Declined"}}`)
		r.expectCalls("a 1, b 4, undo 3, undo 2, undo 1")
		return
	}
	x.expect(echoes("a", 1, 2) + registered(1, 2, 3) + `
		step b {"arg":4} FAILED ` + declinedOutput + `
		compensation undo {"arg":3} COMPLETED {"result":3}
		compensation undo {"arg":2} FAILED ` + declinedOutput + `
		compensation undo {"arg":1} COMPLETED {"result":1}
		FAILED {"error":{"data":{"code":51},"message":"*no funds","type":"Declined"},"pawl.failed_compensations":[{*"taskReferenceName":"undo__2"}]}`)
	r.expectCalls("a 1, b 4, undo 3, undo 2, undo 1")
	if err := x.Retry(r.ctx); !errors.Is(err, pawl.ErrConflict) {
		r.Errorf("a retry after compensation has returned %v, want a conflict", err)
	}
	r.checkStarts()
	r.repeats, r.sharesKey = true, map[string]string{"undo__4": "undo__2"}
	r.reply("undo 2", "2")
	_, err := x.Compensate(r.ctx)
	check(r, err)
	x.await(3, "compensation undo * COMPLETED *")
	x.awaitEnd()
	x.await(1, `FAILED {"error":{*"type":"Declined"}}`)
	r.expectCalls("a 1, b 4, undo 3, undo 2, undo 1")
}

// One branch fails while the step of another branch is running. That step is compensated too.
func caseParallelSaga(r *run) {
	r.hold("a")
	r.reply("b", declined)
	x := r.start(`["all", ["compensate","undo",["step","a",1]], ["step","b",2]]`)
	x.await(1, "step b * FAILED *")
	r.release("a")
	x.expect(echoes("a", 1, 2) + `
		step b {"arg":2} FAILED ` + declinedOutput + `
		registration undo {"arg":1} COMPLETED
		compensation undo {"arg":1} COMPLETED {"result":1}
		FAILED *`)
}

// A cancellation ends a child, and the worker is killed during the compensation.
func caseF29CancelWithChild(r *run) {
	r.isolate()
	r.lease, r.repeats = shortLease, true
	w := r.deploy(basicCode)
	r.hold("undo 2")
	x := r.start(`["do", ["compensate","undo",1], ["compensate","undo",2], ["compensate","undo",3], ["child","main",["wait","never",0]]]`)
	child := x.child("main")
	child.await(1, "signal never OPEN")
	check(r, x.Cancel(r.ctx, "not needed"))
	r.awaitStart("undo 2")
	check(r, w.crash())
	r.release("undo 2")
	x.expect(registered(1, 2, 3) + `
		child main CANCELED*
		cancellation cancel COMPLETED
		compensation undo {"arg":3} COMPLETED {"result":3}
		compensation undo {"arg":2} COMPLETED {"result":2}
		compensation undo {"arg":1} COMPLETED {"result":1}
		TERMINATED`)
	r.expectCalls("undo 3, undo 2, undo 1")
	child.expect(`
		signal never CANCELED
		cancellation cancel COMPLETED
		TERMINATED`)
}

// The cancellation arrives just before the commit that starts a child. The running step finishes and is compensated.
func caseF29CancelBeforeChild(r *run) {
	r.useStable() // A cancellation interrupts the retry of a killed step.
	r.hold("a")
	x := r.start(`["do", ["compensate","undo",["step","a",1]], ["child","main",["step","b",2]]]`)
	r.awaitStart("a")
	check(r, x.Cancel(r.ctx, "not needed"))
	r.release("a")
	x.expect(echoes("a", 1, 2) + canceled + registered(1) + `
		child main CANCELED*
		compensation undo {"arg":1} COMPLETED {"result":1}
		TERMINATED`)
	r.expectCalls("a 1, undo 1")
}

// A function that catches its cancellation can make more calls and return. A second cancellation interrupts it again.
func caseCaughtCancellation(r *run) {
	x := r.start(`["list", ["try",["sleep",3600000]], ["step","a",1], ["try",["wait","s",0]], ["wait","go",0], ["canceled"]]`)
	x.await(1, "sleep sleep OPEN")
	check(r, x.Cancel(r.ctx, "not needed"))
	x.await(1, "signal s OPEN")
	check(r, x.Cancel(r.ctx, "not needed"))
	x.replayOnce()
	x.expect(`
		sleep sleep CANCELED
		cancellation cancel COMPLETED
		step a {"arg":1} COMPLETED {"result":1}
		signal s CANCELED
		cancellation cancel COMPLETED
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[{"caught":"Canceled"},1,{"caught":"Canceled"},0,true]}`)
}

// A termination runs neither compensations nor finally, and the late result of a step changes nothing.
// The output lists the skipped compensation and the step.
func caseTerminate(r *run) {
	r.hold("a")
	x := r.start(`["do", ["compensate","undo",0], ["finally",["step","a",1],["step","b",2]]]`)
	r.awaitStart("a")
	check(r, x.Terminate(r.ctx, "stopped"))
	r.release("a")
	r.start(`["step","c",3]`).expect(echoes("c", 3, 4) + `COMPLETED {"result":3}`)
	x.expect(registered(0) + `
		step a {"arg":1} DROPPED
		TERMINATED {"pawl.failed_compensations":[{*"name":"undo"*}],"pawl.unconfirmed_steps":[{*"name":"a"*}]}`)
	r.expectCalls("a 1, c 3")
	if err := x.Signal(r.ctx, "s", 1); !errors.Is(err, pawl.ErrConflict) {
		r.Errorf("a signal after the end has returned %v, want a conflict", err)
	}
}

// A paused function keeps the result of its running step and its signals, and makes no call.
func casePause(r *run) {
	r.useStable() // A paused execution does not retry a killed step.
	r.hold("a")
	x := r.start(`["list", ["step","a",1], ["step","b",2], ["wait","s",0]]`)
	r.awaitStart("a")
	check(r, x.Pause(r.ctx))
	r.release("a")
	x.signal("s", "3")
	r.until("step a to complete", func() bool { return x.task("a").GetStatus() == apiv1.Task_COMPLETED })
	x.awaitUnloaded()
	// The journal has the result only if the worker has sent it with "done". A worker may also send an ordinary
	// report, for example after a failover. That result enters the journal when the execution is resumed.
	if got := x.records(); !slices.Equal(got, []string{`step a {"arg":1} OPEN`, "PAUSED"}) {
		r.compare(got, lines(echoes("a", 1, 2)+"PAUSED"))
	}
	check(r, x.Resume(r.ctx))
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + `
		signal s COMPLETED {"result":3}
		COMPLETED {"result":[1,2,3]}`)
}

// An operator completes a step that hangs. The function uses that result instead of the step's own.
func caseCompleteByHand(r *run) {
	r.hold("a")
	x := r.start(`["step","b",["step","a",1]]`)
	r.awaitStart("a")
	complete := func() error { return x.CompleteTask(r.ctx, r.prefix+"a", map[string]int{"result": 2}) }
	if r.differs() {
		x.expectRefused(complete)
		r.release("a")
		x.expect(echoes("a", 1, 2) + echoes("b", 1, 2) + `COMPLETED {"result":1}`)
		return
	}
	check(r, complete())
	r.release("a")
	x.expect(`step a {"arg":1} COMPLETED {"result":2}` + "\n" + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
}

// A retry of an archived execution repeats only the call that caused its failure.
func caseRetryArchived(r *run) {
	r.repeats = true
	r.reply("a", declined)
	r.reply("b", declined)
	r.hold("a")
	x := r.start(`["do", ["try",["step","a",1]], ["note",["wait","s",0]], ["note",["step","b",2]], ["note",["wait","s",0]], ["notes"]]`)
	x.signal("s", "1")
	x.signal("s", "3")
	r.release("a")
	const before = `step a {"arg":1} FAILED ` + declinedOutput + `
		signal s COMPLETED {"result":1}
		`
	x.expect(before + `step b {"arg":2} FAILED ` + declinedOutput + "\nFAILED *")
	x.awaitArchived()
	r.reply("b", "2")
	if !x.reopen(x.Retry) {
		return
	}
	x.expect(before + echoes("b", 2, 3) + `
		signal s COMPLETED {"result":3}
		COMPLETED {"result":[1,2,3]}`)
	r.expectCalls("a 1, b 2")
}

func (x *execution) awaitArchived() {
	x.r.Helper()
	cursor := x.r.startPosition // Earlier cases have archived thousands of tasks.
	x.r.until("the execution to be archived", func() bool {
		stream, err := x.r.client.Executions().Export(x.r.ctx, &apiv1.ExportExecutionsRequest{Behind: cursor})
		if err != nil {
			return false
		}
		defer stream.Close()
		var batch strings.Builder
		for stream.Receive() {
			batch.Write(stream.Msg().Data)
			if next := stream.Msg().Next; next != "" {
				if strings.Contains(batch.String(), x.ID) {
					return true
				}
				cursor = next
				batch.Reset()
			}
		}
		return false
	})
}

// A stalled function that uses up its attempts compensates and fails. Without compensations, a retry continues it.
func caseRetryAfterStall(r *run) {
	r.useStable()
	r.apply(r.taskType("brittle.v1", `"retryCount":1,"retryDelaySeconds":0`))
	saga := r.startFunction("brittle", `["do", ["compensate","undo",0], ["panic"]]`)
	x := r.startFunction("brittle", `["do", ["step","a",1], ["variant",["panic"],null], ["step","b",2]]`)
	saga.stalls, x.stalls = true, true
	if r.differs() {
		for _, stalled := range []*execution{saga, x} {
			r.until("more attempts than the task type allows", func() bool { return r.printed("stall hook: "+stalled.ID) > 2 })
		}
		saga.expectNow(registered(0) + "RUNNING")
		check(r, saga.ForceCancel(r.ctx, "not needed"))
		saga.expect(registered(0) + "cancellation stop COMPLETED\n" + undone(0) + "TERMINATED*")
		x.fix()
		x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
		return
	}
	saga.expect(registered(0) + "cancellation stop COMPLETED\n" + undone(0) + "FAILED*")
	x.expect(echoes("a", 1, 2) + "cancellation stop COMPLETED\nFAILED*")
	r.pauseQueues(true, "brittle.v1")
	check(r, x.Retry(r.ctx))
	x.fix()
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
}

// A rerun from a call before a wait takes the signal again, and does not repeat earlier steps.
func caseF30Rerun(r *run) {
	x := r.start(`["list", ["step","a",1], ["step","b",2], ["step","c",["wait","s",0]]]`)
	x.signal("s", "3")
	const after = `signal s COMPLETED {"result":3}
		step c {"arg":3} COMPLETED {"result":3}
		`
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + after + `COMPLETED {"result":[1,2,3]}`)
	r.reply("b", "5")
	if !x.reopen(x.Rerun, pawl.FromTask(x.task("b").Id)) {
		return
	}
	x.expect(echoes("a", 1, 2) + `step b {"arg":2} COMPLETED {"result":5}` + "\n" + after + `COMPLETED {"result":[1,5,3]}`)
	r.expectCalls("a 1, b 2, c 3, b 2, c 3")
}

// A restart makes every call again, with new idempotency keys.
func caseRestart(r *run) {
	x := r.start(`["step","b",["step","a",1]]`)
	x.expect(echoes("a", 1, 2) + echoes("b", 1, 2) + `COMPLETED {"result":1}`)
	r.reply("a", "2")
	if !x.reopen(x.Restart) {
		return
	}
	x.expect(`step a {"arg":1} COMPLETED {"result":2}` + "\n" + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
	r.expectCalls("a 1, b 1, a 1, b 2")
}

// An upgrade moves a function whose local step is running. The step is not repeated.
func caseUpgrade(r *run) {
	r.hold("a")
	x := r.startFunction("fragile", `["list", ["step","a",1], ["variant",["step","b",2],["step","c",3]]]`)
	r.awaitStart("a")
	x.fix()
	r.release("a")
	x.expect(echoes("a", 1, 2) + echoes("c", 3, 4) + `COMPLETED {"result":[1,3]}`)
}

// A cancellation arrives while the function is stalled. After the fix, it interrupts the first step.
func caseCancelWhileStalled(r *run) {
	x := r.startFunction("fragile", `["do", ["variant",["panic"],null], ["uuid"], ["compensate","undo",0], ["finally",["step","a",1],["step","b",2]]]`)
	x.awaitStall("boom")
	check(r, x.Cancel(r.ctx, "not needed"))
	x.fix()
	x.expectInAnyOrder(canceled + registered(0) + `
		value uuid COMPLETED {"result":"*"}
		step a {"arg":1} CANCELED
		step b {"arg":2} COMPLETED {"result":2}
		compensation undo {"arg":0} COMPLETED {"result":0}
		TERMINATED`)
	r.expectCalls("b 2, undo 0")
}

// A cancellation interrupts the waits of all branches, and the compensation runs once.
func caseCancelBranches(r *run) {
	x := r.start(`["do", ["compensate","undo",0], ["all", ["sleep",3600000], ["wait","s",0], ["wait","s",3600000]]]`)
	x.await(3, "* OPEN")
	check(r, x.Cancel(r.ctx, "not needed"))
	x.expect(registered(0) + `
		sleep sleep CANCELED
		signal s CANCELED
		signal s CANCELED
		cancellation cancel COMPLETED
		compensation undo {"arg":0} COMPLETED {"result":0}
		TERMINATED`)
}

// A retry repeats the failed branch, and continues a branch that was waiting when the execution failed.
func caseRetryWithOpenBranch(r *run) {
	r.repeats = true
	r.reply("a", declined)
	x := r.start(`["do", ["spawn","other",["wait","s",0]], ["list", ["step","a",1], ["await","other"]]]`)
	x.expect(`
		step a {"arg":1} FAILED ` + declinedOutput + `
		signal s DROPPED
		FAILED *`)
	r.reply("a", "1")
	if !x.reopen(x.Retry) {
		return
	}
	x.signal("s", "2")
	x.awaitEnd()
	x.await(1, `COMPLETED {"result":[1,2]}`)
	r.expectCalls("a 1")
}

// A rerun gives a call other input. The replay uses that call's new result, although the code passes the old input.
func caseRerunWithInput(r *run) {
	x := r.start(`["step","b",["step","a",1]]`)
	x.expect(echoes("a", 1, 2) + echoes("b", 1, 2) + `COMPLETED {"result":1}`)
	if !x.reopen(x.Rerun, pawl.FromTask(x.task("a").Id), pawl.WithTaskInput(map[string]any{"test": r.name, "arg": 2})) {
		return
	}
	x.expect(echoes("a", 2, 3) + echoes("b", 2, 3) + `COMPLETED {"result":2}`)
}

// One retry repeats all failed items of nested batches, but no call whose error the code has handled.
func caseRetryOfEach(r *run) {
	r.useStable()
	r.repeats = true
	for _, name := range []string{"a", "b", "c"} {
		r.reply(name, declined)
	}
	r.hold("b", "a 2")
	x := r.start(`["all", ["each",3,0,["step","a",["index"]]], ["each",2,0,["step","b",["index"]]], ["try",["step","c",0]]]`)
	x.await(3, "step * FAILED *")
	r.release("b") // This batch raises the function's error, although the other batch had the first failure.
	x.await(5, "step * FAILED *")
	r.release("a 2")
	x.expectOutcome("FAILED *")
	for _, name := range []string{"a", "b", "c"} {
		r.reply(name, "1")
	}
	if !x.reopen(x.Retry) {
		return
	}
	x.expectResult(`[[1,1,1],[1,1],` + declinedCaught + `]`)
}
