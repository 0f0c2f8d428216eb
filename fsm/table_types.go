package fsm

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// Each table has its own type, for which "make generate" writes the methods that read it. Methods of the generic
// types would be compiled again in every package that mentions State, which takes ten CPU seconds each time.
type (
	accountTable struct {
		*store.Rows[string, access.Account]
	}
	agendaTable struct {
		*store.Records[uint64, item, *item]
	}
	answerTable struct {
		*store.Rows[uint64, answerList]
	}
	apiTokenTable struct {
		*store.Rows[access.TokenID, access.Token]
	}
	applicationTable struct {
		*store.Rows[string, application]
	}
	archiveChangeTable struct{ *store.Rows[uint32, uint64] }
	auditTable         struct {
		*store.Rows[auditKey, access.Record]
	}
	awaitTable   struct{ *store.Rows[awaitKey, none] }
	badTaskTable struct{ *store.Rows[TaskID, none] }
	bindingTable struct {
		*store.Rows[bindingKey, access.Binding]
	}
	buildCodeTable struct{ *store.Rows[string, buildCode] }
	buildTable     struct{ *store.Rows[string, build] }
	buildWorkTable struct {
		*store.Rows[buildWorkKey, none]
	}
	cacheTable     struct{ *store.Rows[cacheKey, cached] }
	callOrderTable struct {
		*store.Rows[callOrderKey, callProgress]
	}
	chunkCountTable   struct{ *store.Rows[TaskID, uint64] }
	compensationTable struct {
		*store.Rows[compensationKey, recordedCompensation]
	}
	correlationIndex struct {
		*store.Rows[correlationKey, none]
	}
	deferredRunTable struct {
		*store.Rows[string, deferredRuns]
	}
	definitionTable struct {
		*store.Records[definitionKey, definition, *definition]
	}
	dormantTable     struct{ *store.Rows[dormantKey, none] }
	dueTable         struct{ *store.Rows[dueKey, owner] }
	entityLeaseTable struct {
		*store.Rows[entityLeaseKey, dueKey]
	}
	entityQueueTable struct {
		*store.Rows[entityQueueKey, queuedCall]
	}
	entityTable struct {
		*store.Records[entityID, entity, *entity]
	}
	entityTypeTable struct {
		*store.Rows[string, entityType]
	}
	equalCallTable struct {
		*store.Rows[equalCallKey, none]
	}
	executionTable struct {
		*store.Records[ExecID, execution, *execution]
	}
	failFastTable struct{ *store.Rows[failFastKey, none] }
	fragmentTable struct {
		*store.Records[TaskID, fragment, *fragment]
	}
	frontTable struct {
		*store.Rows[orderKey, limitKey]
	}
	handledTable struct {
		*store.Rows[handledKey, handled]
	}
	heldTable        struct{ *store.Rows[heldKey, none] }
	hookTable        struct{ *store.Rows[hookKey, uint64] }
	inboxTable       struct{ *store.Rows[inboxKey, message] }
	integrationTable struct {
		*store.Rows[string, integration]
	}
	iterationTable struct {
		*store.Rows[iterationKey, none]
	}
	keyGenerationTable struct {
		*store.Rows[uint32, keyGeneration]
	}
	latestTable struct{ *store.Rows[latestKey, uint32] }
	leaseTable  struct{ *store.Rows[leaseKey, Lease] }
	limitTable  struct {
		*store.Records[limitKey, limit, *limit]
	}
	listenerTable struct {
		*store.Records[string, listener, *listener]
	}
	logTable           struct{ *store.Rows[logKey, logged] }
	manifestTable      struct{ *store.Rows[uint64, segment] }
	memberTable        struct{ *store.Rows[NodeID, Member] }
	movedSubqueueTable struct {
		*store.Rows[subqueueKey, subqueuePlace]
	}
	oldSecretTable struct{ *store.Rows[uint64, oldSecret] }
	outboxTable    struct{ *store.Rows[noticeKey, notice] }
	ownerTable     struct {
		*store.Rows[codeName, nameOwner]
	}
	pageTable struct {
		*store.Records[pageKey, streamPage, *streamPage]
	}
	parentIndex     struct{ *store.Rows[parentKey, none] }
	parkedCallTable struct {
		*store.Rows[parkedCallKey, uint64]
	}
	parkedTable         struct{ *store.Rows[parkedKey, ExecID] }
	pendingRequestTable struct {
		*store.Rows[inboxKey, pendingRequest]
	}
	planTable struct {
		*store.Records[planID, plan, *plan]
	}
	policyTable struct {
		*store.Records[string, policy, *policy]
	}
	providerTable struct {
		*store.Rows[string, access.Provider]
	}
	publishedTable struct{ *store.Rows[uint64, published] }
	questionTable  struct{ *store.Rows[TaskID, question] }
	queueTable     struct {
		*store.Records[queueID, queue, *queue]
	}
	readyTable    struct{ *store.Rows[readyKey, none] }
	receiverTable struct {
		*store.Rows[receiverKey, receiver]
	}
	requestAgeTable struct {
		*store.Rows[requestAge, RequestID]
	}
	requestTable   struct{ *store.Rows[RequestID, answer] }
	retentionTable struct {
		*store.Rows[retentionKey, retention]
	}
	revisionTable struct {
		*store.Rows[revisionKey, revision]
	}
	roleTable struct {
		*store.Rows[string, access.Role]
	}
	scheduleTable struct {
		*store.Records[string, schedule, *schedule]
	}
	schemaTable struct {
		*store.Rows[definitionKey, schema]
	}
	scopeTable     struct{ *store.Rows[scopeKey, scope] }
	seedTable      struct{ *store.Rows[uint64, idOffsets] }
	settingTable   struct{ *store.Rows[string, setting] }
	sharedKeyTable struct{ *store.Rows[sharedKey, none] }
	stalledTable   struct{ *store.Rows[TaskID, string] }
	startKeyTable  struct{ *store.Rows[startKey, ExecID] }
	statusIndex    struct{ *store.Rows[statusKey, none] }
	subqueuedTable struct {
		*store.Rows[subqueuedKey, none]
	}
	taskTable struct {
		*store.Records[TaskID, task, *task]
	}
	taskTypeTable struct {
		*store.Records[string, taskType, *taskType]
	}
	timeIndex    struct{ *store.Rows[timeKey, none] }
	tokenTable   struct{ *store.Rows[tokenHash, token] }
	triggerTable struct {
		*store.Rows[triggerKey, declaredTrigger]
	}
	typeIndex           struct{ *store.Rows[typeKey, none] }
	uploadTable         struct{ *store.Rows[RequestID, upload] }
	waitTable           struct{ *store.Rows[TaskID, none] }
	waitlistMemberTable struct{ *store.Rows[orderKey, none] }
	zoneTable           struct{ *store.Rows[string, ZoneRules] }
)
