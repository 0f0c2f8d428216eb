package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// task is one attempt at one step: Conductor's task record. Records of an execution
// are numbered by serial in the order they are made; a step's newest record has the
// highest. Verify holds them to what is said here.
type task struct {
	store.Meta
	id        TaskID
	node      nodeRef
	ref       string // without iteration suffix
	iteration uint32 // 0 outside loops
	loop      uint32 // serial of the enclosing DO_WHILE record, 0 in the root scope
	seq       uint32 // ascends with the serial
	member    uint32 // member of a dynamic fork: its place there, from 1

	// The attempts at a step in one iteration are a chain: each names the one before it in
	// retriedOf, which has retried set, and has a higher retry.
	retry     uint32
	retriedOf uint32

	// A record is open until its status is terminal. After that the flow comes to it once:
	// another attempt replaces it (retried), or it is counted in its join and loop (settled)
	// and the records that follow it are made (passedOn). None of the three is set while it
	// is open.
	status   TaskStatus
	retried  bool
	settled  bool
	passedOn bool
	unfenced bool // finished by a report without a lease
	// suspended is set from the suspension of a function until its next lease.
	suspended bool
	// local is set if the task's last lease went to its function's worker without an offer.
	local bool
	// derivesKey is set for a first attempt whose idempotency key is computed by stepWork instead of being stored.
	derivesKey bool

	// An open record is in exactly one place, a terminal one in none. A ready one has a row
	// in ready under queue, lane and rank; a leased one has a row in leases under holder, and
	// a lease, which only a leased one has.
	place    place
	returned bool    // its lease came back unused: it keeps its rank
	job      jobKind // what the server itself has to do before the record goes on
	grants   uint8   // leases to workers of the server, for its job or for this attempt
	queue    queueID // where it waits when ready or delayed, and came from when leased
	lane     uint32  // of the queue, when ready
	polls    uint32
	rank     int64 // place in the queue
	lease    Lease
	last     Lease // highest lease ever given
	holder   Slot  // slot that has the lease
	worker   string
	granted  Millis // when the last of grants was given, or its worker gave a sign of life; also ExtendLeases.SkipUntil

	scheduled, firstScheduled, start, end, updated Millis
	callback                                       int64  // seconds
	startDelay                                     int32  // seconds
	response                                       uint32 // the least response timeout of the lease; see responseTimeout
	ready                                          Millis // delayed: when it becomes ready; waiting: when the wait ends
	// due is the row of its one timer, armed for the earliest of its deadlines; zero when
	// none is armed, and always when it is terminal.
	due dueKey

	input, output Data
	reason        string
	doneLease     Lease // the lease under which it was finished, so that a repeated report is known
	doneIndex     uint64

	shortLease uint32 // milliseconds within which the worker must renew the lease; 0 without a short lease

	// What only some kinds of steps use.
	join joinState // JOIN
	fork uint32    // JOIN: serial of the dynamic fork whose members it waits for
	// FORK: heads made so far, 0 once all are; members made so far of a dynamic fork.
	done uint32
	// FORK of a dynamic fork: how many members, and the numbers reserved for the first of
	// them; the JOIN's follow the last's. 0: members get the next numbers.
	width, first, firstSeq uint32
	entry                  uint32     // the journal number of a function's call that has finished permanently
	loops                  loopState  // DO_WHILE
	child                  ExecID     // SUB_WORKFLOW
	rare                   *rareState // nil for most

	// opened is the type under which the record stands in openTasks, nil when it does
	// not. It is derived, and changed by noteOpen only.
	opened *string
}

// place says where an open record is; a record has exactly one. Stored.
type place uint8

const (
	placeNone    place = iota // terminal
	placeReady                // in the ready table of its queue
	placeDelayed              // in due, until it becomes ready
	placeLeased               // in leases
	placeWaiting              // for time, a signal, a child, members or an update
	placeParked               // stands for the first record of an execution that waits for its quota
)

// joinState counts the members of a JOIN.
type joinState struct {
	pending     uint32 // members not settled in this iteration
	bad         uint32 // settled without success
	badCanceled uint32 // of those, canceled ones
	permBad     uint32 // of those, permissive ones
	soft        uint32 // settled with errors that are allowed
}

// loopState is the progress of a DO_WHILE.
type loopState struct {
	cur   uint32 // current iteration, from 1; 0 before the first
	kept  uint32 // iterations below it have been dropped
	open  uint32 // open records of the current iteration
	ended bool   // the body list has come to its end
	// verdict is the answer to the condition of the current iteration.
	verdict verdict
}

// loopItems is what a DO_WHILE goes over. It never changes.
type loopItems struct {
	list  Data
	count uint32 // its length
}

// nodeRef names a step: a node of the execution's plan, or of a fragment of it.
type nodeRef struct {
	fragment uint32 // serial of the record that brought the fragment; 0 for the plan
	node     int32
}

// at is another step of the same plan or fragment.
func (r nodeRef) at(node int32) nodeRef { return nodeRef{fragment: r.fragment, node: node} }

func (t *task) Key() TaskID { return t.id }

func (t *task) open() bool { return !t.status.Terminal() }

func (t *task) Fields(f *store.Codec) {
	t.head(f)
	f.Flag(12, &t.passedOn)
	f.Flag(13, &t.settled)
	f.Flag(14, &t.unfenced)
	store.Num(f, 15, &t.queue)
	store.Signed(f, 16, &t.rank)
	store.Num(f, 17, &t.place)
	store.Num(f, 18, &t.lease)
	store.Num(f, 19, &t.last)
	if f.Reading() || !t.holder.IsZero() {
		f.Fixed(20, t.holder.Node[:])
		store.Num(f, 21, &t.holder.Boot)
		store.Num(f, 22, &t.holder.N)
	}
	store.Str(f, 23, &t.worker)
	store.Num(f, 24, &t.polls)
	f.Flag(25, &t.returned)
	store.Signed(f, 26, &t.scheduled)
	store.Signed(f, 27, &t.firstScheduled)
	store.Signed(f, 28, &t.start)
	store.Signed(f, 29, &t.end)
	store.Signed(f, 30, &t.updated)
	store.Signed(f, 31, &t.startDelay)
	store.Signed(f, 32, &t.callback)
	store.Signed(f, 33, &t.ready)
	store.Signed(f, 34, &t.due.at)
	store.Num(f, 35, &t.due.tie)
	data(f, 36, &t.input)
	data(f, 37, &t.output)
	store.Str(f, 38, &t.reason)
	store.Num(f, 39, &t.doneLease)
	store.Num(f, 40, &t.doneIndex)
	t.structure(f)
	t.leaseFields(f)
	t.policyFields(f)
	store.Num(f, 93, &t.response)
	if t.rare == nil && (f.Has(96) || f.Has(98) || f.Has(99) || f.Has(100) || f.Has(101)) {
		t.rare = &rareState{}
	}
	if t.rare != nil {
		store.Num(f, 96, &t.rare.compensation)
		store.Signed(f, 98, &t.rare.unblockedAt)
		t.rare.reservationFields(f)
		store.Num(f, 100, &t.rare.stalls)
		f.Flag(101, &t.rare.exactTimeout)
	}
	t.parkingFields(f)
	t.workFields(f)
	t.editedInputFields(f)
	t.progressFields(f)
}

// head is the fields that say which attempt at which step it is, and how it stands.
func (t *task) head(f *store.Codec) {
	taskID(f, 1, &t.id)
	store.Num(f, 2, &t.node.fragment)
	store.Num(f, 3, &t.node.node)
	store.Str(f, 4, &t.ref)
	store.Num(f, 5, &t.iteration)
	store.Num(f, 6, &t.loop)
	store.Num(f, 7, &t.seq)
	store.Num(f, 8, &t.retry)
	store.Num(f, 9, &t.retriedOf)
	store.Num(f, 10, &t.status)
	f.Flag(11, &t.retried)
}

// outline reads no more than the head and the place in a fork.
func (t *task) outline(f *store.Codec) {
	t.head(f)
	f.SkipTo(60)
	store.Num(f, 60, &t.member)
}

// structure is the fields of steps that hold others.
func (t *task) structure(f *store.Codec) {
	store.Num(f, 41, &t.join.pending)
	store.Num(f, 42, &t.join.bad)
	store.Num(f, 43, &t.join.badCanceled)
	store.Num(f, 44, &t.join.permBad)
	store.Num(f, 45, &t.join.soft)
	store.Num(f, 46, &t.loops.cur)
	store.Num(f, 47, &t.loops.kept)
	store.Num(f, 48, &t.loops.open)
	f.Flag(49, &t.loops.ended)
	if f.Has(50) {
		t.rare = &rareState{items: &loopItems{}}
	}
	if items := t.rareState().items; items != nil {
		data(f, 50, &items.list)
		store.Num(f, 51, &items.count)
	}
	store.Num(f, 53, &t.done)
	execID(f, 54, &t.child)
	store.Num(f, 55, &t.job)
	store.Num(f, 56, &t.grants)
	store.Signed(f, 57, &t.granted)
	store.Num(f, 58, &t.loops.verdict)
	store.Num(f, 60, &t.member)
	store.Num(f, 61, &t.fork)
	store.Num(f, 62, &t.width)
	store.Num(f, 63, &t.first)
	store.Num(f, 64, &t.firstSeq)
	store.Num(f, 80, &t.lane)
	if t.rare == nil && (f.Has(81) || f.Has(82)) {
		t.rare = &rareState{}
	}
	if r := t.rare; r != nil {
		store.Optional(f, 81, &r.assigned, (*assignment).fields)
		r.supersededFields(f)
	}
	store.Num(f, 83, &t.entry)
	f.Flag(84, &t.suspended)
	f.Flag(85, &t.local)
}

// rareState holds the fields that few tasks have, so that a task stays within its allocation size class.
// It is never changed in place. Every task that a policy limits has one, so its lists are pointers, which keeps it within 128 bytes.
type rareState struct {
	assigned    *assignment // HUMAN: as the last verb left it, nil before one
	superseded  *[]string   // workers that had the task before a rerun and never reported on it
	key         keyOrigin
	items       *loopItems // DO_WHILE: nil unless it iterates over a list
	limits      taskLimits // set only while the task is ready, leased or awaited
	unblockedAt Millis     // lastBlocked at the last change of the limits
	// reservations is never changed in place.
	reservations *[]reservation
	// compensation is the number of the compensation that this attempt or an earlier one has recorded.
	compensation uint32
	stalls       uint32 // see task.stalls
	spared       sparing
	// exactTimeout means that the attempt's delay does not extend its timeout.
	exactTimeout bool
	lost         bool // the attempt timed out because its short lease expired
	parking      parkingRole
	progress     *progress
	edit         *inputEdit
}

func (r *rareState) empty() bool {
	return !r.lost && r.edit == nil && r.assigned == nil && r.superseded == nil && r.key == keyOrigin{} && r.items == nil && r.limits == "" && r.spared == sparing{} &&
		r.compensation == 0 && r.stalls == 0 && r.parking == noParking && !r.exactTimeout && r.unblockedAt == 0 && r.progress == nil && r.reservations == nil
}

// policyFields continues the fields of a task with its limits and its spared attempts.
func (t *task) policyFields(f *store.Codec) {
	if t.rare == nil && (f.Has(90) || f.Has(91) || f.Has(92)) {
		t.rare = &rareState{}
	}
	if r := t.rare; r != nil {
		store.Str(f, 90, &r.limits)
		store.Num(f, 91, &r.spared.earlier)
		store.Num(f, 92, &r.spared.role)
	}
}

func (t *task) rareState() rareState {
	if t.rare == nil {
		return rareState{}
	}
	return *t.rare
}

// changeRare replaces the rare state of a task that the caller may change.
func (t *task) changeRare(change func(*rareState)) {
	rare := t.rareState()
	change(&rare)
	if t.rare = &rare; rare.empty() {
		t.rare = nil
	}
}

// addSorted puts a serial into an ascending list without repeats.
func addSorted(list []uint32, s uint32) []uint32 {
	if n := len(list); n == 0 || list[n-1] < s {
		return append(list, s)
	}
	i, found := slices.BinarySearch(list, s)
	if found {
		return list
	}
	return slices.Insert(list, i, s)
}
