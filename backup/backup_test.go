package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// The backup is taken after an execution has finished and before its tasks have. Their leases can no
// longer be returned.
func TestRestoreWhileAnExecutionIsBeingTerminated(t *testing.T) {
	s := fsm.NewMachine(0)
	apply := func(e *fsm.Entry) *fsm.Applied {
		t.Helper()
		e.Time = fsm.Millis(1000 + s.Index())
		decoded, err := fsm.Decode(e.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		return s.Apply(s.Index()+1, decoded)
	}
	const width = fsm.MaxSteps + 500 // more tasks than one command can end
	var branches, refs []string
	for i := range width {
		branches = append(branches, fmt.Sprintf(`[{"name":"step","taskReferenceName":"s%d","type":"SIMPLE"}]`, i))
		refs = append(refs, fmt.Sprintf(`"s%d"`, i))
	}
	flow := `{"name":"wide","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[` +
		strings.Join(branches, ",") + `]},{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":[` + strings.Join(refs, ",") + `]}]}`
	apply(&fsm.Entry{Work: fsm.MaxWork, Commands: []*fsm.Command{{Body: &fsm.PutDefinition{Source: []byte(flow)}}}})
	exec := apply(&fsm.Entry{Work: fsm.MaxWork, Commands: []*fsm.Command{{Body: &fsm.StartExecution{Name: "wide"}}}}).Results[0].Exec
	for n := 0; n < width; n += fsm.MaxOffers {
		e := &fsm.Entry{Work: fsm.MaxWork}
		for i := range fsm.MaxOffers {
			e.Offers = append(e.Offers, fsm.Offer{Slot: fsm.Slot{Node: fsm.NodeID{1}, Boot: 1, N: uint64(n + i + 1)}, Queue: "step", Worker: "w"})
		}
		apply(e)
	}
	apply(&fsm.Entry{Work: 1, Commands: []*fsm.Command{{Body: &fsm.TerminateExecution{Exec: exec}}}})
	over := 0
	for l := range s.View().HeldElsewhere(fsm.NodeID{}, 0) {
		if !s.View().Runs(l.Task, l.Lease) {
			over++
		}
	}
	if over == 0 {
		t.Fatal("no lease is left of the execution, so that nothing is tried")
	}
	b, err := newBackup(Info{Index: s.Index()}, s, new(cluster.TemporarySpill))
	if err != nil {
		t.Fatal(err)
	}
	restoreDir(t, b)
}

func TestPausedRestorePausesTheQueuesOfAnyStateVersion(t *testing.T) {
	for _, s := range []fsm.Machine{fsm.Blank(0), fsm.NewMachine(0)} {
		start := &fsm.StartExecution{Definition: []byte(`{"name":"w","schemaVersion":2,"tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)}
		e, err := fsm.Decode((&fsm.Entry{Time: 1000, Work: fsm.MaxWork, Commands: []*fsm.Command{{Body: start}}}).AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		s.Apply(1, e)
		b, err := newBackup(Info{Index: s.Index()}, s, new(cluster.TemporarySpill))
		if err != nil {
			t.Fatal(err)
		}
		b.Paused = true
		restoreDir(t, b)
		if q, ok := s.View().Queue("pay"); !ok || !q.Paused || q.Ready != 1 {
			t.Errorf("version %d: got the queue %+v, want it paused with one task", s.Version(), q)
		}
	}
}
