package conductor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// largestWrite records the size of the largest write.
type largestWrite struct {
	all  []byte
	size int
}

func (w *largestWrite) Write(b []byte) (int, error) {
	w.all, w.size = append(w.all, b...), max(w.size, len(b))
	return len(b), nil
}

func TestLargeLoopIsExportedOneIterationAtATime(t *testing.T) {
	s := fsm.NewMachine(1)
	apply := func(now fsm.Millis, b fsm.Body) *fsm.Applied {
		return s.Apply(s.Index()+1, &fsm.Entry{Time: now, Work: fsm.MaxWork, Commands: []*fsm.Command{{Body: b}},
			Offers: []fsm.Offer{{Slot: fsm.Slot{Node: fsm.NodeID{1}, N: s.Index() + 1}, Queue: "a", Worker: "w"}}})
	}
	out := apply(1, &fsm.StartExecution{Definition: []byte(`{"name":"l","schemaVersion":2,"maskedFields":["pin"],"outputParameters":{"done":true},
		"tasks":[{"name":"l","taskReferenceName":"l","type":"DO_WHILE","inputParameters":{"outputData":{}},"loopCondition":"$.l.iteration < 12",
		"loopOver":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"a","taskReferenceName":"a"}]]},
		{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["a"]}]}]}`)})
	id := out.Results[0].Exec
	for i := range 12 {
		g := out.Grants[0]
		out = apply(1, &fsm.CompleteTask{Task: g.Task, Lease: g.Lease, Output: fmt.Appendf(nil, `{"pin":1,"text":"%d%s"}`, i, strings.Repeat("x", 100_000))})
	}
	e, _ := s.View().Execution(id)
	want, err := encode(showWorkflow(s.View(), &e, true))
	k := new(fsm.Keeper).Keep(apply(600_000, &fsm.SetStay{}).Left[0])
	var got largestWrite
	if err = errors.Join(err, WriteDocument(&got, s.View(), k)); err != nil || !bytes.Equal(got.all, want) || got.size > 210_000 {
		t.Fatalf("got %d bytes in writes of up to %d, and %v; want the same %d bytes, one iteration at a time", len(got.all), got.size, err, len(want))
	}
	read, lost := k.ReadChunk, errors.New("lost")
	for bad := range k.Chunks {
		k.ReadChunk = func(b []byte, n int) ([]byte, error) {
			if n == bad {
				return nil, lost
			}
			return read(b, n)
		}
		if err := WriteDocument(io.Discard, s.View(), k); !errors.Is(err, lost) {
			t.Errorf("without chunk %d: got %v, want %v", bad, err, lost)
		}
	}
}
