package fsm

import (
	"errors"
	"math"
	"strings"
	"testing"
)

// seeded is a State that is driven entry by entry.
type seeded struct {
	*State
	t *testing.T
}

func newSeeded(t *testing.T) seeded {
	s := seeded{New(0), t}
	s.must(&PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)})
	return s
}

// must applies one entry and returns the execution of its last command.
func (s seeded) must(bodies ...Body) ExecID {
	s.t.Helper()
	e := &Entry{Time: s.now + 1, Work: MaxWork}
	for _, b := range bodies {
		e.Commands = append(e.Commands, &Command{Body: b})
	}
	var id ExecID
	for _, r := range s.Apply(s.index+1, e).Results {
		if id = r.Exec; r.Rejection != nil {
			s.t.Fatal(r.Rejection)
		}
	}
	if err := s.Verify(Full); err != nil {
		s.t.Fatal(err)
	}
	return id
}

func TestSeedsMakeIDsDiffer(t *testing.T) {
	seen := map[ExecID]uint64{}
	for _, seed := range []uint64{0, 1, 2, 1 << seedCounterBits, 1<<seedCounterBits | 1, math.MaxUint64} {
		id := newSeeded(t).must(&BeginTerm{Node: testNode, Seed: seed}, &StartExecution{Name: "w"})
		if other, ok := seen[id]; ok {
			t.Errorf("seeds %d and %d both give %s", other, seed, id)
		}
		seen[id] = seed
	}
}

func TestSeededIDsSortByCreationOverAllIncarnations(t *testing.T) {
	for _, seed := range []uint64{1 << 63, math.MaxUint64} {
		s := newSeeded(t)
		last := s.must(&StartExecution{Name: "w"})
		created := map[ExecID]uint64{last: s.index}
		for incarnation := range uint8(MaxIncarnation + 1) {
			if incarnation > 0 {
				s.must(&RaiseIncarnation{To: incarnation})
			}
			for range 2 { // the second term must not use up the counter
				id := s.must(&BeginTerm{Node: testNode, Seed: seed}, &StartExecution{Name: "w"})
				if parsed, err := ParseExecID(id.String()); err != nil || parsed != id || id.Compare(last) <= 0 || id.Hi&maxIDShard != 0 {
					t.Fatalf("got %s (%v), want a valid later id than %s with free shard bits", id, err, last)
				}
				last, created[id] = id, s.index
			}
		}
		if room := maxIDIndex - s.currentOffsets().counter; room < maxLeaseIndex {
			t.Errorf("got room for %d entries, want %d", room, maxLeaseIndex)
		}
		for id, want := range created {
			if got := s.View().CreatedAt(id); got != want {
				t.Errorf("%s: got index %d, want %d", id, got, want)
			}
		}
	}
}

func TestUpgradeSeedsIDs(t *testing.T) {
	s := newSeeded(t)
	s.version = Version7
	old := s.must(&StartExecution{Name: "w"}, &RaiseVersion{To: IDsAreSeeded, Seed: 1000}, &StartExecution{Name: "w"})
	if got, want := idCounter(old), s.index+1001; got != want {
		t.Errorf("got counter %d, want %d", got, want)
	}
	page, err := s.View().Search(Query{})
	if err != nil || len(page.Items) != 2 {
		t.Fatal(page, err)
	}
	for _, e := range page.Items {
		if got := s.View().CreatedAt(e.ID); got != s.index {
			t.Errorf("%s: got index %d, want %d", e.ID, got, s.index)
		}
	}
}

func TestSeedAppliesBeforeTimersStartExecutions(t *testing.T) {
	s := newSeeded(t)
	s.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":{"name":"w"}}`)},
		&PlanSchedule{Name: "s", Revision: 1, Times: []Occurrence{{At: s.now + 2}}})
	s.must(&BeginTerm{Node: testNode, Seed: 1000})
	page, err := s.View().Search(Query{})
	if err != nil || len(page.Items) != 1 || idCounter(page.Items[0].ID) != s.index+1001 {
		t.Errorf("got %+v, %v, want one execution with a seeded id", page.Items, err)
	}
}

func TestAnswersWithSeededIDsStayCompact(t *testing.T) {
	size := func(seed uint64) int {
		s := newSeeded(t)
		s.must(&BeginTerm{Node: testNode, Seed: seed})
		start := &Entry{Commands: []*Command{{RequestID: RequestID{1}, Body: &StartExecution{Name: "w"}}}}
		first, again := s.Apply(s.index+1, start).Results[0], s.Apply(s.index+1, start).Results[0]
		if !again.Repeated || again.Exec != first.Exec {
			t.Errorf("got %+v, want a repeat of %s", again, first.Exec)
		}
		_, list, _ := s.answers.Max()
		return len(list.rest)
	}
	if got, want := size(math.MaxUint64), size(0); got != want {
		t.Errorf("got %d bytes, want %d", got, want)
	}
}

func TestViewAtUsesTheGivenTime(t *testing.T) {
	s := newSeeded(t)
	s.now = 1e12
	s.must(&StartExecution{Name: "w"})
	v := s.View()
	later := v.At(v.Time() + 3_600_000)
	if page, err := later.Search(Query{Where: "startTime > -10m"}); err != nil || len(page.Items) != 0 {
		t.Errorf("got %d executions of the last ten minutes, %v, want none", len(page.Items), err)
	}
	if q, _ := later.Queue("a"); q.Oldest != 3_600_000 {
		t.Errorf("got a wait of %d ms, want an hour", q.Oldest)
	}
	if v.Time() != s.now || v.At(1).Time() != s.now {
		t.Error("the original View changed, or time went backwards")
	}
}

func TestSearchReservesMemoryBeforeItReadsPayloads(t *testing.T) {
	s := newSeeded(t)
	input := `{"a":"` + strings.Repeat("x", 5000) + `"}`
	id := s.must(&StartExecution{Name: "w", Input: []byte(input)})
	v, full, asked := s.View(), errors.New("full"), 0
	q := Query{Text: "y", Reserve: func(n int) error { asked = max(asked, n); return full }}
	_, ofSearch := v.Search(q)
	_, ofTasks := v.SearchTasks(q)
	_, ofTally := v.Tally(q)
	if ofSearch != full || ofTasks != full || ofTally != full || asked != len(input) {
		t.Errorf("got %v, %v, %v after asking for %d bytes, want the error of Reserve and %d", ofSearch, ofTasks, ofTally, asked, len(input))
	}
	if alone, all := v.ExecutionSize(id, false), v.ExecutionSize(id, true); alone < len(input) || all != alone+v.TaskSize(TaskID{Exec: id, Serial: 1}) {
		t.Errorf("got sizes %d and %d for an input of %d bytes and one task", alone, all, len(input))
	}
}
