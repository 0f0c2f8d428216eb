package fsm_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// ofBytes returns a payload of n bytes that ends with the member p.
func ofBytes(n int) []byte {
	return []byte(`{"x":"` + strings.Repeat("x", n-len(`{"x":"","p":7}`)) + `","p":7}`)
}

// send applies a command, in chunks if it is large.
func (w *twin) send(c *command.Command) (r command.Result) {
	w.t.Helper()
	list := []*command.Command{c}
	if c.Size() > command.MaxCommandBytes {
		list = c.Pieces(command.RequestID{byte(w.index), byte(w.index >> 8)})
	}
	for _, p := range list {
		if r = w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{p}}).Results[0]; r.Rejection != nil {
			break
		}
	}
	return r
}

func TestLargestOutputIsReadLeavesAndComesBack(t *testing.T) {
	seed.SkipIfShort(t)
	w, o := leavers(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"},
	 {"name":"b","taskReferenceName":"b","type":"SIMPLE","inputParameters":{"l":["${a.output.p}","${a.output.p}","${a.output.p}"]}}]}`)
	id := w.start("w", `{}`)
	a, output := w.mustPoll("a"), ofBytes(command.MaxPayload)
	if r := w.send(&command.Command{Body: &command.CompleteTask{Task: a.Task, Lease: a.Lease, Output: output}}); r.Task != a.Task {
		t.Fatalf("got %+v, want the answer to the report", r)
	}
	b := w.mustPoll("b")
	if string(b.Input) != `{"l":[7,7,7]}` {
		t.Errorf("the next step got %s", b.Input)
	}
	w.complete(b, `{}`)
	w.tick(2 * command.MinStay)
	if w.settle(); w.a.Executions.Len() != 0 {
		t.Fatal("the execution stays in State")
	}
	parts, err := view.Snapshot(w.a).Recall(o.kept[id])
	for _, c := range parts {
		err = errors.Join(err, command.Validate(c))
		w.send(c)
	}
	if got, _ := view.Snapshot(w.b).Task(a.Task); err != nil || !bytes.Equal(got.Output, output) {
		t.Errorf("got %d bytes back and %v, want %d", len(got.Output), err, len(output))
	}
}

func TestLargeCommandIsDoneOnceOrLeavesNoTrace(t *testing.T) {
	w := newTwin(t)
	start := &command.Command{RequestID: command.RequestID{1}, Body: &command.StartExecution{Name: "two", Input: ofBytes(2 << 20)}}
	before := w.a.Log.Digest()
	if r := w.send(start); r.Rejection == nil || r.Rejection.Code != command.NoDefinition || w.a.Log.Digest() != before {
		t.Fatalf("got %v, want it refused without a trace", r.Rejection)
	}
	w.define(twoSteps)
	pieces := start.Pieces(command.RequestID{9})
	last := len(pieces) - 1
	for _, p := range pieces[:last] {
		if r := w.send(pieces[last]); r.Rejection == nil || r.Rejection.Code != command.Busy {
			t.Fatalf("the last piece before its turn: got %+v", r)
		}
		w.must(p.Body)
		w.must(p.Body)
	}
	first, again := w.send(pieces[last]), w.send(start)
	if first.Exec.IsZero() || again.Exec != first.Exec || !again.Repeated || w.a.Uploads.Len() != 0 {
		t.Errorf("got %+v, then %+v; want one execution", first, again)
	}
}

func TestPiecesAreBoundedAndForgotten(t *testing.T) {
	w := newTwin(t)
	begin := func(n byte) *command.Piece {
		return &command.Piece{Upload: command.RequestID{n}, N: 1, Of: command.MaxPieces, Bytes: []byte{1}}
	}
	w.must(begin(1))
	w.must(begin(2))
	if r := w.do(begin(3)); r.Rejection == nil || r.Rejection.Code != command.Busy {
		t.Errorf("got %+v, want no room", r)
	}
	w.tick(apply.KeepPieces + 1)
	w.must(begin(3))
	for name, c := range map[string]*command.Command{
		"no command":         {Body: &command.Piece{N: 1, Of: 1, Bytes: []byte{1}}},
		"a piece of a piece": (&command.Command{Body: begin(4)}).Pieces(command.RequestID{5})[0],
		"a large signal":     {Body: &command.Signal{Exec: types.ExecID{Hi: 1}, Output: ofBytes(2 << 20)}},
	} {
		if r := w.send(c); r.Rejection == nil || r.Rejection.Code != command.Malformed || w.a.Uploads.Len() != 1 {
			t.Errorf("%s: got %+v and %d uploads, want it refused and one", name, r, w.a.Uploads.Len())
		}
	}
}

func TestSizeIsThatOfTheEncoding(t *testing.T) {
	for _, c := range append(everyCommand(), &command.Command{Body: &command.StartExecution{Input: ofBytes(20_000)}}) {
		if got, want := c.Size(), len(c.Pieces(command.RequestID{})[0].Body.(*command.Piece).Bytes); got != want {
			t.Errorf("%T: got %d, want %d", c.Body, got, want)
		}
	}
}

// Version 4 kept large executions in State, and its log entries must keep that effect.
func TestLargeExecutionOfVersion4LeavesAfterTheUpgrade(t *testing.T) {
	w := newTwin(t)
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version4})
	w.define(twoSteps)
	w.must(&command.TerminateExecution{Exec: w.start("two", string(ofBytes(archive.MaxRecalled)))})
	if w.tick(2 * state.UsualStay); w.a.Executions.Len() != 1 || w.do(&command.Piece{N: 1, Of: 2, Bytes: []byte{1}}).Rejection == nil {
		t.Fatal("version 4 lets it leave, or takes pieces")
	}
	w.must(&command.RaiseVersion{To: command.Version5})
	if w.tick(2 * state.UsualStay); w.a.Executions.Len() != 0 {
		t.Error("it stays in State")
	}
}

func TestResultsOfScriptsComeInPiecesFromVersion6(t *testing.T) {
	const (
		jq     = `{"name":"s","taskReferenceName":"s","type":"JSON_JQ_TRANSFORM","inputParameters":{"queryExpression":"."}}`
		inline = `{"name":"s","taskReferenceName":"s","type":"INLINE","inputParameters":{"evaluatorType":"javascript","expression":"new Date()"}}`
		choice = `{"name":"s","taskReferenceName":"s","type":"SWITCH","evaluatorType":"javascript","expression":"new Date()",
		 "decisionCases":{"a":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}}`
	)
	for _, c := range []struct {
		version command.Version
		step    string
		queue   command.Queue
		mib     int
		want    types.Status
	}{
		{command.Version5, inline, "$script", 2, types.Running},
		{command.Version6, inline, "$script", 9, types.Completed},
		{command.Version6, jq, "$jq", 2, types.Completed},
		{command.Version6, jq, "$jq", 6, types.Failed}, // its output has the result twice
		{command.Version6, choice, "$script", 2, types.Failed},
	} {
		w := newTwin(t)
		w.begin(apply.BlankState(1), apply.BlankState(1))
		w.must(&command.RaiseVersion{To: c.version})
		w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[` + c.step + `]}`)
		id := w.start("w", `{}`)
		l := w.mustPoll(c.queue)
		r := w.send(&command.Command{Body: &command.FinishJob{Task: l.Task, Lease: l.Lease, Result: []byte("[" + string(ofBytes(c.mib<<20)) + "]")}})
		if e := w.execution(id); e.Status != c.want || (r.Rejection != nil) != (c.want == types.Running) || c.want == types.Completed && len(e.Output) < c.mib<<20 {
			t.Errorf("%+v: got %s (%s) with %d bytes, refused %v", c, e.Status, e.Reason, len(e.Output), r.Rejection)
		}
	}
}
