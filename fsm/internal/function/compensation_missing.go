package function

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A remote declaration has none of the options of its step's owner. State only reports a call that lacks the owner's
// compensation, because the caller may have a reason to keep the effect.

const (
	// lackingResolution is the precision of StepRecord.LackingAt. It limits the writes to the record of a busy step.
	lackingResolution types.Millis = 3_600_000
	// maxRegistrationScan limits the compensations that are searched for one that the code has registered before its call.
	maxRegistrationScan = 8
)

// noteMissingCompensation lists a new call if it lacks the compensation of its step, and returns the warning for its
// worker or "". The caller may change e.
func noteMissingCompensation(s *state.State, e *state.Execution, t *state.Task, c *command.Call) (warning string) {
	if s.StepRecords.Len() == 0 || c.Kind != def.CallStep || c.Own || c.Inline || c.ReadOnly || c.Compensation || c.CompensatedBy != "" {
		return ""
	}
	k, record := recordOfStep(s, e, s.TaskAt(e, t.ID.Serial), c.Name)
	if record.Compensation == "" || hasRegistered(s, e, record.Compensation) {
		return ""
	}
	if list := missingOf(e); len(list) < state.MaxListedCalls {
		setMissing(e, append(slices.Clip(list), state.MissingCompensation{Ref: t.Ref, StepKey: k, Compensation: record.Compensation}))
	}
	function := s.PlanOf(e).Name
	if record.Registering == function {
		return ""
	}
	if record.Lacking == "" || s.Now-record.LackingAt >= lackingResolution {
		record.Lacking, record.LackingAt = function, s.Now
		s.StepRecords.Put(k, record)
	}
	return command.Join("function ", command.Quote(function), " calls the remote step ", command.Quote(c.Name), " without a compensation, but the step's owner undoes it with ",
		command.Quote(record.Compensation), "; unless the function registers that itself, a cancellation or a failure leaves the effect; ",
		"add the option compensation to the remote declaration")
}

// recordOfStep returns the record of the code that will run a new attempt of a step, or the zero value.
func recordOfStep(s *state.State, e *state.Execution, t *state.Task, step string) (k state.StepKey, record state.StepRecord) {
	q, queued := s.Queues.Get(t.Queue)
	if !queued || q.Build == "" && string(q.Name) != step {
		return k, record
	}
	declarers := []string{q.Build}
	if d, named := s.Declarers.Get(state.CodeName{Name: step, Step: true}); named && q.Build == "" {
		switch app := s.ApplicationOf(e); {
		case slices.Contains(d.Private, app):
			declarers = []string{app}
		case d.Owner != "":
			declarers = []string{d.Owner}
		default:
			declarers = append(declarers, d.Shared...)
		}
	}
	for _, declarer := range declarers {
		k = state.StepKey{Step: step, Declarer: declarer}
		if record, _ = s.StepRecords.Get(k); record.Compensation != "" {
			break
		}
	}
	return k, record
}

// hasRegistered reports whether the code has recently registered a compensation with a name, apart from any call.
func hasRegistered(s *state.State, e *state.Execution, name string) bool {
	read := 0
	for k, row := range s.Compensations.Before(e.CompensationKey(math.MaxUint32)) {
		if read++; k.Exec != e.ID || read > maxRegistrationScan {
			break
		}
		if f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: row.Call.Source}); ok && row.Call.Name == name && f.Call.Kind == def.CallCompensation {
			return true
		}
	}
	return false
}

// clearMissingCompensation removes the newest listed call that a registered compensation undoes. The caller may change e.
func clearMissingCompensation(s *state.State, e *state.Execution, name string) {
	list := missingOf(e)
	for i, m := range slices.Backward(list) {
		if m.Compensation != name {
			continue
		}
		setMissing(e, slices.Delete(slices.Clone(list), i, i+1))
		function := s.PlanOf(e).Name
		if record, ok := s.StepRecords.Get(m.StepKey); ok && record.Registering != function {
			if record.Registering = function; record.Lacking == function {
				record.Lacking, record.LackingAt = "", 0
			}
			s.StepRecords.Put(m.StepKey, record)
		}
		return
	}
}

func missingOf(e *state.Execution) []state.MissingCompensation {
	if e.Function.Missing == nil {
		return nil
	}
	return e.Function.Missing.Calls
}

func setMissing(e *state.Execution, list []state.MissingCompensation) {
	if e.Function.Missing = nil; len(list) > 0 {
		e.Function.Missing = &state.MissingCompensationList{Calls: list}
	}
}
