package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
)

// audit declares the audit record of a command. Actions and targets are stored, so changing one needs a State version.
type audit struct {
	scope  auditScope
	action string
}

// auditScope selects the chain and the target of an audit record. All scopes except ofAccess use the work chain.
type auditScope uint8

const (
	ofNothing   auditScope = 1 + iota
	ofSender               // no record, but the command itself stores its sender
	ofAccess               // the command's auditTarget, in the access chain
	ofTarget               // the command's auditTarget
	ofRegistry             // the command's auditTarget if any, or else the name in its event and the version in its result
	ofRevision             // the name in the command's event, without the revision number
	ofExecution            // the execution in the result
	ofTask                 // the task in the result
	ofBulkItems            // one record for each execution that accepted the operation
)

// actionByFields means that the command's auditAction method decides.
const actionByFields = "*"

var (
	notAudited = audit{scope: ofNothing}
	senderOnly = audit{scope: ofSender}
)

// NeedsPrincipal reports whether the state machine may store who sent a command. The API boundary omits
// Command.Principal, Stamp.Operation and Stamp.Source from all others, which keeps reports small.
func NeedsPrincipal(b Body) bool {
	if c, ok := b.(routineTraffic); ok {
		return !c.isRoutine()
	}
	return declarationOf(b).audit == senderOnly || auditActionOf(b) != ""
}

// auditTarget returns the name of the object that a command changes.
func auditTarget(c auditTargeter) string { return c.auditTarget() }

// auditCommand writes the audit records of a command that has taken effect. The events are those that it has emitted.
func (s *State) auditCommand(c *Command, res Result, events []Event) {
	if s.access == nil || res.Repeated && !changesTool(c.Body, events) || res.Ignored {
		return
	}
	action := auditActionOf(c.Body)
	if _, routine := c.Body.(routineTraffic); action == "" || routine && !s.scratch.intervened {
		return
	}
	r := access.Record{
		Chain: access.ChainWork, Namespace: c.Stamp.Namespace, Subject: s.actor(), Token: c.Stamp.Credential,
		Source: c.Stamp.Source, Operation: c.Stamp.Operation, Action: action, Outcome: "ok",
	}
	if b, ok := c.Body.(auditTargeter); ok {
		r.Target = s.auditTargetOf(b)
	}
	switch scope := declarationOf(c.Body).audit.scope; {
	case scope == ofAccess:
		r.Chain = access.ChainAccess
	case c.Principal == "": // the work chain omits the cluster's own commands
		return
	case scope == ofRegistry && r.Target == "":
		r.Target = registryTarget(events, res.Version)
	case scope == ofRevision:
		r.Target = registryTarget(events, 0)
	case scope == ofExecution:
		r.Target = res.Exec.String()
	case scope == ofTask:
		r.Target = res.Task.String()
	case scope == ofBulkItems:
		for _, item := range res.Items {
			if r.Target = item.Exec.String(); item.Rejection == nil {
				s.appendAudit(r)
			}
		}
		return
	}
	s.appendAudit(r)
}

// auditActionOf returns "" for a command that has no audit record.
func auditActionOf(b Body) string {
	if action := declarationOf(b).audit.action; action != actionByFields {
		return action
	}
	return b.(actionSelector).auditAction()
}

// registryTarget returns the name of the changed object, from the event that its registration has emitted.
func registryTarget(events []Event, version int32) string {
	for _, e := range events {
		if e.Exec.IsZero() && e.Ref != "" {
			return versioned(e.Ref, version)
		}
	}
	return ""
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

func bindingTarget(b *access.Binding) string {
	if len(b.Patterns) == 0 {
		return join(string(b.Subject), " as ", b.Role)
	}
	return join(string(b.Subject), " as ", b.Role, " for ", joinTexts(b.Patterns))
}

func versioned(name string, version int32) string {
	if version == 0 {
		return name
	}
	return join(name, " version ", itoa(int64(version)))
}
