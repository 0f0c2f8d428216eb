package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A definition or a policy may say how many executions run at a time for each value of a
// key. Executions of one key share a limit; each stands in the table of parked rows,
// holding a part of the limit or waiting for one in the order in which they came.
//
// One place takes and gives parts: moveStatus. An execution that is revived takes its
// part at once, above the limit if need be, so that a tree that is retried never waits
// for itself; others then wait until enough have ended.

// quotaState says how an execution stands to its quota. Stored.
type quotaState uint8

const (
	quotaNone quotaState = iota
	quotaWaits
	quotaHolds
)

// parkedKey orders the executions of a key: those that wait, in turn, then those that
// hold a part.
type parkedKey struct {
	limit limitKey
	holds bool
	turn  uint64
}

func compareParked(a, b parkedKey) int {
	if c := cmp.Compare(a.limit, b.limit); c != 0 || a.holds == b.holds {
		return cmp.Or(c, cmp.Compare(a.turn, b.turn))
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
}

// startLimitOf returns the limit that an execution counts against, or "" if its workflow has none.
func (s *State) startLimitOf(e *execution) limitKey {
	p := s.planOf(e)
	switch policy := s.startPolicy(p.Name); {
	case policy != nil:
		return s.policyStartLimit(policy, e)
	case p.Quota == nil:
		return ""
	case e.quota.kind() == limitOfWorkflow:
		return e.quota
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

// acquireQuota takes an execution's part, or a place in the line.
func (s *State) acquireQuota(e *execution) bool {
	k := s.startLimitOf(e)
	if k == "" || k != e.quota {
		s.releaseQuota(e)
		if k != "" || e.quota.ofPolicy() {
			e.quota = k
		}
	}
	if k == "" {
		return true
	}
	r, l := s.startRule(k, e), s.mutLimit(k)
	if r.policy != nil && r.policy.parsed.Key != nil && s.quotaKey(e) == "" {
		s.emit(Event{Kind: PolicyKeyMissing, Ref: r.policy.name})
	}
	_, waiting := s.firstParked(k)
	switch {
	case e.quotaState != quotaHolds:
		if r.policy == nil && r.concurrency < 0 || !waiting && s.startPermits(l, r, e.id).free != 0 {
			s.noteGrant(l, r)
			s.holdQuota(e, l)
			return true
		}
	case r.concurrency < 0 || int(l.inflight) <= r.concurrency: // it was revived, and begins again
		return true
	default:
		s.releaseQuota(e)
	}
	s.nextTie++
	if s.parkAt(e, s.nextTie); k.ofPolicy() {
		s.admitLater(k)
	}
	return false
}

func (e *execution) parkedKey() parkedKey {
	return parkedKey{limit: e.quota, holds: e.quotaState == quotaHolds, turn: e.quotaTurn}
}

// parkAt lets an execution wait at its limit.
func (s *State) parkAt(e *execution, turn uint64) {
	s.mutLimit(e.quota)
	e.quotaState, e.quotaTurn = quotaWaits, turn
	s.parked.Put(e.parkedKey(), e.id)
	s.touchLimit(e.quota)
}

func (s *State) holdQuota(e *execution, l *limit) {
	s.nextTie++
	l.inflight++
	e.quotaState, e.quotaTurn = quotaHolds, s.nextTie
	s.parked.Put(e.parkedKey(), e.id)
	s.leaveBurst(e)
}

// regainQuota takes the part of an execution that runs again. Its policy may have changed since it ended.
func (s *State) regainQuota(e *execution) {
	if e.quotaState != quotaNone {
		return
	}
	if e.quota.ofPolicy() || s.startPolicy(s.planOf(e).Name) != nil {
		e.quota = s.startLimitOf(e)
	}
	if !e.linked().supersededBy.IsZero() {
		s.link(e, func(l *links) { l.supersededBy = ExecID{} })
	}
	if e.quota != "" {
		s.holdQuota(e, s.mutLimit(e.quota))
	}
}

// releaseQuota gives up an execution's part, or its place in the line. Who comes next
// begins in an item of its own.
func (s *State) releaseQuota(e *execution) {
	if e.quotaState == quotaNone {
		return
	}
	s.parked.Drop(e.parkedKey())
	held := e.quotaState == quotaHolds
	e.quotaState, e.quotaTurn = quotaNone, 0
	if held {
		l := s.mutLimit(e.quota)
		l.inflight = count(l.inflight, -1)
	}
	switch s.touchLimit(e.quota); {
	case e.quota.ofPolicy():
		s.leaveBurst(e)
		s.admitLater(e.quota)
	case held:
		s.admitNext(e.quota)
	}
}

func (s *State) firstParked(limit limitKey) (ExecID, bool) {
	for k, id := range s.parked.From(parkedKey{limit: limit}) {
		return id, k.limit == limit && !k.holds
	}
	return ExecID{}, false
}

// parkedCount returns the number of executions that wait at a limit.
func (s *State) parkedCount(limit limitKey) int {
	return s.parked.Rank(parkedKey{limit: limit, holds: true}) - s.parked.Rank(parkedKey{limit: limit})
}

// admitNext gives the next in line its part if there is one, and says whether it did.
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
	s.parked.Drop(e.parkedKey())
	s.noteGrant(l, r)
	s.holdQuota(e, l)
	s.scratch.soon = append(s.scratch.soon, item{kind: itemAdmit, exec: e.id})
	return true
}

// admit lets an execution begin that has got its part. One that is paused begins when
// it is resumed.
func (s *State) admit(e *execution) {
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
	if s.acquireQuota(r.e) {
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
	if r.e.quotaState == quotaWaits {
		return
	}
	s.dropParked(r.e)
	if r.e.nextSerial == t.id.Serial+1 { // nothing was made behind it
		r.e.nextSerial, r.e.nextSeq = t.id.Serial, t.seq
	}
	s.make(r, t.node, 0, 0)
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
	return s.parked.Rank(e.parkedKey()) - s.parked.Rank(parkedKey{limit: e.quota})
}
