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
	// Build is the build to move to. With it, Version 0 keeps the version.
	Build string
	// Drain requires that Build is current, and that Confirm is the current digest of View.CheckDrain.
	Drain bool
	Confirmation
}

func (c *UpgradeExecution) feature() *Feature {
	return featureRepairs.when(c.usesPlan() || c.Build != "" || c.Drain)
}

func (c *UpgradeExecution) payloads() payloadRefs {
	return payloadRefs{first: &c.Input, second: &c.Output}
}

func (c *UpgradeExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Signed(f, 2, &c.Version)
	f.Bytes(3, &c.Output)
	f.Bytes(4, &c.Input)
	c.confirmationFields(f)
	store.Str(f, 170, &c.Build)
	f.Flag(171, &c.Drain)
}

func (c *UpgradeExecution) validate() *Rejection {
	if c.Drain && (c.Build == "" || c.Version != 0 || len(c.Input)+len(c.Output) > 0) {
		return badField("drain", "requires a build, and allows no version, input or output")
	}
	if c.Version < 0 {
		return badField("version", "must not be negative")
	}
	if rej := first(checkExec("execution", c.Exec), checkObject("output", c.Output), checkObject("input", c.Input), c.checkDigest(), checkOptionalBuild(c.Build)); rej != nil {
		return rej
	}
	for ref, v := range expr.Members(c.Output) {
		if expr.KindOf(v) != expr.Map {
			return badField("output", "the output of step ", quote(cut(ref)), " must be an object")
		}
	}
	return nil
}

func (s *State) doUpgradeExecution(c *UpgradeExecution) (Result, *Rejection) {
	return s.applyCommand(c)
}

// upgradeChange holds the fields of a change that only an upgrade uses.
type upgradeChange struct {
	to        *definition
	migration *migration // nil for a function
	limit     limitKey   // the key before the upgrade
	preview   *Upgrade   // receives the result of a dry run; otherwise nil
}

func checkUpgradable(s *State, c *change) *Rejection {
	switch e := c.e; {
	case e.status.Terminal():
		return reject(Conflict, "execution ", e.id.String(), " has ended and cannot be upgraded; restart it with the latest definition instead").
			inVersion7("The workflow ", s.named(e), " has ended: restart it with the latest definition instead")
	case e.compensating():
		return s.refusedByCompensation(e, "upgrade")
	case e.delayed() && e.function == nil:
		return refusedWhileDelayed(e, "upgrade")
	case e.parkedTask != 0, e.revivalQueued():
		return reject(Conflict, "execution ", e.id.String(), " is queued by a concurrency limit and cannot be upgraded until it starts").
			inVersion7("The workflow ", s.named(e), " has not begun: it waits for its quota")
	}
	return nil
}

func findUpgradeVersion(s *State, c *change) *Rejection {
	e, name, version := c.e, s.planOf(c.e).Name, c.body.(*UpgradeExecution).Version
	if version == 0 && c.build != "" {
		version = s.planOf(e).Version
	}
	d, ok := s.lookupInDomains(name, version, e.domains)
	switch {
	case !ok:
		return s.noDefinition(name, version)
	case s.upgrades(e.plan) >= MaxUpgrades:
		return reject(Exhausted, "execution ", e.id.String(), " has reached the limit of ", itoa(MaxUpgrades), " upgrades").
			inVersion7("The workflow ", s.named(e), " has gone over to another version ", itoa(MaxUpgrades), " times, and may not again")
	}
	c.upgrade.to, c.plan, c.result.Version = d, d.plan, d.version
	return nil
}

func checkUpgradeKind(s *State, c *change) *Rejection {
	return s.refuseFunctionUpgrade(c.e, c.upgrade.to)
}

func refuseRequestVersion(s *State, c *change) *Rejection {
	return s.refuseUpgradeToRequest(c.upgrade.to)
}

func checkUpgradeEntity(s *State, c *change) *Rejection {
	return s.refuseMethodUpgrade(c.e, c.upgrade.to, c.input)
}

func saveLimitKey(s *State, c *change) { c.upgrade.limit = s.limitBeforeUpgrade(c.e) }

// checkMigration rejects a version of a JSON workflow that is incompatible with the steps that have run.
func checkMigration(s *State, c *change) *Rejection {
	if c.e.function != nil {
		return nil
	}
	m := s.migrate(c.e, s.successor(c.e, c.upgrade.to))
	s.spend(len(m.p.Nodes) / 16)
	c.upgrade.migration, c.result.Version = m, m.p.Version
	return m.judge(c.taskOutput)
}

func finishUpgradePreview(_ *State, c *change) {
	u := c.upgrade.preview
	if u == nil {
		return
	}
	u.Version, c.done = c.result.Version, true
	if m := c.upgrade.migration; m != nil {
		for _, at := range m.skips {
			u.Skipped = append(u.Skipped, m.p.Nodes[at.node].Ref)
		}
	}
}

// prepareUpgrade stores the extended plan of a JSON workflow, or cancels the open attempt of a function.
func prepareUpgrade(s *State, c *change) {
	if c.e.function == nil {
		c.e = s.executions.Mut(c.e)
		c.plan = s.internSuccessor(c.e.plan, c.upgrade.migration.p).id
		return
	}
	c.run = s.enter(c.e)
	c.e = c.run.e
	if fn, begun := s.functionTask(c.e); begun && fn.open() {
		c.from = s.closeCall(c.run, fn, TaskStatusCanceled, join("the execution was upgraded to version ", itoa(int64(c.upgrade.to.version))))
	}
}

// discardUpgradeSignals applies only to JSON workflows. A function keeps its inbox.
func discardUpgradeSignals(s *State, c *change) {
	if c.e.function == nil {
		discardOutdatedSignals(s, c)
	}
}

// fillUpgradeDefaults leaves the current input of a function unchanged. Its recorded calls depend on that input, so a
// replay with more fields could stall or repeat an effect.
func fillUpgradeDefaults(s *State, c *change) {
	if c.e.function == nil || len(c.input) > 0 && s.since(repairsFillDefaults) {
		fillDefaults(s, c)
	}
}

// resumeUpgraded continues the execution with its new plan. A function moves to the queue of the new version, where a
// worker replays it.
func resumeUpgraded(s *State, c *change) {
	e, p := c.e, s.planOf(c.e)
	s.armExecution(e)
	if e.function != nil {
		if c.from != nil {
			s.attemptAgain(c.run, c.from)
		}
		s.emit(Event{Kind: ExecutionUpgraded, Exec: e.id, Ref: p.Name, Status: e.status})
		s.leave(c.run)
		return
	}
	if p.Variables != nil {
		e.variables = raw(expr.Merge(s.literal(e, p.Variables), e.variables.bytes()))
	}
	e.updated = s.now
	s.sweep(e, &revival{mode: reviveUpgrade, phase: phaseOvertake, input: raw(c.taskOutput)})
	s.emit(Event{Kind: ExecutionUpgraded, Exec: e.id, Ref: p.Name, Status: e.status})
}

func moveToNewLimit(s *State, c *change) *Rejection { return s.admitUpgraded(c.id, c.upgrade.limit) }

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
	Skipped []string    // reference names of steps that would be skipped, in the order of the text
	Plan    *RepairPlan // nil before Repairs
}

// JudgeUpgrade says what a command would do as of the View, without doing it.
func (v View) JudgeUpgrade(c *UpgradeExecution) (Upgrade, *Rejection) {
	if rej := validateBody(c); rej != nil {
		return Upgrade{}, rej
	}
	var u Upgrade
	s, request := stateOf(v).forkState(), commandChange(stateOf(v).taken(c))
	s.scratch.dryRun, request.upgrade.preview = true, &u
	res, rej := s.applyChange(request)
	u.Plan = res.Plan
	return u, first(rej, s.checkConfirmation(c, res.Plan))
}
