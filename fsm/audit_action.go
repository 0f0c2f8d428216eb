package fsm

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
)

// This file decides which commands the audit log records, and with which words. The words are stored, so
// changing one needs a State version.

// NeedsPrincipal reports whether the state machine may store who sent a command. The API boundary omits
// Command.Principal, Stamp.Operation and Stamp.Source from all others, which keeps reports small.
func NeedsPrincipal(b Body) bool {
	switch c := b.(type) {
	case *StartExecution, *Bulk:
		return true
	case *UpdateTask:
		return !c.ExtendLease
	case *Signal:
		return c.Reason != ""
	}
	action, _ := accessAction(b)
	return cmp.Or(action, registryAction(b), executionAction(b)) != ""
}

// auditCommand writes the audit records of a command that has taken effect. The events are those that it has emitted.
func (s *State) auditCommand(c *Command, res Result, events []Event) {
	if s.access == nil || res.Repeated || res.Ignored {
		return
	}
	r := access.Record{
		Chain: access.ChainAccess, Namespace: c.Stamp.Namespace, Subject: s.actor(), Token: c.Stamp.Credential,
		Source: c.Stamp.Source, Operation: c.Stamp.Operation, Outcome: "ok",
	}
	if r.Action, r.Target = accessAction(c.Body); r.Action != "" {
		s.appendAudit(r)
		return
	}
	if c.Principal == "" {
		return
	}
	r.Chain = access.ChainWork
	switch b := c.Body.(type) {
	case *Bulk:
		r.Action = executionAction(b.one(ExecID{}))
		if b.Verb == BulkTerminateDelete {
			r.Action = "execution.delete"
		}
		for _, item := range res.Items {
			if r.Target = item.Exec.String(); item.Rejection == nil {
				s.appendAudit(r)
			}
		}
		return
	case *UpdateTask, *Signal:
		if !s.scratch.intervened { // a worker's report, or routine traffic of an application
			return
		}
	}
	if r.Action = executionAction(c.Body); r.Action != "" {
		r.Target = executionTarget(c.Body, res)
	} else if r.Action = registryAction(c.Body); r.Action != "" {
		r.Target = registryTarget(c.Body, res, events)
	} else {
		return
	}
	s.appendAudit(r)
}

// accessAction returns the action and the target of a command that belongs to the chain access.
func accessAction(b Body) (action, target string) {
	switch c := b.(type) {
	case *RequireKey:
		return "key.require", modeName(c.Enforce)
	case *SetAccessMode:
		return "mode.set", modeName(c.Enforced)
	case *PutAccount:
		return "account.put", accountTarget(c)
	case *DeleteAccount:
		return "account.delete", string(access.AccountSubject(c.Name))
	case *IssueToken:
		if action = "token.issue"; c.Token.IsLogin() {
			action = "login"
		}
		return action, join(c.Token.ID.String(), " for ", string(c.Token.Subject))
	case *RevokeTokens:
		return "token.revoke", revokedTarget(c)
	case *SetTokenStatus:
		if action = "token.enable"; c.Disabled {
			action = "token.disable"
		}
		return action, c.ID.String()
	case *PutRole:
		return "role.put", join(c.Role.Name, ": ", joinTexts(c.Role.Permissions))
	case *DeleteRole:
		return "role.delete", c.Name
	case *PutBinding:
		return "binding.put", bindingTarget(&c.Binding)
	case *DeleteBinding:
		return "binding.delete", bindingTarget(&c.Binding)
	case *PutProvider:
		return "provider.put", join(c.Provider.Name, " at ", c.Provider.Issuer)
	case *DeleteProvider:
		return "provider.delete", c.Name
	case *SetAuditSink:
		return "audit.sink", cmp.Or(c.Sink, "none")
	case *AdmitMember:
		return "member.admit", c.Member.ID.String()
	case *RecordOperation:
		return c.Action, c.Target
	}
	return "", ""
}

func modeName(enforced bool) string {
	if enforced {
		return "enforced"
	}
	return "open"
}

func joinTexts[T ~string](list []T) string {
	texts := make([]string, len(list))
	for i, text := range list {
		texts[i] = string(text)
	}
	return strings.Join(texts, ",")
}

func accountTarget(c *PutAccount) string {
	target := string(access.AccountSubject(c.Account.Name))
	if len(c.Roles) > 0 {
		target = bindingTarget(&access.Binding{Subject: access.Subject(target), Role: joinTexts(c.Roles), Patterns: c.Patterns})
	}
	if c.Account.Disabled {
		return join(target, " (disabled)")
	}
	return target
}

func bindingTarget(b *access.Binding) string {
	if len(b.Patterns) == 0 {
		return join(string(b.Subject), " as ", b.Role)
	}
	return join(string(b.Subject), " as ", b.Role, " for ", joinTexts(b.Patterns))
}

func revokedTarget(c *RevokeTokens) string {
	switch {
	case c.All:
		return "all tokens"
	case c.Logins:
		return "all logins"
	}
	return cmp.Or(c.ID.String(), string(c.Subject))
}

// executionAction returns the action of an operation on an execution or a task.
func executionAction(b Body) string {
	switch b.(type) {
	case *PauseExecution:
		return "execution.pause"
	case *ResumeExecution:
		return "execution.resume"
	case *TerminateExecution:
		return "execution.terminate"
	case *CancelExecution:
		return "execution.cancel"
	case *RestartExecution:
		return "execution.restart"
	case *RetryExecution:
		return "execution.retry"
	case *RerunExecution:
		return "execution.rerun"
	case *SkipTask:
		return "execution.skip"
	case *JumpTo:
		return "execution.jump"
	case *UpgradeExecution:
		return "execution.upgrade"
	case *SetVariables:
		return "execution.set_variables"
	case *ResetCallbacks:
		return "execution.reset_callbacks"
	case *DeleteExecution:
		return "execution.delete"
	case *Decide:
		return "execution.decide"
	case *Signal:
		return "execution.signal"
	case *UpdateTask:
		return "task.update"
	case *AssignTask:
		return "task.assign"
	case *EscalateTask:
		return "task.escalate"
	}
	return ""
}

func executionTarget(b Body, res Result) string {
	switch c := b.(type) {
	case *UpdateTask:
		return res.Task.String()
	case *AssignTask:
		return c.Task.String()
	case *EscalateTask:
		return c.Task.String()
	}
	return res.Exec.String()
}

// registryAction returns the action of a command that changes a named object.
func registryAction(b Body) string {
	switch b := b.(type) {
	case *PutDefinition, *RegisterFunction:
		return "definition.put"
	case *DeleteDefinition:
		return "definition.delete"
	case *PutTaskType:
		return "task_type.put"
	case *DeleteTaskType:
		return "task_type.delete"
	case *PutSchema:
		return "schema.put"
	case *DeleteSchema:
		return "schema.delete"
	case *PutSecret:
		return "secret.put"
	case *DeleteSecret:
		return "secret.delete"
	case *PutVariable:
		return "variable.put"
	case *DeleteVariable:
		return "variable.delete"
	case *PutHandler:
		return "handler.put"
	case *DeleteHandler:
		return "handler.delete"
	case *PutWebhook:
		return "webhook.put"
	case *DeleteWebhook:
		return "webhook.delete"
	case *PutIntegration:
		return "integration.put"
	case *DeleteIntegration:
		return "integration.delete"
	case *PutPolicy:
		return "policy.put"
	case *DeletePolicy:
		return "policy.delete"
	case *HoldKey:
		if b.Release {
			return "policy.close"
		}
		return "policy.open"
	case *PutListener:
		return "listener.put"
	case *DeleteListener:
		return "listener.delete"
	case *ForgetNotices:
		return "listener.drop"
	case *PauseQueue:
		return "queue.pause"
	case *ResumeQueue:
		return "queue.resume"
	case *SetRetention:
		return "retention.set"
	case *CutRetention:
		return "retention.cut"
	case *SetStay:
		return "retention.memory"
	}
	return scheduleAction(b)
}

func scheduleAction(b Body) string {
	switch c := b.(type) {
	case *PutSchedule:
		return "schedule.put"
	case *DeleteSchedule:
		return "schedule.delete"
	case *PauseSchedule:
		return "schedule.pause"
	case *ResumeSchedule:
		return "schedule.resume"
	case *RunSchedule:
		return "schedule.run"
	case *HoldSchedules:
		if c.Hold {
			return "schedule.pause_all"
		}
		return "schedule.resume_all"
	}
	return ""
}

// registryTarget returns the name of the changed object. The name inside a document comes from the event
// that its registration has emitted.
func registryTarget(b Body, res Result, events []Event) string {
	switch c := b.(type) {
	case *DeleteDefinition:
		return versioned(c.Name, c.Version)
	case *DeleteSchema:
		return versioned(c.Name, c.Version)
	case *ForgetNotices:
		return c.Sink
	case *PauseQueue:
		return string(c.Queue)
	case *ResumeQueue:
		return string(c.Queue)
	case *RunSchedule:
		return c.Name
	case *HoldKey:
		if c.Key != "" {
			return join(c.Policy, " key ", c.Key)
		}
	case *PutPolicy, *DeletePolicy, *PutTaskType, *DeleteTaskType:
		res.Version = 0 // it is a revision, which the history shows
	case *SetRetention:
		return cmp.Or(c.Definition, "all definitions")
	case *CutRetention:
		return cmp.Or(c.Definition, "all definitions")
	}
	for _, e := range events {
		if e.Exec.IsZero() && e.Ref != "" {
			return versioned(e.Ref, res.Version)
		}
	}
	return ""
}

func versioned(name string, version int32) string {
	if version == 0 {
		return name
	}
	return join(name, " version ", itoa(int64(version)))
}
