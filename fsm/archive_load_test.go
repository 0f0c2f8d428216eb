package fsm

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// archiveWithCheckpoints terminates and archives an execution whose tasks each have a checkpoint of the maximum size.
// It uses one State, because the snapshots of a twin would be slow at this size.
func archiveWithCheckpoints(t *testing.T, version Version, tasks int) (s *State, k *Kept, apply func(*Entry) *Applied) {
	t.Helper()
	s = New(1)
	s.version = version
	apply = func(e *Entry) *Applied {
		e.Time, e.Work = s.now+MinStay, MaxWork
		out := s.Apply(s.index+1, e)
		for _, r := range out.Results {
			if r.Rejection != nil {
				t.Fatal(r.Rejection)
			}
		}
		return out
	}
	do := func(b Body) Result { return apply(&Entry{Commands: []*Command{{Body: b}}}).Results[0] }
	do(&SetStay{For: MinStay})
	id := do(&StartExecution{Definition: []byte(wide(tasks, wideTask))}).Exec
	value := []byte(`{"v":"` + strings.Repeat("x", MaxCheckpoint-len(`{"v":""}`)) + `"}`)
	for n := range uint64(tasks) {
		offers := []Offer{{Slot: Slot{Node: testNode, Boot: 1, N: n + 1}, Queue: "a", Worker: "w"}}
		l := s.Apply(s.index+1, &Entry{Time: s.now, Work: MaxWork, Offers: offers}).Grants[0]
		s.Apply(s.index+1, &Entry{Time: s.now, Commands: []*Command{{Body: &CheckpointTask{Task: l.Task, Lease: l.Lease, Number: 1, Value: value}}}})
	}
	do(&TerminateExecution{Exec: id})
	for range 20 {
		for _, l := range apply(&Entry{}).Left {
			k = new(Keeper).Keep(l)
		}
	}
	if k == nil {
		t.Fatal("the execution was not archived")
	}
	return s, k, apply
}

func TestCheckpointsCountInTheSizeOfAnArchivedExecution(t *testing.T) {
	for version, want := range map[Version]bool{progressIsSized - 1: false, progressIsSized: true} {
		if _, k, _ := archiveWithCheckpoints(t, version, maxUnchunked/MaxCheckpoint); (k.Chunks > 0) != want {
			t.Errorf("version %d: got %d chunks, want chunks: %t", version, k.Chunks, want)
		}
	}
}

func TestExecutionWithManyCheckpointsCanBeLoaded(t *testing.T) {
	seed.SkipIfShort(t)
	const tasks = maxPieces * pieceBytes / MaxCheckpoint
	s, k, apply := archiveWithCheckpoints(t, progressIsSized-1, tasks)
	if parts, err := s.View().Recall(k); err != nil || Validate(parts[0]) == nil {
		t.Fatalf("got %v before the upgrade, want a first part that is too large", err)
	}
	apply(&Entry{Commands: []*Command{{Body: &RaiseVersion{To: progressIsSized}}}})
	parts, err := s.View().Recall(k)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range parts {
		if err := Validate(c); err != nil {
			t.Fatal(err)
		}
	}
	apply(&Entry{Commands: parts})
	got := 0
	for _, x := range s.tasks.All() {
		got += x.progress().checkpoint.size()
	}
	if _, ok := s.find(k.Exec); !ok || got != tasks*MaxCheckpoint {
		t.Errorf("got %d bytes of checkpoints and visible: %t, want %d and true", got, ok, tasks*MaxCheckpoint)
	}
}
