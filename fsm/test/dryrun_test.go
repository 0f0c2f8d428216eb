package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// A dry run that wrote to data shared with State would make the two state machines diverge, or fail Verify.
func TestDryRunsForetellVerbsAndChangeNothing(t *testing.T) {
	for i := range seed.Runs(t, 10) {
		c := newChaos(t, seed.Of(t)+i, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
		c.setUp()
		for range 100 {
			c.step()
			id, v := c.exec(), view.Snapshot(c.a)
			c.inspect(id)
			b := &command.Bulk{Verb: command.BulkVerb(1 + c.r.IntN(int(command.BulkEnd)-1)), IDs: []types.ExecID{id, c.exec(), id}, Ref: c.stepOf(id), Input: []byte(`{"v":1}`)}
			dry, _ := view.DryRun(v, nil, b)
			if err := v.Verify(); err != nil {
				t.Fatal(err)
			}
			if c.r.IntN(3) > 0 {
				continue
			}
			e := &command.Entry{Commands: []*command.Command{{Body: b}}}
			out := c.apply(e)
			c.note(e, out)
			for n, item := range out.Results[0].Items {
				got, want := dry.Items[n].Rejection, item.Rejection
				if want == nil && got != nil || want != nil && want.Code != command.Busy && (got == nil || got.Message != want.Message) {
					t.Fatalf("run %d, verb %d: got %v, want %v", i, b.Verb, got, want)
				}
			}
		}
	}
}

func TestDryRunReadsWhatHasLeftAndWaitsForSweeps(t *testing.T) {
	w, past := leavers(t)
	w.define(twoSteps)
	id := w.start("two", `{}`)
	w.must(&command.TerminateExecution{Exec: id})
	w.tick(100 * command.MinStay)
	res, err := view.DryRun(view.Snapshot(w.a), past, &command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{id, id}})
	if err != nil || past.kept[id] == nil {
		t.Fatalf("it has not left, or cannot be read: %v", err)
	}
	if a, b := res.Items[0].Rejection, res.Items[1].Rejection; a != nil || b == nil || b.Code != command.Conflict {
		t.Errorf("got %v and %v, want it retried, and then running", a, b)
	}
}
