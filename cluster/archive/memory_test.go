// The race detector changes the use of the heap, so these limits apply only without it.

//go:build !race

package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/jepsen/seed"
)

const maxAdditionalHeap = 64 << 20

// singleNode connects a State and an Archive, without a log.
type singleNode struct {
	Node
	t       *testing.T
	state   fsm.Machine
	archive *Archive
	random  *rand.Rand
	now     fsm.Millis
}

func newSingleNode(t *testing.T, version fsm.Version) *singleNode {
	n := &singleNode{t: t, state: fsm.Blank(1), random: rand.New(rand.NewPCG(1, 2)), now: 1000}
	log := slog.New(slog.DiscardHandler)
	var err error
	n.archive, err = Open(history.Options{Log: log}, n, n.View())
	n.check(err)
	t.Cleanup(func() { n.check(n.archive.store.Close()) })
	n.apply("", &fsm.RaiseVersion{To: version})
	return n
}

func (n *singleNode) View() fsm.View  { return n.state.View() }
func (n *singleNode) Now() fsm.Millis { return n.now }

func (n *singleNode) check(err error) {
	if n.t.Helper(); err != nil {
		n.t.Fatal(err)
	}
}

// apply applies an entry, with an offer unless queue is empty.
func (n *singleNode) apply(queue fsm.Queue, bodies ...fsm.Body) *fsm.Applied {
	index, e := n.state.Index()+1, &fsm.Entry{Time: n.now, Work: fsm.MaxWork}
	for _, b := range bodies {
		e.Commands = append(e.Commands, &fsm.Command{Body: b})
	}
	if queue != "" {
		e.Offers = []fsm.Offer{{Slot: fsm.Slot{Node: fsm.NodeID{1}, N: index}, Queue: queue, Worker: "w"}}
	}
	out := n.state.Apply(index, e)
	for _, r := range out.Results {
		if r.Rejection != nil {
			n.t.Fatal(r.Rejection)
		}
	}
	n.check(Replay(n.archive.store, index, out))
	return out
}

// text returns a JSON object of about size bytes, with distinct words that do not compress.
func (n *singleNode) text(size int) []byte {
	b := append(make([]byte, 0, size+64), `{"text":"`...)
	for len(b) < size {
		b = fmt.Appendf(b, "%x%x ", n.random.Uint64(), n.random.Uint64())
	}
	return append(b, `"}`...)
}

// agent runs a function that passes its whole conversation to each step. It returns the last arguments.
func (n *singleNode) agent(turns int) (fsm.ExecID, []byte) {
	fn := n.apply("w.v1", &fsm.PutDefinition{Source: def.FunctionDefinition("w", 1)}, &fsm.StartExecution{Name: "w"}).Grants[0]
	var done *fsm.StepResult
	var messages, input []byte
	for turn := range turns {
		input = fmt.Appendf(nil, `{"messages":[0%s]}`, messages)
		call := fsm.Call{Ref: fmt.Sprint("llm__", turn), Kind: def.CallStep, Name: "llm", Input: input, Local: true}
		r := n.apply("", &fsm.AdvanceFunction{Task: fn.Task, Lease: fn.Lease, Known: uint32(max(turn-1, 0)), Done: done, Calls: []fsm.Call{call}}).Results[0].Advance.Receipts[0]
		done = &fsm.StepResult{Task: fsm.TaskID{Exec: fn.Task.Exec, Serial: r.ID}, Lease: r.Lease, Output: n.text(1000)}
		messages = append(append(messages, ','), done.Output...)
	}
	n.apply("", &fsm.AdvanceFunction{Task: fn.Task, Lease: fn.Lease, Known: uint32(turns - 1), Done: done, Then: fsm.ThenReturn, Payload: done.Output})
	return fn.Task.Exec, input
}

// loop runs a JSON loop, and returns its last result.
func (n *singleNode) loop(iterations, size int) (id fsm.ExecID, last []byte) {
	out := n.apply("a", &fsm.StartExecution{Definition: fmt.Appendf(nil, `{"name":"l","schemaVersion":2,"outputParameters":{"done":true},"tasks":[{"name":"l",
		"taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l.iteration < %d","loopOver":[{"name":"a","taskReferenceName":"a"}]}]}`, iterations)})
	for range iterations {
		g := out.Grants[0]
		id, last = g.Task.Exec, n.text(size)
		out = n.apply("a", &fsm.CompleteTask{Task: g.Task, Lease: g.Lease, Output: last})
	}
	return id, last
}

// spillAll moves the payloads to files. Otherwise archiving would free memory, which would hide its own use.
func (n *singleNode) spillAll() {
	dir, files := n.t.TempDir(), 0
	spill := func(b []byte) func() []byte {
		files++
		path := fmt.Sprint(dir, "/", files)
		n.check(os.WriteFile(path, b, 0o600))
		return func() []byte {
			data, err := os.ReadFile(path)
			if err != nil {
				panic(fsm.Lost{Err: err})
			}
			return data
		}
	}
	for round := range int64(4) {
		for n.state.Pack(fsm.PackStep{Now: round * 60_000, Most: 4096, Spill: spill}) {
		}
	}
	n.View()
}

func (n *singleNode) archiveAll() {
	n.now += 600_000
	for range 200 {
		n.apply("")
	}
	n.check(n.archive.Sync(n.state.Index()))
	if left := n.View().Count(0, ""); left != 0 {
		n.t.Fatalf("got %d executions in State, want none", left)
	}
}

func heapMetric(name string) int {
	sample := []metrics.Sample{{Name: "/gc/heap/" + name + ":bytes"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// checkHeap samples the live heap while work runs. A collection counts all concurrent allocations as live. They are
// subtracted, so that a slow machine cannot fail the test.
func checkHeap(t *testing.T, name string, work func()) {
	runtime.GC()
	runtime.GC() // empties the pools
	base, peak, done := heapMetric("live"), 0, make(chan struct{})
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			before := heapMetric("allocs")
			runtime.GC()
			peak = max(peak, heapMetric("live")-base-(heapMetric("allocs")-before))
		}
	})
	defer func() {
		close(done)
		sampler.Wait()
		if t.Logf("%s: %.1f MiB", name, float64(peak)/(1<<20)); peak > maxAdditionalHeap {
			t.Errorf("%s: got %d bytes of additional live heap, want at most %d", name, peak, maxAdditionalHeap)
		}
	}()
	work()
}

// copyHistory streams the history into another store, as a backup and a restore do.
func (n *singleNode) copyHistory() {
	to, err := history.Open(history.Options{})
	n.check(err)
	defer to.Close()
	n.check(to.Skip(n.state.Index()))
	for rest := (history.Range{To: n.state.Index()}); !rest.Empty(); {
		p, err := n.archive.store.ExportLive(rest, partBytes, rest.To, history.Never)
		n.check(err)
		r, w := io.Pipe()
		go func() { w.CloseWithError(p.WriteObject(w)) }()
		n.check(errors.Join(history.ReadObject(r, to.Import), r.Close()))
		rest.From = p.Range.To
	}
	if gaps := to.Check(n.View().Manifest()); len(gaps) > 0 {
		n.t.Errorf("got the gaps %v in the copy, want none", gaps)
	}
}

func TestArchivingUsesBoundedMemory(t *testing.T) {
	seed.SkipIfShort(t)
	many := func(n *singleNode) (id fsm.ExecID, last []byte) {
		for range 60 {
			id, last = n.loop(1, 900_000)
		}
		return id, last
	}
	for _, c := range []struct {
		name    string
		version fsm.Version
		run     func(*singleNode) (fsm.ExecID, []byte)
		maxRead int // bytes allocated by a read without tasks
	}{
		{"agent at version 12", fsm.Version12, func(n *singleNode) (fsm.ExecID, []byte) { return n.agent(500) }, 5e6},
		{"small results", fsm.Newest, func(n *singleNode) (fsm.ExecID, []byte) { return n.loop(1200, 60_000) }, 5e6},
		{"large results", fsm.Newest, func(n *singleNode) (fsm.ExecID, []byte) { return n.loop(14, 10_000_000) }, 5e6},
		{"many executions", fsm.Newest, many, 16e6}, // reads a block of 3 MB
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newSingleNode(t, c.version)
			id, last := c.run(n)
			n.spillAll()
			checkHeap(t, "archive", n.archiveAll)
			if n.archive.store.Usage().Executions == 1 { // only a large execution is streamed
				checkHeap(t, "copy", n.copyHistory)
			}
			before := heapMetric("allocs")
			v, err := n.View().With(id, n.archive.Past(t.Context(), n.View()))
			n.check(err)
			e, _ := v.Execution(id)
			got := heapMetric("allocs") - before
			if t.Logf("read: %d bytes", got); got > c.maxRead || e.Status != fsm.Completed {
				t.Errorf("got status %s for %d allocated bytes, want COMPLETED for at most %d", e.Status, got, c.maxRead)
			}
			if task, _ := v.Task(fsm.TaskID{Exec: id, Serial: uint32(e.Tasks)}); !bytes.Equal(task.Input, last) && !bytes.Equal(task.Output, last) {
				t.Errorf("the last task has %.40s and %.40s, want %.40s", task.Input, task.Output, last)
			}
		})
	}
}
