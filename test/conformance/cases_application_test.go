//go:build unix

package conformance_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Retries and timeouts that the code declares apply, unless an operator has applied a task type.
func caseStepDefaults(r *run) {
	r.isolate()
	r.spareWorkers()
	r.repeats = true
	main := []function{{Name: "main"}}
	r.register(code{Functions: main})
	r.apply(r.taskType("edited", `"retryCount":2,"retryDelaySeconds":0`))
	r.launch(code{Functions: main, Steps: []step{
		{Name: "twice", Kind: "driven", Retries: new(1)},
		{Name: "edited", Kind: "driven", Retries: new(0)},
		{Name: "timed", Kind: "driven", Retries: new(0), Timeout: 1},
		{Name: "stuck", Kind: "driven", Retries: new(0), Progress: 1},
	}})
	r.reply("twice", `["error","busy"]`)
	r.reply("edited", `["error","busy"]`)
	r.hold("timed", "stuck")
	x := r.start(`["all", ["try",["step","twice",1]], ["try",["step","edited",1]], ["try",["step","timed",1]], ["try",["step","stuck",1]]]`)
	if r.differs() {
		r.skipPoints()
		for _, name := range []string{"twice", "edited", "timed", "stuck"} {
			x.awaitParked(name)
			x.deliverError(name)
		}
	}
	timedOut := byRules(r, "TIMED_OUT", "FAILED *")
	x.expect(`
		step twice {"arg":1} FAILED *
		step edited {"arg":1} FAILED *
		step timed {"arg":1} ` + timedOut + `
		step stuck {"arg":1} ` + timedOut + `
		COMPLETED *`)
	for name, want := range map[string]int{"twice": 1, "edited": 2, "timed": 0, "stuck": 0} {
		if got := x.attempts(name) - 1; got != want {
			r.Errorf("%s was retried %d times, want %d", name, got, want)
		}
	}
}

// Triggers start their function, and a deployment that removes the last of them stops the runs.
func caseTriggers(r *run) {
	r.isolate()
	r.changesTriggers = true
	event, report := r.prefix+"orders", r.prefix+"report"
	input := func(result string) map[string]string { return map[string]string{"test": r.name, "script": result} }
	publish := func(result string) {
		_, err := r.client.Events().Publish(r.ctx, &apiv1.PublishRequest{Event: event, Payload: toJSON(input(result))})
		check(r, err)
	}
	w := r.deploy(code{Functions: []function{{Name: "report", Triggers: []trigger{
		{Name: "tick", Cron: "* * * * * *", Input: input("tick")},
		{Name: "order", Event: event, Condition: "$.script != 'small'", Key: "${script}"},
	}}}})
	// The server stores the triggers after the definition, so an earlier event would have no handler.
	r.until("the registration of the event trigger", func() bool {
		_, err := r.client.Events().GetHandler(r.ctx, &apiv1.GetHandlerRequest{Name: report + ".order"})
		return err == nil
	})
	r.point()
	for _, result := range []string{"small", "large", "large", "last"} {
		publish(result)
	}
	r.until("a run of each trigger", func() bool {
		results := r.countResults(report)
		return results["tick"] > 0 && results["large"] > 0 && results["last"] > 0
	})
	r.stop(w)
	r.deploy(code{Functions: []function{{Name: "main"}, {Name: "report"}}})
	r.skipPoints()
	r.until("the deletion of the triggers", func() bool {
		_, schedule := r.client.Schedules().Get(r.ctx, &apiv1.GetScheduleRequest{Name: report + ".tick"})
		_, handler := r.client.Events().GetHandler(r.ctx, &apiv1.GetHandlerRequest{Name: report + ".order"})
		return errors.Is(schedule, pawl.ErrNotFound) && errors.Is(handler, pawl.ErrNotFound)
	})
	want := fmt.Sprintf("map[large:1 last:1 tick:%d]", r.countResults(report)["tick"])
	publish("late")
	r.start(`["sleep",1100]`).awaitEnd() // Another run of the schedule would be due by now.
	if got := fmt.Sprint(r.countResults(report)); got != want {
		r.Errorf("got the runs %s, want %s", got, want)
	}
}

// countResults waits for all executions of a function, and counts them by result.
func (r *run) countResults(function string) map[any]int {
	r.Helper()
	counts := map[any]int{}
	for e, err := range r.client.Search(r.ctx, pawl.Search{Query: fmt.Sprintf("workflowType = %q", function)}) {
		check(r, err)
		result, err := r.execution(e.Id).Wait(r.ctx)
		check(r, err)
		counts[result]++
	}
	return counts
}

// The newest checkpoint before a failure reaches all later attempts, but no other call.
func caseCheckpointBeforeFailure(r *run) {
	r.useStable()
	r.repeats = true
	r.replyWith("a", func(s start) string {
		const read = `["list", ["last_checkpoint"], ["do",["checkpoint",3],["last_checkpoint"]]]`
		return firstRuns(s, 1, `["do", ["checkpoint",1], ["checkpoint",{"page":2}], ["error","busy"]]`, firstRuns(s, 2, `["error","busy"]`, read))
	})
	r.reply("b", `["last_checkpoint"]`)
	r.start(`["do", ["step","a",1], ["step","b",2]]`).expect(`
		step a {"arg":1} COMPLETED {"result":[{"page":2},3]}
		step b {"arg":2} COMPLETED {"result":null}
		COMPLETED {"result":null}`)
}

// The request context reaches a continuation, steps, children and compensations, but no other execution.
func caseRequestContext(r *run) {
	r.reply("a", `["context"]`)
	r.reply("undo", `["context"]`)
	const both = `["list",["context"],["step","a",1]]`
	r.start(both).expect(`step a {"arg":1} COMPLETED` + "\n" + `COMPLETED {"result":[{},{}]}`)
	x := r.startWithContext("tenant", "acme", `["continue", ["do", ["compensate","undo",0], ["step","a",["context"]], ["child","main",`+both+`], ["terminal","Stop","stop",null]]]`)
	x.expect(registered(0) + `
		step a {"arg":{"tenant":"acme"}} COMPLETED {"tenant":"acme"}
		child main COMPLETED {"result":[{"tenant":"acme"},{"tenant":"acme"}]}
		compensation undo {"arg":0} COMPLETED {"tenant":"acme"}
		FAILED *`)
}

func (r *run) startWithContext(key, value, script string) *execution {
	r.Helper()
	return r.observe(r.send(pawl.WithRequestContext(r.ctx, map[string]string{key: value}), "main", script))
}

// The first middleware is the outermost. Its error counts as the step's, and it does not wrap the function.
func caseMiddlewareAndResource(r *run) {
	for deny, first := range map[string]string{"inner": "inner", "inner outer": "outer"} {
		r.startWithContext("deny", deny, `["try",["step","a",1]]`).expect(`
			step a {"arg":1} FAILED {"error":{"message":"` + first + `","type":"Denied"}}
			COMPLETED {"caught":"StepFailed",*}`)
	}
	r.reply("b", `["resource"]`)
	r.start(`["step","b",2]`).expect(`step b {"arg":2} COMPLETED {"result":"warehouse"}` + "\n" + `COMPLETED {"result":"warehouse"}`)
	r.expectCalls("b 2")
}

// A failed step and a stall report the type and the cause of their error, and the stall calls the hook.
func caseErrorDetails(r *run) {
	r.useStable()
	r.repeats = true
	const caused = `["caused","not paid","no funds"]`
	r.replyWith("a", func(s start) string { return firstRuns(s, 1, caused, `["terminal","Closed","no account",null]`) })
	x := r.startFunction("fragile", `["variant",`+caused+`,["step","a",1]]`)
	x.awaitStall()
	r.until("the stall hook", func() bool { return r.printed("stall hook: "+x.ID+" "+r.prefix+"fragile 1") > 0 })
	x.fix()
	x.awaitEnd()
	x.expectReason("a failed: Closed: no account")
	_, tasks := x.read()
	for _, ref := range []string{"$function", r.prefix + "a"} {
		t := tasks[slices.IndexFunc(tasks, func(t *apiv1.Task) bool { return t.Ref == ref && t.Status == apiv1.Task_FAILED })]
		var output struct {
			Error struct {
				Type, Message string
				Cause         struct{ Type, Message string }
			}
		}
		check(r, json.Unmarshal([]byte(t.Output), &output))
		if fmt.Sprint(output.Error) != "{PaymentFailed not paid {CardDeclined no funds}}" || !strings.Contains(t.Reason, "PaymentFailed: not paid") {
			r.Errorf("%s has the reason %q and the output %s, want PaymentFailed with its cause", ref, t.Reason, t.Output)
		}
	}
}

// The log lines of a step reach its task in order.
func caseTaskLog(r *run) {
	r.useStable()
	r.hold("b") // This plain call keeps the step running, because a worker waits only briefly for its last lines.
	r.reply("a", `["do", ["task_log","first line"], ["task_log","second line"], ["step","b",1]]`)
	x := r.start(`["step","a",1]`)
	r.awaitStart("b")
	r.until("both log lines", func() bool {
		logs, err := r.client.Tasks().Logs(r.ctx, &apiv1.TaskLogsRequest{TaskId: x.task("a").Id})
		check(r, err)
		return matches("*first line*second line*", fmt.Sprint(logs.Lines))
	})
	r.release("b")
	x.expect(echoes("a", 1, 2) + `COMPLETED {"result":1}`)
}
