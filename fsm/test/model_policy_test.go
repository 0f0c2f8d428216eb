package fsm_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestPoliciesGrantTheSameLeasesAsTheModel runs random starts, results, holds and policy changes on State and on a
// model that scans all tasks for each lease.
func TestPoliciesGrantTheSameLeasesAsTheModel(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 30)
	seen := map[string]int{}
	for i := range runs {
		t.Run(fmt.Sprint("PAWL_SEED=", first+i), func(t *testing.T) {
			p := newPolicyPair(t, first+i, seen)
			for range 300 {
				p.step()
			}
		})
	}
	t.Logf("%d runs: %v", runs, seen)
	for _, situation := range []string{"lease", "refusal", "moved subqueue", "trip", "reset"} {
		if seen[situation] == 0 && runs >= 30 {
			t.Errorf("no run had a %s", situation)
		}
	}
}

var modelTypes = []string{"a", "b", "h1", "h2", "h3"}

type policyPair struct {
	*twin
	r        *rand.Rand
	m        *model.Dispatcher
	seen     map[string]int
	ids      []types.ExecID
	leases   map[*model.Job]command.Leased
	policies [3]*model.KeyedPolicy
	names    int
}

func newPolicyPair(t *testing.T, seed uint64, seen map[string]int) *policyPair {
	p := &policyPair{twin: newTwin(t), r: rand.New(rand.NewPCG(seed, 33)), seen: seen, leases: map[*model.Job]command.Leased{}}
	p.restoreEvery = 97
	queues := map[string]string{"a": "a", "b": "b", "h1": "OWN", "h2": "OWN", "h3": "OWN"}
	limits := map[string]int{"b": 3, "h2": 2}
	for _, name := range modelTypes {
		kind := map[bool]string{true: "OWN", false: "SIMPLE"}[queues[name] == "OWN"]
		p.taskType(fmt.Sprintf(`{"name":%q,"retryCount":2,"retryDelaySeconds":0,"responseTimeoutSeconds":100000,"concurrentExecLimit":%d}`, name, limits[name]))
		p.define(fmt.Sprintf(`{"name":%q,"schemaVersion":2,"tasks":[{"name":%q,"taskReferenceName":"t","type":%q}]}`, name, name, kind))
		p.must(&command.TerminateExecution{Exec: p.start(name, "{}")}) // so that OWN is shared from the start
	}
	p.m = model.NewDispatcher(int64(p.now), queues, limits, 2)
	p.told = func(out *state.Applied) {
		for _, e := range out.Events {
			seen[map[command.EventKind]string{command.BreakerTripped: "trip", command.BreakerReset: "reset"}[e.Kind]]++
		}
		delete(seen, "")
	}
	for i := range p.policies {
		p.changePolicy(i)
	}
	return p
}

// changePolicy creates, changes or deletes a policy. Only the first one may be fair.
func (p *policyPair) changePolicy(i int) {
	r, old := p.r, p.policies[i]
	if old != nil && r.IntN(6) == 0 {
		p.must(&command.DeletePolicy{Name: old.Name})
		p.m.Put(&model.KeyedPolicy{Name: old.Name})
		p.policies[i] = nil
		return
	}
	var x model.KeyedPolicy
	if old != nil {
		x = *old
	} else {
		p.names++
		x = model.KeyedPolicy{Name: fmt.Sprint("p", p.names), Window: int64(1000 * (1 + r.IntN(4))), Rate: r.IntN(2), MaxPause: int64(2000 * r.IntN(2))}
		if r.IntN(2) == 0 {
			x.Failures, x.Of, x.Probes, x.Open, x.MaxOpen, x.FailsFast = 1+r.IntN(3), 4, 1+r.IntN(2), 2000, 7000, r.IntN(5) == 0
		}
	}
	// A running probe belongs to the key under which it was leased, so a policy with a breaker keeps its keys.
	if old == nil || x.Failures == 0 && r.IntN(2) == 0 {
		x.Types = slices.DeleteFunc(slices.Clone(modelTypes), func(name string) bool { return name != "h1" && r.IntN(3) == 0 })
		x.Field = []string{"tenant", "tenant", "provider", "provider", "customer", ""}[r.IntN(6)]
		x.Fair = i == 0 && x.Field != "" && r.IntN(4) > 0
	}
	x.Concurrency, x.Weights = []int{-1, -1, 1, 2, 4}[r.IntN(5)], nil
	if x.Rate > 0 {
		x.Rate = 1 + r.IntN(5)
	}
	if x.Fair {
		x.Weights = map[string]int{"1": 1 + r.IntN(4), "2": 1 + r.IntN(4)}
	}
	p.must(&command.PutPolicy{Source: policySource(&x)})
	p.m.Put(&x)
	p.policies[i] = &x
}

func policySource(x *model.KeyedPolicy) []byte {
	type object = map[string]any
	doc, overrides := object{"policy": x.Name, "taskTypes": x.Types, "fair": x.Fair}, object{}
	for key, weight := range x.Weights {
		overrides[key] = object{"weight": weight}
	}
	set := func(when bool, name string, value any) {
		if when {
			doc[name] = value
		}
	}
	set(x.Fair, "overrides", overrides)
	set(x.Field != "", "key", "${workflow.input."+x.Field+"}")
	set(x.Concurrency >= 0, "concurrency", x.Concurrency)
	set(x.Rate > 0, "rate", object{"limit": x.Rate, "seconds": x.Window / 1000})
	set(x.MaxPause > 0, "retryAfter", object{"maxSeconds": x.MaxPause / 1000})
	set(x.Failures > 0, "circuitBreaker", object{"failures": x.Failures, "of": x.Of, "probes": x.Probes, "openSeconds": x.Open / 1000,
		"maxOpenSeconds": x.MaxOpen / 1000, "whileOpen": map[bool]string{true: "FAIL", false: "WAIT"}[x.FailsFast]})
	source, _ := json.Marshal(doc)
	return source
}

func (p *policyPair) job(statuses ...string) *model.Job {
	jobs := slices.DeleteFunc(slices.Clone(p.m.Jobs), func(j *model.Job) bool { return !slices.Contains(statuses, j.Status) })
	if len(jobs) == 0 {
		return nil
	}
	return jobs[p.r.IntN(len(jobs))]
}

func (p *policyPair) step() {
	r := p.r
	switch n, running := r.IntN(100), p.job("IN_PROGRESS"); {
	case n < 28:
		p.startJob()
	case n < 64:
		p.offer([]string{"a", "b", "OWN", "OWN"}[r.IntN(4)])
	case n < 74 && running != nil:
		p.complete(p.leases[running], "{}")
		p.m.Complete(running)
	case n < 86 && running != nil:
		l, neutral, after := p.leases[running], r.IntN(6) == 0, types.Millis(r.IntN(6)/5*(1+r.IntN(3000)))
		p.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Neutral: neutral, RetryAfter: after})
		p.m.Fail(running, neutral, int64(after))
	case n < 94:
		d := types.Millis(r.IntN(2500))
		p.tick(d)
		p.m.Wait(int64(d))
	case n < 96:
		p.changePolicy(r.IntN(len(p.policies)))
	case n < 98:
		p.hold(p.policies[r.IntN(len(p.policies))])
	default:
		if j := p.job("SCHEDULED", "IN_PROGRESS"); j != nil {
			p.must(&command.TerminateExecution{Exec: p.ids[j.Number]})
			p.m.End(j)
		}
	}
	if p.index%16 == 0 { // The model has no erasure, because it must not change any decision.
		p.must(&command.HashIdleKeys{})
	}
	p.compare()
}

func (p *policyPair) startJob() {
	j := &model.Job{Type: modelTypes[p.r.IntN(len(modelTypes))], Priority: p.r.IntN(6) / 5, Input: map[string]string{}}
	for _, field := range []string{"tenant", "provider", "customer"} {
		if n := p.r.IntN(16); n > 0 {
			j.Input[field] = fmt.Sprint(n % 3)
		}
	}
	input, _ := json.Marshal(j.Input)
	p.ids = append(p.ids, p.must(&command.StartExecution{Name: j.Type, Input: input, Priority: int32(j.Priority)}).Exec)
	p.m.Start(j)
}

func (p *policyPair) hold(x *model.KeyedPolicy) {
	if x == nil || x.Field == "" {
		return
	}
	c := &command.HoldKey{Policy: x.Name, Key: fmt.Sprint(p.r.IntN(3)), Release: p.r.IntN(2) == 0, Millis: types.Millis(1 + p.r.IntN(4000))}
	p.must(c)
	p.m.Hold(x.Name, c.Key, map[bool]int64{false: int64(p.now + c.Millis)}[c.Release])
}

// offer also checks the count that the scheduler sees: it is above 0 before a lease, and 0 after an unused offer.
func (p *policyPair) offer(queue string) {
	offered := func() bool {
		q, _ := p.a.FindQueue(command.Queue(queue))
		r := dispatch.ReadyReport(p.a, q)
		return r.Ready > 0 && dispatch.TypePermits(p.a, r.Type).Free != 0
	}
	before := offered()
	got, ok := p.poll(command.Queue(queue))
	switch want := p.m.Lease(queue); {
	case want == nil && ok:
		p.t.Fatalf("index %d: job %d was leased, want none", p.index, slices.Index(p.ids, got.Task.Exec))
	case want == nil && offered():
		p.t.Fatalf("index %d: queue %s asks for a slot again after an unused offer", p.index, queue)
	case want == nil:
		p.seen["refusal"]++
	case !before || got.Task.Exec != p.ids[want.Number]:
		p.t.Fatalf("index %d: job %d was leased (announced: %t), want %+v", p.index, slices.Index(p.ids, got.Task.Exec), before, want)
	default:
		p.leases[want] = got
		p.seen["lease"]++
	}
	p.seen["moved subqueue"] += min(1, p.a.MovedSubqueues.Len())
}

func (p *policyPair) compare() {
	if err := verify.Policies(p.a); err != nil {
		p.t.Fatalf("index %d: %v", p.index, err)
	}
	if p.a.Agenda.Len() > 0 {
		p.tick(0)
	}
	for _, j := range p.m.Jobs {
		e, ok := p.a.Executions.Get(p.ids[j.Number])
		if !ok { // archived
			continue
		}
		t, _ := flow.LastTask(p.a, e)
		status := t.Status.String()
		if t.Status.Terminal() && !t.Status.Successful() {
			status = "FAILED"
		}
		if status != j.Status || int(t.ID.Serial) != j.Attempts {
			p.t.Fatalf("index %d: job %d is %s in attempt %d, want %s in attempt %d", p.index, j.Number, status, t.ID.Serial, j.Status, j.Attempts)
		}
	}
}
