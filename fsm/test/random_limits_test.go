package fsm_test

import (
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// setting puts or deletes a secret, a variable, a listener or an integration.
func (c *chaos) setting() command.Body {
	name := []string{"A", "A", "A", "A", "B", "no name"}[c.r.IntN(6)]
	value := fmt.Sprintf(`{"v":%d}`, c.r.IntN(3))
	switch c.r.IntN(16) {
	case 15:
		return &command.DeleteSecret{Name: "A"}
	case 12:
		return &command.DeleteIntegration{Name: name}
	case 13, 14:
		return c.integration(name)
	case 8:
		return &command.PutListener{Source: fmt.Appendf(nil, `{"name":"L","sink":"kafka:%d:t","tasks":%t}`, c.r.IntN(2), c.r.IntN(2) == 0)}
	case 9:
		return &command.DeleteListener{Name: "L"}
	case 10, 11:
		return &command.ForgetNotices{Sink: "kafka:1:t", To: command.NoticeID{Index: c.index - uint64(c.r.IntN(9))}}
	case 0, 1:
		return &command.DeleteSecret{Name: name}
	case 2, 3:
		return &command.DeleteVariable{Name: "A"}
	case 4, 5:
		return &command.PutSecret{Name: name, Value: value}
	}
	return &command.PutVariable{Name: name, Value: value}
}

func (c *chaos) integration(name string) command.Body {
	return &command.PutIntegration{Source: fmt.Appendf(nil, `{"name":%q,"type":"kafka","configuration":{"bootstrapServers":"a:%d"}}`, name, c.r.IntN(3))}
}

// quotaDefinition defines anew how many of its executions run at a time, with a first
// step of any kind and outputs that are kept.
func (c *chaos) quotaDefinition() command.Body {
	name, policy := "queued", "QUEUE"
	if c.r.IntN(3) == 0 {
		name, policy = "refused", "REJECT"
	}
	first := []string{
		`{"name":"hot","taskReferenceName":"h","type":"SIMPLE","inputParameters":{"n":"${workflow.input.n}","e":"${workflow.env.A.v}","s":"${workflow.secrets.A}"},"cacheConfig":{"key":"${n}","ttlInSecond":20}}`,
		`{"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"x":"${workflow.env.B}"}}`,
		`{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"hot","taskReferenceName":"h1","type":"SIMPLE"}],[{"name":"s2","taskReferenceName":"h2","type":"OWN"}]]},
		 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["h1","h2"]}`,
		`{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"refused"}}`,
		`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"2s"}}`,
	}[c.r.IntN(5)]
	return &command.PutDefinition{Overwrite: true, Source: fmt.Appendf(nil, `{"name":%q,"version":%d,"schemaVersion":2,
 "rateLimitConfig":{"rateLimitKey":"${workflow.input.n}","concurrentExecLimit":%d,"policy":%q},
 "tasks":[%s,{"name":"hot","taskReferenceName":"last","type":"SIMPLE"}]}`, name, 1+c.r.IntN(2), c.r.IntN(4), policy, first)}
}

// checkQuotas holds the executions that began in the entry at hand to their quota: who
// is let in, by a start or from the line, finds a part free. Only what was revived
// stands above, and what had begun before a definition lowered the limit.
func (c *chaos) checkQuotas(e *command.Entry, events []command.Event) {
	before, held := c.holders, map[state.LimitKey][]types.ExecID{}
	lenders := c.lenders
	c.lenders = map[types.ExecID]types.ExecID{}
	for k, id := range c.a.Parked.All() {
		if x, _ := c.a.Executions.Get(id); k.Holds && x.OwnsPermit() {
			held[k.Limit] = append(held[k.Limit], id)
		} else if x.QuotaState == state.QuotaHolds && x.Borrows() {
			c.lenders[id] = x.Linked().Permit.Lender
		}
	}
	c.holders = held
	if slices.ContainsFunc(e.Commands, func(c *command.Command) bool { return changesStartLimits(c.Body) }) {
		return
	}
	if c.swept {
		return
	}
	revived := map[types.ExecID]bool{}
	for _, ev := range events {
		switch ev.Kind {
		case command.ExecutionRetried, command.ExecutionRestarted, command.ExecutionReran, command.ExecutionRevived:
			revived[ev.Exec] = !c.a.Since(dispatch.UniformAdmission)
		case command.ExecutionCompensating: // a repeat of failed compensations takes a permit, as a retry does
			if x, ok := c.a.Find(ev.Exec); ok && x.Compensating() && x.Saga.Repairing {
				revived[ev.Exec] = true
			}
		}
	}
	for name, ids := range held {
		again, begun := 0, 0
		for _, id := range ids {
			if x, _ := c.a.Executions.Get(id); revived[id] || c.a.Since(dispatch.UniformAdmission) && x.NeverQueues() && !slices.Contains(before[name], id) {
				again++
			} else if lender, borrowed := lenders[id]; borrowed && !slices.Contains(ids, lender) {
				continue // it has inherited the permit of its lender
			} else if !slices.Contains(before[name], id) {
				begun++
			}
		}
		x, _ := c.a.Executions.Get(ids[0])
		if most := dispatch.StartRule(c.a, name, x).Concurrency; most > 0 && begun > 0 && len(ids)-again > most {
			c.t.Fatalf("index %d: %d executions hold a part of quota %q, %d of them revived now and %d let in, %d allowed",
				c.index, len(ids), name, again, begun, most)
		}
		c.met.admitted += begun
	}
}
