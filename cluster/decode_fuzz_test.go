package cluster

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

// FuzzEnvelope checks that the envelope of a log entry survives encoding, or is rejected as corrupt or too new.
func FuzzEnvelope(f *testing.F) {
	origins := []origin{{fsm.NodeID{1}, 2, 3}, {fsm.NodeID{4}, 5, 6}, {fsm.NodeID{1}, 2, 7}}
	f.Add(append(appendHead(nil, Nonce{Node: fsm.NodeID{1}, Boot: 2, Seq: 3}, 4, origins), "entry"...))
	f.Add([]byte{envelopeVersion + 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := readEnvelope(b)
		if err != nil {
			if !errors.Is(err, fsm.ErrCorrupt) && !errors.Is(err, fsm.ErrVersion) {
				t.Fatal(err)
			}
			return
		}
		again, err := readEnvelope(append(appendHead(nil, e.nonce, e.term, e.origins), e.entry...))
		if nonce, ok := readNonce(b); err != nil || !ok || nonce != e.nonce || !reflect.DeepEqual(again, e) {
			t.Errorf("got %+v, %v, want %+v", again, err, e)
		}
	})
}

// FuzzOutcomesAndLeases checks that the binary messages between nodes are rejected, or survive encoding.
func FuzzOutcomesAndLeases(f *testing.F) {
	rejection := &fsm.Rejection{Code: fsm.Malformed, Message: "m", Problems: []fsm.Problem{{Path: "p"}}}
	var done, redirected, lease wire.Writer
	writeOutcome(&done, fsm.Outcome{Result: fsm.Result{Repeated: true, Rejection: rejection, Items: []fsm.BulkItem{{}, {Rejection: rejection}}}}, nil)
	writeOutcome(&redirected, fsm.Outcome{}, &fsm.NotLeaderError{Addr: "127.0.0.1:1"})
	writeWhole(&lease, &fsm.Leased{Queue: "q", Input: []byte("{}"), Hints: []fsm.Queue{"h"}, Wants: []string{"w"}, Schema: &fsm.Schema{Refs: []fsm.SchemaRef{{Path: "a"}}}})
	for _, w := range []wire.Writer{done, redirected, lease} {
		f.Add(w.Buf)
	}
	recoders := []func(*wire.Reader, *wire.Writer){
		func(r *wire.Reader, w *wire.Writer) { o, err := readOutcome(r); writeOutcome(w, o, err) },
		func(r *wire.Reader, w *wire.Writer) { l := readWhole(r); writeWhole(w, &l) },
		func(r *wire.Reader, w *wire.Writer) { l := readKeyed(r); writeKeyed(w, &l) },
		func(r *wire.Reader, w *wire.Writer) { l := readTraced(r); writeTraced(w, &l) },
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, recode := range recoders {
			var once, twice wire.Writer
			r := wire.Reader{Rest: b}
			if recode(&r, &once); r.Err != nil {
				continue
			}
			r = wire.Reader{Rest: once.Buf}
			if recode(&r, &twice); r.Err != nil || !bytes.Equal(once.Buf, twice.Buf) {
				t.Errorf("got %x, %v, want %x", twice.Buf, r.Err, once.Buf)
			}
		}
	})
}

// FuzzMessagePackMessages checks that the other messages between nodes are rejected, or can be encoded again.
func FuzzMessagePackMessages(f *testing.F) {
	messages := []any{pulse{}, []pulse{{}}, application{}, health{}, indexReply{}, question{}, pledge{}, promise{}, genesis{}, notice{}, fsm.SlotSet{}}
	for i, m := range messages {
		b, err := wire.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(i), b)
	}
	f.Add(uint8(1), []byte{0xdd, 0x7f, 0xff, 0xff, 0xff})                                 // a list of two billion elements
	f.Add(uint8(0), append([]byte{0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 2000)...)) // deep nesting in an unknown field
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		m := reflect.New(reflect.TypeOf(messages[int(kind)%len(messages)])).Interface()
		if wire.Unmarshal(b, m) != nil {
			return
		}
		if _, err := wire.Marshal(m); err != nil {
			t.Error(err)
		}
	})
}

// FuzzSnapshotStream checks that a snapshot is rejected, or loads as a State that can be saved and loaded again.
func FuzzSnapshotStream(f *testing.F) {
	s := fsm.NewMachine(0)
	s.Apply(1, &fsm.Entry{Time: 1, Work: fsm.MaxWork, Commands: []*fsm.Command{
		{Body: &fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"tasks":[{"name":"a","taskReferenceName":"a"}]}`)}},
		{Body: &fsm.StartExecution{Name: "w"}},
	}})
	for _, v := range []fsm.View{fsm.NewMachine(0).View(), s.View()} {
		var b bytes.Buffer
		if err := WriteState(&b, v); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
		f.Add(b.Bytes()[:b.Len()-2])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		loaded, _, err := readState(bytes.NewReader(b), nil)
		if err != nil {
			return
		}
		var saved bytes.Buffer
		if err := WriteState(&saved, loaded.View()); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readState(&saved, nil); err != nil {
			t.Error(err)
		}
	})
}
