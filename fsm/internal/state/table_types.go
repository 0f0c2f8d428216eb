package state

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Each table has its own type, for which "make generate" writes the methods that read it. Methods of the generic
// types would be compiled again in every package that mentions State, which takes ten CPU seconds each time.
type (
	accountTable struct {
		*store.Rows[string, access.Account]
	}
	agendaTable struct {
		*store.Records[uint64, Item, *Item]
	}
	answerTable struct {
		*store.Rows[uint64, answerList]
	}
	apiTokenTable struct {
		*store.Rows[access.TokenID, access.Token]
	}
	applicationTable struct {
		*store.Rows[string, Application]
	}
	archiveChangeTable struct{ *store.Rows[uint32, uint64] }
	auditTable         struct {
		*store.Rows[AuditKey, access.Record]
	}
	awaitTable   struct{ *store.Rows[AwaitKey, None] }
	badTaskTable struct {
		*store.Rows[types.TaskID, None]
	}
	bindingTable struct {
		*store.Rows[bindingKey, access.Binding]
	}
	buildCodeTable struct{ *store.Rows[string, BuildCode] }
	buildTable     struct{ *store.Rows[string, Build] }
	buildWorkTable struct {
		*store.Rows[BuildWorkKey, None]
	}
	cacheTable     struct{ *store.Rows[CacheKey, Cached] }
	callOrderTable struct {
		*store.Rows[CallOrderKey, CallProgress]
	}
	chunkCountTable struct {
		*store.Rows[types.TaskID, uint64]
	}
	compensationTable struct {
		*store.Rows[CompensationKey, RecordedCompensation]
	}
	correlationIndex struct {
		*store.Rows[CorrelationKey, None]
	}
	deferredRunTable struct {
		*store.Rows[string, DeferredRuns]
	}
	definitionTable struct {
		*store.Records[DefinitionKey, Definition, *Definition]
	}
	dormantTable     struct{ *store.Rows[DormantKey, None] }
	dueTable         struct{ *store.Rows[DueKey, Owner] }
	entityLeaseTable struct {
		*store.Rows[EntityLeaseKey, DueKey]
	}
	entityQueueTable struct {
		*store.Rows[EntityQueueKey, QueuedCall]
	}
	entityTable struct {
		*store.Records[EntityID, Entity, *Entity]
	}
	entityTypeTable struct {
		*store.Rows[string, EntityType]
	}
	equalCallTable struct {
		*store.Rows[EqualCallKey, None]
	}
	executionTable struct {
		*store.Records[types.ExecID, Execution, *Execution]
	}
	failFastTable     struct{ *store.Rows[FailFastKey, None] }
	fieldHistoryTable struct {
		*store.Rows[PayloadSite, FieldHistory]
	}
	fragmentTable struct {
		*store.Records[types.TaskID, Fragment, *Fragment]
	}
	frontTable struct {
		*store.Rows[OrderKey, LimitKey]
	}
	handledTable struct {
		*store.Rows[HandledKey, Handled]
	}
	heldTable        struct{ *store.Rows[HeldKey, None] }
	hookTable        struct{ *store.Rows[HookKey, uint64] }
	inboxTable       struct{ *store.Rows[InboxKey, Message] }
	integrationTable struct {
		*store.Rows[string, Integration]
	}
	iterationTable struct {
		*store.Rows[IterationKey, None]
	}
	keyGenerationTable struct {
		*store.Rows[uint32, KeyGeneration]
	}
	latestTable struct{ *store.Rows[LatestKey, uint32] }
	leaseTable  struct {
		*store.Rows[LeaseKey, command.Lease]
	}
	limitTable struct {
		*store.Records[LimitKey, Limit, *Limit]
	}
	listenerTable struct {
		*store.Records[string, Listener, *Listener]
	}
	logTable      struct{ *store.Rows[LogKey, Logged] }
	manifestTable struct{ *store.Rows[uint64, Segment] }
	memberTable   struct {
		*store.Rows[types.NodeID, command.Member]
	}
	movedSubqueueTable struct {
		*store.Rows[SubqueueKey, SubqueuePlace]
	}
	namedApplicationTable struct {
		*store.Rows[command.CallerID, string]
	}
	declarerTable struct {
		*store.Rows[CodeName, Declarers]
	}
	stepRecordTable struct {
		*store.Rows[StepKey, StepRecord]
	}
	namespaceTable struct {
		*store.Rows[types.Namespace, NamespaceRow]
	}
	oldSecretTable struct{ *store.Rows[uint64, OldSecret] }
	outboxTable    struct{ *store.Rows[NoticeKey, Notice] }
	ownerTable     struct {
		*store.Rows[CodeName, NameOwner]
	}
	programTable struct {
		*store.Rows[uint64, RecordedProgram]
	}
	pageTable struct {
		*store.Records[PageKey, StreamPage, *StreamPage]
	}
	parentIndex     struct{ *store.Rows[ParentKey, None] }
	parkedCallTable struct {
		*store.Rows[ParkedCallKey, uint64]
	}
	parkedTable struct {
		*store.Rows[ParkedKey, types.ExecID]
	}
	pendingRequestTable struct {
		*store.Rows[InboxKey, PendingRequest]
	}
	planTable struct {
		*store.Records[PlanID, Plan, *Plan]
	}
	policyTable struct {
		*store.Records[string, Policy, *Policy]
	}
	providerTable struct {
		*store.Rows[string, access.Provider]
	}
	publishedTable struct{ *store.Rows[uint64, Published] }
	questionTable  struct {
		*store.Rows[types.TaskID, Question]
	}
	queueTable struct {
		*store.Records[QueueID, Queue, *Queue]
	}
	readyTable    struct{ *store.Rows[ReadyKey, None] }
	receiverTable struct {
		*store.Rows[ReceiverKey, Receiver]
	}
	requestAgeTable struct {
		*store.Rows[RequestAge, command.RequestID]
	}
	requestTable struct {
		*store.Rows[command.RequestID, Answer]
	}
	retentionTable struct {
		*store.Rows[RetentionKey, Retention]
	}
	revisionTable struct {
		*store.Rows[RevisionKey, Revision]
	}
	roleTable struct {
		*store.Rows[string, access.Role]
	}
	scheduleTable struct {
		*store.Records[string, Schedule, *Schedule]
	}
	schemaTable struct {
		*store.Rows[DefinitionKey, Schema]
	}
	scopeTable     struct{ *store.Rows[ScopeKey, Scope] }
	seedTable      struct{ *store.Rows[uint64, idOffsets] }
	SettingTable   struct{ *store.Rows[string, Setting] }
	sharedKeyTable struct{ *store.Rows[SharedKey, None] }
	stalledTable   struct {
		*store.Rows[types.TaskID, string]
	}
	startKeyTable struct {
		*store.Rows[StartIndexKey, types.ExecID]
	}
	statusIndex    struct{ *store.Rows[StatusKey, None] }
	subqueuedTable struct {
		*store.Rows[SubqueuedKey, None]
	}
	taskTable struct {
		*store.Records[types.TaskID, Task, *Task]
	}
	taskTypeTable struct {
		*store.Records[string, TaskType, *TaskType]
	}
	timeIndex    struct{ *store.Rows[TimeKey, None] }
	tokenTable   struct{ *store.Rows[TokenHash, Token] }
	triggerTable struct {
		*store.Rows[TriggerKey, DeclaredTrigger]
	}
	typeIndex   struct{ *store.Rows[TypeKey, None] }
	uploadTable struct {
		*store.Rows[command.RequestID, Upload]
	}
	waitTable struct {
		*store.Rows[types.TaskID, None]
	}
	waitlistMemberTable struct{ *store.Rows[OrderKey, None] }
	zoneTable           struct {
		*store.Rows[string, command.ZoneRules]
	}
)
