package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomPolicyHistories mixes frequent policy changes with all other commands, functions included. When all work
// has ended and all policies are deleted, no row of a policy may remain.
func TestRandomPolicyHistories(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 30)
	seeds := []uint64{
		11196432118034450753, // a protocol 1 report claims results that do not exist
		11196432118034451208, // an outage extends the lease of a script
	}
	for i := range runs {
		seeds = append(seeds, first+i)
	}
	for _, n := range seeds {
		t.Run(fmt.Sprint("PAWL_SEED=", n), func(t *testing.T) {
			c := newChaos(t, n, &coverage{done: map[string]int{}, refused: map[Code]int{}})
			if c.a.version < Newest {
				c.must(&RaiseVersion{To: Newest})
			}
			c.setUp()
			c.policyShare, c.functionShare = 12, 15
			for n := range 200 {
				c.step()
				if c.leaseFunctions(); n%20 == 0 {
					(&prober{chaos: c, v: c.a.View(), met: map[string]int{}}).probe()
				}
			}
			for p := range c.a.View().Policies() {
				c.a.View().PolicyUsage(p.Name)
				c.a.View().PolicyKeys(p.Name, 3)
				c.must(&DeletePolicy{Name: p.Name})
			}
			c.rest()
			for k := range c.a.limits.All() {
				if k.ofPolicy() {
					t.Errorf("%s is left", k)
				}
			}
		})
	}
}

// livePolicies gives every table of policies a row. It uses entries without background work.
func livePolicies(w *twin) {
	do := func(offers []Offer, bodies ...Body) {
		e := &Entry{Offers: offers}
		for _, b := range bodies {
			e.Commands = append(e.Commands, &Command{Body: b})
		}
		w.apply(e)
	}
	start := func(provider string) Body {
		return &StartExecution{Input: fmt.Appendf(nil, `{"tenant":"t","provider":%q}`, provider),
			Definition: []byte(`{"name":"mail","schemaVersion":2,"tasks":[{"name":"mail","taskReferenceName":"m","type":"SIMPLE"}]}`)}
	}
	do(nil, &PutPolicy{Source: []byte(`{"policy":"a","taskTypes":["mail"],"key":"${workflow.input.tenant}","fair":true}`)})
	do(nil, &PutPolicy{Source: []byte(`{"policy":"b","taskTypes":["mail"],"key":"${workflow.input.provider}",
		"overrides":{"held":{"concurrency":0}},"circuitBreaker":{"whileOpen":"FAIL"}}`)})
	do([]Offer{{Slot: Slot{Node: testNode, Boot: 1, N: 1 << 40}, Queue: "mail", Worker: "w"}}, start("held"), start("free"), start("free"))
}

func changesStartLimits(b Body) bool {
	switch b.(type) {
	case *PutDefinition, *PutPolicy, *DeletePolicy:
		return true
	}
	return false
}

func (c *chaos) setUpPolicies() {
	if !c.a.since(Policies) {
		return
	}
	for _, b := range []Body{&PutPolicy{Source: []byte(`{"policy":"p0","taskTypes":["hot"]}`)}, &HoldKey{Policy: "p0"}, &DeletePolicy{Name: "p0"}} {
		c.must(b)
		c.met.done[fmt.Sprintf("%T", b)]++
	}
	if c.r.IntN(2) == 0 { // the other histories run without a policy at first
		for range 4 {
			c.do(c.policyCommand())
		}
	}
}

// addPolicyTraffic reports polls for most queues with a policy backlog, and sometimes hashes the idle keys.
func (c *chaos) addPolicyTraffic(e *Entry) {
	for id, q := range c.a.queues.All() {
		if c.a.hasPolicyBacklog(q) && id%4 != 0 {
			e.Polls = append(e.Polls, Poll{Queue: q.name, At: c.now})
		}
	}
	if c.index%8 == 0 && c.a.since(idleKeysAreHashed) {
		e.Commands = append(e.Commands, &Command{Body: &HashIdleKeys{}})
	}
}

// policyCommand changes, deletes or holds one of a few policies.
func (c *chaos) policyCommand() Body {
	name := fmt.Sprintf("p%d", c.r.IntN(5))
	switch c.r.IntN(8) {
	case 0:
		return &DeletePolicy{Name: name}
	case 1, 2:
		hold := &HoldKey{Policy: name, AllKeys: c.r.IntN(3) == 0, Release: c.r.IntN(2) == 0, Millis: Millis(1 + c.r.IntN(20_000))}
		if !hold.AllKeys {
			hold.Key = []string{"", "0", "1", "2"}[c.r.IntN(4)]
		}
		return hold
	case 3, 4:
		return &PutPolicy{Source: randomStartPolicy(c.r, name, append([]string{"wait"}, c.names...))}
	}
	return &PutPolicy{Source: randomTaskPolicy(c.r, name, c.taskNames()), Change: Change{Default: c.r.IntN(8) == 0}}
}

// policyText builds a random policy document.
type policyText struct {
	*rand.Rand
	strings.Builder
}

// maybe appends a member with a probability of one in n, and reports whether it did.
func (p *policyText) maybe(n int, format string, args ...any) bool {
	if p.IntN(n) > 0 {
		return false
	}
	fmt.Fprintf(p, ","+format, args...)
	return true
}

func beginPolicy(r *rand.Rand, name, field string, targets []string) *policyText {
	p, chosen := &policyText{Rand: r}, map[string]bool{}
	fmt.Fprintf(p, `{"policy":%q,%q:[`, name, field)
	for range 1 + r.IntN(5) {
		if target := targets[r.IntN(len(targets))]; !chosen[target] && target[0] != '$' {
			if len(chosen) > 0 {
				p.WriteByte(',')
			}
			chosen[target] = true
			fmt.Fprintf(p, "%q", target)
		}
	}
	p.WriteByte(']')
	limit, window, cost := 1+r.IntN(3), 1+r.IntN(9), ""
	if field == "taskTypes" && window%2 == 0 {
		limit, cost = 2*limit, `,"cost":"${output.x}","reserve":2`
	}
	p.maybe(3, `"rate":{"limit":%d,"seconds":%d%s}`, limit, window, cost)
	return p
}

func randomTaskPolicy(r *rand.Rand, name string, types []string) []byte {
	p := beginPolicy(r, name, "taskTypes", types)
	p.maybe(2, `"concurrency":%d`, 1+r.IntN(3))
	if r.IntN(4) > 0 {
		p.maybe(1, `"key":%q`, []string{"${workflow.input.n}", "${workflow.input.m}", "${workflow.workflowType}", "${input.n}"}[r.IntN(4)])
		if p.maybe(2, `"fair":true`) {
			p.maybe(2, `"overrides":{"1":{"weight":%d,"concurrency":%d}}`, 1+r.IntN(4), 1+r.IntN(3))
		}
	}
	p.maybe(2, `"circuitBreaker":{"failures":%d,"of":3,"openSeconds":%d,"maxOpenSeconds":20,"probes":%d,"whileOpen":%q}`,
		1+r.IntN(2), 1+r.IntN(6), 1+r.IntN(2), []string{"WAIT", "WAIT", "FAIL"}[r.IntN(3)])
	p.maybe(2, `"retryAfter":{"maxSeconds":%d}`, 1+r.IntN(9))
	return []byte(p.String() + "}")
}

func randomStartPolicy(r *rand.Rand, name string, workflows []string) []byte {
	p := beginPolicy(r, name, "workflows", workflows)
	p.maybe(1, `"concurrency":%d`, 1+r.IntN(2))
	p.maybe(2, `"key":"${workflow.input.n}"`)
	mode := []string{"QUEUE", "KEEP_NEWEST", "REJECT", "CANCEL_RUNNING"}[r.IntN(4)]
	if p.maybe(1, `"onLimit":%q`, mode); mode != "REJECT" {
		p.maybe(3, `"debounce":{"seconds":%d,"maxSeconds":9}`, 1+r.IntN(4))
	}
	return []byte(p.String() + "}")
}

// checkPolicies verifies the rows of policies, and checks that no grant exceeds the concurrency of a key.
func (c *chaos) checkPolicies(grants []Leased) {
	if err := c.a.verifyPolicies(); err != nil {
		c.t.Fatalf("index %d: %v", c.index, err)
	}
	for _, g := range grants {
		t, _ := c.a.tasks.Get(g.Task)
		if c.a.hasStaleLimits(t) {
			c.t.Fatalf("index %d: task %s was leased under an earlier policy", c.index, t.id)
		}
		for x := range t.limits().all() {
			l, r := c.a.limitOrUnused(x.name), c.a.ruleOf(x.name)
			if r.concurrency >= 0 && int(l.inflight) > r.concurrency || c.a.policyPermits(r.policy).free == 0 {
				c.t.Fatalf("index %d: task %s was leased although %s has %d running, %d allowed", c.index, t.id, x.name, l.inflight, r.concurrency)
			}
		}
	}
}
