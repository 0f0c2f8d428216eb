package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// BeginJob lets a record wait for work of the server itself.
func BeginJob(s *state.State, t *state.Task, k state.JobKind) {
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	e := s.Executions.Mut(s.ExecOf(t))
	e.Jobs = state.AddCount(e.Jobs, 1)
	t.Job = k
	name := k.Queue()
	t.Queue = dispatch.InternQueue(s, name, string(name)).ID
	t.Place, t.Ready = state.PlaceReady, s.Now
	dispatch.EnterPlace(s, t)
}

// JobOutcome is the outcome of a job.
type JobOutcome struct {
	result  []byte
	Failure command.JobFailure
	Message string
	Line    int32
}

// text says what went wrong, without where.
func (a JobOutcome) text() string {
	switch {
	case a.Failure == command.JobTimedOut:
		return "Script not evaluated within 4 seconds, interrupted."
	case a.Message != "":
		return a.Message
	case a.Failure == command.JobDied:
		return "the process that evaluated the script ended"
	}
	return "the script failed"
}

// ScriptError says what went wrong and where, as Conductor words it.
func (a JobOutcome) ScriptError() string {
	if a.Failure != command.JobThrew && a.Failure != command.JobMalformed {
		return a.text()
	}
	if a.Line == 0 {
		return command.Join("Error evaluating the script `", a.text(), "`")
	}
	return command.Join("Error evaluating the script `", a.text(), "` at line ", command.Itoa(int64(a.Line)))
}

// ThrownOutcome is the answer of a script that was evaluated here and threw.
func ThrownOutcome(err *expr.ScriptError) JobOutcome {
	return JobOutcome{Failure: command.JobThrew, Message: err.Message, Line: int32(err.Line)}
}

// FinishJob continues a task with the outcome of its server job.
func FinishJob(s *state.State, c *command.FinishJob) (command.Result, *command.Rejection) {
	t, done, rej := dispatch.FencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return command.Result{}, rej
	}
	e := s.ExecOf(t)
	if !state.MayNeedJob(s.NodeOf(e, t.Node).Kind) {
		return command.Result{}, command.Reject(command.Conflict, "task ", c.Task.String(), ": lease ", c.Lease.String(), " belongs to a worker, not to a server job")
	}
	if done {
		return dispatch.RepeatedResult(t), nil
	}
	r := Enter(s, e)
	t = s.Tasks.Mut(t)
	t.DoneLease, t.DoneIndex = c.Lease, s.Index
	answer(s, r, t, JobOutcome{result: c.Result, Failure: c.Failure, Message: c.Message, Line: c.Line})
	Leave(s, r)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// LoseJob ends a job whose last lease has passed without an answer.
func LoseJob(s *state.State, e *state.Execution, t *state.Task) {
	r := Enter(s, e)
	answer(s, r, t, JobOutcome{Failure: command.JobLost, Message: "script worker lost"})
	Leave(s, r)
}

// answer does what the record's own step does with the outcome of its job.
func answer(s *state.State, r *state.Run, t *state.Task, a JobOutcome) {
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	n := s.NodeOf(r.E, t.Node)
	if len(a.result) > command.MaxCommandBytes && (n.Kind == def.Switch || n.Kind == def.Join) { // they keep it beside more
		a = JobOutcome{Failure: command.JobThrew, Message: command.RejectTooLarge("result", len(a.result), command.MaxCommandBytes).Message}
	}
	switch n.Kind {
	case def.Switch:
		answerSwitch(s, r, t, n, a)
	case def.Inline, def.Lambda, def.Jq:
		answerInline(s, r, t, n, a)
	case def.DoWhile:
		answerLoop(s, r, t, n, a)
	case def.Join:
		answerJoin(s, r, t, a)
	case def.Wait:
		answerWait(s, r, t, a)
	case def.GetWorkflow, def.SubWorkflow, def.StartWorkflow, def.UpdateTask:
		fetched(s, r, t, n, a)
	default:
		panic("fsm: job of a step that has none")
	}
}

// rest lets a record whose job is over wait on for what it waited for before.
func rest(s *state.State, t *state.Task) {
	t.Place = state.PlaceWaiting
	dispatch.EnterPlace(s, t)
}

// WaitsForArchive makes a task wait for an archive lookup, unless the lookup is done or nothing was ever archived.
func WaitsForArchive(s *state.State, t *state.Task) bool {
	if s.LastLeft == 0 || s.Scratch.Fetched {
		return false
	}
	BeginJob(s, t, state.JobRecall)
	return true
}

// WaitsForKey makes a task wait if the holder of a key must be looked up in the archive first.
func WaitsForKey(s *state.State, t *state.Task, key state.StartIndexKey, strategy command.Strategy) bool {
	if !s.Since(command.OneKeyRule) {
		return !s.Keys.Has(key) && WaitsForArchive(s, t)
	}
	_, rej := HolderOfKey(s, key, strategy)
	if rej != nil {
		BeginJob(s, t, state.JobRecall)
	}
	return rej != nil
}

// fetched runs a step again after its archive lookup.
func fetched(s *state.State, r *state.Run, t *state.Task, n *def.Node, a JobOutcome) {
	if a.Failure != command.JobDone {
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("what has ended could not be looked up: ", a.text()))
		return
	}
	rest(s, t)
	final := true // an execution that is not in State now does not exist
	if s.Since(command.OneKeyRule) {
		o := readLookup(a.result)
		s.Scratch.Holders, s.Scratch.HoldersAt = []command.KeyHolder{{Key: o.Key, Exec: o.Holder}}, o.At
		final = o.At != 0 && o.Holder.IsZero()
	}
	if acts(n.Kind) { // runs as a separate work item
		i := state.Item{Kind: state.ItemAct, Exec: r.E.ID, Serial: t.ID.Serial}
		if final {
			i.Done = 1
		}
		s.Scratch.Soon = append(s.Scratch.Soon, i)
		return
	}
	s.Scratch.Fetched = final
	execute(s, r, t)
	s.Scratch.Fetched = false
}

// readLookup reads a LookupResult.
func readLookup(result []byte) (evidence command.Outside) {
	number := func(field string) uint64 {
		v, _ := expr.Get(result, field)
		n, _ := command.Atoi(v)
		return uint64(n)
	}
	v, _ := expr.Get(result, "holder")
	holder, _ := expr.Unquote(v)
	evidence.Holder, _ = types.ParseExecID(holder) // zero if there is none
	evidence.At, evidence.Key = number("at"), number("key")<<32|number("keyLow")
	return evidence
}
