package fsm_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

func noCache(string) function.Arguments { return function.Arguments{} }

// turnCall returns a step whose input of more than one page grows with each turn.
func turnCall(turn int) command.Call {
	c := localStep(fmt.Sprint("llm__", turn))
	c.Input = fmt.Appendf(nil, `{"pin":"p%d","text":"%s","tenant":"t%d"}`, turn, strings.Repeat("word ", 4000+100*turn), turn%2)
	return c
}

func (f *functionRun) encode(calls ...command.Call) command.AdvanceFunction {
	c, _ := view.Snapshot(f.a).EncodeDeltas(&command.AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Protocol: command.FunctionProtocol, Calls: calls}, noCache)
	return *c
}

// converse completes the steps of some turns, and returns their tasks.
func (f *functionRun) converse(turns int) (tasks []types.TaskID) {
	f.t.Helper()
	for turn := range turns {
		r := f.advance(f.encode(turnCall(turn))).Receipts[0]
		f.finish(r, `{}`)
		tasks = append(tasks, types.TaskID{Exec: f.id, Serial: r.ID})
	}
	if stream.ArgumentBytes(f.a, f.id) == 0 {
		f.t.Fatal("got no shared arguments")
	}
	return tasks
}

func wantInput(t *testing.T, got []byte, want command.Call) {
	t.Helper()
	if string(got) != string(want.Input) {
		t.Fatalf("%s: got %.40q of %d bytes, want %.40q of %d", want.Ref, got, len(got), want.Input, len(want.Input))
	}
}

func TestParentReceivesTheFailureOfAChildWithSharedArguments(t *testing.T) {
	f := newFunctionRun(t)
	f.must(&command.RegisterFunction{Name: "agent", Version: 1})
	f.call(callNamed(def.CallChild, "agent"))
	l := f.mustPoll("agent.v1")
	child := &functionRun{twin: f.twin, id: l.Task.Exec, lease: l}
	child.converse(3)
	f.must(&command.TerminateExecution{Exec: child.id})
	if page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id}); page.Entries != 1 {
		t.Errorf("got the calls %+v, want the child's result", page.Calls)
	}
}

func TestDeltaIsRejectedAfterARerunChangedItsBase(t *testing.T) {
	f := newFunctionRun(t)
	tasks := f.converse(3)
	outdated := f.encode(turnCall(3))
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RerunExecution{Exec: f.id, Task: tasks[2], TaskInput: []byte(strings.ToUpper(string(turnCall(2).Input)))})
	f.resume()
	if rej := f.try(outdated).Rejection; !function.RejectsDelta(rej) {
		t.Fatalf("got %v, want a rejection of the delta", rej)
	}
	kept, _ := view.Snapshot(f.b).Task(tasks[1])
	wantInput(t, kept.Input, turnCall(1))
}

func TestCompensationOutlivesTheSharedArguments(t *testing.T) {
	f := newFunctionRun(t)
	f.converse(2)
	declaring, registered := turnCall(2), turnCall(3)
	declaring.CompensatedBy, registered.Kind, registered.Local = "undo", def.CallCompensation, false
	f.finish(f.advance(f.encode(declaring, registered)).Receipts[0], `{}`)
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Known: 3, Then: command.ThenContinue, OnContinue: command.KeepCompensations})
	if f.resume(); f.a.Pages.Len() != 0 {
		t.Errorf("got %d pages after ContinueWith, want none", f.a.Pages.Len())
	}
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Then: command.ThenFail})
	l := f.mustPoll("undo")
	wantInput(t, l.Input, declaring)
	f.complete(l, `{}`)
	wantInput(t, f.mustPoll("llm").Input, registered)
}

func TestPolicyKeyReadsSharedArguments(t *testing.T) {
	f := newFunctionRun(t)
	f.must(&command.PutPolicy{Source: []byte(`{"policy":"p","taskTypes":["llm"],"key":"${input.tenant}","concurrency":1}`)})
	f.converse(2)
	r := f.advance(f.encode(turnCall(2), turnCall(3), turnCall(4))).Receipts
	if r[0].Lease == 0 || r[1].Lease == 0 || r[2].Lease != 0 {
		t.Fatalf("got %+v, want one lease for each tenant", r)
	}
	f.finish(r[0], `{}`)
	wantInput(t, f.mustPoll("llm").Input, turnCall(4))
}

func TestArchiveKeepsSharedArgumentsMaskedAndApartFromTheStream(t *testing.T) {
	w, o := leavers(t)
	w.define(`{"maskedFields":["pin"],` + string(def.FunctionDefinition("f", 1)[1:]))
	f := w.startFunction("f")
	tasks := f.converse(4)
	f.must(&command.AppendChunks{Task: f.lease.Task, Lease: f.lease.Lease, Number: 1, Chunks: chunksOf(`"a"`)})
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Known: 4, Then: command.ThenReturn})
	want := described(view.Snapshot(f.a), f.id)
	if w.archiveAll(); w.a.Pages.Len() != 0 {
		t.Errorf("got %d pages after archiving, want none", w.a.Pages.Len())
	}
	w.recall(o.kept[f.id])
	for _, v := range []view.View{laidOut(t, o.kept[f.id]), view.Snapshot(w.b)} {
		if x, _ := v.Task(tasks[3]); described(v, f.id) != want || !strings.HasPrefix(string(x.Input), `{"pin":"***"`) {
			t.Errorf("got %.40q, want the same masked execution as before archiving", x.Input)
		}
		if !slices.Equal(setOf(o.kept[f.id].Terms), termsIn(v, f.id)) {
			t.Error("the archived search terms differ from those of the full inputs")
		}
		for after, want := range map[uint64]int{0: 1, 1: 0, state.FirstArgumentPage + 1: 0, math.MaxUint64: 0} {
			if got := len(slices.Collect(v.Chunks(f.id, after))); got != want || v.LastCursor(f.id) != 1 {
				t.Errorf("after %d: got %d chunks and the last cursor %d, want %d and 1", after, got, v.LastCursor(f.id), want)
			}
		}
	}
}

func TestChunkedArchiveKeepsSharedArguments(t *testing.T) {
	r := newCostRun(t)
	r.agent(20, 10, listWithCounter)
	r.step(20, string(ofBytes(archive.MaxUnchunked/2)), string(ofBytes(archive.MaxUnchunked/2)))
	r.advance(command.ThenReturn)
	before, id := view.Snapshot(r.s), r.fn.Task.Exec
	k := new(view.Keeper).Keep(r.apply(&command.Entry{Time: r.s.Now + 2*state.UsualStay}).Left[0])
	if k.Chunks == 0 || described(laidOut(t, k), id) != described(before, id) {
		t.Errorf("got %d chunks, want the same execution in chunks", k.Chunks)
	}
	if !slices.Equal(setOf(k.Terms), termsIn(before, id)) {
		t.Error("the archived search terms differ from those of the full inputs")
	}
}

func TestFragmentedInputIsStoredAgain(t *testing.T) {
	f, r := newFunctionRun(t), rand.New(rand.NewPCG(1, 1))
	input := []byte(`{"text":"`)
	for range 200_000 {
		input = append(input, byte('a'+r.IntN(26)))
	}
	input = append(input, `"}`...)
	var counts []int
	for turn := range 6 {
		for at := 100 + 200*turn; at < len(input)-2; at += 1000 {
			input[at] = byte('0' + turn)
		}
		c := localStep(fmt.Sprint("edit__", turn))
		c.Input = slices.Clone(input)
		task, _ := f.a.Tasks.Get(types.TaskID{Exec: f.id, Serial: f.advance(f.encode(c)).Receipts[0].ID})
		if wantInput(t, f.b.FullInput(f.id, task.Input).Bytes(), c); turn > 0 {
			counts = append(counts, len(slices.Collect(task.Input.Ranges)))
		}
	}
	if slices.Max(counts) > function.MaxRanges || !slices.Contains(counts[1:], 1) {
		t.Errorf("got %v ranges, want one range whenever there would be more than %d", counts, function.MaxRanges)
	}
}

func TestCorruptSharedInputIsNeverReturned(t *testing.T) {
	f := newFunctionRun(t)
	task := f.converse(2)[1]
	stream.LastArgumentPage(f.a, f.id).Batches.Raw[0] ^= 1
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "does not match its hash") {
			t.Errorf("got %s, want a panic about the hash", got)
		}
	}()
	view.Snapshot(f.a).Task(task)
}

func TestInvalidDeltaIsRejected(t *testing.T) {
	f := newFunctionRun(t)
	f.converse(2)
	f.lax = true
	for name, change := range map[string]func(*command.Call){
		"unknown base":     func(c *command.Call) { c.Delta.Base = "other" },
		"copy beyond base": func(c *command.Call) { c.Delta.Edits[0].From = math.MaxUint32 },
		"too large":        func(c *command.Call) { c.Delta.Edits[0].Copy = math.MaxUint32 },
		"missing literals": func(c *command.Call) { c.Delta.Literals = nil },
		"with an input":    func(c *command.Call) { c.Input = []byte(`{}`) },
		"for a child":      func(c *command.Call) { c.Kind = def.CallChild },
	} {
		c := f.encode(turnCall(2))
		change(&c.Calls[0])
		t.Run(name, func(t *testing.T) { wantRejected(t, f.try(c), command.Malformed, command.DeltaField) })
	}
}

func TestDeltasNeedTheirStateVersion(t *testing.T) {
	f := newFunctionRun(t)
	c := f.encode(turnCall(0), turnCall(1))
	c.Protocol, f.a.Version, f.b.Version = 0, command.Version12, command.Version12
	wantRejected(t, f.try(c), command.Conflict, "until all nodes are upgraded")
	if f.encode(turnCall(0), turnCall(1)).Calls[1].Delta != nil {
		t.Error("got a delta that older nodes cannot read")
	}
}

func TestBytesOfSharedArgumentsAreForEver(t *testing.T) {
	f, input := store.Write(nil), stream.SharedData(7, []state.ByteRange{{Offset: 300, Size: 5}, {Offset: 2, Size: 200}})
	state.DataField(&f, 1, &input)
	c := command.Call{Delta: &command.Delta{Base: "a", BaseHash: 1, Hash: 2, Edits: []command.Edit{{}, {Insert: 1, From: 2, Copy: 3}}, Literals: []byte("x")}}
	f.Message(2, c.Fields)
	golden(t, "arguments13.golden", []string{fmt.Sprintf("%x", f.Written()), fmt.Sprint(state.ArgumentPageKey(types.ExecID{}, 1<<20).Cursor)})
}
