package fsm

import (
	"cmp"
	"math/bits"
	"strconv"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// breaker is the circuit breaker of one key. The zero value is closed and remembers no failure.
type breaker struct {
	// results has one bit for each recent result, which is set for a failure. The lowest bit is the newest. count is
	// their number, from the first failure on.
	results    uint64
	count      uint8
	lastResult Millis
	worker     string // the worker of the last failure
	// since is the first lease after the last change of state. The results of older leases are ignored.
	since Lease
	// firstProbe is the first lease after the breaker opened, and 0 while it is closed. All later leases are probes.
	firstProbe Lease
	// until is the time of the next probe. While a probe runs, it is the time at which another one may start.
	until     Millis
	openFor   Millis // the current open time, which doubles after each failed probe
	probe     Lease  // the newest probe while it runs, otherwise 0
	successes uint8  // of probes since the last failure
}

func (b *breaker) fields(f *store.Codec) {
	store.Num(f, 1, &b.results)
	store.Num(f, 2, &b.count)
	store.Signed(f, 3, &b.lastResult)
	store.Str(f, 4, &b.worker)
	store.Num(f, 5, &b.since)
	store.Num(f, 6, &b.firstProbe)
	store.Signed(f, 7, &b.until)
	store.Signed(f, 8, &b.openFor)
	store.Num(f, 9, &b.probe)
	store.Num(f, 10, &b.successes)
}

// tripped reports whether the breaker is open or half-open.
func (b *breaker) tripped() bool { return b.firstProbe != 0 }

func (b *breaker) rejects(now Millis) bool { return b.tripped() && now < b.until }

// recent returns the number of failures and of results that count at a time.
func (b *breaker) recent(c *def.Breaker, now Millis) (failures, results int) {
	if !b.tripped() && now-b.lastResult >= seconds(c.MaxOpenSeconds) {
		return 0, 0
	}
	return bits.OnesCount64(b.results << (def.MaxBreakerResults - c.Of)), min(int(b.count), int(c.Of))
}

// record applies the result of a lease. next is the number of the next lease.
func (b *breaker) record(c *def.Breaker, failed bool, now Millis, next Lease) {
	switch {
	case !b.tripped():
		if failures, _ := b.recent(c, now); failures == 0 {
			b.results, b.count = 0, 0
		}
		b.results, b.count, b.lastResult = b.results<<1, min(b.count+1, def.MaxBreakerResults), now
		if failed {
			b.results |= 1
		}
		if failures, _ := b.recent(c, now); failed && failures >= int(c.Failures) {
			b.firstProbe = next
			b.open(seconds(c.OpenSeconds), now, next)
		}
	case failed:
		b.open(max(seconds(c.OpenSeconds), min(2*b.openFor, seconds(c.MaxOpenSeconds))), now, next)
	case int32(b.successes)+1 >= c.Probes:
		*b = breaker{since: next}
	default:
		b.successes++
		b.probe, b.until = 0, now
	}
}

func (b *breaker) open(duration, now Millis, next Lease) {
	b.since, b.openFor, b.until, b.lastResult = next, duration, now+duration, now
	b.probe, b.successes = 0, 0
}

// recordResult passes the success or failure of a running task to the breakers of its keys. It reports whether
// the task was a probe.
func (s *State) recordResult(t *task, failed bool) (probe bool) {
	for x := range t.limits().all() {
		r := s.ruleOf(x.name)
		if r.policy == nil || r.policy.parsed.Breaker == nil {
			continue
		}
		l, _ := s.limits.Get(x.name)
		ks := keyStateOf(l, r.policy)
		b := &ks.breaker
		wasTripped := b.tripped()
		probe = probe || wasTripped && t.last >= b.firstProbe
		if t.last < max(b.since, r.policy.epochLease) || !failed && !wasTripped && b.results == 0 {
			continue
		}
		if b.record(r.policy.parsed.Breaker, failed, s.now, s.nextLease()); failed {
			b.worker = t.worker
		}
		switch {
		case b.tripped() && !wasTripped:
			s.emit(Event{Kind: BreakerTripped, Ref: r.policy.name})
		case !b.tripped() && wasTripped:
			ks.releasedAt = s.now
			s.emit(Event{Kind: BreakerReset, Ref: r.policy.name})
		}
		l = s.limits.Mut(l)
		l.setState(ks)
		s.refreshLimit(l, r)
		s.failWaiting(l, r.policy)
	}
	return probe
}

// beginProbe makes a new lease the probe of a half-open breaker. No other task is leased until the probe ends, or
// until it has run for openSeconds.
func (s *State) beginProbe(l *limit, p *policy, lease Lease) {
	if l.state == nil {
		return
	}
	if ks := keyStateOf(l, p); ks.breaker.tripped() {
		ks.breaker.probe, ks.breaker.until = lease, s.now+seconds(p.parsed.Breaker.OpenSeconds)
		l.setState(ks)
		s.failWaiting(l, p)
	}
}

// abandonProbe allows the next probe if a lease that ends without a result was the current one.
func (s *State) abandonProbe(l *limit, p *policy, lease Lease) {
	if l.state == nil || lease == 0 {
		return
	}
	if ks := keyStateOf(l, p); ks.breaker.probe == lease {
		ks.breaker.probe, ks.breaker.until = 0, s.now
		l.setState(ks)
	}
}

// maxSpared limits the attempts of one step that do not count against its retries.
const maxSpared = 100

// sparing tracks the attempts that do not count against retryCount: failed probes, and failures whose Retry-After
// paused a key.
type sparing struct {
	earlier uint8 // spared attempts before this one
	role    sparingRole
}

// sparingRole numbers are stored.
type sparingRole uint8

const (
	notSpared     sparingRole = iota
	isSpared                  // another attempt follows without a delay
	followsSpared             // it goes after all waiting tasks
)

// noteFailure passes the failure of a task that is about to end to its policies. A neutral failure says nothing
// about the health of the provider.
func (s *State) noteFailure(t *task, neutral bool, retryAfter Millis) {
	if t.limits() == "" || t.place == placeReady {
		return
	}
	spare := s.pauseKeys(t, retryAfter)
	if !spare && !neutral {
		spare = s.recordResult(t, true)
	}
	if rare := *t.rare; spare && rare.spared.earlier < maxSpared {
		rare.spared.role = isSpared
		t.rare = &rare
	}
}

// retryAfterOf returns the delay that a failed task's output asks for with retryAfterSeconds, or 0.
func retryAfterOf(output []byte) Millis {
	value, _ := expr.Get(output, "retryAfterSeconds")
	text, quoted := expr.Unquote(value)
	if !quoted {
		text = string(value)
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n > 0) {
		return 0
	}
	return max(1, Millis(min(n*1000, float64(maxHold))))
}

// hasAttemptLeft reports whether the retry settings allow another attempt after t.
func (s *State) hasAttemptLeft(e *execution, t *task, n *def.Node, tt *def.TaskType) bool {
	return t.rareState().spared.role == isSpared || int64(s.retriesUsed(e, t)) < int64(s.allowed(n, tt))
}

// inheritSparing prepares the retry of an attempt, and reports whether that attempt was spared.
func (t *task) inheritSparing(old *task) bool {
	before := old.rareState().spared
	if before == (sparing{}) {
		return false
	}
	rare := t.rareState()
	if rare.spared.earlier = before.earlier; before.role == isSpared {
		rare.spared = sparing{earlier: before.earlier + 1, role: followsSpared}
	}
	t.rare = &rare
	return before.role == isSpared
}

// itemFailWaiting fails the ready tasks of the limit in the item's cursor, while its circuit is open.
const itemFailWaiting itemKind = 81

// failFastKey lists a ready task under each of its limits whose policy has whileOpen: FAIL.
type failFastKey struct {
	limit limitKey
	task  TaskID
}

func compareFailFast(a, b failFastKey) int {
	return cmp.Or(cmp.Compare(a.limit, b.limit), a.task.Compare(b.task))
}

func failFastFields(f *store.Codec, k *failFastKey, _ *none) {
	store.Str(f, 1, &k.limit)
	taskID(f, 2, &k.task)
}

func (s *State) firstFailFast(k limitKey) (TaskID, bool) {
	for row := range s.failFast.From(failFastKey{limit: k}) {
		return row.task, row.limit == k
	}
	return TaskID{}, false
}

// failsNow reports whether the ready tasks of a limit must fail instead of waiting.
func (s *State) failsNow(l *limit, p *policy) bool {
	if p == nil || !p.parsed.FailsFast() {
		return false
	}
	why := s.statePermits(l, p).why
	return why == WhyHold || why == WhyBreaker || p.hold.active(s.now) != nil
}

// failWaiting starts an itemFailWaiting if the limit has tasks that must fail.
func (s *State) failWaiting(l *limit, p *policy) {
	if !s.failsNow(l, p) {
		return
	}
	if _, found := s.firstFailFast(l.name); found {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemFailWaiting, cursor: string(l.name)})
	}
}

func (s *State) failMoreWaiting(i item) (again bool) {
	k := limitKey(i.cursor)
	for {
		id, found := s.firstFailFast(k)
		l, _ := s.limits.Get(k)
		if !found || !s.failsNow(l, s.ruleOf(k).policy) {
			return false
		}
		if s.scratch.steps <= 0 {
			s.push(i)
			return true
		}
		s.spend(1)
		if _, fault := s.guarded(func() *Rejection { s.failCircuitOpen(id, k); return nil }); fault {
			s.setAside(id)
		}
	}
}

// CircuitOpen starts the reason of a task that failed because its circuit was open.
const CircuitOpen = "circuit_open"

func (s *State) failCircuitOpen(id TaskID, k limitKey) {
	t, _ := s.tasks.Get(id)
	e := s.execOf(t)
	if e.over(t) {
		s.skipEnded(t)
		return
	}
	r := s.enter(e)
	t = s.endTask(r, t, TaskStatusFailedTerminal, join(CircuitOpen, ": the circuit of ", s.describeLimit(k), " is open"))
	s.emitTask(TaskFailed, t)
	s.leave(r)
}

// describeLimit names a policy's limit in a message.
func (s *State) describeLimit(k limitKey) string {
	name, key := k.split()
	if p, ok := s.policies.Get(name); ok && p.parsed.Key == nil && key == "" {
		return join("policy ", quote(name))
	}
	return join("policy ", quote(name), " for key ", quote(key))
}
