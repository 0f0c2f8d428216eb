package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// registerCompensation adds the row of a new registration.
func registerCompensation(s *state.State, e *state.Execution, t *state.Task, c *command.Call) {
	call := state.CompensationCall{Name: c.Name, Digest: c.Digest, Source: t.ID.Serial, Domain: c.Domain, Own: c.Own}
	if c.Child {
		call.Child, call.Version = true, c.Version
	}
	if c.Replaces != "" {
		declaring, _ := s.LatestOf(e, c.Replaces)
		declaring = OriginalOf(s, e, declaring)
		for _, f := range flow.CallsSharingKey(s, s.CallOf(declaring)) {
			flow.DropCallCompensation(s, e, f)
			s.Fragments.Mut(f).Call.Replaced = true
		}
		call.Key = flow.EffectKey(s, declaring)
	}
	matchOrphan(s, e, call)
	clearMissingCompensation(s, e, c.Name)
	flow.AddCallCompensation(s, e, t, call)
}

// maxOrphanScan limits the rows that are compared with a new registration.
const maxOrphanScan = 256

// matchOrphan keeps a new registration from undoing an effect for which an orphaned row already exists.
func matchOrphan(s *state.State, e *state.Execution, call state.CompensationCall) {
	x := e.Saga
	if x == nil || x.FirstOrphan <= x.Held {
		return
	}
	var match *state.CompensationRow
	scanned, first := 0, uint32(0)
	for k, c := range s.Compensations.From(e.CompensationKey(x.FirstOrphan)) {
		if scanned++; k.Exec != e.ID || k.Serial > x.Last || scanned > maxOrphanScan {
			break
		}
		if c.Orphan == state.NotOrphaned || c.Orphan == state.PossibleDuplicate {
			continue
		}
		if first == 0 {
			first = k.Serial
		}
		if c.Call.Name == call.Name && (c.Call.Digest == call.Digest || c.Orphan == state.OrphanOfKeptEffect) {
			match = &state.CompensationRow{Key: k, RecordedCompensation: c}
			break
		}
	}
	switch x.FirstOrphan = first; {
	case match == nil:
	case match.Orphan == state.OrphanOfKeptEffect && match.Call.Digest == call.Digest:
		flow.DropCompensation(s, e, match.Key, match.RecordedCompensation)
	default:
		match.Orphan = state.PossibleDuplicate
		s.Compensations.Put(match.Key, match.RecordedCompensation)
	}
}

// resolveByChild deletes a failed compensation whose sub-workflow an operator has retried successfully.
func resolveByChild(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	number, failed := s.FailedRowOf(e, t)
	if !failed || child.Status != types.Completed {
		return
	}
	e = s.Executions.Mut(s.Changing(e))
	if s.CountCompensations(e, state.CompensationRange{Above: number, UpTo: flow.MaxCompensationNumber}) < int(e.Saga.Repeats) {
		e.Saga.Repeats--
	}
	flow.TakeCompensationRow(s, e, flow.SingleCompensationRange(number))
	if flow.CountFailedCompensations(s, e); e.Status.Terminal() {
		e.Output = flow.WithoutFailureList(e.Output)
		flow.ReportFailedCompensations(s, e)
	}
}
