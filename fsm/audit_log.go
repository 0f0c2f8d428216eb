package fsm

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of the audit log. A record uses about 300 bytes of memory.
const (
	// MaxAuditRecords is the number of records that the chains access and work each keep.
	MaxAuditRecords = 100_000
	// MaxDeniedRecords is the number of records that the chain denied keeps. Anonymous callers can fill it.
	MaxDeniedRecords = 10_000
	// MaxDenials limits the records of one RecordDenials.
	MaxDenials = 20

	auditChains = 3
)

func capacityOf(chain access.Chain) uint64 {
	if chain == access.ChainDenied {
		return MaxDeniedRecords
	}
	return MaxAuditRecords
}

// chainCursor holds the numbers of a chain's newest record, and of the newest that the sink has acknowledged.
type chainCursor struct{ last, delivered uint64 }

type auditKey struct {
	chain  access.Chain
	number uint64
}

func compareAudit(a, b auditKey) int {
	return cmp.Or(cmp.Compare(a.chain, b.chain), cmp.Compare(a.number, b.number))
}

func auditRowFields(f *store.Codec, k *auditKey, r *access.Record) {
	store.Num(f, 1, &r.Chain)
	store.Num(f, 2, &r.Number)
	store.Num(f, 3, &r.Index)
	store.Signed(f, 4, &r.Time)
	store.Num(f, 5, &r.Namespace)
	store.Str(f, 6, &r.Subject)
	store.Num(f, 7, &r.Token)
	store.Str(f, 8, &r.Source)
	store.Str(f, 9, &r.Operation)
	store.Str(f, 10, &r.Action)
	store.Str(f, 11, &r.Target)
	store.Str(f, 12, &r.Outcome)
	store.Num(f, 13, &r.Count)
	f.Fixed(14, r.Previous[:])
	if f.Reading() {
		*k = auditKey{r.Chain, r.Number}
	}
}

// appendAudit links a record to its chain, and deletes the oldest record of a full chain.
func (s *State) appendAudit(r access.Record) {
	last := s.access.chains[r.Chain-1].last
	if previous, ok := s.audit.Get(auditKey{r.Chain, last}); ok {
		r.Previous = previous.Sum()
	}
	r.Number, r.Index, r.Time, r.Target = last+1, s.index, int64(s.now), cut(r.Target)
	s.audit.Put(auditKey{r.Chain, r.Number}, r)
	if capacity := capacityOf(r.Chain); r.Number > capacity {
		s.audit.Drop(auditKey{r.Chain, r.Number - capacity})
	}
	s.changeAccess(func(a *accessSettings) { a.chains[r.Chain-1].last = r.Number })
	s.out.Audited = true
}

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
	return first(checkName("action", c.Action, true), checkText("target", c.Target))
}

// RecordDenials writes a node's summary of the calls that it has refused.
type RecordDenials struct{ Denials []Denial }

// Denial counts the refused calls of one caller and operation.
type Denial struct {
	Subject                   access.Subject
	Token                     access.TokenID
	Source, Operation, Reason string
	Count                     uint64
}

func (c *RecordDenials) fields(f *store.Codec) { store.List(f, 1, &c.Denials, (*Denial).fields) }

func (d *Denial) fields(f *store.Codec) {
	store.Str(f, 1, &d.Subject)
	store.Num(f, 2, &d.Token)
	store.Str(f, 3, &d.Source)
	store.Str(f, 4, &d.Operation)
	store.Str(f, 5, &d.Reason)
	store.Num(f, 6, &d.Count)
}

func (c *RecordDenials) validate() (rej *Rejection) {
	if len(c.Denials) == 0 || len(c.Denials) > MaxDenials {
		return badField("denials", "needs 1 to ", itoa(MaxDenials), " entries")
	}
	for _, d := range c.Denials {
		rej = first(rej, checkText("subject", string(d.Subject)), checkText("source", d.Source), checkText("operation", d.Operation), checkText("reason", d.Reason))
	}
	return rej
}

func (s *State) doRecordDenials(c *RecordDenials) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	for _, d := range c.Denials {
		s.appendAudit(access.Record{
			Chain: access.ChainDenied, Subject: access.Subject(cut(string(d.Subject))), Token: d.Token, Source: cut(d.Source),
			Operation: cut(d.Operation), Action: "call.deny", Outcome: cut(d.Reason), Count: d.Count,
		})
	}
	return Result{}, nil
}

// SetAuditSink sets the sink that receives the audit log, starting with the oldest stored record. An empty
// sink removes it.
type SetAuditSink struct{ Sink string }

func (c *SetAuditSink) auditTarget() string { return cmp.Or(c.Sink, "none") }

func (c *SetAuditSink) fields(f *store.Codec) { store.Str(f, 1, &c.Sink) }

func (c *SetAuditSink) validate() *Rejection {
	if rej := checkName("sink", c.Sink, false); rej != nil || c.Sink == "" {
		return rej
	}
	listener := append(expr.AppendString([]byte(`{"name":"audit","sink":`), c.Sink), '}')
	if parsed, problems := def.ParseListener(listener); parsed == nil {
		return badField("sink", problems[0].Message)
	}
	return nil
}

func (s *State) doSetAuditSink(c *SetAuditSink) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	if s.access.auditSink == c.Sink {
		return Result{Repeated: true}, nil
	}
	s.changeAccess(func(a *accessSettings) {
		a.auditSink = c.Sink
		for i := range a.chains {
			a.chains[i].delivered = 0
		}
	})
	return Result{}, nil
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
		return badField("chain", "must be access, work or denied")
	}
	return checkName("sink", c.Sink, true)
}

func (s *State) doAcknowledgeAudit(c *AcknowledgeAudit) (Result, *Rejection) {
	a := s.settingsOfAccess()
	if at := a.chains[c.Chain-1]; a.auditSink != c.Sink || c.Number <= at.delivered || c.Number > at.last {
		return Result{Ignored: true}, nil
	}
	s.changeAccess(func(a *accessSettings) { a.chains[c.Chain-1].delivered = c.Number })
	return Result{}, nil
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

// AuditChain describes a chain.
//
//go:noinline
func (v View) AuditChain(chain access.Chain) AuditChain {
	return stateOf(v).auditChain(chain)
}

// auditChain implements View.AuditChain.
func (s *State) auditChain(chain access.Chain) AuditChain {
	if chain.String() == "" {
		return AuditChain{}
	}
	at := s.settingsOfAccess().chains[chain-1]
	head, ok := s.audit.Get(auditKey{chain, at.last})
	if !ok {
		return AuditChain{}
	}
	return AuditChain{First: 1 + at.last - min(at.last, capacityOf(chain)), Last: at.last, Delivered: at.delivered, Head: head.Sum()}
}

// AuditSink returns the sink of the audit log, or an empty string.
//
//go:noinline
func (v View) AuditSink() string { return stateOf(v).settingsOfAccess().auditSink }

// AuditRecords returns the stored records of a chain, starting at a number. With descending set, it goes
// towards older records, and 0 starts at the newest.
//
//go:noinline
func (v View) AuditRecords(chain access.Chain, from uint64, descending bool) iter.Seq[access.Record] {
	return stateOf(v).auditRecords(chain, from, descending)
}

// auditRecords implements View.AuditRecords.
func (s *State) auditRecords(chain access.Chain, from uint64, descending bool) iter.Seq[access.Record] {
	return func(yield func(access.Record) bool) {
		c := s.auditChain(chain)
		n := max(from, c.First)
		if descending {
			n = min(cmp.Or(from, c.Last), c.Last)
		}
		for {
			r, ok := s.audit.Get(auditKey{chain, n})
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
