package fsm

// Urgent reports whether the proposer admits c ahead of new work. An urgent command is refused only when
// its own queue is full.
func (c *Command) Urgent() bool {
	urgent, _ := urgency(c.Body)
	return urgent
}

// urgency classifies a command. A test fails for a command that is in neither list.
func urgency(b Body) (urgent, listed bool) {
	switch b.(type) {
	// New work, and changes to registries.
	case *StartExecution, *Signal, *PushMessage, *PublishEvent, *RunSchedule,
		*PutDefinition, *DeleteDefinition, *PutTaskType, *DeleteTaskType, *PutSchema, *DeleteSchema,
		*PutSecret, *DeleteSecret, *PutVariable, *DeleteVariable, *PutSchedule, *DeleteSchedule,
		*PutHandler, *DeleteHandler, *PutWebhook, *DeleteWebhook, *PutIntegration, *DeleteIntegration,
		*PutListener, *DeleteListener, *RecordDenials, *RegisterFunction:
		return false, true
	// Commands that advance running work.
	case *CompleteTask, *FailTask, *ProgressTask, *UpdateTask, *ExtendLeases, *ReturnLease, *AppendLogs, *FinishJob,
		*PlanSchedule, *AnswerCondition, *AnswerSchemaCheck, *ForgetNotices, *RecallExecution, *ResolveKeys, *Piece, *AppendChunks, *AdvanceFunction,
		// Operations that must work on an overloaded cluster, because they can reduce the load.
		*PauseExecution, *ResumeExecution, *TerminateExecution, *RestartExecution, *RetryExecution, *RerunExecution,
		*SkipTask, *JumpTo, *UpgradeExecution, *SetVariables, *ResetCallbacks, *Decide, *DeleteExecution, *Bulk,
		*AssignTask, *EscalateTask, *PauseQueue, *ResumeQueue, *PauseSchedule, *ResumeSchedule, *HoldSchedules,
		*PutPolicy, *DeletePolicy, *HoldKey, *CancelExecution, *SetStay, *SetRetention, *CutRetention,
		// Cluster management.
		*BeginTerm, *RaiseIncarnation, *RaiseVersion, *PutToken, *AdmitMember, *ChangeMember, *SetClusterSize, *AcceptLoss,
		*SetTracing, *MarkSpansSent,
		// Access control. A revocation must not wait for the load that the token causes.
		*RequireKey, *SetAccessMode, *PutAccount, *DeleteAccount, *IssueToken, *RevokeTokens, *SetTokenStatus, *PutRole, *DeleteRole,
		*PutBinding, *DeleteBinding, *PutProvider, *DeleteProvider, *ReencryptSecret, *RecordOperation, *SetAuditSink, *AcknowledgeAudit:
		return true, true
	}
	return true, false
}
