package dispatch

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// The own steps of each caller have their own lane in the step's queue. An offer lists the callers of its worker, and
// dispatch skips the other lanes. The backlog of a program without workers therefore adds no cost to a dispatch.

// OwnSteps is the State version from which a step runs in the program of its caller.
const OwnSteps = command.Version18

// FunctionCaller returns the caller id of a function. It is never 0.
func FunctionCaller(name string) command.CallerID {
	return command.CallerID(store.HashPayload([]byte(name)) | 1)
}

// EntityCaller returns the caller id that all methods of an entity type share.
func EntityCaller(name string) command.CallerID { return FunctionCaller(command.Join(name, ".\x00")) }

// requiredCaller returns the function that a worker must serve to run a task of q, or 0 if any worker may run it.
func requiredCaller(s *state.State, t *state.Task, q *state.Queue) command.CallerID {
	if t.Node.Fragment == 0 || t.Job != state.JobNone || !s.Since(OwnSteps) {
		return 0
	}
	e := s.ExecOf(t)
	if !s.IsOwnStep(e, t) || isRoutedSeparately(s, e, t, q) {
		return 0
	}
	p := s.PlanOf(e)
	if e.IsCompensation(t) && s.Since(command.RecordedOwners) && !build.UsesPlainQueues(q.Build) && build.CodeOf(s, q.Build).Function(p.Name, 0) == nil {
		return 0 // An operator has moved the compensation to a build that has retired its function.
	}
	if p.Entity != "" {
		return EntityCaller(p.Entity)
	}
	if name, _, ok := def.ParseFunctionQueue(p.Nodes[0].Name); ok {
		return FunctionCaller(name)
	}
	return 0
}

// isRoutedSeparately reports whether a domain, a namespace or an isolation group sends a step to other workers than
// its function.
func isRoutedSeparately(s *state.State, e *state.Execution, t *state.Task, q *state.Queue) bool {
	c := &s.CallOf(t).Call
	if c.Options().Domain != "" || !strings.HasSuffix(string(q.Name), c.Name) {
		return true
	}
	ofFunction := state.DomainFor(e.Domains, s.PlanOf(e).Nodes[0].Name)
	return state.DomainFor(e.Domains, c.Name) != ofFunction && (ofFunction != "" || string(q.Name) != c.Name)
}

// accepts reports whether the offer's worker may run the tasks of a lane. A nil offer accepts all lanes.
func accepts(o *command.Offer, q *state.Queue, l *state.Lane) bool {
	if o == nil {
		return true
	}
	caller := q.ServedBy(l)
	return (!l.Stalled || !o.SkipsStalled) && (caller == 0 || slices.Contains(o.Callers, caller) || !o.Restricted && caller.IsOpenToUnnamed(false))
}

// isCallerDown reports whether a lane has own steps, and no worker serves their function.
func isCallerDown(s *state.State, l *state.Lane) bool {
	if l.Caller == 0 {
		return false
	}
	q, ok := s.Queues.Get(l.FunctionQueue)
	return !ok || !s.RecentlyPolled(q)
}

// UnservedLanes returns the lanes of other callers than that of t whose tasks have no worker. They do not delay t.
func UnservedLanes(s *state.State, q *state.Queue, t *state.Task) (lanes []state.Lane) {
	for _, l := range q.Lanes {
		if !isCallerDown(s, &l) || isLanePolled(s, q, &l) {
			continue
		}
		if caller, application := callerOfLane(s, t, q); l.Caller != caller || l.Application != application {
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// typeClock returns the highest clock among the lanes of a task type that an offer accepts.
func typeClock(q *state.Queue, taskType string, o *command.Offer) (clock uint64) {
	for _, l := range q.Lanes {
		if l.Limit == taskType && accepts(o, q, &l) {
			clock = max(clock, l.Clock)
		}
	}
	return clock
}

// noteDispatch runs before an offer takes a ready task from its lane.
func noteDispatch(s *state.State, e *state.Execution, t *state.Task, o *command.Offer) {
	if o.Restricted && !e.IsFunctionTask(t) {
		if q := mutQueue(s, t.Queue); q.LaneCaller(t) == 0 {
			q.UnrestrictedAt = s.Now
		}
	}
	if hasFairKey(t) && s.Since(OwnSteps) {
		shareFairTurn(s, t, o)
	}
}

// shareFairTurn counts the dispatch of t as a turn of its fair key in all lanes that the offer accepts. A key therefore
// gets no larger share if several functions call the step.
func shareFairTurn(s *state.State, t *state.Task, o *command.Offer) {
	q := mutQueue(s, t.Queue)
	home, _ := HomeLimit(t.Limits())
	taskType := q.Lane(t.Lane).Limit
	clock := max(typeClock(q, taskType, o), fairTag(s, t))
	for i := range q.Lanes {
		in := &q.Lanes[i]
		if in.Limit != taskType || !accepts(o, q, in) {
			continue
		}
		if in.Clock = clock; in.N != t.Lane && LimitOrUnused(s, home.Name).WaitlistIndex(q.ID, in.N) >= 0 {
			edit := beginEdit(s, home.Name, &state.Task{Queue: q.ID, Lane: in.N})
			nextTag(s, edit, false)
			endEdit(s, edit)
		}
	}
}
