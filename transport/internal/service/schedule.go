package service

import (
	"context"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// UpcomingRuns is how many next runs are told when nobody says how many.
	UpcomingRuns = 5
	// maxUpcoming bounds them: a rare time may take a while to find.
	maxUpcoming = 100
)

// schedules serves ScheduleService.
type schedules struct{ node *node.Node }

// read gives a schedule, JSON or YAML, as JSON and parsed, or says all that is wrong with
// it.
func (x *schedules) read(ctx context.Context, source string) ([]byte, *def.Schedule, error) {
	raw, err := sourceOf(source)
	if err != nil {
		return nil, nil, err
	}
	parsed, problems := def.ParseSchedule(raw)
	found, err := x.node.ScriptProblems(ctx, def.ShapeSchedule.Programs(raw))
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
		return nil, wire.ChangeError(err)
	}
	warnings := wireProblems(scheduleWarnings(ctx, x.node, source))
	at, err := changed(ctx, x.node, req.RequestId, &fsm.PutSchedule{Source: source})
	return &apiv1.PutScheduleResponse{Position: at, Warnings: warnings}, err
}

// find gives a schedule and the state that it is read from.
func (x *schedules) find(ctx context.Context, name string, r *apiv1.Read) (fsm.ScheduleInfo, fsm.View, error) {
	v, err := x.node.View(ctx, r)
	if err != nil {
		return fsm.ScheduleInfo{}, v, err
	}
	info, ok := v.Schedule(name)
	if !ok {
		return info, v, wire.ReadError(wire.NotFound("schedule", name))
	}
	return info, v, nil
}

// Get gives one schedule.
func (x *schedules) Get(ctx context.Context, req *apiv1.GetScheduleRequest) (*apiv1.GetScheduleResponse, error) {
	info, v, err := x.find(ctx, req.Name, req.Read)
	if err != nil {
		return nil, err
	}
	return &apiv1.GetScheduleResponse{Schedule: x.wire(v, &info), Position: wire.Position(v).String()}, nil
}

func (x *schedules) wire(v fsm.View, s *fsm.ScheduleInfo) *apiv1.Schedule {
	return &apiv1.Schedule{Name: s.Name, Source: wire.Text(s.Source), Created: wire.Timestamp(s.Created), Updated: wire.Timestamp(s.Updated),
		Paused: s.Paused, PausedReason: wire.ValidText(s.Reason), NextRun: wire.Timestamp(v.NextRun(s.Name, x.node.Deps.Upcoming)),
		Missed: int64(s.Missed.Count), LastMissed: wire.Timestamp(s.Missed.Last)}
}

// List gives a page of schedules.
func (x *schedules) List(ctx context.Context, req *apiv1.ListSchedulesRequest) (*apiv1.ListSchedulesResponse, error) {
	limit := int(req.Limit)
	if limit < 0 || limit > fsm.MaxPage {
		return nil, wire.ReadError(wire.BadField("limit", "must be 0 to "+strconv.Itoa(fsm.MaxPage)))
	}
	if limit == 0 {
		limit = fsm.DefaultPage
	}
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListSchedulesResponse{Position: wire.Position(v).String()}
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
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteSchedule{Name: req.Name})
	return &apiv1.DeleteScheduleResponse{Position: at}, err
}

// Pause keeps a schedule from starting anything.
func (x *schedules) Pause(ctx context.Context, req *apiv1.PauseScheduleRequest) (*apiv1.PauseScheduleResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.PauseSchedule{Name: req.Name, Reason: req.Reason})
	return &apiv1.PauseScheduleResponse{Position: at}, err
}

// Resume lets a paused schedule go on.
func (x *schedules) Resume(ctx context.Context, req *apiv1.ResumeScheduleRequest) (*apiv1.ResumeScheduleResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.ResumeSchedule{Name: req.Name})
	return &apiv1.ResumeScheduleResponse{Position: at}, err
}

// Run starts what a schedule starts.
func (x *schedules) Run(ctx context.Context, req *apiv1.RunScheduleRequest) (*apiv1.RunScheduleResponse, error) {
	out, err := x.node.Change(ctx, req.RequestId, &fsm.RunSchedule{Name: req.Name})
	if err != nil {
		return nil, err
	}
	return &apiv1.RunScheduleResponse{ExecutionId: wire.ExecIDText(out.Result.Exec), Position: out.Position.String()}, nil
}

// Next tells when a schedule runs next.
func (x *schedules) Next(ctx context.Context, req *apiv1.NextRunsRequest) (*apiv1.NextRunsResponse, error) {
	count := int(req.Count)
	switch {
	case count < 0 || count > maxUpcoming:
		return nil, wire.ReadError(wire.BadField("count", "must be 0 to "+strconv.Itoa(maxUpcoming)))
	case (req.Name == "") == (req.Source == ""):
		return nil, wire.ReadError(wire.BadField("name", "give either this or source"))
	case count == 0:
		count = UpcomingRuns
	}
	after := fsm.Millis(time.Now().UnixMilli())
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	var parsed *def.Schedule
	if req.Source != "" {
		if _, parsed, err = x.read(ctx, req.Source); err != nil {
			return nil, wire.ReadError(err)
		}
	} else {
		info, ok := v.Schedule(req.Name)
		if !ok {
			return nil, wire.ReadError(wire.NotFound("schedule", req.Name))
		}
		parsed, after = info.Parsed, max(after, v.Time())
	}
	if req.After != nil {
		after = fsm.Millis(req.After.AsTime().UnixMilli())
	}
	times, err := x.node.Deps.Upcoming(v, parsed, after, count)
	if err != nil {
		return nil, wire.ReadError(wire.BadField("source", err.Error()))
	}
	resp := &apiv1.NextRunsResponse{}
	for _, o := range times {
		c := parsed.Crons[o.Cron]
		resp.Runs = append(resp.Runs, &apiv1.NextRun{Time: wire.Timestamp(o.At), CronExpression: c.Expression, ZoneId: c.Zone})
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
	resp := &apiv1.ListRunsResponse{Position: wire.Position(v).String()}
	for _, r := range info.Runs {
		resp.Runs = append(resp.Runs, &apiv1.ScheduleRun{
			Id: r.ID.String(), Scheduled: wire.Timestamp(r.At), Executed: wire.Timestamp(r.Executed), State: apiv1.ScheduleRun_State(r.State),
			ExecutionId: wire.ExecIDText(r.Exec), Reason: wire.ValidText(r.Reason), Cron: r.Cron, Manual: r.Manual,
		})
	}
	return resp, nil
}
