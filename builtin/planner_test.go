package builtin

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/zone"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// direct is a machine without a log, for one cluster of one.
type direct struct {
	mu sync.Mutex
	s  fsm.Machine
}

func (d *direct) Propose(_ context.Context, c *fsm.Command) (fsm.Outcome, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.s.Apply(d.s.Index()+1, &fsm.Entry{Time: d.s.Now(), Work: fsm.MaxWork, Commands: []*fsm.Command{c}}).Results[0]
	if r.Rejection != nil {
		return fsm.Outcome{}, r.Rejection
	}
	return fsm.Outcome{Result: r}, nil
}

func (d *direct) view() fsm.View {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.s.View()
}

func schedule(t *testing.T, source string) *def.Schedule {
	t.Helper()
	s, problems := def.ParseSchedule([]byte(source))
	if s == nil {
		t.Fatal(problems)
	}
	return s
}

func TestUpcomingTimesOfSeveralExpressions(t *testing.T) {
	at := func(text string) fsm.Millis {
		x, err := time.Parse(time.RFC3339, text)
		if err != nil {
			t.Fatal(err)
		}
		return fsm.Millis(x.UnixMilli())
	}
	s := schedule(t, `{"name":"s","startWorkflowRequest":{"name":"w"},"cronSchedules":[{"cronExpression":"0 0 9 * * *","zoneId":"Europe/Paris"},
		{"cronExpression":"0 0 8 * * *"},{"cronExpression":"0 0 9 * * *","zoneId":"GMT+02:00"}]}`)
	got, err := Upcoming(fsm.View{}, s, at("2026-03-28T08:00:00Z"), 4)
	want := []fsm.Occurrence{{At: at("2026-03-29T07:00:00Z")}, {At: at("2026-03-29T08:00:00Z"), Cron: 1}, {At: at("2026-03-30T07:00:00Z")}, {At: at("2026-03-30T08:00:00Z"), Cron: 1}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	s.From, s.To = int64(at("2026-03-29T08:00:00Z")), int64(at("2026-03-30T07:00:00Z"))
	if got, err = Upcoming(fsm.View{}, s, 0, 4); err != nil || !slices.Equal(got, want[1:3]) {
		t.Errorf("within bounds: got %v, %v, want %v", got, err, want[1:3])
	}
	s.Crons[1].Zone = "Mars/Olympus"
	if _, err = Upcoming(fsm.View{}, s, 0, 4); err == nil {
		t.Error("a zone that is not known is taken")
	}
}

func TestPlannerAnswersEachScheduleThatAsks(t *testing.T) {
	d := &direct{s: fsm.NewMachine(1)}
	put := func(source string) {
		if _, err := d.Propose(t.Context(), &fsm.Command{Body: &fsm.PutSchedule{Source: []byte(source)}}); err != nil {
			t.Fatal(err)
		}
	}
	put(`{"name":"lost","cronExpression":"@daily","zoneId":"Mars/Olympus","startWorkflowRequest":{"name":"w"}}`)
	put(`{"name":"daily","cronExpression":"@daily","startWorkflowRequest":{"name":"w"}}`)
	put(`{"name":"ended","cronExpression":"@daily","scheduleEndTime":90000000,"startWorkflowRequest":{"name":"w"}}`)
	duty := Planner(d)
	if err := duty.Do(t.Context(), d.view()); err == nil {
		t.Error("nothing is said of a zone that is not known")
	}
	for name, want := range map[string]int{"lost": 0, "daily": fsm.MaxPlanned, "ended": 1} {
		if x, _ := d.view().Schedule(name); len(x.Next) != want {
			t.Errorf("%s: got %v, want %d times", name, x.Next, want)
		}
	}
	asking := 0
	for u := range d.view().Unplanned() {
		if asking++; u.Schedule.Name != "lost" {
			t.Errorf("%s asks again", u.Schedule.Name)
		}
	}
	if asking != 1 {
		t.Errorf("got %d schedules that ask, want the one whose zone is not known", asking)
	}
}

// A leader with older zone data than the one before goes on by the newer, and what was planned
// by an older reading of an expression, or older rules, is corrected.
func TestLeadersPlanByTheNewestRules(t *testing.T) {
	d := &direct{s: fsm.NewMachine(1)}
	send := func(body fsm.Body) {
		t.Helper()
		if _, err := d.Propose(t.Context(), &fsm.Command{Body: body}); err != nil {
			t.Fatal(err)
		}
	}
	next := func(name string) string {
		x, _ := d.view().Schedule(name)
		if len(x.Next) == 0 {
			return ""
		}
		return time.UnixMilli(int64(x.Next[0].At)).UTC().Format("15:04 Mon")
	}
	for _, name := range []string{"paris", "quartz"} {
		cron := map[string]string{"paris": "0 0 9 * * *", "quartz": "0 0 8 ? * 2 *"}[name]
		send(&fsm.PutSchedule{Source: []byte(`{"name":"` + name + `","cronExpression":"` + cron + `","zoneId":"Europe/Paris","startWorkflowRequest":{"name":"w"}}`)})
		send(&fsm.PlanSchedule{Name: name, Revision: 1, Times: []fsm.Occurrence{{At: 100_000_000}, {At: 200_000_000}, {At: 300_000_000}, {At: 400_000_000}}})
	}
	if wrong, err := correctAll(t.Context(), d, d.view(), time.UnixMilli(1000)); err != nil || wrong == 0 {
		t.Fatalf("found %d that are wrong, %v", wrong, err)
	}
	if got, quartz := next("paris"), next("quartz"); got != "08:00 Thu" || quartz != "07:00 Mon" {
		t.Errorf("corrected: got %s and %s", got, quartz)
	}
	// Nothing is proposed where nothing is wrong.
	index := d.s.Index()
	if wrong, err := correctAll(t.Context(), d, d.view(), time.UnixMilli(1000)); err != nil || wrong != 0 || d.s.Index() != index {
		t.Errorf("again: %d, %v, %d entries", wrong, err, d.s.Index()-index)
	}
	tokyo, err := zone.BuiltIn().Read("Asia/Tokyo")
	if err != nil {
		t.Fatal(err)
	}
	x, _ := d.view().Schedule("quartz")
	newer := fsm.ZoneRules{Name: "Europe/Paris", Release: 209901, Data: tokyo}
	for u := range d.view().Planned(6000) {
		if u.Schedule.Name == x.Name {
			send(&fsm.PlanSchedule{Name: x.Name, Revision: u.Revision, After: 6000, Times: x.Next, Zones: []fsm.ZoneRules{newer}})
		}
	}
	if wrong, err := correctAll(t.Context(), d, d.view(), time.UnixMilli(1000)); err != nil || wrong == 0 {
		t.Fatalf("found %d that are wrong, %v", wrong, err)
	}
	if got := next("paris"); got != "00:00 Fri" {
		t.Errorf("by newer rules: got %s, want 00:00 Fri", got)
	}
	if times, err := Upcoming(d.view(), x.Parsed, 0, 1); err != nil || times[0].At%86_400_000 != 23*3_600_000 {
		t.Errorf("a preview: got %v, %v, want 23:00", times, err)
	}
}

func TestTimesOfALongOutageAreCountedAsMissed(t *testing.T) {
	const hour = 3_600_000
	d := &direct{s: fsm.NewMachine(1)}
	if _, err := d.Propose(t.Context(), &fsm.Command{Body: &fsm.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":{"name":"w"}}`)}}); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := Planner(d).Do(t.Context(), d.view()); err != nil {
			t.Fatal(err)
		}
		d.s.Apply(d.s.Index()+1, &fsm.Entry{Time: 250*hour + 1, Work: fsm.MaxWork})
	}
	if x, _ := d.view().Schedule("s"); x.Missed != (fsm.Missed{Count: 249, Last: 250 * hour}) || len(x.Runs) != 1 {
		t.Errorf("got %v and %d runs, want all of 250 times but one", x.Missed, len(x.Runs))
	}
}
