//go:build unix

package conformance_test

import (
	"fmt"
	"strings"
	"time"
)

// These cases check branches, timers and signals, whose results must have the same order in every replay.

// Three steps run at once and end in each possible order.
func caseF01ParallelResults(r *run) {
	orders := []string{"abc", "acb", "bac", "bca", "cab", "cba"}
	inParallel(len(orders), func(i int) {
		order := orders[i]
		args := map[rune]int{'a': 10*i + 1, 'b': 10*i + 2, 'c': 10*i + 3}
		selector := func(name rune) string { return fmt.Sprintf("%c %d", name, args[name]) }
		r.hold(selector('a'), selector('b'), selector('c'))
		x := r.start(fmt.Sprintf(`["all", ["step","a",%d], ["step","b",%d], ["step","c",%d]]`, args['a'], args['b'], args['c']))
		for _, name := range order {
			r.awaitStart(selector(name))
		}
		for _, name := range order {
			r.release(selector(name))
			x.await(1, fmt.Sprintf("step %c * COMPLETED *", name))
		}
		x.expect(fmt.Sprintf(`
			step a {"arg":%[1]d} COMPLETED {"result":%[1]d}
			step b {"arg":%[2]d} COMPLETED {"result":%[2]d}
			step c {"arg":%[3]d} COMPLETED {"result":%[3]d}
			COMPLETED {"result":[%[1]d,%[2]d,%[3]d]}`, args['a'], args['b'], args['c']))
	})
}

// Nested branches call the same two steps, and start in another order in every replay.
func caseF02ShuffledBranches(r *run) {
	branch := func(n int) string { return fmt.Sprintf(`["step","b",["step","a",%d]]`, n) }
	x := r.start(fmt.Sprintf(`["list", ["shuffled", ["shuffled",%s,%s], ["shuffled",%s,%s]], ["wait","go",0]]`, branch(1), branch(2), branch(3), branch(4)))
	x.await(1, "signal go OPEN")
	x.awaitUnloaded()
	x.signal("go", "0")
	x.expectInAnyOrder(echoes("a", 1, 5) + echoes("b", 1, 5) + `
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[[[1,2],[3,4]],0]}`)
}

// echoes returns the records of a step that has returned its arguments, which are from, from+1 ... to-1.
func echoes(step string, from, to int) string {
	var text strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&text, "step %s {\"arg\":%d} COMPLETED {\"result\":%d}\n", step, i, i)
	}
	return text.String()
}

// The second step ends first, and a replay sees the same order.
func caseF03CompletionOrder(r *run) {
	r.hold("a")
	x := r.start(`["do", ["all", ["note",["step","a",1]], ["note",["step","b",2]]], ["step","c",["notes"]], ["wait","go",0], ["notes"]]`)
	x.await(1, "step b * COMPLETED *")
	r.release("a")
	x.await(1, "signal go OPEN")
	x.awaitUnloaded()
	x.signal("go", "0")
	x.expect(`
		step a {"arg":1} COMPLETED {"result":1}
		step b {"arg":2} COMPLETED {"result":2}
		step c {"arg":[2,1]} COMPLETED {"result":[2,1]}
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[2,1]}`)
}

// One sleep races against signals in a loop, and both end while no worker runs. The driver ends the
// sleep itself, so that the order does not depend on the machine's speed.
func caseF04SleepAgainstSignals(r *run) {
	r.isolate()
	w := r.deploy(basicCode)
	script := func(races int) string {
		return fmt.Sprintf(`["do", ["spawn","timer",["do",["sleep",3600000],"timer"]],
			["repeat",%d,["note",["race",["await","timer"],["wait","s",0]]]], ["note",["wait","s",0]], ["step","a",["notes"]]]`, races)
	}
	sleepFirst, signalFirst := r.start(script(1)), r.start(script(2))
	sleepFirst.await(2, "* OPEN")
	signalFirst.await(2, "* OPEN")
	r.stop(w)
	signalFirst.signal("s", "1")
	for _, x := range []*execution{sleepFirst, signalFirst} {
		check(r, x.CompleteTask(r.ctx, "sleep", nil))
		x.signal("s", "2")
	}
	r.launch(basicCode)
	sleepFirst.expectInAnyOrder(`
		sleep sleep COMPLETED
		signal s DROPPED
		signal s COMPLETED {"result":2}
		step a {"arg":["timer",2]} COMPLETED {"result":["timer",2]}
		COMPLETED {"result":["timer",2]}`)
	signalFirst.expectInAnyOrder(`
		sleep sleep COMPLETED
		signal s COMPLETED {"result":1}
		signal s DROPPED
		signal s COMPLETED {"result":2}
		step a {"arg":[1,"timer",2]} COMPLETED {"result":[1,"timer",2]}
		COMPLETED {"result":[1,"timer",2]}`)
}

// A sleep wins against a local step that does not end.
func caseF05SleepAgainstStep(r *run) {
	r.hold("a")
	x := r.start(`["race", ["step","a",1], ["do",["sleep",1000],"sleep"]]`)
	x.awaitEnd()
	r.point() // On a busy machine, the sleep can end before the step starts.
	x.expect(`
		step a {"arg":1} DROPPED
		sleep sleep COMPLETED
		COMPLETED {"result":"sleep"}`)
	e, _ := x.read()
	took := e.Ended.AsTime().Sub(x.task("sleep").Scheduled.AsTime())
	// A worker that notices the timer only when it renews its lease needs a third of the lease.
	if took < time.Second || r.mode != faults && took >= longLease*time.Second/3 {
		r.Errorf("the race took %v, want about one second", took)
	}
}

// The signal of a wait that has lost a race goes to the next wait, whenever it arrives.
func caseF06LosingWait(r *run) {
	const script = `["do", ["wait","go",0], ["list", ["race",["wait","x",0],["wait","y",0]], ["wait","y",0]]]`
	late, early := r.start(script), r.start(script)
	early.signal("x", "1")
	early.signal("y", "2")
	early.signal("go", "0")
	late.signal("go", "0")
	late.signal("x", "1")
	late.await(1, "signal y DROPPED")
	late.signal("y", "2")
	for _, x := range []*execution{late, early} {
		x.expect(`
			signal go COMPLETED {"result":0}
			signal x COMPLETED {"result":1}
			signal y DROPPED
			signal y COMPLETED {"result":2}
			COMPLETED {"result":[1,2]}`)
	}
}

// Signals arrive before any worker has run the function.
func caseF07EarlySignals(r *run) {
	r.isolate()
	r.register(basicCode)
	r.registerFunction("main")
	x := r.start(`["list", ["wait","s",0], ["wait","other",0], ["wait","s",0], ["wait","s",0], ["try",["wait","s",1]]]`)
	x.signal("s", "1")
	x.signal("s", "2")
	x.signal("other", "4")
	x.signal("s", "3")
	r.launch(basicCode)
	x.expect(`
		signal s COMPLETED {"result":1}
		signal other COMPLETED {"result":4}
		signal s COMPLETED {"result":2}
		signal s COMPLETED {"result":3}
		signal s TIMED_OUT
		COMPLETED {"result":[1,4,2,3,{"caught":"TimedOut"}]}`)
}

// "go" arrives before "stop", and the function then waits for them in the opposite order. Each execution keeps the
// order under which it started, although the other order is deployed before the signals arrive.
func caseMessageOrder(r *run) {
	const script = `["do", ["wait","ready",0], ["note",["race",["wait","stop",0],["wait","go",0]]], ["wait","end",0], ["notes"]]`
	codeWith := func(order string) code { return code{Functions: []function{{Name: "main", MessageOrder: order}}} }
	r.isolate()
	var executions []*execution
	for _, order := range []string{"code", "arrival"} {
		w := r.deploy(codeWith(order))
		x := r.start(script)
		x.await(1, "signal ready OPEN")
		executions = append(executions, x)
		r.stop(w)
	}
	for i, want := range []struct{ deployed, records string }{
		{"", `
			signal stop COMPLETED {"result":"stop"}
			signal go DROPPED
			signal end COMPLETED {"result":"end"}
			COMPLETED {"result":["stop"]}`},
		{"code", `
			signal stop DROPPED
			signal go COMPLETED {"result":"go"}
			signal end COMPLETED {"result":"end"}
			COMPLETED {"result":["go"]}`},
	} {
		x, w := executions[i], r.launch(codeWith(want.deployed))
		for _, name := range []string{"go", "stop", "ready", "end"} {
			x.signal(name, `"`+name+`"`)
		}
		x.expect(`signal ready COMPLETED {"result":"ready"}` + want.records)
		r.stop(w)
	}
}

func caseF08WaitAfterTimeout(r *run) {
	x := r.start(`["list", ["try",["wait","s",100]], ["wait","s",3600000]]`)
	x.await(1, "signal s TIMED_OUT")
	x.await(1, "signal s OPEN")
	x.signal("s", "1")
	x.expect(`
		signal s TIMED_OUT
		signal s COMPLETED {"result":1}
		COMPLETED {"result":[{"caught":"TimedOut"},1]}`)
}

// A wait has still timed out in a replay after its signal has arrived.
func caseF09LateSignal(r *run) {
	x := r.start(`["list", ["try",["wait","s",100]], ["wait","go",0]]`)
	x.await(1, "signal go OPEN")
	x.signal("s", "1")
	x.awaitUnloaded()
	x.signal("go", "0")
	x.expect(`
		signal s TIMED_OUT
		signal go COMPLETED {"result":0}
		COMPLETED {"result":[{"caught":"TimedOut"},0]}`)
}

// Signals arrive without a pause while the function continues several times. Each round ends with
// an open wait, and with a wait that has lost a race.
func caseF23SignalsAcrossContinue(r *run) {
	const rounds, perRound = 5, 8
	round := fmt.Sprintf(`["repeat",%d,["step","a",["wait","s",0]]]`, perRound)
	script := `["do",` + round + `,["try",["wait","s",1]]]`
	for range rounds - 1 {
		script = `["do",` + round + `,["spawn","open",["wait","never",0]],["race",["wait","s",0],0],["continue",` + script + `]]`
	}
	x := r.start(script)
	var calls []string
	var last strings.Builder
	for i := range rounds * perRound {
		x.signal("s", fmt.Sprint(i))
		calls = append(calls, fmt.Sprint("a ", i))
		if i >= (rounds-1)*perRound {
			fmt.Fprintf(&last, "signal s COMPLETED {\"result\":%d}\n%s", i, echoes("a", i, i+1))
		}
	}
	x.expect(last.String() + `
		signal s TIMED_OUT
		COMPLETED {"caught":"TimedOut"}`)
	r.expectCalls(strings.Join(calls, ", "))
}

// Parallel waits for the same name get one signal each, in the order of the waits.
func caseParallelWaits(r *run) {
	x := r.start(`["each",3,0,["wait","s",0]]`)
	x.await(3, "signal s OPEN")
	for i := range 3 {
		x.signal("s", fmt.Sprint(i))
	}
	x.expect(`
		signal s COMPLETED {"result":0}
		signal s COMPLETED {"result":1}
		signal s COMPLETED {"result":2}
		COMPLETED {"result":[0,1,2]}`)
}

// Timers that are already due end, and so does an each without items.
func caseEmptyWaits(r *run) {
	r.skipPoints()
	x := r.start(`["do", ["wait","go",0], ["sleep",0], ["sleep_until",-60000], ["sleep_until",50], ["each",0,0,["step","a",1]]]`)
	x.signal("go", "0")
	x.expect(`
		signal go COMPLETED {"result":0}
		sleep sleep COMPLETED
		value now COMPLETED {"result":*}
		sleep sleep COMPLETED
		value now COMPLETED {"result":*}
		sleep sleep COMPLETED
		COMPLETED {"result":[]}`)
}

// An each starts the next item as soon as any item ends, and keeps the order of the items.
func caseEachWithLimit(r *run) {
	r.hold("a 0", "a 1")
	x := r.start(`["each",4,2,["step","a",["index"]]]`)
	r.awaitStart("a 0")
	r.awaitStart("a 1")
	x.expectNow(`
		step a {"arg":0} OPEN
		step a {"arg":1} OPEN
		RUNNING`)
	r.release("a 1")
	x.await(3, "step a * COMPLETED *")
	r.release("a 0")
	x.expect(echoes("a", 0, 4) + `COMPLETED {"result":[0,1,2,3]}`)
}

// After an error, an each starts no more items and waits for those that are running.
func caseEachAfterError(r *run) {
	r.hold("a 0")
	r.reply("a 1", declined)
	x := r.start(`["each",4,2,["step","a",["index"]]]`)
	x.await(1, "step a * FAILED *")
	r.release("a 0")
	x.expect(`
		step a {"arg":0} COMPLETED {"result":0}
		step a {"arg":1} FAILED ` + declinedOutput + `
		FAILED *`)
}

// A step that has lost a race reports its result later, while the function calls the same step again.
func caseLateLoser(r *run) {
	r.hold("a 1", "a 2")
	x := r.start(`["list", ["race",["step","a",1],["wait","s",0]], ["step","a",2]]`)
	r.awaitStart("a 1")
	x.signal("s", "0")
	r.awaitStart("a 2")
	r.release("a 1")
	if r.mode != faults { // A killed attempt of a dropped call is not retried, so it has no result.
		x.await(1, `step a {"arg":1} DROPPED {"result":1}`)
	}
	r.release("a 2")
	x.expect(`
		step a {"arg":1} DROPPED*
		signal s COMPLETED {"result":0}
		step a {"arg":2} COMPLETED {"result":2}
		COMPLETED {"result":[0,2]}`)
}
