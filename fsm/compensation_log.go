package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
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

// compensationKey orders the compensations of an execution by the time at which they were recorded.
type compensationKey = TaskID

// recordedCompensation is a compensation that has not succeeded.
type recordedCompensation struct {
	ref     string // of the step that it undoes, with the suffix of the iteration
	step    Data   // def.Compensation.Step
	input   Data
	failure string // the reason why the input could not be evaluated
	call    compensationCall
	attempt *failedAttempt // nil unless it has failed
	// cacheName and cacheKey identify the cached output of the step that it undoes, if any.
	cacheName, cacheKey string
	orphan              orphanState
	round               roundOutcome
}

func compensationFields(f *store.Codec, k *compensationKey, c *recordedCompensation) {
	taskID(f, 1, k)
	store.Str(f, 2, &c.ref)
	data(f, 3, &c.step)
	data(f, 4, &c.input)
	store.Str(f, 5, &c.failure)
	if f.Has(6) || !f.Reading() && c.call != (compensationCall{}) {
		f.Message(6, c.call.fields)
	}
	store.Optional(f, 21, &c.attempt, (*failedAttempt).fields)
	store.Str(f, 22, &c.cacheName)
	store.Str(f, 23, &c.cacheKey)
	store.Num(f, 24, &c.orphan)
	store.Num(f, 26, &c.round)
}

func (c *recordedCompensation) size() uint64 { return uint64(c.step.size() + c.input.size()) }

// compensationRow is a recorded compensation with its key, as the archive stores it.
type compensationRow struct {
	key compensationKey
	recordedCompensation
}

func (c *compensationRow) fields(f *store.Codec) {
	compensationFields(f, &c.key, &c.recordedCompensation)
}

func (s *State) compensationRows(e *execution) (rows []compensationRow) {
	if e.saga == nil {
		return nil
	}
	for k, c := range s.compensations.From(compensationKey{Exec: e.id}) {
		if k.Exec != e.id {
			break
		}
		rows = append(rows, compensationRow{k, c})
	}
	return rows
}

// noteEnded remembers an attempt that has ended until its output is set, and recordEnded records its compensation.
func (r *run) noteEnded(t *task) {
	if r.p.Compensates || r.e.saga != nil {
		r.ended = append(r.ended, t.id.Serial)
	}
}

func (s *State) recordEnded(r *run) {
	for _, serial := range r.ended {
		if t, ok := s.tasks.Get(TaskID{Exec: r.e.id, Serial: serial}); ok {
			s.recordCompensation(r.e, t)
		}
	}
	r.ended = r.ended[:0]
}

// recordCompensation records the compensation of an attempt that has ended. It replaces the row of an earlier
// attempt, so a step is undone once. The caller must be allowed to change e.
func (s *State) recordCompensation(e *execution, t *task) {
	if e.isCall(t) {
		s.recordDeclared(e, t)
		return
	}
	if !s.hasCompensations(e) || e.isCompensation(t) {
		return
	}
	c, name := s.compensationOf(e, t)
	if c == nil || !s.mayHaveEffect(e, t) || c.OnlyIfCompleted && t.status != TaskStatusCompleted {
		return
	}
	rare := t.rareState()
	if old, ok := s.compensations.Get(compensationKey{Exec: e.id, Serial: rare.compensation}); ok {
		s.dropCompensation(e, compensationKey{Exec: e.id, Serial: rare.compensation}, old)
	}
	row := recordedCompensation{ref: visibleRef(s, t), step: raw(c.Step)}
	if s.since(FunctionSagas) {
		row.call.key = s.idempotencyKey(t).String()
	}
	row.input, row.failure = s.compensationInput(e, t, c, name)
	if t.status == TaskStatusCompleted && s.since(undoneWorkIsGuarded) {
		if k, ok := s.cacheKeyOf(t, s.nodeOf(e, t.node)); ok {
			row.cacheName, row.cacheKey = k.name, k.key
		}
	}
	rare.compensation = s.addCompensation(e, row)
	s.tasks.Mut(t).rare = &rare
}

// addCompensation adds the newest row of an execution, and returns its number.
func (s *State) addCompensation(e *execution, row recordedCompensation) uint32 {
	x := e.mutSaga()
	x.last, x.bytes = x.last+1, x.bytes+row.size()
	e.bulky = e.bulky || row.size() > largePayload
	s.compensations.Put(compensationKey{Exec: e.id, Serial: x.last}, row)
	s.spend(1 + int(row.size())/payloadUnit)
	s.retainBuildOfCompensation(e, &row)
	return x.last
}

// inheritCompensation lets a new attempt replace the compensation that an earlier attempt of its step has recorded.
func (t *task) inheritCompensation(number uint32) {
	if rare := t.rareState(); number != 0 {
		rare.compensation = number
		t.rare = &rare
	}
}

// compensationOf returns the compensation of a task's step, or nil, and the name by which its input refers to the task.
func (s *State) compensationOf(e *execution, t *task) (*def.Compensation, string) {
	n := s.nodeOf(e, s.base(e, t.node))
	switch {
	case n.Kind == def.DynamicFork:
		return nil, ""
	case n.Compensation != nil || t.member == 0 || !n.Kind.Compensable():
		return n.Compensation, t.ref
	}
	fork := s.forkOf(e, t)
	return s.nodeOf(e, fork.node).Compensation, fork.ref
}

// mayHaveEffect reports whether an attempt that has ended was leased, started a child, published an event, or
// completed without a cached or reused result.
func (s *State) mayHaveEffect(e *execution, t *task) bool {
	switch n := s.nodeOf(e, t.node); {
	case t.polls > 0 || !t.child.IsZero():
		return true
	case t.last != 0 && (!n.Kind.Leased() || !s.since(undoneWorkIsGuarded)): // a rerun keeps last from the task that it replaces
		return true
	case n.Cache != nil && !t.unfenced, n.Called != 0 && (s.callOf(t).call.reused || s.callOf(t).call.repeat().prevented()):
		return false
	default:
		return t.status == TaskStatusCompleted || n.Kind == def.Call && t.output.size() > 0
	}
}

// compensationInput evaluates the input of a compensation. If that fails, the compensation fails when its turn comes.
func (s *State) compensationInput(e *execution, t *task, c *def.Compensation, name string) (input Data, failure string) {
	b := expr.Budget{Steps: expr.MaxEvalSteps, Names: s.names(e), Large: true}
	in, err := c.Input.Append(nil, expr.Composite(&compensationEnv{rootEnv{s: s, e: e}, name, t}), &b)
	s.spend((expr.MaxEvalSteps - b.Steps) / 1024)
	switch {
	case err != nil:
		return Data{}, cut(expressionFailure(err))
	case len(in) > MaxPayload:
		return Data{}, join("the input of the compensation has ", itoa(int64(len(in))), " bytes; at most ", itoa(MaxPayload), " are allowed")
	}
	return raw(in), ""
}

// compensationEnv is the environment of a compensation's input. One name refers to the attempt that is undone.
type compensationEnv struct {
	rootEnv
	name   string
	undone *task
}

// Get returns the attempt that is undone, or a member of the execution's environment.
func (v *compensationEnv) Get(key string) (expr.Value, bool) {
	if key == v.name && key != "workflow" {
		return expr.Composite(&taskEnv{s: v.s, e: v.e, t: v.undone}), true
	}
	return v.rootEnv.Get(key)
}

// failIfTooManyCompensations records the compensations of a run, and fails an execution that exceeds their limits.
func (s *State) failIfTooManyCompensations(r *run) (failed bool) {
	s.recordEnded(r)
	if r.e.saga == nil || r.e.saga.bytes <= MaxCompensationBytes && s.pendingCompensations(r.e) <= MaxCompensations {
		return false
	}
	s.end(r, Failed, join("the execution has exceeded the limit of ", itoa(MaxCompensations), " recorded compensations or ",
		itoa(MaxCompensationBytes), " bytes of their inputs"), ending{})
	return true
}

func (s *State) dropCompensation(e *execution, k compensationKey, c recordedCompensation) {
	s.compensations.Drop(k)
	e.saga.bytes -= c.size()
}
