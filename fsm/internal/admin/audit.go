package admin

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Limits of the audit log. A record uses about 300 bytes of memory.
const (
	// MaxAuditRecords is the number of records that the chains access and work each keep.
	MaxAuditRecords = 100_000
	// MaxDeniedRecords is the number of records that the chain denied keeps. Anonymous callers can fill it.
	MaxDeniedRecords = 10_000
)

// NeedsPrincipal reports whether the state machine may store who sent a command. The API boundary omits
// Command.Principal, Stamp.Operation and Stamp.Source from all others, which keeps reports small.
func NeedsPrincipal(b command.Body) bool {
	if c, ok := b.(command.RoutineTraffic); ok {
		return !c.IsRoutine()
	}
	return command.DeclarationOf(b).Audit == command.SenderOnly || command.AuditActionOf(b) != ""
}

// AuditCommand writes the audit records of a command that has taken effect. The events are those that it has emitted.
func AuditCommand(s *state.State, c *command.Command, res command.Result, events []command.Event) {
	if s.Access == nil || res.Repeated && !changesDeclaration(c.Body, events) || res.Ignored {
		return
	}
	action := command.AuditActionOf(c.Body)
	if _, routine := c.Body.(command.RoutineTraffic); action == "" || routine && !s.Scratch.Intervened {
		return
	}
	r := access.Record{
		Chain: access.ChainWork, Namespace: c.Stamp.Namespace, Subject: actor(s), Token: c.Stamp.Credential,
		Source: c.Stamp.Source, Operation: c.Stamp.Operation, Action: action, Outcome: "ok",
	}
	if b, ok := c.Body.(command.AuditTargeter); ok {
		r.Target = auditTargetOf(s, b)
	}
	switch scope := command.DeclarationOf(c.Body).Audit.Scope; {
	case scope == command.OfAccess:
		r.Chain = access.ChainAccess
	case c.Principal == "": // the work chain omits the cluster's own commands
		return
	case scope == command.OfRegistry && r.Target == "":
		r.Target = registryTarget(events, res.Version)
	case scope == command.OfRevision:
		r.Target = registryTarget(events, 0)
	case scope == command.OfExecution:
		r.Target = res.Exec.String()
	case scope == command.OfTask:
		r.Target = res.Task.String()
	case scope == command.OfBulkItems:
		for _, item := range res.Items {
			if r.Target = item.Exec.String(); item.Rejection == nil {
				appendAudit(s, r)
			}
		}
		return
	}
	appendAudit(s, r)
}

// changesDeclaration reports whether the registration of an existing version still needs an audit record.
func changesDeclaration(b command.Body, events []command.Event) bool {
	c, ok := b.(*command.RegisterFunction)
	return ok && (c.DeclaresTools() || c.Settings != nil) && len(events) > 0
}

// auditTargetOf returns the target of a command's audit record. It hashes the key of a policy, because a record of
// the audit log cannot be erased later.
func auditTargetOf(s *state.State, b command.AuditTargeter) string {
	if c, ok := b.(*command.HoldKey); ok && c.Key != "" && !state.IsHashedKey(c.Key) && s.Since(command.IdleKeysAreHashed) {
		b = &command.HoldKey{Policy: c.Policy, Key: state.HashKey(c.Key)}
	}
	return command.AuditTarget(b)
}

// registryTarget returns the name of the changed object, from the event that its registration has emitted.
func registryTarget(events []command.Event, version int32) string {
	for _, e := range events {
		if e.Exec.IsZero() && e.Ref != "" {
			return command.VersionedName(e.Ref, version)
		}
	}
	return ""
}

// appendAudit links a record to its chain, and deletes the oldest record of a full chain.
func appendAudit(s *state.State, r access.Record) {
	last := s.Access.Chains[r.Chain-1].Last
	if previous, ok := s.Audit.Get(state.AuditKey{Chain: r.Chain, Number: last}); ok {
		r.Previous = previous.Sum()
	}
	r.Number, r.Index, r.Time, r.Target = last+1, s.Index, int64(s.Now), command.Truncate(r.Target)
	s.Audit.Put(state.AuditKey{Chain: r.Chain, Number: r.Number}, r)
	if capacity := capacityOf(r.Chain); r.Number > capacity {
		s.Audit.Drop(state.AuditKey{Chain: r.Chain, Number: r.Number - capacity})
	}
	changeAccess(s, func(a *state.AccessSettings) { a.Chains[r.Chain-1].Last = r.Number })
	s.Out.Audited = true
}

func capacityOf(chain access.Chain) uint64 {
	if chain == access.ChainDenied {
		return MaxDeniedRecords
	}
	return MaxAuditRecords
}

// RecordDenials appends denied calls to the audit log.
func RecordDenials(s *state.State, c *command.RecordDenials) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	for _, d := range c.Denials {
		appendAudit(s, access.Record{
			Chain: access.ChainDenied, Namespace: d.Namespace, Subject: access.Subject(command.Truncate(string(d.Subject))), Token: d.Token, Source: command.Truncate(d.Source),
			Operation: command.Truncate(d.Operation), Action: "call.deny", Outcome: command.Truncate(d.Reason), Count: d.Count,
		})
	}
	return command.Result{}, nil
}

// SetAuditSink sets or removes the audit sink. A new sink starts at the oldest stored record.
func SetAuditSink(s *state.State, c *command.SetAuditSink) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	if s.Access.AuditSink == c.Sink {
		return command.Result{Repeated: true}, nil
	}
	changeAccess(s, func(a *state.AccessSettings) {
		a.AuditSink = c.Sink
		for i := range a.Chains {
			a.Chains[i].Delivered = 0
		}
	})
	return command.Result{}, nil
}

// AcknowledgeAudit advances the delivery cursor of an audit chain. It ignores a stale acknowledgement.
func AcknowledgeAudit(s *state.State, c *command.AcknowledgeAudit) (command.Result, *command.Rejection) {
	a := SettingsOfAccess(s)
	if at := a.Chains[c.Chain-1]; a.AuditSink != c.Sink || c.Number <= at.Delivered || c.Number > at.Last {
		return command.Result{Ignored: true}, nil
	}
	changeAccess(s, func(a *state.AccessSettings) { a.Chains[c.Chain-1].Delivered = c.Number })
	return command.Result{}, nil
}

// AuditChain describes one chain of the audit log. All fields are zero while it is empty.
type AuditChain struct {
	// First and Last are the numbers of the oldest and the newest stored record.
	First, Last uint64
	// Delivered is the number of the newest record that the sink has acknowledged. If it is below First - 1,
	// the sink has missed records.
	Delivered uint64
	// Head is the hash of the newest record.
	Head access.Hash
}

// DescribeAuditChain implements View.AuditChain.
func DescribeAuditChain(s *state.State, chain access.Chain) AuditChain {
	if chain.String() == "" {
		return AuditChain{}
	}
	at := SettingsOfAccess(s).Chains[chain-1]
	head, ok := s.Audit.Get(state.AuditKey{Chain: chain, Number: at.Last})
	if !ok {
		return AuditChain{}
	}
	return AuditChain{First: 1 + at.Last - min(at.Last, capacityOf(chain)), Last: at.Last, Delivered: at.Delivered, Head: head.Sum()}
}

// AuditRecords implements View.AuditRecords.
func AuditRecords(s *state.State, chain access.Chain, from uint64, descending bool) iter.Seq[access.Record] {
	return func(yield func(access.Record) bool) {
		c := DescribeAuditChain(s, chain)
		n := max(from, c.First)
		if descending {
			n = min(cmp.Or(from, c.Last), c.Last)
		}
		for {
			r, ok := s.Audit.Get(state.AuditKey{Chain: chain, Number: n})
			if !ok || !yield(r) {
				return
			}
			if descending {
				n--
			} else {
				n++
			}
		}
	}
}
