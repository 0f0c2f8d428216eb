package fsm

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/fsm/store"
)

// The reasons why a table with an execution id in its key needs no row in ownedTables.
const (
	onlyOpenTasks  = "only open tasks have rows, and an execution ends its tasks before it is purged"
	executionIndex = "conceal deletes this index of executions, and unarchive or finishLoad rebuilds it"
	taskIndex      = "removeTask deletes this index of tasks, and putRecords rebuilds it"
)

// unownedTables have no rows left once their execution is purged, which checkNoOrphans verifies.
var unownedTables = map[string]string{
	"executions": "it is the owner",

	"ready": onlyOpenTasks, "leases": onlyOpenTasks, "waits": onlyOpenTasks, "hooks": onlyOpenTasks, "openTasks": onlyOpenTasks,
	"chunkCounts": onlyOpenTasks, "stalled": onlyOpenTasks, "parkedCalls": onlyOpenTasks, "fronts": onlyOpenTasks,
	"waitlistMembers": onlyOpenTasks, "subqueued": onlyOpenTasks, "failFast": onlyOpenTasks,

	"byTime": executionIndex, "byType": executionIndex, "byStatus": executionIndex, "byCorrelation": executionIndex,
	"byParent": executionIndex, "sharedKeys": executionIndex, "dormant": executionIndex,

	"iterations": taskIndex, "bad": taskIndex, "equalCalls": taskIndex,

	"questions":       "a schema check is deleted when its task or execution ends",
	"buildWork":       "a build counts an execution only until it has ended and started its failure workflow",
	"pendingRequests": "a request ends or moves when its target ends",
}

// outlivingTables may have rows whose execution has been purged.
var outlivingTables = map[string]string{
	"awaits":       "a schedule owns the row",
	"callOrder":    "the called execution or an agenda item releases the row",
	"entityLeases": "an entity owns the row until the lease expires",
}

// undeclaredPayloads are the stored Data fields that no payloads method lists.
var undeclaredPayloads = map[string]string{
	"executions.method.state":  "it is cleared when the call ends, so it is never archived",
	"executions.revival.input": "it exists only during a repair, so it is never archived",
	"uploads.pieces[0]":        "spillUpload spills the pieces, whose number varies",
	"plans.source":             registeredDocument,
	"receivers.source":         registeredDocument,
	"revisions.source":         registeredDocument,
	"schedules.source":         registeredDocument,
	"triggers.source":          registeredDocument,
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
	for _, field := range reflect.VisibleFields(reflect.TypeFor[tables]()) {
		get, ok := reflect.PointerTo(field.Type).MethodByName("Get")
		if !ok {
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
	if key == reflect.TypeFor[ExecID]() {
		return [][]int{index}
	}
	for i := 0; key.Kind() == reflect.Struct && i < key.NumField(); i++ {
		found = append(found, execIDsIn(key.Field(i).Type, append(slices.Clone(index), i))...)
	}
	return found
}

// in returns a pointer to the table of a State.
func (x reflectedTable) in(s *State) reflect.Value {
	return reflect.NewAt(x.Type, reflect.ValueOf(&s.tables).Elem().FieldByIndex(x.Index).Addr().UnsafePointer())
}

func (x reflectedTable) spills(s *State) bool {
	return slices.ContainsFunc([]string{"Packer", "Shedder"}, func(name string) bool {
		field := x.in(s).Elem().FieldByName(name)
		return field.IsValid() && !field.IsNil()
	})
}

func TestEveryTableOfAnExecutionIsDeclared(t *testing.T) {
	listed := map[string]int{}
	for _, table := range ownedTables {
		listed[table.name]++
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
	for _, table := range ownedTables {
		if p := table.purge; table.verify == nil || p.phase == 0 || (p.delete == nil) != (p.phase == withTask) {
			t.Errorf("table %s: verify is nil, or the purge phase does not match its function", table.name)
		}
		a := table.archive
		if a == nil {
			continue
		}
		if a.tag <= lastTag || a.tag == queuesTag || a.placement == 0 {
			t.Errorf("table %s: got the tag %d and the placement %d, want an unused tag above %d and a placement", table.name, a.tag, a.placement, lastTag)
		}
		lastTag = a.tag
		var r remains
		list := reflect.ValueOf(a.rows(&r)).Elem()
		list.Set(reflect.MakeSlice(list.Type(), 1, 1))
		fill(list.Index(0), table.name)
		if store.Measure(func(f *store.Codec) { a.fields(&r, f, a.tag) }) == 0 {
			t.Errorf("table %s: the column fields does not encode the list that the column rows returns", table.name)
		}
	}
}

// filledRow returns a pointer to a row in which every field is set, and the row's Data fields by name.
func (x reflectedTable) filledRow() (reflect.Value, map[string]*Data) {
	row, fields := reflect.New(x.row), map[string]*Data{}
	for _, leaf := range fill(row.Elem(), x.Name) {
		if d, ok := leaf.v.Addr().Interface().(*Data); ok {
			fields[leaf.name] = d
		}
	}
	return row, fields
}

func declaredPayloads(row reflect.Value, access payloadAccess) payloadList {
	if x, ok := row.Interface().(interface {
		payloads(payloadAccess) payloadList
	}); ok {
		return x.payloads(access)
	}
	return payloadList{}
}

func TestEveryStoredPayloadIsDeclared(t *testing.T) {
	s, stored := New(0), map[string]bool{}
	for _, table := range reflectedTables() {
		row, fields := table.filledRow()
		list := declaredPayloads(row, forReading)
		for name, d := range fields {
			stored[name] = true
			declared := slices.ContainsFunc(list[:], func(p payloadField) bool { return p.data == d && p.uses != 0 })
			if declared == (undeclaredPayloads[name] != "") {
				t.Errorf("%s must be listed either by the method %s.payloads or in undeclaredPayloads", name, table.row.Name())
			}
		}
		if list.size(canSpill) > 0 && !table.spills(s) {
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
		replaced := declaredPayloads(own, forReading).appendTo(nil, inChunk)
		replaced = declaredPayloads(own, forWriting).appendTo(replaced, canSpill)
		for name, d := range fields {
			if slices.Contains(replaced, d) {
				t.Errorf("%s is shared with the original record; reach it through nested, and do not declare inChunk", name)
			}
		}
	}
}

// checkNoOrphans fails if a key names an execution that State does not have.
func checkNoOrphans(t testing.TB, s *State) {
	t.Helper()
	for _, table := range reflectedTables() {
		if len(table.execIDs) == 0 || outlivingTables[table.Name] != "" {
			continue
		}
		owner := table.execIDs[len(table.execIDs)-1] // The first id in byParent is that of the parent.
		for key := range table.in(s).MethodByName("All").Call(nil)[0].Seq2() {
			key = key.FieldByIndex(owner)
			id := ExecID{Hi: key.FieldByName("Hi").Uint(), Lo: key.FieldByName("Lo").Uint()}
			if _, ok := s.executions.Get(id); !ok {
				t.Fatalf("index %d: table %s has a row of the purged execution %s", s.index, table.Name, id)
			}
		}
	}
}

// readRowByRow encodes the rows of an execution in one table. It resumes the read after each row.
func readRowByRow(t *testing.T, s *State, e *execution, table *archiving, count int) []byte {
	t.Helper()
	var r remains
	next := rowPosition{}
	for n := 1; n <= count; n++ {
		next = table.read(s, e, &r, next, r.bytes)
		if got, done := table.rows(&r).len(), next == (rowPosition{}); got != n || done != (n == count) {
			t.Fatalf("tag %d: got %d rows and the position %v, want %d of %d rows", table.tag, got, next, n, count)
		}
	}
	b, _ := r.encode()
	return b
}

// withAllOwnedRows returns an execution that has at least two rows in each archived table.
func withAllOwnedRows(w *twin) ExecID {
	dynamic := `{"name":"d","taskReferenceName":"REF","type":"DYNAMIC","dynamicTaskNameParam":"n","inputParameters":{"n":"a"}}`
	w.define(workflow("owner", stepWithUndo("n1", `"type":"NOOP"`, ""), stepWithUndo("n2", `"type":"NOOP"`, ""),
		strings.Replace(dynamic, "REF", "d1", 1), strings.Replace(dynamic, "REF", "d2", 1)))
	id := w.start("owner", `{}`)
	for range 2 {
		l := w.mustPoll("a")
		w.must(&PushMessage{Exec: id, Message: []byte(`{"a":1}`)})
		w.must(&AppendLogs{Task: l.Task, Lines: []LogLine{{Text: "first"}, {Text: "second"}}})
		w.must(&AppendChunks{Task: l.Task, Lease: l.Lease, Number: 1, Chunks: chunksOf(`"` + strings.Repeat("x", fullPage) + `"`)})
		w.complete(l, `{}`)
	}
	return id
}

func TestEveryArchivedTableIsPurgedAndLoadedAgain(t *testing.T) {
	w, archive := leavers(t)
	id := withAllOwnedRows(w)
	before := stateOf(w.a.View())
	w.archiveAll()
	if n := w.a.executions.Len(); n != 0 {
		t.Fatalf("got %d executions after archiving, want none", n)
	}
	w.recall(archive.kept[id])
	e, _ := before.find(id)
	for _, table := range ownedTables {
		if table.archive == nil {
			continue
		}
		var r remains
		table.archive.read(before, e, &r, rowPosition{}, math.MaxInt)
		want, _ := r.encode()
		if n := table.archive.rows(&r).len(); n < 2 {
			t.Errorf("table %s: got %d rows from withAllOwnedRows, want at least 2", table.name, n)
		} else if !bytes.Equal(readRowByRow(t, w.a, e, table.archive, n), want) {
			t.Errorf("table %s: the loaded rows differ from those before archiving", table.name)
		}
	}
}
