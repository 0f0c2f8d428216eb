package command

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// RecallExecution loads an archived execution into State. A large execution is loaded in several parts, and becomes
// visible with the last part.
type RecallExecution struct {
	Exec   types.ExecID
	Left   uint64   // Kept.Left: the index of the entry that archived this copy
	Body   []byte   // a part of Kept.Body
	Shared [][]byte // Kept.Shared, in the first part only
	Part   uint32   // from 1
	Parts  uint32
}

func (*RecallExecution) maxBytes() int { return MaxPieces * PieceBytes }

func (c *RecallExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Num(f, 2, &c.Left)
	f.Bytes(3, &c.Body)
	store.Each(f, 4, &c.Shared, (*store.Codec).Bytes)
	store.Num(f, 5, &c.Part)
	store.Num(f, 6, &c.Parts)
}

func (c *RecallExecution) validate() *Rejection {
	if c.Part == 0 || c.Part > c.Parts {
		return BadField("part", "must be from 1 to the number of parts")
	}
	return checkExec("execution", c.Exec)
}

// Outside is the evidence that the proposer of a command found in the archive.
type Outside struct {
	At uint64 // index of the View as of which the archive was read

	// Key is the KeyTerm of an idempotency key, and Holder the newest archived execution with that
	// key, or zero. Versions before 8 have no Key.
	Key    uint64
	Holder types.ExecID

	// These describe the archived copy that the command deletes or restores, as in Kept. Key is then
	// that of the copy. Versions before 8 have only Left, and only for a deletion.
	Left       uint64
	LeftAt     types.Micros
	Definition string
	Status     types.Status

	// Differs is the result of DiffersFromHolder.
	Differs bool
}

// AcceptLoss gives up the history of the entries after From up to and including To. Calls no longer
// wait for it, every node drops the rest of it, and the idempotency keys of its executions are free.
type AcceptLoss struct{ From, To uint64 }

func (c *AcceptLoss) fields(f *store.Codec) {
	store.Num(f, 1, &c.From)
	store.Num(f, 2, &c.To)
}

func (c *AcceptLoss) validate() *Rejection {
	if c.From >= c.To {
		return BadField("to", "must be greater than from")
	}
	return nil
}

// SetStay sets how long finished executions stay in memory.
type SetStay struct{ For types.Millis } // 0 selects the default

func (c *SetStay) fields(f *store.Codec) { store.Signed(f, 1, &c.For) }

func (c *SetStay) validate() *Rejection {
	if c.For != 0 && (c.For < MinStay || c.For > MaxStay) {
		return BadField("for", "is ", Itoa(int64(c.For)), " ms; ", Itoa(int64(MinStay)), " to ", Itoa(int64(MaxStay)), " are allowed, or 0 for the default")
	}
	return nil
}

const (
	MinStay types.Millis = 1_000      // the minimum that SetStay accepts
	MaxStay types.Millis = 86_400_000 // the maximum that SetStay accepts
)

// SetRetention sets the retention of finished executions: those of a definition, those with a status, or all that
// no more specific rule covers.
type SetRetention struct {
	Definition string       // empty: all
	Status     types.Status // a terminal status; 0: all
	Retain
	Remove bool // deletes the rule instead
}

func (c *SetRetention) auditTarget() string { return cmp.Or(c.Definition, "all definitions") }

func (c *SetRetention) fields(f *store.Codec) {
	store.Str(f, 1, &c.Definition)
	store.Num(f, 2, &c.Status)
	store.Signed(f, 3, &c.Age)
	store.Num(f, 4, &c.Number)
	f.Flag(5, &c.Remove)
	store.Num(f, 6, &c.Bytes)
}

func (c *SetRetention) validate() *Rejection {
	switch {
	case c.Status != 0 && !c.Status.Terminal() || c.Status > types.Terminated:
		return BadField("status", "must be COMPLETED, FAILED, TIMED_OUT or TERMINATED")
	case c.Age < 0:
		return BadField("age", "must not be negative")
	}
	return CheckName("definition", c.Definition, false)
}

// Retain sets the retention limits of archived executions.
type Retain struct {
	Age    types.Millis // maximum time since they finished; 0: no limit
	Number uint64       // maximum count, keeping the newest; 0: no limit
	Bytes  uint64       // maximum disk space per node, keeping the newest; 0: no limit
}

// CutRetention expires the oldest executions of a rule whose count or size limit is exceeded.
type CutRetention struct {
	Definition string // Definition and Status identify the rule
	Status     types.Status
	Cut        types.Micros // executions with a Kept.LeftAt up to this time expire
}

func (c *CutRetention) auditTarget() string { return cmp.Or(c.Definition, "all definitions") }

func (c *CutRetention) fields(f *store.Codec) {
	store.Str(f, 1, &c.Definition)
	store.Num(f, 2, &c.Status)
	store.Signed(f, 3, &c.Cut)
}

func (c *CutRetention) validate() *Rejection { return CheckName("definition", c.Definition, false) }
