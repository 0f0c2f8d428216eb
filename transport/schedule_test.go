package transport

import (
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/service"
)

func TestScheduleService(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	put := func(source string) error {
		_, err := c.schedules.Put(t.Context(), &apiv1.PutScheduleRequest{Source: source})
		return err
	}
	// YAML is taken too.
	if err := put("name: b\ncronExpression: '0 0 9 * * *'\nzoneId: Europe/Paris\nstartWorkflowRequest: {name: greet}\n"); err != nil {
		t.Fatal(err)
	}
	if err := put(`{"name":"a","cronExpression":"@daily","paused":true,"pausedReason":"later","startWorkflowRequest":{"name":"greet"}}`); err != nil {
		t.Fatal(err)
	}
	page, err := c.schedules.List(t.Context(), &apiv1.ListSchedulesRequest{Limit: 1})
	if err != nil || len(page.Schedules) != 1 || page.Next != "a" || !page.Schedules[0].Paused || page.Schedules[0].PausedReason != "later" {
		t.Errorf("first page: got %v, %v", page, err)
	}
	page, err = c.schedules.List(t.Context(), &apiv1.ListSchedulesRequest{Limit: 1, Cursor: page.Next})
	if err != nil || len(page.Schedules) != 1 || page.Next != "" || page.Schedules[0].Name != "b" {
		t.Errorf("last page: got %v, %v", page, err)
	}
	run, err := c.schedules.Run(t.Context(), &apiv1.RunScheduleRequest{Name: "a"})
	if err != nil || run.ExecutionId == "" {
		t.Errorf("run: got %v, %v", run, err)
	}
	runs, err := c.schedules.Runs(t.Context(), &apiv1.ListRunsRequest{Name: "a"})
	if err != nil || len(runs.Runs) != 1 || runs.Runs[0].ExecutionId != run.ExecutionId || runs.Runs[0].State != apiv1.ScheduleRun_EXECUTED || !runs.Runs[0].Manual {
		t.Errorf("runs: got %v, %v", runs, err)
	}
	if _, err := c.schedules.Resume(t.Context(), &apiv1.ResumeScheduleRequest{Name: "a"}); err != nil {
		t.Error(err)
	}
	_, err = c.schedules.Resume(t.Context(), &apiv1.ResumeScheduleRequest{Name: "a"})
	if d, _ := detail(t, err); d.Code != "conflict" {
		t.Errorf("resume again: got %v", d)
	}
	if _, err := c.schedules.Pause(t.Context(), &apiv1.PauseScheduleRequest{Name: "a", Reason: "again"}); err != nil {
		t.Error(err)
	}
	if _, err := c.schedules.Delete(t.Context(), &apiv1.DeleteScheduleRequest{Name: "a"}); err != nil {
		t.Error(err)
	}
	_, err = c.schedules.Get(t.Context(), &apiv1.GetScheduleRequest{Name: "a"})
	if d, _ := detail(t, err); d.Code != "not_found" {
		t.Errorf("get of what was deleted: got %v", d)
	}
	if d, _ := detail(t, put(`{"name":"x","cronExpression":"0 0 25 * * *"}`)); d.Code != "invalid_definition" || len(d.Problems) != 2 {
		t.Errorf("a wrong schedule: got %v", d)
	}
}

// The test server has no planner, so each read sees a schedule whose run times are not in the log yet.
func TestScheduleHasItsNextRunImmediatelyAfterAChange(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	put := func(cron string) error {
		_, err := c.schedules.Put(t.Context(), &apiv1.PutScheduleRequest{
			Source: `{"name":"s","cronExpression":"` + cron + `","zoneId":"Asia/Tokyo","scheduleStartTime":4000000000000,"startWorkflowRequest":{"name":"greet"}}`})
		return err
	}
	check := func(change string, err error, want string) {
		t.Helper()
		one, getErr := c.schedules.Get(t.Context(), &apiv1.GetScheduleRequest{Name: "s"})
		all, listErr := c.schedules.List(t.Context(), &apiv1.ListSchedulesRequest{})
		if err = errors.Join(err, getErr, listErr); err != nil {
			t.Fatalf("%s: %v", change, err)
		}
		for rpc, next := range map[string]*timestamppb.Timestamp{"Get": one.Schedule.NextRun, "List": all.Schedules[0].NextRun} {
			got := "none"
			if next != nil {
				got = next.AsTime().Format(time.DateTime)
			}
			if got != want {
				t.Errorf("%s, then %s: got the next run %s, want %s", change, rpc, got, want)
			}
		}
	}
	check("create", put("0 3 1 7 *"), "2097-06-30 18:00:00")
	check("replace", put("0 4 1 7 *"), "2097-06-30 19:00:00")
	_, err := c.schedules.Pause(t.Context(), &apiv1.PauseScheduleRequest{Name: "s"})
	check("pause", err, "none")
	_, err = c.schedules.Resume(t.Context(), &apiv1.ResumeScheduleRequest{Name: "s"})
	check("resume", err, "2097-06-30 19:00:00")
	check("replace with a year before the start time", put("0 0 4 1 7 ? 2090"), "none")
}

func TestNextRunsOfSchedules(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	const source = `{"name":"s","cronExpression":"0 0 9 * * *","zoneId":"Europe/Paris","scheduleEndTime":1774800000000,"startWorkflowRequest":{"name":"greet"}}`
	after := timestamppb.New(time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC))
	res, err := c.schedules.Next(t.Context(), &apiv1.NextRunsRequest{Source: source, After: after})
	if err != nil || len(res.Runs) != 2 { // the end is on the 29th, when clocks are set forward
		t.Fatalf("got %v, %v", res, err)
	}
	for i, want := range []string{"2026-03-28T08:00:00Z", "2026-03-29T07:00:00Z"} {
		if got := res.Runs[i].Time.AsTime().Format(time.RFC3339); got != want || res.Runs[i].ZoneId != "Europe/Paris" {
			t.Errorf("run %d: got %v, want %s", i, res.Runs[i], want)
		}
	}
	if _, err := c.schedules.Put(t.Context(), &apiv1.PutScheduleRequest{Source: `{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"greet"}}`}); err != nil {
		t.Fatal(err)
	}
	res, err = c.schedules.Next(t.Context(), &apiv1.NextRunsRequest{Name: "s"})
	if err != nil || len(res.Runs) != service.UpcomingRuns || res.Runs[0].Time.AsTime().Before(time.Now()) {
		t.Errorf("a registered one: got %v, %v", res, err)
	}
	for _, req := range []*apiv1.NextRunsRequest{{}, {Name: "s", Source: source}, {Name: "s", Count: 101}} {
		_, err := c.schedules.Next(t.Context(), req)
		if d, _ := detail(t, err); d.Code != "malformed" {
			t.Errorf("%v: got %v", req, d)
		}
	}
}
