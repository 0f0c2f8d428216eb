package flow

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MakeJoin creates the JOIN task of a fork, unless the iteration already has it. The flow continues after a skipped
// JOIN.
func MakeJoin(s *state.State, r *state.Run, ref state.NodeRef, loop, iteration uint32) {
	n := s.NodeOf(r.E, ref)
	if r.Stop {
		return
	}
	if x, ok := s.RecordAt(r.E, ref, loop, iteration); ok {
		passOver(s, r, x, n)
		return
	}
	t := NewTask(s, r, ref, n, loop, iteration)
	addTask(s, r, t, n)
}

// countMembers sets the counters of a new JOIN from the members that are there
// already, and shows their names in its input.
func countMembers(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	t.Output = state.Data{Kind: state.DataJoin, Of: t.ID.Serial} // fills as the members end
	if n.ForkOf != def.None {
		countForked(s, e, t, n)
		return
	}
	t.Input = state.RawData(expr.SetKey(t.Input.Bytes(), "joinOn", namesJSON(s, e, t, n.JoinOn)))
	for _, number := range n.JoinOn {
		m := s.NodeOf(e, t.Node.At(number))
		if x, ok := s.RecordAt(e, t.Node.At(number), t.Loop, t.Iteration); ok && x.Settled {
			AddJoinMember(&t.Join, x, m.Permissive)
			continue
		}
		t.Join.Pending++
	}
	s.Spend(len(n.JoinOn) / 64)
}

// countForked sets the counters of the JOIN of a dynamic fork from the members that
// have settled already.
func countForked(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	f, ok := s.RecordAt(e, t.Node.At(n.ForkOf), t.Loop, t.Iteration)
	if !ok || f.Width == 0 {
		if ok && f.Status != types.TaskStatusSkipped {
			t.Fork = f.ID.Serial
		}
		return
	}
	t.Fork = f.ID.Serial
	t.Join = RecountForked(s, e, f)
}

// RecountForked adds up the members of a dynamic fork.
func RecountForked(s *state.State, e *state.Execution, f *state.Task) state.JoinState {
	j := state.JoinState{Pending: f.Width}
	if f.Done == 0 && f.First != 0 { // just made
		return j
	}
	for x := range membersMade(s, e, f) {
		if x.Settled {
			j.Pending--
			AddJoinMember(&j, x, s.NodeOf(e, x.Node).Permissive)
		}
	}
	s.Spend(int(f.Width) / 64)
	return j
}

// membersMade walks the newest attempt of each member of a dynamic fork that has one,
// in the order in which they were made.
func membersMade(s *state.State, e *state.Execution, f *state.Task) func(yield func(*state.Task) bool) {
	return func(yield func(*state.Task) bool) {
		for id, x := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: f.ID.Serial + 1}) {
			if id.Exec != e.ID {
				return
			}
			if x.Member == 0 || x.Retried || s.Hides(e, id.Serial) || s.Base(e, x.Node).Fragment != f.ID.Serial {
				continue
			}
			if !yield(x) {
				return
			}
		}
	}
}

// SettleTask moves the counters of the joins that name t; once, when t will not be tried again.
func SettleTask(s *state.State, r *state.Run, t *state.Task) {
	if t.Settled {
		return
	}
	t.Settled = true
	n := s.NodeOf(r.E, t.Node)
	at := s.Base(r.E, t.Node)
	for _, number := range n.Joiners {
		switch j, ok := s.RecordAt(r.E, at.At(number), t.Loop, t.Iteration); {
		case !ok || !j.Open():
		case s.NodeOf(r.E, j.Node).Kind == def.ExclusiveJoin:
			r.Joins = state.AddSorted(r.Joins, j.ID.Serial)
		default:
			countMember(s, r, s.Tasks.Mut(j), t, n.Permissive)
		}
	}
	if t.Member != 0 {
		settleMember(s, r, t, n)
	}
}

// settleMember counts a member in the JOIN of its fork.
func settleMember(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if j, ok := JoinOf(s, r.E, t); ok && j.Open() {
		countMember(s, r, s.Tasks.Mut(j), t, n.Permissive)
	}
}

// JoinOf is the JOIN that waits for a member of a dynamic fork.
func JoinOf(s *state.State, e *state.Execution, member *state.Task) (*state.Task, bool) {
	f := s.ForkOf(e, member)
	j, ok := s.RecordAt(e, f.Node.At(s.NodeOf(e, f.Node).JoinOf), f.Loop, f.Iteration)
	return j, ok && j.Fork == f.ID.Serial
}

func countMember(s *state.State, r *state.Run, j, member *state.Task, permissive bool) {
	if j.Join.Pending == 0 {
		panic("fsm: join counted below zero")
	}
	j.Join.Pending--
	AddJoinMember(&j.Join, member, permissive)
	if j.Join.Pending == 0 {
		r.Joins = state.AddSorted(r.Joins, j.ID.Serial)
	}
}

// AddJoinMember adds the result of a settled member to the counters of a JOIN. It does not change j.Pending.
func AddJoinMember(j *state.JoinState, member *state.Task, permissive bool) {
	switch {
	case member.Status == types.TaskStatusCompletedWithErrors:
		j.Soft++
	case !member.Status.Successful():
		j.Bad++
		if member.Status == types.TaskStatusCanceled {
			j.BadCanceled++
		}
		if permissive {
			j.PermBad++
		}
	}
}

// closeJoin judges a JOIN whose members have all settled.
func closeJoin(s *state.State, r *state.Run, t *state.Task) {
	if !t.Open() || t.Join.Pending > 0 || t.Job != state.JobNone {
		return
	}
	s.Spend(1)
	if n := s.NodeOf(r.E, t.Node); n.Kind == def.ExclusiveJoin {
		closeExclusive(s, r, t, n)
		return
	} else if n.Source != "" {
		askJoin(s, r, t, n)
		return
	}
	t = s.Tasks.Mut(t)
	j := t.Join
	switch {
	case j.Bad == 0 && j.Soft == 0:
		t = EndTask(s, r, t, types.TaskStatusCompleted, "")
		EmitTask(s, command.TaskCompleted, t)
	case j.Bad == 0:
		t = EndTask(s, r, t, types.TaskStatusCompletedWithErrors, command.Join(memberReasons(s, r.E, t, true), " completed with errors"))
		EmitTask(s, command.TaskCompletedWithErrors, t)
	case j.Bad == j.BadCanceled:
		t = EndTask(s, r, t, types.TaskStatusCanceled, memberReasons(s, r.E, t, false))
		EmitTask(s, command.TaskCanceled, t)
	default:
		t = EndTask(s, r, t, types.TaskStatusFailed, memberReasons(s, r.E, t, false))
		EmitTask(s, command.TaskFailed, t)
	}
}

// memberReasons joins the reasons of the members that did not succeed, in member order;
// or, for soft, the names of those that ended with errors that are allowed.
func memberReasons(s *state.State, e *state.Execution, t *state.Task, soft bool) string {
	if t.Fork != 0 {
		return forkedReasons(s, e, t, soft)
	}
	n := s.NodeOf(e, t.Node)
	var b []byte
	for _, number := range n.JoinOn {
		m, ok := s.RecordAt(e, t.Node.At(number), t.Loop, t.Iteration)
		if !ok {
			continue
		}
		if b = appendReason(s, e, b, m, soft); len(b) > command.MaxReason {
			break
		}
	}
	return string(b)
}

// maxNamedMembers bounds the members looked at for the reasons of a JOIN: they are cut
// at MaxReason anyway.
const maxNamedMembers = 4096

// forkedReasons joins the reasons of the members of a dynamic fork that did not
// succeed, in member order.
func forkedReasons(s *state.State, e *state.Execution, t *state.Task, soft bool) string {
	m := s.MembersOf(e, t.Fork)
	var b []byte
	for i := 0; i < min(m.Len(), maxNamedMembers) && len(b) <= command.MaxReason; i++ {
		if x, ok := s.RecordOf(e, m.Ref(i), t.Loop, t.Iteration); ok {
			b = appendReason(s, e, b, x, soft)
		}
	}
	return string(b)
}

// appendReason adds what a member says that did not succeed, or, for soft, the name of one
// that ended with errors that are allowed.
func appendReason(s *state.State, e *state.Execution, b []byte, m *state.Task, soft bool) []byte {
	if m.Status.Successful() != soft || m.Status == types.TaskStatusCompleted || m.Status == types.TaskStatusSkipped {
		return b
	}
	if len(b) > 0 {
		b = append(b, ' ')
	}
	if soft {
		return append(b, command.Join(s.NodeOf(e, m.Node).Name, "/", m.ID.String())...)
	}
	return append(b, m.Reason...)
}

// askJoin lets the expression of a JOIN say how it ends, now that no member is
// pending. It is asked once; a JOIN that it tells to wait waits until its members
// change, or the execution ends.
func askJoin(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if n.Script != nil {
		budget := expr.Budget{Steps: expr.MaxEvalSteps, Exact: s.Since(command.Version2)}
		result, err := n.Script.Eval(expr.Composite(&render.JoinEnv{S: s, E: r.E, T: t, N: n}), &budget)
		var thrown *expr.ScriptError
		switch {
		case err == nil:
			answerJoin(s, r, t, JobOutcome{result: result.AppendJSON(nil)})
			return
		case errors.As(err, &thrown):
			answerJoin(s, r, t, ThrownOutcome(thrown))
			return
		}
	}
	if _, err := render.JoinInput(s, r.E, t, n); err != nil {
		FailInline(s, r, t, types.TaskStatusFailed, ExpressionFailure(err))
		return
	}
	BeginJob(s, t, state.JobScript)
}

// answerJoin ends a JOIN as its expression says: true, or an object with a status.
func answerJoin(s *state.State, r *state.Run, t *state.Task, a JobOutcome) {
	t = s.Tasks.Mut(t)
	if a.Failure != command.JobDone {
		FailInline(s, r, t, types.TaskStatusFailed, a.ScriptError())
		return
	}
	status, reason := types.TaskStatusInProgress, ""
	switch expr.KindOf(a.result) {
	case expr.Bool:
		if Truth(a.result) {
			status = types.TaskStatusCompleted
		}
	case expr.Map:
		v, _ := expr.Get(a.result, "status")
		name, _ := expr.Unquote(v)
		if st, ok := types.ParseTaskStatus(name); ok {
			status = st
		}
		v, _ = expr.Get(a.result, "reasonForIncompletion")
		reason, _ = expr.Unquote(v)
		if data, ok := expr.Get(a.result, "outputData"); ok && expr.KindOf(data) == expr.Map && expr.Count(data) > 0 {
			if !showInJoin(s, r, t, data) {
				return
			}
		}
	}
	endJoin(s, r, t, status, reason)
}

// showInJoin puts what the expression gives beside the members' outputs.
func showInJoin(s *state.State, r *state.Run, t *state.Task, data []byte) bool {
	budget := &expr.Budget{Steps: state.MaxJobSteps}
	out, err := render.DataValue(s, r.E, t, t.Output).AppendWithin(nil, budget)
	if err == nil {
		out = expr.Merge(out, data)
	}
	if err != nil || len(out) > command.MaxPayload {
		FailInline(s, r, t, types.TaskStatusFailedTerminal, payloadTooLarge(t, len(out)))
		return false
	}
	t.Output = state.RawData(out)
	return true
}

func endJoin(s *state.State, r *state.Run, t *state.Task, status types.TaskStatus, reason string) {
	var kind command.EventKind
	switch status {
	case types.TaskStatusCompleted:
		kind = command.TaskCompleted
	case types.TaskStatusCompletedWithErrors:
		kind = command.TaskCompletedWithErrors
	case types.TaskStatusFailed, types.TaskStatusFailedTerminal:
		kind = command.TaskFailed
	case types.TaskStatusTimedOut:
		kind = command.TaskTimedOut
	case types.TaskStatusCanceled:
		kind = command.TaskCanceled
	default: // it waits on
		t.Reason = command.Truncate(reason)
		if t.Place != state.PlaceWaiting {
			rest(s, t)
		}
		return
	}
	t = EndTask(s, r, t, status, reason)
	EmitTask(s, kind, t)
}

// showCandidates puts the names that an EXCLUSIVE_JOIN looks at into its input.
func showCandidates(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	in := expr.SetKey(t.Input.Bytes(), "joinOn", namesJSON(s, e, t, n.JoinOn))
	if len(n.Fallback) > 0 {
		in = expr.SetKey(in, "defaultExclusiveJoinTask", namesJSON(s, e, t, n.Fallback))
	}
	t.Input = state.RawData(in)
}

// namesJSON lists the reference names of steps.
func namesJSON(s *state.State, e *state.Execution, t *state.Task, nodes []int32) []byte {
	names := []byte{'['}
	for i, number := range nodes {
		if i > 0 {
			names = append(names, ',')
		}
		names = expr.AppendString(names, s.NodeOf(e, t.Node.At(number)).Ref)
	}
	return append(names, ']')
}

// candidate is the first of some steps that is there and was not skipped.
func candidate(s *state.State, e *state.Execution, t *state.Task, nodes []int32) (*state.Task, bool) {
	for _, number := range nodes {
		if x, ok := s.RecordAt(e, t.Node.At(number), t.Loop, t.Iteration); ok && x.Status != types.TaskStatusSkipped {
			return x, true
		}
	}
	return nil, false
}

// ChosenCandidate is the record that an EXCLUSIVE_JOIN stands for now: of the default list when
// none of its own is there.
func ChosenCandidate(s *state.State, e *state.Execution, t *state.Task, n *def.Node) (*state.Task, bool) {
	if x, ok := candidate(s, e, t, n.JoinOn); ok {
		return x, true
	}
	return candidate(s, e, t, n.Fallback)
}

// closeExclusive ends an EXCLUSIVE_JOIN as the step ended that it stands for, or lets
// it wait for that.
func closeExclusive(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	x, ok := ChosenCandidate(s, r.E, t, n)
	switch {
	case !ok || !x.Settled && !x.Behind():
		return
	case x.Behind():
		FailInline(s, r, t, types.TaskStatusFailed, command.Join("Task ", render.VisibleRef(s, x), " was left behind by a jump"))
		return
	case !x.Status.Successful():
		FailInline(s, r, t, types.TaskStatusFailed, x.Reason)
		return
	}
	t = EndTask(s, r, t, types.TaskStatusCompleted, "")
	t.Output = x.Output
	EmitTask(s, command.TaskCompleted, t)
}
