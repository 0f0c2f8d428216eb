package gate

import (
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
	rpc "github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// This file is the table of operations. It decides who may call an operation, and docs/permissions.md is
// generated from it. command_table.go then checks each command that the operation proposes.

// The requirements that need no permission.
var (
	public        = requirement{Public: true}
	probe         = requirement{Public: true, Identifies: true} // the details need access.ClusterRead
	anyCredential = requirement{}
)

// needs requires one of the permissions. A refusal names the first.
func needs(anyOf ...access.Permission) requirement { return requirement{AnyOf: anyOf} }

// managing is needs for an operation that manages access or reads the audit log.
func managing(anyOf ...access.Permission) requirement {
	return requirement{AnyOf: anyOf, ManagesAccess: true}
}

// and returns q with an additional permission.
func (q requirement) and(also access.Permission) requirement {
	q.Also = also
	return q
}

const (
	// maxLoginBytes limits the bodies that callers without a credential send to log in.
	maxLoginBytes = 64 << 10
	// loginTimeout allows for several calls to an identity provider.
	loginTimeout = 30 * time.Second
)

// The classes of limits. Starts and reports may carry a payload of up to fsm.MaxPayload.
var (
	unaryCall    = Limits{MaxBytes: wire.MaxRequestBytes, Timeout: wire.DefaultDeadline}
	waitCall     = Limits{MaxBytes: wire.MaxRequestBytes, Timeout: wire.MaxWait + wire.WaitSlack}
	startCall    = Limits{MaxBytes: wire.MaxMessageBytes, Timeout: wire.DefaultDeadline}
	startAndWait = Limits{MaxBytes: wire.MaxMessageBytes, Timeout: wire.MaxWait + wire.WaitSlack}
	reportCall   = Limits{MaxBytes: wire.MaxMessageBytes, Timeout: wire.DefaultDeadline, Unmetered: true}
	extendCall   = Limits{MaxBytes: wire.MaxRequestBytes, Timeout: wire.DefaultDeadline, Unmetered: true}
	profileCall  = Limits{MaxBytes: wire.MaxRequestBytes, Timeout: time.Minute + wire.WaitSlack}
	wakerCall    = Limits{MaxBytes: wire.MaxRequestBytes, Timeout: WakeProbeTimeout + wire.DefaultDeadline}
	refillCall   = Limits{MaxBytes: maxRefillBytes, Timeout: refillTimeout}
	loginCall    = Limits{MaxBytes: maxLoginBytes, Timeout: loginTimeout}

	backupStream  = Limits{MaxBytes: wire.MaxRequestBytes}
	serverStream  = Limits{MaxBytes: wire.MaxRequestBytes, Uncompressed: true}
	sessionStream = Limits{MaxBytes: wire.MaxMessageBytes, Uncompressed: true}
	workerStream  = Limits{MaxBytes: wire.MaxMessageBytes, Uncompressed: true, Unmetered: true}

	restCall   = Limits{MaxBytes: conductor.MaxBodyBytes, Timeout: conductor.CallTimeout}
	restWait   = Limits{MaxBytes: conductor.MaxBodyBytes, Timeout: conductor.WaitTimeout}
	restReport = Limits{MaxBytes: conductor.MaxBodyBytes, Timeout: conductor.CallTimeout, Unmetered: true}
	restLogin  = Limits{MaxBytes: maxLoginBytes, Timeout: conductor.CallTimeout}
)

const (
	// ConsoleFiles is the row of every ConsoleFile.
	ConsoleFiles = "GET (pages and assets of the console)"
	// KillLeaderRoute is the only mount that the console calls with its cookie. Only "pawl dev" serves it.
	KillLeaderRoute = "POST /dev/kill-leader"
)

// Unrouted is the operation of a request that matches no route.
var Unrouted = Operation{Name: "unknown", Reach: InCluster, requirement: public, Limits: unaryCall}

// Operations returns a new copy of the table.
func Operations() []Operation {
	return slices.Concat(publicOperations(), definitionOperations(), executionOperations(), repairOperations(),
		taskOperations(), clusterOperations(), accessOperations(), buildOperations())
}

// scoped returns rows for operations in the request's namespace.
func scoped(q requirement, l Limits, names ...string) []Operation {
	return rows(InNamespace, q, l, names)
}

// global returns rows for operations on the cluster. Only a binding in the default namespace gives their permissions.
func global(q requirement, l Limits, names ...string) []Operation {
	return rows(InCluster, q, l, names)
}

func rows(reach Reach, q requirement, l Limits, names []string) (list []Operation) {
	for _, name := range names {
		list = append(list, Operation{Name: name, Reach: reach, requirement: q, Limits: l})
	}
	return list
}

func publicOperations() []Operation {
	return slices.Concat(
		global(public, unaryCall,
			ConsoleFiles, "GET /docs/", "/dev/state", "GET /dev/state", "GET /livez", "/grpc.health.v1.Health/Check",
			"/grpc.health.v1.Health/Watch", rpc.AccessServiceGetLoginOptionsProcedure),
		global(public, restCall,
			"GET /api/actuator/health", "GET /api/actuator/info", "GET /api/version", "GET /api/api-docs", "GET /api/swagger-ui",
			"GET /api/swagger-ui/{page...}"),
		global(probe, unaryCall, "GET /readyz"),
		global(probe, restCall, "GET /api/health"),
		global(public, loginCall, "GET /auth/login/{provider}", "GET /auth/callback", "POST /auth/session", "POST /auth/exchange"),
		global(public, restLogin, "POST /api/token"),
		// The webhook's secret authenticates a delivery.
		scoped(public, unaryCall, "POST /webhooks/{name}", "POST /webhook/{name}", "POST /api/webhook/{name}"),
		// The task in the URL determines the namespace.
		global(public, unaryCall, CallbackPostRoute, CallbackGetRoute),
		global(public, unaryCall, MCPStreamRoute, ResourceMetadataRoute),
	)
}

func buildOperations() []Operation {
	return slices.Concat(
		scoped(needs(access.ExecutionRead), unaryCall, rpc.BuildServiceListExecutionsProcedure),
		scoped(needs(access.ExecutionOperate).and(access.ExecutionRead), waitCall, rpc.BuildServiceReplayProcedure),
		scoped(registerFunction, unaryCall, rpc.BuildServiceRegisterProcedure, rpc.BuildServiceRegisterApplicationProcedure),
		scoped(needs(access.DefinitionRead), unaryCall, rpc.BuildServiceListProcedure, rpc.BuildServiceGetProcedure),
		scoped(needs(access.DefinitionWrite), unaryCall, rpc.BuildServiceDeleteProcedure),
	)
}

func definitionOperations() []Operation {
	return slices.Concat(
		scoped(needs(access.DefinitionRead), unaryCall,
			rpc.DefinitionServiceValidateProcedure, rpc.DefinitionServiceGetProcedure, rpc.DefinitionServiceListProcedure,
			rpc.DefinitionServiceGetTaskTypeProcedure, rpc.DefinitionServiceListTaskTypesProcedure, rpc.EventServiceGetHandlerProcedure,
			rpc.EventServiceListHandlersProcedure, rpc.EventServiceListWebhooksProcedure, rpc.IntegrationServiceGetProcedure,
			rpc.IntegrationServiceListProcedure, rpc.ListenerServiceGetProcedure, rpc.ListenerServiceListProcedure,
			rpc.QueueServiceListProcedure, rpc.QueueServiceGetProcedure, DemandRoute, rpc.RetentionServiceListProcedure,
			rpc.ScheduleServiceGetProcedure, rpc.ScheduleServiceListProcedure, rpc.ScheduleServiceNextProcedure, rpc.FunctionServiceTriggersProcedure,
			rpc.FunctionServiceRemovedProcedure,
			rpc.SchemaServiceGetProcedure, rpc.SchemaServiceListProcedure, rpc.SchemaServiceCheckProcedure,
			rpc.SettingServiceListSecretsProcedure, rpc.SettingServiceListVariablesProcedure, rpc.WorkerServiceListProcedure,
			rpc.DefinitionServiceHistoryProcedure, rpc.PolicyServiceListProcedure, rpc.PolicyServiceGetProcedure),
		scoped(needs(access.DefinitionRead), restCall,
			"POST /api/metadata/workflow/validate", "GET /api/metadata/workflow", "GET /api/metadata/workflow/latest-versions",
			"GET /api/metadata/workflow/names", "GET /api/metadata/workflow/names-and-versions",
			"GET /api/metadata/workflow/{name}/versions", "GET /api/metadata/workflow/{name}",
			"GET /api/metadata/workflow/{name}/rate-limit", "GET /api/metadata/taskdefs", "GET /api/metadata/taskdefs/{taskType}",
			"GET /api/metadata/tags", "GET /api/metadata/workflow/{name}/tags", "GET /api/metadata/task/{name}/tags",
			"GET /api/scheduler/schedules/{name}/tags", "GET /api/event/{name}/tags", "GET /api/metadata/webhook",
			"GET /api/metadata/webhook/{id}", "GET /api/scheduler/schedules", "GET /api/scheduler/schedules/search",
			"GET /api/scheduler/schedules/tags", "GET /api/scheduler/schedules/{name}", "GET /api/scheduler/nextFewSchedules",
			"GET /api/scheduler/admin/requeue", "GET /api/event", "GET /api/event/{event...}", "GET /api/event/handler/{name}",
			"GET /api/admin/queues", "GET /api/schema", "GET /api/schema/{name}", "GET /api/schema/{name}/{version}", "GET /api/secrets",
			"POST /api/secrets", "GET /api/secrets-v2", "GET /api/secrets/v2", "GET /api/secrets/{key}", "GET /api/secrets/{key}/exists",
			"GET /api/environment", "GET /api/environment/{key}", "GET /api/tasks/queue/all", "GET /api/tasks/queue/all/verbose",
			"GET /api/tasks/queue/size", "GET /api/tasks/queue/sizes", "GET /api/tasks/queue/polldata",
			"GET /api/tasks/queue/polldata/all", "GET /api/queue", "GET /api/queue/size"),
		scoped(needs(access.DefinitionWrite), wakerCall, rpc.BuildServicePromoteProcedure, rpc.BuildServiceSetWakerProcedure),
		scoped(needs(access.DefinitionWrite), unaryCall,
			rpc.DefinitionServiceApplyProcedure, rpc.DefinitionServiceTestProcedure, rpc.DefinitionServiceDeleteProcedure,
			rpc.DefinitionServiceDeleteTaskTypeProcedure, rpc.EventServicePutHandlerProcedure, rpc.EventServiceDeleteHandlerProcedure,
			rpc.EventServicePutWebhookProcedure, rpc.EventServiceDeleteWebhookProcedure, rpc.IntegrationServicePutProcedure,
			rpc.IntegrationServiceDeleteProcedure, rpc.IntegrationServiceCheckProcedure, rpc.ListenerServicePutProcedure,
			rpc.ListenerServiceDeleteProcedure, rpc.ListenerServiceDropProcedure, rpc.ScheduleServicePutProcedure,
			rpc.ScheduleServiceDeleteProcedure, rpc.SchemaServicePutProcedure, rpc.SchemaServiceDeleteProcedure,
			rpc.DefinitionServiceRollbackProcedure, rpc.PolicyServiceDeleteProcedure),
		scoped(needs(access.DefinitionWrite), restCall,
			"POST /api/metadata/workflow", "PUT /api/metadata/workflow", "DELETE /api/metadata/workflow/{name}/{version}",
			"PUT /api/metadata/workflow/{name}/rate-limit", "DELETE /api/metadata/workflow/{name}/rate-limit",
			"POST /api/metadata/taskdefs", "PUT /api/metadata/taskdefs", "DELETE /api/metadata/taskdefs/{taskType}",
			"POST /api/metadata/workflow/{name}/tags", "PUT /api/metadata/workflow/{name}/tags",
			"DELETE /api/metadata/workflow/{name}/tags", "POST /api/metadata/task/{name}/tags", "PUT /api/metadata/task/{name}/tags",
			"DELETE /api/metadata/task/{name}/tags", "POST /api/scheduler/schedules/{name}/tags",
			"PUT /api/scheduler/schedules/{name}/tags", "DELETE /api/scheduler/schedules/{name}/tags", "POST /api/event/{name}/tags",
			"PUT /api/event/{name}/tags", "DELETE /api/event/{name}/tags", "POST /api/scheduler/schedules",
			"DELETE /api/scheduler/schedules/{name}", "POST /api/event", "PUT /api/event", "DELETE /api/event/{event...}",
			"POST /api/schema", "DELETE /api/schema/{name}", "DELETE /api/schema/{name}/{version}", "POST /api/workflow/test"),
		// These routes also store or delete the webhook's secret.
		scoped(needs(access.DefinitionWrite).and(access.SecretWrite), restCall,
			"POST /api/metadata/webhook", "PUT /api/metadata/webhook/{id}", "DELETE /api/metadata/webhook/{id}"),
		scoped(needs(access.SecretWrite), unaryCall,
			rpc.SettingServicePutSecretProcedure, rpc.SettingServiceDeleteSecretProcedure, rpc.SettingServicePutVariableProcedure,
			rpc.SettingServiceDeleteVariableProcedure),
		scoped(needs(access.SecretWrite), restCall, "PUT /api/secrets/{key}", "DELETE /api/secrets/{key}", "PUT /api/environment/{key}"),
		// The response has the deleted value.
		scoped(needs(access.SecretWrite).and(access.DefinitionRead), restCall, "DELETE /api/environment/{key}"),
	)
}

func executionOperations() []Operation {
	return slices.Concat(
		scoped(needs(access.ExecutionRead), unaryCall,
			rpc.ExecutionServiceGetProcedure, rpc.ExecutionServiceFindProcedure, rpc.ExecutionServiceListProcedure, rpc.ExecutionServiceExplainProcedure,
			rpc.ExecutionServiceInspectProcedure, rpc.TaskServiceListProcedure, rpc.HumanServiceListProcedure,
			rpc.EventServiceListHandledProcedure, rpc.ScheduleServiceRunsProcedure, rpc.FunctionServiceCallsProcedure,
			rpc.PolicyServiceListKeysProcedure, rpc.EntityServiceTypesProcedure, rpc.EntityServiceGetProcedure, rpc.EntityServiceListProcedure),
		scoped(needs(access.ExecutionRead), serverStream, rpc.ExecutionServiceWatchProcedure, rpc.ExecutionServiceExportProcedure,
			rpc.ExecutionServiceStreamProcedure, StreamEventsRoute, RecordingRoute),
		scoped(needs(access.ExecutionRead), restCall,
			"GET /api/workflow/{workflowId}", "GET /api/workflow/{workflowId}/status", "GET /api/workflow/{workflowId}/tasks",
			"GET /api/workflow/running/{name}", "GET /api/workflow/{name}/correlated/{correlationId}",
			"POST /api/workflow/{name}/correlated", "POST /api/workflow/correlated/batch", "GET /api/workflow/search",
			"GET /api/workflow/search-v2", "GET /api/workflow/search-by-tasks", "GET /api/workflow/search-by-tasks-v2",
			"GET /api/tasks/search", "GET /api/tasks/search-v2", "GET /api/admin/task/{taskType}", "GET /api/scheduler/search/executions",
			"GET /api/event/execution", "GET /api/event/execution/{name}", "GET /api/event/message", "GET /api/event/message/{event...}"),
		scoped(needs(access.ExecutionStart), startCall, rpc.ExecutionServiceStartProcedure),
		scoped(needs(access.ExecutionStart), startAndWait, rpc.ExecutionServiceStartAndWaitProcedure, CallRoute),
		scoped(needs(access.ExecutionStart), waitCall, MCPRoute),
		scoped(needs(access.ExecutionStart, access.ExecutionRead), sessionStream, rpc.ExecutionServiceSessionProcedure),
		scoped(needs(access.ExecutionRead, access.ExecutionStart), waitCall, rpc.ExecutionServiceWaitProcedure, CallResultRoute),
		scoped(needs(access.ExecutionStart), restCall,
			"POST /api/workflow", "POST /api/workflow/{name}", "POST /api/workflow/start/{name}/{version}"),
		scoped(needs(access.ExecutionStart), restWait,
			"POST /api/workflow/execute/{name}/{version}", "POST /api/workflow/execute/{name}", "GET /api/workflow/execute/{name}"),
		scoped(needs(access.EventPublish), unaryCall, rpc.EventServicePublishProcedure),
		scoped(needs(access.EventPublish), restCall, "POST /api/event/handleIncomingEvent"),
		scoped(needs(access.ExecutionSignal), unaryCall, rpc.ExecutionServiceSignalProcedure, rpc.ExecutionServicePushMessageProcedure),
		scoped(needs(access.ExecutionSignal), restCall,
			"POST /api/tasks/{workflowId}/{status}/signal", "POST /api/workflow/{workflowId}/messages"),
		scoped(needs(access.ExecutionSignal).and(access.ExecutionRead), restWait, "POST /api/tasks/{workflowId}/{status}/signal/sync"),
		scoped(needs(access.ExecutionSignal, access.ExecutionOperate).and(access.ExecutionRead), restWait,
			"POST /api/workflow/{workflowId}/state"),
	)
}

func repairOperations() []Operation {
	return slices.Concat(
		scoped(needs(access.ExecutionOperate), unaryCall,
			rpc.ExecutionServicePauseProcedure, rpc.ExecutionServiceResumeProcedure, rpc.ExecutionServiceTerminateProcedure,
			rpc.ExecutionServiceRestartProcedure, rpc.ExecutionServiceRetryProcedure, rpc.ExecutionServiceRerunProcedure,
			rpc.ExecutionServiceSkipProcedure, rpc.ExecutionServiceJumpProcedure, rpc.ExecutionServiceUpgradeProcedure, rpc.TaskServiceResolveParkedProcedure,
			rpc.ExecutionServiceSetVariablesProcedure, rpc.ExecutionServiceResetCallbacksProcedure, rpc.ExecutionServiceDecideProcedure,
			rpc.HumanServiceAssignProcedure, rpc.HumanServiceEscalateProcedure, rpc.QueueServicePauseProcedure,
			rpc.QueueServiceResumeProcedure, rpc.ScheduleServicePauseProcedure, rpc.ScheduleServiceResumeProcedure,
			rpc.ScheduleServiceRunProcedure, rpc.ExecutionServiceCancelProcedure, rpc.ExecutionServiceCompensateProcedure, rpc.PolicyServiceOpenProcedure,
			rpc.ExecutionServiceResolveCompensationsProcedure, rpc.ExecutionServiceResolveProcedure,
			rpc.PolicyServiceCloseProcedure, rpc.EntityServiceSetProcedure),
		scoped(needs(access.ExecutionOperate), restCall,
			"PUT /api/workflow/{workflowId}/pause", "PUT /api/workflow/{workflowId}/resume", "POST /api/workflow/{workflowId}/restart",
			"POST /api/workflow/{workflowId}/retry", "POST /api/workflow/{workflowId}/rerun", "DELETE /api/workflow/{workflowId}",
			"PUT /api/workflow/{workflowId}/skiptask/{taskReferenceName}", "POST /api/workflow/{workflowId}/jump/{taskReferenceName}",
			"POST /api/workflow/{workflowId}/upgrade", "POST /api/workflow/{workflowId}/resetcallbacks",
			"PUT /api/workflow/decide/{workflowId}", "PUT /api/workflow/bulk/pause", "PUT /api/workflow/bulk/resume",
			"POST /api/workflow/bulk/restart", "POST /api/workflow/bulk/retry", "POST /api/workflow/bulk/terminate",
			"POST /api/admin/sweep/requeue/{workflowId}", "POST /api/admin/consistency/verifyAndRepair/{workflowId}",
			"POST /api/tasks/queue/requeue/{taskType}", "PUT /api/scheduler/schedules/{name}/pause",
			"GET /api/scheduler/schedules/{name}/pause", "PUT /api/scheduler/schedules/{name}/resume",
			"GET /api/scheduler/schedules/{name}/resume"),
		scoped(needs(access.ExecutionOperate), restWait,
			"PUT /api/scheduler/bulk/pause", "PUT /api/scheduler/bulk/resume", "GET /api/scheduler/admin/pause",
			"GET /api/scheduler/admin/resume"),
		scoped(needs(access.ExecutionOperate).and(access.ExecutionRead), restCall, "POST /api/workflow/{workflowId}/variables"),
		scoped(needs(access.ExecutionOperate, access.ExecutionDelete), unaryCall, rpc.ExecutionServiceBulkProcedure),
		scoped(needs(access.ExecutionDelete), unaryCall,
			rpc.ExecutionServiceDeleteProcedure, rpc.RetentionServiceSetProcedure, rpc.RetentionServiceRemoveProcedure, rpc.EntityServiceDeleteProcedure),
		scoped(needs(access.ExecutionDelete), waitCall, rpc.ExecutionServiceDeleteTreeProcedure),
		global(needs(access.ExecutionDelete), waitCall, rpc.RetentionServiceEraseProcedure),
		scoped(needs(access.ExecutionDelete), restCall,
			"DELETE /api/workflow/{workflowId}/remove", "DELETE /api/workflow/{workflowId}/terminate-remove",
			"DELETE /api/workflow/bulk/remove", "POST /api/workflow/bulk/delete", "DELETE /api/workflow/bulk/terminate-remove"),
	)
}

func taskOperations() []Operation {
	return slices.Concat(
		scoped(needs(access.TaskWork), workerStream, rpc.WorkerServiceWorkProcedure),
		scoped(needs(access.TaskWork), extendCall, rpc.TaskServiceAppendChunksProcedure, rpc.TaskServiceCheckpointProcedure, rpc.TaskServiceAppendLogsProcedure,
			rpc.TaskServiceIssueCallbackProcedure),
		scoped(registerFunction, unaryCall, rpc.FunctionServiceRegisterProcedure, rpc.FunctionServiceRegisterStepsProcedure),
		scoped(needs(access.TaskWork), waitCall, rpc.TaskServicePollProcedure),
		scoped(needs(access.TaskWork), restCall, "GET /api/tasks/poll/batch/{taskType}", "GET /api/tasks/poll/{taskType}"),
		scoped(needs(access.TaskWork), restReport, "POST /api/tasks/{taskId}/ack", "GET /api/tasks/queue/{taskType}/{taskId}"),
		scoped(needs(access.ExecutionRead, access.TaskWork), unaryCall, rpc.TaskServiceGetProcedure, rpc.TaskServiceLogsProcedure),
		scoped(needs(access.ExecutionRead, access.TaskWork), restCall, "GET /api/tasks/{taskId}", "GET /api/tasks/{taskId}/log"),
		scoped(needs(access.TaskWork, access.ExecutionOperate), reportCall, rpc.TaskServiceCompleteProcedure, rpc.TaskServiceFailProcedure),
		scoped(needs(access.TaskWork, access.ExecutionOperate), extendCall, rpc.TaskServiceExtendProcedure),
		scoped(needs(access.TaskWork, access.ExecutionSignal, access.ExecutionOperate), reportCall, rpc.TaskServiceUpdateProcedure),
		scoped(needs(access.TaskWork, access.ExecutionSignal, access.ExecutionOperate), restReport,
			"POST /api/tasks", "POST /api/tasks/update-v2", "POST /api/tasks/{taskId}/log",
			"POST /api/tasks/{workflowId}/{taskRefName}/{status}", "POST /api/queue/update/{workflowId}/{taskRefName}/{status}",
			"POST /api/queue/update/{workflowId}/task/{taskId}/{status}"),
		scoped(needs(access.TaskWork, access.ExecutionSignal, access.ExecutionOperate).and(access.ExecutionRead), restReport,
			"POST /api/tasks/{workflowId}/{taskRefName}/{status}/sync"),
	)
}

func clusterOperations() []Operation {
	return slices.Concat(
		// Clients need the addresses in Status to connect. The other fields need access.ClusterRead.
		global(anyCredential, unaryCall, rpc.ClusterServiceStatusProcedure),
		scoped(needs(access.ClusterRead), unaryCall, rpc.ClusterServiceActivityProcedure),
		global(anyCredential, unaryCall, rpc.NamespaceServiceListProcedure),
		global(needs(access.ClusterAdmin), unaryCall,
			rpc.NamespaceServiceCreateProcedure, rpc.NamespaceServiceUpdateProcedure, rpc.NamespaceServiceDeleteProcedure),
		global(needs(access.ClusterRead), restCall, "GET /api/metrics", "GET /api/actuator/prometheus", "GET /api/admin/config"),
		global(needs(access.ClusterAdmin), unaryCall,
			rpc.ClusterServiceTransferProcedure, rpc.ClusterServiceCreateTokenProcedure, rpc.ClusterServiceChangeMemberProcedure,
			rpc.ClusterServiceResizeProcedure, rpc.ClusterServiceAcceptHistoryLossProcedure, rpc.RetentionServiceSetMemoryProcedure),
		global(needs(access.ClusterAdmin), refillCall, rpc.ClusterServiceRefillHistoryProcedure),
		global(needs(access.ClusterAdmin), backupStream, rpc.ClusterServiceBackupProcedure),
		global(needs(access.ClusterAdmin), waitCall, KillLeaderRoute),
		global(needs(access.ClusterAdmin), profileCall, "GET /debug/settings", "GET /debug/profiles/{name}"),
	)
}

func accessOperations() []Operation {
	return slices.Concat(
		scoped(anyCredential, unaryCall, rpc.AccessServiceWhoAmIProcedure, rpc.AccessServiceCanProcedure, rpc.FunctionServiceFeaturesProcedure),
		global(anyCredential, unaryCall, rpc.AccessServiceLogoutProcedure),
		scoped(anyCredential, restCall, "GET /api/token/userInfo"),
		scoped(managing(access.AccessManage), unaryCall,
			rpc.AccessServicePutAccountProcedure, rpc.AccessServiceListAccountsProcedure, rpc.AccessServiceDeleteAccountProcedure,
			rpc.AccessServiceIssueTokenProcedure, rpc.AccessServiceListTokensProcedure, rpc.AccessServiceRevokeTokenProcedure,
			rpc.AccessServicePutBindingProcedure, rpc.AccessServiceListBindingsProcedure, rpc.AccessServiceDeleteBindingProcedure),
		scoped(managing(access.AccessManage), restCall,
			"GET /api/applications", "POST /api/applications", "GET /api/applications/{id}", "PUT /api/applications/{id}",
			"DELETE /api/applications/{id}", "GET /api/applications/{id}/tags", "PUT /api/applications/{id}/tags",
			"DELETE /api/applications/{id}/tags", "GET /api/applications/{id}/accessKeys", "POST /api/applications/{id}/accessKeys",
			"DELETE /api/applications/{id}/accessKeys/{keyId}", "POST /api/applications/{id}/accessKeys/{keyId}/status",
			"GET /api/applications/key/{keyId}", "POST /api/applications/{id}/roles/{role}", "DELETE /api/applications/{id}/roles/{role}",
			"POST /api/auth/authorization", "DELETE /api/auth/authorization", "GET /api/auth/authorization/{type}/{id}"),
		scoped(managing(access.AccessManage, access.ClusterAdmin), unaryCall, rpc.AccessServiceListRolesProcedure),
		global(managing(access.AccessManage, access.ClusterAdmin), unaryCall, rpc.AccessServiceReportProcedure, rpc.ProviderServiceListProcedure),
		global(managing(access.ClusterAdmin), unaryCall,
			rpc.AccessServicePutRoleProcedure, rpc.AccessServiceDeleteRoleProcedure, rpc.AccessServiceSetModeProcedure,
			rpc.ProviderServicePutProcedure, rpc.ProviderServiceDeleteProcedure, rpc.AuditServiceSetSinkProcedure),
		scoped(managing(access.AuditRead), unaryCall, rpc.AuditServiceListProcedure),
		global(managing(access.AuditRead), unaryCall, rpc.AuditServiceStatusProcedure),
	)
}

const (
	// maxRefillBytes limits one history part with its chunks, because the node holds the request in memory.
	maxRefillBytes = 256 << 20
	// refillTimeout allows for writing such a part to a slow disk.
	refillTimeout = time.Minute
)

// WakeProbeTimeout allows for a cold start, and is below the CLI's default timeout.
const WakeProbeTimeout = 25 * time.Second
