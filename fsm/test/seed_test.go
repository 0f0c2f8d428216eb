package fsm_test

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// seeded is a State that is driven entry by entry.
type seeded struct {
	*state.State
	t *testing.T
}

func newSeeded(t *testing.T) seeded {
	s := seeded{apply.NewState(0), t}
	s.must(&command.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)})
	return s
}

// must applies one entry and returns the execution of its last command.
func (s seeded) must(bodies ...command.Body) types.ExecID {
	s.t.Helper()
	e := &command.Entry{Time: s.Now + 1, Work: command.MaxWork}
	for _, b := range bodies {
		e.Commands = append(e.Commands, &command.Command{Body: b})
	}
	var id types.ExecID
	for _, r := range apply.Entry(s.State, s.Index+1, e).Results {
		if id = r.Exec; r.Rejection != nil {
			s.t.Fatal(r.Rejection)
		}
	}
	if err := verify.State(s.State, verify.Full); err != nil {
		s.t.Fatal(err)
	}
	return id
}

func TestSeedsMakeIDsDiffer(t *testing.T) {
	seen := map[types.ExecID]uint64{}
	for _, seed := range []uint64{0, 1, 2, 1 << state.SeedCounterBits, 1<<state.SeedCounterBits | 1, math.MaxUint64} {
		id := newSeeded(t).must(&command.BeginTerm{Node: testNode, Seed: seed}, &command.StartExecution{Name: "w"})
		if other, ok := seen[id]; ok {
			t.Errorf("seeds %d and %d both give %s", other, seed, id)
		}
		seen[id] = seed
	}
}

func TestSeededIDsSortByCreationOverAllIncarnations(t *testing.T) {
	for _, seed := range []uint64{1 << 63, math.MaxUint64} {
		s := newSeeded(t)
		last := s.must(&command.StartExecution{Name: "w"})
		created := map[types.ExecID]uint64{last: s.Index}
		for incarnation := range uint8(command.MaxIncarnation + 1) {
			if incarnation > 0 {
				s.must(&command.RaiseIncarnation{To: incarnation})
			}
			for range 2 { // the second term must not use up the counter
				id := s.must(&command.BeginTerm{Node: testNode, Seed: seed}, &command.StartExecution{Name: "w"})
				if parsed, err := types.ParseExecID(id.String()); err != nil || parsed != id || id.Compare(last) <= 0 || id.Namespace() != types.DefaultNamespace {
					t.Fatalf("got %s (%v), want a valid later id than %s with free shard bits", id, err, last)
				}
				last, created[id] = id, s.Index
			}
		}
		if room := state.MaxIDIndex - s.CurrentOffsets().Counter; room < state.MaxLeaseIndex {
			t.Errorf("got room for %d entries, want %d", room, state.MaxLeaseIndex)
		}
		for id, want := range created {
			if got := view.Snapshot(s.State).CreatedAt(id); got != want {
				t.Errorf("%s: got index %d, want %d", id, got, want)
			}
		}
	}
}

func TestUpgradeSeedsIDs(t *testing.T) {
	s := newSeeded(t)
	s.Version = command.Version7
	old := s.must(&command.StartExecution{Name: "w"}, &command.RaiseVersion{To: state.IDsAreSeeded, Seed: 1000}, &command.StartExecution{Name: "w"})
	if got, want := state.IDCounter(old), s.Index+1001; got != want {
		t.Errorf("got counter %d, want %d", got, want)
	}
	page, err := view.Snapshot(s.State).Search(view.Query{})
	if err != nil || len(page.Items) != 2 {
		t.Fatal(page, err)
	}
	for _, e := range page.Items {
		if got := view.Snapshot(s.State).CreatedAt(e.ID); got != s.Index {
			t.Errorf("%s: got index %d, want %d", e.ID, got, s.Index)
		}
	}
}

func TestSeedAppliesBeforeTimersStartExecutions(t *testing.T) {
	s := newSeeded(t)
	s.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":{"name":"w"}}`)},
		&command.PlanSchedule{Name: "s", Revision: 1, Times: []command.Occurrence{{At: s.Now + 2}}})
	s.must(&command.BeginTerm{Node: testNode, Seed: 1000})
	page, err := view.Snapshot(s.State).Search(view.Query{})
	if err != nil || len(page.Items) != 1 || state.IDCounter(page.Items[0].ID) != s.Index+1001 {
		t.Errorf("got %+v, %v, want one execution with a seeded id", page.Items, err)
	}
}

func TestAnswersWithSeededIDsStayCompact(t *testing.T) {
	size := func(seed uint64) int {
		s := newSeeded(t)
		s.must(&command.BeginTerm{Node: testNode, Seed: seed})
		start := &command.Entry{Commands: []*command.Command{{RequestID: command.RequestID{1}, Body: &command.StartExecution{Name: "w"}}}}
		first, again := apply.Entry(s.State, s.Index+1, start).Results[0], apply.Entry(s.State, s.Index+1, start).Results[0]
		if !again.Repeated || again.Exec != first.Exec {
			t.Errorf("got %+v, want a repeat of %s", again, first.Exec)
		}
		_, list, _ := s.Answers.Max()
		return len(list.Rest)
	}
	if got, want := size(math.MaxUint64), size(0); got != want {
		t.Errorf("got %d bytes, want %d", got, want)
	}
}

func TestViewAtUsesTheGivenTime(t *testing.T) {
	s := newSeeded(t)
	s.Now = 1e12
	s.must(&command.StartExecution{Name: "w"})
	v := view.Snapshot(s.State)
	later := v.At(v.Time() + 3_600_000)
	if page, err := later.Search(view.Query{Where: "startTime > -10m"}); err != nil || len(page.Items) != 0 {
		t.Errorf("got %d executions of the last ten minutes, %v, want none", len(page.Items), err)
	}
	if q, _ := later.Queue("a"); q.Oldest != 3_600_000 {
		t.Errorf("got a wait of %d ms, want an hour", q.Oldest)
	}
	if v.Time() != s.Now || v.At(1).Time() != s.Now {
		t.Error("the original View changed, or time went backwards")
	}
}

func TestSearchReservesMemoryBeforeItReadsPayloads(t *testing.T) {
	s := newSeeded(t)
	input := `{"a":"` + strings.Repeat("x", 5000) + `"}`
	id := s.must(&command.StartExecution{Name: "w", Input: []byte(input)})
	v, full, asked := view.Snapshot(s.State), errors.New("full"), 0
	q := view.Query{Text: "y", Reserve: func(n int) error { asked = max(asked, n); return full }}
	_, ofSearch := v.Search(q)
	_, ofTasks := v.SearchTasks(q)
	_, ofTally := v.Tally(q)
	if ofSearch != full || ofTasks != full || ofTally != full || asked != len(input) {
		t.Errorf("got %v, %v, %v after asking for %d bytes, want the error of Reserve and %d", ofSearch, ofTasks, ofTally, asked, len(input))
	}
	if alone, all := v.ExecutionSize(id, false), v.ExecutionSize(id, true); alone < len(input) || all != alone+v.TaskSize(types.TaskID{Exec: id, Serial: 1}) {
		t.Errorf("got sizes %d and %d for an input of %d bytes and one task", alone, all, len(input))
	}
}
