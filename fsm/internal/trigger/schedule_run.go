package trigger

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RunSchedule starts a run immediately. It ignores a pause, a hold and the overlap policy.
func RunSchedule(s *state.State, c *command.RunSchedule) (command.Result, *command.Rejection) {
	x, ok := s.Schedules.Get(c.Name)
	if !ok {
		return command.Result{}, noSchedule(c.Name)
	}
	x = s.Schedules.Mut(x) // the start changes it too
	r := newScheduleRun(s, x, command.Occurrence{At: s.Now})
	r.State, r.Manual = state.RunExecuted, true
	exec, rej := startRun(s, x, &r)
	if rej != nil {
		return command.Result{}, rej
	}
	r.Exec = exec
	noteRun(s, x, r)
	return command.Result{Exec: exec}, nil
}

// startScheduled starts what a schedule starts for one of its times. A start that fails
// is noted, and stops no later one.
func startScheduled(s *state.State, x *state.Schedule, o command.Occurrence) *state.Schedule {
	r := newScheduleRun(s, x, o)
	refused, fault := s.Guarded(func() (rej *command.Rejection) {
		r.Exec, rej = startRun(s, x, &r)
		return rej
	})
	if refused.Unsearched() && deferRun(s, x.Parsed.Name, o) {
		return s.Schedules.Mut(x)
	}
	r.State = state.RunExecuted
	if fault || refused != nil {
		r.State, r.Exec, r.Reason = state.RunFailed, types.ExecID{}, s.Wording("an internal error occurred", "the machine caught a fault of its own")
	}
	if refused != nil {
		r.Reason = command.Truncate(s.StoredReason(refused))
	}
	x = s.Schedules.Mut(x)
	if r.State == state.RunExecuted {
		if x.Buffered.At != 0 { // by a policy that has changed since: it waits for the newest run
			s.Awaits.Drop(state.AwaitKey{Exec: x.Last, Name: x.Parsed.Name})
			s.Awaits.Put(state.AwaitKey{Exec: r.Exec, Name: x.Parsed.Name}, state.None{})
			tellAwaiting(s, r.Exec) // which may have ended at once
		}
		x.Last = r.Exec
	}
	noteRun(s, x, r)
	return x
}

// startRun starts an execution that has in its input what it is started for.
func startRun(s *state.State, x *state.Schedule, r *state.ScheduleRun) (types.ExecID, *command.Rejection) {
	c, failure := ScheduleStartRequest(x)
	if failure != "" {
		return types.ExecID{}, command.Reject(command.Malformed, failure)
	}
	if context := triggerContext(s, command.CronTrigger, x.Parsed.Name, c); context != "" {
		c.Context = context.With("pawl.scheduledTime", string(def.AppendInstant(nil, int64(r.At))))
	} else {
		c.Input = inputWithRun(x, c.Input, r)
	}
	if rej := command.ValidateBody(c); rej != nil {
		return types.ExecID{}, rej
	}
	res, rej := flow.Start(s, c, false, "", state.TraceOrigin{}, dispatch.ScheduledWork(s, x, r))
	if rej == nil {
		startedBy(s, x.Parsed.Name, res)
	}
	return res.Exec, rej
}

// startedBy records that a schedule has started an execution, or has found it by its idempotency key.
func startedBy(s *state.State, name string, res command.Result) {
	if e, ok := s.Find(res.Exec); ok && !res.Repeated && s.Since(state.OverlapSeesAllRuns) {
		s.Link(s.Executions.Mut(e), func(l *state.Links) { l.Schedule = name })
	}
	s.TrackRun(name, res.Exec)
}

// newScheduleRun numbers a run like an execution, since both come to be at an entry.
func newScheduleRun(s *state.State, x *state.Schedule, o command.Occurrence) state.ScheduleRun {
	id := s.NextID()
	cron := x.Parsed.Crons[min(int(o.Cron), len(x.Parsed.Crons)-1)] // there may be fewer since it was planned
	return state.ScheduleRun{ID: types.TaskID{Exec: types.ExecID{Hi: id.Hi, Lo: id.Lo | state.KindScheduleRun<<32}}, At: o.At, Executed: s.Now,
		Cron: command.Join(cron.Expression, " ", cron.Zone)}
}

func noteRun(s *state.State, x *state.Schedule, r state.ScheduleRun) {
	x.Runs = append(slices.Clip(x.Runs[max(0, len(x.Runs)+1-MaxRecordedRuns):]), r)
	s.Emit(command.Event{Kind: command.ScheduleRan, Ref: x.Parsed.Name, Exec: r.Exec, Reason: r.Reason})
}

// ScheduleStartRequest reads the start that a schedule makes.
func ScheduleStartRequest(x *state.Schedule) (c *command.StartExecution, failure string) {
	in, _ := expr.Get(x.Source.Raw, "startWorkflowRequest")
	q := command.ObjectReader{In: in, Of: "StartWorkflowRequest"}
	c = &command.StartExecution{Definition: q.Object("workflowDef")}
	return c, q.ReadStart(c)
}

// inputWithRun adds the metadata of a run to its input, as Conductor does.
func inputWithRun(x *state.Schedule, input []byte, r *state.ScheduleRun) []byte {
	b := expr.AppendString([]byte(`{"_startedByScheduler":`), x.Parsed.Name)
	b = command.AppendInt(append(b, `,"_scheduledTime":`...), int64(r.At))
	b = command.AppendInt(append(b, `,"_executedTime":`...), int64(r.Executed))
	b = expr.AppendString(append(b, `,"_executionId":`...), r.ID.String())
	b = expr.AppendString(append(b, `,"_schedulerCron":`...), r.Cron)
	b = append(b, '}')
	if input = expr.Merge(input, b); len(input) == 0 {
		return b
	}
	return input
}
