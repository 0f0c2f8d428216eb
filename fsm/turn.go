package fsm

// Turns are the order in which tasks leave a queue. Executions are finished before others are
// begun: one keeps the place that it had when a worker was first given a task of it, and so its
// next tasks go before the first ones of those that came later.

const (
	// ageStep is how much older a task of one priority less must be to be handed out
	// first. Priorities therefore hold strictly among executions of the same hour, and
	// nothing starves.
	ageStep Millis = 3_600_000
	// keepsTurn is how long after it has begun an execution keeps its place: less than what a
	// priority is worth. From then on it falls back as time goes on, as others grow older.
	keepsTurn = ageStep - 2
	// freeTurns is how many records an execution may make before each puts its tasks back by
	// turnCost, so that a loop without an end does not keep the workers to itself.
	freeTurns = 256
	turnCost  = Millis(1000)
)

const (
	// turnStep is how far a job puts those off that its definition asks for behind it,
	// against those of others: what a script takes that never ends.
	turnStep Millis = 4_000
	// maxTurn bounds that, so that a burst is soon forgotten.
	maxTurn Millis = 600_000
)

// turn is the time by which a task is ranked in its queue: when it became ready, or earlier if its
// execution has begun. A task that its worker put off without a time goes behind those that wait,
// as it may wait for one of them.
func (s *State) turn(t *task) Millis {
	e := s.execOf(t)
	switch {
	case t.job != jobNone:
		return s.jobTurn(e, t)
	case e.begun == 0, t.polls > 0 && t.callback == 0:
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
		e.begun, e.turn = s.now, t.ready-1 // also before those that came in the same moment, for its children
	}
}
