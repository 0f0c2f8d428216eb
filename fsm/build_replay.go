package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A replay job is an internal execution whose only task asks a worker of a build to replay another execution. The task
// waits in that build's queue for the function, so it needs no further permission, and it wakes a serverless worker.
// Its lease may read the input and the calls of the other execution. Searches, listeners, traces and the counts of
// executions omit the job, and it is deleted instead of archived.

const (
	// MaxReplaySeconds is the longest timeout of a replay. A client waits for the result in one request.
	MaxReplaySeconds = 60
	// replayJobStay lets a node that lags read the result of a job.
	replayJobStay Millis = 10_000
)

// replayJob is never changed in place.
type replayJob struct {
	of    ExecID
	build string
}

func (j *replayJob) fields(f *store.Codec) {
	execID(f, 1, &j.of)
	store.Str(f, 2, &j.build)
}

func (e *execution) isReplayJob() bool { return e.links != nil && e.links.replay != nil }

// StartReplay starts a replay job, and returns its id. Result.Ignored means that the execution cannot be replayed now.
type StartReplay struct {
	Exec    ExecID
	Build   string // the current build
	Seconds int32  // the timeout of the job
}

func (c *StartReplay) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Str(f, 2, &c.Build)
	store.Signed(f, 3, &c.Seconds)
}

func (c *StartReplay) validate() *Rejection {
	if c.Seconds < 1 || c.Seconds > MaxReplaySeconds {
		return badField("timeout_seconds", "must be from 1 to ", itoa(MaxReplaySeconds))
	}
	return first(checkExec("execution", c.Exec), CheckBuildName("target", c.Build))
}

func (s *State) doStartReplay(c *StartReplay) (Result, *Rejection) {
	if rej := s.checkDrainTarget(c.Build); rej != nil {
		return Result{}, rej
	}
	fn, ok := s.replayable(c.Exec, c.Build)
	if !ok {
		return Result{Ignored: true}, nil
	}
	e := s.execOf(fn)
	mayContinue := "false"
	if e.mayContinue(fn) {
		mayContinue = "true"
	}
	return s.applyChange(change{op: opStart, start: startChange{
		replay: &replayJob{c.Exec, c.Build}, origin: traceOrigin{source: byExecution},
		request: &StartExecution{
			Definition: replayDefinition(s.planOf(e), c.Seconds), Priority: MaxPriority, Context: e.requestContext(),
			Input: []byte(join(`{"executionId":"`, e.id.String(), `","mayContinue":`, mayContinue, "}")),
		},
	}})
}

// replayable returns the task of an open function that a build declares.
func (s *State) replayable(id ExecID, build string) (*task, bool) {
	e, ok := s.find(id)
	if !ok || e.status.Terminal() || !s.runsIn(e, build) || s.declaredVersion(build, s.planOf(e).Name, s.planOf(e).Version) == 0 {
		return nil, false
	}
	return s.activeFunctionTask(e)
}

// replayDefinition allows no retry, so that a replay which crashes its worker reaches no second one.
func replayDefinition(function *def.Plan, seconds int32) []byte {
	name := string(expr.AppendString(nil, def.FunctionQueue(function.Name, function.Version)))
	return []byte(join(`{"name":"pawl.replay","timeoutPolicy":"TIME_OUT_WF","timeoutSeconds":`, itoa(int64(seconds)),
		`,"tasks":[{"name":`, name, `,"taskReferenceName":"$replay","type":"SIMPLE","taskDefinition":{"name":`, name, `,"retryCount":0},`,
		`"inputParameters":{"executionId":"${workflow.input.executionId}","mayContinue":"${workflow.input.mayContinue}"}}]}`))
}

func linkReplayJob(s *State, c *change) {
	if job := c.start.replay; job != nil {
		s.link(c.e, func(l *links) { l.replay = job })
	}
}

// ReplayedExecution returns the execution whose calls the leases of id may read. That is id itself, unless it is a replay job.
func (v View) ReplayedExecution(id ExecID) ExecID {
	if e, ok := stateOf(v).find(id); ok && e.isReplayJob() {
		return e.links.replay.of
	}
	return id
}

// ReplayFailure returns the reason with which a worker has failed a replay job, or "".
func (v View) ReplayFailure(job ExecID) string {
	if t, ok := stateOf(v).findTask(TaskID{Exec: job, Serial: 1}); ok {
		return t.reason
	}
	return ""
}
