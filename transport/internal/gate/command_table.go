package gate

import (
	"cmp"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

// The requirements of commands.
var (
	startExecution   = needs(access.ExecutionStart)
	publishEvent     = needs(access.EventPublish)
	updateTask       = needs(access.TaskWork, access.ExecutionSignal, access.ExecutionOperate)
	signalExecution  = needs(access.ExecutionSignal)
	operateExecution = needs(access.ExecutionOperate)
	stopExecution    = needs(access.ExecutionOperate, access.ExecutionDelete) // deleting a running execution terminates it first
	deleteExecution  = needs(access.ExecutionDelete)
	writeDefinition  = needs(access.DefinitionWrite)
	writeSecret      = needs(access.SecretWrite)
	manageCluster    = needs(access.ClusterAdmin)
	manageAccounts   = managing(access.AccessManage)
	manageRules      = managing(access.ClusterAdmin)
)

// commandRequirement is the table of commands. It returns nil for a command that no caller may propose. name
// is the value that the caller's patterns must match.
func commandRequirement(body fsm.Body) (q *requirement, name string) {
	switch c := body.(type) {
	case *fsm.CompleteTask, *fsm.FailTask, *fsm.ProgressTask, *fsm.UpdateTask, *fsm.ExtendLeases, *fsm.ReturnLease, *fsm.AppendLogs,
		*fsm.AppendChunks, *fsm.AdvanceFunction, *fsm.CheckpointTask, *fsm.IssueCallback:
		return &updateTask, "" // the state machine checks the queue against the stamp
	case *fsm.StartExecution:
		return &startExecution, StartedDefinition(c)
	case *fsm.RegisterFunction:
		return &registerFunction, def.FunctionQueue(c.Name, c.Version)
	case *fsm.SetStepDefaults:
		return &registerFunction, c.Name
	case *fsm.RegisterBuild, *fsm.DeclareFields, *fsm.RegisterApplication, *fsm.DeclareSteps:
		return &registerFunction, "" // checkCommand checks the names
	case *fsm.SetTriggers:
		return triggerRequirement(c.MayChange), c.Function
	case *fsm.PublishEvent:
		return &publishEvent, c.Event
	case *fsm.Signal, *fsm.PushMessage:
		return &signalExecution, ""
	case *fsm.PauseExecution, *fsm.ResumeExecution, *fsm.RestartExecution, *fsm.RetryExecution, *fsm.RerunExecution, *fsm.SkipTask,
		*fsm.JumpTo, *fsm.UpgradeExecution, *fsm.SetVariables, *fsm.ResetCallbacks, *fsm.Decide, *fsm.AssignTask, *fsm.EscalateTask,
		*fsm.PauseQueue, *fsm.ResumeQueue, *fsm.PauseDispatch, *fsm.PauseSchedule, *fsm.ResumeSchedule, *fsm.RunSchedule, *fsm.HoldSchedules,
		*fsm.CompensateExecution, *fsm.HoldKey, *fsm.SetEntity, *fsm.ResolveParked, *fsm.ResolveCall, *fsm.StartReplay:
		return &operateExecution, ""
	case *fsm.CancelExecution:
		if c.Tool != "" { // package mcpserver has checked that the caller started the execution
			return &startExecution, c.Tool
		}
		return &operateExecution, ""
	case *fsm.TerminateExecution:
		return &stopExecution, ""
	case *fsm.Bulk:
		if c.Verb == fsm.BulkDelete || c.Verb == fsm.BulkTerminateDelete {
			return &deleteExecution, ""
		}
		return &operateExecution, ""
	case *fsm.DeleteExecution, *fsm.SetRetention, *fsm.CutRetention, *fsm.DeleteEntity:
		return &deleteExecution, ""
	case *fsm.PutDefinition, *fsm.DeleteDefinition, *fsm.PutTaskType, *fsm.DeleteTaskType, *fsm.PutSchema, *fsm.DeleteSchema,
		*fsm.PutSchedule, *fsm.DeleteSchedule, *fsm.PutHandler, *fsm.DeleteHandler, *fsm.PutWebhook, *fsm.DeleteWebhook,
		*fsm.PutIntegration, *fsm.DeleteIntegration, *fsm.PutListener, *fsm.DeleteListener, *fsm.ForgetNotices, *fsm.PutPolicy,
		*fsm.DeletePolicy, *fsm.PromoteBuild, *fsm.DeleteBuild, *fsm.SetBuildWaker, *fsm.ChangeApplication:
		return &writeDefinition, ""
	case *fsm.PutSecret, *fsm.DeleteSecret, *fsm.PutVariable, *fsm.DeleteVariable:
		return &writeSecret, ""
	case *fsm.SetStay, *fsm.CreateNamespace, *fsm.UpdateNamespace, *fsm.DeleteNamespace:
		return &manageCluster, ""
	case *fsm.PutAccount, *fsm.DeleteAccount, *fsm.IssueToken, *fsm.RevokeTokens, *fsm.SetTokenStatus, *fsm.PutBinding, *fsm.DeleteBinding:
		return &manageAccounts, ""
	case *fsm.PutRole, *fsm.DeleteRole, *fsm.PutProvider, *fsm.DeleteProvider, *fsm.SetAccessMode, *fsm.SetAuditSink:
		return &manageRules, ""
	case *fsm.RecordOperation:
		return &anyCredential, "" // the operation's own row decides
	}
	return nil, ""
}

// StartedDefinition returns the name of the definition that a start runs, with access.JobPrefix for a job.
func StartedDefinition(c *fsm.StartExecution) string {
	if def.IsJob(c.Definition) {
		return access.JobPrefix + fsm.DefinitionName(c.Definition)
	}
	if len(c.Definition) > 0 {
		return cmp.Or(fsm.DefinitionName(c.Definition), c.Name)
	}
	return c.Name
}

// checkCommand checks the type and the fields of a command.
func (g *Gate) checkCommand(req *Request, rs *access.Rules, body fsm.Body) error {
	switch c := body.(type) {
	case *fsm.StartExecution:
		if len(c.Definition) > 0 && !def.IsJob(c.Definition) {
			if err := g.evaluate(req, rs, &writeDefinition, ""); err != nil {
				return fmt.Errorf("%w. A start with an inline definition needs it: register the definition, and start it by name", err)
			}
		}
	case *fsm.AdvanceFunction:
		if err := g.checkCalls(req, rs, c.Calls); err != nil {
			return err
		}
	case *fsm.RegisterBuild:
		if err := g.checkBuild(req, rs, c); err != nil {
			return err
		}
	case *fsm.RegisterApplication:
		if err := g.checkApplication(req, rs, c); err != nil {
			return err
		}
	case *fsm.DeclareSteps:
		for _, step := range c.Steps {
			if err := g.evaluate(req, rs, &registerFunction, step.Name); err != nil {
				return err
			}
		}
	case *fsm.DeclareFields:
		if err := g.checkPayloadFields(req, rs, c); err != nil {
			return err
		}
	case *fsm.IssueToken:
		if req.isLogin {
			return nil
		}
	case *fsm.RevokeTokens:
		if c.ID != 0 && *c == (fsm.RevokeTokens{ID: req.caller.Token}) { // a logout
			return nil
		}
	}
	q, name := commandRequirement(body)
	if q == nil {
		return fmt.Errorf("the command %T has no requirement in command_table.go", body)
	}
	return g.evaluate(req, rs, q, name)
}
