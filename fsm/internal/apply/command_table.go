package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// DoCommand is the command table: it calls the function that applies the effect of a command. After a rejection, the
// caller must roll back. The cases are in the order of the command numbers.
func DoCommand(s *state.State, b command.Body) (command.Result, *command.Rejection) {
	switch c := b.(type) {
	case *command.StartExecution:
		return flow.StartExecution(s, c)
	case *command.CompleteTask:
		return flow.CompleteTask(s, c)
	case *command.FailTask:
		return deploy.FailTask(s, c)
	case *command.ProgressTask:
		return flow.ProgressTask(s, c)
	case *command.UpdateTask:
		return function.UpdateTask(s, c)
	case *command.ExtendLeases:
		return dispatch.ExtendLeases(s, c)
	case *command.ReturnLease:
		return flow.ReturnLease(s, c)
	case *command.RecordBlockedWorker:
		return dispatch.RecordBlockedWorker(s, c)
	case *command.PauseExecution:
		return flow.PauseExecution(s, c)
	case *command.ResumeExecution:
		return flow.ResumeExecution(s, c)
	case *command.TerminateExecution:
		return flow.TerminateExecution(s, c)
	case *command.Signal:
		return function.Signal(s, c)
	case *command.PutDefinition:
		return deploy.PutDefinition(s, c)
	case *command.DeleteDefinition:
		return deploy.DeleteDefinition(s, c)
	case *command.PutTaskType:
		return dispatch.PutTaskType(s, c)
	case *command.DeleteTaskType:
		return dispatch.DeleteTaskType(s, c)
	case *command.PauseQueue:
		return dispatch.PauseQueue(s, c)
	case *command.ResumeQueue:
		return dispatch.ResumeQueue(s, c)
	case *command.BeginTerm:
		return beginTerm(s, c)
	case *command.RaiseIncarnation:
		return raiseIncarnation(s, c)
	case *command.FinishJob:
		return flow.FinishJob(s, c)
	case *command.RestartExecution:
		return repair.Restart(s, c)
	case *command.RetryExecution:
		return repair.Retry(s, c)
	case *command.RerunExecution:
		return repair.Rerun(s, c)
	case *command.SkipTask:
		return repair.SkipTask(s, c)
	case *command.JumpTo:
		return repair.JumpTo(s, c)
	case *command.SetVariables:
		return repair.SetVariables(s, c)
	case *command.ResetCallbacks:
		return repair.ResetCallbacks(s, c)
	case *command.Decide:
		return repair.Decide(s, c)
	case *command.DeleteExecution:
		return archive.DeleteExecution(s, c)
	case *command.Bulk:
		return doBulk(s, c)
	case *command.PushMessage:
		return function.PushMessage(s, c)
	case *command.PutSecret:
		return admin.PutSecret(s, c)
	case *command.DeleteSecret:
		return admin.DeleteSecret(s, c)
	case *command.PutVariable:
		return admin.PutVariable(s, c)
	case *command.DeleteVariable:
		return admin.DeleteVariable(s, c)
	case *command.PutSchedule:
		return trigger.PutSchedule(s, c)
	case *command.DeleteSchedule:
		return trigger.DeleteSchedule(s, c)
	case *command.PauseSchedule:
		return trigger.PauseSchedule(s, c)
	case *command.ResumeSchedule:
		return trigger.ResumeSchedule(s, c)
	case *command.PlanSchedule:
		return trigger.PlanSchedule(s, c)
	case *command.RunSchedule:
		return trigger.RunSchedule(s, c)
	case *command.PublishEvent:
		return trigger.PublishEvent(s, c)
	case *command.PutHandler:
		return trigger.PutHandler(s, c)
	case *command.DeleteHandler:
		return trigger.DeleteHandler(s, c)
	case *command.AnswerCondition:
		return trigger.AnswerCondition(s, c)
	case *command.PutWebhook:
		return trigger.PutWebhook(s, c)
	case *command.DeleteWebhook:
		return trigger.DeleteWebhook(s, c)
	case *command.PutSchema:
		return registry.PutSchema(s, c)
	case *command.DeleteSchema:
		return registry.DeleteSchema(s, c)
	case *command.AnswerSchemaCheck:
		return function.AnswerSchemaCheck(s, c)
	case *command.PutIntegration:
		return trigger.PutIntegration(s, c)
	case *command.DeleteIntegration:
		return trigger.DeleteIntegration(s, c)
	case *command.PutListener:
		return trigger.PutListener(s, c)
	case *command.DeleteListener:
		return trigger.DeleteListener(s, c)
	case *command.ForgetNotices:
		return trigger.ForgetNotices(s, c)
	case *command.AppendLogs:
		return stream.AppendLogs(s, c)
	case *command.UpgradeExecution:
		return repair.Upgrade(s, c)
	case *command.RaiseVersion:
		return raiseVersion(s, c)
	case *command.HoldSchedules:
		return trigger.HoldSchedules(s, c)
	case *command.PutToken:
		return admin.PutToken(s, c)
	case *command.AdmitMember:
		return admin.AdmitMember(s, c)
	case *command.ChangeMember:
		return admin.ChangeMember(s, c)
	case *command.SetStay:
		return archive.SetStay(s, c)
	case *command.RecallExecution:
		return archive.RecallExecution(s, c)
	case *command.SetRetention:
		return archive.SetRetention(s, c)
	case *command.CutRetention:
		return archive.CutRetention(s, c)
	case *command.AssignTask:
		return flow.AssignTask(s, c)
	case *command.EscalateTask:
		return flow.EscalateTask(s, c)
	case *command.Piece:
		return storeChunk(s, c)
	case *command.AcceptLoss:
		return archive.AcceptLoss(s, c)
	case *command.ResolveKeys:
		return trigger.ResolveKeys(s, c)
	case *command.AdvanceFunction:
		return function.Advance(s, c)
	case *command.CancelExecution:
		return function.CancelExecution(s, c)
	case *command.RegisterFunction:
		return deploy.RegisterFunction(s, c)
	case *command.AppendChunks:
		return dispatch.AppendChunks(s, c)
	case *command.PutPolicy:
		return dispatch.PutPolicy(s, c)
	case *command.DeletePolicy:
		return dispatch.DeletePolicy(s, c)
	case *command.HoldKey:
		return dispatch.HoldKey(s, c)
	case *command.SetClusterSize:
		return admin.SetClusterSize(s, c)
	case *command.SetTracing:
		return stream.SetTracing(s, c)
	case *command.MarkSpansSent:
		return stream.MarkSpansSent(s, c)
	case *command.CompensateExecution:
		return repair.Compensate(s, c)
	case *command.RequireKey:
		return admin.RequireKey(s, c)
	case *command.SetAccessMode:
		return admin.SetAccessMode(s, c)
	case *command.PutAccount:
		return admin.PutAccount(s, c)
	case *command.DeleteAccount:
		return admin.DeleteAccount(s, c)
	case *command.IssueToken:
		return admin.IssueToken(s, c)
	case *command.RevokeTokens:
		return admin.RevokeTokens(s, c)
	case *command.SetTokenStatus:
		return admin.SetTokenStatus(s, c)
	case *command.PutRole:
		return admin.PutRole(s, c)
	case *command.DeleteRole:
		return admin.DeleteRole(s, c)
	case *command.PutBinding:
		return admin.PutBinding(s, c)
	case *command.DeleteBinding:
		return admin.DeleteBinding(s, c)
	case *command.PutProvider:
		return admin.PutProvider(s, c)
	case *command.DeleteProvider:
		return admin.DeleteProvider(s, c)
	case *command.ReencryptSecret:
		return admin.ReencryptSecret(s, c)
	case *command.RecordOperation:
		return command.Result{}, nil // Its only effect is its audit record.
	case *command.RecordDenials:
		return admin.RecordDenials(s, c)
	case *command.SetAuditSink:
		return admin.SetAuditSink(s, c)
	case *command.AcknowledgeAudit:
		return admin.AcknowledgeAudit(s, c)
	case *command.HashIdleKeys:
		return dispatch.HashIdleKeys(s, c)
	case *command.PauseDispatch:
		return dispatch.PauseAllQueues(s, c)
	case *command.CheckpointTask:
		return dispatch.CheckpointTask(s, c)
	case *command.SetStepDefaults:
		return deploy.SetStepDefaults(s, c)
	case *command.SetTriggers:
		return deploy.SetTriggers(s, c)
	case *command.IssueCallback:
		return function.IssueCallback(s, c)
	case *command.CompleteCallback:
		return function.CompleteCallback(s, c)
	case *command.SetEntity:
		return function.SetEntity(s, c)
	case *command.DeleteEntity:
		return function.DeleteEntity(s, c)
	case *command.ResolveCall:
		return function.ResolveCall(s, c)
	case *command.ResolveParked:
		return function.ResolveParked(s, c)
	case *command.RegisterBuild:
		return deploy.RegisterBuild(s, c)
	case *command.PromoteBuild:
		return deploy.PromoteBuild(s, c)
	case *command.DeleteBuild:
		return deploy.DeleteBuild(s, c)
	case *command.DeclareFields:
		return deploy.DeclareFields(s, c)
	case *command.RegisterApplication:
		return deploy.RegisterApplication(s, c)
	case *command.ChangeApplication:
		return deploy.ChangeApplication(s, c)
	case *command.DeclareSteps:
		return deploy.DeclareSteps(s, c)
	case *command.RecordProgram:
		return deploy.RecordProgram(s, c)
	case *command.SetBuildWaker:
		return build.SetWaker(s, c)
	case *command.StartReplay:
		return build.StartReplay(s, c)
	case *command.CreateNamespace:
		return admin.CreateNamespace(s, c)
	case *command.UpdateNamespace:
		return admin.UpdateNamespace(s, c)
	case *command.DeleteNamespace:
		return admin.DeleteNamespace(s, c)
	}
	panic(NoEffect)
}

// NoEffect is the panic value of DoCommand for a command that it does not list.
const NoEffect = "fsm: a command has no case in DoCommand"
