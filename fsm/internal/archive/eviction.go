package archive

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A finished execution stays in State for a few minutes, so that a retry soon after a failure has no extra cost.
// Then it is archived: State deletes it, and every node stores it outside State.

const (
	// evictionIsBatched is the State version from which leaveAtOnce applies.
	evictionIsBatched = command.Version5
	// recordsAreReadLater is the State version from which an entry archives an execution with many records
	// without reading them.
	recordsAreReadLater = command.Version7
)

const (
	// ManyRest is the number of finished executions that may stay for the full time. Above it, the oldest are
	// archived after MinStay, so that the size of State depends on running executions and not on throughput.
	ManyRest = 2_000
	// manyRestBefore5 is ManyRest before state.EarlyEviction. Above it, all executions stayed for state.LongStay.
	manyRestBefore5 = 10_000
	// StayStep rounds archiving times up to a multiple of 1/StayStep of the stay, so that an idle cluster archives
	// many executions per wake-up.
	StayStep = 16
	// YieldsFor is how long archiving yields to late timers. Archiving takes as much work as a timer, and no client
	// waits for it.
	YieldsFor types.Millis = 30_000
	// maxLeaving limits the total size of the large records of an archived execution before state.ArchivesInChunks.
	maxLeaving = 128 << 20
	// leaveAtOnce limits the executions that an otherwise idle entry archives. They fill one history block.
	leaveAtOnce = 256
	// maxArchivedBytes is the size after which an entry archives no further execution, from state.ArchivesInChunks on. It
	// bounds the memory of the history writer.
	maxArchivedBytes = 2 << 20
)

// ItemDormant is the work item that makes executions eligible for archiving if they finished before the upgrade to
// command.FinishedAreArchived.
const ItemDormant state.ItemKind = 60

// SetStay sets how long finished executions stay in State before they are archived.
func SetStay(s *state.State, c *command.SetStay) (command.Result, *command.Rejection) {
	s.Stay = c.For
	return command.Result{}, nil
}

// NextEvictionTime returns the time at which the execution with the oldest stay may be archived, or 0 if there is none.
func NextEvictionTime(s *state.State) types.Millis { return NextEvictionTimeOf(s, s.NamespaceData) }

// NextEvictionTimeOf is NextEvictionTime for any namespace.
func NextEvictionTimeOf(s *state.State, x *state.NamespaceData) types.Millis {
	k, _, ok := x.Dormant.Min()
	switch stay := s.StayTime(); {
	case !ok:
		return 0
	case x.Dormant.Len() > ManyRest && s.Since(state.EarlyEviction):
		return k.Since + command.MinStay
	case x.Dormant.Len() > manyRestBefore5:
		return k.Since + min(stay, state.LongStay)
	default:
		step := stay / StayStep
		return (k.Since+stay)/step*step + step
	}
}

// EvictDue archives executions whose stay is over, oldest first, until the work budget is used up. When many are
// waiting, the budget grows by the work that running executions spent in this entry; otherwise a backlog would
// build up under full load. Archiving yields to an agenda that ran out of budget, because its items may need these
// executions.
func EvictDue(s *state.State, spent int) {
	if late := dispatch.TimerLateness(s); late > 0 && late < YieldsFor {
		return
	}
	until := s.Now
	if s.Scratch.Work <= 0 {
		until -= YieldsFor
	}
	if s.Dormant.Len() > ManyRest && s.Since(state.EarlyEviction) {
		s.Scratch.Work += spent
	}
	bytes, counted := 0, 0
	for s.Scratch.Work > 0 && (len(s.Out.Left) < leaveAtOnce+spent || !s.Since(evictionIsBatched)) {
		for ; counted < len(s.Out.Left); counted++ {
			bytes += s.Out.Left[counted].Size
		}
		at := NextEvictionTime(s)
		if at == 0 || at > until || bytes >= maxArchivedBytes && s.Since(state.ArchivesInChunks) {
			return
		}
		k, _, _ := s.Dormant.Min()
		budget := min(state.Quantum, s.Scratch.Work)
		s.Scratch.Steps = budget
		_, fault := s.Guarded(func() *command.Rejection {
			e, _ := s.Executions.Get(k.Exec)
			archiveExecution(s, s.Executions.Mut(e))
			return nil
		})
		if fault { // the execution stays in State until it is deleted or runs again
			e, _ := s.Executions.Get(k.Exec)
			s.SetDormant(s.Executions.Mut(e), 0)
			s.Emit(command.Event{Kind: command.ExecutionFaulted, Exec: k.Exec})
		}
		flow.RunSoon(s)
		s.Commit()
		s.Scratch.Work -= max(1, budget-s.Scratch.Steps)
	}
}

// archiveExecution archives an execution, unless its parent may still continue it.
func archiveExecution(s *state.State, e *state.Execution) {
	s.SetDormant(e, 0)
	if e.Loaded() {
		unload(s, e)
		return
	}
	if e.Sweep != state.SweepNone || e.Faulted || e.Failing || !e.Status.Terminal() || e.LiveChildren > 0 || parentHolds(s, e) {
		return // a new stay starts when the condition ends
	}
	if e.IsReplayJob() {
		conceal(s, e)
		flow.BeginPurge(s, e)
		return
	}
	if flow.ArchivesEarly(s, e) && s.Now < e.EndTime+min(s.StayTime(), state.LongStay) { // it only appears oldest
		flow.RestartStay(s, e)
		return
	}
	if n := manyRecords(s, e); n > 0 {
		archiveUnread(s, e, n*state.LeavingUnit) // sizes are unknown: one unit per record limits such executions per entry
		return
	}
	limit := math.MaxInt
	if s.Since(state.ArchivesInChunks) {
		limit = MaxUnchunked
	}
	l := new(state.Left)
	if CollectRows(s, &l.Remains, e, limit); l.Bytes > limit {
		archiveUnread(s, e, maxArchivedBytes)
		return
	}
	all, large := sizes(&l.Remains)
	if large > maxLeaving || large > 0 && !s.Since(state.LargeAreArchived) { // stays in State until it expires
		if !expired(s, e) {
			s.SetDormant(e, s.Now)
		} else {
			BeginDeletion(s, e)
		}
		return
	}
	if s.Since(state.LargeAreArchived) {
		s.Spend(all / state.LeavingUnit)
	}
	l.Size = l.Bytes
	markArchived(s, e, l)
	flow.BeginPurge(s, e)
}

// archiveUnread archives an execution whose records the Keeper will read from a View. size is an estimate.
func archiveUnread(s *state.State, e *state.Execution, size int) {
	s.Spend(size / state.LeavingUnit)
	markArchived(s, e, &state.Left{Size: size, Unread: true, Remains: state.Remains{Execution: asKept(e)}})
	e.Sweep = state.SweepPurging
	s.Push(state.Item{Kind: state.ItemPurge, Exec: e.ID}) // runs in the next entry: this one ends with a View of the records
}

// manyRecords returns the number of records of an execution if one entry cannot read them all, and otherwise 0.
// Before state.ArchivesInChunks, an execution with large payloads is always read, because it may be too large to archive.
func manyRecords(s *state.State, e *state.Execution) int {
	if e.NextSerial <= state.Quantum || e.Bulky && !s.Since(state.ArchivesInChunks) || !s.Since(recordsAreReadLater) {
		return 0
	}
	if n := s.RecordCount(e); n > state.Quantum {
		return n
	}
	return 0
}

// markArchived reports an execution as archived, and hides it from readers of State.
func markArchived(s *state.State, e *state.Execution, l *state.Left) {
	l.Exec, l.Index, l.At, l.Plans = e.ID, s.Index, archivedAge(s, e), PlansOf(s, e)
	if l.ChunkAbove = MaxUnchunked; !s.Since(state.ArchivesInChunks) {
		l.ChunkAbove = maxUnchunkedBefore13
	}
	s.Out.Left = append(s.Out.Left, l)
	if s.LastLeft = s.Index; s.Namespace != types.DefaultNamespace {
		s.LastArchived = s.Index
	}
	if s.Since(command.HistoryManifest) {
		e.RetainFrom = l.At
		AddCopy(s, copyOf(s, e, s.Index))
	} else if e.IdempotencyKey != "" {
		s.LeftWithKey = max(s.LeftWithKey, s.CreatedAt(e.ID))
	}
	conceal(s, e)
}

// AttachViews attaches a View to the executions that the entry archived without reading their records. The entry
// must be settled.
func AttachViews(s *state.State, left []*state.Left) {
	for _, l := range left {
		if l.Unread {
			l.From = s.Snapshot().In(l.Exec.Namespace())
		}
	}
}

// sizes returns the size of all payloads, and the size of the payloads in records that need a chunked command to be
// restored.
func sizes(r *state.Remains) (all, large int) {
	add := func(n int) {
		if all += n; n >= MaxRecalled {
			large += n
		}
	}
	add(r.Execution.Payloads(state.ForReading).Size(state.InWork))
	for _, table := range archivedTables {
		rows := table.Rows(r)
		for i := range rows.Len() {
			add(rows.at(i).Payloads(state.ForReading).Size(state.InWork))
		}
	}
	return all, large
}

// expired reports whether an execution would have expired if it had been archived when it finished.
func expired(s *state.State, e *state.Execution) bool {
	return e.EndTime.Micros() <= s.GoneUntil(s.PlanOf(e).Name, e.Status)
}

// StartOldStays starts the stay of the next batch of executions that finished before the upgrade to
// command.FinishedAreArchived.
func StartOldStays(s *state.State, i state.Item) (again bool) {
	var ended []*state.Execution
	next := types.ExecID{}
	for id, e := range s.Executions.From(i.Exec) {
		if len(ended) == state.Quantum {
			next = id
			break
		}
		if e.Status.Terminal() && e.Sweep == state.SweepNone && e.Dormant == 0 && !e.Gone {
			ended = append(ended, e)
		}
	}
	s.Spend(len(ended))
	for _, e := range ended {
		s.SetDormant(s.Executions.Mut(e), max(e.EndTime, 1))
	}
	if i.Exec = next; next.IsZero() {
		return false
	}
	s.Push(i)
	return true
}

const (
	// childrenStay is the version from which children stay in State while their parent runs.
	childrenStay = command.Version8
	// smallState is the number of executions up to which State keeps every child of a running parent.
	// That many take about 150 MB.
	smallState = 100_000
)

// parentHolds reports whether a finished child has to stay in State for its parent. It becomes eligible for archiving
// again when the parent's task is deleted; see dispatch.releaseChild.
func parentHolds(s *state.State, e *state.Execution) bool {
	t, ok := s.FindTask(e.Parent)
	if !ok || t.Child != e.ID {
		return false
	}
	if !t.Retried && !t.Status.Successful() || t.Retried && repair.AwaitsAutomaticRetry(s, t) { // a retry of the parent may continue the child
		return true
	}
	if !s.Since(childrenStay) || e.Loaded() || s.ExecOf(t).Status.Terminal() {
		return false
	}
	// A large State archives those children that no rule expires early, to bound its memory.
	rule := s.RetentionOf(s.PlanOf(e).Name, e.Status)
	return s.Executions.Len() <= smallState || rule.Number != 0 || rule.Bytes != 0 || rule.Age != 0 && rule.Age < state.UsualRetention
}

// archivedAge returns the time from which the age of an execution counts in the archive. The age counts from the end of
// the execution. Only running again resets it; archiving and loading do not.
func archivedAge(s *state.State, e *state.Execution) types.Micros {
	if e.RetainFrom == 0 {
		return dispatch.NextRetentionTime(s)
	}
	// A rule that was removed or extended while the execution was in State must not expire it now.
	name := s.PlanOf(e).Name
	rule := s.RetentionOf(name, e.Status)
	young := rule.Age == 0 || e.RetainFrom > (s.Now-rule.Age).Micros()
	if young && rule.Number == 0 && rule.Bytes == 0 && e.RetainFrom <= s.GoneUntil(name, e.Status) {
		return dispatch.NextRetentionTime(s)
	}
	return e.RetainFrom
}
