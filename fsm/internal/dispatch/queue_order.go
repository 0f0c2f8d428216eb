package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Turns define the dispatch order of a queue. Started executions finish before others start: an execution keeps the
// position that it had when its first task was dispatched, so its next tasks precede the first tasks of later
// executions.

const (
	// AgeStep is how much older a task must be to be dispatched before a task of the next higher priority.
	// Priorities are therefore strict among executions of the same hour, and no task starves.
	AgeStep types.Millis = 3_600_000
	// keepsTurn is how long a started execution keeps its position, which is less than one priority level. After
	// that, its position moves back as time passes.
	keepsTurn = AgeStep - 2
	// FreeTurns is the number of tasks that an execution may create before each further task moves its position
	// back by turnCost. This keeps an endless loop from monopolizing the workers.
	FreeTurns = 256
	turnCost  = types.Millis(1000)
)

const (
	// turnStep is how far a job moves back the later jobs of its definition, relative to other definitions. It is
	// the time that a script takes if it never terminates.
	turnStep types.Millis = 4_000
	// maxTurn limits the total delay, so that the effect of a burst ends soon.
	maxTurn types.Millis = 600_000
)

// Turn returns the time by which a task is ranked in its queue: the time it became ready, or earlier if its
// execution has started. A task that its worker postponed without a delay goes after the waiting tasks, because it
// may depend on one of them. So does the retry of a stalled call.
func Turn(s *state.State, t *state.Task) types.Millis {
	e := s.ExecOf(t)
	switch {
	case t.Job != state.JobNone:
		return jobTurn(s, e, t)
	case e.Begun == 0, IsStalledRetry(s, t), t.Polls > 0 && t.Callback == 0 && !t.Suspended:
		return t.Ready
	}
	back := max(0, t.Ready-e.Begun-keepsTurn)
	if t.ID.Serial > FreeTurns {
		back += types.Millis(t.ID.Serial-FreeTurns) * turnCost
	}
	return min(t.Ready, e.Turn+back)
}

const (
	// fairJobOrder is the State version from which built-in jobs alternate between definitions.
	fairJobOrder = command.Version2
	// startedExecutionsFirst is the State version from which tasks of started executions are dispatched first.
	startedExecutionsFirst = command.Version3
)

// jobTurn returns the position of a built-in job in its queue. Jobs alternate between definitions, so many
// slow jobs of one definition do not delay the others.
func jobTurn(s *state.State, e *state.Execution, t *state.Task) types.Millis {
	if !s.Since(fairJobOrder) {
		return t.Ready
	}
	p, _ := s.Plans.Get(e.Plan)
	p = s.Plans.Mut(p)
	at := max(t.Ready, p.Turn)
	p.Turn = min(at+turnStep, t.Ready+maxTurn)
	return at
}

// noteBegun marks an execution and its ancestors as started when its first task is dispatched.
func noteBegun(s *state.State, e *state.Execution, t *state.Task) {
	if !s.Since(startedExecutionsFirst) {
		return
	}
	for ok := true; ok && e.Begun == 0; e, ok = s.Executions.Get(e.Parent.Exec) {
		e = s.Executions.Mut(e)
		e.Begun, e.Turn = s.Now, t.Ready-1 // -1 puts its children before tasks that became ready at the same time
	}
}
