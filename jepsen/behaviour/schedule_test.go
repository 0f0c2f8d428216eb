package behaviour

import (
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin"
	zones "github.com/pawlhq/pawl/builtin/zone"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// planSchedules tells schedules their next times as the node that leads does, and says
// whether any asked.
func (w *world) planSchedules() bool {
	w.t.Helper()
	var plans []fsm.Body
	for u := range w.at().Unplanned() {
		times, err := builtin.Upcoming(w.at(), u.Schedule, u.After, u.Room)
		if err != nil {
			w.t.Fatal(err)
		}
		plans = append(plans, &fsm.PlanSchedule{Name: u.Schedule.Name, Revision: u.Revision, Times: times, Last: len(times) < u.Room})
	}
	if len(plans) == 0 {
		return false
	}
	for _, r := range w.send(plans...) {
		if r.Rejection != nil {
			w.t.Fatalf("a plan was refused: %v", r.Rejection)
		}
	}
	return true
}

// schedule registers a schedule of a definition that is there.
func (w *world) schedule(name, flow string, more m) {
	w.t.Helper()
	w.must(&fsm.PutSchedule{Source: js(with(m{"name": name, "startWorkflowRequest": m{"name": flow, "input": m{"own": 1}}}, more))})
}

// fired lists when a schedule has run, as local times in a zone, oldest first.
func (w *world) fired(name, zone string) (out []string) {
	w.t.Helper()
	loc, err := zones.BuiltIn().Load(zone)
	if err != nil {
		w.t.Fatal(err)
	}
	x, _ := w.at().Schedule(name)
	for _, r := range slices.Backward(x.Runs) {
		out = append(out, time.UnixMilli(int64(r.At)).In(loc).Format("02T15:04:05-07:00"))
	}
	return out
}

// date moves the clock to a time.
func (w *world) date(text string) {
	w.t.Helper()
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		w.t.Fatal(err)
	}
	w.pass(time.Duration(at.UnixMilli()-int64(w.now)) * time.Millisecond)
}

// B198: a schedule with three cron expressions fires for each of them. A paused schedule does not fire,
// even if it was created paused.
func TestB198ScheduleWithSeveralExpressions(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("a")))
	w.date("2024-01-01T00:00:00Z")
	w.schedule("s", "f", m{"cronSchedules": []m{{"cronExpression": "0 0 6 * * ?"}, {"cronExpression": "0 0 7 * * ?", "zoneId": "Europe/Paris"},
		{"cronExpression": "0 30 6 * * ?", "zoneId": "Asia/Kolkata"}}})
	w.schedule("still", "f", m{"cronExpression": "0 * * * * *", "paused": true})
	w.date("2024-01-01T12:00:00Z")
	wantList(t, w.fired("s", "UTC"), "01T01:00:00+00:00", "01T06:00:00+00:00")
	w.must(&fsm.PauseSchedule{Name: "s", Reason: "holidays"})
	w.date("2024-01-03T12:00:00Z")
	if x, _ := w.at().Schedule("s"); len(x.Runs) != 2 || !x.Paused || x.Reason != "holidays" {
		t.Errorf("paused: got %+v", x)
	}
	w.must(&fsm.ResumeSchedule{Name: "s"})
	w.date("2024-01-04T05:00:00Z")
	wantList(t, w.fired("s", "UTC"), "01T01:00:00+00:00", "01T06:00:00+00:00", "04T01:00:00+00:00")
	wantList(t, w.fired("still", "UTC"))
}

// B199: a schedule with a time zone fires at local time across daylight saving changes. A skipped time
// fires immediately after the gap, and a repeated time fires once.
//
// Different: Conductor omits a skipped time and fires twice at a repeated time, which skips or duplicates a
// daily job.
func TestB199ScheduleKeepsLocalTime(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("a")))
	w.date("2024-03-09T00:00:00Z")
	w.schedule("s", "f", m{"cronExpression": "0 0 6 * * ?", "zoneId": "America/New_York"})
	w.date("2024-03-11T00:00:00Z")
	wantList(t, w.fired("s", "America/New_York"), "09T06:00:00-05:00", "10T06:00:00-04:00")
	w.must(&fsm.DeleteSchedule{Name: "s"})
	w.schedule("skipped", "f", m{"cronExpression": "0 30 2 10 3 ?", "zoneId": "America/New_York"})
	w.schedule("twice", "f", m{"cronExpression": "0 30 1 3 11 ?", "zoneId": "America/New_York"})
	w.date("2025-03-11T00:00:00Z")
	wantList(t, w.fired("twice", "America/New_York"), "03T01:30:00-04:00")
	w.schedule("skipped", "f", m{"cronExpression": "0 30 2 8 3 ?", "zoneId": "America/New_York"})
	w.date("2026-03-09T00:00:00Z")
	wantList(t, w.fired("skipped", "America/New_York"), "10T02:30:00-04:00", "08T03:00:00-04:00")
}

// B200: A schedule fires between its start and its end only; the preview of its next runs ends there too.
// An invalid expression is an error.
//
// Different: Conductor 3.32 registers a schedule with an invalid expression, which then never runs.
func TestB200ScheduleHasAStartAndAnEnd(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("a")))
	w.date("2024-01-01T00:00:00Z")
	hour := int64(3_600_000)
	from := int64(w.now) + 2*hour
	w.schedule("s", "f", m{"cronExpression": "0 0 * * * *", "scheduleStartTime": from, "scheduleEndTime": from + 2*hour})
	x, _ := w.at().Schedule("s")
	next, err := builtin.Upcoming(w.at(), x.Parsed, w.now, 5)
	if err != nil || len(next) != 3 || next[0].At != fsm.Millis(from) || next[2].At != fsm.Millis(from+2*hour) {
		t.Errorf("next runs: got %v, %v", next, err)
	}
	w.date("2024-01-02T00:00:00Z")
	wantList(t, w.fired("s", "UTC"), "01T02:00:00+00:00", "01T03:00:00+00:00", "01T04:00:00+00:00")
	w.refused(&fsm.PutSchedule{Source: js(m{"name": "bad", "cronExpression": "0 0 25 * * *", "startWorkflowRequest": m{"name": "f"}})},
		fsm.InvalidDefinition, "not valid")
	if _, problems := def.ParseSchedule(js(m{"name": "bad", "cronExpression": "every day", "startWorkflowRequest": m{"name": "f"}})); len(problems) != 1 {
		t.Errorf("a text as an expression: got %v", problems)
	}
}

// B201: a scheduled execution receives the schedule's name and times. A failed start is recorded with its
// reason and does not stop later runs.
func TestB201ScheduledInputAndFailedStart(t *testing.T) {
	w := begin(t)
	w.date("2024-01-01T00:30:00Z")
	w.schedule("s", "f", m{"cronExpression": "0 0 * * * *", "zoneId": "UTC"})
	w.date("2024-01-01T01:30:00Z")
	w.define(flow("f", simple("a")))
	w.date("2024-01-01T02:30:00Z")
	x, _ := w.at().Schedule("s")
	if len(x.Runs) != 2 || x.Runs[1].State != fsm.RunFailed || x.Runs[0].State != fsm.RunExecuted {
		t.Fatalf("got %+v, want a failed run and one that was executed", x.Runs)
	}
	wantTexts(t, "the reason", x.Runs[1].Reason, "No such workflow defined", "name=f")
	e, _ := w.at().Execution(x.Runs[0].Exec)
	at := int64(x.Runs[0].At)
	wantJSON(t, e.Input, m{"own": 1, "_startedByScheduler": "s", "_scheduledTime": at, "_executedTime": at,
		"_executionId": x.Runs[0].ID.String(), "_schedulerCron": "0 0 * * * * UTC"})
}

// B202: calls for an unknown schedule return not found, but deleting one succeeds in the REST API. A
// schedule that is not paused cannot be resumed. An update keeps the creation time. A deleted schedule
// never fires.
func TestB202UnknownAndDeletedSchedules(t *testing.T) {
	w := begin(t)
	w.define(flow("f", simple("a")))
	for _, b := range []fsm.Body{&fsm.PauseSchedule{Name: "s"}, &fsm.ResumeSchedule{Name: "s"}, &fsm.DeleteSchedule{Name: "s"}, &fsm.RunSchedule{Name: "s"}} {
		w.refused(b, fsm.NotFound, "Schedule 's' not found")
	}
	if _, ok := w.at().Schedule("s"); ok {
		t.Error("there is a schedule that nobody registered")
	}
	w.schedule("s", "f", m{"cronExpression": "0 0 0 1 * *"})
	w.refused(&fsm.ResumeSchedule{Name: "s"}, fsm.Conflict, "is not paused")
	created := w.now
	w.pass(time.Minute)
	w.schedule("s", "f", m{"cronExpression": "0 * * * * *"})
	if x, _ := w.at().Schedule("s"); x.Created != created || x.Updated != w.now {
		t.Errorf("created %d and updated %d, want %d and %d", x.Created, x.Updated, created, w.now)
	}
	w.now += 60_000 // a run is due and no entry has come yet that has room for it
	if r := w.apply(&fsm.Entry{Commands: []*fsm.Command{{Body: &fsm.DeleteSchedule{Name: "s"}}}}).Results[0]; r.Rejection != nil {
		t.Fatal(r.Rejection)
	}
	w.pass(time.Hour)
	if n := len(w.executions()); n != 0 {
		t.Errorf("got %d executions of a deleted schedule", n)
	}
}
