package fsm_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

func chunksOf(values ...string) (list [][]byte) {
	for _, v := range values {
		list = append(list, []byte(v))
	}
	return list
}

// emitBody parses the story line "emit TASK number=N VALUE...".
func emitBody(a args) command.Body {
	t := a.task(a.word(1))
	return &command.AppendChunks{Task: t, Lease: a.lease(t), Number: uint64(a.num("number")), Chunks: chunksOf(a.words[2:]...)}
}

// printStream answers the story line "stream EXECUTION after=N".
func (s *story) printStream(v view.View, a args) {
	for c := range v.Chunks(a.exec(a.word(1)), uint64(a.num("after"))) {
		s.out.WriteString(s.alias(fmt.Sprintf("%d %s %s retry=%d first=%t %s\n", c.Cursor, c.Task, c.Ref, c.Retry, c.First, c.Data)))
	}
}

// appendChunks returns new chunks, repeated chunks, or chunks after a gap. Some of them fill a page.
func (c *chaos) appendChunks() command.Body {
	t, l := c.held()
	stored, _ := c.a.ChunkCounts.Get(t)
	b := &command.AppendChunks{Task: t, Lease: l, Number: 1 + c.r.Uint64N(stored+1)}
	if c.r.IntN(8) == 0 {
		b.Number = stored + 2
	}
	for range 1 + c.r.IntN(3) {
		b.Chunks = append(b.Chunks, []byte(strconv.Quote(strings.Repeat("x", [...]int{1, 9, 40, stream.FullPage}[c.r.IntN(4)]))))
	}
	return b
}

// fillStream appends n chunks of about a given size. Each chunk starts with its number.
func (w *twin) fillStream(l command.Leased, n, size int) {
	for i := 1; i <= n; i++ {
		chunk := fmt.Sprintf(`[%d,"%s"]`, i, strings.Repeat("x", size))
		w.must(&command.AppendChunks{Task: l.Task, Lease: l.Lease, Number: uint64(i), Chunks: chunksOf(chunk)})
	}
}

func TestStreamKeepsItsNewestChunksThroughArchivingAndRestart(t *testing.T) {
	const count, size = 72, 250 << 10
	w, o := leavers(t)
	w.blind = true
	w.define(shipDefinition)
	id := w.start("ship", `{}`)
	l := w.mustPoll("a")
	w.fillStream(l, count, size)
	check := func(when string, v view.View) {
		t.Helper()
		got := slices.Collect(v.Chunks(id, 0))
		if len(got) != stream.MaxStreamBytes/size || got[len(got)-1].Cursor != count {
			t.Fatalf("%s: got %d chunks, want the newest %d", when, len(got), stream.MaxStreamBytes/size)
		}
		for _, c := range got {
			if !strings.HasPrefix(string(c.Data), fmt.Sprintf("[%d,", c.Cursor)) {
				t.Fatalf("%s: got %.10s at cursor %d", when, c.Data, c.Cursor)
			}
		}
		if err := verify.State(w.a, verify.Full); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
	}
	check("running", view.Snapshot(w.a))
	w.complete(l, `{}`)
	w.archiveAll()
	if w.settle(); w.a.Pages.Len() != 0 || o.kept[id] == nil {
		t.Fatalf("got %d pages in State, want an archived execution", w.a.Pages.Len())
	}
	archived, err := view.Snapshot(w.a).With(id, o)
	if err != nil {
		t.Fatal(err)
	}
	check("archived", archived)
	w.recall(o.kept[id])
	w.must(&command.RestartExecution{Exec: id})
	w.settle()
	check("restarted", view.Snapshot(w.a))
	w.fillStream(w.mustPoll("a"), 1, 1)
	if got := slices.Collect(view.Snapshot(w.a).Chunks(id, count)); len(got) != 1 || got[0].Cursor != count+1 || !got[0].First {
		t.Errorf("got %+v after the restart, want one first chunk at cursor %d", got, count+1)
	}

	w.must(&command.DeleteExecution{Exec: id, Force: true})
	if got := slices.Collect(view.Snapshot(w.a).Chunks(id, 0)); len(got) != 0 {
		t.Errorf("got %d chunks of a deleted execution", len(got))
	}
	if w.settle(); w.a.Pages.Len()+w.a.ChunkCounts.Len() != 0 {
		t.Errorf("got %d pages and %d counts after the deletion, want none", w.a.Pages.Len(), w.a.ChunkCounts.Len())
	}
}

func TestStreamResumesAtEveryCursor(t *testing.T) {
	const count = 40
	w := newTwin(t)
	w.define(shipDefinition)
	var ids []types.ExecID
	for range 3 { // the middle stream has neighbours in the table
		ids = append(ids, w.start("ship", `{}`))
		w.fillStream(w.mustPoll("a"), count, stream.FullPage/7)
	}
	for _, v := range []view.View{view.Snapshot(w.a), view.Snapshot(w.b)} {
		for after := range uint64(count + 2) {
			want := after + 1
			for c := range v.Chunks(ids[1], after) {
				if c.Cursor != want || c.Task.Exec != ids[1] || !strings.HasPrefix(string(c.Data), fmt.Sprintf("[%d,", want)) {
					t.Fatalf("after %d: got %.10s at cursor %d, want chunk %d", after, c.Data, c.Cursor, want)
				}
				want++
			}
			if want <= count {
				t.Fatalf("after %d: the chunks end before %d", after, want)
			}
		}
	}
}

func TestIdleStreamPagesAreSpilled(t *testing.T) {
	const count, size = 200, 2 << 10
	w := newTwin(t)
	w.blind = true
	w.define(shipDefinition)
	id := w.start("ship", `{}`)
	w.fillStream(w.mustPoll("a"), count, size)
	spilled := 0
	archive.ConfigurePacking(w.a, store.Packing{Inline: archive.DefaultPacking.Inline, Page: archive.DefaultPacking.Page})
	packAll(w.a, func(b []byte) store.Spilled { spilled += len(b); return aside(b) })
	if inMemory := count*size - spilled; inMemory > archive.DefaultPacking.Page {
		t.Errorf("got %d bytes in memory, want at most %d", inMemory, archive.DefaultPacking.Page)
	}
	if got := len(slices.Collect(view.Snapshot(w.a).Chunks(id, 0))); got != count {
		t.Errorf("got %d chunks, want %d", got, count)
	}
}

func TestAppendChunksChecksItsInput(t *testing.T) {
	half := strconv.Quote(strings.Repeat("x", command.MaxAppendBytes/2))
	for want, c := range map[string]command.AppendChunks{
		"number: must be at least 1": {Lease: 1, Chunks: chunksOf("1")},
		"chunks: needs 1 to 4096":    {Lease: 1, Number: 1},
		"entry 1 is not valid JSON":  {Lease: 1, Number: 1, Chunks: chunksOf("1", "")},
		"262144 bytes in total":      {Lease: 1, Number: 1, Chunks: chunksOf(half, half)},
		"lease: must not be 0":       {Number: 1, Chunks: chunksOf("1")},
	} {
		c.Task = types.TaskID{Exec: types.ExecID{Hi: 1 << 16}, Serial: 1}
		if err := command.Validate(&command.Command{Body: &c}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestStreamOfAFunctionSurvivesAContinuation(t *testing.T) {
	f := newFunctionRun(t)
	for run := range 2 {
		step := f.call(localStep("answer"))[0]
		f.must(&command.AppendChunks{Task: types.TaskID{Exec: f.id, Serial: step.ID}, Lease: step.Lease, Number: 1, Chunks: chunksOf(strconv.Itoa(run))})
		f.advance(command.AdvanceFunction{Done: f.done(step, `{}`), Then: command.ThenContinue})
		f.settle()
		f.resume()
	}
	var got []string
	for c := range view.Snapshot(f.a).Chunks(f.id, 0) {
		got = append(got, fmt.Sprintf("%d %s %t %s", c.Cursor, c.Ref, c.First, c.Data))
	}
	if want := []string{"1 answer true 0", "2 answer true 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
