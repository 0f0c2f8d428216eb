package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// startChange holds the fields of a change that only opStart and opStartChild use. Until insertExecution, the change's
// execution is a draft that is in no table.
type startChange struct {
	request    *StartExecution // nil for opStartChild
	compiled   *def.Plan
	origin     traceOrigin
	work       WorkID
	caller     *execution // the execution whose task or request asks for the start, or nil
	callerTask uint32     // the serial of that task
	startedBy  string
	proven     bool // a client has sent the start, so its command carries the result of the schema check
	undoes     bool
	replay     *replayJob
	anyVersion bool // opStartChild: the caller has named no version
}

func findStartPlan(s *State, c *change) (rej *Rejection) {
	c.start.compiled, rej = s.planToStart(c.start.request)
	return rej
}

// resolveStartKey applies the start's strategy if another execution has its idempotency key.
func resolveStartKey(s *State, c *change) *Rejection {
	x, req := &c.start, c.start.request
	if req.Key == "" {
		return nil
	}
	old, rej := s.holderForStart(s.startKeyFor(x.compiled, req.Key, req.Input), req.Strategy, x.proven)
	if rej != nil || old.IsZero() {
		return rej
	}
	res, rej, reusable := s.existing(req, x.compiled, old)
	if res.Repeated && x.proven {
		res.Mismatch, rej = s.compareRepeatedStart(req, old)
	}
	if res.Mismatch != MismatchRefused { // A refusal is not rolled back, so it must not begin a staged execution.
		rej = first(s.claimStagedKey(x, old), rej)
	}
	c.result, c.done = res, !reusable
	return rej
}

func checkMethodStart(s *State, c *change) *Rejection {
	x := &c.start
	if rej := s.refuseMethodStart(x.compiled, x.request.Input); rej != nil && x.proven && !x.request.toleratesFullQueue(rej) {
		return rej
	}
	return nil
}

func checkRequestStart(s *State, c *change) *Rejection {
	x := &c.start
	if rej := s.refuseRequestStart(x.compiled, x.request, x.proven, x.origin.source == byExecution); rej != nil && !x.request.toleratesFullQueue(rej) {
		return rej
	}
	return nil
}

func draftExecution(s *State, c *change) {
	p, req := s.intern(c.start.compiled), c.start.request
	c.plan, c.e = p.id, &execution{
		input: raw(req.Input), corr: req.Correlation, createdBy: req.CreatedBy, event: req.Event, idempotencyKey: req.Key,
		priority: int8(req.Priority), domains: slices.Clone(req.Domains), startedBy: c.start.startedBy, undoes: c.start.undoes,
	}
	s.setStartOptions(c.e, p, req.Delay)
}

func checkStartLimit(s *State, c *change) *Rejection {
	p, _ := s.plans.Get(c.plan)
	if why := s.refusedByQuota(p, c.e); why != "" {
		return reject(Exhausted, why)
	}
	return nil
}

func checkStartProof(s *State, c *change) *Rejection {
	if check, needed := s.inputCheck(c.start.compiled, c.start.request.Input); needed && c.start.proven {
		return s.unproven(&check)
	}
	return nil
}

func setStartContext(s *State, c *change) {
	s.identify(c.e, c.start.work)
	s.identifyByKey(c.e, c.start.compiled.Name, c.start.request.Strategy, c.start.caller)
	s.pinReusableKey(c.e, c.start.request.Strategy)
	s.setRequestContext(c.e, c.start.request.Context)
	s.setToolCall(c.e, c.start.request.Tool)
}

func initExecution(s *State, c *change) {
	s.spend(1)
	p, _ := s.plans.Get(c.plan)
	e := c.e
	e.id = s.nextID()
	e.plan, e.status, e.function = p.id, Running, newFunctionState(p.compiled)
	e.nextSerial, e.nextSeq = 1, 1
	e.created, e.updated = s.now, s.now
	e.variables = raw(s.literal(e, p.compiled.Variables))
	s.plans.Mut(p).refs++
}

func sampleStart(s *State, c *change) { s.sample(c.e, c.start.origin) }

func insertExecution(s *State, c *change) {
	c.e = s.executions.Insert(c.e)
	c.result.Exec = c.e.id
	s.indexExecution(c.e)
}

func queueMethodCall(s *State, c *change) {
	_ = s.joinEntityQueue(c.e) // beginMethod reports an invalid key
}

func emitStart(s *State, c *change) {
	s.emit(Event{Kind: ExecutionStarted, Exec: c.e.id, Ref: c.start.compiled.Name, Status: Running, Internal: c.e.isReplayJob()})
}

// requestInputCheck makes the execution wait for the schema check of an input that no client has sent.
func requestInputCheck(s *State, c *change) {
	if !c.start.proven {
		s.askInput(c.e)
	}
}

func attachToParent(s *State, c *change) {
	if t := c.from; t != nil {
		s.countChild(c.e)
		s.copySignalsDown(s.execOf(t), t, c.e)
		s.awaitChild(s.execOf(t), t, c.e)
	}
}
