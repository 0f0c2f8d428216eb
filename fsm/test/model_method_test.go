package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestMethodsAgreeWithTheModel(t *testing.T) {
	first := seed.Of(t)
	for i := range seed.Runs(t, 60) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			p := methodPair{methodRun: newMethodRun(t), r: rand.New(rand.NewPCG(first+i, 0)), running: map[string]command.CallReceipt{}}
			p.strict = p.r.IntN(4) > 0
			p.model.Strict = p.strict
			for n, stopAt := 0, 1+p.r.IntN(8); n < 8 && !p.model.Interrupted; n++ {
				if n == stopAt {
					p.report(command.AdvanceFunction{Drops: []string{withdrawal}})
					p.model.StopWaiting()
				} else {
					p.step(fmt.Sprint("call", n))
				}
				p.wantInterrupted(p.model.Interrupted)
				p.compareDelivered()
			}
			p.end()
		})
	}
}

// methodPair applies the same operations to a State and to the model.
type methodPair struct {
	methodRun
	model    model.Method
	r        *rand.Rand
	running  map[string]command.CallReceipt
	detached []types.ExecID
	refs     []string // of detached
}

func (p *methodPair) step(ref string) {
	if p.r.IntN(3) == 0 {
		p.finishSteps()
	}
	kind := model.MethodCallKind(p.r.IntN(5))
	c := []command.Call{localStep(ref), declaresUndo(ref), throughQueue(localStep(ref)), signalWait(ref), depositTo(def.CallStart, "b", 1)}[kind]
	c.Ref = ref
	if receipt := p.calls(c)[0]; c.Local {
		p.running[ref] = receipt
	} else if kind == model.DetachedCall {
		p.detached, p.refs = append(p.detached, p.started(ref)), append(p.refs, ref)
		p.calls()
	}
	p.model.Calls = append(p.model.Calls, &model.MethodCall{Ref: ref, Kind: kind, Open: kind != model.DetachedCall})
	p.model.Report()
}

func (p *methodPair) finishSteps() {
	for _, c := range p.model.Calls {
		if receipt, ok := p.running[c.Ref]; ok && c.Open {
			if c.Open, c.Declined = false, p.r.IntN(4) == 0; c.Declined {
				p.method.failStep(receipt, true)
			} else {
				p.method.finish(receipt, `{}`)
			}
		}
	}
}

func (p *methodPair) end() {
	terminates := p.r.IntN(4) == 0
	if terminates {
		p.must(&command.TerminateExecution{Exec: p.method.id})
	} else if p.finishSteps(); p.model.Interrupted || p.r.IntN(2) == 0 {
		p.fails()
	} else {
		p.commits()
		p.model.Complete()
	}
	for l, ok := p.poll("undo"); ok; l, ok = p.poll("undo") {
		p.complete(l, `{}`)
	}
	p.compareDelivered()
	for _, id := range []types.ExecID{p.id, p.method.id} {
		got, want := p.remaining(id), p.model.Remaining(!terminates)
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			p.t.Fatalf("got the remaining effects %q, want %q", got, want)
		}
	}
}

func (p *methodPair) compareDelivered() {
	var got []string
	if x, _ := view.Snapshot(p.a).Entity("Account", "b"); x.Running != nil {
		for _, c := range append([]view.EntityCallInfo{*x.Running}, x.Waiting...) {
			got = append(got, p.refs[slices.Index(p.detached, c.Exec)])
		}
	}
	if want := p.model.Delivered(); !slices.Equal(got, want) {
		p.t.Fatalf("got the delivered calls %q, want %q", got, want)
	}
}
