package state

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
	"github.com/pawlhq/pawl/fsm/types"
)

// The keys of the search indexes.
type (
	// Index keys: time descending, so that a walk gives the newest first.
	TimeKey struct {
		Created types.Millis
		Exec    types.ExecID
	}
	TypeKey struct {
		Name    string
		Created types.Millis
		Exec    types.ExecID
	}
	StatusKey struct {
		Status  types.Status
		Name    string
		Created types.Millis
		Exec    types.ExecID
	}
	CorrelationKey struct {
		Corr string
		Exec types.ExecID
	}
	ParentKey struct{ Parent, Exec types.ExecID }
	OpenKey   struct {
		TaskType string // as clients see it
		Task     types.TaskID
	}
)

// NewestExec comes before every execution in the descending indexes.
var NewestExec = types.ExecID{Hi: 1<<64 - 1, Lo: 1<<64 - 1}

// FirstTime is earlier than the times of all executions.
const FirstTime types.Millis = -1 << 63

// LastTime is later than the times of all executions.
const LastTime types.Millis = 1<<63 - 1

// At is the position of an execution, or of one of its tasks.
func (k TimeKey) At(serial uint32) search.Position {
	return search.Position{Start: int64(k.Created), Exec: [2]uint64{k.Exec.Hi, k.Exec.Lo}, Serial: serial}
}

// CompareTime orders executions from the newest to the oldest.
func CompareTime(a, b TimeKey) int {
	if a.Created != b.Created {
		return cmp.Compare(b.Created, a.Created)
	}
	return b.Exec.Compare(a.Exec)
}

func timeFields(f *store.Codec, k *TimeKey, _ *None) {
	store.Signed(f, 1, &k.Created)
	command.ExecIDField(f, 2, &k.Exec)
}

func compareType(a, b TypeKey) int {
	switch {
	case a.Name != b.Name:
		return strings.Compare(a.Name, b.Name)
	case a.Created != b.Created:
		return cmp.Compare(b.Created, a.Created)
	}
	return b.Exec.Compare(a.Exec)
}

func typeFields(f *store.Codec, k *TypeKey, _ *None) {
	store.Str(f, 1, &k.Name)
	store.Signed(f, 2, &k.Created)
	command.ExecIDField(f, 3, &k.Exec)
}

func compareStatus(a, b StatusKey) int {
	switch {
	case a.Status != b.Status:
		return cmp.Compare(a.Status, b.Status)
	case a.Name != b.Name:
		return strings.Compare(a.Name, b.Name)
	case a.Created != b.Created:
		return cmp.Compare(b.Created, a.Created)
	}
	return b.Exec.Compare(a.Exec)
}

func statusFields(f *store.Codec, k *StatusKey, _ *None) {
	store.Num(f, 1, &k.Status)
	store.Str(f, 2, &k.Name)
	store.Signed(f, 3, &k.Created)
	command.ExecIDField(f, 4, &k.Exec)
}

func compareCorrelation(a, b CorrelationKey) int {
	return cmp.Or(strings.Compare(a.Corr, b.Corr), b.Exec.Compare(a.Exec))
}

func correlationFields(f *store.Codec, k *CorrelationKey, _ *None) {
	store.Str(f, 1, &k.Corr)
	command.ExecIDField(f, 2, &k.Exec)
}

func compareParent(a, b ParentKey) int {
	return cmp.Or(a.Parent.Compare(b.Parent), a.Exec.Compare(b.Exec))
}

func parentFields(f *store.Codec, k *ParentKey, _ *None) {
	command.ExecIDField(f, 1, &k.Parent)
	command.ExecIDField(f, 2, &k.Exec)
}

func compareOpen(a, b OpenKey) int {
	if a.TaskType != b.TaskType {
		return strings.Compare(a.TaskType, b.TaskType)
	}
	return a.Task.Compare(b.Task)
}

// openTaskIndex is a tree that is not stored, with the methods of a table.
type openTaskIndex struct{ tree *table.Tree[OpenKey, None] }

func (t *openTaskIndex) Len() int                   { return table.Len(t.tree) }
func (t *openTaskIndex) Get(k OpenKey) (None, bool) { return table.Get(t.tree, k) }
func (t *openTaskIndex) Has(k OpenKey) bool         { return table.Has(t.tree, k) }
func (t *openTaskIndex) Rank(k OpenKey) int         { return table.Rank(t.tree, k) }

func (t *openTaskIndex) All() iter.Seq2[OpenKey, None] {
	return func(yield func(OpenKey, None) bool) { t.scan(table.RangeAll, OpenKey{}, yield) }
}

func (t *openTaskIndex) From(k OpenKey) iter.Seq2[OpenKey, None] {
	return func(yield func(OpenKey, None) bool) { t.scan(table.RangeFrom, k, yield) }
}

// scan is not generic, so other packages know that yield does not escape.
//
//go:noinline
func (t *openTaskIndex) scan(r table.Range, k OpenKey, yield func(OpenKey, None) bool) {
	table.Scan(t.tree, r, k, yield)
}

// ShownType returns the task type that clients see for a step.
func ShownType(n *def.Node) string { return *TypeName(n) }

var forkType, waitType, noopType = "FORK", "WAIT", "NOOP"

// TypeName is ShownType as a pointer to a shared string, which the caller must not change.
func TypeName(n *def.Node) *string {
	switch {
	case n.Kind == def.Worker && n.Type == "SIMPLE", n.InCode():
		return &n.Name
	case n.Kind == def.Fork || n.Kind == def.DynamicFork:
		return &forkType
	case n.Called.Receives(), n.Kind == def.Request:
		return &waitType
	case n.Called != 0 && n.Kind == def.Noop:
		return &noopType
	}
	return &n.Type
}
