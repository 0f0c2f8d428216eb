//go:build unix

package conformance_test

import (
	"fmt"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// These cases check that unloading and replaying a function has no visible effect.

// replayOnce waits until the function waits for the signal go and is unloaded, and then sends the signal.
func (x *execution) replayOnce() {
	x.r.Helper()
	x.await(1, "signal go OPEN")
	x.awaitUnloaded()
	x.signal("go", "0")
}

const sampleJSON = `{"at":"2026-01-02T03:04:05Z","names":{"7":"seven"},"pair":[1,2]}`

// A timestamp, a tuple and a map with number keys have the same types in the first run and in a replay.
func caseF10TypedResult(r *run) {
	r.reply("typed", sampleJSON)
	x := r.start(`["do", ["note",["step","typed",1]], ["step","a",["notes"]], ["wait","go",0], ["notes"]]`)
	x.replayOnce()
	x.expect(`
		step typed {"arg":1} COMPLETED ` + sampleJSON + `
		step a {"arg":[[2026,3,"seven"]]} COMPLETED {"result":[[2026,3,"seven"]]}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[[2026,3,"seven"]]}`)
}

// A step raises its own error class until it has no attempt left. The function sees the same error twice.
func caseF11ErrorClass(r *run) {
	r.useStable()
	r.repeats = true
	r.apply(r.taskType("twice", `"retryCount":1,"retryDelaySeconds":0`))
	r.reply("twice", `["error","no funds"]`)
	x := r.start(`["do", ["note",["try",["step","twice",1]]], ["step","a",["notes"]], ["wait","go",0], ["notes"]]`)
	if r.differs() {
		x.awaitParked("twice")
		x.deliverError("twice")
	}
	x.replayOnce()
	const caught = `[{"caught":"StepFailed","data":null,"message":"no funds","type":"CardDeclined"}]`
	x.expect(`
		step twice {"arg":1} FAILED {"error":{"message":"no funds","type":"CardDeclined"}}
		step a {"arg":` + caught + `} COMPLETED {"result":` + caught + `}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":` + caught + `}`)
	if n := len(r.started("twice")); n != 2 {
		r.Errorf("the step has run %d times, want 2", n)
	}
}

// With the option on_error, the function gets the last error of a step under both rule sets, and also in a replay.
func caseOnError(r *run) {
	r.useStable()
	r.repeats = true
	r.apply(r.taskType("twice", `"retryCount":1,"retryDelaySeconds":0`))
	r.reply("twice", `["error","no funds"]`)
	x := r.start(`["list", ["try",["step_raising","twice",1]], ["wait","go",0]]`)
	x.replayOnce()
	x.expectResult("[" + caught("CardDeclined") + ",0]")
	if n := len(r.started("twice")); n != 2 {
		r.Errorf("the step has run %d times, want 2", n)
	}
}

// An argument differs in every replay, as a stack trace does.
func caseF12UnstableArgument(r *run) {
	x := r.startFunction("fragile", `["list", ["step","a",["unstable"]], ["do",["wait","go",0],0]]`)
	if r.differs() {
		r.awaitStart("a")
		x.awaitSuspended()
		x.signal("go", "0")
		x.awaitStall("_a", "arguments")
		r.expectCalls("a " + toJSON(r.started("a")[0].Arg))
		check(r, x.ForceCancel(r.ctx, "no replay can repeat the argument"))
		x.expectOutcome("TERMINATED*")
		return
	}
	x.replayOnce()
	x.awaitEnd()
	arg := toJSON(r.started("a")[0].Arg)
	x.expect(`
		step a {"arg":` + arg + `} COMPLETED {"result":` + arg + `}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[` + arg + `,0]}`)
}

// One failed step is awaited late, and another is never awaited.
func caseF13UnobservedFailure(r *run) {
	r.reply("a", declined)
	x := r.start(`["do", ["spawn","late",["step","a",1]], ["spawn","never",["step","a",2]], ["wait","go",0], ["try",["await","late"]]]`)
	x.await(2, "step a * FAILED *")
	x.replayOnce()
	x.expectInAnyOrder(`
		step a {"arg":1} FAILED ` + declinedOutput + `
		step a {"arg":2} FAILED ` + declinedOutput + `
		signal go COMPLETED {"result":0}
		COMPLETED ` + declinedCaught)
}

// A step in finally or defer does not run when the function is unloaded.
func caseF14Finally(r *run) {
	x := r.start(`["finally", ["wait","go",0], ["step","a",1]]`)
	x.await(1, "signal go OPEN")
	x.awaitUnloaded()
	r.expectCalls("")
	x.signal("go", "0")
	x.expect(`
		signal go COMPLETED {"result":0}
		step a {"arg":1} COMPLETED {"result":1}
		COMPLETED {"result":0}`)
}

// Functions that catch everything are unloaded. They record no further call and leave no thread.
func caseF15UnloadCatchAll(r *run) {
	const allowed = 120 // The worker may keep a pool of threads for steps.
	count := r.size(1000, 150, 150)
	r.isolate()
	r.deploy(code{Functions: basicCode.Functions, Steps: basicCode.Steps, Concurrency: 32})
	r.skipPoints()
	r.startMany(count, `["do", ["finally", ["ignore",["wait","go",0]], ["ignore",["step","a",1]]], ["step","b",2]]`)
	r.point()
	inParallel(count, func(i int) {
		if ref := r.executions[i].awaitSuspended(); ref != "go" {
			r.Errorf("the last call is %s, want the wait", ref)
		}
	})
	r.reply("c", `["threads"]`)
	r.until("the threads to end", func() bool {
		threads, err := r.startJob("c", 0).Wait(r.ctx)
		check(r, err)
		return threads.(float64) < allowed
	})
	r.executions[0].expectNow("signal go OPEN\nRUNNING")
	if n := len(r.started("a")) + len(r.started("b")); n > 0 {
		r.Errorf("%d steps have started while their functions were unloaded", n)
	}
}

// A new random number before a recorded id does not change the id.
func caseF19AddedValue(r *run) {
	x := r.startFunction("fragile", `["do", ["variant",null,["random"]], ["note",["uuid"]], ["step","a",["notes"]], ["wait","go",0], ["notes"]]`)
	x.await(1, "signal go OPEN")
	x.fix()
	x.signal("go", "0")
	x.awaitEnd()
	id := toJSON(r.started("a")[0].Arg.([]any)[0])
	x.expect(`
		value uuid COMPLETED {"result":` + id + `}
		step a {"arg":[` + id + `]} COMPLETED {"result":[` + id + `]}
		signal go COMPLETED {"result":0}
		value random COMPLETED {"result":*}
		COMPLETED {"result":[` + id + `]}`)
}

// One step is called many times with the same argument, in sequence and at once.
func caseF20ManyCalls(r *run) {
	n := r.size(1000, 60, 300)
	for _, x := range []*execution{
		r.start(fmt.Sprintf(`["repeat",%d,["step","a",1]]`, n)),
		r.start(fmt.Sprintf(`["do",["each",%d,0,["step","a",1]],null]`, n)),
	} {
		x.expect(strings.Repeat(echoes("a", 1, 2), n) + `COMPLETED {"result":null}`)
	}
	r.expectCalls(strings.Repeat("a 1, ", 2*n-1) + "a 1")
}

// The SDK's logger is silent during a replay.
func caseF21Logging(r *run) {
	const replays = 5
	r.useStable() // A crash or a failover before the next commit repeats a line, so all kills occur during the first wait.
	script := `["do",["log","$TEST start"],["wait","start",0]`
	for i := range replays {
		script += fmt.Sprintf(`,["log","$TEST before %[1]d"],["step","a",%[1]d],["log","$TEST after %[1]d"],["wait","go",0]`, i)
	}
	x := r.start(script + `,["print","$TEST end"]]`)
	x.await(1, "signal start OPEN")
	r.awaitRounds()
	x.signal("start", "0")
	want := `signal start COMPLETED {"result":0}` + "\n"
	for i := range replays {
		x.replayOnce()
		want += echoes("a", i, i+1) + `signal go COMPLETED {"result":0}` + "\n"
	}
	x.expect(want + `COMPLETED {"result":null}`)
	r.until("the last line of the log", func() bool { return r.printed(r.name+" end") > 0 })
	lines := []string{r.name + " start"}
	for i := range replays {
		lines = append(lines, fmt.Sprint(r.name, " before ", i), fmt.Sprint(r.name, " after ", i))
	}
	for _, line := range lines {
		if r.printed(line) != 1 {
			r.Errorf("the log has %q %d times, want once", line, r.printed(line))
		}
	}
}

// A long function is not replayed between its steps, and stays loaded while signals keep arriving.
func caseF22LongFunction(r *run) {
	const signals, interval, keepTime = 10, 200 * time.Millisecond, time.Second
	r.isolate() // The parallel steps would occupy every slot of the shared worker.
	r.deploy(code{Functions: basicCode.Functions, Steps: append(driven("a"), step{Name: "echo", Kind: "echo"})})
	r.skipPoints()
	sequential, parallel := r.size(300, 20, 100), r.size(9700, 100, 900)
	x := r.start(fmt.Sprintf(`["do", ["print","$TEST load"], ["each",%d,200,["step","echo",1]], ["repeat",%d,["step","echo",1]],
		["step","a",1], ["repeat",%d,["wait","s",0]]]`, parallel, sequential, signals))
	r.point()
	x.awaitTasks(parallel + sequential)
	r.awaitStart("a")
	if loads := r.printed(r.name + " load"); r.mode == plain && loads > 1+x.pauses(keepTime) {
		r.Errorf("the function was loaded %d times for its steps, want once", loads)
	}
	for range signals {
		<-time.After(interval)
		x.signal("s", "0")
	}
	x.expect(strings.Repeat(echoes("echo", 1, 2), parallel+sequential) + echoes("a", 1, 2) +
		strings.Repeat(`signal s COMPLETED {"result":0}`+"\n", signals) + `COMPLETED {"result":null}`)
	if loads := r.printed(r.name + " load"); r.mode == plain && loads > 2+x.pauses(keepTime) {
		r.Errorf("the function was loaded %d times, want at most twice", loads)
	}
}

// awaitTasks waits until an execution has n tasks. That can take as long as all other cases, which share its cluster,
// so the timeout for a stuck test restarts after each batch of tasks.
func (x *execution) awaitTasks(n int) {
	x.r.Helper()
	batch := max(1, n/10)
	for want := batch; want <= n; want += batch {
		x.r.until(fmt.Sprint(want, " tasks"), func() bool {
			res, err := x.r.client.Executions().Get(x.r.ctx, &apiv1.GetExecutionRequest{ExecutionId: x.ID})
			check(x.r, err)
			return int(res.Execution.TaskCount) >= want
		})
	}
}

// pauses counts the gaps between two results that are long enough for a worker to unload the function.
// They occur only on an overloaded machine.
func (x *execution) pauses(keepTime time.Duration) (n int) {
	x.r.Helper()
	_, tasks := x.read()
	var last time.Time
	for _, t := range tasks {
		if t.Ref == "$function" || t.Status != apiv1.Task_COMPLETED || t.Ended.AsTime().Before(last) {
			continue
		}
		if !last.IsZero() && t.Ended.AsTime().Sub(last) > keepTime*3/4 {
			n++
		}
		last = t.Ended.AsTime()
	}
	return n
}

// The time, ids and random numbers are the same in a replay.
func caseRecordedValues(r *run) {
	x := r.start(`["do", ["note",["now"]], ["note",["uuid"]], ["note",["uuid"]], ["note",["random"]], ["step","a",["notes"]], ["wait","go",0], ["notes"]]`)
	x.replayOnce()
	x.awaitEnd()
	v := r.started("a")[0].Arg.([]any)
	if now, random := time.UnixMilli(int64(v[0].(float64))), v[3].(float64); time.Since(now).Abs() > *deadline || v[1] == v[2] || random < 0 || random >= 1 {
		r.Errorf("got %v, want the time, two different ids, and a number in [0, 1)", v)
	}
	x.expect(fmt.Sprintf(`
		value now COMPLETED {"result":%s}
		value uuid COMPLETED {"result":%s}
		value uuid COMPLETED {"result":%s}
		value random COMPLETED {"result":%s}
		step a {"arg":%[5]s} COMPLETED {"result":%[5]s}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":%[5]s}`, toJSON(v[0]), toJSON(v[1]), toJSON(v[2]), toJSON(v[3]), toJSON(v)))
}

// Clients read the state without a worker. A replay does not write older state again.
func caseState(r *run) {
	x := r.start(`["do", ["state",{"stage":"new","items":[1]}], ["step","a",1], ["state",{"stage":"paid"}], ["wait","go",0], ["wait","end",0]]`)
	expectState := func() {
		r.Helper()
		var state any
		check(r, x.State(r.ctx, &state))
		if got, want := toJSON(state), `{"items":[1],"stage":"paid"}`; got != want {
			r.Errorf("the state is %s, want %s", got, want)
		}
	}
	x.replayOnce()
	expectState()
	x.await(1, "signal end OPEN")
	expectState()
	x.signal("end", "1")
	x.expect(`
		state state {"items":[1],"stage":"new"} COMPLETED*
		step a {"arg":1} COMPLETED {"result":1}
		state state {"stage":"paid"} COMPLETED*
		signal go COMPLETED {"result":0}
		signal end COMPLETED {"result":1}
		COMPLETED {"result":1}`)
	expectState()
}

// A step is named like the second call of another step.
func caseReferenceNames(r *run) {
	x := r.start(`["list", ["step","a",1], ["step","a__2",2], ["step","a",3], ["wait","go",0], ["step","a__2",4]]`)
	x.replayOnce()
	x.expect(echoes("a", 1, 2) + echoes("a__2", 2, 3) + echoes("a", 3, 4) + `signal go COMPLETED {"result":0}
		` + echoes("a__2", 4, 5) + `COMPLETED {"result":[1,2,3,0,4]}`)
}
