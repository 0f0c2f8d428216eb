package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/search"
)

func (f protocol2Run) recorded(ref string) state.RecordedCall {
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	return page.Calls[slices.IndexFunc(page.Calls, func(c state.RecordedCall) bool { return c.Ref == ref })]
}

// wantUncertain compares the list, and checks that the counts and the search agree with it.
func (f protocol2Run) wantUncertain(want ...string) {
	f.t.Helper()
	var got []string
	var counts [3]int
	for _, c := range f.execution(f.id).Uncertain.Newest {
		counts[c.Kind-1]++
		got = append(got, [...]string{"unknown ", "retry ", "input "}[c.Kind-1]+c.Ref)
	}
	where := fmt.Sprintf("workflowId = '%s' AND unknownOutcomes = %d AND assumedRetries = %d AND differentInputs = %d", f.id, counts[0], counts[1], counts[2])
	if page, err := view.Snapshot(f.a).Search(view.Query{Where: where}); !slices.Equal(got, want) || len(page.Items) != 1 {
		f.t.Fatalf("got %q and %d search results (%v), want %q", got, len(page.Items), err, want)
	}
}

func TestUnknownOutcomeSurvivesAContinuationCompletionAndArchiving(t *testing.T) {
	f := newCallerRun(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	lost := f.pays(payIn("pay"))
	f.failTask(lost)
	f.complete(f.pays(payIn("pay__2")), `{}`)
	f.failStep(f.record(localStep("declined"))[0], true)
	f.report(command.AdvanceFunction{Calls: []command.Call{payIn("queued")}, Drops: []string{"queued"}})
	if !f.recorded("pay").UnknownOutcome || f.recorded("declined").UnknownOutcome {
		t.Error("want an unknown outcome only without a terminal error")
	}
	f.then(command.ThenContinue)
	f.resume()
	f.returns(`{"result":1}`)
	f.wantUncertain("unknown pay")
	f.archiveAll()
	page, err := view.Snapshot(f.a).Search(view.Query{Where: "unknownOutcomes > 0", Past: f.past, Payloads: true})
	if len(page.Items) != 1 || !slices.Contains(f.past.kept[f.id].Terms, search.ValueTerm(search.UnknownOutcomes, "")) {
		t.Fatalf("got %d archived executions (%v), want one with its search term", len(page.Items), err)
	}
	if x := page.Items[0]; string(x.Output) != `{"result":1}` || x.Uncertain.Newest[0].Key != lost.Key.String() {
		t.Errorf("got the output %s and %+v", x.Output, x.Uncertain)
	}
}

func TestRunningStepIsUnknownHoweverItsExecutionEnds(t *testing.T) {
	for name, end := range map[string]func(protocol2Run, command.Leased){
		"return":    func(f protocol2Run, _ command.Leased) { f.then(command.ThenReturn) },
		"terminate": func(f protocol2Run, _ command.Leased) { f.must(&command.TerminateExecution{Exec: f.id}) },
		"cancel":    func(f protocol2Run, l command.Leased) { f.force(); f.failTask(l) },
		"fail":      func(f protocol2Run, l command.Leased) { f.then(command.ThenFail); f.failTask(l) },
		"continue": func(f protocol2Run, _ command.Leased) {
			f.report(command.AdvanceFunction{Drops: []string{"pay"}, Then: command.ThenContinue})
		},
		"terminate while paused": func(f protocol2Run, l command.Leased) {
			f.must(&command.PauseExecution{Exec: f.id})
			f.failTask(l)
			f.must(&command.TerminateExecution{Exec: f.id})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newProtocol2Run(t)
			end(f, f.pays(payIn("pay")))
			f.wantUncertain("unknown pay")
		})
	}
}

func TestOnlySuccessAfterARetryClearsTheUnknownOutcome(t *testing.T) {
	for _, succeeds := range []bool{true, false} {
		f := newProtocol2Run(t)
		f.taskType(`{"name":"pay","retryCount":0}`)
		f.failTask(f.pays(payIn("pay")))
		f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "pay"})
		f.archiveAndLoad()
		f.must(&command.RetryExecution{Exec: f.id})
		f.wantUncertain("unknown pay")
		if l := f.mustPoll("pay"); succeeds {
			f.complete(l, `{}`)
			f.wantUncertain()
		} else {
			f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
			f.wantUncertain("unknown pay")
		}
	}
}

func TestDroppedChildThatCompletesIsListedUntilItIsJoined(t *testing.T) {
	f := newCallerRun(t)
	f.record(keyedCall(def.CallChild, "cart", "k", ""))
	child := f.leased("cart")
	f.report(command.AdvanceFunction{Drops: []string{"cart"}})
	child.returns(`{}`)
	f.wantUncertain("unknown cart")
	f.record(keyedCall(def.CallChild, "cart__2", "k", ""))
	f.wantUncertain()
}

func TestListOfUncertainCallsIsBounded(t *testing.T) {
	f := newProtocol2Run(t)
	var calls []command.Call
	for i := range state.MaxListedCalls + 1 {
		calls = append(calls, localStep(fmt.Sprint("pay__", i)))
	}
	f.record(calls...)
	f.then(command.ThenReturn)
	f.tick(1)
	if u := f.execution(f.id).Uncertain; int(u.UnknownOutcomes) != len(calls) || len(u.Newest) != state.MaxListedCalls || u.Newest[0].Ref != "pay__1" {
		t.Errorf("got the count %d and %d calls", u.UnknownOutcomes, len(u.Newest))
	}
}

// A strict parent must not repeat such a child without a key, because a new child would pay again.
func TestFailedChildWithAnUnknownOutcomeIsUnknown(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		parent := newProtocol2Run(t)
		parent.taskType(`{"name":"ship","retryCount":0}`)
		child := parent.callPayingChild()
		child.failStep(child.record(localStep("ship"))[0], terminal)
		child.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
		if got := parent.recorded("f"); got.Outcome != state.CallFailed || got.UnknownOutcome == terminal {
			t.Errorf("terminal error %t: got %+v, want a failure with UnknownOutcome %t", terminal, got, !terminal)
		}
	}
}

func TestTerminalErrorDoesNotSettleAnEarlierAttempt(t *testing.T) {
	f := newCallerRun(t)
	f.taskType(`{"name":"pay","retryCount":1,"retryDelaySeconds":0}`)
	f.failTask(f.pays(payIn("pay")))
	second := f.mustPoll("pay")
	f.must(&command.FailTask{Task: second.Task, Lease: second.Lease, Terminal: true})
	f.wantUncertain("unknown pay")
}
