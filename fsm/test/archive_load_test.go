package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// archiveWithCheckpoints terminates and archives an execution whose tasks each have a checkpoint of the maximum size.
// It uses one State, because the snapshots of a twin would be slow at this size.
func archiveWithCheckpoints(t *testing.T, version command.Version, tasks int) (s *state.State, k *types.Kept, applyEntry func(*command.Entry) *state.Applied) {
	t.Helper()
	s = apply.NewState(1)
	s.Version = version
	applyEntry = func(e *command.Entry) *state.Applied {
		e.Time, e.Work = s.Now+command.MinStay, command.MaxWork
		out := apply.Entry(s, s.Index+1, e)
		for _, r := range out.Results {
			if r.Rejection != nil {
				t.Fatal(r.Rejection)
			}
		}
		return out
	}
	do := func(b command.Body) command.Result {
		return applyEntry(&command.Entry{Commands: []*command.Command{{Body: b}}}).Results[0]
	}
	do(&command.SetStay{For: command.MinStay})
	id := do(&command.StartExecution{Definition: []byte(wide(tasks, wideTask))}).Exec
	value := []byte(`{"v":"` + strings.Repeat("x", command.MaxCheckpoint-len(`{"v":""}`)) + `"}`)
	for n := range uint64(tasks) {
		offers := []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: n + 1}, Queue: "a", Worker: "w"}}
		l := apply.Entry(s, s.Index+1, &command.Entry{Time: s.Now, Work: command.MaxWork, Offers: offers}).Grants[0]
		apply.Entry(s, s.Index+1, &command.Entry{Time: s.Now, Commands: []*command.Command{{Body: &command.CheckpointTask{Task: l.Task, Lease: l.Lease, Number: 1, Value: value}}}})
	}
	do(&command.TerminateExecution{Exec: id})
	for range 20 {
		for _, l := range applyEntry(&command.Entry{}).Left {
			k = new(view.Keeper).Keep(l)
		}
	}
	if k == nil {
		t.Fatal("the execution was not archived")
	}
	return s, k, applyEntry
}

func TestCheckpointsCountInTheSizeOfAnArchivedExecution(t *testing.T) {
	for version, want := range map[command.Version]bool{state.ProgressIsSized - 1: false, state.ProgressIsSized: true} {
		if _, k, _ := archiveWithCheckpoints(t, version, archive.MaxUnchunked/command.MaxCheckpoint); (k.Chunks > 0) != want {
			t.Errorf("version %d: got %d chunks, want chunks: %t", version, k.Chunks, want)
		}
	}
}

func TestExecutionWithManyCheckpointsCanBeLoaded(t *testing.T) {
	seed.SkipIfShort(t)
	const tasks = command.MaxPieces * command.PieceBytes / command.MaxCheckpoint
	s, k, apply := archiveWithCheckpoints(t, state.ProgressIsSized-1, tasks)
	if parts, err := view.Snapshot(s).Recall(k); err != nil || command.Validate(parts[0]) == nil {
		t.Fatalf("got %v before the upgrade, want a first part that is too large", err)
	}
	apply(&command.Entry{Commands: []*command.Command{{Body: &command.RaiseVersion{To: state.ProgressIsSized}}}})
	parts, err := view.Snapshot(s).Recall(k)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range parts {
		if err := command.Validate(c); err != nil {
			t.Fatal(err)
		}
	}
	apply(&command.Entry{Commands: parts})
	got := 0
	for _, x := range s.Tasks.All() {
		got += x.Progress().Checkpoint.Size()
	}
	if _, ok := s.Find(k.Exec); !ok || got != tasks*command.MaxCheckpoint {
		t.Errorf("got %d bytes of checkpoints and visible: %t, want %d and true", got, ok, tasks*command.MaxCheckpoint)
	}
}
