package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ParkFirst creates the placeholder task of an execution that waits for its permit or for the lock of its entity.
// unpark replaces it with the real first task.
func ParkFirst(s *state.State, r *state.Run) {
	ref := state.NodeRef{Node: r.P.First}
	n := s.NodeOf(r.E, ref)
	t := NewTask(s, r, ref, n, 0, 0)
	t.Status, t.Place = types.TaskStatusScheduled, state.PlaceParked
	if in, err := render.Evaluate(s, r.E, t, n.Input); err == nil && len(in) <= command.MaxPayload {
		t.Input = state.RawData(in)
	}
	t = s.Tasks.Insert(t)
	s.Latest.Put(state.LatestKey{Exec: r.E.ID, Ref: t.Ref}, t.ID.Serial)
	CountOpenTask(s, r, t, 1)
	r.E.ParkedTask = t.ID.Serial
	s.Emit(command.Event{Kind: command.ExecutionParked, Exec: r.E.ID, Serial: t.ID.Serial, Ref: t.Ref})
}

// BeginAdmitted continues a queued execution that has received its permit.
func BeginAdmitted(s *state.State, id types.ExecID) {
	e, _ := s.Executions.Get(id)
	if e.RevivalQueued() {
		dispatch.WakeRevival(s, e)
		return
	}
	t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: e.ParkedTask})
	if !ok || t.Place != state.PlaceParked || e.Status.Terminal() {
		return
	}
	r := Enter(s, e)
	r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
	Leave(s, r)
}

// unpark makes the real first record in the place of the one that stood for it.
func unpark(s *state.State, r *state.Run, t *state.Task) {
	if r.E.QuotaState == state.QuotaWaits || r.E.WaitsForEntity() {
		return
	}
	dispatch.DropParked(s, r.E)
	if r.E.NextSerial == t.ID.Serial+1 { // nothing was made behind it
		r.E.NextSerial, r.E.NextSeq = t.ID.Serial, t.Seq
	}
	build.PinRound(s, r)
	MakeTask(s, r, t.Node, 0, 0)
	RecordEntityState(s, r)
}

// JoinBurst makes an execution that is about to begin the newest of its key, and supersedes the previous one if
// that is still parked.
func JoinBurst(s *state.State, e *state.Execution) {
	p := dispatch.StartPolicy(s, s.PlanOf(e).Name)
	if p == nil || !e.TopLevel() {
		return
	}
	if mode := p.Parsed.OnLimit; p.Parsed.Debounce == nil && mode != def.OnLimitKeepNewest && mode != def.OnLimitCancelRunning {
		return
	}
	k := dispatch.PolicyStartLimit(s, p, e)
	if s.Since(dispatch.UniformAdmission) && (dispatch.KeyIsMissing(k, p) || dispatch.KeyIsIncomplete(s, p, e)) { // such starts are unrelated
		return
	}
	next := state.Burst{Newest: e.ID, First: s.Now, Last: s.Now}
	if b := dispatch.KeyStateOf(dispatch.MutLimit(s, k), p).Burst; !b.Newest.IsZero() {
		next.First = b.First
		supersedeExecution(s, b.Newest, e.ID, p)
	}
	l := dispatch.MutLimit(s, k)
	ks := dispatch.KeyStateOf(l, p)
	ks.Burst = next
	l.SetState(ks)
}

// supersedeExecution terminates a parked execution in favour of a newer one.
func supersedeExecution(s *state.State, id, by types.ExecID, p *state.Policy) {
	e, _ := s.Executions.Get(id)
	r := Enter(s, e)
	s.Link(r.E, func(l *state.Links) { l.SupersededBy = by })
	output := state.RawData(append(expr.AppendString([]byte(`{"supersededBy":`), by.String()), '}'))
	End(s, r, types.Terminated, command.Join("superseded by execution ", by.String(), " under policy ", command.Quote(p.Name)), state.Ending{Output: &output, Fixed: true, Asked: true})
	Leave(s, r)
	s.Emit(command.Event{Kind: command.ExecutionSuperseded, Ref: p.Name})
}

// BreakDeadlock breaks one cycle that blocks a holder of the limit, and then schedules another search.
func BreakDeadlock(s *state.State, k state.LimitKey) {
	g := dispatch.WaitGraph{S: s, Index: map[dispatch.WaitID]*dispatch.WaitNode{}, Left: dispatch.MaxDeadlockSearch}
	g.Build(k)
	s.Spend(1 + (dispatch.MaxDeadlockSearch-g.Left)/16)
	cycle := g.Cycle()
	if cycle == nil {
		if g.Left <= 0 {
			dispatch.ScheduleDeadlockSearch(s, k, dispatch.DeadlockRetry)
		}
		return
	}
	e, _ := s.Executions.Get(cycle[0].Exec)
	switch e = s.Executions.Mut(e); {
	case s.Sweeping(): // the counts may be incomplete
	case e.NeverQueues(): // it was queued before dispatch.UniformAdmission
		dispatch.GrantPermit(s, e)
		dispatch.AdmitLater(s, e.Quota)
		BeginAdmitted(s, e.ID)
	case dispatch.LenderOf(s, e) != e.Linked().Permit.Lender: // it can borrow from another ancestor
		dispatch.RequeueExecution(s, e)
	default:
		if e.ParkedTask == 1 { // it has had no other task
			NoteRefusal(s, e.ID)
		}
		r := Enter(s, e)
		End(s, r, types.Failed, dispatch.DeadlockReason(cycle), state.Ending{})
		Leave(s, r)
	}
	dispatch.SuspectDeadlock(s, k)
}
