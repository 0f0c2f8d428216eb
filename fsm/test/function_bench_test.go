package fsm_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// stepBench applies entries as a replica does: it decodes each, and encodes the archived executions.
type stepBench struct {
	testing.TB
	s      *state.State
	slot   uint64
	bytes  []byte
	keeper view.Keeper

	entries, logBytes int
	strict            bool                  // functions report like a strict function of a current SDK
	rules             command.FunctionRules // of a strict function; the default is Rules04
}

const benchWidth, benchSteps = 64, 20

func (b *stepBench) apply(e *command.Entry) *state.Applied {
	e.Time, e.Work = cmp.Or(e.Time, b.s.Now+8), 256
	b.bytes = e.AppendTo(b.bytes[:0])
	b.entries, b.logBytes = b.entries+1, b.logBytes+len(b.bytes)
	e, err := command.Decode(b.bytes)
	if err != nil {
		b.Fatal(err)
	}
	out := apply.Entry(b.s, b.s.Index+1, e)
	for _, l := range out.Left {
		b.keeper.Keep(l)
	}
	for _, r := range out.Results {
		if r.Rejection != nil {
			b.Fatal(r.Rejection)
		}
	}
	return out
}

func (b *stepBench) offer(q command.Queue) command.Offer {
	b.slot++
	return command.Offer{Slot: command.Slot{Node: testNode, N: b.slot}, Queue: q, Worker: "w"}
}

func (b *stepBench) start(q command.Queue, payload []byte) []command.Leased {
	e := &command.Entry{}
	for range benchWidth {
		e.Commands, e.Offers = append(e.Commands, &command.Command{Body: &command.StartExecution{Name: "w", Input: payload}}), append(e.Offers, b.offer(q))
	}
	return b.apply(e).Grants
}

// BenchmarkTwentySteps compares the cost of a step in a JSON workflow with that of a function's local step.
func BenchmarkTwentySteps(b *testing.B) {
	payload := handedPayload(256)
	run := func(name string, definition []byte, once func(*stepBench)) {
		b.Run(name, func(b *testing.B) {
			x := &stepBench{TB: b, s: apply.NewState(1)}
			x.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: definition}}}})
			b.ReportAllocs()
			for b.Loop() {
				once(x)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*benchWidth*benchSteps), "ns/step")
		})
	}
	steps, refs, from := make([]string, benchSteps), benchRefs(), "workflow.input"
	for i := range steps {
		steps[i] = fmt.Sprintf(`{"name":"a","taskReferenceName":"t%d","inputParameters":{"p":"${%s.p}"}}`, i, from)
		from = fmt.Sprintf("t%d.output", i)
	}
	run("json", []byte(`{"name":"w","tasks":[`+strings.Join(steps, ",")+`]}`), func(b *stepBench) {
		for grants := b.start("a", payload); len(grants) > 0; {
			e := &command.Entry{}
			for _, g := range grants {
				e.Commands = append(e.Commands, &command.Command{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: payload}})
				e.Offers = append(e.Offers, b.offer("a"))
			}
			grants = b.apply(e).Grants
		}
	})
	run("function", def.FunctionDefinition("w", 1), func(b *stepBench) { b.runFunctions(refs, payload) })
}

func benchRefs() (refs []string) {
	for i := range benchSteps {
		refs = append(refs, fmt.Sprint("a__", i))
	}
	return refs
}

// runFunctions runs benchWidth functions of benchSteps local steps in the same entries.
func (b *stepBench) runFunctions(refs []string, payload []byte) {
	grants, results := b.start("w.v1", payload), []command.Result(nil)
	for step := range benchSteps + 1 {
		e := &command.Entry{}
		for i, g := range grants {
			c := &command.AdvanceFunction{Task: g.Task, Lease: g.Lease, Then: command.ThenReturn, Payload: payload}
			if step > 0 {
				r := results[i].Advance.Receipts[0]
				c.Known, c.Done = uint32(step-1), &command.StepResult{Task: types.TaskID{Exec: g.Task.Exec, Serial: r.ID}, Lease: r.Lease, Output: payload}
			}
			if step < benchSteps {
				c.Then, c.Payload, c.Calls = command.ThenRun, nil, []command.Call{{Ref: refs[step], Kind: def.CallStep, Name: "a", Input: payload, Local: true}}
				c.Calls[0].Branch.Known, c.Calls[0].Strict = b.strict, b.strict
			}
			if b.strict {
				c.Protocol, c.Rules, c.Strict = command.FunctionProtocol, cmp.Or(b.rules, command.Rules04), true
			}
			e.Commands = append(e.Commands, &command.Command{Body: c})
		}
		results = b.apply(e).Results
	}
}

// BenchmarkFunctionRules compares the cost of a local step under each kind of rules.
func BenchmarkFunctionRules(b *testing.B) {
	payload, refs := handedPayload(256), benchRefs()
	for _, name := range []string{"classic", "strict", "forward-only"} {
		b.Run(name, func(b *testing.B) {
			x := newFunctionBench(b)
			if x.strict = name != "classic"; name == "forward-only" {
				x.rules = command.Rules06
			}
			for b.Loop() {
				x.runFunctions(refs, payload)
			}
		})
	}
}
