package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// TaskInfo is one attempt at one step as readers see it. An open task of an execution
// that has ended shows as CANCELED.
type TaskInfo struct {
	ID              types.TaskID
	Ref             string // with iteration suffix
	Step            string // without it
	Within          uint32 // serial of the dynamic fork that it is a member of, else of its loop
	Name            string // task definition name
	Type            string // as Conductor shows it: the name for SIMPLE, FORK for a fork
	Kind            string // type of the step in the definition
	Status          types.TaskStatus
	Seq             uint32
	Retry           uint32
	Iteration       uint32
	RetriedOf       types.TaskID
	Retried         bool // a further attempt has replaced it
	Executed        bool // its successors have been made
	Scheduled       types.Millis
	Started         types.Millis
	Ended           types.Millis
	Updated         types.Millis
	Input           state.MaskedJSON
	Output          state.MaskedJSON
	Reason          string
	Worker          string
	Lease           command.Lease // 0 unless leased now
	DoneLease       command.Lease // the lease under which it was finished
	Unfenced        bool          // finished by a report without a lease
	Queue           command.Queue
	Child           types.ExecID
	Polls           uint32
	StartDelay      int64 // seconds
	CallbackSeconds int64
	Due             types.Millis // when its timer fires, 0 when none
	// After is the highest journal number at the time of a function's call, and Entry is the call's own.
	After, Entry uint32
	Compensation bool // it undoes an earlier call or step
	// ChangedArguments means that a replay has used the call's result for other arguments.
	ChangedArguments bool
	CallKey          string              // as Call.Key
	Branch           []types.BranchLevel // the path to the branch of a call; read only
	Suspended        bool                // a function that waits for its calls without a worker
	Parked           bool                // a call that waits for command.ResolveParked
	MayRepeat        string              // Call.MayRepeat, while the call is parked because of it
	// Checkpoint is nil if the attempt has none. Progressed is the time of the newest command.CheckpointTask.
	Checkpoint state.MaskedJSON
	Progressed types.Millis
}

// QueueWait is for how many milliseconds the task has waited for its worker, or waits again
// after a callback.
func (t *TaskInfo) QueueWait(now types.Millis) int64 {
	if t.Updated > 0 && t.CallbackSeconds > 0 {
		return max(0, int64(now-t.Updated)-t.CallbackSeconds*1000)
	}
	if t.Started == 0 {
		return 0
	}
	return max(0, int64(t.Started-t.Scheduled))
}

// TaskSummary describes a task without its payloads.
func TaskSummary(s *state.State, e *state.Execution, t *state.Task) TaskInfo {
	n := s.NodeOf(e, t.Node)
	i := TaskInfo{
		ID: t.ID, Ref: VisibleRef(s, t), Name: shownName(n), Type: state.ShownType(n), Kind: n.Type,
		Status: EffectiveStatus(e, t), Seq: t.Seq, Retry: t.Retry, Iteration: shownIteration(n, t), Retried: t.Retried,
		Executed: t.PassedOn, Scheduled: t.Scheduled, Started: t.Start, Ended: t.End, Updated: t.Updated,
		Reason: t.Reason, Worker: t.Worker, Lease: t.Lease, Progressed: t.Progress().Reported,
		DoneLease: t.DoneLease, Unfenced: t.Unfenced, Child: t.Child, Polls: t.Polls, StartDelay: int64(t.StartDelay),
		CallbackSeconds: t.Callback, Due: t.Due.At, Step: t.Ref, Within: within(s, e, t), Suspended: t.Suspended && t.Place == state.PlaceWaiting && !e.Over(t),
	}
	if n.Called != 0 {
		c := &s.CallOf(t).Call
		i.After, i.Entry, i.Compensation = c.After, t.Entry, c.Compensation
		i.ChangedArguments, i.Branch, i.CallKey = c.ChangedArguments, c.Branch.Path, c.Options().Key
	}
	if i.Parked = t.IsParkedCall() && !e.Over(t); i.Parked && s.ParkedClassOf(t) != state.ParkedFailure {
		i.MayRepeat = s.CallOf(t).Call.Repeat().Of
	}
	i.Compensation = i.Compensation || e.IsCompensation(t)
	if state.MayNeedJob(n.Kind) { // leases of internal jobs are hidden from clients
		i.Lease, i.DoneLease = 0, 0
	}
	if i.Status != t.Status { // swept only in what readers see
		i.Ended, i.Lease = e.EndTime, 0
	}
	if t.Status == types.TaskStatusSkipped {
		i.Type = n.Name // as Conductor shows steps that a verb skips
	}
	if t.RetriedOf != 0 {
		i.RetriedOf = types.TaskID{Exec: e.ID, Serial: t.RetriedOf}
	}
	if t.Job != state.JobNone {
		i.Due = 0
	} else if q, ok := s.Queues.Get(t.Queue); ok {
		i.Queue = q.Name
	}
	return i
}

// VisibleRef is a record's reference name as clients see it: with the iterations of
// the loops around it, outermost first.
func VisibleRef(s *state.State, t *state.Task) string {
	if t.Loop == 0 {
		return t.Ref
	}
	suffix := ""
	for depth := 0; t.Loop != 0 && depth < state.MaxInline; depth++ {
		suffix = command.Join("__", command.Itoa(int64(t.Iteration)), suffix)
		outer, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.Loop})
		if !ok {
			break
		}
		if outer.Loop == 0 {
			return command.Join(t.Ref, suffix)
		}
		t = &state.Task{ID: outer.ID, Ref: t.Ref, Loop: outer.Loop, Iteration: outer.Iteration}
	}
	return command.Join(t.Ref, suffix)
}

// EffectiveStatus is a record's status as every reader sees it: what is open in an
// execution that has ended is canceled, whether or not the sweep has come to it.
func EffectiveStatus(e *state.Execution, t *state.Task) types.TaskStatus {
	if t.Open() && e.Over(t) {
		return types.TaskStatusCanceled
	}
	return t.Status
}

// shownIteration is the round that a record belongs to. A loop shows the one it is in.
func shownIteration(n *def.Node, t *state.Task) uint32 {
	if n.Kind == def.DoWhile {
		return t.Loops.Cur
	}
	return t.Iteration
}

func shownName(n *def.Node) string {
	if n.Kind == def.Fork || n.Kind == def.DynamicFork {
		return "FORK"
	}
	return n.Name
}

// within returns the serial of the dynamic fork that a task is a member of, or else the serial of its loop.
func within(s *state.State, e *state.Execution, t *state.Task) uint32 {
	if t.Member != 0 {
		return s.Base(e, t.Node).Fragment
	}
	return t.Loop
}

// StepInfo is what is defined of the step that a task is an attempt at.
type StepInfo struct {
	Source []byte // the step as written, with what was given or made up for this one
	// Type is the task type that holds now: the one inside the step or the registered one,
	// as written; nil when there is none.
	Type []byte
	// ResponseSeconds is how long a worker may be silent; 0: no limit.
	ResponseSeconds int64
	// Rate is how many may be leased in RateSeconds; 0: no limit.
	Rate, RateSeconds    int32
	Isolation, Namespace string
}

// StepForWorker implements View.StepForWorker.
func StepForWorker(s *state.State, id types.TaskID) (StepInfo, bool) {
	t, ok := s.FindTask(id)
	if !ok {
		return StepInfo{}, false
	}
	e := s.ExecOf(t)
	n := s.NodeOf(e, t.Node)
	tt := build.TypeOfTask(s, t, n)
	i := StepInfo{
		Source: written(s, e, t, n), Type: tt.Source, Rate: tt.RateLimit, Isolation: tt.Isolation, Namespace: tt.Namespace,
	}
	if n.InCode() {
		i.Type = tt.SourceInCode(n.Name)
	}
	if tt.RateLimit > 0 {
		i.RateSeconds = tt.RateWindow
	}
	if n.Kind.Leased() {
		i.ResponseSeconds = tt.ResponseTimeout
	}
	return i, true
}

// written is the step of a record as written. Members of a dynamic fork that are alike
// share a node, so each is written out for itself.
func written(s *state.State, e *state.Execution, t *state.Task, n *def.Node) []byte {
	if e.IsCompensation(t) {
		return expr.SetKey(n.Written, "taskReferenceName", expr.AppendString(nil, t.Ref))
	}
	if n.Called != 0 {
		return def.ConductorCall(n, t.Ref, s.CallOf(t).Call.Version)
	}
	if t.Member == 0 {
		return def.ConductorStep(n.Written)
	}
	return s.MembersOf(e, s.Base(e, t.Node).Fragment).AppendGiven(nil, int(t.Member)-1)
}
