package fsm

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func TestCompletedChildIsUnconfirmedIfItsParentStalls(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(callNamed(def.CallChild, "f"))
	f.leaseChild().then(ThenReturn, undoOf("child"))
	f.failLease(f.lease, false)
	f.force()
	f.resume()
	f.failLease(f.lease, false)
	f.wantUnconfirmed("f")
}

func TestDroppedChildIsUnconfirmedOnlyIfItCompletes(t *testing.T) {
	for end, want := range map[Then][]string{ThenReturn: {"f"}, ThenFail: nil} {
		f := newProtocol2Run(t)
		f.record(callNamed(def.CallChild, "f"))
		child := f.leaseChild()
		f.report(AdvanceFunction{Drops: []string{"f"}})
		child.then(end)
		f.then(ThenFail)
		f.wantUnconfirmed(want...)
	}
}

func TestSkippedResultIsUnconfirmedUnlessAnotherRunUsesIt(t *testing.T) {
	unused := AdvanceFunction{Notes: []CallNote{{Ref: "pay", Kind: NoteUnused}}}
	for _, c := range []struct {
		reports []AdvanceFunction
		want    []string
	}{
		{[]AdvanceFunction{unused, unused, {Partial: true}}, []string{"pay"}},
		{[]AdvanceFunction{{}, unused}, nil},
		{[]AdvanceFunction{unused, {}}, nil},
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
	f.must(&PutPolicy{Source: []byte(`{"policy":"p","taskTypes":["pay","ship"],"circuitBreaker":{"failures":1,"of":1,"whileOpen":"FAIL"}}`)})
	f.record(throughQueue(localStep("pay")))
	f.failLease(f.mustPoll("pay"), false)
	f.record(throughQueue(localStep("ship")))
	f.tick(2000)
	f.wantCalls("pay failed 2", "ship failed 1")
	f.then(ThenFail)
	f.wantUnconfirmed("pay")
}
