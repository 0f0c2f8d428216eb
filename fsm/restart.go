package fsm

import "github.com/pawlhq/pawl/fsm/store"

// again finds an execution that has ended, for a verb that makes it run again.
func (s *State) again(id ExecID, verb string) (*execution, *Rejection) {
	e, rej := s.idle(id)
	if rej != nil {
		return nil, rej
	}
	if !e.status.Terminal() {
		advice := ""
		if verb == "rerun" && e.function != nil && s.since(RerunResults) {
			advice = "; `pawl execution terminate` ends it without running its compensations"
		}
		return nil, reject(Conflict, "cannot ", verb, " execution ", e.id.String(), ": it is still ", e.status.String(), advice).
			inConductor("Workflow: ", s.named(e), ".", e.status.String(), " is not in terminal state, unable to ", verb, ".")
	}
	if rej := refuseReadRequest(e, verb); rej != nil {
		return nil, rej
	}
	return s.settleFailure(s.changing(e)), nil
}

// RestartExecution runs an execution that has ended from its first step, under its id:
// all records go, the input stays, variables are those of the definition again.
type RestartExecution struct {
	Exec ExecID
	// Latest takes the newest version of the definition instead of the one it has.
	Latest bool
}

func (c *RestartExecution) describe(*State) operation {
	return operation{verb: "restart", exec: c.Exec}
}
func (c *RestartExecution) reopens() (ids, load []ExecID) { return []ExecID{c.Exec}, []ExecID{c.Exec} }

func (c *RestartExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Flag(2, &c.Latest)
}

func (c *RestartExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

// do runs an execution from its first step as if it were new, under its
// id and with its input. Serials go on, so that no id is given twice.
func (c *RestartExecution) do(s *State) (Result, *Rejection) {
	e, rej := s.again(c.Exec, "restart")
	if rej != nil {
		return Result{}, rej
	}
	if p := s.planOf(e); e.status == Completed && !p.Restartable {
		return Result{}, reject(NotRestartable, "cannot restart execution ", e.id.String(), ": it is COMPLETED, and its definition sets restartable to false").
			inConductor("Workflow: ", s.named(e), ".", e.status.String(), " is non-restartable")
	}
	e = s.executions.Mut(e)
	if rej := s.prepareRestart(e, nil); rej != nil {
		return Result{}, rej
	}
	if c.Latest {
		if rej := s.takeLatest(e); rej != nil {
			return Result{}, rej
		}
	}
	s.unindexExecution(e)
	e.created = s.now
	s.indexExecution(e)
	e.variables = raw(s.literal(e, s.planOf(e).Variables))
	s.noteRepeat(e)
	e = s.repeatFromStart(e)
	s.emit(Event{Kind: ExecutionRestarted, Exec: e.id, Status: Running})
	return Result{Exec: e.id}, s.reviveAbove(e, true)
}

// takeLatest gives an execution the newest version of its definition.
func (s *State) takeLatest(e *execution) *Rejection {
	name := s.planOf(e).Name
	d, ok := s.lookup(name, 0)
	if !ok {
		return s.noDefinition(name, 0)
	}
	if p, _ := s.plans.Get(d.plan); p.id != e.plan {
		s.plans.Mut(p).refs++
		s.release(e.plan)
		e.plan = p.id
	}
	return nil
}

// repeatFromStart is beginAgain for a restart or a rerun. The new run does not receive the signals that were read, so
// their keys become free.
func (s *State) repeatFromStart(e *execution) *execution {
	e = s.beginAgain(e, reviveRestart)
	s.releaseSignalKeys(e, func(number uint32) bool { return !s.inbox.Has(messageKey(e.id, number)) })
	return e
}

// beginAgain hides all records of an execution and lets it begin once they are gone.
func (s *State) beginAgain(e *execution, mode revivalMode) *execution {
	e = s.revive(e, mode, phaseDelete)
	s.renewTrace(e)
	e.hideFrom, e.hideTo = 1, e.nextSerial
	e.nextSeq, e.jumped, e.function = 1, 0, newFunctionState(s.planOf(e))
	e.open, e.openAll, e.permBad = 0, 0, 0
	e.restartSaga()
	return e
}
