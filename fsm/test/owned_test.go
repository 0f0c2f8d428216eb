package fsm_test

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The reasons why a table with an execution id in its key needs no row in archive.OwnedTables.
const (
	onlyOpenTasks  = "only open tasks have rows, and an execution ends its tasks before it is purged"
	executionIndex = "conceal deletes this index of executions, and unarchive or finishLoad rebuilds it"
	taskIndex      = "removeTask deletes this index of tasks, and putRecords rebuilds it"
)

// unownedTables have no rows left once their execution is purged, which checkNoOrphans verifies.
var unownedTables = map[string]string{
	"Executions": "it is the owner",

	"Ready": onlyOpenTasks, "Leases": onlyOpenTasks, "Waits": onlyOpenTasks, "Hooks": onlyOpenTasks, "OpenTasks": onlyOpenTasks,
	"ChunkCounts": onlyOpenTasks, "Stalled": onlyOpenTasks, "ParkedCalls": onlyOpenTasks, "Fronts": onlyOpenTasks,
	"WaitlistMembers": onlyOpenTasks, "Subqueued": onlyOpenTasks, "FailFast": onlyOpenTasks, "StallIndex": onlyOpenTasks,

	"ByTime": executionIndex, "ByType": executionIndex, "ByStatus": executionIndex, "ByCorrelation": executionIndex,
	"ByParent": executionIndex, "SharedKeys": executionIndex, "Dormant": executionIndex,

	"Iterations": taskIndex, "Bad": taskIndex, "EqualCalls": taskIndex,

	"Questions":       "a schema check is deleted when its task or execution ends",
	"BuildWork":       "a build counts an execution only until it has ended and started its failure workflow",
	"PendingRequests": "a request ends or moves when its target ends",
}

// outlivingTables may have rows whose execution has been purged.
var outlivingTables = map[string]string{
	"Awaits":       "a schedule owns the row",
	"CallOrder":    "the called execution or an agenda item releases the row",
	"EntityLeases": "an entity owns the row until the lease expires",
}

// undeclaredPayloads are the stored Data fields that no payloads method lists.
var undeclaredPayloads = map[string]string{
	"Executions.Method.State":  "it is cleared when the call ends, so it is never archived",
	"Executions.Revival.Input": "it exists only during a repair, so it is never archived",
	"Uploads.Pieces[0]":        "spillUpload spills the pieces, whose number varies",
	"Plans.Source":             registeredDocument,
	"Receivers.Source":         registeredDocument,
	"Revisions.Source":         registeredDocument,
	"Schedules.Source":         registeredDocument,
	"Triggers.Source":          registeredDocument,
}

const registeredDocument = "it is a registered document, which stays in memory"

// reflectedTable describes a field of tables.
type reflectedTable struct {
	reflect.StructField
	row     reflect.Type // never a pointer
	execIDs [][]int      // the field indexes of each execution id in the key
}

// reflectedTables recognises a table by its method Get.
var reflectedTables = sync.OnceValue(func() (all []reflectedTable) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[state.State]()) {
		get, ok := reflect.PointerTo(field.Type).MethodByName("Get")
		if !ok || field.Anonymous {
			continue
		}
		row := get.Type.Out(0)
		if row.Kind() == reflect.Pointer {
			row = row.Elem()
		}
		all = append(all, reflectedTable{field, row, execIDsIn(get.Type.In(get.Type.NumIn()-1), nil)})
	}
	return all
})

func execIDsIn(key reflect.Type, index []int) (found [][]int) {
	if key == reflect.TypeFor[types.ExecID]() {
		return [][]int{index}
	}
	for i := 0; key.Kind() == reflect.Struct && i < key.NumField(); i++ {
		found = append(found, execIDsIn(key.Field(i).Type, append(slices.Clone(index), i))...)
	}
	return found
}

// in returns a pointer to the table of a State.
func (x reflectedTable) in(s *state.State) reflect.Value {
	return reflect.NewAt(x.Type, reflect.ValueOf(s).Elem().FieldByIndex(x.Index).Addr().UnsafePointer())
}

func (x reflectedTable) spills(s *state.State) bool {
	return slices.ContainsFunc([]string{"Packer", "Shedder"}, func(name string) bool {
		field := x.in(s).Elem().FieldByName(name)
		return field.IsValid() && !field.IsNil()
	})
}

func TestEveryTableOfAnExecutionIsDeclared(t *testing.T) {
	listed := map[string]int{}
	for _, table := range archive.OwnedTables {
		listed[table.Name]++
	}
	for _, exempt := range []map[string]string{unownedTables, outlivingTables} {
		for name := range exempt {
			listed[name]++
		}
	}
	for _, table := range reflectedTables() {
		if len(table.execIDs) == 0 {
			continue
		}
		if n := listed[table.Name]; n != 1 {
			t.Errorf("table %s has an execution id in its key: got %d entries in ownedTables, unownedTables and outlivingTables, want 1", table.Name, n)
		}
		delete(listed, table.Name)
	}
	for name := range listed {
		t.Errorf("%s is listed, but is not a table with an execution id in its key", name)
	}
}

func TestEveryOwnedTableHasValidColumns(t *testing.T) {
	lastTag := 1 // of the execution record
	for _, table := range archive.OwnedTables {
		if p := table.Purge; table.Verify == nil || p.Phase == 0 || (p.Delete == nil) != (p.Phase == archive.WithTask) {
			t.Errorf("table %s: verify is nil, or the purge phase does not match its function", table.Name)
		}
		a := table.Archive
		if a == nil {
			continue
		}
		if a.Tag <= lastTag || a.Tag == archive.QueuesTag || a.Placement == 0 {
			t.Errorf("table %s: got the tag %d and the placement %d, want an unused tag above %d and a placement", table.Name, a.Tag, a.Placement, lastTag)
		}
		lastTag = a.Tag
		var r state.Remains
		list := reflect.ValueOf(a.Rows(&r)).Elem()
		list.Set(reflect.MakeSlice(list.Type(), 1, 1))
		fill(list.Index(0), table.Name)
		if store.Measure(func(f *store.Codec) { a.Fields(&r, f, a.Tag) }) == 0 {
			t.Errorf("table %s: the column fields does not encode the list that the column rows returns", table.Name)
		}
	}
}

// filledRow returns a pointer to a row in which every field is set, and the row's Data fields by name.
func (x reflectedTable) filledRow() (reflect.Value, map[string]*state.Data) {
	row, fields := reflect.New(x.row), map[string]*state.Data{}
	for _, leaf := range fill(row.Elem(), x.Name) {
		if d, ok := leaf.v.Addr().Interface().(*state.Data); ok {
			fields[leaf.name] = d
		}
	}
	return row, fields
}

func declaredPayloads(row reflect.Value, access state.PayloadAccess) state.PayloadList {
	if x, ok := row.Interface().(interface {
		Payloads(state.PayloadAccess) state.PayloadList
	}); ok {
		return x.Payloads(access)
	}
	return state.PayloadList{}
}

func TestEveryStoredPayloadIsDeclared(t *testing.T) {
	s, stored := apply.NewState(0), map[string]bool{}
	for _, table := range reflectedTables() {
		row, fields := table.filledRow()
		list := declaredPayloads(row, state.ForReading)
		for name, d := range fields {
			stored[name] = true
			declared := slices.ContainsFunc(list[:], func(p state.PayloadField) bool { return p.Data == d && p.Uses != 0 })
			if declared == (undeclaredPayloads[name] != "") {
				t.Errorf("%s must be listed either by the method %s.payloads or in undeclaredPayloads", name, table.row.Name())
			}
		}
		if list.Size(state.CanSpill) > 0 && !table.spills(s) {
			t.Errorf("table %s has a payload with canSpill, but neither a Packer nor a Shedder", table.Name)
		}
	}
	for name := range undeclaredPayloads {
		if !stored[name] {
			t.Errorf("%s is exempt, but is not a stored payload", name)
		}
	}
}

// Spilling and chunking replace the payloads of a shallow copy, while a View may read the original.
func TestEveryPayloadIsReplacedOnlyInACopy(t *testing.T) {
	for _, table := range reflectedTables() {
		row, fields := table.filledRow()
		own := reflect.New(table.row)
		own.Elem().Set(row.Elem())
		replaced := declaredPayloads(own, state.ForReading).AppendTo(nil, state.InChunk)
		replaced = declaredPayloads(own, state.ForWriting).AppendTo(replaced, state.CanSpill)
		for name, d := range fields {
			if slices.Contains(replaced, d) {
				t.Errorf("%s is shared with the original record; reach it through nested, and do not declare inChunk", name)
			}
		}
	}
}

// checkNoOrphans fails if a key names an execution that State does not have.
func checkNoOrphans(t testing.TB, s *state.State) {
	t.Helper()
	for _, table := range reflectedTables() {
		if len(table.execIDs) == 0 || outlivingTables[table.Name] != "" {
			continue
		}
		owner := table.execIDs[len(table.execIDs)-1] // The first id in ByParent is that of the parent.
		for key := range table.in(s).MethodByName("All").Call(nil)[0].Seq2() {
			key = key.FieldByIndex(owner)
			id := types.ExecID{Hi: key.FieldByName("Hi").Uint(), Lo: key.FieldByName("Lo").Uint()}
			if _, ok := s.Executions.Get(id); !ok {
				t.Fatalf("index %d: table %s has a row of the purged execution %s", s.Index, table.Name, id)
			}
		}
	}
}

// readRowByRow encodes the rows of an execution in one table. It resumes the read after each row.
func readRowByRow(t *testing.T, s *state.State, e *state.Execution, table *archive.Archiving, count int) []byte {
	t.Helper()
	var r state.Remains
	next := archive.RowPosition{}
	for n := 1; n <= count; n++ {
		next = table.Read(s, e, &r, next, r.Bytes)
		if got, done := table.Rows(&r).Len(), next == (archive.RowPosition{}); got != n || done != (n == count) {
			t.Fatalf("tag %d: got %d rows and the position %v, want %d of %d rows", table.Tag, got, next, n, count)
		}
	}
	b, _ := archive.EncodeRemains(&r)
	return b
}

// withAllOwnedRows returns an execution that has at least two rows in each archived table.
func withAllOwnedRows(w *twin) types.ExecID {
	dynamic := `{"name":"d","taskReferenceName":"REF","type":"DYNAMIC","dynamicTaskNameParam":"n","inputParameters":{"n":"a"}}`
	w.define(workflow("owner", stepWithUndo("n1", `"type":"NOOP"`, ""), stepWithUndo("n2", `"type":"NOOP"`, ""),
		strings.Replace(dynamic, "REF", "d1", 1), strings.Replace(dynamic, "REF", "d2", 1)))
	id := w.start("owner", `{}`)
	for range 2 {
		l := w.mustPoll("a")
		w.must(&command.PushMessage{Exec: id, Message: []byte(`{"a":1}`)})
		w.must(&command.AppendLogs{Task: l.Task, Lines: []command.LogLine{{Text: "first"}, {Text: "second"}}})
		w.must(&command.AppendChunks{Task: l.Task, Lease: l.Lease, Number: 1, Chunks: chunksOf(`"` + strings.Repeat("x", stream.FullPage) + `"`)})
		w.complete(l, `{}`)
	}
	return id
}

func TestEveryArchivedTableIsPurgedAndLoadedAgain(t *testing.T) {
	w, history := leavers(t)
	id := withAllOwnedRows(w)
	before := view.StateOf(view.Snapshot(w.a))
	w.archiveAll()
	if n := w.a.Executions.Len(); n != 0 {
		t.Fatalf("got %d executions after archiving, want none", n)
	}
	w.recall(history.kept[id])
	e, _ := before.Find(id)
	for _, table := range archive.OwnedTables {
		if table.Archive == nil {
			continue
		}
		var r state.Remains
		table.Archive.Read(before, e, &r, archive.RowPosition{}, math.MaxInt)
		want, _ := archive.EncodeRemains(&r)
		if n := table.Archive.Rows(&r).Len(); n < 2 {
			t.Errorf("table %s: got %d rows from withAllOwnedRows, want at least 2", table.Name, n)
		} else if !bytes.Equal(readRowByRow(t, w.a, e, table.Archive, n), want) {
			t.Errorf("table %s: the loaded rows differ from those before archiving", table.Name)
		}
	}
}
