package fsm

// Turns define the dispatch order of a queue. Started executions finish before others start: an execution keeps the
// position that it had when its first task was dispatched, so its next tasks precede the first tasks of later
// executions.

const (
	// ageStep is how much older a task must be to be dispatched before a task of the next higher priority.
	// Priorities are therefore strict among executions of the same hour, and no task starves.
	ageStep Millis = 3_600_000
	// keepsTurn is how long a started execution keeps its position, which is less than one priority level. After
	// that, its position moves back as time passes.
	keepsTurn = ageStep - 2
	// freeTurns is the number of tasks that an execution may create before each further task moves its position
	// back by turnCost. This keeps an endless loop from monopolizing the workers.
	freeTurns = 256
	turnCost  = Millis(1000)
)

const (
	// turnStep is how far a job moves back the later jobs of its definition, relative to other definitions. It is
	// the time that a script takes if it never terminates.
	turnStep Millis = 4_000
	// maxTurn limits the total delay, so that the effect of a burst ends soon.
	maxTurn Millis = 600_000
)

// turn returns the time by which a task is ranked in its queue: the time it became ready, or earlier if its
// execution has started. A task that its worker postponed without a delay goes after the waiting tasks, because it
// may depend on one of them.
func (s *State) turn(t *task) Millis {
	e := s.execOf(t)
	switch {
	case t.job != jobNone:
		return s.jobTurn(e, t)
	case e.begun == 0, t.polls > 0 && t.callback == 0 && !t.suspended:
		return t.ready
	}
	back := max(0, t.ready-e.begun-keepsTurn)
	if t.id.Serial > freeTurns {
		back += Millis(t.id.Serial-freeTurns) * turnCost
	}
	return min(t.ready, e.turn+back)
}

const (
	// fairJobOrder is the State version from which built-in jobs alternate between definitions.
	fairJobOrder = Version2
	// startedExecutionsFirst is the State version from which tasks of started executions are dispatched first.
	startedExecutionsFirst = Version3
)

// jobTurn returns the position of a built-in job in its queue. Jobs alternate between definitions, so many
// slow jobs of one definition do not delay the others.
func (s *State) jobTurn(e *execution, t *task) Millis {
	if !s.since(fairJobOrder) {
		return t.ready
	}
	p, _ := s.plans.Get(e.plan)
	p = s.plans.Mut(p)
	at := max(t.ready, p.turn)
	p.turn = min(at+turnStep, t.ready+maxTurn)
	return at
}

// noteBegun marks an execution and its ancestors as started when its first task is dispatched.
func (s *State) noteBegun(e *execution, t *task) {
	if !s.since(startedExecutionsFirst) {
		return
	}
	for ok := true; ok && e.begun == 0; e, ok = s.executions.Get(e.parent.Exec) {
		e = s.executions.Mut(e)
		e.begun, e.turn = s.now, t.ready-1 // -1 puts its children before tasks that became ready at the same time
	}
}
