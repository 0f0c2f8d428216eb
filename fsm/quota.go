package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A rateLimitConfig or a policy limits the running executions of each key. The parked table has a row for each
// execution that holds a permit or waits for one. admit requests a permit, and moveStatus releases it at the end.

// quotaState says how an execution stands to its quota. Stored.
type quotaState uint8

const (
	quotaNone quotaState = iota
	quotaWaits
	quotaHolds
)

// parkedKey orders the executions of a key: first those that wait, by group and turn, and then the holders.
type parkedKey struct {
	limit limitKey
	holds bool
	group waitGroup
	turn  uint64
}

// waitGroup separates the waiting executions of a key, so that one group does not block another. It is stored.
type waitGroup uint8

const (
	groupQueued   waitGroup = iota
	groupBorrowed           // see permitLinks.borrowed
	groupSkipped            // see permitLinks.skipped
)

func compareParked(a, b parkedKey) int {
	if c := cmp.Compare(a.limit, b.limit); c != 0 || a.holds == b.holds {
		return cmp.Or(c, cmp.Compare(a.group, b.group), cmp.Compare(a.turn, b.turn))
	}
	if a.holds {
		return 1
	}
	return -1
}

func parkedFields(f *store.Codec, k *parkedKey, e *ExecID) {
	store.Str(f, 1, &k.limit)
	f.Flag(2, &k.holds)
	store.Num(f, 3, &k.turn)
	execID(f, 4, e)
	store.Num(f, 5, &k.group)
}

// startLimitOf returns the limit that an execution counts against, or "" if its workflow has none.
// It keeps the key of a rateLimitConfig that was already evaluated.
func (s *State) startLimitOf(e *execution) limitKey {
	if p := s.planOf(e); p.Quota != nil && e.quota.kind() == limitOfWorkflow && s.startPolicy(p.Name) == nil {
		return e.quota
	}
	return s.evalStartLimit(e)
}

// evalStartLimit returns the limit for the current definition and input of an execution, or "".
func (s *State) evalStartLimit(e *execution) limitKey {
	p := s.planOf(e)
	switch policy := s.startPolicy(p.Name); {
	case e.method != nil:
		return ""
	case policy != nil:
		return s.policyStartLimit(policy, e)
	case p.Quota == nil:
		return ""
	}
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	v, err := p.Quota.Key.Eval(expr.Composite(&rootEnv{s: s, e: e}), &b)
	var text []byte
	if err == nil {
		text, _ = expr.AppendText(nil, v, &b)
	}
	s.spend((expr.MaxEvalSteps - b.Steps) / 1024)
	if len(text) > MaxName {
		text = []byte(join("#", store.HashRow(text).String()))
	}
	return workflowLimit(p.Name, string(text))
}

// quotaKey returns the key of an execution's limit as the user wrote it.
func (s *State) quotaKey(e *execution) string {
	if e.quota.ofPolicy() {
		_, key := e.quota.split()
		return key
	}
	return string(e.quota[len(workflowLimit(s.planOf(e).Name, "")):])
}

// startRule returns the rule of the limit k of an execution. A rateLimitConfig is that of the newest registered
// version, or else the execution's own.
func (s *State) startRule(k limitKey, e *execution) rule {
	if k.ofPolicy() {
		return s.ruleOf(k)
	}
	p := s.planOf(e)
	if d, ok := s.lookup(p.Name, 0); ok {
		newest, _ := s.plans.Get(d.plan)
		p = newest.compiled
	}
	if p.Quota == nil {
		return rule{concurrency: def.Unlimited}
	}
	return rule{concurrency: int(p.Quota.Limit)}
}

// refusedByQuota says why an execution may not be started, empty if it may.
func (s *State) refusedByQuota(p *plan, e *execution) string {
	e.plan = p.id
	if e.delayed() { // endStartDelay checks the limit
		return ""
	}
	if s.since(uniformAdmission) && (e.undoes || !e.linked().failed.IsZero() || s.scratch.committing) { // no caller could repeat the start
		return ""
	}
	if policy := s.startPolicy(p.compiled.Name); policy != nil {
		return s.refusedByPolicy(policy, p.compiled, e)
	}
	if q := p.compiled.Quota; q == nil || !q.Reject {
		return ""
	}
	k := s.startLimitOf(e)
	r := s.startRule(k, e)
	if l, ok := s.limits.Get(k); !ok || s.freeUnder(l, r).free != 0 {
		return ""
	}
	key, limit := string(k[len(workflowLimit(p.compiled.Name, "")):]), itoa(int64(r.concurrency))
	return s.wording(join("workflow ", quote(p.compiled.Name), " has reached its limit of ", limit, " running executions for key ", quote(key)),
		join("definition ", p.compiled.Name, " has ", limit, " executions of the key ", key, " running, and no more are allowed"))
}

func (e *execution) parkedKey() parkedKey {
	k := parkedKey{limit: e.quota, holds: e.quotaState == quotaHolds, turn: e.quotaTurn}
	switch p := e.linked().permit; {
	case p.skipped:
		k.group = groupSkipped
	case p.borrowed && !k.holds:
		k.group = groupBorrowed
	}
	return k
}

// setPermit changes the state of an execution at its limit, together with its rows and the limit's count.
func (s *State) setPermit(e *execution, state quotaState, permit permitLinks) {
	l := s.mutLimit(e.quota)
	if e.quotaState != quotaNone {
		s.parked.Drop(e.parkedKey())
	}
	if k, ok := e.loanKey(); ok {
		s.parked.Drop(k)
	}
	if e.ownsPermit() {
		l.inflight = count(l.inflight, -1)
	}
	if e.quotaState = state; permit != e.linked().permit {
		s.link(e, func(l *links) { l.permit = permit })
	}
	if state != quotaNone {
		s.parked.Put(e.parkedKey(), e.id)
	}
	if k, ok := e.loanKey(); ok {
		s.parked.Put(k, e.id)
	}
	if e.ownsPermit() {
		l.inflight++
	}
}

// ownsPermit reports whether e counts against the concurrency of its limit.
func (e *execution) ownsPermit() bool { return e.quotaState == quotaHolds && !e.borrows() }

// parkAt adds an execution to the queue of its limit, and to that of its lender.
func (s *State) parkAt(e *execution, turn uint64) {
	lender := s.lenderOf(e)
	e.quotaTurn = turn
	s.setPermit(e, quotaWaits, permitLinks{lender: lender})
	s.touchLimit(e.quota)
	s.lend(lender)
}

// grantPermit lets a waiting execution hold a permit, and counts it against the rate.
func (s *State) grantPermit(e *execution) {
	s.noteGrant(s.mutLimit(e.quota), s.startRule(e.quota, e))
	s.holdQuota(e)
}

// holdQuota makes an execution a holder of its limit, without checking any rule.
func (s *State) holdQuota(e *execution) {
	switch {
	case !s.since(uniformAdmission): // holders get a new turn
		s.setPermit(e, quotaNone, permitLinks{})
		s.nextTie++
		e.quotaTurn = s.nextTie
	case e.quotaState == quotaNone:
		s.nextTie++
		s.parkAt(e, s.nextTie)
	default:
		s.touchLimit(e.quota)
	}
	var permit permitLinks
	if e.borrows() {
		permit = e.links.permit
	}
	s.setPermit(e, quotaHolds, permit)
	s.lend(e.id)
	if s.leaveBurst(e); e.nextSerial > 1 && e.parkedTask == 0 { // it may already have children
		s.suspectDeadlock(e.quota)
	}
}

// leaveLimit removes an execution from the holders or the queue of its limit, and admits no successor.
func (s *State) leaveLimit(e *execution) {
	permit := e.linked().permit
	s.setPermit(e, quotaNone, permitLinks{})
	e.quotaTurn = 0
	s.endLoan(e.id, permit)
}

// releaseQuota gives up the permit of an execution or its position in the queue. The next execution begins in a
// separate agenda item.
func (s *State) releaseQuota(e *execution) {
	if e.quotaState == quotaNone {
		return
	}
	held, lender := e.quotaState == quotaHolds, e.linked().permit.lender
	s.leaveLimit(e)
	s.lend(lender)
	switch s.touchLimit(e.quota); {
	case e.quota.ofPolicy():
		s.leaveBurst(e)
		s.admitLater(e.quota)
	case held:
		s.admitNext(e.quota)
	}
}

// firstParked returns the execution that is next at a limit. A debounced execution lets the one after it pass.
func (s *State) firstParked(limit limitKey) (ExecID, bool) {
	if id, ok := s.firstInGroup(parkedKey{limit: limit, group: groupBorrowed}); ok {
		return id, true
	}
	id, ok := s.firstInGroup(parkedKey{limit: limit})
	if ok && s.since(uniformAdmission) && debouncedUntil(s.limitOrUnused(limit), s.ruleOf(limit).policy, id) > s.now {
		e, _ := s.executions.Get(id)
		if second, ok := s.firstInGroup(parkedKey{limit: limit, turn: e.quotaTurn + 1}); ok {
			return second, true
		}
	}
	return id, ok
}

// firstInGroup returns the first waiting execution of a group, from a turn on.
func (s *State) firstInGroup(from parkedKey) (ExecID, bool) {
	for k, id := range s.parked.From(from) {
		if k.limit == from.limit && !k.holds && k.group == from.group {
			return id, true
		}
		break
	}
	return ExecID{}, false
}

// parkedCount returns the number of executions that wait at a limit.
func (s *State) parkedCount(limit limitKey) int {
	return s.parked.Rank(parkedKey{limit: limit, holds: true}) - s.parked.Rank(parkedKey{limit: limit})
}

// admitNext gives a free permit to the next execution, or skips that execution if it is paused. It reports whether
// the queue has moved.
func (s *State) admitNext(limit limitKey) bool {
	id, ok := s.firstParked(limit)
	if !ok {
		return false
	}
	e, _ := s.executions.Get(id)
	l, r := s.mutLimit(limit), s.startRule(limit, e)
	if s.startPermits(l, r, id).free == 0 {
		return false
	}
	e = s.executions.Mut(e)
	if e.status == Paused && s.since(uniformAdmission) {
		lender := e.linked().permit.lender
		s.setPermit(e, quotaWaits, permitLinks{skipped: true})
		s.lend(lender)
		s.admitLater(limit)
		return true
	}
	s.grantPermit(e)
	s.scratch.soon = append(s.scratch.soon, item{kind: itemAdmit, exec: e.id})
	return true
}

// beginAdmitted continues a queued execution that has received its permit.
func (s *State) beginAdmitted(id ExecID) {
	e, _ := s.executions.Get(id)
	if e.revivalQueued() {
		s.wakeRevival(e)
		return
	}
	t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: e.parkedTask})
	if !ok || t.place != placeParked || e.status.Terminal() {
		return
	}
	r := s.enter(e)
	r.batch = addSorted(r.batch, t.id.Serial)
	s.leave(r)
}

// makeFirst makes the first record of an execution, or while its quota is used up one
// that stands for it.
func (s *State) makeFirst(r *run) {
	if s.isMethod(r.e) {
		s.beginMethod(r)
		return
	}
	if s.admit(r.e) {
		s.pinRound(r)
		s.make(r, nodeRef{node: r.p.First}, 0, 0)
		return
	}
	s.parkFirst(r)
}

// parkFirst makes the first record of an execution that has to wait for its part. It
// only stands for what begin makes in its place.
func (s *State) parkFirst(r *run) {
	ref := nodeRef{node: r.p.First}
	n := s.nodeOf(r.e, ref)
	t := s.newTask(r, ref, n, 0, 0)
	t.status, t.place = TaskStatusScheduled, placeParked
	if in, err := s.evaluate(r.e, t, n.Input); err == nil && len(in) <= MaxPayload {
		t.input = raw(in)
	}
	t = s.tasks.Insert(t)
	s.latest.Put(latestKey{exec: r.e.id, ref: t.ref}, t.id.Serial)
	s.scope(r, t, 1)
	r.e.parkedTask = t.id.Serial
	s.emit(Event{Kind: ExecutionParked, Exec: r.e.id, Serial: t.id.Serial, Ref: t.ref})
}

// unpark makes the real first record in the place of the one that stood for it.
func (s *State) unpark(r *run, t *task) {
	if r.e.quotaState == quotaWaits || r.e.waitsForEntity() {
		return
	}
	s.dropParked(r.e)
	if r.e.nextSerial == t.id.Serial+1 { // nothing was made behind it
		r.e.nextSerial, r.e.nextSeq = t.id.Serial, t.seq
	}
	s.pinRound(r)
	s.make(r, t.node, 0, 0)
	s.recordEntityState(r)
}

// dropParked takes away the record that stands for the first. An execution that ends
// before its turn has not begun: it has no record.
func (s *State) dropParked(e *execution) {
	t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: e.parkedTask})
	e.parkedTask = 0
	if !ok || t.place != placeParked {
		return
	}
	e.open, e.openAll = count(e.open, -1), count(e.openAll, -1)
	s.latest.Drop(latestKey{exec: e.id, ref: t.ref})
	s.discard(t)
}

// retuneQuota lets executions begin that a changed definition has room for.
func (s *State) retuneQuota(definition string) {
	prefix := workflowLimit(definition, "")
	for k := range s.parked.From(parkedKey{limit: prefix}) {
		if k.limit.hasPrefix(prefix) {
			s.scratch.soon = append(s.scratch.soon, item{kind: itemQuota, reason: definition})
		}
		return
	}
}

// retuneMore goes through the keys of a definition, one unit each, from the one where
// it stopped.
func (s *State) retuneMore(i item) (again bool) {
	prefix := workflowLimit(i.reason, "")
	at := parkedKey{limit: workflowLimit(i.reason, i.cursor)}
	for {
		var limit limitKey
		for k := range s.parked.From(at) {
			limit = k.limit
			break
		}
		if !limit.hasPrefix(prefix) {
			return false
		}
		for s.scratch.steps > 0 && s.admitNext(limit) {
			s.spend(1)
		}
		s.spend(1)
		s.suspectDeadlock(limit)
		if s.scratch.steps <= 0 {
			i.cursor = string(limit[len(prefix):])
			s.push(i)
			return true
		}
		at = parkedKey{limit: limit, holds: true, turn: 1<<64 - 1}
	}
}

// aheadOf counts the executions that wait before one for their part.
func (s *State) aheadOf(e *execution) int {
	k := e.parkedKey()
	if k.group == groupSkipped {
		k.group = groupQueued
	}
	return s.parked.Rank(k) - s.parked.Rank(parkedKey{limit: e.quota, group: k.group})
}
