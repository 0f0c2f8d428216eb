package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
)

func TestCompletedChildIsUnconfirmedIfItsParentStalls(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(callNamed(def.CallChild, "f"))
	f.leaseChild().then(command.ThenReturn, undoOf("child"))
	f.failLease(f.lease, false)
	f.force()
	f.resume()
	f.failLease(f.lease, false)
	f.wantUnconfirmed("f")
}

func TestDroppedChildIsUnconfirmedOnlyIfItCompletes(t *testing.T) {
	for end, want := range map[command.Then][]string{command.ThenReturn: {"f"}, command.ThenFail: nil} {
		f := newProtocol2Run(t)
		f.record(callNamed(def.CallChild, "f"))
		child := f.leaseChild()
		f.report(command.AdvanceFunction{Drops: []string{"f"}})
		child.then(end)
		f.then(command.ThenFail)
		f.wantUnconfirmed(want...)
	}
}

func TestSkippedResultIsUnconfirmedUnlessAnotherRunUsesIt(t *testing.T) {
	unused := command.AdvanceFunction{Notes: []command.CallNote{{Ref: "pay", Kind: command.NoteUnused}}}
	for _, c := range []struct {
		reports []command.AdvanceFunction
		want    []string
	}{
		{[]command.AdvanceFunction{unused, unused, {Partial: true}}, []string{"pay"}},
		{[]command.AdvanceFunction{{}, unused}, nil},
		{[]command.AdvanceFunction{unused, {}}, nil},
	} {
		f := newProtocol2Run(t)
		f.finish(f.record(localStep("pay"))[0], `{}`)
		for _, report := range c.reports {
			f.report(report)
		}
		f.force()
		f.wantUnconfirmed(c.want...)
	}
}

func TestStepIsUnconfirmedIfABreakerFailsItsRetry(t *testing.T) {
	f := newProtocol2Run(t)
	f.must(&command.PutPolicy{Source: []byte(`{"policy":"p","taskTypes":["pay","ship"],"circuitBreaker":{"failures":1,"of":1,"whileOpen":"FAIL"}}`)})
	f.record(throughQueue(localStep("pay")))
	f.failLease(f.mustPoll("pay"), false)
	f.record(throughQueue(localStep("ship")))
	f.tick(2000)
	f.wantCalls("pay failed 2", "ship failed 1")
	f.then(command.ThenFail)
	f.wantUnconfirmed("pay")
}
