package cluster

import (
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

// Each field of an answer reaches the node that asked: a client may ask any node, and
// must not be answered with less by one that does not lead.
func TestRejectionIsExchangedWithRelease020(t *testing.T) {
	type problem struct{ Path, Message string }
	type rejection struct {
		Code           fsm.Code
		Message, Field string
		Problems       []problem
		Exec           fsm.ExecID
		Task           fsm.TaskID
		Got, Want      fsm.Lease
	}
	old := rejection{Code: fsm.Malformed, Message: "m", Problems: []problem{{"a", "b"}, {"c", "d"}}, Got: 3, Want: 4}
	current := fsm.Rejection{Code: fsm.Malformed, Message: "m", Got: 3, Want: 4,
		Problems: []fsm.Problem{{Path: "a", Message: "b"}, {Path: "c", Message: "d"}}}

	var gotCurrent fsm.Rejection
	b, _ := wire.Marshal(old)
	if err := wire.Unmarshal(b, &gotCurrent); err != nil || !reflect.DeepEqual(gotCurrent, current) {
		t.Errorf("from 0.2.0: got %+v, %v", gotCurrent, err)
	}
	var gotOld rejection
	current.Conductor, current.Problems[0].Legacy = "new field", "new field"
	b, _ = wire.Marshal(current)
	if err := wire.Unmarshal(b, &gotOld); err != nil || !reflect.DeepEqual(gotOld, old) {
		t.Errorf("to 0.2.0: got %+v, %v", gotOld, err)
	}
}

func TestOutcomeCrossesNodesWhole(t *testing.T) {
	stale := &fsm.Rejection{Code: fsm.StaleLease, Message: "late", Got: 3, Want: 4}
	want := fsm.Outcome{
		Position: fsm.Position{Incarnation: 1, Group: 2, Index: 3},
		Result: fsm.Result{
			Exec: fsm.ExecID{Hi: 1, Lo: 2}, Task: fsm.TaskID{Exec: fsm.ExecID{Hi: 3, Lo: 4}, Serial: 5},
			Version: -6, Repeated: true, Ignored: true, Index: 7, Mismatch: fsm.MismatchRefused,
			Notices: []fsm.LeaseNotice{{CancelRequested: true}, {Dropped: true}},
			Advance: &fsm.Advanced{Entries: 12, Released: true, Receipts: []fsm.CallReceipt{{ID: 13}, {ID: 14, Lease: 15, ResponseMillis: 16, Key: "k"}}},
			Items:   []fsm.BulkItem{{Exec: fsm.ExecID{Hi: 8, Lo: 9}, Plan: &fsm.RepairPlan{Digest: "item"}}, {Exec: fsm.ExecID{Hi: 10, Lo: 11}, Rejection: stale}},
			Plan:    &fsm.RepairPlan{Exec: fsm.ExecID{Hi: 17}, Groups: []types.RepairGroup{{Name: "pay", Calls: []types.PlannedCall{{Ref: "pay"}}}}},
			Rejection: &fsm.Rejection{Code: fsm.InvalidDefinition, Field: "tasks[0]", Plan: &fsm.RepairPlan{Digest: "rejected"},
				Problems: []fsm.Problem{{Path: "tasks[0].type", Message: "what"}}},
		},
	}
	for _, v := range []any{want.Result, want.Position} {
		fields := reflect.ValueOf(v)
		for i := range fields.NumField() {
			if fields.Field(i).IsZero() {
				t.Errorf("the test sets no %s of %T", fields.Type().Field(i).Name, v)
			}
		}
	}
	var w wire.Writer
	writeOutcome(&w, want, nil)
	r := wire.Reader{Rest: w.Buf}
	got, err := readOutcome(&r)
	if err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(fsm.Rejection{})); diff != "" {
		t.Errorf("(-sent +received)\n%s", diff)
	}
	for n := range w.Buf { // cut short anywhere, it is refused
		r := wire.Reader{Rest: w.Buf[:n]}
		if _, err := readOutcome(&r); err == nil && r.Err == nil {
			t.Fatalf("%d of %d bytes are taken for an answer", n, len(w.Buf))
		}
	}
}

// TestSlotsAreUnderstoodByNodesThatDoNotNumberStreams exchanges slots with version 0.1.
func TestSlotsAreUnderstoodByNodesThatDoNotNumberStreams(t *testing.T) {
	type group struct {
		Stream fsm.StreamID
		Worker string
		Queues []fsm.Queue
		Slots  []uint64
		Once   bool
	}
	type set struct {
		Term   uint64
		Boot   uint32
		Seq    uint64
		Full   bool
		Add    []group
		Drop   []uint64
		Closed []fsm.StreamID
		Polled []fsm.Queue
	}
	before := set{Term: 1, Boot: 2, Seq: 3, Add: []group{{Stream: 4, Worker: "w", Slots: []uint64{5}}, {Stream: 6, Once: true}}, Polled: []fsm.Queue{"a"}}
	now := fsm.SlotSet{Term: 1, Boot: 2, Seq: 3, Add: []fsm.SlotGroup{{Stream: 4, Worker: "w", Slots: []uint64{5}, Number: 7}, {Stream: 6, Once: true}}, Polled: []fsm.Queue{"a"}}
	b, err := wire.Marshal(now)
	if err != nil {
		t.Fatal(err)
	}
	var there set
	if err := wire.Unmarshal(b, &there); err != nil || !reflect.DeepEqual(there, before) {
		t.Errorf("they read %+v, %v", there, err)
	}
	if b, err = wire.Marshal(before); err != nil {
		t.Fatal(err)
	}
	now.Add[0].Number = 0
	var here fsm.SlotSet
	if err := wire.Unmarshal(b, &here); err != nil || !reflect.DeepEqual(here, now) {
		t.Errorf("we read %+v, %v", here, err)
	}
}

func TestLeaseBringsItsSchemaToTheNodeOfItsWorker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		o := c.others(l)[0]
		want := fsm.Leased{Slot: fsm.Slot{Node: o.p.Node, Boot: o.p.Boot, N: 1}, Lease: 2, Schema: &fsm.Schema{Name: "s", Type: "JSON", Data: []byte(`{}`)}}
		c.until(time.Minute, "a link", func() bool { return l.p.Slots.Deliver(o.p.Node, want) == nil })
		c.until(time.Minute, "a lease", func() bool {
			o.host.mu.Lock()
			defer o.host.mu.Unlock()
			return len(o.host.leased) > 0
		})
		if got := o.host.leased[0].Schema; !cmp.Equal(got, want.Schema) {
			t.Errorf("got schema %+v, want %+v", got, want.Schema)
		}
	})
}

func TestForwardedReceiptsKeepTheirTraceContext(t *testing.T) {
	traced := fsm.SpanContext{Trace: fsm.TraceID{1}, Span: fsm.SpanID{2}, Sampled: true, State: "a=1"}
	want := fsm.Outcome{Result: fsm.Result{Advance: &fsm.Advanced{Receipts: []fsm.CallReceipt{{ID: 2}, {ID: 3, Lease: 4, Context: traced}}}}}
	var w wire.Writer
	writeOutcome(&w, want, nil)
	r := wire.Reader{Rest: w.Buf}
	if got, err := readOutcome(&r); err != nil || r.Err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v with the errors %v and %v, want %+v", got.Result.Advance, err, r.Err, want.Result.Advance)
	}
}
