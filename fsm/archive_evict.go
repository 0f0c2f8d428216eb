package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
)

// An execution that has ended rests in State for some minutes, so that trying it again soon after
// a failure costs nothing extra. Then it leaves: State forgets it, and every node keeps it outside.

const (
	// usualStay is how long an execution rests in State, unless SetStay says otherwise.
	usualStay Millis = 300_000
	// manyRest is how many may rest that long: beyond it the oldest leave after MinStay, so that
	// the size of State follows what is alive however many end.
	manyRest = 2_000
	// longStay lets a verb find what was brought back for it, and keeps a look for an idempotency key
	// outside of State good while its start waits for the log.
	longStay Millis = 5_000
	// manyRestBefore5 is manyRest before Version5, beyond which all had longStay.
	manyRestBefore5        = 10_000
	MinStay         Millis = 1_000      // the least that SetStay takes
	MaxStay         Millis = 86_400_000 // the most that SetStay takes
	// stayStep is the part of a stay that the times of leaving are rounded up to: an idle cluster
	// wakes for many at once.
	stayStep = 16
	// yieldsFor is how long those that would leave make way for timers that are late: they take as
	// much work, and nobody waits for them.
	yieldsFor Millis = 30_000
	// maxLeaving bounds the large records of an execution that leaves: outside it is read as a whole.
	maxLeaving = 128 << 20
	// leaveAtOnce bounds those that leave with an entry that has nothing else to do: a block of history.
	leaveAtOnce = 256
	// leavingUnit is how many bytes that leave count as a unit of work.
	leavingUnit = 4 << 10
)

// itemDormant notes, after the version was raised, since when executions rest that had ended before.
const itemDormant itemKind = 60

// dormantKey orders resting executions by since when they rest.
type dormantKey struct {
	since Millis
	exec  ExecID
}

func compareDormant(a, b dormantKey) int {
	return cmp.Or(cmp.Compare(a.since, b.since), a.exec.Compare(b.exec))
}

func dormantFields(f *store.Codec, k *dormantKey, _ *none) {
	store.Signed(f, 1, &k.since)
	execID(f, 2, &k.exec)
}

// SetStay says how long executions rest in memory after their end.
type SetStay struct{ For Millis } // 0: as long as is usual

func (c *SetStay) fields(f *store.Codec) { store.Signed(f, 1, &c.For) }

func (c *SetStay) validate() *Rejection {
	if c.For != 0 && (c.For < MinStay || c.For > MaxStay) {
		return badField("for", "is ", itoa(int64(c.For)), " ms; ", itoa(int64(MinStay)), " to ", itoa(int64(MaxStay)), " are allowed, or 0 for the default")
	}
	return nil
}

func (c *SetStay) do(s *State) (Result, *Rejection) {
	s.stay = c.For
	return Result{}, nil
}

// Stay is how long executions rest in State after their end.
func (v View) Stay() Millis { return v.s().stayTime() }

// LastLeft is the index of the last entry with which executions left State or came back, 0 when
// there was none: who has all that is kept up to it lacks nothing that the View does not show.
func (v View) LastLeft() uint64 { return v.s().lastLeft }

func (s *State) stayTime() Millis { return cmp.Or(s.stay, usualStay) }

// rests notes since when an execution rests, 0 when it does not any more.
func (s *State) rests(e *execution, since Millis) {
	if e.dormant != 0 {
		s.dormant.Drop(dormantKey{since: e.dormant, exec: e.id})
	}
	if e.dormant = since; since != 0 {
		s.dormant.Put(dormantKey{since: since, exec: e.id}, none{})
	}
}

// hurries says whether an execution rests for little more than longStay even if few do: each snapshot
// would have its large payloads.
func (s *State) hurries(e *execution) bool {
	return s.since(Version5) && (e.bulky || largest(e.payloads()) > largePayload)
}

// lingers lets an execution rest from now on, for longStay even if many do.
func (s *State) lingers(e *execution) {
	since := s.now
	if s.since(Version5) {
		since += min(s.stayTime(), longStay) - MinStay
	}
	s.rests(e, since)
}

// nextLeaves is when the execution may leave that rests the longest, 0 when none rests.
func (s *State) nextLeaves() Millis {
	k, _, ok := s.dormant.Min()
	switch stay := s.stayTime(); {
	case !ok:
		return 0
	case s.dormant.Len() > manyRest && s.since(Version5):
		return k.since + MinStay
	case s.dormant.Len() > manyRestBefore5:
		return k.since + min(stay, longStay)
	default:
		step := stay / stayStep
		return (k.since+stay)/step*step + step
	}
}

// dismiss lets those leave that have rested long enough, the oldest first, while there is work to
// spend. When many rest, that is as much more as the flow has spent in this entry: else they would pile
// up under full load. They yield to an agenda that has not had its whole turn: its items may need them.
func (s *State) dismiss(spent int) {
	if late := s.lateness(); late > 0 && late < yieldsFor {
		return
	}
	until := s.now
	if s.scratch.work <= 0 {
		until -= yieldsFor
	}
	if s.dormant.Len() > manyRest && s.since(Version5) {
		s.scratch.work += spent
	}
	for s.scratch.work > 0 && (len(s.out.Left) < leaveAtOnce+spent || !s.since(Version5)) {
		at := s.nextLeaves()
		if at == 0 || at > until {
			return
		}
		k, _, _ := s.dormant.Min()
		budget := min(quantum, s.scratch.work)
		s.scratch.steps = budget
		_, fault := s.guarded(func() *Rejection {
			e, _ := s.executions.Get(k.exec)
			s.depart(s.executions.Mut(e))
			return nil
		})
		if fault { // it stays until somebody deletes it or lets it run again
			e, _ := s.executions.Get(k.exec)
			s.rests(s.executions.Mut(e), 0)
			s.emit(Event{Kind: ExecutionFaulted, Exec: k.exec})
		}
		s.runSoon()
		s.Commit()
		s.scratch.work -= max(1, budget-s.scratch.steps)
	}
}

// depart lets an execution leave, unless its parent may still go on with it.
func (s *State) depart(e *execution) {
	s.rests(e, 0)
	if e.loaded() {
		s.unload(e)
		return
	}
	if e.sweep != sweepNone || e.faulted || e.failing || !e.status.Terminal() || s.parentHolds(e) {
		return // what ends that lets it rest anew
	}
	if s.hurries(e) && s.now < e.endTime+min(s.stayTime(), longStay) { // many rest, and it only looks the oldest
		s.lingers(e)
		return
	}
	if n := s.manyRecords(e); n > 0 {
		s.spend(n) // their sizes are not known: a unit for each, so that few such leave at a time
		s.goes(e, &Left{Size: n * leavingUnit, unread: true, remains: remains{exec: e.asKept()}})
		e.sweep = sweepPurging
		s.push(item{kind: itemPurge, exec: e.id}) // with the next entry: this one ends with a View of its records
		return
	}
	r := s.remainsOf(e)
	all, large := r.sizes()
	if large > maxLeaving || large > 0 && !s.since(Version5) { // it stays until it is to be kept no more
		if !s.expired(e) {
			s.rests(e, s.now)
		} else {
			s.forget(e)
		}
		return
	}
	if s.since(Version5) {
		s.spend(all / leavingUnit)
	}
	s.goes(e, &Left{Size: all, remains: r})
	s.beginPurge(e)
}

// manyRecords is the number of records of an execution if they are too many to be read within an
// entry, else 0. Those of one with large payloads are read nevertheless: they may be too large to leave.
func (s *State) manyRecords(e *execution) int {
	if e.nextSerial <= quantum || e.bulky || !s.since(Version7) {
		return 0
	}
	if n := (View{s}).records(e); n > quantum {
		return n
	}
	return 0
}

// goes tells that an execution leaves, and hides it from readers of State.
func (s *State) goes(e *execution, l *Left) {
	l.Exec, l.index, l.at, l.plans = e.id, s.index, s.archivedAge(e), s.plansOf(e)
	s.out.Left = append(s.out.Left, l)
	s.lastLeft = s.index
	if s.since(historyManifest) {
		e.retainFrom = l.at
		s.addCopy(s.copyOf(e, s.index))
	} else if e.idempotencyKey != "" {
		s.leftWithKey = max(s.leftWithKey, s.createdAt(e.id))
	}
	s.conceal(e)
}

// showUnread gives a View to those that have left with the entry and were not read. The entry is settled.
func (s *State) showUnread(left []*Left) {
	for _, l := range left {
		if l.unread {
			l.from = s.View()
		}
	}
}

// sizes gives the bytes of all payloads, and of those in records that come back only in pieces.
func (r *remains) sizes() (all, large int) {
	add := func(n int) {
		if all += n; n >= maxRecalled {
			large += n
		}
	}
	add(r.exec.input.size() + r.exec.output.size() + r.exec.variables.size() + len(r.exec.trace.bytes()))
	for _, t := range r.tasks {
		add(t.input.size() + t.output.size())
	}
	for _, m := range r.messages {
		add(m.body.size())
	}
	return all, large
}

// expired says whether an execution would be kept no more, had it left when it ended.
func (s *State) expired(e *execution) bool {
	return e.endTime.Micros() <= View{s}.goneUntil(s.planOf(e).Name, e.status)
}

// restsAlone lets the child of a record that goes rest by itself: nothing goes on with it any more.
func (s *State) restsAlone(t *task) {
	if t.child.IsZero() || !s.since(Version3) {
		return
	}
	c, ok := s.executions.Get(t.child)
	if !ok || c.gone || c.parent != t.id || !c.status.Terminal() || c.sweep != sweepNone {
		return
	}
	t, _ = s.tasks.Get(t.id)                                       // the caller may have changed it since it listed it
	held := c.dormant == 0 || !t.retried && !t.status.Successful() // or a retry of the parent needs it
	if s.since(ageFromEnd) && held && !c.loaded() && !s.execOf(t).loaded() {
		c = s.executions.Mut(c)
		if s.startAge(c); s.expiresSoon(c) {
			s.restsBriefly(c)
		}
	}
	if c.dormant == 0 {
		s.rests(s.executions.Mut(c), s.now)
	}
}

// allRest goes on with noting since when executions rest that had ended before the version was
// raised which lets them leave.
func (s *State) allRest(i item) (again bool) {
	var ended []*execution
	next := ExecID{}
	for id, e := range s.executions.From(i.exec) {
		if len(ended) == quantum {
			next = id
			break
		}
		if e.status.Terminal() && e.sweep == sweepNone && e.dormant == 0 && !e.gone {
			ended = append(ended, e)
		}
	}
	s.spend(len(ended))
	for _, e := range ended {
		s.rests(s.executions.Mut(e), max(e.endTime, 1))
	}
	if i.exec = next; next.IsZero() {
		return false
	}
	s.push(i)
	return true
}

// verifyDormant checks that each execution that rests has its row, and that only such do.
func (s *State) verifyDormant() error {
	resting := 0
	for _, e := range s.executions.All() {
		if e.dormant == 0 {
			continue
		}
		resting++
		if !s.dormant.Has(dormantKey{since: e.dormant, exec: e.id}) || !e.status.Terminal() {
			return broken("execution ", e.id.String(), ": rests without a row, or runs")
		}
	}
	if resting != s.dormant.Len() {
		return broken("a row of resting executions has none")
	}
	return nil
}
