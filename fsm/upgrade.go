package fsm

import (
	"bytes"
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxUpgrades bounds how often one execution goes over to another version.
const MaxUpgrades = 100

// UpgradeExecution lets an execution that has not ended go on by another version of its
// definition. What has run stays as it is. A step that the version has before what has run
// is SKIPPED; the flow comes to all others. It is refused, and nothing changed, with one
// problem for each step that cannot go over.
type UpgradeExecution struct {
	Exec    ExecID
	Version int32 // 0: the highest registered
	// Output is a JSON object: by reference name what a step gives if it is skipped. Empty
	// gives nothing.
	Output []byte
	Input  []byte // JSON object: the execution's input; empty keeps what it has
}

func (c *UpgradeExecution) describe(*State) operation {
	return operation{verb: "upgrade", exec: c.Exec}
}

func (c *UpgradeExecution) payloads() payloadRefs {
	return payloadRefs{first: &c.Input, second: &c.Output}
}

func (c *UpgradeExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Signed(f, 2, &c.Version)
	f.Bytes(3, &c.Output)
	f.Bytes(4, &c.Input)
}

func (c *UpgradeExecution) validate() *Rejection {
	if c.Version < 0 {
		return badField("version", "must not be negative")
	}
	if rej := first(checkExec("execution", c.Exec), checkObject("output", c.Output), checkObject("input", c.Input)); rej != nil {
		return rej
	}
	for ref, v := range expr.Members(c.Output) {
		if expr.KindOf(v) != expr.Map {
			return badField("output", "the output of step ", quote(cut(ref)), " must be an object")
		}
	}
	return nil
}

func (c *UpgradeExecution) do(s *State) (Result, *Rejection) {
	e, d, rej := s.upgradable(c)
	if rej != nil {
		return Result{}, rej
	}
	if rej := s.checkNewInput(c); rej != nil {
		return Result{}, rej
	}
	limit := s.limitBeforeUpgrade(e)
	if e.function != nil {
		return s.upgradeFunction(e, d, c.Input), s.admitUpgraded(e.id, limit)
	}
	m := s.migrate(e, s.successor(e, d))
	s.spend(len(m.p.Nodes) / 16)
	if rej := m.judge(c.Output); rej != nil {
		return Result{}, rej
	}
	e = s.executions.Mut(e)
	if p := s.internSuccessor(e.plan, m.p); p.id != e.plan {
		s.plans.Mut(p).refs++
		s.release(e.plan)
		e.plan = p.id
	}
	s.discardSignals(e, "", e.input.bytes(), c.Input)
	if len(c.Input) > 0 {
		e.input = raw(c.Input)
	}
	e.input = withInputTemplate(s.literal(e, m.p.InputDefaults), e.input)
	if m.p.Variables != nil {
		e.variables = raw(expr.Merge(s.literal(e, m.p.Variables), e.variables.bytes()))
	}
	e.updated = s.now
	s.armExecution(e)
	s.sweep(e, &revival{mode: reviveUpgrade, phase: phaseOvertake, input: raw(c.Output)})
	s.emit(Event{Kind: ExecutionUpgraded, Exec: e.id, Ref: m.p.Name, Status: e.status})
	return Result{Exec: e.id, Version: m.p.Version}, s.admitUpgraded(e.id, limit)
}

// upgradable finds an execution that may go over, and the version that is asked for.
func (s *State) upgradable(c *UpgradeExecution) (*execution, *definition, *Rejection) {
	e, rej := s.idle(c.Exec)
	if rej != nil {
		return nil, nil, rej
	}
	name := s.planOf(e).Name
	d, ok := s.lookup(name, c.Version)
	switch {
	case e.status.Terminal():
		rej = reject(Conflict, "execution ", e.id.String(), " has ended and cannot be upgraded; restart it with the latest definition instead").
			inVersion7("The workflow ", s.named(e), " has ended: restart it with the latest definition instead")
	case e.compensating():
		rej = refusedByCompensation(e, "upgrade")
	case e.delayed() && e.function == nil:
		rej = refusedWhileDelayed(e, "upgrade")
	case e.parkedTask != 0, e.revivalQueued():
		rej = reject(Conflict, "execution ", e.id.String(), " is queued by a concurrency limit and cannot be upgraded until it starts").
			inVersion7("The workflow ", s.named(e), " has not begun: it waits for its quota")
	case !ok:
		rej = s.noDefinition(name, c.Version)
	case s.upgrades(e.plan) >= MaxUpgrades:
		rej = reject(Exhausted, "execution ", e.id.String(), " has reached the limit of ", itoa(MaxUpgrades), " upgrades").
			inVersion7("The workflow ", s.named(e), " has gone over to another version ", itoa(MaxUpgrades), " times, and may not again")
	default:
		rej = first(s.refuseFunctionUpgrade(e, d), s.refusedForRequest(e, "upgrade"), s.refuseUpgradeToRequest(d), s.refuseMethodUpgrade(e, d, c.Input))
	}
	return e, d, rej
}

// upgrades counts the plans that a plan succeeds, one after the other.
func (s *State) upgrades(id planID) (n int) {
	for p, _ := s.plans.Get(id); p.over != 0; n++ {
		p, _ = s.plans.Get(p.over)
	}
	return n
}

// successor is the plan by which an execution goes on when it goes over to a version: its
// own when it runs by that already.
func (s *State) successor(e *execution, d *definition) *def.Plan {
	next, _ := s.plans.Get(d.plan)
	own := s.planOf(e)
	if bytes.Equal(own.Source, next.compiled.Source) {
		return own
	}
	if p, ok := s.knownSuccessor(e.plan, next.compiled.Source); ok {
		return p.compiled
	}
	return def.Succeed(own, next.compiled)
}

// knownSuccessor finds the plan by which others have gone the same way. A View knows none.
func (s *State) knownSuccessor(over planID, source []byte) (*plan, bool) {
	p, ok := s.plans.Get(s.planIDs[successorHash(over, source)])
	return p, ok && p.over == over && bytes.Equal(p.source.raw, source)
}

// internSuccessor gives the stored plan of a successor, which all share that go the same
// way from version to version.
func (s *State) internSuccessor(over planID, compiled *def.Plan) *plan {
	base, _ := s.plans.Get(over)
	if base.compiled == compiled {
		return base
	}
	if p, ok := s.knownSuccessor(over, compiled.Source); ok {
		return p
	}
	s.plans.Mut(base).refs++
	s.nextPlan++
	p := s.plans.Insert(&plan{id: s.nextPlan, source: raw(compiled.Source), over: over, compiled: compiled})
	s.planIDs[successorHash(over, compiled.Source)] = p.id
	s.tuneSinks(compiled, 1)
	return p
}

func successorHash(over planID, source []byte) Digest {
	return store.HashRow(binary.BigEndian.AppendUint64(bytes.Clone(source), uint64(over)))
}

// deriveSuccessors compiles the plans that succeed others, which have lower numbers.
func (s *State) deriveSuccessors() error {
	for _, p := range s.plans.All() {
		if p.over == 0 {
			continue
		}
		old, ok := s.plans.Get(p.over)
		if !ok || p.over >= p.id {
			return ErrCorrupt
		}
		p.compiled = def.Succeed(old.compiled, p.compiled)
	}
	return nil
}

// sweep lets the sweep of a revival follow a verb on an execution that has not ended.
func (s *State) sweep(e *execution, v *revival) {
	v.next, v.end = 1, e.nextSerial
	e.sweep, e.revival = sweepReviving, v
	s.scratch.soon = append(s.scratch.soon, item{kind: itemRevive, exec: e.id})
}

// overtake makes a quantum of the records of steps that come before what has run.
func (s *State) overtake(e *execution) {
	r := s.enter(e)
	e = r.e
	m := s.migrate(e, r.p)
	for i, at := range m.skips {
		if i == quantum {
			break
		}
		t := s.skipped(r, at.node, at.loop, at.iteration)
		t.passedOn, t.settled = true, true // joins are counted anew after this
		if out, ok := expr.Get(e.revival.input.bytes(), t.ref); ok && e.revival.mode == reviveUpgrade {
			t.output = raw(out)
		}
	}
	switch {
	case len(m.skips) > quantum:
	case e.revival.mode == reviveRerun:
		s.nextPhase(e, phaseMark)
	default:
		s.nextPhase(e, phaseCount)
	}
	s.leave(r)
}

// Upgrade is what UpgradeExecution would do.
type Upgrade struct {
	Version int32
	Skipped []string // reference names of steps that would be skipped, in the order of the text
}

// JudgeUpgrade says what a command would do as of the View, without doing it.
func (v View) JudgeUpgrade(c *UpgradeExecution) (Upgrade, *Rejection) {
	if rej := c.validate(); rej != nil {
		return Upgrade{}, rej
	}
	e, d, rej := v.s().upgradable(c)
	if rej != nil {
		return Upgrade{}, rej
	}
	if e.function != nil {
		return Upgrade{Version: d.version}, nil
	}
	m := v.s().migrate(e, v.s().successor(e, d))
	u := Upgrade{Version: m.p.Version}
	for _, at := range m.skips {
		u.Skipped = append(u.Skipped, m.p.Nodes[at.node].Ref)
	}
	return u, m.judge(c.Output)
}
