package command

import (
	"reflect"

	"github.com/pawlhq/pawl/fsm/types"
)

// Table declares every command. The rows have no field names, so the compiler rejects an omitted property.
// A number is permanent, and the numbers in the gaps may have been used.
var Table = [...]Declaration{
	1:  {empty[StartExecution], InNamespace, FeatureByFields, normal, StartsWork, NoTasks, NotMasked, SenderOnly},
	2:  {empty[CompleteTask], InNamespace, FeatureBase, urgent, FinishesWork, workerTasks, Masked, notAudited},
	3:  {empty[FailTask], InNamespace, FeatureBase, urgent, FinishesWork, workerTasks, Masked, notAudited},
	4:  {empty[ProgressTask], InNamespace, FeatureBase, urgent, AddsToWork, workerTasks, Masked, notAudited},
	5:  {empty[UpdateTask], InNamespace, FeatureBase, urgent, GrowthByFields, workerTasks, Masked, Audit{OfTask, "task.update"}},
	6:  {empty[ExtendLeases], InNamespace, FeatureBase, urgent, NoGrowth, workerTasks, NotMasked, notAudited},
	7:  {empty[ReturnLease], InNamespace, FeatureBase, urgent, NoGrowth, workerTasks, NotMasked, notAudited},
	8:  {empty[PauseExecution], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfExecution, "execution.pause"}},
	9:  {empty[ResumeExecution], InNamespace, FeatureBase, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfExecution, "execution.resume"}},
	10: {empty[TerminateExecution], InNamespace, FeatureBase, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfExecution, "execution.terminate"}},
	11: {empty[Signal], InNamespace, FeatureByFields, normal, AddsToWork, NoTasks, NotMasked, Audit{OfExecution, "execution.signal"}},
	12: {empty[PutDefinition], InNamespace, FeatureByFields, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "definition.put"}},
	13: {empty[DeleteDefinition], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "definition.delete"}},
	14: {empty[PutTaskType], InNamespace, FeatureByFields, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRevision, "task_type.put"}},
	15: {empty[DeleteTaskType], InNamespace, FeatureByFields, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRevision, "task_type.delete"}},
	16: {empty[PauseQueue], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "queue.pause"}},
	17: {empty[ResumeQueue], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "queue.resume"}},
	18: {empty[BeginTerm], InCluster, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	19: {empty[RaiseIncarnation], InCluster, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	20: {empty[FinishJob], InNamespace, FeatureBase, urgent, FinishesWork, anyTasks, NotMasked, notAudited},
	21: {empty[RestartExecution], InNamespace, FeatureByFields, urgent, ReopensWork, NoTasks, NotMasked, Audit{OfExecution, "execution.restart"}},
	22: {empty[RetryExecution], InNamespace, FeatureByFields, urgent, ReopensWork, NoTasks, NotMasked, Audit{OfExecution, "execution.retry"}},
	23: {empty[RerunExecution], InNamespace, FeatureByFields, urgent, ReopensWork, anyTasks, NotMasked, Audit{OfExecution, "execution.rerun"}},
	24: {empty[SkipTask], InNamespace, FeatureBase, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfExecution, "execution.skip"}},
	25: {empty[JumpTo], InNamespace, FeatureBase, urgent, AddsToWork, NoTasks, NotMasked, Audit{OfExecution, "execution.jump"}},
	26: {empty[SetVariables], InNamespace, FeatureBase, urgent, AddsToWork, NoTasks, NotMasked, Audit{OfExecution, "execution.set_variables"}},
	27: {empty[ResetCallbacks], InNamespace, FeatureByFields, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfExecution, "execution.reset_callbacks"}},
	28: {empty[Decide], InNamespace, FeatureBase, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfExecution, "execution.decide"}},
	29: {empty[DeleteExecution], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfExecution, "execution.delete"}},
	30: {empty[Bulk], InNamespace, FeatureByFields, urgent, GrowthByFields, NoTasks, NotMasked, Audit{OfBulkItems, ActionByFields}},
	31: {empty[PushMessage], InNamespace, FeatureBase, normal, AddsToWork, NoTasks, NotMasked, notAudited},
	32: {empty[PutSecret], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "secret.put"}},
	33: {empty[DeleteSecret], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "secret.delete"}},
	34: {empty[PutVariable], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "variable.put"}},
	35: {empty[DeleteVariable], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "variable.delete"}},
	40: {empty[PutSchedule], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "schedule.put"}},
	41: {empty[DeleteSchedule], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "schedule.delete"}},
	42: {empty[PauseSchedule], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "schedule.pause"}},
	43: {empty[ResumeSchedule], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "schedule.resume"}},
	44: {empty[PlanSchedule], InNamespace, FeatureBase, urgent, AddsMetadata, NoTasks, NotMasked, notAudited},
	45: {empty[RunSchedule], InNamespace, FeatureBase, normal, StartsWork, NoTasks, NotMasked, Audit{OfTarget, "schedule.run"}},
	48: {empty[PublishEvent], InNamespace, FeatureBase, normal, StartsWork, NoTasks, NotMasked, notAudited},
	49: {empty[PutHandler], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "handler.put"}},
	50: {empty[DeleteHandler], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "handler.delete"}},
	51: {empty[AnswerCondition], InNamespace, FeatureBase, urgent, FinishesWork, NoTasks, NotMasked, notAudited},
	52: {empty[PutWebhook], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "webhook.put"}},
	53: {empty[DeleteWebhook], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "webhook.delete"}},
	56: {empty[PutSchema], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "schema.put"}},
	57: {empty[DeleteSchema], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "schema.delete"}},
	58: {empty[AnswerSchemaCheck], InNamespace, FeatureBase, urgent, FinishesWork, anyTasks, NotMasked, notAudited},
	60: {empty[PutIntegration], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "integration.put"}},
	61: {empty[DeleteIntegration], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "integration.delete"}},
	64: {empty[PutListener], InNamespace, FeatureBase, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "listener.put"}},
	65: {empty[DeleteListener], InNamespace, FeatureBase, normal, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "listener.delete"}},
	66: {empty[ForgetNotices], InNamespace, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "listener.drop"}},
	70: {empty[AppendLogs], InNamespace, FeatureBase, urgent, AddsToWork, workerTasks, Masked, notAudited},
	71: {empty[UpgradeExecution], InNamespace, FeatureByFields, urgent, AddsToWork, NoTasks, NotMasked, Audit{OfExecution, "execution.upgrade"}},
	72: {empty[RaiseVersion], InCluster, FeatureBase, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	73: {empty[HoldSchedules], InNamespace, featureScheduleHold, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, ActionByFields}},
	74: {empty[PutToken], InCluster, featureMembers, urgent, AddsMetadata, NoTasks, NotMasked, notAudited},
	75: {empty[AdmitMember], InCluster, featureMembers, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, "member.admit"}},
	76: {empty[ChangeMember], InCluster, featureMembers, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	77: {empty[SetStay], InCluster, featureRetention, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, "retention.memory"}},
	78: {empty[RecallExecution], InNamespace, FeatureArchive, urgent, ReopensWork, NoTasks, NotMasked, notAudited},
	79: {empty[SetRetention], InNamespace, featureRetention, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfTarget, "retention.set"}},
	80: {empty[CutRetention], InNamespace, featureRetention, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "retention.cut"}},
	81: {empty[AssignTask], InNamespace, featureAssignment, urgent, NoGrowth, anyTasks, NotMasked, Audit{OfTarget, "task.assign"}},
	82: {empty[EscalateTask], InNamespace, featureAssignment, urgent, NoGrowth, anyTasks, NotMasked, Audit{OfTarget, "task.escalate"}},
	83: {empty[Piece], InCluster, FeatureChunks, urgent, AddsToWork, NoTasks, NotMasked, notAudited},
	84: {empty[AcceptLoss], InCluster, FeatureManifest, urgent, AddsMetadata, NoTasks, NotMasked, notAudited},
	85: {empty[ResolveKeys], InNamespace, featureKeyLookup, urgent, FinishesWork, NoTasks, NotMasked, notAudited},
	86: {empty[AdvanceFunction], InNamespace, FeatureByFields, urgent, GrowthByFields, workerTasks, Masked, notAudited},
	87: {empty[CancelExecution], InNamespace, FeatureByFields, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfExecution, "execution.cancel"}},
	88: {empty[RegisterFunction], InNamespace, FeatureByFields, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, "definition.put"}},
	89: {empty[AppendChunks], InNamespace, FeatureStreams, urgent, AddsToWork, workerTasks, Masked, notAudited},
	90: {empty[PutPolicy], InNamespace, FeatureByFields, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfRevision, "policy.put"}},
	91: {empty[DeletePolicy], InNamespace, FeaturePolicies, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfRevision, "policy.delete"}},
	92: {empty[HoldKey], InNamespace, FeatureByFields, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfRegistry, ActionByFields}},
	93: {empty[SetClusterSize], InCluster, FeatureResize, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	94: {empty[SetTracing], InCluster, FeatureTracing, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	95: {empty[MarkSpansSent], InCluster, FeatureTracing, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	96: {empty[CompensateExecution], InNamespace, FeatureByFields, urgent, ReopensWork, NoTasks, NotMasked, Audit{OfExecution, ActionByFields}},

	100: {empty[RequireKey], InCluster, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "key.require"}},
	101: {empty[SetAccessMode], InCluster, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "mode.set"}},
	102: {empty[PutAccount], InNamespace, FeatureAccess, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, "account.put"}},
	103: {empty[DeleteAccount], InNamespace, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "account.delete"}},
	104: {empty[IssueToken], InNamespace, FeatureAccess, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, ActionByFields}},
	105: {empty[RevokeTokens], InNamespace, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "token.revoke"}},
	106: {empty[SetTokenStatus], InNamespace, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, ActionByFields}},
	107: {empty[PutRole], InCluster, FeatureAccess, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, "role.put"}},
	108: {empty[DeleteRole], InCluster, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "role.delete"}},
	109: {empty[PutBinding], InNamespace, FeatureAccess, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, "binding.put"}},
	110: {empty[DeleteBinding], InNamespace, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "binding.delete"}},
	111: {empty[PutProvider], InCluster, FeatureByFields, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, "provider.put"}},
	112: {empty[DeleteProvider], InCluster, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "provider.delete"}},
	113: {empty[ReencryptSecret], InNamespace, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
	114: {empty[RecordOperation], InNamespace, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, ActionByFields}},
	115: {empty[RecordDenials], InCluster, FeatureAccess, normal, NoGrowth, NoTasks, NotMasked, notAudited},
	116: {empty[SetAuditSink], InCluster, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "audit.sink"}},
	117: {empty[AcknowledgeAudit], InCluster, FeatureAccess, urgent, NoGrowth, NoTasks, NotMasked, notAudited},

	119: {empty[HashIdleKeys], InNamespace, FeatureKeyErasure, urgent, NoGrowth, NoTasks, NotMasked, notAudited},

	130: {empty[PauseDispatch], InNamespace, featureDispatchPause, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfRegistry, ActionByFields}},

	140: {empty[CheckpointTask], InNamespace, FeatureCheckpoints, urgent, AddsToWork, workerTasks, Masked, notAudited},
	141: {empty[SetStepDefaults], InNamespace, FeatureByFields, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfRevision, ActionByFields}},
	142: {empty[SetTriggers], InNamespace, FeatureByFields, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfTarget, "triggers.set"}},
	150: {empty[IssueCallback], InNamespace, FeatureInteraction, urgent, NoGrowth, workerTasks, NotMasked, notAudited},
	151: {empty[CompleteCallback], InNamespace, FeatureInteraction, normal, FinishesWork, anyTasks, NotMasked, notAudited},

	160: {empty[SetEntity], InNamespace, FeatureInteraction, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfTarget, "entity.set"}},
	161: {empty[DeleteEntity], InNamespace, FeatureInteraction, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "entity.delete"}},

	170: {empty[ResolveParked], InNamespace, FeatureRepairs, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfTarget, ActionByFields}},
	171: {empty[ResolveCall], InNamespace, FeatureByFields, urgent, FinishesWork, NoTasks, NotMasked, Audit{OfExecution, "execution.resolve"}},

	180: {empty[RegisterBuild], InNamespace, FeatureByFields, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfTarget, "build.register"}},
	181: {empty[PromoteBuild], InNamespace, FeatureByFields, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfTarget, "build.promote"}},
	182: {empty[DeleteBuild], InNamespace, FeatureBuilds, normal, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "build.delete"}},
	183: {empty[SetBuildWaker], InNamespace, FeatureBuilds, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, "build.wake"}},
	184: {empty[RecordProgram], InNamespace, FeatureByFields, normal, NoGrowth, NoTasks, NotMasked, notAudited},
	185: {empty[DeclareFields], InNamespace, featurePayloadFields, normal, AddsMetadata, NoTasks, NotMasked, notAudited},
	186: {empty[RegisterApplication], InNamespace, featureApplications, normal, AddsMetadata, NoTasks, NotMasked, Audit{OfTarget, "build.register"}},
	187: {empty[ChangeApplication], InNamespace, featureApplications, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfTarget, ActionByFields}},
	188: {empty[DeclareSteps], InNamespace, featureApplications, normal, AddsMetadata, NoTasks, NotMasked, notAudited},

	190: {empty[StartReplay], InNamespace, FeatureBuilds, normal, StartsWork, NoTasks, NotMasked, notAudited},

	200: {empty[CreateNamespace], InCluster, FeatureNamespaces, urgent, AddsMetadata, NoTasks, NotMasked, Audit{OfAccess, "namespace.create"}},
	201: {empty[UpdateNamespace], InCluster, FeatureNamespaces, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "namespace.update"}},
	202: {empty[DeleteNamespace], InCluster, FeatureNamespaces, urgent, NoGrowth, NoTasks, NotMasked, Audit{OfAccess, "namespace.delete"}},
	210: {empty[RecordBlockedWorker], InNamespace, featureBlockedWorkers, urgent, NoGrowth, NoTasks, NotMasked, notAudited},
}

// Declaration holds the properties of a command type. No zero value is valid, so "none" must be stated too.
// Permissions are not among the properties: the API boundary decides them, and refuses a command that it does not know.
type Declaration struct {
	Empty   func() Body
	Reach   Reach
	Feature *Feature
	Urgency urgency
	Growth  Growth
	Tasks   taskScope
	Masking masking
	Audit   Audit
}

// DeclarationOf returns the row of Table for a command's type. The caller must not modify it.
func DeclarationOf(b Body) *Declaration { return &Table[KindOf(b)] }

// Kind numbers commands in entries.
type Kind uint8

// KindOf returns the number that identifies a command's type in an entry.
func KindOf(b Body) Kind { return KindByType[reflect.TypeOf(b)] }

// KindByType maps the pointer type of each command to its Kind. It is read only.
var KindByType = func() map[reflect.Type]Kind {
	m := make(map[reflect.Type]Kind, len(Table))
	for k := range Table {
		if b := NewBody(uint64(k)); b != nil {
			m[reflect.TypeOf(b)] = Kind(k)
		}
	}
	return m
}()

// NewBody returns an empty command of kind k, or nil if the kind is unknown.
func NewBody(k uint64) Body {
	if k >= uint64(len(Table)) || Table[k].Empty == nil {
		return nil
	}
	return Table[k].Empty()
}

func empty[T any, B interface {
	*T
	Body
}]() Body {
	return B(new(T))
}

// A property that depends on a command's fields is a method beside the command. Tests compare these methods with the
// declaration and with the fields. Starts and reports call them, so they return values and do not allocate.
type (
	FeatureSelector interface{ feature() *Feature }
	GrowthSelector  interface{ growth() Growth }
	ActionSelector  interface{ auditAction() string }
	AuditTargeter   interface{ auditTarget() string }
	TaskReferrer    interface{ tasks() taskRefs }
	SecretCarrier   interface{ masks() MaskedFields }
	payloadCarrier  interface{ payloads() payloadRefs }
	documentCarrier interface{ document() []byte }
	traceCarrier    interface{ acceptsTrace() }
	sizeLimiter     interface{ maxBytes() int }
	Reopener        interface {
		reopens() (ids, load []types.ExecID)
	}
	// RoutineTraffic is audited only if it causes an intervention. IsRoutine reports that its fields rule one out.
	RoutineTraffic interface{ IsRoutine() bool }
)

type urgency uint8

const (
	normal urgency = 1 + iota // new work, and changes to registries
	urgent                    // advances running work, can reduce the load, or manages the cluster or its access control
)

// Urgent reports whether the proposer admits c ahead of new work. An urgent command is refused only when
// its own queue is full.
func (c *Command) Urgent() bool { return DeclarationOf(c.Body).Urgency != normal }

// Growth classifies how a command can enlarge State. Bounded bookkeeping, such as audit records, does not count.
type Growth uint8

// The values of Growth.
const (
	NoGrowth       Growth = 1 + iota // deletes data, or changes it in place
	FinishesWork                     // moves accepted work toward its end; may store a result and start the next steps
	AddsToWork                       // adds data, calls or children to accepted work, and can be repeated
	ReopensWork                      // runs an execution again, or restores it from the archive
	StartsWork                       // starts new executions
	AddsMetadata                     // stores an object that belongs to no execution, such as a definition or a token
	GrowthByFields                   // the command's growth method decides
)

// GrowthOf returns how a command can enlarge State.
func GrowthOf(b Body) Growth {
	if g := DeclarationOf(b).Growth; g != GrowthByFields {
		return g
	}
	return b.(GrowthSelector).growth()
}

// taskScope says which tasks a command may name by id. Its tasks method returns them.
type taskScope uint8

// The task scopes. NoTasks means that the command names no task by id.
const (
	NoTasks     taskScope = 1 + iota
	workerTasks           // only tasks that match AccessStamp.Queues
	anyTasks              // the sender is an operator or the cluster itself
)

// taskRefs lists the tasks that a command names.
type taskRefs struct {
	ID        types.TaskID
	ref       string // selects the task if ID has no serial
	Leases    []Extension
	LocalStep *StepResult // needs no queue check, because it was leased under the same patterns as its function
}

// TasksOf returns the tasks that a command names.
func TasksOf(c TaskReferrer) taskRefs { return c.tasks() }

// IsWorkerReport reports whether the state machine checks the tasks of a command against AccessStamp.Queues.
func IsWorkerReport(b Body) bool { return DeclarationOf(b).Tasks == workerTasks }

type masking uint8

// The values of masking. NotMasked means that no secrets are masked in the command.
const (
	NotMasked masking = 1 + iota
	Masked            // the command's masks method returns the fields
)

// MaskedFields points to the fields of a report in which the secrets of a task must be masked before it is proposed.
type MaskedFields struct {
	Task   types.TaskID
	Ref    string // selects the task if Task has no serial
	Lease  Lease  // 0 if the report has none
	Output *[]byte
	Failed bool // Output describes a failure, so it may quote parts of a secret
	Reason *string
	Chunks [][]byte
	Lines  []LogLine
	// Calls are the new calls of a function. Only the inputs of the kinds def.CallState and def.CallReply may be masked.
	Calls []Call
	Notes []CallNote // their reasons are masked
	// Encryptable means that the report may be passed to EncryptPayloads.
	Encryptable bool
}

// FieldsToMask returns false if a command has nothing to mask, or if its secrets are already encrypted.
func FieldsToMask(b Body) (MaskedFields, bool) {
	if DeclarationOf(b).Masking != Masked || ReferenceKeyOf(b) != nil {
		return MaskedFields{}, false
	}
	m, refs := b.(SecretCarrier).masks(), b.(TaskReferrer).tasks()
	m.Task, m.Ref = refs.ID, refs.ref
	_, m.Encryptable = b.(ReferenceCarrier)
	return m, m.Encryptable || m.Output != nil || len(m.Chunks)+len(m.Lines) > 0
}

// Audit declares the audit record of a command. Actions and targets are stored, so changing one needs a State version.
type Audit struct {
	Scope  auditScope
	Action string
}

// auditScope selects the chain and the target of an audit record. All scopes except OfAccess use the work chain.
type auditScope uint8

// The audit scopes. OfNothing means that the command has no audit record.
const (
	OfNothing   auditScope = 1 + iota
	OfSender               // no record, but the command itself stores its sender
	OfAccess               // the command's auditTarget, in the access chain
	OfTarget               // the command's auditTarget
	OfRegistry             // the command's auditTarget if any, or else the name in its event and the version in its result
	OfRevision             // the name in the command's event, without the revision number
	OfExecution            // the execution in the result
	OfTask                 // the task in the result
	OfBulkItems            // one record for each execution that accepted the operation
)

// ActionByFields means that the command's auditAction method decides.
const ActionByFields = "*"

var (
	notAudited = Audit{Scope: OfNothing}
	// SenderOnly declares a command that stores its sender but has no audit record.
	SenderOnly = Audit{Scope: OfSender}
)

// AuditActionOf returns "" for a command that has no audit record.
func AuditActionOf(b Body) string {
	if action := DeclarationOf(b).Audit.Action; action != ActionByFields {
		return action
	}
	return b.(ActionSelector).auditAction()
}

// AuditTarget returns the name of the object that a command changes.
func AuditTarget(c AuditTargeter) string { return c.auditTarget() }

// Reopens returns the executions that a command runs again, and those whose families must first be restored from the archive.
func Reopens(b Body) (ids, load []types.ExecID) {
	if c, ok := b.(Reopener); ok {
		return c.reopens()
	}
	return nil, nil
}

// DocumentOf returns the document that a command registers, if the API boundary must check its name.
func DocumentOf(b Body) (source []byte, ok bool) {
	if c, ok := b.(documentCarrier); ok {
		return c.document(), true
	}
	return nil, false
}

// AcceptsTrace reports whether a command uses Command.Caller.
func AcceptsTrace(b Body) bool {
	_, ok := b.(traceCarrier)
	return ok
}
