//go:build unix

package conformance_test

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// These cases check leases, limits, crashes and connections.

// A worker that was frozen past its lease starts no further step.
func caseF16FrozenWorker(r *run) {
	r.isolate()
	r.spareWorkers()
	r.lease, r.repeats = shortLease, true
	frozen := r.deploy(basicCode)
	r.hold("a", "b")
	r.reply("a", `["do",["print","a ends"],1]`)
	x := r.start(`["list", ["step","a",1], ["step","b",2], ["step","c",3]]`)
	r.awaitStart("a")
	check(r, frozen.cmd.Process.Signal(syscall.SIGSTOP))
	// The function has no lease if it was suspended before the freeze. Otherwise b starts only after that lease has expired.
	r.until("a lease to expire", func() bool { return x.task("$function").Retry > 0 || x.task("a").Retry > 0 })
	r.release("a")
	r.launch(basicCode)
	r.awaitStart("b")
	// The thawed worker may take new leases, so the case pauses the queues that it could take them from.
	r.pauseQueues(true, "main.v1", "b")
	check(r, frozen.cmd.Process.Signal(syscall.SIGCONT))
	r.until("the thawed worker to end its step", func() bool { return strings.Contains(frozen.log.text(), "a ends") })
	r.until("the thawed worker to connect", func() bool { return r.connected("main.v1") == 2 })
	r.stop(frozen)
	r.pauseQueues(false, "main.v1", "b")
	r.release("b")
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + echoes("c", 3, 4) + `COMPLETED {"result":[1,2,3]}`)
	for _, s := range r.started("") {
		if s.worker == frozen.id && s.Step != "a" {
			r.Errorf("the frozen worker has started %s", s.Ref)
		}
	}
}

func (r *run) pauseQueues(paused bool, names ...string) {
	r.Helper()
	for _, name := range names {
		var err error
		if paused {
			_, err = r.client.Queues().Pause(r.ctx, &apiv1.PauseQueueRequest{Name: r.prefix + name})
		} else {
			_, err = r.client.Queues().Resume(r.ctx, &apiv1.ResumeQueueRequest{Name: r.prefix + name})
		}
		check(r, err)
	}
}

// connected counts the workers that serve a queue.
func (r *run) connected(queue string) int {
	list, _ := r.client.Workers().List(r.ctx, &apiv1.ListWorkersRequest{}) // The caller asks again.
	return len(slices.DeleteFunc(list.GetWorkers(), func(w *apiv1.Worker) bool { return !slices.Contains(w.Queues, r.prefix+queue) }))
}

// The first response to each advance is lost.
func caseF17LostResponses(r *run) {
	r.isolate()
	proxy := r.startLossyProxy()
	r.deploy(code{Functions: basicCode.Functions, Steps: basicCode.Steps, proxy: proxy.address})
	x := r.start(`["list", ["step","a",1], ["do",["uuid"],["step","a",2]], ["all",["step","b",3],["step","b",4]], ["sleep",1], ["child","main",5]]`)
	x.expect(echoes("a", 1, 2) + "value uuid *\n" + echoes("a", 2, 3) + echoes("b", 3, 5) + `
		sleep sleep COMPLETED
		child main COMPLETED {"result":5}
		COMPLETED {"result":[1,2,[3,4],null,5]}`)
	if lost := proxy.lost.Load(); lost < 5 && r.mode != faults { // A kill also loses responses.
		r.Errorf("the proxy has lost %d responses, want at least 5", lost)
	}
}

// A worker that is connected to a follower gets the same tasks and results as one on the leader.
func caseWorkerOnFollower(r *run) {
	r.isolate()
	leader, err := r.processes.Leader(r.ctx)
	check(r, err)
	follower := r.addresses[(slices.Index(r.processes.Nodes, leader)+1)%len(r.addresses)]
	r.deploy(code{Functions: basicCode.Functions, Steps: basicCode.Steps, proxy: follower})
	r.repeats = true
	r.replyWith("a", func(s start) string { return firstRuns(s, 1, `["error","busy"]`, `{"result":1}`) })
	x := r.start(`["do", ["uuid"], ["list", ["step","a",1], ["wait","go",0]]]`)
	x.replayOnce()
	x.expect(`
		value uuid COMPLETED {"result":"*"}
		step a {"arg":1} COMPLETED {"result":{"result":1}}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[{"result":1},0]}`)
}

// A step blocks for three times its lease. It keeps the lease, and other steps run meanwhile.
func caseF25BlockingStep(r *run) {
	r.useStable()
	r.skipPoints()
	r.lease = 6
	r.apply(r.taskType("slow", `"retryCount":50,"retryDelaySeconds":0`))
	r.hold("slow")
	x := r.start(`["all", ["step","slow",1], ["repeat",3,["step","a",["index"]]]]`)
	r.awaitStart("slow")
	leases := time.After(3 * time.Duration(r.lease) * time.Second)
	x.await(3, "step a * COMPLETED *")
	<-leases
	r.release("slow")
	x.expect(echoes("slow", 1, 2) + echoes("a", 0, 3) + `COMPLETED {"result":[1,null]}`)
}

// A worker with a single slot runs five nested children and parallel steps.
func caseF26SingleSlot(r *run) {
	r.isolate()
	r.deploy(code{Functions: basicCode.Functions, Steps: basicCode.Steps, Concurrency: 1})
	script := `["each",3,0,["step","a",["index"]]]`
	for range 5 {
		script = `["child","main",` + script + `]`
	}
	x := r.start(script)
	for range 5 {
		x.expect(`
			child main COMPLETED {"result":[0,1,2]}
			COMPLETED {"result":[0,1,2]}`)
		x = x.child("main")
	}
	x.expect(echoes("a", 0, 3) + `COMPLETED {"result":[0,1,2]}`)
}

// A step kills its process in every attempt.
func caseF27PoisonStep(r *run) {
	r.isolate()
	r.spareWorkers()
	r.lease, r.repeats = shortLease, true
	w := r.deploy(basicCode)
	r.apply(r.taskType("a", `"retryCount":1,"retryDelaySeconds":0`))
	r.replyWith("a", func(start) string {
		_ = w.crash() // If the worker does not start again, the execution does not end.
		return "1"
	})
	x := r.start(`["try",["step","a",1]]`)
	if r.differs() {
		x.awaitParked("a")
		x.deliverError("a")
	}
	x.expect(`
		step a {"arg":1} ` + byRules(r, "TIMED_OUT", "FAILED *") + `
		COMPLETED {"caught":"StepFailed",*}`)
	if attempts := x.attempts("a"); attempts != 2 {
		r.Errorf("the step has had %d attempts, want 2", attempts)
	}
}

// More retries and a rate limit apply to an open execution, and to its local steps.
func caseF28ChangedPolicy(r *run) {
	r.useStable()
	r.repeats = true
	r.apply(r.taskType("flaky", `"retryCount":1,"retryDelaySeconds":0`))
	r.hold("flaky")
	r.replyWith("flaky 0", func(s start) string { return firstRuns(s, 3, `["error","busy"]`, "0") })
	x := r.start(`["repeat",7,["step","flaky",["index"]]]`)
	r.awaitStart("flaky")
	r.apply(r.taskType("flaky", `"retryCount":5,"retryDelaySeconds":0,"rateLimitPerFrequency":2`))
	r.release("flaky")
	x.expect(echoes("flaky", 0, 7) + `COMPLETED {"result":null}`)
	if took := x.task("flaky__7").Started.AsTime().Sub(x.task("flaky__2").Started.AsTime()); took < time.Second {
		r.Errorf("six steps have started within %v, want two in each second", took)
	}
}

// A concurrency limit of the task type applies to the local steps of different executions.
func caseConcurrencyLimit(r *run) {
	r.apply(r.taskType("limited", `"retryCount":50,"retryDelaySeconds":0,"concurrentExecLimit":1`))
	r.hold("limited")
	const script = `["each",2,0,["step","limited",["index"]]]`
	executions := []*execution{r.start(script), r.start(script)}
	r.awaitStart("limited")
	for _, x := range executions {
		x.await(2, "step limited * OPEN")
	}
	r.release("limited")
	var attempts []*apiv1.Task
	for _, x := range executions {
		x.expect(echoes("limited", 0, 2) + `COMPLETED {"result":[0,1]}`)
		_, tasks := x.read()
		attempts = append(attempts, slices.DeleteFunc(tasks, func(t *apiv1.Task) bool { return t.Ref == "$function" })...)
	}
	for i, a := range attempts {
		for _, b := range attempts[:i] {
			if a.Started.AsTime().Before(b.Ended.AsTime()) && b.Started.AsTime().Before(a.Ended.AsTime()) {
				r.Errorf("%s and %s have run at the same time", a.Id, b.Id)
			}
		}
	}
}

// A step's Retry-After pauses only its key and uses no attempt, and an open breaker fails a step permanently.
func caseRetryAfterAndBreaker(r *run) {
	r.isolate()
	r.spareWorkers()
	r.repeats = true
	r.deploy(basicCode)
	r.apply("[" + r.taskType("a", `"retryCount":0`) + "," + r.taskType("b", `"retryCount":2,"retryDelaySeconds":0`) + `,
		{"policy":"$PREFIXpause", "taskTypes":["$PREFIXa"], "key":"${input.arg}", "retryAfter":{"maxSeconds":3600}},
		{"policy":"$PREFIXbreaker", "taskTypes":["$PREFIXb"],
			"circuitBreaker":{"failures":1, "of":1, "openSeconds":3600, "maxOpenSeconds":3600, "whileOpen":"FAIL"}}]`)
	r.replyWith("a", func(s start) string {
		if s.Arg == "busy" {
			return firstRuns(s, 2, `["retry_after",3600000,"slow down"]`, `"done"`)
		}
		return toJSON(s.Arg)
	})
	r.reply("b", `["error","down"]`)
	x := r.start(`["list", ["step","a","busy"], ["try",["step","b",1]]]`)
	for attempt := uint32(1); attempt <= 2; attempt++ { // The first attempt is local, and the second one is queued.
		if r.differs() {
			r.until("the delayed attempt", func() bool { return x.task("a").GetRetry() == attempt })
			if due := x.task("a").Due.AsTime(); time.Until(due) < time.Hour-*deadline {
				r.Errorf("the next attempt is due at %v, want a delay of an hour", due)
			}
			check(r, x.Resolve(r.ctx, r.prefix+"a", pawl.ResolveAgain()))
		}
		r.until("the pause of the key", func() bool {
			if x.task("a").GetRetry() != attempt {
				return false
			}
			why, _ := r.client.Executions().Explain(r.ctx, &apiv1.ExplainExecutionRequest{Id: x.task("a").Id})
			return slices.ContainsFunc(why.GetReasons(), func(w *apiv1.WaitReason) bool { return w.Kind == "retry_after" && w.Key == "busy" })
		})
		r.start(`["step","a","other"]`).expect(`
			step a {"arg":"other"} COMPLETED {"result":"other"}
			COMPLETED {"result":"other"}`)
		_, err := r.client.Policies().Close(r.ctx, &apiv1.ClosePolicyRequest{Name: r.prefix + "pause", Key: new("busy")})
		check(r, err)
	}
	if r.differs() {
		x.awaitParked("b")
		x.expectReason("circuit_open")
		r.reply("b", "1")
		_, err := r.client.Policies().Close(r.ctx, &apiv1.ClosePolicyRequest{Name: r.prefix + "breaker"})
		check(r, err)
		check(r, x.Retry(r.ctx))
		x.expectResult(`["done",1]`)
		return
	}
	x.expect(`
		step a {"arg":"busy"} COMPLETED {"result":"done"}
		step b {"arg":1} FAILED*
		COMPLETED {"result":["done",{"caught":"StepFailed",*circuit_open*}]}`)
	if n := len(r.started("b")); n != 1 && r.mode != faults {
		r.Errorf("step b has started %d times, want once", n)
	}
}

// The time limit of a task type ends a local step, although its worker renews the lease.
func caseStepTimeout(r *run) {
	r.apply(`{"name":"$PREFIXtimed","retryCount":0,"timeoutSeconds":1,"responseTimeoutSeconds":1}`)
	r.hold("timed")
	x := r.start(`["try",["step","timed",1]]`)
	if r.differs() {
		x.awaitParked("timed")
		r.point()
		if skipped, err := x.RetryStalled(r.ctx); err != nil || len(skipped) != 1 {
			r.Errorf("the retry has returned %v and %v, want one skipped call", skipped, err)
		}
		x.resolve("timed", apiv1.ResolveCallRequest_RESULT, `{"result":2}`)
		x.expectResult(2)
		return
	}
	x.awaitEnd()
	r.point() // On a busy machine, the step can time out before it starts.
	x.expect(`
		step timed {"arg":1} TIMED_OUT
		COMPLETED {"caught":"StepFailed",*}`)
}

// All attempts of a call share one idempotency key. Other calls have other keys, also after a continue.
func caseIdempotencyKeys(r *run) {
	r.repeats = true
	r.replyWith("a", func(s start) string { return firstRuns(s, 2, `["error","busy"]`, "1") })
	x := r.start(`["do", ["step","a",1], ["step","a",1], ["continue",["step","a",1]]]`)
	x.expect(echoes("a", 1, 2) + `COMPLETED {"result":1}`)
	r.expectCalls("a 1, a 1, a 1")
	attempts := map[string]int{}
	for _, s := range r.started("a") {
		if s.Key == "" || s.Execution != x.ID || r.mode != faults && s.Attempt != s.number {
			r.Errorf("got the start %+v, want a key, execution %s and attempt %d", s, x.ID, s.number)
		}
		attempts[s.Key]++
	}
	for key, n := range attempts {
		if n < 3 {
			r.Errorf("%d attempts have the key %s, want 3", n, key)
		}
	}
}

// After SIGTERM, a worker finishes its step and returns its function, so no lease has to expire.
func caseGracefulShutdown(r *run) {
	r.isolate()
	r.spareWorkers()
	w := r.deploy(basicCode)
	r.hold("a")
	x := r.start(`["list", ["step","a",1], ["step","b",2]]`)
	r.awaitStart("a")
	r.awaitRounds() // An election must not use up the time for the shutdown.
	r.terminate(w)
	x.awaitUnloaded()
	r.release("a")
	r.awaitExit(w)
	x.expectNow(echoes("a", 1, 2) + "RUNNING")
	r.launch(basicCode)
	x.expect(echoes("a", 1, 2) + echoes("b", 2, 3) + `COMPLETED {"result":[1,2]}`)
	if retries := x.task("$function").Retry + x.task("a").Retry; retries > 0 {
		r.Errorf("the shutdown has used %d attempts, want none", retries)
	}
}

// A step emits, fails and emits again, while the reader moves to another node for each chunk.
func caseF31Stream(r *run) {
	r.repeats = true
	r.replyWith("a", func(s start) string {
		return firstRuns(s, 1, `["do",["emit","x"],["emit","y"],["error","busy"]]`, `["do",["emit",1],["emit",{"n":2}],["emit",["list"]],1]`)
	})
	x := r.start(`["step","a",1]`)
	var got string
	for cursor, more := uint64(0), true; more; cursor++ {
		client := r.dial(r.ctx, r.T, pawl.WithAddresses(r.addresses[cursor%3]), pawl.WithDiscovery(false))
		more = false
		for chunk, err := range (pawl.Definition[any, any]{}).Execution(client, x.ID).Stream(r.ctx, cursor) {
			check(r, err)
			if chunk.Cursor != cursor+1 || chunk.Ref != r.prefix+"a" {
				r.Fatalf("got chunk %d of %s, want chunk %d of a", chunk.Cursor, chunk.Ref, cursor+1)
			}
			if chunk.First {
				got += "|"
			}
			got, more = got+r.normalize(string(chunk.Data)), true
			break
		}
	}
	x.expect(echoes("a", 1, 2) + `COMPLETED {"result":1}`)
	want := `|"x""y"|1{"n":2}[]`
	if r.mode == faults { // A killed attempt leaves any prefix of its chunks.
		want = `*|1{"n":2}[]`
	}
	if !matches(want, got) {
		r.Errorf("the stream is %s, want %s", got, want)
	}
}

// Skipping 30 days over a sleep and a retry delay takes little time and loses no lease. The case has
// its own cluster, because the skip would affect the other cases.
func caseF32SkippedTime(outer *run) {
	const day = 24 * time.Hour
	outer.leaveRounds()
	newSuite(outer.T, outer.rules, outer.mode, outer.programs, startInProcess(outer.T)).runInParallel([]func(*run){func(r *run) {
		r.spareWorkers()
		r.repeats = true
		r.deploy(basicCode)
		r.apply(r.taskType("a", fmt.Sprintf(`"retryCount":1,"retryDelaySeconds":%.0f`, day.Seconds())))
		r.replyWith("a", func(s start) string { return firstRuns(s, 1, `["error","busy"]`, "1") })
		x := r.start(fmt.Sprintf(`["do", ["sleep",%d], ["step","a",1]]`, (29 * day).Milliseconds()))
		x.awaitSuspended()
		r.inProcess.Advance(29 * day)
		r.until("the retry to be scheduled", func() bool { return x.task("a").GetRetry() == 1 })
		x.awaitUnloaded()
		r.inProcess.Advance(day)
		x.expect("sleep sleep COMPLETED\n" + echoes("a", 1, 2) + `COMPLETED {"result":1}`)
		if retries := x.task("$function").Retry; retries > 0 {
			r.Errorf("the function has lost its lease %d times", retries)
		}
		now, err := r.start(`["now"]`).Wait(r.ctx)
		check(r, err)
		if ahead := time.Until(time.UnixMilli(int64(now.(float64)))); ahead.Round(day) != 30*day {
			r.Errorf("the function's clock is %v ahead, want the 30 skipped days", ahead)
		}
	}})
}
