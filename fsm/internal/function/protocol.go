package function

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// In protocol 1, the worker keeps a function's compensations in memory, and a cancellation is the result of one call.
// In protocol 2, the server records both. An execution follows the protocol of its most recent report. It is pinned to
// protocol 2 once it has a record that a protocol 1 worker would ignore.

// RefuseOldProtocol rejects a protocol 1 worker if the execution is pinned to protocol 2.
func RefuseOldProtocol(e *state.Execution, protocol uint32) *command.Rejection {
	if !e.Function.Pinned || protocol >= command.FunctionProtocol {
		return nil
	}
	return command.Reject(command.Conflict, "execution ", e.ID.String(), " has a compensation, a cancellation or a change guard that requires function protocol 2; upgrade this worker's SDK")
}

// adoptProtocol switches an execution to the protocol of a report, and notes the results that its code has acted on.
func adoptProtocol(s *state.State, r *state.Run, c *command.AdvanceFunction) {
	x := r.E.Function
	if c.Protocol < command.FunctionProtocol {
		// The worker may have compensations in memory until it reports that it has run them.
		if x.Protocol2, x.Acted = false, 0; x.Stop != nil && (c.Then == command.ThenFail || c.Then == command.ThenCanceled) {
			x.Acted = min(c.Delivered(), x.Entries)
		}
		return
	}
	if !x.Protocol2 {
		x.Protocol2, x.LastEffect, x.WorkerSaga = true, x.Entries, firstWorkerCompensation(s, r.E)
	}
	if !c.Partial {
		noteSkippedResults(s, r.E, c.Notes)
		x.Acted = max(x.Acted, min(c.Delivered(), x.Entries))
	}
	if announceCancellation(s, r) {
		interruptCallsSoon(s, r.E)
	}
}

// KnownRules returns RulesUnspecified until the function has reported, and then FollowedRules.
func KnownRules(s *state.State, e *state.Execution) command.FunctionRules {
	if x := e.Function; s.Since(state.RulesAreStored) && (x.Rules != command.RulesUnspecified || x.Protocol2 || dispatch.NeedsReplay(s, e)) {
		return x.FollowedRules()
	}
	return command.RulesUnspecified
}

// adoptRules stores the rules of the first report, and the strictness of the newest. It must run before adoptProtocol.
func adoptRules(s *state.State, e *state.Execution, c *command.AdvanceFunction) {
	if !s.Since(state.RulesAreStored) {
		return
	}
	x, selected := e.Function, command.Rules04
	if c.Rules == command.Rules03 || c.Protocol < command.FunctionProtocol {
		selected = command.Rules03
	} else if c.Rules == command.Rules06 && (e.ForwardOnly() || e.Lineage().Revivals == 0) { // A repair may have left classic records.
		selected = command.Rules06
	}
	if x.Rules = KnownRules(s, e); x.Rules == command.RulesUnspecified {
		if x.Rules = selected; e.ForwardOnly() {
			dispatch.MarkAncestors(s, e)
		}
	}
	x.RulesDiffer, x.Strict = x.Rules != selected, c.Strict
}

// firstWorkerCompensation returns the id of the first compensation that a protocol 1 worker has called, or 0. Such a
// worker starts no other effect once it compensates.
func firstWorkerCompensation(s *state.State, e *state.Execution) (first uint32) {
	others := 0
	for id, f := range s.Fragments.Before(types.TaskID{Exec: e.ID, Serial: math.MaxUint32}) {
		switch {
		case id.Exec != e.ID, others > state.MaxRetryScan, f.Call.Kind.HasEffect() && !f.Call.Compensation && !f.Call.Unstarted:
			return first
		case f.Call.IsWorkerCompensation():
			first = id.Serial
		default:
			others++
		}
	}
	return first
}

// resumesWorkerSaga reports whether a protocol 2 worker has taken over from a protocol 1 worker that was compensating.
// Some effects are already undone, so the function can neither start another one nor succeed.
func resumesWorkerSaga(s *state.State, e *state.Execution) bool {
	x := e.Function
	if !x.Protocol2 || x.WorkerSaga == 0 {
		return false
	}
	_, exists := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: x.WorkerSaga}) // a rerun may have deleted it
	return exists
}

// pairWorkerCompensations deletes one registered compensation for each that a protocol 1 worker has already called.
// It pairs equal arguments first, and then equal names, because a newer SDK may encode the arguments differently.
func pairWorkerCompensations(s *state.State, e *state.Execution) {
	if !resumesWorkerSaga(s, e) {
		return
	}
	for _, digestMask := range [...]uint64{math.MaxUint64, 0} {
		rows := map[state.CompensationCall][]state.CompensationRow{}
		for _, row := range compensationRows(s, e) {
			if k := (state.CompensationCall{Name: row.Call.Name, Digest: row.Call.Digest & digestMask}); row.Call.Source > e.Function.WorkerSaga {
				rows[k] = append(rows[k], row)
			}
		}
		for _, f := range unpairedWorkerCompensations(s, e) {
			k := state.CompensationCall{Name: f.Call.Name, Digest: f.Call.Digest & digestMask}
			if newest := len(rows[k]) - 1; newest >= 0 {
				s.Spend(1)
				flow.DropCompensation(s, e, rows[k][newest].Key, rows[k][newest].RecordedCompensation)
				rows[k] = rows[k][:newest]
				s.Fragments.Mut(f).Call.Paired = true
			}
		}
	}
}

func unpairedWorkerCompensations(s *state.State, e *state.Execution) (calls []*state.Fragment) {
	for id, f := range s.Fragments.From(types.TaskID{Exec: e.ID, Serial: e.Function.WorkerSaga}) {
		if id.Exec != e.ID {
			break
		}
		if f.Call.IsWorkerCompensation() && !f.Call.Paired {
			calls = append(calls, f)
		}
	}
	return calls
}

func compensationRows(s *state.State, e *state.Execution) (rows []state.CompensationRow) {
	if e.Saga == nil {
		return nil
	}
	for k, c := range s.Compensations.From(state.CompensationKey{Exec: e.ID}) {
		if k.Exec != e.ID {
			break
		}
		rows = append(rows, state.CompensationRow{Key: k, RecordedCompensation: c})
	}
	return rows
}
