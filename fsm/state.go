package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// State is the machine: every execution, task, queue, timer and definition of the
// cluster. One goroutine applies entries; others read Views.
type State struct {
	tables
	scalars
	log *store.Log
	// callbacks is immutable, and is shared with every View and fork.
	callbacks *callbacks

	// Derived look-ups, checked at use since a rollback does not undo them. Never
	// ranged over, never in a View.
	queueIDs map[Queue]queueID
	planIDs  map[Digest]planID
	// publishedIDs are the numbers of messages by event and id.
	publishedIDs map[Digest]uint64
	requestIDs   requestIndex
	callPlans    map[callPlanKey]*def.Plan

	out     *Applied
	touched []ExecID // by the last entry, for Verify
	scratch scratch
	terms   *search.Terms // room for signatures
	// functionMocks is set by AllowFunctionMocks.
	functionMocks bool
	// keyLookups lets the tasks of one entry share a scan of the input for their policy keys. It is nil in a View.
	keyLookups *expr.MemberCache
	// fault is set by OnFault.
	fault func(any)
}

// scalars is the part of State that is no table. A savepoint keeps a copy.
type scalars struct {
	index       uint64
	now         Millis
	incarnation uint8
	version     Version
	nextPlan    planID
	nextQueue   queueID
	nextTie     uint64
	nextItem    uint64
	nextRequest uint64
	nextMessage uint64
	// noExpiryBefore protects leases that nobody could extend during an outage before graceIsBounded.
	noExpiryBefore Millis
	ownSinks       uint32 // plans that name a sink for what happens to their executions
	// raised is the entry that raised State from version 1, 0 when it has never been at that.
	raised uint64
	// Both are set and cleared by HoldSchedules.
	schedulesHeld, schedulesFull bool
	stay                         Millis // SetStay; 0: as long as is usual
	lastLeft                     uint64 // entry with which executions left State or came back last
	leftAt                       Micros // the last result of nextStamp
	// leftWithKey outdates evidence about any idempotency key from before this index. It is 0 if no
	// execution with a key was archived before oneKeyRule, from which archiveChanges takes over.
	leftWithKey uint64
	// evidenceFrom outdates evidence about any archived execution from before this index.
	evidenceFrom uint64
	// valueSecret is random, never changes once it is set, and is never returned to a client; see valueSeed.
	valueSecret string
	keyHistory  *keyHistory // nil until its first event
	// dispatchPaused means that new queues begin paused; see PauseDispatch.
	dispatchPaused bool
	// access is nil until the cluster requires its key.
	access *accessSettings
	// grace is nil until the first outage from graceIsBounded on.
	grace *graceState
	// noShortExpiryBefore is minGrace after the end of the latest outage before graceIsBounded.
	noShortExpiryBefore Millis
	scopeRevision       uint32            // the newest scope.revision
	openSweep           *openSweep        // nil unless one is running
	parkedResolution    *parkedResolution // nil unless one is running
	// tracing is nil until the first SetTracing of an incarnation. The counters are those of TracingStatus.
	tracing              *tracingState
	spansMade, spansSent uint64
	clusterSize          uint8 // the desired number of voters, or 0
}

// scratch is what one entry needs while it is applied. It is empty between entries.
type scratch struct {
	executions uint32 // made by this entry, for ids
	leases     uint32
	elapsed    Millis // since the previous entry
	offers     int    // not yet looked at
	offered    TaskID // looked at by an offer
	skips      int    // tasks of ended executions passed over by offers
	retags     int    // of subqueues, by the current offer
	produced   int    // bytes that templates have produced
	sharedData bool   // a Bulk is applying the same data to several executions
	extraRows  int    // read by analyses of effects; see maxExtraRows
	// planRows counts the rows that the plans of this entry have read; see maxEntryPlanRows.
	planRows int
	jobBytes int // in the inputs of jobs that were leased
	work     int // units of background work left
	left     int // units that commands may still spend
	steps    int // of them or of work: what the item at hand may still spend
	soon     []item
	queues   []queueID  // touched, for Applied.Ready
	limits   []limitKey // touched, for Applied.Permits
	answers  answerList
	events   []Event // room for those of Applied, as the next
	ends     []End
	spans    []Span
	run      run
	changes  []*change // the free list of applyChange
	eval     []byte
	dryRun   bool  // the command runs on a copy, and has no proof
	proof    Proof // this and the next are of the command at hand
	outside  Outside
	fetched  bool // what the step at hand names has been looked for outside of State
	// committing is set while a method delivers a committed call, which a full inbox or a limit must not reject.
	committing bool
	// holders is the evidence about idempotency keys that came with the command at hand, as of holdersAt.
	holders   []KeyHolder
	holdersAt uint64
	// unsearched is the key that holderOf last had no evidence for.
	unsearched StartKey
	// principal is the sender of the current command, and intervened says that the command was an intervention.
	principal  string
	intervened bool
	// queuePatterns is Stamp.Queues of the current command.
	queuePatterns []string
	// caller is the trace context of the current command or message, or nil.
	caller *SpanContext
}

// New makes an empty State of the newest version. Other packages compile faster with NewMachine.
func New(incarnation uint8) *State {
	s := blankState(incarnation)
	s.version = Newest
	return s
}

// blankState makes the State that the first entry of every log is applied to.
func blankState(incarnation uint8) *State {
	s := emptyState(incarnation, Version1)
	s.packBy(packing)
	return s
}

// emptyState returns a State that does not pack its records. The zero View uses it directly.
func emptyState(incarnation uint8, version Version) *State {
	s := &State{log: &store.Log{}, callbacks: &engine, queueIDs: map[Queue]queueID{}, planIDs: map[Digest]planID{}, publishedIDs: map[Digest]uint64{}}
	s.tables, s.callPlans = newTables(s.log), map[callPlanKey]*def.Plan{}
	s.tasks.Settled, s.executions.Settled = s.noteOpen, s.noteEnd
	s.incarnation, s.version = incarnation, version
	s.keyLookups = &expr.MemberCache{}
	return s
}

// Digest is a sum of all rows of State. Two States with the same rows have the same Digest.
type Digest = store.Digest

// Digest sums up State as of the last entry.
func (s *State) Digest() Digest { return s.log.Digest().Add(s.scalars.hash()) }

// savepoint marks a place to return to.
type savepoint struct {
	log          store.Savepoint
	scalars      scalars
	events       int
	spans        int
	soon         int
	grants       int
	callResults  int
	defined      int
	begun        *TermBegun
	expired      int
	left         int
	back         int
	ids, answers int // bytes of scratch.answers
}

func (s *State) save() savepoint {
	return savepoint{
		log: s.log.Save(), scalars: s.scalars, spans: len(s.out.Spans),
		events: len(s.out.Events), soon: len(s.scratch.soon), grants: len(s.out.Grants), callResults: len(s.out.CallResults),
		defined: len(s.out.Defined), begun: s.out.Begun, expired: s.out.Expired,
		left: len(s.out.Left), back: len(s.out.Back), ids: len(s.scratch.answers.ids), answers: len(s.scratch.answers.rest),
	}
}

func (s *State) rollback(p savepoint) {
	s.log.Rollback(p.log)
	s.scalars = p.scalars
	s.out.Events, s.out.Spans = s.out.Events[:p.events], s.out.Spans[:p.spans]
	s.scratch.soon = s.scratch.soon[:p.soon]
	s.out.Grants, s.out.CallResults = s.out.Grants[:p.grants], s.out.CallResults[:p.callResults]
	s.out.Defined, s.out.Begun, s.out.Expired = s.out.Defined[:p.defined], p.begun, p.expired
	s.out.Left, s.out.Back = s.out.Left[:p.left], s.out.Back[:p.back]
	s.scratch.answers.cut(p.ids, p.answers)
	s.scratch.run.reset()
}

// OnFault makes Apply call f with the value of each panic that it is about to roll back. The stack of the panic is
// still intact during the call. f must not change State.
func (s *State) OnFault(f func(v any)) { s.fault = f }

// guarded runs f behind a savepoint. When f refuses or panics, State is as before;
// a panic gives fault true.
func (s *State) guarded(f func() *Rejection) (refused *Rejection, fault bool) {
	p := s.save()
	defer func() {
		if v := recover(); v != nil {
			if _, lost := v.(Lost); lost {
				panic(v)
			}
			if s.fault != nil {
				s.fault(v)
			}
			s.rollback(p)
			refused, fault = nil, true
		}
	}()
	if refused = f(); refused != nil {
		s.rollback(p)
	}
	return refused, false
}

func (s *State) emit(e Event) { s.out.Events = append(s.out.Events, e) }

// View is State as of now. It costs little, but the first change of each record after
// it copies the record, so one is taken only when somebody reads.
func (s *State) View() View { return View{s.snapshot()} }

// snapshot returns the immutable copy of s that a View reads.
func (s *State) snapshot() *State {
	return &State{tables: s.tables.view(), scalars: s.scalars, log: s.log.View(), callbacks: s.callbacks}
}

func (s scalars) hash() Digest {
	f := store.Write([]byte{byte(tableMeta)})
	s.fields(&f)
	return store.HashRow(f.Written())
}

func (s *scalars) fields(f *store.Codec) {
	store.Num(f, 1, &s.index)
	store.Signed(f, 2, &s.now)
	store.Num(f, 3, &s.incarnation)
	store.Num(f, 5, &s.nextPlan)
	store.Num(f, 6, &s.nextQueue)
	store.Num(f, 7, &s.nextTie)
	store.Num(f, 8, &s.nextItem)
	store.Signed(f, 9, &s.noExpiryBefore)
	store.Num(f, 10, &s.nextRequest)
	store.Num(f, 20, &s.ownSinks)
	store.Num(f, 21, &s.nextMessage)
	if f.Reading() || s.version > Version1 {
		version(f, 22, &s.version)
	}
	store.Num(f, 23, &s.raised)
	f.Flag(24, &s.schedulesHeld)
	f.Flag(25, &s.schedulesFull)
	store.Signed(f, 26, &s.stay)
	store.Num(f, 27, &s.lastLeft)
	store.Num(f, 28, &s.leftWithKey)
	store.Signed(f, 29, &s.leftAt)
	store.Num(f, 30, &s.evidenceFrom)
	store.Optional(f, 31, &s.access, (*accessSettings).fields)
	store.Signed(f, 32, &s.noShortExpiryBefore)
	store.Num(f, 33, &s.scopeRevision)
	store.Optional(f, 34, &s.openSweep, (*openSweep).fields)
	store.Num(f, 35, &s.clusterSize)
	store.Optional(f, 36, &s.tracing, (*tracingState).fields)
	store.Num(f, 37, &s.spansMade)
	store.Num(f, 38, &s.spansSent)
	store.Str(f, 50, &s.valueSecret)
	f.Flag(51, &s.dispatchPaused)
	store.Optional(f, 113, &s.parkedResolution, (*parkedResolution).fields)
	store.Optional(f, 120, &s.keyHistory, (*keyHistory).fields)
	store.Optional(f, 130, &s.grace, (*graceState).fields)
}

// planOf is the compiled plan of an execution.
func (s *State) planOf(e *execution) *def.Plan {
	p, ok := s.plans.Get(e.plan)
	if !ok {
		panic("fsm: execution without a plan")
	}
	return p.compiled
}

// nodeOf is the step that a record is an attempt at.
func (s *State) nodeOf(e *execution, ref nodeRef) *def.Node {
	return &s.planFor(e, ref).Nodes[ref.node]
}

// planFor is the plan or fragment that a step belongs to.
func (s *State) planFor(e *execution, ref nodeRef) *def.Plan {
	if ref.fragment == 0 {
		return s.planOf(e)
	}
	f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: ref.fragment})
	if !ok {
		panic("fsm: record without its fragment")
	}
	return f.compiled
}

// execOf is the execution of a task that exists.
func (s *State) execOf(t *task) *execution {
	e, ok := s.executions.Get(t.id.Exec)
	if !ok {
		panic("fsm: task without its execution")
	}
	return e
}

func (s *State) taskAt(e *execution, serial uint32) *task {
	t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: serial})
	if !ok {
		panic("fsm: no record with that serial")
	}
	return t
}

// latestOf is the newest record of a step, whatever its iteration.
func (s *State) latestOf(e *execution, ref string) (*task, bool) {
	serial, ok := s.latest.Get(latestKey{exec: e.id, ref: ref})
	if !ok {
		return nil, false
	}
	return s.newestVisible(e, s.taskAt(e, serial))
}

// recordOf is the newest record of a step in one iteration of one loop; loop 0 is the
// root scope. Usually that is the latest; older iterations are searched.
func (s *State) recordOf(e *execution, ref string, loop, iteration uint32) (*task, bool) {
	t, ok := s.latestOf(e, ref)
	if ok && t.loop == loop && t.iteration == iteration {
		return t, true
	}
	if loop == 0 {
		return nil, false
	}
	var found *task
	from := iterationKey{exec: e.id, loop: loop, iteration: iteration}
	for k := range s.iterations.From(from) {
		if k.exec != e.id || k.loop != loop || k.iteration != iteration {
			break
		}
		if x := s.taskAt(e, k.serial); x.ref == ref && !s.hides(e, k.serial) {
			found = x
		}
	}
	return found, found != nil
}
