package fsm

// The age of a finished execution counts from its end. Only running again resets it: archiving, and
// loading from the archive, do not.

const (
	// ageFromEnd is the version from which that holds. Before, the age counted from archiving.
	ageFromEnd = Version8
	// childrenStay is the version from which children stay in State while their parent runs.
	childrenStay = Version8
	// smallState is the number of executions up to which State keeps every child of a running parent.
	// That many take about 150 MB.
	smallState = 100_000
)

// nextStamp returns the time, made unique so that a rule by number can tell any two executions apart.
func (s *State) nextStamp() Micros {
	s.leftAt = max(s.now.Micros(), s.leftAt+1)
	return s.leftAt
}

// startAge starts the age of an execution that has finished.
func (s *State) startAge(e *execution) {
	if s.since(ageFromEnd) {
		e.retainFrom = s.nextStamp()
	}
}

// expiresSoon reports whether the age of a finished execution would be half over before its stay in State is.
func (s *State) expiresSoon(e *execution) bool {
	if !s.since(ageFromEnd) || s.retention.Len() == 0 {
		return false
	}
	age := s.retentionOf(s.planOf(e).Name, e.status).Age
	return age != 0 && age/2 < s.stayTime()
}

// restsBriefly has an execution archived at half its age. Only archived executions expire, and only they
// are exported.
func (s *State) restsBriefly(e *execution) {
	stay := max(MinStay, s.retentionOf(s.planOf(e).Name, e.status).Age/2)
	s.rests(e, max(1, s.now+stay-s.stayTime()))
}

// archivedAge returns the time from which the age of an execution counts in the archive.
func (s *State) archivedAge(e *execution) Micros {
	if e.retainFrom == 0 {
		return s.nextStamp()
	}
	// A rule that was removed or extended while the execution was in State must not expire it now.
	name := s.planOf(e).Name
	rule := s.retentionOf(name, e.status)
	young := rule.Age == 0 || e.retainFrom > (s.now-rule.Age).Micros()
	if young && rule.Number == 0 && rule.Bytes == 0 && e.retainFrom <= s.goneUntil(name, e.status) {
		return s.nextStamp()
	}
	return e.retainFrom
}

// parentHolds reports whether a finished child has to stay in State for its parent. It becomes
// eligible for archiving again when the parent's task goes; see releaseChild.
func (s *State) parentHolds(e *execution) bool {
	t, ok := s.findTask(e.parent)
	if !ok || t.child != e.id {
		return false
	}
	if !t.retried && !t.status.Successful() || t.retried && s.awaitsAutomaticRetry(t) { // a retry of the parent may continue the child
		return true
	}
	if !s.since(childrenStay) || e.loaded() || s.execOf(t).status.Terminal() {
		return false
	}
	// A large State archives those children that no rule expires early, to bound its memory.
	rule := s.retentionOf(s.planOf(e).Name, e.status)
	return s.executions.Len() <= smallState || rule.Number != 0 || rule.Bytes != 0 || rule.Age != 0 && rule.Age < usualRetention
}
