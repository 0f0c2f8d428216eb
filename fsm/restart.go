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
	if rej := first(refuseReadRequest(e, verb), refuseStaged(e, verb)); rej != nil {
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
	Build  string // the build to move to; empty keeps the current one
	Confirmation
}

func (c *RestartExecution) feature() *Feature {
	return featureRepairs.when(c.usesPlan() || c.Build != "")
}

func (c *RestartExecution) reopens() (ids, load []ExecID) { return []ExecID{c.Exec}, []ExecID{c.Exec} }

func (c *RestartExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	f.Flag(2, &c.Latest)
	c.confirmationFields(f)
	store.Str(f, 170, &c.Build)
}

func (c *RestartExecution) validate() *Rejection {
	return first(checkExec("execution", c.Exec), c.checkDigest(), checkOptionalBuild(c.Build))
}

// doRestartExecution runs an execution from its first step as if it were new, under its
// id and with its input. Serials go on, so that no id is given twice.
func (s *State) doRestartExecution(c *RestartExecution) (Result, *Rejection) {
	return s.applyCommand(c)
}

func checkRestartable(s *State, c *change) *Rejection {
	e := c.e
	if p := s.planOf(e); e.status == Completed && !p.Restartable {
		return reject(NotRestartable, "cannot restart execution ", e.id.String(), ": it is COMPLETED, and its definition sets restartable to false").
			inConductor("Workflow: ", s.named(e), ".", e.status.String(), " is non-restartable")
	}
	return nil
}

func keepFailedCompensations(s *State, c *change) *Rejection { return s.prepareRestart(c.e, nil) }

func findLatestPlan(s *State, c *change) *Rejection {
	if !c.body.(*RestartExecution).Latest {
		return nil
	}
	name := s.planOf(c.e).Name
	d, ok := s.lookupInDomains(name, s.declaredVersion(c.build, name, 0), c.e.domains)
	if !ok {
		return s.noDefinition(name, 0)
	}
	c.plan = d.plan
	return nil
}

func beginRestart(s *State, c *change) {
	e := c.e
	s.unindexExecution(e)
	e.created = s.now
	s.indexExecution(e)
	e.variables = raw(s.literal(e, s.planOf(e).Variables))
	s.noteRepeat(e)
	c.e = s.repeatFromStart(e)
	s.emit(Event{Kind: ExecutionRestarted, Exec: e.id, Status: Running})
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
