package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Intervention is an operation, such as a pause or a retry, that a client performed on an execution. The
// values of Verb are stored and are part of the API.
type Intervention struct {
	Verb     string
	Reason   string
	At       types.Millis
	Ref      string // reference name of the step, if the operation targeted one
	Assignee string // the new assignee, for assign
	By       string // the authenticated subject; empty in a cluster without a key
}

// Fields encodes or decodes the intervention.
func (i *Intervention) Fields(f *store.Codec) {
	store.Str(f, 1, &i.Verb)
	store.Str(f, 2, &i.Reason)
	store.Signed(f, 3, &i.At)
	store.Str(f, 4, &i.Ref)
	store.Str(f, 5, &i.Assignee)
	store.Str(f, 6, &i.By)
}

// InterventionsRecorded is the State version from which executions record their interventions.
const InterventionsRecorded = command.Version4

// Limits on stored interventions.
const (
	// MaxInterventions is the limit per execution. The oldest are deleted first.
	MaxInterventions = 100
	// MaxInterventionReason is the length in bytes at which a reason is truncated.
	MaxInterventionReason = 1 << 10
)

// trace holds the interventions of an execution, and is nil if there are none. It is immutable. The interventions
// are encoded as one payload, so that a change to the execution does not hash them again.
type trace struct{ encoded Data }

func (t *trace) fields(f *store.Codec) { DataField(f, 1, &t.encoded) }

func (t *trace) Bytes() []byte {
	if t == nil {
		return nil
	}
	return t.encoded.Raw
}

func (t *trace) List() (list []Intervention) {
	f := store.Read(t.Bytes())
	store.List(&f, 1, &list, (*Intervention).Fields)
	return list
}

func (t *trace) With(i Intervention) *trace {
	list := append(t.List(), i)
	list = list[max(0, len(list)-MaxInterventions):]
	var f store.Codec
	store.List(&f, 1, &list, (*Intervention).Fields)
	return &trace{RawData(f.Written())}
}
