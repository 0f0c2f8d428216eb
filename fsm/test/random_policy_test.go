package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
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
			c := newChaos(t, n, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
			if c.a.Version < command.Newest {
				c.must(&command.RaiseVersion{To: command.Newest})
			}
			c.setUp()
			c.policyShare, c.functionShare = 12, 15
			for n := range 200 {
				c.step()
				if c.leaseFunctions(); n%20 == 0 {
					(&prober{chaos: c, v: view.Snapshot(c.a), met: map[string]int{}}).probe()
				}
			}
			for p := range view.Snapshot(c.a).Policies() {
				view.Snapshot(c.a).PolicyUsage(p.Name)
				view.Snapshot(c.a).PolicyKeys(p.Name, 3)
				c.must(&command.DeletePolicy{Name: p.Name})
			}
			c.rest()
			for k := range c.a.Limits.All() {
				if k.OfPolicy() {
					t.Errorf("%s is left", k)
				}
			}
		})
	}
}

// livePolicies gives every table of policies a row. It uses entries without background work.
func livePolicies(w *twin) {
	do := func(offers []command.Offer, bodies ...command.Body) {
		e := &command.Entry{Offers: offers}
		for _, b := range bodies {
			e.Commands = append(e.Commands, &command.Command{Body: b})
		}
		w.apply(e)
	}
	start := func(provider string) command.Body {
		return &command.StartExecution{Input: fmt.Appendf(nil, `{"tenant":"t","provider":%q}`, provider),
			Definition: []byte(`{"name":"mail","schemaVersion":2,"tasks":[{"name":"mail","taskReferenceName":"m","type":"SIMPLE"}]}`)}
	}
	do(nil, &command.PutPolicy{Source: []byte(`{"policy":"a","taskTypes":["mail"],"key":"${workflow.input.tenant}","fair":true}`)})
	do(nil, &command.PutPolicy{Source: []byte(`{"policy":"b","taskTypes":["mail"],"key":"${workflow.input.provider}",
		"overrides":{"held":{"concurrency":0}},"circuitBreaker":{"whileOpen":"FAIL"}}`)})
	do([]command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: 1 << 40}, Queue: "mail", Worker: "w"}}, start("held"), start("free"), start("free"))
}

func changesStartLimits(b command.Body) bool {
	switch b.(type) {
	case *command.PutDefinition, *command.PutPolicy, *command.DeletePolicy:
		return true
	}
	return false
}

func (c *chaos) setUpPolicies() {
	if !c.a.Since(command.Policies) {
		return
	}
	for _, b := range []command.Body{&command.PutPolicy{Source: []byte(`{"policy":"p0","taskTypes":["hot"]}`)}, &command.HoldKey{Policy: "p0"}, &command.DeletePolicy{Name: "p0"}} {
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
func (c *chaos) addPolicyTraffic(e *command.Entry) {
	for id, q := range c.a.Queues.All() {
		if dispatch.HasPolicyBacklog(c.a, q) && id%4 != 0 {
			e.Polls = append(e.Polls, command.Poll{Queue: q.Name, At: c.now})
		}
	}
	if c.index%8 == 0 && c.a.Since(command.IdleKeysAreHashed) {
		e.Commands = append(e.Commands, &command.Command{Body: &command.HashIdleKeys{}})
	}
}

// policyCommand changes, deletes or holds one of a few policies.
func (c *chaos) policyCommand() command.Body {
	name := fmt.Sprintf("p%d", c.r.IntN(5))
	switch c.r.IntN(8) {
	case 0:
		return &command.DeletePolicy{Name: name}
	case 1, 2:
		hold := &command.HoldKey{Policy: name, AllKeys: c.r.IntN(3) == 0, Release: c.r.IntN(2) == 0, Millis: types.Millis(1 + c.r.IntN(20_000))}
		if !hold.AllKeys {
			hold.Key = []string{"", "0", "1", "2"}[c.r.IntN(4)]
		}
		return hold
	case 3, 4:
		return &command.PutPolicy{Source: randomStartPolicy(c.r, name, append([]string{"wait"}, c.names...))}
	}
	return &command.PutPolicy{Source: randomTaskPolicy(c.r, name, c.taskNames()), Change: command.Change{Default: c.r.IntN(8) == 0}}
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
func (c *chaos) checkPolicies(grants []command.Leased) {
	if err := verify.Policies(c.a); err != nil {
		c.t.Fatalf("index %d: %v", c.index, err)
	}
	for _, g := range grants {
		t, _ := c.a.Tasks.Get(g.Task)
		if dispatch.HasStaleLimits(c.a, t) {
			c.t.Fatalf("index %d: task %s was leased under an earlier policy", c.index, t.ID)
		}
		for x := range dispatch.EachLimit(t.Limits()) {
			l, r := dispatch.LimitOrUnused(c.a, x.Name), dispatch.RuleOf(c.a, x.Name)
			if r.Concurrency >= 0 && int(l.Inflight) > r.Concurrency || dispatch.PolicyPermits(c.a, r.Policy).Free == 0 {
				c.t.Fatalf("index %d: task %s was leased although %s has %d running, %d allowed", c.index, t.ID, x.Name, l.Inflight, r.Concurrency)
			}
		}
	}
}
