package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func (f scriptedSaga) resultFor(ref string) *command.RerunExecution {
	c := f.rerunFrom(ref)
	c.TaskInput, c.AsResult = []byte(`{"given":1}`), true
	return c
}

func TestSuppliedResultCompletesACallWithoutRunningIt(t *testing.T) {
	for name, c := range map[string]struct {
		end   func(scriptedSaga, command.CallReceipt)
		entry string
	}{
		"completed": {func(f scriptedSaga, r command.CallReceipt) {
			f.finish(r, `{"old":1}`)
			f.play("ship")
			f.report(command.AdvanceFunction{Then: command.ThenReturn})
		}, "4"},
		"failed": {func(f scriptedSaga, r command.CallReceipt) {
			f.failStep(r, true)
			f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "score"})
		}, "3"},
		"terminated": {func(f scriptedSaga, _ command.CallReceipt) { f.must(&command.TerminateExecution{Exec: f.id}) }, "2"},
		"canceled": {func(f scriptedSaga, r command.CallReceipt) {
			f.failStep(r, false)
			f.must(&command.CancelExecution{Exec: f.id})
			f.report(command.AdvanceFunction{Then: command.ThenCanceled})
		}, "4"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.play("quote")
			c.end(f, f.report(command.AdvanceFunction{Calls: []command.Call{localStep("score")}}).Receipts[0])
			f.archiveAndLoad()
			f.must(f.resultFor("score"))
			f.wantCalls("quote completed 1", "score completed "+c.entry+` {"given":1}`)
			f.wantEmptyQueue("score")
			f.must(&command.TerminateExecution{Exec: f.id})
			f.must(&command.RetryExecution{Exec: f.id})
			f.wantEmptyQueue("score")
			f.resume()
			f.report(command.AdvanceFunction{Then: command.ThenReturn})
			f.must(f.rerunFrom("score"))
			f.wantCalls("quote completed 1")
		})
	}
}

func TestSuppliedResultCannotClaimUndoneWork(t *testing.T) {
	for script, refused := range map[string]bool{"pay! ship": true, "pay +pay ship": true, "+pay pay": true, "book! pay": true, "pay ship!": false} {
		t.Run(script, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.play(script)
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			f.complete(f.mustPoll("undo"), `{}`)
			if refused {
				wantRejected(t, f.do(f.resultFor("pay")), command.Conflict, `the compensation "undo"`)
				return
			}
			f.must(f.resultFor("pay"))
			f.wantCalls(`pay completed 3 {"given":1}`)
		})
	}
}

func TestCallWithASuppliedResultIsUndoneOnce(t *testing.T) {
	for _, c := range []struct{ kept, repeated, undone string }{
		{"pay!", "", "pay"}, {"pay", "+pay", "pay"}, {"+pay pay", "", "pay"}, {"pay!", "ship!", "ship ship pay"},
	} {
		t.Run(c.kept+" "+c.repeated, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.play(c.kept + " " + c.repeated)
			f.report(command.AdvanceFunction{Then: command.ThenReturn})
			f.must(f.resultFor("pay"))
			f.resume()
			f.play(c.repeated)
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			f.wantUndone(strings.Fields(c.undone)...)
			f.saga.wantNotUndone(0)
		})
	}
}

func TestSuppliedResultRecordsTheCompensationOfAnUndispatchedStep(t *testing.T) {
	f := newScriptedSaga(t)
	f.report(command.AdvanceFunction{Calls: []command.Call{throughQueue(declaresUndo("pay"))}})
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(f.resultFor("pay"))
	f.resume()
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("pay")
}

func TestResultIsRefusedForCallsThatCannotUseIt(t *testing.T) {
	f := newScriptedSaga(t)
	f.play("sleep")
	f.report(command.AdvanceFunction{Calls: []command.Call{localStep("lost"), callNamed(def.CallChild, "f"), signalWait("go")}, Drops: []string{"lost"}})
	f.must(&command.TerminateExecution{Exec: f.id})
	for ref, want := range map[string]string{def.FunctionRef: "of a function", "sleep": "only steps", "f": "only steps", "lost": "stopped waiting"} {
		wantRejected(t, f.do(f.resultFor(ref)), command.Malformed, want)
	}
	f.must(f.resultFor("go"))
	if task, _ := view.Snapshot(f.a).Task(f.rerunFrom("go").Task); string(task.Output) != `{"given":1}` {
		t.Errorf("the wait has the output %s, want the result", task.Output)
	}
}

func TestSuppliedResultMustMatchTheOutputSchema(t *testing.T) {
	f := newScriptedSaga(t)
	f.play("score")
	f.report(command.AdvanceFunction{Then: command.ThenReturn})
	f.taskType(`{"name":"score","enforceSchema":true,"outputSchema":{"name":"risk","version":1,"type":"JSON","data":{"required":["risk"]}}}`)
	c := f.resultFor("score")
	wantRejected(t, f.do(c), command.Unproven, "the result")
	check, _ := view.Snapshot(f.a).SchemaCheckOf(c)
	wantRejected(t, f.send(&command.Command{Body: c, Proof: check.Proof([]command.Problem{{Path: "risk", Message: "is required"}})}), command.Malformed, "risk is required")
	f.send(&command.Command{Body: c, Proof: check.Proof(nil)})
	f.wantCalls(`score completed 2 {"given":1}`)
}

func TestResultMustNotContainAMaskedPlaceholder(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"f","maskedFields":["pin"],"tasks":[{"name":"f.v1","taskReferenceName":"$function","type":"$function"}]}`)
	f := scriptedSaga{functionRun: w.startFunction("f")}
	f.play("score")
	f.report(command.AdvanceFunction{Then: command.ThenReturn})
	c := f.resultFor("score")
	c.TaskInput = []byte(`{"pin":"***"}`)
	wantRejected(t, f.do(c), command.Malformed, `result: the masked field "pin" has the placeholder`)
}

func TestTerminationOfAQueuedRerunKeepsItsResultOrInput(t *testing.T) {
	for name, failed := range map[string]bool{"completed": false, "failed": true} {
		for _, asResult := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ", asResult), func(t *testing.T) {
				w := newTwin(t)
				w.define(functionWith("f", 1, oneAtATime))
				f := scriptedSaga{functionRun: w.startFunction("f")}
				if r := f.report(command.AdvanceFunction{Calls: []command.Call{localStep("score")}}).Receipts[0]; failed {
					f.failStep(r, true)
					f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "score"})
				} else {
					f.finish(r, `{"old":1}`)
					f.report(command.AdvanceFunction{Then: command.ThenReturn})
				}
				holder, rerun := w.start("f", `{}`), f.resultFor("score")
				rerun.AsResult = asResult
				for _, c := range []command.Body{rerun, &command.TerminateExecution{Exec: f.id}, &command.TerminateExecution{Exec: holder}, &command.RetryExecution{Exec: f.id}} {
					w.must(c)
					w.settle()
				}
				if !asResult {
					if l := f.mustPoll("score"); string(l.Input) != `{"given":1}` {
						t.Errorf("got the input %s, want that of the rerun", l.Input)
					}
					return
				}
				f.wantEmptyQueue("score")
				if page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id}); string(page.Calls[0].Output) != `{"given":1}` {
					t.Errorf("got the result %s, want that of the rerun", page.Calls[0].Output)
				}
			})
		}
	}
}
