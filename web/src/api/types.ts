// Code generated from proto/api by make generate. DO NOT EDIT.

export interface Calls {
  'Access.GetLoginOptions': [GetLoginOptionsRequest, GetLoginOptionsResponse]
  'Access.WhoAmI': [WhoAmIRequest, WhoAmIResponse]
  'Access.Logout': [LogoutRequest, LogoutResponse]
  'Access.Can': [CanRequest, CanResponse]
  'Access.PutAccount': [PutAccountRequest, PutAccountResponse]
  'Access.ListAccounts': [ListAccountsRequest, ListAccountsResponse]
  'Access.DeleteAccount': [DeleteAccountRequest, AccessChangeResponse]
  'Access.IssueToken': [IssueTokenRequest, IssueTokenResponse]
  'Access.ListTokens': [ListTokensRequest, ListTokensResponse]
  'Access.RevokeToken': [RevokeTokenRequest, AccessChangeResponse]
  'Access.PutRole': [PutRoleRequest, AccessChangeResponse]
  'Access.ListRoles': [ListRolesRequest, ListRolesResponse]
  'Access.DeleteRole': [DeleteRoleRequest, AccessChangeResponse]
  'Access.PutBinding': [PutBindingRequest, AccessChangeResponse]
  'Access.ListBindings': [ListBindingsRequest, ListBindingsResponse]
  'Access.DeleteBinding': [DeleteBindingRequest, AccessChangeResponse]
  'Access.SetMode': [SetModeRequest, AccessChangeResponse]
  'Access.Report': [AccessReportRequest, AccessReportResponse]
  'Provider.Put': [PutProviderRequest, PutProviderResponse]
  'Provider.List': [ListProvidersRequest, ListProvidersResponse]
  'Provider.Delete': [DeleteProviderRequest, AccessChangeResponse]
  'Audit.List': [ListAuditRecordsRequest, ListAuditRecordsResponse]
  'Audit.Status': [AuditStatusRequest, AuditStatusResponse]
  'Audit.SetSink': [SetAuditSinkRequest, SetAuditSinkResponse]
  'Function.Register': [RegisterFunctionRequest, RegisterFunctionResponse]
  'Function.RegisterSteps': [RegisterStepsRequest, RegisterStepsResponse]
  'Function.Triggers': [ListTriggersRequest, ListTriggersResponse]
  'Function.Removed': [ListRemovedFunctionsRequest, ListRemovedFunctionsResponse]
  'Function.Features': [ListFeaturesRequest, ListFeaturesResponse]
  'Function.Calls': [ListCallsRequest, ListCallsResponse]
  'Build.Register': [RegisterBuildRequest, RegisterBuildResponse]
  'Build.RegisterApplication': [RegisterApplicationRequest, RegisterApplicationResponse]
  'Build.Promote': [PromoteBuildRequest, PromoteBuildResponse]
  'Build.SetWaker': [SetWakerRequest, SetWakerResponse]
  'Build.List': [ListBuildsRequest, ListBuildsResponse]
  'Build.Get': [GetBuildRequest, GetBuildResponse]
  'Build.ListExecutions': [ListBuildExecutionsRequest, ListBuildExecutionsResponse]
  'Build.Replay': [ReplayOnBuildRequest, ReplayOnBuildResponse]
  'Build.Delete': [DeleteBuildRequest, DeleteBuildResponse]
  'Cluster.Status': [ClusterStatusRequest, ClusterStatusResponse]
  'Cluster.Activity': [ActivityRequest, ActivityResponse]
  'Cluster.Transfer': [TransferLeadershipRequest, TransferLeadershipResponse]
  'Cluster.CreateToken': [CreateTokenRequest, CreateTokenResponse]
  'Cluster.ChangeMember': [ChangeMemberRequest, ChangeMemberResponse]
  'Cluster.Resize': [ResizeClusterRequest, ResizeClusterResponse]
  'Cluster.AcceptHistoryLoss': [AcceptHistoryLossRequest, AcceptHistoryLossResponse]
  'Cluster.RefillHistory': [RefillHistoryRequest, RefillHistoryResponse]
  'Task.Get': [GetTaskRequest, GetTaskResponse]
  'Task.List': [ListTasksRequest, ListTasksResponse]
  'Task.Logs': [TaskLogsRequest, TaskLogsResponse]
  'Task.Complete': [CompleteTaskRequest, CompleteTaskResponse]
  'Task.Fail': [FailTaskRequest, FailTaskResponse]
  'Task.Update': [UpdateTaskRequest, UpdateTaskResponse]
  'Task.Extend': [ExtendTaskRequest, ExtendTaskResponse]
  'Task.AppendChunks': [AppendChunksRequest, AppendChunksResponse]
  'Task.Checkpoint': [CheckpointTaskRequest, CheckpointTaskResponse]
  'Task.IssueCallback': [IssueCallbackRequest, IssueCallbackResponse]
  'Task.AppendLogs': [AppendLogsRequest, AppendLogsResponse]
  'Task.Poll': [PollTasksRequest, PollTasksResponse]
  'Task.ResolveParked': [ResolveParkedRequest, ResolveParkedResponse]
  'Execution.Start': [StartExecutionRequest, StartExecutionResponse]
  'Execution.Get': [GetExecutionRequest, GetExecutionResponse]
  'Execution.Find': [FindExecutionRequest, FindExecutionResponse]
  'Execution.List': [ListExecutionsRequest, ListExecutionsResponse]
  'Execution.StartAndWait': [StartAndWaitRequest, StartAndWaitResponse]
  'Execution.Wait': [WaitExecutionRequest, WaitExecutionResponse]
  'Execution.Signal': [SignalExecutionRequest, SignalExecutionResponse]
  'Execution.PushMessage': [PushMessageRequest, PushMessageResponse]
  'Execution.Pause': [PauseExecutionRequest, PauseExecutionResponse]
  'Execution.Resume': [ResumeExecutionRequest, ResumeExecutionResponse]
  'Execution.Terminate': [TerminateExecutionRequest, TerminateExecutionResponse]
  'Execution.Cancel': [CancelExecutionRequest, CancelExecutionResponse]
  'Execution.Compensate': [CompensateExecutionRequest, CompensateExecutionResponse]
  'Execution.ResolveCompensations': [ResolveCompensationsRequest, ResolveCompensationsResponse]
  'Execution.Restart': [RestartExecutionRequest, RestartExecutionResponse]
  'Execution.Retry': [RetryExecutionRequest, RetryExecutionResponse]
  'Execution.Resolve': [ResolveCallRequest, ResolveCallResponse]
  'Execution.Rerun': [RerunExecutionRequest, RerunExecutionResponse]
  'Execution.Skip': [SkipExecutionRequest, SkipExecutionResponse]
  'Execution.Jump': [JumpExecutionRequest, JumpExecutionResponse]
  'Execution.Upgrade': [UpgradeExecutionRequest, UpgradeExecutionResponse]
  'Execution.SetVariables': [SetExecutionVariablesRequest, SetExecutionVariablesResponse]
  'Execution.ResetCallbacks': [ResetExecutionCallbacksRequest, ResetExecutionCallbacksResponse]
  'Execution.Decide': [DecideExecutionRequest, DecideExecutionResponse]
  'Execution.Delete': [DeleteExecutionRequest, DeleteExecutionResponse]
  'Execution.DeleteTree': [DeleteExecutionTreeRequest, DeleteExecutionTreeResponse]
  'Execution.Bulk': [BulkExecutionsRequest, BulkExecutionsResponse]
  'Execution.Explain': [ExplainExecutionRequest, ExplainExecutionResponse]
  'Execution.Inspect': [InspectExecutionRequest, InspectExecutionResponse]
  'Policy.List': [ListPoliciesRequest, ListPoliciesResponse]
  'Policy.Get': [GetPolicyRequest, GetPolicyResponse]
  'Policy.Delete': [DeletePolicyRequest, DeletePolicyResponse]
  'Policy.ListKeys': [ListPolicyKeysRequest, ListPolicyKeysResponse]
  'Policy.Open': [OpenPolicyRequest, OpenPolicyResponse]
  'Policy.Close': [ClosePolicyRequest, ClosePolicyResponse]
  'Definition.Apply': [ApplyDefinitionRequest, ApplyDefinitionResponse]
  'Definition.Validate': [ValidateDefinitionRequest, ValidateDefinitionResponse]
  'Definition.Test': [TestDefinitionRequest, TestDefinitionResponse]
  'Definition.Get': [GetDefinitionRequest, GetDefinitionResponse]
  'Definition.List': [ListDefinitionsRequest, ListDefinitionsResponse]
  'Definition.Delete': [DeleteDefinitionRequest, DeleteDefinitionResponse]
  'Definition.GetTaskType': [GetTaskTypeRequest, GetTaskTypeResponse]
  'Definition.ListTaskTypes': [ListTaskTypesRequest, ListTaskTypesResponse]
  'Definition.DeleteTaskType': [DeleteTaskTypeRequest, DeleteTaskTypeResponse]
  'Definition.History': [DefinitionHistoryRequest, DefinitionHistoryResponse]
  'Definition.Rollback': [RollbackDefinitionRequest, RollbackDefinitionResponse]
  'Entity.Types': [ListEntityTypesRequest, ListEntityTypesResponse]
  'Entity.Get': [GetEntityRequest, GetEntityResponse]
  'Entity.List': [ListEntitiesRequest, ListEntitiesResponse]
  'Entity.Set': [SetEntityRequest, SetEntityResponse]
  'Entity.Delete': [DeleteEntityRequest, DeleteEntityResponse]
  'Event.PutHandler': [PutHandlerRequest, PutHandlerResponse]
  'Event.GetHandler': [GetHandlerRequest, GetHandlerResponse]
  'Event.ListHandlers': [ListHandlersRequest, ListHandlersResponse]
  'Event.DeleteHandler': [DeleteHandlerRequest, DeleteHandlerResponse]
  'Event.Publish': [PublishRequest, PublishResponse]
  'Event.ListHandled': [ListHandledRequest, ListHandledResponse]
  'Event.PutWebhook': [PutWebhookRequest, PutWebhookResponse]
  'Event.ListWebhooks': [ListWebhooksRequest, ListWebhooksResponse]
  'Event.DeleteWebhook': [DeleteWebhookRequest, DeleteWebhookResponse]
  'Human.List': [ListHumanTasksRequest, ListHumanTasksResponse]
  'Human.Assign': [AssignHumanTaskRequest, AssignHumanTaskResponse]
  'Human.Escalate': [EscalateHumanTaskRequest, EscalateHumanTaskResponse]
  'Integration.Put': [PutIntegrationRequest, PutIntegrationResponse]
  'Integration.Get': [GetIntegrationRequest, GetIntegrationResponse]
  'Integration.List': [ListIntegrationsRequest, ListIntegrationsResponse]
  'Integration.Delete': [DeleteIntegrationRequest, DeleteIntegrationResponse]
  'Integration.Check': [CheckIntegrationRequest, CheckIntegrationResponse]
  'Listener.Put': [PutListenerRequest, PutListenerResponse]
  'Listener.Get': [GetListenerRequest, GetListenerResponse]
  'Listener.List': [ListListenersRequest, ListListenersResponse]
  'Listener.Delete': [DeleteListenerRequest, DeleteListenerResponse]
  'Listener.Drop': [DropNoticesRequest, DropNoticesResponse]
  'Namespace.List': [ListNamespacesRequest, ListNamespacesResponse]
  'Namespace.Create': [CreateNamespaceRequest, NamespaceChangeResponse]
  'Namespace.Update': [UpdateNamespaceRequest, NamespaceChangeResponse]
  'Namespace.Delete': [DeleteNamespaceRequest, NamespaceChangeResponse]
  'Queue.List': [ListQueuesRequest, ListQueuesResponse]
  'Queue.Get': [GetQueueRequest, GetQueueResponse]
  'Queue.Pause': [PauseQueueRequest, PauseQueueResponse]
  'Queue.Resume': [ResumeQueueRequest, ResumeQueueResponse]
  'Retention.List': [ListRetentionRequest, ListRetentionResponse]
  'Retention.Set': [SetRetentionRequest, SetRetentionResponse]
  'Retention.Remove': [RemoveRetentionRequest, RemoveRetentionResponse]
  'Retention.SetMemory': [SetMemoryRequest, SetMemoryResponse]
  'Retention.Erase': [EraseRequest, EraseResponse]
  'Schedule.Put': [PutScheduleRequest, PutScheduleResponse]
  'Schedule.Get': [GetScheduleRequest, GetScheduleResponse]
  'Schedule.List': [ListSchedulesRequest, ListSchedulesResponse]
  'Schedule.Delete': [DeleteScheduleRequest, DeleteScheduleResponse]
  'Schedule.Pause': [PauseScheduleRequest, PauseScheduleResponse]
  'Schedule.Resume': [ResumeScheduleRequest, ResumeScheduleResponse]
  'Schedule.Run': [RunScheduleRequest, RunScheduleResponse]
  'Schedule.Next': [NextRunsRequest, NextRunsResponse]
  'Schedule.Runs': [ListRunsRequest, ListRunsResponse]
  'Schema.Put': [PutSchemaRequest, PutSchemaResponse]
  'Schema.Get': [GetSchemaRequest, GetSchemaResponse]
  'Schema.List': [ListSchemasRequest, ListSchemasResponse]
  'Schema.Delete': [DeleteSchemaRequest, DeleteSchemaResponse]
  'Schema.Check': [CheckSchemaRequest, CheckSchemaResponse]
  'Setting.PutSecret': [PutSecretRequest, PutSecretResponse]
  'Setting.ListSecrets': [ListSecretsRequest, ListSecretsResponse]
  'Setting.DeleteSecret': [DeleteSecretRequest, DeleteSecretResponse]
  'Setting.PutVariable': [PutVariableRequest, PutVariableResponse]
  'Setting.ListVariables': [ListVariablesRequest, ListVariablesResponse]
  'Setting.DeleteVariable': [DeleteVariableRequest, DeleteVariableResponse]
  'Worker.List': [ListWorkersRequest, ListWorkersResponse]
}
export type AccessMode = 'ACCESS_MODE_UNSPECIFIED' | 'ACCESS_MODE_OPEN' | 'ACCESS_MODE_ENFORCED'
export interface AccessChangeResponse { position?: string; pendingNodes?: string[]; warnings?: string[]; }
export interface GetLoginOptionsRequest { }
export interface GetLoginOptionsResponse { mode?: AccessMode; providers?: LoginProvider[]; keyRequired?: boolean; }
export interface LoginProvider { name?: string; displayName?: string; }
export interface WhoAmIRequest { }
export interface WhoAmIResponse { subject?: string; name?: string; groups?: string[]; tokenId?: string; expires?: string; mode?: AccessMode; permissions?: HeldPermission[]; roles?: string[]; deniedProcedures?: Record<string, string>; namespace?: string; }
export interface HeldPermission { permission?: string; patterns?: string[]; }
export interface LogoutRequest { }
export interface LogoutResponse { }
export interface CanRequest { permission?: string; name?: string; subject?: string; groups?: string[]; }
export interface CanResponse { allowed?: boolean; reason?: string; }
export interface Account { name?: string; description?: string; disabled?: boolean; bindings?: Binding[]; tokenCount?: number; created?: string; updated?: string; createdBy?: string; }
export interface PutAccountRequest { name?: string; description?: string; disabled?: boolean; createOnly?: boolean; roles?: string[]; patterns?: string[]; requestId?: string; updateOnly?: boolean; }
export interface PutAccountResponse { account?: Account; position?: string; pendingNodes?: string[]; }
export interface ListAccountsRequest { }
export interface ListAccountsResponse { accounts?: Account[]; }
export interface DeleteAccountRequest { name?: string; requestId?: string; }
export interface Token { id?: string; subject?: string; description?: string; groups?: string[]; disabled?: boolean; created?: string; expires?: string; createdBy?: string; expired?: boolean; }
export interface IssueTokenRequest { account?: string; description?: string; ttlSeconds?: string; noExpiry?: boolean; }
export interface IssueTokenResponse { secret?: string; token?: Token; conductorSecret?: string; position?: string; }
export interface ListTokensRequest { subject?: string; }
export interface ListTokensResponse { tokens?: Token[]; warning?: string; }
export interface RevokeTokenRequest { id?: string; subject?: string; requestId?: string; }
export interface Role { name?: string; description?: string; permissions?: string[]; builtIn?: boolean; takesPatterns?: boolean; }
export interface PutRoleRequest { name?: string; description?: string; permissions?: string[]; requestId?: string; }
export interface ListRolesRequest { }
export interface ListRolesResponse { roles?: Role[]; permissions?: string[]; }
export interface DeleteRoleRequest { name?: string; requestId?: string; }
export interface Binding { subject?: string; role?: string; patterns?: string[]; namespace?: string; }
export interface PutBindingRequest { binding?: Binding; requestId?: string; }
export interface ListBindingsRequest { subject?: string; allNamespaces?: boolean; }
export interface ListBindingsResponse { bindings?: Binding[]; otherBindings?: Binding[]; incomplete?: boolean; }
export interface DeleteBindingRequest { subject?: string; role?: string; requestId?: string; }
export interface SetModeRequest { mode?: AccessMode; force?: boolean; requestId?: string; dryRun?: boolean; }
export interface AccessReportRequest { sinceSeconds?: string; }
export interface AccessReportResponse { mode?: AccessMode; findings?: AccessFinding[]; unreachedNodes?: string[]; truncated?: boolean; }
export interface AccessFinding { problem?: string; subject?: string; tokenId?: string; source?: string; userAgent?: string; operation?: string; permission?: string; count?: string; lastSeen?: string; node?: string; }
export interface Provider { name?: string; displayName?: string; issuer?: string; clientId?: string; hasClientSecret?: boolean; redirectUrl?: string; scopes?: string[]; audiences?: string[]; algorithms?: string[]; groupsClaim?: string; ca?: string; created?: string; updated?: string; subjectClaim?: string; jwks?: string; jwksUrl?: string; }
export interface PutProviderRequest { source?: string; requestId?: string; }
export interface PutProviderResponse { provider?: Provider; warnings?: string[]; position?: string; }
export interface ListProvidersRequest { }
export interface ListProvidersResponse { providers?: Provider[]; }
export interface DeleteProviderRequest { name?: string; requestId?: string; }
export interface AuditRecord { chain?: string; number?: string; index?: string; time?: string; namespace?: string; subject?: string; tokenId?: string; source?: string; operation?: string; action?: string; target?: string; outcome?: string; count?: string; previousHash?: string; hash?: string; namespaceNumber?: number; }
export interface ListAuditRecordsRequest { chain?: string; since?: string; until?: string; subject?: string; action?: string; target?: string; ascending?: boolean; limit?: number; cursor?: string; }
export interface ListAuditRecordsResponse { records?: AuditRecord[]; cursor?: string; }
export interface AuditStatusRequest { }
export interface AuditStatusResponse { chains?: AuditChain[]; sink?: string; }
export interface AuditChain { name?: string; first?: string; last?: string; head?: string; delivered?: string; }
export interface SetAuditSinkRequest { sink?: string; requestId?: string; dryRun?: boolean; }
export interface SetAuditSinkResponse { position?: string; }
export interface RepairPlan { digest?: string; needsConfirmation?: boolean; groups?: RepairGroup[]; incomplete?: boolean; summary?: string; executionId?: string; notes?: string[]; warnings?: string[]; }
export interface RepairGroup { action?: RepairGroupAction; name?: string; definition?: string; count?: number; calls?: PlannedCall[]; needsConfirmation?: boolean; strict?: boolean; }
export type RepairGroupAction = 'ACTION_UNSPECIFIED' | 'KEEP' | 'SAME_KEY' | 'NEW_KEY' | 'AFTER_FAILURE' | 'REDELIVER' | 'DISCARD'
export interface PlannedCall { ref?: string; taskId?: string; outcome?: PlannedCallOutcome; }
export type PlannedCallOutcome = 'OUTCOME_UNSPECIFIED' | 'COMPLETED' | 'FAILED' | 'UNKNOWN' | 'NOT_STARTED'
export interface Read { consistency?: ReadConsistency; atLeast?: string; }
export type ReadConsistency = 'LINEARIZABLE' | 'STALE'
export interface ErrorDetail { code?: string; field?: string; problems?: Problem[]; executionId?: string; taskId?: string; gotLease?: string; wantLease?: string; retryAfterMillis?: string; leaderAddress?: string; definite?: boolean; message?: string; plan?: RepairPlan; advice?: Advice[]; }
export interface Advice { condition?: string; operation?: string; target?: string; arguments?: AdviceArgument[]; namespace?: string; command?: string; excerpt?: string; }
export interface AdviceArgument { name?: string; value?: string; placeholder?: string; }
export interface Problem { path?: string; message?: string; }
export interface GoElsewhere { reason?: string; leaderAddress?: string; }
export interface ListBuildExecutionsRequest { name?: string; after?: string; }
export interface ListBuildExecutionsResponse { executions?: DrainItem[]; next?: string; }
export interface ReplayOnBuildRequest { executionId?: string; target?: string; timeoutSeconds?: number; }
export interface ReplayOnBuildResponse { item?: DrainItem; }
export interface DrainItem { executionId?: string; definition?: string; status?: DrainItemStatus; reason?: string; digest?: string; parentId?: string; notStarted?: boolean; }
export type DrainItemStatus = 'STATUS_UNSPECIFIED' | 'MOVABLE' | 'MOVED' | 'DIFFERENT' | 'REFUSED' | 'ACTIVE' | 'UNCHECKED'
export interface DrainPlan { build?: string; target?: string; digest?: string; warning?: string; executions?: DrainItem[]; incomplete?: boolean; }
export interface BranchLevel { id?: number; openedAfter?: number; item?: number; items?: number; startedAfter?: number; }
export interface UncertainCall { kind?: UncertainCallKind; ref?: string; name?: string; taskId?: string; idempotencyKey?: string; outcome?: UncertainCallOutcome; }
export type UncertainCallKind = 'KIND_UNSPECIFIED' | 'UNKNOWN_OUTCOME' | 'ASSUMED_RETRY' | 'DIFFERENT_INPUT' | 'IGNORED_REPEAT' | 'REFUSED_REPEAT' | 'UNREAD_CALLBACK' | 'REMAINING_EFFECT' | 'UNDELIVERED' | 'DISCARDED'
export type UncertainCallOutcome = 'OUTCOME_UNSPECIFIED' | 'COMPLETED' | 'UNKNOWN' | 'POSSIBLY_UNDONE'
export type CallKind = 'CALL_KIND_UNSPECIFIED' | 'CALL_KIND_STEP' | 'CALL_KIND_TASK' | 'CALL_KIND_CHILD' | 'CALL_KIND_START' | 'CALL_KIND_SLEEP' | 'CALL_KIND_SIGNAL' | 'CALL_KIND_VALUE' | 'CALL_KIND_STATE' | 'CALL_KIND_COMPENSATION' | 'CALL_KIND_CANCELLATION' | 'CALL_KIND_REQUEST' | 'CALL_KIND_REPLY' | 'CALL_KIND_CALLBACK' | 'CALL_KIND_SEND'
export type FunctionRules = 'FUNCTION_RULES_UNSPECIFIED' | 'FUNCTION_RULES_V0_3' | 'FUNCTION_RULES_V0_4' | 'FUNCTION_RULES_V0_6'
export interface RegisterFunctionRequest { name?: string; version?: number; protocol?: number; triggers?: TriggerList; requests?: RequestDeclaration[]; entity?: string; tool?: ToolDeclaration; strict?: boolean; domain?: string; forwardOnly?: boolean; settings?: FunctionSettings; inputFields?: string; stateFields?: string; stateVersion?: number; fields?: PayloadFields; application?: string; }
export interface PayloadFields { input?: string; result?: string; }
export interface FunctionSettings { timeLimitSeconds?: string; maskedFields?: string[]; description?: string; inputSchema?: string; }
export interface ToolDeclaration { enabled?: boolean; description?: string; inputSchema?: string; outputSchema?: string; }
export interface RequestDeclaration { name?: string; starts?: boolean; tool?: ToolDeclaration; fields?: PayloadFields; }
export interface RegisterFunctionResponse { existing?: boolean; position?: string; protocol?: number; triggers?: Declaration[]; settings?: Declaration[]; }
export interface TriggerList { triggers?: Trigger[]; }
export interface Trigger { name?: string; cron?: CronTrigger; event?: EventTrigger; }
export interface CronTrigger { expression?: string; zone?: string; input?: string; overlap?: string; catchup?: string; jitterSeconds?: number; }
export interface EventTrigger { event?: string; condition?: string; key?: string; }
export interface Declaration { name?: string; state?: DeclarationState; warning?: string; }
export type DeclarationState = 'STATE_UNSPECIFIED' | 'ACTIVE' | 'EDITED' | 'PAUSED' | 'DELETED' | 'OUTDATED' | 'DENIED' | 'SKIPPED'
export interface RegisterStepsRequest { steps?: StepDefaults[]; domain?: string; program?: string; application?: string; }
export interface StepDefaults { name?: string; retries?: number; retryDelaySeconds?: number; maxRetryDelaySeconds?: number; backoff?: StepDefaultsBackoff; timeoutSeconds?: number; totalTimeoutSeconds?: number; progressTimeoutSeconds?: number; park?: boolean; fields?: PayloadFields; compensation?: string; alsoRemote?: boolean; }
export type StepDefaultsBackoff = 'BACKOFF_UNSPECIFIED' | 'FIXED' | 'LINEAR' | 'EXPONENTIAL'
export interface RegisterStepsResponse { declarations?: Declaration[]; position?: string; }
export interface ListTriggersRequest { name?: string; read?: Read; }
export interface ListTriggersResponse { triggers?: DeclaredTrigger[]; position?: string; }
export interface DeclaredTrigger { name?: string; kind?: string; state?: DeclarationState; source?: string; removed?: boolean; }
export interface ListRemovedFunctionsRequest { functions?: string[]; steps?: string[]; }
export interface ListRemovedFunctionsResponse { functions?: string[]; uncertain?: string[]; }
export interface ListFeaturesRequest { }
export interface ListFeaturesResponse { features?: string[]; }
export interface ListCallsRequest { executionId?: string; from?: number; read?: Read; inputs?: boolean; }
export interface ListCallsResponse { journal?: Journal; position?: string; }
export interface NewCall { ref?: string; kind?: CallKind; name?: string; digest?: string; input?: string; local?: boolean; compensation?: boolean; version?: number; millis?: string; until?: string; shielded?: boolean; compensatedBy?: string; interrupted?: boolean; replaces?: string; key?: string; domain?: string; request?: string; rejects?: boolean; child?: boolean; validated?: boolean; inline?: boolean; branch?: BranchLevel[]; branchKnown?: boolean; joined?: boolean; seenFailure?: number; handler?: boolean; strict?: boolean; repeats?: string; conflict?: NewCallKeyConflict; mayRepeat?: string; movedValue?: boolean; raiseErrors?: boolean; location?: string; fields?: string; readOnly?: boolean; afterNewField?: boolean; }
export type NewCallKeyConflict = 'JOIN' | 'FAIL' | 'FAIL_IF_RUNNING'
export interface RecordedCall { id?: number; ref?: string; kind?: CallKind; name?: string; digest?: string; outcome?: RecordedCallOutcome; entry?: number; output?: string; reason?: string; compensation?: boolean; compensatedBy?: string; changedArguments?: boolean; cleanup?: boolean; request?: string; unvalidated?: boolean; inline?: boolean; branch?: BranchLevel[]; strict?: boolean; key?: string; unknownOutcome?: boolean; retried?: boolean; afterFailure?: boolean; handler?: boolean; refused?: boolean; held?: boolean; undecided?: boolean; sameAs?: string; arrival?: number; deliverAt?: number; overtaken?: boolean; endedMillis?: string; clockMillis?: string; resultHistory?: string; keepsSignal?: boolean; input?: string; childKey?: string; argumentHistories?: string; notHappened?: boolean; earlierError?: string; orphaned?: boolean; afterNewField?: boolean; }
export type RecordedCallOutcome = 'OPEN' | 'COMPLETED' | 'FAILED' | 'TIMED_OUT' | 'CANCELED' | 'DROPPED'
export interface Journal { taskId?: string; entries?: number; calls?: RecordedCall[]; next?: number; caller?: InlineCaller; rules?: FunctionRules; codeOrder?: boolean; beganMillis?: string; fieldOrigins?: string; }
export interface InlineCaller { name?: string; version?: number; input?: string; valueSeed?: string; loaded?: boolean; }
export interface AdvanceReport { known?: number; done?: StepResult; calls?: NewCall[]; drops?: string[]; suspend?: SuspendFunction; return?: ReturnFunction; fail?: FailFunction; canceled?: CancelFunction; continue?: ContinueFunction; protocol?: number; interrupts?: string[]; notes?: CallNote[]; partial?: boolean; rules?: FunctionRules; strict?: boolean; codeOrder?: boolean; clockMillis?: string; }
export interface CallNote { ref?: string; kind?: CallNoteKind; reason?: string; deliverAt?: number; }
export type CallNoteKind = 'KIND_UNSPECIFIED' | 'CHANGED_ARGUMENTS' | 'CLEANUP' | 'REJECTED_SIGNAL' | 'UNUSED' | 'ACCEPTED' | 'REACHED' | 'REORDERED'
export interface StepResult { taskId?: string; lease?: string; output?: string; }
export interface SuspendFunction { }
export interface ReturnFunction { output?: string; entityState?: string; deleteEntity?: boolean; }
export interface FailFunction { reason?: string; output?: string; cause?: string; unhandled?: string[]; inputRejected?: boolean; }
export interface CancelFunction { }
export interface ContinueFunction { input?: string; compensations?: ContinueFunctionCompensations; }
export type ContinueFunctionCompensations = 'HOLD' | 'KEEP' | 'DISCARD'
export interface AdvanceResult { entries?: number; released?: boolean; calls?: CallReceipt[]; }
export interface CallReceipt { id?: number; taskId?: string; lease?: string; responseMillis?: string; idempotencyKey?: string; traceparent?: string; warning?: string; }
export interface ReadReport { from?: number; aboveEntry?: number; protocol?: number; functionLease?: string; orderedInbox?: boolean; inputs?: boolean; }
export interface Waker { sink?: string; max?: number; statusUnknown?: boolean; invocations?: number; problem?: string; retryAt?: string; }
export interface SetWakerRequest { name?: string; sink?: string; max?: number; requestId?: string; dryRun?: boolean; }
export interface SetWakerResponse { position?: string; }
export interface Build { name?: string; application?: string; status?: BuildStatus; percent?: number; created?: string; promoted?: string; openExecutions?: string; openTasks?: string; workers?: string[]; functions?: string[]; steps?: string[]; unserved?: string[]; total?: BuildOutcomes; recent?: BuildOutcomes; recentSince?: string; drained?: boolean; previous?: boolean; unassigned?: string; blockers?: string[]; waker?: Waker; unhealthy?: boolean; missesOutsideCalls?: boolean; stallsTruncated?: boolean; }
export type BuildStatus = 'STATUS_UNSPECIFIED' | 'REGISTERED' | 'CANARY' | 'CURRENT' | 'DRAINING' | 'DRAINED'
export interface BuildOutcomes { completed?: string; failed?: string; terminated?: string; failureRate?: number; meanDurationMillis?: string; open?: string; stalled?: string; parked?: string; }
export interface RegisterBuildRequest { name?: string; functions?: RegisterFunctionRequest[]; steps?: StepDefaults[]; domainSteps?: string[]; }
export interface RegisterBuildResponse { status?: BuildStatus; warnings?: string[]; position?: string; }
export interface RegisterApplicationRequest { name?: string; functions?: RegisterFunctionRequest[]; steps?: string[]; sharedSteps?: string[]; prune?: boolean; }
export interface RegisterApplicationResponse { warnings?: string[]; removed?: string[]; position?: string; }
export interface NamedApplication { name?: string; workers?: string[]; names?: DeclaredName[]; }
export interface DeclaredName { kind?: string; name?: string; owner?: string; shared?: boolean; served?: boolean; }
export interface PromoteBuildRequest { name?: string; percent?: number; force?: boolean; take?: boolean; requestId?: string; dryRun?: boolean; skipWorkerCheck?: boolean; release?: string[]; }
export interface PromoteBuildResponse { build?: Build; replaced?: string[]; warnings?: string[]; position?: string; }
export interface ListBuildsRequest { application?: string; read?: Read; }
export interface ListBuildsResponse { builds?: Build[]; unreached?: string[]; position?: string; applications?: NamedApplication[]; }
export interface GetBuildRequest { name?: string; read?: Read; }
export interface GetBuildResponse { build?: Build; position?: string; }
export interface DeleteBuildRequest { name?: string; requestId?: string; dryRun?: boolean; }
export interface DeleteBuildResponse { position?: string; }
export type MemberRole = 'MEMBER_ROLE_UNSPECIFIED' | 'MEMBER_ROLE_VOTER' | 'MEMBER_ROLE_STANDBY' | 'MEMBER_ROLE_REMOVED'
export interface Member { nodeId?: string; name?: string; voter?: boolean; leader?: boolean; self?: boolean; clientAddress?: string; peerAddress?: string; alive?: boolean; applied?: string; version?: string; diskFree?: string; diskTotal?: string; warnings?: string[]; role?: MemberRole; waits?: string; snapshotIndex?: string; snapshotTime?: string; newestVersion?: number; history?: HistoryStatus; keyIds?: string[]; }
export interface HistoryStatus { state?: string; entries?: string; executions?: string; exact?: boolean; extent?: string; }
export interface ClusterStatusRequest { }
export interface ClusterStatusResponse { clusterId?: string; leaderId?: string; term?: string; members?: Member[]; applied?: string; committed?: string; position?: string; digest?: string; stateVersion?: number; newestVersion?: number; history?: History; keyRequired?: boolean; accessMode?: string; restricted?: boolean; accessWarnings?: string[]; accessNotices?: string[]; clusterKeys?: ClusterKey[]; size?: number; }
export interface ClusterKey { id?: string; inUse?: string[]; }
export interface History { executions?: string; bytes?: string; oldest?: string; missing?: string; damages?: string; }
export interface ActivityRequest { }
export interface ActivityResponse { samples?: ActivitySample[]; failing?: FailingDefinition[]; position?: string; failingQuery?: string; failingPartial?: boolean; }
export interface ActivitySample { time?: string; started?: number; completed?: number; failed?: number; tasks?: number; commitP50Millis?: number; commitP99Millis?: number; queueP50Millis?: number; queueP99Millis?: number; }
export interface FailingDefinition { name?: string; failed?: string; reason?: string; }
export interface TransferLeadershipRequest { to?: string; }
export interface TransferLeadershipResponse { leaderId?: string; }
export interface CreateTokenRequest { ttlSeconds?: string; }
export interface CreateTokenResponse { token?: string; }
export interface ChangeMemberRequest { node?: string; role?: MemberRole; takeOverSeconds?: string; dryRun?: boolean; }
export interface ChangeMemberResponse { steps?: string[]; waits?: string; }
export interface ResizeClusterRequest { size?: number; dryRun?: boolean; requireVoters?: boolean; }
export interface ResizeClusterResponse { size?: number; previousSize?: number; removed?: string[]; steps?: string[]; waits?: string[]; }
export interface AcceptHistoryLossRequest { force?: boolean; dryRun?: boolean; }
export interface AcceptHistoryLossResponse { lost?: HistoryStatus; }
export interface LogRange { after?: string; through?: string; }
export interface RefillHistoryRequest { clusterId?: string; index?: string; missing?: LogRange[]; part?: string; }
export interface RefillHistoryResponse { refillable?: HistoryStatus; ranges?: LogRange[]; absent?: HistoryStatus; unsafe?: HistoryStatus; }
export interface BackupRequest { read?: Read; }
export interface BackupResponse { data?: string; }
export interface AppendChunksRequest { taskId?: string; lease?: string; number?: string; chunks?: string[]; }
export interface AppendChunksResponse { position?: string; }
export interface StreamExecutionRequest { executionId?: string; after?: string; }
export interface StreamExecutionResponse { chunks?: Chunk[]; ended?: boolean; status?: string; goElsewhere?: GoElsewhere; }
export interface Chunk { cursor?: string; taskId?: string; ref?: string; attempt?: number; first?: boolean; missed?: string; time?: string; data?: string; }
export interface Task { id?: string; executionId?: string; serial?: number; ref?: string; name?: string; type?: string; kind?: string; status?: TaskStatus; seq?: number; retry?: number; iteration?: number; retriedOf?: string; retried?: boolean; executed?: boolean; scheduled?: string; started?: string; ended?: string; updated?: string; input?: string; output?: string; reason?: string; worker?: string; lease?: string; doneLease?: string; unfenced?: boolean; queue?: string; childId?: string; polls?: number; startDelaySeconds?: string; callbackSeconds?: string; due?: string; within?: number; step?: string; after?: number; entry?: number; suspended?: boolean; compensation?: boolean; changedArguments?: boolean; checkpoint?: string; progressed?: string; branch?: BranchLevel[]; key?: string; parked?: boolean; mayRepeat?: string; }
export type TaskStatus = 'STATUS_UNSPECIFIED' | 'SCHEDULED' | 'IN_PROGRESS' | 'COMPLETED' | 'COMPLETED_WITH_ERRORS' | 'SKIPPED' | 'FAILED' | 'FAILED_WITH_TERMINAL_ERROR' | 'TIMED_OUT' | 'CANCELED'
export interface LeasedTask { taskId?: string; executionId?: string; lease?: string; queue?: string; type?: string; ref?: string; definition?: string; retry?: number; iteration?: number; priority?: number; correlation?: string; input?: string; scheduled?: string; responseMillis?: string; runtimeMetadata?: Record<string, string>; idempotencyKey?: string; replay?: boolean; step?: boolean; traceparent?: string; tracestate?: string; valueSeed?: string; compensatedKey?: string; checkpoint?: string; context?: Record<string, string>; entityState?: string; inline?: boolean; rules?: FunctionRules; fieldOrigins?: string; }
export interface IssueCallbackRequest { taskId?: string; lease?: string; ref?: string; id?: string; }
export interface IssueCallbackResponse { url?: string; position?: string; }
export interface GetTaskRequest { taskId?: string; read?: Read; }
export interface GetTaskResponse { task?: Task; position?: string; }
export interface TaskLogsRequest { taskId?: string; read?: Read; }
export interface TaskLogsResponse { lines?: LogLine[]; position?: string; }
export interface LogLine { time?: string; text?: string; }
export interface ListTasksRequest { query?: string; text?: string; sort?: string; cursor?: string; limit?: number; count?: boolean; read?: Read; search?: string; timeZone?: string; }
export interface ListTasksResponse { tasks?: FoundTask[]; next?: string; total?: string; position?: string; partial?: boolean; searchMode?: string; }
export interface FoundTask { task?: Task; definition?: string; correlation?: string; priority?: number; }
export interface CompleteTaskRequest { taskId?: string; lease?: string; output?: string; worker?: string; requestId?: string; }
export interface CompleteTaskResponse { position?: string; }
export interface FailTaskRequest { taskId?: string; lease?: string; reason?: string; terminal?: boolean; output?: string; worker?: string; requestId?: string; retryAfterMillis?: string; codeMismatch?: boolean; unusableResult?: boolean; }
export interface FailTaskResponse { position?: string; }
export interface UpdateTaskRequest { taskId?: string; executionId?: string; ref?: string; status?: TaskStatus; output?: string; reason?: string; worker?: string; requestId?: string; replace?: boolean; extendLease?: boolean; callbackSeconds?: number; }
export interface UpdateTaskResponse { taskId?: string; position?: string; ignored?: boolean; kept?: boolean; }
export interface ExtendTaskRequest { taskId?: string; lease?: string; requestId?: string; }
export interface ExtendTaskResponse { position?: string; cancelRequested?: boolean; dropped?: boolean; }
export interface CheckpointTaskRequest { taskId?: string; lease?: string; number?: string; value?: string; }
export interface CheckpointTaskResponse { position?: string; }
export interface AppendLogsRequest { taskId?: string; lease?: string; lines?: LogLine[]; requestId?: string; }
export interface AppendLogsResponse { position?: string; }
export interface PollTasksRequest { worker?: string; types?: string[]; domain?: string; count?: number; timeoutMillis?: number; }
export interface PollTasksResponse { tasks?: LeasedTask[]; }
export interface ResolveParkedRequest { action?: ResolveParkedRequestAction; step?: string; definition?: string; executionId?: string; ref?: string; result?: string; reason?: string; dryRun?: boolean; requestId?: string; newWork?: boolean; sameAs?: string; }
export type ResolveParkedRequestAction = 'ACTION_UNSPECIFIED' | 'RESUME' | 'FAIL' | 'COMPLETE'
export interface ResolveParkedResponse { count?: number; position?: string; }
export interface Execution { id?: string; definition?: string; version?: number; status?: ExecutionStatus; reason?: string; created?: string; updated?: string; ended?: string; input?: string; output?: string; variables?: string; correlation?: string; priority?: number; key?: string; createdBy?: string; parentTaskId?: string; failedRefs?: string[]; failedTaskId?: string; taskCount?: number; unreadMessageCount?: number; failureWorkflowId?: string; failedExecutionId?: string; failureWorkflowError?: string; startedBy?: string; function?: boolean; canceling?: boolean; supersededBy?: string; policy?: string; policyKey?: string; compensating?: boolean; compensated?: boolean; traceId?: string; traceUrl?: string; stalled?: boolean; stallReason?: string; failedCompensations?: number; changedArguments?: string[]; context?: Record<string, string>; stallError?: string; delayedUntil?: string; entity?: string; entityKey?: string; requestFunction?: string; requestTargetId?: string; parkedCalls?: number; unknownOutcomes?: number; assumedRetries?: number; differentInputs?: number; remainingEffects?: number; undeliveredCalls?: number; uncertainCalls?: UncertainCall[]; build?: string; earlierRoundCompensations?: number; forwardOnly?: boolean; stalledAt?: string; blockingStall?: string; canceled?: boolean; caughtCancellations?: number; application?: string; missingCompensations?: MissingCompensation[]; }
export type ExecutionStatus = 'STATUS_UNSPECIFIED' | 'RUNNING' | 'PAUSED' | 'COMPLETED' | 'FAILED' | 'TIMED_OUT' | 'TERMINATED'
export interface MissingCompensation { ref?: string; step?: string; compensation?: string; }
export interface UnreadMessage { id?: string; received?: string; body?: string; name?: string; requestExecutionId?: string; }
export interface StartExecutionRequest { name?: string; version?: number; input?: string; key?: string; strategy?: StartExecutionRequestStrategy; correlation?: string; priority?: number; taskToDomain?: Record<string, string>; definition?: string; createdBy?: string; requestId?: string; job?: boolean; traceparent?: string; tracestate?: string; context?: Record<string, string>; delayMillis?: string; build?: string; }
export type StartExecutionRequestStrategy = 'FAIL' | 'RETURN_EXISTING' | 'FAIL_ON_RUNNING'
export interface StartExecutionResponse { executionId?: string; position?: string; existing?: boolean; warnings?: Problem[]; differentInput?: boolean; }
export interface GetExecutionRequest { executionId?: string; tasks?: boolean; firstSerial?: number; taskLimit?: number; read?: Read; messages?: boolean; pageBySize?: boolean; compensations?: boolean; }
export interface GetExecutionResponse { execution?: Execution; tasks?: Task[]; nextSerial?: number; position?: string; unreadMessages?: UnreadMessage[]; compensations?: RemainingCompensation[]; }
export interface RemainingCompensation { number?: number; name?: string; input?: string; earlierRound?: boolean; inDoubt?: boolean; reason?: string; idempotencyKey?: string; compensatedKey?: string; }
export interface FindExecutionRequest { definition?: string; key?: string; scope?: string; read?: Read; }
export interface FindExecutionResponse { executionId?: string; position?: string; }
export interface ListExecutionsRequest { definition?: string; status?: ExecutionStatus; correlation?: string; cursor?: string; limit?: number; read?: Read; query?: string; text?: string; sort?: string; count?: boolean; tally?: boolean; search?: string; timeZone?: string; preferKey?: boolean; }
export interface ListExecutionsResponse { executions?: Execution[]; next?: string; total?: string; position?: string; partial?: boolean; statuses?: Record<string, string>; statusesPartial?: boolean; searchMode?: string; stalls?: StallCount[]; }
export interface StallCount { count?: string; oldest?: Execution; }
export interface WaitExecutionRequest { executionId?: string; timeoutMillis?: number; atLeast?: string; untilRefs?: string[]; }
export interface WaitExecutionResponse { ended?: boolean; execution?: Execution; position?: string; reached?: Task; }
export interface StartAndWaitRequest { start?: StartExecutionRequest; timeoutMillis?: number; untilRefs?: string[]; requestId?: string; }
export interface StartAndWaitResponse { executionId?: string; existing?: boolean; ended?: boolean; execution?: Execution; reached?: Task; position?: string; warnings?: Problem[]; differentInput?: boolean; }
export interface WatchExecutionRequest { executionId?: string; atLeast?: string; }
export interface WatchExecutionResponse { execution?: Execution; tasks?: Task[]; more?: boolean; changes?: ExecutionChange[]; position?: string; gap?: boolean; ended?: boolean; goElsewhere?: GoElsewhere; }
export interface ExecutionChange { kind?: string; time?: string; status?: ExecutionStatus; taskId?: string; ref?: string; taskStatus?: TaskStatus; retry?: number; retries?: boolean; delayMillis?: string; queue?: string; reason?: string; }
export interface SignalExecutionRequest { executionId?: string; ref?: string; status?: TaskStatus; output?: string; reason?: string; requestId?: string; key?: string; }
export interface SignalExecutionResponse { taskId?: string; position?: string; kept?: boolean; duplicate?: boolean; differentInput?: boolean; }
export interface PushMessageRequest { executionId?: string; body?: string; requestId?: string; }
export interface PushMessageResponse { messageId?: string; position?: string; }
export interface PauseExecutionRequest { executionId?: string; requestId?: string; reason?: string; }
export interface PauseExecutionResponse { position?: string; }
export interface ResumeExecutionRequest { executionId?: string; requestId?: string; reason?: string; }
export interface ResumeExecutionResponse { position?: string; }
export interface TerminateExecutionRequest { executionId?: string; reason?: string; requestId?: string; triggerFailureWorkflow?: boolean; }
export interface TerminateExecutionResponse { position?: string; }
export interface CompensateExecutionRequest { executionId?: string; reason?: string; requestId?: string; build?: string; discardEarlierRounds?: boolean; undo?: number[]; }
export interface CompensateExecutionResponse { position?: string; compensations?: number; warning?: string; }
export interface ResolveCompensationsRequest { executionId?: string; reason?: string; requestId?: string; run?: number[]; dismiss?: number[]; build?: string; dryRun?: boolean; }
export interface ResolveCompensationsResponse { position?: string; compensations?: number; warning?: string; }
export interface CancelExecutionRequest { executionId?: string; reason?: string; requestId?: string; force?: boolean; final?: boolean; }
export interface CancelExecutionResponse { position?: string; warning?: string; mayContinue?: boolean; }
export interface RestartExecutionRequest { executionId?: string; latest?: boolean; requestId?: string; reason?: string; dryRun?: boolean; confirm?: string; requireConfirmation?: boolean; build?: string; }
export interface RestartExecutionResponse { position?: string; warning?: string; plan?: RepairPlan; }
export interface RetryExecutionRequest { executionId?: string; resumeSubworkflows?: boolean; requestId?: string; reason?: string; dryRun?: boolean; confirm?: string; requireConfirmation?: boolean; calls?: string[]; steps?: string[]; build?: string; }
export interface RetryExecutionResponse { position?: string; warning?: string; plan?: RepairPlan; skipped?: WaitReason[]; }
export interface ResolveCallRequest { executionId?: string; call?: string; action?: ResolveCallRequestAction; result?: string; error?: string; reason?: string; requestId?: string; dryRun?: boolean; confirmed?: boolean; }
export type ResolveCallRequestAction = 'ACTION_UNSPECIFIED' | 'RESULT' | 'ERROR' | 'AGAIN' | 'HAPPENED' | 'NOT_HAPPENED' | 'NEW_WORK' | 'ABANDON'
export interface ResolveCallResponse { position?: string; warning?: string; resultProblem?: string; }
export interface RerunExecutionRequest { executionId?: string; taskId?: string; taskInput?: string; workflowInput?: string; correlation?: string; requestId?: string; reason?: string; dryRun?: boolean; result?: string; confirm?: string; requireConfirmation?: boolean; discardMessages?: boolean; allLater?: boolean; build?: string; }
export interface RerunExecutionResponse { position?: string; warning?: string; plan?: RepairPlan; }
export interface SkipExecutionRequest { executionId?: string; ref?: string; input?: string; output?: string; requestId?: string; reason?: string; }
export interface SkipExecutionResponse { taskId?: string; position?: string; }
export interface JumpExecutionRequest { executionId?: string; ref?: string; input?: string; requestId?: string; reason?: string; }
export interface JumpExecutionResponse { position?: string; }
export interface UpgradeExecutionRequest { executionId?: string; version?: number; output?: string; input?: string; dryRun?: boolean; requestId?: string; reason?: string; confirm?: string; requireConfirmation?: boolean; build?: string; }
export interface UpgradeExecutionResponse { version?: number; skipped?: string[]; position?: string; plan?: RepairPlan; warning?: string; }
export interface SetExecutionVariablesRequest { executionId?: string; variables?: string; append?: boolean; requestId?: string; reason?: string; }
export interface SetExecutionVariablesResponse { position?: string; }
export interface ResetExecutionCallbacksRequest { executionId?: string; requestId?: string; reason?: string; retriesOnly?: boolean; taskType?: string; }
export interface ResetExecutionCallbacksResponse { position?: string; }
export interface DecideExecutionRequest { executionId?: string; requestId?: string; }
export interface DecideExecutionResponse { position?: string; }
export interface DeleteExecutionRequest { executionId?: string; force?: boolean; requestId?: string; }
export interface DeleteExecutionResponse { position?: string; }
export interface DeleteExecutionTreeRequest { executionId?: string; force?: boolean; dryRun?: boolean; requestId?: string; }
export interface DeleteExecutionTreeResponse { deleted?: number; executionIds?: string[]; position?: string; }
export interface BulkExecutionsRequest { verb?: BulkExecutionsRequestVerb; executionIds?: string[]; reason?: string; triggerFailureWorkflow?: boolean; latest?: boolean; resumeSubworkflows?: boolean; force?: boolean; ref?: string; input?: string; output?: string; append?: boolean; correlation?: string; requestId?: string; version?: number; dryRun?: boolean; retriesOnly?: boolean; taskType?: string; confirm?: Record<string, string>; requireConfirmation?: boolean; steps?: string[]; build?: string; drain?: boolean; once?: boolean; final?: boolean; }
export type BulkExecutionsRequestVerb = 'VERB_UNSPECIFIED' | 'PAUSE' | 'RESUME' | 'RESTART' | 'RETRY' | 'TERMINATE' | 'DELETE' | 'TERMINATE_DELETE' | 'RERUN' | 'SKIP' | 'JUMP' | 'SET_VARIABLES' | 'RESET_CALLBACKS' | 'DECIDE' | 'UPGRADE' | 'CANCEL'
export interface BulkExecutionsResponse { results?: BulkResult[]; position?: string; }
export interface BulkResult { executionId?: string; error?: ErrorDetail; warning?: string; plan?: RepairPlan; skippedCalls?: boolean; }
export interface ExplainExecutionRequest { id?: string; read?: Read; ref?: string; }
export interface ExplainExecutionResponse { status?: ExecutionStatus; reasons?: WaitReason[]; position?: string; more?: boolean; }
export interface WaitReason { taskId?: string; ref?: string; kind?: string; text?: string; depth?: number; until?: string; count?: string; queue?: string; taskType?: string; of?: string[]; names?: string[]; policy?: string; key?: string; remedy?: Remedy; location?: string; advice?: Advice[]; summary?: string; details?: string; lastError?: string; }
export interface Remedy { executionId?: string; definition?: string; call?: string; name?: string; retry?: boolean; actions?: ResolveCallRequestAction[]; idempotencyKey?: string; error?: string; callId?: string; resultShape?: string; }
export interface InspectExecutionRequest { executionId?: string; read?: Read; }
export interface InspectExecutionResponse { execution?: Execution; position?: string; now?: string; definition?: string; tasks?: Task[]; folds?: Fold[]; more?: boolean; reasons?: WaitReason[]; interventions?: Intervention[]; unreadMessages?: UnreadMessage[]; lastCursor?: string; batches?: Batch[]; }
export interface Batch { branch?: BranchLevel[]; completed?: number; open?: number; failed?: number; canceled?: number; items?: BatchItem[]; }
export interface BatchItem { item?: number; status?: TaskStatus; arguments?: string; }
export interface Fold { serial?: number; counts?: Record<string, number>; hidden?: number; }
export interface Intervention { verb?: string; reason?: string; time?: string; ref?: string; assignee?: string; by?: string; }
export interface SessionRequest { starts?: SessionStart[]; waits?: SessionWait[]; }
export interface SessionStart { call?: string; start?: StartExecutionRequest; wait?: boolean; }
export interface SessionWait { call?: string; executionId?: string; }
export interface SessionResponse { started?: SessionStarted[]; ended?: SessionEnded[]; goElsewhere?: GoElsewhere; }
export interface SessionStarted { call?: string; executionId?: string; position?: string; existing?: boolean; error?: ErrorDetail; differentInput?: boolean; }
export interface SessionEnded { call?: string; executionId?: string; status?: ExecutionStatus; output?: string; reason?: string; position?: string; error?: ErrorDetail; }
export interface ExportExecutionsRequest { behind?: string; }
export interface ExportExecutionsResponse { data?: string; next?: string; left?: string; }
export interface Policy { name?: string; revision?: number; created?: string; updated?: string; source?: string; taskTypes?: string[]; workflows?: string[]; key?: string; rules?: string[]; hold?: PolicyHold; recounting?: boolean; usage?: PolicyUsage; description?: string; }
export interface PolicyUsage { running?: number; waiting?: number; keys?: number; openBreakers?: number; oldestWaitingMillis?: string; }
export interface PolicyHold { until?: string; by?: string; reason?: string; }
export interface PolicyKey { key?: string; running?: number; waiting?: number; oldestWaitingMillis?: string; concurrency?: number; rate?: number; rateSeconds?: number; weight?: number; blocked?: string; until?: string; breaker?: PolicyKeyBreaker; failures?: number; results?: number; lastFailedWorker?: string; hold?: PolicyHold; reserve?: number; unitsUsed?: string; }
export type PolicyKeyBreaker = 'NONE' | 'CLOSED' | 'OPEN' | 'HALF_OPEN'
export interface FieldChange { path?: string; oldValue?: string; newValue?: string; }
export interface ChangePreview { diff?: FieldChange[]; diffTruncated?: boolean; tasks?: number; held?: number; released?: number; timedOut?: number; missingKey?: number; truncated?: boolean; keys?: PolicyKey[]; }
export interface ListPoliciesRequest { read?: Read; }
export interface ListPoliciesResponse { policies?: Policy[]; position?: string; }
export interface GetPolicyRequest { name?: string; read?: Read; }
export interface GetPolicyResponse { policy?: Policy; position?: string; }
export interface DeletePolicyRequest { name?: string; requestId?: string; ifRevision?: number; reason?: string; dryRun?: boolean; }
export interface DeletePolicyResponse { position?: string; revision?: number; preview?: ChangePreview; }
export interface ListPolicyKeysRequest { name?: string; key?: string; limit?: number; read?: Read; }
export interface ListPolicyKeysResponse { keys?: PolicyKey[]; more?: boolean; position?: string; }
export interface OpenPolicyRequest { name?: string; key?: string; holdMillis?: string; reason?: string; requestId?: string; }
export interface OpenPolicyResponse { position?: string; }
export interface ClosePolicyRequest { name?: string; key?: string; reason?: string; requestId?: string; keepKeys?: boolean; }
export interface ClosePolicyResponse { position?: string; }
export type DefinitionKind = 'DEFINITION_KIND_UNSPECIFIED' | 'WORKFLOW' | 'TASK_TYPE' | 'POLICY'
export interface Definition { name?: string; version?: number; created?: string; updated?: string; source?: string; toolName?: string; toolProblem?: string; }
export interface TaskType { name?: string; created?: string; updated?: string; source?: string; revision?: number; }
export interface Revision { revision?: number; created?: string; by?: string; reason?: string; asDefault?: boolean; deleted?: boolean; source?: string; diff?: FieldChange[]; diffTruncated?: boolean; }
export interface ApplyDefinitionRequest { source?: string; overwrite?: boolean; requestId?: string; ifRevision?: number; ifAbsent?: boolean; asDefault?: boolean; reason?: string; dryRun?: boolean; }
export interface ApplyDefinitionResponse { name?: string; version?: number; kind?: DefinitionKind; position?: string; warnings?: Problem[]; revision?: number; unchanged?: boolean; skipped?: boolean; preview?: ChangePreview; skippedDocuments?: string[]; }
export interface ValidateDefinitionRequest { source?: string; }
export interface ValidateDefinitionResponse { problems?: Problem[]; kind?: DefinitionKind; name?: string; version?: number; warnings?: Problem[]; }
export interface TestDefinitionRequest { sources?: string[]; start?: StartExecutionRequest; mocks?: TestMocks; read?: Read; }
export interface TestMocks { tasks?: Record<string, TestAttempts>; children?: Record<string, TestMocks>; }
export interface TestAttempts { attempts?: TestAttempt[]; }
export interface TestAttempt { status?: TaskStatus; output?: string; reason?: string; queueMillis?: string; workMillis?: string; }
export interface TestDefinitionResponse { execution?: Execution; tasks?: Task[]; waiting?: Task[]; cut?: boolean; }
export interface GetDefinitionRequest { name?: string; version?: number; read?: Read; }
export interface GetDefinitionResponse { definition?: Definition; position?: string; }
export interface ListDefinitionsRequest { read?: Read; }
export interface ListDefinitionsResponse { definitions?: Definition[]; position?: string; }
export interface DeleteDefinitionRequest { name?: string; version?: number; requestId?: string; }
export interface DeleteDefinitionResponse { position?: string; }
export interface GetTaskTypeRequest { name?: string; read?: Read; effective?: boolean; build?: string; }
export interface GetTaskTypeResponse { taskType?: TaskType; position?: string; effective?: boolean; build?: string; overridden?: boolean; declared?: StepOptions[]; }
export interface StepOptions { build?: string; source?: string; }
export interface ListTaskTypesRequest { read?: Read; }
export interface ListTaskTypesResponse { taskTypes?: TaskType[]; position?: string; }
export interface DeleteTaskTypeRequest { name?: string; requestId?: string; ifRevision?: number; reason?: string; dryRun?: boolean; }
export interface DeleteTaskTypeResponse { position?: string; revision?: number; preview?: ChangePreview; }
export interface DefinitionHistoryRequest { kind?: DefinitionKind; name?: string; read?: Read; }
export interface DefinitionHistoryResponse { revisions?: Revision[]; position?: string; }
export interface RollbackDefinitionRequest { kind?: DefinitionKind; name?: string; toRevision?: number; ifRevision?: number; reason?: string; dryRun?: boolean; requestId?: string; }
export interface RollbackDefinitionResponse { position?: string; revision?: number; unchanged?: boolean; preview?: ChangePreview; warnings?: Problem[]; }
export interface EntityType { name?: string; methods?: string[]; count?: string; }
export interface Entity { type?: string; key?: string; state?: string; revision?: string; updated?: string; running?: EntityCall; waiting?: EntityCall[]; waitingCount?: number; }
export interface EntityCall { executionId?: string; method?: string; created?: string; }
export interface ListEntityTypesRequest { read?: Read; }
export interface ListEntityTypesResponse { types?: EntityType[]; position?: string; }
export interface GetEntityRequest { type?: string; key?: string; read?: Read; }
export interface GetEntityResponse { entity?: Entity; position?: string; }
export interface ListEntitiesRequest { type?: string; prefix?: string; cursor?: string; limit?: number; read?: Read; }
export interface ListEntitiesResponse { entities?: Entity[]; next?: string; position?: string; }
export interface SetEntityRequest { type?: string; key?: string; state?: string; ifRevision?: string; requestId?: string; }
export interface SetEntityResponse { position?: string; }
export interface DeleteEntityRequest { type?: string; key?: string; ifRevision?: string; requestId?: string; }
export interface DeleteEntityResponse { position?: string; }
export type PutMode = 'PUT_ALWAYS' | 'PUT_NEW' | 'PUT_REPLACE'
export interface EventHandler { name?: string; event?: string; active?: boolean; source?: string; created?: string; updated?: string; }
export interface PutHandlerRequest { source?: string; mode?: PutMode; requestId?: string; }
export interface PutHandlerResponse { name?: string; position?: string; }
export interface GetHandlerRequest { name?: string; read?: Read; }
export interface GetHandlerResponse { handler?: EventHandler; position?: string; }
export interface ListHandlersRequest { event?: string; activeOnly?: boolean; read?: Read; }
export interface ListHandlersResponse { handlers?: EventHandler[]; position?: string; }
export interface DeleteHandlerRequest { name?: string; requestId?: string; }
export interface DeleteHandlerResponse { position?: string; }
export interface PublishRequest { event?: string; messageId?: string; payload?: string; }
export interface PublishResponse { messageId?: string; repeated?: boolean; position?: string; warning?: string; }
export interface HandledEvent { id?: string; messageId?: string; name?: string; event?: string; created?: string; status?: HandledEventStatus; action?: string; output?: string; }
export type HandledEventStatus = 'UNKNOWN' | 'IN_PROGRESS' | 'COMPLETED' | 'FAILED' | 'SKIPPED'
export interface ListHandledRequest { event?: string; name?: string; messageId?: string; limit?: number; read?: Read; }
export interface ListHandledResponse { handled?: HandledEvent[]; position?: string; }
export interface Webhook { name?: string; source?: string; created?: string; updated?: string; }
export interface PutWebhookRequest { source?: string; requestId?: string; }
export interface PutWebhookResponse { name?: string; position?: string; }
export interface ListWebhooksRequest { read?: Read; }
export interface ListWebhooksResponse { webhooks?: Webhook[]; position?: string; }
export interface DeleteWebhookRequest { name?: string; requestId?: string; }
export interface DeleteWebhookResponse { position?: string; }
export interface HumanTask { task?: Task; definition?: string; title?: string; assignee?: string; escalates?: string; nextAssignee?: string; overdue?: boolean; schema?: string; due?: string; problems?: Problem[]; }
export interface ListHumanTasksRequest { assignee?: string; limit?: number; cursor?: string; read?: Read; }
export interface ListHumanTasksResponse { tasks?: HumanTask[]; next?: string; position?: string; }
export interface AssignHumanTaskRequest { taskId?: string; assignee?: string; reason?: string; requestId?: string; }
export interface AssignHumanTaskResponse { position?: string; }
export interface EscalateHumanTaskRequest { taskId?: string; reason?: string; requestId?: string; }
export interface EscalateHumanTaskResponse { assignee?: string; position?: string; }
export interface Integration { name?: string; type?: string; enabled?: boolean; source?: string; created?: string; updated?: string; }
export interface PutIntegrationRequest { source?: string; requestId?: string; }
export interface PutIntegrationResponse { position?: string; }
export interface GetIntegrationRequest { name?: string; read?: Read; }
export interface GetIntegrationResponse { integration?: Integration; position?: string; }
export interface ListIntegrationsRequest { read?: Read; }
export interface ListIntegrationsResponse { integrations?: Integration[]; position?: string; }
export interface DeleteIntegrationRequest { name?: string; requestId?: string; }
export interface DeleteIntegrationResponse { position?: string; }
export interface CheckIntegrationRequest { name?: string; }
export interface CheckIntegrationResponse { problem?: string; }
export interface Listener { name?: string; sink?: string; active?: boolean; created?: string; updated?: string; source?: string; waiting?: number; oldest?: string; lost?: number; }
export interface PutListenerRequest { source?: string; requestId?: string; }
export interface PutListenerResponse { position?: string; }
export interface GetListenerRequest { name?: string; read?: Read; }
export interface GetListenerResponse { listener?: Listener; position?: string; }
export interface ListListenersRequest { read?: Read; }
export interface ListListenersResponse { listeners?: Listener[]; position?: string; sinks?: Listener[]; }
export interface DropNoticesRequest { sink?: string; }
export interface DropNoticesResponse { position?: string; dropped?: number; }
export interface DeleteListenerRequest { name?: string; requestId?: string; }
export interface DeleteListenerResponse { position?: string; }
export interface Namespace { name?: string; description?: string; maxOpen?: string; allowAddresses?: string[]; openExecutions?: string; created?: string; }
export interface ListNamespacesRequest { }
export interface ListNamespacesResponse { namespaces?: Namespace[]; position?: string; }
export interface CreateNamespaceRequest { name?: string; description?: string; maxOpen?: string; allowAddresses?: string[]; dryRun?: boolean; requestId?: string; }
export interface AddressRanges { ranges?: string[]; }
export interface UpdateNamespaceRequest { name?: string; description?: string; maxOpen?: string; allowAddresses?: AddressRanges; dryRun?: boolean; requestId?: string; }
export interface DeleteNamespaceRequest { name?: string; dryRun?: boolean; requestId?: string; }
export interface NamespaceChangeResponse { position?: string; }
export interface Queue { name?: string; type?: string; ready?: number; delayed?: number; leased?: number; paused?: boolean; oldest?: string; concurrency?: number; rate?: number; rateSeconds?: number; permits?: number; }
export interface ListQueuesRequest { read?: Read; }
export interface ListQueuesResponse { queues?: Queue[]; position?: string; allPaused?: boolean; }
export interface GetQueueRequest { name?: string; read?: Read; }
export interface GetQueueResponse { queue?: Queue; position?: string; }
export interface PauseQueueRequest { name?: string; requestId?: string; }
export interface PauseQueueResponse { position?: string; }
export interface ResumeQueueRequest { name?: string; requestId?: string; }
export interface ResumeQueueResponse { position?: string; }
export interface RetentionRule { definition?: string; status?: ExecutionStatus; ageSeconds?: string; number?: string; bytes?: string; }
export interface ListRetentionRequest { read?: Read; }
export interface ListRetentionResponse { rules?: RetentionRule[]; memorySeconds?: string; position?: string; }
export interface SetRetentionRequest { rule?: RetentionRule; dryRun?: boolean; requestId?: string; }
export interface SetRetentionResponse { executions?: string; bytes?: string; position?: string; incomplete?: boolean; }
export interface RemoveRetentionRequest { definition?: string; status?: ExecutionStatus; dryRun?: boolean; requestId?: string; }
export interface RemoveRetentionResponse { executions?: string; bytes?: string; position?: string; incomplete?: boolean; }
export interface SetMemoryRequest { seconds?: string; requestId?: string; }
export interface SetMemoryResponse { position?: string; }
export interface EraseRequest { dryRun?: boolean; position?: string; }
export interface EraseResponse { nodes?: NodeErasure[]; position?: string; }
export interface NodeErasure { nodeId?: string; name?: string; clientAddress?: string; state?: NodeErasureState; error?: string; warnings?: string[]; erasedUntil?: string; oldDirectories?: string[]; }
export type NodeErasureState = 'STATE_UNSPECIFIED' | 'READY' | 'RUNNING' | 'ERASED' | 'FAILED' | 'UNREACHABLE'
export interface Schedule { name?: string; source?: string; created?: string; updated?: string; paused?: boolean; pausedReason?: string; nextRun?: string; missed?: string; lastMissed?: string; }
export interface PutScheduleRequest { source?: string; requestId?: string; }
export interface PutScheduleResponse { position?: string; warnings?: Problem[]; }
export interface GetScheduleRequest { name?: string; read?: Read; }
export interface GetScheduleResponse { schedule?: Schedule; position?: string; }
export interface ListSchedulesRequest { read?: Read; limit?: number; cursor?: string; }
export interface ListSchedulesResponse { schedules?: Schedule[]; next?: string; position?: string; }
export interface DeleteScheduleRequest { name?: string; requestId?: string; }
export interface DeleteScheduleResponse { position?: string; }
export interface PauseScheduleRequest { name?: string; reason?: string; requestId?: string; }
export interface PauseScheduleResponse { position?: string; }
export interface ResumeScheduleRequest { name?: string; requestId?: string; }
export interface ResumeScheduleResponse { position?: string; }
export interface RunScheduleRequest { name?: string; requestId?: string; }
export interface RunScheduleResponse { executionId?: string; position?: string; }
export interface NextRunsRequest { name?: string; source?: string; count?: number; after?: string; read?: Read; }
export interface NextRunsResponse { runs?: NextRun[]; }
export interface NextRun { time?: string; cronExpression?: string; zoneId?: string; }
export interface ListRunsRequest { name?: string; read?: Read; }
export interface ListRunsResponse { runs?: ScheduleRun[]; position?: string; }
export interface ScheduleRun { id?: string; scheduled?: string; executed?: string; state?: ScheduleRunState; executionId?: string; reason?: string; cron?: string; manual?: boolean; }
export type ScheduleRunState = 'STATE_UNSPECIFIED' | 'EXECUTED' | 'FAILED' | 'SKIPPED'
export interface Schema { name?: string; version?: number; type?: string; source?: string; created?: string; updated?: string; }
export interface PutSchemaRequest { source?: string; newVersion?: boolean; requestId?: string; }
export interface PutSchemaResponse { name?: string; version?: number; position?: string; }
export interface GetSchemaRequest { name?: string; version?: number; read?: Read; }
export interface GetSchemaResponse { schema?: Schema; position?: string; }
export interface ListSchemasRequest { read?: Read; }
export interface ListSchemasResponse { schemas?: Schema[]; position?: string; }
export interface DeleteSchemaRequest { name?: string; version?: number; requestId?: string; }
export interface DeleteSchemaResponse { position?: string; }
export interface CheckSchemaRequest { name?: string; version?: number; document?: string; read?: Read; }
export interface CheckSchemaResponse { problems?: Problem[]; }
export interface Setting { name?: string; value?: string; created?: string; updated?: string; }
export interface PutSecretRequest { name?: string; value?: string; requestId?: string; }
export interface PutSecretResponse { position?: string; }
export interface ListSecretsRequest { read?: Read; }
export interface ListSecretsResponse { secrets?: Setting[]; position?: string; }
export interface DeleteSecretRequest { name?: string; requestId?: string; }
export interface DeleteSecretResponse { position?: string; }
export interface PutVariableRequest { name?: string; value?: string; requestId?: string; }
export interface PutVariableResponse { position?: string; }
export interface ListVariablesRequest { read?: Read; }
export interface ListVariablesResponse { variables?: Setting[]; position?: string; }
export interface DeleteVariableRequest { name?: string; requestId?: string; }
export interface DeleteVariableResponse { position?: string; }
export interface ListWorkersRequest { clashes?: boolean; }
export interface ListWorkersResponse { workers?: Worker[]; unreached?: string[]; clashes?: StepClash[]; conflicts?: NameConflict[]; advice?: ServiceAdvice[]; }
export interface ServiceAdvice { problem?: string; remedy?: string; }
export interface NameConflict { kind?: string; name?: string; owner?: string; other?: string; build?: string; }
export interface StepClash { queue?: string; workers?: string[]; stepWorker?: string; unrestrictedTasks?: boolean; inWorkflow?: boolean; defaultsInCode?: boolean; }
export interface Worker { name?: string; node?: string; queues?: string[]; polls?: boolean; free?: number; leased?: number; rate?: number; seen?: string; blockedMillis?: string; blockedQueues?: string[]; overdue?: number; busiestStep?: string; busiestStepSlots?: number; mayIgnoreNamespace?: boolean; application?: string; }
export interface WorkRequest { hello?: Hello; credit?: number; reports?: Report[]; heartbeat?: Heartbeat; }
export interface Heartbeat { received?: string; leases?: string[]; blockedMillis?: string; blockedQueues?: string[]; }
export interface Hello { worker?: string; queues?: string[]; held?: HeldLease[]; returnOthers?: boolean; stream?: string; leaseMillis?: string; leaseOverrides?: boolean; functionProtocol?: number; heartbeatMillis?: string; local?: HeldLease[]; sharedSteps?: string[]; otherFunctions?: string[]; application?: string; }
export interface HeldLease { call?: string; taskId?: string; lease?: string; responseMillis?: string; }
export interface Report { call?: string; taskId?: string; lease?: string; complete?: CompleteReport; fail?: FailReport; progress?: ProgressReport; extend?: ExtendReport; return?: ReturnReport; advance?: AdvanceReport; read?: ReadReport; }
export interface CompleteReport { output?: string; }
export interface FailReport { reason?: string; terminal?: boolean; output?: string; retryAfterMillis?: string; codeMismatch?: boolean; unusableResult?: boolean; park?: boolean; outdated?: boolean; }
export interface ProgressReport { output?: string; callbackSeconds?: number; }
export interface ExtendReport { }
export interface ReturnReport { }
export interface WorkResponse { tasks?: LeasedTask[]; results?: ReportResult[]; goElsewhere?: GoElsewhere; journals?: Journal[]; journalsDropped?: boolean; skippedMillis?: string; }
export interface ReportResult { call?: string; position?: string; error?: ErrorDetail; advance?: AdvanceResult; journal?: Journal; cancelRequested?: boolean; dropped?: boolean; }
