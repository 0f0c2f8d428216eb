package dispatch

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An own step waits for a worker of its function. A deployment can remove that function, or move the step to another part
// of the program, while retries and compensations remain. Their lane then goes to the code that has replaced the program.

// successorInterval is the time between two checks of all lanes. It is needed because no entry reports that the last
// worker of a function has left.
const successorInterval types.Millis = state.ActiveFor / 2

// This fails to compile if an interval could begin while a namespace is idle.
const _ = -uint(successorInterval % state.IdleReviewInterval)

// CheckSuccessors calls UpdateSuccessors in the first entry of each interval.
func CheckSuccessors(s *state.State) {
	if s.Programs.Len() > 1 && s.Now/successorInterval != (s.Now-s.Scratch.Elapsed)/successorInterval {
		UpdateSuccessors(s)
	}
}

// UpdateSuccessors sets state.Lane.Successor in all queues.
func UpdateSuccessors(s *state.State) {
	for _, q := range build.QueuesWhere(s, func(q *state.Queue) bool { return len(q.Lanes) > 0 }) {
		for i, l := range q.Lanes {
			if next := successorOf(s, q, &l); next != l.Successor {
				mutQueue(s, q.ID).Lanes[i].Successor = next
			}
		}
	}
}

// successorOf returns the value of l.Successor.
func successorOf(s *state.State, q *state.Queue, l *state.Lane) command.CallerID {
	if l.Caller == 0 || q.Build != "" {
		return 0
	}
	if named := namedSuccessor(s, q, l); named != 0 || s.Programs.Len() < 2 {
		return named
	}
	var old, next state.RecordedProgram
	step, inDomain := state.CodeName{Name: l.Limit, Step: true}, string(q.Name) != l.Limit
	newest := func(best *state.RecordedProgram, matches func(*state.RecordedProgram) bool) bool {
		for _, p := range s.Programs.All() {
			if len(p.Functions) == 0 {
				break
			}
			if p.Last > best.Last && p.InDomain == inDomain && p.Application == "" && matches(&p) {
				*best = p
			}
		}
		return best.Last != 0
	}
	if !newest(&old, func(p *state.RecordedProgram) bool {
		return build.ProgramHas(&p.Program, step) && hasCaller(p, l.Caller)
	}) ||
		!newest(&next, func(p *state.RecordedProgram) bool {
			return build.Follows(p, &old) && build.ProgramHas(&p.Program, step) && build.CommonFunction(&old.Program, &p.Program) != ""
		}) {
		return 0
	}
	// While the function's workers still have the step, they keep it, because the other code may differ.
	lostStep := func(p *state.RecordedProgram) bool { return build.Follows(p, &old) && hasCaller(p, l.Caller) }
	if !isCallerDown(s, l) && !newest(new(state.RecordedProgram), lostStep) {
		return 0
	}
	return FunctionCaller(build.CommonFunction(&old.Program, &next.Program))
}

// hasCaller reports whether a program serves a function, or a method of an entity type.
func hasCaller(p *state.RecordedProgram, caller command.CallerID) bool {
	return slices.ContainsFunc(p.Functions, func(queue string) bool {
		name := build.FunctionName(queue)
		dot := strings.LastIndexByte(name, '.')
		return FunctionCaller(name) == caller || dot > 0 && EntityCaller(name[:dot]) == caller
	})
}
