package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// BenchmarkPolicySteps measures a step without a policy, and under a fair policy with both limits and many active keys.
func BenchmarkPolicySteps(b *testing.B) {
	for _, keys := range []int{0, 10_000, 200_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			x := &stepBench{TB: b, s: apply.NewState(1)}
			x.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(handedOn)}}}})
			if keys > 0 {
				x.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutPolicy{Source: []byte(`{"policy":"tenants","taskTypes":["a","b","c"],
					"key":"${workflow.input.tenant}","fair":true,"concurrency":100,"rate":{"limit":100000,"seconds":3600}}`)}}}})
			}
			started := 0
			round := func() {
				e := &command.Entry{}
				for range benchWidth {
					started++
					input := fmt.Appendf(nil, `{"tenant":"t%d","data":"%0200d"}`, state.Splitmix64(uint64(started))%uint64(max(1, keys)), 0)
					e.Commands, e.Offers = append(e.Commands, &command.Command{Body: &command.StartExecution{Name: "w", Input: input}}), append(e.Offers, x.offer("a"))
				}
				grants := x.apply(e).Grants
				for _, q := range []command.Queue{"b", "c", ""} {
					if len(grants) != benchWidth {
						b.Fatalf("got %d leases, want %d", len(grants), benchWidth)
					}
					e := &command.Entry{}
					for _, g := range grants {
						if e.Commands = append(e.Commands, &command.Command{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease}}); q != "" {
							e.Offers = append(e.Offers, x.offer(q))
						}
					}
					grants = x.apply(e).Grants
				}
			}
			for started < keys {
				round()
			}
			b.ReportAllocs()
			for b.Loop() {
				round()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*3*benchWidth), "ns/step")
		})
	}
}
