package fsm

import (
	"cmp"
	"math"

	"github.com/pawlhq/pawl/fsm/store"
)

// A finished execution stays in State for a few minutes, so that a retry soon after a failure has no extra cost.
// Then it is archived: State deletes it, and every node stores it outside State.

const (
	// finishedAreArchived is the State version from which finished executions are archived.
	finishedAreArchived = Version3
	// largeAreArchived is the State version from which executions with large payloads are archived, and the
	// archived bytes count as work.
	largeAreArchived = Version5
	// earlyEviction is the State version from which the stay shrinks to MinStay above manyRest executions.
	earlyEviction = Version5
	// evictionIsBatched is the State version from which leaveAtOnce applies.
	evictionIsBatched = Version5
	// recordsAreReadLater is the State version from which an entry archives an execution with many records
	// without reading them.
	recordsAreReadLater = Version7
)

const (
	// usualStay is the default time that a finished execution stays in State. SetStay overrides it.
	usualStay Millis = 300_000
	// manyRest is the number of finished executions that may stay for the full time. Above it, the oldest are
	// archived after MinStay, so that the size of State depends on running executions and not on throughput.
	manyRest = 2_000
	// longStay lets an operation find an execution that was loaded for it. It also keeps the archive lookup of an
	// idempotency key valid while the start waits for the log.
	longStay Millis = 5_000
	// manyRestBefore5 is manyRest before earlyEviction. Above it, all executions stayed for longStay.
	manyRestBefore5        = 10_000
	MinStay         Millis = 1_000      // the minimum that SetStay accepts
	MaxStay         Millis = 86_400_000 // the maximum that SetStay accepts
	// stayStep rounds archiving times up to a multiple of 1/stayStep of the stay, so that an idle cluster archives
	// many executions per wake-up.
	stayStep = 16
	// yieldsFor is how long archiving yields to late timers. Archiving takes as much work as a timer, and no client
	// waits for it.
	yieldsFor Millis = 30_000
	// maxLeaving limits the total size of the large records of an archived execution before archivesInChunks.
	maxLeaving = 128 << 20
	// leaveAtOnce limits the executions that an otherwise idle entry archives. They fill one history block.
	leaveAtOnce = 256
	// maxArchivedBytes is the size after which an entry archives no further execution, from archivesInChunks on. It
	// bounds the memory of the history writer.
	maxArchivedBytes = 2 << 20
	// leavingUnit is the number of archived bytes that count as one unit of work.
	leavingUnit = 4 << 10
)

// itemDormant is the work item that makes executions eligible for archiving if they finished before the upgrade to
// finishedAreArchived.
const itemDormant itemKind = 60

// dormantKey orders finished executions by the start of their stay in State.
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

// SetStay sets how long finished executions stay in memory.
type SetStay struct{ For Millis } // 0 selects the default

func (c *SetStay) fields(f *store.Codec) { store.Signed(f, 1, &c.For) }

func (c *SetStay) validate() *Rejection {
	if c.For != 0 && (c.For < MinStay || c.For > MaxStay) {
		return badField("for", "is ", itoa(int64(c.For)), " ms; ", itoa(int64(MinStay)), " to ", itoa(int64(MaxStay)), " are allowed, or 0 for the default")
	}
	return nil
}

func (s *State) doSetStay(c *SetStay) (Result, *Rejection) {
	s.stay = c.For
	return Result{}, nil
}

// Stay returns how long finished executions stay in State.
//
//go:noinline
func (v View) Stay() Millis { return stateOf(v).stayTime() }

// LastLeft returns the index of the last entry that archived or restored an execution, or 0 if there was none. The
// View and an archive that is complete up to this index together contain every execution.
//
//go:noinline
func (v View) LastLeft() uint64 { return stateOf(v).lastLeft }

func (s *State) stayTime() Millis { return cmp.Or(s.stay, usualStay) }

// rests sets the time at which the stay of a finished execution started. Zero cancels the stay.
func (s *State) rests(e *execution, since Millis) {
	if e.dormant != 0 {
		s.dormant.Drop(dormantKey{since: e.dormant, exec: e.id})
	}
	if e.dormant = since; since != 0 {
		s.dormant.Put(dormantKey{since: since, exec: e.id}, none{})
	}
}

// archivesEarly reports whether an execution is archived soon after longStay even if few executions have finished.
// Otherwise every snapshot would contain its large payloads.
func (s *State) archivesEarly(e *execution) bool {
	return s.since(largeAreArchived) && (e.bulky || max(e.input.size(), e.output.size()) > largePayload || s.streamSize(e.id) > largePayload)
}

// restartStay restarts the stay of an execution, so that it lasts for longStay even if many have finished.
func (s *State) restartStay(e *execution) {
	since := s.now
	if s.since(earlyEviction) {
		since += min(s.stayTime(), longStay) - MinStay
	}
	s.rests(e, since)
}

// nextArchiveTime returns the time at which the execution with the oldest stay may be archived, or 0 if there is none.
func (s *State) nextArchiveTime() Millis {
	k, _, ok := s.dormant.Min()
	switch stay := s.stayTime(); {
	case !ok:
		return 0
	case s.dormant.Len() > manyRest && s.since(earlyEviction):
		return k.since + MinStay
	case s.dormant.Len() > manyRestBefore5:
		return k.since + min(stay, longStay)
	default:
		step := stay / stayStep
		return (k.since+stay)/step*step + step
	}
}

// archiveDue archives executions whose stay is over, oldest first, until the work budget is used up. When many are
// waiting, the budget grows by the work that running executions spent in this entry; otherwise a backlog would
// build up under full load. Archiving yields to an agenda that ran out of budget, because its items may need these
// executions.
func (s *State) archiveDue(spent int) {
	if late := s.lateness(); late > 0 && late < yieldsFor {
		return
	}
	until := s.now
	if s.scratch.work <= 0 {
		until -= yieldsFor
	}
	if s.dormant.Len() > manyRest && s.since(earlyEviction) {
		s.scratch.work += spent
	}
	bytes, counted := 0, 0
	for s.scratch.work > 0 && (len(s.out.Left) < leaveAtOnce+spent || !s.since(evictionIsBatched)) {
		for ; counted < len(s.out.Left); counted++ {
			bytes += s.out.Left[counted].Size
		}
		at := s.nextArchiveTime()
		if at == 0 || at > until || bytes >= maxArchivedBytes && s.since(archivesInChunks) {
			return
		}
		k, _, _ := s.dormant.Min()
		budget := min(quantum, s.scratch.work)
		s.scratch.steps = budget
		_, fault := s.guarded(func() *Rejection {
			e, _ := s.executions.Get(k.exec)
			s.archiveExecution(s.executions.Mut(e))
			return nil
		})
		if fault { // the execution stays in State until it is deleted or runs again
			e, _ := s.executions.Get(k.exec)
			s.rests(s.executions.Mut(e), 0)
			s.emit(Event{Kind: ExecutionFaulted, Exec: k.exec})
		}
		s.runSoon()
		s.Commit()
		s.scratch.work -= max(1, budget-s.scratch.steps)
	}
}

// archiveExecution archives an execution, unless its parent may still continue it.
func (s *State) archiveExecution(e *execution) {
	s.rests(e, 0)
	if e.loaded() {
		s.unload(e)
		return
	}
	if e.sweep != sweepNone || e.faulted || e.failing || !e.status.Terminal() || e.liveChildren > 0 || s.parentHolds(e) {
		return // a new stay starts when the condition ends
	}
	if e.isReplayJob() {
		s.conceal(e)
		s.beginPurge(e)
		return
	}
	if s.archivesEarly(e) && s.now < e.endTime+min(s.stayTime(), longStay) { // it only appears oldest
		s.restartStay(e)
		return
	}
	if n := s.manyRecords(e); n > 0 {
		s.archiveUnread(e, n*leavingUnit) // sizes are unknown: one unit per record limits such executions per entry
		return
	}
	limit := math.MaxInt
	if s.since(archivesInChunks) {
		limit = maxUnchunked
	}
	l := new(Left)
	if s.collectRows(&l.remains, e, limit); l.bytes > limit {
		s.archiveUnread(e, maxArchivedBytes)
		return
	}
	all, large := l.sizes()
	if large > maxLeaving || large > 0 && !s.since(largeAreArchived) { // stays in State until it expires
		if !s.expired(e) {
			s.rests(e, s.now)
		} else {
			s.forget(e)
		}
		return
	}
	if s.since(largeAreArchived) {
		s.spend(all / leavingUnit)
	}
	l.Size = l.bytes
	s.markArchived(e, l)
	s.beginPurge(e)
}

// archiveUnread archives an execution whose records the Keeper will read from a View. size is an estimate.
func (s *State) archiveUnread(e *execution, size int) {
	s.spend(size / leavingUnit)
	s.markArchived(e, &Left{Size: size, unread: true, remains: remains{exec: e.asKept()}})
	e.sweep = sweepPurging
	s.push(item{kind: itemPurge, exec: e.id}) // runs in the next entry: this one ends with a View of the records
}

// manyRecords returns the number of records of an execution if one entry cannot read them all, and otherwise 0.
// Before archivesInChunks, an execution with large payloads is always read, because it may be too large to archive.
func (s *State) manyRecords(e *execution) int {
	if e.nextSerial <= quantum || e.bulky && !s.since(archivesInChunks) || !s.since(recordsAreReadLater) {
		return 0
	}
	if n := s.recordCount(e); n > quantum {
		return n
	}
	return 0
}

// markArchived reports an execution as archived, and hides it from readers of State.
func (s *State) markArchived(e *execution, l *Left) {
	l.Exec, l.index, l.at, l.plans = e.id, s.index, s.archivedAge(e), s.plansOf(e)
	if l.chunkAbove = maxUnchunked; !s.since(archivesInChunks) {
		l.chunkAbove = maxUnchunkedBefore13
	}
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

// showUnread attaches a View to the executions that the entry archived without reading their records. The entry
// must be settled.
func (s *State) showUnread(left []*Left) {
	for _, l := range left {
		if l.unread {
			l.from = s.snapshot()
		}
	}
}

// sizes returns the size of all payloads, and the size of the payloads in records that need a chunked command to be
// restored.
func (r *remains) sizes() (all, large int) {
	add := func(n int) {
		if all += n; n >= maxRecalled {
			large += n
		}
	}
	add(r.exec.payloads(forReading).size(inWork))
	for _, table := range archivedTables {
		rows := table.rows(r)
		for i := range rows.len() {
			add(rows.at(i).payloads(forReading).size(inWork))
		}
	}
	return all, large
}

// expired reports whether an execution would have expired if it had been archived when it finished.
func (s *State) expired(e *execution) bool {
	return e.endTime.Micros() <= s.goneUntil(s.planOf(e).Name, e.status)
}

// releaseChild makes the child of a task that is being removed eligible for archiving, because the parent can no
// longer continue it.
func (s *State) releaseChild(t *task) {
	if t.child.IsZero() || !s.since(finishedAreArchived) {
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

// startOldStays starts the stay of the next batch of executions that finished before the upgrade to
// finishedAreArchived.
func (s *State) startOldStays(i item) (again bool) {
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

// verifyDormant checks that the dormant table has exactly one row for each execution that waits to be archived.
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
