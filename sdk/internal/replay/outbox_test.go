package replay

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestReportNamesAnEffectUntilTheCodeCallsIt(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() { e.step("b", 0) })
		e.record("b")
		e.want(e.start(func() { e.step("a", 0); e.step("b", 0); e.step("c", 0) }), "a")
		if notes := e.Take(nil).Notes; len(notes) != 1 || notes[0].Ref != "b" || notes[0].Kind != apiv1.CallNote_UNUSED {
			t.Errorf("got the notes %v, want UNUSED for b", notes)
		}
		e.want(e.complete("a"), "c")
		if notes := e.Take(nil).Notes; len(notes) > 0 {
			t.Errorf("got the notes %v, want none", notes)
		}
	})
}
