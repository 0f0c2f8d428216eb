package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// PolicySizes selects the benchmark of policies. A zero or empty field skips its measurement.
type PolicySizes struct {
	Keys    []int // the numbers of active keys with which throughput is measured
	Backlog int   // the queued tasks of the large tenant
	Churn   int   // the keys that are used once and then expire
}

// Policies holds the results of policies. Throughput is measured on the nodes. The other results depend only on the
// state machine, and are measured on one in this process.
type Policies struct {
	Throughput []KeyedLoad `json:"throughput"`
	Fairness   *Fairness   `json:"fairness,omitempty"`
	Memory     *KeyMemory  `json:"memory,omitempty"`
	Churn      *Churn      `json:"churn,omitempty"`
}

// KeyedLoad compares a load under one fair policy with the same load without a policy.
type KeyedLoad struct {
	// Keys is the number of active keys that the cluster reported after the load.
	Keys   int  `json:"keys"`
	Policy Load `json:"policy"`
	// Plain is the mean of a run before the policy was registered and a run after it was deleted.
	Plain Load `json:"plain"`
}

const (
	keyedSteps = `{"name":"bench_keyed","version":1,"tasks":[
 {"name":"bench_1","taskReferenceName":"t1","inputParameters":{"k":"${workflow.input.k}","p":"${workflow.input.p}"}},
 {"name":"bench_2","taskReferenceName":"t2","inputParameters":{"k":"${workflow.input.k}","p":"${t1.output.p}"}},
 {"name":"bench_3","taskReferenceName":"t3","inputParameters":{"k":"${workflow.input.k}","p":"${t2.output.p}"}}]}`
	benchPolicy = "bench"
	// keyStride is a prime. Consecutive executions use keys that are this far apart, so they share no cache lines.
	keyStride = 1_000_003
	// Keys are activated by forks of fillWidth tasks, of which fillForks run at a time.
	fillWidth, fillForks = 2_000, 4
	// expireWithin limits the wait until the nodes have deleted the keys.
	expireWithin = 2 * time.Minute
)

// policySource returns a fair policy whose limits never delay the benchmark. A key is active for one rate window
// after its last lease.
func policySource(windowSeconds int) []byte {
	return fmt.Appendf(nil, `{"policy":%q,"taskTypes":["bench_1","bench_2","bench_3"],"key":"${input.k}","fair":true,
 "concurrency":100000,"rate":{"limit":1000000000,"seconds":%d}}`, benchPolicy, windowSeconds)
}

// forkInput returns the input of a bench_fan execution with n tasks, whose keys are key(0) to key(n-1).
func forkInput(n int, key func(i int) int) []byte {
	input := []byte(`{"all":[`)
	for i := range n {
		input = fmt.Appendf(input, `{"k":"tenant-%d"},`, key(i))
	}
	return append(input[:len(input)-1], "]}"...)
}

// policies measures policies. The state machine comes last, so that its memory does not slow down the load generator.
func (b *Bench) policies(ctx context.Context, out *Figures) (err error) {
	sizes, p := b.Policies, &Policies{}
	out.Policies = p
	if len(sizes.Keys) > 0 {
		if p.Throughput, err = b.keyedLoads(ctx); err != nil {
			return err
		}
		if p.Memory, err = measureKeyMemory(ctx, min(slices.Max(sizes.Keys), maxMemoryKeys)); err != nil {
			return err
		}
	}
	if sizes.Backlog > 0 {
		fmt.Fprintf(b.Talk, "a tenant with %d queued tasks, then one with %d\n", sizes.Backlog, smallTenantTasks)
		if p.Fairness, err = measureFairness(ctx, sizes.Backlog); err != nil {
			return err
		}
	}
	if sizes.Churn > 0 {
		fmt.Fprintf(b.Talk, "%d keys that are used once\n", sizes.Churn)
		p.Churn, err = measureChurn(ctx, sizes.Churn)
	}
	return err
}

// keyedLoads alternates runs without and with the policy, so that a drift of the machine's speed affects both alike.
func (b *Bench) keyedLoads(ctx context.Context) (all []KeyedLoad, err error) {
	if err := b.client.Apply(ctx, []byte(keyedSteps)); err != nil {
		return nil, err
	}
	s, err := b.client.Session(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close(ctx)) }()
	before, err := b.keyedLoad(ctx, s, "plain", b.Policies.Keys[0])
	if err != nil {
		return nil, err
	}
	for _, keys := range b.Policies.Keys {
		l, err := b.policyLoad(ctx, s, keys)
		if err != nil {
			return nil, err
		}
		after, err := b.keyedLoad(ctx, s, "plain", keys)
		if err != nil {
			return nil, err
		}
		l.Plain, before = mean(before, after, 3), after
		all = append(all, l)
	}
	return all, nil
}

// keyedLoad runs executions that use each of the keys in turn.
func (b *Bench) keyedLoad(ctx context.Context, s *pawl.Session, name string, keys int) (Load, error) {
	fmt.Fprintf(b.Talk, "%s load, %d in flight for %d s\n", name, mostLoad, b.Seconds)
	var started atomic.Int64
	rest := input()[1:]
	return b.run(ctx, fmt.Sprint(name, keys, "-"), mostLoad, func(ctx context.Context) error {
		key := started.Add(1) * keyStride % int64(keys)
		_, err := carry(ctx, s, "bench_keyed", fmt.Appendf(nil, `{"k":"tenant-%d",%s`, key, rest))
		return err
	})
}

// policyLoad registers the policy, activates its keys, measures a load, and deletes the keys and the policy.
func (b *Bench) policyLoad(ctx context.Context, s *pawl.Session, keys int) (l KeyedLoad, err error) {
	if err := b.client.Apply(ctx, policySource(86_400)); err != nil {
		return l, err
	}
	if err := b.activateKeys(ctx, s, keys); err != nil {
		return l, err
	}
	if l.Policy, err = b.keyedLoad(ctx, s, "policy", keys); err != nil {
		return l, err
	}
	if l.Keys, err = b.activeKeys(ctx); err != nil {
		return l, err
	}
	// The policy is deleted last, because only a registered policy reports how many keys are left.
	if err := b.client.Apply(ctx, policySource(1)); err != nil {
		return l, err
	}
	for began := time.Now(); ; wait(ctx, 500*time.Millisecond) {
		left, err := b.activeKeys(ctx)
		switch {
		case err != nil:
			return l, err
		case left == 0:
			_, err = b.client.Policies().Delete(ctx, &apiv1.DeletePolicyRequest{Name: benchPolicy})
			return l, err
		case time.Since(began) > expireWithin:
			return l, fmt.Errorf("%d idle keys have not expired after %s", left, expireWithin)
		}
	}
}

func (b *Bench) activeKeys(ctx context.Context) (int, error) {
	res, err := b.client.Policies().Get(ctx, &apiv1.GetPolicyRequest{Name: benchPolicy})
	return int(res.GetPolicy().GetUsage().GetKeys()), err
}

// activateKeys runs one task for each key. The nodes archive the forks immediately, so that the next load does not
// pay for them.
func (b *Bench) activateKeys(ctx context.Context, s *pawl.Session, keys int) error {
	fmt.Fprintf(b.Talk, "activating %d keys\n", keys)
	if _, err := b.client.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{Seconds: 1}); err != nil {
		return err
	}
	var callers sync.WaitGroup
	errs := make([]error, fillForks)
	for n := range fillForks {
		callers.Go(func() {
			for first := n * fillWidth; first < keys && errs[n] == nil; first += fillForks * fillWidth {
				_, errs[n] = carry(ctx, s, "bench_fan", forkInput(min(fillWidth, keys-first), func(i int) int { return first + i }))
			}
		})
	}
	callers.Wait()
	wait(ctx, b.shortened(warmUp))
	_, err := b.client.Retention().SetMemory(ctx, &apiv1.SetMemoryRequest{})
	return errors.Join(append(errs, err)...)
}
