package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestTallyTakesCountersWhereItCanAndElseHasABudget(t *testing.T) {
	seed.SkipIfShort(t)
	const all, each = 50_100, 100
	m := fsm.NewMachine(1)
	source := []byte(`{"name":"f","version":1,"tasks":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"}]}`)
	m.Apply(1, &fsm.Entry{Time: 1, Commands: []*fsm.Command{{Body: &fsm.PutDefinition{Source: source}}}})
	for i := range uint64(all / each) {
		e := &fsm.Entry{Time: 2}
		for range each {
			e.Commands = append(e.Commands, &fsm.Command{Body: &fsm.StartExecution{Name: "f"}})
		}
		m.Apply(i+2, e)
	}
	for where, want := range map[string]int{
		"": all, "workflowType = f": all, "status IN (RUNNING, FAILED) AND workflowType = f AND startTime > 1": all,
		"status = FAILED": 0, "workflowType = g": 0, "version = 1": 50_000,
	} {
		got, err := m.View().Tally(fsm.Query{Where: where, Status: fsm.Paused})
		if err != nil || got.Of[fsm.Running] != want || got.Partial != (want == 50_000) {
			t.Errorf("%q: got %+v, %v; want %d running", where, got, err, want)
		}
	}
	if got, partial, err := m.View().TallyDefinitions(fsm.Query{}); err != nil || !partial || len(got) != 1 || got[0].Count != 50_000 {
		t.Errorf("by definition: got %+v, partial %t, %v", got, partial, err)
	}
}
