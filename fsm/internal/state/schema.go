package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Schema is a registered version.
type Schema struct {
	Parsed           *def.Schema
	Created, Updated types.Millis
}

func schemaFields(f *store.Codec, k *DefinitionKey, x *Schema) {
	store.Str(f, 1, &k.Name)
	store.Signed(f, 2, &k.Version)
	store.Parsed(f, 3, &x.Parsed, func(x *def.Schema) []byte { return x.Source }, def.ParseSchema)
	store.Signed(f, 4, &x.Created)
	store.Signed(f, 5, &x.Updated)
	if f.Reading() && x.Parsed != nil && (x.Parsed.Name != k.Name || x.Parsed.Version != k.Version) {
		f.Fail(command.ErrCorrupt)
	}
}

// Question is a payload of an execution that waits for the answer, or what the machine was
// told of the end of a task.
type Question struct {
	Payload Data
	Output  bool   // of the execution's end, not of its start
	Passed  bool   // it matches, and the end is about to come
	Replace bool   // of a task: it takes the place of what earlier reports left
	Reason  string // likewise: what was said beside it
}

// questionFields encodes a row. The serial in its key is 0 for an execution.
func questionFields(f *store.Codec, k *types.TaskID, q *Question) {
	command.ExecIDField(f, 1, &k.Exec)
	DataField(f, 2, &q.Payload)
	f.Flag(3, &q.Output)
	f.Flag(4, &q.Passed)
	store.Num(f, 5, &k.Serial)
	f.Flag(6, &q.Replace)
	store.Str(f, 7, &q.Reason)
}
