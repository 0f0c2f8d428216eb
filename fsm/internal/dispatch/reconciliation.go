package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These are the phases of the background job that applies changed policies, task types and builds to open work.
const (
	PhaseLeases state.SweepPhase = iota
	PhaseExecutions
	phaseTasks
	PhaseDone
)

// RevisitAll revisits the tasks that are still open. A fault pauses only the execution that causes it.
func RevisitAll(s *state.State, ids []types.TaskID) {
	s.Spend(len(ids))
	for _, id := range ids {
		if t, ok := s.Tasks.Get(id); ok && t.Open() {
			if _, fault := s.Guarded(func() *command.Rejection { Revisit(s, t); return nil }); fault {
				Quarantine(s, id.Exec)
			}
		}
	}
}

// Revisit applies the current builds, policies and task type to an open task.
func Revisit(s *state.State, t *state.Task) {
	t = followOwner(s, t)
	if HasStaleLimits(s, t) {
		t = s.Tasks.Mut(t)
		reassignLimits(s, t)
	}
	if t.Place != state.PlaceParked {
		ArmTask(s, retime(s, t))
	}
}

// reassignLimits moves a task to the limits of the current policies. A ready task keeps its rank. A running task
// keeps its lease, and does not count against the rate of a new limit.
func reassignLimits(s *state.State, t *state.Task) {
	if t.Place == state.PlaceReady {
		if at := lastBlocked(s, t); at > t.Ready && s.Since(PoliciesStopPollClocks) {
			t.ChangeRare(func(r *state.RareState) { r.UnblockedAt = at })
		}
		returned := t.Returned
		t.Returned = true
		RequeueTask(s, t)
		t.Returned = returned
		return
	}
	recount := func(n int) {
		for x := range EachLimit(t.Limits()) {
			l := MutLimit(s, x.Name)
			l.Inflight = state.AddCount(l.Inflight, n)
			refreshLimit(s, l, RuleOf(s, x.Name))
		}
	}
	q, _ := s.Queues.Get(t.Queue)
	recount(-1)
	assignLimits(s, t, q)
	recount(1)
}

// EndRecount lets the policies that waited for the end of a phase grant permits again.
func EndRecount(s *state.State, phase state.SweepPhase) {
	for _, p := range RecountingPolicies(s, phase) {
		s.Policies.Mut(p).Recounting = false
		wakePolicy(s, p.Parsed)
	}
}

// RecountingPolicies returns the policies that wait for the end of a phase.
func RecountingPolicies(s *state.State, phase state.SweepPhase) (list []*state.Policy) {
	for _, p := range s.Policies.All() {
		if p.Recounting && (p.Parsed.Workflows == nil) == (phase == PhaseLeases) {
			list = append(list, p)
		}
	}
	return list
}

// faultedSweepsRestart is the State version from which applying an unchanged policy calls restartFaultedSweep.
const faultedSweepsRestart = command.Version13

// restartFaultedSweep starts the job again if a panic ended it while a policy was waiting for its recount.
func restartFaultedSweep(s *state.State) {
	if !s.Sweeping() && s.Since(faultedSweepsRestart) && len(RecountingPolicies(s, PhaseLeases))+len(RecountingPolicies(s, PhaseExecutions)) > 0 {
		s.BeginSweep()
	}
}
