package fsm

import "slices"

// overlapSeesAllRuns is the version from which the overlap policy of a schedule considers all of its
// running executions: manual runs, retried runs, and runs from before a change of the policy. Before, it
// considered only the last scheduled run.
const overlapSeesAllRuns = Version8

// maxTrackedRuns bounds the running executions that a schedule remembers; the oldest is dropped first.
const maxTrackedRuns = 100

// openRuns returns the executions of a schedule that have not ended, oldest first.
func (s *State) openRuns(x *schedule) []ExecID {
	all := slices.Clone(x.running)
	if !slices.Contains(all, x.last) {
		all = append(all, x.last)
	}
	return slices.DeleteFunc(all, func(id ExecID) bool {
		e, ok := s.find(id)
		return !ok || e.status.Terminal()
	})
}

// startedBy records that a schedule has started an execution, or has found it by its idempotency key.
func (s *State) startedBy(name string, res Result) {
	if e, ok := s.find(res.Exec); ok && !res.Repeated && s.since(overlapSeesAllRuns) {
		s.link(s.executions.Mut(e), func(l *links) { l.schedule = name })
	}
	s.trackRun(name, res.Exec)
}

// trackRun adds a running execution to a schedule, if that schedule exists.
func (s *State) trackRun(name string, id ExecID) {
	x, ok := s.schedules.Get(name)
	if !ok || !s.since(overlapSeesAllRuns) {
		return
	}
	open := s.openRuns(x)
	if !slices.Contains(open, id) {
		open = append(open, id)
	}
	s.schedules.Mut(x).running = open[max(0, len(open)-maxTrackedRuns):]
}

// awaitRun makes the buffered run of a schedule wait for the end of an execution.
func (s *State) awaitRun(x *schedule, id ExecID) {
	x.last = id
	s.awaits.Put(awaitKey{exec: id, name: x.parsed.Name}, none{})
}
