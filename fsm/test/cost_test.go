package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// These tests measure cost with counters, which do not depend on the machine. docs/performance.md has their results.

func newFunctionBench(t testing.TB) *stepBench {
	b := &stepBench{TB: t, s: apply.NewState(1)}
	b.apply(&command.Entry{Commands: []*command.Command{{Body: &command.RegisterFunction{Name: "w", Version: 1}}}})
	b.entries, b.logBytes = 0, 0
	return b
}

// archive archives all finished executions.
func (b *stepBench) archive() {
	for n := 0; b.s.Executions.Len() > 0; n++ {
		if b.apply(&command.Entry{Time: b.s.Now + 2*state.UsualStay}); n == 1000 {
			b.Fatal("an execution is not archived")
		}
	}
}

func wantCost(t *testing.T, counter string, got, limit float64) {
	t.Helper()
	if t.Logf("%s: %.2f", counter, got); got > limit {
		t.Errorf("%s: got %.2f, want at most %.2f", counter, got, limit)
	}
}

func TestCostOfAnOrdinaryStep(t *testing.T) {
	const steps, tolerance = benchWidth * benchSteps, 1.02
	b := newFunctionBench(t)
	before := b.s.Log.Changes()
	b.runFunctions(benchRefs(), handedPayload(256))
	wantCost(t, "commits per execution", float64(b.entries), benchSteps+2)
	wantCost(t, "log bytes per step", float64(b.logBytes)/steps, 642*tolerance)
	b.archive()
	wantCost(t, "row changes per step", float64(b.s.Log.Changes()-before)/steps, 17.8*tolerance)
}

func TestCostOfAStrictStepWithItsBranch(t *testing.T) {
	plain, strict := newFunctionBench(t), newFunctionBench(t)
	strict.strict = true
	for _, b := range []*stepBench{plain, strict} {
		b.runFunctions(benchRefs(), handedPayload(256))
		b.archive()
	}
	wantCost(t, "additional commits", float64(strict.entries-plain.entries), 0)
	wantCost(t, "additional row changes", float64(strict.s.Log.Changes())-float64(plain.s.Log.Changes()), 0)
	wantCost(t, "additional log bytes per step", float64(strict.logBytes-plain.logBytes)/(benchWidth*benchSteps), 16)
}

// costRun plays the worker of one function, and encodes its reports as the proposing node does.
type costRun struct {
	*stepBench
	fn    command.Leased
	known uint32
	done  *command.StepResult
	base  function.Arguments
	rand  *rand.Rand
}

func newCostRun(t *testing.T) *costRun {
	b := newFunctionBench(t)
	out := b.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "w"}}}, Offers: []command.Offer{b.offer("w.v1")}})
	return &costRun{stepBench: b, fn: out.Grants[0], rand: rand.New(rand.NewPCG(1, 1))}
}

// send applies a command without advancing the time, so that no lease expires.
func (r *costRun) send(b command.Body) command.Result {
	return r.apply(&command.Entry{Time: r.s.Now, Commands: []*command.Command{{Body: b}}}).Results[0]
}

func (r *costRun) advance(then command.Then, calls ...command.Call) []command.CallReceipt {
	c := &command.AdvanceFunction{Task: r.fn.Task, Lease: r.fn.Lease, Protocol: command.FunctionProtocol, Known: r.known, Done: r.done, Calls: calls, Then: then}
	c, last := view.Snapshot(r.s).EncodeDeltas(c, func(string) function.Arguments { return r.base })
	if len(last) > 0 {
		r.base = last[0]
	}
	if r.done != nil {
		r.known, r.done = r.known+1, nil
	}
	return r.send(c).Advance.Receipts
}

func (r *costRun) step(n int, input, output string) {
	x := r.advance(command.ThenRun, command.Call{Ref: fmt.Sprint("a__", n), Kind: def.CallStep, Name: "a", Input: []byte(input), Local: true})[0]
	r.done = &command.StepResult{Task: types.TaskID{Exec: r.fn.Task.Exec, Serial: x.ID}, Lease: x.Lease, Output: []byte(output)}
}

// message returns an object with about size bytes of varied words.
func (r *costRun) message(size int) string {
	b := []byte(`{"role":"assistant","content":"`)
	for len(b) < size {
		b = fmt.Appendf(b, "word%d ", r.rand.IntN(5000))
	}
	return string(b) + `"}`
}

func (r *costRun) sequence(steps, size int) {
	for n := range steps {
		r.step(n, r.message(size), r.message(size))
	}
}

func (r *costRun) fanOut(width int) {
	calls := make([]command.Call, width)
	for n := range calls {
		calls[n] = localStep(fmt.Sprint("a__", n))
	}
	for batch := range slices.Chunk(calls, command.MaxAdvanceCalls) {
		for _, x := range r.advance(command.ThenRun, batch...) {
			r.send(&command.CompleteTask{Task: types.TaskID{Exec: r.fn.Task.Exec, Serial: x.ID}, Lease: x.Lease})
			r.known++
		}
	}
}

func (r *costRun) stream(chunks int) {
	for n := 0; n < chunks; n += 10 {
		r.send(&command.AppendChunks{Task: r.fn.Task, Lease: r.fn.Lease, Number: uint64(n + 1), Chunks: slices.Repeat(chunksOf(`"token"`), 10)})
	}
}

// The formats of an agent's arguments receive the turn and the messages.
const (
	growingList     = `{"messages":[%[2]s]}`
	listWithCounter = `{"turn":%[1]d,"messages":[%[2]s],"seed":%[1]d}`
)

// agent passes the last results, up to window, to each step.
func (r *costRun) agent(turns, window int, format string) {
	var messages []string
	for n := range turns {
		messages = append(messages, r.message(1024))
		r.step(n, fmt.Sprintf(format, n, strings.Join(messages[max(0, n-window):n], ",")), messages[n])
	}
}

func TestCostOfTheLogGrowsLinearly(t *testing.T) {
	seed.SkipIfShort(t)
	for name, run := range map[string]func(r *costRun, scale int){
		"steps":               func(r *costRun, scale int) { r.sequence(100*scale, 256) },
		"payload size":        func(r *costRun, scale int) { r.sequence(20, 25_000*scale) },
		"fan-out":             func(r *costRun, scale int) { r.fanOut(1000 * scale) },
		"stream chunks":       func(r *costRun, scale int) { r.stream(2000 * scale) },
		"agent":               func(r *costRun, scale int) { r.agent(50*scale, 500, growingList) },
		"agent with counters": func(r *costRun, scale int) { r.agent(50*scale, 500, listWithCounter) },
		"agent with a window": func(r *costRun, scale int) { r.agent(50*scale, 100, growingList) },
	} {
		t.Run(name, func(t *testing.T) {
			small, large := newCostRun(t), newCostRun(t)
			run(small, 1)
			run(large, 10)
			small.advance(command.ThenReturn)
			large.advance(command.ThenReturn)
			t.Logf("log bytes: %d and %d", small.logBytes, large.logBytes)
			wantCost(t, "growth of the log", float64(large.logBytes)/float64(small.logBytes), 12)
			if strings.HasPrefix(name, "agent") {
				wantCost(t, "log, MB", float64(large.logBytes)/1e6, 2)
				wantCost(t, "snapshot, MB", float64(encodedStateBytes(view.Snapshot(large.s)))/1e6, 2)
			}
		})
	}
}

func encodedStateBytes(v view.View) (n int) {
	for table := range v.Tables() {
		for row := range table.Rows {
			n += len(row)
		}
	}
	return n
}
