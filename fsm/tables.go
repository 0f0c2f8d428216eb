package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// TableID numbers the tables of State, in the order in which a snapshot holds them.
type TableID = store.TableID

const (
	tableMeta  TableID = 1  // one row: the scalars
	tableZones TableID = 46 // this and all behind it are unknown to version 1, and left out when empty
)

type (
	planID  uint64
	queueID uint32
)

// Keys. Each orders its table, and with it everything the machine walks.
type (
	latestKey struct {
		exec ExecID
		ref  string
	}
	heldKey struct {
		exec   ExecID
		list   heldList
		serial uint32
	}
	iterationKey struct {
		exec            ExecID
		loop, iteration uint32
		serial          uint32
	}
	readyKey struct {
		queue queueID
		lane  uint32
		rank  int64
		task  TaskID
	}
	leaseKey struct {
		node NodeID
		boot uint32
		task TaskID
	}
	dueKey struct {
		at  Millis
		tie uint64
	}
	definitionKey struct {
		name    string
		version int32
	}
	startKey struct{ name, key string }
	// Index keys: time descending, so that a walk gives the newest first.
	timeKey struct {
		created Millis
		exec    ExecID
	}
	typeKey struct {
		name    string
		created Millis
		exec    ExecID
	}
	statusKey struct {
		status  Status
		name    string
		created Millis
		exec    ExecID
	}
	correlationKey struct {
		corr string
		exec ExecID
	}
	parentKey struct{ parent, exec ExecID }
	openKey   struct {
		taskType string // as clients see it
		task     TaskID
	}
)

// heldList says which list of a run a held row belongs to. Stored.
type heldList uint8

const (
	heldBatch heldList = 1 + iota
	heldFin
	heldJoins
	heldLoops
	heldOverdue // timers to judge again when the execution is resumed
	heldExpand  // forks and other steps with an item of their own, to go on with when the execution is resumed
	heldItem    // kinds of other items at fault, to do again when the execution is resumed
	heldAside   // tasks at fault taken out of their queues, until the execution is resumed
)

// none is the value of rows that are nothing but their key.
type none struct{}

// tables is everything that State stores but its scalars.
type tables struct {
	*store.Set
	entityTables
	buildTables

	plans       planTable
	definitions definitionTable
	taskTypes   taskTypeTable
	queues      queueTable
	limits      limitTable
	executions  executionTable
	tasks       taskTable
	fragments   fragmentTable
	latest      latestTable
	held        heldTable
	iterations  iterationTable
	bad         badTaskTable
	waits       waitTable // open WAIT and SUB_WORKFLOW records, for signals
	ready       readyTable
	leases      leaseTable
	due         dueTable
	agenda      agendaTable
	keys        startKeyTable
	requests    requestTable // this and the next: answers of before Version6
	requestAges requestAgeTable

	byTime        timeIndex
	byType        typeIndex
	byStatus      statusIndex
	byCorrelation correlationIndex
	byParent      parentIndex
	// openTasks are the SCHEDULED and IN_PROGRESS records. The tree is derived: in no
	// digest and no snapshot, and changed by index.go only.
	openTasks openTaskIndex
	opened    *table.Owned[openKey, none] // to change openTasks by, nil in a view

	schemas      schemaTable
	questions    questionTable // payloads that are to be checked
	hooks        hookTable     // records that wait for what a webhook brings
	secrets      settingTable
	environment  settingTable
	cache        cacheTable
	parked       parkedTable // executions that wait for a quota or hold a part of one
	inbox        inboxTable  // messages that wait to be pulled, and records that wait for one
	schedules    scheduleTable
	awaits       awaitTable // schedules that wait to be planned, or for an execution's end
	zones        zoneTable
	receivers    receiverTable
	published    publishedTable
	handled      handledTable
	listeners    listenerTable
	outbox       outboxTable // what sinks are to be told
	logs         logTable    // lines that were written about records
	integrations integrationTable
	members      memberTable
	tokens       tokenTable
	dormant      dormantTable   // executions that have ended, since when they rest
	retention    retentionTable // how long those are kept that have left
	uploads      uploadTable    // large commands, while they come in pieces
	answers      answerTable    // what requests were told, the oldest first

	manifest       manifestTable      // the history that must exist, by Segment.From
	archiveChanges archiveChangeTable // when the archive last changed, by bucket
	sharedKeys     sharedKeyTable     // executions whose idempotency key another one has in keys
	deferredRuns   deferredRunTable   // runs of schedules that wait for the lookup of a key
	seeds          seedTable          // one row for each incarnation whose ids are seeded

	accounts  accountTable
	apiTokens apiTokenTable
	roles     roleTable // without the built-in roles
	bindings  bindingTable
	providers providerTable
	audit     auditTable

	pages       pageTable       // the streams of executions
	chunkCounts chunkCountTable // chunks that current leases have appended

	referenceKeys settingTable
	oldSecrets    oldSecretTable

	revisions revisionTable
	policies  policyTable
	scopes    scopeTable
	// These tables hold the ready tasks that have keyed limits; see limit_waitlist.go.
	fronts          frontTable
	waitlistMembers waitlistMemberTable
	subqueued       subqueuedTable
	movedSubqueues  movedSubqueueTable
	failFast        failFastTable

	compensations compensationTable
	stalled       stalledTable // open attempts that have stalled, with the name of their function
	parkedCalls   parkedCallTable
	equalCalls    equalCallTable
	callOrder     callOrderTable
	triggers      triggerTable

	pendingRequests pendingRequestTable
	keyGenerations  keyGenerationTable
}

func newTables(log *store.Log) tables {
	t := tables{Set: store.NewSet(log), opened: table.New[openKey, none](compareOpen)}
	t.openTasks.tree = table.Read(t.opened)
	t.enter(t.Set)
	t.setSearches()
	t.setDetach()
	return t
}

// fork is tables of their own that begin as these, a view.
func (t *tables) fork(log *store.Log) tables {
	f := tables{Set: t.Set.Fork(log), opened: table.New[openKey, none](compareOpen)}
	table.Fork(f.opened, t.openTasks.tree)
	f.openTasks.tree = table.Read(f.opened)
	f.enter(f.Set)
	f.setDetach()
	return f
}

func (t *tables) setDetach() {
	t.executions.Detach, t.queues.Detach, t.limits.Detach = (*execution).detach, (*queue).detach, (*limit).detach
}

// view is the tables as of now, for any goroutine to read.
func (t *tables) view() tables {
	v := tables{Set: t.Set.View(), openTasks: openTaskIndex{table.View(t.opened)}}
	v.enter(v.Set)
	return v
}

// enter makes all tables, each with its number, its order and the fields of its rows. 31
// and 33 are used up.
func (t *tables) enter(set *store.Set) {
	store.AddRecords(set, 2, &t.plans.Records, cmp.Compare)
	store.AddRecords(set, 3, &t.definitions.Records, compareDefinition)
	store.AddRecords(set, 4, &t.taskTypes.Records, cmp.Compare)
	store.AddRecords(set, 5, &t.queues.Records, cmp.Compare)
	store.AddRecords(set, 6, &t.limits.Records, compareLimits)
	store.AddRecords(set, 7, &t.executions.Records, ExecID.Compare)
	store.AddRecords(set, 8, &t.tasks.Records, TaskID.Compare)
	store.AddRecords(set, 9, &t.fragments.Records, TaskID.Compare)
	store.AddRows(set, 10, &t.latest.Rows, compareLatest, latestFields)
	store.AddRows(set, 11, &t.held.Rows, compareHeld, heldFields)
	store.AddRows(set, 12, &t.iterations.Rows, compareIteration, iterationFields)
	store.AddRows(set, 13, &t.bad.Rows, TaskID.Compare, taskKeyFields)
	store.AddRows(set, 14, &t.waits.Rows, TaskID.Compare, taskKeyFields)
	store.AddRows(set, 15, &t.ready.Rows, compareReady, readyFields)
	store.AddRows(set, 16, &t.leases.Rows, compareLease, leaseRowFields)
	store.AddRows(set, 17, &t.due.Rows, compareDue, dueFields)
	store.AddRecords(set, 18, &t.agenda.Records, cmp.Compare)
	store.AddRows(set, 19, &t.keys.Rows, compareStart, startFields)
	store.AddRows(set, 20, &t.requests.Rows, compareRequest, requestFields)
	store.AddRows(set, 21, &t.requestAges.Rows, compareRequestAge, requestAgeFields)
	store.AddRows(set, 22, &t.byTime.Rows, compareTime, timeFields)
	store.AddRows(set, 23, &t.byType.Rows, compareType, typeFields)
	store.AddRows(set, 24, &t.byStatus.Rows, compareStatus, statusFields)
	store.AddRows(set, 25, &t.byCorrelation.Rows, compareCorrelation, correlationFields)
	store.AddRows(set, 26, &t.byParent.Rows, compareParent, parentFields)
	store.AddRows(set, 27, &t.secrets.Rows, cmp.Compare, settingRowFields)
	store.AddRows(set, 28, &t.environment.Rows, cmp.Compare, settingRowFields)
	store.AddRows(set, 29, &t.cache.Rows, compareCache, cacheFields)
	store.AddRows(set, 30, &t.parked.Rows, compareParked, parkedFields)
	store.AddRows(set, 32, &t.inbox.Rows, compareInbox, inboxFields)
	store.AddRecords(set, 34, &t.schedules.Records, cmp.Compare)
	store.AddRows(set, 35, &t.awaits.Rows, compareAwait, awaitFields)
	store.AddRows(set, 36, &t.receivers.Rows, compareReceiver, receiverFields)
	store.AddRows(set, 37, &t.published.Rows, cmp.Compare, publishedFields)
	store.AddRows(set, 38, &t.handled.Rows, compareHandled, handledFields)
	store.AddRows(set, 39, &t.schemas.Rows, compareDefinition, schemaFields)
	store.AddRows(set, 40, &t.integrations.Rows, cmp.Compare, integrationFields)
	store.AddRecords(set, 41, &t.listeners.Records, cmp.Compare)
	store.AddRows(set, 42, &t.outbox.Rows, compareNotice, noticeFields)
	store.AddRows(set, 43, &t.questions.Rows, TaskID.Compare, questionFields)
	store.AddRows(set, 44, &t.logs.Rows, compareLog, logFields)
	store.AddRows(set, 45, &t.hooks.Rows, compareHook, hookFields)
	store.AddRows(set, 46, &t.zones.Rows, cmp.Compare, zoneFields)
	store.AddRows(set, 47, &t.members.Rows, compareNode, memberFields)
	store.AddRows(set, 48, &t.tokens.Rows, compareToken, tokenFields)
	store.AddRows(set, 49, &t.dormant.Rows, compareDormant, dormantFields)
	store.AddRows(set, 50, &t.retention.Rows, compareRetention, retentionFields)
	store.AddRows(set, 51, &t.uploads.Rows, compareRequest, uploadFields)
	store.AddRows(set, 52, &t.answers.Rows, cmp.Compare, answerListFields)
	store.AddRows(set, 53, &t.manifest.Rows, cmp.Compare, segmentFields)
	store.AddRows(set, 54, &t.archiveChanges.Rows, cmp.Compare, archiveChangeFields)
	store.AddRows(set, 55, &t.sharedKeys.Rows, compareSharedKey, sharedKeyFields)
	store.AddRows(set, 56, &t.deferredRuns.Rows, cmp.Compare, deferredRunsFields)
	store.AddRows(set, 57, &t.seeds.Rows, cmp.Compare, idOffsetsFields)
	store.AddRows(set, 58, &t.accounts.Rows, cmp.Compare, accountRowFields)
	store.AddRows(set, 59, &t.apiTokens.Rows, cmp.Compare, apiTokenRowFields)
	store.AddRows(set, 60, &t.roles.Rows, cmp.Compare, roleRowFields)
	store.AddRows(set, 61, &t.bindings.Rows, compareBinding, bindingRowFields)
	store.AddRows(set, 62, &t.providers.Rows, cmp.Compare, providerRowFields)
	store.AddRows(set, 63, &t.audit.Rows, compareAudit, auditRowFields)
	store.AddRecords(set, 64, &t.pages.Records, comparePage)
	store.AddRows(set, 65, &t.chunkCounts.Rows, TaskID.Compare, chunkCountFields)
	store.AddRows(set, 66, &t.revisions.Rows, compareRevision, revisionFields)
	store.AddRecords(set, 67, &t.policies.Records, cmp.Compare)
	store.AddRows(set, 68, &t.scopes.Rows, compareScope, scopeFields)
	store.AddRows(set, 69, &t.fronts.Rows, compareOrder, frontFields)
	store.AddRows(set, 70, &t.waitlistMembers.Rows, compareOrder, memberRowFields)
	store.AddRows(set, 71, &t.subqueued.Rows, compareSubqueued, subqueuedFields)
	store.AddRows(set, 72, &t.movedSubqueues.Rows, compareSubqueue, subqueuePlaceFields)
	store.AddRows(set, 73, &t.failFast.Rows, compareFailFast, failFastFields)
	store.AddRows(set, 76, &t.compensations.Rows, TaskID.Compare, compensationFields)
	store.AddRows(set, 85, &t.stalled.Rows, TaskID.Compare, stalledFields)
	store.AddRows(set, 86, &t.parkedCalls.Rows, compareParkedCalls, parkedCallFields)
	store.AddRows(set, 90, &t.equalCalls.Rows, compareEqualCalls, equalCallFields)
	store.AddRows(set, 100, &t.referenceKeys.Rows, cmp.Compare, settingRowFields)
	store.AddRows(set, 101, &t.oldSecrets.Rows, cmp.Compare, oldSecretFields)
	t.enterBuilds(set)
	store.AddRows(set, 110, &t.triggers.Rows, compareTrigger, triggerFields)
	store.AddRows(set, 111, &t.pendingRequests.Rows, compareInbox, pendingRequestFields)
	t.enterEntities(set)
	store.AddRows(set, 120, &t.callOrder.Rows, compareCallOrder, callOrderFields)
	store.AddRows(set, 125, &t.keyGenerations.Rows, cmp.Compare, keyGenerationFields)
}

// plan is the compiled form of a definition's bytes, shared by every registered
// version and execution that has them.
type plan struct {
	store.Meta
	id       planID
	source   Data
	over     planID // the plan that it succeeds, 0 for none
	refs     uint64 // registered versions, live executions and successors; the plan goes at 0
	turn     Millis // of the next job that its executions ask for
	compiled *def.Plan
}

func (p *plan) Key() planID { return p.id }
func (p *plan) Fields(f *store.Codec) {
	store.Num(f, 1, &p.id)
	data(f, 2, &p.source)
	store.Num(f, 3, &p.refs)
	store.Num(f, 4, &p.over)
	store.Signed(f, 5, &p.turn)
	if f.Holds() {
		if p.compiled, _ = def.Recompile(p.source.raw); p.compiled == nil {
			f.Fail(ErrCorrupt)
		}
	}
}

// definition is a registered version.
type definition struct {
	store.Meta
	name             string
	version          int32
	plan             planID
	created, updated Millis
	tool             *ToolDeclaration // never changed in place
	strict           bool             // as in the most recent RegisterFunction
	// addedBy is the application whose build has added the version, until a worker without a build registers it.
	addedBy   string
	unclaimed bool   // no worker has registered this function or request yet
	domain    string // of the worker that has registered it
}

func (d *definition) Key() definitionKey { return definitionKey{name: d.name, version: d.version} }
func (d *definition) Fields(f *store.Codec) {
	store.Str(f, 1, &d.name)
	store.Signed(f, 2, &d.version)
	store.Num(f, 3, &d.plan)
	store.Signed(f, 4, &d.created)
	store.Signed(f, 5, &d.updated)
	store.Optional(f, 90, &d.tool, (*ToolDeclaration).fields)
	f.Flag(150, &d.strict)
	store.Str(f, 151, &d.addedBy)
	f.Flag(160, &d.unclaimed)
	store.Str(f, 161, &d.domain)
}

// taskType is a registered task type.
type taskType struct {
	store.Meta
	name             string
	created, updated Millis
	parsed           *def.TaskType
}

func (t *taskType) Key() string { return t.name }
func (t *taskType) Fields(f *store.Codec) {
	store.Str(f, 1, &t.name)
	store.Signed(f, 2, &t.created)
	store.Signed(f, 3, &t.updated)
	store.Parsed(f, 4, &t.parsed, func(x *def.TaskType) []byte { return x.Source }, def.ParseTaskType)
}

// queue is an interned queue name with its counts.
type queue struct {
	store.Meta
	id       queueID
	name     Queue
	limit    string // task type whose limit its tasks count against
	shared   bool   // its tasks count against the limits of several types
	lanes    []lane // types with ready tasks that have a policy, a caller, or a limit in a shared queue
	nextLane uint32 // the lowest lane number that is served next while the lanes take turns
	ready    uint32
	delayed  uint32
	leased   uint32
	paused   bool
	seen     Millis // last time a worker is known to have asked, kept for domains
	polled   Millis // the time of the latest Poll
	// pausedWithAll means that PauseDispatch has paused the queue, and will resume it.
	pausedWithAll bool
	// pausedWithPlain means that the queue of a build is paused because its plain name is.
	pausedWithPlain bool
	build           string // the build whose workers poll it, or ""
	orphaned        Millis // the time since which it has had neither a registered build nor work, or 0
	// callerPolls is like polled for the lanes of callers. It is never changed in place.
	callerPolls []callerPoll
	// unrestrictedAt is when a worker with functions last received a task that any worker may run.
	unrestrictedAt Millis
}

func (q *queue) Key() queueID { return q.id }
func (q *queue) Fields(f *store.Codec) {
	store.Num(f, 1, &q.id)
	store.Str(f, 2, &q.name)
	store.Str(f, 3, &q.limit)
	store.Num(f, 4, &q.ready)
	store.Num(f, 5, &q.delayed)
	store.Num(f, 6, &q.leased)
	f.Flag(7, &q.paused)
	store.Signed(f, 8, &q.seen)
	f.Flag(9, &q.shared)
	store.List(f, 10, &q.lanes, (*lane).fields)
	store.Num(f, 11, &q.nextLane)
	store.Signed(f, 12, &q.polled)
	f.Flag(30, &q.pausedWithAll)
	store.Str(f, 150, &q.build)
	f.Flag(151, &q.pausedWithPlain)
	store.Signed(f, 152, &q.orphaned)
	store.List(f, 160, &q.callerPolls, (*callerPoll).fields)
	store.Signed(f, 161, &q.unrestrictedAt)
}

// detach gives a copy of a queue its own lanes.
func (q *queue) detach() { q.lanes = slices.Clone(q.lanes) }
