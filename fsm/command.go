package fsm

import (
	"reflect"

	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of commands. They hold before a command is appended and are checked once
// more when it is decoded, by the same code.
const (
	// MaxCommandBytes bounds one encoded command in an entry.
	MaxCommandBytes = 1 << 20
	// MaxLargeBytes bounds a start or a report, which may come in pieces: a payload, and the rest.
	MaxLargeBytes = MaxPayload + MaxCommandBytes
	// MaxName bounds names: of definitions, task types, queues, workers, keys.
	MaxName = 255
	// MaxReason bounds reasons; longer ones are cut, as workers send stack traces.
	MaxReason = 500
	// MaxPriority is the highest priority of an execution; 0 is the lowest.
	MaxPriority = 99
	// MaxExtensions bounds the leases that one ExtendLeases renews.
	MaxExtensions = 1024
	// MaxDomains bounds the entries of a start's task-to-domain map.
	MaxDomains = 256
)

// Command asks the machine for one change. It is immutable once proposed.
type Command struct {
	RequestID RequestID
	// Principal is the subject that sends the command. It is set only if NeedsPrincipal says so.
	Principal string
	Stamp     AccessStamp
	Body      Body
	// Proof says what has been checked of the payload in Body. It is no part of what the
	// command asks for: a repeated request may bring another.
	Proof Proof
	// Outside says likewise what was found outside of State.
	Outside Outside
	// Reason is kept in the Intervention of a Body that has no reason of its own. Like the two
	// before, it may differ when a request is repeated. Programs before Version4 cannot read it.
	Reason string
	// Caller is the trace context of the sender, or nil. It may differ when a request is repeated, and binaries
	// before Tracing cannot read it.
	Caller *SpanContext
	// malformed is set by Decode for a command of a known kind whose bytes are wrong:
	// it is refused at its index, the same on every node.
	malformed error
}

// Body is what a command asks for: one of the command types of this package. doCommand has its effect.
type Body interface {
	fields(f *store.Codec)
	validate() *Rejection
}

// bodyFields returns the function that encodes and decodes the fields of a command.
func bodyFields(b Body) func(f *store.Codec) { return b.fields }

// kind numbers commands in entries.
type kind uint8

// commands declares every command. The rows have no field names, so the compiler rejects an omitted property.
// A number is permanent, and the numbers in the gaps may have been used.
var commands = [...]declaration{
	1:  {empty[StartExecution], featureByFields, normal, StartsWork, noTasks, notMasked, senderOnly},
	2:  {empty[CompleteTask], featureBase, urgent, FinishesWork, workerTasks, masked, notAudited},
	3:  {empty[FailTask], featureBase, urgent, FinishesWork, workerTasks, masked, notAudited},
	4:  {empty[ProgressTask], featureBase, urgent, AddsToWork, workerTasks, masked, notAudited},
	5:  {empty[UpdateTask], featureBase, urgent, growthByFields, workerTasks, masked, audit{ofTask, "task.update"}},
	6:  {empty[ExtendLeases], featureBase, urgent, NoGrowth, workerTasks, notMasked, notAudited},
	7:  {empty[ReturnLease], featureBase, urgent, NoGrowth, workerTasks, notMasked, notAudited},
	8:  {empty[PauseExecution], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofExecution, "execution.pause"}},
	9:  {empty[ResumeExecution], featureBase, urgent, FinishesWork, noTasks, notMasked, audit{ofExecution, "execution.resume"}},
	10: {empty[TerminateExecution], featureBase, urgent, FinishesWork, noTasks, notMasked, audit{ofExecution, "execution.terminate"}},
	11: {empty[Signal], featureByFields, normal, AddsToWork, noTasks, notMasked, audit{ofExecution, "execution.signal"}},
	12: {empty[PutDefinition], featureByFields, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "definition.put"}},
	13: {empty[DeleteDefinition], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofTarget, "definition.delete"}},
	14: {empty[PutTaskType], featureByFields, normal, AddsMetadata, noTasks, notMasked, audit{ofRevision, "task_type.put"}},
	15: {empty[DeleteTaskType], featureByFields, normal, NoGrowth, noTasks, notMasked, audit{ofRevision, "task_type.delete"}},
	16: {empty[PauseQueue], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofTarget, "queue.pause"}},
	17: {empty[ResumeQueue], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofTarget, "queue.resume"}},
	18: {empty[BeginTerm], featureBase, urgent, NoGrowth, noTasks, notMasked, notAudited},
	19: {empty[RaiseIncarnation], featureBase, urgent, NoGrowth, noTasks, notMasked, notAudited},
	20: {empty[FinishJob], featureBase, urgent, FinishesWork, anyTasks, notMasked, notAudited},
	21: {empty[RestartExecution], featureByFields, urgent, ReopensWork, noTasks, notMasked, audit{ofExecution, "execution.restart"}},
	22: {empty[RetryExecution], featureByFields, urgent, ReopensWork, noTasks, notMasked, audit{ofExecution, "execution.retry"}},
	23: {empty[RerunExecution], featureByFields, urgent, ReopensWork, anyTasks, notMasked, audit{ofExecution, "execution.rerun"}},
	24: {empty[SkipTask], featureBase, urgent, FinishesWork, noTasks, notMasked, audit{ofExecution, "execution.skip"}},
	25: {empty[JumpTo], featureBase, urgent, AddsToWork, noTasks, notMasked, audit{ofExecution, "execution.jump"}},
	26: {empty[SetVariables], featureBase, urgent, AddsToWork, noTasks, notMasked, audit{ofExecution, "execution.set_variables"}},
	27: {empty[ResetCallbacks], featureByFields, urgent, NoGrowth, noTasks, notMasked, audit{ofExecution, "execution.reset_callbacks"}},
	28: {empty[Decide], featureBase, urgent, FinishesWork, noTasks, notMasked, audit{ofExecution, "execution.decide"}},
	29: {empty[DeleteExecution], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofExecution, "execution.delete"}},
	30: {empty[Bulk], featureByFields, urgent, growthByFields, noTasks, notMasked, audit{ofBulkItems, actionByFields}},
	31: {empty[PushMessage], featureBase, normal, AddsToWork, noTasks, notMasked, notAudited},
	32: {empty[PutSecret], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "secret.put"}},
	33: {empty[DeleteSecret], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "secret.delete"}},
	34: {empty[PutVariable], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "variable.put"}},
	35: {empty[DeleteVariable], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "variable.delete"}},
	40: {empty[PutSchedule], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "schedule.put"}},
	41: {empty[DeleteSchedule], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "schedule.delete"}},
	42: {empty[PauseSchedule], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofRegistry, "schedule.pause"}},
	43: {empty[ResumeSchedule], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofRegistry, "schedule.resume"}},
	44: {empty[PlanSchedule], featureBase, urgent, AddsMetadata, noTasks, notMasked, notAudited},
	45: {empty[RunSchedule], featureBase, normal, StartsWork, noTasks, notMasked, audit{ofTarget, "schedule.run"}},
	48: {empty[PublishEvent], featureBase, normal, StartsWork, noTasks, notMasked, notAudited},
	49: {empty[PutHandler], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "handler.put"}},
	50: {empty[DeleteHandler], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "handler.delete"}},
	51: {empty[AnswerCondition], featureBase, urgent, FinishesWork, noTasks, notMasked, notAudited},
	52: {empty[PutWebhook], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "webhook.put"}},
	53: {empty[DeleteWebhook], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "webhook.delete"}},
	56: {empty[PutSchema], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "schema.put"}},
	57: {empty[DeleteSchema], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofTarget, "schema.delete"}},
	58: {empty[AnswerSchemaCheck], featureBase, urgent, FinishesWork, anyTasks, notMasked, notAudited},
	60: {empty[PutIntegration], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "integration.put"}},
	61: {empty[DeleteIntegration], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "integration.delete"}},
	64: {empty[PutListener], featureBase, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "listener.put"}},
	65: {empty[DeleteListener], featureBase, normal, NoGrowth, noTasks, notMasked, audit{ofRegistry, "listener.delete"}},
	66: {empty[ForgetNotices], featureBase, urgent, NoGrowth, noTasks, notMasked, audit{ofTarget, "listener.drop"}},
	70: {empty[AppendLogs], featureBase, urgent, AddsToWork, workerTasks, masked, notAudited},
	71: {empty[UpgradeExecution], featureByFields, urgent, AddsToWork, noTasks, notMasked, audit{ofExecution, "execution.upgrade"}},
	72: {empty[RaiseVersion], featureBase, urgent, NoGrowth, noTasks, notMasked, notAudited},
	73: {empty[HoldSchedules], featureScheduleHold, urgent, NoGrowth, noTasks, notMasked, audit{ofRegistry, actionByFields}},
	74: {empty[PutToken], featureMembers, urgent, AddsMetadata, noTasks, notMasked, notAudited},
	75: {empty[AdmitMember], featureMembers, urgent, AddsMetadata, noTasks, notMasked, audit{ofAccess, "member.admit"}},
	76: {empty[ChangeMember], featureMembers, urgent, NoGrowth, noTasks, notMasked, notAudited},
	77: {empty[SetStay], featureRetention, urgent, NoGrowth, noTasks, notMasked, audit{ofRegistry, "retention.memory"}},
	78: {empty[RecallExecution], featureArchive, urgent, ReopensWork, noTasks, notMasked, notAudited},
	79: {empty[SetRetention], featureRetention, urgent, AddsMetadata, noTasks, notMasked, audit{ofTarget, "retention.set"}},
	80: {empty[CutRetention], featureRetention, urgent, NoGrowth, noTasks, notMasked, audit{ofTarget, "retention.cut"}},
	81: {empty[AssignTask], featureAssignment, urgent, NoGrowth, anyTasks, notMasked, audit{ofTarget, "task.assign"}},
	82: {empty[EscalateTask], featureAssignment, urgent, NoGrowth, anyTasks, notMasked, audit{ofTarget, "task.escalate"}},
	83: {empty[Piece], featureChunks, urgent, AddsToWork, noTasks, notMasked, notAudited},
	84: {empty[AcceptLoss], featureManifest, urgent, AddsMetadata, noTasks, notMasked, notAudited},
	85: {empty[ResolveKeys], featureKeyLookup, urgent, FinishesWork, noTasks, notMasked, notAudited},
	86: {empty[AdvanceFunction], featureByFields, urgent, growthByFields, workerTasks, masked, notAudited},
	87: {empty[CancelExecution], featureByFields, urgent, FinishesWork, noTasks, notMasked, audit{ofExecution, "execution.cancel"}},
	88: {empty[RegisterFunction], featureByFields, normal, AddsMetadata, noTasks, notMasked, audit{ofRegistry, "definition.put"}},
	89: {empty[AppendChunks], featureStreams, urgent, AddsToWork, workerTasks, masked, notAudited},
	90: {empty[PutPolicy], featureByFields, urgent, AddsMetadata, noTasks, notMasked, audit{ofRevision, "policy.put"}},
	91: {empty[DeletePolicy], featurePolicies, urgent, NoGrowth, noTasks, notMasked, audit{ofRevision, "policy.delete"}},
	92: {empty[HoldKey], featurePolicies, urgent, AddsMetadata, noTasks, notMasked, audit{ofRegistry, actionByFields}},
	93: {empty[SetClusterSize], featureResize, urgent, NoGrowth, noTasks, notMasked, notAudited},
	94: {empty[SetTracing], featureTracing, urgent, NoGrowth, noTasks, notMasked, notAudited},
	95: {empty[MarkSpansSent], featureTracing, urgent, NoGrowth, noTasks, notMasked, notAudited},
	96: {empty[CompensateExecution], featureByFields, urgent, ReopensWork, noTasks, notMasked, audit{ofExecution, "execution.compensate"}},

	100: {empty[RequireKey], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "key.require"}},
	101: {empty[SetAccessMode], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "mode.set"}},
	102: {empty[PutAccount], featureAccess, urgent, AddsMetadata, noTasks, notMasked, audit{ofAccess, "account.put"}},
	103: {empty[DeleteAccount], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "account.delete"}},
	104: {empty[IssueToken], featureAccess, urgent, AddsMetadata, noTasks, notMasked, audit{ofAccess, actionByFields}},
	105: {empty[RevokeTokens], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "token.revoke"}},
	106: {empty[SetTokenStatus], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, actionByFields}},
	107: {empty[PutRole], featureAccess, urgent, AddsMetadata, noTasks, notMasked, audit{ofAccess, "role.put"}},
	108: {empty[DeleteRole], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "role.delete"}},
	109: {empty[PutBinding], featureAccess, urgent, AddsMetadata, noTasks, notMasked, audit{ofAccess, "binding.put"}},
	110: {empty[DeleteBinding], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "binding.delete"}},
	111: {empty[PutProvider], featureByFields, urgent, AddsMetadata, noTasks, notMasked, audit{ofAccess, "provider.put"}},
	112: {empty[DeleteProvider], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "provider.delete"}},
	113: {empty[ReencryptSecret], featureAccess, urgent, NoGrowth, noTasks, notMasked, notAudited},
	114: {empty[RecordOperation], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, actionByFields}},
	115: {empty[RecordDenials], featureAccess, normal, NoGrowth, noTasks, notMasked, notAudited},
	116: {empty[SetAuditSink], featureAccess, urgent, NoGrowth, noTasks, notMasked, audit{ofAccess, "audit.sink"}},
	117: {empty[AcknowledgeAudit], featureAccess, urgent, NoGrowth, noTasks, notMasked, notAudited},

	119: {empty[HashIdleKeys], featureKeyErasure, urgent, NoGrowth, noTasks, notMasked, notAudited},

	130: {empty[PauseDispatch], featureDispatchPause, urgent, NoGrowth, noTasks, notMasked, audit{ofRegistry, actionByFields}},

	140: {empty[CheckpointTask], featureCheckpoints, urgent, AddsToWork, workerTasks, masked, notAudited},
	141: {empty[SetStepDefaults], featureByFields, normal, AddsMetadata, noTasks, notMasked, audit{ofRevision, actionByFields}},
	142: {empty[SetTriggers], featureByFields, normal, AddsMetadata, noTasks, notMasked, audit{ofTarget, "triggers.set"}},
	150: {empty[IssueCallback], featureInteraction, urgent, NoGrowth, workerTasks, notMasked, notAudited},
	151: {empty[CompleteCallback], featureInteraction, normal, FinishesWork, anyTasks, notMasked, notAudited},

	160: {empty[SetEntity], featureInteraction, normal, AddsMetadata, noTasks, notMasked, audit{ofTarget, "entity.set"}},
	161: {empty[DeleteEntity], featureInteraction, urgent, NoGrowth, noTasks, notMasked, audit{ofTarget, "entity.delete"}},

	170: {empty[ResolveParked], featureRepairs, urgent, FinishesWork, noTasks, notMasked, audit{ofTarget, actionByFields}},

	180: {empty[RegisterBuild], featureBuilds, normal, AddsMetadata, noTasks, notMasked, audit{ofTarget, "build.register"}},
	181: {empty[PromoteBuild], featureBuilds, urgent, AddsMetadata, noTasks, notMasked, audit{ofTarget, "build.promote"}},
	182: {empty[DeleteBuild], featureBuilds, normal, NoGrowth, noTasks, notMasked, audit{ofTarget, "build.delete"}},
	183: {empty[SetBuildWaker], featureBuilds, urgent, NoGrowth, noTasks, notMasked, audit{ofTarget, "build.wake"}},

	190: {empty[StartReplay], featureBuilds, normal, StartsWork, noTasks, notMasked, notAudited},
}

func empty[T any, B interface {
	*T
	Body
}]() Body {
	return B(new(T))
}

// newBody makes an empty command, nil for a kind that there is not.
func newBody(k uint64) Body {
	if k >= uint64(len(commands)) || commands[k].empty == nil {
		return nil
	}
	return commands[k].empty()
}

// numbers has the kind of each type of command.
var numbers = func() map[reflect.Type]kind {
	m := make(map[reflect.Type]kind, len(commands))
	for k := range commands {
		if b := newBody(uint64(k)); b != nil {
			m[reflect.TypeOf(b)] = kind(k)
		}
	}
	return m
}()

func kindOf(b Body) kind { return numbers[reflect.TypeOf(b)] }
