package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// scheduled is a State with three schedules, of which a ran twice and b failed to.
func scheduled(t *testing.T) view.View {
	t.Helper()
	s := apply.NewState(0)
	put := func(name, workflow, rest string) command.Body {
		return &command.PutSchedule{Source: fmt.Appendf(nil, `{"name":%q,"cronExpression":"@daily","startWorkflowRequest":{"name":%q}%s}`, name, workflow, rest)}
	}
	for i, b := range []command.Body{
		&command.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"t","taskReferenceName":"t"}]}`)},
		put("a", "w", ""), put("b", "gone", ""), put("c", "w", `,"paused":true,"pausedReason":"over the holidays"`),
		&command.PlanSchedule{Name: "a", Revision: 1, Times: []command.Occurrence{{At: 55_000}, {At: 65_000}, {At: 500_000}}},
		&command.PlanSchedule{Name: "b", Revision: 1, Times: []command.Occurrence{{At: 58_000}}, Last: true},
		&command.Decide{}, &command.Decide{}, &command.Decide{},
	} {
		r := apply.Entry(s, uint64(i+1), &command.Entry{Time: types.Millis(10_000 * (i + 1)), Work: 1000, Commands: []*command.Command{{Body: b}}}).Results[0]
		if _, nothing := b.(*command.Decide); r.Rejection != nil && !nothing {
			t.Fatal(r.Rejection)
		}
	}
	return view.Snapshot(s)
}

func TestRunsOfSchedulesAreFound(t *testing.T) {
	v := scheduled(t)
	for _, x := range []struct {
		q     view.Query
		want  string
		total int
	}{
		{view.Query{}, "a65 b58 a55", 3},
		{view.Query{Sort: "scheduledTime:ASC"}, "a55 b58 a65", 3},
		{view.Query{Start: 1, Limit: 1}, "b58", 3},
		{view.Query{Start: 9}, "", 3},
		{view.Query{Where: "scheduleName IN (a)"}, "a65 a55", 2},
		{view.Query{Where: "scheduleName IN (a,b) AND state IN (POLLED,FAILED)"}, "b58", 1},
		{view.Query{Where: "scheduledTime>55000 AND scheduledTime<65000 AND workflowName=gone"}, "b58", 1},
		{view.Query{Where: "workflowId IS NOT null", Sort: "state|scheduleName:DESC|scheduledTime"}, "a55 a65", 2},
		{view.Query{Text: "gone"}, "b58", 1},
	} {
		found, total, err := v.SearchRuns(x.q)
		var got []string
		for _, r := range found {
			got = append(got, fmt.Sprint(r.Schedule.Name, r.At/1000))
		}
		if strings.Join(got, " ") != x.want || total != x.total || err != nil {
			t.Errorf("%+v: got %v of %d, %v; want %s of %d", x.q, got, total, err, x.want, x.total)
		}
	}
	if _, _, err := v.SearchRuns(view.Query{Where: "colour=red"}); err == nil || !strings.Contains(err.Error(), "scheduleName") {
		t.Errorf("a field that runs do not have: got %v, want one that names those that they have", err)
	}
}

func TestSchedulesAreFound(t *testing.T) {
	v := scheduled(t)
	for _, x := range []struct {
		q    view.Query
		want string
	}{
		{view.Query{}, "a b c"},
		{view.Query{Sort: "name:DESC"}, "c b a"},
		{view.Query{Sort: "nextRunTime"}, "a b c"}, // those without one come last
		{view.Query{Sort: "createTime:DESC", Limit: 1}, "c"},
		{view.Query{Where: "workflowName = w AND paused = false"}, "a"},
		{view.Query{Where: "paused=true", Text: "holidays"}, "c"},
		{view.Query{Where: "scheduleName = '*b*'"}, "b"},
	} {
		found, _, err := v.SearchSchedules(x.q)
		var got []string
		for _, s := range found {
			got = append(got, s.Name)
		}
		if strings.Join(got, " ") != x.want || err != nil {
			t.Errorf("%+v: got %v, %v; want %s", x.q, got, err, x.want)
		}
	}
}
