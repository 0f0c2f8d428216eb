package flow

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An SDK reorders results only if their records have arrival numbers. The server therefore implements the code order
// alone: it omits those numbers, and gives waits that end together their journal entries in the order of the calls.

// messageOrderIsStored is the State version from which an execution keeps the message order of its first report.
const messageOrderIsStored = command.Version19

// maxOrderScan limits the calls that knownMessageOrder examines. It runs for each message in a read.
const maxOrderScan = 16

// AdoptMessageOrder stores the message order of the first report, and whether the newest report came from an SDK that
// predates the arrival order. Such an SDK sends no rules. The caller may change e.
func AdoptMessageOrder(s *state.State, e *state.Execution, report *command.AdvanceFunction) {
	if !s.Since(messageOrderIsStored) {
		return
	}
	x := e.Function
	x.MessageOrder, x.UnorderedWorker = knownMessageOrder(s, e), report.Rules == command.RulesUnspecified
	switch {
	case x.MessageOrder != state.OrderUnknown:
	case report.CodeOrder || x.UnorderedWorker:
		x.MessageOrder = state.CodeOrder
	default:
		x.MessageOrder = state.ArrivalOrder
	}
}

// knownMessageOrder returns the order of an execution, or OrderUnknown until it has reported. If all reports predate
// messageOrderIsStored, the newest calls identify the order: branches are recorded only if both the SDK and the server
// support the arrival order.
func knownMessageOrder(s *state.State, e *state.Execution) state.MessageOrder {
	order, scanned := e.Function.MessageOrder, 0
	if e.Function.ReorderedResults {
		return state.ArrivalOrder
	} else if order != state.OrderUnknown {
		return order
	}
	for id, f := range s.Fragments.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		switch scanned++; {
		case id.Exec != e.ID || scanned > maxOrderScan:
			return order
		case f.Call.Branch.Known:
			return state.ArrivalOrder
		case f.Call.Kind != def.CallCancellation && f.Call.Name != def.EntityRef: // The server makes these two records.
			order = state.CodeOrder
		}
	}
	return order
}

// FollowsArrivalOrder reports whether the records of a function's execution have arrival numbers.
func FollowsArrivalOrder(s *state.State, e *state.Execution) bool {
	if s.Since(messageOrderIsStored) {
		return knownMessageOrder(s, e) != state.CodeOrder
	}
	return s.Since(state.InboxIsOrdered) || e.Function.ReorderedResults
}

// ArrivalOf returns the inbox number of the message that a task has received. It returns 0 if the task has no message,
// or if its execution or its worker does not follow the arrival order.
func ArrivalOf(s *state.State, e *state.Execution, t *state.Task) uint32 {
	if e.Received == 0 || !e.IsCall(t) || t.Status != types.TaskStatusCompleted || !s.Since(state.InboxIsOrdered) {
		return 0
	}
	if number := s.CallOf(t).Call.Signal; number != 0 && !e.Function.UnorderedWorker && FollowsArrivalOrder(s, e) {
		return number
	}
	return 0
}

// markOvertaken flags the message waits among tasks, which get their journal entries after a later call.
func markOvertaken(s *state.State, e *state.Execution, serials []uint32) {
	if !s.Since(messageOrderIsStored) {
		return
	}
	for _, serial := range serials {
		if t := s.TaskAt(e, serial); ArrivalOf(s, e, t) != 0 && !s.CallOf(t).Call.Overtaken {
			s.Fragments.Mut(s.CallOf(t)).Call.Overtaken = true
		}
	}
}
