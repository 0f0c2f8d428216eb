package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

func TestEndsAreCountedUnderTheirOwnStatus(t *testing.T) {
	for kind, status := range map[fsm.EventKind]fsm.Status{
		fsm.ExecutionCompleted: fsm.Completed, fsm.ExecutionFailed: fsm.Failed, fsm.ExecutionTimedOut: fsm.TimedOut, fsm.ExecutionTerminated: fsm.Terminated,
	} {
		var c eventCounters
		c.count(1, &fsm.Applied{Events: []fsm.Event{{Kind: fsm.ExecutionStarted, Ref: "order"}, {Kind: kind, Ref: "order", Waited: 1500}}})
		text, err := meter.TextWithoutProcess(c.in(fsm.DefaultNamespace).definitions.Samples(time.Now(), 1, nil))
		if err != nil {
			t.Fatal(err)
		}
		r, err := meter.Read(strings.NewReader(text))
		if seconds, count := r.Mean(meter.DefinitionTimes, "order", status.String()); err != nil || seconds != 1.5 || count != 1 {
			t.Errorf("%v: got %d executions of %v s (%v), want 1 of 1.5 s", status, count, seconds, err)
		}
	}
}
