package view

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
)

// ScheduledRun is a run with the schedule that it is of.
type ScheduledRun struct {
	state.ScheduleRun
	Schedule *def.Schedule
}

// SearchSchedules gives schedules, by name unless the query has an order. total counts
// all that it selects.
func (v View) SearchSchedules(q Query) (found []ScheduleInfo, total int, err error) {
	hits, total, err := search.Pick(SearchQuery(&q), search.Schedules, int64(v.Time()), func(yield func(scheduleSubject) bool) {
		for x := range v.Schedules("") {
			if !yield(scheduleSubject(x)) {
				return
			}
		}
	})
	for _, x := range hits {
		found = append(found, ScheduleInfo(x))
	}
	return found, total, wrongQuery(err)
}

// SearchRuns gives runs of schedules, as far as those remember them: by the time that
// they were scheduled for, latest first, unless the query has another order.
func (v View) SearchRuns(q Query) (found []ScheduledRun, total int, err error) {
	if q.Sort == "" {
		q.Sort = "scheduledTime:DESC"
	}
	hits, total, err := search.Pick(SearchQuery(&q), search.Runs, int64(v.Time()), func(yield func(runSubject) bool) {
		for x := range v.Schedules("") {
			for _, r := range x.Runs {
				if !yield(runSubject{ScheduleRun: r, Schedule: x.Parsed}) {
					return
				}
			}
		}
	})
	for _, x := range hits {
		found = append(found, ScheduledRun(x))
	}
	return found, total, wrongQuery(err)
}

// scheduleSubject is a schedule under search.
type scheduleSubject ScheduleInfo

func (x scheduleSubject) Size() int { return 0 }
func (x scheduleSubject) Value(f search.Field) search.Value {
	switch f {
	case search.Schedule:
		return search.Text(x.Name)
	case search.WorkflowType:
		return search.Text(startedBy(x.Parsed))
	case search.Paused:
		if x.Paused {
			return search.Text("true")
		}
		return search.Text("false")
	case search.Start:
		return search.Time(x.Created)
	case search.Update:
		return search.Time(x.Updated)
	case search.Reason:
		return search.Text(x.Reason)
	}
	if x.Paused || len(x.Next) == 0 {
		return search.Value{Null: true}
	}
	return search.Time(x.Next[0].At)
}

// startedBy names the definition of which a schedule starts executions.
func startedBy(x *def.Schedule) string {
	if x.Start == nil {
		return ""
	}
	return x.Start.Name
}

// runSubject is a run of a schedule under search.
type runSubject ScheduledRun

func (x runSubject) Size() int { return 0 }
func (x runSubject) Value(f search.Field) search.Value {
	switch f {
	case search.Schedule:
		return search.Text(x.Schedule.Name)
	case search.Status:
		return search.Text(x.State.String())
	case search.Scheduled:
		return search.Time(x.At)
	case search.Start:
		return search.Time(x.Executed)
	case search.WorkflowType:
		return search.Text(startedBy(x.Schedule))
	case search.WorkflowID:
		if x.Exec.IsZero() {
			return search.Value{Null: true}
		}
		return search.Text(x.Exec.String())
	case search.TaskID:
		return search.Text(x.ID.String())
	}
	return search.Text(x.Reason)
}
