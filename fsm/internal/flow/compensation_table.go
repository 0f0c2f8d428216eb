package flow

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The table compensations has one row for each step that may have had an effect, in the order in which the steps
// ended. A row holds everything that its compensation needs, so it survives keepLastN, a rerun and an upgrade. The
// rows of an execution that ends without compensating stay with it, because a retry or a rerun may still need them.

// An execution that exceeds one of these limits fails, and so runs all its compensations.
const (
	// MaxCompensations limits the recorded compensations of an execution. It allows two dynamic forks of full width.
	MaxCompensations = 2 * def.MaxFork
	// MaxCompensationBytes limits their size, because they stay in memory.
	MaxCompensationBytes = 64 << 20
)

// RecordCompensations records the compensations of the attempts in r.Ended, and clears that list.
func RecordCompensations(s *state.State, r *state.Run) {
	for _, serial := range r.Ended {
		if t, ok := s.Tasks.Get(types.TaskID{Exec: r.E.ID, Serial: serial}); ok {
			recordCompensation(s, r.E, t)
		}
	}
	r.Ended = r.Ended[:0]
}

// recordCompensation records the compensation of an attempt that has ended. It replaces the row of an earlier
// attempt, so a step is undone once. The caller must be allowed to change e.
func recordCompensation(s *state.State, e *state.Execution, t *state.Task) {
	if e.IsCall(t) {
		RecordDeclaredCompensation(s, e, t)
		return
	}
	if !s.HasCompensations(e) || e.IsCompensation(t) {
		return
	}
	c, name := s.CompensationOf(e, t)
	if c == nil || !MayHaveEffect(s, e, t) || c.OnlyIfCompleted && t.Status != types.TaskStatusCompleted {
		return
	}
	rare := t.RareState()
	if old, ok := s.Compensations.Get(state.CompensationKey{Exec: e.ID, Serial: rare.Compensation}); ok {
		DropCompensation(s, e, state.CompensationKey{Exec: e.ID, Serial: rare.Compensation}, old)
	}
	row := state.RecordedCompensation{Ref: render.VisibleRef(s, t), Step: state.RawData(c.Step)}
	if s.Since(command.FunctionSagas) {
		row.Call.Key = dispatch.IdempotencyKey(s, t).String()
	}
	row.Input, row.Failure = compensationInput(s, e, t, c, name)
	if t.Status == types.TaskStatusCompleted && s.Since(state.UndoneWorkIsGuarded) {
		if k, ok := cacheKeyOf(s, t, s.NodeOf(e, t.Node)); ok {
			row.CacheName, row.CacheKey = k.Name, k.Key
		}
	}
	rare.Compensation = addCompensation(s, e, t, row)
	s.Tasks.Mut(t).Rare = &rare
}

// addCompensation adds the newest row of an execution, and returns its number.
func addCompensation(s *state.State, e *state.Execution, source *state.Task, row state.RecordedCompensation) uint32 {
	build.RetainForCompensation(s, e, source, &row)
	x := e.MutSaga()
	x.Last, x.Bytes = x.Last+1, x.Bytes+row.Size()
	e.Bulky = e.Bulky || row.Size() > state.LargePayload
	s.Compensations.Put(state.CompensationKey{Exec: e.ID, Serial: x.Last}, row)
	s.Spend(1 + int(row.Size())/state.PayloadUnit)
	return x.Last
}

// MayHaveEffect reports whether an attempt that has ended was leased, started a child, published an event, or
// completed without a cached or reused result.
func MayHaveEffect(s *state.State, e *state.Execution, t *state.Task) bool {
	switch n := s.NodeOf(e, t.Node); {
	case t.Polls > 0 || !t.Child.IsZero():
		return true
	case t.Last != 0 && (!n.Kind.Leased() || !s.Since(state.UndoneWorkIsGuarded)): // a rerun keeps last from the task that it replaces
		return true
	case n.Cache != nil && !t.Unfenced, n.Called != 0 && (s.CallOf(t).Call.Reused || s.CallOf(t).Call.Repeat().Prevented()):
		return false
	default:
		return t.Status == types.TaskStatusCompleted || n.Kind == def.Call && t.Output.Size() > 0
	}
}

// compensationInput evaluates the input of a compensation. If that fails, the compensation fails when its turn comes.
func compensationInput(s *state.State, e *state.Execution, t *state.Task, c *def.Compensation, name string) (input state.Data, failure string) {
	b := expr.Budget{Steps: expr.MaxEvalSteps, Names: admin.UsesSecretMarkers(s, e), Large: true}
	in, err := c.Input.Append(nil, expr.Composite(&compensationEnv{render.RootEnv{S: s, E: e}, name, t}), &b)
	s.Spend((expr.MaxEvalSteps - b.Steps) / 1024)
	switch {
	case err != nil:
		return state.Data{}, command.Truncate(ExpressionFailure(err))
	case len(in) > command.MaxPayload:
		return state.Data{}, command.Join("the input of the compensation has ", command.Itoa(int64(len(in))), " bytes; at most ", command.Itoa(command.MaxPayload), " are allowed")
	}
	return state.RawData(in), ""
}

// compensationEnv is the environment of a compensation's input. One name refers to the attempt that is undone.
type compensationEnv struct {
	render.RootEnv
	name   string
	undone *state.Task
}

// Get returns the attempt that is undone, or a member of the execution's environment.
func (v *compensationEnv) Get(key string) (expr.Value, bool) {
	if key == v.name && key != "workflow" {
		return expr.Composite(&render.TaskEnv{S: v.S, E: v.E, T: v.undone}), true
	}
	return v.RootEnv.Get(key)
}

// failIfTooManyCompensations records the compensations of a run, and fails an execution that exceeds their limits.
func failIfTooManyCompensations(s *state.State, r *state.Run) (failed bool) {
	RecordCompensations(s, r)
	if r.E.Saga == nil || r.E.Saga.Bytes <= MaxCompensationBytes && s.PendingCompensations(r.E) <= MaxCompensations {
		return false
	}
	End(s, r, types.Failed, command.Join("the execution has exceeded the limit of ", command.Itoa(MaxCompensations), " recorded compensations or ",
		command.Itoa(MaxCompensationBytes), " bytes of their inputs"), state.Ending{})
	return true
}

// DropCompensation deletes the row c, whose key is k. The caller must be allowed to change e.
func DropCompensation(s *state.State, e *state.Execution, k state.CompensationKey, c state.RecordedCompensation) {
	s.Compensations.Drop(k)
	e.Saga.Bytes -= c.Size()
}

// The number of a recorded compensation gives its state, so a restart or a continue changes the state of all rows
// without visiting them.
//
// A row up to Saga.Skipped was not run before a restart. A row up to Saga.Held was registered before the function
// continued with new input. A row up to Saga.Last is pending, and runs if the execution ends without success.
//
// The row state.RunningRow has a task. A row above it has failed. Those numbers descend, so the first failure is the
// first to run again.

// MaxCompensationNumber is the highest number of a compensation row. The first failed compensation gets it.
const MaxCompensationNumber uint32 = 1<<32 - 2

// A function that continues indefinitely keeps only its newest held compensations.
const (
	MaxHeldCompensations     = 100
	maxHeldCompensationBytes = MaxCompensationBytes / 4
)

// FailedCompensationRange selects the compensations that have failed.
func FailedCompensationRange() state.CompensationRange {
	return state.CompensationRange{Above: state.RunningCompensation, UpTo: MaxCompensationNumber}
}

// highestRows returns up to limit rows of a range, in descending order.
func highestRows(s *state.State, e *state.Execution, rows state.CompensationRange, limit int) (list []state.CompensationRow) {
	for k, c := range s.Compensations.Before(e.CompensationKey(rows.UpTo + 1)) {
		if k.Exec != e.ID || k.Serial <= rows.Above || len(list) == limit {
			break
		}
		list = append(list, state.CompensationRow{Key: k, RecordedCompensation: c})
	}
	return list
}

// PutCompensation stores a compensation under an unused number. The caller must be allowed to change e.
func PutCompensation(s *state.State, e *state.Execution, number uint32, c state.RecordedCompensation) {
	e.Saga.Bytes += c.Size()
	s.Compensations.Put(e.CompensationKey(number), c)
}

// TakeCompensationRow removes the highest row of a range and returns it.
func TakeCompensationRow(s *state.State, e *state.Execution, rows state.CompensationRange) (state.CompensationRow, bool) {
	list := highestRows(s, e, rows, 1)
	if len(list) == 0 {
		return state.CompensationRow{}, false
	}
	DropCompensation(s, e, list[0].Key, list[0].RecordedCompensation)
	return list[0], true
}

// SingleCompensationRange selects the compensation with a number.
func SingleCompensationRange(number uint32) state.CompensationRange {
	return state.CompensationRange{Above: number - 1, UpTo: number}
}

// takeCompensation returns the next compensation of the sequence, and makes it the running one.
func takeCompensation(s *state.State, e *state.Execution) (state.RecordedCompensation, bool) {
	rows := e.Saga.PendingRange()
	if e.Saga.Selective {
		rows = nextSelected(s, e)
	} else if e.Saga.Repeats > 0 {
		rows = FailedCompensationRange()
		e.Saga.Repeats--
	}
	c, ok := TakeCompensationRow(s, e, rows)
	if ok && s.Since(command.FailedCompensationsAreKept) {
		if noteUndoneRound(s, e, c); s.Since(command.CompensationSelection) {
			c.Number = CompensationNumber(c)
		}
		PutCompensation(s, e, state.RunningCompensation, c.RecordedCompensation)
		CountFailedCompensations(s, e)
	}
	return c.RecordedCompensation, ok
}

// nextSelected removes the next row from an operator's selection. It skips the rows that the end of a child has deleted,
// and returns an empty range if none is left.
func nextSelected(s *state.State, e *state.Execution) state.CompensationRange {
	for x := e.Saga; len(x.Selected) > 0; {
		next := x.Selected[0]
		if x.Selected = x.Selected[1:]; s.Compensations.Has(e.CompensationKey(next)) {
			return SingleCompensationRange(next)
		}
	}
	return state.CompensationRange{}
}

// CompensationNumber returns the number by which an operator names a compensation. Unlike the key of its row, it does
// not change when the compensation fails. An execution never uses a number twice.
func CompensationNumber(c state.CompensationRow) uint32 { return cmp.Or(c.Number, c.Key.Serial) }

// DeleteCompensations deletes up to a quantum of the obsolete compensations of an execution, or of all compensations
// of one that is being purged. It reports whether more may be left.
func DeleteCompensations(s *state.State, e *state.Execution) (more bool) {
	if e.Saga == nil {
		return false
	}
	e = s.Executions.Mut(e)
	rows := state.CompensationRange{Above: e.Saga.Held, UpTo: e.Saga.Last}
	if e.Sweep == state.SweepPurging {
		rows = state.CompensationRange{Above: 0, UpTo: MaxCompensationNumber}
	}
	for range dispatch.BatchSize(s) {
		if _, ok := TakeCompensationRow(s, e, rows); !ok && !trimHeld(s, e) {
			e.Saga.Obsolete = false
			return false
		}
		s.Spend(1)
	}
	return true
}

// trimHeld deletes the oldest held compensation if there are too many, and reports whether it did.
func trimHeld(s *state.State, e *state.Execution) bool {
	x := e.Saga
	if n := s.CountCompensations(e, state.CompensationRange{Above: x.Skipped, UpTo: x.Held}); n <= 1 || n <= MaxHeldCompensations && x.Bytes <= maxHeldCompensationBytes {
		return false
	}
	var oldest state.CompensationRow
	for k, c := range s.Compensations.From(e.CompensationKey(x.Skipped + 1)) {
		oldest = state.CompensationRow{Key: k, RecordedCompensation: c}
		break
	}
	DropCompensation(s, e, oldest.Key, oldest.RecordedCompensation)
	return true
}
