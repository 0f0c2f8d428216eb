package state

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
	"github.com/pawlhq/pawl/fsm/types"
)

// ClusterTables are the tables that all namespaces share. Every table is a field of either this struct or Tables.
type ClusterTables struct {
	Namespaces     namespaceTable
	Requests       requestTable // this and the next: answers of before Version6
	RequestAges    requestAgeTable
	Members        memberTable
	Tokens         tokenTable
	Uploads        uploadTable        // large commands, while they come in pieces
	Answers        answerTable        // what requests were told, the oldest first
	Manifest       manifestTable      // the history that must exist, by Segment.From
	ArchiveChanges archiveChangeTable // when the archive last changed, by bucket
	Seeds          seedTable          // one row for each incarnation whose ids are seeded
	Accounts       accountTable
	APITokens      apiTokenTable
	Roles          roleTable // without the built-in roles
	Bindings       bindingTable
	Providers      providerTable
	Audit          auditTable
}

// enter creates the tables in the set of the default namespace.
func (t *ClusterTables) enter(set *store.Set) {
	store.AddRows(set, 20, &t.Requests.Rows, compareRequest, requestFields)
	store.AddRows(set, 21, &t.RequestAges.Rows, compareRequestAge, requestAgeFields)
	store.AddRows(set, 47, &t.Members.Rows, compareNode, memberFields)
	store.AddRows(set, 48, &t.Tokens.Rows, compareToken, tokenFields)
	store.AddRows(set, 51, &t.Uploads.Rows, compareRequest, uploadFields)
	store.AddRows(set, 52, &t.Answers.Rows, cmp.Compare, answerListFields)
	store.AddRows(set, 53, &t.Manifest.Rows, cmp.Compare, segmentFields)
	store.AddRows(set, 54, &t.ArchiveChanges.Rows, cmp.Compare, archiveChangeFields)
	store.AddRows(set, 57, &t.Seeds.Rows, cmp.Compare, idOffsetsFields)
	store.AddRows(set, 58, &t.Accounts.Rows, cmp.Compare, accountRowFields)
	store.AddRows(set, 59, &t.APITokens.Rows, cmp.Compare, apiTokenRowFields)
	store.AddRows(set, 60, &t.Roles.Rows, cmp.Compare, roleRowFields)
	store.AddRows(set, 61, &t.Bindings.Rows, compareBinding, bindingRowFields)
	store.AddRows(set, 62, &t.Providers.Rows, cmp.Compare, providerRowFields)
	store.AddRows(set, 63, &t.Audit.Rows, compareAudit, auditRowFields)
	store.AddRows(set, 126, &t.Namespaces.Rows, cmp.Compare, namespaceRowFields)
}

// Tables are the tables that exist once for each namespace.
type Tables struct {
	*store.Set
	entityTables
	buildTables

	Plans       planTable
	Definitions definitionTable
	TaskTypes   taskTypeTable
	Queues      queueTable
	Limits      limitTable
	Executions  executionTable
	Tasks       taskTable
	Fragments   fragmentTable
	Latest      latestTable
	Held        heldTable
	Iterations  iterationTable
	Bad         badTaskTable
	Waits       waitTable // open WAIT and SUB_WORKFLOW records, for signals
	Ready       readyTable
	Leases      leaseTable
	Due         dueTable
	Agenda      agendaTable
	Keys        startKeyTable

	ByTime        timeIndex
	ByType        typeIndex
	ByStatus      statusIndex
	ByCorrelation correlationIndex
	ByParent      parentIndex
	// OpenTasks are the SCHEDULED and IN_PROGRESS records. The tree is derived: in no
	// digest and no snapshot, and changed by fsm/internal/apply/open_task_index.go only.
	OpenTasks openTaskIndex
	Opened    *table.Owned[OpenKey, None] // to change OpenTasks by, nil in a view

	StallIndex StallIndex

	Schemas      schemaTable
	Questions    questionTable // payloads that are to be checked
	Hooks        hookTable     // records that wait for what a webhook brings
	Secrets      SettingTable
	Environment  SettingTable
	Cache        cacheTable
	Parked       parkedTable // executions that wait for a quota or hold a part of one
	Inbox        inboxTable  // messages that wait to be pulled, and records that wait for one
	Schedules    scheduleTable
	Awaits       awaitTable // schedules that wait to be planned, or for an execution's end
	Zones        zoneTable
	Receivers    receiverTable
	Published    publishedTable
	Handled      handledTable
	Listeners    listenerTable
	Outbox       outboxTable // what sinks are to be told
	Logs         logTable    // lines that were written about records
	Integrations integrationTable
	Dormant      dormantTable   // executions that have ended, since when they rest
	Retention    retentionTable // how long those are kept that have left

	SharedKeys   sharedKeyTable   // executions whose idempotency key another one has in Keys
	DeferredRuns deferredRunTable // runs of schedules that wait for the lookup of a key

	Pages       pageTable       // the streams of executions
	ChunkCounts chunkCountTable // chunks that current leases have appended

	ReferenceKeys SettingTable
	OldSecrets    oldSecretTable

	Revisions revisionTable
	Policies  policyTable
	Scopes    scopeTable
	// These tables hold the ready tasks that have keyed limits; see fsm/internal/dispatch/limit_waitlist.go.
	Fronts          frontTable
	WaitlistMembers waitlistMemberTable
	Subqueued       subqueuedTable
	MovedSubqueues  movedSubqueueTable
	FailFast        failFastTable

	Compensations compensationTable
	Stalled       stalledTable // open attempts that have stalled, with the name of their function
	ParkedCalls   parkedCallTable
	EqualCalls    equalCallTable
	CallOrder     callOrderTable
	Triggers      triggerTable

	PendingRequests pendingRequestTable
	KeyGenerations  keyGenerationTable
}

// None is the value of rows that are nothing but their key.
type None struct{}

// Table numbers with a special role. Tables.enter has all others.
const (
	TableMeta  store.TableID = 1  // one row: the scalars
	tableZones store.TableID = 46 // this and all behind it are unknown to version 1, and left out when empty
	// TableOfNamespaces has the scalars and rows of all namespaces but the default one, each behind its namespace's number.
	TableOfNamespaces store.TableID = 127
)

// newTables returns empty tables that record their changes in log.
func newTables(log *store.Log) Tables {
	t := Tables{Set: store.NewSet(log), Opened: table.New[OpenKey, None](compareOpen), StallIndex: newStallIndex()}
	t.OpenTasks.tree = table.Read(t.Opened)
	t.enter(t.Set)
	t.setSearches()
	t.setDetach()
	return t
}

// enter creates all tables, each with its number, order and row encoding. The numbers 31 and 33 must not be reused. The
// comparison functions that every step uses avoid cmp.Or, because it evaluates all its arguments.
func (t *Tables) enter(set *store.Set) {
	store.AddRecords(set, 2, &t.Plans.Records, cmp.Compare)
	store.AddRecords(set, 3, &t.Definitions.Records, compareDefinition)
	store.AddRecords(set, 4, &t.TaskTypes.Records, cmp.Compare)
	store.AddRecords(set, 5, &t.Queues.Records, cmp.Compare)
	store.AddRecords(set, 6, &t.Limits.Records, compareLimits)
	store.AddRecords(set, 7, &t.Executions.Records, types.ExecID.Compare)
	store.AddRecords(set, 8, &t.Tasks.Records, types.TaskID.Compare)
	store.AddRecords(set, 9, &t.Fragments.Records, types.TaskID.Compare)
	store.AddRows(set, 10, &t.Latest.Rows, compareLatest, latestFields)
	store.AddRows(set, 11, &t.Held.Rows, compareHeld, heldFields)
	store.AddRows(set, 12, &t.Iterations.Rows, compareIteration, iterationFields)
	store.AddRows(set, 13, &t.Bad.Rows, types.TaskID.Compare, taskKeyFields)
	store.AddRows(set, 14, &t.Waits.Rows, types.TaskID.Compare, taskKeyFields)
	store.AddRows(set, 15, &t.Ready.Rows, CompareReady, readyFields)
	store.AddRows(set, 16, &t.Leases.Rows, compareLease, leaseRowFields)
	store.AddRows(set, 17, &t.Due.Rows, compareDue, dueFields)
	store.AddRecords(set, 18, &t.Agenda.Records, cmp.Compare)
	store.AddRows(set, 19, &t.Keys.Rows, compareStart, startFields)
	store.AddRows(set, 22, &t.ByTime.Rows, CompareTime, timeFields)
	store.AddRows(set, 23, &t.ByType.Rows, compareType, typeFields)
	store.AddRows(set, 24, &t.ByStatus.Rows, compareStatus, statusFields)
	store.AddRows(set, 25, &t.ByCorrelation.Rows, compareCorrelation, correlationFields)
	store.AddRows(set, 26, &t.ByParent.Rows, compareParent, parentFields)
	store.AddRows(set, 27, &t.Secrets.Rows, cmp.Compare, settingRowFields)
	store.AddRows(set, 28, &t.Environment.Rows, cmp.Compare, settingRowFields)
	store.AddRows(set, 29, &t.Cache.Rows, compareCache, cacheFields)
	store.AddRows(set, 30, &t.Parked.Rows, compareParked, parkedFields)
	store.AddRows(set, 32, &t.Inbox.Rows, compareInbox, inboxFields)
	store.AddRecords(set, 34, &t.Schedules.Records, cmp.Compare)
	store.AddRows(set, 35, &t.Awaits.Rows, compareAwait, awaitFields)
	store.AddRows(set, 36, &t.Receivers.Rows, compareReceiver, receiverFields)
	store.AddRows(set, 37, &t.Published.Rows, cmp.Compare, publishedFields)
	store.AddRows(set, 38, &t.Handled.Rows, compareHandled, handledFields)
	store.AddRows(set, 39, &t.Schemas.Rows, compareDefinition, schemaFields)
	store.AddRows(set, 40, &t.Integrations.Rows, cmp.Compare, integrationFields)
	store.AddRecords(set, 41, &t.Listeners.Records, cmp.Compare)
	store.AddRows(set, 42, &t.Outbox.Rows, CompareNotice, noticeFields)
	store.AddRows(set, 43, &t.Questions.Rows, types.TaskID.Compare, questionFields)
	store.AddRows(set, 44, &t.Logs.Rows, compareLog, logFields)
	store.AddRows(set, 45, &t.Hooks.Rows, compareHook, hookFields)
	store.AddRows(set, 46, &t.Zones.Rows, cmp.Compare, zoneFields)
	store.AddRows(set, 49, &t.Dormant.Rows, compareDormant, dormantFields)
	store.AddRows(set, 50, &t.Retention.Rows, compareRetention, retentionFields)
	store.AddRows(set, 55, &t.SharedKeys.Rows, compareSharedKey, sharedKeyFields)
	store.AddRows(set, 56, &t.DeferredRuns.Rows, cmp.Compare, deferredRunsFields)
	store.AddRecords(set, 64, &t.Pages.Records, ComparePage)
	store.AddRows(set, 65, &t.ChunkCounts.Rows, types.TaskID.Compare, chunkCountFields)
	store.AddRows(set, 66, &t.Revisions.Rows, compareRevision, revisionFields)
	store.AddRecords(set, 67, &t.Policies.Records, cmp.Compare)
	store.AddRows(set, 68, &t.Scopes.Rows, compareScope, scopeFields)
	store.AddRows(set, 69, &t.Fronts.Rows, CompareOrder, frontFields)
	store.AddRows(set, 70, &t.WaitlistMembers.Rows, CompareOrder, memberRowFields)
	store.AddRows(set, 71, &t.Subqueued.Rows, CompareSubqueued, subqueuedFields)
	store.AddRows(set, 72, &t.MovedSubqueues.Rows, compareSubqueue, subqueuePlaceFields)
	store.AddRows(set, 73, &t.FailFast.Rows, compareFailFast, failFastFields)
	store.AddRows(set, 76, &t.Compensations.Rows, types.TaskID.Compare, compensationFields)
	store.AddRows(set, 85, &t.Stalled.Rows, types.TaskID.Compare, stalledFields)
	store.AddRows(set, 86, &t.ParkedCalls.Rows, CompareParkedCalls, parkedCallFields)
	store.AddRows(set, 90, &t.EqualCalls.Rows, compareEqualCalls, equalCallFields)
	store.AddRows(set, 100, &t.ReferenceKeys.Rows, cmp.Compare, settingRowFields)
	store.AddRows(set, 101, &t.OldSecrets.Rows, cmp.Compare, oldSecretFields)
	t.enterBuilds(set)
	store.AddRows(set, 110, &t.Triggers.Rows, compareTrigger, triggerFields)
	store.AddRows(set, 111, &t.PendingRequests.Rows, compareInbox, pendingRequestFields)
	t.enterEntities(set)
	store.AddRows(set, 120, &t.CallOrder.Rows, compareCallOrder, callOrderFields)
	store.AddRows(set, 125, &t.KeyGenerations.Rows, cmp.Compare, keyGenerationFields)
}

type buildTables struct {
	Applications applicationTable
	Builds       buildTable
	BuildCode    buildCodeTable // separate from Builds, so that a counter does not rehash it
	Owners       ownerTable
	Programs     programTable   // by command.Program.ID
	BuildWork    buildWorkTable // the open executions that depend on each build

	FieldHistories fieldHistoryTable

	NamedApplications namedApplicationTable // the names, by command.ApplicationCaller
	Declarers         declarerTable
	StepRecords       stepRecordTable
}

func (t *buildTables) enterBuilds(set *store.Set) {
	store.AddRows(set, 102, &t.Applications.Rows, cmp.Compare, applicationFields)
	store.AddRows(set, 103, &t.Builds.Rows, cmp.Compare, buildFields)
	store.AddRows(set, 104, &t.BuildCode.Rows, cmp.Compare, BuildCodeFields)
	store.AddRows(set, 105, &t.Owners.Rows, compareCodeName, nameOwnerFields)
	store.AddRows(set, 106, &t.BuildWork.Rows, compareBuildWork, buildWorkFields)
	store.AddRows(set, 107, &t.Programs.Rows, cmp.Compare, programFields)
	store.AddRows(set, 108, &t.FieldHistories.Rows, comparePayloadSites, fieldHistoryFields)
	store.AddRows(set, 109, &t.NamedApplications.Rows, cmp.Compare, namedApplicationFields)
	store.AddRows(set, 112, &t.Declarers.Rows, compareCodeName, declarersFields)
	store.AddRows(set, 113, &t.StepRecords.Rows, compareStepKeys, stepRecordFields)
}

// entityTables holds the tables of entities.
type entityTables struct {
	Entities     entityTable
	EntityTypes  entityTypeTable
	EntityQueues entityQueueTable
	EntityLeases entityLeaseTable
}

func (t *entityTables) enterEntities(set *store.Set) {
	store.AddRecords(set, 115, &t.Entities.Records, cmp.Compare)
	store.AddRows(set, 116, &t.EntityTypes.Rows, cmp.Compare, entityTypeFields)
	store.AddRows(set, 117, &t.EntityQueues.Rows, compareEntityQueue, entityQueueFields)
	store.AddRows(set, 118, &t.EntityLeases.Rows, compareEntityLease, entityLeaseFields)
}

func taskKeyFields(f *store.Codec, k *types.TaskID, _ *None) { command.TaskIDField(f, 1, k) }

// view is the tables as of now, for any goroutine to read.
func (t *Tables) view() Tables {
	v := Tables{Set: t.Set.View(), OpenTasks: openTaskIndex{table.View(t.Opened)}, StallIndex: t.StallIndex.view()}
	v.enter(v.Set)
	return v
}

// fork is tables of their own that begin as these, a view.
func (t *Tables) fork(log *store.Log) Tables {
	f := Tables{Set: t.Set.Fork(log), Opened: table.New[OpenKey, None](compareOpen), StallIndex: t.StallIndex.fork()}
	table.Fork(f.Opened, t.OpenTasks.tree)
	f.OpenTasks.tree = table.Read(f.Opened)
	f.enter(f.Set)
	f.setDetach()
	return f
}

func (t *Tables) setDetach() {
	t.Executions.Detach, t.Queues.Detach, t.Limits.Detach = (*Execution).Detach, (*Queue).detach, (*Limit).detach
}

// Table is one table of a View: its rows in key order, canonically encoded. A row is
// good only until the next is asked for.
type Table struct {
	ID   store.TableID
	Rows iter.Seq[[]byte]
}

// bare reports whether a table has no rows.
func bare(rows iter.Seq[[]byte]) bool {
	for range rows {
		return false
	}
	return true
}

// setSearches gives the tables that every step uses a search with an inlined comparison. The comparison functions must
// stay small enough for that: two calls of cmp.Compare are already too large.
func (t *Tables) setSearches() {
	store.SetSearch(t.Executions.Records, searchExecIDs)
	store.SetSearch(t.Tasks.Records, searchTaskIDs)
	store.SetSearch(t.Fragments.Records, searchTaskIDs)
	store.SetSearch(t.Queues.Records, searchQueues)
	store.SetSearch(t.Limits.Records, searchLimits)
	table.SetSearch(&t.Latest.Tree, searchLatest)
	table.SetSearch(&t.EqualCalls.Tree, searchEqualCalls)
	table.SetSearch(&t.Due.Tree, searchDue)
}

func searchExecIDs(keys []types.ExecID, low, near int, k types.ExecID) (int, bool) {
	return table.SearchBy(types.ExecID.Compare)(keys, low, near, k)
}

func searchTaskIDs(keys []types.TaskID, low, near int, k types.TaskID) (int, bool) {
	return table.SearchBy(types.TaskID.Compare)(keys, low, near, k)
}

func searchQueues(keys []QueueID, low, near int, k QueueID) (int, bool) {
	return table.SearchBy(cmp.Compare[QueueID])(keys, low, near, k)
}

func searchLimits(keys []LimitKey, low, near int, k LimitKey) (int, bool) {
	return table.SearchBy(compareLimits)(keys, low, near, k)
}

func searchLatest(keys []LatestKey, low, near int, k LatestKey) (int, bool) {
	return table.SearchBy(compareLatest)(keys, low, near, k)
}

func searchEqualCalls(keys []EqualCallKey, low, near int, k EqualCallKey) (int, bool) {
	return table.SearchBy(compareEqualCalls)(keys, low, near, k)
}

func searchDue(keys []DueKey, low, near int, k DueKey) (int, bool) {
	return table.SearchBy(compareDue)(keys, low, near, k)
}
