package transport

import (
	"context"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// upcomingRuns is how many next runs are told when nobody says how many.
	upcomingRuns = 5
	// maxUpcoming bounds them: a rare time may take a while to find.
	maxUpcoming = 100
)

// schedules serves ScheduleService.
type schedules struct{ s *Node }

// read gives a schedule, JSON or YAML, as JSON and parsed, or says all that is wrong with
// it.
func (x *schedules) read(ctx context.Context, source string) ([]byte, *def.Schedule, error) {
	raw, err := sourceOf(source)
	if err != nil {
		return nil, nil, err
	}
	parsed, problems := def.ParseSchedule(raw)
	found, err := x.s.faults(ctx, def.ShapeSchedule.Programs(raw))
	if err != nil {
		return nil, nil, err
	}
	if problems = append(problems, found...); len(problems) > 0 {
		return nil, nil, fsm.Invalid(problems)
	}
	return raw, parsed, nil
}

// Put registers a schedule.
func (x *schedules) Put(ctx context.Context, req *apiv1.PutScheduleRequest) (*apiv1.PutScheduleResponse, error) {
	source, _, err := x.read(ctx, req.Source)
	if err != nil {
		return nil, changeError(err)
	}
	warnings := wireProblems(x.s.scheduleWarnings(source))
	at, err := x.s.changed(ctx, req.RequestId, &fsm.PutSchedule{Source: source})
	return &apiv1.PutScheduleResponse{Position: at, Warnings: warnings}, err
}

// find gives a schedule and the state that it is read from.
func (x *schedules) find(ctx context.Context, name string, r *apiv1.Read) (fsm.ScheduleInfo, fsm.View, error) {
	v, err := x.s.view(ctx, r)
	if err != nil {
		return fsm.ScheduleInfo{}, v, err
	}
	info, ok := v.Schedule(name)
	if !ok {
		return info, v, readError(notFound("schedule", name))
	}
	return info, v, nil
}

// Get gives one schedule.
func (x *schedules) Get(ctx context.Context, req *apiv1.GetScheduleRequest) (*apiv1.GetScheduleResponse, error) {
	info, v, err := x.find(ctx, req.Name, req.Read)
	if err != nil {
		return nil, err
	}
	return &apiv1.GetScheduleResponse{Schedule: x.wire(v, &info), Position: position(v).String()}, nil
}

func (x *schedules) wire(v fsm.View, s *fsm.ScheduleInfo) *apiv1.Schedule {
	return &apiv1.Schedule{Name: s.Name, Source: text(s.Source), Created: instant(s.Created), Updated: instant(s.Updated),
		Paused: s.Paused, PausedReason: validText(s.Reason), NextRun: instant(v.NextRun(s.Name, x.s.deps.Upcoming)),
		Missed: int64(s.Missed.Count), LastMissed: instant(s.Missed.Last)}
}

// List gives a page of schedules.
func (x *schedules) List(ctx context.Context, req *apiv1.ListSchedulesRequest) (*apiv1.ListSchedulesResponse, error) {
	limit := int(req.Limit)
	if limit < 0 || limit > fsm.MaxPage {
		return nil, readError(badField("limit", "must be 0 to "+strconv.Itoa(fsm.MaxPage)))
	}
	if limit == 0 {
		limit = fsm.DefaultPage
	}
	v, err := x.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListSchedulesResponse{Position: position(v).String()}
	for info := range v.Schedules(req.Cursor) {
		if len(resp.Schedules) == limit {
			resp.Next = resp.Schedules[limit-1].Name
			break
		}
		resp.Schedules = append(resp.Schedules, x.wire(v, &info))
	}
	return resp, nil
}

// Delete removes a schedule.
func (x *schedules) Delete(ctx context.Context, req *apiv1.DeleteScheduleRequest) (*apiv1.DeleteScheduleResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.DeleteSchedule{Name: req.Name})
	return &apiv1.DeleteScheduleResponse{Position: at}, err
}

// Pause keeps a schedule from starting anything.
func (x *schedules) Pause(ctx context.Context, req *apiv1.PauseScheduleRequest) (*apiv1.PauseScheduleResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.PauseSchedule{Name: req.Name, Reason: req.Reason})
	return &apiv1.PauseScheduleResponse{Position: at}, err
}

// Resume lets a paused schedule go on.
func (x *schedules) Resume(ctx context.Context, req *apiv1.ResumeScheduleRequest) (*apiv1.ResumeScheduleResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.ResumeSchedule{Name: req.Name})
	return &apiv1.ResumeScheduleResponse{Position: at}, err
}

// Run starts what a schedule starts.
func (x *schedules) Run(ctx context.Context, req *apiv1.RunScheduleRequest) (*apiv1.RunScheduleResponse, error) {
	out, err := x.s.change(ctx, req.RequestId, &fsm.RunSchedule{Name: req.Name})
	if err != nil {
		return nil, err
	}
	return &apiv1.RunScheduleResponse{ExecutionId: idText(out.Result.Exec), Position: out.Position.String()}, nil
}

// Next tells when a schedule runs next.
func (x *schedules) Next(ctx context.Context, req *apiv1.NextRunsRequest) (*apiv1.NextRunsResponse, error) {
	count := int(req.Count)
	switch {
	case count < 0 || count > maxUpcoming:
		return nil, readError(badField("count", "must be 0 to "+strconv.Itoa(maxUpcoming)))
	case (req.Name == "") == (req.Source == ""):
		return nil, readError(badField("name", "give either this or source"))
	case count == 0:
		count = upcomingRuns
	}
	after := fsm.Millis(time.Now().UnixMilli())
	v, err := x.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	var parsed *def.Schedule
	if req.Source != "" {
		if _, parsed, err = x.read(ctx, req.Source); err != nil {
			return nil, readError(err)
		}
	} else {
		info, ok := v.Schedule(req.Name)
		if !ok {
			return nil, readError(notFound("schedule", req.Name))
		}
		parsed, after = info.Parsed, max(after, v.Time())
	}
	if req.After != nil {
		after = fsm.Millis(req.After.AsTime().UnixMilli())
	}
	times, err := x.s.deps.Upcoming(v, parsed, after, count)
	if err != nil {
		return nil, readError(badField("source", err.Error()))
	}
	resp := &apiv1.NextRunsResponse{}
	for _, o := range times {
		c := parsed.Crons[o.Cron]
		resp.Runs = append(resp.Runs, &apiv1.NextRun{Time: instant(o.At), CronExpression: c.Expression, ZoneId: c.Zone})
	}
	return resp, nil
}

// Runs gives the last runs of a schedule. The numbers of the states are the same on both
// sides.
func (x *schedules) Runs(ctx context.Context, req *apiv1.ListRunsRequest) (*apiv1.ListRunsResponse, error) {
	info, v, err := x.find(ctx, req.Name, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListRunsResponse{Position: position(v).String()}
	for _, r := range info.Runs {
		resp.Runs = append(resp.Runs, &apiv1.ScheduleRun{
			Id: r.ID.String(), Scheduled: instant(r.At), Executed: instant(r.Executed), State: apiv1.ScheduleRun_State(r.State),
			ExecutionId: idText(r.Exec), Reason: validText(r.Reason), Cron: r.Cron, Manual: r.Manual,
		})
	}
	return resp, nil
}
