//go:build unix

package conformance_test

import (
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Retries and compensations stay in their program, although nine workers of another program serve the same names.
func caseOwnSteps(r *run) {
	r.isolate()
	r.skipPoints()
	r.spareWorkers()
	r.repeats = true
	steps := append(driven("undo", "a"), step{Name: "pay", Kind: "driven", Compensation: "undo"})
	own := r.deploy(code{Functions: []function{{Name: "main"}}, Steps: steps})
	for i := range 9 { // The Go program starts fastest.
		r.startWorker(code{Functions: []function{{Name: "other"}}, Steps: steps, reference: i > 0})
	}
	r.until("all workers to connect", func() bool {
		list, _ := r.client.Workers().List(r.ctx, &apiv1.ListWorkersRequest{})
		return len(slices.DeleteFunc(list.GetWorkers(), func(w *apiv1.Worker) bool { return !slices.Contains(w.Queues, r.prefix+"pay") })) >= 10
	})
	for _, name := range []string{"a", "pay", "undo"} {
		r.replyWith(name, func(s start) string { return firstRuns(s, 3, `["error","busy"]`, "1") })
	}
	r.start(`["do",["step","a",0],["step","pay",1],["compensate","undo",2],` + declined + `]`).expectOutcome("FAILED*")
	r.expectCalls("a 0, pay 1, undo 2, undo 1")
	for _, s := range slices.Concat(r.started("a"), r.started("pay"), r.started("undo")) {
		if s.worker != own.id {
			r.Errorf("attempt %d of %s ran in the other program", s.Attempt, s.Ref)
		}
	}
}

// A deployment moves all steps to another program. New calls and a shared compensation run there. A pending own
// compensation waits with an explanation, until a worker without functions serves it.
func caseMovedSteps(r *run) {
	r.isolate()
	r.skipPoints()
	r.spareWorkers()
	r.repeats = true
	main, steps := []function{{Name: "main"}}, append(driven("a", "undo"), step{Name: "b", Kind: "driven", Shared: true})
	w := r.deploy(code{Functions: main, Steps: steps})
	x := r.start(`["do",["compensate","undo",1],["compensate","b",2],["wait","moved",0],["step","a",3],` + declined + `]`)
	x.await(1, "signal moved OPEN")
	r.stop(w)
	r.launch(code{Functions: main})
	r.launch(code{Functions: []function{{Name: "other"}}, Steps: steps, reference: true})
	x.signal("moved", "{}")
	r.until("the explanation", func() bool {
		why, _ := r.client.Executions().Explain(r.ctx, &apiv1.ExplainExecutionRequest{Id: x.ID})
		return slices.ContainsFunc(why.GetReasons(), func(w *apiv1.WaitReason) bool { return strings.Contains(w.Text, "If the step has moved") })
	})
	r.expectCalls("a 3, b 2")
	r.launch(code{Steps: driven("undo"), reference: true})
	x.expectOutcome("FAILED*")
	r.expectCalls("a 3, b 2, undo 1")
}

// A worker with a domain keeps the declarations of other workers, and logs the changes that it skips.
func caseDomainKeepsDeclarations(r *run) {
	r.isolate()
	r.skipPoints()
	r.spareWorkers()
	r.changesTriggers = true
	r.launch(code{reference: true, Steps: []step{{Name: "a", Kind: "driven", Retries: new(7)}},
		Functions: []function{{Name: "main", Triggers: []trigger{{Name: "order", Event: r.prefix + "orders"}}}}})
	hasTrigger := func() bool {
		_, err := r.client.Events().GetHandler(r.ctx, &apiv1.GetHandlerRequest{Name: r.prefix + "main.order"})
		return err == nil
	}
	r.until("the trigger", hasTrigger)
	r.point()
	w := r.launch(code{Functions: []function{{Name: "main", Version: 2}}, Steps: driven("a"), Domain: "laptop"})
	for _, text := range []string{"skipped a change to the options of step", "skipped a change to trigger", "has registered version 2"} {
		r.until("the warning: "+text, func() bool { return strings.Contains(w.log.text(), text) })
	}
	r.until("the trigger to remain", hasTrigger)
}
