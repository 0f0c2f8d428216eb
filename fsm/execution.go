package fsm

import "github.com/pawlhq/pawl/fsm/store"

// execution is a run of a definition. Commands, timers and the flow change its fields. Verify
// checks the invariants that the comments below state.
type execution struct {
	store.Meta
	id     ExecID
	plan   planID
	status Status
	before Status // its status when it ended, if that is Paused

	// While sweep is not sweepNone, background work puts the records in order, and an item of
	// the agenda carries it on. Readers see the result from the first moment.
	sweep      sweep
	ended      bool // the root list has come to its end
	counted    bool // a parent's close waits for this execution's sweep
	advancing  bool // an advance item of it stands in the agenda
	faulted    bool // a step of it was rolled back and has to be done again; only when it does not run
	failing    bool // its failure workflow is still to be started
	unfilled   bool // it is paused, and its records have not passed on by the version it went over to
	gone       bool // it is deleted: no reader finds it, and a purge is under way or follows
	bulky      bool // a task of it has had a payload above largePayload
	keyShared  bool // a newer execution may have its idempotency key, and may be archived
	quotaState quotaState
	// terminatesChildren means that it was terminated, so its children end without their compensations.
	terminatesChildren bool
	live               bool // its parent counts it in liveChildren
	undoes             bool // a compensation has started it or one of its ancestors

	priority int8
	depth    uint8 // the number of ancestors

	// Counters of records, equal to a recount but while uncounted says otherwise.
	open    uint32 // open records in the root scope
	openAll uint32 // open records in all scopes; swept ones count until swept
	permBad uint32 // permissive failures that the flow has passed
	jobs    uint32 // open records that wait for work of the server itself
	ending  uint32 // children that close has told to end and whose own sweep is not done

	nextSerial, nextSeq                    uint32 // above those of all records
	created, updated, endTime, lastRetried Millis
	endIndex                               uint64
	due                                    dueKey // armed for the time limit, zero when not, and always when it has ended

	input, output, variables Data
	parent                   TaskID
	corr, createdBy, event   string
	idempotencyKey           string
	domains                  []Domain // shared, immutable
	reason                   string
	failedTask               uint32 // serial of the record whose failure ended it

	// Records from hideFrom up to hideTo are deleted for every reader.
	hideFrom, hideTo uint32
	// Open records below cutTo are CANCELED for every reader: a jump left them behind.
	cutTo      uint32
	jumped     uint32 // cutTo of the last jump, for good
	parkedTask uint32 // serial of the record that stands for its first
	received   uint32 // messages that it was ever given
	inboxBytes uint32 // of the messages that it keeps
	revival    *revival
	joiners    []TaskID // records of others that wait for its end; never changed in place
	quota      limitKey // limit that it counts against, empty without a quota
	quotaTurn  uint64   // of its row
	// dormant is since when it rests, having ended, until it leaves State; 0 while it does not.
	dormant Millis
	// begun is when a worker was first given a task of it or of one that it waits for, 0 before that,
	// and turn is just before that task had become ready: its place in queues.
	begun, turn Millis
	// parts is how many it has of the parts in which it comes back, while it does.
	parts uint32
	// liveChildren counts the children that have not ended, or that have live children themselves.
	liveChildren uint32
	trace        *trace
	links        *links // nil for most; never changed in place
	// retainFrom is the time from which its age counts, once it has finished; see startAge.
	retainFrom Micros
	// copyIndex is Kept.Left of the archived copy that it was loaded from, and 0 unless it is loaded.
	copyIndex uint64
	// startedBy is the authenticated subject that started it, or the execution that it descends from.
	startedBy string
	// function is nil unless its plan is a durable function.
	function *functionState
	// method is nil unless the execution has joined the queue of an entity.
	method *methodCall
	// saga is nil until the execution needs it for compensations.
	saga *saga
	// sampled is nil unless the execution produces spans.
	sampled *sampling
}

// sweep is background work on an execution that other verbs wait for. Stored.
type sweep uint8

const (
	sweepNone sweep = iota
	sweepClosing
	sweepReviving // records are put in order before the flow goes on
	sweepPurging  // it is deleted or has left, and its records are taken away
	sweepComing   // it comes back in several parts
)

func (e *execution) Key() ExecID { return e.id }

// detach gives a copy of an execution its own revival and function state, to change.
func (e *execution) detach() {
	if e.method != nil {
		unshare(&e.method)
	}
	if e.revival != nil {
		v := *e.revival
		e.revival = &v
	}
	if e.function != nil {
		x := *e.function
		e.function = &x
	}
	if e.saga != nil {
		x := *e.saga
		e.saga = &x
	}
}

// head is the fields by which the steps of its records are found.
func (e *execution) head(f *store.Codec) {
	execID(f, 1, &e.id)
	store.Num(f, 2, &e.plan)
}

func (e *execution) Fields(f *store.Codec) {
	e.head(f)
	store.Num(f, 3, &e.status)
	store.Num(f, 4, &e.sweep)
	store.Num(f, 5, &e.ending)
	f.Flag(6, &e.ended)
	store.Num(f, 7, &e.open)
	store.Num(f, 8, &e.openAll)
	store.Num(f, 9, &e.permBad)
	f.Flag(10, &e.advancing)
	store.Num(f, 11, &e.nextSerial)
	store.Num(f, 12, &e.nextSeq)
	store.Signed(f, 13, &e.created)
	store.Signed(f, 14, &e.updated)
	store.Signed(f, 15, &e.endTime)
	store.Signed(f, 16, &e.lastRetried)
	store.Num(f, 17, &e.endIndex)
	store.Signed(f, 18, &e.due.at)
	store.Num(f, 19, &e.due.tie)
	data(f, 20, &e.input)
	data(f, 21, &e.output)
	data(f, 22, &e.variables)
	taskID(f, 23, &e.parent)
	store.Str(f, 24, &e.corr)
	store.Str(f, 25, &e.createdBy)
	store.Str(f, 26, &e.event)
	store.Str(f, 27, &e.idempotencyKey)
	store.Signed(f, 28, &e.priority)
	store.List(f, 29, &e.domains, (*Domain).fields)
	store.Str(f, 30, &e.reason)
	store.Num(f, 31, &e.failedTask)
	store.Num(f, 32, &e.depth)
	f.Flag(33, &e.counted)
	f.Flag(34, &e.faulted)
	store.Num(f, 35, &e.jobs)
	store.Num(f, 38, &e.received)
	store.Num(f, 39, &e.inboxBytes)
	f.Flag(40, &e.gone)
	store.Num(f, 41, &e.hideFrom)
	store.Num(f, 42, &e.hideTo)
	store.Num(f, 43, &e.cutTo)
	store.Num(f, 44, &e.jumped)
	if e.sweep == sweepReviving {
		store.Optional(f, 45, &e.revival, (*revival).fields)
	}
	f.Flag(46, &e.failing)
	f.Flag(47, &e.unfilled)
	store.Num(f, 48, &e.before)
	store.Each(f, 49, &e.joiners, taskID)
	store.Str(f, 50, &e.quota)
	store.Num(f, 51, &e.quotaState)
	store.Num(f, 52, &e.quotaTurn)
	store.Num(f, 53, &e.parkedTask)
	store.Signed(f, 54, &e.dormant)
	store.Num(f, 55, &e.parts)
	store.Signed(f, 56, &e.begun)
	store.Signed(f, 57, &e.turn)
	store.Optional(f, 58, &e.trace, (*trace).fields)
	f.Flag(59, &e.bulky)
	store.Signed(f, 60, &e.retainFrom)
	store.Num(f, 61, &e.copyIndex)
	f.Flag(62, &e.keyShared)
	store.Optional(f, 63, &e.links, (*links).fields)
	store.Str(f, 64, &e.startedBy)
	store.Optional(f, 65, &e.function, (*functionState).fields)
	store.Optional(f, 66, &e.saga, (*saga).fields)
	f.Flag(67, &e.terminatesChildren)
	store.Optional(f, 68, &e.sampled, (*sampling).fields)
	f.Flag(80, &e.live)
	f.Flag(81, &e.undoes)
	store.Num(f, 82, &e.liveChildren)
	store.Optional(f, 110, &e.method, (*methodCall).fields)
}
