package build

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A replay job is an internal execution whose only task asks a worker of a build to replay another execution. The task
// waits in that build's queue for the function, so it needs no further permission, and it wakes a serverless worker.
// Its lease may read the input and the calls of the other execution. Searches, listeners, traces and the counts of
// executions omit the job, and it is deleted instead of archived.

// ReplayJobStay lets a node that lags read the result of a job.
const ReplayJobStay types.Millis = 10_000

// StartReplay starts a replay job on the current build. It ignores the command if the execution is not Replayable.
func StartReplay(s *state.State, c *command.StartReplay) (command.Result, *command.Rejection) {
	if rej := CheckDrainTarget(s, c.Build); rej != nil {
		return command.Result{}, rej
	}
	fn, ok := Replayable(s, c.Exec, c.Build)
	if !ok {
		return command.Result{Ignored: true}, nil
	}
	e := s.ExecOf(fn)
	continues := "false"
	if mayContinue(e, fn) {
		continues = "true"
	}
	return s.ApplyChange(state.Change{Op: state.OpStart, Start: state.StartChange{
		Replay: &state.ReplayJob{Of: c.Exec, Build: c.Build}, Origin: state.TraceOrigin{Source: state.ByExecution},
		Request: &command.StartExecution{
			Definition: replayDefinition(s.PlanOf(e), c.Seconds), Priority: command.MaxPriority, Context: e.RequestContext(),
			Input: []byte(command.Join(`{"executionId":"`, e.ID.String(), `","mayContinue":`, continues, "}")),
		},
	}})
}

// Replayable returns the task of an open function that a build declares.
func Replayable(s *state.State, id types.ExecID, build string) (*state.Task, bool) {
	e, ok := s.Find(id)
	if !ok || e.Status.Terminal() || !RunsIn(s, e, build) || DeclaredVersion(s, build, s.PlanOf(e).Name, s.PlanOf(e).Version) == 0 {
		return nil, false
	}
	return ActiveFunctionTask(s, e)
}

// replayDefinition allows no retry, so that a replay which crashes its worker reaches no second one.
func replayDefinition(function *def.Plan, seconds int32) []byte {
	name := string(expr.AppendString(nil, def.FunctionQueue(function.Name, function.Version)))
	return []byte(command.Join(`{"name":"pawl.replay","timeoutPolicy":"TIME_OUT_WF","timeoutSeconds":`, command.Itoa(int64(seconds)),
		`,"tasks":[{"name":`, name, `,"taskReferenceName":"$replay","type":"SIMPLE","taskDefinition":{"name":`, name, `,"retryCount":0},`,
		`"inputParameters":{"executionId":"${workflow.input.executionId}","mayContinue":"${workflow.input.mayContinue}"}}]}`))
}

// LinkReplayJob links a new replay job to the execution that it replays. It does nothing for other starts.
func LinkReplayJob(s *state.State, c *state.Change) {
	if job := c.Start.Replay; job != nil {
		s.Link(c.E, func(l *state.Links) { l.Replay = job })
	}
}
