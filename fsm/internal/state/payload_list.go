package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
)

// Each stored record lists its payloads once, in this file. Spilling and archiving iterate over these lists.
// TestEveryStoredPayloadIsDeclared fails if a Data field is neither listed nor exempt.

// PayloadUse is a set of the mechanisms that handle a payload. Only CanSpill may change freely. The other flags of an
// existing payload determine a stored format or the effect of log entries.
type PayloadUse uint8

const (
	CanSpill       PayloadUse = 1 << iota // it moves to disk when it is idle
	InChunk                               // a chunked archive stores it outside its row; it must not be in a nested struct
	InEstimate                            // it counts in Remains.Bytes, which decides how an execution is archived
	InWork                                // it counts in the work that archiving costs
	InPart                                // it counts in the size of a part of command.RecallExecution
	InProgressSize                        // it counts in the sizes that ProgressIsSized describes

	inAllSizes = InEstimate | InWork | InPart
	allUses    = CanSpill | InChunk | inAllSizes
)

// ProgressIsSized is the State version from which checkpoints and stall errors count in Remains.Bytes, and in the size
// of a part that would otherwise be too large to load.
const ProgressIsSized = command.Version18

// PayloadField points to one payload of a record.
type PayloadField struct {
	Data *Data
	Uses PayloadUse
}

// PayloadList holds the payloads of one record. It is an array to avoid an allocation, and unused elements are zero.
type PayloadList [8]PayloadField

// PayloadAccess specifies whether the caller of a payloads method may replace the payloads.
type PayloadAccess bool

const (
	// The values of PayloadAccess.
	ForReading PayloadAccess = false
	// ForWriting requires a shallow copy of the record. The method then copies each nested struct that has a payload.
	ForWriting PayloadAccess = true
)

// nested returns the struct that a field points to. For writing, it first replaces the struct with a copy.
func nested[T any](access PayloadAccess, field **T) *T {
	if access == ForWriting {
		return Unshare(field)
	}
	return *field
}

// Size returns the total size of the payloads that have a use.
func (list PayloadList) Size(use PayloadUse) (n int) {
	for _, p := range &list {
		if p.Uses&use != 0 {
			n += p.Data.Size()
		}
	}
	return n
}

// Largest returns the size of the largest payload that has a use.
func (list PayloadList) Largest(use PayloadUse) (n int) {
	for _, p := range list {
		if p.Uses&use != 0 {
			n = max(n, p.Data.Size())
		}
	}
	return n
}

// AppendTo appends the payloads that have a use.
func (list PayloadList) AppendTo(selected []*Data, use PayloadUse) []*Data {
	for _, p := range list {
		if p.Uses&use != 0 {
			selected = append(selected, p.Data)
		}
	}
	return selected
}

// Spill moves the payloads above a size out of memory. The list must have been created for writing.
func (list PayloadList) Spill(above int, to store.Spill) {
	for _, p := range list {
		if p.Uses&CanSpill != 0 {
			*p.Data = p.Data.Spilled(above, to)
		}
	}
}

// Payloads lists the payloads of the execution and of its nested structs.
func (e *Execution) Payloads(access PayloadAccess) PayloadList {
	if access == ForWriting {
		e.Detach() // Later entries change these nested structs in place, so the copy needs all of them.
	}
	list := PayloadList{
		{&e.Input, CanSpill | InChunk | InEstimate | InWork},
		{&e.Output, CanSpill | InChunk | InEstimate | InWork},
		{&e.Variables, CanSpill | InEstimate | InWork},
	}
	if e.Saga != nil {
		list[3] = PayloadField{&e.Saga.Output, CanSpill}
	}
	if e.Function != nil && e.Function.Stop != nil {
		list[4] = PayloadField{&nested(access, &e.Function.Stop).Output, CanSpill}
	}
	if e.Links != nil && e.Links.Options != nil {
		list[5] = PayloadField{&e.Links.Options.SignalKeys, InEstimate}
	}
	if e.Trace != nil {
		list[6] = PayloadField{&e.Trace.encoded, InEstimate | InWork}
	}
	if e.Links != nil && e.Links.ChildMarks != nil {
		list[7] = PayloadField{&e.Links.ChildMarks.Encoded, InEstimate | InWork}
	}
	return list
}

// Payloads lists the task's input, output, loop items, checkpoint, stall error and shared stack trace.
func (t *Task) Payloads(access PayloadAccess) PayloadList {
	list := PayloadList{{&t.Input, allUses}, {&t.Output, allUses}}
	if t.Rare != nil && t.Rare.Items != nil {
		items := nested(access, &nested(access, &t.Rare).Items)
		list[2] = PayloadField{&items.List, CanSpill | InEstimate}
	}
	if t.HasProgress() {
		p := nested(access, &nested(access, &t.Rare).progress)
		list[3] = PayloadField{&p.Checkpoint, CanSpill | InProgressSize}
		list[4] = PayloadField{&p.StallError, CanSpill | InProgressSize}
		list[5] = PayloadField{&p.Stack, InProgressSize}
	}
	return list
}

// Payloads lists the source of the compensation's step.
func (x *Fragment) Payloads(PayloadAccess) PayloadList {
	return PayloadList{{&x.Compensation, InEstimate}}
}

// Payloads lists the text of the line.
func (l *Logged) Payloads(PayloadAccess) PayloadList {
	return PayloadList{{&l.Text, CanSpill | InEstimate | InPart}}
}

// Payloads lists the body of the message.
func (m *Message) Payloads(PayloadAccess) PayloadList {
	return PayloadList{{&m.Body, CanSpill | inAllSizes}}
}

// Payloads lists the compensation's step and input.
func (c *RecordedCompensation) Payloads(PayloadAccess) PayloadList {
	return PayloadList{{&c.Step, inAllSizes}, {&c.Input, CanSpill | inAllSizes}}
}

// Payloads lists the contents of the page.
func (p *StreamPage) Payloads(PayloadAccess) PayloadList { return PayloadList{{&p.Batches, allUses}} }

// Payloads returns an empty list.
func (*LatestRow) Payloads(PayloadAccess) PayloadList { return PayloadList{} }

// The following records are never archived.

// Payloads lists the entity's state.
func (x *Entity) Payloads(PayloadAccess) PayloadList { return PayloadList{{&x.State, CanSpill}} }

// Payloads lists the payload that waits for its schema check.
func (q *Question) Payloads(PayloadAccess) PayloadList { return PayloadList{{&q.Payload, CanSpill}} }

// Payloads lists the cached output.
func (c *Cached) Payloads(PayloadAccess) PayloadList { return PayloadList{{&c.Output, CanSpill}} }

// Payloads lists the payload of the message.
func (m *Published) Payloads(PayloadAccess) PayloadList { return PayloadList{{&m.Payload, CanSpill}} }

// Payloads lists the body of the notice.
func (n *Notice) Payloads(PayloadAccess) PayloadList { return PayloadList{{&n.Body, CanSpill}} }

// Unshare replaces a struct that a View may see with a copy, and returns the copy.
func Unshare[T any](p **T) *T {
	own := **p
	*p = &own
	return &own
}
