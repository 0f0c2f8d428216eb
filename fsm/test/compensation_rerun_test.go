package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// scriptedSaga plays a protocol 2 worker that makes one call at a time.
type scriptedSaga struct {
	*functionRun
	saga sagaRun
}

func newScriptedSaga(t *testing.T) scriptedSaga {
	f := newFunctionRun(t)
	return scriptedSaga{f, sagaRun{f.twin, f.id}}
}

func (f scriptedSaga) report(c command.AdvanceFunction) *command.Advanced {
	f.t.Helper()
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	c.Protocol, c.Known = 2, page.Entries
	return f.advance(c)
}

// play makes calls. "+x" registers the compensation undo with the id x, and the step "x!" declares it.
func (f scriptedSaga) play(script string) {
	f.t.Helper()
	for word := range strings.FieldsSeq(script) {
		name := strings.Trim(word, "+!")
		c := localStep(name)
		c.Input = fmt.Appendf(nil, `{"id":%q}`, name)
		switch {
		case word == "sleep":
			f.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallSleep, Ref: name, Name: name, Millis: 1}}})
			f.tick(10)
		case word[0] == '+':
			f.report(command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallCompensation, Ref: word, Name: "undo", Input: c.Input, Digest: uint64(name[0])}}})
		default:
			if word != name {
				c.CompensatedBy = "undo"
			}
			f.finish(f.report(command.AdvanceFunction{Calls: []command.Call{c}}).Receipts[0], `{}`)
		}
	}
}

func (f scriptedSaga) rerunFrom(ref string) *command.RerunExecution {
	id, _ := view.Snapshot(f.a).NewestTask(f.id, ref)
	return &command.RerunExecution{Exec: f.id, Task: id}
}

func TestRerunOfAFunctionMustRepeatAllUndoneWork(t *testing.T) {
	for _, c := range []struct{ script, from, replay string }{
		{"pay +pay ship", "ship", ""},
		{"pay mail +pay ship", "mail", ""},
		{"+pay pay ship", "pay", ""},
		{"quote pay! ship", "ship", ""},
		{"pay +pay ship", "pay", "pay +pay"},
		{"quote pay! ship", "pay", "pay!"},
	} {
		t.Run(c.script+" from "+c.from, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.play(c.script)
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			first := f.mustPoll("undo")
			f.complete(first, `{}`)
			if c.replay == "" {
				dry, _ := view.DryRun(view.Snapshot(f.a), nil, f.rerunFrom(c.from))
				wantRejected(t, dry, command.Conflict, `the compensation "undo"`)
				wantRejected(t, f.do(f.rerunFrom(c.from)), command.Conflict, `the compensation "undo"`)
				return
			}
			f.must(f.rerunFrom(c.from))
			f.saga.wantTraced("undo ended as COMPLETED with the idempotency key " + first.Key.String())
			f.resume()
			f.play(c.replay)
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			second := f.mustPoll("undo")
			if f.complete(second, `{}`); second.Key.String() == first.Key.String() {
				t.Error("the refund of the second payment has the key of the first refund")
			}
			f.wantEnd(types.Failed, "")
		})
	}
}

func TestRerunLeavesOneCompensationForEachEffect(t *testing.T) {
	for _, c := range []struct {
		kept, repeated, undone string
		listed                 int
	}{
		{"", "pay +pay", "pay pay", 0},
		{"book +book", "pay +pay", "pay pay book", 0},
		{"pay", "sleep +pay ship", "pay", 0},
		{"pay", "mail +pay", "pay", 1}, // the server cannot know which step the registration undoes
	} {
		t.Run(c.kept+"/"+c.repeated, func(t *testing.T) {
			f := newScriptedSaga(t)
			f.play(c.kept + " " + c.repeated)
			f.report(command.AdvanceFunction{Then: command.ThenReturn})
			f.must(f.rerunFrom(strings.Fields(c.repeated)[0]))
			f.resume()
			f.play(c.repeated)
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			f.wantUndone(strings.Fields(c.undone)...)
			f.saga.wantNotUndone(c.listed)
		})
	}
}

func TestFailedCompensationOfAFunctionIsListedAndRepeated(t *testing.T) {
	f := newScriptedSaga(t)
	f.play("pay!")
	f.must(&command.CancelExecution{Exec: f.id})
	f.report(command.AdvanceFunction{Then: command.ThenCanceled})
	failed := f.failUndo()
	f.saga.wantNotUndone(1)
	f.must(&command.CompensateExecution{Exec: f.id})
	f.repeatUndo(failed)
	f.wantEnd(types.Terminated, "canceled")
	f.saga.wantNotUndone(0)
}

func TestCompensationOfAProtocol1WorkerFollowsTheSameRules(t *testing.T) {
	f := newScriptedSaga(t)
	f.must(&command.PutPolicy{Source: []byte(failFastPolicy)})
	f.finish(f.call(localStep("pay"))[0], `{}`)
	f.failStep(f.call(localStep("ship"))[0], true)
	f.must(&command.HoldKey{Policy: "p"})
	f.call(command.Call{Kind: def.CallStep, Ref: "undo", Name: "undo", Local: true, Compensation: true, Input: []byte(`{"id":1}`)})
	f.suspend()
	f.must(&command.DeletePolicy{Name: "p"})
	for range 10 {
		f.failLease(f.mustPoll("undo"), false)
		f.tick(600_000)
	}
	failed := f.failUndo()
	f.resume()
	f.advance(command.AdvanceFunction{Known: 3, Then: command.ThenFail, Cause: "ship"})
	f.saga.wantNotUndone(1)
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "pawl execution compensate")
	wantRejected(t, f.do(f.rerunFrom("ship")), command.Conflict, `may have undone "pay"`)
	f.must(f.rerunFrom("undo"))
	f.repeatUndo(failed)
	f.saga.wantNotUndone(0)
	f.must(f.rerunFrom("pay"))
	f.wantCalls()
}

func TestContinueHoldsTheNewestCompensations(t *testing.T) {
	f := newScriptedSaga(t)
	for round := range flow.MaxHeldCompensations + 2 {
		f.play(fmt.Sprint("+", round))
		f.report(command.AdvanceFunction{Then: command.ThenContinue})
		f.resume()
	}
	f.saga.wantNotUndone(0)
	f.play("+current")
	f.report(command.AdvanceFunction{Then: command.ThenFail})
	f.wantUndone("current")
	f.saga.wantNotUndone(flow.MaxHeldCompensations)
	f.must(&command.CompensateExecution{Exec: f.id})
	var held []string
	for round := flow.MaxHeldCompensations + 1; round >= 2; round-- {
		held = append(held, fmt.Sprint(round))
	}
	f.wantUndone(held...)
	f.saga.wantNotUndone(0)
}
