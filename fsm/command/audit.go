package command

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// RecordOperation only writes an audit record. The API boundary commits it before an operation that has no
// command of its own, such as a backup.
type RecordOperation struct{ Action, Target string }

func (c *RecordOperation) auditAction() string { return c.Action }
func (c *RecordOperation) auditTarget() string { return c.Target }

func (c *RecordOperation) fields(f *store.Codec) {
	store.Str(f, 1, &c.Action)
	store.Str(f, 2, &c.Target)
}

func (c *RecordOperation) validate() *Rejection {
	return FirstRejection(CheckName("action", c.Action, true), checkText("target", c.Target))
}

// RecordDenials writes a node's summary of the calls that it has refused.
type RecordDenials struct{ Denials []Denial }

func (c *RecordDenials) fields(f *store.Codec) { store.List(f, 1, &c.Denials, (*Denial).fields) }

func (c *RecordDenials) validate() (rej *Rejection) {
	if len(c.Denials) == 0 || len(c.Denials) > MaxDenials {
		return BadField("denials", "needs 1 to ", Itoa(MaxDenials), " entries")
	}
	for _, d := range c.Denials {
		rej = FirstRejection(rej, checkNamespace(d.Namespace), checkText("subject", string(d.Subject)), checkText("source", d.Source), checkText("operation", d.Operation), checkText("reason", d.Reason))
	}
	return rej
}

// MaxDenials limits the records of one RecordDenials.
const MaxDenials = 20

// Denial counts the refused calls of one caller and operation.
type Denial struct {
	Subject                   access.Subject
	Token                     access.TokenID
	Source, Operation, Reason string
	Count                     uint64
	Namespace                 types.Namespace
}

func (d *Denial) fields(f *store.Codec) {
	store.Str(f, 1, &d.Subject)
	store.Num(f, 2, &d.Token)
	store.Str(f, 3, &d.Source)
	store.Str(f, 4, &d.Operation)
	store.Str(f, 5, &d.Reason)
	store.Num(f, 6, &d.Count)
	store.Num(f, 7, &d.Namespace)
}

// SetAuditSink sets the sink that receives the audit log, starting with the oldest stored record. An empty
// sink removes it.
type SetAuditSink struct{ Sink string }

func (c *SetAuditSink) auditTarget() string { return cmp.Or(c.Sink, "none") }

func (c *SetAuditSink) fields(f *store.Codec) { store.Str(f, 1, &c.Sink) }

func (c *SetAuditSink) validate() *Rejection {
	if rej := CheckName("sink", c.Sink, false); rej != nil || c.Sink == "" {
		return rej
	}
	listener := append(expr.AppendString([]byte(`{"name":"audit","sink":`), c.Sink), '}')
	if parsed, problems := def.ParseListener(listener); parsed == nil {
		return BadField("sink", problems[0].Message)
	}
	return nil
}

// AcknowledgeAudit records that a sink has received the records of a chain up to a number. It is ignored
// if another sink has replaced that one.
type AcknowledgeAudit struct {
	Sink   string
	Chain  access.Chain
	Number uint64
}

func (c *AcknowledgeAudit) fields(f *store.Codec) {
	store.Str(f, 1, &c.Sink)
	store.Num(f, 2, &c.Chain)
	store.Num(f, 3, &c.Number)
}

func (c *AcknowledgeAudit) validate() *Rejection {
	if c.Chain.String() == "" {
		return BadField("chain", "must be access, work or denied")
	}
	return CheckName("sink", c.Sink, true)
}
