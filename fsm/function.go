package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A durable function is a definition with one leased step, the function's task. The worker that holds the lease
// runs the code and records its calls with AdvanceFunction. Each call is an ordinary task of the execution. A call
// that has finished permanently gets the next number of the execution's journal, and the worker delivers results
// in that order, so that a replay repeats every race.

// DurableFunctions is the State version from which definitions may contain functions and declared steps.
const DurableFunctions = Version10

// functionState is the part of an execution that only a function has.
type functionState struct {
	// entries is the highest journal number that a call has received.
	entries uint32
	// retryBase is the retry count that the function's task had when it last made a call. Only later failures
	// count against its retries.
	retryBase uint32
	// cause is the serial of the task whose failure the function did not handle, or 0.
	cause uint32
	// cancelBelow is 0 unless the execution is canceled. Calls with a lower id were made before the cancellation.
	cancelBelow uint32
	// interrupted means that the cancellation has interrupted a call or has a record, so later calls run normally.
	interrupted  bool
	cancelReason string
	// cancelEntry is the journal number of the newest cancellation record. repeats counts the requests after the first.
	cancelEntry, repeats uint32

	// protocol2 means that the most recent report used protocol 2, and pinned that all further reports must.
	protocol2, pinned bool
	// strict means that the most recent report came from a strict function.
	strict bool
	// rules are those of the first report. rulesDiffer means that the most recent report selected other rules.
	rules       FunctionRules
	rulesDiffer bool
	// strictCalls means that the function or a descendant has made a strict call.
	strictCalls bool
	// droppedEffects means that the function has dropped an effect in a known branch.
	droppedEffects bool
	// reorderedResults means that a call has received NoteReordered.
	reorderedResults bool
	// workerSaga is the id of the first compensation that a protocol 1 worker called before a protocol 2 worker took over.
	workerSaga uint32
	// workerCompensated means that a worker has called a compensation itself. A rerun may have deleted that call.
	workerCompensated bool
	// lastEffect is the journal number of the newest result of an effect. The code has acted on the results up to acted.
	lastEffect, acted uint32
	// fairLocal counts the steps with a fair policy since the last one that had to be queued; see endsTurn.
	fairLocal uint32
	// dropped counts the attempts that stayed open after their drop and that the flow has not finished.
	dropped uint32
	// heldFrom is a lower bound for the serials of the held attempts, or 0 if there are none.
	heldFrom uint32
	// overdueFrom is the first serial of the repair that has resumed an overdue sleep, or 0 if no sleep is overdue.
	overdueFrom uint32
	// corrections is never changed in place. It may refer to deleted calls.
	corrections []correction
	// stop is set while the function is stopping. stopped stays set afterwards, and stopAnnounced means that it has a record.
	stop                   *functionStop
	stopped, stopAnnounced bool
	// These lists are never changed in place.
	unconfirmed      []uint32 // ascending ids of calls
	skipped          []uint32 // ascending ids of completed calls whose results no code has received
	unhandled        []uint32 // ascending serials of the failed tasks besides cause
	changedArguments []string // reference names
	secrets          []PinnedSecret
}

func (x *functionState) fields(f *store.Codec) {
	store.Num(f, 1, &x.entries)
	store.Num(f, 2, &x.retryBase)
	store.Num(f, 3, &x.cause)
	store.Num(f, 4, &x.cancelBelow)
	f.Flag(5, &x.interrupted)
	store.Str(f, 6, &x.cancelReason)
	store.Num(f, 7, &x.cancelEntry)
	store.Num(f, 8, &x.repeats)
	f.Flag(9, &x.protocol2)
	f.Flag(10, &x.pinned)
	store.Num(f, 11, &x.workerSaga)
	store.Num(f, 12, &x.lastEffect)
	store.Num(f, 13, &x.acted)
	store.Num(f, 14, &x.dropped)
	store.Optional(f, 15, &x.stop, (*functionStop).fields)
	f.Flag(16, &x.stopped)
	f.Flag(17, &x.stopAnnounced)
	store.Each(f, 18, &x.unconfirmed, store.Num)
	store.Each(f, 19, &x.changedArguments, store.Str)
	store.Each(f, 20, &x.skipped, store.Num)
	store.List(f, 40, &x.secrets, (*PinnedSecret).fields)
	store.Num(f, 41, &x.fairLocal)
	store.Each(f, 42, &x.unhandled, store.Num)
	f.Flag(43, &x.workerCompensated)
	f.Flag(44, &x.strict)
	store.Num(f, 90, &x.heldFrom)
	store.List(f, 91, &x.corrections, (*correction).fields)
	store.Num(f, 92, &x.overdueFrom)
	store.Num(f, 120, &x.rules)
	f.Flag(121, &x.rulesDiffer)
	f.Flag(122, &x.strictCalls)
	f.Flag(123, &x.droppedEffects)
	f.Flag(140, &x.reorderedResults)
}

// newFunctionState returns the initial state for an execution of a plan, or nil if the plan is no function.
func newFunctionState(p *def.Plan) *functionState {
	if !p.Function {
		return nil
	}
	return &functionState{}
}

// isFunctionTask reports whether t is an attempt of the function itself, and not of a call.
func (e *execution) isFunctionTask(t *task) bool { return e.function != nil && t.node.fragment == 0 }

// isCall reports whether t is an attempt of a function's call.
func (e *execution) isCall(t *task) bool { return e.function != nil && t.node.fragment != 0 }

// functionTask returns the newest attempt of the function, if the execution has begun.
func (s *State) functionTask(e *execution) (*task, bool) { return s.latestOf(e, def.FunctionRef) }

// retryBase returns the number of earlier attempts that do not count against the retries of t.
func (e *execution) retryBase(t *task) uint32 {
	base := uint32(t.rareState().spared.earlier)
	if e.isFunctionTask(t) {
		base += e.function.retryBase
	}
	return min(base, t.retry)
}

// inputOfTask returns a task's input. Functions and jobs do not store a second copy of the execution's input.
func inputOfTask(e *execution, t *task, n *def.Node) Data {
	if n.WholeInput && t.input.kind == dataNone {
		return e.input
	}
	return t.input
}

// needsReplay reports whether the worker must read the recorded calls before it runs the function.
func (s *State) needsReplay(e *execution) bool {
	if e.function.entries > 0 {
		return true
	}
	for id, f := range s.fragments.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id || e.method == nil || f.call.name != def.EntityRef { // the lease carries an entity's state
			return id.Exec == e.id
		}
	}
	return false
}

// suspend ends the lease of a function's task. The attempt stays in progress without a permit.
func (s *State) suspend(t *task) {
	t = s.tasks.Mut(t)
	s.leavePlace(t)
	t.place, t.suspended, t.updated, t.reason = placeWaiting, true, s.now, ""
	s.enterPlace(t)
	s.emitTask(TaskProgressed, t)
}

// wakeFunction makes a suspended function ready again, as the same attempt. It ignores any other task.
func (s *State) wakeFunction(r *run, t *task) {
	if !t.suspended || t.place != placeWaiting {
		return
	}
	t = s.tasks.Mut(t)
	s.leavePlace(t)
	n := s.nodeOf(r.e, t.node)
	s.placeWorker(r, t, n, s.typeOf(n), 0, 0)
	s.enterPlace(t)
	s.emitTask(TaskReady, t)
}

// wakeUnlessPaused wakes a suspended function now, or when its execution is resumed.
func (s *State) wakeUnlessPaused(r *run, fn *task) {
	if r.e.status == Paused {
		r.batch = addSorted(r.batch, fn.id.Serial)
		return
	}
	s.wakeFunction(r, fn)
}

// functionsWithoutCallsWake is the State version from which wakeIfNoCallIsOpen applies.
const functionsWithoutCallsWake = Version18

// wakeIfNoCallIsOpen wakes a suspended function that nothing else would wake. A function may suspend while work on
// its calls is held, but the held work of a dropped call produces no result.
func (s *State) wakeIfNoCallIsOpen(e *execution) {
	if e.function == nil || e.open > 1 || !s.mayRun(e) || !s.since(functionsWithoutCallsWake) {
		return
	}
	if fn, ok := s.functionTask(e); ok && fn.suspended && fn.place == placeWaiting {
		r := s.enter(e)
		s.wakeFunction(r, fn)
		s.leave(r)
	}
}

// failFunction ends an execution whose function has failed, was canceled, or has no attempt left.
func (s *State) failFunction(r *run, t *task) {
	status, reason := Failed, t.reason
	switch t.status {
	case TaskStatusCanceled:
		status = Terminated
	case TaskStatusFailed, TaskStatusTimedOut:
		reason = join("the function has no attempt left: ", reason)
	}
	if r.e.failedTask = r.e.function.cause; r.e.failedTask == 0 {
		r.e.failedTask = t.id.Serial
	}
	s.end(r, status, reason, ending{output: &t.output})
}

// refusedForFunction rejects an operation that would decide the next step instead of the function's code.
func refusedForFunction(e *execution, operation string) *Rejection {
	if e.function == nil {
		return nil
	}
	return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " is a function, and its code decides the next call")
}

// RegisterFunction registers the definition of a function, unless that version exists. It changes no definition,
// and it never puts a function in front of a JSON workflow with the same name. A new version inherits the function's settings.
type RegisterFunction struct {
	Name     string
	Version  int32
	Protocol uint32 // of the worker
	Entity   string // the entity type, if the function is a method
	Requests []RequestDeclaration
	Tool     *ToolDeclaration // nil leaves the declaration unchanged
	Strict   bool
	Domain   string // of the worker
}

// maxFunctionName leaves space for the version in the name of the function's queue.
const maxFunctionName = MaxName - len(".v2147483647")

func (c *RegisterFunction) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
	store.Num(f, 3, &c.Protocol)
	store.List(f, 50, &c.Requests, (*RequestDeclaration).fields)
	store.Str(f, 60, &c.Entity)
	store.Optional(f, 90, &c.Tool, (*ToolDeclaration).fields)
	f.Flag(150, &c.Strict)
	store.Str(f, 160, &c.Domain)
}

func (c *RegisterFunction) validate() *Rejection {
	switch {
	case c.Version < 1:
		return badField("version", "must be 1 or above")
	case len(c.Name) > maxFunctionName:
		return badField("name", "has ", itoa(int64(len(c.Name))), " bytes; at most ", itoa(int64(maxFunctionName)), " are allowed")
	}
	return first(checkName("name", c.Name, true), checkName("domain", c.Domain, false), checkProtocol(c.Protocol), c.validateEntity(), c.validateRequests(), c.validateTools())
}

func (s *State) doRegisterFunction(c *RegisterFunction) (Result, *Rejection) {
	res, rej := c.define(s)
	if rej != nil {
		return Result{}, rej
	}
	c, _ = s.restrictToDomain(c)
	s.registerStrictness(c)
	if c.Domain == "" {
		s.notePlainRegistration(c)
	}
	if s.managingBuild(c.Name) != "" {
		s.claimDefinition(c, c.Name, c.Version)
		return res, s.addMissingRequests(c)
	}
	if rej := s.registerRequests(c); rej != nil {
		return res, rej
	}
	s.claimDeclarations(c)
	return res, s.registerTools(c)
}

func (c *RegisterFunction) define(s *State) (Result, *Rejection) {
	if !s.since(selectedFeature(c).Since) {
		return Result{}, selectedFeature(c).Unavailable()
	}
	if rej := s.refuseMethodSwitch(c); rej != nil {
		return Result{}, rej
	}
	d, exists := s.lookup(c.Name, c.Version)
	if !exists {
		d, _ = s.lookup(c.Name, 0)
	}
	if d != nil && d.name == c.Name {
		if p, _ := s.plans.Get(d.plan); p.compiled.RequestTo != "" {
			return Result{}, reject(Conflict, "cannot register function ", quote(c.Name), ": a request of function ", quote(p.compiled.RequestTo), " has that name")
		} else if !p.compiled.Function {
			return Result{}, reject(Conflict, "cannot register function ", quote(c.Name), ": version ", itoa(int64(d.version)),
				" of that name is a JSON workflow; rename the function, or register its definition yourself under a new version: ",
				string(def.FunctionDefinition(c.Name, max(c.Version, d.version+1))))
		}
	}
	if exists {
		return Result{Version: c.Version, Repeated: true}, nil
	}
	if c.Entity != "" {
		return s.registerMethod(c)
	}
	return s.doPutDefinition(&PutDefinition{Source: def.FunctionDefinition(c.Name, c.Version)})
}
